"""The text of the accounts view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import sanitize_text, short_name
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage, describe_staleness
from natslab.views._counts import Count
from natslab.views._faults import is_fault
from natslab.views.accounts.fold import stop_reason
from natslab.views.accounts.state import UNIMPORTED, Import, State, Stop, select_rows

DESCRIBES_STATE = False

#: Labels for the reasons in `Stop.why` that are not displayed as they are.
REASON_LABELS = {
    UNIMPORTED: "exported but not imported",
    "no importer subscribes": "no subscriber in importing accounts",
    "a service export sends nothing": "exported as a service, not a stream",
    "a stream flows one way": "a stream import is one-way",
}


def describe(state: State) -> tuple[str, str]:
    """Return a headline on whether the newest message crossed or stayed, and an explanatory note.

    Without such a message, say whether there are accounts and imports at all.
    """
    if not state.exports and (offline := describe_outage(state)):
        return offline, ""
    if state.is_attached:
        return (
            "Traffic between accounts can only be shown for a lab.",
            "To follow a single message on this system: %nats trace SUBJECT",
        )
    if not state.exports:
        return (
            "This lab has only one account, so there is no account boundary to show.",
            "To add an account: %natslab account add SHOP",
        )
    if not set(state.of or state.exports) & set(state.exports):
        return "There is no such account.", "To list the accounts: %natslab account ls"
    rows = select_rows(state).rows
    newest = next((row for row in rows if row.key == state.newest), None)
    if newest is None:
        if any(isinstance(row, Import) for row in rows):
            return "Messages can cross between accounts only through these imports.", describe_staleness(
                state
            )
        if state.imports:
            return "No import involves these accounts, so no messages cross in or out.", describe_staleness(
                state
            )
        return "No account has any imports, so no messages can cross between accounts.", describe_staleness(
            state
        )
    if isinstance(newest, Stop):
        note = (
            "The publisher gets no error, and subscribers in the same account receive the message as usual."
        )
    elif newest.kind == "stream":
        note = (
            "A stream export carries messages one way, and only while the importing account "
            "subscribes. It stores nothing."
        )
    else:
        note = "Requests go to the exporting account, and the server routes each reply back."
    return describe_row(state, newest), describe_staleness(state) or note


def describe_row(state: State, row: Import | Stop) -> str:
    """Return a sentence on how many messages crossed an import, or why a subject stayed in its account."""
    subject = short_name(row.subject)
    if isinstance(row, Stop):
        stayed = "stayed" if row.count else "stays"
        return f"{subject} {stayed} in {short_name(row.account)}: {format_reason(state, row)}."
    source, target = map(short_name, flow_direction(row))
    count = pluralize(row.count, "message" if row.kind == "stream" else "request")
    return f"{count} on {subject} crossed from {source} to {target}."


def format_reason(state: State, stop: Stop) -> str:
    """Return why messages stayed, with " (earlier)" if the exports or imports have changed since."""
    holds = not stop.count or stop_reason(state, stop.account, stop.subject) == stop.why
    reason = REASON_LABELS.get(stop.why, stop.why)
    return reason if holds else f"{reason} (earlier)"


def flow_direction(imp: Import) -> tuple[str, str]:
    """Return the (source, destination) accounts of an import's messages or requests."""
    return (imp.exporter, imp.importer) if imp.kind == "stream" else (imp.importer, imp.exporter)


def build_footnotes(state: State) -> dict[str, str]:
    """Return notes about omitted rows and untraced messages, by mark key; {} if there are none."""
    notes = {}
    if omitted := select_rows(state).more:
        count = Count(omitted, not state.has_forgotten).format()
        notes["more"] = f"{count} more; to filter by account: %natslab view accounts NAME"
    if state.untraced:
        notes["untraced"] = f"not counted: {pluralize(state.untraced, 'untraced message')}"
    return notes


def table(state: State) -> Table:
    """Return a table with a row per import, per subject that stayed, and per footnote."""
    result = Table(["from", "subject", "boundary", "to", "as", "crossed", "stayed"], [], [])
    for row in select_rows(state).rows:
        if isinstance(row, Stop):
            cells = [
                row.account,
                row.subject,
                format_reason(state, row),
                "",
                "",
                "0",
                Count(row.count, row.is_exact).format(),
            ]
        else:
            source, target = flow_direction(row)
            sent, received = (row.subject, row.local) if row.kind == "stream" else (row.local, row.subject)
            cells = [source, sent, row.kind, target, received, format_int(row.count), ""]
        result.rows.append(list(map(sanitize_text, cells)))
        result.keys.append(row.key)
    for key, note in build_footnotes(state).items():
        result.rows.append(["", "", note, "", "", "", ""])
        result.keys.append(key)
        result.apart.append(key)
    return result


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault, or a change of what is shared."""
    if observation.kind in ("shared", "pushed"):
        return not state.of or any(name in state.of for name in observation.actors)
    return is_fault(observation)
