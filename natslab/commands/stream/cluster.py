"""`nats stream cluster`: move and balance the leaders of streams, and move replicas."""

from __future__ import annotations

import time
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import available_hint, command, join_names
from natslab.clients.jsapi import JetStreamError
from natslab.clients.reports import Asset, ClusterInfo, decode
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import Text
from natslab.commands.jetstream.evacuation import evacuate_replica
from natslab.commands.jetstream.leader_balance import Balanced, balance_leaders
from natslab.commands.jetstream.leadership import (
    Leadership,
    Led,
    fetch_cluster_info,
    is_clustered,
    make_probe,
    poll_leadership,
    step_down_body,
    transfer_leadership,
)
from natslab.commands.jetstream.names import pick_stream
from natslab.commands.stream.manage import STREAM, fetch_stream_info, stream_argument
from natslab.commands.stream.report import filter_flags, find_streams
from natslab.errors import CommandError

CLUSTER = STREAM.group("cluster", "c", help="Manage a stream's leader and the placement of its replicas.")

_RAFT_EXPLANATION = "A stream's replicas form a RAFT group with one leader"
_NO_REMAP = 10075  # "peer remap failed"
_CATCH_UP_TIMEOUT = 15.0  # seconds for a new replica to catch up with a stream in a lab


@CLUSTER.verb(
    "step-down", "stepdown", "sd", "elect", "down", "d",
    example="%js stream cluster step-down ORDERS --preferred n2",
    why=(
        f"{_RAFT_EXPLANATION}, which accepts messages and assigns their sequence numbers. This request "
"asks the leader to step down. The other replicas elect a new leader, and no stored messages are "
"lost."
    ),
    wire=lambda context: [
        *api_request_lines(
            f"STREAM.LEADER.STEPDOWN.{stream_argument(context)}", step_down_body(context.values["preferred"])
        ),
        *api_request_lines(f"STREAM.INFO.{stream_argument(context)}"),
    ],
)  # fmt: skip
@click.argument("stream", required=False)
@flag("--preferred", help="server that should become the next leader")
@FORCE
async def step_down(context: Context, stream: str | None, preferred: str | None, force: bool) -> Led:
    """Make a stream's leader step down, and wait for a new leader."""
    async with context.jetstream() as api:
        name = await pick_stream(api, stream, context.all)
        info = await api.call(f"STREAM.INFO.{name}")
        return await transfer_leadership(
            api,
            f"STREAM.LEADER.STEPDOWN.{name}",
            make_probe(api, f"STREAM.INFO.{name}"),
            f"stream {name}",
            preferred,
            f"To add replicas, run: {command('%js stream edit', name, flags='--replicas 3')}",
            is_clustered(info),
            context.election_timeout,
        )


@CLUSTER.verb(
    "balance",
    example="%js stream cluster balance",
    why=(
        f"{_RAFT_EXPLANATION}. This command looks up each stream's leader. Where a server leads more "
        "streams than the others, it asks some of those leaders to step down in favour of a specific "
        "server."
    ),
    wire=lambda _: [
        *api_request_lines("STREAM.LIST", {"offset": 0}),
        "(for each stream whose leader should move)",
        *api_request_lines("STREAM.LEADER.STEPDOWN.…", step_down_body("…")),
    ],
)
@filter_flags
@switch("--invert", help="select the streams that do not match")
@flag("--expression", help="match a condition, such as 'state.messages > 10'")
async def balance(context: Context, invert: bool, **flags: Any) -> Balanced:
    """Balance stream leaders across the servers that hold the streams' replicas."""
    async with context.jetstream() as api:
        streams, _ = await find_streams(api, flags, invert)
        if not streams:
            raise CommandError("No streams match the filters.", "To list the streams, run: %js stream report")
        names = [s["config"]["name"] for s in streams]

        async def move(name: str, target: str) -> None:
            """Ask the leader of stream `name` to step down in favour of server `target`."""
            await api.call(f"STREAM.LEADER.STEPDOWN.{name}", step_down_body(target))

        probes = {n: make_probe(api, f"STREAM.INFO.{n}") for n in names}
        return await balance_leaders("stream", probes, move, context.election_timeout)


