import asyncio

import nats


async def show(step) -> None:
    try:
        print("=", await step or "empty")
    except (nats.errors.Error, TimeoutError):
        print("= error")


nc = await nats.connect()
js = nc.jetstream()
await show(nc.request("nobody"))
await show(js.publish("full"))
await show((await js.pull_subscribe_bind("idle", "FULL")).fetch(1, timeout=1))

echo = await nc.subscribe("echo")
print("ready")
while nc.is_connected:
    await asyncio.sleep(0.05)
await nc.publish("echo", b"buffered")
print("published")
while not nc.is_connected:
    await asyncio.sleep(0.05)
await nc.publish("echo", b"discarded")  # it comes first only if the other one is lost
print("=", (await echo.next_msg(30)).data.decode())
print("done")
