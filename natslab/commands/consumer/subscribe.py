"""Background reads from streams: `nats consumer sub`, and `nats sub` with JetStream flags."""

from __future__ import annotations

from typing import Any

import click

from natslab._util.escaping import one_line
from natslab.clients.jsapi import Api, JetStreamError
from natslab.commands.common.context import Context
from natslab.commands.common.flags import COUNT, DURATION, STREAM_FLAGS, flag, parse_seconds, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.registry import refuse
from natslab.commands.consumer.manage import CONSUMER, consumer_path, stream_argument
from natslab.commands.jetstream.consumer_lookup import (
    explain_not_found,
    fetch_consumer_info,
    find_consumer,
    pick_consumer,
)
from natslab.commands.jetstream.names import check_name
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
    "inbox": "--inbox subscribes to a new subject, which no stream captures.",
    "match_replies": "--match-replies works only with live requests, not with messages read from a stream.",
}

_PULL = {"batch": 200, "expires": 5 * 10**9}

#: The --explain text of `nats sub` with JetStream flags.
EXPLANATION = (
    "A stream is read through a consumer. Without --durable, the command creates a temporary ordered "
    "consumer, which uses no acks and is recreated after the last received message if it fails. "
    "--direct reads the stored messages without a consumer."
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
            raise CommandError(problem, f"Omit --{name.replace('_', '-')}.")
    stream, durable = flags["stream"], flags["durable"]
    if not subjects and not stream:
        raise CommandError(
            "`subscribe` needs a subject or --stream.", "For example: %nats sub --stream ORDERS --all"
        )
    start = _parse_start(subjects, flags)
    if stream:
        check_name(stream, "stream")
    if durable:
        check_name(durable, "consumer")
        if flags["direct"]:
            raise CommandError(
                "--direct cannot be used with --durable, because --direct reads the stream without a "
                "consumer.",
                "Use only one of them.",
            )
    elif flags["queue"]:
        raise CommandError(
            "A queue group cannot be used here, because the stream is read through an ordered consumer, "
            "which cannot be shared.",
            "To share messages between subscribers, give them the same --durable name. Otherwise, omit "
            "--queue.",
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
        raise CommandError(f"{both} cannot be used together.", "Use only one of them.")
    name = given[0] if given else "all"
    start = StartPosition(_START_POLICIES[name], subjects, flags["terminate_at_end"])
    if name == "start_sequence":
        text = str(flags[name])
        if not (text.isascii() and text.isdecimal() and 0 < int(text[:20]) < 2**63):
            raise CommandError(
                f"The --start-sequence value {one_line(text, 60)!r} is not a valid sequence number.",
                "Use a whole number of 1 or more.",
            )
        start.options["opt_start_seq"] = int(text)
    elif name == "since":
        ago = parse_seconds(flags[name])
        if ago is None:
            raise CommandError(
                f"The --since value {one_line(flags[name], 60)!r} is not a valid duration.",
                "Use a value such as 10m or 1h.",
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
        notes.append(
            f"the durable consumer {durable} was created and will remain after this subscription ends."
        )
    else:
        if any(flags[name] for name in _START_POLICIES):
            notes.append(f"{durable} already exists, so it resumes from its current position.")
        existing = state["config"]
        filters = existing.get("filter_subjects") or [existing.get("filter_subject")]
        if start.subjects and sorted(start.subjects) != sorted(filter(None, filters)):
            filter_text = ", ".join(filter(None, filters)) or "everything"
            notes.append(f"{durable} already exists and keeps its own filter ({one_line(filter_text)}).")
    if state["config"]["ack_policy"] == "none":
        flags["ack"] = False
    elif not flags["ack"] and state["config"].get("max_deliver") == 1:
        notes.append("without --ack, no message is acknowledged, but max_deliver allows no redelivery.")
    elif not flags["ack"]:
        notes.append("without --ack, no message is acknowledged, so all of them will be redelivered.")
    reader: Reader
    if state["config"].get("deliver_subject"):
        reader = PushReader(context, stream, durable, flags["queue"], start.at_end)
    else:
        reader = PullReader(context, stream, durable, start.at_end)
        if flags["queue"]:
            context.warnings.append("--queue has no effect, because clients share a pull consumer anyway.")
    reader.notes = notes
    return reader


@CONSUMER.verb(
    "sub",
    example="%js consumer sub ORDERS billing --count 3 --wait 2s",
    why=(
        "For a pull consumer, sends one pull request after another. For a push consumer, subscribes to "
        "its delivery subject. Each message is acknowledged on its reply subject."
    ),
    wire=lambda context: api_request_lines(f"CONSUMER.MSG.NEXT.{consumer_path(context)}", _PULL),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@switch("--ack", default=True, help="acknowledge each message (the default)")
@switch("--raw", "-r", help="show only the payloads")
@flag("--deliver-group", help="queue group of the push consumer")
@flag("--count", type=COUNT, help="stop after this many messages")
@flag(
    "--wait",
    type=DURATION,
    help="stop after this long without a message; with --count, the maximum time to wait",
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
    """Receive messages from a consumer continuously.

    In a notebook, this runs in the background and returns a handle that collects the messages.
    """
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
                f"{name} is a pull consumer, which clients share without a queue group.",
                "Omit --deliver-group.",
            )
        else:
            reader = PullReader(context, source, name)
        reader.limit = handle.limit
        return reader

    await handle.read(open_reader)
    await handle.waited(wait)
    return handle
