"""Asks the fence wherever the kernel opens or uses a connection."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import importlib
import socket
import ssl
import threading
from collections.abc import Callable
from typing import Any
from urllib.parse import ParseResult

import nats.aio.client

from natslab.clients import nats_py
from natslab.course.fence.fence import Fence
from natslab.course.fence.hooks import Hooks

_DEFAULT_PORTS = {"ws": 80, "wss": 443}


def guard_connections(fence: Fence, hooks: Hooks) -> None:
    """Add the hooks. A client is checked before it buffers a message, so it stays usable after a refusal."""

    def guard(owner: type, names: tuple[str, ...], check: Callable[[Fence, Any], None]) -> None:
        def around(original: Any, subject: Any, /, *args: Any, **options: Any) -> Any:
            __tracebackhide__ = True
            if fence.applies():
                check(fence, subject)
            return original(subject, *args, **options)

        for name in names:
            hooks.wrap(owner, name, around)

    guard(nats.aio.client.Client, (nats_py.SEND_MESSAGE, nats_py.LOG_IN, "request"), check_client)
    guard(socket.socket, ("send", "sendall"), _check_blocking_socket)
    guard(ssl.SSLSocket, ("send",), _check_blocking_socket)
    guard(asyncio.StreamWriter, ("write", "writelines"), _check_writer)
    with contextlib.suppress(ImportError, AttributeError):  # nats-core is optional
        guard(importlib.import_module("nats.client").Client, ("publish", "subscribe", "request"), _check_core)

    def subscribe(
        original: Any, client: nats.aio.client.Client, /, subject: str, *args: Any, **options: Any
    ) -> Any:
        __tracebackhide__ = True
        # nats-py subscribes to its replies only once, so a refusal would break all later requests.
        if fence.applies() and not str(subject).startswith(nats_py.inbox_prefix(client)):
            check_client(fence, client)
        return original(client, subject, *args, **options)

    def set_servers(original: Any, client: nats.aio.client.Client, /, *args: Any, **options: Any) -> None:
        __tracebackhide__ = True
        original(client, *args, **options)
        if fence.applies():  # nats-py would retry a refused socket for minutes
            for server in nats_py.list_servers(client):
                fence.check_address(*_split(server.uri))

    def start_thread(original: Any, thread: threading.Thread) -> None:
        fence.add_thread(thread)
        original(thread)

    def on_connect(sock: socket.socket, address: Any) -> None:
        if _is_tcp(sock) and fence.applies():
            fence.check_address(*address[:2])
        elif _is_tcp(sock) and fence.origin == "learner":
            fence.servers.add_dialed(address[1])

    def on_bind(sock: socket.socket, _: object) -> None:
        if _is_tcp(sock):
            fence.servers.add_socket(sock)

    hooks.wrap(nats.aio.client.Client, "subscribe", subscribe)
    hooks.wrap(nats.aio.client.Client, nats_py.SET_SERVERS, set_servers)
    hooks.wrap(threading.Thread, "start", start_thread)
    hooks.listeners |= {"socket.connect": on_connect, "socket.bind": on_bind}


def _is_tcp(sock: socket.socket) -> bool:
    return sock.family in (socket.AF_INET, socket.AF_INET6) and sock.type == socket.SOCK_STREAM


@functools.lru_cache  # for each message
def _split(url: ParseResult) -> tuple[str, int]:
    return url.hostname or "", url.port or _DEFAULT_PORTS.get(url.scheme, 4222)


def check_client(fence: Fence, client: nats.aio.client.Client) -> None:
    """Raise OutsideLesson unless a nats-py client can reach only the lesson's servers."""
    current = nats_py.current_server(client)
    for server in [current] if current else nats_py.list_servers(client):
        fence.check_address(*_split(server.uri))


def _check_core(fence: Fence, client: Any) -> None:
    if (sock := nats_py.find_core_socket(client)) is not None:
        _check_socket(fence, sock)


def _check_blocking_socket(fence: Fence, sock: socket.socket) -> None:
    if sock.gettimeout() != 0:  # asyncio would close the connection
        _check_socket(fence, sock)


def _check_writer(fence: Fence, writer: asyncio.StreamWriter) -> None:
    # The task that flushes an earlier client's buffer also sends its pings, and must go on.
    if fence.origin == "natslab" and (sock := writer.get_extra_info("socket")) is not None:
        _check_socket(fence, sock)


def _check_socket(fence: Fence, sock: socket.socket) -> None:
    try:
        own, peer = sock.getsockname(), sock.getpeername()
    except OSError:  # it is closed
        return
    is_accepted = _is_tcp(sock) and own[1] in fence.servers.list_kernel_ports()  # by a listener of the lesson
    if _is_tcp(sock) and not is_accepted:
        fence.check_address(*peer[:2])
