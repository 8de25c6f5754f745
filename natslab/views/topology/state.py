"""The state of the topology view: servers, links, clients, meta groups and accounts."""

from __future__ import annotations

import msgspec

from natslab.views._contract import ViewState

# Limits on how many of each are tracked. Servers, links and clients are counted, so all that exist are kept.
MAX_REMOVED, MAX_ACCOUNTS, MAX_STREAMS = 64, 40, 1_000
MAX_SAMPLES = 8  # counter samples kept per link
RATE_WINDOW = 1.2  # seconds over which message rates are averaged
RATE_MAX_AGE = 3.0  # seconds after which a rate is stale
MAX_STEPS = 60  # steps of traced messages that are kept

#: The accounts of the lab itself.
INTERNAL_ACCOUNTS = ("SYS", "LAB")


class Node(msgspec.Struct, omit_defaults=True):
    """One NATS server in the topology."""

    name: str
    state: str = "starting"  # as in the Server event
    cluster: str = ""
    domain: str = ""
    says: str = ""  # the cluster name that the server itself reports
    version: str = ""
    leafnodes: int = 0  # leafnode count; an external system reports no more than that
    since: float = 0.0  # tape time of the last state change
    jetstream: bool = True
    supercluster: str = ""  # as in the Server event
    meta_peers: list[str] = []  # the meta group's members, as this server last reported them
    peer_removed: bool = False  # it was removed from the meta group

    @property
    def live(self) -> bool:
        """Whether the server is up or in lame duck mode."""
        return self.state in ("up", "lame duck")


class Sample(msgspec.Struct, array_like=True):
    """A link's cumulative message counts at time `t`: `ab` from a to b, `ba` from b to a."""

    t: float
    ab: int
    ba: int


class Wire(msgspec.Struct, omit_defaults=True):
    """A link between the servers `a` and `b`: managed by the lab, or only reported by the servers."""

    a: str
    b: str
    type: str = "route"  # route | gateway | leafnode
    state: str = "open"  # open | cut | held | delayed
    delay: float = 0.0  # seconds each way, while delayed
    connected: bool = False
    is_managed: bool = False  # managed by the lab, whose proxy reports `connected`
    why: str = ""
    since: float = 0.0  # tape time of the last state change
    reported_by: dict[str, bool] = {}  # server -> whether it reports this link
    meter: str = ""  # source of the samples: "wire" (the proxy) or a server name
    samples: list[Sample] = []
    # leafnode link: server -> subjects the other side subscribes to
    subjects: dict[str, list[str]] = {}
    account: str = ""  # leafnode link: the account that it binds
    interrupted_at: float = 0.0  # tape time when it was cut or held
    before: dict[str, int] = {}  # stream at the leaf -> its last sequence at that time

    @property
    def key(self) -> str:
        """The key of the link's mark, "wire/<a>><b>"."""
        return f"wire/{self.a}>{self.b}"

    @property
    def blocked(self) -> bool:
        """Whether the link is cut or held."""
        return self.state in ("cut", "held")

    @property
    def there(self) -> bool:
        """Whether the two servers are connected, according to the lab's proxy or else their reports."""
        return self.connected if self.is_managed else any(self.reported_by.values())

    def rates(self, now: float) -> tuple[float, float] | None:
        """Return the messages per second (a to b, b to a); None without two recent samples."""
        if len(self.samples) < 2 or now - self.samples[-1].t > RATE_MAX_AGE:
            return None
        last = self.samples[-1]
        first = next((s for s in self.samples[:-1] if s.t >= last.t - RATE_WINDOW), self.samples[-2])
        elapsed = last.t - first.t
        if elapsed <= 0:
            return None
        return (last.ab - first.ab) / elapsed, (last.ba - first.ba) / elapsed


class Client(msgspec.Struct, omit_defaults=True):
    """One client connection; `place` is its server."""

    label: str
    place: str  # the server
    is_managed: bool = False  # created by the lab
    account: str = ""
    lost: bool = False  # disconnected and looking for another server
    why: str = ""
    since: float = 0.0
    has_conn_event: bool = False  # known from a connection event, not just from connz
    listed: bool = False  # it has appeared in its server's connz


