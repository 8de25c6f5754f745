"""Recognise NATS by the first bytes of a connection, also inside a WebSocket.

A copy of this file runs in the user's interpreter, so it imports only the standard library.
"""

from __future__ import annotations

import re

MAX_GREETING = 8192  # bytes
_INFO, _UPGRADED = b"INFO {", b"HTTP/1.1 101 "
_COMPRESSED, _LONG_FRAME = 0x40, 126  # in the first and the second byte of a WebSocket frame


def is_websocket(start: bytes) -> bool:
    """Return whether the first bytes in either direction are a WebSocket's handshake."""
    return bool(re.match(rb"(?is)(?:GET|HTTP/1.1 101) .*\nupgrade: *websocket", start))


def is_nats_client(start: bytes) -> bool:
    """Return whether the first bytes that a client sends are those of NATS."""
    return bool(re.match(rb"CONNECT +\{|(?:H?PUB|SUB) \S+ .*\d\r\n", start))


def is_nats_server(start: bytes) -> bool | None:
    """Return whether the first bytes from a server are those of NATS; None if it takes more to tell."""
    if not start.startswith(_UPGRADED):
        is_incomplete = len(start) < len(_INFO) and _INFO.startswith(start)
        return None if is_incomplete or _UPGRADED.startswith(start) else start.startswith(_INFO)
    frame = start.partition(b"\r\n\r\n")[2]
    if len(frame) < 2:
        return None if len(start) < MAX_GREETING else False
    is_long = frame[1] == _LONG_FRAME
    payload = frame[4 if is_long else 2 :]
    is_whole = len(payload) >= (int.from_bytes(frame[2:4], "big") if is_long else frame[1])
    if frame[0] & _COMPRESSED:
        import zlib

        try:
            payload = zlib.decompressobj(-zlib.MAX_WBITS).decompress(payload, len(_INFO))
        except zlib.error:
            return False
    if len(payload) < len(_INFO) and (not is_whole or len(frame) <= 4):
        return None
    return payload.startswith(_INFO)
