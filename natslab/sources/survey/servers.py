"""The servers of an attached NATS and their links as events, from each round of reports."""

from __future__ import annotations

import itertools
from typing import Literal

from natslab._util.text import natural
from natslab.sources.diagnosis.reports import Json, Round
from natslab.sources.diagnosis.servers import absent
from natslab.tape.event import Link, Server, Snap
from natslab.tape.tape import Tape

_VARZ = ("max_pending", "slow_consumers", "stalled_clients", "stale_connections", "remotes", "leafnodes")

_State = Literal["up", "down", "removed"]
_Kind = Literal["route", "gateway", "leafnode"]


class Servers:
    """Puts Server, Link and the Snap "varz" on the tape when they change."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._told: dict[str, tuple[_State, str]] = {}  # name -> state, version
        self._varz: dict[str, Json] = {}
        self._links: dict[tuple[str, str], _Kind] = {}

    def heard(self, now: Round) -> None:
        """Tell what has changed. When nobody answers it may be our connection: that says nothing of them."""
        if not now.servers:
            return
        away, links = absent(now), _links(now)
        # A leafnode with a system account of its own answers nothing, but its link names it.
        beyond = {name for pair in links for name in pair} - {*now.servers, *away}
        for name in sorted({*now.servers, *away, *beyond, *self._told}, key=natural):
            if name in now.servers:
                self._tell(name, "up", now.servers[name])
            elif name in away:
                self._tell(name, "down", {"cluster": away[name].cluster})
            elif name in beyond:
                self._tell(name, "up", {})
            elif name not in now.silent:
                self._tell(name, "removed", {})
                del self._told[name]
        varz = {name: {key: said.get(key, 0) for key in _VARZ} for name, said in sorted(now.varz.items())}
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

    def _tell(self, name: str, state: _State, said: Json) -> None:
        version = said.get("ver", "")
        if self._told.get(name) != (state, version):
            self._told[name] = state, version
            self._tape.append(
                Server(
                    t=self._tape.now(),
                    source="survey",
                    place=name,
                    how="observed" if state == "up" else "inferred",
                    name=name,
                    state=state,
                    version=version,
                    why="" if state == "up" else "it does not answer",
                    # A leafnode outside any cluster reports its own name as its cluster.
                    cluster="" if said.get("cluster") == name else said.get("cluster", ""),
                    domain=said.get("domain", ""),
                )
            )


def _links(now: Round) -> dict[tuple[str, str], _Kind]:
    """All connected pairs of servers. Of a leafnode link the leaf comes first."""
    links: dict[tuple[str, str], _Kind] = dict.fromkeys(_routes(now), "route")
    for link in now.links:
        if link.peer in ("", link.server):
            continue
        if link.kind == "leafnode":
            links[(link.server, link.peer) if link.dials else (link.peer, link.server)] = link.kind
        else:
            a, b = sorted((link.server, link.peer), key=natural)
            links[a, b] = link.kind
    # Without LEAFZ, a hub's CONNZ still names its leafnodes; a leaf's own has no name for the hub.
    for entry in now.leafnodes.values():
        if entry.client_name and (entry.server, "leafnode") not in now.link_reports:
            links.setdefault((entry.client_name, entry.server), "leafnode")
    return links | dict.fromkeys(_inferred_gateways(now), "gateway")


def _inferred_gateways(now: Round) -> set[tuple[str, str]]:
    """Without GATEWAYZ: one pair for each configured gateway over which a cluster has answered."""
    first = {now.servers[name].get("cluster"): name for name in sorted(now.varz, key=natural, reverse=True)}
    pairs = set()
    for name in first.values():
        remotes = (now.varz[name].get("gateway") or {}).get("gateways") or []
        for remote in () if (name, "gateway") in now.link_reports else remotes:
            if first.get(remote["name"], name) != name:
                a, b = sorted((name, first[remote["name"]]), key=natural)
                pairs.add((a, b))
    return pairs


def _routes(now: Round) -> set[tuple[str, str]]:
    """VARZ only counts a server's peers: one that has as many as there are has a route to each."""
    clusters: dict[str, list[str]] = {}
    for name in sorted(now.varz.keys() & now.servers.keys(), key=natural):
        clusters.setdefault(now.servers[name].get("cluster", ""), []).append(name)
    return {
        pair
        for cluster, names in clusters.items()
        for pair in itertools.combinations(names, 2)
        if cluster and any(now.varz[name].get("remotes", 0) >= len(names) - 1 for name in pair)
    }
