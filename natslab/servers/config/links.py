"""What a server's configuration says of other servers: routes, gateways, leafnodes."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from natslab.servers.config.quoting import quote
from natslab.servers.config.tls import Tls, tls_text

RANDOM = -1  # a port that the system picks


@dataclass(frozen=True)
class Cluster:
    """The cluster that a server is in: `routes` lead to the other servers, never to itself.

    `port` is where it listens itself. `hidden`: no server finds another but by its routes. Without
    routes it has one that leads nowhere: JetStream does not start in a cluster without any.
    """

    name: str
    password: str = field(repr=False)
    routes: tuple[int, ...] = ()  # ports on 127.0.0.1
    port: int = RANDOM
    hidden: bool = True


@dataclass(frozen=True)
class Gateway:
    """The way from a cluster to others: `remotes` are ports on 127.0.0.1 of each other cluster."""

    password: str = field(repr=False)
    remotes: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    port: int = RANDOM
    hidden: bool = True


@dataclass(frozen=True)
class Leafs:
    """Where leafnodes may connect, as the user `leaf` of the learner's account."""

    port: int = RANDOM
    advertised: bool = False  # before 2.15 a leafnode takes a hub that names no address for a wrong port


@dataclass(frozen=True)
class Remote:
    """A leafnode's connection to its hub: to one of these ports on 127.0.0.1, in the learner's account."""

    ports: tuple[int, ...]
    password: str = field(repr=False)
    added: tuple[str, ...] = ()  # further accounts, each with a connection of its own


# Nobody listens there: what a server says of where it is leads nowhere, so that no other finds it so.
_NOWHERE = 'advertise: "127.0.0.1:1"'


def cluster_text(cluster: Cluster | None, tls: Tls | None = None) -> list[str]:
    """The block `cluster` in a server's configuration."""
    if cluster is None:
        return []
    routes = ", ".join(
        quote(f"nats-route://peer:{cluster.password}@127.0.0.1:{port}") for port in cluster.routes or (1,)
    )
    return [
        "cluster {",
        f"  name: {quote(cluster.name)}",
        f'  listen: "127.0.0.1:{cluster.port}"',
        # Not no_advertise: with it clients never hear of the other servers (measured).
        *([f"  {_NOWHERE}"] if cluster.hidden else []),
        "  pool_size: -1",  # one connection for each pair of servers
        "  compression: off",
        f"  authorization {{ user: peer, password: {quote(cluster.password)} }}",
        *tls_text(tls, "  "),
        f"  routes: [{routes}]",
        "}",
    ]


def gateway_text(gateway: Gateway | None, cluster: Cluster | None, tls: Tls | None = None) -> list[str]:
    """The block `gateway`; its name is the cluster's."""
    if gateway is None or cluster is None:
        return []
    lines = [
        "gateway {",
        f"  name: {quote(cluster.name)}",
        f'  listen: "127.0.0.1:{gateway.port}"',
        *([f"  {_NOWHERE}"] if gateway.hidden else []),
        f"  authorization {{ user: peer, password: {quote(gateway.password)} }}",
        *tls_text(tls, "  "),
        "  gateways: [",
    ]
    for name, ports in gateway.remotes.items():
        urls = ", ".join(quote(f"nats://peer:{gateway.password}@127.0.0.1:{port}") for port in ports)
        lines.append(f"    {{name: {quote(name)}, urls: [{urls}]}}")
    return [*lines, "  ]", "}"]


def leaf_user(account: str, first: str) -> str:
    """Who a leafnode logs in as for that account; `first` is the account that every lab has."""
    return "leaf" if account == first else f"leaf-{account}"


def leafnodes_text(
    leafs: Leafs | None, remote: Remote | None, account: str, tls: Tls | None = None
) -> list[str]:
    """The block `leafnodes`; `account` is the one that a connection to the hub belongs to."""
    if leafs is None and remote is None:
        return []
    lines = ["leafnodes {"]
    if leafs is not None:
        address = _NOWHERE if leafs.advertised else "no_advertise: true"
        lines += [f'  listen: "127.0.0.1:{leafs.port}"', f"  {address}", "  compression: off"]
        lines += tls_text(tls, "  ")
    if remote is not None:
        secure = "".join(f"\n{line}" for line in tls_text(tls, "    "))
        remotes = []
        for name in (account, *remote.added):
            login = f"{leaf_user(name, account)}:{remote.password}"
            urls = ", ".join(quote(f"nats-leaf://{login}@127.0.0.1:{port}") for port in remote.ports)
            remotes.append(f"{{urls: [{urls}], account: {quote(name)}, compression: off{secure}}}")
        lines += [
            '  reconnect: "0.2s"',
            # Traces cross too and are told once: where they are denied, by a permission or by deny_imports,
            # servers drop the messages that carry the wish for one (measured).
            f"  remotes: [{', '.join(remotes)}]",
        ]
    return [*lines, "}"]
