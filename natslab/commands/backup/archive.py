"""Read a backup's archive, as written from nats-server 2.15: the state, the consumers, then the messages."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from typing import IO, Any, NamedTuple

from natslab._util.files import MB, LimitError, load_json
from natslab.commands.backup import s2
from natslab.errors import CommandError

_MAX_ENTRY = 256 * MB
_RECORD_OVERHEAD, _HEADER_OVERHEAD = 30, 4  # bytes that the file store adds to a message


class _Entry(NamedTuple):
    name: str  # of a message, its subject
    nanoseconds: int
    sequence: int
    has_headers: bool
    data: bytes


def _read_entries(file: IO[bytes]) -> Iterator[_Entry]:
    """Yield the entries before the end marker. Raises ValueError, or CommandError for an older format."""
    blocks, buffer = s2.read_blocks(file), bytearray()

    def read(size: int) -> bytes:
        if size > _MAX_ENTRY:
            raise ValueError("an entry is too large")
        while len(buffer) < size:
            if (block := next(blocks, None)) is None:
                raise ValueError("it ends too early")
            buffer.extend(block)
        data = bytes(buffer[:size])
        del buffer[:size]
        return data

    if read(8) != b"NATSARC1":
        raise CommandError(
            "Only backups from nats-server 2.15 or later can be inspected.",
            "To check this one, restore it in a lab: %nats backup restore stream FOLDER",
        )
    while True:
        name_size, zigzag_time, sequence, header_size, payload_size = (s2.read_varint(read) for _ in range(5))
        if not (zigzag_time or sequence or header_size or payload_size):
            return
        name = read(name_size).decode(errors="replace")
        yield _Entry(name, zigzag_time >> 1, sequence, header_size > 0, read(header_size + payload_size))


def _read_object(entries: Iterator[_Entry], prefix: str) -> tuple[str, dict[str, Any]]:
    """Return the next entry's name after `prefix`, and its JSON object. Raises ValueError."""
    entry = next(entries, None)
    if entry and entry.name.startswith(prefix) and isinstance(content := load_json(entry.data), dict):
        return entry.name.removeprefix(prefix), content
    raise ValueError(f"an entry for {prefix} is missing")


def _format_time(nanoseconds: int) -> str:
    """Return the time in RFC 3339, without trailing zeros, as Go writes it."""
    seconds, fraction = divmod(nanoseconds, 10**9)
    return time.strftime("%Y-%m-%dT%H:%M:%S", time.gmtime(seconds)) + f".{fraction:09}".rstrip(".0") + "Z"


def _summarise(entries: Iterator[_Entry]) -> dict[str, Any]:
    _, state = _read_object(entries, "state.json")
    consumers = [_read_object(entries, "consumers/")[0] for _ in range(state.get("consumer_count", 0))]
    subjects: Counter[str] = Counter()
    first = last = None
    size = 0
    for entry in entries:
        if entry.sequence < (last.sequence + 1 if last else max(1, state.get("first_seq", 1))):
            raise ValueError(f"message {entry.sequence} is out of order")
        first, last = first or entry, entry
        subjects[entry.name] += 1
        size += len(entry.name.encode()) + len(entry.data)
        size += _RECORD_OVERHEAD + _HEADER_OVERHEAD * entry.has_headers
    summary = {
        "declared": state,
        "declared_counts_advisory": bool(subjects) and not (state.get("messages") and state.get("bytes")),
        "consumers": consumers,
        "messages": subjects.total(),
        "num_subjects": len(subjects),
        "subjects": dict(sorted(subjects.items())),
        "bytes": size,
    }
    for end, message in (("first", first), ("last", last)):
        summary[f"{end}_seq"] = message.sequence if message else 0
        summary[f"{end}_time"] = _format_time(message.nanoseconds) if message else "0001-01-01T00:00:00Z"
    return summary


def scan_archive(path: Path) -> dict[str, Any]:
    """Read a whole archive, and return its summary in the nats CLI's fields. Raises CommandError."""
    try:
        with path.open("rb") as file:
            return _summarise(_read_entries(file))
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", "Check its permissions.") from None
    except (ValueError, TypeError, LimitError) as e:
        raise CommandError(f"{path} is damaged: {e}.", "Use another copy, or back up again.") from None
