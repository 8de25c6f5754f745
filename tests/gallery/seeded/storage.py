"""Buckets, object stores and copies of streams."""

import asyncio

from nats.js.api import StreamSource

from tests.gallery.recording import store, system
from tests.kit.waiting import TIMEOUT


@system("kv", "objects")
async def buckets(lab, names):
    jetstream = (await lab.connect(names.name())).jetstream()
    bucket = await jetstream.create_key_value(bucket=(name := names.stream(is_ascii=True)), history=3)
    keys = [names.subject(is_ascii=True), names.name(is_ascii=True), "mode"]
    lab.run(f"js kv watch {name} --as {names.name()}")
    lab.run(f"js kv watch {name} {keys[0]} --as {names.name()}")
    for i in range(9):
        revision = await bucket.put(keys[i % 2 * (i % 4 // 2 + 1)], b"%d" % i)
    await bucket.update(keys[0], b"9", revision)
    await bucket.delete(keys[1])
    files = await jetstream.create_object_store(names.stream(is_ascii=True))
    for kilobytes in (10, 450, 2000):
        await files.put(names.name(), bytes(kilobytes * 1000))


@system("mirrors")
async def copies(lab, names):
    client, origins = await lab.connect(names.name()), {names.stream(): names.subject(2) for _ in range(2)}
    jetstream, count = client.jetstream(), names.random.choice([3, 60])
    for name, prefix in origins.items():
        await jetstream.add_stream(name=name, subjects=[f"{prefix}.>"])
    sources = [{"name": name, "filter_subject": f"{prefix}.a"} for name, prefix in origins.items()]
    lab.run(f"js stream add {(mirror := names.stream())} --mirror {next(iter(origins))} --defaults")
    await jetstream.add_stream(
        name=(merged := names.stream()), sources=[StreamSource(**each) for each in sources]
    )
    for prefix in origins.values():
        await store(client, f"{prefix}.a", count)
    for name, total in ((mirror, count), (merged, 2 * count)):
        async with asyncio.timeout(TIMEOUT):
            while (await jetstream.stream_info(name)).state.messages < total:
                await asyncio.sleep(0.05)
    await jetstream.delete_msg(next(iter(origins)), 2)
