"""The doctor on real servers: every limit has headroom, and nothing leaks."""

import asyncio
import contextlib
import datetime
import itertools

import nats.errors
import pytest
import trustme

from natslab import Lab
from natslab.errors import ClientError
from natslab.loop import run
from natslab.operations.doctor import (
    leaks,
)
from tests.kit.external_nats import go, until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import LOGINS, add_stream, add_worker, expect

pytestmark = pytest.mark.slow


@pytest.mark.parametrize(
    ("settings", "storage", "name", "system"),
    [
        ({"jetstream": "max_file_store: 200KB"}, "file", "e1", "watcher"),
        ({"jetstream": "max_memory_store: 200KB"}, "memory", "e1", "watcher"),
        ({"shop": "jetstream {max_file: 200KB}"}, "file", "SHOP", "watcher"),
        ({"shop": "jetstream {max_mem: 200KB}"}, "memory", "SHOP", None),
    ],
)
def test_storage_is_reported_nearly_full_then_full(deployment, settings, storage, name, system):
    deployment.start(**settings)
    js = run(add_stream(deployment, "ORDERS", 35, payload=bytes(5000), storage=storage))
    attached = deployment.attach(system=system)
    expect(attached, ("nearly full", name, "note"))
    with contextlib.suppress(nats.js.errors.APIError):
        while True:
            run(js.publish("orders.new", bytes(5000)))
    (finding,) = expect(attached, ("full", name, "trouble"))
    go(finding.line)


def test_limits_reached_by_design_are_not_reported(deployment):
    deployment.start(jetstream="max_file_store: 100KB")
    js = run(add_stream(deployment, "RING", 200, payload=bytes(1000), max_bytes=95_000))
    run(add_stream(deployment, "ARCHIVE", 20, max_msgs=10, storage="memory"))
    run(js.update_stream(run(js.stream_info("ARCHIVE")).config, sealed=True))
    attached = deployment.attach()
    expect(attached)
    assert "rejects" not in attached.view("stream").describe()


def test_a_full_work_queue_is_backpressure_while_it_is_drained(deployment):
    async def slowly(msg):
        await asyncio.sleep(0.2)
        await msg.ack()

    deployment.start()
    run(
        add_stream(deployment, "JOBS", 10, flowing=["new"], retention="workqueue", max_msgs=10, discard="new")
    )
    attached = deployment.attach()
    run(add_worker(deployment, "JOBS", "crew", slowly, batch=1))
    expect(attached, ("full", "JOBS", "note"))


@LOGINS
@pytest.mark.parametrize(("limit", "name"), [("max_streams", "SHOP"), ("max_consumers", "ORDERS")])
def test_creation_limit_is_a_problem_once_requests_fail(deployment, system, limit, name):
    deployment.start(shop=f"jetstream {{{limit}: 1}}")
    js = run(add_stream(deployment, "ORDERS"))
    run(js.add_consumer("ORDERS", durable_name="first"))
    attached = deployment.attach(system=system)
    expect(attached, ("at limit", name, "note"))
    for _ in range(2):
        with pytest.raises(nats.js.errors.APIError):
            run(
                js.add_stream(name="MORE")
                if name == "SHOP"
                else js.add_consumer("ORDERS", durable_name="more")
            )
    expect(attached, ("at limit", name, "trouble"))


def test_connection_subscription_and_pull_limits_are_reported(deployment):
    deployment.start(conf="max_connections: 5, max_subscriptions: 10")
    js = run(add_stream(deployment, "ORDERS"))
    run(js.add_consumer("ORDERS", durable_name="crowded", max_waiting=2))
    run(js.add_consumer("ORDERS", durable_name="alone", max_waiting=1))
    greedy, puller = run(deployment.connect("greedy")), run(deployment.connect("puller"))
    for n in range(10):
        run(greedy.subscribe(f"news.{n}"))
    run(puller.subscribe("_INBOX.pull"))
    for name in ("crowded", "crowded", "alone"):
        run(puller.publish(f"$JS.API.CONSUMER.MSG.NEXT.ORDERS.{name}", b"1", reply="_INBOX.pull"))
    expect(deployment.attach(), *(("full", name, "trouble") for name in ("e1", "greedy", "crowded")))


