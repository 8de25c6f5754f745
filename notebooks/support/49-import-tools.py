import uuid

imported = None


async def try_import(import_orders) -> None:
    """Import 30 orders, one of which has been placed before. Record the results in `imported`."""
    global imported
    order_ids = [uuid.uuid4().hex for _ in range(30)]
    server = lab.server("n1")
    for client in server.report("connz")["connections"]:
        if client["kind"] == "Client" and "name" not in client:  # left open by an earlier attempt
            server.report("kick", cid=client["cid"])
    async with await nats.connect(lab.url) as nc:
        first = int((await nc.request("checkout", order_ids[17].encode(), timeout=10)).data)
        before = server.report("varz")["total_connections"]
        returned = await import_orders(lab.url, list(order_ids))
        opened = server.report("varz")["total_connections"] - before
        for _ in range(20):  # the server needs a moment to notice a closed connection
            left = [c["cid"] for c in server.report("connz")["connections"] if c["cid"] > nc.client_id]
            if not left:
                break
            await asyncio.sleep(0.05)
        for cid in left:  # so that the rest of the lesson can connect
            server.report("kick", cid=cid)
        last = (await nc.jetstream().stream_info("ORDERS")).state.last_seq
        stored = [await nc.jetstream().get_msg("ORDERS", seq) for seq in range(first, last + 1)]
    sequences = {msg.data.decode(): msg.seq for msg in stored}
    imported = returned, [sequences.get(order_id) for order_id in order_ids], opened, left, len(stored)
