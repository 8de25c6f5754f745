"""`--socks-proxy`: commands that connect through a proxy started by the test."""

from __future__ import annotations

import asyncio
import contextlib
import socket
from collections.abc import Iterator
from urllib.parse import urlsplit

import pytest

from natslab.clients.socks import open_tunnel
from natslab.errors import ClientError
from natslab.loop import run
from natslab.runtime.lab import Lab
from tests.kit.ports import closed_port
from tests.kit.refusals import refused
from tests.kit.streams import Bench


class Proxy:
    """A SOCKS5 proxy on 127.0.0.1. With `login`, it requires those credentials."""

    def __init__(self, login: bytes = b"") -> None:
        self.login = login
        self.asked: list[tuple[str, int]] = []

    async def start(self) -> int:
        self.server = await asyncio.start_server(self.serve, "127.0.0.1", 0)
        return int(self.server.sockets[0].getsockname()[1])

    async def stop(self) -> None:
        self.server.close()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError):
            _, methods = await reader.readexactly(2)
            offered = await reader.readexactly(methods)
            method = 2 if self.login else 0
            writer.write(bytes([5, method if method in offered else 255]))
            if self.login:
                _, size = await reader.readexactly(2)
                user = await reader.readexactly(size)
                word = await reader.readexactly((await reader.readexactly(1))[0])
                writer.write(b"\1\0" if user + b":" + word == self.login else b"\1\1")
            if (await reader.readexactly(4))[3] == 1:
                host = ".".join(map(str, await reader.readexactly(4)))
            else:
                host = (await reader.readexactly((await reader.readexactly(1))[0])).decode()
            port = int.from_bytes(await reader.readexactly(2), "big")
            self.asked.append((host, port))
            try:
                there, back = await asyncio.open_connection("127.0.0.1" if host == "inside" else host, port)
            except OSError:
                writer.write(b"\5\5\0\1" + bytes(6))
                return
            writer.write(b"\5\0\0\1" + bytes(6))
            await asyncio.gather(self.copy(reader, back), self.copy(there, writer))

    async def copy(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.suppress(OSError):
            while part := await reader.read(4096):
                writer.write(part)
        writer.close()


@pytest.fixture
def proxy(request: pytest.FixtureRequest) -> Iterator[tuple[Proxy, int]]:
    """A running proxy and its port."""
    made = Proxy(getattr(request, "param", b""))
    port = run(made.start())
    yield made, port
    run(made.stop())


def test_command_connects_through_the_proxy(go: Bench, lab: Lab, proxy: tuple[Proxy, int], snapshot) -> None:
    made, port = proxy
    address = urlsplit(lab.url)
    inside = lab.url.replace("127.0.0.1", "inside")  # a name that only the proxy knows
    assert go(f"account info -s {inside} --socks-proxy socks5://127.0.0.1:{port}").account == "A"
    heard = go(f"sub a -s {inside} --socks-proxy 127.0.0.1:{port} --count 1")
    go("pub a hello")
    assert heard.wait().messages[0].data == b"hello"
    assert made.asked == [("inside", address.port)] * 2
    with closed_port() as closed:
        command = f"rtt -s nats://127.0.0.1:{closed} --socks-proxy 127.0.0.1:{port}"
        assert refused(command, ClientError, f"127.0.0.1:{closed}") == snapshot


@pytest.mark.parametrize("proxy", [b"sue:s3cret"], indirect=True)
def test_proxy_login_is_sent_and_checked(go: Bench, lab: Lab, proxy: tuple[Proxy, int], snapshot) -> None:
    where = f"127.0.0.1:{proxy[1]}"
    assert go(f"rtt 1 -s {lab.url} --socks-proxy socks5://sue:s3cret@{where}")
    assert refused(f"rtt -s {lab.url} --socks-proxy socks5://sue:x@{where}", ClientError, "proxy") == snapshot


def test_closed_proxy_port_is_reported(lab: Lab) -> None:
    with closed_port() as port:
        error = refused(f"rtt -s {lab.url} --socks-proxy 127.0.0.1:{port}", ClientError, f"127.0.0.1:{port}")
    assert "Cannot connect" in error


@pytest.mark.parametrize("password", ["th%C3%A9", "x" * 256], ids=["not ASCII", "too long"])
def test_login_that_cannot_be_sent_is_reported(lab: Lab, password: str) -> None:
    with closed_port() as port:
        command = f"rtt -s {lab.url} --socks-proxy socks5://sue:{password}@127.0.0.1:{port}"
        assert password not in refused(command, ClientError, "ASCII", 255)


@pytest.mark.slow
def test_proxy_that_never_replies_times_out() -> None:
    with socket.create_server(("127.0.0.1", 0)) as listener, closed_port() as port:
        address = f"127.0.0.1:{listener.getsockname()[1]}"
        with pytest.raises(ClientError, match=f"{address} timed out"):
            run(open_tunnel(address, "127.0.0.1", port, timeout=0.1))


def test_non_socks_server_is_reported(lab: Lab) -> None:
    server = urlsplit(lab.url)
    refused(f"rtt --socks-proxy 127.0.0.1:{server.port}", ClientError, "SOCKS5")
