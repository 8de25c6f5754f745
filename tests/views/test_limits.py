"""Just beyond its lists' limits, a view counts exactly, or says that its number is a lower bound."""

import pytest

from natslab._util.text import format_int
from natslab.drawing.scene import Text, walk
from natslab.tape import counters
from natslab.tape.event import (
    SENT,
    Ack,
    Conn,
    Drop,
    End,
    Hop,
    Leader,
    Link,
    Many,
    Pub,
    Recv,
    Server,
    Snap,
    Sub,
)
from natslab.tape.measurements import Reading
from natslab.tape.overview import Evidence, Finding, Node, Overview
from natslab.views import (
    accounts,
    alerts,
    events,
    latency,
    mirrors,
    objects,
    overview,
    requests,
    routing,
    servers,
    services,
    slow,
    topology,
    trust,
)
from natslab.views._counters import CounterView
from natslab.views._traffic.chart import format_clients
from natslab.views._traffic.state import Client, Meter
from natslab.views.accounts.fold import MAX_STOPS, MAX_TRACES
from natslab.views.alerts.state import MAX_EPISODES, MAX_FAULTS
from natslab.views.events.state import MAX_ITEMS, MERGE_DEPTH
from natslab.views.latency.state import MAX_RUNS
from natslab.views.objects.state import MAX_ROWS
from natslab.views.overview.state import MAX_LISTED
from natslab.views.routing.verdicts import select_shown
from natslab.views.servers.state import MAX_SERVERS
from natslab.views.services.fold import MAX_ENDED
from natslab.views.slow.fold import MAX_LANES, MAX_SAMPLES
from natslab.views.topology.visible import build_topology
from natslab.views.trust.state import MAX_ACCOUNTS, MAX_LOGINS, MAX_USERS, Account, Trust, User
from tests.kit.wording import mentions
from tests.views.replay import Replay
from tests.views.test_alerts import evaluate
from tests.views.test_journey_events import Journey
from tests.views.test_measurement_events import timed_run
from tests.views.test_mirrors import Story, mirrored
from tests.views.test_objects_events import Story as Store
from tests.views.test_services_events import request, serve


def headline(run):
    return run.view.describe(run.state)[0]


def drawn(run):
    return {mark.key: mark for mark in walk(run.view.draw(run.state).marks)}


def drawn_text(run):
    return " | ".join("".join(text for text, _ in m.runs) for m in drawn(run).values() if isinstance(m, Text))


def test_alerts_count_every_episode_and_keep_an_open_fault():
    run = evaluate(Replay(alerts, servers=("n1", "n2"))).server("n2", "down")
    for _ in range(max(MAX_EPISODES, MAX_FAULTS) + 1):
        evaluate(evaluate(run.server("n1", "frozen").server("n1", "up"), 99, ["n1"]))
    evaluate(evaluate(run, 99, ["n1"]), 99, ["n1"])
    counts = [entry.count for entry in alerts.draw(run.state).legend[1:3]]
    assert counts == [MAX_EPISODES + 2, MAX_EPISODES + 1]
    assert len(run.state.faults) == MAX_FAULTS and run.state.faults[0].of == "n2"


def test_latency_says_when_it_compares_only_the_newest_runs():
    run = Replay(latency)
    for n in range(MAX_RUNS):
        run.snap("bench", timed_run(2_000_000 + n))
    assert not mentions(headline(run), "last")
    assert mentions(headline(run.snap("bench", timed_run(1_000_000))), "last", MAX_RUNS)


@pytest.mark.parametrize("extra", [0, 7])
def test_the_overview_table_counts_the_findings_that_it_omits(extra):
    names = (f"c{n}" for n in range(MAX_LISTED + extra))
    findings = [Finding("never acks", name, "consumer", "", "", Evidence("", "")) for name in names]
    run = Replay(overview).snap("overview", Overview(servers=[Node("n1")], findings=findings))
    assert run.column(0)[MAX_LISTED:] == ["and 7 more"] * bool(extra)
    assert ("in the table" in drawn_text(run)) == (not extra)


@pytest.mark.parametrize("is_exact", [True, False])
def test_the_overview_counts_clients_as_far_as_it_has_read_them(is_exact):
    report = Overview(servers=[Node("n1", clients=3)], all_connections=is_exact)
    assert ("at least" not in drawn(Replay(overview).snap("overview", report))["srv/n1"].title) == is_exact


def test_the_busiest_server_is_chosen_among_all():
    names = [f"n{n}" for n in range(MAX_SERVERS + 1)]
    run = Replay(servers, servers=names)
    for name in names:
        totals = [0, 0, 0, 0, 2000] if name == "n3" else [0, 1000, 2000, 3000, 4000]
        run.snap("load", {"readings": [Reading(t=10.0 * t, in_msgs=n) for t, n in enumerate(totals)]}, name)
    assert mentions(headline(run), "n3", 200)


