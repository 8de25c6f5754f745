"""Reach a server through a SOCKS5 proxy (RFC 1928, 1929), such as that of `ssh -D`."""

from __future__ import annotations

import asyncio
import contextlib
import re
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

    `timeout` is in seconds. Raises ClientError.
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
    user, password = unquote(url.username or ""), unquote(url.password or "")
    if not (user + password).isascii() or max(len(user), len(password)) > 255:
        raise ClientError(
            "The user name or password of the proxy cannot be sent.",
            "Use credentials of at most 255 ASCII characters each.",
        )

    from python_socks import ProxyConnectionError, ProxyError, ProxyTimeoutError, ProxyType
    from python_socks.async_.asyncio.v2 import Proxy

    name = f"{address[0]}:{address[1]}"
    client = Proxy(ProxyType.SOCKS5, address[0], address[1], user, password, rdns=True)
    try:
        stream = await client.connect(host, port, timeout=timeout)
    except ProxyTimeoutError:
        raise ClientError(
            f"The connection through the proxy at {name} timed out.",
            f"Check that a SOCKS5 proxy listens there, and that it can reach {host}:{port}.",
        ) from None
    except ProxyConnectionError as e:
        raise ClientError(f"Cannot connect to the proxy at {name}: {e.__cause__ or e}.", hint) from None
    except (ProxyError, OSError, EOFError) as e:
        raise _explain(e, f"{host}:{port}") or ClientError(f"{name} is not a SOCKS5 proxy.", hint) from None
    return await _listen(stream.reader, stream.writer, timeout)


def _explain(error: Exception, server: str) -> ClientError | None:
    """Return the ClientError for a proxy's refusal to connect to `server`; None for any other error."""
    if status := getattr(error, "error_code", None):
        reason = _REPLY_ERRORS.get(status, f"status {status:d}")
        return ClientError(f"The proxy could not connect to {server}: {reason}.", "Check the server address.")
    # python-socks has no codes for these two.
    if "authentication failure" in str(error):
        return ClientError(
            "The proxy rejected the credentials.",
            "Check the user name and password in the address: socks5://USER:PASSWORD@HOST",
        )
    if re.search("(acceptable|SOCKS) authentication method", str(error)):
        return ClientError(
            "The proxy requires authentication.",
            "Add the credentials to the address: socks5://USER:PASSWORD@HOST",
        )
    return None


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
