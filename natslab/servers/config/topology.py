"""Describe a lab's servers, and derive their configurations and the links between them."""

from __future__ import annotations

import dataclasses
import itertools
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import ClassVar, Literal, TypeAlias, TypedDict, get_args

from natslab._system.paths import check_file_name
from natslab._util.text import available_hint, did_you_mean
from natslab.errors import LabError
from natslab.servers.config import endpoints, tenancy
from natslab.servers.config import server as server_config
from natslab.servers.config.links import RANDOM_PORT, Cluster, Gateway, LeafListener, LeafRemote
from natslab.servers.config.server import (
    BUILTIN_ACCOUNTS,
    LAB,
    LEARNER,
    SYS,
    Account,
    Config,
    Passwords,
    Target,
)
from natslab.servers.config.syntax import Settings
from natslab.servers.config.trust import Trust

LinkType: TypeAlias = Literal["route", "gateway", "leafnode"]
PortLookup: TypeAlias = Callable[[LinkType, str, str], int]

DEFAULT_CLUSTER = "C1"  # the name of a lab's only cluster
MAX_SERVERS = 9  # per lab
AuthMode: TypeAlias = Literal["users", "nkeys", "jwt", "callout"]  # besides plain passwords
AUTH_MODES: tuple[str, ...] = get_args(AuthMode)
Mappings: TypeAlias = Mapping[str, str | Sequence[Target]]


class LabOptions(TypedDict, total=False):
    """The options that labs of every shape accept; `Lab.up` describes them."""

    store: str | Path | None
    port: int | None
    max_payload: int
    mappings: Mappings | None
    http: bool
    auth: AuthMode | None
    tls: bool
    mutual: bool
    tls_first: bool
    websocket: bool
    origins: Sequence[str]
    mqtt: bool
    version: str | None


@dataclass(frozen=True)
class LinkSpec:
    """A pair of servers to connect: in the lab's order, or a leafnode (`a`) and its hub (`b`)."""

    a: str
    b: str
    type: LinkType = "route"


