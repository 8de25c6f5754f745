"""A backup's archive, as written from nats-server 2.15: the state, the consumers, then the messages."""

from __future__ import annotations

import contextlib
import json
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import IO, Any, NamedTuple

from natslab._util.files import MB, load_json
from natslab._util.times import from_unix_time
from natslab.commands.backup import s2
from natslab.errors import CommandError

_MAGIC = b"NATSARC1"
_STATE, _CONSUMERS = "state.json", "consumers/"
_MAX_ENTRY = 256 * MB
_RECORD_OVERHEAD, _HEADER_OVERHEAD = 30, 4  # bytes that the file store adds to a message


def to_bytes(text: str) -> bytes:
    """Return the bytes of a subject or header from an archive, which need not be valid UTF-8."""
    return text.encode(errors="surrogateescape")


def to_text(data: bytes) -> str:
    """Decode UTF-8 so that `to_bytes` restores any invalid bytes."""
    return data.decode(errors="surrogateescape")


class Entry(NamedTuple):
    """One record of an archive. The `name` of a message is its subject."""

    name: str
    nanoseconds: int
    sequence: int
    header_block: bytes
    payload: bytes

    @property
    def stored_size(self) -> int:
        """The number of bytes that a stream on disk counts for this message."""
        content = len(to_bytes(self.name)) + len(self.header_block) + len(self.payload)
        return content + _RECORD_OVERHEAD + _HEADER_OVERHEAD * bool(self.header_block)

    def parse_headers(self) -> list[tuple[str, str]]:
        """Return the message's headers as (name, value) pairs; a name may repeat."""
        lines = (line.partition(":") for line in to_text(self.header_block).split("\r\n")[1:])
        return [(name, value.lstrip(" \t")) for name, colon, value in lines if name and colon]


class Archive(NamedTuple):
    """An archive's content: the stream's `state`, each consumer's config and state by name, and messages."""

    state: dict[str, Any]
    consumers: dict[str, dict[str, Any]]
    messages: Iterable[Entry]


@contextlib.contextmanager
def _explaining_errors(path: Path) -> Iterator[None]:
    try:
        yield
    except OSError as e:
        raise CommandError(f"{path} cannot be read: {e.strerror}.", "Check its permissions.") from None
    except (ValueError, TypeError) as e:
        raise CommandError(f"{path} is damaged: {e}.", "Use another copy, or back up again.") from None


def _read_entries(file: IO[bytes]) -> Iterator[Entry]:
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

    if read(8) != _MAGIC:
        raise CommandError(
            "Only backups from nats-server 2.15 or later can be inspected or edited.",
            "Restore this one in a lab, and back it up again there: %nats backup restore stream FOLDER",
        )
    while True:
        name_size, zigzag_time, sequence, header_size, payload_size = (s2.read_varint(read) for _ in range(5))
        if not (zigzag_time or sequence or header_size or payload_size):
            return
        nanoseconds = zigzag_time >> 1 ^ -(zigzag_time & 1)
        yield Entry(to_text(read(name_size)), nanoseconds, sequence, read(header_size), read(payload_size))


def _read_object(entries: Iterator[Entry], prefix: str) -> tuple[str, dict[str, Any]]:
    """Return the next entry's name after `prefix`, and its JSON object. Raises ValueError."""
    entry = next(entries, None)
    if entry and entry.name.startswith(prefix) and isinstance(content := load_json(entry.payload), dict):
        return entry.name.removeprefix(prefix), content
    raise ValueError(f"an entry for {prefix} is missing")


@contextlib.contextmanager
def open_archive(path: Path) -> Iterator[Archive]:
    """Yield an archive whose messages can be iterated once. Opening and iterating raise CommandError."""

    def read_messages(lowest: int) -> Iterator[Entry]:
        with _explaining_errors(path):
            for entry in entries:
                if entry.sequence < lowest:
                    raise ValueError(f"message {entry.sequence} is out of order")
                lowest = entry.sequence + 1
                yield entry

    with contextlib.ExitStack() as stack:
        with _explaining_errors(path):
            entries = _read_entries(stack.enter_context(path.open("rb")))
            _, state = _read_object(entries, _STATE)
            if not all(isinstance(state.get(key), int) for key in ("first_seq", "last_seq")):
                raise ValueError("the stream's sequences are missing")
            consumers = dict(_read_object(entries, _CONSUMERS) for _ in range(state.get("consumer_count", 0)))
        yield Archive(state, consumers, read_messages(max(1, state["first_seq"])))


def _encode_entry(entry: Entry) -> bytes:
    name, nanoseconds = to_bytes(entry.name), entry.nanoseconds
    zigzag_time = nanoseconds << 1 ^ -(nanoseconds < 0)
    numbers = (len(name), zigzag_time, entry.sequence, len(entry.header_block), len(entry.payload))
    return b"".join([*map(s2.encode_varint, numbers), name, entry.header_block, entry.payload])


def write_archive(file: IO[bytes], archive: Archive) -> None:
    """Write an archive that nats-server can restore."""

    def encode_parts() -> Iterator[bytes]:
        yield _MAGIC
        consumers = {_CONSUMERS + name: content for name, content in archive.consumers.items()}
        for name, content in {_STATE: archive.state, **consumers}.items():
            yield _encode_entry(Entry(name, 0, 0, b"", json.dumps(content).encode()))
        yield from map(_encode_entry, archive.messages)
        yield _encode_entry(Entry("", 0, 0, b"", b""))

    s2.write_blocks(file, encode_parts())


def format_time(nanoseconds: int) -> str:
    """Return a Unix time in RFC 3339, without trailing zeros, as Go writes it."""
    seconds, fraction = divmod(nanoseconds, 10**9)
    whole = from_unix_time(seconds).strftime("%Y-%m-%dT%H:%M:%S")
    return whole + f".{fraction:09}".rstrip(".0") + "Z"


def scan_archive(path: Path) -> dict[str, Any]:
    """Read a whole archive, and return its summary in the nats CLI's fields. Raises CommandError."""
    subjects: Counter[str] = Counter()
    first = last = None
    size = 0
    with open_archive(path) as (state, consumers, messages):
        for entry in messages:
            first, last = first or entry, entry
            subjects[to_bytes(entry.name).decode(errors="replace")] += 1
            size += entry.stored_size
    summary = {
        "declared": state,
        "declared_counts_advisory": bool(subjects) and not (state.get("messages") and state.get("bytes")),
        "consumers": list(consumers),
        "messages": subjects.total(),
        "num_subjects": len(subjects),
        "subjects": dict(sorted(subjects.items())),
        "bytes": size,
    }
    for end, message in (("first", first), ("last", last)):
        summary[f"{end}_seq"] = message.sequence if message else 0
        summary[f"{end}_time"] = format_time(message.nanoseconds) if message else "0001-01-01T00:00:00Z"
    return summary
