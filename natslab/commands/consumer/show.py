"""`nats consumer ls|info|state|report|find|graph`: inspect consumers."""

from __future__ import annotations

import time
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.go_regex import GoRegex
from natslab._util.text import format_count, format_ns
from natslab._util.times import unix_time
from natslab.clients.jsapi import Api
from natslab.clients.reports import Asset, ClusterInfo, decode
from natslab.clients.reports import ConsumerInfo as ConsumerReport
from natslab.commands.common.context import Context
from natslab.commands.common.expression import compile_condition
from natslab.commands.common.flags import DURATION, JSON, NUMBER, combine_flags, compile_regex, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.registry import refuse
from natslab.commands.common.results import Result
from natslab.commands.consumer.manage import CONSUMER, consumer_path, stream_argument
from natslab.commands.jetstream.consumer_lookup import (
    fetch_consumer_info,
    fetch_consumer_names,
    fetch_consumers,
    pick_consumer,
)
from natslab.commands.jetstream.info import (
    CONSUMER_INFO,
    ConsumerInfo,
    DetailedListing,
    Listing,
    Names,
    Pairs,
    consumer_state_pairs,
)
from natslab.commands.jetstream.names import pick_stream
from natslab.errors import CommandError

_INFO_EXPLANATION = (
    "A consumer's state is stored on the server: its position in the stream, and what has been "
    "delivered and acknowledged. The server returns all of it in one reply."
)
_SELECT = switch("--no-select", help="ignored: natslab never prompts for input")


@CONSUMER.verb(
    "ls",
    "list",
    example="%js consumer ls ORDERS",
    records="",
    why="Requests the list of the stream's consumers, which the server returns in pages.",
    wire=lambda context: api_request_lines(f"CONSUMER.LIST.{stream_argument(context)}", {"offset": 0}),
)
@click.argument("stream", required=False)
@JSON
@switch("--names", "-n", help="show only the names")
@_SELECT
async def ls(context: Context, stream: str | None, names: bool, no_select: bool) -> Result:
    """List a stream's consumers."""
    async with context.jetstream() as api:
        stream = await pick_stream(api, stream, context.all)
        empty = f"{one_line(stream)} has no consumers."
        if names:
            return Names(await fetch_consumer_names(api, stream), empty)
        return _make_listing(stream, await fetch_consumers(api, stream), empty)


def _make_listing(stream: str, infos: list[dict[str, Any]], empty: str) -> Listing:
    """Return a table of consumer infos with each one's description, mode and pending counts."""
    rows = [
        [
            c["name"],
            c["config"].get("description", ""),
            "Push" if c["config"].get("deliver_subject") else "Pull",
            format_count(c["num_ack_pending"], plain=True),
            format_count(c["num_pending"], plain=True),
        ]
        for c in infos
    ]
    columns = ["Name", "Description", "Mode", "Ack Pending", "Unprocessed"]
    return Listing(f"Consumers of {one_line(stream)}", columns, rows, infos, CONSUMER_INFO, empty)


