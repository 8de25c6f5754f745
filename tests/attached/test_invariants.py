"""Each invariant of the doctor, violated on a real server, beside a healthy setup that looks similar."""

import asyncio
import contextlib
import datetime
import json
import os
import random
import re
import signal
import string

import nats.errors
import pytest
import trustme
from nats.js.api import ExternalStream, StreamSource

from natslab import Lab
from natslab.errors import ClientError
from natslab.loop import run
from natslab.servers.clients.workload import ignore
from natslab.sources.diagnosis import (
    backlog,
    consumers,
    coverage,
    error_counters,
    limits,
    links,
    replication,
    servers,
)
from natslab.sources.diagnosis.reports import is_inbox
from natslab.views import overview
from tests.kit import deployment as kit
from tests.kit.foreign import PASSWORD, Foreign, go, until
from tests.views import pictures

LOGINS = pytest.mark.parametrize("system", ["watcher", None], ids=["two logins", "account only"])


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    for module in (backlog, consumers, coverage, error_counters, limits, links, replication):
        monkeypatch.setattr(module, "LATELY", 1.0)
    monkeypatch.setattr(replication, "CATCH_UP", 0.5)
    monkeypatch.setattr(servers, "RESTART", 0.5)
    monkeypatch.setattr(pictures, "keep", lambda *_: None)  # real figures differ from run to run


def expect(attached, *expected):
    """Wait until trends can be judged and the findings are exactly these: rule, name and level."""
    latest = set()

    def agrees():
        latest.clear()
        latest.update((finding.rule, finding.name, finding.level) for finding in attached.look().findings)
        return attached.survey.round.watched > 1.2 and latest == set(expected)

    with contextlib.suppress(AssertionError):
        until(agrees, 20, 0.2)
    assert latest == set(expected)
    findings = attached.survey.overview.findings
    assert all(finding.advice and finding.evidence.figure for finding in findings)
    pictures.check(overview, attached.view("overview").state)
    return findings


async def add_stream(deployment, name, messages=0, *, flowing=(), payload=b"x", **config):
    """Add a stream on `name.*`, store so many messages, and keep publishing on the tokens in `flowing`."""
    js = await deployment.jetstream()
    prefix = name.lower()
    await js.add_stream(name=name, **{"subjects": [f"{prefix}.*"], "max_age": 3600, **config})
    with contextlib.suppress(nats.js.errors.APIError):
        for _ in range(messages):
            await js.publish(f"{prefix}.new", payload)

    async def publish():
        for token in flowing:
            await js.publish(f"{prefix}.{token}", payload)

    if flowing:
        deployment.repeat(publish)
    return js


async def ack(msg):
    await msg.ack()


async def add_worker(deployment, stream, name, handle=ack, batch=20, **config):
    js = await deployment.jetstream()
    await js.add_consumer(stream, durable_name=name, **config)
    subscription = await js.pull_subscribe_bind(name, stream)

    async def work():
        for msg in await subscription.fetch(batch, timeout=0.3):
            await handle(msg)

    deployment.repeat(work, 0.001)


# --- every limit has headroom


@pytest.mark.parametrize(
    ("settings", "storage", "name", "system"),
    [
        ({"jetstream": "max_file_store: 200KB"}, "file", "e1", "watcher"),
        ({"jetstream": "max_memory_store: 200KB"}, "memory", "e1", "watcher"),
        ({"shop": "jetstream {max_file: 200KB}"}, "file", "SHOP", "watcher"),
        ({"shop": "jetstream {max_mem: 200KB}"}, "memory", "SHOP", None),
    ],
)
def test_storage_that_refuses_publishes(deployment, settings, storage, name, system):
    deployment.start(**settings)
    js = run(add_stream(deployment, "ORDERS", 35, payload=bytes(5000), storage=storage))
    attached = deployment.attach(system=system)
    expect(attached, ("nearly full", name, "note"))
    with contextlib.suppress(nats.js.errors.APIError):
        while True:
            run(js.publish("orders.new", bytes(5000)))
    (finding,) = expect(attached, ("full", name, "trouble"))
    go(finding.line)


def test_limits_that_are_reached_by_design(deployment):
    deployment.start(jetstream="max_file_store: 100KB")
    js = run(add_stream(deployment, "RING", 200, payload=bytes(1000), max_bytes=95_000))
    run(add_stream(deployment, "ARCHIVE", 20, max_msgs=10, storage="memory"))
    run(js.update_stream(run(js.stream_info("ARCHIVE")).config, sealed=True))
    attached = deployment.attach()
    expect(attached)
    assert "refuses" not in attached.view("stream").describe()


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
def test_a_limit_on_creation_is_a_trouble_once_requests_fail(deployment, system, limit, name):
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


