"""`nats service list|info|stats|ping`: discover services and show their endpoints and statistics."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import command, pluralize
from natslab.commands.common.context import Context
from natslab.commands.common.flags import JSON, compile_regex, flag
from natslab.commands.common.results import Rows, format_table
from natslab.commands.jetstream.info import Facts
from natslab.commands.service import SERVICE, discovery

_NAME = click.argument("service")
_ID = click.argument("id", required=False)
_Table = tuple[list[str], list[list[str]]]


class Report(Rows):
    """A table of services that is the same on every run; a terminal shows `full`, with IDs and times."""

    def __init__(self, title: str, stable: _Table, full: _Table, data: Any) -> None:
        super().__init__(title, *stable, data)
        self.full = full

    def terminal(self) -> str:
        """Return the title and the full table, as the nats CLI prints it."""
        return f"{self.title}\n\n{format_table(*self.full)}"


@SERVICE.verb(
    "list",
    "ls",
    "l",
    example="%nats service ls",
    records="",
    why=discovery.EXPLANATION,
    wire=lambda context: discovery.explain_discovery("INFO", context),
)
@click.argument("service", required=False)
@JSON
async def list_services(context: Context, service: str | None) -> Report:
    """List the services, or the instances of one service."""
    instances = await discovery.discover(context, "INFO", service or "")
    counts: dict[tuple[str, str, str], int] = {}
    for instance in instances:
        key = str(instance["name"]), str(instance.get("version", "")), str(instance.get("description") or "")
        counts[key] = counts.get(key, 0) + 1
    rows = [[name, version, str(n), description] for (name, version, description), n in counts.items()]
    full = [
        [str(instance.get(k) or "") for k in ("name", "version", "id", "description")]
        for instance in instances
    ]
    title = f"Instances of {one_line(service, 60)}" if service else "All Services"
    return Report(
        title,
        (["Name", "Version", "Instances", "Description"], rows),
        (["Name", "Version", "ID", "Description"], _blank_repeats(full)),
        _without_rtt(instances),
    )


@SERVICE.verb(
    "info",
    "i",
    example="%nats service info calc",
    records="",
    why=discovery.EXPLANATION,
    wire=lambda context: [
        *discovery.explain_discovery("INFO", context),
        *discovery.explain_discovery("STATS", context),
    ],
)
@_NAME
@_ID
@flag("--endpoint", "-e", help="show only endpoints whose name matches this regular expression")
@JSON
async def info(context: Context, service: str, id: str | None, endpoint: str | None) -> Facts:
    """Show a service's details, endpoints and statistics."""
    name_matches = compile_regex(endpoint or "", "--endpoint").search
    instances = _without_rtt(await discovery.discover(context, "INFO", service, id or ""))
    first = instances[0]
    (stats,) = _without_rtt(
        await discovery.discover(context, "STATS", service, str(first.get("id", "")), most=1)
    )
    for response in (first, stats):
        response["endpoints"] = [
            e for e in response.get("endpoints") or [] if name_matches(str(e.get("name", "")))
        ]
    sections: dict[str, list[tuple[str, str]]] = {
        "Service Information": [
            ("Service", str(first["name"])),
            ("Description", str(first.get("description") or "")),
            ("Version", str(first.get("version", ""))),
            *_metadata_pairs(first),
        ]
    }
    by_name = {e.get("name"): e for e in stats["endpoints"]}
    for entry in first["endpoints"]:
        counters = by_name.get(entry.get("name"), {})
        sections[f"Endpoint {one_line(str(entry.get('name', '')), 60)}"] = [
            ("Subject", str(entry.get("subject", ""))),
            ("Queue Group", str(entry.get("queue_group", ""))),
            *_metadata_pairs(entry),
            ("Requests", str(counters.get("num_requests", 0))),
            ("Errors", str(counters.get("num_errors", 0))),
            *([("Last Error", str(counters["last_error"]))] if counters.get("last_error") else []),
        ]
    result = _ServiceInfo(sections, {"info": first, "stats": stats})
    if len(instances) > 1:
        result.notes.append(
            f"this is one of {len(instances)} instances. For the totals, run: "
            f"{command('%nats service stats', service)}"
        )
    return result


