"""`nats consumer`: remove, reset, pause, resume, unpin."""

from __future__ import annotations

from typing import Any

import click

from natslab._util.text import command
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.consumer_lookup import info, missing, pick
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FORCE, NUMBER, flag, need_force, seconds
from natslab.commands.common.protocol_lines import ask
from natslab.commands.common.results import Result, Text, one_line
from natslab.commands.consumer.config_flags import until as time_of
from natslab.commands.consumer.manage import CONSUMER, named
from natslab.commands.consumer.show import ConsumerState
from natslab.errors import CommandError


async def _call(
    api: Api, what: str, stream: str, consumer: str, body: dict[str, Any] | None = None
) -> dict[str, Any]:
    try:
        return await api.call(f"CONSUMER.{what}.{stream}.{consumer}", body)
    except JetStreamError as e:
        raise await missing(api, stream, consumer, e) from None


def _holds(about: dict[str, Any]) -> str:
    """What a consumer knows that nobody else does."""
    n, floor = about["num_ack_pending"], about["ack_floor"]["stream_seq"]
    waiting = f"{n:,} message{'s' if n != 1 else ''} waiting for an ack"
    return f"its place (ack floor {floor:,}) and {waiting}"


@CONSUMER.verb(
    "rm",
    "delete",
    "del",
    example="%js consumer rm ORDERS billing -f",
    why=(
        "The server forgets the consumer with all it knows. The messages stay in the stream, unless only "
        "this consumer's interest kept them."
    ),
    wire=lambda line: ask(f"CONSUMER.DELETE.{named(line)}"),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@FORCE
async def rm(context: Context, stream: str | None, consumer: str | None, force: bool) -> Text:
    """Remove a consumer, with what it knows of handed out and acknowledged messages."""
    async with context.jetstream() as api:
        stream, consumer = await pick(api, stream, consumer, context.all)
        about = await info(api, stream, consumer)
        need_force(
            force,
            f"rm would remove consumer {consumer} with {_holds(about)}.",
            command("%js consumer rm", stream, consumer, flags="-f"),
        )
        await _call(api, "DELETE", stream, consumer)
    return Text(
        f"Consumer {one_line(stream)} > {one_line(consumer)} was removed", stream=stream, name=consumer
    )


def _from(sequence: int | None) -> dict[str, Any] | None:
    return {"seq": sequence} if sequence else None


@CONSUMER.verb(
    "reset",
    example="%js consumer reset ORDERS billing --sequence 10 -f",
    why=(
        "The consumer forgets what it handed out and goes on from its ack floor, or from the sequence that "
        "is named. Acks that are still on their way are ignored."
    ),
    wire=lambda line: ask(f"CONSUMER.RESET.{named(line)}", _from(line.values["sequence"])),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@flag("--sequence", type=NUMBER, help="go on from this sequence; without: from its ack floor")
@FORCE
async def reset(
    context: Context, stream: str | None, consumer: str | None, sequence: int | None, force: bool
) -> Result:
    """Let a consumer forget what it handed out, and go on from its ack floor or from a sequence."""
    async with context.jetstream() as api:
        stream, consumer = await pick(api, stream, consumer, context.all)
        about = await info(api, stream, consumer)
        flags = f"--sequence {sequence} -f" if sequence else "-f"
        need_force(
            force,
            f"reset would make {consumer} forget {_holds(about)}.",
            command("%js consumer reset", stream, consumer, flags=flags),
        )
        after = await _call(api, "RESET", stream, consumer, _from(sequence))
        result = ConsumerState(after)
        last = (await api.call(f"STREAM.INFO.{stream}"))["state"]["last_seq"]
    start = int(after.get("reset_seq", 0))
    result.notes.append(f"it begins again at sequence {start:,}; what it had handed out is forgotten.")
    if start > last + 1:
        result.notes.append(f"the last sequence of {stream} is {last:,}: it waits until {start:,} is there.")
    return result


@CONSUMER.verb(
    "pause",
    example="%js consumer pause ORDERS billing 30s -f",
    why=(
        "Until that time the consumer hands out nothing. Pull requests wait and acks are taken; time runs on "
        "for what was handed out before."
    ),
    wire=lambda line: ask(f"CONSUMER.PAUSE.{named(line)}", {"pause_until": "<a time>"}),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@click.argument("until", required=False)
@FORCE
async def pause(
    context: Context, stream: str | None, consumer: str | None, until: str | None, force: bool
) -> Text:
    """Hand out nothing for a duration, or until a time; acks are still taken."""
    if not until:
        raise CommandError(
            "consumer pause needs a duration or a time.",
            command("For example: %js consumer pause", stream or "ORDERS", consumer or "billing", "30s"),
        )
    at = time_of(until, "until")
    async with context.jetstream() as api:
        stream, consumer = await pick(api, stream, consumer, context.all)
        said = await _call(api, "PAUSE", stream, consumer, {"pause_until": at})
    name = f"Consumer {one_line(stream)} > {one_line(consumer)}"
    if not said.get("paused"):
        over = Text(f"{name} is not paused: {one_line(until, 60)} is over already", **_facts(said))
        over.exits(1)
        return over
    how = "until" if seconds(until) is None else "for"
    return Text(f"{name} is paused {how} {one_line(until, 60)}", **_facts(said))


def _facts(said: dict[str, Any]) -> dict[str, Any]:
    return {k: said[k] for k in ("paused", "pause_until", "pause_remaining") if k in said}


@CONSUMER.verb(
    "resume",
    example="%js consumer resume ORDERS billing -f",
    why="The same request as to pause, without a time.",
    wire=lambda line: ask(f"CONSUMER.PAUSE.{named(line)}"),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@FORCE
async def resume(context: Context, stream: str | None, consumer: str | None, force: bool) -> Text:
    """End a pause."""
    async with context.jetstream() as api:
        stream, consumer = await pick(api, stream, consumer, context.all)
        before = await info(api, stream, consumer)
        said = await _call(api, "PAUSE", stream, consumer)
    name = f"Consumer {one_line(stream)} > {one_line(consumer)}"
    return Text(f"{name} goes on" if before.get("paused") else f"{name} was not paused", **_facts(said))


@CONSUMER.verb(
    "unpin",
    example="%js consumer unpin ORDERS billing jobs -f",
    why="The group's pin is given up; the next client that asks gets it and a new Nats-Pin-Id.",
    wire=lambda line: ask(f"CONSUMER.UNPIN.{named(line)}", {"group": line.values["group"] or "<group>"}),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@click.argument("group", required=False)
@FORCE
async def unpin(
    context: Context, stream: str | None, consumer: str | None, group: str | None, force: bool
) -> Text:
    """Take a priority group away from the client it is pinned to; the next that asks gets it."""
    async with context.jetstream() as api:
        stream, consumer = await pick(api, stream, consumer, context.all)
        about = await info(api, stream, consumer)
        groups = list(about["config"].get("priority_groups") or [])
        if about["config"].get("priority_policy") != "pinned_client" or not groups:
            raise CommandError(
                f"{consumer} pins nobody.",
                "Only a consumer made with --pinned-groups does: %js consumer info shows.",
            )
        if group is None and len(groups) == 1:
            group = str(groups[0])
        if group is None or group not in groups:
            what = f"has no group {one_line(group, 40)}" if group else "has several groups"
            raise CommandError(f"{consumer} {what}.", f"It has {', '.join(groups)}.")
        pinned = {g["group"] for g in about.get("priority_groups") or [] if g.get("pinned_client_id")}
        await _call(api, "UNPIN", stream, consumer, {"group": group})
    said = "was unpinned" if group in pinned else "was pinned to nobody"
    return Text(
        f"The group {one_line(group)} of {one_line(stream)} > {one_line(consumer)} {said}", group=group
    )
