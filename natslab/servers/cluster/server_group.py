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
from natslab._util.text import release
from natslab.errors import LabError, ServerError
from natslab.servers.cluster.names import Names
from natslab.servers.cluster.system_connections import SystemConnections
from natslab.servers.config.server import Config
from natslab.servers.config.topology import Topology, WireType
from natslab.servers.process.server import Change, Server
from natslab.servers.process.supervisor import Supervisor
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.process import Carrier
from natslab.servers.proxy.wires import End, Wiring


class ServerGroup(abc.ABC):
    """Creates, finds and queries a lab's servers. Use it on natslab's loop.

    This is the part of a `Fleet` that knows nothing of accounts, certificates or the lab's lifetime. The
    modules that `Fleet` itself uses take a ServerGroup, so that they need not import it.
    """

    names: Names

    def __init__(
        self, topology: Topology, program: Path, supervisor: Supervisor, folder: Path, store: Path | None
    ) -> None:
        self.topology = topology
        self.folder = folder
        self.store = store
        self.servers: dict[str, Server] = {}
        self.own = SystemConnections(self._login)
        self.wiring = Wiring(Carrier(self._where, supervisor, folder))
        self._program = program
        self._supervisor = supervisor
        self._hearers: Listeners[[Change]] = Listeners()
        self._used = set(topology.names)  # names that were ever given

    @abc.abstractmethod
    def configs(self) -> dict[str, Config]:
        """Return the configuration that each server of the topology should have, by name."""

    @abc.abstractmethod
    def _login(self, role: str, servers: Iterable[Server]) -> dict[str, Any]:
        """Return the `nats.connect` options with which the user `role` connects to these servers."""

    def server(self, name: str) -> Server:
        """The server of that name. Raises LabError when there is none."""
        if name not in self.servers:
            raise LabError(f"There is no server {name!r}.", f"The servers are {', '.join(self.servers)}.")
        return self.servers[name]

    async def streams(self, server: str, **body: Any) -> list[dict[str, Any]]:
        """The streams that a server has a part in, of all accounts or of `account=`: its own report (jsz).

        `body` asks for more of each, e.g. config=True. Raises ServerError as `ask` does.
        """
        said = await self.ask(server, "jsz", accounts=True, streams=True, **body)
        accounts = said.get("account_details") or []
        return [stream for account in accounts for stream in account.get("stream_detail") or []]

    async def ask(self, server: str, what: str, **body: Any) -> dict[str, Any]:
        """What a monitoring endpoint (varz connz subsz accountz jsz ...) says, over the system account.

        The body's keys are the JSON names of the server's options (account=, subscriptions=True,
        limit= ...; a boolean is no number). The server ignores names that it does not know.
        Accounts and users go by name, in operator mode too.
        Raises ServerError when the server is down, does not answer (frozen?) or refuses.
        """
        it = self.server(server)
        if it.state in ("down", "starting"):
            raise ServerError(f"Server {server} is {it.state}.", f"`%natslab restart {server}` starts it.")
        if it.state == "frozen":
            raise ServerError(
                f"Server {server} is frozen: it does not answer.", f"`%natslab thaw {server}` ends that."
            )
        # One option with two names in the server's source: a wrong one would silently mean all accounts.
        account = "acc" if what.lower() == "connz" else "account"
        body = {account if key in ("acc", "account") else key: value for key, value in body.items()}
        subject = f"$SYS.REQ.SERVER.{it.id}.{what.upper()}"
        answer = await self._request(
            server, subject, json.dumps(self.names.keyed(body)).encode() if body else b""
        )
        if error := answer.get("error"):
            raise ServerError(
                f"Server {server} refused {what}: {error.get('description', error)}.",
                "Look at the names of the options.",
            )
        data: dict[str, Any] = self.names.named(answer.get("data") or answer.get("statsz") or answer)
        return data

    async def system(self, name: str | None = None) -> Client:
        """The connection to the system account: made on first use, kept, reconnects for ever.

        With a `name` it stays with that server: its own side, when wires are cut. Without, it goes to
        another when its server ends. Raises ServerError when no server answers, LabError for no server.
        """
        return await self._connection("sys", name)

    async def watcher(self, name: str | None = None) -> Client:
        """The connection to the account LAB, which sees A.$JS.EVENT.>, A.$JS.ACK.> and _NATSLAB.>.

        Made on first use, kept, reconnects for ever; `name` as in `system`. Raises ServerError when no
        server answers.
        """
        return await self._connection("watcher", name)

    def make(self, name: str) -> Server:
        """A new server of the description, with the oldest version that the others run; not started."""
        self._used.add(name)
        request = functools.partial(self._request, name)
        oldest = min(self.servers.values(), key=lambda one: release(one.version), default=None)
        program = oldest.program if oldest else self._program
        made = Server(self.configs()[name], program, self._supervisor, self.store, request, self._changed)
        self.servers[name] = made
        return made

    def fresh_name(self, cluster: str) -> str:
        """A name that no server of this lab ever had: n4, WEST-n4, edge2."""
        stem = "edge" if not cluster else f"{cluster}-n" if len(self.topology.clusters) > 1 else "n"
        return next(name for name in (f"{stem}{i}" for i in itertools.count(1)) if name not in self._used)

    @property
    def links(self) -> dict[tuple[str, str], Link]:
        """The wires by the names of the servers that they join, in the order of the lab."""
        return self.wiring.links

    def link(self, a: str, b: str) -> Link:
        """The wire between two servers, in any order. Raises LabError when there is none."""
        for name in (a, b):
            self.server(name)
        return self.wiring.link(a, b)

    def end(self, name: str) -> End:
        """A server, or where none is called so a cluster, as the end of wires. Raises LabError."""
        cluster = self.topology.clusters.get(name, ())
        if name not in self.servers and cluster:
            return End(name, frozenset(cluster), cluster=True)
        return End.server(self.server(name).name)

    def listen_links(self, heard: Callable[[Link], None]) -> Callable[[], None]:
        """Call `heard` on the loop at each change of a wire: state, delay, whether it connects."""
        return self.wiring.listen(heard)

    async def caught_up(self) -> None:
        """Wait until whoever listens to wires has heard all that has crossed them so far."""
        await self.wiring.carrier.sync()

    def listen(self, heard: Callable[[Change], None]) -> Callable[[], None]:
        """Call `heard` on the loop at each change of a server's state; returns what ends that."""
        return self._hearers.add(heard)

    async def _where(self, name: str, type: WireType) -> int | None:
        """Where a server listens for others; waits while it starts."""
        server = self.servers.get(name)
        if server is None:
            return None
        await server.started()
        return server.inner.get(type) if server.pid else None

    async def _connection(self, role: str, name: str | None) -> Client:
        if name is not None:
            self.server(name)
        return await self.own.connection(role, self.servers, name)

    async def _request(self, server: str, subject: str, body: bytes) -> dict[str, Any]:
        connection = await self._connection("sys", server)
        async with self.own.reloading(server) if subject.endswith(".RELOAD") else contextlib.nullcontext():
            return await self.own.request(connection, subject, body, server)

    def _changed(self, change: Change) -> None:
        for heard in self._hearers:
            try:
                heard(change)
            except Exception as e:
                asyncio.get_running_loop().call_exception_handler(
                    {"message": "a listener of server changes raised", "exception": e}
                )
