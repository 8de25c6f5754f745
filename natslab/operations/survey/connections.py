"""Collect servers (VARZ), connections (CONNZ) and services ($SRV.STATS) into a poll."""

from __future__ import annotations

import re
import time
from collections import deque
from collections.abc import Iterator

import msgspec

from natslab._util.text import format_int, join_names
from natslab._util.times import unix_time
from natslab.operations.doctor.reports import Entry, Json, PollResult, is_inbox
from natslab.operations.survey.observer import Observer, server_of
from natslab.operations.survey.protocols import ReportPager, ReportSource

_DOMAIN_API = re.compile(r"\$JS\.([^.*>]+)\.API\.STREAM\.>")
RETENTION = 600.0  # seconds for which a closed connection, or a server that is gone, is kept
MAX_CONNECTIONS = 4096  # per server
READING_INTERVAL = 8.0  # seconds between two readings of a queue member
#: An old server names a token as the user.
_SECRET = ("authorized_user", "jwt", "tls_peer_certs")


class _Endpoint(msgspec.Struct):
    """The request and error counters of one endpoint in a $SRV.STATS reply."""

    num_requests: int = 0
    num_errors: int = 0
    last_error: str | None = None


class _Stats(msgspec.Struct):
    """The required shape of a $SRV.STATS reply, which is untrusted input."""

    id: str
    name: str
    endpoints: list[_Endpoint] | None = None


async def collect_servers(system: ReportSource, poll: PollResult, last: PollResult) -> None:
    """Request VARZ from all servers, and fill in the poll's responding, silent and lame duck servers.

    A server that was already silent is not waited for, since that would cost every poll the timeout. Also
    fills `varz`, `server_stats`, `namesakes` and `restarts`, and removes servers that are silent for
    RETENTION from `system.servers`. If none replies, none counts as silent.
    """
    subject = "$SYS.REQ.SERVER.PING.VARZ"
    expected = {name for name, info in system.servers.items() if info != last.silent.get(name)}
    by_name: dict[str, dict[str, Json]] = {}
    for reply in await system.gather(subject, expect=expected):
        name = record_server(poll, reply)
        varz = poll.varz[name] = reply.get("data") or {}
        poll.server_stats[name] = Entry(name, unix_time(varz.get("now")), varz)
        poll.server_stats[name].link_previous(last.server_stats.get(name))
        by_name.setdefault(name, {})[varz.get("server_id", "")] = varz
    poll.namesakes = {name: list(by_id.values()) for name, by_id in by_name.items() if len(by_id) > 1}
    _record_restarts(poll, last)
    poll.lame_ducks = {server: time.monotonic() - at for server, at in system.lame_ducks.items()}
    for name, info in tuple(system.servers.items()):
        if poll.servers and name not in poll.servers:
            poll.silent[name] = info
            if poll.at - unix_time(info.get("time")) > RETENTION:
                del system.servers[name]


def _record_restarts(poll: PollResult, last: PollResult) -> None:
    """Fill `poll.restarts` with those of the last RETENTION seconds; a restart changes a server's ID."""
    for name in poll.varz.keys() | last.restarts.keys():
        times = [at for at in last.restarts.get(name, ()) if poll.at - at < RETENTION]
        before, varz = last.servers.get(name) or last.silent.get(name), poll.varz.get(name)
        if before and varz and before.get("id") != varz.get("server_id"):
            start = unix_time(varz.get("start"))
            # Two running servers with the same name also alternate, but keep their start times.
            if start > unix_time(before.get("time")):
                times.append(start)
        if times:
            poll.restarts[name] = times


def record_server(poll: PollResult, reply: Json) -> str:
    """Record a reply's server as responding, advance `poll.at`, and return its name ("" if it has none).

    It is also removed from `poll.silent`. Without a name, nothing changes.
    """
    name = server_of(reply)
    if name:
        poll.servers[name] = reply["server"]
        poll.silent.pop(name, None)
        poll.at = max(poll.at, unix_time(reply["server"].get("time")))
    return name


