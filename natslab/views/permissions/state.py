"""The state of the permissions view: the latest permission test, and the clients' violations."""

from __future__ import annotations

import zlib
from typing import NamedTuple

import msgspec

from natslab.tape.event import Event, Snap
from natslab.tape.permissions import OPERATIONS, Matrix, Operation, Right, Violation
from natslab.views._contract import ViewState, fold_common

MAX_VIOLATIONS = 50  # the newest are kept


class State(ViewState, kw_only=True):
    """The latest permission test (`matrix`), the one `before` it, and violations; `of` filters by user."""

    matrix: Matrix = Matrix()
    before: Matrix = Matrix()
    violations: list[Violation] = []


class Cell(NamedTuple):
    """One user's permission for one operation on one subject.

    `outcome` is the test's result, or "needed" for a refusal that a client actually hit.
    """

    user: str
    operation: Operation
    subject: str
    outcome: str
    opened: bool  # it was refused in the previous test
    violation: Violation | None

    @property
    def key(self) -> str:
        """The key of the cell's mark; a short checksum, because a scene has hundreds."""
        return f"right/{zlib.crc32(' '.join(self[:3]).encode()):x}"

    @property
    def right(self) -> Right:
        """The operation and subject that were tested, without the queue group for a publish."""
        return Right.of(
            self.operation, self.subject.split()[0] if self.operation == "publish" else self.subject
        )


def start(of: tuple[str, ...]) -> State:
    """Return an empty state limited to the users in `of`; () shows all users."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` in place: store a permission test and drop the violations it fixes, or add one.

    The previous test moves to `state.before`. A violation replaces an earlier one of the same user and right;
    those of filtered-out users are ignored.
    """
    fold_common(state, event)
    if not isinstance(event, Snap):
        return
    if event.what == "permissions":
        state.before, state.matrix = state.matrix, msgspec.convert(event.data, Matrix)
        permissions = state.matrix.users
        state.violations = [
            v for v in state.violations if not (v.user in permissions and v.is_fixed_by(permissions[v.user]))
        ]
    elif event.what == "violation":
        new = msgspec.convert(event.data, Violation)
        if not state.of or new.user in state.of:
            others = [v for v in state.violations if (v.user, v.right) != (new.user, new.right)]
            state.violations = [*others[-MAX_VIOLATIONS:], new]


def shown_users(state: State) -> list[str]:
    """Return the tested users that pass the view's filter."""
    return [user for user in state.matrix.users if not state.of or user in state.of]


def build_cells(state: State) -> list[Cell]:
    """Return the matrix's cells, ordered by subject, user and operation; [] before the first test."""
    needed = {(v.user, v.right.operation, v.right.entry): v for v in state.violations}
    result = []
    for subject in state.matrix.subjects:
        for user in shown_users(state):
            current = state.matrix.outcomes[user][subject]
            previous = state.before.outcomes.get(user, {}).get(subject, current)
            for operation, outcome, was in zip(OPERATIONS, current, previous, strict=True):
                violation = needed.get((user, operation, subject)) if outcome == "refused" else None
                opened = was == "refused" != outcome
                result.append(
                    Cell(user, operation, subject, "needed" if violation else outcome, opened, violation)
                )
    return result


def find_focus(state: State, candidates: list[Cell]) -> tuple[Cell | None, Violation | None]:
    """Return the (cell, violation) for the card: the selected cell, or else the newest violation.

    Either is None if it does not exist.
    """
    for cell in candidates:
        if cell.key == state.selection:
            return cell, cell.violation
    if not state.violations:
        return None, None
    newest = state.violations[-1]
    return next((cell for cell in candidates if cell.violation == newest), None), newest
