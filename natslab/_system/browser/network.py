"""A loopback network in memory: stream sockets within the Python worker, and to the servers' workers.

It has no other host, so nothing that natslab or a library connects to can be outside the page.
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import os
import selectors
import socket
import time
from collections import deque
from collections.abc import Iterable, Mapping
from typing import Any, Protocol

from natslab._system.browser import threads

WINDOW = 256 * 1024  # bytes that a sender may be ahead of its reader; website/live/server has the same
LOOPBACK = "127.0.0.1"
_HOSTS = (LOOPBACK, "localhost", "0.0.0.0", "")
_MAX_TURNS = 8  # of a busy loop, before it lets the other threads run

Address = tuple[str, int] | str  # a Unix socket's is a path

_descriptors = itertools.count(1 << 20)  # above those of files
_ephemeral_ports = itertools.cycle(range(49_152, 65_536))
_sockets: dict[int, Socket] = {}


class Peer(Protocol):
    """The other end of a connection."""

    def feed(self, data: bytes) -> None:
        """Take data, for which there is room in the window."""

    def credit(self, size: int) -> None:
        """Note that this end has read `size` more bytes."""

    def hang_up(self) -> None:
        """Note that this end is closed."""


class Acceptor(Protocol):
    """The owner of a port."""

    def admit(self, caller: Peer, address: Address, source: Address) -> Peer:
        """Accept a connection to `address`, and return this end of it. Raises ConnectionRefusedError."""


class Neighbour(Protocol):
    """A server, which has to know the ports that it can connect to."""

    def announce(self, port: int, *, is_listening: bool) -> None: ...


#: By port or path.
OWNERS: dict[int | str, Acceptor] = {}
NEIGHBOURS: set[Neighbour] = set()


def _make_error(number: int) -> OSError:
    return OSError(number, os.strerror(number))


def _find_key(address: Address) -> int | str:
    if isinstance(address, str):
        return address
    if address[0] not in _HOSTS:
        raise _make_error(errno.ENETUNREACH)
    return address[1]


def pick_source() -> Address:
    """Return the address of a new connection's calling end."""
    return LOOPBACK, next(_ephemeral_ports)


def list_listening_ports() -> list[int]:
    """Return the ports on which the Python worker listens."""
    ports = ((key, owner) for key, owner in OWNERS.items() if isinstance(key, int))
    return [port for port, owner in ports if isinstance(owner, Socket) and owner._callers is not None]


class Socket:
    """As much of `socket.socket` as asyncio and natslab use. Its methods have the same contracts."""

    def __init__(self, family: int = socket.AF_INET, type: int = socket.SOCK_STREAM, proto: int = 0) -> None:
        self.family, self.type, self.proto = family, type, proto
        self.selector: Selector | None = None
        self._descriptor = next(_descriptors)
        self._address: Address = (LOOPBACK, 0)
        self._remote: Address | None = None
        self._peer: Peer | None = None  # None again when either end has closed
        self._received = bytearray()
        self._room = WINDOW
        self._callers: deque[Socket] | None = None  # of a listener
        self._timeout: float | None = None
        self._waiter: threads.Thread | None = None
        self._references = 1
        self._owner = threads.current_thread().resources
        if self._owner is not None:
            self._owner[self] = self._destroy
        _sockets[self._descriptor] = self

    def __enter__(self) -> Socket:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def fileno(self) -> int:
        return self._descriptor if self._references else -1

    def getsockname(self) -> Address:
        return self._address

    def getpeername(self) -> Address:
        if self._remote is None:
            raise _make_error(errno.ENOTCONN)
        return self._remote

    def settimeout(self, seconds: float | None) -> None:
        self._timeout = seconds

    def gettimeout(self) -> float | None:
        return self._timeout

    def setblocking(self, is_blocking: bool) -> None:
        self._timeout = None if is_blocking else 0

    def setsockopt(self, *_: object) -> None:
        """Do nothing: no option matters here."""

    def dup(self) -> Socket:
        self._references += 1
        return self

    # connecting

    def bind(self, address: Address) -> None:
        address = address if _find_key(address) else pick_source()
        if (key := _find_key(address)) in OWNERS:
            raise _make_error(errno.EADDRINUSE)
        self._address, OWNERS[key] = address, self

    def listen(self, backlog: int = 0) -> None:
        if self._callers is None:
            self._callers = deque()
            self._announce(is_listening=True)

    def _announce(self, *, is_listening: bool) -> None:
        if not isinstance(self._address, str):
            for neighbour in NEIGHBOURS:
                neighbour.announce(self._address[1], is_listening=is_listening)

    def connect(self, address: Address) -> None:
        if (owner := OWNERS.get(_find_key(address))) is None:
            raise _make_error(errno.ECONNREFUSED)
        self._address = pick_source()
        self._peer, self._remote = owner.admit(self, address, self._address), address

    def admit(self, caller: Peer, address: Address, source: Address) -> Peer:
        """Queue a connection for `accept`."""
        if self._callers is None:
            raise _make_error(errno.ECONNREFUSED)
        end = Socket(self.family, self.type, self.proto)
        end._address, end._remote, end._peer = address, source, caller
        end._move_to(self._owner)
        self._callers.append(end)
        self._notify()
        return end

    def _move_to(self, owner: dict[object, Any] | None) -> None:
        if self._owner is not None:
            self._owner.pop(self, None)
        self._owner = owner
        if owner is not None:
            owner[self] = self._destroy

    def accept(self) -> tuple[Socket, Address]:
        self._wait_for(selectors.EVENT_READ)
        assert self._callers
        end = self._callers.popleft()
        return end, end.getpeername()

    # data

    def recv(self, size: int) -> bytes:
        if not self._received:
            self._wait_for(selectors.EVENT_READ)
        data = bytes(self._received[:size])
        del self._received[:size]
        if self._peer is not None:
            self._peer.credit(len(data))
        return data

    def recv_into(self, buffer: memoryview) -> int:
        data = self.recv(len(buffer))
        buffer[: len(data)] = data
        return len(data)

    def send(self, data: bytes | bytearray | memoryview) -> int:
        if not self._room:
            self._wait_for(selectors.EVENT_WRITE)
        if self._peer is None:
            raise _make_error(errno.EPIPE)
        piece = bytes(data[: self._room])
        self._room -= len(piece)
        self._peer.feed(piece)
        return len(piece)

    def sendmsg(self, buffers: Iterable[bytes]) -> int:
        return self.send(b"".join(buffers))

    def sendall(self, data: bytes) -> None:
        while data:
            data = data[self.send(data) :]

    # as a Peer

    def feed(self, data: bytes) -> None:
        self._received += data
        self._notify()

    def credit(self, size: int) -> None:
        was_full, self._room = not self._room, self._room + size
        if was_full:
            self._notify()

    def hang_up(self) -> None:
        self._peer = None
        self._notify()

    # waiting

    @property
    def events(self) -> int:
        """The selector events for which it is ready."""
        if self._peer is None and self._remote is not None:
            return selectors.EVENT_READ | selectors.EVENT_WRITE
        is_readable = self._received or self._callers
        return (selectors.EVENT_READ if is_readable else 0) | (selectors.EVENT_WRITE if self._room else 0)

    def _notify(self) -> None:
        if self.selector is not None:
            self.selector.notify(self)
        if self._waiter is not None:
            self._waiter.wake()

    def _wait_for(self, event: int) -> None:
        deadline = None if self._timeout is None else time.monotonic() + self._timeout
        while not self.events & event:
            if self._timeout == 0:
                raise _make_error(errno.EAGAIN)
            self._waiter = threads.current_thread()
            try:
                if not threads.wait(deadline):
                    raise TimeoutError("timed out")
            finally:
                self._waiter = None

    # closing

    def shutdown(self, how: int) -> None:
        """End the connection in both directions. No client of NATS closes only one."""
        if (peer := self._peer) is not None:
            self.hang_up()
            peer.hang_up()

    def close(self) -> None:
        if self._references > 1:
            self._references -= 1
        else:
            self._destroy()

    def _destroy(self) -> None:
        self._references = 0
        _sockets.pop(self._descriptor, None)
        self._move_to(None)
        self.shutdown(socket.SHUT_RDWR)
        if OWNERS.get(key := _find_key(self._address)) is self:
            del OWNERS[key]
        if (callers := self._callers) is not None:
            self._callers = None
            self._announce(is_listening=False)
            for caller in callers:
                caller.close()


