"""The routing view in rarer situations: external clients, accounts, changing mappings and streams."""

import pytest

from natslab.tape.event import Conn, End, Hop, Many, Pub, Recv, Server, Snap, Store, Sub
from natslab.views import journey, routing
from natslab.views.routing.cards import MAX_STREAMS
from natslab.views.routing.fold import MAX_PENDING
from natslab.views.routing.mappings import MAX_BRANCHES
from natslab.views.routing.rules import MAX_RULES
from natslab.views.routing.state import MAX_CLIENTS, matches_template
from natslab.views.routing.summary import MAX_TABLE_ROWS
from tests.kit.wording import mentions
from tests.views.pictures import keyed, snapshotted
from tests.views.replay import Replay
from tests.views.routings import Story, texts


def mappings(story, **rules):
    """Configure mappings; each is a list of (destination, running total of the weights)."""
    reported = {
        source: [{"subject": to, "weight": total} for to, total in rule] for source, rule in rules.items()
    }
    return story.snap("accountz", account_name="A", mappings=reported)


def add_external_client(story, client, subject, **connection):
    """Report an external client as the server lists it."""
    subscriptions = [{"sid": "1", "subject": subject, "msgs": 0}]
    story.add(Conn(client=client, place="n1")).add(
        Sub(client=client, sid=1, subject=subject, source="monitor")
    )
    return story.add(
        Snap(
            what="connz",
            data={"connections": [{"client": client, "subscriptions": subscriptions, **connection}]},
        )
    )


def accounts(story, **clients):
    for client, account in clients.items():
        story.add(Conn(client=client, no=1, account=account))
    return story


def test_mqtt_subscribers_are_unknown_and_not_missed():
    story = add_external_client(Story(), "sensor", "x", type="mqtt")
    assert mentions(snapshotted(story.words), 1)
    story.pub("p", "x")
    assert mentions(snapshotted(story.words), "MQTT") and "Δ" not in story.words
    snapshotted(routing.table(story.state).rows)
    story.add(Pub(id="", client="p", subject="x", t=9))
    assert not mentions(snapshotted(story.words), "MQTT")


def test_the_journey_of_a_message_for_an_mqtt_client_is_not_a_loss():
    replay = Replay(journey).add(Conn(client="sensor", place="n1"), Sub(client="sensor", sid=1, subject="x"))
    subscriptions = [{"sid": "1", "subject": "x"}]
    replay.snap(
        "connz", {"connections": [{"client": "sensor", "type": "mqtt", "subscriptions": subscriptions}]}
    )
    replay.add(
        Pub(id="m", client="p", subject="x", traced=True), Hop(id="m", step="in", subject="x", place="n1")
    )
    case = journey.case_of(replay.add(End(of="trace", id="m", outcome="nobody")).state)
    assert mentions(case.gap, "MQTT") and not case.losses


def test_forwarded_message_is_not_counted_twice():
    story = Story().sub("a", "x").sub("b", "y")
    message = story.pub("p", "x", end=False)
    story.add(Hop(id=message, step="in", client="a", subject="y"))
    story.add(Hop(id=message, step="egress", client="b", subject="y", sub="y"))
    story.add(End(of="trace", id=message, outcome="delivered", count=1))
    assert story.state.last.receivers == ["a"]


def test_other_accounts_get_no_traced_or_bulk_messages():
    story = accounts(Story(), p="A", theirs="B", other="B").sub("theirs", "x").sub("other", "y")
    story.pub("p", "x", without="theirs")
    assert mentions(snapshotted(story.words), "theirs", "B")
    reason = story.row["theirs"][5]
    assert story.row["other"][5] == reason
    story.t += 5
    story.add(Many(client="p", way="pub", subject="x", count=100))
    assert snapshotted(story.row["theirs"])[5] == reason


def test_imported_delivery_uses_importers_subscription():
    story = accounts(Story(), p="A", theirs="B").sub("theirs", "from.a.*")
    message = story.pub("p", "y", end=False)
    story.add(Hop(id=message, step="export", account="B", subject="y", to="from.a.y"))
    story.add(Hop(id=message, step="egress", account="B", client="theirs", subject="y", sub="*"))
    assert story.state.last.hops[-1].sub == "from.a.*"
    story.add(Hop(id=message, step="export", account="C", subject="y", to="from.a.y"))
    story.add(Hop(id=message, step="egress", account="A", client="theirs", subject="y", sub="*"))
    assert story.state.last.hops[-1].sub == "*"