@dataclass(frozen=True)
class Topology:
    """The names of a lab's servers, in order, and their shared options. Compared by value.

    `port` is the first server's on 127.0.0.1 (None: the system picks). `store` is a folder that outlives the
    lab, with a subfolder per server (None: a temporary one). `http` opens the unauthenticated monitoring
    port. `max_payload` is bytes. `auth` is one of AUTH_MODES (None: passwords).
    """

    #: Whether the servers run a user's own files; see `ImportedTopology`.
    imported: ClassVar[bool] = False

    names: tuple[str, ...]
    port: int | None = None
    max_payload: int = server_config.MB
    mappings: Mapping[str, tuple[Target, ...]] = field(default_factory=dict)  # of the learner's account
    store: Path | None = None
    http: bool = False
    clusters: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # name -> its servers
    hubs: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # leafnode -> servers of its hub
    wires: bool = True  # connections between servers pass through the proxy
    auth: str | None = None
    tls: bool = False  # clients must use TLS; each of the next two implies it
    mutual: bool = False  # clients must present a certificate
    tls_first: bool = False  # the handshake comes before the server's INFO
    websocket: bool = False  # a listener at each server; `origins` implies it
    origins: tuple[str, ...] = ()  # the only origins that may connect to it
    mqtt: bool = False
    # the initial nats-server version, such as "2.14"; None: the installed one
    version: str | None = None
    storage: int = 0  # the bytes that JetStream may reserve, in memory and on disk; 0: a lab's usual limits

    def __post_init__(self) -> None:
        """Turn on implied options (`tls`, `websocket`). Raises LabError for invalid or conflicting ones."""
        object.__setattr__(self, "tls", self.tls or self.mutual or self.tls_first)
        object.__setattr__(self, "origins", endpoints.validate_origins(self.origins))
        object.__setattr__(self, "websocket", self.websocket or bool(self.origins))
        if self.mqtt and self.auth in ("nkeys", "jwt"):
            raise LabError(
                f"--auth {self.auth} requires clients to sign a nonce, which MQTT clients cannot do.",
                "Omit --auth, or use --auth users or --auth callout.",
            )
        if self.auth is not None and self.auth not in AUTH_MODES:
            raise LabError(f"{self.auth!r} is not a known authentication mode.", available_hint(AUTH_MODES))
        if self.auth in ("jwt", "callout") and self.hubs:
            mode = "in operator mode" if self.auth == "jwt" else "with an auth callout"
            raise LabError(
                f"A lab with leafnodes cannot run {mode}.",
                "Omit --auth, or start a cluster instead by running: %natslab up --servers 3 --auth "
                f"{self.auth}",
            )

    @property
    def pairs(self) -> tuple[LinkSpec, ...]:
        """All directly connected pairs of servers: routes, then gateways, then leafnode connections."""
        routes = [
            LinkSpec(a, b) for names in self.clusters.values() for a, b in itertools.combinations(names, 2)
        ]
        gateways = [
            LinkSpec(a, b, "gateway")
            for group in self.superclusters
            for first, second in itertools.combinations(group, 2)
            for a, b in itertools.product(self.clusters[first], self.clusters[second])
        ]
        leafs = [LinkSpec(leaf, hub, "leafnode") for leaf, hubs in self.hubs.items() for hub in hubs]
        return (*routes, *gateways, *leafs)

    @property
    def links(self) -> tuple[LinkSpec, ...]:
        """The pairs that are connected through the proxy: all of them, or none if `wires` is off."""
        return self.pairs if self.wires else ()

    @property
    def default_servers(self) -> tuple[str, ...]:
        """The names of the servers that clients use by default: the first cluster, and no leafnodes."""
        first = next(iter(self.clusters.values()), self.names)
        return tuple(name for name in first if name not in self.hubs)

    @property
    def superclusters(self) -> tuple[tuple[str, ...], ...]:
        """The names of the clusters in each group that gateways connect: one group with all of them."""
        return (tuple(self.clusters),) if self.clusters else ()

    @property
    def meta_groups(self) -> tuple[tuple[str, ...], ...]:
        """The servers of each JetStream meta group, that of the default servers first."""
        groups = dict.fromkeys(self.meta_group_of(name) for name in self.names if self.cluster_of(name))
        return tuple(filter(None, groups))

    @property
    def meta_members(self) -> tuple[str, ...]:
        """The servers of the first JetStream meta group; none without clustered JetStream."""
        return next(iter(self.meta_groups), ())

    @property
    def default_account(self) -> str:
        """The account of the default user."""
        return LEARNER

    @property
    def system_account(self) -> str:
        """The name of the system account."""
        return SYS

    @property
    def internal_accounts(self) -> tuple[str, ...]:
        """The accounts that views leave out: the system account, and natslab's own."""
        return SYS, LAB

    @property
    def imported_accounts(self) -> tuple[Account, ...]:
        """The accounts that the user's files define."""
        return ()

    @property
    def import_arguments(self) -> tuple[str, ...]:
        """The arguments of `%natslab up` that import the user's files; none for any other lab."""
        return ()

    def system_account_of(self, name: str) -> str:
        """Return the name of a server's system account."""
        return SYS

    def imported_settings(self, name: str) -> Settings:
        """Return the canonical settings that a server gets from the user's files."""
        return {}

    def gateway_peers(self, cluster: str) -> tuple[str, ...]:
        """Return the names of the other clusters that gateways connect with this one."""
        group = next((group for group in self.superclusters if cluster in group), ())
        return tuple(other for other in group if other != cluster)

    def system_of(self, name: str) -> tuple[str, ...]:
        """Return the servers that routes and gateways connect with this one, including itself."""
        group = next((group for group in self.superclusters if self.cluster_of(name) in group), ())
        return tuple(member for cluster in group for member in self.clusters[cluster]) or (name,)

    def meta_group_of(self, name: str) -> tuple[str, ...]:
        """Return the voters of the meta group that serves a server's clients: only JetStream servers vote."""
        return tuple(filter(self.has_jetstream, self.system_of(name)))

    def replica_hosts(self, name: str) -> tuple[str, ...]:
        """Return the servers of this one's cluster that have JetStream; none if it is in no cluster."""
        return tuple(filter(self.has_jetstream, self.clusters.get(self.cluster_of(name), ())))

    def has_jetstream(self, name: str) -> bool:
        """Return whether JetStream is enabled on a server."""
        return True

    def uses_tls(self, name: str) -> bool:
        """Return whether a server's client port uses TLS."""
        return self.tls

    def leaf_connections(self, name: str) -> int:
        """Return how many connections a leafnode opens at least."""
        return 1

    def listens_for_leafnodes(self, name: str) -> bool:
        """Return whether a server has a leafnode port."""
        return any(name in hubs for hubs in self.hubs.values())

    def servers_of(self, user: str) -> tuple[str, ...]:
        """Return the servers that a user connects to by default."""
        return self.default_servers

    @property
    def account_aliases(self) -> dict[str, str]:
        """Each account that a leafnode connects to one of another name on its hub -> that name."""
        return dict(getattr(self, "same_accounts", {}))  # only an imported topology has any

    def stream_label(self, account: str, stream: str) -> str:
        """Return a stream's name in views: its own in the default account (or ""), and else NAME@ACCOUNT."""
        return stream if account in ("", self.default_account) else f"{stream}@{account}"

    def initial_accounts(self, passwords: Passwords) -> tuple[Account, ...]:
        """Return the accounts with which the lab starts."""
        return server_config.lab_accounts(passwords, self.mappings)

    def cluster_of(self, name: str) -> str:
        """Return the name of a server's cluster; "" if it is in none."""
        return next((cluster for cluster, names in self.clusters.items() if name in names), "")

    def domain_of(self, name: str) -> str:
        """Return a server's JetStream domain: its cluster's name or its own; "" without leafnodes."""
        return (self.cluster_of(name) or name) if self.hubs and name in self.names else ""

    def listener_types(self, name: str) -> tuple[LinkType, ...]:
        """Return the link types (route, gateway, leafnode) for which a server listens."""
        cluster = self.cluster_of(name)
        types: list[LinkType] = []
        if cluster:
            types.append("route")
        if self.gateway_peers(cluster):
            types.append("gateway")
        if self.listens_for_leafnodes(name):
            types.append("leafnode")
        return tuple(types)

    def with_server(self, name: str, cluster: str = "") -> Topology:
        """Return a copy with another server: in `cluster`, or if that is "" as a leafnode of the hub.

        A server that joins the hub's cluster also becomes a hub of its leafnodes.
        """
        names = (*self.names, name)
        if not cluster:
            return dataclasses.replace(self, names=names, hubs={**self.hubs, name: self.default_servers})
        clusters = {
            group: (*members, name) if group == cluster else members
            for group, members in self.clusters.items()
        }
        hubs = {
            leaf: (*targets, name) if set(targets) == set(self.clusters[cluster]) else targets
            for leaf, targets in self.hubs.items()
        }
        return dataclasses.replace(self, names=names, clusters=clusters, hubs=hubs)

    def without_server(self, name: str) -> Topology:
        """Return a copy without the named server."""
        clusters = {
            group: tuple(member for member in members if member != name)
            for group, members in self.clusters.items()
        }
        hubs = {
            leaf: tuple(hub for hub in targets if hub != name)
            for leaf, targets in self.hubs.items()
            if leaf != name
        }
        names = tuple(server for server in self.names if server != name)
        return dataclasses.replace(self, names=names, clusters=clusters, hubs=hubs)

    def configs(
        self,
        passwords: Passwords,
        folder: Path,
        store: Path | None,
        dial: PortLookup | None = None,
        trust: Trust | None = None,
        accounts: tuple[Account, ...] = (),
    ) -> dict[str, Config]:
        """Return each server's Config by name, with its files in `folder`/NAME and store in `store`/NAME.

        `dial(type, a, b)` returns the port at which `a` reaches `b`, and `dial(type, b, b)` that of `b`.
        Without `store`, the store is `folder`/NAME/store. `accounts` defaults to the three built-in ones.
        """
        dial = dial or _no_dial_port
        accounts = accounts or self.initial_accounts(passwords)
        added = tuple(account.name for account in accounts if account.name not in BUILTIN_ACCOUNTS)
        at_hub, at_edge = tenancy.for_hub(accounts, passwords.peer), tenancy.for_leafnode(accounts)
        configs = {}
        for name in self.names:
            types = self.listener_types(name)
            ports = {type: dial(type, name, name) for type in types}
            hubs = tuple(dial("leafnode", name, hub) for hub in self.hubs.get(name, ()))
            configs[name] = Config(
                name=name,
                accounts=at_hub if "leafnode" in types else at_edge if hubs else accounts,
                store=(store / name) if store else (folder / name / "store"),
                log=folder / name / "log",
                port=self.port if self.port is not None and name == self.names[0] else RANDOM_PORT,
                http=RANDOM_PORT if self.http else None,
                max_payload=self.max_payload,
                max_mem=self.storage or Config.max_mem,
                max_file=self.storage or Config.max_file,
                cluster=self._make_cluster(name, passwords, dial, ports["route"])
                if "route" in ports
                else None,
                gateway=self._make_gateway(name, passwords, dial, ports["gateway"])
                if "gateway" in ports
                else None,
                leafs=LeafListener(ports["leafnode"], advertised=bool(self.version))
                if "leafnode" in ports
                else None,
                remote=LeafRemote(hubs, passwords.peer, added) if hubs else None,
                domain=self.domain_of(name),
                trust=trust,
                forwards_jetstream=not self.has_jetstream(name) and bool(self.meta_group_of(name)),
            )
        return configs

    def _make_cluster(self, name: str, passwords: Passwords, dial: PortLookup, port: int) -> Cluster:
        """Return a server's Cluster settings, listening on `port` and with a route to each peer."""
        cluster = self.cluster_of(name)
        routes = tuple(dial("route", name, peer) for peer in self.clusters[cluster] if peer != name)
        return Cluster(cluster, passwords.peer, routes, port, hidden=self.wires)

    def _make_gateway(self, name: str, passwords: Passwords, dial: PortLookup, port: int) -> Gateway:
        """Return a server's Gateway settings: its own `port`, and the ports of all other clusters."""
        remotes = {
            cluster: tuple(dial("gateway", name, peer) for peer in self.clusters[cluster])
            for cluster in self.gateway_peers(self.cluster_of(name))
        }
        return Gateway(passwords.peer, remotes, port, hidden=self.wires)


