"""Split one direction of a client connection into the frames of the NATS protocol, and rebuild them."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from natslab.clients.meter import Tally

MAX_LINE = 256 * 1024  # bytes; a longer control line is not NATS
MAX_COUNTED_LINES = 4096

_MESSAGE_LINE = re.compile(rb"(?i)H?(?:PUB|MSG)[ \t].*[ \t](\d{1,8})[ \t]*\r?\n")


def body_size(line: bytes) -> int:
    """Return how many bytes follow a control line in its frame, with the final CRLF; 0 unless a message."""
    match = _MESSAGE_LINE.fullmatch(line)
    return int(match[1]) + 2 if match else 0


class Frame:
    """One protocol operation: its control `line` and its `body`, both as they were sent.

    `op` is the operation in upper case, with HPUB as PUB and HMSG as MSG; it is empty for a malformed
    message. `args` are the other words of the line. Only messages have `subject`, `sid`, `reply`, `headers`
    and `payload`.
    """

    __slots__ = ("args", "body", "headers", "line", "op", "payload", "reply", "sid", "subject")

    def __init__(self, line: bytes, body: bytes = b"") -> None:
        self.line, self.body = line, body
        op, *self.args = line.split() or [b""]
        self.op = op.upper()
        self.subject = self.sid = self.reply = self.headers = self.payload = b""
        if self.op in (b"PUB", b"HPUB", b"MSG", b"HMSG"):
            self._parse_message()

    def _parse_message(self) -> None:
        """Set the fields of a message from its line and body, or empty `op` if they do not fit together."""
        has_headers, self.op = self.op[:1] == b"H", self.op[-3:]
        names = self.args[: -1 - has_headers]
        required = 2 if self.op == b"MSG" else 1
        header_size = (self.args[-2] if names else b"") if has_headers else b"0"
        if not (self.body and required <= len(names) <= required + 1 and header_size[:9].isdigit()):
            self.op = b""
            return
        self.subject = names[0]
        self.sid = names[1] if self.op == b"MSG" else b""
        self.reply = names[required] if len(names) > required else b""
        split = int(header_size[:9])
        self.headers, self.payload = self.body[:split], self.body[split:-2]

    @property
    def raw(self) -> bytes:
        """The whole frame as it was sent."""
        return self.line + self.body

    @property
    def status(self) -> str:
        """The code of a status message, such as "503"; "" for any other frame."""
        return self.headers[9:12].decode("ascii", "replace") if self.headers[8:9] == b" " else ""

    def with_headers(self, block: bytes) -> bytes:
        """Return this message's frame with another header block, or with b"" without one."""
        words = [self.subject, self.sid, self.reply, b"%d" % len(block) if block else b""]
        size = b"%d" % (len(block) + len(self.payload))
        line = b" ".join([b"H" + self.op if block else self.op, *filter(None, words), size])
        return b"".join((line, b"\r\n", block, self.payload, b"\r\n"))


class FrameSplitter:
    """An incremental parser for one direction of a connection.

    `counted` maps a control line to (its tally, the size of its body). A message with such a line is only
    counted, which takes a tenth of the time that parsing does.
    """

    def __init__(self) -> None:
        self.counted: dict[bytes, tuple[Tally, int]] = {}
        self._parts: list[bytes] = []  # pieces of an incomplete frame
        self._missing = 0  # bytes that it lacks, if known
        self._opaque = False

    def count_from_now_on(self, frame: Frame, tally: Tally) -> None:
        """Only count further messages with this frame's control line, until `counted` is cleared."""
        if len(self.counted) < MAX_COUNTED_LINES:
            self.counted[frame.line] = tally, len(frame.body)

    def feed(self, data: bytes) -> Iterator[Frame | bytes]:
        """Yield the frames that `data` completes, in order; runs of counted messages come as plain bytes.

        After an overlong line everything comes as plain bytes, so that the server can refuse it.
        """
        if self._opaque:
            yield data
            return
        if self._parts:
            self._parts.append(data)
            self._missing -= len(data)
            if self._missing > 0:
                return
            data = b"".join(self._parts)
            self._parts.clear()
        start = position = self._missing = 0
        length, find, lookup = len(data), data.find, self.counted.get
        while end := find(b"\n", position) + 1:
            line = data[position:end]
            entry = lookup(line)
            stop = end + (entry[1] if entry else body_size(line))
            if stop > length:
                self._missing = stop - length
                break
            if entry:
                tally = entry[0]
                tally.count += 1
                tally.bytes += entry[1] - 2
            else:
                if start < position:
                    yield data[start:position]
                yield Frame(line, data[end:stop])
                start = stop
            position = stop
        if not self._missing and length - position > MAX_LINE:
            self._opaque, position = True, length
        if position < length:
            self._parts.append(data[position:])
        if start < position:
            yield data[start:position]
