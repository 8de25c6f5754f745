async def send_price(request):
    await request.respond(request.subject.encode())


async def last_job(use_spare):
    """Drain a worker whose handler still has to send a request. Return the outcome of that request."""
    worker = await nats.connect(lab.url, name="worker")
    draining, results = asyncio.Event(), []

    async def handle(job):
        await draining.wait()
        try:
            await (spare if use_spare else worker).request("price.tea", timeout=10)
            results.append("a reply")
        except nats.errors.Error as error:
            results.append(type(error).__name__)

    await worker.subscribe("last.job", cb=handle)
    await worker.publish("last.job", b"")
    await flush_twice(worker)
    shutdown = asyncio.create_task(worker.drain())
    while not worker.is_draining:
        await asyncio.sleep(0)
    draining.set()
    await shutdown
    return results[0]