@CLUSTER.verb(
    "peer-remove",
    "pr",
    example="%js stream cluster peer-remove ORDERS n3",
    why=(
        f"{_RAFT_EXPLANATION}. This request asks the meta group to remove one replica and choose another "
        "server. The new replica then copies all messages from the leader."
    ),
    wire=lambda context: api_request_lines(
        f"STREAM.PEER.REMOVE.{stream_argument(context)}", {"peer": context.values["peer"] or "…"}
    ),
)
@click.argument("stream", required=False)
@click.argument("peer", required=False)
@FORCE
async def peer_remove(context: Context, stream: str | None, peer: str | None, force: bool) -> Text:
    """Move a stream's replica off a server. A new replica is created on another server and catches up.

    If the stream has only one replica, its messages are lost, so -f is required.
    """
    async with context.jetstream() as api:
        before = await fetch_stream_info(api, stream, context.all)
        name = before.name
        lead = Leadership.from_cluster(decode(Asset, before.facts).cluster)
        if lead.cluster or peer is None:
            _check_removal(name, lead, peer, before.state.messages, force)
        started = time.monotonic()
        cluster = ClusterInfo()
        try:
            await api.call(f"STREAM.PEER.REMOVE.{name}", {"peer": peer})
        except JetStreamError as e:
            raise _remap_error(e, name, lead, str(peer)) from None

        async def fetch_lead(wait: float) -> Leadership:
            """Fetch the stream's cluster info into the enclosing `cluster` and return its leadership."""
            nonlocal cluster
            cluster = await fetch_cluster_info(api, f"STREAM.INFO.{name}", wait)
            return Leadership.from_cluster(cluster)

        after = await poll_leadership(
            fetch_lead,
            lambda now: peer not in now.peers and len(now.peers) == len(lead.peers) and _is_settled(cluster),
            _CATCH_UP_TIMEOUT,
        )
    latest = after or Leadership.from_cluster(cluster)
    new = [p for p in latest.peers if p not in lead.peers]
    summary = f"The replica of stream {name} on {peer} was removed"
    if new and after is not None:
        summary += f", and {new[0]} has one now"
    result = Text(
        summary, stream=name, removed=peer, peers=list(latest.peers), took=time.monotonic() - started
    )
    if after is None:
        result.notes.append("not all replicas have caught up yet; %js stream info shows their progress.")
    return result


@CLUSTER.verb(
    "evacuate",
    example="%js stream cluster evacuate ORDERS n3 -f",
    why=f"{_RAFT_EXPLANATION}. The meta group adds a replica, lets it catch up, and removes the old one.",
    wire=lambda context: api_request_lines(
        f"STREAM.PEER.EVACUATE.{stream_argument(context)}", {"peer": context.values["peer"] or "…"}
    ),
)
@click.argument("stream", required=False)
@click.argument("peer", required=False)
@FORCE
async def evacuate(context: Context, stream: str | None, peer: str | None, force: bool) -> Text:
    """Move a stream's replica off a running server. Its messages are kept, even if it is the only one."""
    async with context.jetstream() as api:
        return await evacuate_replica(
            api, "stream", (await pick_stream(api, stream, context.all),), peer, force
        )


@CLUSTER.verb(
    "cancel-move",
    example="%js stream cluster cancel-move ORDERS",
    why="The meta group abandons the stream's new placement, and returns to the previous one.",
    wire=lambda context: api_request_lines(f"STREAM.CANCEL_MOVE.{stream_argument(context)}"),
)
@click.argument("stream", required=False)
@FORCE
async def cancel_move(context: Context, stream: str | None, force: bool) -> Text:
    """Cancel a change of a stream's placement or replica count. An evacuation cannot be cancelled."""
    async with context.jetstream() as api:
        name = await pick_stream(api, stream, context.all)
        if not force and not decode(Asset, await api.call(f"STREAM.INFO.{name}")).cluster.desired:
            raise CommandError(
                f"Stream {name} is not moving.",
                f"To see where it is, run: {command('%js stream info', name)}",
            )
        await api.call(f"STREAM.CANCEL_MOVE.{name}")
    return Text(f"The move of stream {name} was cancelled", stream=name)


def _remap_error(error: JetStreamError, name: str, lead: Leadership, peer: str) -> JetStreamError:
    """Return a clearer error if `error` means that no server can take over the replica, else `error`."""
    if error.code != _NO_REMAP:
        return error
    n = len(lead.peers)
    fewer = command("%js stream edit", name, flags=f"--replicas {max(1, n - 2)}")
    return JetStreamError(
        f"No server is available to replace {peer} as a replica of stream {name}. The stream already has "
        f"replicas on {join_names(lead.peers)} (error {error.code}).",
        f"Add a server with %natslab add. Alternatively, to reduce the number of replicas, run: {fewer}",
        error.code,
        error.status,
        error.description,
    )


def _check_removal(name: str, lead: Leadership, peer: str | None, messages: int, force: bool) -> None:
    """Raise CommandError if `peer` is None, has no replica, or has the only copy of messages.

    `force` permits the last case.
    """
    if peer is None:
        raise CommandError(
            "You must specify which server to remove the replica from.", available_hint(lead.peers)
        )
    if peer not in lead.peers:
        raise CommandError(
            f"{one_line(peer, 40)} does not hold a replica of stream {name}.", available_hint(lead.peers)
        )
    if len(lead.peers) == 1 and messages and not force:
        contents = f"its {messages:,} message{'s' if messages != 1 else ''}"
        scale_up = command("%js stream edit", name, flags="--replicas 3")
        raise CommandError(
            f"{peer} has the only replica of stream {name}, so removing it would permanently delete "
            f"{contents}.",
            f"Nothing was changed. Add replicas first with {scale_up}, or use -f to proceed anyway.",
        )


def _is_settled(cluster: ClusterInfo) -> bool:
    """Return whether the group has a leader, no pending move, and only replicas that are current."""
    return bool(cluster.leader) and not cluster.desired and all(peer.current for peer in cluster.replicas)
