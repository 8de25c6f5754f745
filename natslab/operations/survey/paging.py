"""Monitoring requests whose replies are small enough for the links that they cross.

A server closes a leafnode connection that carries a message larger than its `max_payload`, and makes no
exception for the replies of the system account. Routes, gateways and client connections have no such limit
on what a server sends.

A server acts on a request however late it arrives, so no waiting time proves that there is no such link.
Every request therefore names one server, and asks for a page unless a reply has proved that more is safe: a
late server makes a report incomplete, but no reply larger. Only the system account gets whole reports, from
servers that it reaches without a leafnode link. Another account's request may come back over the system
account's link, and then even the client's own server sends a copy of its reply across it. A part that cannot
be paged and may not fit is left out, and named in `Pager.omitted`.

No report states its size in advance. Each is estimated from the number of its items and the sizes below.
A reply that never arrives may have exceeded its estimate and closed a link, so that request is paused.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from typing import Any, TypeAlias

from natslab._util.text import join_names, natural_key, pluralize
from natslab.operations.survey.roster import NAME_FILTERS, UNKNOWN_MAX_PAYLOAD, Roster, make_filters, matches

Json: TypeAlias = dict[str, Any]
#: Publishes a request and returns the compressed replies: subject, body, ids of the servers to wait for.
Send: TypeAlias = Callable[[str, Mapping[str, Any], Collection[str]], Awaitable[list[Json]]]

#: Every server replies to this malformed filter with a short error that carries its identity. Unlike VARZ, it
#: needs no permission beyond that for the report itself.
ROLL_CALL: Json = {"server_name": 0}
#: Reports of a fixed, small size.
SMALL = ("VARZ", "STATSZ", "IDZ")

# Bytes that one item is assumed to take in a gzipped reply: several times what typical ones take.
CONNECTION, SUBSCRIPTION, ACCOUNT, ASSET, ASSET_WITH_CONFIG = 1536, 256, 128, 256, 512
_ENVELOPE = 2048
_PROFILE = 512 * 1024
_SERVER_PAGE = 1024  # the server's default limit for CONNZ, SUBSZ and the accounts of JSZ
_MAX_DETAIL_REQUESTS = 1024  # for the subscriptions of one server's connections
_CONCURRENT_SERVERS = 16
_PAUSE_AFTER_LOSS = 3600.0  # seconds
_SUBSCRIPTIONS = ("subscriptions", "subscriptions_detail")
_JSZ_DETAILS = ("accounts", "streams", "consumer", "config", "account")
_NOT_STARTED = ("could not be", "can not lookup", "not found", "assignment error")  # in HEALTHZ errors

# Why data was left out.
_TOO_LARGE = (
    "The reply could exceed max_payload and close a leafnode connection, so connect to that server directly, "
    "with a user of the system account."
)
_LATE = "The reply did not arrive in time."
_LOST = f"An earlier reply never arrived. {_TOO_LARGE}"


class _NoReply(Exception):
    """A server did not reply (`reply` is None), or replied with the error in `reply`."""

    def __init__(self, reply: Json | None) -> None:
        self.reply = reply


class _NoReplyById(Exception):
    """A server did not reply on its own subject."""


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
    lost: server id -> report -> the `time.monotonic` at which a reply of estimated size did not arrive. The
        caller keeps it for later pagers, and removes a server whose reply was only late.
    stayed_connected: whether the client has kept its connection. If not, that explains a missing reply.
    """

    def __init__(
        self,
        send: Send,
        info: Mapping[str, Any],
        servers: Iterable[Json],
        varz: Mapping[str, Json] | None = None,
        scope: str = "SERVER",
        may: Callable[[str], bool] = lambda subject: False,
        lost: dict[str, dict[str, float]] | None = None,
        stayed_connected: Callable[[], bool] = lambda: True,
    ) -> None:
        self._lost, self._stayed_connected = {} if lost is None else lost, stayed_connected
        self._answered: set[tuple[str, str]] = set()  # (server id, report)
        self._send, self._scope, self._may = send, scope, may
        self._roster = Roster(info, servers, (varz or {}).values())
        self._unreachable_by_id: set[str] = set()  # server ids
        self._neighbours_lock = asyncio.Lock()
        self._neighbours_read = False
        self._omitted: dict[tuple[str, str], set[str]] = {}  # (description, reason) -> server names

    @property
    def servers(self) -> list[Json]:
        """The `server` block of each server that is asked for reports."""
        return self._roster.servers

    @property
    def omitted(self) -> list[str]:
        """One sentence for each kind of data that might not have fitted, or that did not arrive."""
        sentences = []
        for (description, reason), names in sorted(self._omitted.items()):
            servers = (
                join_names(sorted(names, key=natural_key))
                if len(names) < 4
                else pluralize(len(names), "server")
            )
            sentences.append(f"Some data was not read from {servers}: {description}. {reason}")
        return sentences

    def is_partial(self, server_name: str, report: str) -> bool:
        """Return whether any of that server's `report` ("streams", "consumers" or "JSZ") was left out."""
        return any(report in text and server_name in names for (text, _), names in self._omitted.items())

    async def request(self, report: str, body: Mapping[str, Any] | None = None) -> list[Json]:
        """Return one reply for each server that answers, with the pages of its report merged.

        `body` holds the options of the report, and may hold the usual server filters. A reply may be an
        error. Parts that might not fit are left out and recorded in `omitted`.
        """
        options = dict(body or {})
        filters = {key: options.pop(key) for key in (*NAME_FILTERS, "tags", "domain") if key in options}
        targets = [server for server in self.servers if matches(server, filters)]
        if options.pop("leader_only", False):
            leaders = await self._send(self._ping_subject(report), {"leader_only": True}, ())
            targets = [server for server in targets if server["id"] in {r["server"]["id"] for r in leaders}]
        if not all(map(self._roster.is_near, targets)):
            await self._read_neighbours()
        slots = asyncio.Semaphore(_CONCURRENT_SERVERS)

        async def from_server(server: Json) -> list[Json]:
            """Return one server's reply, which may be an error, in a list; [] if it does not reply."""
            async with slots:
                try:
                    return [await self._request_server(server, report, options)]
                except _NoReply as error:
                    return [error.reply] if error.reply else []

        replies = await asyncio.gather(*map(from_server, targets))
        return [reply for group in replies for reply in group]

    def _ping_subject(self, report: str) -> str:
        """Return the subject on which all servers receive requests for `report`."""
        return f"$SYS.REQ.{self._scope}.PING.{report}"

    def _direct_subject(self, server: Json, report: str) -> str:
        """Return the subject on which only this server receives the request; "" if it cannot be used."""
        subject = f"$SYS.REQ.SERVER.{server['id']}.{report}"
        usable = self._scope == "SERVER" and server["id"] not in self._unreachable_by_id
        return subject if usable and self._may(subject) else ""

    async def _read_neighbours(self) -> None:
        """Request the near servers' LEAFZ once, to learn whose replies pass no server of unknown limit."""

        async def read_names(server: Json) -> set[str]:
            """Return the names of the leafnodes or hubs that a server's system account is linked to."""
            varz = self._roster.varz.get(server["id"], {})
            subject = self._direct_subject(server, "LEAFZ")
            if not (subject and varz.get("leafnodes")):
                return set()
            replies = await self._send(subject, {"account": varz.get("system_account")}, [server["id"]])
            return {leaf.get("name") for r in replies for leaf in (r.get("data") or {}).get("leafs") or []}

        async with self._neighbours_lock:
            if not self._neighbours_read and self._roster.lowest_max_payload > UNKNOWN_MAX_PAYLOAD:
                names = await asyncio.gather(*map(read_names, filter(self._roster.is_near, self.servers)))
                self._roster.add_neighbours(set().union(*names))
            self._neighbours_read = True

    def _is_unlimited(self, server: Json, report: str) -> bool:
        """Return whether it is proved that no copy of this server's reply crosses a leafnode link."""
        if self._scope != "SERVER" or server["id"] in self._unreachable_by_id:
            return False
        # Every account imports SERVER.PING.CONNZ, so a reply to that does not identify the system account.
        is_system = report != "CONNZ" or self._roster.varz or self._direct_subject(server, report)
        return bool(is_system) and self._roster.is_near(server)

    async def _request_server(self, server: Json, report: str, options: Json) -> Json:
        """Return one server's report, asking by id if possible and else by name. Raises _NoReply."""
        with contextlib.suppress(_NoReplyById):
            return await self._request_report(server, report, options)
        # The client may be in an account that imports only the PING subjects.
        self._unreachable_by_id.add(server["id"])
        return await self._request_report(server, report, options)

    async def _request_report(self, server: Json, report: str, options: Json) -> Json:
        """Return one server's report, whole if that is safe and else in pages. Raises _NoReply."""
        if self._is_unlimited(server, report):
            reply = await self._request_once(server, report, options)
            return await self._add_accounts(reply, options) if report == "JSZ" else reply
        if report == "CONNZ":
            return await self._request_connz(server, options)
        if report == "JSZ":
            return await self._request_jsz(server, options)
        if report == "SUBSZ":
            return await self._request_subsz(server, options)
        if report == "HEALTHZ" and options.get("details"):
            return await self._request_healthz(server, options)
        return await self._request_unpaged(server, report, options)

    def _is_ambiguous(self, server: Json, report: str) -> bool:
        """Return whether a request to this server also reaches another one whose replies must be small."""
        return not self._direct_subject(server, report) and not all(
            self._is_unlimited(other, report) for other in self._roster.find_namesakes(server)
        )

    async def _request_once(self, server: Json, report: str, options: Json) -> Json:
        """Send one request to one server, and return its reply.

        Raises _NoReply or _NoReplyById unless it contains data. A request that was sized for this server is
        not sent if another one would reply too. Omissions are recorded.
        """
        # A report's first request is small. Later ones are sized from its reply.
        is_estimated = (server["id"], report) in self._answered and not self._is_unlimited(server, report)
        lost_at = self._lost.get(server["id"], {}).get(report)
        if is_estimated and lost_at and time.monotonic() - lost_at < _PAUSE_AFTER_LOSS:
            self._omit(server, f"its {report}", _LOST)
            raise _NoReply(None)
        if direct := self._direct_subject(server, report):
            if not (replies := await self._send(direct, options, [server["id"]])) and not is_estimated:
                raise _NoReplyById
        elif self._fits_every_server(server, report, options) or not self._is_ambiguous(server, report):
            body = options | make_filters(server)
            replies = await self._send(self._ping_subject(report), body, [server["id"]])
        else:
            self._omit(server, f"its {report}, because its name also matches another server")
            raise _NoReply(None)
        reply = next((reply for reply in replies if reply["server"].get("id") == server["id"]), None)
        if reply is None:
            self._omit(server, f"its {report}", _LATE)
            if is_estimated and self._stayed_connected():
                self._lost.setdefault(server["id"], {})[report] = time.monotonic()
        else:
            self._answered.add((server["id"], report))
        if reply is None or not (reply.get("data") or reply.get("statsz")):
            raise _NoReply(reply)
        return reply

    def _fits_every_server(self, server: Json, report: str, options: Json) -> bool:
        """Return whether the size of the reply to this request is limited, whichever server sends it."""
        if report == "CONNZ" and not any(map(options.get, _SUBSCRIPTIONS)):
            return bool(0 < options.get("limit", 0) <= self._capacity(server, CONNECTION))
        return report == "STATZ"

    def _omit(self, server: Json, description: str, reason: str = _TOO_LARGE) -> None:
        """Record that `description` was not read from `server`, for `omitted`."""
        self._omitted.setdefault((description, reason), set()).add(server["name"])

    def _budget(self, server: Json) -> int:
        """Return how many bytes of items fit into one reply of this server."""
        return self._roster.max_reply(server) - _ENVELOPE

    def _capacity(self, server: Json, item_size: int) -> int:
        """Return how many items of `item_size` bytes fit into one reply of this server; at least 1."""
        return max(1, self._budget(server) // item_size)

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
        reply = await self._request_pages(
            server, "CONNZ", plain, "connections", self._capacity(server, CONNECTION)
        )
        # A connection that closes between two pages moves the others.
        connections = {connection["cid"]: connection for connection in reply["data"]["connections"]}
        if any(map(options.get, _SUBSCRIPTIONS)):
            if not self._is_ambiguous(server, "CONNZ"):
                await self._add_subscriptions(server, connections, options)
            if any(map(_lacks_subscriptions, connections.values())):
                self._omit(server, "the subscriptions of some connections")
        reply["data"] |= {"connections": list(connections.values()), "num_connections": len(connections)}
        return reply

    async def _add_subscriptions(self, server: Json, connections: dict[int, Json], options: Json) -> None:
        """Replace the rows of `connections` by ones with subscription lists, as far as those fit.

        Clients that have disconnected in the meantime are removed.
        """

        async def read(selection: Json) -> bool:
            """Request and store the selected connections, and return whether there were any."""
            page = await self._request_once(server, "CONNZ", options | selection)
            rows = page["data"]["connections"] or []
            connections.update({row["cid"]: row for row in rows})
            return bool(rows)

        budget, ranges = self._budget(server), []
        if not options.get("state") and options.get("sort", "cid") in ("cid", "start", ""):
            ranges = plan_ranges(list(map(_connection_size, connections.values())), budget)
        for offset, limit in ranges[:_MAX_DETAIL_REQUESTS]:
            await read({"offset": options.get("offset", 0) + offset, "limit": limit})
        remaining = [
            row
            for row in connections.values()
            if _lacks_subscriptions(row) and _connection_size(row) <= budget
        ]
        for row in remaining[: max(0, _MAX_DETAIL_REQUESTS - len(ranges))]:
            # The server does not find an open leafnode connection by its id.
            if not await read({"cid": row["cid"], "offset": 0, "limit": 1}) and row.get("kind") == "Client":
                del connections[row["cid"]]

    async def _request_subsz(self, server: Json, options: Json) -> Json:
        """Return a server's SUBSZ, with any subscription list requested in pages and deduplicated.

        Duplicates mean that others were missed, which is recorded as an omission.
        """
        if not options.get("subscriptions"):
            return await self._request_once(server, "SUBSZ", options)
        page_size = self._capacity(server, SUBSCRIPTION)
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
        budget = self._budget(server) * 7 // 8
        page_size = self._capacity(server, 8 * ACCOUNT)  # the remaining eighth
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

    async def _request_healthz(self, server: Json, options: Json) -> Json:
        """Return a server's HEALTHZ with all errors if they fit, else with the first; records the omission.

        A reply without details has only the first error, so it is requested first.
        """
        reply = await self._request_once(server, "HEALTHZ", options | {"details": False})
        if not (error := reply["data"].pop("error", "")):
            return reply
        # JSZ does not count the streams and consumers that did not start, so their number is unknown.
        uncounted = any(cause in error for cause in _NOT_STARTED)
        if not uncounted and await self._estimate(server, "HEALTHZ", options) <= self._budget(server):
            return await self._request_once(server, "HEALTHZ", options)
        self._omit(server, "the errors in its HEALTHZ after the first")
        reply["data"]["errors"] = [{"error": error}]
        return reply

    async def _request_unpaged(self, server: Json, report: str, options: Json) -> Json:
        """Return a report that cannot be paged: whole if it fits, else without its subscriptions.

        If even that may not fit, record the omission and raise _NoReply.
        """
        if report in ("ROUTEZ", "GATEWAYZ", "LEAFZ"):
            varz = self._roster.varz.get(server["id"])
            if varz and varz.get("leafnodes", 0) + varz.get("routes", 0) <= self._capacity(
                server, SUBSCRIPTION
            ):
                plain = {key: value for key, value in options.items() if key not in _SUBSCRIPTIONS}
                reply = await self._request_once(server, report, plain)
                if not any(map(options.get, _SUBSCRIPTIONS)):
                    return reply
                if _count_subscriptions(reply["data"]) <= self._capacity(server, SUBSCRIPTION):
                    return await self._request_once(server, report, options)
                self._omit(server, f"the subscriptions in {report}")
                return reply
        elif await self._estimate(server, report, options) <= self._budget(server):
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


def plan_ranges(sizes: list[int], budget: int) -> list[tuple[int, int]]:
    """Return the (offset, limit) of pages of connections with these sizes, each within `budget` bytes.

    When a connection closes, all later ones move to a lower offset. So a page has room for the largest of
    the later connections in each place, and no page begins before one that exceeds the budget.
    """
    largest_from = list(itertools.accumulate(reversed(sizes), max))[::-1]
    ranges, offset = [], 0
    while offset < len(sizes):
        limit = min(budget // largest_from[offset], len(sizes) - offset) if sizes[offset] > CONNECTION else 0
        if limit > 0:
            ranges.append((offset, limit))
        offset += max(1, limit)
    return ranges


def _connection_size(row: Json) -> int:
    """Return the assumed size in bytes of a connection's row with its subscription list."""
    return CONNECTION + SUBSCRIPTION * int(row.get("subscriptions", 0))


def _lacks_subscriptions(row: Json) -> bool:
    """Return whether a connection has subscriptions that its row does not list."""
    listed = row.get("subscriptions_list") or row.get("subscriptions_list_detail")
    return bool(row.get("subscriptions")) and not listed


def _count_subscriptions(data: Any) -> int:
    """Return the sum of the subscription counts anywhere in a report."""
    if isinstance(data, list):
        return sum(map(_count_subscriptions, data))
    if not isinstance(data, dict):
        return 0
    counts = (data.get(key) for key in ("subscriptions", "num_subs"))
    return sum(n for n in counts if isinstance(n, int)) + sum(map(_count_subscriptions, data.values()))
