"""The workload, the stock and payment services, and the guarantees of the challenge "E-commerce"."""

import asyncio
import json
import time
from collections import Counter
from dataclasses import dataclass, field
from pathlib import Path
from random import Random

from nats.aio.client import Client
from nats.aio.msg import Msg
from nats.js.api import AckPolicy

from natslab._util.text import pluralize
from natslab.course.challenges.workloads import Stored, parse_object, quote, random_ids, read_stream, store

STAGE, SEED, SERVERS = "checkout", 0, 1  # the grader replaces these

#: The number of items and the obstacle of each order. Stages with faults have few orders.
ORDERS = {
    "checkout": [(1, ""), (3, ""), (2, ""), (1, "")],
    "compensation": [(2, "card"), (2, ""), (3, "stock"), (1, "stock"), (1, "card")],
    "timeouts": [(1, ""), (1, "card"), (2, "stock")],  # a program that charges first must undo a step too
}
ORDERS_UNDER_FAULTS = [(1, ""), (1, "card")]
RETRY_WAIT = 8  # seconds: the 6 of the brief, and a margin
#: A service misses a release or refund this often, and for this many seconds, so that blind repeats fail too.
MIN_MISSES, MIN_OUTAGE = 2, 0.9

invalid_requests: list[str] = []


@dataclass
class Order:
    """An order, with its total in cents, and what prevents it: "stock", "card" or nothing."""

    id: str
    customer: str
    items: dict[str, int]
    total: int
    obstacle: str


@dataclass
class Service:
    """A service that takes an `amount` from the supply of a `resource`, once per key, and can undo that."""

    resource: str
    amount: str
    supply: Counter[str] = field(default_factory=Counter)
    replies: dict[str, bool] = field(default_factory=dict)
    taken: dict[str, tuple[str, str, int]] = field(default_factory=dict)  # key -> order, resource, amount
    missed_key: str | None = None  # of the one release or refund that the service ignored
    misses: list[float] = field(default_factory=list)  # when it did so

    async def take(self, msg: Msg) -> None:
        """Handle a reservation or a charge."""
        request = parse_object(msg.data)
        key, order, resource, amount = (
            request.get(name) for name in ("key", "order", self.resource, self.amount)
        )
        if not (isinstance(key, str) and isinstance(order, str) and isinstance(resource, str)):
            return await refuse(msg, f"needs the strings key, order and {self.resource}")
        if type(amount) is not int or amount < 1:
            return await refuse(msg, f"needs a positive integer as its {self.amount}")
        if key not in self.replies:
            self.replies[key] = self.supply[resource] >= amount
            if self.replies[key]:
                self.supply[resource] -= amount
                self.taken[key] = order, resource, amount
        return await reply(msg, self.replies[key])

    async def undo(self, msg: Msg) -> None:
        """Handle a release or a refund. The stage "timeouts" misses the first one that has an effect."""
        if not isinstance(key := parse_object(msg.data).get("key"), str):
            return await refuse(msg, "needs the string key")
        self.replies.setdefault(key, False)
        if key in self.taken:
            if STAGE == "timeouts" and self.should_miss(key):
                self.missed_key = key
                self.misses.append(time.monotonic())
                return None
            _, resource, amount = self.taken.pop(key)
            self.supply[resource] += amount
        return await reply(msg, True)

    def should_miss(self, key: str) -> bool:
        """Return whether to ignore this attempt at a release or refund."""
        if self.missed_key not in (None, key):
            return False
        return len(self.misses) < MIN_MISSES or time.monotonic() < self.misses[0] + MIN_OUTAGE

    async def wait_for_retry(self) -> None:
        """Wait until the missed request is repeated or overdue; its order may be acknowledged already."""
        while self.missed_key in self.taken and time.monotonic() < self.misses[-1] + RETRY_WAIT:
            await asyncio.sleep(0.05)

    def held_for(self, order_id: str) -> dict[str, int]:
        """Return how much of each resource has been taken for an order, and not given back."""
        held: Counter[str] = Counter()
        for order, resource, amount in self.taken.values():
            if order == order_id:
                held[resource] += amount
        return dict(held)


stock, payments = Service("sku", "quantity"), Service("customer", "amount")
orders: list[Order] = []


async def reply(msg: Msg, ok: bool) -> None:
    """Send a service's reply, if the request has a reply subject."""
    if msg.reply:
        await msg.respond(json.dumps({"ok": ok}).encode())