def _no_dial_port(type: LinkType, a: str, b: str) -> int:
    """Always raise LabError: the default `dial`, for topologies without links."""
    raise LabError(
        f"No port is configured for {a} to connect to {b}.",
        "Specify the ports that the servers use to connect to each other.",
    )


def single(**options: object) -> Topology:
    """Return the topology of one server, n1. `options` are those of LabOptions."""
    return _make_topology(("n1",), options)


def cluster(
    servers: int = 3, *, name: str = DEFAULT_CLUSTER, wires: bool = True, **options: object
) -> Topology:
    """Return the topology of one cluster of `servers` servers: n1, n2, ... Raises LabError unless 1 to 9.

    A cluster of one has no JetStream until a second server joins.
    """
    if not 1 <= servers <= MAX_SERVERS:
        raise LabError(
            f"A lab cannot run a cluster of {servers} servers.",
            f"Use between 1 and {MAX_SERVERS} servers. A typical cluster has 3 servers, or 5 if it must "
            "tolerate two simultaneous failures.",
        )
    names = tuple(f"n{i}" for i in range(1, servers + 1))
    return _make_topology(names, options, clusters={name: names}, wires=wires)


def supercluster(sizes: Mapping[str, int], *, wires: bool = True, **options: object) -> Topology:
    """Return the topology of clusters connected by gateways. Raises LabError for bad names or sizes.

    `{"EAST": 3, "WEST": 3}` gives the servers EAST-n1, EAST-n2, and so on.
    """
    if len(sizes) < 2:
        raise LabError(
            "A supercluster needs at least two clusters.",
            "Specify the name and size of each cluster, for example: EAST=3 WEST=3",
        )
    for name, size in sizes.items():
        _check_name(name, "cluster")
        if size < 1:
            raise LabError(
                f"A cluster cannot have {size} servers.",
                f"Give cluster {name} at least one server.",
            )
    if sum(sizes.values()) > MAX_SERVERS:
        raise LabError(
            f"A lab cannot have {sum(sizes.values())} servers.",
            f"Use at most {MAX_SERVERS} servers in total.",
        )
    clusters = {name: tuple(f"{name}-n{i}" for i in range(1, size + 1)) for name, size in sizes.items()}
    names = tuple(itertools.chain.from_iterable(clusters.values()))
    return _make_topology(names, options, clusters=clusters, wires=wires)


