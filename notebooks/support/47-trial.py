from collections.abc import Awaitable, Callable
from contextlib import suppress

from nats.aio.msg import Msg
from nats.js.errors import APIError

from natslab.course import crash_tests

RECEIPTS = ["tea", "tea", "soup"]  # two customers have bought the same


async def trial(forward: Callable[[Msg], Awaitable[None]]) -> dict:
    """Run `forward` on new streams, each time as a new process. Return what was printed, and any problems."""
    for stream in await js.streams_info():
        if stream.config.name in ("TILL", "PRINTER"):
            await js.delete_stream(stream.config.name)
    await js.add_stream(name="TILL", subjects=["till"])
    await js.add_stream(
        name="PRINTER", subjects=["printer"], retention="workqueue", max_msgs=2, discard="new"
    )
    await js.add_consumer("TILL", durable_name="stage", ack_policy="explicit", max_ack_pending=1)
    source = await js.pull_subscribe_bind("stage", "TILL")
    printer = await js.pull_subscribe("printer", durable="printer", stream="PRINTER")
    is_full = asyncio.Event()

    async def print_all() -> list[str]:
        printed = []
        while (await js.stream_info("PRINTER")).state.messages:
            (msg,) = await printer.fetch(1)
            printed.append(msg.data.decode())
            await msg.ack_sync(timeout=5)
        return printed

    async def count_open(last: Msg) -> int:
        """End the ack wait of the last delivery, and return the number of unfinished receipts."""
        await nc.request(last.reply, b"-NAK", timeout=5)  # has no effect after an ack
        info = await js.consumer_info("TILL", "stage")
        return info.num_pending + info.num_ack_pending

    async def run_stage() -> bool:
        """Forward all receipts, and return whether they were acknowledged."""
        while True:
            (msg,) = await source.fetch(1, timeout=10)
            if msg.metadata.sequence.stream == 3:
                is_full.set()
            with suppress(APIError):
                await crash_tests.restart(forward)(msg)
            if not await count_open(msg):
                return True
            if msg.metadata.num_delivered > 20:
                return False
            await asyncio.sleep(0.1)

    for receipt in RECEIPTS:
        await js.publish("till", receipt.encode())
    outcome, stage = {"printed": []}, asyncio.create_task(run_stage())
    stage.add_done_callback(lambda _: is_full.set())
    try:
        async with asyncio.timeout(60):
            await is_full.wait()
            await asyncio.wait([stage], timeout=0.5)  # the printer is out of paper
            while not stage.done():
                outcome["printed"] += await print_all()
                await asyncio.wait([stage], timeout=0.02)
            outcome["printed"] += await print_all()
            outcome["acknowledged"] = await stage
            outcome["limit"] = (await js.stream_info("PRINTER")).config.max_msgs
            if outcome["printed"] != RECEIPTS or not outcome["acknowledged"]:
                return outcome
            for crash in crash_tests.crashes():
                await js.publish("till", b"tea")
                (msg,) = await source.fetch(1, timeout=10)
                await crash(crash_tests.restart(forward)(msg))
                await nc.flush()
                printed = await print_all()
                if await count_open(msg):
                    await run_stage()
                if (copies := len(printed + await print_all())) != 1:
                    problem = f"a receipt was printed {copies} times after a crash {crash.point}"
                    return outcome | {"crash": problem}
            return outcome
    finally:
        stage.cancel()
