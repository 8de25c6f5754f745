from contextlib import suppress

from natslab.course import crash_tests

rounds, races = [], []


async def morning(rent):
    """Call `rent` for Ben on several mornings. Ann rents a bike while it runs, or just before."""

    async def read_owners():
        latest = {bike: await ann.jetstream().get_last_msg("KV_BIKES", f"$KV.BIKES.{bike}") for bike in seen}
        return {bike: message.data for bike, message in latest.items()}

    async def try_to(renting):
        with suppress(KeyWrongLastSequenceError):
            return await renting

    rounds.clear()
    races.clear()
    for interleave in crash_tests.interleavings():
        seen = {bike: await bikes.put(bike, b"free") for bike in ("red", "blue", "green")}
        bens_turn = try_to(crash_tests.restart(rent)(bens_bikes, dict(seen), b"ben"))
        _, ann_got_it = await interleave(bens_turn, try_to(bikes.update("red", b"ann", last=seen["red"])))
        races.append((interleave.point, list((await read_owners()).values()), bool(ann_got_it)))
    for anns_bike in ("blue", "red"):
        seen = {bike: await bikes.put(bike, b"free") for bike in ("red", "blue", "green")}
        await bikes.put(anns_bike, b"ann")
        await crash_tests.restart(rent)(bens_bikes, dict(seen), b"ben")
        rounds.append((anns_bike, await read_owners()))
