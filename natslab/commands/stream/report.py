"""`nats stream report`, `find`, `gaps` and `graph`: many streams, or one stream's shape."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import click

from natslab._util.text import figure, size
from natslab._util.times import (
    unix_time,
)
from natslab.clients.jsapi import Api
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.expression import condition
from natslab.commands.common.flags import DURATION, FILE, JSON, NUMBER, Number, flag, switch, together
from natslab.commands.common.info import STREAM_INFO, Info, Listing, Names, Pairs, Reported
from natslab.commands.common.leadership import Lead
from natslab.commands.common.names import is_internal, unshown
from natslab.commands.common.protocol_lines import ask
from natslab.commands.common.report import bar
from natslab.commands.common.results import Result, one_line, rows_text
from natslab.commands.stream.loss import subjects_of
from natslab.commands.stream.manage import ALL, STREAM, info_of, list_streams, named, not_there, table
from natslab.servers.process.disk import write

COLUMNS = [
    "Stream", "Storage", "Placement", "Consumers", "Messages", "Bytes", "Lost", "Deleted", "API Level",
    "Replicas",
]  # fmt: skip


class StreamReport(Reported):
    """One row a stream, and below it what is copied from where."""

    def __init__(self, streams: list[dict[str, Any]], raw: bool, leaders: bool, empty: str) -> None:
        super().__init__(
            "Stream Report",
            COLUMNS,
            [_row(s, raw) for s in streams],
            streams,
            STREAM_INFO,
            empty,
        )
        self.copies = [row for s in streams for row in _copies(s)]
        self.leads = _leaders(streams) if leaders else []

    def text(self) -> str:
        """The tables, one below the other."""
        parts = [super().text()]
        if self.copies and self.rows:
            heads = [
                "Stream",
                "Kind",
                "API Prefix",
                "Source Stream",
                "Filters and Transforms",
                "Lag",
                "Error",
            ]
            parts.append("Replication Report\n\n" + rows_text(heads, self.copies))
        if self.leads:
            heads = ["Server", "Leader of Streams"]
            parts.append("Leaders\n\n" + rows_text(heads, self.leads))
        return "\n\n".join(parts)


def _row(info: dict[str, Any], raw: bool) -> list[str]:
    config, state = info["config"], info["state"]
    lost = (state.get("lost") or {}).get("msgs") or []
    return [
        config["name"],
        config.get("storage", "").capitalize(),
        _placement(config.get("placement") or {}),
        figure(state["consumer_count"], raw),
        figure(state["messages"], raw),
        figure(state["bytes"], raw) if raw else size(state["bytes"]),
        figure(len(lost), raw),
        figure(state.get("num_deleted", 0), raw),
        (config.get("metadata") or {}).get("_nats.req.level", ""),
        _replicas(info.get("cluster") or {}),
    ]


def _placement(where: dict[str, Any]) -> str:
    return " ".join(
        [*([f"cluster: {where['cluster']}"] if where.get("cluster") else []),
         *([f"tags: {', '.join(where['tags'])}"] if where.get("tags") else [])]
    )  # fmt: skip


def _replicas(cluster: dict[str, Any]) -> str:
    leader = cluster.get("leader", "")
    names = [f"{leader}*"] if leader else []
    for one in cluster.get("replicas") or []:
        names.append(one["name"] + ("!" if one.get("offline") or not one.get("current") else ""))
    return ", ".join(sorted(names))


def _copies(info: dict[str, Any]) -> Iterator[list[str]]:
    config = info["config"]
    kinds = [("Mirror", [info.get("mirror")], [config.get("mirror")])]
    kinds.append(("Source", info.get("sources") or [], config.get("sources") or []))
    for kind, states, wanted in kinds:
        lag = {s["name"]: s for s in states if s}
        for one in wanted:
            if not one:
                continue
            state = lag.get(one["name"], {})
            moves = [
                f"{m.get('src', '')} to {m.get('dest', '')}" for m in one.get("subject_transforms") or []
            ]
            yield [
                config["name"],
                kind,
                (one.get("external") or {}).get("api", ""),
                one["name"],
                ", ".join([*([one["filter_subject"]] if one.get("filter_subject") else []), *moves]),
                f"{state.get('lag', 0):,}",
                (state.get("error") or {}).get("description", ""),
            ]


def _leaders(streams: Iterable[dict[str, Any]]) -> list[list[str]]:
    counts: dict[str, int] = {}
    for one in streams:
        if (leader := (one.get("cluster") or {}).get("leader")) is not None:
            counts[leader or "none"] = counts.get(leader or "none", 0) + 1
    return [[name, f"{n:,}"] for name, n in sorted(counts.items())]


_BY: dict[str, Callable[[dict[str, Any]], Any]] = {
    "consumers": lambda s: -(s["state"]["consumer_count"] or 0),
    "messages": lambda s: -(s["state"]["messages"] or 0),
    "storage": lambda s: s["config"].get("storage", ""),
}


@STREAM.verb(
    "report",
    example="%js stream report",
    records="",
    why="One request, answered in pages with the info of every stream; the table is made here.",
    wire=lambda _: ask("STREAM.LIST", {"offset": 0}),
)
@flag("--subject", help="only those that take messages to this subject")
@flag("--cluster", help="only those in this cluster")
@switch("--consumers", "-o", help="most consumers first")
@switch("--messages", "-m", help="most messages first")
@switch("--name", "-n", help="by name, as without any of these")
@switch("--storage", "-t", help="by storage")
@switch("--raw", "-r", help="plain numbers")
@flag("--dot", type=FILE, help="write what is copied from where to this file, for graphviz")
@switch("--leaders", "-l", help="how many streams each server leads")
@ALL
async def report(
    context: Context, subject: str | None, cluster: str | None, raw: bool, dot: Path | None, leaders: bool,
    all: bool, name: bool, **by: bool,
) -> StreamReport:  # fmt: skip
    """Show all streams with their numbers."""
    silent: list[str] = []
    async with context.jetstream() as api:
        streams = await list_streams(api, subject, silent)
    shown = [
        s
        for s in streams
        if (all or not is_internal(s["config"]["name"]))
        and (not cluster or (s.get("cluster") or {}).get("name") == cluster)
    ]
    for key, order in _BY.items():
        if by.get(key):
            shown.sort(key=order)
    made = StreamReport(shown, raw, leaders, "No stream answers" if silent else "There is no stream")
    if len(shown) < len(streams) and not cluster:
        made.notes.append(unshown(len(streams) - len(shown)))
    made.warn(*not_there(silent))
    if dot is not None:
        write(dot, _dot(made))
        made.notes.append(f"the graph was written to {dot}.")
    return made


def _dot(made: StreamReport) -> str:
    def quoted(text: str) -> str:
        return '"' + text.replace("\\", "\\\\").replace('"', '\\"') + '"'

    edges = [f"  {quoted(row[3])} -> {quoted(row[0])} [label={quoted(row[1])}];" for row in made.copies]
    nodes = [f"  {quoted(row[0])};" for row in made.rows]
    return "\n".join(["digraph streams {", "  rankdir=LR;", *nodes, *edges, "}", ""])


#: The flags that say which streams.
filtering = together(
    flag("--server-name", help="with a replica on this server"),
    flag("--cluster", help="in this cluster"),
    switch("--empty", help="without a message"),
    flag("--idle", type=DURATION, help="without a new message or delivery for so long"),
    flag("--created", type=DURATION, help="made so long ago or longer"),
    flag("--consumers", type=Number(-1), default="-1", help="with at most so many consumers"),
    flag("--subject", help="that take messages to this subject"),
    flag("--replicas", type=NUMBER, help="with at most so many replicas"),
    switch("--sourced", help="that copy from others"),
    switch("--mirrored", help="that mirror another"),
    flag("--leader", help="led by this server"),
)


@STREAM.verb(
    "find",
    "query",
    example="%js stream find --subject orders.new",
    records="",
    why="One request, answered in pages with the info of every stream; what is asked for is looked up here.",
    wire=lambda _: ask("STREAM.LIST", {"offset": 0}),
)
@filtering
@switch("--names", "-n", help="only the names")
@switch("--invert", help="the others")
@flag(
    "--expression",
    help="for which this is so: 'state.messages > 10'; config, state and info are as --json has them",
)
@flag("--api-level", type=NUMBER, help="that need at least this level of the API")
@flag("--holds", help="that hold a message to this subject now")
async def find(
    context: Context, names: bool, invert: bool, expression: str | None, api_level: int | None,
    holds: str | None, **said: Any
) -> Listing:  # fmt: skip
    """List the streams for which everything that is asked is so."""
    silent: list[str] = []
    async with context.jetstream() as api:
        chosen, asked = await matching(
            api, {**said, "expression": expression, "holds": holds}, invert, api_level, silent
        )
    empty = "No stream matches" if asked else "There is no stream"
    result = Names([s["config"]["name"] for s in chosen], empty) if names else table(chosen, empty)
    result.warn(*not_there(silent))
    return result


async def matching(
    api: Api,
    said: dict[str, Any],
    invert: bool,
    api_level: int | None = None,
    silent: list[str] | None = None,
) -> tuple[list[dict[str, Any]], bool]:
    """The streams for which everything that the flags in `said` ask is so, and whether they ask anything.

    Those that nobody leads match nothing; their names go into `silent`.
    """
    silent = [] if silent is None else silent
    streams = await list_streams(api, None, silent)
    taking = None
    if said["subject"]:
        taking = set(await api.pages("STREAM.NAMES", "streams", {"subject": said["subject"]}))
    tests = list(_tests(said, taking))
    if said.get("holds"):
        check_subject(said["holds"], wildcards=True)
        holding = await _holding(api, said["holds"], streams)
        tests.append(lambda s: s["config"]["name"] in holding)
    if api_level is not None:
        tests.append(
            lambda s: int((s["config"].get("metadata") or {}).get("_nats.req.level") or 0) >= api_level
        )
    if tests:
        streams = [s for s in streams if s["config"]["name"] not in silent]
    return [s for s in streams if all(test(s) for test in tests) != invert], bool(tests)


async def _holding(api: Api, subject: str, streams: list[dict[str, Any]]) -> set[str]:
    """The streams with a message to that subject."""
    names = [s["config"]["name"] for s in streams if s["state"]["messages"]]
    asked = (api.call(f"STREAM.INFO.{name}", {"subjects_filter": subject}) for name in names)
    return {info["config"]["name"] for info in await asyncio.gather(*asked) if info["state"].get("subjects")}


def _tests(said: dict[str, Any], taking: set[str] | None) -> Iterator[Callable[[dict[str, Any]], bool]]:
    """One test for each flag that was given; those of the CLI: at most so many, so long or longer."""
    if said["server_name"]:
        yield lambda s: said["server_name"] in Lead.of(s.get("cluster") or {}).peers
    if said["cluster"]:
        yield lambda s: (s.get("cluster") or {}).get("name") == said["cluster"]
    if said["empty"]:
        yield lambda s: s["state"]["messages"] == 0
    if said["idle"] is not None:
        yield lambda s: _age(s, s["state"].get("last_ts")) >= said["idle"]
    if said["created"] is not None:
        yield lambda s: _age(s, s.get("created")) >= said["created"]
    if said["consumers"] >= 0:
        yield lambda s: s["state"]["consumer_count"] <= said["consumers"]
    if taking is not None:
        yield lambda s: s["config"]["name"] in taking
    if said["replicas"] is not None:
        yield lambda s: s["config"]["num_replicas"] <= said["replicas"]
    if said["sourced"]:
        yield lambda s: bool(s["config"].get("sources"))
    if said["mirrored"]:
        yield lambda s: bool(s["config"].get("mirror"))
    if said["leader"]:
        yield lambda s: (s.get("cluster") or {}).get("leader") == said["leader"]
    if said["expression"]:
        holds = condition(said["expression"], ("config", "state", "info", "Info"))
        yield lambda s: holds({"config": s["config"], "state": s["state"], "info": s, "Info": s})


def _age(info: dict[str, Any], stamp: str | None) -> float:
    """Seconds since the stamp, by the server's clock; what never happened is as old as the stream."""
    if not stamp or stamp.startswith("0001-"):
        stamp = info.get("created", "")
    return (unix_time(info.get("ts")) or time.time()) - unix_time(stamp)


