"""Match the addresses in routes, gateways and leafnode remotes to the servers of a deployment.

No host name is ever resolved: an address either belongs to one of the given servers, or it is external.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import NamedTuple
from urllib.parse import unquote, urlsplit

from natslab._util.text import join_names
from natslab.errors import LabError
from natslab.operations.deployment.importing.definition import (
    NOT_IN_LAB,
    Report,
    ServerDefinition,
    as_list,
    as_map,
    maps_in,
)
from natslab.operations.deployment.importing.reading import WOULD_NOT_START

_THIS_MACHINE = ("", "localhost", "127.0.0.1", "0.0.0.0", "::", "::1")
_CONTAINER_HOST = "host.docker.internal"
_DEFAULT_PORTS = {"cluster": 6222, "leafnodes": 7422, "websocket": 443}
_PURPOSES = {"cluster": "routes", "leafnodes": "leafnodes", "websocket": "WebSocket connections"}


@dataclass(frozen=True)
class Address:
    """A URL that a server dials. `block` is the listener at the other end, and `login` the text before @."""

    block: str
    host: str
    port: int
    login: str = field(repr=False)

    def __str__(self) -> str:
        return f"{self.host[:100]}:{self.port}"

    @property
    def user(self) -> str:
        """The user name in the URL; "" if there is none."""
        return unquote(self.login.partition(":")[0])


class Remote(NamedTuple):
    """A leafnode remote: its position in `remotes`, the servers that it reaches, and its first address."""

    position: int
    hubs: tuple[str, ...]
    address: Address


class Network:
    """The clusters, superclusters and leafnode connections that `servers` form.

    Raises LabError for an address outside them, unless `ignore_external`, and for links that cannot work.

    Attributes
    ----------
    clusters: cluster name -> its servers.
    superclusters: each group of clusters that gateways connect; a cluster without any is a group of its own.
    remotes: server -> its leafnode remotes.
    with_dropped_links: the servers that also link to one outside the files.
    """

    def __init__(self, servers: list[ServerDefinition], report: Report, *, ignore_external: bool) -> None:
        self._servers, self._report, self._ignore_external = servers, report, ignore_external
        self._by_name = {server.name: server for server in servers}
        self.with_dropped_links: set[str] = set()
        self.clusters: dict[str, tuple[str, ...]] = {}
        for members in connected_groups(self._by_name, self._find_routes()):
            self._add_cluster([self._by_name[name] for name in members])
        self.superclusters = connected_groups(self.clusters, self._find_gateways())
        for cluster, *others in list(self.superclusters):
            if not others and len(self.clusters[cluster]) == 1:
                del self.clusters[cluster]
                self.superclusters.remove((cluster,))
        self.remotes = {server.name: self._find_remotes(server) for server in servers}
        for server in servers:
            self._check_startup(server)

    def system_of(self, name: str) -> tuple[str, ...]:
        """Return the servers that routes and gateways connect with this one, including itself."""
        for clusters in self.superclusters:
            members = tuple(member for cluster in clusters for member in self.clusters[cluster])
            if name in members:
                return members
        return (name,)

    # addresses

    def _match(self, source: ServerDefinition, address: Address) -> list[ServerDefinition]:
        """Return the servers that `source` reaches at `address`; [] if no server is known by its host.

        Raises LabError if that host is known but does not listen there, unless external links are ignored.
        """
        is_local = address.host in _THIS_MACHINE or address.host.startswith("127.")
        if is_local or address.host == _CONTAINER_HOST:
            on_port = [server for server in self._servers if _listens_on_host(server, address)]
            if on_port or not (source.image and is_local):
                return on_port
            # In a container this is the container itself, unless it shares the host's network.
            on_port = [server for server in self._servers if server.port(address.block) == address.port]
            return [source] if source in on_port else on_port
        named = self._find_named(source, address)
        listening = [server for server in named if _listens(server, address)]
        if named and not listening and not self._ignore_external:
            port = named[0].port(address.block)
            actual = f"listens for them on port {port}" if port else "does not listen for them"
            raise LabError(
                f"{source.name} expects {named[0].name} to accept {_PURPOSES[address.block]} at {address}, "
                f"but it {actual}.",
                f"Correct the URL in {source.origin}, or the {address.block} block of {named[0].name}. "
                "Or drop the link with --ignore-external.",
            )
        for server in listening:
            if source.networks and server.file == source.file and _are_separated(source, server):
                source.warnings.append(
                    f"It shares no Compose network with {server.name}, so outside the lab it cannot "
                    f"reach {address}."
                )
        return listening

    def _find_named(self, source: ServerDefinition, address: Address) -> list[ServerDefinition]:
        """Return the servers that the host of an address means to `source`, and report a guess."""
        wanted = self._wanted_namespaces(source, address)
        pods = [
            (server, server.pod.namespace, wanted[server.name])
            for server in self._servers
            if server.pod and server.name in wanted
        ]
        others = [server for server in self._servers if server.name not in wanted]
        named = [server for server, actual, expected in pods if actual == expected]
        named = named or [server for server, actual, expected in pods if not actual or not expected]
        named += [server for server in others if address.host in _host_names(server, address.block)]
        # `helm template` writes the namespace "default" unless it is given one.
        guessed = [server for server, actual, _ in pods if actual == "default" and "." in address.host]
        label, _, domain = address.host.partition(".")
        if domain and "." not in domain:  # in nats.corp, that may be a top-level domain, not a namespace
            guessed = guessed or [
                server
                for server, _, _ in pods
                if not source.pod or address.host in _host_names(server, address.block)
            ]
        # Unless it listens there, a server called nats is not what nats.example.com means.
        guessed += [server for server in others if label in server.hosts and _listens(server, address)]
        matches = named or guessed
        matches = [server for server in matches if server.file == source.file and server.image] or matches
        matches = [server for server in matches if not _are_separated(source, server)] or matches
        if not named and any(server.image for server in matches):
            setting = "cluster.routes" if address.block == "cluster" else "leafnodes.remotes"
            self._assume(source, setting, address, (server.name for server in matches))
        return matches

    def _wanted_namespaces(self, source: ServerDefinition, address: Address) -> dict[str, str]:
        """Return the pods that an address may mean, each with the namespace in which `source` looks."""
        caller = source.pod.namespace if source.pod else ""
        return {
            server.name: namespace
            for server in self._servers
            if server.pod and (namespace := server.pod.namespace_in(address.host, caller)) is not None
        }

    def _parse_urls(self, source: ServerDefinition, setting: str, urls: object) -> list[Address]:
        """Return the addresses in a setting. An invalid URL raises LabError, or is dropped as external."""
        addresses = []
        for url in as_list(urls):
            try:
                addresses.append(_parse_address(source, url, setting.partition(".")[0]))
            except LabError:
                if not self._ignore_external:
                    raise
                self._reject_external(source, setting, "the host of an invalid URL")
        return addresses

    def _is_named(self, address: Address) -> bool:
        """Return whether the host of an address is the name of a server, so that it cannot be another one."""
        return any(address.host in server.hosts for server in self._servers)

    def _assume(self, source: ServerDefinition, setting: str, address: Address, names: Iterable[str]) -> None:
        """Report that an address was matched to servers by its port, since no file has its host name."""
        self._report.add(source.name, setting, f"{address} is taken to be {' or '.join(names)}")

    def _reject_external(self, source: ServerDefinition, setting: str, target: object) -> None:
        """Raise LabError for a link to `target`, which is not in the files; or report that it is dropped."""
        if not self._ignore_external:
            raise LabError(
                f"{source.name} connects to {target} ({setting} in {source.origin}), which is not one of the "
                f"imported servers: {join_names(self._by_name)}.",
                "A lab never connects to other systems. Add that server's file with another --from, or drop "
                "the link with --ignore-external.",
            )
        self.with_dropped_links.add(source.name)
        self._report.add(source.name, setting, f"{target} {NOT_IN_LAB}")

    # routes

    def _find_routes(self) -> list[tuple[str, str]]:
        """Return the pairs of servers of which the first has a route to the second."""
        pairs: list[tuple[str, str]] = []
        unknown: list[tuple[ServerDefinition, Address]] = []
        for server in (server for server in self._servers if server.port("cluster")):
            for address in self._parse_urls(server, "cluster.routes", server.block("cluster").get("routes")):
                targets = self._match(server, address)
                unknown += [] if targets else [(server, address)]
                pairs += [(server.name, target.name) for target in targets]
                for target in targets:
                    self._check_route_login(server, address, target)
        return pairs + self._guess_routes(unknown, {target for _, target in pairs})

    def _guess_routes(
        self, unknown: list[tuple[ServerDefinition, Address]], addressed: set[str]
    ) -> list[tuple[str, str]]:
        """Return the pairs of servers for routes to unknown hosts, and reject those that cannot be members.

        A configuration file does not say at which address its server runs. So such hosts are taken to be the
        members of the same cluster that are not `addressed` yet, if there are enough of them.
        """
        pairs = []
        hosts: dict[str, set[str]] = {}
        for server, address in unknown:
            hosts.setdefault(_cluster_name(server), set()).add(str(address))
        for server, address in unknown:
            cluster = _cluster_name(server)
            members = [
                other
                for other in self._servers
                if other.port("cluster") and _cluster_name(other) == cluster
                if not other.image and other.name not in addressed
            ]
            needed = hosts[cluster]
            names = [other.name for other in members if other.port("cluster") == address.port]
            may_guess = not server.image and not self._is_named(address) and len(needed) <= len(members)
            if not may_guess or not set(names) - {server.name}:
                self._reject_external(server, "cluster.routes", address)
            else:
                self._assume(server, "cluster.routes", address, names)
                pairs += [(server.name, name) for name in names]
        return pairs

    def _check_route_login(
        self, source: ServerDefinition, address: Address, target: ServerDefinition
    ) -> None:
        """Warn if `target` would refuse this route. The lab replaces the credentials, so it works there."""
        required = as_map(target.block("cluster").get("authorization"))
        password = str(required.get("password", ""))
        accepted = address.user == required.get("user") and (
            password.startswith("$2") or password == unquote(address.login.partition(":")[2])
        )
        if "user" in required and not accepted and source is not target:
            source.warnings.append(
                f"The route to {address} lacks the credentials that {target.name} requires, so outside "
                "the lab it would be refused."
            )

    def _add_cluster(self, members: list[ServerDefinition]) -> None:
        """Add the cluster that these servers form by routes. Raises LabError if they disagree on its name."""
        names = list(dict.fromkeys(filter(None, map(_cluster_name, members))))
        if len(names) > 1:
            raise LabError(
                f"{join_names(server.name for server in members)} have routes to each other, but different "
                f"cluster names: {join_names(names)}.",
                "Give all servers of a cluster the same cluster name.",
            )
        if len(members) == 1 and not members[0].port("gateway"):
            return
        taken = {*self.clusters, *map(_cluster_name, self._servers)}
        name = names[0] if names else next(f"C{n}" for n in itertools.count(1) if f"C{n}" not in taken)
        if name in self.clusters:
            raise LabError(
                f"No route connects {members[0].name} and {self.clusters[name][0]}, although both are in the "
                f"cluster {name}.",
                "Add routes, or give separate clusters different names.",
            )
        self.clusters[name] = tuple(server.name for server in members)
        for server in members:
            if not _cluster_name(server):
                self._report.add(server.name, "cluster.name", f"set to {name}")

    def _check_startup(self, server: ServerDefinition) -> None:
        """Warn of cluster settings that nats-server would ignore, or refuse at startup outside the lab."""
        cluster = server.block("cluster")
        if cluster.get("routes") and not server.port("cluster"):
            server.warnings.append("nats-server ignores its routes, because its cluster block has no port.")
        if not (server.jetstream and server.port("cluster")):
            return
        required = {
            "server_name": server.settings.get("server_name"),
            "cluster.name": _cluster_name(server),
            "cluster.routes": cluster.get("routes")
            or server.block("gateway").get("gateways")
            or self.remotes[server.name],
        }
        if missing := [setting for setting, value in required.items() if not value]:
            server.warnings.append(f"{WOULD_NOT_START} JetStream in a cluster needs {join_names(missing)}.")

    # gateways

    def _find_gateways(self) -> list[tuple[str, str]]:
        """Return the pairs of clusters of which the first lists the second as a gateway."""
        listening = {
            cluster
            for cluster, members in self.clusters.items()
            if any(self._by_name[name].port("gateway") for name in members)
        }
        pairs = []
        for cluster in (cluster for cluster in self.clusters if cluster in listening):
            for server in (self._by_name[name] for name in self.clusters[cluster]):
                for entry in maps_in(server.block("gateway").get("gateways")):
                    if (remote := str(entry.get("name"))) in listening:
                        pairs.append((cluster, remote))
                    elif not self._ignore_external and (
                        closed := [s.origin for s in self._servers if _cluster_name(s) == remote]
                    ):
                        raise LabError(
                            f"{server.name} has a gateway to the cluster {remote[:60]}, but no server of "
                            "that cluster listens for gateway connections.",
                            f"Add a gateway block with a port to {join_names(closed)}. Or drop the link with "
                            "--ignore-external.",
                        )
                    else:
                        self._reject_external(server, "gateway.gateways", f"the cluster {remote[:60]}")
        return pairs

    # leafnodes

    def _find_remotes(self, server: ServerDefinition) -> list[Remote]:
        """Return the enabled leafnode remotes of a server that lead to other imported servers."""
        remotes = []
        for index, entry in enumerate(maps_in(server.block("leafnodes").get("remotes"))):
            urls = [] if entry.get("disabled") else as_list(entry.get("urls"))
            addresses = self._parse_urls(server, "leafnodes.remotes", urls)
            # A credentials file is for a hub in operator mode.
            may_guess = "credentials" not in entry or any(
                s.has_operator for s in self._servers if s is not server
            )
            hubs = [hub for address in addresses for hub in self._find_hubs(server, address, may_guess)]
            if hubs:
                remotes.append(Remote(index, tuple(dict.fromkeys(hubs)), addresses[0]))
        return remotes

    def _find_hubs(self, leaf: ServerDefinition, address: Address, may_guess: bool) -> list[str]:
        """Return the servers that a leafnode can reach at an address, with those that they advertise.

        With `may_guess`, a host that no file mentions is matched by its port.
        """
        own = self.system_of(leaf.name)
        others = [server for server in self._servers if server.name not in own and server.port("leafnodes")]
        hubs = [server for server in self._match(leaf, address) if server in others]
        if not hubs:
            # Hubs are often behind a load balancer or a public name, which their own files do not mention.
            hubs = [server for server in others if may_guess and server.port(address.block) == address.port]
            is_inside_file = leaf.image and "." not in address.host
            if (
                is_inside_file
                or self._is_named(address)
                or self._wanted_namespaces(leaf, address)
                or len({self.system_of(server.name) for server in hubs}) != 1
            ):
                self._reject_external(leaf, "leafnodes.remotes", address)
                return []
            self._assume(leaf, "leafnodes.remotes", address, (server.name for server in hubs))
        names = [hub.name for hub in hubs]
        if not hubs[0].block("leafnodes").get("no_advertise"):
            peers = next((members for members in self.clusters.values() if names[0] in members), ())
            names += [server.name for server in others if server.name in peers]
        return names


def _parse_address(server: ServerDefinition, url: object, block: str) -> Address:
    """Return the Address of a route or remote. Raises LabError, without quoting it, if it is not a URL."""
    try:
        parts = urlsplit(str(url).strip())
        block = "websocket" if parts.scheme in ("ws", "wss") else block
        # An @ after the host means that a / or # in the password has ended it early.
        if parts.netloc and "@" not in parts.path + parts.query + parts.fragment:
            port = parts.port or _DEFAULT_PORTS[block]
            return Address(block, parts.hostname or "", port, parts.netloc.rpartition("@")[0])
    except ValueError:
        pass
    raise LabError(
        f"A route or remote in {server.origin} is not a valid URL.",
        "Use the form nats://USER:PASSWORD@HOST:PORT, or drop the link with --ignore-external. nats-server "
        "does not replace variables inside quotation marks.",
    )


def _cluster_name(server: ServerDefinition) -> str:
    """Return the name that a server gives its cluster; "" if it gives none."""
    return str(server.block("cluster").get("name") or server.block("gateway").get("name") or "")


def _host_names(server: ServerDefinition, block: str) -> set[str]:
    """Return the host names under which one of a server's listeners is reached."""
    settings = server.block(block)
    addresses = [settings.get("advertise"), settings.get("listen"), server.settings.get("client_advertise")]
    addresses += [server.settings.get("listen")]
    names = {str(address).rpartition(":")[0] or str(address) for address in addresses if address}
    names |= {str(part["host"]) for part in (settings, server.settings) if "host" in part}
    # Kubernetes does not resolve the bare name of a pod.
    return (set() if server.pod else server.hosts) | {name.lower().strip("[]") for name in names}


