"""`nats traffic`: count messages by kind, with their rate per second."""

from __future__ import annotations

import time
from collections import Counter

import click

from natslab._util.escaping import one_line
from natslab._util.text import format_size
from natslab.clients.subject import check_subject
from natslab.commands.common.context import Context
from natslab.commands.common.registry import NATS
from natslab.commands.common.report import text_bar
from natslab.commands.common.results import Message, Rows
from natslab.commands.jobs.job import Handle
from natslab.commands.jobs.rate import Rate

#: The kind of message for each subject prefix; the first match wins.
_KIND_BY_PREFIX = {
    "$NRG.": "RAFT",
    "$JSC.": "JetStream cluster",
    "$JS.ACK.": "JetStream acks",
    "$JS.EVENT.": "JetStream events",
    "$JS.": "JetStream API",
    "$SYS.": "system",
    "_INBOX": "replies",
}


class _TrafficCounter(Handle):
    """A subscription that keeps no messages, only their count (`kinds`) and bytes (`sizes`) by kind."""

    def __init__(self, context: Context, subjects: str) -> None:
        super().__init__(context, "traffic", f"traffic on {one_line(subjects)}")
        self.kinds: Counter[str] = Counter()
        self.sizes: Counter[str] = Counter()

    async def _on_message(self, message: Message) -> None:
        """Add a message to the total count, and to the count and bytes of its kind."""
        default = "requests" if message.reply else "messages"
        kind = next(
            (name for prefix, name in _KIND_BY_PREFIX.items() if message.subject.startswith(prefix)), default
        )
        self.count += 1
        self.kinds[kind] += 1
        self.sizes[kind] += len(message.data)


class Traffic(Rate):
    """A live table of message counts and rates, with one row per kind of message."""

    subscription: _TrafficCounter

    def __init__(self, context: Context, counter: _TrafficCounter) -> None:
        super().__init__(context, counter)
        self._previous = time.monotonic(), Counter[str]()

    def _sample(self) -> Rows:
        """Return a table of each kind's totals and its rate since the last call; start a new interval.

        Rates are per second, over an interval of at least one second.
        """
        (since, before), kinds = self._previous, self.subscription.kinds
        self._previous = time.monotonic(), kinds.copy()
        rates = {kind: (n - before[kind]) / max(1.0, time.monotonic() - since) for kind, n in kinds.items()}
        rows = [
            [
                kind,
                f"{kinds[kind]:,}",
                format_size(self.subscription.sizes[kind]),
                f"{rate:,.0f}",
                text_bar(rate, max(rates.values())),
            ]
            for kind, rate in sorted(rates.items())
        ]
        columns = ["Kind", "Messages", "Payload", "Per second", ""]
        return Rows(self.subscription.what, columns, rows, dict(kinds), f"No {self.subscription.what} yet.")


@NATS.verb("traffic", example="%nats traffic 'orders.>'")
@click.argument("subjects", default=">")
async def traffic(context: Context, subjects: str) -> Traffic:
    """Show live counts of requests, replies and JetStream messages.

    In the system account, RAFT messages are counted too. The command subscribes to the subjects that it
    counts. While it is running, a request on one of those subjects that has no responder times out instead of
    failing immediately.
    """
    check_subject(subjects, wildcards=True)
    counter = _TrafficCounter(context, subjects)
    await counter.begin([subjects], "")
    result = Traffic(context, counter)
    await result.go()
    return result
