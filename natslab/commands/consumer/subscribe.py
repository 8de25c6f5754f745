"""Background reads from streams: `nats consumer sub`, and `nats sub` with JetStream flags."""

from __future__ import annotations

from typing import Any

import click

from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.consumer_lookup import (
    explain_not_found,
    fetch_consumer_info,
    find_consumer,
    pick_consumer,
)
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, STREAM_FLAGS, flag, parse_seconds, switch
from natslab.commands.common.names import check_name
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.registry import refuse
from natslab.commands.common.results import one_line
from natslab.commands.consumer.manage import CONSUMER, consumer_path, stream_argument
from natslab.commands.jobs.job import Handle
from natslab.commands.jobs.stream_readers import (
    DirectReader,
    OrderedReader,
    PullReader,
    PushReader,
    Reader,
    StartPosition,
    find_stream,
    start_time_option,
)
from natslab.commands.jobs.subscription import Subscribed
from natslab.errors import CommandError

#: The deliver policy for each flag of `sub` that sets a start position.
_START_POLICIES = {
    "start_sequence": "by_start_sequence",
    "all": "all",
    "new": "new",
    "last": "last",
    "since": "by_start_time",
    "last_per_subject": "last_per_subject",
}
_INCOMPATIBLE_FLAGS = {
    "inbox": "--inbox listens to a new subject, and no stream has it.",
    "match_replies": "--match-replies goes with requests, and a stream holds none.",
}

_PULL = {"batch": 200, "expires": 5 * 10**9}

#: The --explain text of `nats sub` with JetStream flags.
EXPLANATION = (
    "A stream is read through a consumer. Without --durable it is one of its own that acknowledges "
    "nothing, goes away afterwards, and is made anew after the last message if it breaks (ordered). "
    "--direct reads the stored messages without any consumer."
)


def explain_stream_sub(context: Context) -> list[str]:
    """Return the protocol lines, for `--explain`, with which `nats sub` reads from a stream."""
    config = {"ack_policy": "none", "deliver_policy": "all"}
    return [
        *api_request_lines(f"CONSUMER.CREATE.{stream_argument(context)}", {"config": config}),
        *api_request_lines(f"CONSUMER.MSG.NEXT.{stream_argument(context)}.<its name>", _PULL),
    ]


def has_stream_flags(flags: dict[str, Any]) -> bool:
    """Return whether any flag of `sub` is set that makes it read from a stream."""
    return any(flags[name] for name in STREAM_FLAGS)


async def make_reader(
    context: Context, subjects: tuple[str, ...], flags: dict[str, Any], limit: int, api: Api
) -> Reader:
    """Return the stream reader that the flags of `sub` select. Raises NatslabError for invalid flags.

    The reader stops requesting after `limit` messages (never for 0 or with --ignore-subject). May look up the
    stream and create a durable consumer, and sets `flags["ack"]` to False if there is nothing to acknowledge.
    """
    reader = await _select_reader(context, subjects, flags, api)
    reader.limit = 0 if flags["ignore_subject"] else limit
    return reader


async def _select_reader(
    context: Context, subjects: tuple[str, ...], flags: dict[str, Any], api: Api
) -> Reader:
    """Validate the flags of `sub` and return a durable, direct or ordered reader for the stream.

    Without --stream, the stream is looked up by `subjects`. A missing durable consumer is created. Sets
    `flags["ack"]` to False if there is nothing to acknowledge. Raises CommandError.
    """
    for name, problem in _INCOMPATIBLE_FLAGS.items():
        if flags[name]:
            raise CommandError(problem, f"Leave out --{name.replace('_', '-')}.")
    stream, durable = flags["stream"], flags["durable"]
    if not subjects and not stream:
        raise CommandError(
            "subscribe needs a subject or --stream.", "For example: %nats sub --stream ORDERS --all"
        )
    start = _parse_start(subjects, flags)
    if stream:
        check_name(stream, "stream")
    if durable:
        check_name(durable, "consumer")
        if flags["direct"]:
            raise CommandError("--direct uses no consumer, and --durable names one.", "Use one of them.")
    elif flags["queue"]:
        raise CommandError(
            "An ordered reader shares with nobody, so it is in no queue group.",
            "Readers of one --durable share its messages; or leave out --queue.",
        )
    if not stream:
        stream = await find_stream(api, subjects)
    if durable:
        return await _durable_reader(context, api, stream, durable, start, flags)
    reader = (
        DirectReader(context, stream, start) if flags["direct"] else OrderedReader(context, stream, start)
    )
    flags["ack"] = False  # there is nothing to acknowledge
    return reader


