"""How the kv, requests and routing views show clients that pull, or that get a PubAck."""

import math

import pytest

from natslab.tape.event import Conn, Deliver, End, Hop, Pub, Recv, Store, Sub
from natslab.views import kv, requests, routing
from natslab.views.requests.summary import describe_outcome
from natslab.views.routing.verdicts import select_shown
from tests.views.replay import Replay


def test_pull_consumer_watches_only_while_it_has_a_client():
    report = {"stream": "KV_cfg", "name": "r", "config": {}}
    replay = Replay(kv).snap("stream", {"name": "KV_cfg"}).snap("consumer", report)
    watcher = replay.state.buckets["cfg"].watchers["r"]
    assert watcher.gone < math.inf
    replay.add(Deliver(stream="KV_cfg", consumer="r", seq=1, client="app")).snap("consumer", report)
    assert watcher.gone == math.inf
    replay.add(Conn(client="app", state="closed")).snap("consumer", report)
    assert watcher.gone < math.inf
    replay.snap("consumer", report | {"num_waiting": 1})
    assert watcher.gone == math.inf


@pytest.mark.parametrize(
    ("no_ack", "has_replied", "by_stream"), [(False, False, True), (True, False, False), (False, True, False)]
)
def test_pub_ack_is_attributed_to_its_stream(no_ack, has_replied, by_stream):
    replay = Replay(requests)
    replay.snap("stream", {"name": "AUDIT", "config": {"subjects": ["price.>"], "no_ack": no_ack}})
    replay.add(
        Pub(id="1", client="web", subject="price.get", reply="_INBOX.a", timeout=5),
        Recv(id="", client="pricing", sid=1, subject="price.get", reply="_INBOX.a"),
    )
    if has_replied:
        replay.add(Pub(id="2", client="pricing", subject="_INBOX.a"))
    replay.add(
        Recv(id="", client="web", sid=1, subject="_INBOX.a"),
        End(of="request", id="1", client="web", outcome="answered", count=1),
    )
    (request,) = replay.state.requests
    assert ("AUDIT" in describe_outcome(request)[1]) == by_stream
    if by_stream:
        assert (request.by, request.responders) == ("", ["pricing"])
        replay.check("AUDIT", timed=True)


@pytest.mark.parametrize("fields", [{"reply": "$JS.ACK.S.c.1.1.1.1.0"}, {"status": "404"}])
def test_inboxes_with_a_custom_prefix_are_not_listed(fields):
    subjects = [f"app.{'a' * 22}", f"app.{'b' * 22}.*", "app.events", f"orders.{'c' * 22}"]
    replay = Replay(routing).add(*(Sub(client="app", sid=n, subject=s) for n, s in enumerate(subjects, 1)))
    replay.add(Recv(id="", client="app", sid=1, subject="orders.new", **fields))
    assert [sub.subject for sub in replay.state.subscriptions] == subjects[2:]


def test_push_client_of_a_replaced_consumer_is_counted_once():
    replay = Replay(routing).snap("stream", {"name": "S", "config": {"subjects": ["s"]}})
    consumer = {"stream": "S", "name": "c"}
    replay.snap("consumer", consumer | {"config": {"deliver_subject": "push"}})
    replay.add(
        Sub(client="app", sid=1, subject="push"),
        Pub(id="1", client="shop", subject="s"),
        Store(stream="S", seq=1, subject="s"),
        Recv(id="", client="app", sid=1, subject="s", reply="$JS.ACK.S.c.1.1.1.1.0"),
        Deliver(stream="S", consumer="c", seq=1, cseq=1, client="app", sid=1, subject="s"),
    )
    replay.snap("consumer", consumer | {"gone": True}).snap("consumer", consumer | {"config": {}})
    assert [row[4] for row in routing.table(replay.state).rows if row[0] in ("app", "all")] == ["1", "1"]


def test_reader_does_not_hide_a_later_subscription_with_its_sid():
    replay = Replay(routing).snap("stream", {"name": "S", "config": {"subjects": ["s"]}})
    replay.snap("consumer", {"stream": "S", "name": "c", "config": {}})
    replay.add(
        Pub(id="1", client="shop", subject="s"),
        Store(stream="S", seq=1, subject="s"),
        Recv(id="", client="app", sid=1, subject="s", reply="$JS.ACK.S.c.1.1.1.1.0"),
        Deliver(stream="S", consumer="c", seq=1, cseq=1, client="app", sid=1, subject="s"),
        Conn(client="app", no=1, state="closed"),
        Sub(client="app", sid=1, subject="news"),
    )
    assert {row[1] for row in routing.table(replay.state).rows if row[0] == "app"} == {"news", "s"}


def test_headline_does_not_count_fewer_subscriptions_than_are_drawn():
    replay = Replay(routing).snap("stream", {"name": "S", "config": {"subjects": ["s"]}})
    replay.snap("consumer", {"stream": "S", "name": "c", "config": {}})
    replay.add(
        Sub(client="audit", sid=1, subject="news"),
        Deliver(stream="S", consumer="c", seq=1, cseq=1, client="app", sid=1, subject="s"),
        Pub(id="1", client="shop", subject="other", traced=True),
        End(of="trace", id="1", outcome="nobody"),
    )
    assert {row[0] for row in routing.table(replay.state).rows} == {"audit", "app", "all"}
    assert "only" not in routing.describe(replay.state)[0]


def test_import_on_a_leafnode_reaches_an_account_with_another_name_on_the_hub():
    replay = Replay(routing).snap("accountz", {"aliases": {"EDGE": "SHOP"}})
    replay.add(
        Conn(client="till", account="X"),
        Conn(client="app", account="EDGE"),
        Sub(client="app", sid=1, subject="x.news"),
        Pub(id="1", client="till", subject="news"),
        Hop(id="1", step="in", place="n1", account="X", subject="news"),
        Hop(id="1", step="export", place="n1", account="EDGE", subject="news", to="x.news"),
    )
    (verdict,) = select_shown(replay.state).verdicts
    assert verdict.matched
