"""`nats service list|info|stats|ping`: which services there are, and what they say."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import click

from natslab._util.text import command, count_of
from natslab.commands.common.context import Context
from natslab.commands.common.flags import JSON, flag
from natslab.commands.common.info import Facts
from natslab.commands.common.results import Rows, one_line, rows_text
from natslab.commands.service import SERVICE, discovery
from natslab.errors import CommandError

_NAME = click.argument("service")
_ID = click.argument("id", required=False)
_Shown = tuple[list[str], list[list[str]]]


class Report(Rows):
    """A table that is the same in each run, and with ids and times in a terminal."""

    def __init__(self, title: str, cell: _Shown, full: _Shown, facts: Any) -> None:
        super().__init__(title, *cell, facts)
        self.full = full

    def terminal(self) -> str:
        """The table of the nats command line."""
        return f"{self.title}\n\n{rows_text(*self.full)}"


@SERVICE.verb(
    "list",
    "ls",
    "l",
    example="%nats service ls",
    records="",
    why=discovery.WHY,
    wire=lambda line: discovery.asked("INFO", line),
)
@click.argument("service", required=False)
@JSON
async def services(context: Context, service: str | None) -> Report:
    """List the services, or the instances of one."""
    found = await discovery.ask(context, "INFO", service or "")
    counted: dict[tuple[str, str, str], int] = {}
    for one in found:
        key = str(one["name"]), str(one.get("version", "")), str(one.get("description") or "")
        counted[key] = counted.get(key, 0) + 1
    cell = [[name, version, str(n), about] for (name, version, about), n in counted.items()]
    full = [[str(one.get(k) or "") for k in ("name", "version", "id", "description")] for one in found]
    title = f"Instances of {one_line(service, 60)}" if service else "All Services"
    return Report(
        title,
        (["Name", "Version", "Instances", "Description"], cell),
        (["Name", "Version", "ID", "Description"], _once(full)),
        _bare(found),
    )


@SERVICE.verb(
    "info",
    "i",
    example="%nats service info calc",
    records="",
    why=discovery.WHY,
    wire=lambda line: [*discovery.asked("INFO", line), *discovery.asked("STATS", line)],
)
@_NAME
@_ID
@flag("--endpoint", "-e", help="only endpoints whose name matches this regular expression")
@JSON
async def info(context: Context, service: str, id: str | None, endpoint: str | None) -> Facts:
    """Show what a service is, its endpoints, and what they have done."""
    wanted = _matching(endpoint)
    instances = _bare(await discovery.ask(context, "INFO", service, id or ""))
    said = instances[0]
    (stats,) = _bare(await discovery.ask(context, "STATS", service, str(said.get("id", "")), most=1))
    for part in (said, stats):
        part["endpoints"] = [e for e in part.get("endpoints") or [] if wanted(str(e.get("name", "")))]
    sections: dict[str, list[tuple[str, str]]] = {
        "Service Information": [
            ("Service", str(said["name"])),
            ("Description", str(said.get("description") or "")),
            ("Version", str(said.get("version", ""))),
            *_metadata(said),
        ]
    }
    done = {e.get("name"): e for e in stats["endpoints"]}
    for one in said["endpoints"]:
        did = done.get(one.get("name"), {})
        sections[f"Endpoint {one_line(str(one.get('name', '')), 60)}"] = [
            ("Subject", str(one.get("subject", ""))),
            ("Queue Group", str(one.get("queue_group", ""))),
            *_metadata(one),
            ("Requests", str(did.get("num_requests", 0))),
            ("Errors", str(did.get("num_errors", 0))),
            *([("Last Error", str(did["last_error"]))] if did.get("last_error") else []),
        ]
    result = _Info(sections, {"info": said, "stats": stats})
    if len(instances) > 1:
        result.notes.append(
            f"one of {len(instances)} instances; all together: {command('%nats service stats', service)}"
        )
    return result


class _Info(Facts):
    """The same in a terminal with the id and the times."""

    def terminal(self) -> str:
        stats = self.facts["stats"]
        lines = [
            f"{one_line(str(e.get('name', '')), 60)}: {_took(e.get('processing_time') or 0)} in all, "
            f"{_took(e.get('average_processing_time') or 0)} on average"
            for e in stats["endpoints"]
        ]
        started = str(stats.get("started", ""))[:19].replace("T", " ")
        instance = one_line(f"Instance {stats.get('id', '')}, started {started} UTC")
        return "\n".join([self.text(), "", instance, *lines])


@SERVICE.verb(
    "stats",
    example="%nats service stats calc",
    records="",
    why=discovery.WHY,
    wire=lambda line: discovery.asked("STATS", line),
)
@_NAME
@_ID
@JSON
async def stats(context: Context, service: str, id: str | None) -> Report:
    """Count requests and errors of each endpoint; in a terminal by instance, with the time they took."""
    found = await discovery.ask(context, "STATS", service, id or "")
    sums: dict[tuple[str, str], list[int]] = {}
    full, total = [], [0, 0, 0]
    for one in found:
        for e in one.get("endpoints") or []:
            did = [int(e.get(k) or 0) for k in ("num_requests", "num_errors", "processing_time")]
            total = [a + b for a, b in zip(total, did, strict=True)]
            mean = _took(int(e.get("average_processing_time") or 0))
            name, group = str(e.get("name", "")), str(e.get("queue_group", ""))
            full.append([str(one["id"]), name, str(did[0]), group, str(did[1]), _took(did[2]), mean])
            so_far = sums.setdefault((name, group), [0, 0, 0])
            sums[name, group] = [so_far[0] + 1, so_far[1] + did[0], so_far[2] + did[1]]
    mean = _took(total[2] // max(1, total[0]))
    full = [*_once(full), ["", "", str(total[0]), "", str(total[1]), _took(total[2]), mean]]
    columns = ["ID", "Endpoint", "Requests", "Queue Group", "Errors", "Processing Time", "Average Time"]
    return Report(
        f"{one_line(service, 60)} Service Statistics",
        (
            ["Endpoint", "Queue Group", "Instances", "Requests", "Errors"],
            [[name, group, *map(str, counts)] for (name, group), counts in sums.items()],
        ),
        (columns, full),
        _bare(found),
    )


@SERVICE.verb(
    "ping",
    example="%nats service ping",
    records="",
    why=discovery.WHY,
    wire=lambda line: discovery.asked("PING", line),
)
@click.argument("service", required=False)
async def ping(context: Context, service: str | None) -> Report:
    """Ask the services whether they are there; in a terminal with the round trip of each."""
    found = await discovery.ask(context, "PING", service or "")
    counted: dict[str, int] = {}
    for one in found:
        counted[str(one["name"])] = counted.get(str(one["name"]), 0) + 1
    full = [
        [str(one["name"]), str(one.get("id", "")), _took(round(one["rtt"] * 1e9))]
        for one in sorted(found, key=lambda one: float(one["rtt"]))
    ]
    return Report(
        f"{count_of(len(found), 'instance')} answered",
        (["Name", "Instances"], [[name, str(n)] for name, n in counted.items()]),
        (["Name", "ID", "Round Trip"], full),
        found,
    )


def _matching(pattern: str | None) -> Callable[[str], object]:
    try:
        return re.compile(pattern or "").search
    except re.error as e:
        raise CommandError(
            f"{one_line(pattern or '', 60)!r} is no regular expression: {e}.",
            "For example: --endpoint 'add|sub'",
        ) from None


def _took(ns: int) -> str:
    return f"{ns / 1e6:.3f} ms"


def _metadata(of: dict[str, Any]) -> list[tuple[str, str]]:
    known = of.get("metadata") or {}
    said = ", ".join(f"{k}: {known[k]}" for k in sorted(known) if not str(k).startswith("_nats."))
    return [("Metadata", said)] if said else []


def _bare(found: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """As the services said it."""
    return [{k: v for k, v in one.items() if k != "rtt"} for one in found]


def _once(rows: Sequence[list[str]]) -> list[list[str]]:
    """The rows, without what a row before says too in its first column."""
    return [["", *row[1:]] if i and rows[i - 1][0] == row[0] else row for i, row in enumerate(rows)]
