"""Turning the monitoring snapshots of an attached NATS into events, tested with synthetic reports."""

import json

import pytest

from natslab.operations.doctor.reports import ServerLink
from natslab.operations.survey import accounts, clients, counters, labels, servers, services, traces
from natslab.tape.counters import CONSUMER, SCRAPE, STREAM
from natslab.tape.event import FOUND, INBOXES, SENT, Conn, Link, Pub, Server, Snap, Sub
from natslab.tape.tape import Tape
from tests.operations.doctor.rounds import BILLING, NOW, ORDERS, ago, client, consumer, entry, shop, stream


@pytest.fixture
def tape():
    tape = Tape()
    yield tape
    tape.close()


def emitted(tape, source, reports):
    """Pass one more snapshot to the source, and return the events that it emits."""
    head = tape.head
    source.on_poll(reports)
    return tape.between(head, tape.head)


def only(events, kind, *fields):
    return [tuple(getattr(event, name) for name in fields) for event in events if isinstance(event, kind)]


def snaps(events, what):
    return [event.data for event in events if isinstance(event, Snap) and event.what == what]


# --- clients ------------------------------------------------------------------------------------


def connected(*connections, at=0, closed=(), up=("n1",)):
    """Return a snapshot, `at` seconds after the first, in which n1 lists these connections."""
    return shop(
        at=NOW + at,
        servers={name: {} for name in up},
        connz_times=dict.fromkeys(up, NOW + at),
        connections={("n1", connection.get("cid")): connection for connection in connections},
        closed={("n1", connection.get("cid"), connection.get("start")): connection for connection in closed},
    )


def app(cid, *subjects, **fields):
    return client(*subjects, **{"cid": cid, "start": ago(100)} | fields)


def test_opened_and_closed_connections_become_events(tape):
    source = clients.ClientEvents(tape)

    def changes(*connections, **fields):
        return only(emitted(tape, source, connected(*connections, **fields)), Conn, "client", "state", "why")

    assert changes(app(1), app(2)) == [("app", "open", FOUND), ("app#2", "open", FOUND)]
    assert emitted(tape, source, shop()) == [], "nothing was listed"
    closed = [app(1, reason="Kicked"), app(3, name="brief", start=ago(-5), reason="Client Closed")]
    assert changes(app(2), app(4, start=ago(-6)), at=10, closed=closed) == [
        ("app", "closed", "Kicked"),
        ("brief", "open", ""),
        ("brief", "closed", "Client Closed"),
        ("app", "open", ""),
    ]
    assert [change[:2] for change in changes(at=20, up=["n2"])] == [("app#2", "closed"), ("app", "closed")]
    assert source.name_of("n1", 9, "natslab doctor") == "natslab"


def test_subscriptions_and_traffic_counters_become_events(tape, monkeypatch):
    monkeypatch.setattr(clients, "MAX_SUBS_PER_CLIENT", 2)
    source = clients.ClientEvents(tape)
    subjects = ["$SRV.PING.calc.7", "$SRV.STATS.calc.7", "_INBOX.a.*", "orders", "prices"]
    other = app(2, "$SRV.STATS.calc.8", account="OTHER")
    events = emitted(tape, source, connected(app(1, *subjects), other))
    assert only(events, Sub, "subject") == [("$SRV.STATS.calc.7",), ("orders",)]
    assert snaps(events, "traffic") == [{"seconds": 0, "grown": [1, INBOXES, 0], "left_out": 1}]
    events = emitted(tape, source, connected(app(1, *subjects, msgs=5, in_msgs=3), other, at=10))
    assert snaps(events, "traffic")[0]["grown"] == [1, SENT, 3, 1, INBOXES, 5, 1, 2, 5]
    events = emitted(tape, source, connected(app(1, "orders", msgs=5, in_msgs=3), other, at=20))
    assert only(events, Sub, "subject", "state") == [("$SRV.STATS.calc.7", "closed")]


