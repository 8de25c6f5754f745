"""`nats account report`: what the servers say of the account that a line runs in; any user may ask."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click

from natslab._util.text import size
from natslab.commands.common.context import Context
from natslab.commands.common.flags import NUMBER, flag, switch
from natslab.commands.common.protocol_lines import requested
from natslab.commands.common.report import Part, Report, full
from natslab.commands.common.unreachable import absent, states_of
from natslab.commands.core.account import ACCOUNT
from natslab.commands.server.ask import Answer, Servers, ask_all
from natslab.commands.server.report import SORTS, connection_report, connections_of

REPORT = ACCOUNT.group(
    "report",
    "rep",
    help="What the servers say of this account.",
    why="Each server answers $SYS.REQ.ACCOUNT.PING.… for the account of who asks; no system user is needed.",
)


class _Account(Servers):
    """The servers, asked by a user about its own account."""

    async def raw(self, what: str, body: Mapping[str, Any] | None = None) -> list[Answer]:
        """What they answer."""
        line = self.line
        expect = 0 if line.elsewhere else len(states_of(line)) - len(absent(line))
        async with line.client() as client:
            return await ask_all(line, client, what, body or {}, expect, line.timeout, "ACCOUNT")


@REPORT.verb(
    "connections",
    "conn",
    "connz",
    "conns",
    example="%nats account report connections --top 5 --sort in-msgs",
    records="",
    wire=lambda _: requested("$SYS.REQ.ACCOUNT.PING.CONNZ"),
)
@flag("--sort", type=click.Choice(SORTS), default="subs", show_default=True, help="sort by this")
@flag("--top", type=NUMBER, default="1000", show_default=True, help="only so many")
@flag("--subject", help="only those that subscribe to what matches this subject")
@flag("--username", help="only this user")
@switch("--reverse", "-R", help="the other way round")
@flag(
    "--state", type=click.Choice(["open", "closed", "all"]), default="open", show_default=True,
    help="open ones, or those that were",
)  # fmt: skip
@flag("--closed-reason", help="only those that were closed for a reason that matches this expression")
@full
async def connections(
    context: Context, sort: str, top: int, reverse: bool, state: str, closed_reason: str | None, full: bool,
    **said: Any,
) -> Report:  # fmt: skip
    """Show the connections of this account."""
    servers = _Account(context)
    answers, found, hidden = await connections_of(servers, said, False, state, closed_reason)
    made = connection_report(found, sort, top, reverse, full, state != "open", "sort" in context.given)
    made.notes += [*hidden, *servers.silent(answers)]
    return made


_STEADY = {"Connections": "conns", "Leafnodes": "leafnodes", "Slow Consumers": "slow_consumers"}
_COUNTS = {
    "Subscriptions": "num_subscriptions", "Sent Bytes": "sent.bytes", "Sent Messages": "sent.msgs",
    "Received Bytes": "received.bytes", "Received Messages": "received.msgs",
}  # fmt: skip


@REPORT.verb(
    "statistics",
    "stats",
    "statsz",
    example="%nats account report statistics",
    records="",
    wire=lambda _: requested("$SYS.REQ.ACCOUNT.PING.STATZ"),
)
@full
async def statistics(context: Context, full: bool) -> Report:
    """Show what this account does on each server."""
    servers = _Account(context)
    answers = await servers.ask("STATZ", {"include_unused": True})
    facts = [(answer, (answer.facts.get("account_statz") or [{}])[0]) for answer in answers]
    columns = _STEADY | (_COUNTS if full else {})
    rows = [
        [answer.name, answer.cluster, *(_cell(said, where) for where in columns.values())]
        for answer, said in facts
    ]
    made = Report(
        [Part("Server Statistics", ["Server", "Cluster", *columns], rows)],
        [{"server": answer.server, "statistics": said} for answer, said in facts],
    )
    made.notes += servers.silent(answers)
    return made


def _cell(said: Mapping[str, Any], where: str) -> str:
    value: Any = said
    for key in where.split("."):
        value = (value or {}).get(key)
    return size(int(value or 0)) if where.endswith("bytes") else f"{int(value or 0):,}"
