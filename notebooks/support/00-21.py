import asyncio

import nats


async def ignore_error(error):
    pass  # an application would log it


async def connect(name, **options):
    """Connect with nats-py. Retry every 0.2 seconds instead of every 2, and log no errors."""
    return await nats.connect(lab.url, name=name, reconnect_time_wait=0.2, error_cb=ignore_error, **options)


async def is_back(client):
    """Wait until the client has reconnected or given up, and return whether it is connected."""
    async with asyncio.timeout(30):
        while not (client.is_closed or client.is_connected and client.stats["reconnects"]):
            await asyncio.sleep(0.05)
    return client.is_connected
