"""With read-only users on a plain server, the doctor finds each problem but not its healthy lookalike."""

import contextlib
import html
import re
import time

import nats.errors
import pytest
from nats.js.api import Placement

from natslab import Lab
from natslab.clients.workload import Workload
from natslab.loop import run
from natslab.operations.doctor import limits, replication, servers
from natslab.operations.survey import connections
from natslab.views import overview
from tests.kit import troubles
from tests.kit.external_nats import ExternalNats, go, until
from tests.kit.wording import mentions
from tests.views import pictures

pytestmark = [pytest.mark.slow, pytest.mark.live_pictures]
LOGINS = pytest.mark.parametrize("system", ["watcher", None], ids=["two logins", "account only"])


@pytest.fixture(autouse=True)
def sooner(monkeypatch):
    monkeypatch.setattr(connections, "READING_INTERVAL", 0.1)
    monkeypatch.setattr(limits, "MIN_RATE_SPAN", 0.5)
    monkeypatch.setattr(limits, "BURST", 0.0)
    monkeypatch.setattr(replication, "MAX_SKEW", 0.3)
    monkeypatch.setattr(servers, "OLDEST_MAINTAINED", (0, 0))  # these tests also run on older servers


def rules_and_names(attached):
    return {(finding.rule, finding.name) for finding in attached.refresh().findings}


@pytest.mark.parametrize(
    ("rule", "name"),
    [
        ("never acks", "billing"),
        ("nak loop", "mailer"),
        ("slow member", "price-2"),
        ("slow consumer", "dashboard"),
        ("full", "EXPORTS"),
        ("filling", "EVENTS"),
        ("service errors", "stock"),
        ("reconnects", "cron"),
        ("redelivers", "render"),
        ("never answered", "checkout"),
        ("no limits", "AUDIT"),
    ],
)
def test_problem_is_found_but_its_healthy_lookalike_is_not(tmp_path, rule, name):
    with ExternalNats(tmp_path, conf='write_deadline: "200ms"') as shop:
        run(getattr(troubles, rule.replace(" ", "_"))(shop))
        for system in ("watcher", None):
            attached = shop.attach(system=system)
            assert until(lambda attached=attached: rules_and_names(attached)) == {(rule, name)}
            state = attached.view("overview").state
            pictures.check(overview, state)
            if (line := state.findings[0].line) != "%natslab sample":
                assert name in repr(go(line))
        assert "Violation" not in shop.log()


@LOGINS
def test_sample_finds_typos_and_subjects_without_subscribers(shop, system):
    run(troubles.never_answered(shop))
    run(troubles.nobody_hears(shop))
    attached = shop.attach("app", system)
    result = go("natslab sample --count 60 -f")
    assert sum(one["messages"] for one in result) == 60
    expected = {
        ("near miss", "shop.resreve.eu"),
        ("nobody hears", "shop.clicks"),
    }
    assert rules_and_names(attached) == expected
    assert mentions(repr(result), "checkout", "inventory", "shop.reserve.*")
    pictures.check(overview, attached.view("overview").state)
    go("sub shop.clicks")
    assert ("nobody hears", "shop.clicks") not in rules_and_names(attached)


@pytest.mark.parametrize(("limit", "expected"), [("10", {("threshold", "billing")}), ("1000", set())])
def test_metadata_threshold_overrides_the_default(shop, limit, expected):
    run(troubles.never_acks(shop, metadata={"io.nats.monitor.unprocessed-critical": limit}))
    attached = shop.attach()
    until(lambda: go("consumer info ORDERS billing").json()["delivered"]["consumer_seq"] > 20)
    assert rules_and_names(attached) == expected


def test_dead_server_is_one_finding_after_the_restart_grace(tmp_path, monkeypatch, snapshot):
    async def make(client, name, **config):
        with contextlib.suppress(nats.errors.Error):
            return await client.jetstream(timeout=1).add_stream(name=name, max_msgs=10, **config)

    with ExternalNats(tmp_path, 3) as shop:
        client = run(shop.connect("maker"))
        deadline = time.monotonic() + 15
        until(lambda: run(make(client, "SAFE", num_replicas=3)) or time.monotonic() > deadline)
        if time.monotonic() > deadline:
            # About one new cluster of 2.10 in 100 leaves a server out of its meta group until a restart.
            for name in shop.ports:
                shop.kill(name)
            shop.start(*shop.ports)
            until(lambda: run(make(client, "SAFE", num_replicas=3)))
        until(lambda: run(make(client, "LONE", placement=Placement(tags=["e3"]))))
        attached = shop.attach()
        monkeypatch.setattr(servers, "RESTART_GRACE", 60.0)
        shop.kill("e3")
        assert not rules_and_names(attached)
        assert mentions(attached.view("overview").describe(), "LONE")  # and SAFE, if e3 was its leader
        monkeypatch.setattr(servers, "RESTART_GRACE", 3.0)

        def only_finding(attached):
            """The finding about e3, once it names the lost stream and counts the other one."""
            findings = attached.refresh().findings
            alone = [(f.rule, f.name) for f in findings] == [("server down", "e3")]
            return alone and mentions(findings[0].sentence, "LONE", 1) and findings[0].sentence

        sentence = until(lambda: only_finding(attached))
        assert sentence == snapshot
        pictures.check(overview, attached.view("overview").state)
        for system in ("watcher", None):  # these never saw e3 running
            attached = shop.attach(system=system)
            until(lambda attached=attached: only_finding(attached) == sentence)
        shop.start("e3")
        until(lambda: not rules_and_names(attached))


