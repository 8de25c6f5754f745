"""`nats server watch`: what servers do, looked at again and again."""

from __future__ import annotations

import re
import time
from collections import deque
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click
from nats.aio.msg import Msg

from natslab._util.text import size
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, NUMBER, flag, switch
from natslab.commands.common.protocol_lines import requested
from natslab.commands.common.results import Rows, one_line
from natslab.commands.jobs.job import sync
from natslab.commands.jobs.watching import Watching
from natslab.commands.server.ask import Servers, ask_all, polled
from natslab.commands.server.listing import SERVER
from natslab.errors import CommandError

_EVERY = 1.0  # seconds
_MOST = 10_000  # requests of one kind whose times are kept

WATCH = SERVER.group(
    "watch",
    help="What the servers do, looked at every second.",
    why="The servers are asked again every second, over the system account.",
)

#: Heading, the field of what a server says, and the name of --sort for it.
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
_IN_BYTES = ("Memory", "File", "Sent Bytes", "Received Bytes")

_NUMBER = flag("--number", "-n", type=NUMBER, default="0", help="only so many; 0 is all")


def _sorts(columns: Sequence[_Column], usual: str, *more: str) -> Callable[[Any], Any]:
    names = sorted([*(name for _, _, name in columns if name), *more])
    return flag("--sort", type=click.Choice(names), default=usual, show_default=True, help="sort by this")


@WATCH.verb(
    "jetstream",
    "js",
    "jsz",
    example="%nats server watch jetstream",
    records="",
    wire=lambda _: polled("STATSZ"),
)
@_sorts(_JETSTREAM, "assets")
@_NUMBER
async def jetstream(context: Context, sort: str, number: int) -> Watching:
    """Watch what JetStream holds and does on each server."""

    async def look() -> Rows:
        answers = await Servers(context).ask("STATSZ")
        found = {a.name: a.facts for a in answers if a.facts.get("jetstream")}
        return _table("Server", found, _JETSTREAM, sort, number)

    return await Watching(context, "watch", look, _EVERY).go()


@WATCH.verb(
    "servers",
    "server",
    "srv",
    example="%nats server watch servers",
    records="",
    wire=lambda _: polled("STATSZ"),
)
@_sorts(_SERVERS, "conns", "name")
@_NUMBER
async def servers(context: Context, sort: str, number: int) -> Watching:
    """Watch the connections, the traffic and the load of each server."""

    async def look() -> Rows:
        answers = await Servers(context).ask("STATSZ")
        found = {a.name: {k: _number_of(v) for k, v in a.facts.items()} for a in answers}
        return _table("Server", found, _SERVERS, sort, number)

    return await Watching(context, "watch", look, _EVERY).go()


@WATCH.verb(
    "accounts",
    "account",
    "acct",
    example="%nats server watch accounts",
    records="",
    wire=lambda _: requested("$SYS.REQ.ACCOUNT.PING.STATZ"),
)
@_sorts(_ACCOUNTS, "conns")
@_NUMBER
async def accounts(context: Context, sort: str, number: int) -> Watching:
    """Watch what each account does on all servers together."""

    async def look() -> Rows:
        async with context.system() as system:
            answers = await ask_all(context, system, "STATZ", {}, 0, context.timeout, "ACCOUNT")
        found: dict[str, dict[str, Any]] = {}
        for answer in answers:
            for one in answer.facts.get("account_statz") or []:
                _add(found.setdefault(str(one.get("name") or one.get("acc")), {}), {**one, "servers": 1})
        return _table("Account", found, _ACCOUNTS, sort, number)

    return await Watching(context, "watch", look, _EVERY).go()


def _add(total: dict[str, Any], more: Mapping[str, Any]) -> None:
    """Add the numbers, also those further in."""
    for key, value in more.items():
        if isinstance(value, dict):
            _add(total.setdefault(key, {}), value)
        elif isinstance(value, (int, float)):
            total[key] = total.get(key, 0) + value


def _number_of(value: Any) -> Any:
    """Of a list how many there are: routes, gateways."""
    return len(value) if isinstance(value, list) else value


def _table(head: str, found: Mapping[str, Any], columns: Sequence[_Column], sort: str, number: int) -> Rows:
    """The largest first."""
    by = next((where for _, where, name in columns if name == sort), "")
    names = sorted(found)
    if by:
        names.sort(key=lambda name: -_at(found[name], by))
    names = names[: number or None]
    rows = [
        [one_line(name, 40), *(_cell(title, _at(found[name], where)) for title, where, _ in columns)]
        for name in names
    ]
    return Rows("", [head, *(title for title, _, _ in columns)], rows, {name: found[name] for name in names})


