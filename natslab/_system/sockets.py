"""Socket options, and what a socket holds."""

from __future__ import annotations

import errno
import os
import select
import selectors
import signal
import socket
import struct
import sys
from typing import Protocol

CAN_STOP_WRITERS = sys.platform == "linux"  # see `stop_writer`
#: Whether a connection's reset destroys what had arrived before it, such as a server's last error.
RESET_DISCARDS_DATA = sys.platform == "win32"


class Socket(Protocol):
    """A socket, or asyncio's wrapper of one."""

    def fileno(self) -> int: ...
    def setsockopt(self, level: int, option: int, value: bytes, /) -> None: ...


def bind_exclusively(listener: socket.socket, address: tuple[str, int]) -> None:
    """Bind a socket so that no other can take its connections. Raises OSError."""
    if sys.platform == "win32":
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_EXCLUSIVEADDRUSE, 1)
    listener.bind(address)


def is_port_in_use(host: str, port: int) -> bool:
    """Return whether something listens at a local address. It binds, and so contacts nobody."""
    return _refuses_bind(host, port) or would_shadow(port, "::" if ":" in host else "0.0.0.0")


def would_shadow(port: int, wildcard: str = "0.0.0.0") -> bool:
    """Return whether a listener on loopback would take connections from one that has all addresses.

    Linux refuses such a listener, but macOS and Windows allow it.
    """
    return sys.platform != "linux" and 0 < port < 65536 and _refuses_bind(wildcard, port)


def _refuses_bind(host: str, port: int) -> bool:
    try:
        with socket.socket(socket.AF_INET6 if ":" in host else socket.AF_INET) as probe:
            if sys.platform != "win32":  # there, the option would let it bind a port that is in use
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            probe.bind((host, port))
    except OSError as error:  # also if the machine has no IPv6
        is_exclusive = sys.platform == "win32" and isinstance(error, PermissionError)
        return error.errno == errno.EADDRINUSE or is_exclusive
    return False


def bind_reserved_port(address: tuple[str, int], *, listens: bool) -> socket.socket:
    """Return a socket that either holds a port in reserve, or that `listens` on a reserved port.

    Only Linux reserves it. On Windows, sharing a port would let any process take its connections. macOS
    ignores a connection to a socket that is bound but does not listen (TCPS_CLOSED in XNU's tcp_input.c),
    whereas a cut link must refuse it.
    """
    # Name the protocol, or asyncio does not set TCP_NODELAY and each reply is 40 ms late (measured).
    sock = socket.socket(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    if sys.platform != "win32":
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    if sys.platform == "linux":
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
    if listens or sys.platform == "linux":
        sock.bind(address)
    return sock


def hold_port(address: tuple[str, int]) -> socket.socket | None:
    """Return a socket that keeps any program from listening at an address, which refuses connections.

    Returns None where the system cannot do both; see `bind_reserved_port`. Raises OSError.
    """
    if sys.platform not in ("linux", "win32"):
        return None
    sock = socket.socket()
    try:
        if sys.platform == "linux":
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)  # closed connections linger on it
        bind_exclusively(sock, address)
        if sys.platform == "linux":
            sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 0)
    except OSError:
        sock.close()
        raise
    return sock


def release_port(sock: socket.socket) -> None:
    """Close a socket of `hold_port`. A server can then listen there, even if a forked child has a copy."""
    if sys.platform == "linux":
        sock.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    sock.close()


def reset_on_close(sock: Socket) -> None:
    """Make closing a socket send a TCP reset. Raises OSError."""
    linger = struct.pack("HH" if sys.platform == "win32" else "ii", 1, 0)
    sock.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, linger)


def set_system_timeout(sock: socket.socket, seconds: float) -> None:
    """Limit each read and write of a blocking socket. Python's own timeout costs a system call per read."""
    if sys.platform == "win32":  # there, the system's timeout leaves the socket unusable
        sock.settimeout(seconds)
    else:
        limit = struct.pack("@ll", int(seconds), int(seconds % 1 * 1e6))
        for option in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO):
            sock.setsockopt(socket.SOL_SOCKET, option, limit)


def has_data(sock: Socket) -> bool:
    """Return whether a read of a socket would not block."""
    if sys.platform == "win32":
        return bool(select.select([sock], [], [], 0)[0])
    if sys.platform == "emscripten":
        from natslab._system.browser.network import find_socket

        return bool(find_socket(sock.fileno()).events & selectors.EVENT_READ)
    poller = select.poll()  # select() takes no descriptor above 1023
    poller.register(sock, select.POLLIN)
    return bool(poller.poll(0))


def stop_writer(sock: Socket, group: int) -> None:
    """Have Linux stop a process group whenever data arrives on a socket; with the group 0, no longer."""
    if sys.platform == "linux":
        import fcntl

        flags = fcntl.fcntl(sock, fcntl.F_GETFL)
        if group:
            fcntl.fcntl(sock, fcntl.F_SETOWN, -group)
            fcntl.fcntl(sock, fcntl.F_SETSIG, signal.SIGSTOP)
        fcntl.fcntl(sock, fcntl.F_SETFL, flags | os.O_ASYNC if group else flags & ~os.O_ASYNC)
