from collections.abc import Awaitable, Callable

import nats

import natslab

OUTPUTS = ["ann ben cem", "cem ann ben", "ben cem ann", "", "ann ben", "ann cem", "ben cem", "ann ben ben"]
OUTPUTS += ["ann ben dora", "dora ben cem", "ann ben cem ben", "ann ann ben cem", "ann ben cem dora"]


async def try_invariant(invariant: Callable[..., Awaitable[None]]) -> dict[str, str]:
    """Fill PAYOUTS with each of OUTPUTS in turn, and return what `invariant` did in each case."""
    results = {}
    async with await nats.connect(natslab.current().url) as nc:
        js = nc.jetstream()
        for output in OUTPUTS:
            await js.add_stream(name="PAYOUTS", subjects=["payouts"], storage="memory")
            for name in output.split():
                await js.publish("payouts", name.encode())
            before = (await js.stream_info("PAYOUTS")).state
            try:
                await invariant(nc, None)
                results[output] = "accepts"
            except AssertionError:
                results[output] = "rejects"
            except Exception as error:  # explore would report the run as undecided
                results[output] = f"raises an unexpected exception ({error!r}) for"
            try:
                after = (await js.stream_info("PAYOUTS")).state
                await js.delete_stream("PAYOUTS")
                if (after.messages, after.last_seq) != (before.messages, before.last_seq):
                    results[output] = "changes"
            except nats.js.errors.NotFoundError:
                results[output] = "deletes"
    return results
