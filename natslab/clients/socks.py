"""Reach a server through a SOCKS5 proxy (RFC 1928, 1929), such as that of `ssh -D`."""

from __future__ import annotations

import asyncio
import contextlib
from urllib.parse import unquote, urlsplit

from natslab.clients.address import without_credentials
from natslab.clients.file_arguments import reject_file
from natslab.errors import ClientError

_REPLY_ERRORS = {
    1: "general proxy failure", 2: "the proxy's rules forbid it", 3: "the network is unreachable",
    4: "the host is unreachable", 5: "the connection was refused", 6: "the connection timed out",
}  # fmt: skip
_READ_SIZE = 64 * 1024  # bytes
_tasks: set[asyncio.Task[None]] = set()


async def open_tunnel(proxy: str, host: str, port: int, timeout: float) -> int:
    """Connect to `host:port` through the proxy; return a port on 127.0.0.1 for one connection to it.

    `timeout` is in seconds, for each step. Raises ClientError.
    """
    reject_file(proxy)
    hint = "Use the form --socks-proxy socks5://HOST:PORT"
    malformed = ClientError(f"{without_credentials(proxy)!r} is not a valid proxy address.", hint)
    try:
        url = urlsplit(proxy if "://" in proxy else f"socks5://{proxy}")
        address = url.hostname, url.port or 1080
    except ValueError:
        raise malformed from None
    # An @ behind the host: the password has a / ? or #, and the "host" is really the user.
    if url.scheme not in ("socks5", "socks5h") or not address[0] or proxy.count("@") > url.netloc.count("@"):
        raise malformed
    try:
        async with asyncio.timeout(timeout):
            reader, writer = await asyncio.open_connection(*address)
    except (OSError, TimeoutError) as e:
        raise ClientError(
            f"Cannot connect to the proxy at {address[0]}:{address[1]}: "
            f"{str(e) or 'the connection timed out'}.",
            hint,
        ) from None
    try:
        async with asyncio.timeout(timeout):
            login = unquote(url.username or ""), unquote(url.password or "")
            await _negotiate(reader, writer, login, host, port)
    except (OSError, EOFError, TimeoutError):
        writer.close()
        raise ClientError(f"{address[0]}:{address[1]} is not a SOCKS5 proxy.", hint) from None
    except BaseException:  # also a cancellation
        writer.close()
        raise
    return await _listen(reader, writer, timeout)


async def _negotiate(
    reader: asyncio.StreamReader, writer: asyncio.StreamWriter, login: tuple[str, str], host: str, port: int
) -> None:
    """Authenticate to the SOCKS5 proxy and have it connect to `host:port`. Raises ClientError if refused."""
    writer.write(b"\5\2\0\2" if login[0] else b"\5\1\0")
    version, method = await reader.readexactly(2)
    if version != 5:
        raise EOFError
    if method == 2:
        parts = [text.encode()[:255] for text in login]
        writer.write(b"\1" + b"".join(bytes([len(part)]) + part for part in parts))
        if (await reader.readexactly(2))[1] != 0:
            raise ClientError(
                "The proxy rejected the credentials.",
                "Check the user name and password in the address: socks5://USER:PASSWORD@HOST",
            )
    elif method != 0:
        raise ClientError(
            "The proxy requires authentication.",
            "Add the credentials to the address: socks5://USER:PASSWORD@HOST",
        )
    name = host.encode("idna")
    writer.write(b"\5\1\0\3" + bytes([len(name)]) + name + port.to_bytes(2, "big"))
    _, status, _, kind = await reader.readexactly(4)
    if status != 0:
        reason = _REPLY_ERRORS.get(status, f"status {status}")
        raise ClientError(
            f"The proxy could not connect to {host}:{port}: {reason}.", "Check the server address."
        )
    size = (await reader.readexactly(1))[0] if kind == 3 else 16 if kind == 4 else 4
    await reader.readexactly(size + 2)


async def _listen(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, timeout: float) -> int:
    """Listen on 127.0.0.1 for one connection to relay to these streams, and return the port.

    If none arrives within `timeout` seconds, close the listener and the tunnel.
    """

    async def on_connect(client_reader: asyncio.StreamReader, client_writer: asyncio.StreamWriter) -> None:
        """Stop listening, and start copying data between the client and the tunnel."""
        timer.cancel()
        server.close()
        for copy in (_copy(client_reader, writer), _copy(reader, client_writer)):
            task = asyncio.ensure_future(copy)
            _tasks.add(task)
            task.add_done_callback(_tasks.discard)

    def on_timeout() -> None:
        """Close the listener and the tunnel."""
        server.close()
        writer.close()

    server = await asyncio.start_server(on_connect, "127.0.0.1", 0)
    timer = asyncio.get_running_loop().call_later(timeout, on_timeout)
    return int(server.sockets[0].getsockname()[1])


async def _copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    """Copy data from `reader` to `writer` until either ends, then close `writer`."""
    with contextlib.suppress(OSError):
        while data := await reader.read(_READ_SIZE):
            writer.write(data)
            await writer.drain()
    writer.close()
