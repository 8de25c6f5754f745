"""The routes, gateways and leafnodes in a nats-server configuration."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from natslab.servers.config.quoting import quote
from natslab.servers.config.tls import Tls, format_tls

RANDOM_PORT = -1  # lets the system pick a port


@dataclass(frozen=True)
class Cluster:
    """A server's cluster settings. `port` is its own listener; `routes` are the other servers' ports.

    With `hidden`, servers find each other only through `routes`. An empty `routes` is written as one dead
    route, because JetStream does not start in a cluster without any.
    """

    name: str
    password: str = field(repr=False)
    routes: tuple[int, ...] = ()  # ports on 127.0.0.1
    port: int = RANDOM_PORT
    hidden: bool = True


@dataclass(frozen=True)
class Gateway:
    """A server's gateway settings. `remotes` maps each other cluster to its ports on 127.0.0.1."""

    password: str = field(repr=False)
    remotes: Mapping[str, tuple[int, ...]] = field(default_factory=dict)
    port: int = RANDOM_PORT
    hidden: bool = True


@dataclass(frozen=True)
class LeafListener:
    """A hub's leafnode listener. Leafnodes log in as the user `leaf` of the learner's account."""

    port: int = RANDOM_PORT
    # before 2.15, a leafnode treats a hub that advertises nothing as a wrong port
    advertised: bool = False


@dataclass(frozen=True)
class LeafRemote:
    """A leafnode's connection to one of its hub's `ports` on 127.0.0.1, for the learner's account."""

    ports: tuple[int, ...]
    password: str = field(repr=False)
    extra_accounts: tuple[str, ...] = ()  # further accounts, each with its own connection


# Nothing listens on this address, so servers cannot discover each other and bypass the proxy.
_DEAD_ADVERTISE = 'advertise: "127.0.0.1:1"'


def format_cluster(cluster: Cluster | None, tls: Tls | None = None) -> list[str]:
    """Return the lines of the `cluster` block; [] if `cluster` is None."""
    if cluster is None:
        return []
    routes = ", ".join(
        quote(f"nats-route://peer:{cluster.password}@127.0.0.1:{port}") for port in cluster.routes or (1,)
    )
    return [
        "cluster {",
        f"  name: {quote(cluster.name)}",
        f'  listen: "127.0.0.1:{cluster.port}"',
        # Not no_advertise: with it, clients never learn of the other servers (measured).
        *([f"  {_DEAD_ADVERTISE}"] if cluster.hidden else []),
        "  pool_size: -1",  # one connection for each pair of servers
        "  compression: off",
        f"  authorization {{ user: peer, password: {quote(cluster.password)} }}",
        *format_tls(tls, "  "),
        f"  routes: [{routes}]",
        "}",
    ]


def format_gateway(gateway: Gateway | None, cluster: Cluster | None, tls: Tls | None = None) -> list[str]:
    """Return the lines of the `gateway` block, named after the cluster; [] if either is None."""
    if gateway is None or cluster is None:
        return []
    lines = [
        "gateway {",
        f"  name: {quote(cluster.name)}",
        f'  listen: "127.0.0.1:{gateway.port}"',
        *([f"  {_DEAD_ADVERTISE}"] if gateway.hidden else []),
        f"  authorization {{ user: peer, password: {quote(gateway.password)} }}",
        *format_tls(tls, "  "),
        "  gateways: [",
    ]
    for name, ports in gateway.remotes.items():
        urls = ", ".join(quote(f"nats://peer:{gateway.password}@127.0.0.1:{port}") for port in ports)
        lines.append(f"    {{name: {quote(name)}, urls: [{urls}]}}")
    return [*lines, "  ]", "}"]


def leaf_user(account: str, default_account: str) -> str:
    """Return a leafnode's user name for `account`: "leaf" for the default account, else "leaf-NAME"."""
    return "leaf" if account == default_account else f"leaf-{account}"


def format_leafnodes(
    listener: LeafListener | None, remote: LeafRemote | None, account: str, tls: Tls | None = None
) -> list[str]:
    """Return the lines of the `leafnodes` block; [] if there is neither a listener nor a remote.

    `account` is the default account, which always has a connection to the hub.
    """
    if listener is None and remote is None:
        return []
    lines = ["leafnodes {"]
    if listener is not None:
        address = _DEAD_ADVERTISE if listener.advertised else "no_advertise: true"
        lines += [f'  listen: "127.0.0.1:{listener.port}"', f"  {address}", "  compression: off"]
        lines += format_tls(tls, "  ")
    if remote is not None:
        tls_block = "".join(f"\n{line}" for line in format_tls(tls, "    "))
        remotes = []
        for name in (account, *remote.extra_accounts):
            login = f"{leaf_user(name, account)}:{remote.password}"
            urls = ", ".join(quote(f"nats-leaf://{login}@127.0.0.1:{port}") for port in remote.ports)
            remotes.append(f"{{urls: [{urls}], account: {quote(name)}, compression: off{tls_block}}}")
        lines += [
            '  reconnect: "0.2s"',
            # Traces must cross the link too, and are reported once. If a permission or deny_imports blocks
            # them, servers drop the messages that request a trace (measured).
            f"  remotes: [{', '.join(remotes)}]",
        ]
    return [*lines, "}"]
