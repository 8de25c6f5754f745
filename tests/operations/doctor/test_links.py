"""The doctor on real servers: every configured link is alive and advancing."""

import contextlib
import os
import re
import signal

import nats.errors
import pytest
from nats.js.api import ExternalStream, StreamSource

from natslab import Lab
from natslab.clients.workload import ignore
from natslab.loop import run
from natslab.operations.doctor import (
    replication,
)
from tests.kit import deployment as kit
from tests.kit.external_nats import PASSWORD, ExternalNats, go, until
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import LOGINS, add_stream, expect

pytestmark = pytest.mark.slow


def test_route_that_never_connects_is_reported(deployment):
    deployment.start("e1", deployment.cluster("e1", "e1", "e2", "e3"), jetstream=None)
    deployment.start("e2", deployment.cluster("e2", "e1"), jetstream=None)
    attached = deployment.attach()
    expect(attached, ("route down", "e1", "trouble"))
    assert "down on e1" in attached.view("topology").describe()
    deployment.start("e3", deployment.cluster("e3", "e1"), jetstream=None)
    expect(attached)


def test_gateway_that_never_connects_is_reported(deployment):
    deployment.start("e1", deployment.gateway("e1", "e1", "w1"), jetstream=None)
    attached = deployment.attach()
    expect(attached, ("gateway down", "W1", "trouble"))
    deployment.start("w1", deployment.gateway("w1", "e1"), jetstream=None)
    expect(attached)


def test_rejected_leafnode_is_reported_from_both_ends(deployment):
    deployment.start("hub", deployment.hub("hub"), jetstream=None)
    deployment.start("edge", deployment.leaf("hub", [("app", "SHOP")], "wrong"), jetstream=None)
    (finding,) = expect(deployment.attach(on="edge"), ("leafnode down", "edge", "trouble"))
    assert deployment.address("hub", "leaf") in finding.evidence.text()
    hub = deployment.attach(on="hub")
    (finding,) = until(lambda: hub.refresh().problems)
    assert (finding.rule, finding.kind[:8]) == ("closed by the server", "leafnode")  # not a message


def test_an_inbound_leafnode_does_not_hide_a_missing_remote(deployment):
    remote = f'remotes: [{{url: "nats://{deployment.address("gone", "leaf")}", account: SHOP}}]'
    deployment.start(
        "e1", f'leafnodes {{listen: "{deployment.address("e1", "leaf")}", {remote}}}', jetstream=None
    )
    deployment.start("edge", deployment.leaf("e1"), jetstream=None)
    attached = deployment.attach()
    until(lambda: len(attached.refresh().servers) == 2)
    expect(attached, ("leafnode down", "e1", "trouble"))


@LOGINS
def test_lost_origin_and_mirror_ahead_are_reported(deployment, system):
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


