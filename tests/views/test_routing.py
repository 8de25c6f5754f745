"""The routing view, from hand-written events."""

from __future__ import annotations

from xml.etree import ElementTree

import msgspec
import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from natslab.drawing.scene import Group, Scene
from natslab.drawing.svg import to_svg
from natslab.tape.event import (
    Conn,
    End,
    Hop,
    Many,
    Pub,
    Recv,
    Snap,
    Store,
    Sub,
)
from natslab.views import routing
from natslab.views.routing.receivers import MAX_CARDS
from tests.kit.seeded import seeded
from tests.kit.wording import mentions
from tests.views.pictures import check_simple, keyed, keys, snapshotted
from tests.views.routings import Story, is_taken, mismatches, shop, texts

# --- summary and table ------------------------------------------------------------------------


def test_summary_before_first_message() -> None:
    assert mentions(snapshotted(Story(up=False).words), "%natslab up")
    empty = Story()
    snapshotted(empty.words)
    empty.check()
    assert mentions(snapshotted(Story("board.*.>").words), "%nats pub board.new.new hello")
    others = Story("board.>")
    for story in (empty, others):
        rows = [{"client": "shop", "in_msgs": 3, "subscriptions": []}]
        story.add(Conn(client="shop", place="n1")).add(Snap(what="connz", data={"connections": rows}))
    assert mentions(snapshotted(empty.words), "shop")
    assert "pub/shop" in keyed(empty.check())
    assert mentions(snapshotted(others.words), "board.>")
    others.check()
    empty = Story()
    empty.sub("audit", "orders.>")
    assert mentions(snapshotted(empty.words), 1)
    assert empty.state.last is None
    assert empty.state.reached("orders.new") == []
    scene = empty.check()
    assert not scene.flights


def test_table_shows_receivers_and_mismatches() -> None:
    story = shop()
    story.pub("shop", "orders.eu.new")
    chosen = [c for c in story.state.reached("orders.eu.new") if c.startswith("w")]
    assert mentions(snapshotted(story.words), "orders.eu.new", 3, 7, "audit", "billing")
    assert snapshotted(story.row["eu-desk"][3:])[:2] == ["no", "0"]
    assert snapshotted(story.row["us-desk"][3:])[:2] == ["no", "0"]
    assert story.row["audit"][3:] == ["yes", "1", ""]
    assert snapshotted(story.row[chosen[0]][3:])[:2] == ["chosen", "1"]
    assert snapshotted(story.row["all"])[:3] == ["all", "orders.eu.new", ""]
    scene = story.check()
    assert is_taken(scene, "node/orders.eu") and is_taken(scene, "sub/audit/1")
    assert not is_taken(scene, "node/orders.us.*") and not is_taken(scene, "sub/us-desk/1")
    assert mismatches(scene) == ["paid", "us"]


@pytest.mark.parametrize(
    ("pattern", "subject", "facts"),
    [
        ("orders.*", "orders", "2 1"),
        ("orders", "orders.new", "1 2"),
        ("orders.>", "orders", "orders"),
        ("orders.*.new", "orders.eu.paid", "new paid"),
        ("*.b", "a.c", "b c"),
    ],
)
def test_mismatch_reason_names_the_differing_tokens(pattern: str, subject: str, facts: str) -> None:
    story = Story().sub("a", pattern).sub("b", "zebra")
    story.pub("p", subject)
    assert mentions(story.row["a"][5], *facts.split())
    story.check()


def test_message_without_subscribers_is_shown_as_lost() -> None:
    story = Story().sub("audit", "payments.>").sub("other", "x")
    story.pub("shop", "orders.new")
    assert story.state.last is not None and story.state.last.outcome == "nobody"
    assert mentions(snapshotted(story.words), "orders.new", 2)
    (flight,) = story.check().flights
    assert flight.end == "lost"
    alone = Story()
    alone.pub("shop", "orders.new")
    assert mentions(snapshotted(alone.words), "orders.new")
    alone.check()


def test_summary_of_request_with_no_responders() -> None:
    story = Story()
    story.pub("shop", "orders.new", reply="_INBOX.x.1")
    snapshotted(story.words)


