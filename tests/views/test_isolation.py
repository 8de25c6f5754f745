"""Views keep apart what the server keeps apart: accounts, and queue groups on unrelated subjects."""

import pytest

from natslab import Lab
from natslab.tape.event import Conn, Pub, Recv, Store, Sub
from natslab.views import queue, raft
from natslab.views._accounts import find_interest, reaches
from natslab.views._contract import load_view
from natslab.views.queue.state import MAX_GROUPS
from natslab.views.routing.verdicts import build_verdicts
from tests.kit.waiting import wait_until
from tests.views.pictures import check
from tests.views.queues import Story
from tests.views.replay import Replay


@pytest.fixture
def lab():
    with Lab.start() as lab:
        lab.add_account("SHOP")
        lab.add_user("ann", "SHOP")
        yield lab


@pytest.mark.slow
def test_wildcard_member_joins_two_queue_groups(lab):
    members = {name: lab.run(f"sub jobs.{name} --queue q --as {name}") for name in ("mail", "bill")}
    lab.run("pub jobs.mail x --count 3")
    lab.run("pub jobs.bill x --count 2")
    state = lab.view("queue").state
    assert state.shares == {"q": {"mail": 3}, "q (jobs.bill)": {"bill": 2}}
    check(queue, state)

    members["any"] = lab.run("sub 'jobs.*' --queue q --as any")
    lab.run("pub jobs.bill x --count 20")
    wait_until(lambda: sum(len(job.messages) for job in members.values()) == 25)
    state = lab.view("queue").state
    assert state.shares == {"q": {name: len(job.messages) for name, job in members.items()}}
    assert [mean for mean, _ in state.groups["q"].expected.values()] == [3, 12, 10]
    check(queue, state)
    routing = lab.view("routing").state
    assert not any(v.differs for v in build_verdicts(routing, routing.last, list(routing.subs.values())))


@pytest.mark.slow
def test_stream_import_joins_the_queue_groups_of_two_accounts(lab):
    lab.run("natslab account export A 'jobs.>'")
    lab.run("natslab account import SHOP 'jobs.>' --from A --prefix a")
    lab.run("sub a.jobs.other --queue q --as idle --user ann")
    ours, theirs = (
        lab.run("sub jobs.new --queue q --as a"),
        lab.run("sub a.jobs.new --queue q --as b --user ann"),
    )
    lab.run("pub jobs.new x --count 20")
    wait_until(lambda: len(ours.messages) + len(theirs.messages) == 20)
    state = lab.view("queue").state
    assert state.shares == {"q@SHOP": {"idle": 0}, "q": {"a": len(ours.messages), "b": len(theirs.messages)}}
    assert not state.twice and state.groups["q"].expected["b"][0] == 10
    routing = lab.view("routing").state
    for message in routing.messages:
        verdicts = build_verdicts(routing, message, list(routing.subs.values()))
        assert {v.sub.client for v in verdicts if v.matched and not v.differs} == {"a", "b"}


def test_many_groups_share_a_row_with_their_total():
    story = Story()
    for n in range(30):
        story.sub("service", "q", f"endpoint{n}")
    story.pub(subject="endpoint29")
    cards = [mark for mark in check(queue, story.state).marks if mark.classes == "card"]
    assert len(cards) < 3 and sum(card.state["messages"] for card in cards) == 1


def test_merged_group_keeps_a_message_in_flight_and_excludes_other_names():
    story = Story()
    for client, name in (("mail", "q"), ("bill", "q"), ("audit", "other")):
        story.sub(client, name, client)
    story.tell(Pub(id="1", client="web", subject="bill"))
    story.sub("any", "q", "*")
    story.tell(Recv(id="1", client="bill", sid=1, subject="bill", queue="q"))
    assert story.state.shares == {"q": {"mail": 0, "bill": 1, "any": 0}, "other": {"audit": 0}}
    assert (story.group("q").issued, story.state.twice) == (1, 0)


