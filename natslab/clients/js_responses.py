"""Recognise the JetStream responses that leave no other trace: empty fetches, errors and reads of keys."""

from __future__ import annotations

import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any

from natslab._util.files import load_json
from natslab.clients import records
from natslab.clients.header_block import parse_header_lines, parse_marker

MAX_REQUESTS = 256  # whose responses can still be recognised
MAX_REPEATS = 8  # failures in a row that are all reported; then only the 16th, the 32nd, and so on
MAX_PER_SECOND = 50
MAX_BODY = 4_000  # bytes of a request that are remembered

_PULL = re.compile(r"\.API\.CONSUMER\.MSG\.NEXT\.([^.]+)\.([^.]+)")
# Lookups are left out, because clients use their failure to test whether something exists.
_CHANGE = re.compile(
    r"\.API\.((?:STREAM|CONSUMER)\.(?:DURABLE\.|MSG\.)?(?:CREATE|UPDATE|DELETE|PURGE|RESTORE|PAUSE|RESET))"
    r"\.([^.]+)(?:\.([^.]+))?"
)
_READ = re.compile(r"\.API\.(?:DIRECT\.GET|STREAM\.MSG\.GET)\.(KV_[^.]+)(?:\.(.+))?")
_REVISION = re.compile(rb'(?:\nNats-Sequence: |"seq": ?)(\d{1,18})')
_STATUS = re.compile(rb"NATS/1\.0 ([45]\d\d) ?([^\r]{0,200})")
_UNSET = (0, -1, "", "none", "default")  # values that ask for the default
_UNDELIVERED = re.compile(rb"Nats-Pending-Messages: (\d{1,18})")


@dataclass(slots=True)
class _Streak:
    """The requests to one subject since one of them last succeeded."""

    failed: int = 0
    others: int = 0  # those that have succeeded, or are still open


class ResponseReporter:
    """Passes the Notes "empty fetch", "api error", "settings differ" and "kv read" of `client` to `send`."""

    def __init__(self, client: str, send: Callable[[records.Note], object]) -> None:
        self._client, self._send = client, send
        self._requests: dict[bytes, tuple[str, bytes, float, _Streak]] = {}  # by reply subject
        self._streaks: dict[str, _Streak] = {}
        self._second = self._reported = 0

    def record_request(self, subject: str, reply: bytes, body: bytes) -> None:
        """Remember a request to the JetStream API."""
        streak = self._streaks.setdefault(subject, _Streak())
        streak.others += 1
        self._requests.pop(reply, None)
        self._requests[reply] = subject, bytes(body[:MAX_BODY]), time.time(), streak
        if len(self._requests) > MAX_REQUESTS:
            del self._requests[next(iter(self._requests))]
        if len(self._streaks) > MAX_REQUESTS:
            del self._streaks[next(iter(self._streaks))]

    def check_response(self, reply: bytes, headers: bytes | None, body: bytes) -> None:
        """Report a message to the subject `reply` if it is one of those responses."""
        if (request := self._requests.get(reply)) is None:
            return
        if (second := int(time.monotonic())) != self._second:
            self._second, self._reported = second, 0
        if self._reported == MAX_PER_SECOND:
            return
        subject, options, sent, streak = request
        if pull := _PULL.search(subject):
            kind, data = "empty fetch", _parse_empty_fetch(options, headers or b"")
            names = {"stream": pull[1], "consumer": pull[2], "waited": time.time() - sent}
        elif change := _CHANGE.search(subject):
            kind, data = "api error", _parse_error(headers or b"", body)
            names = {"operation": change[1], "stream": change[2], "consumer": change[3] or ""}
            if not data and change[1].endswith(("CREATE", "UPDATE")):
                kind, data = "settings differ", _compare_settings(options, body)
        elif read := _READ.search(subject):
            kind, data = "kv read", _parse_read(read[2], options, headers or b"", body)
            names = {"stream": read[1], "waited": time.time() - sent}
        else:
            return
        if data and (kind in ("kv read", "settings differ") or self._count_failure(streak)):
            self._reported += 1
            data |= {"last": True} if self._reported == MAX_PER_SECOND else {}
            data |= {"sampled": True} if pull and (streak.failed >= MAX_REPEATS or "last" in data) else {}
            self._send(records.Note(at=time.time(), client=self._client, kind=kind, data=names | data))

    def check_batch_response(self, body: bytes) -> None:
        """Report the response to a message of an atomic batch if it is an error."""
        streak = self._streaks.setdefault("", _Streak())
        streak.others += 1
        if (data := _parse_error(b"", body)) and self._count_failure(streak):
            data |= {
                "operation": "BATCH",
                "stream": str(_load_object(body).get("stream", "")),
                "consumer": "",
            }
            self._send(records.Note(at=time.time(), client=self._client, kind="api error", data=data))

    def _count_failure(self, streak: _Streak) -> bool:
        """Count a failure, and return whether to report it. An idle worker must not fill the tape."""
        if streak.others > 2:  # a client may send its next pull just before this one expires
            streak.failed = streak.others = 0
        streak.failed, streak.others = streak.failed + 1, max(0, streak.others - 1)
        return streak.failed <= MAX_REPEATS or streak.failed.bit_count() == 1