def test_a_mapping_declared_and_observed() -> None:
    story = shop()
    story.snap(
        "accountz",
        account_name="A",
        mappings={"orders.old.*": [{"subject": "orders.eu.{{wildcard(1)}}", "weight": 100}]},
    )
    story.pub("shop", "orders.old.new", to="orders.eu.new", stores=("ORDERS",))
    last = story.state.last
    assert last is not None
    assert (last.subject, last.published_as, last.mapped_to) == (
        "orders.eu.new",
        "orders.old.new",
        "orders.eu.new",
    )
    assert last.stored_in == ["ORDERS"]
    assert mentions(snapshotted(story.words), "orders.old.new", "ORDERS")
    scene = story.check()
    assert {"old", "eu"} <= set(texts(scene))
    assert is_taken(scene, "stream/ORDERS") and "rule/orders.old.*/move/2/2" in keys(scene)


def test_weights_declared_and_observed() -> None:
    # The server reports running totals (measured): 10, 50 and 100 mean 10, 40 and 50 percent.
    story = Story().snap(
        "accountz",
        account_name="A",
        mappings={
            "w.x": [
                {"subject": "w.v2", "weight": 10},
                {"subject": "w.x", "weight": 50},
                {"subject": "w.v1", "weight": 100},
            ]
        },
    )
    story.sub("old", "w.v1").sub("new", "w.v2")
    for i in range(10):
        story.pub("web", "w.x", to="w.v1" if i != 3 else "w.v2")
    assert any(mentions(text, 9, "5 ± 3") for text in texts(story.check()))
    said = routing.table(story.state).text()
    assert mentions(snapshotted(said), 50, 90)
    assert mentions(said, 10)
    assert mentions(said, 40, 0)
    assert story.state.received == {"old": 9, "new": 1}


def test_message_dropped_by_a_mapping_is_lost() -> None:
    story = Story().snap("accountz", account_name="A", mappings={"a.b": [{"subject": "a.b", "weight": 50}]})
    story.sub("x", "a.*")
    story.pub("web", "a.b", to="")
    assert story.state.last is not None and story.state.last.outcome == "lost"
    assert mentions(snapshotted(story.words), "a.b")
    scene = story.check()
    assert scene.flights[0].end == "lost"
    assert "dropped" in texts(scene)


def test_denied_publish_quotes_the_server_error() -> None:
    words = 'Permissions Violation for Publish to "secret.x"'
    story = Story().sub("audit", "orders.>")
    story.pub("shop", "secret.x", refused=words)
    assert mentions(snapshotted(story.words), "secret.x", words)
    assert story.state.last is not None and story.state.last.outcome == "refused"
    assert any(words in t for t in texts(story.check()))


def test_no_echo_is_not_a_trace_mismatch() -> None:
    story = Story().sub("chat", "room").sub("other", "room")
    id = story.pub("chat", "room", without="chat", end=False)
    words = "Not delivered because of no echo"
    story.add(Hop(id=id, step="egress", client="chat", sub="room", error=words))
    story.add(End(of="trace", id=id, outcome="delivered", count=1))
    assert story.row["chat"][3:] == ["yes", "0", words]
    assert "Δ" not in story.words
    assert story.state.last is not None and story.state.last.receivers == ["other"]
    story.check()


def test_trace_and_matcher_mismatch_is_flagged() -> None:
    story = Story().sub("audit", "orders.>").sub("billing", "orders.*")
    id = story.pub("shop", "orders.new", without="audit", end=False)
    story.add(Hop(id=id, step="egress", client="ghost", sub="payments.*"))
    story.add(End(of="trace", id=id, outcome="delivered", count=2))
    assert mentions(snapshotted(story.words), "audit", "ghost")
    assert story.row["audit"][3] == "Δ yes" and story.row["billing"][3] == "yes"
    scene = story.check()
    assert sorted(text for text in texts(scene) if text.startswith("Δ")) == ["Δ audit", "Δ ghost"]
    assert "trace/title" in keyed(check_simple(routing, story.state))