async def refuse(msg: Msg, problem: str) -> None:
    """Record an invalid request, and refuse it."""
    invalid_requests.append(f"{quote(msg.data)} on {msg.subject} {problem}")
    await reply(msg, False)


async def setup(nc: Client, folder: Path) -> None:
    """Create the streams and the price list, choose the orders, and start the services."""
    js, random = nc.jetstream(), Random(SEED)
    await js.add_stream(name="ORDERS", subjects=["orders.placed"], num_replicas=SERVERS)
    await js.add_stream(name="OUTCOMES", subjects=["outcomes.*"], num_replicas=SERVERS)
    await js.add_consumer("ORDERS", durable_name="checkout", ack_policy=AckPolicy.EXPLICIT, ack_wait=3)
    prices = await js.create_key_value(bucket="PRICES", replicas=SERVERS)
    shapes = ORDERS.get(STAGE, ORDERS_UNDER_FAULTS)
    skus, customers = random_ids(random, "sku", 20), random_ids(random, "customer", len(shapes))
    for order_id, (size, obstacle) in zip(random_ids(random, "order", len(shapes)), shapes, strict=True):
        order = Order(
            order_id, customers.pop(), {skus.pop(): random.randint(2, 5) for _ in range(size)}, 0, obstacle
        )
        for number, (sku, quantity) in enumerate(order.items.items(), 1):
            price = random.randint(100, 999)
            await prices.put(sku, str(price).encode())
            order.total += price * quantity
            stock.supply[sku] = quantity - 1 if obstacle == "stock" and number == size else 1000
        payments.supply[order.customer] = 0 if obstacle == "card" else 1_000_000
        orders.append(order)
    await nc.subscribe("stock.reserve", cb=stock.take)
    await nc.subscribe("stock.release", cb=stock.undo)
    await nc.subscribe("payment.charge", cb=payments.take)
    await nc.subscribe("payment.refund", cb=payments.undo)


async def workload(nc: Client, folder: Path) -> None:
    """Place the orders."""
    for order in orders:
        items = [{"sku": sku, "quantity": quantity} for sku, quantity in order.items.items()]
        await store(
            nc, "orders.placed", {"id": order.id, "customer": order.customer, "items": items}, order.id
        )


async def invariant(nc: Client, folder: Path) -> None:
    """Check the guarantees."""
    assert not invalid_requests, f"Valid requests: {invalid_requests[0]}."
    for guarantee, subject, service in (
        ("Money", "payment.refund", payments),
        ("Stock", "stock.release", stock),
    ):
        await service.wait_for_retry()
        assert service.missed_key not in service.taken, (
            f"{guarantee} is conserved: the service missed {subject} for {service.missed_key} and did not "
            f"reply, but the program gave up after {pluralize(len(service.misses), 'attempt')}."
        )
    outcomes = await read_stream(nc, "OUTCOMES")
    known = {order.id for order in orders}
    for outcome in outcomes:
        assert outcome.subject.removeprefix("outcomes.") in known, (
            f"One outcome: {outcome} belongs to no order."
        )
    for order in orders:
        check_order(order, [outcome for outcome in outcomes if outcome.subject == f"outcomes.{order.id}"])
    for guarantee, service in (("Money", payments), ("Stock", stock)):
        for key, (order_id, _, _) in service.taken.items():
            assert order_id in known, (
                f"{guarantee} is conserved: the step {key} is for {order_id}, which is no order."
            )


def check_order(order: Order, outcomes: list[Stored]) -> None:
    """Check an order's outcome, its payment and its reservations."""
    assert len(outcomes) == 1, f"One outcome: {order.id} has {len(outcomes)} outcomes."
    status = "rejected" if order.obstacle else "confirmed"
    expected = {"id": order.id, "status": status}
    assert expected.items() <= outcomes[0].fields.items(), (
        f"Right decision: {outcomes[0]} should be {json.dumps(expected)}."
    )
    paid, due = payments.held_for(order.id), {} if order.obstacle else {order.customer: order.total}
    assert paid == due, (
        f"Money is conserved: {order.id} was {status}, with {describe(paid)} paid instead of {describe(due)}."
    )
    reserved, needed = stock.held_for(order.id), {} if order.obstacle else order.items
    assert reserved == needed, (
        f"Stock is conserved: {order.id} was {status}, with {describe(reserved)} reserved instead "
        f"of {describe(needed)}."
    )


def describe(amounts: dict[str, int]) -> str:
    """Return amounts as text, such as "2 (sku-77d1)"."""
    return ", ".join(f"{amount} ({name})" for name, amount in amounts.items()) or "nothing"
