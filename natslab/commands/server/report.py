"""`nats server report health|connections|accounts|cpu|mem`: tables that compare all servers."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Any, NamedTuple

import click

from natslab._util.escaping import one_line
from natslab._util.text import format_size
from natslab._util.varying import mark_varying
from natslab.clients.reports import Connection, Connections, Healthz, Load, decode
from natslab.commands.common.context import Context
from natslab.commands.common.expression import compile_condition
from natslab.commands.common.flags import JSON, NUMBER, compile_regex, flag, switch
from natslab.commands.common.report import (
    Column,
    Report,
    ReportTable,
    full_flag,
    largest,
    number_column,
    sort_items,
    text_bar,
    visible_columns,
)
from natslab.commands.common.results import cli_count
from natslab.commands.server.listing import SERVER
from natslab.commands.server.polling import (
    LIMIT,
    POLL_EXPLANATION,
    ServerReply,
    Servers,
    explain_poll,
    server_flags,
)
from natslab.errors import CommandError
from natslab.frontend import streams_output
from natslab.operations.survey.connections import describe_silent_links

REPORT = SERVER.group(
    "report",
    "rep",
    help="Show reports that compare all servers.",
    why=POLL_EXPLANATION,
    group_flags=switch("--reverse", "-R", help="reverse the sort order"),
)

_TOP = flag(
    "--top",
    type=NUMBER,
    default=1000,
    show_default=True,
    help="show at most this many entries, from the top of the list",
)
_ALL = switch("--all", "-a", help="include the connections that natslab uses to record events")
_MAX_CONNECTIONS = 16_384  # connections per reply
INTERNAL_PREFIX = "natslab "  # starts the name of each of natslab's own connections


def select_servers(context: Context, limit: int | None, flags: dict[str, Any]) -> Servers:
    """Return the Servers selected by a report's --host, --cluster and --tags, expecting `limit` replies."""
    return Servers(context, limit, flags.get("host"), flags.get("cluster"), flags.get("tags", ()))


# --- health ----------------------------------------------------------------------------------------


@REPORT.verb(
    "health", example="%nats server report health", records="", wire=lambda _: explain_poll("HEALTHZ")
)
@LIMIT
@switch("--js-enabled", "-J", help="check that JetStream is enabled")
@switch("--server-only", "-S", help="check only the server, not its streams and consumers")
@flag("--account", help="check only this account")
@flag("--stream", help="check only this stream")
@flag("--consumer", help="check only this consumer")
@server_flags
async def report_health(
    context: Context, limit: int | None, reverse: bool, js_enabled: bool, server_only: bool,
    account: str | None,
    stream: str | None, consumer: str | None, **flags: Any,
) -> Report:  # fmt: skip
    """Show each server's health status and any errors."""
    servers = select_servers(context, limit, flags)
    account = account or await default_account(servers, stream)
    replies = await servers.request_raw(
        "HEALTHZ", health_body(js_enabled, server_only, account, stream, consumer)
    )
    rows: list[list[str]] = []
    for reply in sort_items(replies, [], None, reverse, lambda a: a.name):
        health = reply.read(Healthz)
        status = f"{health.status or 'error'} ({health.status_code or '?'})"
        rows.append([reply.name, reply.cluster, str(reply.server.get("domain", "")), status, "", reply.error])
        rows += [["", "", "", "", str(e.get("type", "")), str(e.get("error", ""))] for e in health.errors]
    columns = ["Server", "Cluster", "Domain", "Status", "Type", "Error"]
    report = Report([ReportTable("Health Report", columns, rows)], [a.json() for a in replies])
    report.notes += servers.missing_notes(replies)
    return report


async def default_account(servers: Servers, stream: str | None) -> str | None:
    """Request ACCOUNTZ and return the account to look for `stream` in: the lab's default one, or else "$G".

    Returns None, without a request, if no stream is given.
    """
    if not stream:
        return None
    accounts = [a.facts.get("accounts") or [] for a in await servers.request_raw("ACCOUNTZ")]
    lab = None if servers.context.is_external else servers.context.session.lab
    default = lab.fleet.topology.default_account if lab else "A"
    return default if any(default in names for names in accounts) else "$G"


def health_body(
    js_enabled: bool,
    server_only: bool,
    account: str | None,
    stream: str | None,
    consumer: str | None,
    details: bool = True,
) -> dict[str, Any]:
    """Return the body of a HEALTHZ request, without unset options.

    Raises CommandError for a consumer without a stream.
    """
    if consumer and not stream:
        raise CommandError(
            "--consumer can only be used with --stream.",
            "Add --stream with the name of the consumer's stream.",
        )
    body = {
        "js-enabled-only": js_enabled,
        "js-server-only": server_only,
        "account": account,
        "stream": stream,
        "consumer": consumer,
        "details": details,
    }
    return {k: v for k, v in body.items() if v}


