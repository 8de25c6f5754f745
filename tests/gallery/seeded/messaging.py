"""Core subscribers and a queue group, and a stream with consumers in every state."""

from tests.gallery.recording import fetch, store, subscribe, system


@system("routing", "queue", "flow")
async def subscribers(lab, names):
    subject, group = names.subject(), names.name()
    *head, last = subject.split(".")
    for pattern in (subject, f"{head[0]}.>", ".".join([*head, f"{last[:-1]}x"]), ".".join(["*"] * len(head))):
        await subscribe(lab, names.name(), pattern)
    for _ in range(names.random.randint(2, 5)):
        await subscribe(lab, names.name(), ".".join([*head, "*"]), group)
    publisher = await lab.connect(names.name())
    for _ in range(names.random.choice([1, 3, 20, 300])):
        await publisher.publish(subject, b"hello")
    await publisher.flush()


@system("stream", "acks", "flow", "queue", "routing")
async def consumers(lab, names):
    stream, prefix, publisher = names.stream(), names.subject(3), await lab.connect(names.name())
    manager, count = publisher.jetstream(), names.random.choice([9, 30, 150])
    await manager.add_stream(
        name=stream, subjects=[f"{prefix}.>"], max_msgs=names.random.choice([-1, count - 2])
    )
    for i in range(3):
        await store(publisher, f"{prefix}.s{i}", count // 3)
    for _ in range(names.random.randint(1, 3)):
        await manager.add_consumer(stream, durable_name=(consumer := names.name()), max_deliver=3)
        await fetch(await lab.connect(names.name()), stream, consumer, count // 4)
        held = await fetch(worker := await lab.connect(names.name()), stream, consumer, 4, ack=False)
        await held[0].nak(delay=30)
        await held[1].term()
        await worker.flush()
    return [("acks", stream, consumer)]
