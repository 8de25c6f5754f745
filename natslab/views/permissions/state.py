"""What the permissions view knows: the last trial, and what clients were refused."""

from __future__ import annotations

import zlib
from typing import NamedTuple

import msgspec

from natslab.tape.event import Event, Snap
from natslab.tape.permissions import OPERATIONS, Matrix, Operation, Right, Violation
from natslab.views._contract import ViewState, fold_common

KEPT = 50  # violations


class State(ViewState, kw_only=True):
    """`before` is the trial before `matrix`; `of` narrows the view to users."""

    matrix: Matrix = Matrix()
    before: Matrix = Matrix()
    violations: list[Violation] = []


class Cell(NamedTuple):
    """One right of one user. `outcome` is the trial's, or "needed" for a refusal that a client ran into."""

    user: str
    operation: Operation
    subject: str
    outcome: str
    opened: bool  # it was refused in the trial before
    violation: Violation | None

    @property
    def key(self) -> str:
        """That of its mark; short, because a scene has hundreds."""
        return f"right/{zlib.crc32(' '.join(self[:3]).encode()):x}"

    @property
    def right(self) -> Right:
        """What was tried; a publish knows no queue group."""
        return Right.of(
            self.operation, self.subject.split()[0] if self.operation == "publish" else self.subject
        )


def start(of: tuple[str, ...]) -> State:
    """Nothing is tried yet."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take in a trial or a violation."""
    fold_common(state, event)
    if not isinstance(event, Snap):
        return
    if event.what == "permissions":
        state.before, state.matrix = state.matrix, msgspec.convert(event.data, Matrix)
        now = state.matrix.users
        state.violations = [v for v in state.violations if not (v.user in now and v.mended(now[v.user]))]
    elif event.what == "violation":
        new = msgspec.convert(event.data, Violation)
        if not state.of or new.user in state.of:
            others = [v for v in state.violations if (v.user, v.right) != (new.user, new.right)]
            state.violations = [*others[-KEPT:], new]


def users(state: State) -> list[str]:
    """Those that are shown."""
    return [user for user in state.matrix.users if not state.of or user in state.of]


def cells(state: State) -> list[Cell]:
    """Row by row."""
    needed = {(v.user, v.right.operation, v.right.entry): v for v in state.violations}
    found = []
    for subject in state.matrix.subjects:
        for user in users(state):
            now = state.matrix.outcomes[user][subject]
            before = state.before.outcomes.get(user, {}).get(subject, now)
            for operation, outcome, was in zip(OPERATIONS, now, before, strict=True):
                violation = needed.get((user, operation, subject)) if outcome == "refused" else None
                opened = was == "refused" != outcome
                found.append(
                    Cell(user, operation, subject, "needed" if violation else outcome, opened, violation)
                )
    return found


def focus(state: State, among: list[Cell]) -> tuple[Cell | None, Violation | None]:
    """What the card is about: the selected cell, else the newest violation, which may have no cell."""
    for cell in among:
        if cell.key == state.selection:
            return cell, cell.violation
    if not state.violations:
        return None, None
    newest = state.violations[-1]
    return next((cell for cell in among if cell.violation == newest), None), newest