def test_trust_finds_a_problem_beyond_the_rows_that_fit():
    teams = [Account(f"KEY{n}", f"T{n}", stale=n == MAX_ACCOUNTS) for n in range(MAX_ACCOUNTS + 1)]
    run = Replay(trust).snap("trust", Trust("n1", Account("OPERATORKEY", "acme"), teams))
    assert mentions(headline(run), teams[-1].name)
    users = [User(f"u{n}", f"u{n}", "A", "password") for n in range(MAX_USERS + 1)]
    run = Replay(trust).snap("trust", Trust("n1", users=users))
    run.snap("login", User(users[-1].id, users[-1].user, "A", "password", answer="Authorization Violation"))
    assert mentions(headline(run), users[-1].user, "refused")


def test_trust_admits_forgotten_logins():
    ann = User("ann", "ann", "A", "password")
    run = Replay(trust).snap("trust", Trust("n1", users=[ann])).snap("login", ann)
    for n in range(MAX_LOGINS):
        assert not run.state.has_forgotten
        run.snap("login", User(f"u{n}", f"u{n}", "A", "password"))
    assert run.state.row("ann").outcome == "none recently" and "at least" in run.rows[-1][-1]


def counted(view, *streams):
    run = Replay(CounterView(view), is_attached=True)
    for stream in streams:
        run.snap(counters.STREAM, stream)
    return run.snap(counters.SCRAPE, counters.Scrape(home="A", complete=True))


def reported(name, **fields):
    return counters.Stream(name=f"A.{name}", leader="n1", **fields)


def test_a_total_without_one_streams_counters_is_a_lower_bound():
    streams = [reported("S", messages=5), reported("T", messages=2)]
    assert "· 7 messages" in counted("stream", *streams).rows[0][2]
    unknown = counters.Stream(name="A.U", counted=False)
    assert "at least 7 messages" in counted("stream", *streams, unknown).rows[0][2]


@pytest.mark.parametrize(
    ("messages", "copied", "lag", "figure"),
    [
        (91, 90, 0, "10 behind"),
        (86, 90, 0, "at least 5 behind"),
        (50, 90, 3, "3 behind"),
        (50, 90, 0, "no lag reported"),
        (50, 9, 0, "50 behind"),
    ],
)
def test_the_vacant_sequences_of_an_origin_are_no_lag(messages, copied, lag, figure):
    origin = reported("S", first_seq=10, last_seq=100, messages=messages)
    source = counters.Origin(stream="S", name="A.S", mirror=True, lag=lag)
    assert counted("mirrors", origin, reported("M", last_seq=copied, origins=[source])).rows[1][3] == figure


def test_a_client_with_two_subscriptions_is_one_client():
    clients = [Client(name, "n1", 1, "A", {}) for name in "abcdd"]
    assert format_clients([(client, Meter("x")) for client in clients]).startswith("4 clients")


def test_topology_counts_every_server_and_client():
    run = Replay(topology, servers=[f"n{n}" for n in range(70)])
    run.add(*(Conn(client=f"c{n}", no=n + 1, place=f"n{n % 70}", account="AB"[n % 2]) for n in range(2001)))
    assert mentions(headline(run), 70, format_int(2001)) and run.rows[-1][3] == format_int(2001)
    assert drawn(run)["acct/A"].state == {"clients": 1001}


@pytest.mark.parametrize("view", [topology, requests])
def test_a_servers_report_does_not_go_through_the_clients_of_other_servers(view):
    class Unlistable(dict):
        __iter__ = values = items = None

    run = Replay(view, servers=("n1", "n2"), is_attached=True)
    run.add(*(Conn(client=f"c{n}", cid=n, place=f"n{n}") for n in (1, 2)))
    owner = run.state if view is topology else run.state.traffic
    clients = owner.clients = Unlistable(owner.clients)
    run.snap("connz", {"connections": [{"client": "c1"}]}).snap("connz", {"connections": []})
    run.snap("traffic", {"seconds": 1, "grown": [1, SENT, 5, 2, SENT, 7], "left_out": 0})
    if view is topology:
        assert "c1" not in clients and "c2" in clients
    else:
        assert clients["c1"].meters[SENT].total == 5 and not clients["c2"].meters


def test_topology_forgets_departed_servers_and_links():
    run = Replay(topology)
    for n in range(200):
        run.server(f"pod{n}", "up").server(f"pod{n}", "removed")
        run.snap("leafz", {"links": [{"to": f"leaf{n}"}]})
    assert mentions(headline(run.server("n2", "up")), 2)
    assert "pod199" in run.state.nodes and "pod0" not in run.state.nodes
    assert len(run.state.nodes) < 100 and list(run.state.wires) == ["leaf199>n1"]


