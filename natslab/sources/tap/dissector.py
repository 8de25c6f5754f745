"""A protocol dissector: cuts bytes into NATS operations and TLS records, and masks the secrets in them.

Only whole frames come out, so a secret that arrives in two pieces is masked too.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import NamedTuple

from natslab._util import redaction
from natslab.servers.programs.frames import body_size

MAX_TEXT, MAX_HEX = 400, 64  # characters of an operation, and bytes of a record, that are kept

_RECORDS = {20: "handshake", 21: "alert", 22: "handshake", 23: "encrypted"}  # by TLS content type
_OPERATION = re.compile(rb"(?i)(INFO|CONNECT|H?PUB|H?MSG|SUB|UNSUB|PING|PONG|\+OK|-ERR)\b")
_SECRETS = {"pass": "password", "auth_token": "token", "jwt": "JWT"}
_FIELD = re.compile(r'(?i)("(pass|auth_token|jwt|sig)"\s*:\s*")(?:[^"\\]|\\.)+')


class Frame(NamedTuple):
    """A NATS operation, or a TLS record if `tls` is set. `text` is its beginning, in hex for a record."""

    op: str
    size: int
    text: str
    tls: bool = False
    secret: str = ""  # the kind of secret that was masked: password, token or JWT


class Dissector:
    """Splits the byte stream of one direction of one connection into frames."""

    def __init__(self) -> None:
        self._buffer = bytearray()

    def feed(self, data: bytes) -> Iterator[Frame]:
        """Buffer `data`, and yield each frame that is now complete, with its secrets masked."""
        self._buffer += data
        while 0 < (size := self._next_size()) <= len(self._buffer):
            raw = bytes(self._buffer[:size])
            del self._buffer[:size]
            yield parse_frame(raw)

    def _next_size(self) -> int:
        """Return the size in bytes of the next frame, which may exceed the buffer; 0 without a full line."""
        buffer = self._buffer
        if buffer and buffer[0] in _RECORDS:
            return 5 + int.from_bytes(buffer[3:5])
        line = buffer.find(b"\n") + 1
        return line + body_size(bytes(buffer[:line]))


def parse_frame(data: bytes) -> Frame:
    """Return the Frame for one complete operation or TLS record, truncated and with secrets masked."""
    if data[0] in _RECORDS:
        return Frame(_RECORDS[data[0]], len(data), data[:MAX_HEX].hex(" "), tls=True)
    match = _OPERATION.match(data)
    if match is None:
        return Frame("unknown", len(data), "")  # no text, since it may hold secrets
    op, secret = match[1].decode().upper(), ""
    text = (data if op == "CONNECT" else data[: 10 * MAX_TEXT]).decode(errors="replace").removesuffix("\r\n")
    if op == "CONNECT":
        fields = {name.lower() for _, name in _FIELD.findall(text)}
        secret = next((label for name, label in _SECRETS.items() if name in fields), "")
    text = redaction.redact(_FIELD.sub(rf"\1{redaction.MASK}", text))
    return Frame(op, len(data), text[:MAX_TEXT], secret=secret)
