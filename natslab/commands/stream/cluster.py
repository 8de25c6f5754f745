"""`nats stream cluster`: move and balance the leaders of streams, and remove replicas."""

from __future__ import annotations

import time
from typing import Any

import click

from natslab._util.text import available_hint, command, join_names
from natslab.clients.jsapi import JetStreamError
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, flag, switch
from natslab.commands.common.leader_balance import Balanced, balance_leaders
from natslab.commands.common.leadership import (
    Leadership,
    Led,
    fetch_cluster_info,
    is_clustered,
    make_probe,
    poll_leadership,
    step_down_body,
    transfer_leadership,
)
from natslab.commands.common.names import pick_stream
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import Text, one_line
from natslab.commands.stream.manage import STREAM, fetch_stream_info, stream_argument
from natslab.commands.stream.report import filter_flags, find_streams
from natslab.errors import CommandError

CLUSTER = STREAM.group("cluster", "c", help="Who leads a stream, and on which servers its replicas are.")

_RAFT_EXPLANATION = "The stream's replicas agree by RAFT, and one of them leads"
_NO_REMAP = 10075  # "peer remap failed"
_CATCH_UP_TIMEOUT = 15.0  # seconds for a new replica to catch up with a stream in a lab


@CLUSTER.verb(
    "step-down", "stepdown", "sd", "elect", "down", "d",
    example="%js stream cluster step-down ORDERS --preferred n2",
    why=(
        f"{_RAFT_EXPLANATION}: it takes the messages and gives them their numbers. The request "
        "asks it to let another lead; the others vote, and what is stored stays."
    ),
    wire=lambda context: [
        *api_request_lines(
            f"STREAM.LEADER.STEPDOWN.{stream_argument(context)}", step_down_body(context.values["preferred"])
        ),
        *api_request_lines(f"STREAM.INFO.{stream_argument(context)}"),
    ],
)  # fmt: skip
@click.argument("stream", required=False)
@flag("--preferred", help="let this server lead")
@FORCE
async def step_down(context: Context, stream: str | None, preferred: str | None, force: bool) -> Led:
    """Let another server lead a stream, and wait until it does."""
    async with context.jetstream() as api:
        name = await pick_stream(api, stream, context.all)
        info = await api.call(f"STREAM.INFO.{name}")
        return await transfer_leadership(
            api,
            f"STREAM.LEADER.STEPDOWN.{name}",
            make_probe(api, f"STREAM.INFO.{name}"),
            f"stream {name}",
            preferred,
            f"More replicas: {command('%js stream edit', name, flags='--replicas 3')}",
            is_clustered(info),
            context.election_timeout,
        )


@CLUSTER.verb(
    "balance",
    example="%js stream cluster balance",
    why=(
        f"{_RAFT_EXPLANATION}. Who leads which is asked, and leaders of servers that lead more "
        "than others are asked to let a named server lead."
    ),
    wire=lambda _: [
        *api_request_lines("STREAM.LIST", {"offset": 0}),
        "(for each that is to be led by another)",
        *api_request_lines("STREAM.LEADER.STEPDOWN.…", step_down_body("…")),
    ],
)
@filter_flags
@switch("--invert", help="the others")
@flag("--expression", help="for which this is so: 'state.messages > 10'")
async def balance(context: Context, invert: bool, **flags: Any) -> Balanced:
    """Spread the leaders of streams over the servers that have their replicas."""
    async with context.jetstream() as api:
        streams, _ = await find_streams(api, flags, invert)
        if not streams:
            raise CommandError("No stream matches.", "Which there are: %js stream report")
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
        f"{_RAFT_EXPLANATION}. The meta group is asked to take one of them away and to choose "
        "another server, whose replica then gets all messages from the leader."
    ),
    wire=lambda context: api_request_lines(
        f"STREAM.PEER.REMOVE.{stream_argument(context)}", {"peer": context.values["peer"] or "…"}
    ),
)
@click.argument("stream", required=False)
@click.argument("peer", required=False)
@FORCE
async def peer_remove(context: Context, stream: str | None, peer: str | None, force: bool) -> Text:
    """Take the replica of a stream from a server; another server gets one, and catches up.

    A stream with one replica loses its messages: that needs -f.
    """
    async with context.jetstream() as api:
        before = await fetch_stream_info(api, stream, context.all)
        name = before.name
        lead = Leadership.from_cluster(before.facts.get("cluster") or {})
        if lead.cluster or peer is None:
            _check_removal(name, lead, peer, before.state.messages, force)
        started = time.monotonic()
        cluster: dict[str, Any] = {}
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
        result.notes.append("its servers are not all up to date yet; %js stream info shows how far they are.")
    return result


def _remap_error(error: JetStreamError, name: str, lead: Leadership, peer: str) -> JetStreamError:
    """Return a clearer error if `error` means that no server can take over the replica, else `error`."""
    if error.code != _NO_REMAP:
        return error
    n = len(lead.peers)
    fewer = command("%js stream edit", name, flags=f"--replicas {max(1, n - 2)}")
    return JetStreamError(
        f"No server can take over the replica of stream {name} from {peer}: its {n} are on "
        f"{join_names(lead.peers)}, and no other server is there (error {error.code}).",
        f"Add a server: %natslab add; or keep fewer: {fewer}",
        error.code,
        error.status,
        error.description,
    )


def _check_removal(name: str, lead: Leadership, peer: str | None, messages: int, force: bool) -> None:
    """Raise CommandError if `peer` is None, has no replica, or has the only copy of messages.

    `force` permits the last case.
    """
    if peer is None:
        raise CommandError("From which server?", available_hint(lead.peers))
    if peer not in lead.peers:
        raise CommandError(
            f"{one_line(peer, 40)} has no replica of stream {name}.", available_hint(lead.peers)
        )
    if len(lead.peers) == 1 and messages and not force:
        contents = f"its {messages:,} message{'s' if messages != 1 else ''}"
        scale_up = command("%js stream edit", name, flags="--replicas 3")
        raise CommandError(
            f"{peer} has the only replica of stream {name}: removing it would lose {contents} for good.",
            f"Nothing was done. Make more replicas first: {scale_up}; or add -f",
        )


def _is_settled(cluster: dict[str, Any]) -> bool:
    """Return whether the group has a leader, no pending move, and only replicas that are current."""
    replicas = cluster.get("replicas") or []
    if not cluster.get("leader") or cluster.get("desired"):
        return False
    return all(r.get("current") for r in replicas)
