import asyncio
from contextlib import AsyncExitStack

import nats

import natslab

lab = natslab.current()


async def run_jobs(handle, seconds, workers):
    """Publish a job for each duration, one at a time, to workers that call `handle`. Return the jobs done."""
    done, busy = [], set()

    async def work(name, subscription):
        while True:
            (job,) = await subscription.fetch(1, timeout=600)
            busy.add(name)
            await handle(job)
            busy.remove(name)
            done.append(job.metadata.sequence.stream)

    async def publish(js):
        for duration in seconds:
            stored = await js.publish("invoices", str(duration).encode())
            while busy or stored.seq not in done:
                await asyncio.sleep(0.01)

    async with AsyncExitStack() as stack:

        async def connect(name):
            return (await stack.enter_async_context(await nats.connect(lab.url, name=name))).jetstream()

        names = [f"worker-{number + 1}" for number in range(workers)]
        pulls = {name: await (await connect(name)).pull_subscribe_bind("team", "INVOICES") for name in names}
        shop = await connect("shop")
        tasks = [asyncio.create_task(each) for each in (*map(work, names, pulls.values()), publish(shop))]
        try:
            finished, _ = await asyncio.wait(tasks, timeout=60, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in tasks:
                task.cancel()
            await asyncio.wait(tasks, timeout=5)  # before their connections close
        for task in finished:
            task.result()  # raises a worker's exception
    print("jobs done:", done)
    return done
