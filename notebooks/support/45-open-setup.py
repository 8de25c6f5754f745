async def try_open(open_sagas: Callable) -> dict:
    """Call `open_sagas` before any order is decided, and again after two decisions and a new order."""
    await js.add_stream(name="TRIPS", subjects=["trip.*"])
    bucket = await js.create_key_value(bucket="TRIPS")

    async def publish(*events: str) -> None:
        for kind, order_id in map(str.split, events):
            await js.publish(f"trip.{kind}", json.dumps({"id": order_id}).encode())

    try:
        await publish("placed P", "placed Q", "quoted X", "placed R", "placed S", "placed R")
        before = sorted(await open_sagas("TRIPS", "trip.placed", bucket))
        await bucket.put("P", b"completed")
        await bucket.put("S", b"cancelled")
        await publish("placed T")
        after = sorted(await open_sagas("TRIPS", "trip.placed", bucket))
        stored = [(await js.stream_info(name)).state for name in ("TRIPS", "KV_TRIPS")]
        unchanged = [(state.messages, state.last_seq) for state in stored] == [(7, 7), (2, 2)]
        return {"before": before, "after": after, "unchanged": unchanged}
    finally:
        await js.delete_stream("TRIPS")
        await js.delete_key_value("TRIPS")
