"""After a fault, exactly one copy is the leader."""

import asyncio
from pathlib import Path

import nats

FAULTS = ["kill", "drop", "sigterm", "restart", "freeze", "delay", "lose", "late"]  # it has no consumer
COPIES = 2
PAUSE = 2.5  # longer than the TTL
IGNORE = ["$KV.LOCKS.leader", "leader.probe"]  # renewals never stop


async def count_leaders(nc: nats.NATS, subject: str) -> int:
    """Send requests until one gets a reply, and return how many copies replied to it."""
    for _ in range(30):
        replies = await nc.subscribe(nc.new_inbox())
        await nc.publish(subject, reply=replies.subject)
        await asyncio.sleep(0.3)
        count = replies.pending_msgs
        await replies.unsubscribe()
        if count:
            return count
    return 0


async def setup(nc: nats.NATS, folder: Path) -> None:
    await nc.jetstream().create_key_value(bucket="LOCKS", ttl=1)


async def workload(nc: nats.NATS, folder: Path) -> None:
    assert await count_leaders(nc, "leader.work"), "no leader did the work"


async def invariant(nc: nats.NATS, folder: Path) -> None:
    leaders = await count_leaders(nc, "leader.probe")
    assert leaders == 1, f"{leaders} copies are leading"