def test_limits_of_connections_subscriptions_and_pull_requests(deployment):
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


def test_limits_in_an_account_jwt():
    with Lab.up(auth="jwt", watch=False) as lab:
        go("natslab account add TEAM --connections 2")
        go("natslab user add joe --account TEAM")
        for _ in range(2):
            go("sub news --user joe")
        findings = until(lambda: run(lab.survey.poll()).findings)
        assert [(finding.rule, finding.name) for finding in findings] == [("full", "TEAM")]


def test_a_tier_that_is_full(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Lab.up(auth="jwt", watch=False) as lab:
        go("auth account add TEAM")
        go("auth account edit TEAM --jetstream --js-tier 1 --js-disk 20KB")
        go("auth user add joe TEAM")
        go("auth user credential joe.creds joe TEAM")
        go("auth account push TEAM")
        go("stream add ORDERS --subjects orders --max-age 1h --defaults --creds joe.creds")
        with pytest.raises(ClientError):
            go(f"pub orders {'x' * 1000} --count 30 -J --creds joe.creds")
        findings = run(lab.survey.poll()).troubles
        assert [(finding.rule, finding.name, finding.kind) for finding in findings] == [
            ("full", "TEAM", "account, tier R1")
        ]


@pytest.mark.parametrize(("days", "level"), [(-1, "trouble"), (2, "note"), (90, None)])
def test_certificate_expiry(deployment, tmp_path, days, level):
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(days=days)
    pem = tmp_path / "server.pem"
    trustme.CA().issue_cert("127.0.0.1", not_after=end).private_key_and_cert_chain_pem.write_to_path(pem)
    tls = f'tls {{cert_file: "{pem}", key_file: "{pem}"}}'
    deployment.start(conf=f'leafnodes {{listen: "{deployment.address("e1", "leaf")}", {tls}}}')
    expect(deployment.attach(), *([("expiry", "e1", level)] if level else []))


# --- every configured link is alive and advancing


def test_a_route_that_never_connects(deployment):
    deployment.start("e1", deployment.cluster("e1", "e1", "e2", "e3"), jetstream=None)
    deployment.start("e2", deployment.cluster("e2", "e1"), jetstream=None)
    attached = deployment.attach()
    expect(attached, ("route down", "e1", "trouble"))
    assert "e1 is down" in attached.view("topology").describe()
    deployment.start("e3", deployment.cluster("e3", "e1"), jetstream=None)
    expect(attached)


def test_a_gateway_that_never_connects(deployment):
    deployment.start("e1", deployment.gateway("e1", "e1", "w1"), jetstream=None)
    attached = deployment.attach()
    expect(attached, ("gateway down", "W1", "trouble"))
    deployment.start("w1", deployment.gateway("w1", "e1"), jetstream=None)
    expect(attached)


def test_a_refused_leafnode_from_both_ends(deployment):
    deployment.start("hub", deployment.hub("hub"), jetstream=None)
    deployment.start("edge", deployment.leaf("hub", [("app", "SHOP")], "wrong"), jetstream=None)
    (finding,) = expect(deployment.attach(on="edge"), ("leafnode down", "edge", "trouble"))
    assert deployment.address("hub", "leaf") in finding.evidence.text()
    hub = deployment.attach(on="hub")
    (finding,) = until(lambda: hub.look().troubles)
    assert (finding.rule, finding.kind[:8]) == ("closed by the server", "leafnode")


def test_an_inbound_leafnode_does_not_hide_a_missing_remote(deployment):
    remote = f'remotes: [{{url: "nats://{deployment.address("gone", "leaf")}", account: SHOP}}]'
    deployment.start(
        "e1", f'leafnodes {{listen: "{deployment.address("e1", "leaf")}", {remote}}}', jetstream=None
    )
    deployment.start("edge", deployment.leaf("e1"), jetstream=None)
    attached = deployment.attach()
    until(lambda: len(attached.look().servers) == 2)
    expect(attached, ("leafnode down", "e1", "trouble"))


@LOGINS
def test_mirrors_and_sources_that_copy_nothing(deployment, system):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", 500))
    run(add_stream(deployment, "NEWS", flowing=["new"]))
    copy = {"max_age": 3600}
    run(js.add_stream(name="GOOD", mirror=StreamSource("NEWS"), **copy))
    run(js.add_stream(name="RARE", sources=[StreamSource("NEWS", filter_subject="news.rare")], **copy))
    run(
        js.add_stream(
            name="FAR", sources=[StreamSource("X", external=ExternalStream("$JS.edge.API"))], **copy
        )
    )
    run(js.add_stream(name="COPY", mirror=StreamSource("ORDERS"), **copy))
    until(lambda: run(js.stream_info("COPY")).state.last_seq == 500)
    run(js.delete_stream("ORDERS"))
    run(add_stream(deployment, "ORDERS", 3))
    attached = deployment.attach(system=system)
    expect(attached, ("origin lost", "FAR", "trouble"), ("mirror ahead", "COPY", "trouble"))
    rows = attached.view("mirrors").table().rows
    assert {row[0] for row in rows[1:3]} == {"FAR", "COPY"}


def test_a_source_whose_origin_was_recreated(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", 2000))
    run(js.add_stream(name="ALL", sources=[StreamSource("ORDERS")], max_age=3600))
    until(lambda: run(js.stream_info("ALL")).state.messages == 2000)
    run(js.delete_stream("ORDERS"))
    run(add_stream(deployment, "ORDERS", 1, flowing=["new"]))
    expect(deployment.attach(), ("copy stalled", "ALL", "trouble"))


def test_links_with_only_the_three_basic_reports(deployment, monkeypatch):
    monkeypatch.setattr(kit, "WATCHER", re.sub(r"\*\.(ROUTEZ|GATEWAYZ|LEAFZ)", r"none.\1", kit.WATCHER))
    monkeypatch.setattr(kit, "WATCHER", kit.WATCHER.replace("SERVER.*.", "SERVER.PING.", 3))
    deployment.start("e1", deployment.gateway("e1", "w1", "gone") + deployment.hub("e1"), jetstream=None)
    deployment.start("w1", deployment.gateway("w1", "e1"), jetstream=None)
    deployment.start("edge", deployment.leaf("e1"), jetstream=None)
    attached = deployment.attach()
    until(lambda: len(attached.look().servers) == 3)
    expect(attached, ("gateway down", "GONE", "trouble"))
    wires = attached.view("topology").state.wires
    assert {key: wire.type for key, wire in wires.items()} == {"e1>w1": "gateway", "edge>e1": "leafnode"}
    assert "Violation" not in deployment.log()


@pytest.mark.parametrize(("deadline", "rule"), [("10m", "not reading"), ("200ms", "server errors")])
def test_a_leafnode_that_stops_reading(deployment, deadline, rule):
    deployment.start("e1", deployment.hub("e1") + f'write_deadline: "{deadline}"', jetstream=None)
    deployment.start("edge", deployment.leaf("e1", [("app", "SHOP")]), jetstream=None)
    run(run(deployment.connect(on="edge")).subscribe("ticks", cb=ignore))
    feed, attached = run(deployment.connect()), deployment.attach()
    until(lambda: run(answers(feed, "ticks")))
    deployment.processes["edge"].send_signal(signal.SIGSTOP)
    for _ in range(40):
        run(feed.publish("ticks", os.urandom(500_000)))
    if rule == "not reading":  # both of its reports have to show the backlog
        attached = deployment.attach()
    until(lambda: [finding.rule for finding in attached.look().troubles] == [rule], pause=0.3)


async def answers(client, subject):
    """Whether a subscriber of the subject is known."""
    try:
        await client.request(subject, timeout=0.1)
    except nats.errors.Error as error:
        return not isinstance(error, nats.errors.NoRespondersError)


def test_replicas_that_are_offline_or_missing(tmp_path, monkeypatch):
    monkeypatch.setattr(replication, "ELECTION", 3.0)
    monkeypatch.setattr(replication, "RESTART", 0.0)
    with Foreign(tmp_path, 3) as shop:
        js = run(shop.connect("maker")).jetstream(timeout=1)

        def create():
            with contextlib.suppress(nats.errors.Error):
                return run(js.add_stream(name="SAFE", num_replicas=3, max_msgs=10))

        until(create)
        attached = shop.attach("app", "admin")
        expect(attached)
        conf = tmp_path / "e3.conf"
        conf.write_text(re.sub(r"jetstream \{.*\}", "", conf.read_text()))
        shop.processes["e3"].send_signal(signal.SIGHUP)
        until(
            lambda: ("replica offline", "e3") in {(f.rule, f.name) for f in attached.look().troubles}, 60, 0.3
        )
        go("server cluster peer-remove e3 -f")
        until(
            lambda: ("replica missing", "SAFE") in {(f.rule, f.name) for f in attached.look().troubles},
            60,
            0.3,
        )


# --- every consumer turns deliveries into acks


@LOGINS
def test_no_acks_far_below_max_ack_pending(deployment, system):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 20))
    run(add_worker(deployment, "ORDERS", "billing", ignore, ack_wait=0.3))
    run(add_worker(deployment, "ORDERS", "long-job", ignore, ack_wait=600))
    attached = deployment.attach(system=system)
    expect(attached, ("never acks", "billing", "trouble"))
    assert attached.view("acks").describe().startswith("billing: ")