def test_subscribe_racing_a_publish_is_not_a_mismatch() -> None:
    story = Story().sub("early", "x")
    story.t += 1
    story.sub("racing", "x").sub("racing", "x", "q")
    story.t -= 0.49  # 10 ms before the message
    story.pub("p", "x", without="racing")
    assert [
        row[:2]
        for row in snapshotted([row[3:] for row in routing.table(story.state).rows if row[0] == "racing"])
    ] == [["yes", "0"], ["not chosen", "0"]]
    assert "Δ" not in story.words
    story.check()


def test_external_client_discovered_after_delivery() -> None:
    story = Story()
    id = story.pub("p", "x", end=False)
    story.add(Conn(client="theirs", no=0)).sub("theirs", "x")
    story.add(Hop(id=id, step="egress", client="theirs", sub="x"))
    story.add(End(of="trace", id=id, outcome="delivered", count=1))
    assert mentions(snapshotted(story.words), 1, "theirs")
    story.check()


def test_late_and_closed_subscriptions() -> None:
    story = Story().sub("once", "orders.>", limit=1).sub("stays", "orders.*")
    story.pub("shop", "orders.new")
    story.unsub("once").sub("late", "orders.>")
    assert story.state.reached("orders.new") == ["once", "stays"]
    assert snapshotted(story.row["late"][3:])[:2] == ["no", "0"]
    assert snapshotted(story.row["once"][3:])[:2] == ["yes", "1"]
    assert mentions(snapshotted(story.words), "orders.new", 2)
    story.check()
    story.pub("shop", "orders.new")
    assert story.state.reached("orders.new") == ["late", "stays"]
    assert "once" not in story.row
    assert story.state.received == {"once": 1, "stays": 2, "late": 1}


def test_reused_sid_replaces_the_subscription() -> None:
    story = Story().sub("cli", "orders.>")
    story.pub("shop", "orders.new")
    story.unsub("cli").sub("cli", "payments.>")
    assert [s.subject for s in story.state.subscriptions] == ["payments.>"]
    story.check()
    assert story.state.reached("orders.new") == ["cli"]


def test_subscription_survives_a_reconnect() -> None:
    story = Story().add(Conn(client="a", no=1)).sub("a", "x").sub("b", "x")
    story.add(Conn(client="a", no=1, state="lost"))
    story.pub("p", "x", without="a")
    assert mentions(snapshotted(story.words), 1)
    story.add(Conn(client="a", no=1, state="open"))
    snapshotted(story.row["a"][5])
    story.check()
    story.pub("p", "x")
    assert story.state.reached("x") == ["a", "b"]
    story.add(Conn(client="a", no=1, state="closed"))
    assert [s.client for s in story.state.subscriptions] == ["b"]


def test_a_client_with_two_matching_subscriptions() -> None:
    story = Story().sub("a", "x.*").sub("a", "x.>").sub("a", "x.*")
    story.pub("p", "x.y")
    assert mentions(snapshotted(story.words), "x.y", 3)
    assert story.state.last is not None and story.state.last.receivers == ["a", "a", "a"]
    assert story.state.received == {"a": 3}
    story.check()


def test_internal_subjects_are_hidden_by_default() -> None:
    story = Story().sub("shop", "_INBOX.abc.*").sub("svc", "orders.new")
    story.pub("shop", "orders.new", reply="_INBOX.abc.1")
    story.pub("svc", "_INBOX.abc.1")
    assert story.state.last is not None and story.state.last.subject == "orders.new"
    assert [s.client for s in story.state.subscriptions] == ["svc"]
    assert story.state.published == 1
    assert mentions(texts(story.check()), 1)
    story.sub("svc", "$SRV.PING")
    assert mentions(texts(story.check()), 2)
    asked = Story("_INBOX.>").sub("shop", "_INBOX.abc.*")
    asked.pub("svc", "_INBOX.abc.1")
    assert asked.state.reached("_INBOX.abc.1") == ["shop"]


def test_filter_by_pattern() -> None:
    story = Story("orders.>").sub("a", ">")
    story.pub("p", "orders.new")
    story.pub("p", "payments.new")
    assert [m.subject for m in story.state.messages] == ["orders.new"]
    assert story.state.received == {"a": 2}
    story.check()
    assert mentions(snapshotted(Story("payments.>").sub("a", ">").words), "payments.>")


