"""The sale's counts and verdicts, from hand-written events."""

from dataclasses import replace

import pytest

from natslab.course.playground.levels import PACKERS
from natslab.course.playground.sale_apps import Worker
from natslab.course.playground.sale_design import Design
from natslab.course.playground.sale_judge import LIMIT, Judge
from natslab.course.playground.sale_verdict import HINTS, Scorer
from natslab.tape.event import Conn, Deliver, Mark, Pub, Snap, Store
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger


class Sale:
    """Feeds a judge with the events of one order at a time."""

    def __init__(self, ack="after", billing="billing", packers=PACKERS):
        config = {"ack_policy": "explicit", "ack_wait": 2 * 10**9}
        consumers = {("ORDERS", name): config for name in ("packers", "billing")}
        workers = Worker("pack", "", "ORDERS", "packers", ack), Worker("bill", "", "ORDERS", billing)
        self.judge = Judge(Design({"ORDERS": {}}, consumers, *workers, packers))
        self.ledger, self.t, self.number = Ledger(), 0.0, 0

    def feed(self, event):
        event.t, event.source = self.t, "clients"
        apply_event(self.ledger, event)
        self.judge.apply(event)

    def report(self, client, state, **fields):
        self.feed(Snap(what="work", data={"client": client, "state": state, "number": self.number, **fields}))

    def order(self):
        self.number += 1
        self.report("shop", "sending", id=f"m{self.number}")
        self.feed(Store(stream="ORDERS", client="shop", seq=self.number, payload=b"%d" % self.number))
        return self

    def work(self, client, seconds=0.0, attempt=1, state="finished"):
        design, seq = self.judge.design, self.number
        consumer = (design.billing if client == "billing" else design.packer).consumer
        self.feed(Deliver(stream="ORDERS", consumer=consumer, seq=seq, attempt=attempt, client=client))
        self.report(client, "started", stream="ORDERS", seq=seq)
        self.t += seconds
        self.report(client, state, stream="ORDERS", seq=seq)
        return self

    def score(self, *, is_over=True):
        return Scorer(self.judge, self.ledger, self.t, is_over=is_over).build_run()


@pytest.mark.parametrize(("seconds", "state", "wait"), [(LIMIT, "passed", 5), (LIMIT + 0.01, "failed", 5.1)])
def test_the_limit_is_exact_and_a_late_order_never_shows_it(seconds, state, wait):
    row = Sale().order().work("billing").work("packer-1", seconds).score()
    assert (row.state, row.wait, row.lost, row.twice) == (state, wait, 0, 0)


@pytest.mark.parametrize("missing", ["billing", "packer-1"])
def test_an_order_needs_both_steps(missing):
    sale = Sale().order().work(*{"billing", "packer-1"} - {missing})
    sale.t += 1
    assert not sale.judge.is_decided(sale.t) and sale.judge.is_decided(LIMIT + 0.1)
    assert sale.score(is_over=False).state == "running" and sale.score().state == "failed"


@pytest.mark.parametrize("client", ["billing", "packer-2"])
def test_a_repeat_of_either_step_fails(client):
    row = Sale().order().work("billing").work("packer-1", 1).work(client, 1, attempt=2).score()
    assert (row.state, row.twice, row.wait, row.hints) == ("failed", 1, 1, HINTS["short wait"])


@pytest.mark.parametrize(("ack", "lost", "cause"), [("before", 1, "early ack"), ("after", 0, "long wait")])
def test_a_crash_loses_only_an_acked_order_and_delays_another(ack, lost, cause):
    sale = Sale(ack).order().work("billing").work("packer-3", 0.3, state="failed")
    sale.t += LIMIT
    row = sale.score()
    assert (row.lost, row.is_waiting, row.hints) == (lost, not lost, HINTS[cause])
    assert "packer-3" in row.verdict and "order 1" in row.verdict


def test_the_sale_waits_for_work_that_may_be_a_repeat():
    sale = Sale().order().work("billing").work("packer-1", 1)
    assert sale.judge.is_decided(sale.t)
    sale.report("packer-2", "started", stream="ORDERS", seq=1)
    assert not sale.judge.is_decided(sale.t + 2 * LIMIT)


def test_only_an_expired_consumer_may_be_missing_from_a_design():
    kept, expiring = {("A", "kept"): {"ack_wait": 1}}, {("A", "expiring"): {"inactive_threshold": 1}}
    design = replace(Sale().judge.design, consumers=kept | expiring)
    changes = kept, expiring, {("A", "kept"): {"ack_wait": 2}}
    assert [design.is_kept_in(replace(design, consumers=each)) for each in changes] == [True, False, False]


def test_a_rescue_in_time_passes():
    sale = Sale().order().work("billing").work("packer-3", 0.3, state="failed")
    sale.t += 2
    assert sale.work("packer-1", 1, attempt=2).score().state == "passed"


@pytest.mark.parametrize(("packers", "cause"), [(1, "slow"), (2, "settings")])
def test_too_few_packers_are_blamed_only_if_all_were_busy(packers, cause):
    sale = Sale(packers=PACKERS[:packers]).order().work("billing").order().work("billing")
    sale.work("packer-1", LIMIT).number = 1
    assert sale.work("packer-1", 1).score().hints == HINTS[cause]


def test_a_loss_is_named_before_an_earlier_delay():
    sale = Sale("before").order().work("billing").work("packer-1", LIMIT + 1)
    row = sale.order().work("billing").work("packer-2", state="failed").score()
    assert row.hints == HINTS["early ack"] and "order 2" in row.verdict


def test_a_shared_consumer_loses_each_order_to_one_side():
    row = Sale(billing="packers").order().work("billing").order().work("packer-1", 1).score()
    assert (row.lost, row.hints) == (2, HINTS["shared"])


def test_work_that_a_stranger_reports_does_not_count():
    assert Sale().order().work("billing").work("you").score().state == "failed"


@pytest.mark.parametrize(
    ("event", "interferes"),
    [
        (Mark(what="run", text="nats stream purge ORDERS"), True),
        (Conn(client="python", no=0), True),
        (Snap(what="disconnect", data={"name": "python"}), True),
        (Conn(client="you", no=7), False),
        (Pub(id="a", client="you", subject="orders.new"), True),
        (Pub(id="a", client="you", subject="$JS.API.INFO"), False),
        (Pub(id="a", client="shop", subject="orders.new"), False),
        (Deliver(stream="ORDERS", consumer="packers", seq=1, client="you"), True),
        (Deliver(stream="ORDERS", consumer="viewer", seq=1, client="you"), False),
    ],
)
def test_only_what_could_change_the_outcome_is_interference(event, interferes):
    sale = Sale().order()
    sale.feed(event)
    assert bool(sale.order().judge.interference) == interferes
