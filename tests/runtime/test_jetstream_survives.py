"""A file stream survives a server crash: no acknowledged message is lost, and the views recover."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

import nats.errors
import pytest

from natslab.loop import loop, run
from natslab.runtime.lab import Lab
from natslab.tape.event import Ack
from tests.kit.agreeing import agree, call
from tests.kit.waiting import TIMEOUT, wait_until


@pytest.mark.slow
@pytest.mark.parametrize("rounds", [3, pytest.param(20, marks=pytest.mark.soak)])
def test_acknowledged_messages_survive_sigkill(lab: Lab, wait_for: Callable[..., float], rounds: int) -> None:
    run(call(lab, "STREAM.CREATE.ORDERS", {"name": "ORDERS", "subjects": ["orders.>"], "storage": "file"}))
    run(
        call(
            lab,
            "CONSUMER.CREATE.ORDERS.billing",
            {
                "stream_name": "ORDERS",
                "config": {"durable_name": "billing", "ack_policy": "explicit", "ack_wait": int(30e9)},
            },
        )
    )
    acknowledged: dict[int, bytes] = {}
    settled: set[int] = set()
    going = True

    async def publish() -> None:
        js = (await lab.client("writer")).jetstream()
        n = 0
        while going:
            n += 1
            body = f"order {n}".encode()
            try:
                ack = await js.publish("orders.new", body, timeout=0.3)
            except (TimeoutError, nats.errors.Error):
                await asyncio.sleep(0.01)
                continue
            acknowledged[ack.seq] = body

    async def consume() -> None:
        client = await lab.client("worker")
        sub = await client.jetstream().pull_subscribe_bind("billing", stream="ORDERS")
        while going:
            try:
                for msg in await sub.fetch(10, timeout=0.3):
                    await msg.ack_sync(timeout=0.3)
                    settled.add(msg.metadata.sequence.stream)
            except (TimeoutError, nats.errors.Error):
                await asyncio.sleep(0.01)

    tasks = [asyncio.run_coroutine_threadsafe(work(), loop().asyncio) for work in (publish, consume)]
    server = lab.server("n1")
    for _ in range(rounds):
        before = len(acknowledged), len(settled)
        wait_for(lambda: len(acknowledged) > before[0] + 20 and len(settled) > before[1] + 20)  # noqa: B023
        server.kill()
        server.start()
    before = len(acknowledged), len(settled)
    wait_for(lambda: len(acknowledged) > before[0] + 20 and len(settled) > before[1])
    going = False
    for task in tasks:
        task.result(TIMEOUT)

    async def stored() -> dict[int, bytes]:
        js = (await lab.client("tester")).jetstream()
        return {seq: (await js.get_msg("ORDERS", seq)).data or b"" for seq in acknowledged}

    assert run(stored()) == acknowledged
    lab.settle(5)
    agree(lab, "ORDERS", "billing")
    info = run(call(lab, "STREAM.INFO.ORDERS"))
    stream = lab.view("stream", "ORDERS").state.streams["ORDERS"]
    assert stream.messages == info["state"]["messages"]
    assert stream.last == info["state"]["last_seq"]


@pytest.mark.slow
def test_a_report_from_before_a_restart_loses_no_messages():
    with Lab.start() as lab:
        reports = []
        lab._monitor.add_listener(reports.append)
        lab.run("stream add S --subjects s --defaults")
        outdated = wait_until(lambda: next((report for report in reports if report.present), None))
        lab.run("pub s x -J --count 2")
        lab.settle(TIMEOUT)
        lab.server("n1").kill()
        lab.server("n1").start()

        async def deliver_late():
            head = lab.tape.head
            lab._streams._on_report(outdated)
            return lab.tape.between(head, lab.tape.head)

        assert not [event for event in run(deliver_late()) if getattr(event, "what", "") == "stream"]
        assert lab.view("stream", "S").state.streams["S"].kept == [1, 2]


@pytest.mark.slow
def test_an_ack_right_after_a_restart_is_observed():
    async def publish_and_ack(lab):
        async with await nats.connect(**lab.login) as client:
            js = client.jetstream()
            await js.add_stream(name="S", subjects=["s"])
            await js.publish("s", b"x")
            subscription = await js.pull_subscribe("s", "C")
            (message,) = await subscription.fetch(1, timeout=TIMEOUT)
            await message.ack_sync(TIMEOUT)

    with Lab.start() as lab:
        lab.server("n1").restart()
        run(publish_and_ack(lab))
        lab.settle(TIMEOUT)
        acks = [event for event in lab.tape.between(0, lab.tape.head) if isinstance(event, Ack)]
        assert [(ack.seq, ack.verb, ack.how) for ack in acks] == [(1, "ack", "observed")]