def _parse_start(subjects: tuple[str, ...], flags: dict[str, Any]) -> StartPosition:
    """Return the start position that the flags of `sub` select, by default all. Raises CommandError."""
    given = [name for name in _START_POLICIES if flags[name]]
    if len(given) > 1:
        both = " and ".join(f"--{name.replace('_', '-')}" for name in given[:2])
        raise CommandError(f"{both} exclude each other.", "Use one of them.")
    name = given[0] if given else "all"
    start = StartPosition(_START_POLICIES[name], subjects, flags["terminate_at_end"])
    if name == "start_sequence":
        text = str(flags[name])
        if not (text.isascii() and text.isdecimal() and 0 < int(text[:20]) < 2**63):
            raise CommandError(
                f"--start-sequence: {one_line(text, 60)!r} is no sequence.", "It is a number from 1."
            )
        start.options["opt_start_seq"] = int(text)
    elif name == "since":
        ago = parse_seconds(flags[name])
        if ago is None:
            raise CommandError(
                f"--since: {one_line(flags[name], 60)!r} is not a duration.", "Write 10m or 1h."
            )
        start.options = start_time_option(ago)
    return start


async def _durable_reader(
    context: Context, api: Api, stream: str, durable: str, start: StartPosition, flags: dict[str, Any]
) -> Reader:
    """Return a push or pull reader for the durable consumer, which is created if it does not exist.

    The reader's `notes` mention the creation, ignored flags and missing acks. Sets `flags["ack"]` to False if
    the consumer takes no acks.
    """
    state = await find_consumer(api, stream, durable)
    notes = []
    if state is None:
        config = {**start.config(), "name": durable, "durable_name": durable, "ack_policy": "explicit"}
        try:
            state = await api.call(
                f"CONSUMER.CREATE.{stream}.{durable}",
                {"stream_name": stream, "config": config, "action": "create"},
            )
        except JetStreamError as e:
            raise await explain_not_found(api, stream, durable, e) from None
        notes.append(f"the durable consumer {durable} was made; it stays when this ends.")
    else:
        if any(flags[name] for name in _START_POLICIES):
            notes.append(f"{durable} was there already and goes on where it was.")
        existing = state["config"]
        filters = existing.get("filter_subjects") or [existing.get("filter_subject")]
        if start.subjects and sorted(start.subjects) != sorted(filter(None, filters)):
            filter_text = ", ".join(filter(None, filters)) or "everything"
            notes.append(f"{durable} was there already and takes {one_line(filter_text)}.")
    if state["config"]["ack_policy"] == "none":
        flags["ack"] = False
    elif not flags["ack"]:
        notes.append("without --ack nothing is acknowledged, and everything comes again.")
    reader: Reader
    if state["config"].get("deliver_subject"):
        reader = PushReader(context, stream, durable, flags["queue"], start.at_end)
    else:
        reader = PullReader(context, stream, durable, start.at_end)
    reader.notes = notes
    return reader


@CONSUMER.verb(
    "sub",
    example="%js consumer sub ORDERS billing --count 3 --wait 2s",
    why=(
        "Of a pull consumer: pull requests, one after the other. Of a push consumer: a subscription to the "
        "subject to which the server publishes its messages. Each is acknowledged on its reply subject."
    ),
    wire=lambda context: api_request_lines(f"CONSUMER.MSG.NEXT.{consumer_path(context)}", _PULL),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@switch("--ack", default=True, help="acknowledge each message (the default)")
@switch("--raw", "-r", help="show only the payloads")
@flag("--deliver-group", help="the queue group of a push consumer")
@flag("--count", type=COUNT, help="end after so many messages")
@flag(
    "--wait", type=DURATION, help="with --count: wait for them so long; without: until nothing came so long"
)
async def sub(
    context: Context,
    stream: str | None,
    consumer: str | None,
    ack: bool,
    raw: bool,
    deliver_group: str | None,
    count: int | None,
    wait: float | None,
) -> Handle:
    """Take the messages of a consumer, and go on: they gather in the handle."""
    flags: dict[str, Any] = {
        **dict.fromkeys(
            ("translate", "dump", "match_replies", "timestamp", "delta_time", "subjects_only", "headers_only")
        ),
        "ignore_subject": (),
        "ack": ack,
        "raw": raw,
    }
    label = " > ".join(one_line(name) for name in (stream, consumer) if name)
    handle = Subscribed(context, f"consumer sub {label}".rstrip(), count or 0, flags)

    async def open_reader(api: Api) -> Reader:
        """Look up the consumer and return a push or pull reader for it, with the handle's limit.

        Sets `flags["ack"]` to False if it takes no acks. Refuses --deliver-group for a pull consumer.
        """
        source, name = await pick_consumer(api, stream, consumer, context.all)
        config = (await fetch_consumer_info(api, source, name))["config"]
        if config["ack_policy"] == "none":
            flags["ack"] = False
        reader: Reader
        if config.get("deliver_subject"):
            reader = PushReader(context, source, name, deliver_group)
        elif deliver_group is not None:
            refuse(
                f"{name} is a pull consumer and has no queue group: everybody who asks shares it.",
                "Leave out --deliver-group.",
            )
        else:
            reader = PullReader(context, source, name)
        reader.limit = handle.limit
        return reader

    await handle.read(open_reader)
    await handle.waited(wait)
    return handle