@STREAM.verb(
    "gaps",
    example="%js stream gaps ORDERS",
    records="",
    why="With deleted_details in the request, the info names the sequences that are empty.",
    wire=lambda line: ask(f"STREAM.INFO.{named(line)}", {"deleted_details": True}),
)
@click.argument("stream", required=False)
@switch("--force", "-f", help="accepted: nothing is ever asked")
@switch("--progress", default=True, help="accepted: it is quick")
@JSON
async def gaps(context: Context, stream: str | None, force: bool, progress: bool) -> Listing:
    """List the sequences between the first and the last message that are empty."""
    async with context.jetstream() as api:
        info = await info_of(api, stream, context.all, deleted_details=True)
    found = list(runs(info.state.deleted))
    made = Gaps(
        "",
        ["First", "Last", "Messages"],
        [[f"{a:,}", f"{b:,}", f"{b - a + 1:,}"] for a, b in found],
        [{"name": str(a), "first": a, "last": b, "messages": b - a + 1} for a, b in found],
        empty=f"Stream {info.name} has no gaps",
    )
    missing = info.state.num_deleted - sum(b - a + 1 for a, b in found)
    if missing > 0:
        made.notes.append(f"{missing:,} more were removed; the server does not say which.")
    return made


class Gaps(Listing):
    """Gaps: each has `.first`, `.last` and `.messages`."""

    def cli_json(self) -> Any:
        """Pairs of the first and the last sequence."""
        return [[gap["first"], gap["last"]] for gap in self.facts]


