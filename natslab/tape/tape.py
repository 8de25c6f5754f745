"""The tape: what happened in a lab, in order.

Memory holds the newest events; a journal on disk holds all of them, within a limit.
"""

from __future__ import annotations

import os
import re
import threading
import time
from collections import deque
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import msgspec

from natslab._util.files import (
    MAX_DAMAGED_LINES,
    MAX_DEPTH,
    MB,
    LimitError,
    check_depth,
    decoded,
    read_bytes,
    rewriting,
)
from natslab._util.listeners import Listeners
from natslab.errors import LabError
from natslab.tape.cursor import Cursor
from natslab.tape.event import Event
from natslab.tape.journal import Journal, mended

RING = 50_000  # events kept in memory
FORMAT = 1
VIEWS = 6  # that a tape remembers
MAX_SIZE = 512 * MB  # twice the journal's limit

_BAD_LINE = (msgspec.DecodeError, ValueError, RecursionError)
_UNKNOWN = re.compile(r"Invalid (?:enum )?value ")  # msgspec's words for an unknown kind or choice


class _Head(msgspec.Struct, tag="tape", tag_field="kind", omit_defaults=True):
    format: int
    started: float
    lab: str
    first: int = 0
    cut: int = 0
    foreign: bool = False
    natslab: str = ""  # the version that wrote it; with it a last line tells how many events there are
    views: tuple[tuple[str, ...], ...] = ()


class _Last(msgspec.Struct, tag="whole", tag_field="kind"):
    """The last line, without a line end: a natslab that does not know it takes it for a torn one."""

    events: int


_Line = TypeVar("_Line", _Head, _Last)
_encoder = msgspec.json.Encoder()
_decoder: msgspec.json.Decoder[Event] = msgspec.json.Decoder(Event)


