"""Start a private Redis server from the copy that the user has installed."""

from __future__ import annotations

import os

from natslab.servers.process import disk
from natslab.tools.peers.broker import Broker, find_server


def start_redis() -> Broker:
    """Start `redis-server`, or else `valkey-server`, and return without waiting until it is ready.

    It reads none of the user's configuration files, and saves nothing to disk. Raises ServerError if the
    server or the Python client is missing.

    Examples
    --------
    >>> with start_redis() as server:
    ...     redis.Redis.from_url(server.url).ping()
    """
    program = find_server("redis")  # not resolved: Debian's is a link, whose name selects the program
    broker = Broker("Redis", "Ready to accept connections")

    async def setup() -> None:
        settings = f'bind 127.0.0.1\nport {broker.port}\nrequirepass {broker.password}\nsave ""\n'
        disk.write(broker.folder / "redis.conf", settings)
        await broker.spawn([program, "redis.conf"], {**os.environ, "LC_ALL": "C"})

    broker.start(f"redis://default:{broker.password}@127.0.0.1:{broker.port}", setup)
    return broker
