"""The tape: the event log of a lab or attached NATS, and its file format.

Memory holds the newest events; a journal on disk holds all of them, within a size limit.
"""

from __future__ import annotations

import copy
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
    check_depth,
    decode_json_lines,
    explaining_read_errors,
    read_bytes,
)
from natslab._util.generated import writing_output
from natslab._util.listeners import Listeners
from natslab._util.user_secrets import Secrets
from natslab.errors import LabError
from natslab.tape.cursor import Cursor
from natslab.tape.event import Event
from natslab.tape.journal import Journal, replace_surrogates
from natslab.tape.masking import Aliases, mask_event
from natslab.tape.order import CausalOrder

RING_SIZE = 50_000  # events kept in memory
FORMAT = 1
MAX_VIEWS = 6  # recently shown views that a tape remembers
MAX_PICTURES = 200
MAX_SIZE = 512 * MB  # twice the journal's limit

_BAD_LINE = (msgspec.DecodeError, ValueError, RecursionError)
_UNKNOWN = re.compile(r"Invalid (?:enum )?value ")  # msgspec's message for an unknown kind or choice


class _Head(msgspec.Struct, tag="tape", tag_field="kind", omit_defaults=True):
    """The header: the first line of a tape file."""

    format: int
    started: float
    lab: str
    first: int = 0
    cut: int = 0
    foreign: bool = False
    natslab: str = ""  # the version that wrote it; if set, the file ends with a trailer
    views: tuple[tuple[str, ...], ...] = ()
    pictures: tuple[int, ...] = ()


class _Last(msgspec.Struct, tag="whole", tag_field="kind"):
    """The trailer: the last line of a tape file, with the number of events.

    It has no newline, so an older natslab that does not know it ignores it as a truncated line.
    """

    events: int


_Line = TypeVar("_Line", _Head, _Last)
_encoder = msgspec.json.Encoder()
_decoder: msgspec.json.Decoder[Event] = msgspec.json.Decoder(Event)


