"""`nats account report`: server reports on the caller's own account; no system user is needed."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click

from natslab._util.text import format_size
from natslab.commands.common.context import Context
from natslab.commands.common.flags import NUMBER, flag, switch
from natslab.commands.common.protocol_lines import request_lines
from natslab.commands.common.report import Report, ReportTable, full_flag
from natslab.commands.core.account import ACCOUNT
from natslab.commands.server.polling import ServerReply, Servers, expected_replies, request_all
from natslab.commands.server.report import SORTS, connection_report, fetch_connections

REPORT = ACCOUNT.group(
    "report",
    "rep",
    help="Show server reports for the current account.",
    why="Each server replies to $SYS.REQ.ACCOUNT.PING.… with data for the caller's account, so no system "
    "user is needed.",
)


class _AccountServers(Servers):
    """Sends monitoring requests about the caller's own account, on `$SYS.REQ.ACCOUNT.PING`."""

    async def request_raw(self, endpoint: str, body: Mapping[str, Any] | None = None) -> list[ServerReply]:
        """Request a monitoring endpoint such as CONNZ from all servers, on the command's own connection.

        Returns the replies, errors included, sorted by server name. Raises Timeout if there is none.
        """
        context = self.context
        expected = expected_replies(context)
        async with context.client() as client:
            return await request_all(
                context, client, endpoint, body or {}, expected, context.timeout, "ACCOUNT"
            )


@REPORT.verb(
    "connections",
    "conn",
    "connz",
    "conns",
    example="%nats account report connections --top 5 --sort in-msgs",
    records="",
    wire=lambda _: request_lines("$SYS.REQ.ACCOUNT.PING.CONNZ"),
)
@flag("--sort", type=click.Choice(SORTS), default="subs", show_default=True, help="field to sort by")
@flag("--top", type=NUMBER, default="1000", show_default=True, help="maximum number of connections to show")
@flag("--subject", help="show only connections with a subscription that matches this subject")
@flag("--username", help="show only this user's connections")
@switch("--reverse", "-R", help="reverse the sort order")
@flag(
    "--state", type=click.Choice(["open", "closed", "all"]), default="open", show_default=True,
    help="show open connections, closed connections or both",
)  # fmt: skip
@flag("--closed-reason", help="show only connections whose close reason matches this regular expression")
@full_flag
async def report_connections(
    context: Context, sort: str, top: int, reverse: bool, state: str, closed_reason: str | None, full: bool,
    **filters: Any,
) -> Report:  # fmt: skip
    """Show this account's connections."""
    servers = _AccountServers(context)
    replies, conns, notes = await fetch_connections(servers, filters, False, state, closed_reason)
    report = connection_report(conns, sort, top, reverse, full, state != "open", "sort" in context.explicit)
    report.notes += [*notes, *servers.missing_notes(replies)]
    return report


_STABLE_COLUMNS = {"Connections": "conns", "Leafnodes": "leafnodes", "Slow Consumers": "slow_consumers"}
_FULL_COLUMNS = {
    "Subscriptions": "num_subscriptions", "Sent Bytes": "sent.bytes", "Sent Messages": "sent.msgs",
    "Received Bytes": "received.bytes", "Received Messages": "received.msgs",
}  # fmt: skip


@REPORT.verb(
    "statistics",
    "stats",
    "statsz",
    example="%nats account report statistics",
    records="",
    wire=lambda _: request_lines("$SYS.REQ.ACCOUNT.PING.STATZ"),
)
@full_flag
async def report_statistics(context: Context, full: bool) -> Report:
    """Show this account's statistics on each server."""
    servers = _AccountServers(context)
    replies = await servers.request("STATZ", {"include_unused": True})
    by_server = [(reply, (reply.facts.get("account_statz") or [{}])[0]) for reply in replies]
    columns = _STABLE_COLUMNS | (_FULL_COLUMNS if full else {})
    rows = [
        [reply.name, reply.cluster, *(_format_stat(stats, path) for path in columns.values())]
        for reply, stats in by_server
    ]
    report = Report(
        [ReportTable("Server Statistics", ["Server", "Cluster", *columns], rows)],
        [{"server": reply.server, "statistics": stats} for reply, stats in by_server],
    )
    report.notes += servers.missing_notes(replies)
    return report


def _format_stat(stats: Mapping[str, Any], path: str) -> str:
    """Format the value at a dotted path such as `sent.bytes` as a size or a count; a missing one is 0."""
    value: Any = stats
    for key in path.split("."):
        value = (value or {}).get(key)
    return format_size(int(value or 0)) if path.endswith("bytes") else f"{int(value or 0):,}"
