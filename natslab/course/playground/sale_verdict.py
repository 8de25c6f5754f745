"""Score a sale, and explain each order that has failed."""

from __future__ import annotations

import math
from typing import NamedTuple

from msgspec.structs import replace

from natslab._util.escaping import one_line
from natslab.course.playground.levels import BILLING, PACKERS
from natslab.course.playground.panel import Bar, OrderState, Run
from natslab.course.playground.sale_apps import Worker
from natslab.course.playground.sale_judge import LIMIT, Judge, SaleOrder, Step
from natslab.course.playground.sale_script import CRASH_LENGTH
from natslab.tape.ledger.records import WAITING, Ledger

#: For each cause of a failure: a question that leads to its remedy, and the remedy.
HINTS = {
    "core": (
        "In level 3, what kept an order when its packer crashed?",
        "Add a stream and a consumer, with the buttons below the chart. Then let the packers read from it.",
    ),
    "away": (
        "Billing is away for 4 s. What could keep its orders until it is back?",
        "Add another consumer, and let billing read from it.",
    ),
    "shared": (
        "A consumer gives each order to one of its workers. How many of them need every order?",
        "Add another consumer, so that the packers and billing each have their own.",
    ),
    "early ack": (
        "After an ack, the server never delivers that order again. When is that safe?",
        "Let the packers ack after the work.",
    ),
    "long wait": (
        "An order is delivered again only when the ack wait has run out. How long may a customer wait?",
        "Set the packers' ack wait to 2 or 3 s.",
    ),
    "short wait": (
        "Packing takes up to 1.4 s. What does the server do when the ack wait runs out before that?",
        "Set the ack wait to 2 or 3 s, or let the packers report their progress.",
    ),
    "slow": (
        "The rush brings 4 orders a second, and packing one takes about a second. How many packers is that?",
        "Use four packers.",
    ),
    "settings": (
        "Does the stream keep every order, and does the consumer deliver each promptly until it is acked?",
        "Check their settings with nats stream info and nats consumer info, or press Reset and start again.",
    ),
}
_SEVERITY: tuple[OrderState, ...] = ("lost", "twice", "late")


class Failure(NamedTuple):
    """How an order has failed, with a key of HINTS and a sentence."""

    state: OrderState
    cause: str
    reason: str