def test_topology_lists_all_partitions_or_none():
    names = [f"n{n}" for n in range(1, 6)]
    run = Replay(topology, servers=()).add(*(Server(name=name, state="up", cluster="C") for name in names))
    run.add(*(Link(a=a, b=b, state="cut") for a in names for b in names if a < b))
    assert mentions(headline(run), 5) and "n1" not in headline(run)


def test_services_says_at_least_only_of_what_it_has_forgotten():
    every, only = Replay(services), Replay(services, "tea")
    for run in (every, only):
        for n in range(MAX_ENDED + 2):
            run.add(
                *(
                    Sub(client="c", sid=1, subject=f"$SRV.STATS.s{n}.i{n}", state=s)
                    for s in ("open", "closed")
                )
            )
        serve(run, "ann")
    assert every.rows[-1][0].startswith("at least") and mentions(headline(every), "at least 51 services")
    assert "at least" not in " ".join(only.rows[-1])


def test_requests_whose_replies_were_only_counted_are_not_called_answered():
    run = request(serve(Replay(services), "ann"), "ann").add(
        Many(client="ann", way="pub", subject="x", count=9)
    )
    assert run.rows[0][8] == ""


def test_a_request_finds_the_open_subscriptions_that_match():
    run = Replay(requests)
    for client, subject in (
        ("a", "x.y"),
        ("b", "x.*"),
        ("c", "x.z"),
        ("d", "x.y"),
        ("e", "x.>"),
        ("f", "x.y"),
    ):
        run.add(Sub(client=client, sid=1, subject=subject))
    run.add(Sub(client="d", sid=1, subject="x.y", state="closed"), Conn(client="e", state="closed"))
    run.add(Sub(client="f", sid=1, subject="other"))
    run.add(Pub(id="1", client="shop", subject="x.y", reply="_INBOX.1", timeout=1))
    assert set(run.state.requests[0].subscribers) == {"a", "b"}


def test_objects_blames_a_meta_record_only_if_it_was_unreadable():
    row = objects.state.Row("k", "a", "not known", "n", objects.state.Meta(1, "n", 9, 3), [], 0, 0, 0)
    section = objects.state.Section(objects.state.Bucket("B"), [row], [row])
    assert "meta record" not in objects.summary._describe_section(section)[1]


def report_backlog(run, name, pending):
    return run.snap("consumer", {"stream": "S", "name": name, "num_pending": pending})


def test_the_peak_of_a_lane_that_was_forgotten_is_a_lower_bound():
    run = report_backlog(Replay(slow), "first", 900)
    for n in range(MAX_LANES):
        report_backlog(run, f"c{n}", 5)
    assert run.column(4)[0] == "5 messages"
    assert report_backlog(run, "first", 7).rows[-2][4] == "at least 7 messages"


def test_slow_names_the_limit_that_was_reached_long_ago():
    run = Replay(slow)
    data = {"name": "s", "client": "c", "subject": "a", "dropped": 1, "received": 99, "gone": False}
    data |= {"pending_msgs_limit": 1000, "pending_bytes_limit": 5000}
    run.snap("backlog", data | {"pending_msgs": 50, "pending_bytes": 5000})
    for n in range(MAX_SAMPLES):
        run.snap("backlog", data | {"pending_msgs": n % 2, "pending_bytes": n % 2})
    assert run.rows[0][5].startswith("pending_bytes_limit")


def test_accounts_admits_forgotten_traces_and_subjects():
    run = Replay(accounts).snap("accounts", {name: {"exports": [], "imports": []} for name in "AB"})
    run.add(*(Pub(id=str(n), client="c", subject="a", traced=True) for n in range(MAX_TRACES + 2)))
    assert run.state.untraced == 2
    run.state.traces["2"].imports.append("crossed")
    assert run.add(Pub(id="next", client="c", subject="a", traced=True)).state.untraced == 2
    for n in range(MAX_STOPS + 1):
        run.add(Pub(id="x", client="c", subject=f"s{n}", traced=True), Hop(id="x", step="in", account="A"))
        run.add(End(of="trace", id="x", outcome="nobody"))
    assert run.rows[-2][2].startswith("at least")


@pytest.mark.parametrize("count", [1, 2, MAX_ITEMS + 3])
def test_events_tells_repeats_from_messages(count):
    run = Replay(events)
    for _ in range(7):
        run.add(*(Ack(stream="S", consumer="c", seq=100 + n, verb="nak") for n in range(count)))
    (entry,) = run.state.of_kind("message")
    assert (entry.count, entry.affected) == (7 * count, (count, True))
    assert f"{7 * count} messages" not in run.rows[-2][2] and mentions(run.rows[-2][2], 7 * count)


