"""Goals and counts, from hand-written events."""

import json

import pytest

from natslab.course.lessons import lessons
from natslab.course.playground.levels import LEVELS
from natslab.course.playground.orders import MAX_ORDERS
from natslab.course.playground.score import Score
from natslab.tape.event import (
    Ack,
    Conn,
    Deliver,
    Drop,
    End,
    Hop,
    Leader,
    Link,
    Pub,
    Recv,
    Server,
    Snap,
    Store,
    Sub,
)


class Game:
    """Feeds a level's score with events, a millisecond apart."""

    def __init__(self, level, *clients):
        self.t, self.cids, self.reasons = 0.0, {}, {}
        self.score = Score(LEVELS[level - 1], self.reasons.__setitem__)
        self.feed(Conn(client="shop", no=1, place="n1"))
        for client in clients:
            self.connect(client)

    def feed(self, *events):
        for event in events:
            self.t = event.t = self.t + 0.001
            event.source = "clients"
            self.score.apply(event)

    def work(self, client, *states, **fields):
        self.feed(*(Snap(what="work", data={"client": client, "state": s, **fields}) for s in states))

    def connect(self, client, subject="orders.*", queue="packers"):
        self.cids[client] = cid = max(self.cids.values(), default=1) + 1
        self.feed(
            Conn(client=client, no=cid, cid=cid), Sub(client=client, sid=1, subject=subject, queue=queue)
        )
        if self.score.level.has_packers:
            self.work(client, "ready")

    def close(self, client):
        self.feed(Conn(client=client, no=1, state="closed"))

    def publish(self, n, *clients, subject="orders.new", pattern="orders.*", arrives=True):
        self.work("shop", "sending", id=f"m{n}", number=n)
        self.feed(Pub(id=f"m{n}", client="shop", subject=subject))
        self.work("shop", "sent", number=n)
        self.feed(*(Hop(id=f"m{n}", step="egress", client=c, cid=self.cids[c]) for c in clients))
        self.feed(End(of="trace", id=f"m{n}", outcome="delivered" if clients else "nobody"))
        self.feed(
            *(Recv(id=f"m{n}", client=c, sid=1, subject=subject, pattern=pattern) for c in clients * arrives)
        )

    def store(self, n, seq=0, **fields):
        self.work("shop", "sending", id=f"m{n}", number=n)
        self.feed(Store(stream="ORDERS", client="shop", seq=seq or n, payload=b"%d" % n, **fields))
        self.work("shop", "sent", number=n)

    def start(self, client, seq, attempt=1):
        self.feed(Deliver(stream="ORDERS", consumer="packers", seq=seq, attempt=attempt, client=client))
        self.work(client, "started", stream="ORDERS", seq=seq)

    def end(self, client, seq, state):
        self.work(client, state, stream="ORDERS", seq=seq)

    def ack(self, seq, attempt=1):
        self.feed(Ack(stream="ORDERS", consumer="packers", seq=seq, attempt=attempt, verb="ack"))

    @property
    def counts(self):
        return {count.label: count.value for count in self.score.list_counts() if count.value}

    @property
    def met(self):
        return [n for n, rule in enumerate(self.score.level.rules) if rule in self.reasons]


def test_billing_needs_one_filter_for_both_subjects():
    game = Game(1, "billing", "audit")
    for n, subject in enumerate(["orders.eu", "orders.us"] * 2, 1):
        game.publish(n, "billing" if n > 2 else "audit", subject=subject, pattern=subject if n > 2 else ">")
    assert game.met == []
    game.publish(5, "billing", subject="orders.eu")
    assert (game.met, game.counts) == ([0], {"delivered": 5})


def test_only_a_matching_order_is_missed():
    game = Game(1)
    game.connect("billing", "orders.eu")
    game.close("billing")
    game.publish(1, subject="orders.us")
    assert game.met == []
    game.publish(2, subject="orders.eu")
    assert (game.met, game.counts) == ([2], {"lost": 2})


def test_a_kill_loses_what_is_in_hand_in_the_buffer_and_on_its_way():
    game = Game(2, "a")
    for n in (1, 2, 3):
        game.publish(n, "a", arrives=n < 3)
    game.work("a", "started", id="m1")
    assert game.counts == {}
    game.close("a")
    assert game.counts == {"lost": 2}
    game.work("a", "failed", id="m1")
    assert (game.met, game.counts) == ([2], {"lost": 3})


