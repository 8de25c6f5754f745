"""Keeps the inboxes in SQLite in the working directory, and handles each batch of events and their recipients concurrently."""

import asyncio
import json
import os
import sqlite3
from typing import Any

import nats
import nats.errors
from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.errors import KeyNotFoundError

database = sqlite3.connect("inboxes.db", isolation_level=None)
database.execute("CREATE TABLE IF NOT EXISTS inbox (cursor INTEGER PRIMARY KEY, user, id, text, UNIQUE (user, id))")


async def answer_fetch(msg: Msg) -> None:
    """Reply with a user's notifications after a cursor."""
    request = json.loads(msg.data)
    rows = database.execute("SELECT id, cursor, text FROM inbox WHERE user = :user AND cursor > :after ORDER BY cursor", request)
    notifications = [dict(zip(("id", "cursor", "text"), row)) for row in rows]
    await msg.respond(json.dumps({"notifications": notifications}).encode())


async def notify_user(nc: Client, user: str, event: dict[str, Any]) -> None:
    """Store and publish one notification, and send an email if the user is offline."""
    content = {"id": event["id"], "text": event["text"]}
    database.execute("INSERT OR IGNORE INTO inbox (user, id, text) VALUES (?, ?, ?)", (user, event["id"], event["text"]))
    (cursor,) = database.execute("SELECT cursor FROM inbox WHERE user = ? AND id = ?", (user, event["id"])).fetchone()
    await nc.publish(f"live.{user}", json.dumps({**content, "cursor": cursor}).encode())
    js = nc.jetstream(timeout=1)
    try:
        await (await js.key_value("PRESENCE")).get(user)
    except KeyNotFoundError:
        await js.publish(f"emails.{user}", json.dumps(content).encode(), headers={"Nats-Msg-Id": f"{user} {event['id']}"})


async def handle_event(nc: Client, msg: Msg) -> None:
    """Notify every recipient and acknowledge the event. After an error, the ack wait redelivers it."""
    event = json.loads(msg.data)
    try:
        await asyncio.gather(*(notify_user(nc, user, event) for user in event["to"]))
        await msg.ack()
    except (TimeoutError, nats.errors.Error) as error:
        print(event["id"], "will be redelivered:", repr(error), flush=True)


async def main() -> None:
    """Fetch batches of events, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1, reconnect_time_wait=0.2)
    await nc.subscribe("inbox.fetch", cb=answer_fetch)
    events = await nc.jetstream().pull_subscribe_bind("notifier", "EVENTS")
    while True:
        try:
            batch = await events.fetch(10, timeout=1)
        except (TimeoutError, nats.errors.Error):
            await asyncio.sleep(0.05)
            continue
        await asyncio.gather(*(handle_event(nc, msg) for msg in batch))


asyncio.run(main())
