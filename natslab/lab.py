"""The lab: what a person holds. Real servers, their tape, its sources and its views."""

from __future__ import annotations

import asyncio
import contextlib
import functools
import os
import time
from collections.abc import Callable, Coroutine, Iterator, Mapping, Sequence
from pathlib import Path
from types import TracebackType
from typing import TYPE_CHECKING, Any, Literal, Never, TypeVar, Unpack

import natslab
from natslab import frontend
from natslab._util.text import available
from natslab.clients.client import Client
from natslab.clients.registry import ClientRegistry
from natslab.errors import CommandError, LabError
from natslab.lab_server import LabServer as LabServer
from natslab.loop import loop, run
from natslab.playback.recording import Block, Recording
from natslab.servers.cluster import configuring, leaders
from natslab.servers.cluster.endpoints import Mqtt, WebSocket
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.token_server import TokenServer
from natslab.servers.config.server import MB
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
from natslab.servers.proxy.link import Link
from natslab.servers.proxy.wires import End
from natslab.session import Session, current_session
from natslab.session import current_lab as current  # noqa: F401  a released import path
from natslab.sources.acks import Acks
from natslab.sources.advisories import Advisories
from natslab.sources.clients import Clients
from natslab.sources.links import Links
from natslab.sources.logins import Logins
from natslab.sources.monitor import Monitor
from natslab.sources.quiescence import settled
from natslab.sources.raft.source import RaftWire
from natslab.sources.servers import Servers
from natslab.sources.streams import Streams
from natslab.sources.tap.source import Taps
from natslab.sources.trace import Traces
from natslab.tape.event import Mark
from natslab.tape.tape import Tape

if TYPE_CHECKING:
    from natslab.metrics import Metrics
    from natslab.playback.view import View
    from natslab.servers.cluster.callout import Callout
    from natslab.servers.tls.certificates import Certificates
    from natslab.sources.permissions.source import Authorization
    from natslab.sources.survey.source import Survey

T = TypeVar("T")

_LONG = 30  # characters of a notebook's name that a picture has room for


def _called(name: str) -> str:
    """What pictures call a lab: one that nobody named, by its notebook, as Jupyter tells the kernel."""
    notebook = Path(os.environ.get("JPY_SESSION_NAME", "")).stem
    return notebook[:_LONG] if notebook and name == "lab" else name


