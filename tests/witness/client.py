"""A nats-py client that performs a scenario's actions, and logs what it sent and received.

It imports nothing from natslab. As a program, it reads its calls from files in the folder that is its
argument, and writes each result beside its call.
"""

import asyncio
import json
import os
import sys
import time
from pathlib import Path

import nats

TIMEOUT = 30
ANSWERS = {"ack": b"+ACK", "nak": b"-NAK", "term": b"+TERM", "progress": b"+WPI"}


async def ignore(error):
    pass


OPTIONS = {"error_cb": ignore, "reconnect_time_wait": 0.05, "max_reconnect_attempts": -1}


class Client:
    def __init__(self, connection):
        self.connection = connection
        self.subscriptions = []
        self.held = []  # delivered messages that have no answer yet
        self.log = []

    async def call(self, method, arguments):
        """Return a method's result, once the server has received all that it sent."""
        try:
            result = await getattr(self, method)(**arguments)
            await self.flush()
        except (nats.errors.Error, TimeoutError) as error:
            return {"failure": repr(error)}
        return result

    async def flush(self):
        # nats-py writes a PING ahead of the messages in its buffer, so only the second covers them.
        await self.connection.flush(TIMEOUT)
        await self.connection.flush(TIMEOUT)

    async def request(self, subject, body):
        reply = await self.connection.request(subject, json.dumps(body).encode(), TIMEOUT)
        return json.loads(reply.data)

    async def publish(self, subject, count, size, headers, confirm):
        """Publish `count` messages, and return the replies if they are requests; None for no responders."""
        payload, replies = b"x" * size, []
        for index in range(count):
            if not confirm:
                await self.connection.publish(subject, payload, headers=headers or None)
                if index % 500 == 499:
                    await self.flush()
                continue
            try:
                reply = await self.connection.request(subject, payload, TIMEOUT, headers=headers or None)
                replies.append(reply.data.decode())
            except nats.errors.NoRespondersError:
                replies.append(None)
        return replies

    async def fetch(self, stream, consumer, count, answers):
        """Pull up to `count` available messages, and give them the `answers` in turn."""
        inbox = await self.connection.subscribe(self.connection.new_inbox())
        body = json.dumps({"batch": count, "no_wait": True, "expires": 200_000_000}).encode()
        await self.connection.publish(f"$JS.API.CONSUMER.MSG.NEXT.{stream}.{consumer}", body, inbox.subject)
        messages = []
        while len(messages) < count and (message := await inbox.next_msg(TIMEOUT)).reply:
            messages.append(message)
            self.record("delivered", message)
        await inbox.unsubscribe()
        for index, message in enumerate(messages):
            await self.answer(message, answers[index % len(answers)])

    async def answer(self, message, verb):
        if verb in ANSWERS:
            self.record(verb, message)
            await self.connection.publish(message.reply, ANSWERS[verb])
        if verb in ("hold", "progress"):
            self.held.append(message)

    async def release(self, verb):
        """Answer the held messages."""
        held, self.held = self.held, []
        for message in held:
            await self.answer(message, verb)

    def record(self, kind, message):
        metadata = message.metadata
        self.log.append([kind, metadata.stream, metadata.consumer, metadata.sequence.stream, time.time()])

    async def listen(self, subject, answers):
        """Receive from a push consumer, and give its messages the `answers` in turn."""

        async def receive(message):
            if message.reply:
                self.record("delivered", message)
                verb = answers[message.metadata.sequence.consumer % len(answers)]
                is_loop = verb == "nak" and message.metadata.num_delivered > 2
                await self.answer(message, "ack" if is_loop else verb)

        self.subscriptions.append(await self.connection.subscribe(subject, cb=receive))

    async def read_in_order(self, stream, subject):
        async def receive(message):
            self.record("delivered", message)

        jetstream = self.connection.jetstream(timeout=TIMEOUT)
        self.subscriptions.append(
            await jetstream.subscribe(subject, stream=stream, cb=receive, ordered_consumer=True)
        )

    async def subscribe(self, subject, queue, replies):
        async def receive(message):
            self.log.append(["received", message.subject])
            if replies and message.reply:
                await message.respond(b"ok")

        self.subscriptions.append(await self.connection.subscribe(subject, queue, cb=receive))

    async def unsubscribe(self):
        while self.subscriptions:
            await self.subscriptions.pop().drain()

    async def take_log(self):
        await self.flush()
        while any(subscription.pending_msgs for subscription in self.subscriptions):
            await asyncio.sleep(0.005)
        log, self.log = self.log, []
        return log


async def serve(folder):
    client = Client(await nats.connect(os.environ["NATS_URL"], **OPTIONS))
    call, result = folder / "call", folder / "result"
    while True:
        while not call.exists():
            await asyncio.sleep(0.01)
        method, arguments = json.loads(call.read_text())
        call.write_text(json.dumps(await client.call(method, arguments)))
        call.replace(result)


if __name__ == "__main__":
    asyncio.run(serve(Path(sys.argv[1])))
