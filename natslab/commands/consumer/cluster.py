"""`nats consumer cluster`: move and balance the leaders of consumers."""

from __future__ import annotations

from typing import Any

import click

from natslab._util.text import command
from natslab.commands.common.consumer_lookup import fetch_consumer_info, pick_consumer
from natslab.commands.common.context import Context
from natslab.commands.common.flags import flag, switch
from natslab.commands.common.leader_balance import Balanced, balance_leaders
from natslab.commands.common.leadership import (
    Led,
    is_clustered,
    make_probe,
    step_down_body,
    transfer_leadership,
)
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.results import one_line
from natslab.commands.consumer.manage import CONSUMER, consumer_path, stream_argument
from natslab.commands.consumer.show import filter_flags, find_consumers
from natslab.errors import CommandError

CLUSTER = CONSUMER.group("cluster", "c", help="Who leads a consumer.")


@CLUSTER.verb(
    "step-down",
    "elect",
    "down",
    "d",
    example="%js consumer cluster step-down ORDERS billing",
    why=(
        "A consumer has replicas as its stream has, and one of them leads: it hands out messages and takes "
        "acks. The request asks it to let another lead; what was handed out and acknowledged is known there."
    ),
    wire=lambda context: api_request_lines(
        f"CONSUMER.LEADER.STEPDOWN.{consumer_path(context)}", step_down_body(context.values["preferred"])
    ),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@flag("--preferred", help="let this server be the next leader")
@switch("--force", "-f", help="accepted; nothing is asked here")
async def step_down(
    context: Context, stream: str | None, consumer: str | None, preferred: str | None, force: bool
) -> Led:
    """Let another server lead a consumer, and wait until it does."""
    async with context.jetstream() as api:
        stream, consumer = await pick_consumer(api, stream, consumer, context.all)
        state = await fetch_consumer_info(api, stream, consumer)
        return await transfer_leadership(
            api,
            f"CONSUMER.LEADER.STEPDOWN.{stream}.{consumer}",
            make_probe(api, f"CONSUMER.INFO.{stream}.{consumer}"),
            f"consumer {one_line(stream)} > {one_line(consumer)}",
            preferred,
            "It has as many as its stream, unless it says fewer: "
            + command("%js consumer info", stream, consumer),
            is_clustered(state),
            context.election_timeout,
        )


@CLUSTER.verb(
    "balance",
    example="%js consumer cluster balance ORDERS",
    why=(
        "Who leads which consumer is asked, and leaders of servers that lead more than others are asked to "
        "let a named server lead."
    ),
    wire=lambda context: api_request_lines(f"CONSUMER.LIST.{stream_argument(context)}", {"offset": 0}),
)
@click.argument("stream", required=False)
@filter_flags
async def balance(context: Context, stream: str | None, **flags: Any) -> Balanced:
    """Spread the leaders of a stream's consumers over the servers that have their replicas."""
    async with context.jetstream() as api:
        stream, consumers = await find_consumers(api, stream, flags)
        if not consumers:
            raise CommandError(
                f"No consumer of {one_line(stream)} matches.",
                f"Which there are: {command('%js consumer ls', stream)}",
            )
        names = [str(c["name"]) for c in consumers]

        async def move(name: str, target: str) -> None:
            """Ask the leader of consumer `name` to step down in favour of server `target`."""
            await api.call(f"CONSUMER.LEADER.STEPDOWN.{stream}.{name}", step_down_body(target))

        probes = {n: make_probe(api, f"CONSUMER.INFO.{stream}.{n}") for n in names}
        return await balance_leaders("consumer", probes, move, context.election_timeout)
