"""The doctor on real servers: every stored message can reach a reader in time."""

import asyncio
import json

from natslab.clients.workload import ignore
from natslab.loop import run
from natslab.operations.doctor import (
    backlog,
)
from tests.kit.external_nats import PASSWORD, go, until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import LOGINS, add_stream, add_worker, expect


@LOGINS
def test_filters_that_match_nothing_are_reported(deployment, system):
    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["created"]))
    for name, subject in (("outside", "order.new"), ("typo", "orders.craeted"), ("rare", "orders.refunded")):
        run(add_worker(deployment, "ORDERS", name, filter_subject=subject))
    run(add_worker(deployment, "ORDERS", "busy"))
    expected = (("filter matches nothing", "outside", "trouble"), ("filter matches nothing", "typo", "note"))
    expect(deployment.attach(system=system), *expected)


@LOGINS
def test_subjects_without_a_consumer_are_reported(deployment, system):
    deployment.start()
    run(add_stream(deployment, "JOBS", flowing=["new", "paid"], retention="workqueue"))
    run(add_worker(deployment, "JOBS", "payer", batch=1, filter_subject="jobs.paid"))
    run(add_stream(deployment, "TASKS", flowing=["paid"], retention="workqueue"))
    run(add_worker(deployment, "TASKS", "doer", batch=1, filter_subject="tasks.paid"))
    run(add_stream(deployment, "EVENTS", flowing=["new"], retention="interest"))
    expected = (("no consumer", "JOBS", "trouble"), ("no consumer", "EVENTS", "note"))
    findings = expect(deployment.attach(system=system), *expected)
    assert "jobs.new" in findings[0].evidence.text()


@LOGINS
def test_eviction_of_unread_messages_is_reported(deployment, system):
    async def slowly(msg):
        await asyncio.sleep(0.2)
        await msg.ack()

    deployment.start()
    js = run(add_stream(deployment, "ORDERS", flowing=["new"], max_msgs=50))
    run(add_worker(deployment, "ORDERS", "quick", batch=1))
    run(add_worker(deployment, "ORDERS", "slow", slowly, batch=1))
    run(js.add_consumer("ORDERS", durable_name="stopped", filter_subject="orders.new"))
    run(js.add_consumer("ORDERS", durable_name="rare", filter_subject="orders.rare"))
    until(lambda: run(js.stream_info("ORDERS")).state.first_seq > 1)
    expected = (("messages evicted", name, "trouble") for name in ("slow", "stopped"))
    expect(deployment.attach(system=system), *expected)


def test_growing_backlog_escalates_from_note_to_problem(deployment, monkeypatch):
    async def slowly(msg):
        await asyncio.sleep(0.1)
        await msg.ack()

    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["a", "b"]))
    run(add_worker(deployment, "ORDERS", "billing", slowly, batch=1))
    attached = deployment.attach()
    expect(attached, ("falling behind", "billing", "note"))
    monkeypatch.setattr(backlog, "BURST", 0.1)
    expect(attached, ("falling behind", "billing", "trouble"))


def test_consumers_that_cannot_deliver_are_reported(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", flowing=["new"]))
    run(js.add_consumer("ORDERS", durable_name="grouped", deliver_subject="to.crew", deliver_group="crew"))
    run(run(deployment.connect()).subscribe("to.crew", "workers", ignore))
    run(add_worker(deployment, "ORDERS", "ahead", deliver_policy="by_start_sequence", opt_start_seq=10**6))
    expect(
        deployment.attach(), ("not delivering", "grouped", "trouble"), ("past the end", "ahead", "trouble")
    )


def test_ignored_flow_control_is_reported_as_not_delivering(deployment):
    deployment.start()
    js = run(add_stream(deployment, "FILES", 60, payload=bytes(200_000)))
    with deployment.socket() as client:
        client.sendall(
            f"CONNECT {json.dumps({'user': 'app', 'pass': PASSWORD})}\r\nSUB to.copy 1\r\n".encode()
        )
        config = {"ack_policy": "none", "flow_control": True, "idle_heartbeat": 1}
        run(js.add_consumer("FILES", durable_name="copy", deliver_subject="to.copy", **config))
        while b"FlowControl" not in (data := client.recv(1 << 22)) and b"$JS.FC" not in data:
            pass
        attached = deployment.attach()
        until(
            lambda: "not delivering" in {finding.rule for finding in attached.refresh().problems}, pause=0.3
        )


def test_jobs_evicted_by_a_per_subject_limit_are_reported(deployment):
    async def slowly(msg):
        await msg.ack()
        await asyncio.sleep(0.2)

    deployment.start()
    for name, limit in (("JOBS", 10), ("LATEST", 1)):
        run(add_stream(deployment, name, flowing=["new"], retention="workqueue", max_msgs_per_subject=limit))
        run(add_worker(deployment, name, name.lower(), slowly, batch=1))
    expect(deployment.attach(), ("messages evicted", "jobs", "trouble"))


def test_pulling_from_a_deleted_consumer_is_a_problem(deployment):
    async def pull():
        worker = await deployment.connect("worker")
        deployment.repeat(lambda: worker.request("$JS.API.CONSUMER.MSG.NEXT.JOBS.gone", b"1", 0.1), 0.1)

    deployment.start()
    run(add_stream(deployment, "JOBS", flowing=["new"], retention="workqueue"))
    attached = deployment.attach()
    expect(attached, ("no consumer", "JOBS", "note"))
    run(pull())
    until(
        lambda: (
            [(finding.rule, finding.name) for finding in attached.refresh().problems]
            == [("no consumer", "JOBS")]
        )
    )


def test_paused_and_unread_consumers_are_notes(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", flowing=["new"]))
    for name, config in (("resting", {}), ("nightly", {}), ("picky", {"max_batch": 5})):
        go(
            f"consumer add ORDERS {name} -s {deployment.url()}",
            json.dumps({"ack_policy": "explicit", **config}),
        )
    run(js.pause_consumer("ORDERS", "resting", "2099-01-01T00:00:00Z"))
    notes = (("paused", "resting"), ("unread", "nightly"), ("unread", "picky"))
    findings = expect(deployment.attach(), *((*note, "note") for note in notes))
    assert [finding.name for finding in findings if "max_batch" in finding.sentence] == ["picky"]


def test_retries_that_fill_max_ack_pending_are_reported(deployment):
    deployment.start()
    run(add_stream(deployment, "MAIL", flowing=["new"]))
    run(add_worker(deployment, "MAIL", "mailer", lambda msg: msg.nak(0.5), max_ack_pending=5, max_deliver=50))
    run(add_worker(deployment, "MAIL", "long-job", ignore, max_ack_pending=5))
    attached = deployment.attach()
    expected = {("blocked", "mailer", "trouble"), ("blocked", "long-job", "note")}
    until(lambda: {(f.rule, f.name, f.level) for f in attached.refresh().findings} == expected, pause=0.2)