def leafnodes(
    hub: str = "hub",
    edges: Sequence[str] = ("edge1",),
    *,
    servers: int = 1,
    wires: bool = True,
    **options: object,
) -> Topology:
    """Return the topology of a hub and its leafnodes, each with a JetStream domain of its own name.

    With `servers` above 1 the hub is a cluster of that name: n1, n2, ... Raises LabError.
    """
    names = (hub, *edges)
    if not edges:
        raise LabError(
            "A hub needs at least one leafnode.",
            "List at least one leafnode name after the hub's name, for example: hub edge1",
        )
    for name in names:
        _check_name(name, "server")
    hubs = tuple(f"n{i}" for i in range(1, servers + 1)) if servers > 1 else (hub,)
    if len({*names, *hubs}) < len({*hubs, hub}) + len(edges):
        raise LabError(
            "Two servers cannot have the same name.",
            "Give each server a unique name, for example: hub edge1 edge2",
        )
    names = (*hubs, *edges)
    if len(names) > MAX_SERVERS:
        raise LabError(f"A lab cannot have {len(names)} servers.", f"Use at most {MAX_SERVERS} servers.")
    clusters = {hub: hubs} if servers > 1 else {}
    return _make_topology(names, options, clusters=clusters, hubs=dict.fromkeys(edges, hubs), wires=wires)