def _are_separated(a: ServerDefinition, b: ServerDefinition) -> bool:
    """Return whether two servers are in different namespaces, or have no Compose network in common."""
    if a.pod and b.pod:
        return a.pod.namespace != b.pod.namespace
    return bool(a.networks and b.networks) and a.networks.isdisjoint(b.networks)


def _listens(server: ServerDefinition, address: Address) -> bool:
    """Return whether a server accepts connections at the port of `address`, directly or as advertised."""
    port = server.port(address.block)
    advertised = str(server.block(address.block).get("advertise", "")).endswith(f":{address.port}")
    target = server.pod.target_port(address.host, address.port) if server.pod else address.port
    # A WebSocket listener is usually behind an ingress with another port.
    return port is not None and (port == target or advertised or address.block == "websocket")


def _listens_on_host(server: ServerDefinition, address: Address) -> bool:
    """Return whether a server is reached at the port of `address` on the machine that runs it."""
    port = server.published.get(address.port) if server.image else address.port
    return port is not None and port == server.port(address.block)


def connected_groups(names: Iterable[str], pairs: Iterable[tuple[str, str]]) -> list[tuple[str, ...]]:
    """Return the groups of `names` that `pairs` connect, directly or not, all in the order of `names`."""
    groups = {name: frozenset([name]) for name in names}
    for a, b in pairs:
        merged = groups[a] | groups[b]
        groups |= dict.fromkeys(merged, merged)
    return list(dict.fromkeys(tuple(name for name in groups if name in group) for group in groups.values()))
