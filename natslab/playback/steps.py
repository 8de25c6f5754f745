"""Divide the events between two pictures into the few steps of a replay."""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Iterator

import msgspec

from natslab.playback.player import Player

MAX_STEPS = 8
MAX_POSITIONS = 3_000  # of the tape that are examined; a longer experiment is sampled evenly

_NUMBER = re.compile(r"\d[\d,.\s]*")


class Step(msgspec.Struct, frozen=True):
    """A point at which a replay rests: right after event `n`."""

    n: int
    words: str
    t: float  # tape seconds


def find_steps(player: Player, last: int) -> list[Step]:
    """Return the steps that led to event `last`, after one for the state before them; [] if there are none.

    They begin at the latest picture since which this view has changed. It moves the player.
    """
    tape = player.tape
    last = min(last, tape.head)
    starts = sorted({tape.first, *(n for n in tuple(tape.pictures) if tape.first < n < last)}, reverse=True)
    for first in starts:
        if runs := list(_find_runs(player, first, last)):
            *earlier, final = _condense(runs)
            if not hasattr(player.view, "step"):  # a headline is about the event that brought it
                earlier = [(words, positions[:1]) for words, positions in earlier]
            steps = [_to_step(player, words, positions) for words, positions in (*earlier, final)]
            _, opening = runs[0]
            return [Step(max(first, opening[0] - opening.step), "before", player.time_of(opening[0])), *steps]
        last = first
    return []


def _find_runs(player: Player, first: int, last: int) -> Iterator[tuple[str, range]]:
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


def _condense(runs: list[tuple[str, range]]) -> list[tuple[str, range]]:
    """Return at most MAX_STEPS of the runs, including the last. Repetitions are left out first."""
    if len(runs) <= MAX_STEPS:
        return runs
    shapes = [_NUMBER.sub("", words) for words, _ in runs]
    ends = [i for i in range(len(runs)) if shapes[i + 1 : i + 2] != [shapes[i]]]
    if len(ends) > MAX_STEPS:
        earliest, latest = {shapes[i]: i for i in reversed(ends)}, {shapes[i]: i for i in ends}
        ends = sorted({*earliest.values(), *latest.values()})
    if len(ends) > MAX_STEPS:
        ends = [ends[k * (len(ends) - 1) // (MAX_STEPS - 1)] for k in range(MAX_STEPS)]
    return [runs[i] for i in ends]


def _to_step(player: Player, words: str, positions: range) -> Step:
    """Return the step at a run's last visible change, which polls and heartbeats may follow for minutes."""
    final = _content(player, positions[-1])
    n = positions[bisect.bisect(positions, False, key=lambda n: _content(player, n) == final)]
    return Step(n, words, player.time_of(n))


def _content(player: Player, n: int) -> object:
    """Return what the view shows after event `n`, without times, for comparisons."""
    return player.describe(n)[0], player.table(n).rows
