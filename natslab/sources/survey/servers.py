"""The servers of an attached NATS and their routes as events, from each round of reports."""

from __future__ import annotations

import itertools
from typing import Literal

from natslab.sources.diagnosis.reports import Json, Round
from natslab.sources.diagnosis.servers import absent
from natslab.tape.event import Link, Server, Snap
from natslab.tape.tape import Tape
from natslab.text import natural

_VARZ = ("max_pending", "slow_consumers", "stalled_clients", "stale_connections", "remotes", "leafnodes")

_State = Literal["up", "down", "removed"]


class Servers:
    """Puts Server, Link and the Snap "varz" on the tape when they change."""

    def __init__(self, tape: Tape) -> None:
        self._tape = tape
        self._told: dict[str, tuple[_State, str]] = {}  # name -> state, version
        self._varz: dict[str, Json] = {}
        self._routes: set[tuple[str, str]] = set()

    def heard(self, now: Round) -> None:
        """Tell what has changed. When nobody answers it may be our connection: that says nothing of them."""
        if not now.servers:
            return
        away = absent(now)
        for name in sorted({*now.servers, *away, *self._told}, key=natural):
            if name in now.servers:
                self._tell(name, "up", now.servers[name])
            elif name in away:
                self._tell(name, "down", {"cluster": away[name].cluster})
            elif name not in now.silent:
                self._tell(name, "removed", {})
                del self._told[name]
        varz = {name: {key: said.get(key, 0) for key in _VARZ} for name, said in sorted(now.varz.items())}
        routes, t = _routes(now), self._tape.now()
        for name, data in varz.items():
            if data != self._varz.get(name):
                self._tape.append(Snap(t=t, source="survey", place=name, what="varz", data=data))
        for a, b in sorted(routes - self._routes):
            self._tape.append(Link(t=t, source="survey", how="inferred", a=a, b=b, connected=True))
        for a, b in sorted(self._routes - routes):
            self._tape.append(Link(t=t, source="survey", how="inferred", a=a, b=b, state="removed"))
        self._varz, self._routes = varz, routes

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
                    cluster=said.get("cluster", ""),
                    domain=said.get("domain", ""),
                )
            )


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
