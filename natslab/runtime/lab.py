"""`Lab`: managed local nats-server processes, with their tape, event sources and views."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import dataclasses
import functools
import os
import time
from collections.abc import AsyncIterator, Callable, Coroutine, Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, TypeVar, Unpack

import natslab
from natslab import frontend
from natslab._util import fence_hooks, notices
from natslab._util.aliases import AliasDict
from natslab._util.text import available_hint
from natslab.clients.client import Client
from natslab.clients.registry import ClientRegistry
from natslab.errors import CommandError, LabError
from natslab.loop import loop, run
from natslab.playback.recording import Block, Recording
from natslab.runtime.program import READY_TIMEOUT, Program, add_program
from natslab.runtime.server import LabServer as LabServer
from natslab.runtime.session import Session, current_session
from natslab.servers.cluster import configuring, leaders, readiness
from natslab.servers.cluster.endpoints import Mqtt, WebSocket
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.token_server import TokenServer
from natslab.servers.config.link_permissions import find_trace_blocker
from natslab.servers.config.server import MB, TRACES, User
from natslab.servers.config.topology import (
    AuthMode,
    LabOptions,
    Mappings,
    Topology,
    cluster,
    leafnodes,
    single,
    supercluster,
)
from natslab.servers.programs.launch import CommandLike
from natslab.servers.programs.manager import Programs
from natslab.servers.programs.messages import EXPLORED_PAYLOAD
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.wires import LinkEnd
from natslab.sources.acks import AckSource
from natslab.sources.advisories import AdvisorySource
from natslab.sources.clients import ClientSource
from natslab.sources.links import LinkSource
from natslab.sources.logins import LoginSource
from natslab.sources.monitor import Monitor
from natslab.sources.quiescence import wait_until_settled
from natslab.sources.raft.source import RaftSource
from natslab.sources.servers import ServerSource
from natslab.sources.streams import StreamSource
from natslab.sources.tap.source import Taps
from natslab.sources.trace import TraceSource
from natslab.tape.event import Mark
from natslab.tape.tape import Tape

if TYPE_CHECKING:
    from natslab.operations.deployment.importing.definition import Change
    from natslab.operations.deployment.importing.importer import Files
    from natslab.operations.metrics import Metrics
    from natslab.operations.survey.source import Survey
    from natslab.playback.view import View
    from natslab.servers.cluster.callout import Callout
    from natslab.servers.cluster.operator import LabOperator
    from natslab.servers.tls.certificates import Certificates
    from natslab.sources.permissions.source import Authorization

T = TypeVar("T")

_JETSTREAM_VIEWS = ("stream", "acks", "kv", "objects", "raft", "mirrors", "deadletters")
_MAX_NAME_LENGTH = 30  # characters of a notebook's name that fit into a view's header


def _display_name(name: str) -> str:
    """Return a lab's name in views: `name`, or for the default "lab" the notebook's name, if known.

    The notebook's name has no suffix and is cut to _MAX_NAME_LENGTH characters.
    """
    notebook = Path(os.environ.get("JPY_SESSION_NAME", "")).stem
    return notebook[:_MAX_NAME_LENGTH] if notebook and name == "lab" else name


class _LabType(type):
    """Omits `Lab._INTERNAL` from `dir(Lab)`, which `help` and IPython's completion read."""

    def __dir__(cls) -> list[str]:
        return [name for name in super().__dir__() if name not in Lab._INTERNAL]


