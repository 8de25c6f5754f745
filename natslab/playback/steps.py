"""Divide the events of an experiment into the few steps of a replay."""

from __future__ import annotations

import bisect
import itertools
import re
from collections.abc import Iterator

import msgspec

from natslab._util.text import pluralize
from natslab.drawing.text import sanitize_text
from natslab.playback.narration import Beat, Captioned, is_brief, narrate
from natslab.playback.player import Player
from natslab.tape.event import Event, Link, Raft, Server, Snap, Store
from natslab.tape.observations import Significance, Story
from natslab.tape.order import Position
from natslab.tape.tape import Tape

MAX_STEPS = 8
MAX_POSITIONS = 3_000  # of the tape that are examined; a longer experiment is sampled evenly
MAX_HEADLINES = 200  # the same, if a longer experiment's view has no `step`
MAX_FOLDED = 6_000  # events that are examined; of more, the latest stretches that changed the view
MAX_COMPARISONS = 40  # of the two ends of a stretch, to skip it
MAX_LOOKBACK = 300  # events among which the time of a stored message is looked for

_Run = tuple[str, range]  # the words for similar changes, and the positions at which they apply
_NUMBER = re.compile(r"(?<![\w-])\d[\d,.\s]*")  # not within a name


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

    They begin at the latest of `Tape.pictures` since which this view has changed. It moves the player.
    """
    tape = player.tape
    last = min(last, tape.head)
    steps = _find_latest_steps(player, last)
    if steps and isinstance(opening := steps[0].n, Captioned):
        end = min((n for n in tuple(tape.pictures) if n >= steps[1].n), default=last)
        if any(end < n <= last for n, _ in tuple(tape.outputs)):
            opening.remark = "The latest cell added no step, so this replays what came before it."
    return steps


def _find_latest_steps(player: Player, last: int) -> list[Step]:
    tape = player.tape
    story = player.story(last) or Story()
    if story.observations and hasattr(player.view, "NARRATED"):
        return _build_steps(player, story, [], last)
    starts = sorted({tape.first, *(n for n in tuple(tape.pictures) if tape.first < n < last)}, reverse=True)
    search = _Search(player)
    for first in starts:
        own = search.find_beats(first, last)
        is_observed = story.observations and story.observations[-1].n > first
        if own or is_observed:
            return _build_steps(player, story if is_observed else Story(), own, last, search.is_incomplete)
        last = first
    return []


def _build_steps(
    player: Player, story: Story, own: list[Beat], last: int, is_cut: bool = False
) -> list[Step]:
    """Return the steps for a story and the view's `own` beats. `is_cut`: they lack the beginning."""
    tape = player.tape

    def find_end(n: int) -> int:
        with tape.order.lock:
            if _is_announced(tape.order.between(n - 1, min(last, n + 1))):
                n += 1
            return min(last, tape.order.find_step_end(n))

    observations = [each for each in story.observations if each.n > tape.first]
    beats, omitted = narrate(observations, own, MAX_STEPS, find_end)
    if not beats:
        return []
    first = max(tape.first + 1, min(beat.first for beat in beats))
    start = next((n for n in range(first - 1, tape.first, -1) if find_end(n) < first), tape.first)
    before = Captioned(start)
    before.is_opening = True
    if is_cut or len(observations) < len(story.observations):
        before.remark = "This run is long, so the replay leaves out its beginning."
    elif omitted := omitted + story.forgotten:
        before.remark = f"The replay leaves out {pluralize(omitted, 'less significant step')}."
    steps = [Step(before, "before", _find_time(tape, first))]
    # The output has the last position to itself, if that is free.
    end = next((n for n in range(last - 1, beats[-1].n - 1, -1) if find_end(n) < last), last)
    output = _find_output(tape, first, beats[-1].n, last)
    end = end if output else last
    for beat in beats:
        # Counters and reports may complete the picture after the last observation.
        is_late = beat is beats[-1] and not own and _content(player, beat.n) != _content(player, end)
        n = Captioned(end if is_late else beat.n)
        n.sentences = beat.sentences
        steps.append(Step(n, beat.summary, max(steps[-1].t, _find_time(tape, beat.n))))
    if output and end < last:
        n = Captioned(last)
        n.sentences = output
        steps.append(Step(n, "output", max(steps[-1].t, player.time_of(last))))
    elif output:
        n.add(output)
    return steps


def _find_time(tape: Tape, n: int) -> float:
    """Return the tape seconds at position `n`. A mirror's messages have the times of their originals."""
    events = tape.order.between(max(tape.first, n - MAX_LOOKBACK), n)
    is_stored = events and isinstance(events[-1], Store)
    return max((event.t for event in (events if is_stored else events[-1:])), default=0.0)


def _is_announced(pair: list[Event]) -> bool:
    """Return whether two events are the report and the advisory of one creation or deletion."""
    match pair:
        case [Snap(what="stream" | "consumer", data=report), Snap(data={"action": "create"} as advisory)]:
            return report.get("name") == advisory.get("consumer", advisory.get("stream"))
        case [
            Snap(data={"action": "delete", "consumer": str(name)}),
            Snap(what="consumer", data={"gone": True} as report),
        ]:
            return report.get("name") == name
    return False


def _find_output(tape: Tape, first: int, latest: int, last: int) -> tuple[str, ...]:
    """Return the sentences about the last cell of the experiment with these steps, as far as they fit."""
    pictures = tuple(tape.pictures)
    since = max((n for n in pictures if n < first), default=tape.first)
    until = min([last, *(n for n in pictures if n >= latest)])
    outputs = [(n, texts) for n, texts in tuple(tape.outputs) if since < n <= until]
    # A silent cell after the last step, such as a hidden measurement, does not count.
    while outputs[1:] and not outputs[-1][1] and outputs[-2][0] >= max(latest, since + 2):
        outputs.pop()
    sentences = tuple(map(sanitize_text, outputs[-1][1])) if outputs else ()
    for choice in (sentences, sentences[-1:], sentences[:1]) if sentences else ():
        if is_brief(choice):
            return choice
    return ()


