import itertools

from natslab.course import crash_tests

refund_ids = itertools.count(1)


async def rehearse(forward) -> dict[int, dict]:
    """Return, by refund, its fault, how often the stream stored it, and whether it was marked as copied."""
    report = {}

    async def attempt(number: int) -> None:
        def mark_copied() -> None:
            crash_tests.step("marked the refund")
            report[number]["copied"] = True

        if not report.setdefault(number, {"fault": "", "stored": 0, "copied": False})["copied"]:
            with suppress(TimeoutError, nats.errors.Error):  # a new process remembers nothing
                await asyncio.wait_for(crash_tests.restart(forward)({"id": number, "euros": 20}, mark_copied), 10)

    await rejection(js.delete_stream("REFUNDS"))
    first = asyncio.ensure_future(attempt(number := next(refund_ids)))
    await asyncio.wait([first], timeout=1)  # it may retry until the stream exists
    await rejection(js.add_stream(name="REFUNDS", subjects=["refunds.*"]))
    await first
    await attempt(number)
    report[number]["fault"] = "an unavailable stream"
    for crash in crash_tests.crashes():
        await crash(attempt(number := next(refund_ids)))
        await attempt(number)
        report[number]["fault"] = f"a crash {crash.point}"
    for seq in range(1, (await js.publish("refunds.end")).seq):
        with suppress(NotFoundError, ValueError, TypeError, KeyError):
            refund = json.loads((await js.get_msg("REFUNDS", seq)).data)
            report[refund["id"]]["stored"] += refund["euros"] == 20
    return report