def test_a_push_consumer_that_never_acks(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", 5))
    run(run(deployment.connect()).subscribe("to.billing", cb=ignore))
    run(js.add_consumer("ORDERS", durable_name="billing", deliver_subject="to.billing", ack_wait=0.3))
    expect(deployment.attach(), ("never acks", "billing", "trouble"))


@pytest.mark.parametrize(("attempts", "handle"), [(3, lambda msg: msg.nak()), (1, ignore)])
def test_every_message_reaches_max_deliver(deployment, attempts, handle):
    async def fail_once(msg):
        await (msg.nak() if msg.metadata.sequence.stream == 2 else msg.ack())

    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["new"]))
    run(add_worker(deployment, "ORDERS", "billing", handle, max_deliver=attempts, ack_wait=0.2))
    run(add_worker(deployment, "ORDERS", "audit", fail_once, max_deliver=2))
    expect(deployment.attach(), ("gives up", "billing", "trouble"), ("gives up", "audit", "note"))


@LOGINS
@pytest.mark.parametrize("max_msgs", [-1, 200], ids=["growing", "at its limit"])
def test_redeliveries_behind_a_filter(deployment, system, max_msgs):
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


def test_one_message_holds_the_ack_floor(deployment):
    async def all_but_one(msg):
        if msg.metadata.sequence.stream != 3:
            await msg.ack()

    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["new"]))
    run(add_worker(deployment, "ORDERS", "billing", all_but_one, batch=1, ack_wait=0.3))
    expect(deployment.attach(), ("ack floor stuck", "billing", "trouble"))


