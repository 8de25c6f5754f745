"""The IPC frames that natslab and the proxy process exchange.

A frame is either a JSON control message, or an unmodified server message: its protocol line and body.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from struct import Struct

WORDS, AB, BA = 0, 1, 2  # frame kinds; AB and BA are messages from the link's server a, and b

_HEAD = Struct("<BHdIII")  # kind, link, time.time(), line size, body size, message count


def words(**fields: object) -> bytes:
    """Return a control frame that holds `fields` as JSON."""
    line = json.dumps(fields).encode()
    return _HEAD.pack(WORDS, 0, 0.0, len(line), 0, 0) + line


def message(kind: int, link: int, at: float, line: bytes, body: bytes, count: int = 1) -> bytes:
    """Return a frame that holds a server message, which represents `count` similar ones."""
    return b"".join((_HEAD.pack(kind, link, at, len(line), len(body), count), line, body))


class Cutter:
    """An incremental decoder for one direction of the IPC socket."""

    def __init__(self, on_frame: Callable[[int, int, float, bytes, bytes, int], None]) -> None:
        self._made = on_frame
        self._parts: list[bytes] = []  # pieces of an incomplete frame
        self._have = self._need = 0  # their size, and the size at which to parse again

    def feed(self, data: bytes) -> None:
        """Decode the next bytes, calling `on_frame(kind, link, at, line, body, count)` per complete frame."""
        if self._parts:
            self._parts.append(data)
            self._have += len(data)
            if self._have < self._need:
                return
            data = b"".join(self._parts)
            self._parts.clear()
        pos, length, needed = 0, len(data), _HEAD.size
        while length - pos >= _HEAD.size:
            kind, link, at, line_size, body_size, count = _HEAD.unpack_from(data, pos)
            begin = pos + _HEAD.size
            middle = begin + line_size
            end = middle + body_size
            if end > length:
                needed = end - pos
                break
            self._made(kind, link, at, data[begin:middle], data[middle:end], count)
            pos = end
        if pos < length:
            self._parts.append(data[pos:])
            self._have, self._need = length - pos, needed
