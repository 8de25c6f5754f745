"""Services, a slow subscriber, benchmarks, and a capture of the wire."""

import asyncio

from nats.micro import add_service

from tests.gallery.recording import system


@system("services", "slow")
async def responders(lab, names):
    service, subjects = names.name(is_ascii=True), [names.subject(), names.subject()]

    async def reply(request):
        await request.respond(b"ok")

    for version in ("1.4.0", "1.4.0", "1.5.0"):
        client = await lab.connect(name := names.name())
        instance = await add_service(client, name=service, version=version)
        for i, subject in enumerate(subjects):
            await instance.add_endpoint(name=f"endpoint{i}", subject=subject, handler=reply)
        await client.sync()
    requester = await lab.connect(names.name())
    for subject in subjects * 15:
        await requester.request(subject, timeout=5)
    lab.run(f"natslab kill {name}")

    async def work(message):
        await asyncio.sleep(0.05)

    reader = await lab.connect(names.name())
    await reader.subscribe(subject := names.subject(), cb=work, pending_msgs_limit=10)
    await reader.sync()
    for _ in range(60):
        await requester.publish(subject, b"1")
        await asyncio.sleep(0.01)


@system("latency", "wire")
async def probes(lab, names):
    subject, client = names.subject(is_ascii=True), names.name()
    lab.run(f"bench pub {subject} --msgs 200")
    lab.run("latency --server-b n1 --duration 100ms")
    lab.run(f"natslab tap {client}")
    lab.run(f"pub {subject} hello --as {client}")