# --- connections and accounts -----------------------------------------------------------------------


class _Connection(NamedTuple):
    """One entry of a CONNZ reply; `details` is what `server` reports about the connection."""

    server: ServerReply
    details: Connection

    @property
    def cid(self) -> str:
        """The connection ID, prefixed with the first letter of its kind unless it is a client."""
        return f"{'' if self.details.kind == 'Client' else self.details.kind[:1]}{self.details.cid}"

    @property
    def order(self) -> tuple[str, str, int]:
        """The key that sorts connections by name."""
        return self.details.client_name, self.server.name, self.details.cid

    def json(self) -> dict[str, Any]:
        """Return the reported fields, plus the server's identity under "server"."""
        return {**self.details.raw, "server": self.server.server}

    def scope(self) -> dict[str, Any]:
        """Return the variables of a --filter expression: `conn` and `server`, in all the nats CLI's
        spellings.
        """
        scope = dict.fromkeys(("conn", "Conn", "conns", "Conns"), self.details.raw)
        return scope | dict.fromkeys(("server", "Server"), self.server.server)


_TRAFFIC_COLUMNS = [
    number_column("In Msgs", "details.in_msgs", "in-msgs"),
    number_column("Out Msgs", "details.out_msgs", "out-msgs"),
    number_column("In Bytes", "details.in_bytes", "in-bytes", size=True),
    number_column("Out Bytes", "details.out_bytes", "out-bytes", size=True),
    number_column("Subs", "details.subscriptions", "subs"),
]
_CONNECTION_COLUMNS = [
    Column("CID", lambda c: c.cid, stable=False, keys=("cid",), sort_key=lambda c: c.details.cid),
    Column("Name", lambda c: one_line(c.details.client_name, 40)),
    Column("Server", lambda c: c.server.name),
    Column("Cluster", lambda c: c.server.cluster),
    Column("IP", lambda c: c.details.address, stable=False),
    Column("Account", lambda c: one_line(c.details.account, 46)),
    Column(
        "Uptime", lambda c: c.details.uptime, False, ("uptime",), lambda c: _newest_first(c.details.start)
    ),
    *_TRAFFIC_COLUMNS,
]
_REASON_COLUMN = Column("Reason", lambda c: c.details.reason)


def _newest_first(stamp: str) -> tuple[int, ...]:
    """Return a sort key that orders RFC 3339 timestamps from newest to oldest."""
    return tuple(-ord(c) for c in stamp)


SORTS = ["in-bytes", "out-bytes", "in-msgs", "out-msgs", "uptime", "cid", "subs"]


@REPORT.verb(
    "connections",
    "conn",
    "connz",
    "conns",
    example="%nats server report connections --top 5",
    records="",
    wire=lambda _: explain_poll("CONNZ"),
)
@LIMIT
@flag("--account", help="show only this account")
@flag("--sort", type=click.Choice(SORTS), default="subs", show_default=True, help="field to sort by")
@_TOP
@flag("--subject", help="show only connections with a subscription that matches this subject")
@flag("--username", help="show only this user's connections")
@flag(
    "--state", type=click.Choice(["open", "closed", "all"]), default="open", show_default=True,
    help="show open connections, closed connections or both",
)  # fmt: skip
@flag("--closed-reason", help="show only connections whose close reason matches this regular expression")
@flag(
    "--filter",
    help="show only connections that meet a condition, such as 'conn.in_msgs > 10 && server.name == \"n1\"'",
)
@server_flags
@full_flag
@_ALL
@JSON
async def report_connections(
    context: Context, limit: int | None, sort: str, top: int, state: str, closed_reason: str | None,
    filter: str | None, reverse: bool, full: bool, all: bool, **flags: Any,
) -> Report:  # fmt: skip
    """Show the client connections on all servers."""
    if filter and closed_reason:
        raise CommandError(
            "--filter and --closed-reason cannot be used together.",
            "Include the close reason in the filter instead, for example: conn.reason matches 'kicked'",
        )
    predicate = (
        compile_condition(filter, ("conn", "server", "Conn", "Server", "conns", "Conns")) if filter else None
    )
    servers = select_servers(context, limit, flags)
    replies, conns, notes = await fetch_connections(servers, flags, all, state, closed_reason)
    if predicate is not None:
        conns = [c for c in conns if predicate(c.scope())]
    sort_given = "sort" in context.explicit
    report = connection_report(conns, sort, top, reverse, full, state != "open", sort_given)
    report.notes += [*notes, *servers.missing_notes(replies)]
    return report


