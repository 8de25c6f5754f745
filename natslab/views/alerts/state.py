"""The state of the alerts view: each rule's values and episodes, and the faults."""

from __future__ import annotations

import re

import msgspec

from natslab.tape.alerts import ALERTS, Evaluation, Reading
from natslab.tape.event import Event, Link, Mark, Server, Snap
from natslab.tape.overview import Overview
from natslab.views._contract import ViewState, fold_common

MAX_POINTS, MAX_EPISODES, MAX_FAULTS = 160, 12, 12


class Episode(msgspec.Struct):
    """A period in which a rule's value was above its threshold; all fields are tape times."""

    began: float
    fired: float | None = None
    ended: float | None = None


class Row(msgspec.Struct):
    """One alerting rule: its latest reading, peak value, (time, value) points and episodes."""

    reading: Reading
    peak: float = 0
    points: list[tuple[float, float]] = []
    episodes: list[Episode] = []  # at most MAX_EPISODES
    times_fired: int = 0
    times_cleared: int = 0

    @property
    def lasting(self) -> Episode | None:
        """The episode that is still in progress, or None."""
        return next((episode for episode in self.episodes[-1:] if episode.ended is None), None)

    @property
    def alerts(self) -> list[Episode]:
        """The episodes that lasted long enough to fire."""
        return [episode for episode in self.episodes if episode.fired is not None]


class Fault(msgspec.Struct):
    """A fault of the server or link `of`, labelled `words`.

    If `of` is "", a user marked the fault, and its end is unknown; `ended` is when the next was marked.
    """

    of: str
    words: str
    began: float
    ended: float | None = None


class State(ViewState, kw_only=True):
    """The alerting rules and faults; `first` and `last` are the first and last evaluation's tape times."""

    rows: dict[str, Row] = {}
    faults: list[Fault] = []
    thresholds: dict[str, float] = {}
    problems: list[str] = []  # names in the doctor's findings about an external system
    speed: float = 1
    first: float = 0
    last: float = 0

    @property
    def firing(self) -> list[str]:
        """The names of the rules that are firing now."""
        return [name for name, row in self.rows.items() if row.reading.firing]

    @property
    def fired(self) -> list[str]:
        """The names of the rules that have fired, including those still firing."""
        return [name for name, row in self.rows.items() if row.alerts]


def start(of: tuple[str, ...]) -> State:
    """Return an empty state; `of` names the rules to show, and e.g. "storage=50" overrides a threshold."""
    overrides = (re.fullmatch(r"(.+)=(\d{1,15}(?:\.\d+)?)", word) for word in of)
    return State(of=of, thresholds={match[1]: float(match[2]) for match in overrides if match})


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == ALERTS:
        evaluation = msgspec.convert(event.data, Evaluation)
        state.first = state.first if state.rows else event.t
        state.last, state.speed = event.t, evaluation.speed
        for reading in [r for r in evaluation.readings if r.name in state.of] or evaluation.readings:
            row = state.rows.setdefault(reading.name, Row(reading))
            row.reading, row.peak = reading, max(row.peak, reading.value)
            if reading.name in state.thresholds:
                _apply_threshold(row, state.thresholds[reading.name], event.t)
            _add_point(row, event.t)
            _update_episode(row, event.t)
    elif isinstance(event, Snap) and event.what == "overview" and state.is_attached:
        state.problems = [finding.name for finding in msgspec.convert(event.data, Overview).problems]
    elif not state.rows:
        return
    elif isinstance(event, Server) and event.state != "starting":
        healthy = event.state in ("up", "removed")
        _set_fault(state, event.name, "" if healthy else f"{event.name} {event.state}", event.t)
    elif isinstance(event, Link):
        wire = f"{event.a}-{event.b}"
        _set_fault(
            state, wire, "" if event.state in ("open", "removed") else f"{wire} {event.state}", event.t
        )
    # Commands that act on servers and links are covered by the Server and Link events.
    elif isinstance(event, Mark) and event.what == "fault" and not re.match(r"%|nats|server ", event.text):
        _set_fault(state, "", event.text, event.t)


def _set_fault(state: State, target: str, label: str, t: float) -> None:
    """End the open fault of `target` and start a new one named `label`, unless that is "".

    If the open fault already has this label, nothing changes. At MAX_FAULTS the oldest is dropped,
    preferably one that has ended.
    """
    for fault in state.faults:
        if fault.of == target and fault.ended is None:
            if fault.words == label:
                return
            fault.ended = t
    if label:
        if len(state.faults) >= MAX_FAULTS:
            state.faults.remove(min(state.faults, key=lambda fault: fault.ended is None))
        state.faults.append(Fault(target, label, t))


def _apply_threshold(row: Row, threshold: float, t: float) -> None:
    """Re-evaluate a row's reading against a custom threshold, setting its `threshold` and `firing`.

    The tape has only a rule's highest value, not whose it was, so `firing` becomes [""] or [].
    """
    reading, since = row.reading, row.lasting.began if row.lasting else t
    reading.threshold = threshold
    reading.firing = [""] if reading.value > threshold and t - since >= reading.hold else []


def _add_point(row: Row, t: float) -> None:
    """Append the current reading to a row's curve, merging flat stretches and capping the point count."""
    points, value = row.points, row.reading.value
    if len(points) > 1 and points[-2][1] == points[-1][1] == value:
        points.pop()
    points.append((t, value))
    if len(points) > MAX_POINTS:  # drop the point that changes the area under the curve least

        def area(i: int) -> tuple[float, float]:
            """Return the significance of point `i`: twice its triangle's area, then the time it spans."""
            (t0, v0), (t1, v1), (t2, v2) = points[i - 1 : i + 2]
            return abs((t1 - t0) * (v2 - v0) - (t2 - t0) * (v1 - v0)), t2 - t0

        del points[min(range(1, MAX_POINTS), key=area)]


def _update_episode(row: Row, t: float) -> None:
    """Start, fire or end a row's episode from its reading.

    At MAX_EPISODES the oldest is dropped, preferably one that never fired.
    """
    current = row.lasting
    if row.reading.value > row.reading.threshold:
        if current is None:
            current = Episode(t)
            if len(row.episodes) >= MAX_EPISODES:
                row.episodes.remove(min(row.episodes, key=lambda episode: episode.fired is not None))
            row.episodes.append(current)
        if row.reading.firing and current.fired is None:
            current.fired = t
            row.times_fired += 1
    elif current is not None:
        current.ended = t
        row.times_cleared += current.fired is not None
