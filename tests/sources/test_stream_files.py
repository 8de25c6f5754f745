"""Reading a stream's block files, including resuming from the position reached on another server."""

from __future__ import annotations

import struct
from pathlib import Path

import pytest

from natslab.sources.stream_files import CHUNK, ERASED, MESSAGE, TOMB, BlockReader, decode_message


def record(seq: int, kind: int = MESSAGE, payload: bytes = b"x") -> bytes:
    """One record as nats-server 2.15.1 writes it."""
    subject = b"s" if kind == MESSAGE else b""
    body = payload if kind == MESSAGE else b""
    flag = {MESSAGE: 0, ERASED: 1 << 63, TOMB: 1 << 62}[kind]
    head = struct.pack("<IQqH", 22 + len(subject) + len(body) + 8, seq | flag, 1, len(subject))
    return head + subject + body + bytes(8)


def stream(folder: Path, *blocks: bytes) -> BlockReader:
    msgs = folder / "msgs"
    msgs.mkdir(exist_ok=True)
    for number, block in enumerate(blocks, 1):
        (msgs / f"{number}.blk").write_bytes(block)
    return BlockReader(folder)


def kinds(blocks: BlockReader) -> list[tuple[int, int]]:
    return [(raw.seq, raw.kind) for raw in blocks.read()]


def test_reading_resumes_at_the_block_of_a_sequence(tmp_path: Path) -> None:
    one = b"".join(record(seq) for seq in (1, 2, 3))
    two = b"".join(record(seq) for seq in (4, 5, 6))
    three = record(2, TOMB) + record(7) + record(8)
    blocks = stream(tmp_path, one, two, three)
    blocks.seek(5)
    # Block 3 begins with a tombstone, which does not reveal the block's first sequence.
    assert kinds(blocks) == [(4, 0), (5, 0), (6, 0), (2, TOMB), (7, 0), (8, 0)] and blocks.repeated
    assert kinds(blocks) == [] and not blocks.repeated
    with open(tmp_path / "msgs" / "3.blk", "ab") as file:
        file.write(record(9))
    assert kinds(blocks) == [(9, 0)] and not blocks.repeated


def test_reading_after_sequence_zero_starts_at_the_beginning(tmp_path: Path) -> None:
    blocks = stream(tmp_path, record(1) + record(2))
    blocks.seek(0)
    assert kinds(blocks) == [(1, 0), (2, 0)]


def test_erased_record_marks_the_start_of_a_block(tmp_path: Path) -> None:
    blocks = stream(tmp_path, record(1), record(2, ERASED) + record(3), record(4))
    blocks.seek(3)
    assert kinds(blocks) == [(2, ERASED), (3, 0), (4, 0)]


def test_blocks_created_later_are_read(tmp_path: Path) -> None:
    blocks = stream(tmp_path)
    blocks.seek(7)
    assert kinds(blocks) == [] and not blocks.has_unread()
    stream(tmp_path, b"", record(8))
    assert kinds(blocks) == [(8, 0)]


def test_a_record_that_is_half_written_is_read_later(tmp_path):
    blocks = stream(tmp_path, record(1) + record(2)[:-1])
    assert kinds(blocks) == [(1, 0)]
    with open(tmp_path / "msgs" / "1.blk", "ab") as file:
        file.write(b"\0")
    assert blocks.has_unread() and kinds(blocks) == [(2, 0)]


def test_large_records_are_read_whole_and_in_steps(tmp_path):
    blocks = stream(tmp_path, record(1, payload=bytes(2 * CHUNK)) + record(2))
    assert [(raw.seq, raw.size) for raw in blocks.read(100)] == [(1, 2 * CHUNK)] and blocks.has_more
    assert kinds(blocks) == [(2, 0)] and not blocks.has_more


def test_a_block_that_was_rewritten_is_read_again(tmp_path):
    blocks = stream(tmp_path, record(1) + record(2))
    kinds(blocks)
    stream(tmp_path, record(2))
    assert kinds(blocks) == [(2, 0)] and blocks.repeated


def test_a_compressed_block_is_skipped(tmp_path):
    assert kinds(stream(tmp_path, b"cmp" + b"\xff" * 100, record(5))) == [(5, 0)]


def test_removed_blocks_are_remembered_by_their_sequences(tmp_path, monkeypatch):
    monkeypatch.setattr("natslab.sources.stream_files.MAX_SPANS", 2)
    blocks = stream(tmp_path, record(1), record(2) + record(3), record(4))
    kinds(blocks)
    for number in (1, 2):
        (tmp_path / "msgs" / f"{number}.blk").unlink()
    assert blocks.removed() == [range(2, 4)]


def with_headers(block, claimed=None):
    body = b"s" + struct.pack("<I", claimed or len(block)) + block + b"hi" + bytes(8)
    return struct.pack("<IQqH", (22 + len(body)) | 1 << 31, 1, 1, 1) + body


def test_only_jetstream_headers_are_kept(tmp_path):
    (raw,) = stream(tmp_path, with_headers(b"NATS/1.0\r\nNats-TTL: 5s\r\nSecret: x\r\n\r\n")).read()
    assert decode_message(raw) == ("s", b"hi", [("Nats-TTL", "5s")])


@pytest.mark.parametrize("block", [bytes(100), with_headers(b"", claimed=99)], ids=["length", "headers"])
def test_a_file_in_another_format_is_refused(tmp_path, block):
    with pytest.raises(ValueError, match="record"):
        stream(tmp_path, block).read()