async def fetch_connections(
    servers: Servers, flags: dict[str, Any], all: bool, state: str = "open", reason: str | None = None
) -> tuple[list[ServerReply], list[_Connection], list[str]]:
    """Request CONNZ and return (replies, matching connections, notes).

    `flags` filters by account, username and subject; `reason` is a regex for the close reason. In a lab,
    unless `all` is set, natslab's own connections are left out with a note, and unauthenticated open ones
    silently.
    """
    body = {
        "auth": True,
        # Only the JSON has the lists, which take many requests. Outside a terminal, `.json()` may follow.
        "subscriptions": bool(servers.context.common.get("json")) or not streams_output(),
        "limit": _MAX_CONNECTIONS,
        "state": ["open", "closed", "all"].index(state),
        "acc": flags.get("account"),
        "user": flags.get("username"),
        "filter_subject": flags.get("subject"),
    }
    replies = await servers.request("CONNZ", {k: v for k, v in body.items() if v})
    conns = [_Connection(a, c) for a in replies for c in a.read(Connections).connections]
    if reason is not None:
        pattern = compile_regex(reason, "--closed-reason", ignore_case=True)
        conns = [c for c in conns if pattern.search(c.details.reason)]
    if servers.context.is_external and not (servers.filter or servers.expect):
        return replies, conns, [one_line(note) for note in describe_silent_links([a.json() for a in replies])]
    if all or servers.context.is_external:
        return replies, conns, []
    shown = [c for c in conns if not c.details.client_name.startswith(INTERNAL_PREFIX)]
    notes = ["natslab's own connections are not shown; --all shows them."] if len(shown) < len(conns) else []
    # A connection that has not authenticated yet may be natslab's too, or a stray client.
    return replies, [c for c in shown if c.details.account or state != "open"], notes


def connection_report(
    conns: Sequence[_Connection],
    sort: str,
    top: int,
    reverse: bool,
    full: bool,
    reasons: bool,
    sort_given: bool,
) -> Report:
    """Return a report with a table of the `top` connections by `sort`, and one of the count per server.

    `reasons` adds a column with the close reason. Without `sort_given` or `full`, rows are listed by name.
    """
    rows = sort_items(conns, _CONNECTION_COLUMNS, sort, reverse, lambda c: c.order)
    rows = largest(rows, top, reverse)
    if not sort_given and not full:  # sort by the visible columns
        rows = sorted(rows, key=lambda c: c.order, reverse=reverse)
    columns = [
        *visible_columns(_CONNECTION_COLUMNS, full, sort if sort_given else None),
        *([_REASON_COLUMN] if reasons else []),
    ]
    title = f"Top {len(rows):,} Connections out of {len(conns):,} by {sort}"
    counts = Counter((conn.server.name, conn.server.cluster) for conn in conns)
    per_server = [[name, cluster, f"{n:,}"] for (name, cluster), n in sorted(counts.items())]
    report = Report(
        [
            ReportTable.from_items(title, columns, rows),
            ReportTable("Connections per server", ["Server", "Cluster", "Connections"], per_server),
        ],
        [c.json() for c in rows],
        "There is no connection of that kind",
    )
    if reasons:
        mark_varying("close reason", report.text())
    return report


class _AccountTotals:
    """The connections of one account; `details` has the sums of their counters."""

    def __init__(self, name: str, connections: list[_Connection]) -> None:
        self.name, self.connections = name, connections
        fields = ("in_msgs", "out_msgs", "in_bytes", "out_bytes", "subscriptions")
        self.details = decode(
            Connection, {k: sum(getattr(c.details, k) for c in connections) for k in fields}
        )

    def json(self) -> dict[str, Any]:
        """Return the account's name, connection count, traffic totals and server names as a dict."""
        return {
            "account": self.name,
            "connections": len(self.connections),
            **self.details.raw,
            "server": sorted({c.server.name for c in self.connections}),
        }

    def cli_json(self) -> dict[str, Any]:
        """Return the account's totals with full connection and server details, in the nats CLI's format."""
        servers = {c.server.name: c.server.server for c in self.connections}
        return {
            **self.json(),
            "connection_info": [c.json() for c in self.connections],
            "server": [servers[name] for name in sorted(servers)],
        }