def _at(facts: Any, where: str) -> float:
    for key in where.split("."):
        facts = (facts or {}).get(key)
    return facts or 0


def _cell(title: str, value: float) -> str:
    return size(int(value)) if title in _IN_BYTES else f"{value:,g}" if value % 1 else f"{int(value):,}"


API = WATCH.group("api", help="Requests to the JetStream API.")


class _Requests(Watching):
    """Requests to the API as they come, counted by what they ask of what."""

    def __init__(self, context: Context, flags: dict[str, Any], account: re.Pattern[str]) -> None:
        super().__init__(context, "watch", self._counted, _EVERY)
        self.counts: dict[tuple[str, str, str], int] = {}
        self._times: dict[tuple[str, str, str], deque[float]] = {}
        self._flags = flags
        self._account = account
        self._undo: list[Any] = []

    async def listen(self) -> _Requests:
        """Subscribe, and go on."""
        line = self._place
        client = await line.open(line.name("watch")) if line.elsewhere else await line.lab.fleet.system()
        self._client = client if line.elsewhere else None
        self._undo.append(await client.subscribe("$JS.API.>", cb=self._heard))
        await sync(client)
        await self.go()
        return self

    async def _heard(self, msg: Msg) -> None:
        words = msg.subject.split(".")[2:]
        what = 3 if words[1:2] and words[1] in _LONGER else 2
        asset = words[what : what + (2 if self._flags["record_consumer"] else 1)]
        who = _ACCOUNT_OF.search((msg.headers or {}).get("Nats-Request-Info", ""))
        account = self._place.accounts.name(who[1]) if who else ""
        if not self._account.search(account):
            return
        key = ".".join(words[:what]), account, " > ".join(asset)
        self.counts[key] = self.counts.get(key, 0) + 1
        self._times.setdefault(key, deque(maxlen=_MOST)).append(time.monotonic())

    async def _counted(self) -> Rows:
        since = time.monotonic() - self._flags["rate"]
        lately = {key: sum(at > since for at in times) for key, times in self._times.items()}
        keys = sorted(self.counts, key=lambda k: (-lately[k], -self.counts[k], k))[: self._flags["top"]]
        if self._flags["reverse"]:
            keys.reverse()
        rows = [[k[0], k[1], f"{self.counts[k]:,}", f"{lately[k]:,}", one_line(k[2])] for k in keys]
        facts = [
            {"type": k[0], "account": k[1], "count": self.counts[k], "lately": lately[k], "asset": k[2]}
            for k in keys
        ]
        heads = ["Type", "Account", "Count", f"In {self._flags['rate']:g} s", "Asset"]
        return Rows("", heads, rows, facts, "No request has come yet")

    async def finish(self, why: str) -> None:
        """End it, on natslab's loop."""
        undo, self._undo = self._undo, []
        for subscription in undo:
            await subscription.unsubscribe()
        await super().finish(why)


_ACCOUNT_OF = re.compile(r'"acc"\s*:\s*"([^"]*)"')
_LONGER = ("MSG", "DURABLE", "LEADER", "PEER")  # STREAM.MSG.GET; the others are as STREAM.INFO


@API.verb(
    "requests",
    "req",
    example="%nats server watch api requests",
    records="",
    why="Requests to JetStream pass the system account with a header that says who asks; this listens there.",
    wire=lambda _: ["SUB $JS.API.> 1"],
)
@flag("--account", help="only accounts whose name matches this expression")
@flag("--top", "-n", type=NUMBER, default="10", show_default=True, help="only so many")
@flag("--rate", type=DURATION, default="1m", show_default=True, help="count those of this time apart")
@switch("--record-consumer", default=True, help="tell consumers apart")
@switch("--compact", default=True, help="accepted; names are short here")
@switch("--reverse", "-R", help="the other way round")
async def requests(context: Context, account: str | None, **flags: Any) -> _Requests:
    """Watch which requests the JetStream API gets."""
    try:
        pattern = re.compile(account or "")
    except re.error as e:
        raise CommandError(
            f"--account is no regular expression: {e}.", "A name matches itself: --account A"
        ) from None
    return await _Requests(context, flags, pattern).listen()