@pytest.mark.parametrize("disconnects", [True, False])
def test_group_falls_apart_at_the_first_publish_without_its_wildcard_member(disconnects):
    story = Story()
    for client, subject in (("mail", "mail"), ("bill", "bill"), ("bill2", "bill"), ("any", "*")):
        story.sub(client, "q", subject)
    story.pub(2, subject="mail", to="any")
    story.pub(3, subject="bill", to="bill")
    story.tell(Pub(id="late", client="web", subject="bill"))
    story.close("any") if disconnects else story.unsub("any", 1)
    assert list(story.state.groups) == ["q"]
    story.pub(subject="mail")
    story.tell(Recv(id="late", client="bill2", sid=1, subject="bill", queue="q"))
    story.pub(subject="bill", to="bill")
    assert story.state.shares == {"q": {"mail": 1, "any": 2}, "q (bill)": {"bill": 4, "bill2": 1}}
    assert [(g.issued, g.total, g.missed) for g in story.state.groups.values()] == [(3, 3, 0), (5, 5, 0)]
    assert [brick.n for brick in story.group("q (bill)").lanes["bill2"].bricks] == [0]
    assert not story.state.twice


@pytest.mark.parametrize("seed", range(20))
def test_every_message_is_counted_once_while_groups_merge_and_split(seed):
    story = Story(seed)
    for _ in range(40):
        if story.subs and story.dice.random() < 0.45:
            story.unsub(*story.dice.choice(story.subs)[:2])
        else:
            story.sub(story.dice.choice("vwxyz"), "q", story.dice.choice(["a.a", "a.b", "b.b", "a.*", "*.b"]))
        story.pub(subject=story.dice.choice(["a.a", "a.b", "b.b"]))
    groups = story.state.groups.values()
    assert sum(g.total for g in groups) == sum(isinstance(event, Recv) for event in story.log)
    assert all(g.issued == g.total == sum(g.members.values()) and not g.losses for g in groups)
    assert not story.state.twice


@pytest.mark.slow
def test_mapped_message_counts_only_for_the_group_that_receives_it(lab):
    lab.configure("accounts { A { mappings { old: new } } }")
    jobs = [lab.run(f"sub {name} --queue q --as {name}") for name in ("new", "old")]
    lab.run("pub old x --count 3")
    wait_until(lambda: len(jobs[0].messages) == 3)
    state = lab.view("queue").state
    assert [group.issued for group in state.groups.values()] == [3, 0] and not state.twice


def test_groups_without_members_do_not_accumulate():
    story = Story()
    story.sub("stays", "q", "jobs")
    for n in range(MAX_GROUPS + 5):
        sid = story.sub("worker", "q", f"session.{n}")
        story.pub(subject=f"session.{n}")
        story.unsub("worker", sid)
    assert len(story.state.groups) == MAX_GROUPS and story.group("q").alive == ["stays"]
    assert all(message.due.keys() <= story.state.groups.keys() for message in story.state.messages.values())


def test_departed_wildcard_member_joins_nothing():
    story = Story()
    story.sub("any", "q", ">")
    story.close("any")
    for subject in ("mail", "bill"):
        story.sub("worker", "q", subject)
        story.pub(subject=subject)
    assert [(group.total, group.missed) for group in story.state.groups.values()] == [(1, 0), (1, 0)]


def test_attached_queue_groups_are_joined_by_overlap_within_an_account():
    run = Replay(queue, is_attached=True)
    for cid, (account, subject) in enumerate([("A", "a.b"), ("A", "a.*"), ("A", "c"), ("B", "a.b")], 1):
        run.add(Conn(client=f"w{cid}", cid=cid, place="n1", account=account))
        run.add(Sub(client=f"w{cid}", sid=1, subject=subject, queue="q"))
    assert [len(section.rows) for section in queue.counters.build_chart(run.state).sections] == [2, 1, 1]


@pytest.mark.slow
def test_subscribers_of_another_account_are_no_rivals(lab):
    lab.run("reply price 5 --queue q --as ours")
    lab.run("reply price 6 --queue q --as theirs --user ann")
    lab.run("request price x --as buyer")
    assert list(lab.view("requests").state.requests[0].subscribers) == ["ours"]
    assert "q@SHOP" in lab.view("routing").svg()
    state = lab.view("queue").state
    assert [m.key for m in queue.draw(state).marks if m.key.startswith("way/buyer")] == ["way/buyer>q"]

    lab.run("sub jobs --queue crew")
    lab.run("sub jobs --as audit --user ann")
    assert not lab.view("queue").state.plain


@pytest.mark.slow
def test_reply_to_another_account_is_no_dropped_message(lab):
    lab.run("natslab account export A price --service")
    lab.run("natslab account import SHOP price --from A")
    lab.run("reply price 5 --as pricing")
    lab.run("request price x --user ann")
    assert lab.view("routing").state.last.receivers == ["pricing"]
    assert lab.view("sequence", "pricing").state.messages[-1].label == "reply"
    assert list(lab.view("requests").state.requests[0].subscribers) == ["pricing"]


