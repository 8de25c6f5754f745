reports = None


async def try_report(count_orders) -> None:
    """On each server, change the orders and call the function. Record (returned, true count) in `reports`."""
    global reports
    results = {}
    for name, server in lab.servers.items():
        async with await nats.connect(server.url) as nc:
            for _ in range(2):
                placed = await nc.request("checkout", os.urandom(8).hex().encode(), timeout=10)
            hub = nc.jetstream(domain="hub")
            await hub.delete_msg("ORDERS", int(placed.data))
            count, sent = (await hub.stream_info("ORDERS")).state.messages, nc.stats["out_msgs"]
            (returned,) = await asyncio.gather(count_orders(nc), return_exceptions=True)
            results[name] = returned, count, nc.stats["out_msgs"] > sent
    reports = results
