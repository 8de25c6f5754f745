"""`nats stream report|find|gaps|graph`: compare and search streams, and show one's gaps and usage."""

from __future__ import annotations

import asyncio
import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import format_count, format_size
from natslab._util.times import unix_time
from natslab.clients.direct_get import fetch_subject_counts
from natslab.clients.jsapi import Api
from natslab.clients.reports import Asset, ClusterInfo, StreamInfo, decode
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.expression import compile_condition
from natslab.commands.common.flags import DURATION, FILE, JSON, NUMBER, Number, combine_flags, flag, switch
from natslab.commands.common.protocol_lines import api_request_lines
from natslab.commands.common.report import text_bar
from natslab.commands.common.results import Result, format_table
from natslab.commands.jetstream.info import STREAM_INFO, DetailedListing, Info, Listing, Names, Pairs
from natslab.commands.jetstream.names import hidden_streams_note, is_internal
from natslab.commands.stream.manage import (
    ALL,
    STREAM,
    fetch_stream_info,
    leaderless_notes,
    list_streams,
    stream_argument,
    stream_listing,
)
from natslab.servers.process.disk import write

COLUMNS = [
    "Stream", "Storage", "Placement", "Consumers", "Messages", "Bytes", "Lost", "Deleted", "API Level",
    "Replicas",
]  # fmt: skip


class StreamReport(DetailedListing):
    """A table with one row per stream.

    `copies` holds the rows of the replication table, and `leads` those of the leader counts (with --leaders).
    """

    def __init__(self, streams: list[dict[str, Any]], raw: bool, leaders: bool, empty: str) -> None:
        super().__init__(
            "Stream Report", COLUMNS, [_stream_row(s, raw) for s in streams], streams, STREAM_INFO, empty
        )
        self.copies = [row for s in streams for row in _replication_rows(s)]
        self.leads = _leader_rows(streams) if leaders else []

    def text(self) -> str:
        """Return the stream table, followed by the replication and leader tables if they have rows."""
        parts = [super().text()]
        if self.copies and self.rows:
            columns = [
                "Stream",
                "Kind",
                "API Prefix",
                "Source Stream",
                "Filters and Transforms",
                "Lag",
                "Error",
            ]
            parts.append("Replication Report\n\n" + format_table(columns, self.copies))
        if self.leads:
            columns = ["Server", "Leader of Streams"]
            parts.append("Leaders\n\n" + format_table(columns, self.leads))
        return "\n\n".join(parts)


def _stream_row(info: dict[str, Any], raw: bool) -> list[str]:
    """Return the cells of one stream's row in the report; `raw` leaves the numbers unformatted."""
    config, state = info["config"], info["state"]
    lost = (state.get("lost") or {}).get("msgs") or []
    return [
        config["name"],
        config.get("storage", "").capitalize(),
        _format_placement(config.get("placement") or {}),
        format_count(state["consumer_count"], raw),
        format_count(state["messages"], raw),
        format_count(state["bytes"], raw) if raw else format_size(state["bytes"]),
        format_count(len(lost), raw),
        format_count(state.get("num_deleted", 0), raw),
        (config.get("metadata") or {}).get("_nats.req.level", ""),
        _format_replicas(decode(Asset, info).cluster),
    ]


def _format_placement(placement: dict[str, Any]) -> str:
    """Format a placement as "cluster: C tags: a, b", leaving out empty parts."""
    return " ".join(
        [*([f"cluster: {placement['cluster']}"] if placement.get("cluster") else []),
         *([f"tags: {', '.join(placement['tags'])}"] if placement.get("tags") else [])]
    )  # fmt: skip


def _format_replicas(cluster: ClusterInfo) -> str:
    """Return a group's sorted server names as text; `*` marks the leader and `!` an offline or stale one."""
    names = [peer.name + ("!" if peer.offline or not peer.current else "") for peer in cluster.replicas]
    return ", ".join(sorted([*names, f"{cluster.leader}*"] if cluster.leader else names))


def _replication_rows(info: dict[str, Any]) -> Iterator[list[str]]:
    """Yield a row of the replication report for the stream's mirror and for each of its sources."""
    config = info["config"]
    kinds = [("Mirror", [info.get("mirror")], [config.get("mirror")])]
    kinds.append(("Source", info.get("sources") or [], config.get("sources") or []))
    for kind, states, configs in kinds:
        by_name = {s["name"]: s for s in states if s}
        for source in configs:
            if not source:
                continue
            state = by_name.get(source["name"], {})
            transforms = [
                f"{m.get('src', '')} to {m.get('dest', '')}" for m in source.get("subject_transforms") or []
            ]
            yield [
                config["name"],
                kind,
                (source.get("external") or {}).get("api", ""),
                source["name"],
                ", ".join(
                    [*([source["filter_subject"]] if source.get("filter_subject") else []), *transforms]
                ),
                f"{state.get('lag', 0):,}",
                (state.get("error") or {}).get("description", ""),
            ]


