"""Monitoring requests whose replies are small enough for the links that they cross.

A server closes a leafnode connection that carries a message larger than its `max_payload`, and makes no
exception for the replies of the system account. Routes, gateways and client connections have no such limit
on what a server sends. So the servers that are reached without a leafnode link are asked for whole reports,
and every other server is asked on its own, in pages. A part that cannot be paged and may not fit is left
out, and named in `Pager.omitted`.

Where both an account and the system account span a leafnode link, that account's request comes back over
the system account's link. Every server then answers it a second time, and that reply crosses the link. So a
server that answers a roll call twice is paged too, even the one that the client is connected to.

No report states its size in advance. Each is estimated from the number of its items and the sizes below.
"""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import Any, TypeAlias

from natslab._util.text import join_names, major_minor, natural_key, pluralize

Json: TypeAlias = dict[str, Any]
#: Publishes a request and returns the compressed replies: subject, body, names of the servers to wait for.
Send: TypeAlias = Callable[[str, Mapping[str, Any], Collection[str]], Awaitable[list[Json]]]

#: Every server replies to this malformed filter with a short error that carries its identity. Unlike VARZ, it
#: needs no permission beyond that for the report itself.
ROLL_CALL: Json = {"server_name": 0}
#: Reports of a fixed, small size.
SMALL = ("VARZ", "STATSZ", "IDZ")

# Bytes that one item is assumed to take in a gzipped reply: several times what typical ones take.
CONNECTION, SUBSCRIPTION, ACCOUNT, ASSET, ASSET_WITH_CONFIG = 1536, 256, 128, 256, 512
_ENVELOPE = 2048
#: Assumed where replies pass through servers whose limit an account cannot read.
_UNKNOWN_MAX_PAYLOAD = 128 * 1024
_PROFILE = 512 * 1024
_SERVER_PAGE = 1024  # the server's default limit for CONNZ, SUBSZ and the accounts of JSZ
_MAX_DETAIL_REQUESTS = 256  # for the subscriptions of one server's connections
_CONCURRENT_SERVERS = 16
_FILTERS = ("server_name", "cluster", "host")  # these match substrings
_SUBSCRIPTIONS = ("subscriptions", "subscriptions_detail")
_JSZ_DETAILS = ("accounts", "streams", "consumer", "config", "account")


class _NoReply(Exception):
    """A server did not reply (`reply` is None), or replied with the error in `reply`."""

    def __init__(self, reply: Json | None) -> None:
        self.reply = reply