def test_the_selected_message_is_shown() -> None:
    story = Story().sub("a", "x").sub("b", "y")
    first = story.pub("p", "x")
    story.pub("p", "y")
    assert story.words.startswith("y ")
    story.state.selection = f"msg/{first}"
    assert mentions(snapshotted(story.words), 1, 2)
    assert f"msg/{first}" in keys(story.check())


def test_dry_run_shows_receivers_without_counting() -> None:
    story = Story().sub("a", "x")
    story.pub("p", "x", dry=True)
    assert mentions(snapshotted(story.words), 1)
    assert story.state.published == 0 and story.state.received == {"a": 0}
    story.check()
    story.pub("p", "y", dry=True, stores=("S",))
    snapshotted(story.words)
    assert story.state.last is not None and story.state.last.stored_in == []
    story.check()


def test_incomplete_trace_is_not_a_mismatch() -> None:
    story = Story().sub("a", "x").sub("b", "x")
    story.pub("p", "x", without="b", end=False)
    assert story.state.last is None
    story.t += 5
    story.add(Conn(client="p"))
    assert story.state.last is not None and story.state.last.receivers == ["a"]
    assert "Δ" not in story.words  # a missing hop is not evidence of a mismatch
    story.check()


def test_subscriber_in_another_account_is_not_a_mismatch() -> None:
    story = Story()
    for client, account in (("p", "A"), ("mine", "A"), ("theirs", "B")):
        story.add(Conn(client=client, no=1, account=account))
    story.sub("mine", "x").sub("theirs", "x")
    story.pub("p", "x", without="theirs")
    snapshotted(story.row["theirs"][5])
    assert "Δ" not in story.words
    id = story.pub("p", "y", end=False)
    story.add(Hop(id=id, step="export", account="B", subject="y", to="from.a.y"))
    assert story.state.last is not None and story.state.last.id == id
    story.check()


# --- counted messages -------------------------------------------------------------------------


def test_bulk_is_counted_not_drawn() -> None:
    story = Story().sub("audit", "orders.>").sub("other", "x")
    story.pub("shop", "orders.new")
    story.t += 2
    for _ in range(4):
        story.many("loader", "orders.new", 2500)
    assert mentions(snapshotted(story.words), "10 000", "orders.new")
    assert story.state.received == {"audit": 10_001, "other": 0}
    assert story.state.published == 10_001
    assert story.row["audit"][3:] == ["yes", "10 001", "+10 000"]
    scene = story.check()
    assert len(scene.flights) == 1 and is_taken(scene, "sub/audit/1")
    assert mentions(texts(scene), "loader", "10 000", "10 001")
    story.t += 2
    story.pub("shop", "orders.new")
    assert mentions(snapshotted(story.words), "orders.new", 1, 2)


def test_receipts_reported_before_publishes_are_counted() -> None:
    story = Story().sub("audit", "orders.>").many("loader", "orders.new", 500)
    story.t += 5
    for _ in range(42):
        story.add(Recv(id="", client="audit", sid=1, subject="orders.new", pattern="orders.>", t=story.t))
    story.add(Many(client="loader", way="pub", subject="orders.new", count=100, t=story.t + 0.1))
    story.add(Many(client="audit", way="recv", subject="orders.>", sid=1, count=58, t=story.t + 0.1))
    assert mentions(snapshotted(story.words), 100, "orders.new")
    assert story.row["audit"][4:] == ["600", "+100"]


def test_stored_messages_are_counted() -> None:
    story = Story().sub("audit", "orders.>").sub("w1", "orders.*", "workers").sub("w2", "orders.*", "workers")
    story.snap("jsz", streams=[{"name": "ORDERS", "subjects": ["orders.>"], "messages": 4, "last_seq": 4}])
    story.t += 2
    story.add(Pub(id="c/1/1", client="shop", subject="orders.new"))
    story.add(Recv(id="", client="audit", sid=1, subject="orders.new"))
    story.add(Recv(id="", client="w2", sid=1, subject="orders.new", queue="workers"))
    story.snap("jsz", streams=[{"name": "ORDERS", "subjects": ["orders.>"], "messages": 5, "last_seq": 5}])
    assert mentions(snapshotted(story.words), "orders.new", 2, 3, "audit", "w2")
    assert mentions(story.words, "ORDERS")
    scene = story.check()
    assert is_taken(scene, "stream/ORDERS")
    story.t += 2
    story.add(Pub(id="c/1/2", client="shop", subject="orders.new"))
    story.add(Store(id="c/1/2", client="shop", stream="ORDERS", seq=6))
    assert mentions(snapshotted(story.words), "ORDERS")