@CONSUMER.verb(
    "info",
    "nfo",
    example="%js consumer info ORDERS billing",
    records="",
    why=_INFO_EXPLANATION,
    wire=lambda context: api_request_lines(f"CONSUMER.INFO.{consumer_path(context)}"),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@JSON
@_SELECT
async def info_(context: Context, stream: str | None, consumer: str | None, no_select: bool) -> ConsumerInfo:
    """Show a consumer's configuration and delivery state."""
    async with context.jetstream() as api:
        stream, consumer = await pick_consumer(api, stream, consumer, context.all)
        return ConsumerInfo(await fetch_consumer_info(api, stream, consumer))


class ConsumerState(ConsumerInfo):
    """A consumer's info, shown with its delivery state only and without its configuration."""

    @property
    def title(self) -> str:
        """The heading "State for Consumer STREAM > NAME"."""
        return f"State for Consumer {one_line(self.stream_name)} > {one_line(self.name)}"

    def sections(self) -> dict[str, Pairs]:
        """Return one untitled section with the consumer's delivery state as (label, value) pairs."""
        return {"": consumer_state_pairs(self)}


@CONSUMER.verb(
    "state",
    example="%js consumer state ORDERS billing",
    records="",
    why=_INFO_EXPLANATION,
    wire=lambda context: api_request_lines(f"CONSUMER.INFO.{consumer_path(context)}"),
)
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
@JSON
@_SELECT
async def state(context: Context, stream: str | None, consumer: str | None, no_select: bool) -> ConsumerState:
    """Show a consumer's delivery state."""
    async with context.jetstream() as api:
        stream, consumer = await pick_consumer(api, stream, consumer, context.all)
        return ConsumerState(await fetch_consumer_info(api, stream, consumer))


@CONSUMER.verb(
    "report",
    example="%js consumer report ORDERS",
    records="",
    why="Requests all of the stream's consumers with their counters, which the server returns in pages.",
    wire=lambda context: api_request_lines(f"CONSUMER.LIST.{stream_argument(context)}", {"offset": 0}),
)
@click.argument("stream", required=False)
@switch("--raw", "-r", help="show unformatted numbers")
@switch("--leaders", "-l", help="ignored: leaders are always shown in a cluster")
async def report(context: Context, stream: str | None, raw: bool, leaders: bool) -> Listing:
    """Compare all of a stream's consumers in one table."""
    async with context.jetstream() as api:
        stream = await pick_stream(api, stream, context.all)
        infos = await fetch_consumers(api, stream)
    title = (
        f"Consumer report for {one_line(stream)} with {len(infos)} consumer{'s' if len(infos) != 1 else ''}"
    )
    columns = [
        "Consumer", "Mode", "Ack Policy", "Ack Wait", "Ack Pending", "Redelivered", "Unprocessed",
        "Ack Floor", "API Level", "Cluster",
    ]  # fmt: skip
    rows = [_report_row(c, raw) for c in infos]
    return DetailedListing(
        title, columns, rows, infos, CONSUMER_INFO, f"{one_line(stream)} has no consumers."
    )


def _report_row(details: dict[str, Any], raw: bool) -> list[str]:
    """Return the cells of one consumer's row in the report; `raw` leaves the numbers unformatted."""
    config = details["config"]
    wait = config.get("ack_wait", 0)
    return [
        details["name"],
        "Push" if config.get("deliver_subject") else "Pull",
        config.get("ack_policy", "").capitalize(),
        format_ns(wait) if wait else "",
        format_count(details["num_ack_pending"], raw),
        format_count(details["num_redelivered"], raw),
        format_count(details["num_pending"], raw),
        format_count(details["ack_floor"]["stream_seq"], raw),
        config.get("metadata", {}).get("_nats.req.level", "0"),
        _format_peers(decode(Asset, details).cluster),
    ]


def _format_peers(cluster: ClusterInfo) -> str:
    """Return a RAFT group's sorted server names, the leader starred; without peers, the leader or ""."""
    leader = [f"{cluster.leader}*"] if cluster.leader else []
    peers = [peer.name for peer in cluster.replicas]
    return ", ".join(sorted(leader + peers)) if peers else cluster.leader


#: The flags that select consumers.
filter_flags = combine_flags(
    switch("--pull", help="match pull consumers"),
    switch("--push", help="match push consumers"),
    switch("--bound", help="match push consumers that have a subscriber"),
    flag("--waiting", type=NUMBER, help="match consumers with at most this many waiting pull requests"),
    flag(
        "--ack-pending", type=NUMBER, help="match consumers with at most this many messages awaiting an ack"
    ),
    flag("--pending", type=NUMBER, help="match consumers with at most this many unprocessed messages"),
    flag("--idle", type=DURATION, help="match consumers that have delivered nothing for this long"),
    flag("--created", type=DURATION, help="match consumers older than this"),
    flag("--replicas", type=NUMBER, help="match consumers with at most this many replicas"),
    flag("--leader", help="match consumers whose leader's name matches this regular expression"),
    switch("--pinned", help="match consumers that are pinned to a client"),
    switch("--invert", help="select the consumers that do not match"),
    flag(
        "--expression",
        help="match a condition on config and state (see --json), such as 'state.num_pending > 5'",
    ),
)


@CONSUMER.verb(
    "find",
    "query",
    example="%js consumer find ORDERS --ack-pending 10",
    records="",
    why="Requests the list of consumers, which the server returns in pages, and filters it locally.",
    wire=lambda context: api_request_lines(f"CONSUMER.LIST.{stream_argument(context)}", {"offset": 0}),
)
@click.argument("stream", required=False)
@filter_flags
@flag("--api-level", type=NUMBER, help="match consumers that need at least this API level")
async def find(context: Context, stream: str | None, **flags: Any) -> Result:
    """Find the consumers on a stream that match all of the given filters."""
    async with context.jetstream() as api:
        stream, matches = await find_consumers(api, stream, flags, context.all)
    return _make_listing(stream, matches, f"No consumer of {one_line(stream)} matches.")


async def find_consumers(
    api: Api, stream: str | None, flags: dict[str, Any], all: bool = False
) -> tuple[str, list[dict[str, Any]]]:
    """Fetch a stream's consumers; return (stream name, infos of those that match all the filter flags).

    With --invert, those that do not match. A `stream` of None means the only stream. Consumers that report no
    state are left out. Raises CommandError for invalid flags.
    """
    if flags["pull"] and flags["push"]:
        raise CommandError("--pull and --push cannot be used together.", "Use only one of them.")
    leader = compile_regex(flags["leader"] or "", "--leader")
    stream = await pick_stream(api, stream, all)
    filters = {"api_level": None, **flags}
    online = [c for c in await fetch_consumers(api, stream) if c["num_pending"] is not None]
    return stream, [c for c in online if _matches_flags(c, filters, leader) != flags["invert"]]


def _matches_flags(details: dict[str, Any], flags: dict[str, Any], leader: GoRegex) -> bool:
    """Return whether a consumer's info passes every filter flag that is set; --invert is not applied."""
    info, now = decode(ConsumerReport, details), time.time()
    push, last = bool(info.config.deliver_subject), info.delivered.last_active or info.created
    counts = {"waiting": info.num_waiting, "ack_pending": info.num_ack_pending, "pending": info.num_pending}
    counts["replicas"] = max(1, info.config.num_replicas)
    tests = [
        not flags["pull"] or not push,
        not flags["push"] or push,
        not flags["bound"] or info.push_bound,
        not flags["pinned"] or any(group.pinned_client_id for group in info.priority_groups),
        flags["leader"] is None or leader.search(info.cluster.leader),
        flags["api_level"] is None or info.config.api_level >= flags["api_level"],
        flags["idle"] is None or now - unix_time(last) >= flags["idle"],
        flags["created"] is None or now - unix_time(info.created) >= flags["created"],
        *(flags[name] is None or count <= flags[name] for name, count in counts.items()),
    ]
    if flags["expression"]:
        predicate = compile_condition(flags["expression"], ("config", "state", "info", "Info"))
        scope = dict.fromkeys(("state", "info", "Info"), details)
        tests.append(predicate(scope | {"config": details["config"]}))
    return all(tests)


@CONSUMER.verb("graph", example="%js consumer graph ORDERS billing", records="")
@click.argument("stream", required=False)
@click.argument("consumer", required=False)
async def graph(context: Context, stream: str | None, consumer: str | None) -> Any:
    """Show a live view of a consumer's deliveries and acknowledgements."""
    if context.is_external:
        refuse("This view is only available for a lab.", "Omit --server.")
    async with context.jetstream() as api:
        stream, consumer = await pick_consumer(api, stream, consumer, context.all)
        await fetch_consumer_info(api, stream, consumer)
    return context.lab.view("acks", stream, consumer)
