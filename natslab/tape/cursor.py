"""The playback position on a tape. All views of a tape share one cursor, so they move together."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TYPE_CHECKING, Literal, TypeAlias

from natslab._util.listeners import Listeners

if TYPE_CHECKING:
    from natslab.tape.tape import Tape

Mode: TypeAlias = Literal["live", "paused", "replay"]

SLOW_DURATION = 5.0  # seconds that slow motion should take
SLOW_SPEEDS = (1.0, 0.5, 0.2, 0.1, 0.05, 0.02, 0.01, 0.005, 0.002, 0.001)  # speeds of slow motion
END_PAUSE = 1.2  # seconds for which slow motion rests on its last event before going live
BURST_GAP = 0.25  # seconds; events closer together than this belong to one burst
MAX_IDLE = 1.0  # seconds that a replay waits between two events at most


class Cursor:
    """The position that all live views of a tape show; get it as `tape.cursor`.

    Moving it does not affect the servers, or `View.state`. Its methods notify the listeners of each change.

    Attributes
    ----------
    mode: "live" (at the newest event), "paused" (at a fixed event) or "replay" (advancing by itself).
    speed: tape seconds per second during a replay.
    selection: the key of the highlighted entity, or "".
    shows: the caption of the current slow motion, or "".

    Examples
    --------
    >>> cursor = lab.tape.cursor
    >>> cursor.seek(3)
    >>> cursor.mode, cursor.n
    ('paused', 3)
    >>> cursor.live()
    """

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._n = 0
        self.mode: Mode = "live"
        self.speed = 1.0
        self.selection = ""
        self._listeners: Listeners[[]] = Listeners()
        self._stepped_at = 0.0  # monotonic time of the replay's last step
        self._t = 0.0  # tape seconds that the replay has reached
        self._slow_end: tuple[int, float] | None = None  # slow motion's last event, and the previous speed
        self._slow_shown: set[str] = set()  # the `once` keys already shown in slow motion
        self.shows = ""  # the caption of the current slow motion

    @property
    def n(self) -> int:
        """The number of the newest event that is shown."""
        return self._tape.head if self.mode == "live" else self._clamp(self._n)

    @property
    def t(self) -> float:
        """The time that is shown, in seconds since the tape began."""
        if self.mode == "live":
            return self._tape.now()
        event_time = self._time_of(self.n)
        if self.mode != "replay" or self._n >= self._tape.head:
            return event_time
        return max(event_time, min(self._t, self._time_of(self._n + 1)))

    def live(self) -> None:
        """Follow the newest event from now on, ending any slow motion, and notify the listeners."""
        self._end_slow()
        self.mode = "live"
        self._notify()

    def pause(self) -> None:
        """Pause the views at the current event and notify the listeners; the servers keep running."""
        self._n = self.n
        self.mode = "paused"
        self._notify()

    def slow(self, first: int, last: int, words: str = "", once: str = "") -> None:
        """Replay the events after `first` up to `last` in slow motion, then go live again.

        `words` is the caption, such as "the election of term 4". If `once` is a key, do nothing if that key
        was used before, the cursor is not live, or the tape has ended. It returns at once, having set `speed`
        so that the replay takes about SLOW_DURATION, and notified the listeners; `walk` advances the replay.
        """
        if once:
            if once in self._slow_shown or self.mode != "live" or self._tape.over:
                return
            self._slow_shown.add(once)
        self._end_slow()
        first, last = self._clamp(first), self._clamp(last)
        span = max(0.0, self._time_of(last) - self._time_of(first + 1))
        self._slow_end, self.shows = (last, self.speed), words
        self.speed = min(SLOW_SPEEDS, key=lambda speed: abs(speed - span / SLOW_DURATION))
        self._n, self.mode = first, "paused"
        self.replay()
        self._t = min(self._t, self._time_of(first + 1))  # an earlier event may have a later timestamp

    def _end_slow(self) -> None:
        """End slow motion, if any: restore the previous speed and clear the caption."""
        if self._slow_end is not None:
            self.speed, self._slow_end, self.shows = self._slow_end[1], None, ""

    def seek(self, n: int) -> None:
        """Pause right after event `n`, clamped to the tape; end any slow motion and notify the listeners."""
        self._end_slow()
        self._n = self._clamp(n)
        self.mode = "paused"
        self._notify()

    def step(self, by: int, burst: bool = False) -> None:
        """Move forward by `by` events (back if negative) and pause there, as `seek` does.

        With `burst`, `by` counts bursts of events.
        """
        n = self.n
        for _ in range(abs(by)):
            n = self._burst_boundary(n, 1 if by > 0 else -1) if burst else n + (1 if by > 0 else -1)
        self.seek(n)

    def replay(self) -> None:
        """Start replaying from the current event at `speed` times the recorded pace; notify listeners."""
        self._n = self.n
        self._t, self._stepped_at = self._time_of(self._n), time.monotonic()
        self.mode = "replay"
        self._notify()

    def select(self, key: str) -> None:
        """Highlight the entity `key` in every view and notify the listeners; "" clears the selection."""
        self.selection = key
        self._notify()

    def walk(self) -> bool:
        """Advance a replay by the time since the last call, and return whether the views need redrawing.

        Goes live when the replay reaches its end. Returns False if no replay is running. Gaps between events
        are shortened to MAX_IDLE. Only going live notifies the listeners.
        """
        if self.mode != "replay":
            return False
        now = time.monotonic()
        self._t += (now - self._stepped_at) * self.speed
        self._stepped_at = now
        before = self._n
        if self._slow_end is not None and self._n >= self._slow_end[0]:
            if self._t >= self._time_of(self._n) + END_PAUSE * self.speed:
                self.live()
            return True
        while self._n < (self._tape.head if self._slow_end is None else self._slow_end[0]):
            next_time = self._time_of(self._n + 1)
            if next_time - self._t > MAX_IDLE * self.speed:
                self._t = next_time - MAX_IDLE * self.speed
            if next_time > self._t:
                break
            self._n += 1
        if self._n >= self._tape.head and self._slow_end is None:
            self.live()
            return True
        return self._n != before

    def listen(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Call `callback()` when the mode, position or selection changes; return an unsubscribe function."""
        return self._listeners.add(callback)

    def _clamp(self, n: int) -> int:
        """Return the event number `n`, limited to the range of the tape."""
        return max(self._tape.first, min(int(n), self._tape.head))

    def _time_of(self, n: int) -> float:
        """Return the time of event `n` in tape seconds; 0 if it is not on the tape."""
        events = self._tape.order.between(n - 1, n)
        return events[0].t if events else 0.0

    def _burst_boundary(self, n: int, direction: int) -> int:
        """Return the next event number from `n` in `direction` (1 or -1) at which a burst of events ends.

        If no burst ends before the tape does, it is that end of the tape, or one beyond it.
        """
        at = n + direction
        while self._tape.first < at < self._tape.head:
            following = at + 1 if direction > 0 else at
            if self._time_of(following) - self._time_of(following - 1) > BURST_GAP:
                return at if direction > 0 else at - 1
            at += direction
        return at

    def _notify(self) -> None:
        """Call the listeners."""
        self._listeners.notify()
