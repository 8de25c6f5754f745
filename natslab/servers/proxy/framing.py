"""Split server-to-server traffic into messages by their declared sizes; payloads may hold anything."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from natslab.servers.proxy.link import Link

#: The listener prefix that matches every message.
ALL_MESSAGES = b""


def account_prefix(name: str) -> bytes:
    """Return the listener prefix that matches one account's messages on a route or gateway."""
    return f"{name} ".encode()


class Frame:
    """One message in transit from server `src` to server `dst`.

    `verb` is RMSG, HMSG or LMSG. `account` is "" on a leafnode connection, which carries only one. `reply` is
    the reply subject or "". `header` is the raw header block including its first line, or empty. `at` is the
    time.time() at which it entered the link, whose `state` at that time decides whether it is forwarded. A
    sampled frame is the last of `count` similar ones.
    Raises ValueError for a malformed protocol line.
    """

    __slots__ = (
        "account",
        "at",
        "count",
        "dst",
        "header",
        "link",
        "payload",
        "reply",
        "src",
        "subject",
        "verb",
    )

    def __init__(
        self, link: Link, src: str, dst: str, line: bytes, body: bytes, at: float, count: int = 1
    ) -> None:
        self.count = count
        self.link = link
        self.src = src
        self.dst = dst
        self.at = at
        self.verb, *args = line.decode("utf-8", "replace").split(" ")
        has_account = link.type != "leafnode"
        # On a route, LMSG is a message from a leafnode: it names the origin cluster, and its header size may
        # be 0.
        has_origin = self.verb == "LMSG" and has_account
        try:
            args.pop()  # the size
            header_size = int(args.pop()) if self.verb == "HMSG" or has_origin else 0
            if has_origin:
                args.pop(0)
            self.account = args.pop(0) if has_account else ""
            self.subject, self.reply = args[0], ""
            if len(args) > 1:
                # SUBJECT REPLY, or with queue groups: SUBJECT + REPLY QUEUE..., SUBJECT | QUEUE...
                self.reply = args[2] if args[1] == "+" else "" if args[1] == "|" else args[1]
        except IndexError:
            raise ValueError("the protocol line has too few arguments") from None
        self.header, self.payload = body[:header_size], body[header_size:]

    def __repr__(self) -> str:
        return f"<Frame {self.src} to {self.dst}: {self.verb} {self.subject}>"

    @property
    def size(self) -> int:
        """The size of header and payload together, in bytes."""
        return len(self.header) + len(self.payload)


class Framer:
    """An incremental parser for one direction of a connection. Counts unwanted messages and skips them."""

    __slots__ = ("_buffered", "_needed", "_parts", "_skip", "messages")

    def __init__(self) -> None:
        self.messages = 0  # complete messages so far
        self._parts: list[bytes] = []  # an incomplete message or line
        self._buffered = 0
        self._needed = 0  # its total size, once its protocol line has been read
        self._skip = 0  # remaining bytes of an unwanted message

    def feed(
        self, data: bytes, prefixes: tuple[bytes, ...], on_message: Callable[[bytes, bytes], None]
    ) -> None:
        """Parse the next bytes, and count complete messages in `messages`.

        Calls `on_message(line, body)` for each whose arguments begin with one of `prefixes`. Raises
        ValueError if the data is not the server protocol; parsing cannot continue after that.
        """
        pos = 0
        if self._skip:
            if len(data) < self._skip:
                self._skip -= len(data)
                return
            pos, self._skip = self._skip, 0
            self.messages += 1
        if self._parts:
            self._parts.append(data)
            self._buffered += len(data)
            if self._buffered < self._needed:
                return
            data = b"".join(self._parts)
            self._parts.clear()
            self._buffered = self._needed = 0
        length = len(data)
        find, rfind, starts = data.find, data.rfind, data.startswith
        while pos < length:
            end = find(b"\r\n", pos)
            if end < 0:
                self._save_partial(data[pos:], 0)
                return
            if not starts(b"MSG ", pos + 1):  # INFO, CONNECT, PING, RS+ ...
                pos = end + 2
                continue
            stop = end + 4 + int(data[rfind(b" ", pos, end) + 1 : end])
            if stop < end:
                raise ValueError("negative message size")
            if stop > length:
                if starts(prefixes, pos + 5):
                    self._save_partial(data[pos:], stop - pos)
                else:
                    self._skip = stop - length
                return
            self.messages += 1
            if starts(prefixes, pos + 5):
                on_message(data[pos:end], data[end + 2 : stop - 2])
            pos = stop

    def _save_partial(self, rest: bytes, needed: int) -> None:
        """Buffer an incomplete message until it has `needed` bytes (0: the size is not known yet)."""
        self._parts.append(rest)
        self._buffered = len(rest)
        self._needed = needed
