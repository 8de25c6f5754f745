"""`nats server cluster` (or `raft`): manage the JetStream meta group and balance connections."""

from __future__ import annotations

import asyncio
import math
import time
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import available_hint, quoted
from natslab.clients.jsapi import Api
from natslab.clients.reports import Connection, Connections
from natslab.commands.common.context import Context
from natslab.commands.common.flags import (
    DURATION,
    FORCE,
    JSON,
    flag,
    multi_flag,
    parse_seconds,
    require_force,
)
from natslab.commands.common.protocol_lines import api_request_lines, request_lines
from natslab.commands.common.results import Text
from natslab.commands.jetstream.evacuation import EVACUATION_TIMEOUT
from natslab.commands.jetstream.leadership import Leadership, Led, poll_leadership
from natslab.commands.server.listing import SERVER
from natslab.commands.server.polling import ServerReply, Servers, explain_poll
from natslab.commands.server.report import INTERNAL_PREFIX
from natslab.commands.server.request import send_admin_request
from natslab.errors import CommandError, Timeout

CLUSTER = SERVER.group(
    "cluster", "r", "raft", help="Manage the JetStream meta group, and balance connections across a cluster."
)

_ELECTION_TIMEOUT = 12.0  # seconds to wait for a new meta leader


_META_EXPLANATION = (
    "In a cluster, a RAFT group of all servers, the meta group, decides which servers hold each "
    "stream. This request, sent in the system account, asks its leader"
)


async def _find_meta_leader(servers: Servers) -> tuple[Leadership, dict[str, Any]]:
    """Request RAFTZ; return (the meta group's Leadership, its leader's report). The highest term wins.

    Without a leader the report is {}, and the leadership's `cluster` is "" if there is no meta group at all.
    """
    replies = await servers.request("RAFTZ")
    best: dict[str, Any] = {}
    leader: ServerReply | None = None
    for reply in replies:
        for account in reply.facts.values():
            group = account.get("_meta_") if isinstance(account, dict) else None
            if group and group.get("state") == "LEADER" and group.get("term", 0) > best.get("term", -1):
                best, leader = group, reply
    if leader is None:
        clustered = any(
            isinstance(a, dict) and "_meta_" in a for reply in replies for a in reply.facts.values()
        )
        return Leadership(cluster="?" if clustered else ""), {}
    peers = sorted(
        {leader.name, *(str(p.get("name", "")) for p in (best.get("peers") or {}).values())} - {""}
    )
    return Leadership(leader.name, str(best.get("term", "")), tuple(peers), leader.cluster or "?"), best


def standalone_error() -> CommandError:
    """Return the error saying that a standalone server has no meta group."""
    return CommandError(
        "A standalone server has no meta group.", "To start a cluster, run: %natslab up --servers 3"
    )


def _system_api(context: Context, system: Any) -> Api:
    """Return a JetStream API client on the system connection, which uses no prefix or domain."""
    return Api(system, timeout=context.timeout, on_exchange=context.trace_callback())


def _step_down_body(
    cluster: str | None, tags: tuple[str, ...], host: str | None, **_: Any
) -> dict[str, Any] | None:
    """Return the body of a step-down request with the next leader's placement, or None if none is given."""
    placement = {"cluster": cluster, "tags": list(tags), "preferred": host}
    placement = {k: v for k, v in placement.items() if v}
    return {"placement": placement} if placement else None


