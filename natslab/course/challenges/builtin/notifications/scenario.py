"""The workload and the guarantees of the challenge "Notifications"."""

import asyncio
import time
from collections import Counter
from itertools import pairwise
from pathlib import Path
from random import Random
from typing import Any

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.api import AckPolicy, RetentionPolicy

from natslab.course.challenges.workloads import (
    parse_object,
    quote,
    random_ids,
    read_stream,
    request,
    retry,
    store,
)

STAGE, SEED, SERVERS = "live", 0, 1  # the grader replaces these

STAGES_WITHOUT_FAULTS = ("live", "inbox", "presence")

online: list[str] = []
offline: list[str] = []
events: dict[str, dict[str, Any]] = {}  # by ID
live_messages: list[Msg] = []
cursors: dict[tuple[str, str], int] = {}  # by user and event ID


def time_limit() -> float:
    """Return the seconds that the program may take to acknowledge the events, or to reply."""
    return 15 if SERVERS == 1 else 30


async def setup(nc: Client, folder: Path) -> None:
    """Create the streams and the bucket, choose the users and events, and record the live notifications."""
    js, random = nc.jetstream(), Random(SEED)
    await js.add_stream(
        name="EVENTS", subjects=["events.new"], retention=RetentionPolicy.WORK_QUEUE, num_replicas=SERVERS
    )
    await js.add_stream(name="EMAILS", subjects=["emails.*"], num_replicas=SERVERS)
    await js.add_consumer("EVENTS", durable_name="notifier", ack_policy=AckPolicy.EXPLICIT, ack_wait=2)
    presence = await js.create_key_value(bucket="PRESENCE", replicas=SERVERS)
    ann, ben, cy, di = random_ids(random, "user", 4)
    online.extend([ann, ben])
    offline.extend([cy, di])
    recipients = [[ann, cy], [ann]]
    if STAGE in STAGES_WITHOUT_FAULTS:
        recipients += [[ann, ben, cy, di], [ben], [di, cy]]
    if STAGE == "inbox":
        recipients += [[cy]] * 25
    for user in online:
        await presence.put(user, b"online")
    text = f"You have {random.randint(2, 999)} new followers."  # the same for all, so it identifies none
    for event_id, users in zip(random_ids(random, "event", len(recipients)), recipients, strict=True):
        events[event_id] = {"id": event_id, "to": users, "text": text}

    async def record(msg: Msg) -> None:
        live_messages.append(msg)

    await nc.subscribe("live.*", cb=record)


async def wait_for_acks(nc: Client) -> None:
    """Wait until the program has acknowledged every event."""
    deadline = time.monotonic() + time_limit()
    while (await retry(lambda: nc.jetstream(timeout=2).stream_info("EVENTS"))).state.messages:
        if time.monotonic() > deadline and (waiting := await read_stream(nc, "EVENTS")):
            raise AssertionError(f"Replies: {waiting[0]} was not acknowledged within {time_limit():g} s.")
        await asyncio.sleep(0.05)


async def workload(nc: Client, folder: Path) -> None:
    """Publish the events, wait until they are acknowledged, and check the inboxes."""
    is_ordered = STAGE == "inbox"  # one event at a time, so that the order of the cursors is known
    for event in events.values():
        await store(nc, "events.new", event, event["id"])
        if is_ordered:
            await wait_for_acks(nc)
    await wait_for_acks(nc)
    if STAGE == "live":
        return
    for user in [*online, *offline] if STAGE in STAGES_WITHOUT_FAULTS else [online[0], offline[0]]:
        inbox = await fetch_inbox(nc, user, 0)
        for event in events.values():
            assert user not in event["to"] or event["id"] in inbox, (
                f"Complete inbox: {user} lacks {event['id']}."
            )
        if is_ordered:
            for earlier, later in pairwise(event_id for event_id in events if event_id in inbox):
                assert cursors[user, earlier] < cursors[user, later], (
                    f"Cursors: {user} already had {earlier} with the cursor {cursors[user, earlier]}, but "
                    f"then got {later} with {cursors[user, later]}."
                )
        if STAGE in STAGES_WITHOUT_FAULTS:
            for position in (0, len(inbox) - 1):
                after, expected = cursors[user, inbox[position]], inbox[position + 1 :]
                rest = await fetch_inbox(nc, user, after)
                assert rest == expected, f"Cursors: after {after}, {user} got {rest} instead of {expected}."
            assert await fetch_inbox(nc, user, 0) == inbox, (
                f"Complete inbox: fetching changed the inbox of {user}."
            )