class Pager:
    """Requests monitoring reports from a known set of servers.

    Parameters
    ----------
    send: publishes one request and collects its replies.
    info: the INFO of the server that the client is connected to.
    servers: the `server` block of each server's reply to VARZ or to `ROLL_CALL`.
    varz: the VARZ report of each server, if known. Without them, every other cluster is assumed to be
        behind a leafnode link.
    scope: "SERVER" for the system account, or "ACCOUNT" for a client that asks about its own account.
    may: whether the client is known to be allowed to publish to a subject.
    """

    def __init__(
        self,
        send: Send,
        info: Mapping[str, Any],
        servers: Iterable[Json],
        varz: Mapping[str, Json] | None = None,
        scope: str = "SERVER",
        may: Callable[[str], bool] = lambda subject: False,
    ) -> None:
        self._send, self._scope, self._may = send, scope, may
        self._info = info
        self._varz = {report.get("server_id"): report for report in (varz or {}).values()}
        servers = list(servers)
        self._servers = list({server["id"]: server for server in servers}.values())
        echoed = {id for id, replies in Counter(server["id"] for server in servers).items() if replies > 1}
        limits = [report.get("max_payload") for report in (info, *self._varz.values())]
        if echoed and not self._varz:
            limits.append(_UNKNOWN_MAX_PAYLOAD)
        self.max_payload: int = min(filter(None, limits), default=1 << 20)
        self._behind_leafnode = echoed | {server["id"] for server in servers if not self._is_near(server)}
        self._omitted: dict[str, set[str]] = {}  # description -> server names

    @property
    def omitted(self) -> list[str]:
        """One sentence for each kind of data that was not requested because it might not fit."""
        sentences = []
        for description, names in sorted(self._omitted.items()):
            servers = (
                join_names(sorted(names, key=natural_key))
                if len(names) < 4
                else pluralize(len(names), "server")
            )
            sentences.append(
                f"Some data was not read from {servers}: {description}. The reply could exceed max_payload "
                "and close a leafnode connection, so connect to that server directly."
            )
        return sentences

    def is_partial(self, server_name: str, report: str) -> bool:
        """Return whether any of that server's `report` ("streams", "consumers" or "JSZ") was left out."""
        return any(report in text and server_name in names for text, names in self._omitted.items())

    def _is_near(self, server: Json) -> bool:
        """Return whether a server's replies reach the client over routes and gateways only."""
        cluster = server.get("cluster")
        if server["id"] == self._info.get("server_id") or (cluster and cluster == self._info.get("cluster")):
            return True
        return cluster in self._supercluster()

    def _supercluster(self) -> set[str]:
        """Return the names of the client's cluster and of all clusters connected to it by gateways."""
        names = {self._info["cluster"]} if self._info.get("cluster") else set()
        gateways = [report.get("gateway") or {} for report in self._varz.values()]
        groups = [
            {gateway["name"], *(remote["name"] for remote in gateway.get("gateways") or [])}
            for gateway in gateways
            if gateway.get("name")
        ]
        while joined := [group for group in groups if group & names and not group <= names]:
            names.update(*joined)
        return names

    async def request(self, report: str, body: Mapping[str, Any] | None = None) -> list[Json]:
        """Return one reply for each server that answers, with the pages of its report merged.

        `body` holds the options of the report, and may hold the usual server filters. A reply may be an
        error. Parts that might not fit are left out and recorded in `omitted`.
        """
        options = dict(body or {})
        filters = {key: options.pop(key) for key in (*_FILTERS, "tags", "domain") if key in options}
        targets = [server for server in self._servers if _matches(server, filters)]
        if options.pop("leader_only", False):
            leaders = await self._send(self._ping_subject(report), {"leader_only": True}, ())
            targets = [server for server in targets if server["id"] in {r["server"]["id"] for r in leaders}]
        clusters: dict[str, list[Json]] = {}
        singles = []
        for server in targets:
            cluster = server.get("cluster", "")
            if cluster and not filters and self._selects_no_leaf({"cluster": cluster}):
                clusters.setdefault(cluster, []).append(server)
            else:
                singles.append(server)
        slots = asyncio.Semaphore(_CONCURRENT_SERVERS)

        async def from_server(server: Json) -> list[Json]:
            """Return one server's reply, which may be an error, in a list; [] if it does not reply."""
            async with slots:
                try:
                    return [await self._request_server(server, report, options)]
                except _NoReply as error:
                    return [error.reply] if error.reply else []

        replies = await asyncio.gather(
            *(self._request_cluster(name, members, report, options) for name, members in clusters.items()),
            *map(from_server, singles),
        )
        return [reply for group in replies for reply in group]

    def _ping_subject(self, report: str) -> str:
        """Return the subject on which all servers receive requests for `report`."""
        return f"$SYS.REQ.{self._scope}.PING.{report}"

    def _selects_no_leaf(self, filters: Json, but: str = "") -> bool:
        """Return whether the filters match no server behind a leafnode link, ignoring the id `but`."""
        return not any(
            # Before 2.12 a server ignores exact_match and looks for a substring.
            _matches(server, filters, exact=major_minor(server.get("ver", "")) >= (2, 12))
            for server in self._servers
            if server["id"] in self._behind_leafnode and server["id"] != but
        )

    async def _request_cluster(
        self, name: str, members: list[Json], report: str, options: Json
    ) -> list[Json]:
        """Request an unpaged report from all servers of one cluster, and return their replies.

        JSZ replies are completed with the accounts beyond their first page.
        """
        body = options | {"cluster": name, "exact_match": True}
        replies = await self._send(self._ping_subject(report), body, [server["name"] for server in members])
        replies = [reply for reply in replies if reply["server"].get("cluster") == name]
        if report == "JSZ":
            await asyncio.gather(*(self._add_accounts(reply, options) for reply in replies))
        return replies

    async def _request_server(self, server: Json, report: str, options: Json) -> Json:
        """Return one server's report, paged if the server is behind a leafnode link. Raises _NoReply."""
        if server["id"] not in self._behind_leafnode:
            reply = await self._request_once(server, report, options)
            return await self._add_accounts(reply, options) if report == "JSZ" else reply
        if report == "CONNZ":
            return await self._request_connz(server, options)
        if report == "JSZ":
            return await self._request_jsz(server, options)
        if report == "SUBSZ":
            return await self._request_subsz(server, options)
        return await self._request_unpaged(server, report, options)

    async def _request_once(self, server: Json, report: str, options: Json) -> Json:
        """Send one request to one server, and return its reply. Raises _NoReply unless it contains data.

        If the server cannot be addressed without also selecting one behind a leafnode link, nothing is sent:
        the omission is recorded, and _NoReply is raised.
        """
        direct = f"$SYS.REQ.SERVER.{server['id']}.{report}"
        filters = {key: value for key in (*_FILTERS, "domain") if (value := _filter_value(server, key))}
        selective = self._selects_no_leaf(filters, but=server["id"])
        # Every server receives a filtered request, which adds up over the pages of many leafnodes.
        prefer_direct = server["id"] in self._behind_leafnode or not selective
        if prefer_direct and self._scope == "SERVER" and self._may(direct):
            replies = await self._send(direct, options, [server["name"]])
        elif selective:
            body = options | filters | {"exact_match": True}
            replies = await self._send(self._ping_subject(report), body, [server["name"]])
        else:
            self._omit(server, f"its {report}, because its name also matches another server")
            raise _NoReply(None)
        reply = next((reply for reply in replies if reply["server"].get("id") == server["id"]), None)
        if reply is None or not (reply.get("data") or reply.get("statsz")):
            raise _NoReply(reply)
        return reply

    def _omit(self, server: Json, description: str) -> None:
        """Record that `description` was not read from `server`, for `omitted`."""
        self._omitted.setdefault(description, set()).add(server["name"])

    def _capacity(self, item_size: int) -> int:
        """Return how many items of `item_size` bytes fit into one reply; at least 1."""
        return max(1, (self.max_payload - _ENVELOPE) // item_size)

    async def _request_pages(
        self, server: Json, report: str, options: Json, field: str, page_size: int
    ) -> Json:
        """Request `field` of a report in pages, and return the last reply with all items merged into it.

        It starts at the offset and stops at the limit in `options`. The limit defaults to 1024. Raises
        _NoReply if a page fails.
        """
        start, wanted = options.get("offset", 0), options.get("limit") or _SERVER_PAGE
        items: list[Json] = []
        while True:
            limit = min(page_size, wanted - len(items))
            reply = await self._request_once(
                server, report, options | {"offset": start + len(items), "limit": limit}
            )
            page = reply["data"].get(field) or []
            items += page
            if len(page) < limit or len(items) >= wanted:
                reply["data"][field] = items
                if "limit" in reply["data"]:
                    reply["data"] |= {"offset": start, "limit": wanted}
                return reply

    async def _request_connz(self, server: Json, options: Json) -> Json:
        """Return a server's CONNZ, requested in pages; subscriptions that cannot fit are omitted.

        Connections are listed first, because their subscription counts determine how to page the rest.
        """
        plain = {key: value for key, value in options.items() if key not in _SUBSCRIPTIONS}
        reply = await self._request_pages(server, "CONNZ", plain, "connections", self._capacity(CONNECTION))
        # A connection that closes between two pages moves the others.
        connections = {connection["cid"]: connection for connection in reply["data"]["connections"]}
        if any(map(options.get, _SUBSCRIPTIONS)):
            selections, oversized = self._selections(list(connections.values()), options)
            for selection in selections[:_MAX_DETAIL_REQUESTS]:
                page = await self._request_once(server, "CONNZ", options | selection)
                connections |= {row["cid"]: row for row in page["data"]["connections"] or []}
            if oversized or len(selections) > _MAX_DETAIL_REQUESTS:
                self._omit(server, "the subscriptions of some connections")
        reply["data"] |= {"connections": list(connections.values()), "num_connections": len(connections)}
        return reply

    def _selections(self, connections: list[Json], options: Json) -> tuple[list[Json], int]:
        """Return the options of each request for subscriptions, and how many connections fit into none."""
        budget = self.max_payload - _ENVELOPE
        sizes = [CONNECTION + SUBSCRIPTION * row.get("subscriptions", 0) for row in connections]
        oversized = [index for index, size in enumerate(sizes) if size > budget]
        # Open connections in order of their ids only ever move to a lower offset. So a range after the last
        # oversized connection cannot come to include it; all others are requested by id.
        by_id = not options.get("state") and options.get("sort", "cid") in ("cid", "start", "")
        first_range = (oversized[-1] + 1 if oversized else 0) if by_id else len(connections)
        selections: list[Json] = [
            {"cid": row["cid"], "offset": 0}
            for row, size in zip(connections[:first_range], sizes, strict=False)
            if CONNECTION < size <= budget
        ]
        used = budget
        for index in range(first_range, len(connections)):
            if used + sizes[index] > budget:
                selections.append({"offset": options.get("offset", 0) + index, "limit": 0})
                used = 0
            selections[-1]["limit"] += 1
            used += sizes[index]
        return selections, len(oversized)

    async def _request_subsz(self, server: Json, options: Json) -> Json:
        """Return a server's SUBSZ, with any subscription list requested in pages and deduplicated.

        Duplicates mean that others were missed, which is recorded as an omission.
        """
        if not options.get("subscriptions"):
            return await self._request_once(server, "SUBSZ", options)
        page_size = self._capacity(SUBSCRIPTION)
        reply = await self._request_pages(server, "SUBSZ", options, "subscriptions_list", page_size)
        # The server lists subscriptions in no fixed order, so pages repeat some and miss others.
        rows = reply["data"]["subscriptions_list"]
        distinct = {(row.get("account"), row.get("cid"), row.get("sid"), row["subject"]): row for row in rows}
        if len(distinct) < len(rows):
            self._omit(server, "some subscriptions")
        reply["data"]["subscriptions_list"] = list(distinct.values())
        return reply

    async def _add_accounts(self, reply: Json, options: Json) -> Json:
        """Request the accounts beyond a JSZ reply's first page, add them to `reply`, and return it.

        Does nothing if there are no more, or `options` has a limit. A failed request is recorded as an
        omission.
        """
        data = reply.get("data") or {}
        accounts = data.get("account_details") or []
        if len(accounts) == _SERVER_PAGE < data.get("total", 0) and "limit" not in options:
            rest = options | {"offset": _SERVER_PAGE, "limit": data["total"]}
            try:
                page = await self._request_pages(
                    reply["server"], "JSZ", rest, "account_details", _SERVER_PAGE
                )
                accounts += page["data"]["account_details"]
            except _NoReply:
                self._omit(
                    reply["server"], f"the streams and consumers of accounts after the first {_SERVER_PAGE}"
                )
        return reply

    async def _request_jsz(self, server: Json, options: Json) -> Json:
        """Return a server's JSZ with as much detail as fits in `max_payload`, and record what is omitted.

        JSZ pages accounts, but not the streams of one account.
        """
        summary = await self._request_once(
            server, "JSZ", {k: v for k, v in options.items() if k not in _JSZ_DETAILS}
        )
        totals = summary["data"]
        if totals.get("disabled") or not any(map(options.get, _JSZ_DETAILS)):
            return summary
        asset = ASSET_WITH_CONFIG if options.get("config") else ASSET
        budget = (self.max_payload - _ENVELOPE) * 7 // 8
        page_size = self._capacity(8 * ACCOUNT)  # the remaining eighth
        streams = totals.get("streams", 0) if options.get("streams") or options.get("consumer") else 0
        consumers = totals.get("consumers", 0) if options.get("consumer") else 0

        async def accounts(changes: Json) -> Json:
            """Return the JSZ reply with account details, with `changes` applied to the request's options."""
            body = {"limit": totals.get("total") or 1 << 20} | options | changes
            if options.get("account"):
                return await self._request_once(server, "JSZ", body)
            return await self._request_pages(server, "JSZ", body, "account_details", page_size)

        if (streams + consumers) * asset <= budget:
            return await accounts({})
        if streams * asset > budget:
            self._omit(server, "its streams and consumers")
            return await accounts({"accounts": True, "streams": False, "consumer": False})
        reply = await accounts({"streams": True, "consumer": False})
        details = reply["data"].get("account_details") or []
        for index, account in enumerate(details):
            counts = [
                stream["state"].get("consumer_count", 0) for stream in account.get("stream_detail") or []
            ]
            if (len(counts) + sum(counts)) * asset > budget:
                self._omit(server, "the consumers of some accounts")
            elif any(counts):
                page = await self._request_once(server, "JSZ", options | {"account": account["id"]})
                details[index] = (page["data"].get("account_details") or [account])[0]
        return reply

    async def _request_unpaged(self, server: Json, report: str, options: Json) -> Json:
        """Return a report that cannot be paged: whole if it fits, else without its subscriptions.

        If even that may not fit, record the omission and raise _NoReply.
        """
        if report in ("ROUTEZ", "GATEWAYZ", "LEAFZ"):
            varz = self._varz.get(server["id"], {})
            if varz.get("leafnodes", 0) + varz.get("routes", 0) <= self._capacity(SUBSCRIPTION):
                plain = {key: value for key, value in options.items() if key not in _SUBSCRIPTIONS}
                reply = await self._request_once(server, report, plain)
                if not any(map(options.get, _SUBSCRIPTIONS)):
                    return reply
                if _count_subscriptions(reply["data"]) <= self._capacity(SUBSCRIPTION):
                    return await self._request_once(server, report, options)
                self._omit(server, f"the subscriptions in {report}")
                return reply
        elif await self._estimate(server, report, options) <= self.max_payload - _ENVELOPE:
            return await self._request_once(server, report, options)
        self._omit(server, f"its {report}")
        raise _NoReply(None)

    async def _estimate(self, server: Json, report: str, options: Json) -> int:
        """Return the assumed size in bytes of a report that cannot be paged.

        May request JSZ or STATSZ for the counts, and raise _NoReply. Returns 0 for reports known to be small.
        """
        if report == "PROFILEZ":
            return _PROFILE
        if (
            self._scope == "ACCOUNT"
            or report in SMALL
            or (report == "HEALTHZ" and not options.get("details"))
        ):
            return 0
        if report in ("RAFTZ", "IPQUEUESZ", "HEALTHZ"):
            totals = (await self._request_once(server, "JSZ", {}))["data"]
            return int(totals.get("streams", 0) + totals.get("consumers", 0)) * ASSET_WITH_CONFIG
        stats = (await self._request_once(server, "STATSZ", {}))["statsz"]
        # An account's details list its imports, each of which is a subscription.
        return int(stats.get("active_accounts", 0)) * ACCOUNT + bool(options.get("account")) * min(
            int(stats.get("subscriptions", 0)) * 8, _PROFILE
        )


def _filter_value(server: Json, key: str) -> str:
    """Return the server's value for the filter `key`, or ""; its real name is preferred to a label."""
    return str(server.get(key) or (server["name"] if key == "server_name" else ""))


def _matches(server: Json, filters: Mapping[str, Any], exact: bool = False) -> bool:
    """Return whether a server would reply to a request with these filters, as nats-server decides it."""
    for key in _FILTERS:
        wanted, actual = filters.get(key), _filter_value(server, key)
        if wanted and (wanted != actual if exact else wanted not in actual):
            return False
    tags = {tag.lower() for tag in filters.get("tags", ())}
    return tags <= set(server.get("tags") or ()) and filters.get("domain") in (None, server.get("domain"))


def _count_subscriptions(data: Any) -> int:
    """Return the sum of the subscription counts anywhere in a report."""
    if isinstance(data, list):
        return sum(map(_count_subscriptions, data))
    if not isinstance(data, dict):
        return 0
    counts = (data.get(key) for key in ("subscriptions", "num_subs"))
    return sum(n for n in counts if isinstance(n, int)) + sum(map(_count_subscriptions, data.values()))