def test_mirror_is_not_counted_as_a_destination() -> None:
    """A mirror's messages are reported like those of any stream, with their original subject."""
    story = Story().sub("audit", "x")
    streams = [{"name": "ORDERS", "subjects": ["orders.>"], "messages": 0, "last_seq": 0},
               {"name": "COPY", "messages": 0, "last_seq": 0}]  # fmt: skip
    story.snap("jsz", streams=streams)
    story.add(Many(client="shop", way="pub", subject="orders.new", count=1))
    for stream in ("ORDERS", "COPY"):
        story.add(Store(stream=stream, subject="orders.new", seq=1))
    assert story.state.burst.stored == {"ORDERS": 1}


def test_rejected_messages_are_not_reported_as_stored() -> None:
    full = {"name": "FULL", "subjects": ["full"]}
    story = Story().snap("jsz", streams=[full | {"messages": 1, "last_seq": 1}])
    story.t += 2
    for i in range(7):
        story.add(Pub(id=f"c/1/{i}", client="shop", subject="full"))
    story.snap("jsz", streams=[full | {"messages": 3, "last_seq": 3}])
    for seq in (2, 3):
        story.add(Store(stream="FULL", subject="full", seq=seq))
    assert mentions(snapshotted(story.words), "FULL", 2, 7)
    story.t += 2
    story.add(Pub(id="c/1/8", client="shop", subject="full"))
    story.add(
        Store(id="c/1/8", client="shop", stream="FULL", subject="full", error="maximum messages exceeded")
    )
    assert mentions(snapshotted(story.words), "FULL")
    story.t += 2
    story.add(Pub(id="c/1/9", client="shop", subject="full"))
    story.add(Store(id="c/1/9", client="shop", stream="FULL", subject="full", seq=1, duplicate=True))
    assert mentions(snapshotted(story.words), "FULL")
    story.check()


def test_matching_stream_is_named_if_nothing_was_stored() -> None:
    streams = [{"name": "ORDERS", "subjects": ["orders.*"], "messages": 3, "last_seq": 3}]
    story = Story().add(Snap(what="jsz", place="n1", data={"streams": streams}))
    story.add(Pub(id="", client="shop", subject="orders.new"))
    assert mentions(snapshotted(story.words), "ORDERS")
    story.check()


def test_external_clients_use_the_servers_counts() -> None:
    story = Story().add(Conn(client="theirs", no=0)).sub("theirs", "x.*")
    story.pub("p", "x.y")
    conn = {"client": "theirs", "subscriptions": [{"sid": "1", "subject": "x.*", "msgs": 12}]}
    story.snap("connz", connections=[conn])
    assert story.state.received["theirs"] == 12
    assert story.row["theirs"][4] == "12"
    story.check()


def test_placeholder_row_becomes_the_subscription() -> None:
    story = Story()
    id = story.pub("p", "x", end=False)
    story.add(Hop(id=id, step="egress", client="stranger", sub="x"))
    story.add(End(of="trace", id=id, outcome="delivered", count=1))
    assert mentions(snapshotted(story.words), 1, "stranger")
    story.check()
    story.add(Sub(client="stranger", sid=4, subject="x"))
    assert [s.key for s in story.state.subscriptions] == ["sub/stranger/4"]
    assert mentions(snapshotted(story.words), 1, "stranger")


