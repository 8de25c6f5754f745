"""Find where a run first differs from another one.

Concurrent steps change their order between any two runs, and the server picks the copy that gets a message.
So a step differs if the other run has no such step at all, and order counts only if nothing else differs.
If the verdict names a message, only its story is compared. Random IDs never count.
"""

from __future__ import annotations

import functools
import re
from collections import Counter
from collections.abc import Callable, Hashable, Sequence
from typing import Literal, NamedTuple

from natslab.views.sequence.exchanges import Exchanges
from natslab.views.sequence.ids import make_mask
from natslab.views.sequence.state import State, Step, program_name
from natslab.views.sequence.story import Story, find_counterpart, find_story

_FATE = re.compile(r" \((?:lost|delayed .*)\)$")
_POSITION = re.compile(r" #\d+|(?<=^revision )\d+")  # other messages shift it


class Difference(NamedTuple):
    """The first difference: a `step` that is "extra" in this run, "missing" from it, or "changed".

    A changed step has another payload than, or comes in place of, the step `other`. `position` is the index
    in `state.steps` of the step, or of the one before which it is missing.
    """

    kind: Literal["extra", "missing", "changed"]
    step: Step
    position: int
    other: Step | None = None


class _Signature(NamedTuple):
    """A step's identity across runs, and its payload."""

    identity: tuple[str, str, str]
    detail: str


def _make_signer(state: State, *, positions: bool) -> Callable[[Step], _Signature]:
    """Return a function that gives a step's signature; without `positions`, stream sequences do not count."""
    mask = functools.cache(make_mask(state.messages, state.other_steps))

    def sign(step: Step) -> _Signature:
        label = _FATE.sub("", step.label)
        label = label if positions else _POSITION.sub("", label)
        return _Signature((program_name(step.client), step.direction, mask(label)), mask(step.detail))

    return sign


def _find_unmatched(steps: Sequence[Step], others: Sequence[Step], key: Callable[[Step], Hashable]) -> int:
    """Return the index of the first step without a counterpart among `others`; -1 if there is none."""
    available = Counter(map(key, others))
    for index, step in enumerate(steps):
        available[key(step)] -= 1
        if available[key(step)] < 0 and not step.fault:
            return index
    return -1


def find_compared_story(state: State) -> Story | None:
    """Return the story to which the comparison is limited; None if it covers all messages."""
    # In a recording of an earlier release, the other run's steps have no keys to find a story by.
    has_keys = any(step.defines or step.refers for step in state.other_steps)
    return find_story(state) if has_keys or not state.other_steps else None


def find_difference(state: State) -> Difference | None:
    """Return the first difference between the messages of this run and the other; None if there is none.

    A message that a fault stopped is not a difference: its consequences are.
    """
    if not state.other_name or state.forgotten:
        return None
    story = find_compared_story(state)
    sign = _make_signer(state, positions=story is None)
    own, others = _select_compared(state, story, sign)
    if state.faults and not story:
        # A fault changes how long a run lasts, and so how many heartbeats it has.
        ignored = _find_heartbeats(state, state.steps, sign) & _find_heartbeats(state, others, sign)
        rest = ([step for step in steps if sign(step).identity not in ignored] for steps in (own, others))
        if ignored and (difference := _compare(state, next(rest), next(rest), sign, len(state.steps))):
            return difference
    return _compare(state, own, others, sign, story.indexes[-1] + 1 if story else len(state.steps))


def _find_heartbeats(state: State, steps: list[Step], sign: Callable[[Step], _Signature]) -> set[Hashable]:
    """Return the identities of a run's heartbeats and of their deliveries."""
    exchanges = Exchanges(steps, state)
    heartbeats = exchanges.find_heartbeats()
    return {sign(step).identity for step, e in zip(steps, exchanges.of, strict=True) if e in heartbeats}


def _compare(
    state: State, own: list[Step], others: list[Step], sign: Callable[[Step], _Signature], end: int
) -> Difference | None:
    """Return the first difference between two runs' messages; one that is missing after all is at `end`."""
    # Payloads tell a retry from the next message, unless they differ in every run, as timestamps do.
    stable = {identity for identity, _ in set(map(sign, own)) & set(map(sign, others))}

    def key(step: Step) -> Hashable:
        identity, detail = sign(step)
        return identity, detail if identity in stable else ""

    extra, missing = _find_unmatched(own, others, key), _find_unmatched(others, own, key)
    if extra >= 0:
        step, other = own[extra], others[missing] if missing >= 0 else None
        if other is not None and sign(other).identity == sign(step).identity:
            return Difference("changed", step, state.steps.index(step), other)
        if missing < 0 or extra <= missing or state.faults:
            return Difference("extra", step, state.steps.index(step))
    if missing >= 0:
        return Difference(
            "missing", others[missing], state.steps.index(own[missing]) if own[missing:] else end
        )
    return None if state.faults else _find_change(state, own, others, sign)


def _select_compared(
    state: State, story: Story | None, sign: Callable[[Step], _Signature]
) -> tuple[list[Step], list[Step]]:
    """Return the messages to compare in this run and in the other: those of the story, or else all."""
    own = [state.steps[index] for index in story.indexes] if story else state.steps
    others = find_counterpart(state, story, lambda step: sign(step).identity) if story else state.other_steps
    # A delayed message has a second arrow when it arrives.
    own = [step for step in own if not (step.lost and "(delayed" in step.label)]
    return [step for step in own if step.direction != "note"], [s for s in others if s.direction != "note"]


def _find_change(
    state: State, own: list[Step], others: list[Step], sign: Callable[[Step], _Signature]
) -> Difference | None:
    """Return the first step whose payload or place differs among those of one client in one direction."""
    queues: dict[tuple[str, str], list[Step]] = {}
    for step in reversed(others):
        queues.setdefault(sign(step).identity[:2], []).append(step)
    for step in own:
        queue = queues.get(sign(step).identity[:2])
        other = queue.pop() if queue else step
        if sign(step) != sign(other):
            return Difference("changed", step, state.steps.index(step), other)
    return None