def test_source_with_a_recreated_origin_is_reported_stalled(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", 2000))
    run(js.add_stream(name="ALL", sources=[StreamSource("ORDERS")], max_age=3600))
    until(lambda: run(js.stream_info("ALL")).state.messages == 2000)
    run(js.delete_stream("ORDERS"))
    run(add_stream(deployment, "ORDERS", 1, flowing=["new"]))
    expect(deployment.attach(), ("copy stalled", "ALL", "trouble"))


def test_links_are_inferred_from_the_three_basic_reports(deployment, monkeypatch):
    monkeypatch.setattr(kit, "WATCHER", re.sub(r"\*\.(ROUTEZ|GATEWAYZ|LEAFZ)", r"none.\1", kit.WATCHER))
    monkeypatch.setattr(kit, "WATCHER", kit.WATCHER.replace("SERVER.*.", "SERVER.PING.", 3))
    deployment.start("e1", deployment.gateway("e1", "w1", "gone") + deployment.hub("e1"), jetstream=None)
    deployment.start("w1", deployment.gateway("w1", "e1"), jetstream=None)
    deployment.start("edge", deployment.leaf("e1"), jetstream=None)
    attached = deployment.attach()
    until(lambda: len(attached.refresh().servers) == 3)
    expect(attached, ("gateway down", "GONE", "trouble"))
    wires = attached.view("topology").state.wires
    assert {key: wire.type for key, wire in wires.items()} == {"e1>w1": "gateway", "edge>e1": "leafnode"}
    assert "Violation" not in deployment.log()


@pytest.mark.parametrize(("deadline", "rule"), [("10m", "not reading"), ("200ms", "server errors")])
def test_leafnode_that_stops_reading_is_reported(deployment, deadline, rule):
    deployment.start("e1", deployment.hub("e1") + f'write_deadline: "{deadline}"', jetstream=None)
    deployment.start("edge", deployment.leaf("e1", [("app", "SHOP")]), jetstream=None)
    run(run(deployment.connect(on="edge")).subscribe("ticks", cb=ignore))
    feed, attached = run(deployment.connect()), deployment.attach()
    until(lambda: run(has_subscriber(feed, "ticks")))
    deployment.processes["edge"].send_signal(signal.SIGSTOP)
    for _ in range(40):
        run(feed.publish("ticks", os.urandom(500_000)))
    if rule == "not reading":  # both of its reports have to show the backlog
        attached = deployment.attach()
    until(lambda: [finding.rule for finding in attached.refresh().problems] == [rule], pause=0.3)


async def has_subscriber(client, subject):
    """Return whether the server knows of a subscriber to the subject."""
    try:
        await client.request(subject, timeout=0.1)
    except nats.errors.Error as error:
        return not isinstance(error, nats.errors.NoRespondersError)


def add_replicated_stream(shop, **limits):
    js = run(shop.connect("maker")).jetstream(timeout=1)

    def create():
        with contextlib.suppress(nats.errors.Error):  # until the meta group has a leader
            return run(js.add_stream(name="SAFE", num_replicas=3, **limits))

    until(create)


def test_offline_and_missing_replicas_are_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(replication, "ELECTION_GRACE", 3.0)
    monkeypatch.setattr(replication, "RESTART_GRACE", 0.0)
    with ExternalNats(tmp_path, 3) as shop:
        add_replicated_stream(shop, max_msgs=10)
        attached = shop.attach("app", "admin")
        expect(attached)
        conf = tmp_path / "e3.conf"
        conf.write_text(re.sub(r"jetstream \{.*\}", "", conf.read_text()))
        shop.processes["e3"].send_signal(signal.SIGHUP)
        until(
            lambda: ("replica offline", "e3") in {(f.rule, f.name) for f in attached.refresh().problems},
            60,
            0.3,
        )
        go("server cluster peer-remove e3 -f")
        until(
            lambda: ("replica missing", "SAFE") in {(f.rule, f.name) for f in attached.refresh().problems},
            60,
            0.3,
        )


def test_cluster_member_without_the_gateway_is_reported(deployment):
    def member(name, other):
        return deployment.cluster(name, other, cluster="E1")

    deployment.start("e1", member("e1", "e2") + deployment.gateway("e1", "w1"), jetstream=None)
    deployment.start("e2", member("e2", "e1"), jetstream=None)
    deployment.start("w1", deployment.gateway("w1", "e1"), jetstream=None)
    expect(deployment.attach(), ("gateway down", "e2", "trouble"))


def test_two_leafnode_links_into_one_cluster_are_a_loop(deployment):
    for name, other in (("e1", "e2"), ("e2", "e1")):
        deployment.start(name, deployment.cluster(name, other) + deployment.hub(name), jetstream=None)
    urls = (f"nats://app:{PASSWORD}@{deployment.address(name, 'leaf')}" for name in ("e1", "e2"))
    remotes = ", ".join(f'{{url: "{url}", account: SHOP}}' for url in urls)
    deployment.start("edge", f"leafnodes {{remotes: [{remotes}]}}", jetstream=None)
    expect(deployment.attach(), ("leafnode loop", "edge", "trouble"))
    expect(deployment.attach(on="edge"), ("leafnode loop", "edge", "note"))


def test_source_filter_outside_its_origin_is_reported(deployment):
    deployment.start()
    js = run(add_stream(deployment, "ORDERS", 3))
    run(js.add_stream(name="EU", sources=[StreamSource("ORDERS", filter_subject="order.eu")]))
    expect(deployment.attach(), ("filter matches nothing", "EU", "trouble"))


def test_leafnode_with_its_hubs_name_is_kept_apart(deployment):
    deployment.start("e1", deployment.hub("e1") + "cluster {name: HUB}", jetstream="domain: hub")
    conf = deployment.leaf("e1") + "cluster {name: STORE}, server_name: e1"
    deployment.start("twin", conf, jetstream="domain: store")
    for name in ("e1", "twin"):
        flags = f"--subjects {name} --max-msgs 1 --discard new --defaults"
        go(f"stream add ORDERS {flags} -s {deployment.url('app', name)}")
    go(f"pub twin x -J -s {deployment.url('app', 'twin')}")
    attached = deployment.attach()
    until(lambda: len(attached.refresh().servers) == 2)
    (finding,) = expect(attached, ("full", "ORDERS", "trouble"))
    assert (finding.path, attached.survey.overview.counts["streams"]) == ("SHOP.store.ORDERS", 2)
    assert len(go("server request jetstream --streams")) == 2


def test_replica_that_lost_a_block_is_reported(tmp_path):
    with ExternalNats(tmp_path, 3) as shop:
        add_replicated_stream(shop, max_bytes=110_000)

        async def keep_publishing():
            shop.repeat(lambda: js.publish("SAFE"), 0.2)

        js = run(shop.connect("writer")).jetstream()
        for _ in range(80):
            run(js.publish("SAFE", bytes(1000)))
        attached = shop.attach("app", "admin")
        expect(attached)
        victim = "e2" if run(js.stream_info("SAFE")).cluster.leader != "e2" else "e3"
        shop.processes[victim].terminate()
        shop.processes[victim].wait()
        blocks = next((tmp_path / victim).rglob("SAFE/msgs"))
        (blocks / "1.blk").unlink()
        (blocks / "index.db").unlink()
        shop.start(victim)
        run(keep_publishing())
        findings = until(
            lambda: [f for f in attached.refresh().problems if f.rule == "replica differs"], pause=0.3
        )
        assert victim in findings[0].sentence


def test_messages_both_sourced_and_captured_are_reported(deployment):
    deployment.start("e1", deployment.hub("e1"), jetstream="domain: hub")
    deployment.start("edge", deployment.leaf("e1"), jetstream="domain: edge")
    run(run(deployment.jetstream("edge")).add_stream(name="LOCAL", subjects=["all.*"], max_age=3600))
    source = StreamSource("LOCAL", external=ExternalStream("$JS.edge.API"))
    run(add_stream(deployment, "ALL", flowing=["new"], sources=[source]))
    attached = deployment.attach()
    until(
        lambda: [(f.rule, f.name) for f in attached.refresh().problems] == [("stored twice", "ALL")], 60, 0.3
    )


def test_an_election_is_a_note():
    with Lab.up(3, watch=False) as lab:
        go("stream add ORDERS --subjects orders --replicas 3 --max-msgs 10 --defaults")
        until(lambda: run(lab.survey.poll()).counts.get("streams") and lab.survey.latest.complete)
        assert not run(lab.survey.poll()).findings
        go("stream cluster step-down ORDERS -f")
        (finding,) = until(lambda: run(lab.survey.poll()).findings)
        assert (finding.rule, finding.level) == ("leader changes", "note")


def test_import_of_a_removed_export_is_reported(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    with Lab.up(auth="jwt", watch=False) as lab:
        for command in (
            "account add SHOP",
            "account add BILLING",
            "account exports add orders 'orders.>' SHOP",
            "account imports add orders 'orders.>' BILLING --source SHOP",
            "account exports rm 'orders.>' SHOP -f",
            "account push SHOP",
            "account push BILLING",
            "user add joe BILLING",
            "user credential joe.creds joe BILLING",
        ):
            go(f"auth {command}")
        go("sub news --creds joe.creds")
        (finding,) = until(lambda: run(lab.survey.poll()).problems)
        assert (finding.rule, finding.name) == ("import broken", "BILLING")