def test_attached_system_relies_only_on_traces():
    replay = Replay(routing, is_attached=True)
    replay.add(
        Hop(id="m", step="in", client="shop", subject="x", place="n1"),
        End(of="trace", id="m", outcome="nobody"),
    )
    assert (replay.state.last.publisher, replay.state.last.published_as) == ("shop", "x")
    replay.add(Conn(client="late", place="n1"), Sub(client="late", sid=1, subject="x")).check("x")
    replay.add(Hop(id="n", step="in", client="shop", subject="y", place="n1"))
    replay.add(Hop(id="n", step="egress", client="brief", subject="y", sub="y", place="n1"))
    replay.add(End(of="trace", id="n", outcome="delivered", count=1))
    assert [sub.client for sub in replay.state.subs.values() if sub.open] == ["late", "brief"]
    replay.snap("traffic", {"seconds": 0, "grown": [], "left_out": 0})
    assert [sub.client for sub in replay.state.subs.values() if sub.open] == ["late"]


def test_counts_of_a_mapping_are_forgotten_when_it_changes():
    story = mappings(Story(), x=[("x", 50), ("y", 100)])
    story.pub("p", "x", to="x")
    story.check()
    assert story.state.branches == {"x": {"x": 1}}
    assert mappings(story, x=[("z", 100)]).state.branches == {}


def test_hidden_mappings_and_destinations_are_counted():
    wide = [(f"to.{n}", 10 * n + 10) for n in range(MAX_BRANCHES + 2)]
    story = mappings(Story(), a=wide, **{f"s{n}": [(f"t{n}", 100)] for n in range(MAX_RULES)})
    story.pub("p", "a", to="to.0")
    assert sum(key.endswith("/more") for key in keyed(story.check())) == 2


def test_templates_that_split_a_token_match_several():
    assert matches_template("a.{{split(1,-)}}", "a.b.c") and matches_template("a.>", "a.b.c")
    assert not matches_template("a.{{wildcard(1)}}", "a.b.c")


def test_streams_store_refuse_and_disappear():
    story = (
        Story()
        .sub("a", "x")
        .sub("w1", "x", "workers")
        .snap("jsz", streams=[{"name": "S", "subjects": ["x"]}])
    )
    story.pub("p", "x", stores=("S",))
    assert mentions(snapshotted(story.words), "S")
    message = story.pub("p", "x", end=False)
    story.add(Hop(id=message, step="store", stream="S", subject="x", error="maximum messages exceeded"))
    story.add(End(of="trace", id=message, outcome="delivered", count=2)).check()
    story.t += 5
    story.many("p", "x", 500).add(Store(stream="S", subject="x", seq=501, count=500))
    story.add(Many(client="w1", way="recv", subject="x", sid=1, queue="workers", count=500))
    assert mentions(snapshotted(story.words), "S", 500)
    assert not story.snap("jsz", streams=[]).state.streams


def test_bulk_and_traces_on_inboxes_are_hidden():
    story = Story().sub("shop", "_INBOX.a.*").many("svc", "_INBOX.a.1", 500)
    assert (story.state.published, story.state.received) == (0, {}) and not story.state.wants("x", "_INBOX.a")


def test_subscription_at_its_limit_is_not_a_mismatch():
    story = Story().sub("once", "x", limit=1)
    story.pub("p", "x")
    story.pub("p", "x", without="once")
    assert mentions(snapshotted(story.row["once"][5]), 1) and "Δ" not in story.words


def test_hidden_steps_and_rows_are_counted():
    story = Story().sub("a", "x.y")
    story.pub("p", "x.y.z.0.1", stores=tuple(f"S{n}" for n in range(20)))
    story.add(Server(name="n1", state="frozen"))
    assert mentions(keyed(story.check())["stream/more"].runs[0][0], 20 - MAX_STREAMS)
    for n in range(MAX_TABLE_ROWS + 2):
        story.sub(f"c{n}", "x.y")
    story.pub("p", "x.y")
    assert mentions(snapshotted(routing.table(story.state).rows[MAX_TABLE_ROWS])[0], 3)


def test_a_trace_without_steps_and_a_long_refusal():
    story = Story().add(Pub(id="m", client="p", subject="x", traced=True))
    story.add(End(of="trace", id="m", outcome="nobody")).check()
    story.pub("p", "x", refused="Permissions Violation " * 20)
    assert routing.describe(story.state)[1].endswith("…")


def test_unfinished_traces_and_publishers_are_bounded():
    story = Story()
    for n in range(MAX_CLIENTS + 1):
        story.add(Pub(id=str(n), client=f"p{n}", subject="x", traced=True))
    assert (len(story.state.pending), len(story.state.publishers)) == (MAX_PENDING, MAX_CLIENTS)
    for n in range(MAX_PENDING + 1):
        story.pub("p", f"s{n}", to="t")
    assert len(story.state.branches) == MAX_PENDING


def test_outcomes_and_the_shown_subject_of_refused_and_lost_messages():
    story = Story().sub("a", "x")
    message = story.pub("p", "x", end=False)
    story.add(End(of="trace", id=message, outcome="nobody"))
    assert story.state.last.outcome == "delivered"
    message = story.pub("p", "old.one", to="new.two", refused="Permissions Violation", end=False)
    story.add(End(of="trace", id=message, outcome="nobody"))
    assert story.state.last.outcome == "refused"
    assert "old" in texts(story.check())