def _leader_rows(streams: Iterable[dict[str, Any]]) -> list[list[str]]:
    """Return a [server, number of streams it leads] row per server that leads any, sorted by name."""
    counts = Counter(decode(Asset, info).cluster.leader for info in streams)
    return [[name, f"{n:,}"] for name, n in sorted(counts.items()) if name]


_SORT_KEYS: dict[str, Callable[[dict[str, Any]], Any]] = {
    "consumers": lambda s: -(s["state"]["consumer_count"] or 0),
    "messages": lambda s: -(s["state"]["messages"] or 0),
    "storage": lambda s: s["config"].get("storage", ""),
}


@STREAM.verb(
    "report",
    example="%js stream report",
    records="",
    why="Requests information about every stream, which the server returns in pages, and builds the table "
    "locally.",
    wire=lambda _: api_request_lines("STREAM.LIST", {"offset": 0}),
)
@flag("--subject", help="show only streams that capture this subject")
@flag("--cluster", help="show only streams in this cluster")
@switch("--consumers", "-o", help="sort by number of consumers, highest first")
@switch("--messages", "-m", help="sort by number of messages, highest first")
@switch("--name", "-n", help="sort by name (the default)")
@switch("--storage", "-t", help="sort by storage type")
@switch("--raw", "-r", help="show unformatted numbers")
@flag("--dot", type=FILE, help="write a Graphviz graph of the mirrors and sources to this file")
@switch("--leaders", "-l", help="show how many streams each server leads")
@ALL
async def report(
    context: Context, subject: str | None, cluster: str | None, raw: bool, dot: Path | None, leaders: bool,
    all: bool, name: bool, **sort_flags: bool,
) -> StreamReport:  # fmt: skip
    """Show statistics for all streams."""
    unavailable: list[str] = []
    async with context.jetstream() as api:
        streams = await list_streams(api, subject, unavailable)
    visible = [
        s
        for s in streams
        if (all or not is_internal(s["config"]["name"]))
        and (not cluster or decode(Asset, s).cluster.name == cluster)
    ]
    for key, order in _SORT_KEYS.items():
        if sort_flags.get(key):
            visible.sort(key=order)
    result = StreamReport(visible, raw, leaders, "No stream answers" if unavailable else "There is no stream")
    if len(visible) < len(streams) and not cluster:
        result.notes.append(hidden_streams_note(len(streams) - len(visible)))
    result.warn(*leaderless_notes(unavailable))
    if dot is not None:
        write(dot, _to_dot(result))
        result.notes.append(f"the graph was written to {dot}.")
    return result


def _to_dot(result: StreamReport) -> str:
    """Return Graphviz source with a node per stream and an edge from each source to its copy."""

    def quote(text: str) -> str:
        return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'

    edges = [f"  {quote(row[3])} -> {quote(row[0])} [label={quote(row[1])}];" for row in result.copies]
    nodes = [f"  {quote(row[0])};" for row in result.rows]
    return "\n".join(["digraph streams {", "  rankdir=LR;", *nodes, *edges, "}", ""])


#: The flags that select streams.
filter_flags = combine_flags(
    flag("--server-name", help="match streams with a replica on this server"),
    flag("--cluster", help="match streams in this cluster"),
    switch("--empty", help="match streams that have no messages"),
    flag("--idle", type=DURATION, help="match streams with no new message or delivery for this long"),
    flag("--created", type=DURATION, help="match streams that are at least this old"),
    flag("--consumers", type=Number(-1), default="-1", help="match streams with at most this many consumers"),
    flag("--subject", help="match streams that capture this subject"),
    flag("--replicas", type=NUMBER, help="match streams with at most this many replicas"),
    switch("--sourced", help="match streams that have sources"),
    switch("--mirrored", help="match streams that are mirrors"),
    flag("--leader", help="match streams led by this server"),
)


