import asyncio
import os

import nats


async def greet(msg):
    await msg.respond(b"hello")


async def main():
    nc = await nats.connect(os.environ["NATS_URL"])
    js = nc.jetstream()
    await nc.subscribe("greet", cb=greet)
    numbers = await js.pull_subscribe_bind("doubler", "NUMBERS")
    while True:
        for msg in await numbers.fetch(1, timeout=60):
            await js.publish("doubled", str(2 * int(msg.data)).encode())
            await msg.ack()


asyncio.run(main())