def test_late_parts_of_a_trace_join_their_message():
    story = Story().sub("a", "x").add(Hop(id="m", step="in", client="p", subject="x"))
    story.add(End(of="trace", id="m", outcome="delivered", count=1))
    story.add(Hop(id="m", step="egress", client="a", subject="x", sub="x"))
    story.add(Pub(id="m", client="p", subject="x", size=7, traced=True))
    story.add(Hop(id="hidden", step="in", client="p", subject="_INBOX.a.1"))
    assert (story.state.last.receivers, story.state.last.size, story.state.pending) == (["a"], 7, {})


def test_late_limit_and_status_message_keep_the_count():
    story = Story().sub("a", "x")
    assert story.state.received == {"a": 0}
    story.pub("p", "x")
    story.add(Sub(client="a", sid=1, subject="x", limit=5))
    story.add(Recv(id="", client="a", sid=1, subject="x", status="503"))
    (subscription,) = story.state.subs.values()
    assert (subscription.limit, subscription.received, len(subscription.spans)) == (5, 1, 1)


def test_external_client_gets_account_and_is_forgotten():
    story = add_external_client(Story(), "sensor", "x", type="mqtt", account="B")
    assert story.state.accounts["sensor"] == "B"
    story.add(Conn(client="sensor", state="closed"))
    assert (story.state.external_clients, story.state.mqtt) == ([], [])


def test_only_the_leader_of_a_stream_updates_it():
    def report(server, subject):
        streams = [{"name": "S", "subjects": [subject], "leader": "n1"}]
        story.add(Snap(what="jsz", place=server, data={"streams": streams}))

    story = Story()
    report("n1", "new")
    report("n2", "stale")
    assert (story.state.streams["S"].subjects, story.state.streams["S"].servers) == (["new"], ["n1", "n2"])


def test_mapping_uses_rule_of_the_server_that_applied_it():
    story = Story()
    for server, to in (("n1", "a"), ("n2", "b")):
        data = {"account_name": "A", "mappings": {"x": [{"subject": to, "weight": 100}]}}
        story.add(Snap(what="accountz", place=server, data=data))
    story.add(Hop(id="m", step="in", place="n1", client="p", subject="x"))
    story.add(Hop(id="m", step="map", place="n1", subject="x", to="a"))
    story.add(End(of="trace", id="m", outcome="nobody"))
    assert story.state.rules["A"]["x"] == story.state.rules_at["n1"]["x"]


def test_attached_system_reports_no_trace_mismatch():
    replay = Replay(routing, is_attached=True)
    for client, subject in (("left", "x"), ("other", "y")):
        replay.add(Conn(client=client, place="n1"), Sub(client=client, sid=1, subject=subject))
    replay.add(Hop(id="m", step="in", client="shop", subject="x", place="n1"), after=5)
    replay.add(End(of="trace", id="m", outcome="nobody")).check("x")
    assert "Δ" not in routing.describe(replay.state)[1]


def test_subscriptions_without_any_server():
    Story(up=False).sub("a", "x").check()


def test_summary_allows_for_external_client_traffic():
    story = add_external_client(Story("x"), "theirs", "x", in_msgs=3)
    assert snapshotted(story.words) != Story("x").sub("theirs", "x").words
    story = add_external_client(Story(), "theirs", "x")
    story.add(Pub(id="", client="p", subject="x"))
    assert (
        snapshotted(story.words) != Story().sub("theirs", "x").add(Pub(id="", client="p", subject="x")).words
    )


def test_a_dry_run_that_reaches_nobody_loses_nothing():
    dry, real = Story(), Story()
    dry.pub("p", "x", dry=True)
    real.pub("p", "x")
    assert routing.describe(real.state)[1] not in snapshotted(dry.words)


def test_an_unfinished_trace_is_shown_after_a_while():
    story = Story().sub("a", "x")
    story.pub("p", "x", end=False)
    story.add(Server(name="n1", state="up", t=story.t + 10))
    assert story.state.last.is_trace_incomplete


@pytest.mark.parametrize("to", ["till.paris", "shop.paris.3.299"])
def test_trace_steps_spread_out_for_long_labels(to):
    story = Story().sub("desk", ">")
    story.pub("till", "till.paris", to=to)
    steps = [m for key, m in keyed(story.check()).items() if key.startswith("hop/") and key.endswith("/word")]
    assert len(steps) == 3 and not any("…" in text for step in steps for text, _ in step.runs)


@pytest.mark.parametrize(
    ("pattern", "reply", "is_arrival"),
    [("news", "", True), ("news", "$JS.ACK.NEWS.push.1.1.1.0.0", False), ("feed", "", False)],
)
def test_a_consumers_delivery_is_not_taken_for_a_new_message(pattern, reply, is_arrival):
    story = Story().sub("reader", pattern)
    story.add(Recv(id="", client="reader", sid=1, subject="news", reply=reply))
    assert bool(story.state.arrival.copies) == is_arrival
