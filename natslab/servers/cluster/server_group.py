"""The server processes of a lab, the links between them, and natslab's own connections to them."""

from __future__ import annotations

import abc
import asyncio
import contextlib
import functools
import itertools
import json
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

from nats.aio.client import Client

from natslab._util.listeners import Listeners
from natslab._util.secret_detection import find_in_settings
from natslab._util.text import major_minor
from natslab._util.user_secrets import Secrets
from natslab.clients.reports import Connections, Jsz, MetaClusterInfo, StreamInfo, decode
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.names import NameTranslator
from natslab.servers.cluster.system_connections import SystemConnections
from natslab.servers.config.server import Config
from natslab.servers.config.topology import LinkType, Topology
from natslab.servers.process.server import Server, StateChange
from natslab.servers.process.supervisor import Supervisor
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.process import ProxyProcess
from natslab.servers.proxy.wires import LinkEnd, Wiring
from natslab.servers.store import contents


class ServerGroup(abc.ABC):
    """Creates, finds and queries a lab's servers. Use it on natslab's loop.

    This is the part of a `Fleet` that knows nothing of accounts, certificates or the lab's lifetime. The
    modules that `Fleet` itself uses take a ServerGroup, so that they need not import it.
    """

    names: NameTranslator

    def __init__(
        self, topology: Topology, program: Path, supervisor: Supervisor, folder: Path, store: Path | None
    ) -> None:
        self.topology = topology
        self.folder = folder
        self.store = store
        self.secrets = Secrets()  # the user's, from configurations and programs
        self.servers: dict[str, Server] = {}
        self.connections = SystemConnections(self._login)
        self.wiring = Wiring(ProxyProcess(self._find_peer_port, supervisor, folder))
        self._program = program
        self.supervisor = supervisor
        self._listeners: Listeners[[StateChange]] = Listeners()
        self._created: list[Server] = []  # including removed ones, whose addresses clients still have
        self._used_names = set(topology.names)  # every server name ever used

    @abc.abstractmethod
    def configs(self) -> dict[str, Config]:
        """Return the configuration that each server of the topology should have, by name."""

    @abc.abstractmethod
    def save_record(self) -> None:
        """Record the lab's servers, accounts and settings in its store, if it has one. Raises ServerError."""

    @abc.abstractmethod
    def _login(self, role: str, servers: Iterable[Server]) -> dict[str, Any]:
        """Return the `nats.connect` options with which the user `role` connects to these servers."""

    def server(self, name: str) -> Server:
        """Return the server of that name. Raises LabError if there is none."""
        if name not in self.servers:
            raise LabError(
                f"There is no server called {name!r}.", f"The servers are {', '.join(self.servers)}."
            )
        return self.servers[name]

    async def streams(self, server: str, **options: Any) -> list[dict[str, Any]]:
        """Return the streams of `query_streams` as the server's JSON."""
        return [stream.raw for stream in await self.query_streams(server, **options)]

    async def query_streams(self, server: str, **options: Any) -> list[StreamInfo]:
        """Return the streams on a server, of all accounts or of `account=`.

        `options` are further jsz options, such as config=True. Raises ServerError as `query` does.
        """
        jsz = decode(Jsz, await self.query(server, "jsz", accounts=True, streams=True, **options))
        return list(jsz.iter_streams(clustered=bool(self.topology.cluster_of(server))))

    def read_stored_streams(self, server: str) -> set[tuple[str, str]]:
        """Return (account, name) for each file stream in a server's folder. The server need not run."""
        data = contents.read_data(self.server(server).config.store / contents.DATA_FOLDER)
        streams = data.streams if data else ()
        return {(self.names.to_name(contents.owner_of(folder)), folder.name) for folder in streams}

    async def query_meta(self, server: str) -> MetaClusterInfo:
        """Return a server's report of its meta group, which is empty if it has none or does not reply."""
        with contextlib.suppress(ServerError):
            return decode(Jsz, await self.query(server, "jsz")).meta_cluster
        return MetaClusterInfo()

    async def query_connections(self, server: str, endpoint: str = "connz", **options: Any) -> Connections:
        """Return a server's connz, routez, leafz or gatewayz. Raises ServerError as `query` does."""
        return decode(Connections, await self.query(server, endpoint, **options))

    async def query(self, server: str, endpoint: str, **options: Any) -> dict[str, Any]:
        """Return a server's reply from a monitoring `endpoint` (varz, connz, jsz, ...).

        The request goes through the system account. `options` use the server's JSON names (account=,
        subscriptions=True, limit=; booleans must not be given as numbers), and it ignores unknown ones.
        Accounts and users are identified by name, in operator mode too.

        Raises ServerError if the server is down or frozen, does not reply, or refuses. The reply's "data" (or
        "statsz") is returned, without the envelope.
        """
        target = self.server(server)
        if target.state in ("down", "starting"):
            raise ServerError(
                f"Server {server} is {target.state}.", f"Start it with `%natslab restart {server}`."
            )
        if target.state == "frozen":
            raise ServerError(
                f"Server {server} is frozen and cannot respond.", f"Resume it with `%natslab thaw {server}`."
            )
        # The endpoints name this option differently, and the wrong name would silently select all accounts.
        acc_key = "acc" if endpoint.lower() == "connz" else "account"
        options = {acc_key if key in ("acc", "account") else key: value for key, value in options.items()}
        subject = f"$SYS.REQ.SERVER.{target.id}.{endpoint.upper()}"
        reply = await self._request(
            server, subject, json.dumps(self.names.translate_request(options)).encode() if options else b""
        )
        if error := reply.get("error"):
            raise ServerError(
                f"Server {server} rejected the {endpoint} request: {error.get('description', error)}.",
                "Check the option names.",
            )
        data: dict[str, Any] = self.names.translate_reply(reply.get("data") or reply.get("statsz") or reply)
        return data

    async def wait_disconnected(self, server: str, cid: int) -> None:
        """Wait about a second at most until `server` has removed the connection `cid` and its subscriptions.

        Returns at once if the server is down, frozen or unknown. A timeout is not an error.
        """
        with contextlib.suppress(TimeoutError, LabError):
            async with asyncio.timeout(1.0):
                while (await self.query_connections(server, cid=cid)).connections:
                    await asyncio.sleep(0.005)

    async def system_client(self, name: str | None = None) -> Client:
        """Return natslab's cached connection to the system account, connecting on first use.

        With `name` it stays on that server, and so on its side of a partition; without, it fails over. It
        reconnects forever. Raises ServerError if no server responds, and LabError for an unknown `name`.
        """
        return await self._get_connection("sys", name)

    async def watcher_client(self, name: str | None = None) -> Client:
        """Return natslab's cached connection to the account LAB, connecting on first use.

        It can receive A.$JS.EVENT.>, A.$JS.ACK.> and _NATSLAB.>, and reconnects forever. With `name` it stays
        on that server. Raises ServerError if no server responds.
        """
        return await self._get_connection("watcher", name)

    def create_server(self, name: str) -> Server:
        """Create the topology's server `name`, add it to `servers` and return it, not yet started.

        It uses the oldest nats-server version among the other servers. Its name is marked as used for
        `next_name`.
        """
        self._used_names.add(name)
        request = functools.partial(self._request, name)
        oldest = min(self.servers.values(), key=lambda peer: major_minor(peer.version), default=None)
        program = oldest.program if oldest else self._program
        server = Server(
            self.configs()[name], program, self.supervisor, self.store, request, self._notify, self.secrets
        )
        if self.topology.imported:
            self.secrets.add(*find_in_settings(server.settings))
        self.servers[name] = server
        self._created.append(server)
        return server

    def next_name(self, cluster: str) -> str:
        """Return a server name that this lab has never used: n4, WEST-n4, or edge2 if `cluster` is ""."""
        stem = "edge" if not cluster else f"{cluster}-n" if len(self.topology.clusters) > 1 else "n"
        return next(
            name for name in (f"{stem}{i}" for i in itertools.count(1)) if name not in self._used_names
        )

    @property
    def links(self) -> dict[tuple[str, str], Link]:
        """The proxy links, keyed by the names of their two servers, in the lab's order."""
        return self.wiring.links

    def link(self, a: str, b: str) -> Link:
        """Return the link between two servers, given in either order. Raises LabError if there is none."""
        for name in (a, b):
            self.server(name)
        return self.wiring.link(a, b)

    def link_end(self, name: str) -> LinkEnd:
        """Return the LinkEnd for a server name, or else for a cluster name. Raises LabError if unknown."""
        cluster = self.topology.clusters.get(name, ())
        if name not in self.servers and cluster:
            return LinkEnd(name, frozenset(cluster), cluster=True)
        return LinkEnd.for_server(self.server(name).name)

    def listen_links(self, listener: Callable[[Link], None]) -> Callable[[], None]:
        """Call `listener` on the loop when a link's state, delay or connectedness changes.

        Returns a function that removes the listener.
        """
        return self.wiring.listen(listener)

    def has_fault(self, *, ignore_delays: bool = False) -> bool:
        """Return whether a server is not up, or a link is cut, held or, unless ignored, delayed."""
        working = ("open", "delayed") if ignore_delays else ("open",)
        return any(server.state != "up" for server in self.servers.values()) or any(
            link.state not in working for link in self.links.values()
        )

    async def sync_links(self) -> None:
        """Wait until link listeners have received every message that has crossed a link so far."""
        await self.wiring.carrier.sync()

    def listen(self, listener: Callable[[StateChange], None]) -> Callable[[], None]:
        """Call `listener` on the loop when a server's state changes; return a function that removes it."""
        return self._listeners.add(listener)

    def _release_ports(self) -> None:
        """Let other programs have the ports of all servers that this lab has had."""
        for server in self._created:
            server.release_ports()

    async def _find_peer_port(self, name: str, type: LinkType) -> int | None:
        """Return a server's port for links of `type`, waiting while it starts; None if it has none."""
        server = self.servers.get(name)
        if server is None:
            return None
        await server.wait_started()
        return server.inner.get(type) if server.pid else None

    async def _get_connection(self, role: str, name: str | None) -> Client:
        """Return the cached connection of user `role` to the server `name`, or to any server if None.

        Connects on first use. Raises LabError for an unknown `name`, and ServerError if no server responds.
        """
        if name is not None:
            self.server(name)
        return await self.connections.get(role, self.servers, name)

    async def _request(self, server: str, subject: str, body: bytes) -> dict[str, Any]:
        """Send a system-account request through a server, and return the decoded JSON reply.

        Connects on first use. During a RELOAD request the watcher cannot subscribe. Raises ServerError if
        there is no reply.
        """
        connection = await self._get_connection("sys", server)
        if not subject.endswith(".RELOAD"):
            return await self.connections.request(connection, subject, body, server)
        async with self.connections.reloading(server):
            return await self.connections.request(connection, subject, body, server)

    def _notify(self, change: StateChange) -> None:
        """Pass a server's state change to each listener; exceptions go to the loop's exception handler."""
        for listener in self._listeners:
            try:
                listener(change)
            except Exception as e:
                asyncio.get_running_loop().call_exception_handler(
                    {"message": "a server state listener raised an exception", "exception": e}
                )
