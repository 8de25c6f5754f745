"""A minimal NATS client that only sends and reads frames: one blocking socket, many messages at a time."""

from __future__ import annotations

import contextlib
import json
import re
import secrets
import select
import socket
import time
from functools import lru_cache
from typing import Any, NamedTuple

from natslab._system.sockets import set_system_timeout

READ_SIZE = 512 * 1024  # bytes per read
_MSG = re.compile(rb"MSG (\S+) \S+ (?:(\S+) )?(\d+)\r\n")
_HMSG = re.compile(rb"HMSG (\S+) \S+ (?:(\S+) )?(\d+) (\d+)\r\n")
_RUN_LENGTHS = (1024, 32, 1)  # numbers of identical frames that are compared at once


class BenchError(Exception):
    """A benchmark client failed: `what` is the problem; without a `hint` it is the server's own text."""

    def __init__(self, message: str, hint: str = "") -> None:
        super().__init__(message, hint)
        self.what = message
        self.hint = hint


class ReadTimeout(Exception):
    """No data arrived within the read timeout."""


class Message(NamedTuple):
    """One received message; `headers` is the raw header block."""

    subject: bytes
    reply: bytes
    headers: bytes
    data: bytes


class RawClient:
    """One connection; the constructor returns once the server has accepted it, or raises BenchError.

    `login` has the CONNECT fields, and optionally an nkey `seed`, `tls` (its files, and whether it comes
    `first`), and an `inbox` prefix. Each read and write may take `timeout` seconds.
    """

    def __init__(self, host: str, port: int, login: dict[str, Any], timeout: float) -> None:
        # Reused for every read: allocating this much costs more than a whole request (measured).
        self._buffer = memoryview(bytearray(READ_SIZE))
        self._data = b""
        self._offset = 0
        self._last_size = -1  # payload size of the previous message
        self._last_frame = b""  # its frame; `_runs` holds repetitions of it
        self._runs: tuple[tuple[bytes, int], ...] = ()
        try:
            self._socket = socket.create_connection((host, port), timeout)
        except OSError as e:
            raise BenchError(
                f"Cannot connect to {host}:{port}: {e.strerror or e}.", "Check that the server is running."
            ) from None
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.settimeout(None)
        self.set_timeout(timeout)
        login = dict(login)
        self._inbox = login.pop("inbox", "_INBOX")
        seed, tls = login.pop("seed", ""), login.pop("tls", None)
        if tls and tls.get("first"):
            self._start_tls(host, tls)
        while b"\r\n" not in self._data:
            self._fill()
        line, _, self._data = self._data.partition(b"\r\n")
        #: The server's INFO: client_id, server_name, max_payload, ...
        self.info: dict[str, Any] = json.loads(line.removeprefix(b"INFO "))
        offered = self.info.get("tls_required") or self.info.get("tls_available")
        if tls is not None and not offered and not tls.get("first"):
            raise BenchError(
                f"The server at {host}:{port} does not offer TLS.", "Connect without the TLS options."
            )
        if (tls is not None or self.info.get("tls_required")) and not (tls and tls.get("first")):
            self._start_tls(host, tls or {})
        if seed:
            from natslab.tools.bench.login import sign_nonce

            login = {**sign_nonce(seed, self.info.get("nonce", "")), **login}
        options = {
            "verbose": False, "pedantic": False, "protocol": 1, "headers": True, "no_responders": True,
            "lang": "natslab-bench", "version": "1", **login,
        }  # fmt: skip
        self.send(b"CONNECT " + json.dumps(options).encode() + b"\r\n")
        self.sync()

    def _start_tls(self, host: str, files: dict[str, Any]) -> None:
        """Wrap the socket in TLS with these certificate files. Raises BenchError if the handshake fails."""
        from natslab.tools.bench.login import tls_context

        # With TLS, Python retries forever when the OS's timeout ends a read.
        self._socket.settimeout(self._timeout)
        try:
            self._socket = tls_context(files).wrap_socket(self._socket, server_hostname=host)
        except OSError as e:
            raise BenchError(
                f"The TLS handshake with {host} failed: {e.strerror or e}.", "Check --tlsca and --tlscert."
            ) from None

    def set_timeout(self, seconds: float) -> None:
        """Set how many seconds each read or write may take."""
        self._timeout = seconds
        if self._socket.gettimeout() is not None:
            self._socket.settimeout(seconds)
        set_system_timeout(self._socket, seconds)

    def check_size(self, headers: bytes, data: bytes) -> None:
        """Raise BenchError if a message with these headers and data exceeds the server's max_payload."""
        limit = self.info.get("max_payload", 0)
        if len(headers) + len(data) > limit:
            raise BenchError(
                f"Each message is {len(headers) + len(data):,} bytes, but the server accepts at most "
                f"{limit:,}.",
                "Use a smaller --size, or raise max_payload for the server or the account.",
            )

    def subscribe_inbox(self, wildcard: str = "*") -> str:
        """Subscribe to `<new inbox>.<wildcard>` with sid 9, and return the inbox prefix."""
        inbox = f"{self._inbox}.{secrets.token_hex(8)}"
        self.send(f"SUB {inbox}.{wildcard} 9\r\n".encode())
        return inbox

    def send(self, frames: bytes) -> None:
        """Write complete frames to the socket. Raises BenchError on a timeout or a closed connection."""
        try:
            self._socket.sendall(frames)
        except (BlockingIOError, TimeoutError):
            raise BenchError(
                "The server has stopped accepting messages.",
                "To check whether it is frozen, run: %natslab status",
            ) from None
        except OSError as e:
            self._raise_server_error()
            raise _closed_error(e) from None

    def _raise_server_error(self) -> None:
        """Read what is left of a closed connection, and raise BenchError if the server sent an -ERR."""
        with contextlib.suppress(OSError, ReadTimeout, BenchError):
            while True:
                self._fill()
        if (at := self._data.find(b"-ERR ", self._offset)) >= 0:
            raise _server_error(self._data[at:].partition(b"\r\n")[0])

    def sync(self) -> None:
        """Send PING and wait for PONG, so that the server has read everything; discard messages meanwhile."""
        self.send(b"PING\r\n")
        self._pong = False
        while not self._pong:
            if self.next_buffered() is None and not self._pong:
                self._fill()

    def _fill(self) -> None:
        """Wait for data and append it to the unparsed input. Raises ReadTimeout, or BenchError if closed."""
        try:
            size = self._socket.recv_into(self._buffer)
        except (BlockingIOError, TimeoutError):
            raise ReadTimeout from None
        except OSError as e:
            raise _closed_error(e) from None
        if not size:
            raise _closed_error(None)
        self._data = self._data[self._offset :] + self._buffer[:size]
        self._offset = 0

    def next_buffered(self) -> Message | None:
        """Consume and return the next complete message in the buffer, or None; it never reads the socket.

        It replies to PING, notes PONG, and raises BenchError for -ERR.
        """
        data = self._data
        while True:
            if (match := _MSG.match(data, self._offset)) is not None:
                subject, reply, size = match.groups()
                begin = body_start = match.end()
            elif (match := _HMSG.match(data, self._offset)) is not None:
                subject, reply, head, size = match.groups()
                begin = match.end()
                body_start = begin + int(head)
            if match is not None:
                end = begin + int(size)
                if end + 2 > len(data):
                    return None
                self._offset = end + 2
                return Message(subject, reply or b"", data[begin:body_start], data[body_start:end])
            end = data.find(b"\r\n", self._offset)
            if end < 0:
                return None
            line = data[self._offset : end]
            self._offset = end + 2
            if line == b"PING":
                self.send(b"PONG\r\n")
            elif line == b"PONG":
                self._pong = True
            elif line.startswith(b"-ERR"):
                raise _server_error(line)

    def read(self) -> Message:
        """Wait for the next message and return it. Raises ReadTimeout."""
        if self._offset == len(self._data):
            self._fill()
        while (message := self.next_buffered()) is None:
            self._fill()
        return message

    def poll(self, seconds: float = 0.0) -> Message | None:
        """Return the next message as soon as it arrives, or None after at most `seconds`.

        It reads the socket at most once, so an incomplete message also gives None.
        """
        message = self.next_buffered()
        if message is None and select.select([self._socket], [], [], seconds)[0]:
            self._fill()
            message = self.next_buffered()
        return message

    def take_matching(self, frames: re.Pattern[bytes], max_size: int = READ_SIZE) -> bytes:
        """Consume and return the leading buffered frames that match `frames`, within `max_size` bytes.

        Returns b"" if there are none.
        """
        match = frames.match(self._data, self._offset, self._offset + max_size)
        if match is None:
            return b""
        self._offset = match.end()
        return match[0]

    def take_similar(self, message: Message, limit: int = READ_SIZE) -> list[bytes]:
        """Consume up to `limit` buffered messages at the front that have the size and form of `message`.

        Returns what distinguishes each: its headers if it has any, else its reply subject, else its subject.
        """
        run, single = _frame_patterns(len(message.headers), len(message.data), bool(message.reply))
        min_size = len(b"MSG a 1 0\r\n\r\n") + len(message.data)  # the smallest possible frame
        return single.findall(self.take_matching(run, limit * min_size))

    def count_messages(self, limit: int) -> tuple[int, int]:
        """Wait for messages and discard up to `limit`; return their number and payload bytes.

        Frames that equal the previous one are compared instead of parsed. Raises ReadTimeout.
        """
        count = size = 0
        while not count:
            while count < limit:
                before = self._offset
                message = self.next_buffered()
                if message is None:
                    break
                count += 1
                size += (length := len(message.data))
                frame = self._data[before : self._offset]
                if frame != self._last_frame:
                    self._last_frame, self._runs = frame, ()
                    if length == self._last_size:
                        similar = len(self.take_similar(message, limit - count))
                        count, size = count + similar, size + similar * length
                    self._last_size = length
                    continue
                if not self._runs:
                    self._runs = tuple((frame * n, n) for n in _RUN_LENGTHS if n * len(frame) <= READ_SIZE)
                data, at = self._data, self._offset
                for run, n in self._runs:
                    while count + n <= limit and data.startswith(run, at):
                        at += len(run)
                        count += n
                        size += n * length
                self._offset = at
            if not count:
                self._fill()
        return count, size

    def close(self) -> None:
        """Close the socket."""
        self._socket.close()


