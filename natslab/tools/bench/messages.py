"""What a benchmark's clients send: the subjects, the headers, the frames, and the pacing."""

from __future__ import annotations

import random
import time
from collections.abc import Callable
from typing import Any

from natslab.tools.bench.raw_client import now

Reporter = Callable[[], None]


class Subjects:
    """Chooses each message's subject, as the nats CLI's --multisubject does."""

    def __init__(self, job: dict[str, Any]) -> None:
        self.base: str = job["subject"]
        self.multi: bool = job.get("multisubject", False)
        self._max: int = job.get("multisubjectmax", 0)
        self._random: bool = job.get("multisubjectrandomize", False)
        self._width = len(str(self._max)) if self._max else 0

    def for_message(self, number: int) -> str:
        """Return the subject of message `number`: the base subject, with a numeric token if multisubject."""
        if not self.multi:
            return self.base
        if self._max:
            number = random.randrange(self._max) if self._random else number % self._max
        return f"{self.base}.{number:0{self._width}d}"


class Pace:
    """Decides when messages are sent: as fast as possible, after a pause each, or at a fixed rate.

    Each message is sent at the end of its interval, so n messages take n intervals and a short run has the
    right rate. The clients of a run take turns: the job's `phase` is the fraction of an interval after which
    this client's first message is due. `idle` waits for at most the given seconds, and may do other work.
    """

    def __init__(self, job: dict[str, Any], idle: Callable[[float], None] = time.sleep) -> None:
        self._sleep: float = job.get("sleep", 0.0)
        self._rate: float = job.get("rate", 0.0)
        self._phase: float = job.get("phase", 1.0)
        self._idle = idle
        self._started = now()
        self._sent = 0
        self.unlimited = not (self._sleep or self._rate)

    def wait_due(self, limit: int) -> int:
        """Wait until a message may be sent, and return how many may be sent now, at most `limit`.

        Those count as sent, for the schedule. Without a rate or pause it returns `limit` at once.
        """
        if self.unlimited:
            return limit
        earliest = now() + int(self._sleep * 1e9)
        if self._rate:
            earliest = max(earliest, self._scheduled(self._sent))
        while (ahead := earliest - now()) > 0:
            self._idle(ahead / 1e9)
        count = 1
        if not self._sleep:
            overdue = int((now() - self._scheduled(self._sent)) / 1e9 * self._rate)
            count = min(1 + overdue, limit)
        self._sent += count
        return count

    def start_time(self, number: int) -> int:
        """Return the time in nanoseconds from which a message's latency counts; call it just before sending.

        At a fixed rate that is when the message was due, so that a stall shows. With pauses it is now: they
        may keep a client behind schedule, which is not the server's fault.
        """
        return self._scheduled(number) if self._rate and not self._sleep else now()

    def _scheduled(self, number: int) -> int:
        """Return the time in nanoseconds at which message `number` is due at the fixed rate."""
        return self._started + int((number + self._phase) / self._rate * 1e9)


def build_headers(
    job: dict[str, Any], number: int = 0, *, batch: str = "", sequence: int = 0, commit: bool = False
) -> bytes:
    """Return the encoded header block of message `number`; b"" if it has no headers.

    `batch` is the id of its atomic batch, `sequence` its position there, and `commit` marks the last.
    """
    if not (job["headers"] or batch or job.get("dedup")):
        return b""
    lines = "".join(f"{name}: {value}\r\n" for name, value in job["headers"])
    if job.get("dedup"):
        lines += f"Nats-Msg-Id: {job['dedup']}-{number}\r\n"
    if batch:
        lines += f"Nats-Batch-Id: {batch}\r\nNats-Batch-Sequence: {sequence}\r\n"
    if commit:
        lines += "Nats-Batch-Commit: 1\r\n"
    return f"NATS/1.0\r\n{lines}\r\n".encode()


def frame_parts(subject: str, headers: bytes, data: bytes) -> tuple[bytes, bytes]:
    """Return a PUB or HPUB frame in two parts: the bytes before its reply subject, and those after it."""
    if headers:
        sizes = f" {len(headers)} {len(headers) + len(data)}\r\n"
        return f"HPUB {subject} ".encode(), sizes.encode() + headers + data + b"\r\n"
    return f"PUB {subject} ".encode(), f" {len(data)}\r\n".encode() + data + b"\r\n"


def frame(subject: str, reply: str, headers: bytes, data: bytes) -> bytes:
    """Return the complete PUB or HPUB frame of a message."""
    head, tail = frame_parts(subject, headers, data)
    return head + reply.encode() + tail