class _Search:
    """Finds a view's own steps, from the newest events backwards, with a bounded amount of work."""

    def __init__(self, player: Player) -> None:
        self.player = player
        self.is_incomplete = False
        self._events_left = MAX_FOLDED
        self._contents: dict[int, object] = {}

    def find_beats(self, first: int, last: int) -> list[Beat]:
        """Return at most MAX_STEPS beats for the changes with first < n <= last."""
        player, has_words = self.player, hasattr(self.player.view, "step")
        is_short = last - first + MAX_FOLDED - self._events_left <= MAX_POSITIONS
        stretches: list[tuple[int, int]] = []
        for a, b in reversed([*self._find_stretches(first, last, is_short)]):
            stretches.append((stretches.pop()[0] if stretches and stretches[-1][1] == a else a, b))
        samples = MAX_POSITIONS if has_words or is_short else MAX_HEADLINES
        stride = sum(b - a for a, b in stretches) // samples + 1
        if not (runs := [run for a, b in stretches for run in _find_runs(player, a, b, stride)]):
            return []
        opening, runs = _condense(player.tape, runs)
        if runs[1:] and _describe(player, runs[0][1][-1]) == _describe(
            player, max(first, opening[0] - stride)
        ):
            del runs[0]  # it would repeat the opening frame's caption
        beats = []
        for i, (words, positions) in enumerate(runs):
            # A headline is about the event that brought it.
            n = _find_last_change(player, positions) if has_words or i == len(runs) - 1 else positions[0]
            beats.append(Beat(max(first, opening[0] - stride) + 1, n, words, Significance.NOTABLE))
        return beats

    def _find_stretches(self, first: int, last: int, is_short: bool = False) -> Iterator[tuple[int, int]]:
        """Yield the stretches to examine, newest first: all if it `is_short`, else those that differ."""
        inner = [n for n in self.player.keyframes if first < n < last]
        if not is_short:
            if self.is_incomplete or len(self._contents) > MAX_COMPARISONS:
                self.is_incomplete = True
                return
            if self._look_at(first) == self._look_at(last):
                return
        if inner and last - first > MAX_FOLDED // 4 and not is_short and self._events_left > 0:
            yield from self._find_stretches(middle := inner[len(inner) // 2], last)
            yield from self._find_stretches(first, middle)
        elif self._events_left > 0:
            self._events_left -= last - first
            yield first, last
        else:
            self.is_incomplete = True

    def _look_at(self, n: int) -> object:
        if n not in self._contents:
            self._contents[n] = self.player.step_words(n), _content(self.player, n)
        return self._contents[n]


def _find_runs(player: Player, first: int, last: int, stride: int) -> Iterator[_Run]:
    """Yield the words and the positions of each run of similar changes with first < n <= last."""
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

    Repetitions are left out. If that is not enough, the last runs remain, or a recent fault and its effects.
    """
    if len(runs) <= MAX_STEPS:
        return runs[0][1], runs
    shapes = [_NUMBER.sub("", words) for words, _ in runs]
    ends = [i for i in range(len(runs)) if shapes[i + 1 : i + 2] != [shapes[i]]]
    earliest, latest = {shapes[i]: i for i in reversed(ends)}, {shapes[i]: i for i in ends}
    for kept in (ends, sorted({*earliest.values(), *latest.values()})):
        if len(kept) <= MAX_STEPS:
            return runs[0][1], [runs[i] for i in kept]

    recent = ends[-MAX_STEPS * 3 // 2 :]
    changes = {i: _find_changes(tape, runs[i][1][0]) for i in recent}
    faults = (i for i in recent[: 1 - MAX_STEPS // 2] if changes[i] - {"starting", "up", "open"})
    kept = recent[recent.index(next(faults, recent[-MAX_STEPS])) :]
    while len(kept) > MAX_STEPS:
        seen = [shapes[i] for i in kept]
        ranks = {i: (bool(changes[i]), shapes[i] not in seen[:k], -i) for k, i in enumerate(kept[:-1])}
        kept.remove(min(ranks, key=ranks.__getitem__))
    return runs[kept[0]][1], [runs[i] for i in kept]


def _find_changes(tape: Tape, n: int) -> set[str]:
    """Return the states that servers and links enter in the frame at position `n`."""
    with tape.order.lock:
        events = tape.order.between(n - 1, tape.order.find_step_end(n))
    return {event.state for event in events if isinstance(event, Server | Link)}


def _find_last_change(player: Player, positions: range) -> int:
    """Return the position of a run's last visible change, which polls may follow for minutes."""
    final = _content(player, positions[-1])
    n = positions[bisect.bisect(positions, False, key=lambda n: _content(player, n) == final)]
    with player.tape.order.lock:  # a leader sends an entry to all followers at once
        while n + 1 in positions and all(
            isinstance(e, Raft) and e.what == "append" and e.entries
            for e in player.tape.order.between(n - 1, n + 1)
        ):
            n += 1
    return n


def _describe(player: Player, n: int) -> tuple[str, str]:
    """Return the words and the headline of a step at event `n`."""
    return player.step_words(n), player.headline(Captioned(n))


def _content(player: Player, n: int) -> object:
    """Return what the view shows after event `n`, for comparisons."""
    return player.headline(Captioned(n)), player.table(n).rows