def test_a_hundred_thousand_messages_do_not_grow_the_state() -> None:
    story = shop()
    for _ in range(100):
        story.pub("shop", "orders.eu.new")
    for i in range(250):
        story.sub("short", "orders.eu.new").sub(f"short-{i}", "x").unsub("short").unsub(f"short-{i}")
    for i in range(100):
        story.many("shop", f"orders.{i}", 1)
    before = len(msgspec.msgpack.encode(story.state))
    for _ in range(1_000):
        story.pub("shop", "orders.eu.new")
    for _ in range(250):
        story.sub("short", "orders.eu.new").unsub("short")
    for i in range(1_000):
        story.many("shop", f"orders.{i}", 100)
    assert len(story.state.messages) == 50
    assert len(story.state.subs) <= 7 + 200
    assert len(msgspec.msgpack.encode(story.state)) < before + 10_000
    assert story.state.published == 101_200
    story.check()


# --- layout -----------------------------------------------------------------------------------


def test_row_positions_do_not_depend_on_the_message() -> None:
    story = shop()
    story.pub("shop", "orders.eu.new")
    places = rows(story.check())
    for subject in ("orders.us.paid", "orders.eu.paid", "nothing.at.all", "orders.x"):
        story.pub("shop", subject)
        assert rows(story.check()) == places


def rows(scene: Scene) -> dict[str, tuple[float, float]]:
    return {m.key: (m.x, m.y) for m in scene.marks if isinstance(m, Group) and m.key.startswith("sub/")}


def test_literal_tokens_sort_before_wildcards() -> None:
    story = Story()
    for pattern in ("a.>", "a.*", "a.c", "a.b", "a"):
        story.sub(pattern, pattern)
    nodes = sorted((m for m in story.check().marks if m.key.startswith("node/")), key=lambda m: m.y)
    assert [m.key.split("/")[1] for m in nodes] == ["a", "a.b", "a.c", "a.*", "a.>"]


def test_more_rows_than_fit_are_counted() -> None:
    story = Story()
    for i in range(30):
        story.sub(f"c{chr(97 + i % 26) * (1 + i // 26)}", f"x.{i}.>" if i % 2 else f"y.{i}")
    story.sub("near", "z.b").sub("busy", "z.>")
    for _ in range(3):
        story.pub("p", "z.a")
    marks = keyed(story.check())
    drawn = [s.key for s in story.state.subscriptions if s.key in marks]
    assert len(drawn) == MAX_CARDS - 1 and {"sub/busy/1", "sub/near/1"} <= set(drawn)
    assert mentions(marks["sub/more"].title, 32 - len(drawn))
    assert len(routing.table(story.state).rows) == 33


def test_alike_subscriptions_share_a_card_that_a_click_opens() -> None:
    story = Story()
    for i in range(40):
        story.sub(f"robot-{i}", f"fleet.r{i}.cmd")
    story.pub("gateway", "fleet.r7.cmd")
    scene = story.check()
    (family,) = [mark for mark in scene.marks if mark.key.startswith("family/")]
    assert is_taken(scene, "sub/robot-7/1") and not is_taken(scene, family.key)
    assert mentions(family.title, "robot-*", 39) and mentions(mismatches(scene), 39)
    story.state.selection = family.key
    assert {sub.key for sub in story.state.subscriptions} <= set(keys(story.check()))


def test_tokens_lie_below_those_that_they_are_compared_with() -> None:
    story = Story().sub("refunds", "acme.*.germany.refunded").sub("fraud", "acme.payments")
    message = f"msg/{story.pub('checkout', 'acme.payments.germany.created')}"
    scene = check_simple(routing, story.state)
    marks = keyed(scene)
    for key, count in (("sub/refunds/1", 4), ("sub/fraud/1", 3)):
        for i in range(count):
            own, above = (marks[each].x + marks[f"{each}/subject/{i}"].x for each in (key, message))
            assert own == pytest.approx(above)
    assert mentions(mismatches(scene), "refunded", 2) and "payments" not in mismatches(scene)


def test_each_receiver_gets_a_flight_from_the_publisher() -> None:
    story = Story().sub("a", "x.y").sub("b", "x.*").sub("c", "x.>")
    id = story.pub("p", "x.y")
    flights = story.check().flights
    assert {f.key for f in flights} == {f"fly/{id}/sub/{c}/1" for c in "abc"}
    assert {f.group for f in flights} == {f"msg/{id}"}
    assert len({f.d.split("L")[0] for f in flights}) == 1  # all begin at the publisher


