"""Relay one connection between a program and a server, frame by frame."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import itertools
import json
import socket
import time
import zlib
from collections import deque
from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Any, cast

from natslab._system.connections import is_own_user
from natslab._system.sockets import has_data
from natslab.clients.header_block import find_refused_trace
from natslab.servers.programs import faults, login
from natslab.servers.programs.conversation import Meaning, load_object, parse_pull, text
from natslab.servers.programs.frames import Frame
from natslab.servers.programs.messages import Fault, Step, TlsOptions
from natslab.servers.programs.observer import Observer
from natslab.servers.programs.tls import TlsLayer

if TYPE_CHECKING:
    from natslab.servers.programs.endpoint import Endpoint

_LINGER = 1.0  # seconds for which the server may keep its side open after the program's has closed
_MAX_BEHIND = 0.1  # seconds for which a program may read nothing before it counts as stalled
_MAX_NAME = 1000  # characters of a connection's name that are reported
#: Bytes. Linux would grow the buffer to as much as 32 MB, and so hide a slow consumer from the server.
_RECEIVE_BUFFER = 256 * 1024


def announces_lame_duck(frame: Frame) -> bool:
    """Return whether a frame is the INFO by which a server announces lame duck mode."""
    return frame.op == b"INFO" and bool(load_object(frame.line[len(b"INFO") :]).get("ldm"))


class _ServerSide(asyncio.Protocol):
    """The protocol of a relay's connection to the server."""

    def __init__(self, relay: Relay) -> None:
        self._relay = relay

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Give the relay its transport to the server."""
        self._relay.attach_server(cast(asyncio.Transport, transport))

    def data_received(self, data: bytes) -> None:
        """Pass the server's data on to the program."""
        self._relay.pass_to_program(data)

    def connection_lost(self, exc: Exception | None) -> None:
        """Notify the relay that it has no server any more."""
        self._relay.lose_server()

    def pause_writing(self) -> None:
        """Stop reading from the program while the server is behind."""
        self._relay.program.pause_reading()

    def resume_writing(self) -> None:
        """Read from the program again, unless a fault holds its frames."""
        if not self._relay.holding:
            self._relay.program.resume_reading()


