"""The permissions view in words."""

from __future__ import annotations

from natslab._util.subjects import overlaps
from natslab._util.text import listed
from natslab.drawing.text import fitting, note_of, plain, short_name
from natslab.tape.permissions import INBOX, Right
from natslab.views._contract import Table, unheard
from natslab.views.permissions.state import Cell, State, cells, focus, users

OUTCOMES = {
    "allowed": "allowed",
    "answer": "only as an answer",
    "refused": "refused",
    "needed": "refused, but needed",
}
TRY = "natslab permissions try"


def describe(state: State) -> tuple[str, str]:
    """What a client lacks, or else who can read what is not meant for it."""
    shown = cells(state)
    violation = focus(state, shown)[1] or next(reversed(state.violations), None)
    tried = "Every right was really tried." if shown else f"%{TRY} tries each user on each subject."
    if violation is None:
        if not shown:
            return unheard(state) or "No permissions were tried yet.", tried
        inboxes = Right("subscribe", f"{INBOX}.>")
        readers = [short_name(c.user) for c in shown if c.right == inboxes and c.outcome == "allowed"]
        risk = [f"{listed(readers)} can read all answers that come to {INBOX}."] if readers else []
        return "No client of the lab is known to lack a permission.", note_of([tried, *risk])
    sentence, effect = plain(f"{violation.headline}."), "The call itself raises nothing."
    if violation.kind == "inbox":
        closed = f"{short_name(violation.user)} cannot hear the answers to its requests: its inbox is closed."
        sentence, effect = fitting(closed, sentence), "A request needs two of them, or it ends in a timeout."
    elif violation.kind == "answer":
        effect = "Who asked sees only a timeout."
    return sentence, note_of([tried, effect] if shown else [tried])


def headline(cell: Cell) -> str:
    """Who may do what."""
    may = "may" if cell.outcome in ("allowed", "answer") else "may not"
    return plain(
        f"{cell.user} {may} {cell.right}" + (" only as an answer" if cell.outcome == "answer" else "")
    )


def reasons(state: State, cell: Cell) -> list[tuple[str, str]]:
    """For the card of a cell that no client ran into."""
    may, operation = state.matrix.users[cell.user], cell.operation
    rules = may.rules(operation)
    if cell.outcome == "answer":
        return [("the rule", "allow_responses opens the reply subject of each request that it gets")]
    if cell.outcome == "refused":
        after = may.allowing(cell.right).rules(operation)
        return [("the rule", may.rule(cell.right)), ("to allow it", f"{operation}: {after}")]
    found = [("the rule", f"{operation}: {rules}" if rules.lists() else "none, so everything is allowed")]
    kept = [one for one in rules.deny if operation == "subscribe" and overlaps(one, cell.right.subject)]
    return found + ([("but", f"it gets nothing of {listed(kept)}, and no error")] if kept else [])


def table(state: State) -> Table:
    """A row for each subject; before any trial, the violation on the card."""
    shown = cells(state)
    columns = ["subject", *(f"{user} {way}" for user in users(state) for way in ("pub", "sub"))]
    subjects = state.matrix.subjects if shown else []
    rows = [[one, *(OUTCOMES[cell.outcome] for cell in shown if cell.subject == one)] for one in subjects]
    if not rows and state.violations:
        last = state.violations[-1]
        return Table(["user", "may not", "rule"], [[last.user, str(last.right), last.rule]], ["card"])
    return Table(columns, rows, [f"subject/{one}" for one in subjects])
