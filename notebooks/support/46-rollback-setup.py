async def try_rollback(roll_back: Callable) -> list[tuple[bool, list[str]]]:
    """Return the result and the key's history: without a colleague's change, after some, and during one."""
    bucket, results = await js.create_key_value(bucket="FLAGS", history=10), []

    async def history(key: str) -> list[KeyValue.Entry]:
        with suppress(NoKeysError):  # nats-py can give up while the entries are still on their way
            return await KeyValue.history(bucket, key)
        return await KeyValue.history(bucket, key)

    bucket.history = history

    async def prepare() -> tuple[str, int]:
        key = uuid4().hex
        for value in "oldest", "older", "good":
            await bucket.put(key, f"{value} {key}".encode())
        await bucket.put("other", b"unrelated")
        return key, await bucket.put(key, b"bad")

    async def record(returned: bool, key: str) -> None:
        values = [entry.value.decode() for entry in await bucket.history(key)]
        results.append((returned, ["guessed" if v == "good" else v.removesuffix(f" {key}") for v in values]))

    try:
        for is_fixed in False, True:
            key, bad = await prepare()
            await bucket.put(key if is_fixed else "other", b"fixed")
            await record(await crash_tests.restart(roll_back)(bucket, key, bad), key)
        key, bad = await prepare()
        for value in b"fixed", b"bad":  # the same value can be right later
            await bucket.put(key, value)
        await record(await crash_tests.restart(roll_back)(bucket, key, bad), key)
        for interleave in crash_tests.interleavings():
            key, bad = await prepare()
            rollback = crash_tests.restart(roll_back)(bucket, key, bad)
            returned, _ = await interleave(rollback, bucket.put(key, b"fixed"))
            await record(returned, key)
    finally:
        await js.delete_key_value("FLAGS")
    return results