def test_an_order_is_not_lost_while_another_packer_has_a_copy():
    game = Game(2, "a", "b")
    game.publish(1, "a", "b")
    game.close("a")
    assert game.counts == {}
    game.work("b", "dropped", id="m1")
    assert game.counts == {"lost": 1}


@pytest.mark.parametrize(
    ("rate", "packers", "every", "met"),
    [(3, "ab", 1, [0]), (2, "ab", 1, []), (3, "a", 1, []), (3, "ab", 3, [])],
)
def test_the_rush_needs_the_rate_the_capacity_and_the_output(rate, packers, every, met):
    game = Game(2, *packers)
    for n in range(1, 30):
        game.t, packer = n / rate, packers[n % len(packers)]
        game.publish(n, packer)
        if n % every == 0:
            game.work(packer, "started", "finished", id=f"m{n}", seconds=0.5)
    assert game.met == met


@pytest.mark.parametrize(("backlog", "is_drained", "met"), [(3, False, [0]), (6, False, []), (18, True, [0])])
def test_the_rush_is_not_met_while_a_long_queue_remains(backlog, is_drained, met):
    game = Game(2, "old", "a", "b")
    waiting = list(range(1, backlog + 1))
    for n in waiting:
        game.t = n / 3
        game.publish(n, "old")
    for n in range(backlog + 1, backlog + 40):
        game.t, packer = n / 3, "ab"[n % 2]
        game.publish(n, packer)
        game.work(packer, "started", "finished", id=f"m{n}", seconds=0.5)
        assert len(waiting) <= 8 or 0 not in game.met
        if is_drained and waiting and n % 2:
            game.work("old", "started", "finished", id=f"m{waiting.pop(0)}", seconds=0.5)
    assert game.met == met


@pytest.mark.parametrize(("seconds", "met"), [(1.8, [1]), (0.9, [])])
def test_orders_must_wait_at_a_slowed_packer_beside_a_live_member_of_the_group(seconds, met):
    game = Game(2, "busy", "dead")
    game.close("dead")
    game.connect("outsider", queue="")
    game.publish(1, "busy")
    game.work("busy", "started", id="m1", seconds=seconds)
    for n in (2, 3, 4):
        game.publish(n, "busy")
    game.connect("idle")
    assert game.met == []
    game.publish(5, "busy")
    assert game.met == met


@pytest.mark.parametrize(("traced", "counts"), [(True, {}), (False, {"lost": 1})])
def test_a_dropped_order_is_lost_only_when_its_trace_names_no_other_packer(traced, counts):
    game = Game(2, "a", "b")
    game.work("shop", "sending", id="m1", number=1)
    game.feed(Pub(id="m1", client="shop", subject="orders.new", traced=traced))
    game.work("shop", "sent", number=1)
    game.feed(Recv(id="m1", client="a", sid=1, subject="orders.new"))
    game.work("a", "dropped", id="m1")
    assert game.counts == counts


def test_a_full_buffer_is_no_crash():
    game = Game(2, "a")
    game.publish(1, "a")
    game.work("a", "dropped", id="m1")
    assert (game.met, game.counts) == ([], {"lost": 1})


def test_work_that_finishes_after_the_close_was_never_lost():
    game = Game(2, "a")
    game.publish(1, "a")
    game.work("a", "started", id="m1")
    game.close("a")
    game.work("a", "finished", id="m1")
    assert (game.met, game.counts) == ([], {"packed": 1})


def test_an_ack_that_overtakes_its_redelivery_is_no_loss():
    game = Game(3, "a", "b")
    game.store(1)
    game.start("a", 1)
    game.end("a", 1, "failed")
    game.ack(1, attempt=2)
    game.start("b", 1, attempt=2)
    assert (game.met, game.counts) == ([], {})
    game.end("b", 1, "finished")
    assert (game.met, game.counts) == ([2], {"packed": 1})


def test_a_kill_loses_only_an_acked_order():
    game = Game(3, "a", "b", "c")
    for seq, packer in enumerate("ab", 1):
        game.store(seq)
        game.start(packer, seq)
        game.end(packer, seq, "failed")
    game.ack(2)
    game.start("c", 1, attempt=2)
    game.end("c", 1, "finished")
    assert (game.met, game.counts) == ([1, 2], {"packed": 1, "lost": 1})


