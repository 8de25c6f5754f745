"""An order must be placed once and shipped once, within its original trace."""

import asyncio
from contextlib import suppress
from pathlib import Path

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "delete-consumer", "freeze", "delay", "lose", "late"]
SERVERS = 1
IGNORE = ["live.>"]  # the design allows these messages to be lost
TRACE_ID = "4f1c9a27d3b84e60a5c2e8f71b0d6394"


async def setup(nc: nats.NATS, folder: Path) -> None:
    """Create the streams."""
    js = nc.jetstream()
    await js.add_stream(name="COMMANDS", subjects=["cmd.>"], retention="workqueue", num_replicas=SERVERS)
    await js.add_stream(name="EVENTS", subjects=["evt.>"], num_replicas=SERVERS)


async def workload(nc: nats.NATS, folder: Path) -> None:
    """Place one order."""
    headers = {"traceparent": f"00-{TRACE_ID}-8d2e61f0b7a3c549-01", "Nats-Msg-Id": "A"}
    while True:
        with suppress(nats.errors.Error):  # the server may be down
            await nc.jetstream().publish("cmd.order.place", b'{"id": "A", "item": "tea"}', 1, headers=headers)
            return
        await asyncio.sleep(0.1)


async def wait_for_consumers(nc: nats.NATS, *streams: str) -> None:
    """Wait up to 15 seconds for unfinished work, which may resume only a while after an election."""
    js = nc.jetstream(timeout=1)
    with suppress(TimeoutError):
        async with asyncio.timeout(15):
            while True:
                with suppress(nats.errors.Error):
                    infos = [info for stream in streams for info in await js.consumers_info(stream)]
                    if infos and not any(info.num_pending or info.num_ack_pending for info in infos):
                        return
                await asyncio.sleep(0.25)


async def invariant(nc: nats.NATS, folder: Path) -> None:
    """Check the stored events and their trace ID."""
    await wait_for_consumers(nc, "COMMANDS", "EVENTS")
    js = nc.jetstream()
    count = (await js.stream_info("EVENTS")).state.messages
    events = [await js.get_msg("EVENTS", seq) for seq in range(1, count + 1)]
    subjects = [event.subject for event in events]
    assert subjects == ["evt.order.placed", "evt.order.shipped"], f"the events are {subjects}"
    assert all(TRACE_ID in event.headers["traceparent"] for event in events), "the trace was broken"
