"""Read and write S2, the extension of Snappy's framed format with which nats-server compresses backups."""

from __future__ import annotations

import io
from collections.abc import Callable, Iterable, Iterator
from functools import cache
from typing import IO

_COMPRESSED, _UNCOMPRESSED, _FIRST_SKIPPABLE = 0x00, 0x01, 0x80
_MAX_BLOCK, _WRITTEN_BLOCK = 4 * 2**20, 2**16
_MAGIC = b"\xff\x06\0\0S2sTwO"
#: Length code of a copy that repeats the last offset -> (number of further length bytes, their base).
_LONG_REPEATS = {5: (1, 4), 6: (2, 2**8), 7: (3, 2**16)}


def read_varint(read: Callable[[int], bytes]) -> int:
    """Read an unsigned integer in Go's variable-length encoding. Raises ValueError."""
    value = 0
    for shift in range(0, 70, 7):
        if not (byte := read(1)):
            break
        value |= (byte[0] & 0x7F) << shift
        if byte[0] < 0x80:
            return value
    raise ValueError("a number is malformed")


def encode_varint(value: int) -> bytes:
    """Return an unsigned integer in Go's variable-length encoding."""
    encoded = bytearray()
    while value >= 0x80:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*encoded, value])


def write_blocks(file: IO[bytes], parts: Iterable[bytes]) -> None:
    """Write the parts as one S2 stream of uncompressed blocks; compressing in Python would be too slow."""

    def write_block() -> None:
        block = bytes(buffer[:_WRITTEN_BLOCK])
        del buffer[:_WRITTEN_BLOCK]
        frame = _checksum(block).to_bytes(4, "little") + block
        file.write(bytes([_UNCOMPRESSED]) + len(frame).to_bytes(3, "little") + frame)

    file.write(_MAGIC)
    buffer = bytearray()
    for part in parts:
        buffer += part
        while len(buffer) > _WRITTEN_BLOCK:
            write_block()
    write_block()


def read_blocks(file: IO[bytes]) -> Iterator[bytes]:
    """Yield a file's decompressed blocks. Raises ValueError, with the reason, if it is damaged."""
    if file.read(10) not in (_MAGIC, b"\xff\x06\0\0sNaPpY"):
        raise ValueError("it is not compressed with S2")
    while header := file.read(4):
        kind, size = header[0], int.from_bytes(header[1:], "little")
        frame = file.read(size)
        if len(header) + len(frame) < 4 + size:
            raise ValueError("it ends too early")
        if kind >= _FIRST_SKIPPABLE:
            continue
        block = _decompress(frame[4:]) if kind == _COMPRESSED else frame[4:]
        if kind > _UNCOMPRESSED or _checksum(block) != int.from_bytes(frame[:4], "little"):
            raise ValueError("a checksum does not match")
        yield block


def _decompress(data: bytes) -> bytes:
    """Return a block's content, which is encoded as literals and copies of earlier bytes."""
    read = io.BytesIO(data).read

    def read_number(size: int) -> int:
        return int.from_bytes(read(size), "little")

    limit, block, offset = min(read_varint(read), _MAX_BLOCK), bytearray(), 0
    while tag := read(1):
        kind, code = tag[0] & 3, tag[0] >> 2
        if kind == 0:
            block += read(1 + (code if code < 60 else read_number(code - 59)))
            continue
        if kind > 1:
            length, offset = code + 1, read_number(2 if kind == 2 else 4)
        elif new_offset := (code >> 3) << 8 | read_number(1):
            length, offset = (code & 7) + 4, new_offset
        else:
            size, base = _LONG_REPEATS.get(code, (0, code))
            length = read_number(size) + base + 4
        start = len(block) - offset
        if not offset or start < 0 or len(block) + length > limit:
            raise ValueError("a block cannot be decompressed")
        block += (block[start : start + length] * (length // offset + 1))[:length]
    return bytes(block)


@cache
def _crc_table() -> list[int]:
    table = list(range(256))
    for _ in range(8):
        table = [entry >> 1 ^ 0x82F63B78 * (entry & 1) for entry in table]
    return table


def _checksum(block: bytes) -> int:
    """Return the block's CRC-32C, masked as the framed format requires."""
    table, crc = _crc_table(), 0xFFFFFFFF
    for byte in block:
        crc = table[(crc ^ byte) & 0xFF] ^ crc >> 8
    crc ^= 0xFFFFFFFF
    return ((crc >> 15 | crc << 17) + 0xA282EAD8) & 0xFFFFFFFF