def test_slow_consumers_are_reported_once(tape):
    source = clients.ClientEvents(tape)
    behind = connected(app(1, "orders", "_INBOX.a.*", pending_bytes=10**6), app(2, pending_bytes=10))
    row = {"cid": 1, "pending_bytes": 10**6, "client": "app", "subscriptions": [{"subject": "orders"}]}
    assert snaps(emitted(tape, source, behind), "connz") == [{"connections": [row]}]
    assert snaps(emitted(tape, source, behind), "connz") == []
    cut = connected(closed=[app(1, reason="Slow Consumer (Write Deadline)")])
    assert [len(snaps(emitted(tape, source, cut), "slow")) for _ in range(2)] == [1, 0]


# --- servers ------------------------------------------------------------------------------------


def test_server_and_link_changes_become_events(tape):
    source = servers.ServerEvents(tape)
    names = {name: {"cluster": "C1"} for name in ("n1", "n2")}
    links = [ServerLink("n1", "leafnode", "shop1"), ServerLink("n1", "gateway", "")]
    whole = shop(servers=names, varz={name: {"remotes": 1} for name in names}, links=links)
    events = emitted(tape, source, whole)
    assert only(events, Server, "name", "state") == [("n1", "up"), ("n2", "up"), ("shop1", "up")]
    assert only(events, Link, "a", "b", "type") == [("n1", "n2", "route"), ("shop1", "n1", "leafnode")]
    assert len(snaps(events, "varz")) == 2
    assert emitted(tape, source, whole) == emitted(tape, source, shop()) == []
    events = emitted(tape, source, shop(servers={"n1": names["n1"]}, silent={"n2": {}}))
    assert only(events, Server, "name", "state") == [("n2", "down"), ("shop1", "removed")]
    assert only(events, Link, "state") == [("removed",)] * 2


def test_links_are_inferred_without_their_own_reports(tape):
    gateway = {"gateway": {"gateways": [{"name": "WEST"}]}}
    reports = shop(
        servers={"e1": {"cluster": "EAST"}, "w1": {"cluster": "WEST"}},
        varz={"e1": gateway, "w1": gateway},
        leafnodes={("e1", 5): entry(server="e1", name="edge")},
    )
    links = only(emitted(tape, servers.ServerEvents(tape), reports), Link, "a", "b", "type")
    assert links == [("e1", "w1", "gateway"), ("edge", "e1", "leafnode")]


def test_same_named_servers_get_distinct_labels():
    def reply(cluster):
        group = {"leader": "nats-0", "replicas": [{"name": "nats-0"}]}
        return {"server": {"name": "nats-0", "cluster": cluster}, "data": {"streams": [{"cluster": group}]}}

    labelling, replies = labels.ServerLabels(), [reply("EAST"), reply("WEST")]
    for labelled in replies:
        labelling.apply(labelled)
    assert [json.dumps(labelled).count("nats-0@WEST") for labelled in replies] == [0, 3]


# --- streams, consumers, services ---------------------------------------------------------------


def counted(orders=None, billing=None, **fields):
    return shop(orders, billing, seen={"streams"}, **fields)


def test_counters_are_emitted_when_they_change(tape):
    source = counters.CounterEvents(tape)
    peers = [{"name": "n2", "current": False, "lag": 7, "active": 1}]
    orders = stream(state__consumer_count=1, cluster__replicas=peers)
    events = emitted(tape, source, counted(orders, consumer(num_pending=3)))
    assert (snaps(events, STREAM)[0]["lagging"], snaps(events, CONSUMER)[0]["num_pending"]) == ({"n2": 7}, 3)
    same = consumer(num_pending=3)
    events = emitted(tape, source, counted(orders, same))
    assert snaps(events, STREAM) == snaps(events, CONSUMER) == []
    (carried_over,) = snaps(emitted(tape, source, counted(orders, same)), CONSUMER)
    assert carried_over["stale"] == NOW
    (leaderless,) = snaps(emitted(tape, source, counted(orders)), CONSUMER)
    assert not leaderless.get("leader") and leaderless["followers"] == ["n1"]
    assert snaps(emitted(tape, source, counted(orders)), CONSUMER) == []
    (deleted,) = snaps(emitted(tape, source, counted(stream())), CONSUMER)
    assert deleted["gone"]


