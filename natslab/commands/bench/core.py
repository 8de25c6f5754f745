"""`nats bench pub` and `sub`: core NATS benchmarks."""

from __future__ import annotations

import contextlib
from typing import Any

import click

from natslab._util.escaping import one_line
from natslab._util.text import format_size
from natslab.commands.bench.flags import (
    BENCH,
    MESSAGE_FLAGS,
    MULTISUBJECT,
    NATS_PY,
    PACE_FLAGS,
    RUN_FLAGS,
    SLEEP,
)
from natslab.commands.bench.receiving import Receiving
from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import BenchJob
from natslab.commands.common.context import Context
from natslab.commands.common.results import cli_count
from natslab.commands.jobs.job import running_jobs
from natslab.errors import ClientError, Timeout


@BENCH.verb("pub", example="%nats bench pub foo --msgs 1000000 --size 16")
@click.argument("subject")
@SLEEP
@RUN_FLAGS
@MESSAGE_FLAGS
@PACE_FLAGS
@NATS_PY
async def pub(context: Context, **flags: Any) -> Measured:
    """Publish as fast as possible and measure how many messages per second the server reads.

    The benchmark ends when the server has read and counted every message.
    """
    job = BenchJob(context, "pub", flags)
    receivers = [
        handle
        for handle in running_jobs(context.session).values()
        if isinstance(handle, Receiving) and handle.hears(flags["subject"])
    ]
    meters, server_count = await job.measure(publishes=True)

    def summarize(count: int) -> str:
        """Return the summary for `count` messages. Raises ClientError if the server's count differs."""
        if server_count not in (None, count):
            raise ClientError(
                f"The benchmark sent {cli_count(count, 'message')}, but {job.server.name} counted "
                f"{server_count:,}.",
                "The server may have restarted during the benchmark. To check, run: %natslab status",
            )
        summary = f"{cli_count(count, 'message')} of {format_size(len(job.payload))} published to "
        summary += f"{one_line(flags['subject'])}{job.by_clients}"
        return summary if server_count is None else f"{summary}; {job.server.name} counts the same"

    fields = {
        "benchmark": "pub",
        "subject": flags["subject"],
        "size": len(job.payload),
        "counted": server_count,
    }
    counts = {"sent": sum(meter.count for meter in meters)}
    result = Measured(job, meters, summarize, fields, counts)
    for receiver in receivers:
        with contextlib.suppress(Timeout):  # the subscriber may expect more messages
            await receiver.until(1.0)
        result.receivers.append(receiver)
    result.beside = await job.measure_nats_py()
    return result


@BENCH.verb("sub", example="%nats bench sub foo --msgs 1000000")
@click.argument("subject")
@MULTISUBJECT
@RUN_FLAGS
async def sub(context: Context, **flags: Any) -> Receiving:
    """Subscribe in the background and measure how fast messages arrive.

    Once the subscribers are running, publish to the subject with `%nats bench pub SUBJECT`. Each client
    receives every message. The time is measured from the first message to the last. The command returns a
    handle, which holds the result once all messages have arrived.
    """
    job = BenchJob(context, "sub", flags, shared=False)
    subject = one_line(flags["subject"]) + (".*" if flags["multisubject"] else "")

    def summarize(count: int) -> str:
        """Return the summary for `count` received messages, with the expected total if that differs."""
        out_of = "" if count == job.total else f" of {job.total:,}"
        per_client = (
            f", {job.msgs:,} to each of {job.clients} clients" if job.clients > 1 and not out_of else ""
        )
        return f"{count:,}{out_of} messages received on {subject}{per_client}"

    handle = Receiving(job, "bench-sub", f"bench sub {subject}", summarize)
    await handle.go()
    return handle
