"""Systems that no view was designed for.

The first ten follow the naming of the public project that each is named after; their traffic is made up.
"""

import asyncio
import contextlib

from natslab.runtime.lab import Lab
from tests.gallery.recording import fetch, store, subscribe, system


def add_stream(lab, name, subjects, flags=""):
    lab.run(f"js stream add {name} --subjects '{subjects}' {flags} --defaults")


def add_consumer(lab, stream, name, flags=""):
    lab.run(f"js consumer add {stream} {name} --pull --ack explicit {flags} --defaults")


@system("routing", "queue", "flow")
async def edgex(lab):
    prefix = "edgex.events.device"
    await subscribe(lab, "core-data", f"{prefix}.>")
    await subscribe(lab, "app-rules-engine", f"{prefix}.*.Random-Integer-Device.>")
    await subscribe(lab, "app-mqtt-export", f"{prefix}.device-modbus.>")
    await subscribe(lab, "support-notifications", f"{prefix}.*.*")
    for pod in ("6c9f7d8b54-k2x9p", "6c9f7d8b54-wq7zt", "6c9f7d8b54-h4m8n"):
        await subscribe(lab, f"app-http-export-{pod}", "edgex.events.>", "app-http-export")
    device = await lab.connect("device-virtual")
    for kind in ("Float", "Boolean", "Integer") * 8:
        await device.publish(f"{prefix}.device-virtual.Random-{kind}-Device.Random-{kind}-Device.Int8", b"7")
        await device.flush()
        await asyncio.sleep(0.02)


@system("flow", "stream", "acks", "queue", "routing")
async def dendrite(lab):
    stream = "DendriteOutputRoomEvent"
    add_stream(lab, stream, stream, "--retention interest")
    readers = {
        "SyncAPIRoomServer": 140,
        "FederationAPIRoomServer": 31,
        "UserAPIRoomServer": 137,
        "Appservice": 0,
    }
    for name in readers:
        add_consumer(lab, stream, f"Dendrite{name}ConsumerPull")
    await store(await lab.connect("roomserver"), stream, 140)
    for name, count in readers.items():
        client = await lab.connect(name.lower())
        await fetch(client, stream, f"Dendrite{name}ConsumerPull", count)
    await fetch(
        await lab.connect("userapi-pusher"), stream, "DendriteUserAPIRoomServerConsumerPull", 2, ack=False
    )


@system("routing", "flow", "stream", "raft", "topology", start=lambda: Lab.up(3))
async def choria(lab):
    add_stream(lab, "CHORIA_EVENTS", "choria.lifecycle.>", "--replicas 3 --max-age 24h")
    add_stream(lab, "CHORIA_MACHINE", "choria.machine.>", "--replicas 3 --max-age 24h")
    await subscribe(lab, "choria-provisioner", "choria.lifecycle.event.startup.provision_mode_server")
    await subscribe(lab, "tally_server", "choria.lifecycle.event.*.server")
    for i in range(40):
        node = await subscribe(lab, f"web{i}.prod.example.net", "choria.broadcast.agent.rpcutil")
        await node.publish("choria.lifecycle.event.startup.server", b"up")
        await node.flush()
    await asyncio.sleep(1.1)
    lab.run("pub choria.broadcast.agent.rpcutil ping --as choria-client")


@system("routing", "flow", "stream", "kv", "requests")
async def wasmcloud(lab):
    add_stream(lab, "wadm_events", "wasmbus.evt.*.>", "--retention work")
    add_consumer(lab, "wadm_events", "wadm_event_consumer-default")
    lab.run("js kv add LATTICEDATA_default --history 3")
    lab.run("js kv put LATTICEDATA_default COMPONENT_rust_hello_world-http_component running --as wadm")
    host = "NDTV5ISVDGAQ7BVH5RRJHCBEOJDKDWPQ"
    lab.run(f"reply 'wasmbus.ctl.v1.default.*.*.{host}' ok --as wasmcloud-host-misty-meadow-4821")
    events = await lab.connect("wasmcloud-host-quiet-river-0937")
    for kind in ("host_started", "component_scaled", "provider_started", "host_heartbeat") * 3:
        await store(events, f"wasmbus.evt.default.{kind}", 1)
    await fetch(await lab.connect("wadm"), "wadm_events", "wadm_event_consumer-default", 7)
    lab.run(f"request wasmbus.ctl.v1.default.component.scale.{host} 5 --as wash")


@system("acks", "queue", "flow", "stream")
async def numaflow(lab):
    """Three workers finish 60 jobs. One of them is slow, and one crashes with job 9."""
    stream = "default-simple-pipeline-enrich-0"
    add_stream(lab, stream, stream, "--retention work")
    add_consumer(lab, stream, stream, "--wait 1s")
    await store(await lab.connect("simple-pipeline-in-0-x7k2p"), stream, 60)
    await fetch(first := await lab.connect("simple-pipeline-enrich-0-9qwzt"), stream, stream, 8)
    crashing = "simple-pipeline-enrich-1-b4n6c"
    await fetch(await lab.connect(crashing), stream, stream, 1, ack=False)
    lab.run(f"natslab kill {crashing}")
    done = []

    async def work(client, seconds):
        jobs = await client.jetstream().pull_subscribe_bind(stream, stream)
        while len(done) < 52:
            with contextlib.suppress(TimeoutError):
                (job,) = await jobs.fetch(1, timeout=0.3)
                await asyncio.sleep(seconds)
                await job.ack_sync()
                done.append(job)

    await asyncio.gather(work(first, 0.02), work(await lab.connect("simple-pipeline-enrich-2-m3v8d"), 0.25))