@CLUSTER.verb(
    "step-down", "stepdown", "sd", "elect", "down", "d", example="%nats server raft step-down --host n2",
    why=f"{_META_EXPLANATION} to step down. The other servers immediately elect a new leader.",
    wire=lambda context: [*explain_poll("RAFTZ"),
    *api_request_lines("META.LEADER.STEPDOWN", _step_down_body(**context.values))],
)  # fmt: skip
@flag("--cluster", help="prefer a new leader in this cluster")
@multi_flag("--tags", help="prefer a new leader with this tag")
@flag("--host", help="prefer this server as the new leader")
@JSON
@FORCE
async def step_down(
    context: Context, cluster: str | None, tags: tuple[str, ...], host: str | None, force: bool
) -> Led:
    """Make the meta leader step down, and wait for a new leader."""
    servers = Servers(context)

    async def fetch_lead(_: float) -> Leadership:
        """Request RAFTZ and return the meta group's current leadership."""
        return (await _find_meta_leader(servers))[0]

    before = await fetch_lead(0.0)
    if not before.cluster:
        raise standalone_error()
    before = (
        before
        if before.leader
        else await poll_leadership(fetch_lead, lambda now: bool(now.leader), context.timeout) or before
    )
    if not before.leader:
        raise Timeout(
            "The meta group currently has no leader, so there is no server to step down.",
            "Check the servers with %natslab status.",
            "META.LEADER.STEPDOWN",
        )
    if host is not None and host not in before.peers:
        raise CommandError(f"{one_line(host, 40)} is not in the meta group.", available_hint(before.peers))
    if host == before.leader:
        return Led("the meta group", host, host, 0.0)
    started = time.monotonic()
    async with context.system() as system:
        await _system_api(context, system).call("META.LEADER.STEPDOWN", _step_down_body(cluster, tags, host))
    after = await poll_leadership(
        fetch_lead,
        lambda lead: bool(lead.leader) and int(lead.since) > int(before.since),
        context.election_timeout,
    )
    if after is None:
        raise Timeout(
            f"{before.leader} stepped down, but the meta group has not elected a new leader yet.",
            "An election can take up to 10 s. Check the leader with %nats server report jetstream.",
            "META.LEADER.STEPDOWN",
        )
    result = Led("the meta group", before.leader, after.leader, time.monotonic() - started)
    if host and after.leader != host:
        result.notes.append(f"{host} was preferred, and the servers elected {after.leader}.")
    return result


@CLUSTER.verb(
    "peer-remove",
    "rm",
    "pr",
    example="%nats server raft peer-remove n3 -f",
    records="fault",
    why=(
        f"{_META_EXPLANATION} to remove a server permanently. Its replicas are recreated on other servers, "
        "but anything whose only replica was on that server is lost."
    ),
    wire=lambda _: [*explain_poll("RAFTZ"), *api_request_lines("SERVER.REMOVE", {"peer": "…"})],
)
@click.argument("name")
@FORCE
@JSON
async def peer_remove(context: Context, name: str, force: bool) -> Text:
    """Permanently remove a server from the meta group, and move its replicas to other servers.

    Any stream or consumer whose only replica is on that server is lost. If the server is still running,
    JetStream is disabled on it.
    """
    servers = Servers(context)
    lead, group = await _find_meta_leader(servers)
    if not lead.cluster:
        raise standalone_error()
    if not lead.leader:
        raise Timeout(
            "The meta group has no leader, so no server can be removed.",
            "Check the servers with %natslab status.",
            "SERVER.REMOVE",
        )
    ids = {str(p.get("name", "")): id for id, p in (group.get("peers") or {}).items()}
    peer = name if name in ids else next((n for n, id in ids.items() if id == name), None)
    if name == lead.leader or name == group.get("id"):
        raise CommandError(
            f"{lead.leader} is the meta leader, so it cannot be removed.",
            "To make it step down first, run: %nats server raft step-down",
        )
    if peer is None:
        raise CommandError(f"{one_line(name, 40)} is not in the meta group.", available_hint(lead.peers))
    require_force(
        force,
        f"This would remove {peer} from JetStream. Anything whose only replica is on that server would be "
        "lost.",
        f"%nats server raft peer-remove {quoted(peer)} -f",
    )
    async with context.system() as system:
        await _system_api(context, system).call("SERVER.REMOVE", {"peer": peer})

    async def fetch_lead(_: float) -> Leadership:
        """Request RAFTZ and return the meta group's current leadership."""
        return (await _find_meta_leader(servers))[0]

    after = await poll_leadership(
        fetch_lead, lambda now: bool(now.leader) and peer not in now.peers, _ELECTION_TIMEOUT
    )
    result = Text(
        f"{peer} was removed from the meta group", removed=peer, peers=list(after.peers if after else ())
    )
    if after is not None:
        n = len(after.peers)
        result.notes.append(
            f"the meta group now has {n} server{'s' if n != 1 else ''}, with a quorum of {n // 2 + 1}."
        )
    return result


