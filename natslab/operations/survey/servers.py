"""Turn polls of an attached system into events about its servers and the links between them."""

from __future__ import annotations

import itertools
from typing import Literal

from natslab._util.text import natural_key
from natslab.operations.doctor.reports import Json, PollResult
from natslab.operations.doctor.servers import find_absent_servers
from natslab.tape.event import Link, Server, Snap
from natslab.tape.tape import Tape

_VARZ = ("max_pending", "slow_consumers", "stalled_clients", "stale_connections", "remotes", "leafnodes")

_State = Literal["up", "down", "removed"]
_Kind = Literal["route", "gateway", "leafnode"]


class ServerEvents:
    """Appends Server and Link events, and the Snap "varz", when they change between polls."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._states: dict[str, tuple[_State, str]] = {}  # name -> state, version
        self._varz: dict[str, Json] = {}
        self._links: dict[tuple[str, str], _Kind] = {}

    def on_poll(self, poll: PollResult) -> None:
        """Append events for the servers, links and VARZ counters that changed since the last poll.

        Does nothing if no server replied, since our own connection may be at fault.
        """
        if not poll.servers:
            return
        away, links = find_absent_servers(poll), _connected_pairs(poll)
        # A leafnode with its own system account does not reply, but its link names it.
        link_only = {name for pair in links for name in pair} - {*poll.servers, *away}
        for name in sorted({*poll.servers, *away, *link_only, *self._states}, key=natural_key):
            if name in poll.servers:
                self._emit_server(name, "up", poll.servers[name])
            elif name in away:
                self._emit_server(name, "down", {"cluster": away[name].cluster})
            elif name in link_only:
                self._emit_server(name, "up", {})
            elif name not in poll.silent:
                self._emit_server(name, "removed", {})
                del self._states[name]
        varz = {
            name: {key: report.get(key, 0) for key in _VARZ} for name, report in sorted(poll.varz.items())
        }
        t = self._tape.now()
        for name, data in varz.items():
            if data != self._varz.get(name):
                self._tape.append(Snap(t=t, source="survey", place=name, what="varz", data=data))
        for a, b in sorted(self._links.keys() - links.keys()):
            self._tape.append(Link(t=t, source="survey", how="inferred", a=a, b=b, state="removed"))
        for (a, b), kind in sorted(links.items() - self._links.items()):
            how: Literal["inferred", "observed"] = "inferred" if kind == "route" else "observed"
            self._tape.append(Link(t=t, source="survey", how=how, a=a, b=b, type=kind, connected=True))
        self._varz, self._links = varz, links

    def _emit_server(self, name: str, state: _State, report: Json) -> None:
        """Append a Server event, unless its state and version equal the last ones emitted.

        Remembers both for the next comparison.
        """
        version = report.get("ver", "")
        if self._states.get(name) != (state, version):
            self._states[name] = state, version
            self._tape.append(
                Server(
                    t=self._tape.now(),
                    source="survey",
                    place=name,
                    how="observed" if state == "up" else "inferred",
                    name=name,
                    state=state,
                    version=version,
                    why="" if state == "up" else "it is not responding",
                    # A leafnode outside any cluster reports its own name as its cluster.
                    cluster="" if report.get("cluster") == name else report.get("cluster", ""),
                    domain=report.get("domain", ""),
                    jetstream=report.get("jetstream"),
                )
            )


def _connected_pairs(poll: PollResult) -> dict[tuple[str, str], _Kind]:
    """Return {(server, server): link kind} for all connected pairs; in a leafnode link the leaf is first."""
    links: dict[tuple[str, str], _Kind] = dict.fromkeys(_inferred_routes(poll), "route")
    for link in poll.links:
        if link.peer in ("", link.server):
            continue
        if link.kind == "leafnode":
            links[(link.server, link.peer) if link.dials else (link.peer, link.server)] = link.kind
        else:
            a, b = sorted((link.server, link.peer), key=natural_key)
            links[a, b] = link.kind
    # Without LEAFZ, a hub's CONNZ still names its leafnodes; a leaf's own has no name for the hub.
    for entry in poll.leafnodes.values():
        if entry.client_name and (entry.server, "leafnode") not in poll.link_reports:
            links.setdefault((entry.client_name, entry.server), "leafnode")
    return links | dict.fromkeys(_inferred_gateways(poll), "gateway")


def _inferred_gateways(poll: PollResult) -> set[tuple[str, str]]:
    """Return one server pair for each configured gateway to a responding cluster, if GATEWAYZ is missing."""
    first = {
        poll.servers[name].get("cluster"): name for name in sorted(poll.varz, key=natural_key, reverse=True)
    }
    pairs = set()
    for name in first.values():
        remotes = (poll.varz[name].get("gateway") or {}).get("gateways") or []
        for remote in () if (name, "gateway") in poll.link_reports else remotes:
            if first.get(remote["name"], name) != name:
                a, b = sorted((name, first[remote["name"]]), key=natural_key)
                pairs.add((a, b))
    return pairs


def _inferred_routes(poll: PollResult) -> set[tuple[str, str]]:
    """Return the pairs of servers in a cluster where at least one has routes to all its responding peers.

    VARZ only counts a server's peers, and does not name them.
    """
    clusters: dict[str, list[str]] = {}
    for name in sorted(poll.varz.keys() & poll.servers.keys(), key=natural_key):
        clusters.setdefault(poll.servers[name].get("cluster", ""), []).append(name)
    return {
        pair
        for cluster, names in clusters.items()
        for pair in itertools.combinations(names, 2)
        if cluster and any(poll.varz[name].get("remotes", 0) >= len(names) - 1 for name in pair)
    }