def _check_name(name: str, kind: str) -> None:
    """Raise LabError unless `name` is a valid name for a server or cluster (`kind`)."""
    is_word = name.isascii() and name.replace("-", "").replace("_", "").isalnum() and len(name) <= 32
    if not is_word or not name[0].isalpha():
        raise LabError(
            f"{name!r} is not a valid {kind} name.",
            "Use a short name that contains only letters, digits, hyphens and underscores, for example "
            "EAST or edge1.",
        )
    check_file_name(name, LabError)


def _make_topology(names: Iterable[str], options: Mapping[str, object], **fields: object) -> Topology:
    """Return a Topology from server names, LabOptions `options` and further Topology `fields`.

    Converts `store` to a Path, and each mapping (a subject or weighted targets) to a tuple of Targets. Raises
    TypeError for an unknown option.
    """
    for unknown in sorted(options.keys() - Topology.__dataclass_fields__.keys()):
        known = {"servers", "name", "watch", "wires", "clustered", "files", *LabOptions.__annotations__}
        hint = did_you_mean(unknown, known - {unknown}) or "For the options, run: help(natslab.Lab)"
        raise TypeError(f"This kind of lab has no option {unknown!r}. {hint}")
    mappings: Mapping[str, str | tuple[Target, ...]] = options.get("mappings") or {}  # type: ignore[assignment]
    targets = {source: (Target(to),) if isinstance(to, str) else tuple(to) for source, to in mappings.items()}
    topology = Topology(names=tuple(names), **fields)  # type: ignore[arg-type]
    store = options.get("store")
    path = Path(store) if store is not None else None  # type: ignore[arg-type]
    return dataclasses.replace(topology, **{**options, "store": path, "mappings": targets})  # type: ignore[arg-type]
