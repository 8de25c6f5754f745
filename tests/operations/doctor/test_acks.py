"""The doctor on real servers: every consumer turns deliveries into acks."""

import pytest

from natslab.clients.workload import ignore
from natslab.loop import run
from tests.kit.external_nats import until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import LOGINS, add_stream, add_worker, expect


@pytest.mark.slow
@LOGINS
def test_missing_acks_are_found_far_below_max_ack_pending(deployment, system):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 20))
    run(add_worker(deployment, "ORDERS", "billing", ignore, ack_wait=0.3))
    run(add_worker(deployment, "ORDERS", "long-job", ignore, ack_wait=600))
    attached = deployment.attach(system=system)
    expect(attached, ("never acks", "billing", "trouble"))
    assert attached.view("acks").describe().startswith("billing: ")


def test_push_consumer_that_never_acks_is_reported(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", 5))
    run(run(deployment.connect()).subscribe("to.billing", cb=ignore))
    run(js.add_consumer("ORDERS", durable_name="billing", deliver_subject="to.billing", ack_wait=0.3))
    expect(deployment.attach(), ("never acks", "billing", "trouble"))


@pytest.mark.slow
@pytest.mark.parametrize(("attempts", "handle"), [(3, lambda msg: msg.nak()), (1, ignore)])
def test_reaching_max_deliver_is_reported(deployment, attempts, handle):
    async def fail_once(msg):
        await (msg.nak() if msg.metadata.sequence.stream == 2 else msg.ack())

    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["new"]))
    run(add_worker(deployment, "ORDERS", "billing", handle, max_deliver=attempts, ack_wait=0.2))
    run(add_worker(deployment, "ORDERS", "audit", fail_once, max_deliver=2))
    expect(deployment.attach(), ("gives up", "billing", "trouble"), ("gives up", "audit", "note"))


@pytest.mark.slow
@LOGINS
@pytest.mark.parametrize("max_msgs", [-1, 200], ids=["growing", "at its limit"])
def test_redeliveries_of_a_filtered_consumer_are_reported(deployment, system, max_msgs):
    async def third_time(msg):
        await (msg.ack() if msg.metadata.num_delivered == 3 else msg.nak())

    deployment.start()
    js = run(
        add_stream(deployment, "ORDERS", flowing=["a", "b", "c", "d", "e", "f", "new"], max_msgs=max_msgs)
    )
    run(add_worker(deployment, "ORDERS", "billing", third_time, batch=1, filter_subject="orders.new"))
    run(add_worker(deployment, "ORDERS", "packing", batch=1, filter_subject="orders.a"))
    until(lambda: run(js.stream_info("ORDERS")).state.last_seq > 400)
    expect(deployment.attach(system=system), ("redelivers", "billing", "trouble"))


def test_stuck_ack_floor_is_reported(deployment):
    async def all_but_one(msg):
        if msg.metadata.sequence.stream != 3:
            await msg.ack()

    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["new"]))
    run(add_worker(deployment, "ORDERS", "billing", all_but_one, batch=1, ack_wait=0.3))
    expect(deployment.attach(), ("ack floor stuck", "billing", "trouble"))


def test_a_delayed_nak_is_only_a_note(deployment):
    async def later(msg):
        await (msg.ack() if msg.metadata.num_delivered > 1 else msg.nak(delay=1.5))

    deployment.start()
    run(add_stream(deployment, "REMINDERS", flowing=["new"]))
    run(add_worker(deployment, "REMINDERS", "sender", later, batch=1))
    expect(deployment.attach(), ("redelivers", "sender", "note"))


def test_missing_acks_are_found_when_messages_expire_first(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["new"], max_age=1, duplicate_window=1))
    run(add_worker(deployment, "ORDERS", "billing", ignore, batch=1))
    run(add_worker(deployment, "ORDERS", "packing", batch=1))
    expect(deployment.attach(), ("never acks", "billing", "trouble"))
