from contextlib import suppress

from nats.js.errors import NotFoundError


def sales(generation: str) -> dict[str, int]:
    """Query the SQLite read model."""
    with closing(sqlite3.connect(folder / f"sales-{generation}.db")) as db:
        return dict(db.execute("SELECT item, euros FROM sales ORDER BY item"))


async def catch_up(generation: str) -> None:
    """Wait until both projections have acknowledged every event in the stream."""
    last = (await js.stream_info("ORDERS")).state.last_seq
    async with asyncio.timeout(45):
        for name in (f"sales-{generation}", f"totals-{generation}"):
            while True:
                with suppress(NotFoundError):  # the projector is still starting
                    if (await js.consumer_info("ORDERS", name)).ack_floor.stream_seq >= last:
                        break
                await asyncio.sleep(0.02)