async def request_connz(
    observer: ReportSource, pager: ReportPager, poll: PollResult, body: Json
) -> list[Json]:
    """Return the servers' CONNZ replies: for all accounts as the system account, else for the observer's.

    Records the responding servers in `poll`. Without permission, adds a gap and returns []. Replies without
    data are left out.
    """
    subject = f"$SYS.REQ.{'SERVER' if observer.system else 'ACCOUNT'}.PING.CONNZ"
    if not observer.may(subject):
        poll.gaps.append(f"No connections: this user may not publish to {subject}.")
        return []
    replies = await pager.request("CONNZ", {"auth": True, **body})
    return [reply for reply in replies if record_server(poll, reply) and reply.get("data")]


def iter_connections(observer: ReportSource, replies: list[Json]) -> Iterator[Entry]:
    """Yield an Entry for each connection in CONNZ replies, removing its secrets and setting its account.

    The dicts in `replies` are changed in place; an account that is already named is kept.
    """
    for reply in replies:
        at = unix_time(reply["data"].get("now"))
        for conn in reply["data"].get("connections") or []:
            for name in _SECRET:
                conn.pop(name, None)
            conn.setdefault("account", "$G" if observer.system else observer.account)
            yield Entry(server_of(reply), at, conn)


def _is_user_client(entry: Entry) -> bool:
    """Return whether a connection is a client other than natslab's own observers."""
    return entry.get("kind") == "Client" and not str(entry.get("name")).startswith("natslab ")


async def collect_connections(
    observer: ReportSource, pager: ReportPager, poll: PollResult, last: PollResult
) -> None:
    """Request the open connections with their subscriptions, and store clients and leafnodes in `poll`.

    Entries are linked to `last`, and natslab's own are skipped. Also fills `connz_times`, `seen`, `names`,
    `answered` and `queue_readings`. If the list is truncated or servers are missing, adds a gap and sets
    `connections_hidden` and, unless they are behind a leafnode, `connections_cut`.
    """
    replies = await request_connz(
        observer, pager, poll, {"subscriptions_detail": True, "limit": MAX_CONNECTIONS}
    )
    poll.connz_times = {server_of(r): unix_time(r["data"].get("now")) for r in replies}
    if replies:
        poll.seen.add("connections")
    gaps = []
    if truncated := [server_of(r) for r in replies if r["data"].get("total", 0) > MAX_CONNECTIONS]:
        gaps.append(
            f"Only {format_int(MAX_CONNECTIONS)} connections per server are read from "
            f"{join_names(truncated)}."
        )
    if 0 < len(replies) < min_server_count(observer) and not observer.system:
        # After a reload, only one server replies to an account (2.10 to 2.15).
        gaps.append(f"Only {join_names(sorted(map(server_of, replies)))} reported connections.")
    poll.connections_cut = bool(gaps)
    if not observer.system:  # the system account often does not span such a connection
        gaps += describe_silent_links(replies)
    poll.gaps += gaps
    poll.connections_hidden = bool(gaps or poll.varz.keys() - poll.connz_times.keys())
    all_entries = list(iter_connections(observer, replies))
    poll.names |= {
        entry.get("account"): entry.get("name_tag") for entry in all_entries if entry.get("name_tag")
    }
    # A client keeps its inbox when it reconnects, but the server counts from 0.
    poll.answered = {inbox: at for inbox, at in last.answered.items() if poll.at - at < RETENTION}
    for entry in (entry for entry in all_entries if entry.is_leafnode):
        # all interest behind the leafnode
        subs = entry.info.pop("subscriptions_list_detail", None) or []
        entry.info["domains"] = sorted({m[1] for sub in subs if (m := _DOMAIN_API.match(sub["subject"]))})
        entry.link_previous(last.leafnodes.get((entry.server, entry.get("cid"))))
        poll.leafnodes[entry.server, entry.get("cid")] = entry
    for entry in filter(_is_user_client, all_entries):
        for sub in entry.subscriptions:
            inbox = sub["subject"]
            if inbox in poll.answered or (sub.get("msgs") and inbox.endswith(".*") and is_inbox(inbox)):
                poll.answered[inbox] = poll.at
        key = (entry.server, entry.get("cid"))
        entry.link_previous(last.connections.get(key))
        poll.connections[key] = entry
        if any(sub.get("qgroup") for sub in entry.subscriptions):
            readings = poll.queue_readings[key] = (entry.before and last.queue_readings.get(key)) or deque(
                maxlen=12
            )
            if not readings or entry.at - readings[-1][0] >= READING_INTERVAL:
                readings.append((entry.at, entry.get("out_msgs"), entry.get("in_msgs")))