def _load_object(body: bytes) -> dict[str, Any]:
    """Return the JSON object in `body`; {} if it is anything else."""
    try:
        value = load_json(body)
    except ValueError:
        return {}
    return value if isinstance(value, dict) else {}


def _parse_empty_fetch(request: bytes, headers: bytes) -> dict[str, Any]:
    """Return the status that ends a pull, and the pull's thresholds; {} if it goes on or got messages."""
    if not (status := _STATUS.match(headers)):
        return {}
    options, undelivered = _load_object(request), _UNDELIVERED.search(headers)
    batch = int(request) if request.isdigit() else options.get("batch") or 0
    if undelivered and int(undelivered[1]) not in (batch, batch or 1):
        return {}
    thresholds = {key: str(options[key]) for key in ("min_pending", "min_ack_pending") if options.get(key)}
    return {"code": int(status[1]), "error": status[2].decode(errors="replace"), **thresholds}


def _parse_read(subject: str | None, request: bytes, headers: bytes, body: bytes) -> dict[str, Any]:
    """Return the subject, revision (0: none) and any error of a read of a key's newest value; else {}.

    Of a marker, a direct get also gives the headers, and the time at which it was `stored`.
    """
    if not (subject := subject or _load_object(request).get("last_by_subj")):
        return {}
    if revision := _REVISION.search(headers or body):
        read: dict[str, Any] = {"subject": str(subject), "revision": int(revision[1])}
        if (marker := parse_marker(headers)) and (lines := parse_header_lines(headers)).get(
            "Nats-Subject"
        ) == subject:
            read |= {"marker": dict(marker), "stored": lines.get("Nats-Time-Stamp", "")}
        return read
    error = parse_read_error(headers, body)
    return {"subject": str(subject), "revision": 0} | ({"error": error} if error else {})


def parse_read_error(headers: bytes, body: bytes) -> str:
    """Return the error of a read that got no message; "" if there merely was none to get."""
    if headers.startswith(b"NATS/1.0 404") or b'"err_code":10037' in body:
        return ""
    status = _STATUS.match(headers)
    return str(_parse_error(headers, body).get("error", status[2].decode(errors="replace") if status else ""))


def _compare_settings(request: bytes, response: bytes) -> dict[str, Any]:
    """Return the requested numbers and words that the server has changed or ignored; {} if it has none."""
    requested, info = _load_object(request), _load_object(response)
    requested, got = requested.get("config", requested), info.get("config")
    if not (isinstance(requested, dict) and isinstance(got, dict)):
        return {}
    changed = {
        key: [value, got.get(key)]
        for key, value in requested.items()
        if isinstance(value, int | str) and value not in _UNSET and got.get(key) != value
    }
    consumer = {"consumer": str(info.get("name", ""))} if "stream_name" in info else {}
    return {"settings": changed, "has_backoff": "backoff" in got, **consumer} if changed else {}


def _parse_error(headers: bytes, body: bytes) -> dict[str, Any]:
    """Return the text of an API response's error; {} if it has none."""
    if headers.startswith(b"NATS/1.0 503"):
        return {"error": "no responders"}
    error = _load_object(body).get("error") if b'"error"' in body else None
    return {"error": str(error.get("description", ""))[:200]} if isinstance(error, dict) else {}
