from collections.abc import Awaitable, Callable


async def try_watch(watch_total: Callable[..., Awaitable[int]]) -> dict[str, int | None]:
    """Return what `watch_total` returns for each customer (None after 10 s), and how many watches it used."""
    bucket, results, watches = await js.create_key_value(bucket="WATCHED"), {}, []
    start_watch = bucket.watch

    async def put(customer: str, version: int) -> None:
        await bucket.put(customer, json.dumps({"euros": 10 * version, "version": version}).encode())

    async def watch(*args, **options):
        watches.append(customer)
        if watches.count("racing") == 1:
            await put("racing", 3)
        return await start_watch(*args, **options)

    bucket.watch = watch
    try:
        for customer, version in ("other", 9), ("ahead", 5), ("behind", 1):
            await put(customer, version)
        for customer, later_versions in ("ahead", []), ("behind", [2, 3]), ("new", [3]), ("racing", []):
            query = asyncio.ensure_future(watch_total(bucket, customer, 3))
            for version in later_versions:
                await asyncio.wait([query], timeout=0.2)
                await put(customer, version)
            await asyncio.wait([query], timeout=10)
            results[customer] = None if query.cancel() else query.result()
    finally:
        await js.delete_key_value("WATCHED")
    return {**results, "watches": max(watches.count("behind"), watches.count("new"))}
