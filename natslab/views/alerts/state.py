"""What the alert board knows: each rule's values and episodes, and the faults."""

from __future__ import annotations

import re

import msgspec

from natslab.tape.alerts import ALERTS, Evaluation, Reading
from natslab.tape.event import Event, Link, Mark, Server, Snap
from natslab.tape.overview import Overview
from natslab.views._contract import ViewState, fold_common

POINTS, EPISODES, FAULTS = 160, 12, 12  # that are kept


class Episode(msgspec.Struct):
    """A time in which the condition of a rule held."""

    began: float
    cause: float | None = None  # when the fault began that was the newest then
    fired: float | None = None
    ended: float | None = None


class Row(msgspec.Struct):
    """One rule."""

    reading: Reading
    peak: float = 0
    points: list[tuple[float, float]] = []
    episodes: list[Episode] = []

    @property
    def lasting(self) -> Episode | None:
        """The episode that has not ended."""
        return next((one for one in self.episodes[-1:] if one.ended is None), None)

    @property
    def alerts(self) -> list[Episode]:
        """The episodes that lasted long enough."""
        return [one for one in self.episodes if one.fired is not None]


class Fault(msgspec.Struct):
    """Of a server or a wire; or, `of` nothing, what a person marked: that ends with its alert or the next."""

    of: str
    words: str
    began: float
    ended: float | None = None


class State(ViewState, kw_only=True):
    """`first` and `last` are the times of evaluations."""

    rows: dict[str, Row] = {}
    faults: list[Fault] = []
    thresholds: dict[str, float] = {}
    troubles: list[str] = []  # the names in the doctor's findings about an attached NATS
    speed: float = 1
    first: float = 0
    last: float = 0

    @property
    def firing(self) -> list[str]:
        """The rules that fire now."""
        return [name for name, row in self.rows.items() if row.reading.firing]

    @property
    def fired(self) -> list[str]:
        """Those that have ever."""
        return [name for name, row in self.rows.items() if row.alerts]


def start(of: tuple[str, ...]) -> State:
    """An empty board; `of` names the rules to show, and `storage=50` judges by another threshold."""
    found = (re.fullmatch(r"(.+)=(\d{1,15}(?:\.\d+)?)", word) for word in of)
    return State(of=of, thresholds={one[1]: float(one[2]) for one in found if one})


def fold(state: State, event: Event) -> None:
    """Take one event."""
    fold_common(state, event)
    if isinstance(event, Snap) and event.what == ALERTS:
        evaluation = msgspec.convert(event.data, Evaluation)
        state.first = state.first if state.rows else event.t
        state.last, state.speed = event.t, evaluation.speed
        for reading in [one for one in evaluation.readings if one.name in state.of] or evaluation.readings:
            row = state.rows.setdefault(reading.name, Row(reading))
            row.reading, row.peak = reading, max(row.peak, reading.value)
            if reading.name in state.thresholds:
                _judge(row, state.thresholds[reading.name], event.t)
            _point(row, event.t)
            _episode(state, row, event.t)
    elif isinstance(event, Snap) and event.what == "overview" and state.foreign:
        state.troubles = [finding.name for finding in msgspec.convert(event.data, Overview).troubles]
    elif not state.rows:
        return
    elif isinstance(event, Server) and event.state != "starting":
        well = event.state in ("up", "removed")
        _fault(state, event.name, "" if well else f"{event.name} {event.state}", event.t)
    elif isinstance(event, Link):
        wire = f"{event.a}-{event.b}"
        _fault(state, wire, "" if event.state in ("open", "removed") else f"{wire} {event.state}", event.t)
    # What a line did to servers and wires, their own events have told.
    elif isinstance(event, Mark) and event.what == "fault" and not re.match(r"%|nats|server ", event.text):
        _fault(state, "", event.text, event.t)


def _fault(state: State, of: str, words: str, t: float) -> None:
    for fault in state.faults:
        if fault.of == of and fault.ended is None:
            if fault.words == words:
                return
            fault.ended = t
    if words:
        state.faults = [*state.faults, Fault(of, words, t)][-FAULTS:]


def _judge(row: Row, threshold: float, t: float) -> None:
    """The tape has only the highest value of a rule, and not whose it was."""
    reading, since = row.reading, row.lasting.began if row.lasting else t
    reading.threshold = threshold
    reading.firing = [""] if reading.value > threshold and t - since >= reading.hold else []


def _point(row: Row, t: float) -> None:
    points, value = row.points, row.reading.value
    if len(points) > 1 and points[-2][1] == points[-1][1] == value:
        points.pop()
    points.append((t, value))
    if len(points) > POINTS:  # drop the one whose loss changes the area under the curve least

        def area(i: int) -> tuple[float, float]:
            (t0, v0), (t1, v1), (t2, v2) = points[i - 1 : i + 2]
            return abs((t1 - t0) * (v2 - v0) - (t2 - t0) * (v1 - v0)), t2 - t0

        del points[min(range(1, POINTS), key=area)]


def _episode(state: State, row: Row, t: float) -> None:
    now = row.lasting
    if row.reading.value > row.reading.threshold:
        if now is None:
            now = Episode(t, max((f.began for f in state.faults if f.ended is None), default=None))
            if len(row.episodes) >= EPISODES:
                row.episodes.remove(min(row.episodes, key=lambda one: one.fired is not None))
            row.episodes.append(now)
        if row.reading.firing and now.fired is None:
            now.fired = t
    elif now is not None:
        now.ended = t
        for fault in state.faults:
            if now.fired is not None and (fault.of, fault.began, fault.ended) == ("", now.cause, None):
                fault.ended = t
