"""The base class of all of natslab's own nats-py clients."""

from __future__ import annotations

import asyncio
from typing import Any

import nats.errors
from nats.aio.client import Client

from natslab.clients import nats_py
from natslab.clients.tls import limit_shutdown
from natslab.clients.vacant_ports import refuse_if_vacant


class GuardedClient(Client):
    """A nats-py client that never logs in without the TLS that it was asked for, on any version of nats-py.

    Its `flush` can be cancelled safely. Creating one raises ClientError if nats-py is not supported.
    """

    is_pinned = False  # whether it connects only to the servers it was given, and ignores advertised ones
    _wants_tls = False

    def __init__(self) -> None:
        nats_py.CONNECTIONS.require()
        super().__init__()

    def _connect_command(self) -> bytes:
        """Return CONNECT; raise SecureConnWantedError if TLS was asked for but is not in use."""
        # Before 2.17, nats-py ignores tls:// and its TLS options unless the server demands TLS.
        self._wants_tls = (  # nats-py drops a server from its pool after too many attempts
            self._wants_tls
            or bool(self.options.get("tls"))
            or any(server.uri.scheme in ("tls", "wss") for server in self._server_pool)
        )
        scheme = self._current_server.uri.scheme if self._current_server else ""
        is_upgraded = scheme == "ws" and getattr(self, "_transport_encrypted", False)  # by 2.17 or newer
        if self._wants_tls and not (scheme == "wss" or is_upgraded or nats_py.tls_connection(self)):
            raise nats.errors.SecureConnWantedError
        return super()._connect_command()

    async def _process_connect_init(self) -> None:
        """Do the connect handshake, then shorten the transport's TLS shutdown timeout.

        Raises ConnectionRefusedError, before sending anything, if another program has a lab server's port.
        """
        if self._current_server:
            refuse_if_vacant(self._current_server.uri.hostname, self._current_server.uri.port)
        await super()._process_connect_init()
        limit_shutdown(self._transport)

    # Not a coroutine, because older versions of nats-py do not await it.
    def _process_info(self, info: dict[str, Any], initial_connection: bool = False) -> Any:
        """Handle an INFO, without its `connect_urls` if the client is pinned."""
        if self.is_pinned:
            info.pop("connect_urls", None)
        return super()._process_info(info, initial_connection)

    async def _process_pong(self) -> None:
        """Handle a PONG, first replacing the oldest waiting future if it was cancelled."""
        # Before 2.17, nats-py sets the result of a cancelled flush (timeout, interrupt), and the exception
        # ends its read loop permanently (measured). So give it a fresh future.
        if self._pongs and self._pongs[0].done():
            self._pongs[0] = asyncio.get_running_loop().create_future()
        await super()._process_pong()
