"""A lab's WebSocket and MQTT listeners, and how to connect to them."""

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
    """One kind of listener, on the first running server that has it. Raises LabError if none has."""

    _block: str
    _scheme: str

    def __init__(self, fleet: Fleet) -> None:
        self._fleet = fleet
        self._find_server()

    def __repr__(self) -> str:
        return f"{self._block} listener on {self._find_server().name}"

    @property
    def port(self) -> int:
        """The listener's port on 127.0.0.1; unchanged by restarts."""
        return self._port_of(self._find_server())

    @property
    def tls(self) -> ssl.SSLContext | None:
        """An SSL context that trusts the listener's certificate; None if it does not use TLS."""
        return self._tls_for(self._fleet.login())

    @property
    def url(self) -> str:
        """The listener's URL, without credentials. Those of `lab.login` are valid here too."""
        return f"{self._scheme}{'s' if self.tls else ''}://127.0.0.1:{self.port}"

    def _tls_for(self, login: dict[str, Any]) -> ssl.SSLContext | None:
        """Return the SSL context of the user in `login`; None if this listener does not use TLS."""
        certificates = self._fleet.certificates
        if certificates is None or "tls" not in self._find_server().settings[self._block]:
            return None
        # The client port, which `login` is for, need not use TLS in an imported lab.
        context: ssl.SSLContext = login.get("tls") or certificates.login(login["user"])["tls"]
        return context

    def _port_of(self, server: Server) -> int:
        """Return the port of this listener in a server's settings; 0 if it has none."""
        return int(str(server.settings.get(self._block, {}).get("listen", 0)).rpartition(":")[2])

    def _find_server(self) -> Server:
        """Return the first server with this listener, preferring one that is up. Raises LabError."""
        servers = [server for server in tuple(self._fleet.servers.values()) if self._port_of(server) > 0]
        if not servers:
            raise LabError(
                f"This lab has no {self._block} listener.",
                f"To start a lab that has one, run `%natslab down` and then `%natslab up --{self._block}`.",
            )
        return min(servers, key=lambda server: server.state != "up")


class WebSocket(Endpoint):
    """A lab's listener for NATS over WebSocket; get it from `lab.websocket`.

    Examples
    --------
    >>> lab = Lab.up(websocket=True)
    >>> page = await lab.websocket.connect("page")
    >>> await page.send("SUB news 1", "PUB news 2", "hi")
    >>> await page.received()
    ['MSG news 1 2', 'hi']
    """

    _block, _scheme = "websocket", "ws"

    async def connect(
        self, name: str, *, origin: str | None = None, user: str = "app", token: str = ""
    ) -> WebSocketClient:
        """Open a WebSocket as a web page would, log in, and return a client for raw protocol lines.

        Parameters
        ----------
        name: the connection's name.
        origin: the value of the Origin header; by default none is sent.
        user: the lab user to log in as.
        token: log in with this token instead.

        Raises ClientError if the handshake or the login is refused, and LabError for an unknown user.
        """
        from natslab.clients.websocket import WebSocketClient, handshake  # tornado is slow to load

        login = self._fleet.login(user)
        client = WebSocketClient(await handshake(self.url, origin, self._tls_for(login)))
        try:
            await client.log_in(name, {"token": token} if token else login)
        except BaseException:
            await client.close()
            raise
        return client


class Mqtt(Endpoint):
    """A lab's MQTT 3.1.1 listener; get it from `lab.mqtt`.

    Examples
    --------
    >>> lab = Lab.up(mqtt=True)
    >>> sign = await lab.mqtt.connect("sign")
    >>> await sign.subscribe("news/#")
    >>> await sign.publish("news/today", "hi")
    >>> await sign.received(1)
    [MqttMessage(topic='news/today', text='hi', qos=0)]
    """

    _block, _scheme = "mqtt", "mqtt"

    async def connect(
        self, name: str, *, clean: bool = True, user: str = "app", token: str = ""
    ) -> MqttClient:
        """Connect and log in, and return a minimal MQTT client.

        Parameters
        ----------
        name: the MQTT client ID.
        clean: if False, the server keeps the client's subscriptions while it is disconnected.
        user: the lab user to log in as.
        token: log in as `name` instead, with this token as the password.

        Raises ClientError if the connection or the login fails, and LabError for an unknown user.
        """
        login: dict[str, Any] = self._fleet.login(user)
        try:
            streams = await asyncio.open_connection("127.0.0.1", self.port, ssl=self._tls_for(login))
        except OSError:
            raise ClientError(
                "The MQTT listener is not responding.",
                "To check that the server is running, run: %natslab status",
            ) from None
        client = MqttClient(name, *streams)
        try:
            await client.log_in(
                name if token else login.get("user", user), token or login.get("password", ""), clean=clean
            )
        except BaseException as e:
            streams[1].close()
            if token and isinstance(e, ClientError) and (reason := self._find_refusal(name)):
                raise ClientError(
                    f"The server refused the connection from {client}: {reason.why}.", reason.fix
                ) from None
            raise
        return client

    def _find_refusal(self, name: str) -> Reason | None:
        """Return why the auth callout refused the last login of client `name`; None if it did not.

        MQTT has no INFO with a connection ID, so a connection can be found only by its name.
        """
        decisions = tuple(self._fleet.callout.decisions) if self._fleet.callout else ()
        return next((d.verdict("").reason for d in reversed(decisions) if d.client == name), None)
