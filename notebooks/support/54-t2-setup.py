import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress

import nats
from nats.aio.msg import Msg

from natslab.course import crash_tests


async def try_handler(handler: Callable[[Msg], Awaitable[None]]) -> dict[str, list[str]]:
    """Pass one returned mug to `handler` under each fault, and return the refunds stored for each."""
    for stream in "RETURNS", "REFUNDS":
        with suppress(nats.js.errors.NotFoundError):
            await js.delete_stream(stream)
    await js.add_stream(name="RETURNS", subjects=["returns"], storage="memory")
    returns = await js.pull_subscribe("returns", "refunder", stream="RETURNS")

    async def process(msg: Msg) -> None:
        with suppress(Exception):
            await asyncio.wait_for(crash_tests.restart(handler)(msg), 5)  # a new process remembers nothing
            await msg.ack_sync(timeout=5)

    async def finish(msg: Msg) -> int:
        """Redeliver a message unless it was acknowledged, and return the last sequence number of REFUNDS."""
        await nc.request(msg.reply, b"-NAK", timeout=10)  # instead of the ack wait
        await js.add_stream(name="REFUNDS", subjects=["refunds"], storage="memory")
        if (await returns.consumer_info()).num_ack_pending:
            await process(again := (await returns.fetch(1, timeout=10))[0])
            await nc.request(again.reply, b"+TERM", timeout=10)
        return (await js.publish("refunds", b"end of trial")).seq

    async def return_mug() -> Msg:
        await js.publish("returns", b"mug")
        return (await returns.fetch(1, timeout=10))[0]

    await process(msg := await return_mug())
    ends = [("REFUNDS is unavailable at first", await finish(msg))]
    for crash in crash_tests.crashes():
        await crash(process(msg := await return_mug()))
        ends.append((f"a crash {crash.point}", await finish(msg)))
    results, start = {}, 1
    for number, (fault, end) in enumerate(ends, 1):
        stored = results[f"{number}: {fault}"] = []
        for seq in range(start, end):
            with suppress(nats.js.errors.NotFoundError):
                stored.append(((await js.get_msg("REFUNDS", seq)).data or b"").decode())
        start = end + 1
    return results
