"""The text of the journey view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab._util.text import command, join_names, spell_number
from natslab.drawing.text import join_note, sanitize_text, short_name
from natslab.tape.observations import Observation
from natslab.tape.subject import example
from natslab.views._contract import Table, describe_outage
from natslab.views._faults import is_fault
from natslab.views._unobserved import REMEDY
from natslab.views.journey.case import SUSPECTS, Case, Column, Finding, Suspect
from natslab.views.journey.diagnosis import case_of
from natslab.views.journey.state import State
from natslab.views.routing.narration import iter_clients


def describe(state: State) -> tuple[str, str]:
    """Return a headline that says whom the current message reached or where it was lost, and a note."""
    return summarize(state, case_of(state))


VERDICT_LABELS = {"guilty": "the cause", "cleared": "ruled out", "unknown": "unknown"}


def summarize(state: State, case: Case | None) -> tuple[str, str]:
    """Return the headline and note for a diagnosis, or a hint on how to trace if `case` is None."""
    if case is None:
        if state.is_attached:
            note = "For a dry run: %nats trace SUBJECT. For real messages: %natslab attach … --traces SUBJECT"
            return "natslab has not received any traces from this system yet.", note
        if not state.servers:
            return "There are no servers yet.", "To start one: %natslab up"
        if state.unobserved and not describe_outage(state):
            return f"No messages were traced. {state.unobserved.describe()}", REMEDY
        line = command("%nats trace", sanitize_text(example(state.of[0])) if state.of else "orders.new")
        return describe_outage(
            state
        ) or "No messages have been traced yet.", f"Publish a message, or send a dry run: {line}"
    subject, loss = short_name(case.subject), case.loss
    names = [short_name(name) for name in case.receivers]
    receivers = join_names([*names[:2], "others"] if names[3:] else names)
    reached = f"{'would reach' if case.dry else 'reached'} {receivers}"
    notes = ["This was a dry run: a test message that is traced but not delivered."] if case.dry else []
    if loss is not None:
        lost_text = f"A copy of {subject}" if names else subject
        where = f" on {short_name(loss.server)}" if case.traced else ""
        sentence = f"{lost_text} {'would be lost now' if case.dry else 'was lost'}{where}: {loss.why}."
        notes += [f"It {reached}."] if names else []
    elif case.gap:
        sentence = f"The outcome of {subject} is unknown: {case.gap}."
        notes += [f"It {reached}."] if names else []
    else:
        over = f" through {spell_number(len(case.columns))} servers" if case.columns[1:] else ""
        sentence = f"{subject} {reached}{over}."
        notes += ["No server reported a loss."] if case.traced else []
    if case.publisher_outcome and not case.dry:
        notes.append(f"The publisher {case.publisher_outcome}.")
    if not case.traced:
        notes.append("Messages captured by a stream or sent by another user are not traced.")
    return sentence, join_note(notes)


def finding_of(case: Case, column: Column, suspect: Suspect) -> Finding:
    """Return the finding for a cause of loss on a server, or an "unknown" one that says why there is none."""
    if column.status == "missed":
        return Finding("unknown", "never received it")
    if column.status == "silent" or not case.traced:
        return column.findings.get(suspect, Finding("unknown", "no trace"))
    return column.findings.get(suspect, Finding("unknown", "unknown" if case.gap else "step not reached"))


def step(state: State) -> str:
    """Return a few words for the newest message's outcome; "" while that is unknown."""
    case = case_of(state)
    if case is None or (case.gap and case.loss is None):
        return ""
    return f"{'dry run' if case.dry else short_name(case.subject)} {'is lost' if case.loss else 'arrives'}"


def table(state: State) -> Table:
    """Return a table with a row for the publish, for each server's findings and listeners, and per loss.

    It has no rows if there is no message yet.
    """
    result = Table(["server", "item", "result", "evidence"], [], [])
    case = case_of(state)
    if case is None:
        return result

    def add_row(*cells: str) -> None:
        result.rows.append(list(cells))
        result.keys.append(f"srv/{cells[0]}")

    add_row(case.columns[0].server, case.publisher, "dry run" if case.dry else "published", case.subject)
    for column in case.columns:
        for suspect, (question, _) in SUSPECTS.items():
            verdict, text, evidence = finding_of(case, column, suspect)
            add_row(column.server, question, VERDICT_LABELS[verdict], f"{text} {evidence}".strip())
        for listener in sorted(column.listeners):
            add_row(
                column.server,
                listener.name,
                "not reached" if listener.fate == "passed" else listener.fate,
                listener.words,
            )
    for loss in case.losses:
        add_row(loss.server, "reason", "lost", loss.evidence)
    return result


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault."""
    return is_fault(observation, iter_clients(state))
