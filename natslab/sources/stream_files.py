"""Read a file stream's messages directly from nats-server's block files.

A private format, measured with nats-server 2.15.1 (R1, neither encrypted nor compressed). A stream's folder
has `meta.inf` (its configuration, with `Created`), `obs` (its consumers) and `msgs/<n>.blk`, of which the
one with the highest number is written to. A block is a series of records, all numbers little-endian:

    u32  length of the whole record; its highest bit is set if there are headers
    u64  sequence in the stream; bit 63: erased, bit 62: tombstone
    i64  when it was stored, unix ns
    u16  length of the subject, subject
    u32  length of the headers, headers (only with the highest bit of the length)
         payload
    8 B  checksum

* Erased: the message was overwritten in place (length kept, no time, no subject), or never stored: the
  stream assigned the sequence without keeping the message (an interest stream without interest).
* Tombstone: 30 bytes in the newest block, without subject or payload; sequence and time are those of a
  removed message. Written for every deletion, partial purge, ack of a work queue, TTL and
  rollup; not for removal by a limit (max_msgs, max_bytes, max_age, max_msgs_per_subject) nor for a full
  purge or when a stream runs empty: then the files are removed, and the next block begins with a
  tombstone of the last sequence. Nor for the messages of a block that a purge empties: its file is removed.
* A record is in the file when its PubAck arrives (0.1 ms, so readers need not wait).
* A compressed block begins with "cmp"; the newest one never is. An encrypted stream has `meta.key`.
"""

from __future__ import annotations

import contextlib
import json
import struct
from pathlib import Path
from typing import Any, NamedTuple

from natslab._system.files import list_shared, read_shared, read_stamp, stat_shared

CHUNK = 1 << 20  # bytes read at once
MAX_PAYLOAD = 256  # bytes of a payload that are kept
MAX_META_PAYLOAD = 4096  # for an object's meta record, which names its chunks after a long description
MAX_SPANS = 200  # blocks whose sequence ranges are remembered
VERSIONS = ("2.15.",)  # of nats-server, whose files were measured

_HEAD = struct.Struct("<IQqH")
_ERASED, _TOMB = 1 << 63, 1 << 62
_SEQ = _TOMB - 1
_MIN_RECORD = _HEAD.size + 8
_MEMORY_OVERHEAD = 16  # bytes that a stream in memory counts for a sequence and a time
_MAX_RECORD = 128 << 20  # bytes; a larger length is invalid


class RawRecord(NamedTuple):
    """One record of a block file: its header fields, and where its undecoded bytes are in `chunk`."""

    seq: int
    kind: int  # 0: a message; 1: erased or never kept; 2: tombstone
    at: int  # unix ns
    size: int  # bytes of payload
    length: int  # bytes on disk, which is what max_bytes counts
    chunk: bytes
    offset: int


class Message(NamedTuple):
    """The parts of a stored message that views need."""

    subject: str
    payload: bytes  # at most MAX_PAYLOAD bytes, or MAX_META_PAYLOAD
    headers: list[tuple[str, str]]  # only Nats-* and KV-Operation


MESSAGE, ERASED, TOMB = 0, 1, 2


def count_bytes(config: dict[str, Any], subject: str, headers: list[tuple[str, str]], size: int) -> int:
    """Return what a message with `size` bytes of payload adds to the bytes of a stream with this `config`."""
    block = "NATS/1.0\r\n" + "".join(f"{name}: {value}\r\n" for name, value in headers) + "\r\n"
    length = len((subject + block * bool(headers)).encode(errors="replace")) + size
    return length + (
        _MEMORY_OVERHEAD if config.get("storage") == "memory" else _MIN_RECORD + 4 * bool(headers)
    )


