"""A client that does nothing but send and read frames: one blocking socket, many messages at a time."""

from __future__ import annotations

import contextlib
import json
import re
import secrets
import select
import socket
import struct
import time
from functools import lru_cache
from typing import Any, NamedTuple

READ = 512 * 1024  # bytes at once
_PLAIN = re.compile(rb"MSG (\S+) \S+ (?:(\S+) )?(\d+)\r\n")
_HEADED = re.compile(rb"HMSG (\S+) \S+ (?:(\S+) )?(\d+) (\d+)\r\n")
_RUNS = (1024, 32, 1)  # equal frames that are compared at once


class Trouble(Exception):
    """The connection failed: what, and what to do; without a hint these are the server's own words."""

    def __init__(self, what: str, hint: str = "") -> None:
        super().__init__(what, hint)
        self.what = what
        self.hint = hint


class Silence(Exception):
    """Nothing came for as long as a read may take."""


class Message(NamedTuple):
    """One message; `headers` as they are on the wire."""

    subject: bytes
    reply: bytes
    headers: bytes
    data: bytes


class RawClient:
    """One connection; made when the server has let it in.

    `login` has what CONNECT says. Besides: an nkey's `seed`, with the `path` of the packages that know it;
    for `tls` its files and whether it comes `first`; and what an `inbox` begins with. Nothing is sent or read
    for longer than `patience` seconds.
    """

    def __init__(self, host: str, port: int, login: dict[str, Any], patience: float) -> None:
        # Read into again and again: new memory of this size costs more than a whole request (measured).
        self._buffer = memoryview(bytearray(READ))
        self._data = b""
        self._at = 0
        self._length = -1  # bytes of the message before
        self._last = b""  # its frame, and runs of it
        self._runs: tuple[tuple[bytes, int], ...] = ()
        try:
            self._socket = socket.create_connection((host, port), patience)
        except OSError as e:
            raise Trouble(
                f"Nothing listens at {host}:{port}: {e.strerror or e}.", "Is the server up?"
            ) from None
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.settimeout(None)
        # The kernel's own limits: a timeout of Python's costs one more system call for each read.
        self.patience(patience)
        login = dict(login)
        self._inbox = login.pop("inbox", "_INBOX")
        seed, tls, path = login.pop("seed", ""), login.pop("tls", None), login.pop("path", [])
        if tls and tls.get("first"):
            self._secure(host, tls)
        while b"\r\n" not in self._data:
            self._more()
        said, _, self._data = self._data.partition(b"\r\n")
        #: What the server said of itself: client_id, server_name, max_payload, ...
        self.info: dict[str, Any] = json.loads(said.removeprefix(b"INFO "))
        offered = self.info.get("tls_required") or self.info.get("tls_available")
        if tls is not None and not offered and not tls.get("first"):
            raise Trouble(f"The server at {host}:{port} offers no TLS.", "Leave out what asks for it.")
        if (tls is not None or self.info.get("tls_required")) and not (tls and tls.get("first")):
            self._secure(host, tls or {})
        if seed:
            from natslab.bench.login import signed

            login = {**signed(seed, self.info.get("nonce", ""), path), **login}
        options = {
            "verbose": False, "pedantic": False, "protocol": 1, "headers": True, "no_responders": True,
            "lang": "natslab-bench", "version": "1", **login,
        }  # fmt: skip
        self.send(b"CONNECT " + json.dumps(options).encode() + b"\r\n")
        self.sync()

    def _secure(self, host: str, files: dict[str, Any]) -> None:
        from natslab.bench.login import tls_context

        # Under TLS Python tries again for ever when the kernel's limit ends a read.
        self._socket.settimeout(self._patience)
        try:
            self._socket = tls_context(files).wrap_socket(self._socket, server_hostname=host)
        except OSError as e:
            raise Trouble(
                f"The TLS handshake with {host} failed: {e.strerror or e}.", "Check --tlsca and --tlscert."
            ) from None

    def patience(self, seconds: float) -> None:
        """How long a read or a write may take from now on."""
        self._patience = seconds
        if self._socket.gettimeout() is not None:
            self._socket.settimeout(seconds)
        whole = int(seconds)
        limit = struct.pack("@ll", whole, int((seconds - whole) * 1e6))
        for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
            self._socket.setsockopt(socket.SOL_SOCKET, option, limit)

    def fits(self, headers: bytes, data: bytes) -> None:
        """Raise Trouble when the server would not take such a message."""
        most = self.info.get("max_payload", 0)
        if len(headers) + len(data) > most:
            raise Trouble(
                f"A message has {len(headers) + len(data):,} bytes, and the server takes {most:,} at most.",
                "Give a smaller --size, or raise max_payload of the server or the account.",
            )

    def inbox(self, below: str = "*") -> str:
        """Where answers come in: what matches `below` behind it is subscribed to."""
        inbox = f"{self._inbox}.{secrets.token_hex(8)}"
        self.send(f"SUB {inbox}.{below} 9\r\n".encode())
        return inbox

    def send(self, frames: bytes) -> None:
        """Hand over whole frames."""
        try:
            self._socket.sendall(frames)
        except (BlockingIOError, TimeoutError):
            raise Trouble(
                "The server takes no more messages.", "Is it frozen? %natslab status shows."
            ) from None
        except OSError as e:
            self._why()
            raise _closed(e) from None

    def _why(self) -> None:
        """The server's last words come before the end of the connection."""
        with contextlib.suppress(OSError, Silence, Trouble):
            while True:
                self._more()
        if (at := self._data.find(b"-ERR ", self._at)) >= 0:
            raise _refusal(self._data[at:].partition(b"\r\n")[0])

    def sync(self) -> None:
        """Wait until the server has read all that was sent."""
        self.send(b"PING\r\n")
        self._pong = False
        while not self._pong:
            self.next()
            if not self._pong:
                self._more()

    def _more(self) -> None:
        """Read; what is not whole yet stays in front."""
        try:
            size = self._socket.recv_into(self._buffer)
        except (BlockingIOError, TimeoutError):
            raise Silence from None
        except OSError as e:
            raise _closed(e) from None
        if not size:
            raise _closed(None)
        self._data = self._data[self._at :] + self._buffer[:size]
        self._at = 0

    def next(self) -> Message | None:
        """The next message that is here, or None; answers and errors of the server are dealt with."""
        data = self._data
        while True:
            if (found := _PLAIN.match(data, self._at)) is not None:
                subject, reply, size = found.groups()
                begin = cut = found.end()
            elif (found := _HEADED.match(data, self._at)) is not None:
                subject, reply, head, size = found.groups()
                begin = found.end()
                cut = begin + int(head)
            if found is not None:
                end = begin + int(size)
                if end + 2 > len(data):
                    return None
                self._at = end + 2
                return Message(subject, reply or b"", data[begin:cut], data[cut:end])
            end = data.find(b"\r\n", self._at)
            if end < 0:
                return None
            said = data[self._at : end]
            self._at = end + 2
            if said == b"PING":
                self.send(b"PONG\r\n")
            elif said == b"PONG":
                self._pong = True
            elif said.startswith(b"-ERR"):
                raise _refusal(said)

    def read(self) -> Message:
        """Wait for the next message. Raises Silence."""
        if self._at == len(self._data):
            self._more()
        while (message := self.next()) is None:
            self._more()
        return message

    def poll(self, seconds: float = 0.0) -> Message | None:
        """Return the next message as soon as it has come, or None after at most `seconds`."""
        message = self.next()
        if message is None and select.select([self._socket], [], [], seconds)[0]:
            self._more()
            message = self.next()
        return message

    def run(self, frames: re.Pattern[bytes], most: int = READ) -> bytes:
        """Take whole frames at the front, as many as are of that form, in so many bytes at most."""
        found = frames.match(self._data, self._at, self._at + most)
        if found is None:
            return b""
        self._at = found.end()
        return found[0]

    def alike(self, message: Message, most: int = READ) -> list[bytes]:
        """Take messages at the front that are as long as this one, and of the same form: at most so many.

        Returns what tells them apart: headers, where they have some, else reply subjects, else subjects.
        """
        run, each = _forms(len(message.headers), len(message.data), bool(message.reply))
        least = len(b"MSG a 1 0\r\n\r\n") + len(message.data)  # bytes of a frame
        return each.findall(self.run(run, most * least))

    def count(self, most: int) -> tuple[int, int]:
        """Read messages, wait for one, and only count them: how many, bytes of payload. Raises Silence.

        Those that equal the one before are compared and not read.
        """
        count = size = 0
        while not count:
            while count < most:
                before = self._at
                message = self.next()
                if message is None:
                    break
                count += 1
                size += (each := len(message.data))
                frame = self._data[before : self._at]
                if frame != self._last:
                    self._last, self._runs = frame, ()
                    if each == self._length:
                        some = len(self.alike(message, most - count))
                        count, size = count + some, size + some * each
                    self._length = each
                    continue
                if not self._runs:
                    self._runs = tuple((frame * n, n) for n in _RUNS if n * len(frame) <= READ)
                data, at = self._data, self._at
                for run, n in self._runs:
                    while count + n <= most and data.startswith(run, at):
                        at += len(run)
                        count += n
                        size += n * each
                self._at = at
            if not count:
                self._more()
        return count, size

    def close(self) -> None:
        """Go."""
        self._socket.close()


