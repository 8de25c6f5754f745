"""`nats top`: the connections of one server, looked at again and again."""

from __future__ import annotations

import csv
import io
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import click

from natslab._util.escaping import csv_cell, escape_controls
from natslab._util.text import listed, size
from natslab.commands.common.context import Context
from natslab.commands.common.flags import FILE, Number, flag, switch
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Rows, one_line
from natslab.commands.jobs.watching import Watching
from natslab.commands.server.ask import Servers, polled
from natslab.commands.server.report import OURS
from natslab.errors import CommandError
from natslab.servers.process.disk import write

_SORTS = [
    "cid", "start", "subs", "pending", "msgs_to", "msgs_from", "bytes_to", "bytes_from", "last", "idle",
    "uptime", "stop", "reason", "rtt",
]  # fmt: skip
#: Heading and the field of a connection.
_COLUMNS = {
    "HOST": "", "CID": "cid", "NAME": "name", "SUBS": "subscriptions", "PENDING": "pending_bytes",
    "MSGS_TO": "out_msgs", "MSGS_FROM": "in_msgs", "BYTES_TO": "out_bytes", "BYTES_FROM": "in_bytes",
    "LANG": "lang", "VERSION": "version", "UPTIME": "uptime", "RTT": "rtt",
}  # fmt: skip
_IN_BYTES = ("PENDING", "BYTES_TO", "BYTES_FROM")
_RATES = ("in_msgs", "out_msgs", "in_bytes", "out_bytes")


class _Server:
    """One server, and what it had done when it was last asked."""

    def __init__(self, context: Context, name: str, flags: Mapping[str, Any]) -> None:
        self._servers = Servers(context, host=name)
        self._flags = flags
        self._before: tuple[float, Mapping[str, Any]] | None = None

    async def look(self) -> Rows:
        """Its load and traffic, and a row for each connection."""
        flags = self._flags
        (server,) = (await self._servers.ask("VARZ"))[:1]
        body = {"limit": flags["conns"], "sort": flags["sort"], "subscriptions": flags["subs"]}
        (found,) = (await self._servers.ask("CONNZ", body))[:1]
        connections = [c for c in found.facts.get("connections") or [] if not self._ours(c)]
        heads = [*_COLUMNS, *(["SUBSCRIPTIONS"] if flags["subs"] else [])]
        rows = [[self._cell(head, one) for head in heads] for one in connections]
        title = (
            f"{server.name}, version {server.server.get('ver', '')}, up {server.facts.get('uptime', '')}\n"
        )
        return Rows(
            title + self._load(server.facts),
            heads,
            rows,
            {"server": server.facts, "connections": connections},
        )

    def _ours(self, connection: Mapping[str, Any]) -> bool:
        return not self._servers.line.elsewhere and str(connection.get("name", "")).startswith(OURS)

    def _load(self, facts: Mapping[str, Any]) -> str:
        now = time.monotonic()
        then, before = self._before or (now, facts)
        self._before = now, facts
        passed = max(now - then, 1e-9)
        rates = {key: (facts.get(key, 0) - before.get(key, 0)) / passed for key in _RATES}
        return (
            f"CPU {facts.get('cpu', 0):g} %, memory {self._bytes(facts.get('mem', 0))}, "
            f"slow consumers {facts.get('slow_consumers', 0):,}\n"
            f"In: {facts.get('in_msgs', 0):,} messages, {rates['in_msgs']:,.0f} a second, "
            f"{self._bytes(rates['in_bytes'])} a second\n"
            f"Out: {facts.get('out_msgs', 0):,} messages, {rates['out_msgs']:,.0f} a second, "
            f"{self._bytes(rates['out_bytes'])} a second"
        )

    def _bytes(self, number: float) -> str:
        return f"{number:.0f}" if self._flags["raw"] else size(round(number))

    def _cell(self, head: str, one: Mapping[str, Any]) -> str:
        if head == "HOST":
            return f"{one.get('ip', '')}:{one.get('port', '')}"
        if head == "SUBSCRIPTIONS":
            return one_line(", ".join(one.get("subscriptions_list") or []), 60)
        value = one.get(_COLUMNS[head], "")
        return self._bytes(value) if head in _IN_BYTES else one_line(str(value), 40)


@NATS.verb(
    "top",
    example="%nats top n1",
    records="",
    why="The server is asked every second for its load and its connections, over the system account.",
    wire=lambda _: [*polled("VARZ"), *polled("CONNZ")],
)
@click.argument("name")
@flag("--conns", "-n", type=Number(1), default="1024", show_default=True, help="only so many connections")
@flag("--interval", "-d", type=Number(1, 3600), default="1", show_default=True, help="seconds between looks")
@flag("--sort", type=click.Choice(_SORTS), default="cid", metavar="FIELD", help=f"sort by {listed(_SORTS)}")
@switch("--lookup", help="accepted: addresses are not looked up")
@flag("--output", "-o", type=FILE, help="write the first look to this file, and end")
@flag("--delimiter", help="with --output: between two cells, as in CSV")
@switch("--raw", "-b", help="bytes as plain numbers")
@flag("--max-refresh", "-r", type=Number(-1), default="-1", help="end after so many looks")
@switch("--subs", help="with the subscriptions of each")
async def top(
    context: Context, name: str, interval: int, output: Path | None, delimiter: str | None, max_refresh: int,
    **flags: Any,
) -> Watching | Rows:  # fmt: skip
    """Watch the connections of a server, and its load."""
    look: Callable[[], Any] = _Server(context, name, flags).look
    if output is None:
        return await Watching(context, "top", look, interval, max(0, max_refresh)).go()
    found: Rows = await look()
    text = escape_controls(found.text())
    if delimiter is not None:
        if len(delimiter) != 1:
            raise CommandError(
                f"--delimiter is one character, not {one_line(delimiter, 20)!r}.", "For example: ','"
            )
        table = io.StringIO()
        csv.writer(table, delimiter=delimiter).writerows(
            map(csv_cell, row) for row in [found.columns, *found.rows]
        )
        text = table.getvalue()
    write(output, text + ("" if text.endswith("\n") else "\n"))
    found.notes.append(f"this was written to {output}.")
    return found
