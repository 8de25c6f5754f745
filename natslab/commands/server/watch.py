"""`nats server watch`: tables of server, account and JetStream API activity, refreshed every second."""

from __future__ import annotations

import re
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click
from nats.aio.msg import Msg

from natslab._util.escaping import one_line
from natslab._util.go_regex import GoRegex
from natslab._util.text import format_size
from natslab.clients.barrier import sync
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, NUMBER, compile_regex, flag, switch
from natslab.commands.common.protocol_lines import request_lines
from natslab.commands.common.results import Rows
from natslab.commands.jobs.watching import Watching
from natslab.commands.server.listing import SERVER
from natslab.commands.server.polling import Servers, expected_replies, explain_poll, request_all

_INTERVAL = 1.0  # seconds
_MAX_TIMESTAMPS = 10_000  # arrival times kept per kind of request

WATCH = SERVER.group(
    "watch",
    help="Monitor server activity, refreshed every second.",
    why="Polls the servers every second through the system account.",
)

#: A column's heading, the dotted path of its field in the server's report, and its --sort value.
_Column = tuple[str, str, str]
_JETSTREAM: Sequence[_Column] = (
    ("HA Assets", "jetstream.stats.ha_assets", "assets"),
    ("Memory", "jetstream.stats.memory", "mem"),
    ("File", "jetstream.stats.storage", "file"),
    ("API", "jetstream.stats.api.total", "api"),
    ("API Errors", "jetstream.stats.api.errors", ""),
    ("Pending", "jetstream.meta.pending", ""),
)
_SERVERS: Sequence[_Column] = (
    ("Connections", "connections", "conns"),
    ("Subscriptions", "subscriptions", "subs"),
    ("Slow", "slow_consumers", "slow"),
    ("Memory", "mem", "mem"),
    ("CPU", "cpu", "cpu"),
    ("Cores", "cores", ""),
    ("Routes", "routes", "route"),
    ("Gateways", "gateways", "gway"),
    ("Sent", "sent.msgs", "sentm"),
    ("Sent Bytes", "sent.bytes", "sentb"),
    ("Received", "received.msgs", "recvm"),
    ("Received Bytes", "received.bytes", "recvb"),
)
_ACCOUNTS: Sequence[_Column] = (
    ("Servers", "servers", ""),
    ("Connections", "conns", "conns"),
    ("Leafnodes", "leafnodes", ""),
    ("Subscriptions", "num_subscriptions", "subs"),
    ("Slow", "slow_consumers", "slow"),
    ("Sent", "sent.msgs", "sentm"),
    ("Sent Bytes", "sent.bytes", "sentb"),
    ("Received", "received.msgs", "recvm"),
    ("Received Bytes", "received.bytes", "recvb"),
)
_BYTE_COLUMNS = ("Memory", "File", "Sent Bytes", "Received Bytes")

_NUMBER = flag("--number", "-n", type=NUMBER, default="0", help="maximum number of rows (0 for all)")


def _sort_flag(columns: Sequence[_Column], default: str, *extra: str) -> Callable[[Any], Any]:
    """Return a --sort option decorator that accepts the columns' sort names and those in `extra`."""
    names = sorted([*(name for _, _, name in columns if name), *extra])
    return flag(
        "--sort", type=click.Choice(names), default=default, show_default=True, help="field to sort by"
    )


@WATCH.verb(
    "jetstream",
    "js",
    "jsz",
    example="%nats server watch jetstream",
    records="",
    wire=lambda _: explain_poll("STATSZ"),
)
@_sort_flag(_JETSTREAM, "assets")
@_NUMBER
async def watch_jetstream(context: Context, sort: str, number: int) -> Watching:
    """Monitor JetStream usage and activity on each server."""

    async def poll() -> Rows:
        """Request STATSZ and return a table of the servers that have JetStream."""
        replies = await Servers(context).request("STATSZ")
        stats = {a.name: a.facts for a in replies if a.facts.get("jetstream")}
        return _make_table("Server", stats, _JETSTREAM, sort, number)

    return await Watching(context, "watch", poll, _INTERVAL).go()


