"""`nats bench pub` and `sub`."""

from __future__ import annotations

import contextlib
from typing import Any

import click

from natslab._util.text import size
from natslab.commands.bench.flags import BENCH, BESIDE, MEASURED, MESSAGES, MULTI, PACE, SLEEP
from natslab.commands.bench.receiving import Receiving
from natslab.commands.bench.results import Measured
from natslab.commands.bench.running import Job
from natslab.commands.common.context import Context
from natslab.commands.common.results import counted, one_line
from natslab.commands.jobs.job import jobs
from natslab.errors import ClientError, Timeout


@BENCH.verb("pub", example="%nats bench pub foo --msgs 1000000 --size 16")
@click.argument("subject")
@SLEEP
@MEASURED
@MESSAGES
@PACE
@BESIDE
async def pub(context: Context, **flags: Any) -> Measured:
    """Publish as fast as possible, and see how many messages a second the server reads.

    It is over when the server has read the last message, and has counted all of them.
    """
    job = Job(context, "pub", flags)
    heard = [
        one
        for one in jobs(context.session).values()
        if isinstance(one, Receiving) and one.hears(flags["subject"])
    ]
    meters, came = await job.measure()

    def did(count: int) -> str:
        if came not in (None, count):
            raise ClientError(
                f"{counted(count, 'message')} were sent, and {job.place.name} counts {came:,}.",
                "Was it restarted? %natslab status shows.",
            )
        said = f"{counted(count, 'message')} of {size(len(job.payload))} published to "
        said += f"{one_line(flags['subject'])}{job.by}"
        return said if came is None else f"{said}; {job.place.name} counts the same"

    facts = {"benchmark": "pub", "subject": flags["subject"], "size": len(job.payload), "counted": came}
    counts = {"sent": sum(meter.count for meter in meters)}
    result = Measured(job, meters, did, facts, counts)
    for one in heard:
        with contextlib.suppress(Timeout):  # they wait for more than these
            await one.until(1.0)
        result.heard.append(one)
    result.beside = await job.beside()
    return result


@BENCH.verb("sub", example="%nats bench sub foo --msgs 1000000")
@click.argument("subject")
@MULTI
@MEASURED
async def sub(context: Context, **flags: Any) -> Receiving:
    """Subscribe, and go on: what is measured stands in the handle when all messages came.

    Publish to it in the next line: %nats bench pub SUBJECT. Each of the clients gets every message. The
    time is that from the first message to the last.
    """
    job = Job(context, "sub", flags, shared=False)
    on = one_line(flags["subject"]) + (".*" if flags["multisubject"] else "")

    def came(count: int) -> str:
        of = "" if count == job.total else f" of {job.total:,}"
        each = f", {job.msgs:,} to each of {job.clients} clients" if job.clients > 1 and not of else ""
        return f"{count:,}{of} messages came on {on}{each}"

    handle = Receiving(job, "bench-sub", f"bench sub {on}", came)
    await handle.go()
    return handle