class Tape:
    """The event log of a lab or attached NATS; get it as `lab.tape`. Events are numbered from 1.

    Attributes
    ----------
    lab: the name of the lab or attached NATS.
    started: the Unix time at which it began; by default now.
    foreign: whether it is of an attached NATS, of which only monitoring reports are known.
    head: the number of the newest event; 0 if there is none.
    recorded: whether it was read from a file or is a part of another tape, and so gets no more events.
    torn: whether the file that it was read from lacks its end.
    damaged_lines: the numbers of that file's lines that could not be read.
    views: the views shown last, each as its name followed by its filters.

    Internal
    --------
    order: its events in causal order, as views show them.
    cursor: the playback position that its views share.
    retained: whether `close` keeps the journal.
    secrets: what is masked in the events that are appended.
    pictures: the latest events at which a picture was taken or an experiment began; a replay begins at one.
    outputs: the events at which the latest cells ended, with sentences about their output; not saved.

    Examples
    --------
    >>> before = lab.tape.head
    >>> lab.run("pub orders.new hello")
    >>> lab.settle()
    >>> events = lab.tape.between(before, lab.tape.head)
    """

    def __init__(self, lab: str = "lab", started: float | None = None, foreign: bool = False) -> None:
        self.foreign = foreign
        self.lab = lab
        self.started = time.time() if started is None else started
        self.recorded = False
        self.torn = False
        self.damaged_lines: list[int] = []
        self.retained = False
        self.secrets = Secrets()
        self._aliases = Aliases()
        self.views: tuple[tuple[str, ...], ...] = ()
        self.pictures: deque[int] = deque(maxlen=MAX_PICTURES)
        self.outputs: deque[tuple[int, tuple[str, ...]]] = deque(maxlen=MAX_PICTURES)
        self.head = 0
        self.order = CausalOrder(self)
        self.cursor = Cursor(self)
        self._first = 0
        self._cut = 0
        self._ended_at: float | None = None  # its end in tape seconds
        self._ring: deque[Event] = deque(maxlen=RING_SIZE)
        self._lock = threading.RLock()
        self._listeners: Listeners[[]] = Listeners()
        self._journal = Journal()

    def now(self) -> float:
        """Return the seconds since the tape began; once it is over, its duration."""
        return time.time() - self.started if self._ended_at is None else self._ended_at

    @property
    def over(self) -> bool:
        """Whether the tape has ended, so that no more events will be appended."""
        return self._ended_at is not None

    @property
    def first(self) -> int:
        """The number of the event after which playback begins.

        That is 0, the start of a recorded block, or the last event that was discarded.
        """
        return max(self._first, self.cut)

    @property
    def cut(self) -> int:
        """The number up to which events were dropped for size, except those that still apply; or 0."""
        return max(self._cut, self._journal.cut)

    def append(self, event: Event) -> Event:
        """Set `event.n` to the next number, append the event, notify the listeners, and return the event."""
        with self._lock:
            event.n = self.head + 1
            self._store(mask_event(event, self.secrets, self._update_aliases()) if self.secrets else event)
        self._listeners.notify()
        return event

    def _limit(self, events: int, size: int) -> None:
        """Keep at most this many events in memory, and about `size` bytes in the journal."""
        with self._lock:
            self._ring = deque(self._ring, maxlen=events)
            self._journal.shorten(size)

    def mask_name(self, name: str) -> str:
        """Return a name or subject as this tape's events have it, which differs if it contains a secret."""
        with self._lock:
            return self._update_aliases().apply(name)

    def _update_aliases(self) -> Aliases:
        """Return the aliases, after adding those of new secrets. The caller holds the lock."""
        if not self._aliases.is_current(self.secrets):
            self._aliases.update(self.secrets, (*self._journal.current_state(), *self._ring))
        return self._aliases

    def _store(self, event: Event) -> None:
        """Add a numbered event to memory and the journal as the new head, without notifying listeners."""
        self.head = event.n
        self._ring.append(event)
        self._journal.append(event)

    def between(self, a: int, b: int) -> list[Event]:
        """Return the events with a < n <= b in order, from memory or, for older ones, from the journal.

        Events that were dropped are missing from the result.

        >>> last_ten = tape.between(tape.head - 10, tape.head)
        """
        with self._lock:
            a, b = max(a, 0), min(b, self.head)
            if a >= b:
                return []
            ring = self._ring
            contiguous = len(ring) == self.head - ring[0].n + 1  # the ring has no gaps
            if contiguous and a + 1 >= ring[0].n:
                start = a + 1 - ring[0].n
                return [ring[i] for i in range(start, start + b - a)]
            if self._journal.is_open:
                return list(self._journal.between(a, b))
            return [e for e in ring if a < e.n <= b]

    def listen(self, callback: Callable[[], None]) -> Callable[[], None]:
        """Call `callback()` after each append, on the appending thread; return an unsubscribe function."""
        return self._listeners.add(callback)

    def show(self, view: tuple[str, ...]) -> None:
        """Add a view (its name and filters) to `views`, so that a recording of this tape opens with it.

        It moves to the end if it is there already; only the last MAX_VIEWS are kept.
        """
        view = tuple(map(replace_surrogates, view))
        self.views = (*(shown for shown in self.views if shown != view), view)[-MAX_VIEWS:]

    def part(self, first: int, last: int) -> Tape:
        """Return a new, finished tape whose playback covers the events with first < n <= last.

        It also contains the earlier events, so that its views start from the right state.
        """
        part = Tape(self.lab, self.started, self.foreign)
        part.recorded, part.views = True, self.views
        with self._lock:
            part._aliases = copy.copy(self._aliases)
        part._first, part._cut = max(first, self.first), self.cut
        for event in self.between(0, last):
            part._store(event)
        part.head = min(last, self.head)
        part._ended_at = max((e.t for e in self.between(last - 1, last)), default=0.0)
        return part

    def save(self, path: str | os.PathLike[str], *, force: bool = False) -> Path:
        """Write all retained events to the file `path`, atomically, and return the path.

        A file that natslab did not write, or that has changed, is replaced only with `force`. Raises LabError
        if the file cannot be written, or if `close` has deleted the journal.
        """
        target = Path(path)
        from natslab import __version__

        with self._lock:
            if not self._journal.is_open:
                raise LabError(
                    "This tape (event log) can no longer be saved because it has been closed.",
                    "Next time, save the tape before you stop the lab.",
                )
            head = _Head(
                FORMAT, self.started, replace_surrogates(self.lab), self._first, self.cut, self.foreign,
                __version__, self.views, tuple(self.pictures),
            )  # fmt: skip
            try:
                with writing_output(target, force=force) as out:
                    out.write(_encoder.encode(head) + b"\n")
                    out.write(_encoder.encode(_Last(self._journal.write_to(out))))
            except OSError as e:
                raise LabError(
                    f"The tape could not be saved to {target}: {e.strerror}.", "Choose another path."
                ) from None
        return target

    @classmethod
    def open(cls, path: str | os.PathLike[str]) -> Tape:
        """Read a saved tape and return it; if the file lacks its end, read what is there and set `torn`.

        Damaged lines are skipped and listed in `damaged_lines`. Raises LabError if the file is missing, too
        large, not a tape, or has events of a newer natslab.
        """
        source = Path(path)
        hint = "Check that the file exists and that you have permission to read it."
        limit_hint = "Check that the path points to a complete file saved with %natslab save."
        with explaining_read_errors(f"The tape {source}", hint, LabError, limit_hint):
            content = read_bytes(source, MAX_SIZE)
            if not content.startswith(b'{"'):  # another program saved it with a byte order mark
                content = decode_json_lines(content).encode()
        body = content.rstrip()  # an editor may have added a line end
        trailer = _decode(body[body.rfind(b"\n") + 1 :], _Last)
        head, damaged = _decode(body.partition(b"\n")[0], _Head), []
        if head is None and trailer is not None:  # the last line still identifies it as a tape
            head, damaged = _Head(FORMAT, 0.0, "lab", natslab="unknown"), [1]
        if head is None:
            raise LabError(
                f"{source} is not a natslab tape (a saved event log).",
                "To create a tape file, run: %natslab save FILE",
            )
        if head.format != FORMAT:
            raise LabError(
                f"{source} uses tape format {head.format}, but this version of natslab reads format "
                f"{FORMAT}.",
                "Open it with the version of natslab that saved it.",
            )
        lines = (body if head.natslab else content).split(b"\n")
        tape = cls(head.lab, head.started, head.foreign)
        tape.recorded, tape.views = True, head.views[-MAX_VIEWS:]
        tape._first, tape._cut = head.first, head.cut
        tape.pictures.extend(head.pictures)
        tape._ended_at = 0.0
        tape.damaged_lines = damaged
        count = 0
        for number, line in enumerate(lines[1:-1] if trailer else lines[1:], 2):
            if not line.strip():
                continue
            try:
                event = _decode_event(line)
            except _BAD_LINE as e:
                if number == len(lines):  # cut off
                    break
                if _UNKNOWN.match(str(e)):
                    raise LabError(
                        f"{source} cannot be read because line {number} is in a format that this version "
                        "of natslab does not recognise.",
                        "Open it with the version of natslab that saved it.",
                    ) from None
                damaged.append(number)
                if len(damaged) > MAX_DAMAGED_LINES:
                    raise LabError(
                        f"{source} cannot be read: more than {MAX_DAMAGED_LINES:,} of its lines are damaged.",
                        "Get a new copy of the file, or save the tape again.",
                    ) from None
                continue
            count += 1
            event.n = max(event.n, tape.head + 1)
            tape._store(event)
            tape._ended_at = max(tape._ended_at, event.t)
        if head.natslab:
            tape.torn = trailer is None or (count != trailer.events and not damaged)
        else:  # the old format has no trailer; a complete file ends with a newline
            tape.torn = lines[-1] != b""
        tape._first = min(tape._first, tape.head)
        return tape

    def close(self) -> None:
        """End the tape, and delete its journal unless `retained`. The events in memory stay readable."""
        with self._lock:
            if self._ended_at is None:
                self._ended_at = self.now()
            if not self.retained:
                self._journal.close()

    def __del__(self) -> None:
        """Delete the journal, even if `retained`."""
        if hasattr(self, "_journal"):
            self._journal.close()


def _decode(line: bytes, kind: type[_Line]) -> _Line | None:
    """Return a tape file's header or trailer line decoded as `kind`; None if it is not such a line."""
    try:
        return msgspec.json.decode(line, type=kind) if b'"kind"' in line else None
    except _BAD_LINE:
        return None


def _decode_event(line: bytes) -> Event:
    """Decode and return the event on one JSON line. Raises one of _BAD_LINE."""
    event = _decoder.decode(line)
    if len(line) > 2 * MAX_DEPTH and line.count(b"[") + line.count(b"{") > MAX_DEPTH:
        check_depth(msgspec.json.decode(line))
    return event
