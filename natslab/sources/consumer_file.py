"""Read a consumer's state directly from nats-server's state file.

A private format, measured with nats-server 2.15.1: `<stream's folder>/obs/<consumer>/o.dat`, written at most
100 ms after a change (median 80 ms). uv is an unsigned LEB128 number, sv a zig-zag one.

    byte 22, byte 2 (version)
    uv x 4   ack floor: consumer seq, stream seq; delivered: consumer seq, stream seq
    uv P     how many are pending; only if P > 0: sv base, unix seconds, and P x
             (uv stream seq - floor, uv consumer seq - floor, sv base - time)
    uv R     how many were redelivered, R x (uv stream seq - floor, uv deliveries - 1)

Differences wrap as unsigned 64-bit numbers, because a message that reached max_deliver stays in the list
after the floor has passed it, and a purge by subject can move the floor past pending deliveries.

The consumer seq is that of the first delivery, even if more followed. The time is when the message was
stored, in whole seconds; delivery times are not in the file.
"""

from __future__ import annotations

import time
from pathlib import Path
from typing import NamedTuple

from natslab._system.files import read_shared, read_stamp

MAGIC, VERSION = 22, 2
_TIME_STEP = 50_000_000  # ns, more than the step of a file's modification time on Windows
_MASK = (1 << 64) - 1


class ConsumerState(NamedTuple):
    """The decoded state file of a consumer: what it has delivered, and what is still unacknowledged."""

    floor: tuple[int, int]  # consumer seq, stream seq
    delivered: tuple[int, int]  # consumer seq, stream seq
    pending: dict[int, tuple[int, int]]  # stream seq -> (consumer seq of first delivery, store time)
    redelivered: dict[int, int]  # stream seq -> deliveries - 1


def decode(data: bytes) -> ConsumerState:
    """Decode the bytes of a consumer's state file. Raises ValueError if truncated or in another format."""
    if len(data) < 2 or data[0] != MAGIC or data[1] != VERSION:
        raise ValueError("not a consumer state file in a known format")
    offset = 2

    def uv() -> int:
        """Read an unsigned LEB128 number and advance the offset."""
        nonlocal offset
        value = shift = 0
        while True:
            byte = data[offset]
            offset += 1
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
            shift += 7

    def sv() -> int:
        """Read a signed (zig-zag) number and advance the offset."""
        value = uv()
        return (value >> 1) ^ -(value & 1)

    try:
        floor, delivered = (uv(), uv()), (uv(), uv())
        pending: dict[int, tuple[int, int]] = {}
        if count := uv():
            base = sv()
            for _ in range(count):
                seq, cseq, age = (uv() + floor[1]) & _MASK, (uv() + floor[0]) & _MASK, sv()
                pending[seq] = (cseq, base - age)
        redelivered: dict[int, int] = {}
        for _ in range(uv()):
            seq = (uv() + floor[1]) & _MASK
            redelivered[seq] = uv()
    except IndexError:
        raise ValueError("the consumer state is truncated") from None
    if offset != len(data):
        raise ValueError("the consumer state has trailing data")
    return ConsumerState(floor, delivered, pending, redelivered)


class StateFile:
    """A reader for one consumer's state file (o.dat) that detects changes."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / "o.dat"
        self._stamp = (0, 0, 0)

    def read_if_changed(self) -> ConsumerState | None:
        """Return the state if the file changed since the last read; None if unchanged, missing or partial.

        Raises ValueError if the file has an unknown format.
        """
        try:
            stamp = read_stamp(self.path)
            if stamp == self._stamp:
                return None
            modified, _, inode = stamp
            may_recur = not inode and time.time_ns() - modified < _TIME_STEP  # with the next write
            data = read_shared(self.path)[1]
        except OSError:
            return None  # not written yet, or just being replaced
        if data and (data[0] != MAGIC or data[1:2] != bytes([VERSION])):
            raise ValueError("the consumer state is in an unknown format")
        try:
            state = decode(data)
        except ValueError:
            return None  # it is being written
        self._stamp = (0, 0, 0) if may_recur else stamp
        return state

    def invalidate(self) -> None:
        """Forget the last read, so that `read_if_changed` reads the file again."""
        self._stamp = (0, 0, 0)