def test_simultaneous_messages_are_animated_together() -> None:
    story = Story().sub("a", "x")
    ids = []
    for _ in range(12):
        ids.append(story.pub("p", "x"))
        story.t -= 0.499
    groups = {f.group for f in story.check().flights}
    assert groups == {f"msg/{id}" for id in ids[-8:]}
    at = {(f.x, f.y) for f in routing.draw(story.state).flights}
    assert len(at) == 1  # a static image shows one dot at the receiver


def test_hover_highlights_the_path_from_the_publisher() -> None:
    story = shop()
    id = story.pub("shop", "orders.eu.new")
    marks = keyed(story.check())
    assert marks["sub/billing/1"].light == ["way/sub/billing/1", f"msg/{id}"]
    assert all(key in marks for mark in marks.values() for key in mark.light)


HOSTILE = [
    "<script>alert(1)</script>",
    "a" * 256,
    "שלום עולם",
    "x\u202eevil",
    "tab\tline\nnul\x00",
    "漢字" * 30,
    "e" + "\u0301" * 50,
    "\"quote'&amp;",
    "👩‍👩‍👧‍👦" * 10,
    "%s{0}{{x}}",
]


def test_hostile_text_stays_text() -> None:
    story = Story()
    for i, text in enumerate(HOSTILE):
        story.sub(text, f"{text}.{i}.*", text if i % 2 else "")
    for text in HOSTILE:
        story.pub(text, f"{text}.1.{text}", to=f"{text}.2.{text}" if len(text) < 20 else None)
        svg = to_svg(story.check())
        assert "<script" not in svg
        assert "\u202e" not in "".join(ElementTree.fromstring(svg).itertext())
    story.pub("p", "x", refused=HOSTILE[4])
    story.check()
    routing.dot(story.state).encode("utf-8", "replace")


def test_deep_subjects_fit() -> None:
    deep = "a.building.floor.room.rack.shelf.device.sensor.temperature.celsius.raw.v1"
    story = Story().snap(
        "accountz", account_name="A", mappings={"old.>": [{"subject": "new.>", "weight": 100}]}
    )
    story.sub("deep", deep).sub("rest", "a.building.>").sub("other", deep.replace("temperature", "humidity"))
    story.sub("long", ".".join("abcdefghijklmnopqrstuvwxyz" * 4))
    story.pub("p", deep)
    assert story.state.reached(deep) == ["deep", "rest"]
    story.check()
    story.pub("p", ".".join("abcdefghijklmnopqrstuvwxyz" * 4))
    story.check()


TOKENS = st.sampled_from(["a", "b", "orders", "temperature-sensor-17", "*", "x" * 40])
PATTERNS = st.builds(
    lambda parts, rest: ".".join([*parts, ">"] if rest else parts),
    st.lists(TOKENS, min_size=1, max_size=6),
    st.booleans(),
)
NAMES = st.sampled_from([*(f"client-{i}" for i in range(9)), "a", "an extremely lengthy client label", "w"])


@seeded(25)
# Two stores and three deliveries after a mapping leave little space for each step's label.
@example(
    [("client-0", "*.>", ""), ("client-0", "*.>", ""), ("client-0", "*.a", "")],
    [("client-0", "a", 0), ("client-0", "a", 1)],
)
@given(
    st.lists(st.tuples(NAMES, PATTERNS, st.sampled_from(["", "", "q", "workers", "z" * 50])), max_size=40),
    st.lists(
        st.tuples(NAMES, st.lists(TOKENS, min_size=1, max_size=7).map(".".join), st.integers(0, 5)),
        max_size=8,
    ),
)
def test_any_number_of_subscriptions(
    subs: list[tuple[str, str, str]], pubs: list[tuple[str, str, int]]
) -> None:
    story = Story()
    for client, pattern, queue in subs:
        story.sub(client, pattern, queue)
    for client, subject, what in pubs:
        if what == 0:
            story.many(client, subject, 12_345)
        elif what == 1:
            story.pub(client, subject, to="mapped." + subject, stores=("S", "T"))
        elif what == 2:
            story.pub(client, subject, to="")
        else:
            story.pub(client, subject)
    story.check()
    routing.dot(story.state)