_ACCOUNT_COLUMNS = [
    Column("Account", lambda a: one_line(a.name, 46)),
    Column(
        "Connections",
        lambda a: f"{len(a.connections):,}",
        keys=("conns",),
        sort_key=lambda a: len(a.connections),
    ),
    *_TRAFFIC_COLUMNS,
]


@REPORT.verb(
    "accounts",
    "acct",
    example="%nats server report accounts",
    records="",
    wire=lambda _: explain_poll("CONNZ"),
)
@click.argument("account", required=False)
@LIMIT
@flag(
    "--sort", type=click.Choice(["in-bytes", "out-bytes", "in-msgs", "out-msgs", "conns", "subs"]),
    default="subs", show_default=True, help="field to sort by",
)  # fmt: skip
@_TOP
@server_flags
@full_flag
@_ALL
@JSON
async def report_accounts(
    context: Context, account: str | None, limit: int | None, sort: str, top: int, reverse: bool, full: bool,
    all: bool, **flags: Any,
) -> Report:  # fmt: skip
    """Show connection statistics for each account, or for each connection in one account."""
    servers = select_servers(context, limit, flags)
    replies, conns, notes = await fetch_connections(servers, {"account": account}, all)
    sort_given = "sort" in context.explicit
    if account is not None:
        if not conns:
            raise CommandError(
                f"The account {one_line(account, 40)} has no connections.",
                "To list the accounts that have connections, run: %nats server report accounts",
            )
        report = connection_report(conns, sort, top, reverse, full, False, sort_given)
        report.notes += [*notes, *servers.missing_notes(replies)]
        return report
    by_account: dict[str, list[_Connection]] = {}
    for conn in conns:
        by_account.setdefault(conn.details.account, []).append(conn)
    totals = [_AccountTotals(name, connections) for name, connections in by_account.items()]
    rows = largest(sort_items(totals, _ACCOUNT_COLUMNS, sort, reverse, lambda a: a.name), top, reverse)
    if not sort_given and not full:
        rows.sort(key=lambda a: a.name, reverse=reverse)
    columns = visible_columns(_ACCOUNT_COLUMNS, full, sort if sort_given else None)
    report = Report(
        [ReportTable.from_items(f"{cli_count(len(rows), 'Account')} Overview", columns, rows)],
        [a.json() for a in rows],
        "No account has a connection",
    )
    report.for_programs = [a.cli_json() for a in rows]
    report.notes += [*notes, *servers.missing_notes(replies)]
    return report


# --- processor and memory ---------------------------------------------------------------------------


class Usage(Report):
    """A report with one bar per server; `.usage` maps each server's name to its value."""

    def __init__(self, title: str, usage: dict[str, float], show: Any) -> None:
        """Build a row per server, with a bar scaled to the largest value and the text `show(value)`."""
        self.usage = usage
        peak = max(usage.values(), default=0)
        rows = [[name, f"{text_bar(n, peak)} {show(n)}"] for name, n in usage.items()]
        super().__init__([ReportTable(title, ["Server", "Usage"], rows)], usage)


async def _usage_report(
    context: Context, limit: int | None, flags: dict[str, Any], key: str, reverse: bool
) -> Any:
    """Request STATSZ and return a Usage report of each server's memory (`key` "mem") or CPU ("cpu")."""
    servers = select_servers(context, limit, flags)
    replies = await servers.request("STATSZ")
    usage = {a.name: float(getattr(a.read(Load), key)) for a in replies}
    usage = dict(sorted(usage.items(), reverse=reverse))
    report = (
        Usage("Memory Usage", usage, lambda n: format_size(int(n)))
        if key == "mem"
        else Usage("CPU Usage", usage, lambda n: f"{n:g} %")
    )
    report.notes += servers.missing_notes(replies)
    return report


@REPORT.verb("cpu", example="%nats server report cpu", records="", wire=lambda _: explain_poll("STATSZ"))
@LIMIT
@server_flags
@JSON
async def report_cpu(context: Context, limit: int | None, reverse: bool, **flags: Any) -> Usage:
    """Show each server's CPU usage. The values vary between runs."""
    report: Usage = await _usage_report(context, limit, flags, "cpu", reverse)
    return report


@REPORT.verb("mem", example="%nats server report mem", records="", wire=lambda _: explain_poll("STATSZ"))
@LIMIT
@server_flags
@JSON
async def report_memory(context: Context, limit: int | None, reverse: bool, **flags: Any) -> Usage:
    """Show each server's memory usage. The values vary between runs."""
    report: Usage = await _usage_report(context, limit, flags, "mem", reverse)
    return report