class Tape:
    """Events in append order.

    Parameters
    ----------
    lab: the name of the lab it tells about.
    started: time.time() when it began; now when left out.
    foreign: it tells about an attached NATS, of which only reports are known.
    """

    def __init__(self, lab: str = "lab", started: float | None = None, foreign: bool = False) -> None:
        self.foreign = foreign
        self.lab = lab
        self.started = time.time() if started is None else started
        self.recorded = False  # it was opened, or is a part of another: nothing will happen
        self.torn = False  # it was opened from a file that lacks its end
        self.damaged_lines: list[int] = []  # numbers of the lines of its file that could not be read
        self.retained = False  # its journal outlives its lab
        self.views: tuple[tuple[str, ...], ...] = ()  # shown last: each a name, and what narrows it
        self.head = 0
        self.cursor = Cursor(self)
        self._first = 0
        self._cut = 0
        self._over: float | None = None  # tape seconds of its end
        self._ring: deque[Event] = deque(maxlen=RING)
        self._lock = threading.RLock()
        self._listeners: Listeners[[]] = Listeners()
        self._journal = Journal()

    def now(self) -> float:
        """Seconds since the tape began; of a tape that is over, until its end."""
        return time.time() - self.started if self._over is None else self._over

    @property
    def over(self) -> bool:
        """Whether its lab is gone, so that nothing more will happen."""
        return self._over is not None

    @property
    def first(self) -> int:
        """What is shown begins right after this event: 0, or where a recorded block began, or `cut`."""
        return max(self._first, self.cut)

    @property
    def cut(self) -> int:
        """Events up to this one are no longer kept, but for what still held: they were too many."""
        return max(self._cut, self._journal.cut)

    def append(self, event: Event) -> Event:
        """Put `event` at the end, number it, and tell who listens. Returns the same event."""
        with self._lock:
            event.n = self.head + 1
            self._take(event)
        self._listeners.notify()
        return event

    def _take(self, event: Event) -> None:
        self.head = event.n
        self._ring.append(event)
        self._journal.append(event)

    def between(self, a: int, b: int) -> list[Event]:
        """The events with a < n <= b, from memory or, for older ones, from the journal."""
        with self._lock:
            a, b = max(a, 0), min(b, self.head)
            if a >= b:
                return []
            ring = self._ring
            whole = len(ring) == self.head - ring[0].n + 1  # none was let go between them
            if whole and a + 1 >= ring[0].n:
                start = a + 1 - ring[0].n
                return [ring[i] for i in range(start, start + b - a)]
            if self._journal.open:
                return list(self._journal.between(a, b))
            return [e for e in ring if a < e.n <= b]

    def listen(self, heard: Callable[[], None]) -> Callable[[], None]:
        """Call `heard()` after each append, on the appending thread; returns how to stop."""
        return self._listeners.add(heard)

    def show(self, view: tuple[str, ...]) -> None:
        """Remember that this view of it was shown, so that a recording opens with it."""
        view = tuple(map(mended, view))
        self.views = (*(other for other in self.views if other != view), view)[-VIEWS:]

    def part(self, first: int, last: int) -> Tape:
        """A tape of its own that shows the events with first < n <= last; it knows what was before."""
        part = Tape(self.lab, self.started, self.foreign)
        part.recorded, part.views = True, self.views
        part._first, part._cut = max(first, self.first), self.cut
        for event in self.between(0, last):
            part._take(event)
        part.head = min(last, self.head)
        part._over = max((e.t for e in self.between(last - 1, last)), default=0.0)
        return part

    def save(self, path: str | os.PathLike[str]) -> Path:
        """Copy all that is kept to `path`. Raises LabError when it cannot be written."""
        target = Path(path)
        from natslab import __version__

        with self._lock:
            if not self._journal.open:
                raise LabError("This tape has no journal any more.", "Save a tape before its lab goes down.")
            head = _Head(
                FORMAT, self.started, mended(self.lab), self._first, self.cut, self.foreign, __version__,
                self.views,
            )  # fmt: skip
            try:
                with rewriting(target) as out:
                    out.write(_encoder.encode(head) + b"\n")
                    out.write(_encoder.encode(_Last(self._journal.copy(out))))
            except OSError as e:
                raise LabError(
                    f"The tape could not be saved to {target}: {e.strerror}.", "Choose another place."
                ) from None
        return target

    @classmethod
    def open(cls, path: str | os.PathLike[str]) -> Tape:
        """A saved tape, to be looked at; of one that lacks its end (`torn`) all that is there.

        Damaged lines are skipped and listed in `damaged_lines`. Raises LabError when the file is missing, too
        large, not a tape, or has events of a newer natslab.
        """
        source = Path(path)
        try:
            content = read_bytes(source, MAX_SIZE)
        except OSError as e:
            raise LabError(f"The tape {source} cannot be read: {e.strerror}.", "Check the path.") from None
        except LimitError as e:
            raise LabError(f"The tape {source} cannot be read: {e}.", "Check the path.") from None
        if not content.startswith(b"{"):  # a program has saved it again, with a mark
            content = decoded(content, "replace").encode()
        body = content.rstrip()  # an editor may have added a line end
        last = _decode(body[body.rfind(b"\n") + 1 :], _Last)
        head, damaged = _decode(body.partition(b"\n")[0], _Head), []
        if head is None and last is not None:  # the last line still identifies it as a tape
            head, damaged = _Head(FORMAT, 0.0, "lab", natslab="unknown"), [1]
        if head is None:
            raise LabError(f"{source} is not a natslab tape.", "Save one with: %natslab save FILE")
        if head.format != FORMAT:
            raise LabError(
                f"{source} has tape format {head.format}, this natslab reads format {FORMAT}.",
                "Open it with the natslab that saved it.",
            )
        lines = (body if head.natslab else content).split(b"\n")
        tape = cls(head.lab, head.started, head.foreign)
        tape.recorded, tape.views = True, head.views[-VIEWS:]
        tape._first, tape._cut = head.first, head.cut
        tape._over = 0.0
        tape.damaged_lines = damaged
        events = 0
        for number, line in enumerate(lines[1:-1] if last else lines[1:], 2):
            if not line.strip():
                continue
            try:
                event = _event(line)
            except _BAD_LINE as e:
                if number == len(lines):  # cut off
                    break
                if _UNKNOWN.match(str(e)):
                    raise LabError(
                        f"{source} cannot be read: this natslab does not understand its line {number}.",
                        "Open it with the natslab that saved it.",
                    ) from None
                damaged.append(number)
                if len(damaged) > MAX_DAMAGED_LINES:
                    raise LabError(
                        f"{source} cannot be read: more than {MAX_DAMAGED_LINES:,} of its lines are damaged.",
                        "Copy or save it again.",
                    ) from None
                continue
            events += 1
            event.n = max(event.n, tape.head + 1)
            tape._take(event)
            tape._over = max(tape._over, event.t)
        if head.natslab:
            tape.torn = last is None or (events != last.events and not damaged)
        else:  # it states no number of events; a whole one ends with a line end
            tape.torn = lines[-1] != b""
        tape._first = min(tape._first, tape.head)
        return tape

    def close(self) -> None:
        """The lab is gone: let go of the journal. What is in memory stays readable."""
        with self._lock:
            if self._over is None:
                self._over = self.now()
            if not self.retained:
                self._journal.close()

    def __del__(self) -> None:
        if hasattr(self, "_journal"):
            self._journal.close()


def _decode(line: bytes, kind: type[_Line]) -> _Line | None:
    """Decode the first or last line of a tape; None if it is not such a line."""
    try:
        return msgspec.json.decode(line, type=kind) if b'"kind"' in line else None
    except _BAD_LINE:
        return None


def _event(line: bytes) -> Event:
    """Decode one event. Raises one of _BAD_LINE."""
    event = _decoder.decode(line)
    if len(line) > 2 * MAX_DEPTH and line.count(b"[") + line.count(b"{") > MAX_DEPTH:
        check_depth(msgspec.json.decode(line))
    return event
