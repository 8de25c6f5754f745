"""The IPC frames that natslab and the proxy process exchange.

A frame is either a JSON control message, or an unmodified server message: its protocol line and body.
"""

from __future__ import annotations

import json
from collections.abc import Callable
from struct import Struct

CONTROL, AB, BA = 0, 1, 2  # frame kinds; AB and BA are messages from the link's server a, and b

_HEADER = Struct("<BHdIII")  # kind, link, time.time(), line size, body size, message count


def encode_control(**fields: object) -> bytes:
    """Return a control frame that holds `fields` as JSON."""
    line = json.dumps(fields).encode()
    return _HEADER.pack(CONTROL, 0, 0.0, len(line), 0, 0) + line


def encode_message(kind: int, link: int, at: float, line: bytes, body: bytes, count: int = 1) -> bytes:
    """Return a frame that holds a server message, which represents `count` similar ones."""
    return b"".join((_HEADER.pack(kind, link, at, len(line), len(body), count), line, body))


class FrameDecoder:
    """An incremental decoder for one direction of the IPC socket."""

    def __init__(self, on_frame: Callable[[int, int, float, bytes, bytes, int], None]) -> None:
        self._on_frame = on_frame
        self._parts: list[bytes] = []  # pieces of an incomplete frame
        self._buffered = self._needed = 0  # their size, and the size at which to parse again

    def feed(self, data: bytes) -> None:
        """Decode the next bytes, calling `on_frame(kind, link, at, line, body, count)` per complete frame."""
        if self._parts:
            self._parts.append(data)
            self._buffered += len(data)
            if self._buffered < self._needed:
                return
            data = b"".join(self._parts)
            self._parts.clear()
        pos, length, needed = 0, len(data), _HEADER.size
        while length - pos >= _HEADER.size:
            kind, link, at, line_size, body_size, count = _HEADER.unpack_from(data, pos)
            begin = pos + _HEADER.size
            middle = begin + line_size
            end = middle + body_size
            if end > length:
                needed = end - pos
                break
            self._on_frame(kind, link, at, data[begin:middle], data[middle:end], count)
            pos = end
        if pos < length:
            self._parts.append(data[pos:])
            self._buffered, self._needed = length - pos, needed