@pytest.mark.parametrize(
    ("doubt", "gone"),
    [
        ({}, True),
        ({"complete": False}, False),
        ({"silent": {"n1": {}}}, False),
        ({"missing": {ORDERS: ""}}, False),
    ],
    ids=["deleted", "incomplete", "server down", "missing"],
)
def test_an_unreported_stream_is_gone_only_when_that_is_certain(tape, doubt, gone):
    source = counters.CounterEvents(tape)
    source.on_poll(counted(stream()))
    (orders,) = snaps(
        emitted(tape, source, counted(consumers={BILLING: consumer()} if gone else {}, **doubt)), STREAM
    )
    assert orders.get("gone", False) == gone and not orders.get("leader")


def test_scrape_has_the_server_time_and_the_meta_leader(tape):
    meta = [entry(server=name, domain="", cluster__leader="n2") for name in ("n1", "n2")]
    (scrape,) = snaps(emitted(tape, counters.CounterEvents(tape), counted(meta=meta)), SCRAPE)
    assert scrape["at"] == pytest.approx(NOW, abs=60) and scrape["meta"][0]["leader"] == "n2"


def test_services_are_emitted_when_they_change_but_not_when_the_connection_is_lost(tape):
    source = services.ServiceEvents(tape)
    running = shop(
        services={"7": entry(name="calc", id="7", endpoints=[{"subject": "add", "data": "private"}])}
    )
    instance = {"name": "calc", "id": "7", "version": "", "endpoints": [{"subject": "add"}]}
    assert snaps(emitted(tape, source, running), "services") == [{"instances": [instance]}]
    assert emitted(tape, source, running) == emitted(tape, source, shop(complete=False)) == []
    assert snaps(emitted(tape, source, shop()), "services") == [{"instances": []}]


def test_an_account_has_the_strictest_limit_of_its_servers_and_its_jwt():
    reports = shop(stream(config__storage="file", config__num_replicas=3, state__bytes=10))
    for server, limit in (("n2", 500), ("n1", 900), ("n3", -1)):
        accounts.add_from_jsz(reports, server, "", NOW, {"id": "SHOP", "reserved_storage": limit})
    reports.claims["SHOP"] = {
        "exp": 7,
        "disk_storage": 700,
        "conn": 2,
        "tiered_limits": {"R3": {"disk_storage": 40}},
    }
    accounts.apply_claims(reports)
    whole, tier = reports.accounts["SHOP", "", ""], reports.accounts["SHOP", "", "R3"]
    assert (whole.server, whole.get("limits")) == ("n1", {"max_storage": 500, "max_connections": 2})
    assert (tier.get("storage"), tier.get("limits.max_storage")) == (30, 120)


# --- traces -------------------------------------------------------------------------------------


def trace(subject, server="n1", hop="", onward="", kind="in"):
    steps = [{"type": kind, "ts": ago(0), "subj": subject, "cid": 1, "name": "app"}]
    steps += [{"type": "eg", "ts": ago(0), "kind": 1, "hop": onward}] * bool(onward)
    header = {"Nats-Trace-Hop": [hop]} if hop else {}
    report = {
        "server": {"name": server},
        "request": {"header": header},
        "events": steps,
        "hops": len(steps) - 1,
    }
    return json.dumps(report).encode()


@pytest.mark.parametrize(("sampled", "expected"), [(False, ["torn", "_INBOX.a", "whole"]), (True, ["whole"])])
def test_sample_keeps_only_complete_non_inbox_traces(tape, sampled, expected):
    reports = [
        trace("torn", onward="1"),
        trace("_INBOX.a"),
        trace("whole", onward="1"),
        trace("whole", "n2", "1"),
    ]
    traces.TraceEvents(tape, clients.ClientEvents(tape)).add_reports([b"no JSON", *reports], sampled=sampled)
    assert [subject for (subject,) in only(tape.between(0, tape.head), Pub, "subject")] == expected


def test_a_trace_of_unknown_steps_is_ignored(tape):
    traces.TraceEvents(tape, clients.ClientEvents(tape)).add_reports([trace("a", kind="future")])
    assert tape.head == 0