def make_pair() -> tuple[Socket, Socket]:
    """Return two connected sockets, like `socket.socketpair`."""
    a, b = Socket(), Socket()
    a._peer, a._remote, b._peer, b._remote = b, "", a, ""
    return a, b


def find_socket(descriptor: int) -> Socket:
    """Return an open socket. Raises KeyError."""
    return _sockets[descriptor]


def resolve(host: str | None, port: int | str | None, *_: object, **__: object) -> list[tuple[Any, ...]]:
    """Look up a name like `socket.getaddrinfo`. Only this machine has one."""
    if (host or "") not in _HOSTS:
        raise socket.gaierror(socket.EAI_NONAME, "A web page has no other hosts")
    return [(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP, "", (LOOPBACK, int(port or 0)))]


class Selector(selectors.BaseSelector):
    """Waits for these sockets. asyncio passes their descriptors."""

    def __init__(self) -> None:
        self._keys: dict[Any, selectors.SelectorKey] = {}
        self._changed: dict[int, Socket] = {}  # those that may be ready
        self._waiter: threads.Thread | None = None
        self._turns = 0  # since it last let the others run

    def register(self, fileobj: Any, events: int, data: Any = None) -> selectors.SelectorKey:
        key = self._keys[fileobj] = selectors.SelectorKey(fileobj, fileobj, events, data)
        if watched := _sockets.get(fileobj):
            watched.selector, self._changed[fileobj] = self, watched
        return key

    def unregister(self, fileobj: Any) -> selectors.SelectorKey:
        self._changed.pop(fileobj, None)
        with contextlib.suppress(KeyError):
            _sockets[fileobj].selector = None
        return self._keys.pop(fileobj)

    def get_map(self) -> Mapping[Any, selectors.SelectorKey]:
        return self._keys

    def notify(self, changed: Socket) -> None:
        """Note that a socket may have become ready."""
        if changed._descriptor in self._keys:
            self._changed[changed._descriptor] = changed
            if (waiter := self._waiter) is not None:
                self._waiter = None
                waiter.wake()

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        ready = self._poll()
        if not ready and timeout != 0:
            self._waiter = threads.current_thread()
            threads.switch(-1 if timeout is None else timeout)
            self._waiter = None
        elif self._turns < _MAX_TURNS:
            self._turns += 1
            return ready
        else:
            threads.switch(0)
        self._turns = 0
        return self._poll()

    def _poll(self) -> list[tuple[selectors.SelectorKey, int]]:
        ready = []
        for descriptor, changed in tuple(self._changed.items()):
            key = self._keys[descriptor]
            if events := changed.events & key.events:
                ready.append((key, events))
            else:
                del self._changed[descriptor]
        return ready
