"""The journey view, drawn from traces."""

from natslab.tape.event import Conn, End, Hop, Link, Pub, Server, Store, Sub
from natslab.tape.permissions import Right, Violation
from natslab.views import journey
from tests.kit.wording import mentions
from tests.views.pictures import simple_marks
from tests.views.replay import Replay

PUBLISH_DENIED = 'Permissions Violation for Publish to "orders.new"'
SUBSCRIBE_DENIED = 'Permissions Violation for Subscription to "orders.new"'


class Journey(Replay):
    """A cluster of n1, n2 and n3 with the client shop on n1."""

    def __init__(self, *of, is_attached=False):
        super().__init__(journey, *of, servers=(), is_attached=is_attached)
        self.add(*(Server(name=name, state="up", cluster="C1") for name in ("n1", "n2", "n3")))
        self.add(Conn(client="shop", no=1, place="n1", account="A"))

    def subscribe(self, client, subject="orders.new", place="n1", account="A", **fields):
        connection = Conn(client=client, no=self.n, place=place, account=account)
        return self.add(connection, Sub(client=client, sid=1, subject=subject, **fields))

    def publish(self, *hops, error="", dry=False, end=True):
        message = f"c/1/{self.n}"
        first = Hop(
            id="", step="in", client="shop", place="n1", subject="orders.new", account="A", error=error
        )
        self.add(Pub(id=message, client="shop", subject="orders.new", traced=True, dry=dry), after=1)
        for hop in (first, *hops):
            hop.id = message
            self.add(hop, after=0.0001)
        count = sum(hop.step == "egress" and hop.via == "client" and not hop.error for hop in hops)
        outcome = "refused" if error else "delivered" if count else "nobody"
        return self.add(End(of="trace", id=message, outcome=outcome, count=count)) if end else self

    @property
    def case(self):
        return journey.case_of(self.state)

    @property
    def losses(self):
        return [loss[:2] for loss in self.case.losses]

    @property
    def fates(self):
        return {name: fate for column in self.case.columns for name, fate, _ in column.listeners}


def egress(client, place="n1", **fields):
    return Hop(id="", step="egress", client=client, place=place, **{"sub": "orders.new", **fields})


def forward(source, target, via="route"):
    return Hop(id="", step="egress", via=via, client=target, place=source, hop=target)


def arrive(source, target, via="route"):
    return Hop(
        id="", step="in", via=via, client=source, place=target, hop=target, subject="orders.new", account="A"
    )


def step(kind, **fields):
    return Hop(id="", step=kind, place="n1", subject="orders.new", **fields)


def test_empty_view_explains_how_to_trace():
    Replay(journey, servers=()).check("%natslab up")
    Journey("eu.*").check("%nats trace eu.new")
    Journey(is_attached=True).check("--traces")


def test_delivered_message_shows_every_server_on_its_path():
    replay = Journey().subscribe("audit", place="n2").subscribe("desk", place="n3")
    onward = forward("n1", "n2"), forward("n1", "n3"), arrive("n1", "n3"), egress("desk", "n3")
    replay.publish(*onward, arrive("n1", "n2"), egress("audit", "n2")).check("audit", "desk")
    assert [column.server for column in replay.case.columns] == ["n1", "n2", "n3"]
    assert (replay.case.receivers, replay.losses) == (["audit", "desk"], [])
    assert replay.controls == ["nats trace orders.new"]


def test_hidden_servers_and_subscribers_are_counted():
    replay, hops, before = Journey(), [], "n1"
    for n in range(6):
        replay.subscribe(f"c{n}")
        hops.append(egress(f"c{n}"))
    for leaf in ("hub", "edge", "far", "farthest"):
        hops += [forward(before, leaf, "leafnode"), arrive(before, leaf, "leafnode")]
        before = leaf
    assert {"more", "srv/farthest", "listener/n1/more"} <= set(replay.publish(*hops).check("c0"))


def test_an_incomplete_trace_blames_nobody():
    replay = Journey().subscribe("audit", place="n2")
    replay.publish(end=False).check()
    assert replay.case.gap and not replay.losses
    replay.publish(forward("n1", "n2")).check("n2")
    assert replay.case.column("n2").status == "silent" and not replay.losses
    replay = Journey().publish(step("export", account="TEST", to="orders.new"))
    replay.check("TEST")
    assert not replay.losses
    replay = Journey()
    replay.publish(*(egress(f"c{n}") for n in range(replay.state.most_hops)))
    assert replay.case.gap