@CLUSTER.verb(
    "evacuate",
    example="%nats server cluster evacuate n3 -f",
    why=f"{_META_EXPLANATION} to move every replica off a server, which stays in the meta group.",
    wire=lambda context: [
        *explain_poll("RAFTZ"),
        *api_request_lines("SERVER.EVACUATE", {"peer": context.values["peer"] or "…"}),
    ],
)
@click.argument("peer", required=False)
@FORCE
async def evacuate(context: Context, peer: str | None, force: bool) -> Text:
    """Move all streams and consumers off a running server, and wait until it has none."""
    lead, _ = await _find_meta_leader(Servers(context))
    if not lead.cluster:
        raise standalone_error()
    if not lead.leader:
        raise Timeout(
            "The meta group has no leader, so no server can be evacuated.",
            "Check the servers with %natslab status.",
            "SERVER.EVACUATE",
        )
    if peer is None or peer not in lead.peers:
        raise CommandError("Specify a server of the meta group.", available_hint(lead.peers))
    require_force(
        force,
        f"This would move the streams and consumers of all accounts off {peer}. "
        "A stream for which no other server is free is left with one replica less.",
        f"%nats server cluster evacuate {quoted(peer)} -f",
    )
    async with context.system() as system:
        await _system_api(context, system).call("SERVER.EVACUATE", {"peer": peer})
    deadline = time.monotonic() + EVACUATION_TIMEOUT
    while time.monotonic() < deadline:
        reports = {reply.name: reply.facts for reply in await Servers(context).request("JSZ")}
        if peer in reports and not reports[peer].get("streams"):
            return Text(f"{peer} no longer holds any streams or consumers", evacuated=peer)
        await asyncio.sleep(0.25)
    raise Timeout(
        f"{peer} has not reported within {EVACUATION_TIMEOUT:g} s that its streams have left.",
        "The request stays in effect. Check its progress with %nats server report jetstream.",
    )


@CLUSTER.verb(
    "balance",
    example="%nats server cluster balance 5s -f",
    records="fault",
    why=(
        "Requests the connections of every server, then disconnects clients one at a time from the "
        "servers that have more than their share. Those clients reconnect to another server."
    ),
    wire=lambda _: [
        *explain_poll("CONNZ"),
        "(for each excess connection)",
        *request_lines("$SYS.REQ.SERVER.….KICK", {"cid": "…"}),
    ],
)
@click.argument("duration", required=False, type=DURATION, default="2m")
@flag("--server-name", help="move only connections to this server")
@flag("--cluster", help="move only connections to servers in this cluster")
@flag("--idle", type=DURATION, help="move only connections that have been idle for this long")
@flag("--account", help="move only connections in this account")
@flag(
    "--subject", help="move only connections with a subscription that matches this subject; needs --account"
)
@multi_flag(
    "--kind",
    type=click.Choice(["Client", "Leafnode"]),
    default=("Client",),
    help="move only this kind of connection",
)
@FORCE
async def balance(
    context: Context, duration: float, server_name: str | None, cluster: str | None, idle: float | None,
    account: str | None, subject: str | None, kind: tuple[str, ...], force: bool,
) -> Text:  # fmt: skip
    """Balance connections by gradually disconnecting clients from the busiest servers.

    The disconnections are spread over DURATION, and the clients reconnect to other servers. The connections
    that natslab uses to record events are not moved.
    """
    if subject and not account:
        raise CommandError(
            "--subject can only be used with --account.", "Add --account. The lab's default account is A."
        )
    require_force(
        force, "This would disconnect clients, even if they are active.", "%nats server cluster balance -f"
    )
    servers = Servers(context, host=server_name, cluster=cluster)
    body = {"auth": True, "acc": account, "filter_subject": subject, "limit": 16_384}
    replies = await servers.request("CONNZ", {k: v for k, v in body.items() if v})
    by_server = {
        a.name: [c for c in a.read(Connections).connections if _is_movable(c, kind, idle)] for a in replies
    }
    ids = {a.name: a.id for a in replies}
    total = sum(map(len, by_server.values()))
    quota = math.ceil(total / len(by_server)) if by_server else 0
    surplus = [
        (name, c) for name, conns in sorted(by_server.items()) for c in conns[: max(0, len(conns) - quota)]
    ]
    moved = []
    for i, (name, conn) in enumerate(surplus):
        if i:
            await asyncio.sleep(duration / len(surplus))
        await send_admin_request(context, ids[name], "KICK", {"cid": conn.cid}, name)
        moved.append({"server": name, "name": conn.name, "cid": conn.cid})
    n = len(moved)
    verb = "was" if n == 1 else "were"
    summary = (
        f"{n} of {total} connections {verb} disconnected, so that no server has more than {quota}"
        if n
        else f"{total} connections are spread evenly: no server has more than {quota}"
    )
    return Text(summary, moved=moved, before={name: len(conns) for name, conns in by_server.items()})


def _is_movable(connection: Connection, kind: tuple[str, ...], idle: float | None) -> bool:
    """Return whether a connection is not natslab's, is of a kind in `kind`, and has been idle long enough.

    `idle` is the minimum in seconds, or None for no minimum.
    """
    if connection.name.startswith(INTERNAL_PREFIX) or (connection.kind or "Client") not in kind:
        return False
    return idle is None or (parse_seconds(connection.idle) or 0.0) >= idle
