"""Each server's address and maximum reply size, derived from the replies received so far.

A server that has not replied may still exist, so nothing here draws a conclusion from a missing reply.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Any, TypeAlias

from natslab._util.text import major_minor

Json: TypeAlias = dict[str, Any]

#: Bytes; assumed for the servers on a reply's path whose `max_payload` is not known.
UNKNOWN_MAX_PAYLOAD = 128 * 1024
NAME_FILTERS = ("server_name", "cluster", "host")  # these match substrings


class Roster:
    """The servers that have identified themselves, as seen from one client connection.

    Parameters
    ----------
    info: the INFO of the server that the client is connected to.
    servers: the `server` block of each server's reply.
    varz: the VARZ reports that are known.
    """

    def __init__(self, info: Mapping[str, Any], servers: Iterable[Json], varz: Iterable[Json]) -> None:
        self.servers = list({server["id"]: server for server in servers}.values())
        self.varz = {report.get("server_id"): report for report in varz}
        limits = (report.get("max_payload") for report in (info, *self.varz.values()))
        self.lowest_max_payload: int = min(filter(None, limits), default=UNKNOWN_MAX_PAYLOAD)
        self._near = self._find_peers([{"id": info.get("server_id"), "cluster": info.get("cluster")}])
        self._one_link_away: set[str] = set()

    def is_near(self, server: Json) -> bool:
        """Return whether a server is known to reach the client over routes and gateways only."""
        return server["id"] in self._near

    def add_neighbours(self, names: set[str]) -> None:
        """Record the names of servers whose system account is linked to a near server with a known VARZ."""
        linked = [server for server in self.servers if _filter_value(server, "server_name") in names]
        self._one_link_away = self._find_peers(linked) - self._near

    def max_reply(self, server: Json) -> int:
        """Return the size in bytes that a reply of this server may have if it crosses leafnode links."""
        if server["id"] in self._one_link_away:
            return self.lowest_max_payload
        return min(self.lowest_max_payload, UNKNOWN_MAX_PAYLOAD)

    def find_namesakes(self, server: Json) -> list[Json]:
        """Return the other servers that also reply to a request with `make_filters(server)`."""
        filters = make_filters(server)
        return [
            other
            for other in self.servers
            # Before 2.12 a server ignores exact_match and looks for a substring.
            if other["id"] != server["id"]
            and matches(other, filters, exact=major_minor(other.get("ver", "")) >= (2, 12))
        ]

    def _find_peers(self, servers: list[Json]) -> set[str]:
        """Return the ids of `servers`, and of the servers that routes and gateways connect them to."""
        names = {server["cluster"] for server in servers if server.get("cluster")}
        groups = [
            {gateway["name"], *(remote["name"] for remote in gateway.get("gateways") or [])}
            for report in self.varz.values()
            if (gateway := report.get("gateway") or {}).get("name")
        ]
        while joined := [group for group in groups if group & names and not group <= names]:
            names.update(*joined)
        peers = [server for server in self.servers if server.get("cluster") in names]
        return {server["id"] for server in (*servers, *peers)}


def make_filters(server: Json) -> Json:
    """Return the narrowest filters of a PING request that select this server."""
    filters = {key: value for key in (*NAME_FILTERS, "domain") if (value := _filter_value(server, key))}
    return {**filters, "exact_match": True}


def matches(server: Json, filters: Mapping[str, Any], exact: bool = False) -> bool:
    """Return whether a server would reply to a request with these filters, as nats-server decides it."""
    for key in NAME_FILTERS:
        wanted, actual = filters.get(key), _filter_value(server, key)
        if wanted and (wanted != actual if exact else wanted not in actual):
            return False
    tags = {tag.lower() for tag in filters.get("tags", ())}
    return tags <= set(server.get("tags") or ()) and filters.get("domain") in (None, server.get("domain"))


def _filter_value(server: Json, key: str) -> str:
    """Return the server's value for the filter `key`, or ""; its real name is preferred to a label."""
    return str(server.get(key) or (server["name"] if key == "server_name" else ""))