def test_a_refused_publish_names_the_rule():
    right = Right("publish", "orders.new")
    violation = Violation(
        user="guest", client="shop", right=right, wanted=right, said=PUBLISH_DENIED, rule="RULE"
    )
    replay = Journey().snap("violation", violation).publish(error=PUBLISH_DENIED)
    replay.check("shop")
    assert replay.losses == [("n1", "permission")] and mentions(replay.case.loss.advice, "guest", "RULE")
    replay.publish(error="Maximum Payload Violation").check()
    assert not mentions(replay.case.loss.advice, "RULE")


def test_copies_that_a_server_withholds_are_losses():
    replay = Journey().subscribe("audit").subscribe("printer").subscribe("gone")
    withheld = egress("printer", error="subscription denies this subject"), egress("gone", error="closed")
    replay.publish(egress("audit"), *withheld).check("printer", "audit")
    assert replay.losses == [("n1", "permission"), ("n1", "interest")]
    assert replay.fates == {"audit": "delivered", "printer": "lost", "gone": "lost"}


def test_a_refused_subscription_is_blamed_until_it_is_renewed():
    replay = Journey().subscribe("clerk", place="n2")
    replay.add(Conn(client="clerk", no=5, place="n2", account="A", why=SUBSCRIBE_DENIED)).publish().check(
        "clerk"
    )
    assert replay.losses == [("n1", "permission")]
    assert not replay.add(Sub(client="clerk", sid=1, subject="orders.new")).state.refusals


def test_a_mapping_is_blamed_only_if_nobody_got_the_message():
    replay = Journey().publish(step("map"))
    replay.check("mapping")
    assert replay.losses == [("n1", "mapping")]
    replay.subscribe("ann").publish(step("map", to="v2")).check("mapping")
    assert (replay.losses, replay.fates) == ([("n1", "mapping")], {"ann": "lost"})
    replay.subscribe("ben", "v2").publish(step("map", to="v2"), egress("ben", sub="v2")).check("ben")
    assert (replay.losses, replay.fates) == ([], {"ann": "passed", "ben": "delivered"})


def test_a_subscriber_in_another_account_is_named():
    replay = Journey().subscribe("kitchen", account="TEST").publish()
    replay.check("kitchen")
    assert replay.losses == [("n1", "account")]


def test_a_cut_link_is_blamed_in_a_lab_but_not_in_an_attached_system():
    lab, attached = Journey(), Journey(is_attached=True)
    for replay in (lab, attached):
        replay.subscribe("reader", place="n3").add(Link(a="n1", b="n3", state="cut")).publish().check()
    assert lab.case.column("n3").status == "missed" and mentions(lab.case.loss.evidence, "reader", "cut")
    assert attached.case.column("n3") is None


def test_without_interest_the_nearest_subscriber_is_named():
    replay = Journey().publish()
    assert "listener/n1/0/lost" in " ".join(replay.check("n1")) and replay.losses == [("n1", "interest")]
    assert replay.subscribe("late").fates == {"late": "passed"}
    replay.add(Sub(client="late", sid=1, subject="orders.new", state="closed")).publish().check("late")
    replay.subscribe("away").add(Conn(client="away", state="closed")).publish().check("away")
    assert replay.fates == {"away": "lost"}
    replay = Journey().subscribe("cook", "order.new").publish()
    replay.check()
    assert mentions(replay.case.loss.evidence, "cook", "order.new")


def test_a_dry_run_into_a_stream_and_the_selection_of_an_older_message():
    replay = Journey().publish().publish(step("store", stream="ORDERS"), dry=True)
    replay.check("ORDERS")
    assert replay.fates == {"ORDERS": "stored"}
    replay.state.selection = f"msg/{replay.state.messages[0].id}"
    replay.check()
    assert replay.losses == [("n1", "interest")]


def test_untraced_outcome_comes_from_puback_or_error():
    replay = Journey().publish(egress("audit"))

    def untraced(*answers):
        replay.add(Pub(id="c/1/99", client="shop", subject="orders.new", place="n1"), *answers).check()
        return replay.losses, replay.fates

    assert untraced() == ([], {}) and replay.case.gap
    assert untraced(Store(id="c/1/99", stream="ORDERS", seq=1)) == ([], {"ORDERS": "stored"})
    full = Store(id="c/1/99", stream="ORDERS", error="maximum messages exceeded")
    assert untraced(full) == ([("NATS", "interest")], {"ORDERS": "lost"})
    assert untraced(Conn(client="shop", no=1, place="n1", why=PUBLISH_DENIED)) == ([("n1", "permission")], {})


def test_simple_level_keeps_the_cause_and_an_incomplete_trace_is_no_step():
    replay = Journey().subscribe("kitchen", account="TEST").publish()
    assert simple_marks(journey, replay.state)["finding/n1/account"].state == {"verdict": "guilty"}
    assert "orders.new" in journey.step(replay.state)
    assert not journey.step(replay.publish(end=False).state)