class Scorer:
    """Scores a judge's orders at the tape time `now`. Before the end, it reports only what is certain."""

    def __init__(self, judge: Judge, ledger: Ledger, now: float, *, is_over: bool) -> None:
        self._judge, self._design = judge, judge.design
        self._ledger, self._now, self._is_over = ledger, now, is_over
        self._failures = {order: self._list_failures(order) for order in list(judge.orders.values())}

    def list_bars(self, began: float) -> list[Bar]:
        """Return a bar for each order of a sale that began at this tape time."""
        bars = []
        for order, failures in self._failures.items():
            at, wait = round(order.t - began, 2), self._measure_wait(order)
            if failures:
                bars.append(Bar(at, wait, failures[0].state, failures[0].reason))
            else:
                bars.append(Bar(at, wait, "done" if order.packing.finished else "waiting"))
        return bars

    def build_run(self) -> Run:
        """Return the run's row. At the end it has a verdict, which names the worst kind's first failure."""
        failures = [failure for each in self._failures.values() for failure in each]
        lost, twice = (
            sum(any(failure.state == state for failure in each) for each in self._failures.values())
            for state in ("lost", "twice")
        )
        longest = max(self._failures, key=self._measure_wait, default=None)
        wait = self._measure_wait(longest) if longest else 0.0
        is_waiting = bool(longest and wait and not longest.packing.finished)
        row = Run(design=self._design.describe(), lost=lost, twice=twice, wait=wait, is_waiting=is_waiting)
        if not self._is_over:
            return row
        if not failures:
            verdict = (
                f"All {len(self._failures)} orders were packed once and billed once, and nobody waited more "
                f"than {wait:g} s."
            )
            return replace(row, state="passed", verdict=verdict)
        worst = min(failures, key=lambda failure: _SEVERITY.index(failure.state))
        others = (each for each in failures if each.state == worst.state and each.cause != worst.cause)
        verdict = " ".join(["Not yet.", *(each.reason for each in (worst, next(others, None)) if each)])
        return replace(row, state="failed", verdict=verdict, hints=HINTS[worst.cause])

    def _measure_wait(self, order: SaleOrder) -> float:
        """Return an order's wait, rounded up so that a late one never shows the limit; 0 if it is lost."""
        return 0.0 if self._is_lost(order) else math.ceil(10 * order.measure_wait(self._now)) / 10

    def _is_lost(self, order: SaleOrder) -> bool:
        """Return whether an order will never be packed."""
        return self._explain_missing(order, order.packing) is not None

    def _list_failures(self, order: SaleOrder) -> list[Failure]:
        """Return the ways in which an order has failed, the worst first."""
        steps = order.packing, order.billing
        failures = [
            self._explain_delay(order),
            *(self._explain_missing(order, step) for step in steps),
            *(self._explain_repeat(order, step) for step in steps),
        ]
        return sorted(filter(None, failures), key=lambda failure: _SEVERITY.index(failure.state))

    def _explain_missing(self, order: SaleOrder, step: Step) -> Failure | None:
        """Return why an order has not been packed, or not been billed; None if it has been, or may be."""
        if step.finished:
            return None
        is_packing = step is order.packing
        worker, name = self._design.packer if is_packing else self._design.billing, f"order {order.number}"
        # For a moment, the tape may not have its delivery or its sequence yet.
        is_known = step.died_with or self._is_over or self._now - order.t > 1
        if is_known and not self._is_held(order, step) and (loss := self._explain_loss(order, step, worker)):
            return Failure("lost", *loss)
        if is_packing or not self._is_over:
            return None
        return Failure("late", "settings", f"When the sale ended, {name} was still waiting to be billed.")

    def _is_held(self, order: SaleOrder, step: Step) -> bool:
        """Return whether a running worker of this step has the order, in its buffer or in hand."""
        is_packing = step is order.packing
        seq = self._find_sequence(order, self._design.packer if is_packing else self._design.billing)
        is_buffered = self._judge.is_buffered(seq, is_packing=is_packing)
        return is_buffered or bool(step.waits_at) or any(work.ended is None for work in step.works)

    def _find_sequence(self, order: SaleOrder, worker: Worker) -> int:
        """Return an order's sequence in a worker's stream; 0 if it is not known to have been stored."""
        stream = self._ledger.streams.get(worker.stream)
        has_all = stream is not None and stream.last == len(self._judge.orders)  # and nothing else
        return order.sequences.get(worker.stream, order.number * has_all)

    def _explain_loss(self, order: SaleOrder, step: Step, worker: Worker) -> tuple[str, str] | None:
        """Return the cause and a sentence if an order that no worker holds will never reach one."""
        name, done = f"order {order.number}", "packed" if step is order.packing else "billed"
        crash = f"{step.died_with} crashed while it held {name}"
        if not worker.consumer:
            if step is order.billing:
                return "away", f"Billing was away when {name} came, and it has no consumer to keep its place."
            if step.died_with:
                return "core", f"{crash}. The packers read no stream, and core NATS keeps no copy."
            return (
                "core",
                f"No packer was subscribed when {name} came, and core NATS keeps nothing for later.",
            )
        other = order.billing if step is order.packing else order.packing
        if self._design.is_shared and (other.finished or (self._is_over and self._is_held(order, other))):
            taker = other.works[0].client if other.works else "a packer" if done == "billed" else BILLING
            return "shared", (
                f"{name.capitalize()} went to {taker}, so it was never {done}: a consumer gives each order "
                "to only one of its workers."
            )
        seq, consumer = self._find_sequence(order, worker), self._ledger.find(worker.stream, worker.consumer)
        stream, label = one_line(worker.stream, 40), f"consumer {one_line(worker.consumer, 40)}"
        if consumer is None and (self._design.find_consumer(worker) or {}).get("inactive_threshold"):
            return (
                "settings",
                f"The {label} expired after its inactive threshold, so {name} was never {done}.",
            )
        if step.died_with and consumer and consumer.ack == "none":
            return "settings", f"{crash}. The {label} expects no acks, so it never delivers an order again."
        if step.died_with and worker.ack == "before":
            return (
                "early ack",
                f"{crash}. It had acked it on receipt, so the server did not deliver it again.",
            )
        status = self._ledger.status(consumer, seq) if consumer and seq else ""
        record = self._ledger.ensure_stream(worker.stream)
        if consumer and seq and consumer.delivered < seq <= record.doubted and record.holds(seq):
            return None  # it may still be waiting
        if status == "stored" or status in WAITING:
            cell = consumer.cells.get(seq) if consumer and seq else None
            if not (step.died_with and consumer and cell and consumer.last_chance(cell)):
                return None
            status = "exhausted"
        if not self._is_over and not step.died_with:
            return None  # the ledger may lag
        if status == "exhausted":
            return (
                "settings",
                f"{name.capitalize()} reached the max_deliver of the {label} before it was {done}.",
            )
        if step.died_with and consumer and consumer.ack == "all":
            return "settings", f"{crash}. With ack policy all, a later order's ack covered it too."
        if not seq:
            return "settings", f"The stream {stream} did not keep {name}, so it was never {done}."
        if not record.holds(seq):
            return "settings", f"The stream {stream} removed {name} before it was {done}."
        return "settings", f"The {label} did not deliver {name}, so it was never {done}."

    def _explain_repeat(self, order: SaleOrder, step: Step) -> Failure | None:
        if len(step.finished) < 2:
            return None
        first, second, *_ = step.finished
        worker = self._design.packer if step is order.packing else self._design.billing
        start = f"Order {order.number} was {'packed' if step is order.packing else 'billed'} twice"
        if first.seq == second.seq and first.attempt != second.attempt:
            holder = min(first, second, key=lambda work: work.attempt).client
            reason = f"{start}: the {self._describe_wait(worker)} ran out before {holder} had acked it."
            return Failure("twice", "short wait", reason)
        return Failure("twice", "settings", f"{start}, because it reached the workers more than once.")

    def _explain_delay(self, order: SaleOrder) -> Failure | None:
        """Return why an order that is not lost has waited past the limit."""
        wait, step, name = self._measure_wait(order), order.packing, f"order {order.number}"
        if self._is_lost(order) or (wait <= LIMIT and (step.finished or not self._is_over)):
            return None
        result = f"waited {wait:g} s" if step.finished else f"was still waiting after {wait:g} s"
        crashed = next((work for work in step.works if work.ended and not work.is_finished), None)
        rescue = next((work for work in step.works if crashed and work.started > crashed.started), None)
        # The crash is to blame if it has cost more time than the queue before it.
        if (
            crashed
            and (rescue.started if rescue else self._now) - crashed.started > crashed.started - order.t
        ):
            reason = (
                f"{crashed.client} crashed while it held {name}. The server delivers it again only after "
                f"the {self._describe_wait(self._design.packer)}, so it {result}."
            )
            return Failure("late", "long wait", reason)
        if len(self._design.packers) < len(PACKERS) and self._were_all_busy(order):
            return Failure("late", "slow", f"{name.capitalize()} {result}, because no packer was free.")
        if not self._design.packer.consumer:
            reason = f"{name.capitalize()} {result}: a queue group picks a packer at random, even a busy one."
            return Failure("late", "core", reason)
        return Failure(
            "late", "settings", f"{name.capitalize()} {result}, because no packer took it in time."
        )

    def _were_all_busy(self, order: SaleOrder) -> bool:
        """Return whether the packers were working, or dead, for nearly all of an order's wait for one."""
        start = order.t
        end = order.packing.works[0].started if order.packing.works else self._now
        busy = 0.0
        for work in (work for each in list(self._judge.orders.values()) for work in each.packing.works):
            until = work.ended + CRASH_LENGTH * (not work.is_finished) if work.ended else self._now
            busy += max(0, min(end, until) - max(start, work.started))
        return busy >= 0.9 * len(self._design.packers) * (end - start)

    def _describe_wait(self, worker: Worker) -> str:
        config = self._design.find_consumer(worker) or {}
        return f"ack wait of {config.get('ack_wait', 0) / 1e9:g} s"
