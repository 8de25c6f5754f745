"""Find where a run first differs from another one.

Concurrent steps change their order between any two runs, and the server picks the copy that gets a message.
So a step differs if the other run has no such step at all, and order counts only if nothing else differs.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from typing import Literal, NamedTuple

from natslab.views.sequence.state import State, Step, program_name

_FATE = re.compile(r" \((?:lost|delayed .*)\)$")


class Difference(NamedTuple):
    """The first difference: a `step` that is "extra" in this run, "missing" from it, or "changed".

    A changed step has another payload than, or comes in place of, the step `other`. `position` is the index
    in `state.steps` of the step, or of the one before which it is missing.
    """

    kind: Literal["extra", "missing", "changed"]
    step: Step
    position: int
    other: Step | None = None


def _identity(step: Step) -> tuple[str, str, str]:
    """Return what identifies a step in any run, apart from its payload."""
    return program_name(step.client), step.direction, _FATE.sub("", step.label)


def _find_unmatched(steps: Sequence[Step], others: Sequence[Step], key: Callable[[Step], Hashable]) -> int:
    """Return the index of the first step without a counterpart among `others`; -1 if there is none."""
    available = Counter(map(key, others))
    for index, step in enumerate(steps):
        available[key(step)] -= 1
        if available[key(step)] < 0 and not step.fault:
            return index
    return -1


def find_difference(state: State) -> Difference | None:
    """Return the first difference between the messages of this run and the other; None if there is none.

    A message that a fault stopped is not a difference: its consequences are.
    """
    if not state.other_name or state.forgotten:
        return None
    # A delayed message has a second arrow when it arrives.
    own = [step for step in state.messages if not (step.lost and "(delayed" in step.label)]
    others = [step for step in state.other_steps if step.direction != "note"]
    # Payloads tell a retry from the next message, unless they differ in every run, as timestamps do.
    common = {(_identity(s), s.detail) for s in own} & {(_identity(s), s.detail) for s in others}
    stable = {identity for identity, _ in common}

    def key(step: Step) -> Hashable:
        return _identity(step), step.detail if _identity(step) in stable else ""

    extra, missing = _find_unmatched(own, others, key), _find_unmatched(others, own, key)
    if extra >= 0:
        step, other = own[extra], others[missing] if missing >= 0 else None
        if other is not None and _identity(other) == _identity(step):
            return Difference("changed", step, state.steps.index(step), other)
        if missing < 0 or extra <= missing or state.faults:
            return Difference("extra", step, state.steps.index(step))
    if missing >= 0:
        position = state.steps.index(own[missing]) if missing < len(own) else len(state.steps)
        return Difference("missing", others[missing], position)
    return None if state.faults else _find_change(state, own, others)


def _find_change(state: State, own: list[Step], others: list[Step]) -> Difference | None:
    """Return the first step whose payload or place differs among those of one client in one direction."""
    queues: dict[tuple[str, str], list[Step]] = {}
    for step in reversed(others):
        queues.setdefault(_identity(step)[:2], []).append(step)
    for step in own:
        queue = queues.get(_identity(step)[:2])
        other = queue.pop() if queue else step
        if (_identity(step), step.detail) != (_identity(other), other.detail):
            return Difference("changed", step, state.steps.index(step), other)
    return None
