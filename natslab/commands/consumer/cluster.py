"""`nats consumer cluster`: move and balance the leaders of consumers, and move replicas."""

from __future__ import annotations

from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import command
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import Text
from natslab.commands.consumer.manage import CONSUMER, consumer_path, stream_argument
from natslab.commands.consumer.show import filter_flags, find_consumers
from natslab.commands.jetstream.consumer_lookup import fetch_consumer_info, pick_consumer
from natslab.commands.jetstream.evacuation import evacuate_replica
from natslab.commands.jetstream.leader_balance import Balanced, balance_leaders
from natslab.commands.jetstream.leadership import (
    Led,
    is_clustered,
    make_probe,
    step_down_body,
    transfer_leadership,
)
from natslab.errors import CommandError

CLUSTER = CONSUMER.group("cluster", "c", help="Manage the leadership of replicated consumers.")


@CLUSTER.verb(
    "step-down",
    "elect",
    "down",
    "d",
    example="%js consumer cluster step-down ORDERS billing",
    why=(
        "Like a stream, a consumer has replicas. One of them is the leader, which delivers messages and "
        "processes acks. This request asks the leader to step down. The new leader already knows what has "
        "been delivered and acknowledged."
    ),
    wire=lambda context: api_request_lines(
        f"CONSUMER.LEADER.STEPDOWN.{consumer_path(context)}", step_down_body(context.values["preferred"])
    ),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@flag("--preferred", help="server that should become the next leader")
@switch("--force", "-f", help="ignored: no confirmation is needed")
async def step_down(
    context: Context, stream: str | None, consumer: str | None, preferred: str | None, force: bool
) -> Led:
    """Make a consumer's leader step down, and wait for a new leader."""
    async with context.jetstream() as api:
        stream, consumer = await pick_consumer(api, stream, consumer, context.all)
        state = await fetch_consumer_info(api, stream, consumer)
        return await transfer_leadership(
            api,
            f"CONSUMER.LEADER.STEPDOWN.{stream}.{consumer}",
            make_probe(api, f"CONSUMER.INFO.{stream}.{consumer}"),
            f"consumer {one_line(stream)} > {one_line(consumer)}",
            preferred,
            "A consumer has as many replicas as its stream, unless it is configured with fewer. Check with: "
            + command("%js consumer info", stream, consumer),
            is_clustered(state),
            context.election_timeout,
        )


@CLUSTER.verb(
    "balance",
    example="%js consumer cluster balance ORDERS",
    why=(
        "Looks up the leader of each consumer. Where a server leads more consumers than the others, it "
        "asks some of those leaders to step down in favour of a specific server."
    ),
    wire=lambda context: api_request_lines(f"CONSUMER.LIST.{stream_argument(context)}", {"offset": 0}),
)
@click.argument("stream", required=False)
@filter_flags
async def balance(context: Context, stream: str | None, **flags: Any) -> Balanced:
    """Balance the leaders of a stream's consumers across the servers that hold their replicas."""
    async with context.jetstream() as api:
        stream, consumers = await find_consumers(api, stream, flags, context.all)
        if not consumers:
            raise CommandError(
                f"None of the consumers on {one_line(stream)} match the filters.",
                f"To list the consumers, run: {command('%js consumer ls', stream)}",
            )
        names = [str(c["name"]) for c in consumers]

        async def move(name: str, target: str) -> None:
            """Ask the leader of consumer `name` to step down in favour of server `target`."""
            await api.call(f"CONSUMER.LEADER.STEPDOWN.{stream}.{name}", step_down_body(target))

        probes = {n: make_probe(api, f"CONSUMER.INFO.{stream}.{n}") for n in names}
        return await balance_leaders("consumer", probes, move, context.election_timeout)


@CLUSTER.verb(
    "evacuate",
    example="%js consumer cluster evacuate ORDERS billing n3 -f",
    why="The meta group moves the replica to another server that holds the consumer's stream.",
    wire=lambda context: api_request_lines(
        f"CONSUMER.PEER.EVACUATE.{consumer_path(context)}", {"peer": context.values["peer"] or "…"}
    ),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@click.argument("peer", required=False)
@FORCE
async def evacuate(
    context: Context, stream: str | None, consumer: str | None, peer: str | None, force: bool
) -> Text:
    """Move a consumer's replica off a running server, and keep its state."""
    async with context.jetstream() as api:
        names = await pick_consumer(api, stream, consumer, context.all)
        return await evacuate_replica(api, "consumer", names, peer, force)