# --- every stored message can reach a reader in time


@LOGINS
def test_filters_that_match_nothing(deployment, system):
    deployment.start()
    run(add_stream(deployment, "ORDERS", flowing=["created"]))
    for name, subject in (("outside", "order.new"), ("typo", "orders.craeted"), ("rare", "orders.refunded")):
        run(add_worker(deployment, "ORDERS", name, filter_subject=subject))
    run(add_worker(deployment, "ORDERS", "busy"))
    expected = (("filter matches nothing", "outside", "trouble"), ("filter matches nothing", "typo", "note"))
    expect(deployment.attach(system=system), *expected)


@LOGINS
def test_subjects_that_no_consumer_covers(deployment, system):
    deployment.start()
    run(add_stream(deployment, "JOBS", flowing=["new", "paid"], retention="workqueue"))
    run(add_worker(deployment, "JOBS", "payer", batch=1, filter_subject="jobs.paid"))
    run(add_stream(deployment, "TASKS", flowing=["paid"], retention="workqueue"))
    run(add_worker(deployment, "TASKS", "doer", batch=1, filter_subject="tasks.paid"))
    run(add_stream(deployment, "EVENTS", flowing=["new"], retention="interest"))
    expected = (("no consumer", "JOBS", "trouble"), ("no consumer", "EVENTS", "trouble"))
    findings = expect(deployment.attach(system=system), *expected)
    assert "jobs.new" in findings[1].evidence.text()


@LOGINS
def test_limits_that_evict_unread_messages(deployment, system):
    async def slowly(msg):
        await asyncio.sleep(0.2)
        await msg.ack()

    deployment.start()
    js = run(add_stream(deployment, "ORDERS", flowing=["new"], max_msgs=50))
    run(add_worker(deployment, "ORDERS", "quick", batch=1))
    run(add_worker(deployment, "ORDERS", "slow", slowly, batch=1))
    run(js.add_consumer("ORDERS", durable_name="stopped", filter_subject="orders.new"))
    run(js.add_consumer("ORDERS", durable_name="rare", filter_subject="orders.rare"))
    expected = (("messages evicted", name, "trouble") for name in ("slow", "stopped"))
    expect(deployment.attach(system=system), *expected)


def test_a_backlog_that_grows_is_a_note_and_then_a_trouble(deployment, monkeypatch):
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


