"""SOCKS5 (RFC 1928, 1929): a way to a server through a proxy, such as `ssh -D` makes one."""

from __future__ import annotations

import asyncio
import contextlib
from urllib.parse import unquote, urlsplit

from natslab.clients.address import without_credentials
from natslab.errors import ClientError

_WHY = {
    1: "it failed there", 2: "its rules forbid it", 3: "the network cannot be reached",
    4: "the host cannot be reached", 5: "nothing listens there", 6: "it took too long",
}  # fmt: skip
_PART = 64 * 1024  # bytes
_going: set[asyncio.Task[None]] = set()


async def port_to(proxy: str, host: str, port: int, patience: float) -> int:
    """A port on 127.0.0.1 for one connection, which the proxy takes on to that host. Raises ClientError."""
    hint = "Write it as --socks-proxy socks5://HOST:PORT"
    malformed = ClientError(f"{without_credentials(proxy)!r} is not the address of a proxy.", hint)
    try:
        said = urlsplit(proxy if "://" in proxy else f"socks5://{proxy}")
        there = said.hostname, said.port or 1080
    except ValueError:
        raise malformed from None
    # An @ behind the host: the password has a / ? or #, and the "host" is really the user.
    if said.scheme not in ("socks5", "socks5h") or not there[0] or proxy.count("@") > said.netloc.count("@"):
        raise malformed
    try:
        async with asyncio.timeout(patience):
            reader, writer = await asyncio.open_connection(*there)
    except (OSError, TimeoutError) as e:
        raise ClientError(
            f"The proxy {there[0]}:{there[1]} does not answer: {e or 'it took too long'}.", hint
        ) from None
    try:
        async with asyncio.timeout(patience):
            login = unquote(said.username or ""), unquote(said.password or "")
            await _ask(reader, writer, login, host, port)
    except (OSError, EOFError, TimeoutError):
        writer.close()
        raise ClientError(f"{there[0]}:{there[1]} is no SOCKS5 proxy.", hint) from None
    except BaseException:  # also a cancellation
        writer.close()
        raise
    return await _listen(reader, writer, patience)


async def _ask(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, login: tuple[str, str], host: str, port: int
) -> None:
    """Ask the proxy to connect to the host."""
    writer.write(b"\5\2\0\2" if login[0] else b"\5\1\0")
    version, method = await reader.readexactly(2)
    if version != 5:
        raise EOFError
    if method == 2:
        parts = [text.encode()[:255] for text in login]
        writer.write(b"\1" + b"".join(bytes([len(part)]) + part for part in parts))
        if (await reader.readexactly(2))[1] != 0:
            raise ClientError(
                "The proxy refused the login.", "It stands in the address: socks5://USER:PASSWORD@HOST"
            )
    elif method != 0:
        raise ClientError("The proxy wants a login.", "Put it into the address: socks5://USER:PASSWORD@HOST")
    name = host.encode("idna")
    writer.write(b"\5\1\0\3" + bytes([len(name)]) + name + port.to_bytes(2, "big"))
    _, answer, _, kind = await reader.readexactly(4)
    if answer != 0:
        why = _WHY.get(answer, f"it says {answer}")
        raise ClientError(f"The proxy does not connect to {host}:{port}: {why}.", "Is the address right?")
    size = (await reader.readexactly(1))[0] if kind == 3 else 16 if kind == 4 else 4
    await reader.readexactly(size + 2)


async def _listen(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, patience: float) -> int:
    """The port where one connection is taken on."""

    async def came(mine: asyncio.StreamReader, back: asyncio.StreamWriter) -> None:
        timer.cancel()
        server.close()
        for task in (_pass(mine, writer), _pass(reader, back)):
            going = asyncio.ensure_future(task)
            _going.add(going)
            going.add_done_callback(_going.discard)

    def nobody() -> None:
        server.close()
        writer.close()

    server = await asyncio.start_server(came, "127.0.0.1", 0)
    timer = asyncio.get_running_loop().call_later(patience, nobody)
    return int(server.sockets[0].getsockname()[1])


async def _pass(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Hand on what comes, until one of the two ends."""
    with contextlib.suppress(OSError):
        while part := await reader.read(_PART):
            writer.write(part)
            await writer.drain()
    writer.close()