def test_a_discarded_order_is_lost_unless_a_packer_got_it_in_time():
    game = Game(3, "a")
    game.store(1)
    game.store(2)
    game.feed(Drop(stream="ORDERS", why="max_msgs", seq=1, last=2, count=2))
    game.start("a", 1)
    game.t += 5
    game.store(3)
    assert game.counts == {"lost": 1}
    assert "2" in game.score.list_counts()[1].question
    game.feed(Snap(what="stream", data={"name": "ORDERS", "gone": True}))
    assert (game.met, game.counts) == ([], {"lost": 2})


def test_old_orders_are_forgotten_unless_a_packer_holds_them():
    game = Game(2, "a")
    game.publish(1, "a")
    for n in range(2, 2 * MAX_ORDERS):
        game.publish(n)
    game.work("a", "started", "finished", id="m1")
    assert game.counts == {"packed": 1, "lost": 2 * MAX_ORDERS - 2}
    assert len(game.score.book.orders) == MAX_ORDERS


@pytest.fixture
def cluster():
    """Level 4, with the shop on n1, and n2 as the leader."""
    game = Game(4, "a")
    game.feed(*(Server(name=f"n{n}", state="up") for n in "123"))
    game.feed(*(Link(a=f"n{a}", b=f"n{b}") for a, b in ("12", "13", "23")))
    game.feed(Leader(group="S", leader="n2", term=1))
    game.feed(Snap(what="group", data={"group": "S", "type": "stream", "stream": "ORDERS"}))
    game.store(1)
    return game


@pytest.mark.parametrize(
    ("victim", "retries", "elected", "met"),
    [
        ("n3", 0, "_meta_", [0]),
        ("n3", 1, "_meta_", []),
        ("n2", 0, "S", [1]),
        ("n2", 1, "S", [1]),
        ("", 1, "S", []),
    ],
)
def test_losing_one_server(cluster, victim, retries, elected, met):
    cluster.feed(Server(name=victim, state="down"))
    cluster.work("shop", *["retrying"] * retries, number=2)
    cluster.feed(Leader(group=elected, leader="n1", term=2))
    for n in range(2, 9):
        cluster.store(n)
    assert cluster.met == met


def test_an_election_long_after_a_fault_was_not_forced_by_it(cluster):
    cluster.feed(*(Server(name=name, state=state) for state in ("down", "up") for name in ("n1", "n3")))
    cluster.t += 60
    cluster.feed(Leader(group="S", leader="n1", term=2))
    assert cluster.met == []


def test_the_shop_stops_when_its_own_server_is_cut_off(cluster):
    cluster.feed(Link(a="n1", b="n2", state="cut"), Link(a="n1", b="n3", state="cut"))
    assert cluster.met == []
    cluster.work("shop", "retrying", number=2)
    assert "n1" in cluster.reasons[LEVELS[3].rules[2]]


def test_copies_are_told_from_repeated_reports_and_duplicates(cluster):
    cluster.feed(Store(stream="ORDERS", seq=1, payload=b"1"))
    cluster.store(1, duplicate=True)
    assert (cluster.met, cluster.counts) == ([4], {})
    for seq in (2, 3, 4):
        cluster.store(2, seq)
    assert (cluster.met, cluster.counts) == ([3, 4], {"stored twice": 1})


def test_an_outage_costs_customers_and_can_reorder_the_stream(cluster):
    cluster.work("shop", "abandoned", "abandoned")
    for seq, n in enumerate((2, 4, 3), 2):
        cluster.store(n, seq)
    assert cluster.counts == {"turned away": 2, "out of order": 1}


def test_a_message_from_another_client_is_counted_apart():
    game = Game(2, "a")
    game.feed(Pub(id="typed", client="you", subject="orders.new", payload=b"1"))
    game.feed(Recv(id="typed", client="a", sid=1, subject="orders.new"))
    game.work("a", "started", "finished", id="typed")
    assert (game.met, game.counts) == ([], {"not from the shop": 1})  # not a message


def test_every_goal_names_a_section_of_a_lesson():
    for rule in (rule for level in LEVELS for rule in level.rules):
        start, _, section = rule.lesson.partition("#")
        [path] = lessons.shipped().glob(f"{start}*.ipynb")
        cells = json.loads(path.read_bytes())["cells"]
        assert f"## {section}" in [line.strip() for cell in cells for line in cell["source"]]