def test_consumers_that_cannot_deliver(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", flowing=["new"]))
    run(js.add_consumer("ORDERS", durable_name="grouped", deliver_subject="to.crew", deliver_group="crew"))
    run(run(deployment.connect()).subscribe("to.crew", "workers", ignore))
    run(add_worker(deployment, "ORDERS", "ahead", deliver_policy="by_start_sequence", opt_start_seq=10**6))
    expect(
        deployment.attach(), ("not delivering", "grouped", "trouble"), ("past the end", "ahead", "trouble")
    )


def test_a_push_consumer_whose_client_ignores_flow_control(deployment):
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
        until(lambda: "not delivering" in {finding.rule for finding in attached.look().troubles}, pause=0.3)


# --- error counters do not grow


@LOGINS
def test_failing_api_requests(deployment, system):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS"))
    attached = deployment.attach(system=system)
    expect(attached)

    async def fail():
        deployment.repeat(lambda: js.consumer_info("ORDERS", "deleted"), 0.001)

    run(fail())
    expect(attached, ("API errors", "SHOP", "trouble"))


def refuse(deployment, data):
    with deployment.socket() as connection:
        connection.sendall(data)
        while connection.recv(4096):
            pass


def test_connections_that_the_server_closes(deployment):
    def connect(name, password=PASSWORD):
        login = {"user": "app", "pass": password, "name": name, "lang": "go", "verbose": False}
        return f"CONNECT {json.dumps(login)}\r\n".encode()

    deployment.start(conf="max_payload: 64KB")
    for _ in range(3):
        refuse(deployment, connect("rotated", "old"))
        refuse(deployment, connect("uploader") + b"PUB a 100000\r\n")
    refuse(deployment, connect("typo", "wrong"))
    levels = {"rotated": "trouble", "uploader": "trouble", "typo": "note"}
    expect(deployment.attach(), *(("closed by the server", name, level) for name, level in levels.items()))


def test_an_mqtt_client_that_reconnects(deployment):
    deployment.start(conf=f'mqtt {{listen: "{deployment.address("e1", "mqtt")}"}}')
    fields = b"".join(len(text).to_bytes(2) + text for text in (b"fridge", b"app", PASSWORD.encode()))
    packet = b"\x00\x04MQTT\x04\xc2\x00\x3c" + fields
    attached = deployment.attach()
    for count in range(1, 7):
        with deployment.socket(listener="mqtt") as device:
            device.sendall(bytes([0x10, len(packet)]) + packet)
            assert device.recv(4) == b"\x20\x02\x00\x00"
        until(lambda count=count: attached.look() and len(attached.survey.round.closed) == count)
    assert ("reconnects", "fridge") in {(finding.rule, finding.name) for finding in attached.look().troubles}


def test_a_server_without_accounts_counts_slow_consumers_and_admits_the_rest(deployment):
    deployment.start(conf='write_deadline: "100ms"', accounts=False, jetstream=None)
    attached = deployment.attach("", None)
    assert any("closed connections" in phrase for phrase in attached.look().unchecked)
    assert not any("closed connections" in phrase for phrase in attached.look().checked)
    feed = run(deployment.connect(user=""))
    with deployment.socket() as deaf:
        deaf.sendall(b'CONNECT {"verbose": false}\r\nSUB ticks 1\r\n')
        while "Slow Consumer" not in deployment.log():
            run(feed.publish("ticks", bytes(500_000)))
    expect(attached, ("slow consumer", "$G", "trouble"))


# --- the verdict


def test_a_clean_result_says_what_it_covers(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS"))
    both = go(f"natslab doctor {deployment.url('viewer')} --system {deployment.url('watcher')} --wait 1500ms")
    alone = go(f"natslab doctor {deployment.url('viewer')} --wait 0s")
    assert (both.exit_status, alone.exit_status) == (0, 0)
    assert "routes" in " ".join(both.overview.checked) and "routes" not in " ".join(alone.overview.checked)
    assert "system account" in " ".join(alone.overview.unchecked)
    assert coverage.TRENDS in alone.overview.unchecked and coverage.TRENDS not in both.overview.unchecked
    for text in (both.terminal(), repr(both)):
        assert all(phrase in text for phrase in (*both.overview.checked, *both.overview.unchecked))


def test_quiet_alerts_point_to_the_doctors_findings(deployment):
    deployment.start()
    run(add_stream(deployment, "ORDERS", 5, max_msgs=3, discard="new"))
    attached = deployment.attach()
    attached.metrics()
    view = attached.view("alerts")
    until(lambda: view.state.rows)
    assert not view.state.firing and "ORDERS" in view.describe()


def test_long_words_are_not_inboxes_but_random_tokens_are():
    for word in ("CustomerAddressChanged", "internationalisationxy", "OrderV2ShipmentCreated"):
        assert not is_inbox(f"events.{word}")
    generator = random.Random(1)
    tokens = ["".join(generator.choices(string.ascii_letters + string.digits, k=22)) for _ in range(2000)]
    assert sum(is_inbox(f"replies.{token}.*") for token in tokens) >= 1990