@STREAM.verb(
    "find",
    "query",
    example="%js stream find --subject orders.new",
    records="",
    why="Requests information about every stream, which the server returns in pages, and filters it locally.",
    wire=lambda _: api_request_lines("STREAM.LIST", {"offset": 0}),
)
@filter_flags
@switch("--names", "-n", help="show only the names")
@switch("--invert", help="select the streams that do not match")
@flag(
    "--expression",
    help="match a condition on config, state and info (see --json), such as 'state.messages > 10'",
)
@flag("--api-level", type=NUMBER, help="match streams that need at least this API level")
@flag("--holds", help="match streams that currently hold a message on this subject")
async def find(
    context: Context, names: bool, invert: bool, expression: str | None, api_level: int | None,
    holds: str | None, **flags: Any
) -> Listing:  # fmt: skip
    """Find the streams that meet all the conditions given as flags."""
    unavailable: list[str] = []
    async with context.jetstream() as api:
        matches, filtered = await find_streams(
            api, {**flags, "expression": expression, "holds": holds}, invert, api_level, unavailable
        )
    empty = "No stream matches" if filtered else "There is no stream"
    result = Names([s["config"]["name"] for s in matches], empty) if names else stream_listing(matches, empty)
    result.warn(*leaderless_notes(unavailable))
    return result


async def find_streams(
    api: Api,
    flags: dict[str, Any],
    invert: bool,
    api_level: int | None = None,
    unavailable: list[str] | None = None,
) -> tuple[list[dict[str, Any]], bool]:
    """Fetch all streams; return (infos of those that pass every filter flag, whether any filter was given).

    `api_level` is a further filter: the minimum level needed. `invert` selects the other streams. The names
    of leaderless streams are appended to `unavailable`; they are left out if there is a filter.
    """
    unavailable = [] if unavailable is None else unavailable
    streams = [decode(StreamInfo, info) for info in await list_streams(api, None, unavailable)]
    capturing = None
    if flags["subject"]:
        capturing = set(await api.list_all("STREAM.NAMES", "streams", {"subject": flags["subject"]}))
    tests = list(_make_predicates(flags, capturing))
    if flags.get("holds"):
        check_subject(flags["holds"], wildcards=True)
        holding = await _streams_holding(api, flags["holds"], streams)
        tests.append(lambda s: s.config.name in holding)
    if api_level is not None:
        tests.append(lambda s: s.config.api_level >= api_level)
    if tests:
        streams = [s for s in streams if s.config.name not in unavailable]
    return [s.raw for s in streams if all(test(s) for test in tests) != invert], bool(tests)


async def _streams_holding(api: Api, subject: str, streams: list[StreamInfo]) -> set[str]:
    """Request each non-empty stream's info; return the names of those that store a message on `subject`."""
    names = [s.config.name for s in streams if s.state.messages]
    requests = (api.call(f"STREAM.INFO.{name}", {"subjects_filter": subject}) for name in names)
    return {
        info["config"]["name"] for info in await asyncio.gather(*requests) if info["state"].get("subjects")
    }


def _make_predicates(
    flags: dict[str, Any], capturing: set[str] | None
) -> Iterator[Callable[[StreamInfo], bool]]:
    """Yield a predicate on a stream's info for each filter flag that was given.

    As in the nats CLI, counts are maxima and durations are minima. `capturing` holds the names of the streams
    that match --subject, or is None.
    """
    if flags["server_name"]:
        yield lambda s: flags["server_name"] in s.cluster.members
    if flags["cluster"]:
        yield lambda s: s.cluster.name == flags["cluster"]
    if flags["empty"]:
        yield lambda s: s.state.messages == 0
    if flags["idle"] is not None:
        yield lambda s: _seconds_since(s, s.state.last_ts) >= flags["idle"]
    if flags["created"] is not None:
        yield lambda s: _seconds_since(s, s.created) >= flags["created"]
    if flags["consumers"] >= 0:
        yield lambda s: s.state.consumer_count <= flags["consumers"]
    if capturing is not None:
        yield lambda s: s.config.name in capturing
    if flags["replicas"] is not None:
        yield lambda s: s.config.num_replicas <= flags["replicas"]
    if flags["sourced"]:
        yield lambda s: bool(s.config.sources)
    if flags["mirrored"]:
        yield lambda s: bool(s.config.mirror)
    if flags["leader"]:
        yield lambda s: s.cluster.leader == flags["leader"]
    if flags["expression"]:
        predicate = compile_condition(flags["expression"], ("config", "state", "info", "Info"))
        yield lambda s: predicate({**s.raw, "info": s.raw, "Info": s.raw})


