"""Keeps each inbox as one JSON value in a key-value bucket, updated by revision, with nanosecond timestamps as cursors."""

import asyncio
import json
import os
import time
from typing import Any

import nats
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.errors import KeyNotFoundError
from nats.js.kv import KeyValue


async def read_inbox(inboxes: KeyValue, user: str) -> tuple[list[dict[str, Any]], int]:
    """Return a user's notifications and their revision, which is 0 for an empty inbox."""
    try:
        entry = await inboxes.get(user)
    except KeyNotFoundError:
        return [], 0
    return json.loads(entry.value), entry.revision


async def notify_user(nc: Client, inboxes: KeyValue, user: str, event: dict[str, Any]) -> None:
    """Store and publish one notification, and send an email if the user is offline."""
    content = {"id": event["id"], "text": event["text"]}
    inbox, revision = await read_inbox(inboxes, user)
    notification = next((stored for stored in inbox if stored["id"] == event["id"]), None)
    if notification is None:
        notification = {**content, "cursor": max(time.time_ns(), inbox[-1]["cursor"] + 1 if inbox else 1)}
        await inboxes.update(user, json.dumps([*inbox, notification]).encode(), last=revision)
    js = nc.jetstream(timeout=1)
    try:
        await (await js.key_value("PRESENCE")).get(user)
    except KeyNotFoundError:
        await js.publish(f"emails.{user}", json.dumps(content).encode(), headers={"Nats-Msg-Id": f"{user} {event['id']}"})
    else:
        await nc.publish(f"live.{user}", json.dumps(notification).encode())


async def main() -> None:
    """Create the bucket, and then handle events and requests, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    js = nc.jetstream(timeout=1)
    while True:
        try:
            replicas = (await js.stream_info("EVENTS")).config.num_replicas
            inboxes = await js.create_key_value(bucket="INBOXES", replicas=replicas, direct=False)
            break
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.2)

    async def answer_fetch(msg: Msg) -> None:
        request = json.loads(msg.data)
        try:
            inbox, _ = await read_inbox(inboxes, request["user"])
        except (TimeoutError, nats.errors.Error):
            return  # the client repeats its request
        await msg.respond(json.dumps({"notifications": [stored for stored in inbox if stored["cursor"] > request["after"]]}).encode())

    await nc.subscribe("inbox.fetch", cb=answer_fetch)
    events = await js.pull_subscribe_bind("notifier", "EVENTS")
    while True:
        try:
            (msg,) = await events.fetch(1, timeout=1)
            event = json.loads(msg.data)
            await asyncio.gather(*(notify_user(nc, inboxes, user, event) for user in event["to"]))
            await msg.ack()
        except (TimeoutError, nats.errors.Error):  # no event, or one that the ack wait will redeliver
            await asyncio.sleep(0.05)


asyncio.run(main())