def test_mirror_behind_a_slow_link_is_reported():
    with Lab.leafnodes() as lab:
        go("stream add ORDERS --subjects orders --max-msgs 1000 --defaults")
        go("stream add NEAR --mirror ORDERS --max-msgs 1000 --defaults")
        far = '{"max_msgs": 1000, "mirror": {"name": "ORDERS", "external": {"api": "$JS.edge1.API"}}}'
        go("--js-domain edge1 stream add ORDERS --subjects edge --max-msgs 1000 --defaults")
        go("stream add FAR", far)
        go("pub edge first -J --on edge1")
        until(lambda: go("stream info FAR").json()["state"]["messages"])
        lab.delay("hub", "edge1", 2.0)
        go("pub edge late -J --on edge1")
        written = lab.tape.now()
        until(lambda: lab.tape.now() > written + 0.4)
        view = lab.view("overview")
        go("pub orders timely -J")
        assert [(one.rule, one.name) for one in until(lambda: view.state.findings)] == [
            ("mirror behind", "FAR")
        ]


def test_replica_behind_a_slow_link_is_reported(monkeypatch):
    monkeypatch.setattr(replication, "MAX_LAG", 20)
    monkeypatch.setattr(replication, "CATCH_UP", 0.5)

    async def write():
        writer = await lab.client("writer")
        workload.repeat(lambda: writer.publish("orders"))  # the lag is this rate times the round trip

    def said():
        # The meta group's messages are late too, so a server at that link may fail its health check.
        incidental = {("unhealthy", "n2"), ("unhealthy", "n3")}
        findings = [f for f in run(lab.survey.poll()).findings if (f.rule, f.name) not in incidental]
        return [(f.rule, f.name, re.findall(r"\bn\d\b", f.sentence)[:1]) for f in findings]

    with Lab.up(3, watch=False) as lab:
        go("stream add ORDERS --subjects orders --replicas 3 --max-msgs 1000 --defaults")
        # Monitoring goes through n1, which must receive every reply in time.
        if lab.leader("ORDERS") == "n1":
            go("stream cluster step-down ORDERS -f")
        (late,) = set(lab.followers("ORDERS")) - {"n1"}
        workload = Workload(0.02)
        run(write())
        try:
            assert not said()
            lab.delay("n2", "n3", 2.0)
            assert until(said, 60, 0.2) == [("replica lags", "ORDERS", [late])]
        finally:
            run(workload.stop())
        lab.heal()
        until(lambda: not said())


def test_findings_are_left_aligned_and_numbers_are_not(shop):
    run(troubles.full(shop))
    shop.attach()
    result = go("natslab doctor")
    sentence = html.escape(result.findings[0].sentence)
    assert f'<td style="text-align:left">{sentence}' in result._repr_mimebundle_()["text/html"]
    assert "<td>0</td>" in go("stream report")._repr_mimebundle_()["text/html"]


def test_mirror_with_a_missing_origin_is_reported(shop, monkeypatch):
    monkeypatch.setattr(replication, "CATCH_UP", 0.0)
    attached = shop.attach("app")
    go("stream add ORDERS --subjects orders --defaults -f")
    go("stream add GOOD --mirror ORDERS --defaults -f")
    go("stream add LOST --mirror ORDRES --defaults -f")
    until(
        lambda: rules_and_names(attached) == {("origin lost", "LOST")}
    )  # GOOD needs a moment for its first contact
    pictures.check(overview, attached.view("overview").state)


def test_meta_group_without_a_majority_is_reported(tmp_path, monkeypatch):
    monkeypatch.setattr(servers, "RESTART_GRACE", 0.0)
    with ExternalNats(tmp_path, 3) as shop:
        for name in shop.ports:
            shop.kill(name)
        shop.start("e1")
        attached = shop.attach()
        until(lambda: rules_and_names(attached) == {("no meta leader", "JetStream"), ("route down", "e1")})
        pictures.check(overview, attached.view("overview").state)
