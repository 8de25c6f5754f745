import uuid

from natslab.course import crash_tests


async def try_vouchers(redeem: Callable, restore: Callable) -> dict:
    """Call the functions in sequence, at the same time and with crashes, and return what happened."""
    vouchers = await js.create_key_value(bucket="VOUCHERS")
    results = {"calls": {}, "races": [], "repeats": [], "crashes": []}

    async def call(action: str, order_id: str) -> bool | None:
        """Call a function in a new process. Like the worker, call it again after a NATS error."""
        for attempts_left in 2, 1, 0:
            try:
                return await crash_tests.restart(redeem if action == "do" else restore)(vouchers, order_id)
            except nats.errors.Error:
                if not attempts_left:
                    raise

    async def is_in_use(order_id: str) -> bool:
        try:
            return (await vouchers.get(order_id)).value == b"used"
        except KeyNotFoundError:
            return False

    try:
        await call("do", earlier := uuid.uuid4().hex)
        for calls in "do-undo", "do-undo-undo", "undo-do", "do-undo-do", "do", "do-do":
            order_id = uuid.uuid4().hex
            replies = [(action, await call(action, order_id)) for action in calls.split("-")]
            redeemed = [reply for action, reply in replies if action == "do"]
            results["calls"][calls] = redeemed, await is_in_use(order_id)
        results["earlier order"] = await is_in_use(earlier)
        if not results["earlier order"]:
            return results
        for first, second in ("do", "undo"), ("undo", "do"), ("do", "do"):
            for interleave in crash_tests.interleavings():
                order_id = uuid.uuid4().hex
                replies = await interleave(call(first, order_id), call(second, order_id))
                if first == second:
                    results["repeats"].append((replies, await is_in_use(order_id)))
                else:
                    await call("do", order_id)
                    results["races"].append((first, interleave.point, await is_in_use(order_id)))
        for crash in crash_tests.crashes():
            await call("undo", order_id := uuid.uuid4().hex)
            await crash(call("do", order_id))
            results["crashes"].append((crash.point, await is_in_use(order_id)))
    finally:
        await js.delete_key_value("VOUCHERS")
    return results
