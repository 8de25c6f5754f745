async def try_unlock(unlock: Callable) -> dict[str, object]:
    """Call `unlock` for a former and a current holder, and while the lock changes hands.

    Return whether the key is still locked after each, up to the first mistake.
    """
    bucket, locked = await js.create_key_value(bucket="EXPORTS"), {}

    async def take_over() -> int:
        await js.purge_stream("KV_EXPORTS")  # like an expiry, this leaves no marker
        return await bucket.create("export", b"exporter")

    async def release(revision: int) -> None:
        try:
            await crash_tests.restart(unlock)(bucket, "export", revision)
        except nats.errors.Error as error:
            locked["raised"] = str(error)

    async def read_revision() -> int | None:
        with suppress(KeyNotFoundError):
            return (await bucket.get("export")).revision

    try:
        former, current = await take_over(), await take_over()
        await release(former)
        locked["former"] = await read_revision() == current
        if not locked["former"]:
            return locked
        await release(current)
        locked["current"] = await read_revision() is not None
        await js.purge_stream("KV_EXPORTS")
        await release(current)  # the lock has expired, and nobody has taken it
        for interleave in crash_tests.interleavings():
            _, successor = await interleave(release(await take_over()), take_over())
            if await read_revision() != successor:
                return locked | {"lost": interleave.point}
        return locked
    finally:
        await js.delete_key_value("EXPORTS")