def describe_silent_links(replies: list[Json]) -> list[str]:
    """Return a note if CONNZ replies list an open leafnode connection whose other end sent none; else []."""
    servers = [reply["server"] for reply in replies]
    names = {server.get("server_name") or server.get("name") for server in servers}
    alone = len({server.get("cluster") or server.get("id") for server in servers}) == 1
    silent = {
        row.get("name") or f"the hub of {server_of(reply)}"  # only a hub lists the other end's name
        for reply in replies
        for row in (reply.get("data") or {}).get("connections") or []
        if row.get("kind") == "Leafnode" and not row.get("stop")
        if (row["name"] not in names if row.get("name") else alone)
    }
    listed = join_names(sorted(silent)) if len(silent) < 4 else f"{len(silent)} servers"
    return [f"No report arrived over the leafnode connection to {listed}."] if silent else []


def min_server_count(observer: ReportSource) -> int:
    """Return a lower bound on the number of servers: those that replied, or two if INFO shows a cluster.

    It is at least 1.
    """
    return max(
        len(observer.servers), 2 if observer.info.get("cluster") and observer.info.get("connect_urls") else 1
    )


async def collect_closed(
    observer: ReportSource, pager: ReportPager, poll: PollResult, last: PollResult
) -> None:
    """Request recently closed connections, and store them in `poll.closed` with those of earlier polls.

    They accumulate for RETENTION seconds, because one flapping client soon fills the newest hundred. Also
    sets `closed_listed`. For a login in $G, only adds a note to `poll.unchecked`.
    """
    if not observer.system and observer.account == "$G":
        # The server stores them without an account name, and then filters them out.
        poll.unchecked.append("closed connections, which the account $G cannot list")
        return
    body = {"state": 1, "sort": "stop", "limit": 100 if last.seen else 1000}
    replies = await request_connz(observer, pager, poll, body)
    poll.closed_listed = bool(replies)
    since = max(last.at, poll.at - RETENTION)
    for reply in replies if poll.monitoring_urls else ():
        rows = reply["data"].get("connections") or []
        if 0 < len(rows) < reply["data"].get("total", 0) and unix_time(rows[-1].get("stop")) > since:
            poll.unchecked.append(
                f"closed connections on {server_of(reply)} before the newest {format_int(len(rows))}"
            )
    latest = (
        entry for entry in iter_connections(observer, replies) if entry.is_leafnode or _is_user_client(entry)
    )
    merged = last.closed | {(e.server, e.get("cid"), e.get("start")): e for e in latest}
    poll.closed = {key: e for key, e in merged.items() if poll.at - unix_time(e.get("stop")) < RETENTION}


async def collect_services(account: Observer, poll: PollResult, last: PollResult) -> None:
    """Request $SRV.STATS (ADR-32), and store each valid instance's totals in `poll.services`.

    Entries are linked to `last`. Sets `services_polled` to whether the request is permitted, and keeps
    services that have stopped replying in `services_gone` for RETENTION seconds.
    """
    poll.services_polled = account.may("$SRV.STATS")
    for reply in await account.gather("$SRV.STATS", timeout=0.5):
        try:
            stats = msgspec.convert(reply, _Stats)
        except msgspec.ValidationError:
            continue
        endpoints = stats.endpoints or []
        reply["num_requests"] = sum(endpoint.num_requests for endpoint in endpoints)
        reply["num_errors"] = sum(endpoint.num_errors for endpoint in endpoints)
        reply["last_error"] = next((endpoint.last_error for endpoint in endpoints if endpoint.last_error), "")
        entry = poll.services[stats.id] = Entry("", poll.at, reply)
        entry.link_previous(last.services.get(stats.id))
    if poll.services_polled and account.client.is_connected:
        now, running = time.time(), {entry.info["name"] for entry in poll.services.values()}
        known = {entry.info["name"]: now for entry in last.services.values()} | last.services_gone
        poll.services_gone = {n: at for n, at in known.items() if n not in running and now - at < RETENTION}
