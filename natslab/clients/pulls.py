"""Follow one connection's pull requests to their ends, and count those that ended alike."""

from __future__ import annotations

import math
import re
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

import msgspec

from natslab._util.subjects import matches
from natslab.clients import records

MAX_OPEN = 1024  # pulls from one consumer, and consumers with open pulls
MAX_TOTALS = 256  # that wait for `report`
GRACE = 5.0  # seconds after a pull's expiry in which its status may still arrive

_STATUS = re.compile(rb"NATS/1\.0 ([45]\d\d[^\r]{0,200})")
_DOMAIN = re.compile(r"\$JS\.([^.]+)\.API\.CONSUMER\.")
_UNDELIVERED = re.compile(rb"Nats-Pending-Messages: (\d{1,18})")
#: The statuses with which the server turns a pull away on its arrival.
_REFUSALS = ("400", "408 Requests", "409 Exceeded", "409 Consumer is push", "412", "423 Nats-Pin", "503")
_MISSING = ("409 Consumer Deleted", "503")
_FIRST_PULL_PERIOD = 0.2  # seconds; a client may retry a missing consumer without any pause
_ENDS = {
    "404": "no_wait",
    "408 Request Timeout": "expired",
    "409 Message Size": "max_bytes",
    **dict.fromkeys(_REFUSALS, "refused"),
}

_Consumer = tuple[bytes, ...]  # the stream's name and its own


class _Options(msgspec.Struct, gc=False):
    batch: int = 1
    max_bytes: int = 0
    no_wait: bool = False
    expires: int = 0  # nanoseconds


_decode = msgspec.json.Decoder(_Options | int).decode


@dataclass(slots=True, eq=False)
class _Pull:
    reply: bytes
    options: _Options
    sent: float
    received: int = 0
    is_overlapped: bool = False  # a delivery or its status may have been for another pull