def test_connection_limit_in_an_account_jwt_is_reported():
    with Lab.up(auth="jwt", watch=False) as lab:
        go("natslab account add TEAM --connections 2")
        go("natslab user add joe --account TEAM")
        for _ in range(2):
            go("sub news --user joe")
        findings = until(lambda: run(lab.survey.poll()).findings)
        assert [(finding.rule, finding.name) for finding in findings] == [("full", "TEAM")]


def test_full_jetstream_tier_is_reported(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Lab.up(auth="jwt", watch=False) as lab:
        go("auth account add TEAM")
        go("auth account edit TEAM --jetstream --js-tier 1 --js-disk 20KB --js-memory 1MB")
        go("auth user add joe TEAM")
        go("auth user credential joe.creds joe TEAM")
        go("auth account push TEAM")
        go("stream add ORDERS --subjects orders --max-age 1h --defaults --creds joe.creds")
        with pytest.raises(ClientError):
            go(f"pub orders {'x' * 1000} --count 30 -J --creds joe.creds")
        findings = run(lab.survey.poll()).problems
        assert [(finding.rule, finding.name, finding.kind) for finding in findings] == [
            ("full", "TEAM", "account, tier R1")
        ]


@pytest.mark.parametrize(("days", "level"), [(-1, "trouble"), (2, "note"), (90, None)])
def test_certificate_expiry_level_depends_on_days_left(deployment, tmp_path, days, level):
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)
    pem = tmp_path / "server.pem"
    trustme.CA().issue_cert("127.0.0.1", not_after=end).private_key_and_cert_chain_pem.write_to_path(pem)
    tls = f'tls {{cert_file: "{pem}", key_file: "{pem}"}}'
    deployment.start(conf=f'leafnodes {{listen: "{deployment.address("e1", "leaf")}", {tls}}}')
    expect(deployment.attach(), *([("expiry", "e1", level)] if level else []))


def test_inbox_leak_is_reported_but_many_subjects_are_not(deployment):
    async def start():
        leaky, bridge = await deployment.connect("leaky"), await deployment.connect("bridge")
        js, numbers = await add_stream(deployment, "ORDERS", storage="memory"), itertools.count()

        async def grow():
            await leaky.subscribe(leaky.new_inbox())
            await bridge.subscribe(f"device.{next(numbers)}")
            await js.add_consumer("ORDERS", inactive_threshold=600)

        for _ in range(leaks.MIN_COUNT):
            await grow()
        deployment.repeat(grow)

    deployment.start()
    run(start())
    expect(
        deployment.attach(), ("subscription leak", "leaky", "trouble"), ("consumer leak", "ORDERS", "note")
    )


def test_connection_leak_is_reported_but_a_pool_is_not(deployment, monkeypatch):
    async def start():
        for _ in range(12):
            await deployment.connect("pool")
        deployment.repeat(lambda: deployment.connect("api"), 0.1)

    monkeypatch.setattr(leaks, "MIN_COUNT", 10)
    deployment.start()
    run(start())
    expect(deployment.attach(), ("connection leak", "api", "note"))


def test_full_stream_that_replaces_messages_is_only_a_note(deployment):
    deployment.start()
    config = {"flowing": ["new"], "max_msgs": 1, "max_msgs_per_subject": 1, "discard": "new"}
    run(add_stream(deployment, "LATEST", **config))
    run(add_stream(deployment, "FIRST", **config, discard_new_per_subject=True))
    expect(deployment.attach(), ("full", "LATEST", "note"), ("full", "FIRST", "trouble"))