@lru_cache(1000)
def _frame_patterns(headers: int, data: int, reply: bool) -> tuple[re.Pattern[bytes], re.Pattern[bytes]]:
    """Return regexes for frames with these header and payload sizes: one for a run of them, one for each.

    The second captures a frame's headers if it has any, else its reply subject, else its subject.
    """
    # No character classes such as \S: excluding a single character matches much faster.
    if headers:
        fields = b"[^ ]+ [^ ]+ [^ ]+" if reply else b"[^ ]+ [^ ]+"
        frame = b"HMSG %b %d %d\\r\\n(.{%d}).{%d}\\r\\n" % (fields, headers, headers + data, headers, data)
    else:
        fields = b"[^ ]+ [^ ]+ ([^ ]+)" if reply else b"([^ ]+) [^ ]+"
        frame = b"MSG %b %d\\r\\n.{%d}\\r\\n" % (fields, data, data)
    return re.compile(b"(?:%b)+" % frame.replace(b"(", b"(?:"), re.DOTALL), re.compile(frame, re.DOTALL)


def _closed_error(error: OSError | None) -> BenchError:
    """Return the BenchError for a connection that the server closed."""
    reason = f": {error.strerror or error}" if error is not None else ""
    return BenchError(
        f"The server closed the connection{reason}.",
        "To check that the server is still running, run: %natslab status",
    )


def _server_error(line: bytes) -> BenchError:
    """Return a BenchError with the text of an -ERR line."""
    return BenchError(line.removeprefix(b"-ERR ").decode(errors="replace").strip("' "))


def now() -> int:
    """Return nanoseconds on a monotonic clock, which all processes of this machine share."""
    return time.perf_counter_ns()  # on Windows, monotonic_ns() has steps of 16 ms before Python 3.13