class Relay(asyncio.Protocol):
    """The protocol of a program's connection, which dials `server` or, if that is down, another one.

    It changes only INFO (the addresses and TLS), CONNECT (the credentials) and the trace header. Reports are
    written to the kernel before their frames are passed on, so the kernel has them before their effects.
    """

    program: asyncio.Transport
    observer: Observer

    def __init__(self, endpoint: Endpoint, server: str) -> None:
        self.endpoint, self.shared = endpoint, endpoint.shared
        self.logged_in = self.closed = self.stepping = False
        self.muted = False  # what the program sends is lost, as it is when the server has crashed
        self.delayed: dict[bytes, list[tuple[Frame, Meaning]]] = {}  # messages that are held back, by sid
        self._preferred = server
        self._server: asyncio.Transport | None = None
        self._to_server: list[bytes] = []
        self._to_program: list[bytes] = []
        self._held: Iterator[Frame | bytes] | None = None
        self._info: dict[str, Any] = {}
        self._deferred_info: Frame | None = None  # the latest update that awaits the program's first PONG
        self._trusted = self._announced = self._handshake_done = False
        self._behind_since = 0.0  # time.monotonic(); 0 while the program keeps up
        self._error = ""
        # One entry per PING that awaits its PONG: the proxy's future, or None if the program sent it.
        self._pings: deque[asyncio.Future[None] | None] = deque()

    # opening and closing

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Check who has connected, and start dialling a server."""
        self.program = cast(asyncio.Transport, transport)
        self.program.pause_reading()
        self.observer = Observer(self.endpoint, self.endpoint.free_label(), next(self.shared.numbers))
        self.endpoint.relays.add(self)
        peer, own = transport.get_extra_info("peername"), transport.get_extra_info("sockname")
        self._trusted = bool(peer) and peer[0] == own[0] and is_own_user(peer[1], own[1])
        self._dialling = asyncio.ensure_future(self._dial())

    async def _dial(self) -> None:
        """Connect to a server; if none accepts, disconnect."""
        if not await self._connect_to_server():
            self.disconnect("no server is running")

    async def _connect_to_server(self) -> bool:
        """Connect to the preferred server or else to any running one, and return whether one accepted."""
        for name in sorted(self.shared.running, key=lambda name: name != self._preferred):
            with contextlib.suppress(OSError, KeyError):
                tcp, _ = await asyncio.get_running_loop().create_connection(
                    functools.partial(self._make_server_side, name), "127.0.0.1", self.shared.ports[name]
                )
                with contextlib.suppress(OSError):  # it has closed already
                    tcp.get_extra_info("socket").setsockopt(
                        socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER
                    )
                return True
        return False

    def _make_server_side(self, server: str) -> asyncio.Protocol:
        """Return the protocol for a connection to `server`, with a TLS layer if the lab uses TLS."""
        options = self.endpoint.identity.tls
        if options is None:
            return _ServerSide(self)
        if not self._trusted:  # with verify_and_map, the certificate alone could log another OS user in
            options = TlsOptions(options.ca, options.first)
        return TlsLayer(_ServerSide(self), options, functools.partial(self._handle_tls_error, server))

    def _handle_tls_error(self, server: str, reason: str) -> None:
        """Close the connection. If the handshake failed, report why to the kernel and to the program."""
        if not (self.closed or self.logged_in):
            if self._trusted:
                self.endpoint.status.tls_server, self.endpoint.status.tls_error = server, reason
                self.endpoint.report_status()
            self._to_program.append(f"-ERR 'TLS handshake with {server} failed: {reason}'\r\n".encode())
        self.disconnect(f"TLS failed: {reason}", flush=True)

    def attach_server(self, transport: asyncio.Transport) -> None:
        """Start relaying, now that the server has accepted the connection."""
        self._server = transport
        if self.closed:
            transport.close()
        elif not self.holding:
            self.program.resume_reading()

    def lose_server(self) -> None:
        """Close the program's side too, once it has everything that the server sent."""
        self.disconnect("the server closed the connection", flush=True)

    def connection_lost(self, exc: Exception | None) -> None:
        """Close the server's side too."""
        self.disconnect("")

    def disconnect(self, why: str, *, flush: bool = False) -> None:
        """Close the connection and report it. The server still gets every frame that was passed on.

        With `flush`, so does the program.
        """
        if self.closed:
            return
        self.write()
        self.closed, self._held = True, None
        faults.stop_stepping(self)
        (self.program.close if flush else self.program.abort)()
        if self._server is not None and not self._server.is_closing():
            # Closing at once could reset the connection before the server has read the last frames.
            with contextlib.suppress(OSError):
                self._server.write_eof()
            self._server.resume_reading()
            asyncio.get_running_loop().call_later(_LINGER, self._server.close)
        for future in filter(None, self._pings):
            future.cancel()
        self.endpoint.relays.discard(self)
        if self._announced:
            self.observer.report_connection("closed", self._error or why)
            self.observer.report_step("disconnect")
        self.endpoint.report_status()

    def pause_writing(self) -> None:
        """Stop reading from the server while the program is behind, so that it sees a slow consumer."""
        self._behind_since = time.monotonic()
        if self._server is not None:
            self._server.pause_reading()

    def resume_writing(self) -> None:
        """Read from the server again."""
        self._behind_since = 0.0
        if self._server is not None:
            self._server.resume_reading()

    @property
    def stalled(self) -> bool:
        """Whether the proxy's pings get no PONG, because it is muted or the program has stopped reading."""
        return self.muted or (
            bool(self._behind_since) and time.monotonic() - self._behind_since > _MAX_BEHIND
        )

    def write(self) -> None:
        """Write the queued reports to the kernel, then the queued frames in both directions."""
        self.shared.flush()
        if self.muted:
            self._to_server.clear()
        for transport, queue in ((self._server, self._to_server), (self.program, self._to_program)):
            if queue and transport is not None and not self.closed and not transport.is_closing():
                transport.write(b"".join(queue))
            queue.clear()

    def ping(self) -> asyncio.Future[None]:
        """Return a future that is done once the server has processed everything passed on so far."""
        future = asyncio.get_running_loop().create_future()
        self._pings.append(future)
        self._to_server.append(b"PING\r\n")
        self.write()
        return future

    # from the program

    @property
    def has_unread_data(self) -> bool:
        """Whether the program has sent data that the proxy is about to read."""
        return self.program.is_reading() and has_data(self.program.get_extra_info("socket"))

    @property
    def holding(self) -> bool:
        """Whether the program's frames are held back until `release`."""
        return self._held is not None

    def data_received(self, data: bytes) -> None:
        """Pass the program's data on to the server, and let the program continue if it was stopped."""
        self._pass_to_server(self.observer.sent_frames.feed(data))
        if self.stepping:
            self.endpoint.resume()

    def _pass_to_server(self, items: Iterator[Frame | bytes]) -> None:
        """Handle the program's frames in order, until a fault closes or holds the connection."""
        for item in items:
            if isinstance(item, bytes):
                self._to_server.append(item)
                continue
            if self._trusted or self._announced or item.op == b"CONNECT":
                self.observer.capture(item, sent=True)
            if item.op == b"CONNECT" and not self._announced:
                self._to_server.append(self._handle_connect(item))
                if not self._announced:  # nothing that another user sends is reported before their login
                    self.hold(items)
                    break
                continue
            if item.op != b"PUB" or not self._announced:
                self._to_server.append(self._handle_command(item))
                continue
            meaning = self.endpoint.conversation.interpret_sent(item, self.observer.account)
            if not (due := self._step(item, meaning)):
                self.send_to_server(item, meaning)
            elif faults.strike_sent(self, item, meaning, *due):
                self.hold(itertools.chain([self.observer.report_sent(item, meaning)], items))
            if self.closed or self.holding:
                break
        self.write()

    def hold(self, items: Iterable[Frame | bytes] = ()) -> None:
        """Keep these frames of the program, and read no further ones, until `release`."""
        self._held = itertools.chain(self._held or (), items)
        self.program.pause_reading()

    def release(self) -> None:
        """Pass on the frames that were held back."""
        items, self._held = self._held, None
        if items is not None:
            self.program.resume_reading()
            self._pass_to_server(items)

    def send_to_server(self, frame: Frame, meaning: Meaning) -> None:
        """Report a message from the program, and queue it for the server."""
        self._to_server.append(self.observer.report_sent(frame, meaning))

    def _handle_command(self, frame: Frame) -> bytes:
        """Track a frame from the program that is not a message, and return what to pass on."""
        if frame.op == b"SUB" and self._announced:
            self.observer.subscribe(frame.args)
        elif frame.op == b"UNSUB":
            self.observer.unsubscribe(frame.args)
        elif frame.op == b"PING":
            self._pings.append(None)
        return frame.raw

    def _handle_connect(self, frame: Frame) -> bytes:
        """Return the CONNECT to pass on, with the lab's credentials if this OS user sent it without any."""
        identity, observer, line = self.endpoint.identity, self.observer, frame.raw
        options = load_object(frame.line.strip()[len(b"CONNECT") :])
        if isinstance(name := options.get("name"), str):
            observer.name = name[:_MAX_NAME].encode(errors="replace").decode()  # JSON allows lone surrogates
        is_lab_user = bool(identity.user) and options.get("user") == identity.user
        if self._trusted and not login.has_credentials(options):
            options |= login.make_credentials(identity, str(self._info.get("nonce", "")))
            line, is_lab_user = b"CONNECT %b\r\n" % json.dumps(options).encode(), True
        own_account = self.shared.accounts.get(str(options.get("user")), "")
        observer.account = identity.account if is_lab_user else own_account
        if is_lab_user and identity.may_trace and options.get("headers") is True:
            limits = (self._info.get("max_payload", 0), identity.max_payload)
            observer.trace_limit = min((limit for limit in limits if limit > 0), default=0)
        if self._trusted:
            self._announce()
        # Not every client pings, and only a PONG shows that the login was accepted.
        self._pings.append(asyncio.get_running_loop().create_future())
        return line + b"PING\r\n"

    def _announce(self) -> None:
        """Report the connection as open."""
        self._announced = True
        self.observer.report_connection("open")
        faults.start_stepping(self)

    # from the server

    def pass_to_program(self, data: bytes) -> None:
        """Handle the server's frames in order. After the connection has closed, only note the deliveries."""
        for item in self.observer.received_frames.feed(data):
            if isinstance(item, bytes):
                self._to_program.append(item)
            elif item.op != b"MSG":
                self._handle_server_command(item)
            else:
                meaning = self.endpoint.conversation.interpret_received(item)
                if self.closed:
                    self.observer.report_step("undelivered", meaning.subject, meaning.reference)
                elif due := self._step(item, meaning):
                    faults.strike_received(self, item, meaning, *due)
                else:
                    self.send_to_program(item, meaning)
        self.write()

    def send_to_program(self, frame: Frame, meaning: Meaning) -> None:
        """Report a message from the server, and queue it for the program; not if the connection is closed.

        It waits behind a delayed message of its subscription, because NATS keeps those in order.
        """
        if frame.sid in self.delayed:
            self.delayed[frame.sid].append((frame, meaning))
        elif not self.closed:
            self.observer.capture(frame, sent=False)
            self._to_program.append(self.observer.report_received(frame, meaning))

    def _handle_server_command(self, frame: Frame) -> None:
        """Track a frame from the server that is not a message, and queue it unless it is the proxy's own."""
        if self.closed:
            return
        if frame.op == b"INFO":
            if self.holding and self.logged_in and announces_lame_duck(frame):
                # JetStream has stopped on that server by now, which the held frames are meant to meet.
                asyncio.get_running_loop().call_soon(self.release)
            is_update, frame = bool(self._info), self._rewrite_info(frame)
            # The proxy's first PING makes the server send updates, but nats.go fails on one before its PONG.
            if is_update and not self._handshake_done:
                self._deferred_info = frame
                return
        elif frame.op == b"PONG" and self._pings and (future := self._pings.popleft()):
            self._handle_own_pong(future)
            return
        elif frame.op == b"-ERR":
            if (refused := find_refused_trace(frame.line.decode(errors="replace"))) is not None:
                self._to_server.append(self.observer.stop_tracing(refused))
                return
            reason = text(frame.line[4:]).strip(" '\r\n")[:300]
            if "Permissions Violation" in reason:  # the connection stays open
                self.observer.report_connection("open", reason)
                self.observer.report_step("refused", reason)
            else:
                self._error = self.endpoint.status.error = reason
        self.observer.capture(frame, sent=False)
        self._to_program.append(frame.raw)
        if frame.op == b"PONG" and not self._handshake_done:
            self._handshake_done = True
            if self._deferred_info is not None:
                self.observer.capture(self._deferred_info, sent=False)
                self._to_program.append(self._deferred_info.raw)

    def _handle_own_pong(self, future: asyncio.Future[None]) -> None:
        """Complete one of the proxy's pings. The first one confirms the login."""
        if not future.done():
            future.set_result(None)
        if not self.logged_in:
            self.logged_in = True
            self.endpoint.status.tls_error = ""
            self.endpoint.status.connected = self.endpoint.status.connected or time.time()
            self.endpoint.report_status()
        if not self._announced:
            self._announce()
            self.release()

    def _rewrite_info(self, frame: Frame) -> Frame:
        """Return an INFO without TLS, and with the proxy's addresses, so that clients cannot bypass it."""
        info: dict[str, Any] = load_object(frame.line[len(b"INFO") :])
        if not self._info:
            self._info = info
            self.observer.server, self.observer.cid = info.get("server_name", ""), info.get("client_id", 0)
        for field in ("tls_required", "tls_available", "tls_verify"):
            info.pop(field, None)
        if "connect_urls" in info:
            listed = {url.rpartition(":")[2] for url in info["connect_urls"]}
            info["connect_urls"] = [
                f"127.0.0.1:{port}"
                for server, port in self.endpoint.ports.items()
                if str(self.shared.ports.get(server)) in listed
            ]
        if "port" in info:
            info["port"] = self.program.get_extra_info("sockname")[1]
        return Frame(b"INFO %b\r\n" % json.dumps(info, separators=(",", ":")).encode())

    # exploring

    def _step(self, frame: Frame, meaning: Meaning) -> tuple[Fault, Step] | None:
        """While exploring, report a message to the kernel, and return the fault that is due at it."""
        if not self.endpoint.is_explored or meaning.kind in ("api", "status", "ignored"):
            return None
        label, number = self.endpoint.label, self.observer.number
        step = Step(time.time(), label, number, meaning.kind, meaning.subject, reference=meaning.reference)
        if meaning.awaited and frame.op == b"MSG":
            step.digest = meaning.awaited.digest
        else:
            step.digest = zlib.crc32(frame.payload, zlib.crc32(frame.subject) if meaning.reference else 0)
            if meaning.awaited:
                meaning.awaited.digest = step.digest
        if meaning.kind == "pull":
            step.batch, step.expires = parse_pull(frame.payload)
        fault = self.shared.injector.count(step)
        self.shared.send(step)
        return (fault, step) if fault else None
