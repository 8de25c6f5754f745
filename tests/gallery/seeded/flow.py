"""Services that share streams, a bucket and subjects, and a replicated stream with its workers."""

from natslab.runtime.lab import Lab
from tests.gallery.recording import fetch, store, subscribe, system


@system("flow")
async def services(lab, names):
    gateway, stream, prefix = await lab.connect(names.name()), names.stream(), names.subject(3)
    manager = gateway.jetstream()
    await manager.add_stream(name=stream, subjects=[f"{prefix}.>"])
    await manager.add_stream(name=names.stream(), mirror={"name": stream})
    await manager.add_consumer(stream, durable_name=(consumer := names.name()), filter_subject=f"{prefix}.s1")
    await store(gateway, f"{prefix}.s{{}}", 3)
    await fetch(await lab.connect(worker := names.name()), stream, consumer, 1, ack=False)
    await subscribe(lab, names.name(), subject := names.subject())
    for sender in (gateway, await lab.connect(names.name())):
        await sender.publish(subject, b"hello")
        await sender.publish(names.subject(), b"for nobody")
        await sender.flush()
    lab.run(f"natslab kill '{worker}'")


@system("flow", start=lambda names: Lab.up(3))
async def replicated_jobs(lab, names):
    producer, stream, subject = await lab.connect(names.name()), names.stream(), names.subject()
    await producer.jetstream().add_stream(name=stream, subjects=[subject], num_replicas=3)
    await producer.jetstream().add_consumer(stream, durable_name=(consumer := names.name()))
    await store(producer, subject, 12)
    for ack in (True, False):
        await fetch(await lab.connect(names.name()), stream, consumer, 3, ack=ack)
