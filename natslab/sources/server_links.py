"""Each lab server's own report of its routes, gateways and leafnode connections."""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import Any, Literal, TypeAlias

from natslab._util.times import parse_duration
from natslab.clients.reports import Connection, Connections, decode
from natslab.servers.cluster.fleet import Fleet
from natslab.tape.event import MAX_LEAF_SUBJECTS, Snap
from natslab.tape.tape import Tape

# Seconds between Snaps that differ only in their counts: with and without a view open.
LIVE_INTERVAL, IDLE_INTERVAL = 1.0, 5.0

ReportKind: TypeAlias = Literal["routez", "gatewayz", "leafz"]

_REPORT_KINDS: dict[str, ReportKind] = {"route": "routez", "gateway": "gatewayz", "leafnode": "leafz"}
_COUNTS = ("in_msgs", "out_msgs", "in_bytes", "out_bytes")


class ServerLinkReports:
    """Appends a Snap "routez", "gatewayz" or "leafz" when a server's links or their counts change.

    Servers have their lab names; "" is one that the lab does not know.
    """

    def __init__(self, fleet: Fleet, tape: Tape) -> None:
        self._fleet = fleet
        self._tape = tape
        self._requested_at: dict[str, float] = {}  # server -> when
        self._emitted: dict[tuple[str, ReportKind], tuple[float, list[dict[str, Any]]]] = {}

    def take_due(self, server: str) -> list[ReportKind]:
        """Return the link reports to request from a server now, and note the time; [] if it is too soon.

        They are the endpoint names for the link types that the server has; always [] in a single-server lab.
        """
        now = time.monotonic()
        if len(self._fleet.servers) < 2 or now - self._requested_at.get(server, 0.0) < LIVE_INTERVAL - 0.05:
            return []
        self._requested_at[server] = now
        types = {pair.type for pair in self._fleet.topology.pairs if server in (pair.a, pair.b)}
        return [kind for type, kind in _REPORT_KINDS.items() if type in types]

    def add_report(self, server: str, kind: ReportKind, report: dict[str, Any], *, watched: bool) -> None:
        """Append a server's link report as a Snap if links changed, or at intervals if only counts did."""
        links = list(self._extract_links(decode(Connections, report)))
        links.sort(key=lambda link: (link["to"], link.get("account", "")))
        at, before = self._emitted.get((server, kind), (0.0, []))
        now = time.monotonic()
        counts_due = now - at >= (LIVE_INTERVAL if watched else IDLE_INTERVAL) - 0.05 and _select_keys(
            before, *_COUNTS
        ) != _select_keys(links, *_COUNTS)
        if (
            at
            and not counts_due
            and _select_keys(before, "to", "account", "subjects")
            == _select_keys(links, "to", "account", "subjects")
        ):
            return
        self._emitted[server, kind] = now, links
        self._tape.append(
            Snap(t=self._tape.now(), source="monitor", place=server, what=kind, data={"links": links})
        )

    def _extract_links(self, report: Connections) -> Iterator[dict[str, Any]]:
        """Yield a summary dict for each route, gateway peer or leafnode connection in a report."""
        for route in report.routes:
            yield self._summarize_link("route", route.remote_name, [route])
        by_peer: dict[str, list[Connection]] = {}
        for _, _, gateway in report.iter_gateways():
            by_peer.setdefault(self._name(gateway.connection.name), []).append(gateway.connection)
        for name, connections in by_peer.items():
            yield self._summarize_link("gateway", name, connections)
        for leaf in report.leafs:
            # Subjects with these prefixes are internal to the servers.
            subjects = sorted({s for s in leaf.subscriptions_list if not s.startswith(("$", "_"))})
            link = self._summarize_link("leafnode", leaf.name, [leaf])
            yield link | {"account": leaf.account, "subjects": subjects[:MAX_LEAF_SUBJECTS]}

    def _summarize_link(self, type: str, to: str, connections: list[Connection]) -> dict[str, Any]:
        """Return {to, type, summed counts, lowest rtt in seconds} for the connections to one server.

        `to` becomes "" if it is not a lab server.
        """
        counts = {key: sum(getattr(conn, key) for conn in connections) for key in _COUNTS}
        rtt = min((parse_duration(conn.rtt) or 0.0 for conn in connections), default=0.0)
        name = to if to in self._fleet.servers else ""
        return {"to": name, "type": type, **counts, "rtt": round(rtt, 6)}

    def _name(self, id: str) -> str:
        """Return the name of the lab server with this server id, or ""; gateways identify peers by id."""
        return next((server.name for server in self._fleet.servers.values() if server.id == id), "")


def _select_keys(links: list[dict[str, Any]], *keys: str) -> list[dict[str, Any]]:
    """Return copies of the link dicts with only the given keys. A missing key gets None."""
    return [{key: link.get(key) for key in keys} for link in links]