def runs(numbers: Iterable[int]) -> Iterator[tuple[int, int]]:
    """Consecutive numbers as (first, last)."""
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
    """Bars of text: how full a stream is, and its subjects."""

    known = STREAM_INFO

    def __init__(self, facts: dict[str, Any], subjects: dict[str, int]) -> None:
        super().__init__(facts)
        self.subjects = subjects

    @property
    def title(self) -> str:
        """The stream."""
        return f"Stream {one_line(self.config.name)}"

    def sections(self) -> dict[str, Pairs]:
        """Against its limits; the largest subjects."""
        config, state = self.config, self.state
        limits: Pairs = []
        for name, used, most, show in (
            ("Messages", state.messages, config.max_msgs, "{:,}".format),
            ("Bytes", state.bytes, config.max_bytes, size),
            ("Consumers", state.consumer_count, config.max_consumers, "{:,}".format),
        ):
            said = (
                f"{show(used)} of {show(most)}  {bar(used, most)}" if most > 0 else f"{show(used)}, no limit"
            )
            limits.append((name, said))
        top = sorted(self.subjects.items(), key=lambda one: (-one[1], one[0]))[:10]
        most = max((n for _, n in top), default=0)
        pairs = [(one_line(s, 40), f"{bar(n, most)} {n:,}") for s, n in top]
        return {"Limits": limits, "Messages of each subject": pairs}


@STREAM.verb(
    "graph",
    example="%js stream graph ORDERS",
    records="",
    why="The info of the stream with its subjects; the bars are drawn here.",
    wire=lambda line: ask(f"STREAM.INFO.{named(line)}", {"subjects_filter": ">"}),
)
@click.argument("stream", required=False)
async def graph(context: Context, stream: str | None) -> Result:
    """Show as bars how full a stream is and what its subjects hold; %natslab view stream is live."""
    async with context.jetstream() as api:
        info = await info_of(api, stream, context.all)
        subjects = await subjects_of(api, info.name, ">") if info.state.num_subjects <= 10_000 else {}
    return Bars(info.facts, subjects)
