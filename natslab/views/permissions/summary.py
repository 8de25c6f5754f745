"""The text of the permissions view: its headline, the note below it, the cards' texts and the table."""

from __future__ import annotations

from natslab._util.subjects import overlaps
from natslab._util.text import join_names
from natslab.drawing.text import first_fitting, join_note, sanitize_text, short_name
from natslab.tape.observations import Observation
from natslab.tape.permissions import INBOX, OPERATIONS, Right
from natslab.views._contract import Table, describe_outage
from natslab.views._notes import fill_note
from natslab.views.permissions.state import Cell, State, build_cells, find_focus, shown_users

DESCRIBES_STATE = False
OUTCOMES = {
    "allowed": "allowed",
    "answer": "only as a reply",
    "refused": "denied",
    "needed": "denied but needed",
}
TRY_COMMAND = "natslab permissions try"


def describe(state: State) -> tuple[str, str]:
    """Return a headline on the permission that a client lacks, and a note on its effect.

    If none is lacking, they sum up the test, and warn about users who can read all inboxes.
    """
    shown = build_cells(state)
    violation = find_focus(state, shown)[1] or next(reversed(state.violations), None)
    tried = (
        "Every permission shown was tested."
        if shown
        else f"Run %{TRY_COMMAND} to test each user against each subject."
    )
    if violation is None:
        if not shown:
            return describe_outage(state) or "No permissions have been tested yet.", tried
        inboxes = Right("subscribe", f"{INBOX}.>")
        readers = [short_name(c.user) for c in shown if c.right == inboxes and c.outcome == "allowed"]
        risk = [f"{join_names(readers)} can read every reply sent to {INBOX}."] if readers else []
        headline, rules = _describe_test(state, shown)
        return headline, fill_note(state, [*risk, *rules])
    sentence, effect = sanitize_text(f"{violation.headline}."), "The client call does not raise an error."
    if violation.kind == "inbox":
        closed = (
            f"{short_name(violation.user)} cannot receive replies because it may not subscribe to its inbox."
        )
        sentence, effect = (
            first_fitting(closed, sentence),
            "A request needs publish and inbox permissions to avoid a timeout.",
        )
    elif violation.kind == "answer":
        effect = "The requester sees only a timeout."
    return sentence, join_note([tried, effect] if shown else [tried])


def _describe_test(state: State, cells: list[Cell]) -> tuple[str, list[str]]:
    """Return a headline on which users the test found restricted, and a sentence on each of those."""
    restricted, sentences = [], []
    for user in shown_users(state):
        own = [cell for cell in cells if cell.user == user]
        origin = sanitize_text(state.matrix.origins.get(user, ""))
        if all(cell.outcome == "refused" for cell in own):
            restricted.append(short_name(user))
            sentences.append(f"{restricted[-1]} may use none{origin}.")
        elif any(cell.outcome != "allowed" for cell in own):
            publish, subscribe = (_list_allowed([c for c in own if c.operation == op]) for op in OPERATIONS)
            restricted.append(short_name(user))
            sentences.append(
                f"{restricted[-1]} may publish to {publish}, and subscribe to {subscribe}{origin}."
            )
    if not restricted:
        return "Every tested operation is allowed.", []
    headline = "Of the tested subjects, some are denied to {}."
    return first_fitting(headline.format(join_names(restricted)), headline.format("several users")), sentences


def _list_allowed(cells: list[Cell]) -> str:
    """Return a short phrase for the subjects of those cells that are allowed."""
    allowed = [short_name(cell.subject) for cell in cells if cell.outcome == "allowed"]
    denied = [short_name(cell.subject) for cell in cells if cell.outcome != "allowed"]
    if not allowed:
        return "reply subjects" if any(cell.outcome == "answer" for cell in cells) else "none"
    if not denied:
        return "all tested subjects"
    phrase = min(join_names(allowed), f"all tested subjects but {join_names(denied)}", key=len)
    return phrase if len(phrase) <= 56 else "some"


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a change of a shown user, a refusal, or the timeout after one."""
    if observation.kind in ("configured", "command failed"):
        words = observation.detail.split()
        return "user" in words and (not state.of or any(name in words for name in state.of))
    if observation.kind == "denied":
        return any(each.right.subject in observation.subjects for each in state.violations[-1:])
    return observation.kind == "timeout" and any(v.client in observation.actors for v in state.violations)


def describe_cell(cell: Cell) -> str:
    """Return a cell's outcome as a sentence without a full stop: "<user> may [not] <operation> ..."."""
    may = "may" if cell.outcome in ("allowed", "answer") else "may not"
    return sanitize_text(
        f"{cell.user} {may} {cell.right}" + (" only as a reply" if cell.outcome == "answer" else "")
    )


def explain_cell(state: State, cell: Cell) -> list[tuple[str, str]]:
    """Return the card's (label, text) rows for a cell without a violation: the rule, a fix or a caveat."""
    permissions, operation = state.matrix.users[cell.user], cell.operation
    rules = permissions.rules(operation)
    if cell.outcome == "answer":
        return [("rule", "allow_responses permits a reply to each request that this user receives")]
    if cell.outcome == "refused":
        after = permissions.with_right(cell.right).rules(operation)
        return [("rule", permissions.rule(cell.right)), ("to allow it", f"{operation}: {after}")]
    rows = [("rule", f"{operation}: {rules}" if rules.lists() else "none, so everything is allowed")]
    denied = [
        pattern
        for pattern in rules.deny
        if operation == "subscribe" and overlaps(pattern, cell.right.subject)
    ]
    return rows + (
        [("note", f"messages on {join_names(denied)} are not delivered, and no error is reported")]
        if denied
        else []
    )


def table(state: State) -> Table:
    """Return a table with a row per subject and two columns per user; before a test, the last violation."""
    shown = build_cells(state)
    columns = ["subject", *(f"{user} {op}" for user in shown_users(state) for op in ("pub", "sub"))]
    subjects = state.matrix.subjects if shown else []
    rows = [
        [subject, *(OUTCOMES[cell.outcome] for cell in shown if cell.subject == subject)]
        for subject in subjects
    ]
    if not rows and state.violations:
        last = state.violations[-1]
        return Table(["user", "denied", "rule"], [[last.user, str(last.right), last.rule]], ["card"])
    return Table(columns, rows, [f"subject/{subject}" for subject in subjects])