def _seconds_since(info: StreamInfo, stamp: str) -> float:
    """Return the seconds since `stamp` by the server's clock; if it is unset, the stream's age."""
    return (unix_time(info.raw.get("ts")) or time.time()) - (unix_time(stamp) or unix_time(info.created))


@STREAM.verb(
    "gaps",
    example="%js stream gaps ORDERS",
    records="",
    why="When the request includes deleted_details, the stream info lists the sequence numbers of deleted "
    "messages.",
    wire=lambda context: api_request_lines(
        f"STREAM.INFO.{stream_argument(context)}", {"deleted_details": True}
    ),
)
@click.argument("stream", required=False)
@switch("--force", "-f", help="ignored: no confirmation is needed")
@switch("--progress", default=True, help="ignored: no progress bar is shown")
@JSON
async def gaps(context: Context, stream: str | None, force: bool, progress: bool) -> Listing:
    """List the gaps in a stream's sequence numbers, between its first and last message."""
    async with context.jetstream() as api:
        info = await fetch_stream_info(api, stream, context.all, deleted_details=True)
    ranges = list(consecutive_ranges(info.state.deleted))
    result = Gaps(
        "",
        ["First", "Last", "Messages"],
        [[f"{a:,}", f"{b:,}", f"{b - a + 1:,}"] for a, b in ranges],
        [{"name": str(a), "first": a, "last": b, "messages": b - a + 1} for a, b in ranges],
        empty=f"Stream {info.name} has no gaps",
    )
    missing = info.state.num_deleted - sum(b - a + 1 for a, b in ranges)
    if missing > 0:
        result.notes.append(f"{missing:,} more were removed; the server does not say which.")
    return result


class Gaps(Listing):
    """A table of a stream's gaps; each entry has `.first`, `.last` and `.messages`."""

    def cli_json(self) -> Any:
        """Return a [first sequence, last sequence] pair per gap."""
        return [[gap["first"], gap["last"]] for gap in self.facts]


def consecutive_ranges(numbers: Iterable[int]) -> Iterator[tuple[int, int]]:
    """Yield (first, last) for each run of consecutive numbers, in ascending order."""
    first = last = None
    for n in sorted(numbers):
        if last is not None and n == last + 1:
            last = n
            continue
        if first is not None and last is not None:
            yield first, last
        first = last = n
    if first is not None and last is not None:
        yield first, last


class Bars(Info):
    """The result of `stream graph`: text bars of a stream's usage and of its largest subjects."""

    known = STREAM_INFO

    def __init__(self, info: dict[str, Any], subjects: dict[str, int]) -> None:
        super().__init__(info)
        self.subjects = subjects

    @property
    def title(self) -> str:
        """The heading, which names the stream."""
        return f"Stream {one_line(self.config.name)}"

    def sections(self) -> dict[str, Pairs]:
        """Return two sections of bars: usage against each limit, and the ten subjects with most messages."""
        config, state = self.config, self.state
        limits: Pairs = []
        for name, used, maximum, show in (
            ("Messages", state.messages, config.max_msgs, "{:,}".format),
            ("Bytes", state.bytes, config.max_bytes, format_size),
            ("Consumers", state.consumer_count, config.max_consumers, "{:,}".format),
        ):
            text = (
                f"{show(used)} of {show(maximum)}  {text_bar(used, maximum)}"
                if maximum > 0
                else f"{show(used)}, no limit"
            )
            limits.append((name, text))
        top = sorted(self.subjects.items(), key=lambda item: (-item[1], item[0]))[:10]
        maximum = max((n for _, n in top), default=0)
        pairs = [(one_line(s, 40), f"{text_bar(n, maximum)} {n:,}") for s, n in top]
        return {"Limits": limits, "Messages of each subject": pairs}


@STREAM.verb(
    "graph",
    example="%js stream graph ORDERS",
    records="",
    why="Requests the stream info, including its subjects, and draws the bars locally.",
    wire=lambda context: api_request_lines(
        f"STREAM.INFO.{stream_argument(context)}", {"subjects_filter": ">"}
    ),
)
@click.argument("stream", required=False)
async def graph(context: Context, stream: str | None) -> Result:
    """Show a bar chart of a stream's usage and its message count per subject.

    For a live view, use %natslab view stream.
    """
    async with context.jetstream() as api:
        info = await fetch_stream_info(api, stream, context.all)
        subjects = (
            await fetch_subject_counts(api, info.name, ">") if info.state.num_subjects <= 10_000 else {}
        )
    return Bars(info.facts, subjects)
