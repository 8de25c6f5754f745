"""A failover to a spare stream, which the surviving `ALL_` stream sources from the start."""

import asyncio
import contextlib
import json
import os
from collections.abc import Awaitable, Callable

import nats
import nats.errors
from nats.js import JetStreamContext
from nats.js.api import Placement, StreamSource

REGIONS = ("east", "west")


async def retry(action: Callable[[], Awaitable[object]]) -> None:
    """Call `action` until it succeeds."""
    while True:
        try:
            await action()
            return
        except (TimeoutError, nats.errors.Error) as error:
            print("retrying after", repr(error), flush=True)
            await asyncio.sleep(0.5)


async def create(js: JetStreamContext, name: str, region: str, **settings: object) -> None:
    """Create the stream `name` in `region`, unless it exists."""
    placement = Placement(cluster=region.upper())
    await retry(lambda: js.add_stream(name=name, placement=placement, duplicate_window=120, **settings))


async def set_up(js: JetStreamContext) -> None:
    """Create an intake stream and a spare stream in each region, and the streams that source them."""
    for region in REGIONS:
        await create(js, f"IN_{region}", region, subjects=[f"orders.{region}.*"])
        await create(js, f"SPARE_{region}", region, subjects=[f"spare.{region}"])
    for region in REGIONS:
        sources = [StreamSource(name=name) for name in ("IN_east", "IN_west", f"SPARE_{region}")]
        await create(js, f"ALL_{region.upper()}", region, sources=sources)


async def fail_over(js: JetStreamContext, lost: str) -> None:
    """Move the subjects of the region `lost` to the spare stream of the other region."""
    (survivor,) = set(REGIONS) - {lost}

    async def move_subjects() -> None:
        """Release the subjects, then claim them. The lost server never confirms the deletion."""
        with contextlib.suppress(TimeoutError, nats.errors.Error):
            await js.delete_stream(f"IN_{lost}")
        config = (await js.stream_info(f"SPARE_{survivor}")).config
        await js.update_stream(config, subjects=[f"orders.{lost}.*"])

    await retry(move_subjects)


async def main() -> None:
    """Serve the requests one at a time, forever."""
    nc = await nats.connect(os.environ["NATS_URL"], max_reconnect_attempts=-1)
    js = nc.jetstream(timeout=3)
    requests = await nc.subscribe("regions.*")
    async for msg in requests.messages:
        reply = {}
        try:
            if msg.subject == "regions.setup":
                await set_up(js)
            elif msg.subject == "regions.failover":
                await fail_over(js, json.loads(msg.data)["lost"])
        except (TimeoutError, nats.errors.Error) as error:
            reply = {"error": str(error)}
        await msg.respond(json.dumps(reply).encode())


asyncio.run(main())
