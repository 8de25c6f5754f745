"""Where the servers of a lab listen for WebSocket and MQTT, and clients for both."""

from __future__ import annotations

import asyncio
import ssl
from typing import TYPE_CHECKING, Any

from natslab.auth.logins.attempt import Reason
from natslab.clients.mqtt import MqttClient
from natslab.errors import ClientError, LabError
from natslab.servers.process.server import Server

if TYPE_CHECKING:
    from natslab.clients.websocket import WebSocketClient
    from natslab.servers.cluster.fleet import Fleet


class Endpoint:
    """One kind of listener, at the first server that is up. Raises LabError when no server has it."""

    _block: str
    _scheme: str

    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self._server()

    def __repr__(self) -> str:
        return f"{self._block} of {self._server().name}"

    @property
    def port(self) -> int:
        """Its port on 127.0.0.1; kept over restarts."""
        return self._port(self._server())

    @property
    def tls(self) -> ssl.SSLContext | None:
        """What trusts its certificate; None without TLS."""
        return self._fleet.login().get("tls") if "tls" in self._server().settings[self._block] else None

    @property
    def url(self) -> str:
        """Its address, without credentials: those of `lab.login` hold here too."""
        return f"{self._scheme}{'s' if self.tls else ''}://127.0.0.1:{self.port}"

    def _port(self, server: Server) -> int:
        return int(str(server.settings.get(self._block, {}).get("listen", 0)).rpartition(":")[2])

    def _server(self) -> Server:
        servers = [one for one in tuple(self._fleet.servers.values()) if self._port(one) > 0]
        if not servers:
            raise LabError(
                f"This lab has no {self._block} listener.",
                f"%natslab down, then: %natslab up --{self._block}",
            )
        return min(servers, key=lambda server: server.state != "up")


class WebSocket(Endpoint):
    """NATS over WebSocket."""

    _block, _scheme = "websocket", "ws"

    async def connect(
        self, name: str, *, origin: str | None = None, user: str = "app", token: str = ""
    ) -> WebSocketClient:
        """Connect as a page of `origin` would: as a `user` of the lab, or by `token`. Raises ClientError."""
        from natslab.clients.websocket import WebSocketClient, handshake  # tornado is slow to load

        login = self._fleet.login(user)
        client = WebSocketClient(await handshake(self.url, origin, self.tls and login["tls"]))
        try:
            await client.log_in(name, {"token": token} if token else login)
        except BaseException:
            await client.close()
            raise
        return client


class Mqtt(Endpoint):
    """MQTT 3.1.1."""

    _block, _scheme = "mqtt", "mqtt"

    async def connect(
        self, name: str, *, clean: bool = True, user: str = "app", token: str = ""
    ) -> MqttClient:
        """Connect with the client id `name`: as a `user` of the lab, or with a `token` for a password.

        Unless `clean`, the server keeps its subscriptions while it is away. Raises ClientError.
        """
        login: dict[str, Any] = self._fleet.login(user)
        try:
            streams = await asyncio.open_connection("127.0.0.1", self.port, ssl=self.tls and login["tls"])
        except OSError:
            raise ClientError("The MQTT listener does not answer.", "Is it up? %natslab status") from None
        client = MqttClient(name, *streams)
        try:
            await client.log_in(name if token else user, token or login.get("password", ""), clean=clean)
        except BaseException as e:
            streams[1].close()
            if token and isinstance(e, ClientError) and (reason := self._refused(name)):
                raise ClientError(f"The server refused {client}: {reason.why}.", reason.fix) from None
            raise
        return client

    def _refused(self, name: str) -> Reason | None:
        """By the auth callout. MQTT has no INFO, so a connection is known only by its name."""
        decisions = tuple(self._fleet.callout.decisions) if self._fleet.callout else ()
        return next((one.verdict("").reason for one in reversed(decisions) if one.client == name), None)
