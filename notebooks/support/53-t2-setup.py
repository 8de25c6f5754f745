from collections.abc import Awaitable, Callable

import nats

import natslab


async def try_check(is_healthy: Callable[..., Awaitable[bool]]) -> dict[str, object]:
    """Call `is_healthy` for a consumer in several states, and return its result for each state."""
    async with await nats.connect(natslab.current().url) as nc:
        js = nc.jetstream()
        await js.add_stream(name="MAIL", subjects=["mail"])
        await js.delete_stream("MAIL")  # discards the state of an earlier call
        await js.add_stream(name="MAIL", subjects=["mail"])
        results = {}

        async def check(state: str) -> None:
            try:
                results[state] = await is_healthy(js, "MAIL", "sender")
            except nats.errors.Error as error:
                results[state] = f"an exception ({type(error).__name__})"

        await check("a missing consumer")
        subscription = await js.pull_subscribe("mail", "sender", stream="MAIL")
        for _ in range(3):
            await js.publish("mail", b"hello")
        await check("3 undelivered messages")
        await js.publish("mail", b"hello")
        await check("4 undelivered messages")
        first, _ = [(await subscription.fetch(1))[0] for _ in range(2)]
        await check("2 undelivered and 2 unacknowledged messages")
        await first.ack_sync(timeout=5)
        await check("2 undelivered, 1 unacknowledged and 1 acknowledged message")
        return results