class _ServiceInfo(Facts):
    """The details of one service instance; a terminal also shows its ID and its timings."""

    def terminal(self) -> str:
        """Return the text followed by the instance's ID, start time and processing time per endpoint."""
        stats = self.facts["stats"]
        lines = [
            f"{one_line(str(e.get('name', '')), 60)}: {_format_ms(e.get('processing_time') or 0)} in all, "
            f"{_format_ms(e.get('average_processing_time') or 0)} on average"
            for e in stats["endpoints"]
        ]
        started = str(stats.get("started", ""))[:19].replace("T", " ")
        instance = one_line(f"Instance {stats.get('id', '')}, started {started} UTC")
        return "\n".join([self.text(), "", instance, *lines])


@SERVICE.verb(
    "stats",
    example="%nats service stats calc",
    records="",
    why=discovery.EXPLANATION,
    wire=lambda context: discovery.explain_discovery("STATS", context),
)
@_NAME
@_ID
@JSON
async def stats(context: Context, service: str, id: str | None) -> Report:
    """Show request and error counts per endpoint. In a terminal, also show each instance and its timings."""
    instances = await discovery.discover(context, "STATS", service, id or "")
    sums: dict[tuple[str, str], list[int]] = {}
    full, total = [], [0, 0, 0]
    for instance in instances:
        for e in instance.get("endpoints") or []:
            counters = [int(e.get(k) or 0) for k in ("num_requests", "num_errors", "processing_time")]
            total = [a + b for a, b in zip(total, counters, strict=True)]
            mean = _format_ms(int(e.get("average_processing_time") or 0))
            name, group = str(e.get("name", "")), str(e.get("queue_group", ""))
            full.append(
                [
                    str(instance["id"]),
                    name,
                    str(counters[0]),
                    group,
                    str(counters[1]),
                    _format_ms(counters[2]),
                    mean,
                ]
            )
            previous = sums.setdefault((name, group), [0, 0, 0])
            sums[name, group] = [previous[0] + 1, previous[1] + counters[0], previous[2] + counters[1]]
    mean = _format_ms(total[2] // max(1, total[0]))
    full = [*_blank_repeats(full), ["", "", str(total[0]), "", str(total[1]), _format_ms(total[2]), mean]]
    columns = ["ID", "Endpoint", "Requests", "Queue Group", "Errors", "Processing Time", "Average Time"]
    return Report(
        f"{one_line(service, 60)} Service Statistics",
        (
            ["Endpoint", "Queue Group", "Instances", "Requests", "Errors"],
            [[name, group, *map(str, counts)] for (name, group), counts in sums.items()],
        ),
        (columns, full),
        _without_rtt(instances),
    )


@SERVICE.verb(
    "ping",
    example="%nats service ping",
    records="",
    why=discovery.EXPLANATION,
    wire=lambda context: discovery.explain_discovery("PING", context),
)
@click.argument("service", required=False)
async def ping(context: Context, service: str | None) -> Report:
    """Ping the services. In a terminal, also show each instance's round-trip time."""
    instances = await discovery.discover(context, "PING", service or "")
    counts: dict[str, int] = {}
    for instance in instances:
        counts[str(instance["name"])] = counts.get(str(instance["name"]), 0) + 1
    full = [
        [str(instance["name"]), str(instance.get("id", "")), _format_ms(round(instance["rtt"] * 1e9))]
        for instance in sorted(instances, key=lambda instance: float(instance["rtt"]))
    ]
    return Report(
        f"{pluralize(len(instances), 'instance')} answered",
        (["Name", "Instances"], [[name, str(n)] for name, n in counts.items()]),
        (["Name", "ID", "Round Trip"], full),
        instances,
    )


def _format_ms(ns: int) -> str:
    """Format a duration in nanoseconds as milliseconds, such as "1.234 ms"."""
    return f"{ns / 1e6:.3f} ms"


def _metadata_pairs(info: dict[str, Any]) -> list[tuple[str, str]]:
    """Return a list with one ("Metadata", text) pair for a service or endpoint; [] if it has none.

    Keys that start with `_nats.` are left out.
    """
    metadata = info.get("metadata") or {}
    text = ", ".join(f"{k}: {metadata[k]}" for k in sorted(metadata) if not str(k).startswith("_nats."))
    return [("Metadata", text)] if text else []


def _without_rtt(responses: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    """Return copies of the service responses without the `rtt` key that discovery added."""
    return [{k: v for k, v in response.items() if k != "rtt"} for response in responses]


def _blank_repeats(rows: Sequence[list[str]]) -> list[list[str]]:
    """Return the rows with the first cell blanked wherever it equals that of the row above."""
    return [["", *row[1:]] if i and rows[i - 1][0] == row[0] else row for i, row in enumerate(rows)]
