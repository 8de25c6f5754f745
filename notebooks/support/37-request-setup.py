import asyncio

trial = None


async def try_out(my_request) -> None:
    """Make three concurrent requests with the function, and record the results in `trial`."""
    global trial

    async def shout(msg) -> None:
        if msg.reply:
            await msg.respond(msg.data.upper())

    async def forbidden(*args, **kwargs):
        raise RuntimeError("`nc.request` is not allowed in this task")

    async with await nats.connect(lab.url) as responder, await nats.connect(lab.url, name="yours") as nc:
        await responder.subscribe("shout", cb=shout)
        await responder.request("shout", b"ready?", timeout=10)
        nc.request = forbidden
        calls = (asyncio.wait_for(my_request(nc, "shout", data), 10) for data in (b"a", b"b", b"c"))
        results = await asyncio.gather(*calls, return_exceptions=True)
        await nc.flush()
        await nc.flush()  # in nats-py, the first PING can overtake commands that are still buffered
        clients = lab.server("n1").report("connz")["connections"]
        trial = results, sum(client["subscriptions"] for client in clients if client["cid"] == nc.client_id)
