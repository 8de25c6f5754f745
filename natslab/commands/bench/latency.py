"""`nats latency`: how long messages are on their way between two servers."""

from __future__ import annotations

import asyncio
import math
import threading
from pathlib import Path
from typing import Any

from natslab._util.text import size as in_bytes
from natslab._util.text import waited
from natslab.bench.latency import measure
from natslab.bench.meter import Meter
from natslab.bench.raw_client import RawClient, Trouble
from natslab.commands.bench import history
from natslab.commands.bench.running import Place
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, FILE, Number, flag
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Result, counted
from natslab.commands.common.server_names import place
from natslab.errors import ClientError, CommandError, LabError
from natslab.servers.process.disk import write

_PARTS = (10, 25, 50, 75, 90, 99, 99.9, 99.99, 100)
_MOST = 1_000_000  # messages of one run


class Latency(Result):
    """`.times`: seconds of each message, in the order in which they came."""

    def __init__(self, took: list[int], size: int, where: str) -> None:
        super().__init__()
        self.took = sorted(took)
        self.times = [one / 1e9 for one in took]
        self.size = size
        self.where = where

    def within(self, percent: float) -> int:
        """Nanoseconds within which that part of the messages came."""
        return self.took[max(0, math.ceil(len(self.took) * percent / 100) - 1)]

    def text(self) -> str:
        """How many came, and below it how long they took."""
        within = ", ".join(f"{p:g} % within {waited(self.within(p))}" for p in (50, 90, 99, 99.9))
        did = f"{counted(len(self.took), 'message')} of {in_bytes(self.size)} went {self.where}"
        return f"{did}\nmeasured: {within}, the last after {waited(self.took[-1])}"

    def json(self) -> Any:
        """Seconds."""
        return {
            "messages": len(self.took),
            "size": self.size,
            "percentiles": {f"{p:g}": self.within(p) / 1e9 for p in _PARTS},
            "min": self.took[0] / 1e9,
            "max": self.took[-1] / 1e9,
        }

    def write(self, path: Path) -> None:
        """Milliseconds: of each message in PATH.raw, and as a distribution in PATH.histogram."""
        write(Path(f"{path}.raw"), "".join(f"{1000 * one:f}\n" for one in self.times))
        rows = ["Value    Percentile    TotalCount    1/(1-Percentile)\n\n"]
        for percent in _PARTS:
            value, part = self.within(percent) / 1e6, percent / 100
            count = sum(one <= self.within(percent) for one in self.took)
            rest = f"{1 / (1 - part):f}" if part < 1 else "inf"
            rows.append(f"{value:f}    {part:f}    {count}    {rest}\n")
        write(Path(f"{path}.histogram"), "".join(rows))


@NATS.verb(
    "latency",
    "lat",
    example="%nats latency --server-b n2 --duration 2s",
    why=(
        "One connection publishes at a steady rate, each message with the time in it; another one, with the "
        "second server, compares that with its own clock."
    ),
    wire=lambda line: ["(to the second server) SUB _INBOX.… 1", f"PUB _INBOX.… {line.values['size']}"],
)
@flag("--server-b", required=True, help="the server that receives: its name in the lab, or its URL")
@flag("--size", type=Number(8), default="8", show_default=True, help="bytes of a message")
@flag("--rate", type=Number(1, 100_000), default="1000", show_default=True, help="messages a second")
@flag("--duration", type=DURATION, default="5s", show_default=True, help="for so long")
@flag("--histogram", type=FILE, help="write the times to FILE.raw and FILE.histogram")
async def latency(
    context: Context, server_b: str, size: int, rate: int, duration: float, histogram: Path | None
) -> Latency:
    """Measure how long messages take from one server to another."""
    count = round(rate * duration)
    if not 0 < count <= _MOST:
        raise CommandError(
            f"{rate:,} a second for {duration:g} s are {count:,} messages; it can be 1 to {_MOST:,}.",
            "Change --rate or --duration.",
        )
    first = Place(context)
    second = Place(_at(context, server_b))
    where = f"from {first.name} to {second.name}" if first.name and second.name else "to the second server"
    stopped = threading.Event()

    def run() -> list[int]:
        clients: list[RawClient] = []
        try:
            for one, name in ((first, "latency-pub"), (second, "latency-sub")):
                login = {"name": context.name(name), **one.login}
                clients.append(RawClient(one.host, one.port, login, context.timeout))
            if size > (most := clients[0].info.get("max_payload", 0)):
                raise Trouble(f"A message has {most:,} bytes at most.", "Give a smaller --size.")
            return measure(clients[0], clients[1], size, rate, count, stopped)
        finally:
            for client in clients:
                client.close()

    try:
        took = await asyncio.to_thread(run)
    except Trouble as e:
        raise ClientError(e.what, e.hint) from None
    finally:
        stopped.set()
    if len(took) < count:
        raise ClientError(
            f"{len(took):,} of {count:,} messages came {where}.",
            "Is the way between them cut? %natslab status",
        )
    made = Latency(took, size, where)
    meter = Meter()
    await asyncio.to_thread(meter.answered, 0, took, 0)
    history.record(context, where, meter, 0, "one way")  # its rate is asked for, not measured
    if histogram is not None:
        made.write(histogram)
        made.notes.append(f"the times are in {histogram}.raw and {histogram}.histogram.")
    return made


def _at(context: Context, server: str) -> Context:
    """The same login at that server."""
    common = dict(context.common)
    if "://" in server or ":" in server:
        common |= {"server_url": server, "on": None}
    else:
        try:
            common |= {"on": place(server, context.lab).name, "server_url": None}
        except LabError:
            common |= {"server_url": server, "on": None}
    return Context(context.text, context.path, common, None)
