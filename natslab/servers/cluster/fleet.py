"""A lab's servers with their accounts, certificates and configurations, from start to stop."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from natslab._system.temp_folders import remove_tree
from natslab._util.redaction import lab_secrets
from natslab.errors import LabError, ServerError
from natslab.servers.cluster import first_election, membership
from natslab.servers.cluster.accounts import Accounts
from natslab.servers.cluster.names import NameTranslator
from natslab.servers.cluster.readiness import wait_for_servers
from natslab.servers.cluster.server_group import ServerGroup
from natslab.servers.cluster.token_server import TokenServer
from natslab.servers.config import callout, confining, overlay
from natslab.servers.config.endpoints import Endpoints
from natslab.servers.config.server import Config, Passwords
from natslab.servers.config.syntax import Settings
from natslab.servers.config.topology import LinkType, Topology
from natslab.servers.process import binary, releases
from natslab.servers.process import supervisor as supervisors
from natslab.servers.process.ports import free_port
from natslab.servers.process.server import Server
from natslab.servers.process.supervisor import Supervisor
from natslab.servers.store.opening import OPERATOR_FOLDER, Store

if TYPE_CHECKING:
    from natslab.servers.cluster.callout import Callout
    from natslab.servers.cluster.operator import LabOperator
    from natslab.servers.tls.certificates import Certificates


class Fleet(ServerGroup):
    """All servers of one lab. Use it on natslab's loop. `folder` holds the lab's temporary files."""

    def __init__(
        self, topology: Topology, program: Path, supervisor: Supervisor, folder: Path, store: Store | None
    ) -> None:
        super().__init__(topology, program, supervisor, folder, store.folder if store else None)
        self.opened_store = store
        self._passwords = Passwords.generate()
        accounts = topology.initial_accounts(self._passwords)
        self.accounts = Accounts(self, store.restore_accounts(accounts) if store else accounts)
        overlays = store.settings if store else {}
        if not topology.imported:  # there the lab's users always have their aliases
            self.accounts.start_with_aliases(set().union(*map(overlay.taken_names, overlays.values())))
        #: What `configure` has applied to all servers, and so applies to a server that joins.
        self.shared_settings: Settings = overlay.find_common([overlays.get(n, {}) for n in topology.names])
        self.operator = self.accounts.operator = self._create_operator() if topology.auth == "jwt" else None
        self.names = NameTranslator(self.operator, self.accounts.credentials.nkeys)
        self.certificates = self._create_certificates() if topology.tls else None
        self.callout = self._create_callout() if topology.auth == "callout" else None
        self._endpoints: dict[str, Endpoints] = {}  # by server
        self._stopped = False
        self._token_server: TokenServer | None = None
        self.wiring.create_links(topology.links)
        # listener ports of servers without a proxy link
        self._direct_ports: dict[tuple[LinkType, str], int] = {}
        self.membership_lock = asyncio.Lock()  # one server at a time joins, leaves or is upgraded
        for name in topology.names:
            super().create_server(name).overlay = overlays.get(name, {})

    @classmethod
    async def start(
        cls, topology: Topology, *, supervisor: Supervisor | None = None, store: Path | None = None
    ) -> Fleet:
        """Start all servers of `topology` concurrently, and return the fleet once they accept clients.

        `store` (default: the topology's) is a folder that outlives the lab. Raises ServerError if a server
        does not start (then none is left running), and LabError if the store is in use or belongs to another
        kind of lab. The fleet gets the servers, accounts and settings that the store had. Downloads the
        topology's nats-server version if needed, locks the store and creates the temporary folder.
        """
        program = binary.find()
        if topology.version is not None:
            program = await asyncio.to_thread(lambda: releases.program(releases.resolve(topology.version)))
        supervisor = supervisor or supervisors.supervisor()
        store = store or topology.store
        if store is not None:
            store = store.expanduser().absolute()
            Store(store, topology)  # a refusal must not even leave a lock file
            await supervisor.lock(store)
        folder: Path | None = None
        try:
            opened = Store(store, topology) if store else None  # it may have changed before it was locked
            folder = await supervisor.make_folder()
            fleet = cls(opened.topology if opened else topology, program, supervisor, folder, opened)
            fleet.save_record()
            await fleet._start()
        except BaseException:
            await asyncio.shield(asyncio.ensure_future(_release_folders(supervisor, folder, store)))
            raise
        return fleet

    async def wait_ready(self, on_wait: Callable[[str], None] = lambda status: None) -> None:
        """Wait until JetStream's meta group is complete and the leafnodes are connected.

        Also subscribes the auth callout, if there is one. `on_wait` receives a description of what is still
        missing. Raises ServerError after a minute.
        """
        if len(self.topology.names) > 1:
            await wait_for_servers(self, on_wait)
        if self.callout:
            await self.callout.serve()

    async def stop(self) -> None:
        """Stop every server and remove the lab's temporary folder. A user's store folder is kept.

        Also closes natslab's connections and the links, and unlocks the store. A second call does nothing.
        """
        if not self._stopped:
            self._stopped = True
            # An interrupt must not leave the lab half stopped.
            await asyncio.shield(asyncio.ensure_future(self._stop()))

    def results_from(self, topology: Topology) -> bool:
        """Return whether starting `topology` gives this fleet's servers, directly or through its store."""
        return topology == self.topology or bool(
            self.opened_store and topology == self.opened_store.requested
        )

    def login(self, role: str = "app", name: str | None = None) -> dict[str, Any]:
        """Return `nats.connect` options (server URLs, credentials, TLS) for the user `role`.

        `role` is app (the learner), sys (the system account), watcher, or an added user. `name` selects one
        server; by default all servers of one cluster are listed, for failover, and no leafnode.
        Raises LabError for an unknown user or server.
        """
        names = self.topology.servers_of(role) if name is None else [name]
        servers = [self.server(member) for member in names]
        # Running servers first: clients try them in order.
        servers.sort(key=lambda server: server.state not in ("up", "lame duck"))
        return self._login(role, servers)

    def url(self, name: str | None = None) -> str:
        """Return a server's URL (default: the first's), with the learner's user and password if it has any.

        Raises LabError for an unknown server.
        """
        server = next(iter(self.servers.values())) if name is None else self.server(name)
        login = self.accounts.login("app")
        userinfo = (
            f"{quote(login['user'], '')}:{quote(login['password'], '')}@" if "password" in login else ""
        )
        return f"nats://{userinfo}127.0.0.1:{server.port}"

    # membership

    async def add(
        self,
        name: str | None = None,
        cluster: str | None = None,
        on_progress: Callable[[str], None] = lambda status: None,
    ) -> Server:
        """Start another server (see `membership.add`), and return it once it is in the meta group."""
        async with self.membership_lock:
            server = await membership.add(self, name, cluster)
        await self.wait_ready(on_progress)
        return server

    async def remove(self, name: str, *, force: bool = False) -> list[str]:
        """Remove a server permanently (see `membership.remove`); return under-replicated streams' names."""
        async with self.membership_lock:
            return await membership.remove(self, name, force=force)

    def create_server(self, name: str) -> Server:
        """Create a server that joins the lab, like `ServerGroup.create_server`, with `shared_settings`."""
        server = super().create_server(name)
        if self.shared_settings:
            plan = confining.ConfinedSettings(self.shared_settings, server.settings, first=False)
            server.overlay = plan.settings
        return server

    def save_record(self) -> None:
        """Record the lab's servers, accounts and settings in its store, if it has one. Raises ServerError."""
        if self.opened_store:
            overlays = {name: server.overlay for name, server in self.servers.items()}
            self.opened_store.save(self.topology, self.accounts.application_accounts.values(), overlays)

    def configs(self) -> dict[str, Config]:
        """Return the configuration that each server should have for the current topology, by name.

        Allocates ports and issues certificates that do not exist yet.
        """
        trust = self.operator.trust if self.operator else None
        configs = self.topology.configs(
            self._passwords, self.folder, self.store, self._get_dial_port, trust, self.accounts.effective
        )
        return {name: self._complete_config(config) for name, config in configs.items()}

    async def token_server(self) -> TokenServer:
        """Return the token server, starting it if it is not running. Raises LabError if the lab is down."""
        if self._stopped:
            raise LabError("This lab is not running.", "To start a lab, run: %natslab up")
        self._token_server = self._token_server or TokenServer(
            self._program, self.supervisor, self.folder / ".gate"
        )
        if self._token_server.server.state == "down":
            await self._token_server.server.start()
        return self._token_server

    @property
    def processes(self) -> list[Server]:
        """The lab's servers, plus the token server if it has been created."""
        return [*self.servers.values(), *([self._token_server.server] if self._token_server else [])]

    # internals

    def _complete_config(self, config: Config) -> Config:
        """Return `config` with WebSocket and MQTT ports, auth callout and TLS, allocated on first use."""
        topology = self.topology
        if config.name not in self._endpoints:
            websocket, mqtt = (
                free_port() if wanted else None for wanted in (topology.websocket, topology.mqtt)
            )
            self._endpoints[config.name] = Endpoints(websocket, mqtt, topology.origins)
        config = dataclasses.replace(config, endpoints=self._endpoints[config.name])
        config = self.callout.configured(config) if self.callout else config
        return self.certificates.secured(config) if self.certificates else config

    def _create_callout(self) -> Callout:
        """Return a new auth callout service for this lab, not yet subscribed."""
        from natslab.servers.cluster.callout import Callout  # other labs need no cryptography

        return Callout(self, self.accounts)

    def _login(self, role: str, servers: Iterable[Server]) -> dict[str, Any]:
        """Return the `nats.connect` options with which the user `role` connects to these servers.

        A client cannot use TLS with only some of its servers, so those unlike the first are left out.
        """
        ports = {server.port: self.topology.uses_tls(server.name) for server in servers}
        secure = next(iter(ports.values()))
        urls = [f"nats://127.0.0.1:{port}" for port in ports if ports[port] == secure]
        service = self.callout if role == callout.USER else None
        login = service.login if service else self.accounts.login(role)
        tls = self.certificates.login(login.get("user", role)) if self.certificates and secure else {}
        return {"servers": urls, **tls, **login}

    def _create_operator(self) -> LabOperator:
        """Create the lab's operator, or load it from a persistent store."""
        from natslab.servers.cluster.operator import LabOperator  # other labs need no cryptography

        # Streams are stored under their account's public key, so a persistent store must keep the keys too.
        home = (self.store or self.folder) / OPERATOR_FOLDER
        return LabOperator(home, self.folder, self.accounts.effective)

    def _create_certificates(self) -> Certificates:
        """Return a new Certificates for this lab's topology, with its files in `folder`/.tls."""
        from natslab.servers.tls.certificates import Certificates  # slow to load

        return Certificates(self.folder / ".tls", self.topology)

    def _get_dial_port(self, type: LinkType, a: str, b: str) -> int:
        """Return the port that server `a` dials to reach `b`: their link's, or else `b`'s own listener's.

        The latter is allocated on first use.
        """
        link = self.wiring.find(a, b)
        if link is not None:
            return link.port(a)
        if (type, b) not in self._direct_ports:
            self._direct_ports[type, b] = free_port()
        return self._direct_ports[type, b]

    async def _start(self) -> None:
        """Open the links and start all servers. On failure, stop them all and remove the links."""
        starts: list[asyncio.Future[None]] = []
        lab_secrets.add(self.secrets)
        try:
            await self.wiring.open(self.links.values())
            servers = await first_election.prepare(self)
            starts = [asyncio.ensure_future(server.start()) for server in servers]
            await asyncio.gather(*starts)
        except BaseException:
            lab_secrets.discard(self.secrets)
            for start in starts:
                start.cancel()
            await asyncio.gather(*starts, return_exceptions=True)
            await asyncio.gather(*(self._stop_server(server) for server in self.servers.values()))
            self._release_ports()
            await self.wiring.remove()
            raise

    async def _stop(self) -> None:
        """Close natslab's connections and the links, stop all servers, and release folder and store."""
        closing = self.connections.close()
        await self.wiring.remove()  # before the servers notice each other stopping
        await asyncio.gather(*(self._stop_server(server) for server in self.processes))
        self._release_ports()
        if self._token_server:
            self._token_server.server.release_ports()
        await asyncio.gather(*closing, return_exceptions=True)
        lab_secrets.discard(self.secrets)
        await _release_folders(self.supervisor, self.folder, self.store)

    async def _stop_server(self, server: Server) -> None:
        """Stop a server, ignoring LabError. Kill it if its store is temporary: stopping can take seconds."""
        with contextlib.suppress(LabError):
            if self.store is None:
                await server.kill()
            else:
                await server.stop()


async def _release_folders(supervisor: Supervisor, folder: Path | None, store: Path | None) -> None:
    """Remove the lab's temporary folder and unlock its store; either may be None.

    Never raises ServerError: if the supervisor fails, the folder is removed directly.
    """
    if folder is not None:
        try:
            await supervisor.remove_folder(folder)
        except ServerError:
            with contextlib.suppress(OSError):
                remove_tree(str(folder))
    if store is not None:
        with contextlib.suppress(ServerError):
            await supervisor.unlock(store)
