"""A view uses all the evidence that natslab has before it calls something healthy, empty or unchanged."""

import pytest

from natslab.operations.doctor.reports import Entry, PollResult
from natslab.operations.doctor.servers import find_absent_servers
from natslab.tape.event import End, Hop, Pub, Server
from natslab.tape.overview import Node, Overview
from natslab.views import overview, requests, topology
from tests.views.replay import Replay
from tests.views.test_accounts_events import publish, tenants
from tests.views.test_journey_events import Journey
from tests.views.test_limits import drawn, headline


@pytest.mark.parametrize("polled", [["n1"], ["n1", "n2"]])
def test_the_overview_knows_a_stopped_server_that_no_poll_has_missed(polled):
    report = Overview(servers=[Node(name) for name in polled], counts={"streams": 0}, all_servers=True)
    run = Replay(overview, servers=("n1", "n2")).snap("overview", report)
    assert ("rest/tick" in drawn(run)) is ("n2" in polled)
    assert "not responding" in headline(run.server("n2", "down"))
    assert "rest/tick" not in drawn(run) and "not responding" in drawn(run)["srv/n2"].title


@pytest.mark.parametrize("offline", [False, True])
def test_a_peer_that_is_offline_is_absent_although_it_is_current(offline):
    peer = {"name": "n2", "current": True, "offline": offline, "active": 10**9}
    meta = Entry(server="n1", at=0, info={"cluster": {"leader": "n1", "replicas": [peer]}})
    assert list(find_absent_servers(PollResult(meta=[meta]))) == ["n2"] * offline


@pytest.mark.parametrize(
    ("holders", "works"), [("n1 n2 n3", True), ("n2", True), ("n1 n2", False), ("n1", False)]
)
def test_a_meta_majority_does_not_vouch_for_every_stream(holders, works):
    run = Replay(topology, servers=()).add(
        *(Server(name=f"n{n}", state="up", cluster="C") for n in (1, 2, 3))
    )
    for name in holders.split():
        run.snap("jsz", {"streams": [{"name": "S"}]}, name)
    note = topology.describe(run.server("n1", "down").state)[1]
    assert "2 of 3" in note and ("keep working" in note) == works


@pytest.mark.parametrize(("subject", "responders"), [("jobs", "1"), ("other", "at least 1")])
def test_a_request_with_a_reply_had_a_responder(subject, responders):
    run = Replay(requests).snap("stream", {"name": "S", "config": {"subjects": ["jobs"]}})
    run.add(Pub(id="1", client="shop", subject=subject, reply="_INBOX.1", timeout=1))
    assert run.add(End(of="request", id="1", outcome="answered", count=1)).rows[-1][4] == responders


def to_leafnode(account, subject):
    sent = {"step": "egress", "via": "leafnode", "client": "n2", "place": "n1", "hop": "1"}
    arrived = {"step": "in", "via": "leafnode", "client": "n1", "place": "n2", "hop": "1"}
    return sent, arrived | {"account": account, "subject": subject}


@pytest.mark.parametrize("crossed", [0, 1])
def test_an_import_counts_if_only_a_leafnodes_trace_shows_it(crossed):
    hops = to_leafnode("BILLING", "shop.orders.new") if crossed else to_leafnode("SHOP", "orders.new")
    state = publish(tenants(), "SHOP", "orders.new", *hops, outcome="delivered").state
    assert (state.crossed("BILLING", "shop.orders.*"), state.stayed("SHOP", "orders.new")) == (
        crossed,
        1 - crossed,
    )


@pytest.mark.parametrize("account", ["A", "B"])
def test_the_journey_shows_an_import_on_the_way_to_a_leafnode(account):
    case = Journey().publish(*(Hop(id="", **hop) for hop in to_leafnode(account, "orders.new"))).case
    assert [account in column.findings["account"] for column in case.columns] == [True, True]
