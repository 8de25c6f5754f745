import asyncio
import uuid
from collections.abc import Awaitable, Callable

from natslab.course import crash_tests


async def try_handler(handler: Callable[[Msg], Awaitable[None]]) -> dict[str, list[dict]]:
    """Deliver each of several sales twice, each time as if to a new process. Return each sale's invoices."""
    await sales.add_stream(name="SALES", subjects=["sales.>"], storage="memory")

    async def sell(payload: bytes, trace: dict, run_first: Callable = asyncio.ensure_future) -> list[dict]:
        ack = await sales.publish("sales.made", payload, headers={**trace, "Nats-Msg-Id": uuid.uuid4().hex})
        for run, response in (run_first, b"-NAK"), (asyncio.ensure_future, b"+ACK"):
            (msg,) = await subscription.fetch(1, timeout=10)
            await run(crash_tests.restart(handler, keep=[trace_headers])(msg))
            if msg.is_acked:  # by the handler, so there is no redelivery
                break
            await invoicing.request(msg.reply, response, timeout=10)
            info = await subscription.consumer_info()
            if not info.num_ack_pending:
                break
        last = (await sales.stream_info("SALES")).state.last_seq
        events = [await sales.get_msg("SALES", seq) for seq in range(ack.seq + 1, last + 1)]
        return [
            {"same payload": event.data == payload, "sale": trace, "headers": event.headers or {}}
            for event in events
            if event.subject == "sales.invoiced"
        ]

    try:
        subscription, trace = await sales.pull_subscribe("sales.made", "invoices"), trace_headers()
        results = {"a sale that is delivered twice": await sell(b"tea", trace)}
        results["a second sale with the same payload and trace"] = await sell(b"tea", trace)
        if all(results.values()):
            for crash in crash_tests.crashes():
                stored = await sell(b"mug %d" % crash.number, trace_headers(), crash)
                results[f"a sale whose handler crashed {crash.point}"] = stored
        return results
    finally:
        await sales.delete_stream("SALES")