def test_events_counts_groups_beyond_its_list_in_bounded_memory(monkeypatch):
    run = Replay(events).add(*(Leader(group=f"g{n}", leader="n1") for n in range(MAX_ITEMS + 8)))
    assert mentions(run.rows[-2][2], f"{MAX_ITEMS + 5} more")
    monkeypatch.setattr("natslab.views.events.state.MAX_UNLISTED", 8)
    assert mentions(run.add(Leader(group="last", leader="n1")).rows[-2][2], f"at least {MAX_ITEMS + 5} more")
    for n in range(MERGE_DEPTH):
        run.add(Conn(client=f"c{n}"), after=9)
    (entry,) = run.state.of_kind("leader")
    assert not entry.unlisted and entry.affected.n == MAX_ITEMS + 8


def test_mirrors_draws_no_message_as_stored_that_may_be_gone():
    story = mirrored()
    story.tell(Drop(stream="ORDERS", why="", count=2))
    story.store("ORDERS", 7)
    kinds = {m.key: m.state.get("what") for m in walk(mirrors.draw(story.state).marks)}
    assert [kinds[f"msg/ORDERS/{seq}"] for seq in (6, 7)] == ["unknown", "here"]
    assert kinds["msg/ORDERS/6@COPY"] == "here" and story.state.behind(story.link("COPY")) == 1
    story.tell(Drop(stream="COPY", why="", count=1))
    kinds = {m.key: m.state.get("what") for m in walk(mirrors.draw(story.state).marks)}
    assert kinds["msg/ORDERS/6@COPY"] == "unknown"


def test_mirrors_tracks_the_copies_of_an_origin_as_they_change():
    story = Story()
    story.snap("ALL", sources=[{"name": "A"}, {"name": "B"}])
    story.snap("ALL", sources=[{"name": "B"}, {"name": "C"}])
    story.snap("B", last=4)
    story.snap("C", last=9)
    assert [(link.origin, link.peak) for link in story.state.links] == [("B", 4), ("C", 9), ("A", 0)]
    story.tell(Snap(what="stream", data={"name": "ALL", "gone": True}))
    assert not story.state.copies


@pytest.mark.parametrize("has_closed", [False, True])
def test_a_limit_that_was_reached_later_is_not_blamed(has_closed):
    run = Journey().subscribe("audit", limit=1).publish()
    run.publish(Hop(id="", step="egress", via="client", client="audit", sub="orders.new", place="n1"))
    run.add(Recv(id=run.state.messages[-1].id, client="audit", sid=1, subject="orders.new"))
    run.add(*[Sub(client="audit", sid=1, subject="orders.new", state="closed")] * has_closed).publish()
    run.publish(
        Hop(id="", step="egress", via="client", client="audit", sub="orders.new", place="n1"), dry=True
    )
    blamed = []
    for message in run.state.messages[::2]:
        run.state.selection = f"msg/{message.id}"
        texts = [
            *routing.describe(run.state),
            *(why for v in select_shown(run.state).verdicts for why, _ in v.why),
        ]
        blamed.append(("limit" in " ".join(texts), "limit" in " ".join(run.view.describe(run.state))))
    assert blamed == [(False, False), (True, True)]


def test_topology_names_the_panels_that_do_not_fit():
    run = Replay(topology, servers=())
    run.add(*(Server(name=f"{c}{n}", state="up", cluster=c) for c in "abcd" for n in (1, 2)))
    run.add(*(Link(a=a, b=b, type="gateway", state="open") for a, b in (("a1", "b1"), ("b1", "c1"))))
    for name, hub in (("x", "a1"), ("y", "c1")):
        run.server(name, "up").add(Link(a=name, b=hub, type="leafnode", state="open"))
    plan = build_topology(run.state).plan
    assert plan.rest and sorted(g.name for g in (*plan.rest, *(box.group for box in plan.boxes))) == [
        *"abcdxy"
    ]


def test_events_keeps_the_order_of_a_client_beyond_its_list():
    run = Replay(events).add(*(Conn(client=f"c{n}") for n in range(MAX_ITEMS + 1)))
    run.add(*(Conn(client=f"d{n}", state="closed") for n in range(MAX_ITEMS)))
    run.add(*(Conn(client=f"c{MAX_ITEMS}", state=state) for state in ("closed", "open")))
    assert [entry.verb for entry in run.state.of_kind("client")] == ["connected", "closed", "connected"]


def test_objects_counts_all_left_over_chunks():
    story = Store()
    for n in range(MAX_ROWS + 3):
        story.put("a", f"nuid{n}", 2)
    left_over = 2 * (MAX_ROWS + 2)
    assert mentions(objects.describe(story.state)[0], left_over, MAX_ROWS + 2)
    assert {entry.count for entry in objects.draw(story.state).legend} == {2, left_over}