@WATCH.verb(
    "servers",
    "server",
    "srv",
    example="%nats server watch servers",
    records="",
    wire=lambda _: explain_poll("STATSZ"),
)
@_sort_flag(_SERVERS, "conns", "name")
@_NUMBER
async def watch_servers(context: Context, sort: str, number: int) -> Watching:
    """Monitor each server's connections, traffic and load."""

    async def poll() -> Rows:
        """Request STATSZ and return a table of each server's connections, load and traffic."""
        replies = await Servers(context).request("STATSZ")
        stats = {a.name: {k: _count_if_list(v) for k, v in a.facts.items()} for a in replies}
        return _make_table("Server", stats, _SERVERS, sort, number)

    return await Watching(context, "watch", poll, _INTERVAL).go()


@WATCH.verb(
    "accounts",
    "account",
    "acct",
    example="%nats server watch accounts",
    records="",
    wire=lambda _: request_lines("$SYS.REQ.ACCOUNT.PING.STATZ"),
)
@_sort_flag(_ACCOUNTS, "conns")
@_NUMBER
async def watch_accounts(context: Context, sort: str, number: int) -> Watching:
    """Monitor each account's activity, summed over all servers."""

    async def poll() -> Rows:
        """Request STATZ and return a table of each account's statistics, summed over all servers."""
        async with context.system() as system:
            expected = expected_replies(context)
            replies = await request_all(context, system, "STATZ", {}, expected, context.timeout, "ACCOUNT")
        totals: dict[str, dict[str, Any]] = {}
        for reply in replies:
            for stats in reply.facts.get("account_statz") or []:
                _add_counters(
                    totals.setdefault(str(stats.get("name") or stats.get("acc")), {}), {**stats, "servers": 1}
                )
        return _make_table("Account", totals, _ACCOUNTS, sort, number)

    return await Watching(context, "watch", poll, _INTERVAL).go()


def _add_counters(total: dict[str, Any], stats: Mapping[str, Any]) -> None:
    """Add the numbers in `stats` to those in `total`, in place, recursing into nested dicts."""
    for key, value in stats.items():
        if isinstance(value, dict):
            _add_counters(total.setdefault(key, {}), value)
        elif isinstance(value, (int, float)):
            total[key] = total.get(key, 0) + value


def _count_if_list(value: Any) -> Any:
    """Return the length of a list, such as the routes or gateways, and any other value unchanged."""
    return len(value) if isinstance(value, list) else value


def _make_table(
    head: str, stats: Mapping[str, Any], columns: Sequence[_Column], sort: str, number: int
) -> Rows:
    """Return a table with a row per name in `stats`, limited to the first `number` rows (0: all).

    Rows are sorted by the `sort` column, largest first, or else by name. `head` titles the name column.
    """
    sort_path = next((path for _, path, name in columns if name == sort), "")
    names = sorted(stats)
    if sort_path:
        names.sort(key=lambda name: -_number_at(stats[name], sort_path))
    names = names[: number or None]
    rows = [
        [
            one_line(name, 40),
            *(_format_cell(title, _number_at(stats[name], path)) for title, path, _ in columns),
        ]
        for name in names
    ]
    return Rows("", [head, *(title for title, _, _ in columns)], rows, {name: stats[name] for name in names})


def _number_at(data: Any, path: str) -> float:
    """Return the number at a dotted path such as `sent.msgs` in nested dicts; 0 if it is missing."""
    for key in path.split("."):
        data = (data or {}).get(key)
    return data or 0


def _format_cell(title: str, value: float) -> str:
    """Format a value as a byte size or a number, depending on the column's title."""
    return (
        format_size(int(value))
        if title in _BYTE_COLUMNS
        else f"{value:,g}"
        if value % 1
        else f"{int(value):,}"
    )


API = WATCH.group("api", help="Monitor the JetStream API.")