class Lab(metaclass=_LabType):
    """Local nats-server processes, with a tape that records what they do and views that draw it.

    `Lab.up` starts the lab that the magics use; `Lab.start` starts an independent one. Stop either with
    `down` or a `with` block. If the process ends in any way, the servers and their temporary folders go too.

    Attributes
    ----------
    name: the lab's name in views.
    running: True from the start until `down` is called.
    tape: the event log.
    jobs: the running background commands, such as subscriptions, by job number.
    session: the `Session` that commands on this lab run in.

    Examples
    --------
    >>> with Lab.start(3) as lab:
    ...     lab.run("stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults")
    ...     lab.server(lab.leader("ORDERS")).kill()
    """

    #: For natslab's own commands. Completion and the reference omit them.
    _INTERNAL = frozenset({
        "catch_up", "change", "client", "fleet", "held", "hub", "measured", "monitor", "program_manager",
        "reconnected", "recording", "served", "survey", "temporary",
    })  # fmt: skip

    def __init__(self, fleet: Fleet, hub: ClientRegistry, tape: Tape, name: str, watch: bool) -> None:
        """Create the event sources without starting them; `Lab.up` and `Lab.start` give a running lab."""
        self.name = name
        self.session = current_session()
        self.running = False
        self._owns_session = False
        self._newly_started = False  # and not entered or reused since, so the next `with` block stops it
        self._stop_on_exit: list[bool] = []  # one entry for each open `with` block
        self.fleet = fleet
        self.hub = hub
        self.tape = tape
        self.jobs: dict[int, Any] = {}
        #: Unacknowledged messages of `consumer next --hold`, by (stream, consumer, sequence).
        self.held: dict[tuple[str, str, int], Any] = {}
        self._clients: dict[str, Client] = {}  # the clients on natslab's loop, by requested name
        self._connecting = asyncio.Lock()
        self.recording: Block | None = None  # started by %natslab record
        self._views: dict[tuple[str, ...], View] = {}
        self._server_source = ServerSource(fleet, hub, tape)
        self._link_source = LinkSource(fleet, hub, tape)
        self._client_source = ClientSource(fleet, hub, tape)
        self._traces = TraceSource(fleet, hub, tape)
        self._monitor = Monitor(fleet, hub, tape)
        self._monitor.rerouting.add(self._traces.flush)
        self._logins = LoginSource(fleet, tape, self._monitor)
        self._raft = RaftSource(fleet, hub, tape, self._monitor)
        self._streams = StreamSource(fleet, hub, tape, self._monitor)
        self._acks = AckSource(fleet, hub, tape, self._monitor)
        self._advisories = AdvisorySource(fleet, hub, tape, self._acks, self._monitor)
        self._client_source.domains = self._acks.domains
        self._advisories.terminated.add(self._streams.note_term)
        self._client_source.delivery_hooks = (self._streams.before_delivery, self._acks.before_delivery)
        self._client_source.before_frame = (
            self._advisories.flush,
            self._acks.flush_unsampled,
            self._streams.apply_limits,
        )
        self._taps = Taps(fleet, hub, tape)
        self.program_manager = Programs(fleet, hub)
        self._survey: Survey | None = None
        self.served: Metrics | None = None
        hub.explain_violation = lambda *violation: self.permissions.explain(*violation)
        self._watch = watch
        self._trace_blocker = ""  # the link whose permissions have turned tracing off
        self._sources: list[Any] = []
        fence_hooks.active.add_lab(self)

    # --- up and down ------------------------------------------------------------------------

    @classmethod
    def up(
        cls,
        servers: int | None = None,
        *,
        name: str = "lab",
        store: str | Path | None = None,
        port: int | None = None,
        watch: bool = True,
        wires: bool = True,
        clustered: bool = False,
        max_payload: int = MB,
        mappings: Mappings | None = None,
        http: bool = False,
        auth: AuthMode | None = None,
        tls: bool = False,
        mutual: bool = False,
        tls_first: bool = False,
        websocket: bool = False,
        origins: Sequence[str] = (),
        mqtt: bool = False,
        version: str | None = None,
        files: Files | None = None,
        ignore_external: bool = False,
    ) -> Lab:
        """Start the lab of this kernel or program, make it the target of commands, and return it.

        If it is running already, and no options or the same options are given, return it unchanged. A `with`
        block stops the lab only if this call started it. `watch` is not compared, and then has no effect.

        Parameters
        ----------
        servers: how many servers, 1 to 9; more than one form a cluster. By default one.
        name: the lab's name in views.
        store: a folder that keeps JetStream data after the lab stops; by default a temporary one.
        port: the first server's client port on 127.0.0.1; by default a free one.
        watch: record events on the tape. Without it, views stay empty and messages carry no trace headers.
        wires: connect servers through a proxy, so that links can be cut, held, delayed and observed.
        clustered: make even a single server a cluster, so that `add` can extend it.
        max_payload: the largest message, in bytes.
        mappings: subject mappings of the default account: source subject -> subject or weighted targets.
        http: open the unauthenticated HTTP monitoring port.
        auth: "users" (bcrypt hashes), "nkeys", "jwt" (operator mode) or "callout"; by default passwords.
        tls: require TLS from clients, with a CA and certificates created for this lab.
        mutual: also require client certificates.
        tls_first: do the TLS handshake before the server sends INFO.
        websocket: listen for WebSocket clients.
        origins: listen for WebSocket clients, from pages of these origins only.
        mqtt: listen for MQTT clients.
        version: the nats-server version, such as "2.14", downloaded once; by default the installed one.
            Only the downloads for "2.11", "2.12" and "2.14" are checked against a hash.
        files: your own server configurations, Compose file or rendered Helm chart, to run instead of the
            default servers. They decide all options except name, store, port, watch, wires, http and version.
            `lab.changes` lists what the lab changed about them.
        ignore_external: drop the routes, gateways and remotes in `files` that lead to other servers.

        Raises LabError if a different lab is running or the options conflict, and ServerError if a server
        does not start.

        Examples
        --------
        >>> with Lab.up(3, tls=True) as lab:
        ...     lab.run("pub orders.new hello")
        """
        options = LabOptions(
            store=store, port=port, max_payload=max_payload, mappings=mappings, http=http, auth=auth, tls=tls,
            mutual=mutual, tls_first=tls_first, websocket=websocket, origins=origins, mqtt=mqtt,
            version=version,
        )  # fmt: skip
        count = 1 if servers is None else servers
        layout = single(**options) if count == 1 and not clustered else cluster(count, wires=wires, **options)
        if files is not None:
            from natslab.operations.deployment.importing.importer import (
                import_files,  # other labs do not need it
            )

            layout = import_files(
                files, dataclasses.replace(layout, wires=wires), ignore_external=ignore_external
            )
        any_lab = servers is None and (name, watch, wires) == ("lab", True, True) and layout == single()
        return cls._up(layout, name, watch, reuse_any=any_lab)

    @classmethod
    def start(
        cls,
        servers: int = 1,
        *,
        name: str = "lab",
        store: str | Path | None = None,
        port: int | None = None,
        watch: bool = True,
        wires: bool = True,
        clustered: bool = False,
        max_payload: int = MB,
        mappings: Mappings | None = None,
        http: bool = False,
        auth: AuthMode | None = None,
        tls: bool = False,
        mutual: bool = False,
        tls_first: bool = False,
        websocket: bool = False,
        origins: Sequence[str] = (),
        mqtt: bool = False,
        version: str | None = None,
        files: Files | None = None,
        ignore_external: bool = False,
    ) -> Lab:
        """Start an independent lab, with its own session, tape, views and jobs, and return it.

        Any number may run beside each other and beside the lab of `Lab.up`. The magics and
        `natslab.current()` do not see it; use `run` for commands. The options are those of `Lab.up`.

        Raises LabError if the options conflict, and ServerError if a server does not start.

        Examples
        --------
        >>> with Lab.start() as east, Lab.start() as west:
        ...     east.run("pub orders.new hello")  # nothing arrives in west
        """
        with Session().activate():
            lab = cls.up(
                servers, name=name, store=store, port=port, watch=watch, wires=wires, clustered=clustered,
                max_payload=max_payload, mappings=mappings, http=http, auth=auth, tls=tls, mutual=mutual,
                tls_first=tls_first, websocket=websocket, origins=origins, mqtt=mqtt, version=version,
                files=files, ignore_external=ignore_external,
            )  # fmt: skip
        lab._owns_session = True
        return lab

    @classmethod
    def supercluster(
        cls,
        sizes: Mapping[str, int],
        *,
        name: str = "lab",
        watch: bool = True,
        wires: bool = True,
        **options: Unpack[LabOptions],
    ) -> Lab:
        """Start clusters connected by gateways and return the lab, like `Lab.up`.

        `sizes` maps each cluster's name to its server count. The other options and the errors are those of
        `Lab.up`.

        >>> lab = Lab.supercluster({"EAST": 3, "WEST": 3})  # EAST-n1, EAST-n2, ...
        """
        return cls._up(supercluster(sizes, wires=wires, **options), name, watch)

    @classmethod
    def leafnodes(
        cls,
        hub: str = "hub",
        edges: Sequence[str] = ("edge1",),
        *,
        servers: int = 1,
        name: str = "lab",
        watch: bool = True,
        wires: bool = True,
        **options: Unpack[LabOptions],
    ) -> Lab:
        """Start a hub with the leafnodes named in `edges` and return the lab, like `Lab.up`.

        The hub and each leafnode are a JetStream domain of their name. With `servers` above 1, the hub is a
        cluster of n1, n2, ... The other options and the errors are those of `Lab.up`.

        >>> lab = Lab.leafnodes("hub", ["store1", "store2"])
        """
        return cls._up(leafnodes(hub, edges, servers=servers, wires=wires, **options), name, watch)

    @classmethod
    def _up(cls, topology: Topology, name: str, watch: bool, *, reuse_any: bool = False) -> Lab:
        """Return the current session's lab if it matches, or start one; either way it becomes the target.

        With `reuse_any`, any running lab matches. Raises LabError if a different one is running.
        """
        session = current_session()
        with session.start_lock:
            if (lab := session.lab) is None:
                progress = frontend.Progress()
                lab = progress.run(cls._start(topology, name, watch, progress.update))
                lab.running = lab._newly_started = True
                session.set_lab(lab)
            elif reuse_any or (lab.fleet.results_from(topology) and lab.name == name):
                lab._newly_started = False
                if session.remote is not None:
                    session.select(None)
            else:
                if session.namespace is None:
                    raise LabError(
                        "Another lab is already running in this program.",
                        "Stop it first with natslab.current().down(), or use Lab.start() for a second lab.",
                    )
                raise LabError(
                    "Another lab is already running in this kernel.", "Stop it first: %natslab down"
                )._because("another lab")
            return lab

    @classmethod
    async def _start(
        cls, topology: Topology, name: str, watch: bool, on_progress: Callable[[str], None]
    ) -> Lab:
        """Start the servers and sources, and return the lab once it is ready; clean up on failure."""
        tape = Tape(lab=_display_name(name))
        on_progress(f"fetching nats-server {topology.version}" if topology.version else "")
        try:
            fleet = await Fleet.start(topology)
        except BaseException:
            tape.close()
            raise
        tape.secrets = fleet.secrets
        lab = cls(fleet, ClientRegistry(trace=watch), tape, name, watch)
        try:
            # Start the sources concurrently, so that the tape shows the servers getting ready.
            ready = asyncio.ensure_future(fleet.wait_ready(on_progress))
            fleet.connections.is_starting = True
            for warning in lab._fit_tracing():
                notices.warn(warning)
            try:
                await lab._start_sources()
                await ready
                if fleet.opened_store and topology.meta_members:
                    await leaders.wait_for_leaders(fleet, on_progress)
            finally:
                fleet.connections.is_starting = False
                ready.cancel()
        except BaseException as error:
            lockout = readiness.explain_lockout(fleet, error)  # reads the logs, which closing removes
            await lab._close()
            if lockout:
                raise lockout from None
            raise
        return lab

    @classmethod
    @contextlib.asynccontextmanager
    async def temporary(cls, servers: int | Topology, name: str) -> AsyncIterator[Lab]:
        """Run a lab of `servers` for an `async with` block on natslab's loop, in no session."""
        if isinstance(servers, int):
            # Real services reserve far more for their streams than they use in a short run.
            servers = dataclasses.replace(single() if servers == 1 else cluster(servers), storage=MB**2)
        lab = await cls._start(servers, name, True, lambda _: None)
        lab.hub.max_reported_payload = EXPLORED_PAYLOAD
        try:
            yield lab
        finally:
            await asyncio.shield(asyncio.ensure_future(lab._close()))

    async def _start_sources(self) -> None:
        """Start the login source and, if the lab is watched, start the others and add them to `_sources`.

        The RAFT source starts only in a lab with clustered JetStream.
        """
        await self._logins.start()  # refused logins are explained even with watch=False
        if self._watch:
            clustered = bool(self.fleet.topology.meta_members)
            sources: tuple[Any, ...] = (
                self._server_source,
                self._link_source,
                *([self._raft] if clustered else []),
                self._client_source,
                self._traces,
                self._acks,
                self._advisories,
                self._streams,
                self._monitor,
            )
            for source in sources:
                await source.start()
                self._sources.append(source)

    async def _close(self) -> None:
        """Stop the metrics, jobs, programs, sources, clients and servers, and close the tape."""
        if self.served:
            await self.served.stop()
        for job in list(self.jobs.values()):
            job.stop()
        await self.program_manager.close()
        # The server-state source starts first and stops last, so that the tape records the shutdown.
        for source in reversed(self._sources[1:]):
            await source.stop()
        await self._logins.stop()
        await self.hub.close()
        await self._taps.stop()
        await self.fleet.stop()
        for source in self._sources[:1]:
            await source.stop()
        self.tape.close()

    def down(self) -> None:
        """Stop all servers, clients and jobs, and remove the lab's temporary folders.

        The tape and the views stay readable, but the tape can no longer be saved. The lab is removed from its
        session. A session that `Lab.start` created is closed, which also detaches its attached NATS.
        """
        fence_hooks.active.check_lab(self)
        for view in self.views:
            view._on_lab_down()
        self.running = False
        if self.session.lab is self:
            self.session.set_lab(None)
        if self._owns_session:
            self.session.close()
        run(self._close())

    def __enter__(self) -> Lab:
        """Return the lab, and record whether this block will stop it.

        It will if the lab was just started, or if this is the outermost block of a `Lab.start` lab.
        """
        outermost = not self._stop_on_exit
        self._stop_on_exit.append(self._newly_started or (self._owns_session and outermost))
        self._newly_started = False
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop the lab, unless `__enter__` found that it must outlive this block."""
        # ExitStack.push calls this without __enter__.
        if not self._stop_on_exit or self._stop_on_exit.pop():
            self.down()

    def __repr__(self) -> str:
        servers = ", ".join(f"{s.name} {s.state}" for s in self.fleet.servers.values())
        return f"{self.name}: {servers}"

    def __dir__(self) -> list[str]:
        return [name for name in super().__dir__() if name not in self._INTERNAL]

    # --- servers and connections --------------------------------------------------------------

    @property
    def folder(self) -> Path:
        """The lab's private temporary folder. You may keep files there; it is deleted when the lab stops."""
        return self.fleet.folder

    @property
    def changes(self) -> list[Change]:
        """How the lab differs from the files that it was started from; empty without the option `files`."""
        return list(getattr(self.fleet.topology, "changes", ()))

    @property
    def url(self) -> str:
        """The URL of the first server, with the default user's credentials.

        With nkeys or JWTs it has only the address, because a URL cannot carry them: use `login`. Some
        clients, such as nats.js, ignore credentials in a URL, and views do not see the messages of a client
        that connects directly. `program` solves both problems; for nats-py, see `%natslab instrument`.

        >>> client = await nats.connect(lab.url)
        """
        return self.fleet.url()

    @property
    def login(self) -> dict[str, Any]:
        """Keyword arguments for `nats.connect`: the servers, for failover, and the default user's
        credentials.

        >>> client = await nats.connect(**lab.login)
        """
        return self.fleet.login()

    @property
    def callout(self) -> Callout:
        """The auth callout service. Raises LabError unless the lab was started with auth="callout"."""
        if self.fleet.callout is None:
            raise LabError(
                "This lab has no auth callout.",
                "To start a lab that has one, run: %natslab down, then %natslab up --auth callout",
            )
        return self.fleet.callout

    @property
    def operator(self) -> LabOperator:
        """The operator that signs the lab's accounts. Raises LabError without auth="jwt"."""
        if self.fleet.operator is None:
            raise LabError(
                "This lab has no operator of its own.",
                "To start a lab that has one, run: %natslab down, then %natslab up --auth jwt",
            )
        return self.fleet.operator

    @property
    def websocket(self) -> WebSocket:
        """The lab's WebSocket listener. Raises LabError without the option `websocket` or `origins`."""
        return WebSocket(self.fleet)

    @property
    def mqtt(self) -> Mqtt:
        """The lab's MQTT listener. Raises LabError unless it was started with `mqtt=True`."""
        return Mqtt(self.fleet)

    @property
    def users(self) -> dict[str, User]:
        """The lab's own users and those from `add_user`, by name, with their permissions."""
        return {name: user for name, (_, user) in self.fleet.accounts.users.items()}

    def login_of(self, user: str) -> dict[str, Any]:
        """Return the `nats.connect` arguments of a user from `add_user`. Raises LabError if unknown."""
        return self.fleet.login(user)

    def token_server(self) -> TokenServer:
        """Return an extra server with token authentication, started on first use; it has `url` and `token`.

        The lab's own servers have users, so they cannot also accept a token.
        """
        return self.run_coroutine(self.fleet.token_server())

    def add_account(self, name: str, **limits: Any) -> None:
        """Add an account, or replace the limits of an existing one.

        `limits` are named like the flags of `%natslab account add`. Raises LabError for a bad name or limit.

        >>> lab.add_account("SHOP", js_streams=2)
        """
        self.run_coroutine(self.fleet.accounts.add(name, **limits))

    def add_user(self, name: str, account: str | None = None, **permissions: Any) -> None:
        """Add a user to `account` (by default the learner's), or replace the permissions of an existing user.

        `permissions` are `pub_allow`, `pub_deny`, `sub_allow` and `sub_deny` (lists of subjects), and
        `allow_responses`. Raises LabError for a bad name or account, and CommandError for a bad subject.

        >>> lab.add_user("billing", pub_allow=["invoices.>"])
        >>> client = await nats.connect(**lab.login_of("billing"))
        """
        self.run_coroutine(self.fleet.accounts.add_user(name, account, **permissions))

    @property
    def certificates(self) -> Certificates:
        """The lab's TLS certificates. Raises LabError without `tls`, `mutual` or `tls_first`."""
        if self.fleet.certificates is None:
            raise LabError(
                "This lab does not use TLS.",
                "To start a lab that does, run: %natslab down, then %natslab up --tls",
            )
        return self.fleet.certificates

    @property
    def servers(self) -> dict[str, LabServer]:
        """The lab's servers by name, including those that are down."""
        return {name: LabServer(self, server) for name, server in self.fleet.servers.items()}

    def server(self, name: str) -> LabServer:
        """Return the server called `name`. Raises CommandError, listing the valid names, if there is none.

        >>> lab.server("n1").restart()
        """
        if name not in self.fleet.servers:
            raise CommandError(
                f"There is no server called {name!r} in this lab.", available_hint(self.fleet.servers)
            )
        return LabServer(self, self.fleet.servers[name])

    def add(self, name: str | None = None, cluster: str | None = None) -> LabServer:
        """Start one more server in `cluster`, or another leafnode, and return it.

        Without `name` it is named like the others. Raises LabError if the topology has no place for it, and
        ServerError if it does not start.

        >>> Lab.up(3).add().name
        'n4'
        """
        self._require_running()
        progress = frontend.Progress()
        return LabServer(self, progress.run(self.fleet.add(name, cluster, progress.update)))

    def remove(self, name: str, *, force: bool = False) -> list[str]:
        """Remove a server permanently, and return the names of the streams that are left short of replicas.

        Raises CommandError for an unknown name, and LabError if the lab needs the server or, without `force`,
        if streams would be lost.
        """
        self.server(name)
        return self.run_coroutine(self.fleet.remove(name, force=force))

    def configure(
        self, text: str, server: str | None = None, *, reset: bool = False, force: bool = False
    ) -> configuring.Configured:
        """Merge nats-server configuration into that of the servers, and reload or, if needed, restart them.

        The servers keep listening on loopback only. After a restart it waits for the lab's clients to
        reconnect. It then polls the servers, so that the tape shows the change.

        Parameters
        ----------
        text: the configuration, in nats-server's syntax.
        server: the server to configure; by default all.
        reset: first discard what earlier calls added.
        force: restart even if that loses a stream in memory.

        The result names the `reloaded` and `restarted` servers; its `kept` and `warnings` list the settings
        that do not take effect as written. Raises LabError, in which case nothing has changed.

        Examples
        --------
        >>> lab.configure("max_connections: 50").reloaded
        ['n1']
        """
        self._require_running()
        names = [server] if server else list(self.fleet.servers)
        clients = self.hub.clients_on_this_loop
        result = self.run_coroutine(
            configuring.configure(self.fleet, text, names, reset=reset, force=force, clients=clients)
        )
        if result.restarted:
            self.run_coroutine(self.reconnected())
        result.warnings += self._fit_tracing()
        self.refresh()
        return result

    def _fit_tracing(self) -> list[str]:
        """Turn message traces off while a link would drop traced messages, and on again afterwards.

        Returns a warning if this call has turned them off.
        """
        servers = self.fleet.servers
        is_custom = self.fleet.topology.imported or any(
            s.overlay or s.has_custom_text for s in servers.values()
        )
        may_block = self._watch and is_custom and len(servers) > 1
        link = find_trace_blocker({name: s.settings for name, s in servers.items()}) if may_block else ""
        if bool(link) == bool(self._trace_blocker):
            return []
        self._trace_blocker, self.hub.trace = link, not link
        warning = (
            f"The permissions of {link} exclude {TRACES}, so the servers would drop traced messages. natslab "
            "does not trace messages now, and its views cannot show their paths."
        )
        return [warning] if link else []

    def leader(self, stream: str | None = None, consumer: str | None = None) -> str:
        """Return the name of the server that leads a stream, its `consumer`, or by default the meta group.

        Raises LabError if there is no leader.

        >>> lab.server(lab.leader("ORDERS")).kill()
        """
        return self._raft_group(stream, consumer).leader

    def followers(self, stream: str | None = None, consumer: str | None = None) -> list[str]:
        """Return the names of the followers of a stream, its `consumer`, or by default the meta group.

        Raises LabError if there is no leader.
        """
        return list(self._raft_group(stream, consumer).followers)

    def _raft_group(self, stream: str | None, consumer: str | None) -> leaders.RaftGroup:
        """Query and return the RAFT group of a stream or consumer, or without `stream` the meta group."""
        if stream is None:
            return self.run_coroutine(leaders.find_meta_group(self.fleet))
        return self.run_coroutine(leaders.find_group(self.fleet, self._qualify(stream), consumer))

    def _qualify(self, name: str) -> str:
        """Return the name of a stream or bucket as NAME@ACCOUNT if only a non-default account has it."""
        if len(self.fleet.accounts.application_accounts) > 1 and not loop().inside():
            self.refresh()
        return self._monitor.qualify(name)

    # --- links ----------------------------------------------------------------------------------

    def cut(self, a: str, b: str) -> list[tuple[str, str]]:
        """Cut the links between two servers or clusters: connections are reset, and new ones refused.

        Returns the pairs of server names whose links were cut. Raises CommandError for an unknown name, and
        LabError if there is no such link or all are cut already.

        >>> lab.cut("n1", "n2")
        [('n1', 'n2')]
        """
        return self.change(Link.cut, ("cut",), a, b)

    def hold(self, a: str, b: str) -> list[tuple[str, str]]:
        """Stop all traffic on the links between two servers or clusters, but keep their connections open.

        Returns the pairs of server names whose links are now held. Raises errors like `cut`.
        """
        return self.change(Link.hold, ("cut", "held"), a, b)

    def delay(self, a: str, b: str, seconds: float) -> list[tuple[str, str]]:
        """Delay all traffic between two servers or clusters by `seconds` in each direction.

        Returns the pairs of server names whose links are now delayed. Raises errors like `cut`.

        >>> lab.delay("n1", "n2", 0.2)
        [('n1', 'n2')]
        """
        return self.change(lambda link: link.delay_by(seconds), ("cut",), a, b)

    def heal(self, *names: str) -> list[tuple[str, str]]:
        """Undo `cut`, `hold` and `delay`, and return the pairs of server names whose links were healed.

        With two names of servers or clusters it heals the links between them, with one all links that leave
        it, and with none all links. Raises LabError if no link needed healing.

        >>> lab.isolate("n3")
        [('n1', 'n3'), ('n2', 'n3')]
        >>> healed = lab.heal()
        """
        return [
            link.names for link in self.run_coroutine(self.fleet.wiring.heal(*map(self._link_end, names)))
        ]

    def isolate(self, name: str) -> list[tuple[str, str]]:
        """Cut all remaining links that leave a server or cluster, and return their pairs of server names.

        Raises errors like `cut`.
        """
        return self.change(Link.cut, ("cut",), name)

    def change(
        self, act: Callable[[Link], Coroutine[Any, Any, None]], but: tuple[str, ...], *names: str
    ) -> list[tuple[str, str]]:
        """Await `act(link)` for the links between two servers or clusters, or for all links that leave one.

        Links whose state is in `but` are skipped. Returns the pairs of server names whose links were changed.
        Raises LabError if there are none.
        """
        links = self.run_coroutine(self.fleet.wiring.apply(act, but, *map(self._link_end, names)))
        return [link.names for link in links]

    def _link_end(self, name: str) -> LinkEnd:
        """Return the server or cluster called `name` as one end of links. Raises CommandError if unknown."""
        if name not in self.fleet.topology.clusters:
            self.server(name)
        return self.fleet.link_end(name)

    async def connect(self, name: str, **options: Any) -> Client:
        """Connect and return a new nats-py client on the caller's loop; views show its activity as `name`.

        `options` go to `nats.connect`. A `user` of the lab needs no password.

        >>> client = await lab.connect("shop")
        >>> await client.publish("orders.new", b"hello")
        """
        user = "app" if "password" in options else options.pop("user", "app")
        return await self.hub.connect(name, self.fleet.login(user), **options)

    def program(
        self,
        name: str,
        command: CommandLike | None = None,
        *,
        source: str | None = None,
        copies: int = 1,
        env: Mapping[str, str] | None = None,
        secrets: Mapping[str, str] | None = None,
        cwd: str | Path | None = None,
        user: str = "app",
        port: int = 0,
        wait: bool = True,
        timeout: float = READY_TIMEOUT,
    ) -> Program:
        """Start your own program in this lab, and return it once it is ready. Views show it as `name`.

        The program can be written in any language, and connects to the address in its environment variable
        NATS_URL. It is ready when every copy has subscribed or pulled; a program that only publishes is
        ready a second after connecting, or when it has exited with the code 0. It ends with the lab.

        Parameters
        ----------
        command: the program and its arguments, as a list or one string; no shell is involved. Without a
            command or `source` nothing is started: use the result's `url` for a program that you start.
        source: Python code to run instead of a command.
        copies: how many processes to start, 1 to 16. Several are shown as NAME#1, NAME#2 and so on.
        env: additional environment variables. In them and in the arguments, `$NATS_URL` becomes its address.
            Recognised secrets are masked in its output and on the tape.
        secrets: like `env`, but their values are always masked.
        cwd: its working directory; by default the current one.
        user: the lab user that it logs in as, unless it brings its own credentials.
        port: the port of its address on 127.0.0.1; by default a free one.
        wait: whether to wait until it is ready.
        timeout: the seconds within which it must connect.

        Raises CommandError for a bad argument, and LabError if the program exits or does not connect, or if
        the proxy's TLS handshake with the server fails. Nothing is left running in that case.

        Examples
        --------
        >>> billing = lab.program("billing", ["node", "worker.mjs"], copies=2)
        >>> billing.kill()
        """
        self._require_running()
        self.hub.push()
        return add_program(
            self.program_manager, name, command, source=source, copies=copies, env=env, cwd=cwd, user=user,
            secrets=secrets, port=port, timeout=timeout if wait else None,
        )  # fmt: skip

    @property
    def programs(self) -> dict[str, Program]:
        """The programs that `program` has added, and the snippets, by name.

        A snippet is listed as "snippet", "snippet2" and so on. You can also look it up by its name in views.
        """
        manager = self.program_manager
        programs = {name: Program(manager, name) for name in tuple(manager.copies)}
        return AliasDict(programs, lambda name: [manager.find_snippet(name)])

    async def client(self, name: str) -> Client:
        """Return the lab's cached client called `name`, connecting it if needed; on natslab's loop."""
        async with self._connecting:  # concurrent calls must not create two clients
            client = self._clients.get(name)
            if client is None or client.is_closed:
                client = self._clients[name] = await self.hub.connect(name, self.fleet.login())
            return client

    def tap(self, *clients: str) -> None:
        """Route new connections of these clients through a relay; the "wire" view shows their frames."""
        self.run_coroutine(self._taps.add(*clients))

    def kill_client(self, label: str) -> None:
        """Drop the connection of one of the lab's clients abruptly, as if its program had crashed.

        `label` is the client's name in views. Returns once the server has noticed, or after about a second.
        Raises CommandError if there is no such client.
        """
        client = self.hub.clients.get(label)
        if client is None:
            servers, programs = list(self.fleet.servers), map(self.program_manager.get_label, self.programs)
            names = available_hint([*servers, *programs, *sorted(self.hub.clients)], len(servers) + 6)
            if self.hub.is_external(label):
                raise CommandError(
                    f"{label} connects directly to a server, so natslab cannot stop it.",
                    "Run it with `%natslab program add`, or close its connection with "
                    "`%nats server request kick`.",
                )
            raise CommandError(f"There is no server or client called {label!r} in this lab.", names)
        run(self._sever(client))

    async def _sever(self, client: Client) -> None:
        """Drop a client's connection, and wait about a second at most until it leaves the server's connz.

        A client on natslab's loop is dropped only after the lab's clients have flushed. Buffered client
        events go onto the tape. A timeout is not an error.
        """
        server_name, cid = client.server, client.client_id
        if client.loop is loop().asyncio:
            # Flush first, or a message that the previous command published may or may not arrive.
            await self.hub.sync(1.0, without=self._frozen_servers())
            await client.sever()
        else:
            client.sever_from_outside()
        self._client_source.flush()
        if server_name and cid:
            await self.fleet.wait_disconnected(server_name, cid)

    async def reconnected(self, timeout: float = 3.0) -> None:
        """Make the auth callout, if any, serve again, and wait for the lab's clients to reconnect.

        It gives up on the clients silently after `timeout` seconds. It also waits for natslab's own
        subscriptions, without which the tape would lack the first acks and advisories.
        """
        if self.fleet.callout:
            await self.fleet.callout.serve()
        running = [name for name, server in self.fleet.servers.items() if server.state == "up"]
        watchers = map(self.fleet.connections.flush_watcher, running)
        await asyncio.gather(self.hub.wait_reconnected(timeout), *watchers)

    def run(self, command: str, body: str | None = None) -> Any:
        """Run one command on this lab, wait for it, and return its result. Nothing is printed.

        `command` is what follows `%nats`; begin it with `natslab` or `js` for the commands of those magics.
        `body` is the cell body of the `%%` form. `{=expr}` is not evaluated, so use an f-string. A command
        that keeps running, such as `sub`, returns its job. Several threads may call this at once. It always
        goes to this lab, even while an attached NATS is selected.

        Raises CommandError for a malformed command, LabError if the lab has stopped, and any other
        NatslabError of the command.

        Examples
        --------
        >>> orders = lab.run("sub 'orders.>'")
        >>> lab.run("pub orders.new hello")
        >>> orders.wait(count=1).messages[0].data
        b'hello'
        """
        self._require_running()
        with self.session.pinned(None):
            return natslab._run_command(command, body)

    def _require_running(self) -> None:
        """Raise LabError if the lab has stopped; nothing would ever stop a server that started now."""
        fence_hooks.active.check_lab(self)
        if not self.running:
            raise LabError(
                f"The lab {self.name!r} has stopped.", "Start another with Lab.start() or Lab.up()."
            )

    def run_coroutine(self, coro: Coroutine[Any, Any, T]) -> T:
        """Run `coro` on natslab's loop, wait for it and return its result; an interrupt cancels it."""
        try:
            fence_hooks.active.check_lab(self)
        except LabError:
            coro.close()  # or Python warns about it
            raise
        self.hub.activity.record()  # it may change the servers, for example by a reload
        return run(coro)

    do = run_coroutine  # the short name, which earlier editions of the lessons use

    # --- tape and views -------------------------------------------------------------------------

    def metrics(self, *, speed: float | None = None, port: int | None = None) -> Metrics:
        """Start serving Prometheus metrics and evaluating alerting rules, and return the `Metrics`.

        Later calls return the same object, and change its speed or port if one is given.

        Parameters
        ----------
        speed: the factor, 1 to 240, by which the rules' durations are shortened; at first 60.
        port: the port on 127.0.0.1; at first a free one.

        Raises CommandError for a bad speed or a port in use, and LabError if the lab has stopped.

        Examples
        --------
        >>> lab.metrics().firing
        {}
        """
        from natslab.operations.metrics import Metrics

        self.served = self.served or Metrics(self.tape, self.fleet)
        return self.served.serve(speed, port)

    def mark(self, what: Literal["run", "fault", "check", "bet"], text: str = "", ok: bool = True) -> None:
        """Append a `Mark` event to the tape, without waiting.

        `what` is its kind: a command that ran, a fault, a check or a prediction ("bet"). `text`
        describes it, and `ok` is whether it succeeded.
        """
        self.hub.activity.record()
        event = Mark(what=what, text=text, ok=ok, t=self.tape.now(), source="lab")
        loop().post(self.tape.append, event)

    @contextlib.contextmanager
    def measured(self) -> Iterator[None]:
        """Pause the reading of stored messages in a `with` block, so that it does not slow a measurement
        down.

        The messages are read afterwards.
        """
        self._streams.pause_count += 1
        try:
            yield
        finally:
            self._streams.pause_count -= 1

    def settle(self, timeout: float = 1.0) -> None:
        """Wait at most `timeout` seconds until the tape has everything that was published so far.

        It also waits until the tape agrees with the counters of streams and consumers. Reading a view does
        this by itself. Does nothing if the lab has stopped, or when called on natslab's loop. Running out of
        time is not an error.
        """
        if loop().inside() or not self.running:
            return
        self.hub.push()  # clients on the caller's loop cannot write while it blocks here
        run(self.catch_up(timeout))

    def _settle_within(self, seconds: float) -> None:
        """Begin to settle the tape, and wait at most `seconds`, without cutting short a client's flush."""
        if self.running and not loop().inside():
            self.hub.push()
            concurrent.futures.wait([loop().submit(self.catch_up(1.0))], seconds)

    def _frozen_servers(self) -> list[str]:
        """Return the names of the servers that are frozen."""
        return [name for name, server in self.fleet.servers.items() if server.state == "frozen"]

    async def catch_up(self, timeout: float) -> None:
        """Flush the clients, and wait at most about `timeout` seconds until the sources have caught up.

        Their buffered events go onto the tape. Once the traces are complete, the clients' rates are reset.
        Running out of time is not an error.
        """
        deadline = time.monotonic() + timeout
        await self.hub.sync(timeout, without=self._frozen_servers())
        await self.program_manager.proxy.sync(max(0.01, deadline - time.monotonic()))
        self._client_source.flush()
        if await self._traces.wait_until_settled(max(0.01, deadline - time.monotonic())):
            self.hub.reset_rates()
        self._client_source.flush_with_counters()
        if self._watch:
            await wait_until_settled(
                self.fleet,
                self._monitor,
                self._streams,
                self._acks,
                self._advisories,
                max(0.01, deadline - time.monotonic()),
            )
            await self.fleet.sync_links()
            self._raft.flush()

    def refresh(self) -> None:
        """Poll all servers' monitoring reports onto the tape now; this also happens once a second.

        An idle lab is polled only every five seconds. Does nothing if the lab has stopped or is not watched.
        """
        if self._watch and self.running:
            run(self._poll())

    look = refresh  # the short name, which earlier editions of the lessons use

    async def _poll(self) -> None:
        """Poll the link, monitoring, login and (if started) RAFT sources once; they append to the tape."""
        await self._link_source.poll()
        raft = [self._raft.poll()] if self._raft in self._sources else []
        await asyncio.gather(self._monitor.poll(), self._logins.poll(), *raft)

    def view(self, name: str, *of: str) -> View:
        """Return the view called `name`, such as "routing" or "raft"; equal arguments give the same object.

        `of` are filters that depend on the view, such as a subject or a stream name. The views "overview",
        "servers" and "trust" also start the polling that they need. Raises CommandError for an unknown name.

        >>> lab.run("pub orders.new hello")
        >>> lab.view("routing", "orders.>").state.last.subject
        'orders.new'
        """
        from natslab.playback.view import View

        if of and name in _JETSTREAM_VIEWS:  # again each time: the stream may not have existed before
            of = (self._qualify(of[0]), *of[1:])
        key = (name, *of)
        if key not in self._views:
            settle = self._refresh_overview if name == "overview" else self._refresh
            if name == "overview" and self.running:
                loop().submit(self._ensure_survey())
            if name == "servers" and self.running:
                loop().post(self._monitor.load.enable)
            if name == "trust" and self.running:
                loop().post(self._logins.watch_trust)
            self._views[key] = View(
                self.tape,
                name,
                of,
                settle=settle,
                settle_within=self._settle_within,
                act=self.session.button_handler(None),
                watched=self._monitor.watch,
            )
        return self._views[key]

    @property
    def views(self) -> list[View]:
        """The views that `view` has created so far."""
        return list(self._views.values())

    @property
    def survey(self) -> Survey:
        """The source that polls the servers for the overview; it starts on first use. Raises ServerError."""
        return run(self._ensure_survey())

    async def _ensure_survey(self) -> Survey:
        """Return the source that polls the servers for the overview, starting it on first use."""
        from natslab.operations.survey.source import start_lab_survey

        async with self._connecting:
            if self._survey is None:
                self._survey = await start_lab_survey(self.fleet, self.tape)
                self._sources.append(self._survey)
            return self._survey

    def _refresh_overview(self) -> None:
        """Settle the tape and poll the servers for the overview; not if stopped or on natslab's loop.

        A LabError of the poll is ignored.
        """
        if self.running and not loop().inside():
            self.settle()
            with contextlib.suppress(LabError):  # no server replies, which the view shows
                run(self.survey.poll())

    @functools.cached_property
    def permissions(self) -> Authorization:
        """The authorization tools: explained violations, the permission matrix, and the rights a client
        needs.
        """
        from natslab.sources.permissions.source import Authorization

        return Authorization(self.fleet, self.hub, self.tape, frontend.is_interactive)

    @property
    def monitor(self) -> Monitor:
        """The source that holds the servers' latest monitoring reports; reading it sends no request."""
        return self._monitor

    @property
    def watched(self) -> bool:
        """Whether events are recorded on the tape: the `watch` option of `Lab.up`."""
        return self._watch

    def _refresh(self) -> None:
        """Poll the servers and settle the tape before a view is read; skip the poll if all are frozen."""
        if all(server.state == "frozen" for server in self.fleet.servers.values()):
            # no server replies; only the activity of the lab's clients can be recorded
            self.settle(0.1)
            return
        self.refresh()
        self.settle()

    def save(self, path: str | Path, *, force: bool = False) -> Path:
        """Write the tape to the file `path` and return the path; `natslab.open` shows it without a server.

        A file that natslab did not write, or that has changed, is replaced only with `force`. Raises LabError
        if the file cannot be written, or the lab has stopped. It settles the tape first.

        >>> recording = natslab.open(lab.save("orders.tape"))
        """
        self.settle()
        return self.tape.save(path, force=force)

    def record(self, path: str | Path | None = None, *, force: bool = False) -> Block:
        """Return a `Block` that records the events of a `with` or `async with` block.

        With `path`, the recording is saved there when the block ends. `force` is as in `save`.

        >>> with lab.record() as block:
        ...     lab.run("pub orders.new hello")
        >>> block.view("routing").state.last.subject
        'orders.new'
        """
        return Block(self.tape, self.settle, path, force)

    def export(
        self, path: str | Path, views: list[str | tuple[str, ...]] | None = None, *, force: bool = False
    ) -> Path:
        """Write an HTML page on which views can be replayed without a kernel or network, and return its path.

        Each of `views` is a name, or a tuple of a name and filters; by default the views opened so far.
        Raises LabError if there are none, or if the file cannot be written. It settles the tape first.
        `force` is as in `save`.

        >>> page = lab.export("orders.html", ["routing", ("stream", "ORDERS")])
        """
        from natslab.playback.html_page import export

        self.settle()
        opened = [view.player for view in self._views.values()]
        return export(path, self.tape, opened, lambda *key: self.view(*key).player, views, force)


def open(path: str | Path) -> Recording:
    """Read a tape that `Lab.save` or `Recording.save` wrote, and return it as a `Recording`.

    Its views need no server. A file that is cut off or has damaged lines is read as far as possible; see
    `tape.torn` and `tape.damaged_lines`. Raises LabError if the file is missing, too large, not a tape, or
    from a newer natslab.

    >>> recording = natslab.open("orders.tape")
    >>> print(recording.view("routing").text())
    """
    return Recording(Tape.open(path))
