"""`nats latency`: measure the one-way latency of messages between two servers."""

from __future__ import annotations

import asyncio
import math
import threading
from pathlib import Path
from typing import Any

from natslab._util.text import format_size, format_wait
from natslab._util.varying import mark_varying
from natslab.commands.bench import history
from natslab.commands.bench.running import BenchServer
from natslab.commands.common.context import Context
from natslab.commands.common.flags import DURATION, FILE, Number, flag
from natslab.commands.common.registry import NATS
from natslab.commands.common.results import Result, cli_count
from natslab.commands.common.server_names import resolve_server
from natslab.errors import ClientError, CommandError, LabError
from natslab.servers.process.disk import write
from natslab.tools.bench.latency import measure
from natslab.tools.bench.meter import Meter
from natslab.tools.bench.raw_client import BenchError, RawClient

_PERCENTILES = (10, 25, 50, 75, 90, 99, 99.9, 99.99, 100)
_MAX_MESSAGES = 1_000_000  # per run


class Latency(Result):
    """The result of `latency`.

    `times` has each message's latency in seconds, in order of arrival, and `took` the same in nanoseconds,
    sorted. `size` is the payload's bytes, and `where` describes the route.
    """

    def __init__(self, took: list[int], size: int, where: str) -> None:
        super().__init__()
        self.took = sorted(took)
        self.times = [ns / 1e9 for ns in took]
        self.size = size
        self.where = where

    def within(self, percent: float) -> int:
        """Return the latency at this percentile (0 to 100), in nanoseconds."""
        return self.took[max(0, math.ceil(len(self.took) * percent / 100) - 1)]

    def text(self) -> str:
        """Return the message count and route, then a line with the latency percentiles and the maximum."""
        percentiles = ", ".join(f"{p:g} % within {format_wait(self.within(p))}" for p in (50, 90, 99, 99.9))
        summary = f"{cli_count(len(self.took), 'message')} of {format_size(self.size)} went {self.where}"
        return mark_varying(
            "measured", f"{summary}\nmeasured: {percentiles}, maximum {format_wait(self.took[-1])}"
        )

    def json(self) -> Any:
        """Return a dict with the message count and size, and the percentiles, min and max in seconds."""
        return {
            "messages": len(self.took),
            "size": self.size,
            "percentiles": {f"{p:g}": self.within(p) / 1e9 for p in _PERCENTILES},
            "min": self.took[0] / 1e9,
            "max": self.took[-1] / 1e9,
        }

    def write(self, path: Path) -> None:
        """Write each latency to PATH.raw and their distribution to PATH.histogram, in milliseconds."""
        write(Path(f"{path}.raw"), "".join(f"{1000 * secs:f}\n" for secs in self.times))
        rows = ["Value    Percentile    TotalCount    1/(1-Percentile)\n\n"]
        for percent in _PERCENTILES:
            value, fraction = self.within(percent) / 1e6, percent / 100
            count = sum(ns <= self.within(percent) for ns in self.took)
            inverse = f"{1 / (1 - fraction):f}" if fraction < 1 else "inf"
            rows.append(f"{value:f}    {fraction:f}    {count}    {inverse}\n")
        write(Path(f"{path}.histogram"), "".join(rows))


@NATS.verb(
    "latency",
    "lat",
    example="%nats latency --server-b n2 --duration 2s",
    why=(
        "One connection publishes timestamped messages at a steady rate. Another connection receives them "
        "from the second server and compares each timestamp with the time of arrival."
    ),
    wire=lambda context: ["(to the second server) SUB _INBOX.… 1", f"PUB _INBOX.… {context.values['size']}"],
)
@flag("--server-b", required=True, help="receiving server, as a URL or the name of a lab server")
@flag("--size", type=Number(8), default="8", show_default=True, help="message size in bytes")
@flag("--rate", type=Number(1, 100_000), default="1000", show_default=True, help="messages per second")
@flag("--duration", type=DURATION, default="5s", show_default=True, help="how long to run")
@flag("--histogram", type=FILE, help="write the latencies to FILE.raw and FILE.histogram")
async def latency(
    context: Context, server_b: str, size: int, rate: int, duration: float, histogram: Path | None
) -> Latency:
    """Measure how long messages take to travel from one server to another."""
    count = round(rate * duration)
    if not 0 < count <= _MAX_MESSAGES:
        raise CommandError(
            f"At {rate:,} messages per second for {duration:g} s, the test would send {count:,} messages, "
            f"but the total must be between 1 and {_MAX_MESSAGES:,}.",
            "Change --rate or --duration.",
        )
    first = BenchServer(context)
    second = BenchServer(_context_for(context, server_b))
    route = f"from {first.name} to {second.name}" if first.name and second.name else "to the second server"
    stopped = threading.Event()

    def run() -> list[int]:
        """Connect to both servers, send the messages, and return their latencies in nanoseconds. Blocks."""
        clients: list[RawClient] = []
        try:
            for server, name in ((first, "latency-pub"), (second, "latency-sub")):
                login = {"name": context.client_name(name), **server.login}
                clients.append(RawClient(server.host, server.port, login, context.timeout))
            if size > (max_payload := clients[0].info.get("max_payload", 0)):
                raise BenchError(
                    f"The message size exceeds the server's maximum payload of {max_payload:,} bytes.",
                    "Use a smaller --size.",
                )
            return measure(clients[0], clients[1], size, rate, count, stopped)
        finally:
            for client in clients:
                client.close()

    try:
        took = await asyncio.to_thread(run)
    except BenchError as e:
        raise ClientError(e.what, e.hint) from None
    finally:
        stopped.set()
    if len(took) < count:
        raise ClientError(
            f"Of the {count:,} messages sent {route}, only {len(took):,} arrived.",
            "The link between the servers may have been cut. To check, run: %natslab status",
        )
    result = Latency(took, size, route)
    meter = Meter()
    await asyncio.to_thread(meter.add_replies, 0, took, 0)
    history.record(context, route, meter, 0, "one way")  # its rate is set, not measured
    if histogram is not None:
        result.write(histogram)
        result.notes.append(f"the times are in {histogram}.raw and {histogram}.histogram.")
    return result


def _context_for(context: Context, server: str) -> Context:
    """Return a new Context with the same credentials that targets `server`: a lab server or a URL."""
    common = dict(context.common)
    if "://" in server or ":" in server:
        common |= {"server_url": server, "on": None}
    else:
        try:
            common |= {"on": resolve_server(server, context.lab).name, "server_url": None}
        except LabError:
            common |= {"server_url": server, "on": None}
    return Context(context.text, context.path, common, None)