@system("acks", "stream", "flow", "deadletters")
async def knative(lab):
    stream, consumer = "KN_PAYMENTS_PROD__SETTLEMENT_EVENTS", "KN_SUB_3F2A9C4E7B1D4E0A9C55E21D07B6F8A3"
    add_stream(lab, stream, "payments-prod.settlement-events._knative.>", "--max-msgs 12")
    add_consumer(lab, stream, consumer, "--max-deliver 2 --wait 30s")
    dispatcher = await lab.connect("jetstream-ch-dispatcher-5d7c9b6f48-r2vlx")
    await store(dispatcher, "payments-prod.settlement-events._knative.e{}", 18)
    messages = await fetch(dispatcher, stream, consumer, 8, ack=False)
    for message in messages[:3] + messages[6:7]:
        await message.ack_sync()
    await messages[3].term()
    await messages[4].nak(delay=20)
    await dispatcher.flush()


@system("queue", "routing", "flow")
async def openfaas(lab):
    for pod in ("2hx7k", "8mzq4", "c5vtw", "f9d2r", "jn6pb", "q4w8s", "t7lg3"):
        await subscribe(lab, f"queue-worker-7b8c6d5f9d-{pod}", "faas-request", "faas")
    await subscribe(lab, "request-logger", "faas-request")
    gateway = await lab.connect("gateway-6d4f8c7b95-zx2mq")
    for i in range(400):
        await gateway.publish("faas-request", b"figlet")
        await asyncio.sleep(0.005)
        if i == 150:
            lab.run("natslab kill queue-worker-7b8c6d5f9d-f9d2r")
    await gateway.flush()


@system("stream", "acks", "flow", "queue", "routing")
async def ocis(lab):
    add_stream(lab, "main-queue", "main-queue", "--max-age 168h")
    services = (
        "activitylog antivirus clientlog eventhistory frontend graph notifications policies postprocessing"
    )
    services = [*services.split(), "search", "sse", "storage-users", "userlog"]
    for name in services:
        add_consumer(lab, "main-queue", name)
    await store(await lab.connect("storage-system"), "main-queue", 300)
    for name in services:
        await fetch(
            await lab.connect(f"ocis-{name}"),
            "main-queue",
            name,
            {"search": 120, "antivirus": 14}.get(name, 300),
        )


@system("stream", "acks", "flow", "routing")
async def argo(lab):
    add_stream(lab, "default", "default.*.*", "--max-msgs-per-subject 3 --dupe-window 5m")
    triggers = {
        "group-3725452391": "github-eventsource.pull-request",
        "group-1840177253": "calendar.nightly-build",
    }
    for name, subject in triggers.items():
        add_consumer(lab, "default", name, f"--filter default.{subject}")
    source = await lab.connect("github-eventsource-eventsource-7kx2d")
    for subject in [*triggers.values(), "minio.artifact-uploaded", "github-eventsource.push"] * 4:
        await store(source, f"default.{subject}", 1)
    await fetch(await lab.connect("ci-pipeline-sensor-tq8wn"), "default", "group-3725452391", 2)
    await source.jetstream().delete_msg("default", 11)


@system("raft", ("raft", "KV_kine"), "flow", "topology", "kv", start=lambda: Lab.up(5))
async def kine(lab):
    lab.run("js kv add kine --replicas 5 --history 10")
    for i in range(6):
        lab.run(
            f"js kv put kine registry.leases.kube-node-lease.worker-node-eu-west-{i % 2} v{i} --as k3s-server"
        )
    lab.run("natslab kill leader(KV_kine)")
    lab.run("natslab wait leader KV_kine")


SITES = ("oslo", "lyon", "gdansk", "porto", "turin")


@system("flow", ("flow", "oslo"), "routing", ("routing", "fleet.oslo.>"), "stream", "acks", "queue")
async def fleet(lab):
    """200 publishers at five sites send 10,000 messages to a stream with 50 consumers."""
    add_stream(lab, "FLEET_TELEMETRY", "fleet.*.*.telemetry")
    manager = (await lab.connect("operations-dashboard")).jetstream()
    consumers = [(site, f"{site}-analytics-{i}") for site in SITES for i in range(10)]
    for site, name in consumers:
        await manager.add_consumer(
            "FLEET_TELEMETRY", durable_name=name, filter_subject=f"fleet.{site}.*.telemetry"
        )
    robots = {f"robot-{i}": SITES[i % 5] for i in range(200)}
    clients = [await lab.connect(name) for name in robots]
    await subscribe(lab, "safety-monitor", "fleet.oslo.>")
    for _ in range(50):
        for client, (name, site) in zip(clients, robots.items(), strict=True):
            await client.publish(f"fleet.{site}.{name}.telemetry", b"pose")
        await asyncio.sleep(0.1)
    for client in clients:
        await client.flush()
    for i, (_, name) in enumerate(consumers):
        await fetch(await lab.connect(f"analytics-worker-{i}"), "FLEET_TELEMETRY", name, 5 + i % 7)
    await asyncio.sleep(2.5)  # only the server's next reports can count a filtered consumer's backlog


SYSTEMS = [edgex, dendrite, choria, wasmcloud, numaflow, knative, openfaas, ocis, argo, kine, fleet]