class Lab:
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

    def __init__(
        self,
        fleet: Fleet,
        hub: ClientRegistry,
        tape: Tape,
        name: str,
        watch: bool,
    ) -> None:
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
        #: What `consumer next --hold` fetched and nobody answered: (stream, consumer, sequence) -> message.
        self.held: dict[tuple[str, str, int], Any] = {}
        self._clients: dict[str, Client] = {}  # those of natslab's own loop, by the name they were asked for
        self._connecting = asyncio.Lock()
        self.recording: Block | None = None  # by %natslab record
        self._views: dict[tuple[str, ...], View] = {}
        self._followers = Servers(fleet, hub, tape)
        self._wires = Links(fleet, hub, tape)
        self._reports = Clients(fleet, hub, tape)
        self._traces = Traces(fleet, hub, tape)
        self._monitor = Monitor(fleet, hub, tape)
        self._monitor.rerouting.add(self._traces.flush)
        self._logins = Logins(fleet, tape, self._monitor)
        self._raft = RaftWire(fleet, hub, tape, self._monitor)
        self._streams = Streams(fleet, hub, tape, self._monitor)
        self._acks = Acks(fleet, hub, tape, self._monitor)
        self._advisories = Advisories(fleet, hub, tape, self._acks, self._monitor)
        self._reports.delivering = (self._streams.delivering, self._acks.delivering)
        self._taps = Taps(fleet, hub, tape)
        self._survey: Survey | None = None
        self.served: Metrics | None = None
        hub.explain = lambda *violation: self.permissions.explain(*violation)
        self._watch = watch
        self._started: list[Any] = []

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
        **topology: Never,
    ) -> Lab:
        """Start the lab of this kernel or program, make it the target of commands, and return it.

        If it is running already, and no options or the same options are given, return it unchanged. A `with`
        block stops the lab only if this call started it.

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
        topology: only for programs of release 0.1, which could set any other field of `Topology`.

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
        if count == 1 and not clustered:
            wanted = single(**options, **topology)
        else:
            wanted = cluster(count, wires=wires, **options, **topology)
        any_lab = servers is None and (name, watch, wires) == ("lab", True, True) and wanted == single()
        return cls._up(wanted, name, watch, reuse_any=any_lab)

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
        """Return the current session's lab if it matches, or start one; either way it becomes the target."""
        session = current_session()
        with session.start_lock:
            if (lab := session.lab) is None:
                progress = frontend.Progress()
                lab = progress.run(cls._start(topology, name, watch, progress.update))
                lab.running = lab._newly_started = True
                session.set_lab(lab)
            elif reuse_any or (lab.fleet.topology == topology and lab.name == name):
                lab._newly_started = False
                if session.remote is not None:
                    session.select(None)
            else:
                raise LabError("Another lab is up in this kernel.", "Stop it first: %natslab down")
            return lab

    @classmethod
    async def _start(cls, topology: Topology, name: str, watch: bool, waits: Callable[[str], None]) -> Lab:
        tape = Tape(lab=_called(name))
        waits(f"nats-server {topology.version} is fetched" if topology.version else "")
        try:
            fleet = await Fleet.start(topology)
        except BaseException:
            tape.close()
            raise
        lab = cls(fleet, ClientRegistry(trace=watch), tape, name, watch)
        try:
            # Together: what the servers do to get ready is worth seeing.
            together = asyncio.ensure_future(fleet.ready(waits))
            try:
                await lab._open()
                await together
            finally:
                together.cancel()
        except BaseException:
            await lab._close()
            raise
        return lab

    async def _open(self) -> None:
        await self._logins.start()  # refusals are explained in a lab that nobody watches, too
        if self._watch:
            clustered = bool(self.fleet.topology.clusters)
            sources: tuple[Any, ...] = (
                self._followers,
                self._wires,
                *([self._raft] if clustered else []),
                self._reports,
                self._traces,
                self._acks,
                self._advisories,
                self._streams,
                self._monitor,
            )
            for source in sources:
                await source.start()
                self._started.append(source)

    async def _close(self) -> None:
        if self.served:
            await self.served.stop()
        for handle in list(self.jobs.values()):
            handle.stop()
        # Who follows the servers comes first and stays to the end: that they went down is on the tape.
        for source in reversed(self._started[1:]):
            await source.stop()
        await self._logins.stop()
        await self.hub.close()
        await self._taps.stop()
        await self.fleet.stop()
        for source in self._started[:1]:
            await source.stop()
        self.tape.close()

    def down(self) -> None:
        """Stop every server and remove what the lab kept; its tape and views stay readable."""
        for view in self.views:
            view._lab_ends()
        self.running = False
        if self.session.lab is self:
            self.session.set_lab(None)
        if self._owns_session:
            self.session.close()
        run(self._close())

    def __enter__(self) -> Lab:
        self._stop_on_exit.append(self._newly_started)
        self._newly_started = False
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        # ExitStack.push calls this without __enter__.
        if not self._stop_on_exit or self._stop_on_exit.pop():
            self.down()

    def __repr__(self) -> str:
        servers = ", ".join(f"{s.name} {s.state}" for s in self.fleet.servers.values())
        return f"{self.name}: {servers}"

    # --- servers and connections --------------------------------------------------------------

    @property
    def url(self) -> str:
        """One server with the learner's credentials: any NATS client connects with it.

        With nkeys or JWTs only the address, because a URL cannot carry them: use `login`.
        """
        return self.fleet.url()

    @property
    def login(self) -> dict[str, Any]:
        """For `await nats.connect(**lab.login)`; such a client fails over to other servers."""
        return self.fleet.login()

    @property
    def callout(self) -> Callout:
        """The auth callout service. Raises LabError unless the lab was started with auth="callout"."""
        if self.fleet.callout is None:
            raise LabError("This lab has no auth callout.", "%natslab down, then: %natslab up --auth callout")
        return self.fleet.callout

    @property
    def websocket(self) -> WebSocket:
        """The listener of a lab with websocket=True, or origins=[…]. Raises LabError."""
        return WebSocket(self.fleet)

    @property
    def mqtt(self) -> Mqtt:
        """The listener of a lab with mqtt=True. Raises LabError."""
        return Mqtt(self.fleet)

    def login_of(self, user: str) -> dict[str, Any]:
        """As `login`, for a user that was added. Raises LabError when there is none."""
        return self.fleet.login(user)

    def token_server(self) -> TokenServer:
        """A small server beside the lab that takes a token, which one with users cannot: `.url`, `.token`."""
        return self.do(self.fleet.token_server())

    def add_account(self, name: str, **limits: Any) -> None:
        """Add an account; `limits` are the flags of `%natslab account add`: js_streams=2. Raises LabError."""
        self.do(self.fleet.accounts.add(name, **limits))

    def add_user(self, name: str, account: str | None = None, **permissions: Any) -> None:
        """Add a user; `permissions` are the flags of `%natslab user add`: pub_allow=[…]. Raises LabError."""
        self.do(self.fleet.accounts.add_user(name, account, **permissions))

    @property
    def certificates(self) -> Certificates:
        """Those of a lab with `tls=True`, `mutual=True` or `tls_first=True`. Raises LabError in others."""
        if self.fleet.certificates is None:
            raise LabError(
                "This lab has no TLS.", "Start one that has: %natslab down, then %natslab up --tls"
            )
        return self.fleet.certificates

    @property
    def servers(self) -> dict[str, LabServer]:
        """The servers by name."""
        return {name: LabServer(self, s) for name, s in self.fleet.servers.items()}

    def server(self, name: str) -> LabServer:
        """The server called `name`. Raises CommandError with the names there are."""
        if name not in self.fleet.servers:
            raise CommandError(
                f"There is no server called {name!r} in this lab.", available(self.fleet.servers)
            )
        return LabServer(self, self.fleet.servers[name])

    def add(self, name: str | None = None, cluster: str | None = None) -> LabServer:
        """Start one more server: of that cluster, or another leafnode; named like the others if not said.

        Raises LabError when there is no place for it, ServerError when it does not start.
        """
        progress = frontend.Progress()
        return LabServer(self, progress.run(self.fleet.add(name, cluster, progress.update)))

    def remove(self, name: str, *, force: bool = False) -> list[str]:
        """Take a server away for good; returns the streams that have fewer replicas than they should then.

        Raises LabError when the lab cannot be without it, or (unless `force`) streams would be lost.
        """
        self.server(name)
        return self.do(self.fleet.remove(name, force=force))

    def configure(
        self, text: str, server: str | None = None, *, reset: bool = False, force: bool = False
    ) -> configuring.Configured:
        """Lay any nats-server configuration over that of one server, or of all; it stays on loopback.

        They reload, or restart where they must. `reset` first forgets what earlier calls added; `force`
        restarts also when a stream in memory is lost. The result's `kept` and `warnings` list what does not
        take effect as written. Raises LabError; then nothing has changed.
        """
        names = [server] if server else list(self.fleet.servers)
        clients = self.hub.on_this_loop
        done = self.do(
            configuring.configure(self.fleet, text, names, reset=reset, force=force, clients=clients)
        )
        if done.restarted:
            self.do(self.reconnected())
        self.look()
        return done

    def leader(self, stream: str | None = None, consumer: str | None = None) -> str:
        """The server that leads a stream, one of its consumers, or JetStream's meta group.

        Raises LabError when there is none.
        """
        return self._group(stream, consumer).leader

    def followers(self, stream: str | None = None, consumer: str | None = None) -> list[str]:
        """The other servers of that group."""
        return list(self._group(stream, consumer).followers)

    def _group(self, stream: str | None, consumer: str | None) -> leaders.Group:
        if stream is None:
            return self.do(leaders.meta(self.fleet))
        return self.do(leaders.group(self.fleet, stream, consumer))

    # --- wires ----------------------------------------------------------------------------------

    def cut(self, a: str, b: str) -> list[tuple[str, str]]:
        """Cut the wires between two servers or clusters: connections are reset, new ones refused.

        Returns which. Raises LabError when there is none, or none that is not cut.
        """
        return self.change(Link.cut, ("cut",), a, b)

    def hold(self, a: str, b: str) -> list[tuple[str, str]]:
        """Let nothing through the wires between two servers or clusters; their connections stay open.

        Returns which. Raises LabError as `cut`.
        """
        return self.change(Link.hold, ("cut", "held"), a, b)

    def delay(self, a: str, b: str, seconds: float) -> list[tuple[str, str]]:
        """Let everything between two servers or clusters arrive so much later, each way.

        Returns which wires. Raises LabError as `cut`.
        """
        return self.change(lambda link: link.delay_by(seconds), ("cut",), a, b)

    def heal(self, *names: str) -> list[tuple[str, str]]:
        """Make wires whole again: between two servers or clusters, all that lead away from one, or all.

        Returns which were healed. Raises LabError when none was in need of it.
        """
        return [link.names for link in self.do(self.fleet.wiring.heal(*map(self._end, names)))]

    def isolate(self, name: str) -> list[tuple[str, str]]:
        """Cut every wire that leads away from a server or cluster and is not cut yet.

        Returns which. Raises LabError.
        """
        return self.change(Link.cut, ("cut",), name)

    def change(
        self, act: Callable[[Link], Coroutine[Any, Any, None]], but: tuple[str, ...], *names: str
    ) -> list[tuple[str, str]]:
        """Do this to the wires between two servers or clusters, or all of one, whose state is none of `but`.

        Returns which. Raises LabError when there is none.
        """
        links = self.do(self.fleet.wiring.change(act, but, *map(self._end, names)))
        return [link.names for link in links]

    def _end(self, name: str) -> End:
        if name not in self.fleet.topology.clusters:
            self.server(name)
        return self.fleet.end(name)

    async def connect(self, name: str, **options: Any) -> Client:
        """A nats-py client called `name` on the caller's loop; the pictures show what it does.

        `options` are those of `nats.connect`; a `user` of the lab needs no password.
        """
        user = "app" if "password" in options else options.pop("user", "app")
        return await self.hub.connect(name, self.fleet.login(user), **options)

    async def client(self, name: str) -> Client:
        """The lab's own client called `name`, on natslab's loop: made once and kept."""
        async with self._connecting:  # two at once would make two
            known = self._clients.get(name)
            if known is None or known.is_closed:
                known = self._clients[name] = await self.hub.connect(name, self.fleet.login())
            return known

    def tap(self, *clients: str) -> None:
        """Let new connections of these names pass a relay; the view "wire" shows what it sees."""
        self.do(self._taps.add(*clients))

    def kill_client(self, label: str) -> None:
        """Cut the connection of a client of this lab without a word, as if its program died.

        Returns when the server has noticed. Raises CommandError when there is no such client.
        """
        client = self.hub.clients.get(label)
        if client is None:
            servers = list(self.fleet.servers)
            names = available([*servers, *sorted(self.hub.clients)], len(servers) + 6)
            raise CommandError(f"There is neither a server nor a client called {label!r} here.", names)
        run(self._sever(client))

    async def _sever(self, client: Client) -> None:
        place, cid = client.server, client.client_id
        if client.loop is loop().asyncio:
            # Otherwise chance decides whether a message that the previous command published still arrives.
            await self.hub.sync(1.0, without=self._frozen_servers())
            await client.sever()
        else:
            client.sever_from_outside()
        self._reports.flush()
        server = self.fleet.servers.get(place)
        for _ in range(100):
            if server is None or server.state != "up":
                return
            report = await self.fleet.ask(place, "connz")
            if cid not in {c["cid"] for c in report.get("connections", [])}:
                return
            await asyncio.sleep(0.01)

    async def reconnected(self, timeout: float = 3.0) -> None:
        """Wait until the lab's own clients are connected again, at most `timeout` seconds."""
        if self.fleet.callout:
            await self.fleet.callout.serve()
        await self.hub.reconnected(timeout)

    def run(self, command: str, body: str | None = None) -> Any:
        """Run one command on this lab, wait for it, and return its result. Nothing is printed.

        `command` is what follows `%nats`; begin it with `natslab` or `js` for the commands of those magics.
        `body` is the cell body of the `%%` form. `{=expr}` is not evaluated, so use an f-string. A command
        that keeps running, such as `sub`, returns its job. Several threads may call this at once.

        Raises CommandError for a malformed command, LabError if the lab has stopped, and any other
        NatslabError of the command.

        Examples
        --------
        >>> orders = lab.run("sub 'orders.>'")
        >>> lab.run("pub orders.new hello")
        >>> orders.wait(count=1).messages[0].data
        b'hello'
        """
        if not self.running:
            raise LabError(
                f"The lab {self.name!r} has stopped.", "Start another with Lab.start() or Lab.up()."
            )
        with self.session.pinned(None):
            return natslab._run_command(command, body)

    def do(self, coro: Coroutine[Any, Any, T]) -> T:
        """Run `coro` on natslab's loop and wait for it; an interrupt cancels it."""
        return run(coro)

    # --- what happened --------------------------------------------------------------------------

    def metrics(self, *, speed: float | None = None, port: int | None = None) -> Metrics:
        """Serve Prometheus metrics and evaluate the alerting rules, as `%natslab metrics`."""
        from natslab.metrics import Metrics

        self.served = self.served or Metrics(self.tape, self.fleet)
        return self.served.serve(speed, port)

    def mark(self, what: Literal["run", "fault", "check", "bet"], text: str = "", ok: bool = True) -> None:
        """Put a sign on the tape: a line that ran, a fault, a check, a bet."""
        event = Mark(what=what, text=text, ok=ok, t=self.tape.now(), source="lab")
        loop().post(self.tape.append, event)

    @contextlib.contextmanager
    def measured(self) -> Iterator[None]:
        """Meanwhile what streams store is not read along, which costs time; it is read afterwards."""
        self._streams.resting += 1
        try:
            yield
        finally:
            self._streams.resting -= 1

    def settle(self, timeout: float = 1.0) -> None:
        """Wait until everything that was published so far is on the tape, at most `timeout` seconds.

        Of streams and consumers: until their counters are those of the tape.
        """
        if loop().inside() or not self.running:
            return
        self.hub.push()  # clients of the caller's loop cannot write while it waits here
        run(self._settle(timeout))

    def _frozen_servers(self) -> list[str]:
        return [name for name, server in self.fleet.servers.items() if server.state == "frozen"]

    async def _settle(self, timeout: float) -> None:
        end = time.monotonic() + timeout
        await self.hub.sync(timeout, without=self._frozen_servers())
        self._reports.flush()
        if await self._traces.settled(max(0.01, end - time.monotonic())):
            self.hub.cool()
        self._reports.read()
        if self._watch:
            await settled(
                self.fleet,
                self._monitor,
                self._streams,
                self._acks,
                self._advisories,
                max(0.01, end - time.monotonic()),
            )
            await self.fleet.caught_up()
            self._raft.flush()

    def look(self) -> None:
        """Ask every server now what it would report by itself once a second."""
        if self._watch and self.running:
            run(self._look())

    async def _look(self) -> None:
        await self._wires.poll()
        raft = [self._raft.poll()] if self._raft in self._started else []
        await asyncio.gather(self._monitor.poll(), self._logins.poll(), *raft)

    def view(self, name: str, *of: str) -> View:
        """The view called `name`, e.g. "routing"; `of` narrows it, e.g. to a subject.

        Raises CommandError for an unknown name.
        """
        from natslab.playback.view import View

        key = (name, *of)
        if key not in self._views:
            settle = self._surveyed if name == "overview" else self._settled_look
            if name == "overview" and self.running:
                loop().submit(self._surveying())
            if name == "servers" and self.running:
                loop().post(self._monitor.load.follow)
            if name == "trust" and self.running:
                loop().post(self._logins.follow)
            self._views[key] = View(
                self.tape,
                name,
                of,
                settle=settle,
                act=self.session.button_handler(None),
                watched=self._monitor.watch,
            )
        return self._views[key]

    @property
    def views(self) -> list[View]:
        """The views that were asked for so far."""
        return list(self._views.values())

    @property
    def survey(self) -> Survey:
        """The source of the overview; it asks nothing before somebody wants it. Raises ServerError."""
        return run(self._surveying())

    async def _surveying(self) -> Survey:
        from natslab.sources.survey.source import of_lab

        async with self._connecting:
            if self._survey is None:
                self._survey = await of_lab(self.fleet, self.tape)
                self._started.append(self._survey)
            return self._survey

    def _surveyed(self) -> None:
        if self.running and not loop().inside():
            self.settle()
            with contextlib.suppress(LabError):  # no server answers, as the picture says
                run(self.survey.poll())

    @functools.cached_property
    def permissions(self) -> Authorization:
        """Violations with their rules, the permission matrix, and what a client needs."""
        from natslab.sources.permissions.source import Authorization

        return Authorization(self.fleet, self.hub, self.tape, frontend.is_interactive)

    @property
    def monitor(self) -> Monitor:
        """What the servers said last; whoever reads it asks nobody."""
        return self._monitor

    @property
    def watched(self) -> bool:
        """Whether sources record what happens."""
        return self._watch

    def _settled_look(self) -> None:
        if all(server.state == "frozen" for server in self.fleet.servers.values()):
            self.settle(0.1)  # nobody answers; only what the lab's own clients did can still be told
            return
        self.look()
        self.settle()

    def save(self, path: str | Path) -> Path:
        """Write the tape to `path`; `natslab.open` shows it again without a server."""
        self.settle()
        return self.tape.save(path)

    def record(self, path: str | Path | None = None) -> Block:
        """Records exactly one block: `with lab.record() as rec:`; afterwards `rec.view("queue")`.

        With `path` it is saved there when the block ends. `async with` works too.
        """
        return Block(self.tape, self.settle, path)

    def export(self, path: str | Path, views: list[str | tuple[str, ...]] | None = None) -> Path:
        """Write one HTML page on which views can be scrubbed without kernel and network.

        `views`: names, or tuples of a name and what narrows it; those that were opened when left out.
        Raises LabError when it cannot be written or no view was opened.
        """
        from natslab.playback.html_page import export

        self.settle()
        opened = [view.player for view in self._views.values()]
        return export(path, self.tape, opened, lambda *key: self.view(*key).player, views)


def open(path: str | Path) -> Recording:
    """A tape that `lab.save` or `Recording.save` wrote. Raises LabError when it cannot be read."""
    return Recording(Tape.open(path))
