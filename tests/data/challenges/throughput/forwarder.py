"""A forwarder without deduplication: it resumes from each sensor's last record, with compare-and-set."""

import asyncio
import json
import os

import nats
import nats.errors
import nats.js.errors
from nats.aio.msg import Msg
from nats.js import JetStreamContext


async def read_position(cloud: JetStreamContext, subject: str) -> tuple[int, int]:
    """Return the sequence numbers of the last record on `subject` and of its reading, or zeros."""
    try:
        last = await cloud.get_last_msg("ARCHIVE", subject)
    except nats.js.errors.NotFoundError:
        return 0, 0
    return last.seq, json.loads(last.data)["reading"]


async def forward(cloud: JetStreamContext, subject: str, queue: asyncio.Queue[Msg]) -> None:
    """Store the records of one sensor on `subject`, one at a time, forever."""
    position = None
    while True:
        msg = await queue.get()
        reading, sequence = json.loads(msg.data), msg.metadata.sequence.stream
        record = {"id": reading["id"], "microvolts": reading["millivolts"] * 1000, "note": reading["note"]}
        payload = json.dumps({**record, "reading": sequence}).encode()
        while position is None or position[1] < sequence:
            try:
                if position is None:
                    position = await read_position(cloud, subject)
                else:
                    headers = {"Nats-Expected-Last-Subject-Sequence": str(position[0])}
                    position = (await cloud.publish(subject, payload, headers=headers)).seq, sequence
            except (TimeoutError, nats.errors.Error):
                position = None
                await asyncio.sleep(0.2)


async def main() -> None:
    """Distribute the readings to one task per sensor, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1)
    cloud = nc.jetstream(domain="cloud", timeout=3)
    readings = await nc.jetstream().subscribe("readings.*", ordered_consumer=True)
    queues: dict[str, asyncio.Queue[Msg]] = {}
    async with asyncio.TaskGroup() as tasks:
        async for msg in readings.messages:
            subject = msg.subject.replace("readings.", "archive.", 1)
            if subject not in queues:
                queues[subject] = asyncio.Queue()
                tasks.create_task(forward(cloud, subject, queues[subject]))
            queues[subject].put_nowait(msg)


asyncio.run(main())
