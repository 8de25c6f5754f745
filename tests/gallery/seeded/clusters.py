"""A supercluster with a replicated stream and a partition, and a hub whose leafnodes have long names."""

import asyncio

from natslab.runtime.lab import Lab
from tests.gallery.recording import store, subscribe, system

MAX_SERVER_NAME = 32


def name_server(names):
    return names.name(is_ascii=True)[:MAX_SERVER_NAME].rstrip("-")


def start_supercluster(names):
    return Lab.supercluster(
        {name_server(names): names.random.choice([3, 5]), f"x{name_server(names)[1:]}": 2}
    )


def start_leafnodes(names):
    return Lab.leafnodes(name_server(names), [f"{letter}{name_server(names)[1:]}" for letter in "xy"])


@system("raft", "topology", "servers", "overview", start=start_supercluster)
async def supercluster(lab, names):
    stream, consumer, prefix = names.stream(), names.name(), names.subject(3)
    cluster, servers = next(iter(lab.fleet.topology.clusters.items()))
    lab.run(f"js stream add {stream} --subjects {prefix}.> --replicas {len(servers)} --cluster {cluster} "
            "--max-msgs 12 --discard new --defaults")  # fmt: skip
    lab.run(f"js consumer add {stream} {consumer} --pull --defaults")
    await store(await lab.connect(names.name()), f"{prefix}.a", 12)
    for _ in range(3):
        await subscribe(lab, names.name(), names.subject())
    # The lab watches through the first server, which therefore stays connected.
    follower = next(name for name in servers[:0:-1] if name != lab.leader(stream))
    await asyncio.to_thread(lab.run, f"natslab cut --isolate {follower}")
    return [("raft", stream, consumer)]


@system("topology", "servers", "overview", start=start_leafnodes)
async def leafnodes(lab, names):
    hub, *edges = lab.fleet.topology.names
    for server in (hub, *edges):
        await asyncio.to_thread(lab.run, f"nats sub {names.subject()} --as {names.name()} --on {server}")
    await asyncio.to_thread(lab.view("topology").describe)
    await asyncio.to_thread(lab.run, f"natslab cut {edges[0]} {hub}")
