"""Divide the events between two pictures into the few steps of a replay."""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Iterator

import msgspec

from natslab.playback.player import Player
from natslab.tape.event import Link, Server
from natslab.tape.order import Position
from natslab.tape.tape import Tape

MAX_STEPS = 8
MAX_POSITIONS = 3_000  # of the tape that are examined; a longer experiment is sampled evenly

_Run = tuple[str, range]  # the words for similar changes, and the positions at which they apply
_NUMBER = re.compile(r"\d[\d,.\s]*")


class Step(msgspec.Struct, frozen=True):
    """A point at which a replay rests: at position `n` of the causal order."""

    n: Position
    summary: str
    t: float  # tape seconds

    def json(self) -> dict[str, object]:
        """Return the step as a renderer receives it."""
        return {"n": int(self.n), "summary": self.summary, "t": self.t}


def find_steps(player: Player, last: int) -> list[Step]:
    """Return the steps that led to event `last`, after one for the state before them; [] if there are none.

    They begin at the latest picture since which this view has changed. It moves the player.
    """
    tape = player.tape
    last = min(last, tape.head)
    starts = sorted({tape.first, *(n for n in tuple(tape.pictures) if tape.first < n < last)}, reverse=True)
    for first in starts:
        if runs := list(_find_runs(player, first, last)):
            opening, (*earlier, final) = _condense(tape, runs)
            if not hasattr(player.view, "step"):  # a headline is about the event that brought it
                earlier = [(words, positions[:1]) for words, positions in earlier]
            steps = [_to_step(player, words, positions) for words, positions in (*earlier, final)]
            before = Position(max(first, opening[0] - opening.step))
            return [Step(before, "before", player.time_of(opening[0])), *steps]
        last = first
    return []


def _find_runs(player: Player, first: int, last: int) -> Iterator[_Run]:
    """Yield the words and the positions of each run of similar changes with first < n <= last."""
    stride = (last - first) // MAX_POSITIONS + 1
    unchanged = player.step_words(first), _content(player, first)
    for words, group in itertools.groupby(range(last, first, -stride)[::-1], player.step_words):
        members = list(group)
        positions = range(members[0], members[-1] + 1, stride)
        if words == unchanged[0] and positions[0] <= first + stride:  # the previous experiment's step goes on
            changed = bisect.bisect(positions, False, key=lambda n: _content(player, n) != unchanged[1])
            positions = positions[changed:]
        if words and positions:
            yield words, positions


def _condense(tape: Tape, runs: list[_Run]) -> tuple[range, list[_Run]]:
    """Return the positions of the run at which the replay begins, and at most MAX_STEPS runs to show.

    Repetitions are left out. If that is not enough, the last runs remain, from a fault if they have one.
    """
    if len(runs) <= MAX_STEPS:
        return runs[0][1], runs
    shapes = [_NUMBER.sub("", words) for words, _ in runs]
    ends = [i for i in range(len(runs)) if shapes[i + 1 : i + 2] != [shapes[i]]]
    earliest, latest = {shapes[i]: i for i in reversed(ends)}, {shapes[i]: i for i in ends}
    for kept in (ends, sorted({*earliest.values(), *latest.values()})):
        if len(kept) <= MAX_STEPS:
            return runs[0][1], [runs[i] for i in kept]

    def is_fault(n: int) -> bool:
        return any(isinstance(event, Server | Link) for event in tape.order.between(n - 1, n))

    last = [runs[i] for i in ends[-MAX_STEPS:]]
    start = next(
        (i for i, (_, positions) in enumerate(last[: MAX_STEPS // 2 + 1]) if is_fault(positions[0])), 0
    )
    return last[start][1], last[start:]


def _to_step(player: Player, words: str, positions: range) -> Step:
    """Return the step at a run's last visible change, which polls and heartbeats may follow for minutes."""
    final = _content(player, positions[-1])
    n = positions[bisect.bisect(positions, False, key=lambda n: _content(player, n) == final)]
    return Step(Position(n), words, player.time_of(n))


def _content(player: Player, n: int) -> object:
    """Return what the view shows after event `n`, for comparisons."""
    return player.headline(n), player.table(n).rows