def decode_message(raw: RawRecord) -> Message:
    """Return the subject, truncated payload and JetStream headers of a message record."""
    chunk, start = raw.chunk, raw.offset
    length, _, _, subject_length = _HEAD.unpack_from(chunk, start)
    pos = start + _HEAD.size
    subject = chunk[pos : pos + subject_length].decode(errors="replace")
    pos += subject_length
    headers: list[tuple[str, str]] = []
    if length >> 31:
        (header_size,) = struct.unpack_from("<I", chunk, pos)
        headers = _parse_headers(chunk[pos + 4 : pos + 4 + header_size])
        pos += 4 + header_size
    limit = (
        MAX_META_PAYLOAD if subject.startswith("$O.") and subject.split(".")[2:3] == ["M"] else MAX_PAYLOAD
    )
    return Message(subject, chunk[pos : pos + min(raw.size, limit)], headers)


def _parse_headers(block: bytes) -> list[tuple[str, str]]:
    """Return the Nats-* and KV-Operation headers in a header block as (name, truncated value) pairs."""
    headers = []
    for line in block.decode(errors="replace").split("\r\n")[1:]:
        name, colon, value = line.partition(":")
        if colon and (name.startswith("Nats-") or name == "KV-Operation"):
            headers.append((name, value.strip()[:MAX_PAYLOAD]))
    return headers


