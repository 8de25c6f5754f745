"""Encrypt a relay's connection to a server, if that server uses TLS.

asyncio's own TLS transport does not fit: it cannot close only the writing half, which a relay needs to see
the last deliveries, and it adds buffers that would hide a slow consumer from the server for longer.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import Callable
from pathlib import Path
from typing import cast

from natslab.clients.tls import client_context
from natslab.errors import ClientError
from natslab.servers.programs.conversation import load_object
from natslab.servers.programs.messages import TlsOptions

_RECORD_SIZE = 16 * 1024  # bytes; the most that one TLS record holds


class TlsLayer(asyncio.Protocol, asyncio.Transport):
    """The protocol of a TCP connection to a server, and the plain-text transport of `protocol`.

    The handshake comes first with `options.first`, and otherwise after an INFO that offers TLS. `protocol`
    receives that INFO only after the handshake. If TLS fails, `on_error` is called with the reason, and
    then the connection is closed.
    """

    def __init__(
        self, protocol: asyncio.Protocol, options: TlsOptions, on_error: Callable[[str], None]
    ) -> None:
        super().__init__()
        self._protocol, self._options, self._on_error = protocol, options, on_error
        self._incoming, self._outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
        self._tls: ssl.SSLObject | None = None
        self._greeting = b""  # what the server has sent before the handshake
        self._early: list[bytes] = []  # what `protocol` has written before the connection was ready
        self._ready = self._handshake_answered = self._eof_written = False

    # the protocol of the TCP connection

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Give `protocol` its transport, and start the handshake if that comes first."""
        self._tcp = cast(asyncio.Transport, transport)
        self._protocol.connection_made(self)
        if self._options.first:
            self._start_handshake()

    def data_received(self, data: bytes) -> None:
        """Pass the server's data on as plain text, or use it for the handshake."""
        if self._tls is None and self._ready:
            self._protocol.data_received(data)
        elif self._tls is None:
            self._read_greeting(data)
        elif not self._handshake_answered and data.startswith(b"-ERR"):  # such as too many connections
            self._protocol.data_received(self._greeting + data)
            self._tcp.close()
        else:
            self._handshake_answered = True
            self._incoming.write(data)
            self._decrypt(self._tls)

    def connection_lost(self, exc: Exception | None) -> None:
        """Notify `protocol` that the connection has closed."""
        self._protocol.connection_lost(exc)

    def pause_writing(self) -> None:
        """Notify `protocol` that the server is behind."""
        self._protocol.pause_writing()

    def resume_writing(self) -> None:
        """Notify `protocol` that the server has caught up."""
        self._protocol.resume_writing()

    def _read_greeting(self, data: bytes) -> None:
        """Collect the server's first INFO; then start the handshake, or continue without TLS."""
        self._greeting += data
        line, complete, rest = self._greeting.partition(b"\n")
        if not complete:
            return
        info = load_object(line[len(b"INFO") :])
        if not (info.get("tls_required") or info.get("tls_available")):
            self._become_ready()
        elif rest:  # an -ERR: the server is about to close the connection
            self._protocol.data_received(self._greeting)
            self._tcp.close()
        else:
            self._start_handshake()

    def _start_handshake(self) -> None:
        """Load the certificates, and send the first message of the handshake."""
        ca, cert, key = self._options.ca, self._options.cert, self._options.key
        try:
            context = client_context(Path(ca), *((Path(cert), Path(key)) if cert else ()))
        except ClientError as e:
            self._fail(e.what.rstrip("."))
            return
        self._tls = context.wrap_bio(self._incoming, self._outgoing, server_hostname="127.0.0.1")
        self._decrypt(self._tls)

    def _decrypt(self, tls: ssl.SSLObject) -> None:
        """Continue the handshake, and pass on the plain text of all complete records."""
        parts, error = [], ""
        try:
            if not self._ready:
                tls.do_handshake()
                self._become_ready()
            while part := tls.read(_RECORD_SIZE):
                parts.append(part)
        except (ssl.SSLWantReadError, ssl.SSLZeroReturnError):
            pass
        except ssl.SSLCertVerificationError as e:
            error = f"the server's certificate was rejected ({e.verify_message.rstrip('.')})"
        except ssl.SSLError as e:
            error = (e.reason or "protocol error").lower().replace("_", " ")
        self._send_records()
        if parts:
            self._protocol.data_received(b"".join(parts))
        if error:
            self._fail(error)

    def _become_ready(self) -> None:
        """Pass on what both sides have sent while the connection was being set up."""
        self._ready = True
        if self._greeting:
            self._protocol.data_received(self._greeting)
        if self._early and not self._eof_written:
            self._protocol.resume_writing()
            self.write(b"".join(self._early))
        self._early.clear()

    def _send_records(self) -> None:
        """Write the pending TLS records to the server, unless the writing half is closed."""
        records = self._outgoing.read()
        if records and not (self._eof_written or self._tcp.is_closing()):
            self._tcp.write(records)

    def _fail(self, reason: str) -> None:
        """Report why TLS has failed, and close the connection."""
        self._on_error(reason)
        self._tcp.close()

    # the transport of `protocol`

    def write(self, data: bytes | bytearray | memoryview) -> None:
        """Send data to the server. Before the connection is ready, keep it and have `protocol` pause."""
        if not self._ready:
            self._early.append(bytes(data))
            self._protocol.pause_writing()
        elif self._tls is None:
            self._tcp.write(data)
        else:
            remaining = memoryview(data)
            try:
                while remaining:
                    remaining = remaining[self._tls.write(remaining) :]
            except ssl.SSLError:  # the server has ended the TLS session; reading reports why
                return
            self._send_records()

    def write_eof(self) -> None:
        """Close the writing half of the TCP connection. The server's data can still be read."""
        self._eof_written = True
        self._tcp.write_eof()

    def pause_reading(self) -> None:
        """Stop reading from the server."""
        self._tcp.pause_reading()

    def resume_reading(self) -> None:
        """Read from the server again."""
        self._tcp.resume_reading()

    def is_closing(self) -> bool:
        """Return whether the connection is closing or closed."""
        return self._tcp.is_closing()

    def close(self) -> None:
        """Close the connection, once everything that was written has been sent."""
        self._tcp.close()