class _ApiRequestWatch(Watching):
    """A background watch that counts JetStream API requests by (request type, account, asset)."""

    def __init__(self, context: Context, flags: dict[str, Any], account: GoRegex) -> None:
        super().__init__(context, "watch", self._make_table, _INTERVAL)
        self.counts: dict[tuple[str, str, str], int] = {}
        self._times: dict[tuple[str, str, str], deque[float]] = {}
        self._flags = flags
        self._account = account
        self._api_subs: list[Any] = []

    async def listen(self) -> _ApiRequestWatch:
        """Subscribe to `$JS.API.>`, register the job, refresh its table in the background and return `self`.

        Opens its own connection to an external system; in a lab it uses the shared system client.
        """
        context = self._context
        client = (
            await context.connect(context.client_name("watch"))
            if context.is_external
            else await context.lab.fleet.system_client()
        )
        self._client = client if context.is_external else None
        self._api_subs.append(await client.subscribe("$JS.API.>", cb=self._on_request))
        await sync(client)
        await self.go()
        return self

    async def _on_request(self, msg: Msg) -> None:
        """Count one API request and record its time, unless the --account filter excludes it."""
        tokens = msg.subject.split(".")[2:]
        type_length = 3 if tokens[1:2] and tokens[1] in _THREE_TOKEN_TYPES else 2
        asset = tokens[type_length : type_length + (2 if self._flags["record_consumer"] else 1)]
        match = _ACCOUNT_FIELD.search((msg.headers or {}).get("Nats-Request-Info", ""))
        account = self._context.account_names.to_name(match[1]) if match else ""
        if not self._account.search(account):
            return
        key = ".".join(tokens[:type_length]), account, " > ".join(asset)
        self.counts[key] = self.counts.get(key, 0) + 1
        self._times.setdefault(key, deque(maxlen=_MAX_TIMESTAMPS)).append(time.monotonic())

    async def _make_table(self) -> Rows:
        """Return a table of the --top request kinds, sorted by their count within the --rate window."""
        since = time.monotonic() - self._flags["rate"]
        recent = {key: sum(at > since for at in times) for key, times in self._times.items()}
        keys = sorted(self.counts, key=lambda k: (-recent[k], -self.counts[k], k))[: self._flags["top"]]
        if self._flags["reverse"]:
            keys.reverse()
        rows = [[k[0], k[1], f"{self.counts[k]:,}", f"{recent[k]:,}", one_line(k[2])] for k in keys]
        entries = [
            {"type": k[0], "account": k[1], "count": self.counts[k], "lately": recent[k], "asset": k[2]}
            for k in keys
        ]
        headings = ["Type", "Account", "Count", f"In {self._flags['rate']:g} s", "Asset"]
        return Rows("", headings, rows, entries, "No request has come yet")

    async def finish(self, why: str) -> None:
        """Unsubscribe, end and unregister the watch, and close any own connection; call on natslab's loop."""
        subscriptions, self._api_subs = self._api_subs, []
        for subscription in subscriptions:
            await subscription.unsubscribe()
        await super().finish(why)


_ACCOUNT_FIELD = re.compile(r'"acc"\s*:\s*"([^"]*)"')
# as in STREAM.MSG.GET; other request types have two tokens
_THREE_TOKEN_TYPES = ("MSG", "DURABLE", "LEADER", "PEER")


@API.verb(
    "requests",
    "req",
    example="%nats server watch api requests",
    records="",
    why="JetStream API requests pass through the system account, with a header that identifies the "
    "requester. This command subscribes to them there.",
    wire=lambda _: ["SUB $JS.API.> 1"],
)
@flag("--account", help="show only accounts whose name matches this regular expression")
@flag("--top", "-n", type=NUMBER, default="10", show_default=True, help="maximum number of rows")
@flag(
    "--rate", type=DURATION, default="1m", show_default=True, help="time window for counting recent requests"
)
@switch("--record-consumer", default=True, help="count requests separately for each consumer")
@switch("--compact", default=True, help="ignored: names are not shortened")
@switch("--reverse", "-R", help="reverse the sort order")
async def watch_requests(context: Context, account: str | None, **flags: Any) -> _ApiRequestWatch:
    """Monitor the requests that the JetStream API receives."""
    pattern = compile_regex(account or "", "--account")
    return await _ApiRequestWatch(context, flags, pattern).listen()