@pytest.mark.slow
def test_stream_of_another_account_does_not_capture_a_message(lab):
    lab.run("stream add ORDERS --subjects orders --defaults --user ann")
    lab.run("pub orders x")
    assert "ORDERS" not in lab.view("routing").describe()
    lab.run("pub orders x --user ann")
    assert list(lab.view("routing").state.burst.streams) == ["ORDERS@SHOP"]
    lab.run("stream purge ORDERS -f --user ann")
    assert "purged" in [entry.verb for entry in lab.view("events", "ORDERS@SHOP").state.entries]


@pytest.mark.slow
def test_journey_does_not_suggest_a_subscriber_of_another_account(lab):
    lab.run("sub orders.nwe --as stranger --user ann")
    lab.run("pub orders.new x")
    assert "stranger" not in lab.view("journey").svg()


@pytest.mark.slow
def test_account_from_a_configuration_is_known_before_anyone_connects(lab):
    lab.configure(
        'accounts { TILL { users: [{user: till, password: tea}], exports: [{stream: "sales.>"}] } }'
    )
    assert lab.view("accounts").state.exports == {"A": [], "SHOP": [], "TILL": [("stream", "sales.>")]}
    lab.run("sub jobs --queue q")
    lab.run("sub jobs --queue q --user till --password tea")
    assert list(lab.view("queue").state.groups) == ["q", "q@TILL"]


def with_imports(view, *imports):
    """Return a replay with the client ann in the account SHOP, which has these imports."""
    sharing = {"A": {"exports": [], "imports": []}, "SHOP": {"exports": [], "imports": imports}}
    return Replay(view).snap("accounts", sharing).add(Conn(client="ann", account="SHOP"))


def test_raft_view_assigns_a_publish_to_the_stream_that_acknowledges_it():
    run = with_imports(raft, ["service", "A", "orders", "to.a"])
    for name, subject in {
        "ORDERS": "orders",
        "ORDERS@SHOP": "orders",
        "KV_B": "$KV.B.>",
        "LOG": "log",
    }.items():
        run.snap("stream", {"name": name, "config": {"subjects": [subject], "no_ack": name == "LOG"}})
        run.snap("group", {"group": name, "type": "stream", "stream": name, "peers": ["n1", "n2", "n3"]})
    expected = {
        "app orders": "ORDERS",
        "ann orders": "ORDERS@SHOP",
        "ann to.a": "ORDERS",
        "app $JS.hub.API.$KV.B.k": "KV_B",
    }
    for publish in [*expected, "ann $KV.B.k", "app log"]:
        client, subject = publish.split()
        run.add(Pub(id=publish, client=client, subject=subject, reply="_INBOX.1"))
    assert {key: ask.group for key, ask in run.state.asks.items()} == expected


def test_import_renames_a_subject_and_leads_one_way():
    state = with_imports(queue, ["stream", "A", "a.*.*.>", "b.$2.$1.>"]).state
    assert reaches(state, "app", "a.x.y.1.2", "SHOP", ["b.y.x.1.2"])
    assert not reaches(state, "app", "a.x.y.1", "SHOP", ["b.x.>", "a.>"])
    assert not reaches(state, "ann", "b.y.x.1", "A", [">"])
    assert find_interest(state, "ann", ">") == [("SHOP", ">"), ("A", "a.*.*.>")]


def test_message_stored_in_another_account_is_not_attributed_to_a_publish():
    run = with_imports(load_view("routing"))
    run.snap("jsz", {"streams": [{"name": "ORDERS@SHOP", "subjects": ["orders"]}]})
    run.add(Pub(id="1", client="app", subject="orders"), Store(stream="ORDERS@SHOP", subject="orders", seq=1))
    assert run.state.burst.count == 1 and not run.state.burst.streams


def test_accounts_come_from_connz_and_a_leafnodes_alias_is_the_same_account():
    run = Replay(queue).snap("accountz", {"account_name": "HUB", "aliases": {"EDGE": "HUB"}})
    run.add(Conn(client="edge", account="EDGE"), Conn(client="own"))
    run.snap("connz", {"connections": [{"client": name, "account": "SHOP"} for name in ("own", "edge")]})
    assert run.state.client_accounts == {"own": "SHOP"}