class PullCounter:
    """Gives each pull of the client `label` one end, and passes the totals to `send` as Notes "pulls".

    It also sends a Note "first pull" for each consumer, so that a worker is known before its first message,
    and again when a pull names another JetStream domain.

    Only `report` may be called on another thread.
    """

    def __init__(self, label: str, send: Callable[[records.Note], object]) -> None:
        self._label, self._send = label, send
        #: The pulls that have not ended, oldest first. While it is empty, deliveries need not be counted.
        self.open: dict[_Consumer, list[_Pull]] = {}
        self._totals: dict[tuple[Any, ...], tuple[int, int, _Pull, float]] = {}
        self._totals_lock = threading.Lock()
        self._last_ack_subject = b""
        self._known: dict[_Consumer, float] = {}  # the time from which a pull counts as the first again
        self._domains: dict[_Consumer, str] = {}  # the JetStream domain that its latest pull has named

    def add_request(self, subject: str, reply: bytes, body: bytes) -> None:
        """Record a request to CONSUMER.MSG.NEXT, and end that consumer's pulls whose status is overdue."""
        consumer, now = tuple(subject.encode().split(b".")[-2:]), time.time()
        domain = match[1] if (match := _DOMAIN.match(subject)) else ""
        is_first = now >= self._known.get(consumer, 0 if len(self._known) < MAX_OPEN else math.inf)
        if is_first or domain != self._domains.get(consumer, domain):
            self._known[consumer], self._domains[consumer] = math.inf, domain
            stream, name = (each.decode(errors="replace") for each in consumer)
            data = {"stream": stream, "consumer": name} | ({"domain": domain} if domain else {})
            self._send(records.Note(at=now, client=self._label, kind="first pull", data=data))
        while (pulls := self.open.get(consumer)) and _is_overdue(pulls[0], now):
            self._end(consumer, pulls[0], "unanswered")
        pulls = self.open.setdefault(consumer, [])
        pulls.append(_Pull(reply, _parse_options(body), now))
        self._last_ack_subject = b""  # a reset consumer repeats them
        if len(pulls) > MAX_OPEN:
            self._end(consumer, pulls[0], "untracked")
        elif len(self.open) > MAX_OPEN:
            for pull in tuple(self.open[oldest := next(iter(self.open))]):
                self._end(oldest, pull, "untracked")

    def add_delivery(self, ack_subject: bytes) -> None:
        """Count a received message with this reply subject, if it is a delivery for an open pull."""
        consumer = _parse_consumer(ack_subject)
        pulls = self.open.get(consumer)
        if not pulls or ack_subject == self._last_ack_subject:  # a second subscription matches the inbox
            return
        self._last_ack_subject, pull = ack_subject, pulls[0]
        if len(pulls) > 1 and not pulls[-1].is_overlapped:
            for each in pulls:
                each.is_overlapped = True
        pull.received += 1
        if pull.received >= pull.options.batch:
            self._end(consumer, pull, "filled")

    def add_status(self, reply: bytes, headers: bytes) -> None:
        """End the pull that a message to the subject `reply` ends, if any."""
        match = _STATUS.match(headers)
        if not match or b"Batch Completed" in match[1]:  # its last delivery has ended that pull
            return
        status = match[1].decode(errors="replace").strip()
        end = next((end for start, end in _ENDS.items() if status.startswith(start)), "interrupted")
        # Several pulls may share an inbox.
        candidates = [
            (consumer, pull)
            for consumer, pulls in self.open.items()
            for pull in pulls
            if pull.reply == reply and (pull.options.no_wait or end != "no_wait")
        ]
        if candidates:
            consumer, pull = candidates[-1 if end == "refused" else 0]
            if undelivered := _UNDELIVERED.search(headers):
                missing = int(undelivered[1]) or 1  # the server reports 0 for a pull without a batch size
                pull.is_overlapped |= missing != max(1, pull.options.batch) - pull.received
            if status.startswith(_MISSING) and self._known.get(consumer) == math.inf:
                self._known[consumer] = pull.sent + _FIRST_PULL_PERIOD  # it may be created again
            self._end(consumer, pull, end, status)

    def abandon(self, pattern: str = ">") -> None:
        """End the pulls whose inboxes match the subject of a closed subscription; by default all."""
        for consumer, pulls in tuple(self.open.items()):
            for pull in [each for each in pulls if matches(pattern, each.reply.decode(errors="replace"))]:
                self._end(consumer, pull, "unanswered" if _is_overdue(pull, time.time()) else "abandoned")

    def _end(self, consumer: _Consumer, pull: _Pull, end: str, status: str = "") -> None:
        self.open[consumer].remove(pull)
        if not self.open[consumer]:
            del self.open[consumer]
        if pull.is_overlapped and end not in ("refused", "interrupted"):
            end, status = "overlapped", ""
        options = pull.options
        key = consumer, end, status, options.batch, options.max_bytes, options.no_wait, pull.received > 0
        with self._totals_lock:
            count, received = self._totals.get(key, (0, 0))[:2]
            self._totals[key] = count + 1, received + pull.received, pull, time.time()
        if len(self._totals) >= MAX_TOTALS:
            self.report()

    def report(self) -> None:
        """Send the totals of the pulls that have ended since the last call."""
        with self._totals_lock:
            totals, self._totals = self._totals, {}
        now = time.time()
        for (names, end, status, *_), (count, received, last, ended) in totals.items():
            stream, consumer = (name.decode(errors="replace") for name in names)
            data = {"stream": stream, "consumer": consumer, "end": end, "status": status}
            counts = {"count": count, "received": received, "waited": ended - last.sent, "ago": now - ended}
            fields = msgspec.structs.asdict(last.options) | data | counts
            self._send(records.Note(at=now, client=self._label, kind="pulls", data=fields))


def convert_next(subject: str, body: bytes) -> tuple[str, bytes] | None:
    """Return the subject and body of the pull request that a +NXT includes; None for any other message."""
    if body[:4] != b"+NXT" or not subject.startswith("$JS.ACK.") or subject.count(".") < 8:
        return None
    names = b".".join(_parse_consumer(subject.encode())).decode()
    return f"$JS.API.CONSUMER.MSG.NEXT.{names}", bytes(body[4:]).strip()


def _parse_consumer(ack_subject: bytes) -> _Consumer:
    tokens = ack_subject.split(b".")
    return (tokens[2], tokens[3]) if len(tokens) == 9 else tuple(tokens[4:6])


def _is_overdue(pull: _Pull, now: float) -> bool:
    return 0 < pull.options.expires < (now - pull.sent - GRACE) * 1e9


def _parse_options(body: bytes) -> _Options:
    """Return the options in a pull's body; the defaults if it is empty or invalid."""
    try:
        parsed = _decode(body)
    except (ValueError, RecursionError, msgspec.DecodeError):
        return _Options()
    options = _Options(parsed) if isinstance(parsed, int) else parsed
    is_in_range = abs(options.batch) | abs(options.max_bytes) | abs(options.expires) < 2**63
    return options if is_in_range else _Options()