async def fetch_inbox(nc: Client, user: str, after: int) -> list[str]:
    """Return the event IDs in the program's reply, having checked its notifications and their order."""
    reply = await request(nc, "inbox.fetch", {"user": user, "after": after}, time_limit())
    notifications = parse_object(reply.data).get("notifications")
    assert isinstance(notifications, list), f"Replies: the reply for {user} has no list: {quote(reply.data)}."
    ids = [check_notification(user, notification) for notification in notifications]
    for event_id, count in Counter(ids).items():
        assert count == 1, f"Nobody twice: the inbox of {user} has {event_id} {count} times."
    order = [cursors[user, event_id] for event_id in ids]
    assert order == sorted(set(order)), f"Cursors: the cursors of {user} are not ascending: {order}."
    return ids


def check_notification(user: str, notification: object) -> str:
    """Check a notification that a user has received or fetched, and return its event's ID."""
    fields = notification if isinstance(notification, dict) else {}
    event, cursor = events.get(str(fields.get("id"))), fields.get("cursor")
    problem = f"Replies: {user} got {notification!r:.120}, which lacks"
    assert event is not None, f"{problem} the ID of an event."
    assert fields.get("text") == event["text"], f"{problem} the event's text."
    assert type(cursor) is int, f"{problem} an integer as its cursor."
    assert cursor > 0, f"{problem} a positive cursor."
    assert user in event["to"], f"Privacy: {user} got {event['id']}, which is for {', '.join(event['to'])}."
    first = cursors.setdefault((user, event["id"]), cursor)
    assert cursor == first, f"Nobody twice: {user} got {event['id']} with the cursors {first} and {cursor}."
    return str(event["id"])


async def invariant(nc: Client, folder: Path) -> None:
    """Check the replicas, the live notifications and the emails."""
    for stream in await retry(nc.jetstream(timeout=2).streams_info):
        replicas = stream.config.num_replicas
        assert replicas == SERVERS, f"Replicas: {stream.config.name} has {replicas} instead of {SERVERS}."
    received = set()
    for msg in live_messages:
        user = msg.subject.removeprefix("live.")
        received.add((user, check_notification(user, parse_object(msg.data) or quote(msg.data))))
    addressed = [(user, event["id"]) for event in events.values() for user in event["to"]]
    if STAGE in STAGES_WITHOUT_FAULTS:
        for user, event_id in addressed:
            assert user in offline or (user, event_id) in received, (
                f"Live delivery: {user} did not receive {event_id}."
            )
    if STAGE in ("live", "inbox"):
        return
    counts: Counter[tuple[str, str]] = Counter()
    for email in await read_stream(nc, "EMAILS"):
        user, event_id = email.subject.removeprefix("emails."), str(email.fields.get("id"))
        assert (user, event_id) in addressed, f"One email: {email} is not for a recipient of an event."
        assert user in offline, f"One email: {user} is online, but got {email}."
        assert email.fields.get("text") == events[event_id]["text"], (
            f"One email: {email} lacks the event's text."
        )
        counts[user, event_id] += 1
    for user, event_id in addressed:
        count = counts[user, event_id]
        assert user in online or count == 1, f"One email: {user} got {count} emails for {event_id}."