class BlockReader:
    """An incremental, read-only reader of one stream's block files.

    `folder` is the stream's directory, which contains meta.inf and msgs.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        #: Whether the last `read` stopped at its byte limit.
        self.has_more = False
        #: Whether the last `read` may have repeated records, e.g. because a block was rewritten.
        self.repeated = False
        self._msgs = folder / "msgs"
        self._rereading = False  # rereading what was already read from another server's files
        self._number = 0  # of the current block
        self._inode = 0
        self._offset = 0
        self._spans: dict[int, range] = {}  # block -> the sequences that were read in it
        self._obs_stamp = (0, 0, 0)
        self._created = ""

    @property
    def readable(self) -> bool:
        """Whether the stream has a msgs directory and is not encrypted."""
        try:
            read_stamp(self._msgs)  # `is_dir` would open it, and on Windows a purge could then not rename it
        except OSError:
            return False
        return not self.encrypted

    @property
    def encrypted(self) -> bool:
        """Whether the server encrypts the stream's files."""
        return (self.folder / "meta.key").exists()

    def was_created_at(self, created: str) -> bool:
        """Return whether the folder holds the stream with this creation timestamp, and not a successor."""
        meta = self.folder / "meta.inf"
        try:
            read_stamp(meta)  # the server deletes this file first
            # On Windows an edit fails while meta.inf is open, so read it only if `obs` may be a new one.
            stamp = read_stamp(self.folder / "obs")
            if (stamp, created) != (self._obs_stamp, self._created):
                self._created = str(json.loads(read_shared(meta)[1]).get("Created", ""))
                self._obs_stamp = stamp
        except (OSError, ValueError):
            return False
        return created == self._created

    def seek(self, seq: int) -> None:
        """Move to the start of the block that contains `seq`; earlier blocks were read elsewhere.

        Reads then set `repeated` until they catch up. The position is unchanged if no block qualifies.
        """
        self._rereading = True
        for number in sorted(self._numbers(), reverse=True):
            with contextlib.suppress(OSError, struct.error):
                _, first, _, _ = _HEAD.unpack(read_shared(self._path(number), _HEAD.size)[1])
                if not first & _TOMB and first & _SEQ <= seq:
                    self._number, self._offset, self._inode = number, 0, 0
                    return

    def has_unread(self) -> bool:
        """Return whether the block files have data that `read` has not returned yet."""
        try:
            stat = stat_shared(self._path(self._number))
        except OSError:
            return self._next_block() > 0
        return (stat.st_ino, stat.st_size) != (self._inode, self._offset) or self._next_block() > 0

    def read(self, max_bytes: int = 4 * CHUNK) -> list[RawRecord]:
        """Return the records appended since the last call, stopping after about `max_bytes` bytes.

        Sets `has_more` and `repeated`. Raises ValueError for a file in an unexpected format.
        """
        self.has_more, self.repeated = False, self._rereading
        records: list[RawRecord] = []
        while max_bytes > 0:
            # Check before reading the block: once a next one exists, this one no longer grows.
            following = self._next_block()
            if self._number:
                before = len(records)
                max_bytes -= self._read_block(max_bytes, records)
                self._record_span([raw.seq for raw in records[before:] if raw.kind == MESSAGE])
            if max_bytes > 0:
                if not following:
                    self._rereading = False
                    return records
                self._number, self._offset, self._inode = following, 0, 0
        self.has_more = True
        return records

    def removed(self) -> list[range]:
        """Return the sequence ranges of blocks that were read and have since been deleted.

        Returns [] if no block file exists at all.
        """
        existing = set(self._numbers())
        return [span for number, span in self._spans.items() if existing and number not in existing]

    def _record_span(self, seqs: list[int]) -> None:
        """Extend the current block's remembered sequence range to the last of `seqs`.

        An empty `seqs` adds nothing. Only the ranges of the latest MAX_SPANS blocks are kept.
        """
        if seqs:
            span = self._spans.get(self._number)
            self._spans[self._number] = range(span.start if span else seqs[0], seqs[-1] + 1)
        if len(self._spans) > MAX_SPANS:
            del self._spans[next(iter(self._spans))]

    def _path(self, number: int) -> Path:
        """Return the path of the block file with this number."""
        return self._msgs / f"{number}.blk"

    def _numbers(self) -> list[int]:
        """Return the numbers of the existing block files, unsorted; [] if the directory is missing."""
        with contextlib.suppress(OSError):
            return [int(name[:-4]) for name in list_shared(self._msgs) if name.endswith(".blk")]
        return []

    def _next_block(self) -> int:
        """Return the number of the next block after the current one; 0 if there is none."""
        return min((n for n in self._numbers() if n > self._number), default=0)

    def _read_block(self, max_bytes: int, records: list[RawRecord]) -> int:
        """Append the current block's new records to `records`; return the bytes consumed, 0 if it is gone.

        Advances the read offset, by about `max_bytes` at most. A rewritten block is read from its start
        again, which sets `repeated`, and a compressed one is skipped.
        """
        start, want = self._offset, CHUNK
        while self._offset - start < max_bytes:
            try:  # it is closed before it is parsed, because on Windows an open file hinders the server
                stat, chunk = read_shared(self._path(self._number), want, self._offset)
            except OSError:
                break  # the server removes empty blocks
            was_rewritten = self._inode and (stat.st_ino != self._inode or stat.st_size < self._offset)
            self._inode = stat.st_ino
            if was_rewritten:
                self.repeated, self._offset, start = True, 0, 0
                continue
            if self._offset == 0 and chunk[:3] == b"cmp":
                self._offset = stat.st_size
                break
            used, needs = _parse_records(chunk, records)
            self._offset += used
            if self._offset >= stat.st_size:
                break
            if used:
                want = CHUNK
            elif needs > len(chunk) and len(chunk) == want:
                want = needs
            else:
                break  # the rest of this record is still to come
        return self._offset - start


def _parse_records(chunk: bytes, records: list[RawRecord]) -> tuple[int, int]:
    """Append the complete records at the start of `chunk` to `records`.

    Returns (bytes consumed, bytes that the next record needs). Raises ValueError for an invalid record.
    """
    pos, end = 0, len(chunk)
    while pos + _MIN_RECORD <= end:
        head, number, stamp, subject_length = _HEAD.unpack_from(chunk, pos)
        length = head & 0x7FFFFFFF
        if not _MIN_RECORD + subject_length <= length <= _MAX_RECORD:
            raise ValueError(f"invalid record length of {length} bytes")
        if pos + length > end:
            return pos, length
        size = length - _MIN_RECORD - subject_length
        kind = MESSAGE
        if number >= _TOMB:
            kind = TOMB if number & _TOMB else ERASED
        elif head >> 31:
            size -= 4 + struct.unpack_from("<I", chunk, pos + _HEAD.size + subject_length)[0]
            if size < 0:
                raise ValueError("the headers are larger than their record")
        records.append(RawRecord(number & _SEQ, kind, stamp, size, length, chunk, pos))
        pos += length
    return pos, _MIN_RECORD