class Meta(msgspec.Struct, omit_defaults=True):
    """What is known about the leader of one JetStream domain's meta group."""

    leader: str = ""
    term: int = 0
    lost: bool = False  # quorum is lost
    has_leader_event: bool = False  # `leader` comes from a Leader event, not just from `reported_leaders`
    has_had_leader: bool = False  # it has had a leader
    reported_leaders: dict[str, tuple[int, str]] = {}  # server -> (term, leader) as that server reports


class Account(msgspec.Struct, omit_defaults=True):
    """One of the user's accounts and its imports."""

    name: str
    # (type, exporting account, remote subject, local subject)
    imports: list[tuple[str, str, str, str]] = []


class Step(msgspec.Struct, array_like=True):
    """One hop of the traced message `id`, from `a` to `b`."""

    id: str
    n: int  # event number
    t: float
    a: str  # server, or client/LABEL
    b: str
    depth: int  # how many steps came before it


class State(ViewState, kw_only=True):
    """The lab's servers and links, or those that `of` selects by server, cluster or domain.

    For assertions in a notebook:

    `nodes`              name -> Node: `.state .cluster .domain`
    `wires`              "a>b" -> Wire: `.type .state .connected .there .blocked .rates(now)`
    `routes`             server -> the servers that it reports a route to; likewise `gateways`, `leafs`
    `connected`          server -> labels of the clients that are connected to it
    """

    nodes: dict[str, Node] = {}
    wires: dict[str, Wire] = {}
    clients: dict[str, Client] = {}
    listed: dict[str, list[str]] = {}  # server -> the labels in its last connz
    meta: dict[str, Meta] = {}  # by domain
    accounts: dict[str, Account] = {}
    reports: dict[str, dict[str, list[str]]] = {}  # server -> routez | gatewayz | leafz -> peers
    kept: dict[str, dict[str, int]] = {}  # server -> stream -> its last sequence
    has_varz: bool = False
    broken_links: list[str] = []  # external servers on which the doctor found a link down
    change: str = ""  # the latest visible change, as a replay names it
    steps: list[Step] = []
    dry_runs: list[str] = []  # the ids of messages that are traced, but not delivered
    depths: dict[str, int] = {}  # "id server" -> steps a recent message took to get there

    @property
    def routes(self) -> dict[str, list[str]]:
        """For each server, the sorted names of the servers that it reports a route to."""
        return self._reported_peers("routez")

    @property
    def gateways(self) -> dict[str, list[str]]:
        """For each server, the sorted names of the servers that it reports a gateway connection to."""
        return self._reported_peers("gatewayz")

    @property
    def leafs(self) -> dict[str, list[str]]:
        """For each server, the sorted names of the servers that it reports a leafnode connection to."""
        return self._reported_peers("leafz")

    def _reported_peers(self, endpoint: str) -> dict[str, list[str]]:
        """Map each server to the peers in its "routez", "gatewayz" or "leafz" report, if it sent one."""
        return {name: peers[endpoint] for name, peers in self.reports.items() if endpoint in peers}

    @property
    def connected(self) -> dict[str, list[str]]:
        """For each server, the sorted labels of its clients, excluding lost ones; [] if it has none."""
        by_server: dict[str, list[str]] = {
            name: [] for name, node in self.nodes.items() if node.state != "removed"
        }
        for client in self.clients.values():
            if not client.lost:
                by_server.setdefault(client.place, []).append(client.label)
        return {name: sorted(labels) for name, labels in by_server.items()}


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state limited to the servers, clusters or domains in `of`; () shows everything."""
    return State(of=of)


def find_wire(state: State, a: str, b: str) -> Wire | None:
    """Return the link between two servers in either direction, or None."""
    return state.wires.get(f"{a}>{b}") or state.wires.get(f"{b}>{a}")


def leader_of(state: State, domain: str) -> str:
    """Return the meta leader of a JetStream domain, preferring the highest term; "" if none is known."""
    meta = state.meta.get(domain)
    if meta is None:
        return ""
    claims = [
        (term, leader)
        for name, (term, leader) in meta.reported_leaders.items()
        if leader and name in state.nodes and state.nodes[name].live
    ]
    best = max(claims, default=(0, ""))
    return meta.leader if meta.has_leader_event and meta.term >= best[0] else best[1]