@lru_cache(1000)
def _forms(headers: int, data: int, reply: bool) -> tuple[re.Pattern[bytes], re.Pattern[bytes]]:
    """Messages with so many bytes: a run of them, and one."""
    # Not sets of characters: a single one that is excluded is looked for much faster.
    if headers:
        to = b"[^ ]+ [^ ]+ [^ ]+" if reply else b"[^ ]+ [^ ]+"
        one = b"HMSG %b %d %d\\r\\n(.{%d}).{%d}\\r\\n" % (to, headers, headers + data, headers, data)
    else:
        to = b"[^ ]+ [^ ]+ ([^ ]+)" if reply else b"([^ ]+) [^ ]+"
        one = b"MSG %b %d\\r\\n.{%d}\\r\\n" % (to, data, data)
    return re.compile(b"(?:%b)+" % one.replace(b"(", b"(?:"), re.DOTALL), re.compile(one, re.DOTALL)


def _closed(error: OSError | None) -> Trouble:
    why = f": {error.strerror or error}" if error is not None else ""
    return Trouble(f"The server closed the connection{why}.", "Is it up? %natslab status shows.")


def _refusal(said: bytes) -> Trouble:
    return Trouble(said.removeprefix(b"-ERR ").decode(errors="replace").strip("' "))


def now() -> int:
    """Nanoseconds on the clock that all processes of this machine share."""
    return time.monotonic_ns()
