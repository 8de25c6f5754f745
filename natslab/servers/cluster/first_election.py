"""Let only one server of a new cluster campaign in the first election of JetStream's meta group.

A server with an empty store campaigns 0.1 to 0.8 s after it starts. On a busy machine, several do so before
they have received each other's vote requests, and after a split vote the next election is 4 to 9 s away.

A server that finds the meta group's peer file takes itself to be restarting, and waits those 4 to 9 s before
it campaigns. So all servers but one get the file that they would otherwise write first themselves. The
election is a real one, and if it fails, any server can win the next.
"""

from __future__ import annotations

import asyncio
import random
import struct
from pathlib import Path

from natslab._util.name_hash import hash_name
from natslab.errors import ServerError
from natslab.servers.cluster.server_group import ServerGroup
from natslab.servers.process import binary, disk
from natslab.servers.process.server import Server

VERSIONS = ("2.15.",)  # of nats-server, whose peer file was verified


def peer_file(fleet: ServerGroup, server: Server) -> Path:
    """Return the path of the file in which a server stores the members of the meta group."""
    account = fleet.names.to_key(fleet.topology.system_account)
    return server.config.store / "jetstream" / account / "_js_" / "_meta_" / "peers.idx"


def initial_peer_state(name: str, servers: int) -> bytes:
    """Return the peer file that the new server `name` writes in a cluster of this size."""
    # The expected size (its number of routes, at least 2), one known peer, and no extended domain.
    return struct.pack("<II8sH", max(2, servers - 1), 1, hash_name(name).encode(), 0)


async def prepare(fleet: ServerGroup) -> list[Server]:
    """Choose a candidate at random, write the others' peer files, and return the servers in starting order.

    The candidate is last, so that the others are listening when it campaigns. Its links must be open, and get
    a `StartGate`. Nothing is changed unless the lab is one new cluster with natslab's own configuration and a
    verified nats-server version. Raises ServerError if a file cannot be written.
    """
    topology, servers = fleet.topology, list(fleet.servers.values())
    is_one_cluster = len(servers) > 1 and len(topology.clusters) == 1 and not topology.hubs
    if not is_one_cluster or topology.imported or fleet.store is not None:
        return servers
    try:
        version = await asyncio.to_thread(binary.version, servers[0].program)
    except ServerError:  # starting the servers reports the reason
        return servers
    if version.startswith(VERSIONS):
        # Not `random`'s shared generator, which a notebook may have seeded.
        candidate = servers.pop(random.SystemRandom().randrange(len(servers)))
        for server in servers:
            path = peer_file(fleet, server)
            for folder in (server.folder, server.config.store, *reversed(path.parents[:4])):
                disk.make_folder(folder)  # one by one, so that each is private
            disk.write(path, initial_peer_state(server.name, len(fleet.servers)))
        await fleet.wiring.carrier.add_gate(candidate.name)
        servers.append(candidate)
    return servers
