"""Track each order's outcome: a pure fold of the tape, in the order of arrival."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass, field
from itertools import islice
from typing import Literal, NamedTuple, TypeAlias

from natslab._util.subjects import matches
from natslab.course.playground.outages import Outages
from natslab.tape.client_reports import WorkReport, decode_work
from natslab.tape.event import Ack, Conn, Drop, End, Event, Hop, Many, Pub, Recv, Snap, Store, Sub
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import Ledger
from natslab.tape.work import Job, Worker, find_client, fold_work

SHOP, STREAM, GROUP = "shop", "ORDERS", "packers"  # GROUP names both the queue group and the consumer
SUBJECTS = "orders.>"
MAX_ORDERS = 500  # remembered singly; more than the stream holds
_NEIGHBOURS = 20  # recent orders with which one is compared; the shop retries fewer at a time
REMOVAL_LAG = 2.0  # seconds by which a message's last delivery may reach the tape after its removal

Key: TypeAlias = str | int  # a core message's id, or a stream sequence
Total: TypeAlias = Literal[
    "done", "lost", "packed twice", "stored twice", "out of order", "turned away", "not from the shop"
]


class Delivery(NamedTuple):
    """One delivery of a message."""

    key: Key
    attempt: int = 1


class Packing(NamedTuple):
    """A packer's work on a delivery."""

    client: str
    job: Job


def _get_key(job: Job) -> Key:
    return job.seq or job.message


@dataclass(eq=False)
class Receiver:
    """One life of a client, from its first connect until it closes."""

    name: str
    cid: int = 0
    server: str = ""
    is_alive: bool = True
    subject: str = ""  # of its latest subscription
    queue: str = ""
    work: Worker[Job] = field(default_factory=Worker)
    died_with: int = 0  # the number of deliveries that it held then


@dataclass(eq=False)
class Order:
    """One order, which the shop took at the tape time `t`."""

    number: int
    t: float
    subject: str = ""
    keys: set[Key] = field(default_factory=set)  # its one core message, or its copies in the stream
    backlog: int = 0  # the orders that waited in the receivers' buffers then
    attempts: int = 0  # to send it
    is_sent: bool = False
    is_traced: bool = False
    is_routed: bool = False  # its trace is complete
    absent: list[Receiver] = field(default_factory=list)  # when it was published
    targets: list[Receiver] = field(default_factory=list)  # to which the server has sent it
    receipts: dict[Receiver, str] = field(default_factory=dict)  # each with the subscription's subject
    packings: list[Packing] = field(default_factory=list)  # the finished ones
    failures: dict[Delivery, str] = field(default_factory=dict)  # each with its client
    is_abandoned: bool = False  # a packer has died with it
    acked: set[Delivery] = field(default_factory=set)
    removed: set[Key] = field(default_factory=set)
    mishap: str = ""  # a sentence on the latest event that may have lost it
    totals: dict[Total, str] = field(default_factory=dict)  # those that count it, each with the reason


class Change(NamedTuple):
    """A step of an order, at `client` if one is concerned."""

    kind: Total | Literal["routed", "received", "sent", "retrying", "deduplicated", "elected"]
    order: Order
    client: str = ""


class OrderBook:
    """The recent orders, their receivers, and the totals of all orders.

    An order is a message that the shop has reported sending. It is done when it is packed; without
    `needs_packing`, when it is received. Of JetStream, the book follows only `stream` and its `consumer`.
    What other clients publish on the shop's subjects is counted only as "not from the shop".
    """

    def __init__(self, stream: str = "", consumer: str = "", *, needs_packing: bool = True) -> None:
        self.stream, self.consumer = stream, consumer
        self.orders: dict[int, Order] = {}
        self.receivers: dict[str, Receiver] = {}
        self.ledger = Ledger(of=(stream,))
        self.outages = Outages(stream)
        self.totals: Counter[Total] = Counter()
        self.latest: dict[Total, Order] = {}
        self.now = 0.0  # tape seconds, like the next
        self.retried_at = -1.0
        self._needs_packing = needs_packing
        self._messages: dict[Key, Order] = {}
        self._sending: tuple[str, Order] | None = None  # the id of the shop's next publish
        self._removals: dict[int, Drop] = {}  # by sequence, until REMOVAL_LAG has passed

    def apply(self, event: Event) -> list[Change]:
        """Apply an event, and return the steps that it shows."""
        self.now = max(self.now, event.t)
        apply_event(self.ledger, event)
        changes = [*self._follow_work(event), *self._dispatch(event), *self._confirm_removals()]
        if self.outages.apply(event) and self.orders:
            changes.append(Change("elected", next(reversed(self.orders.values()))))
        return changes

    @property
    def has_pending_removals(self) -> bool:
        """Whether `advance` may find a loss, once REMOVAL_LAG has passed."""
        return bool(self._removals)

    def advance(self, now: float) -> list[Change]:
        """Move to the tape time `now` without an event, and return the losses that are certain by then."""
        self.now = max(self.now, now)
        return list(self._confirm_removals())

    def _dispatch(self, event: Event) -> Iterator[Change]:
        match event:
            case Conn() if event.no:
                yield from self._on_connection(event)
            case Sub(state="open") if receiver := self.receivers.get(event.client):
                receiver.subject, receiver.queue = event.subject, event.queue
            case Pub(reply="") if self._sending and self._sending[0] == event.id:
                self._on_publish(self._sending[1], event)
            case Pub(dry=False) | Many(way="pub") if event.client != SHOP:
                if matches(SUBJECTS, event.subject):
                    self.totals["not from the shop"] += event.count if isinstance(event, Many) else 1
            case Hop() | End(of="trace") | Recv() if order := self._messages.get(event.id):
                yield from self._on_routing(order, event)
            case Store() | Ack() | Drop() if event.stream == self.stream:
                yield from self._on_stream(event)
            case Snap(what="stream", data={"name": name, "gone": True}) if name == self.stream:
                for order in self.orders.values():
                    order.mishap = f"The stream was deleted before anyone had packed order {order.number}."
                    order.removed |= order.keys
                    yield from self._check_loss(order)
            case _ if (report := decode_work(event)) and report.client == SHOP:
                yield from self._on_sending(report, event.t)

    def _on_connection(self, event: Conn) -> Iterator[Change]:
        receiver = self.receivers.get(event.client)
        if event.state == "open":
            if receiver is None or not receiver.is_alive:
                receiver = self.receivers[event.client] = Receiver(event.client)
            receiver.cid, receiver.server = event.cid, event.place
        elif event.state == "closed" and receiver:
            receiver.is_alive = False
            for order in self.orders.values():
                if receiver in order.targets and receiver not in order.receipts:
                    yield from self._check_loss(order)

    def _on_sending(self, report: WorkReport, t: float) -> Iterator[Change]:
        if not report.number:
            self.totals["turned away"] += report.state == "abandoned"
            return
        order = self.orders.setdefault(report.number, Order(report.number, t))
        if len(self.orders) > MAX_ORDERS:
            self._forget_oldest()
        if report.state == "sending":
            self._sending = report.id, order
            order.attempts += 1
        elif report.state == "retrying":
            self.retried_at = t
            yield Change("retrying", order)
        else:
            order.is_sent = True  # or abandoned: either way, no further attempt follows
            if report.state == "sent":
                yield Change("sent", order)
            yield from self._check_loss(order)

    def _forget_oldest(self) -> None:
        """Forget the oldest order that neither the shop nor a packer holds."""
        held = self._find_held()
        for order in self.orders.values():
            if order.is_sent and held.isdisjoint(order.keys):
                for key in self.orders.pop(order.number).keys:
                    if self._messages.get(key) is order:  # a new stream reuses the sequences
                        del self._messages[key]
                return

    def _find_held(self) -> set[Key]:
        return {_get_key(job) for each in self.receivers.values() for job in each.work.list_held()}

    def _on_publish(self, order: Order, event: Pub) -> None:
        order.subject, self._messages[event.id] = event.subject, order
        order.is_traced = event.traced
        order.keys.add(event.id)
        order.absent = [each for each in self.receivers.values() if not each.is_alive]
        order.backlog = sum(self.list_backlogs())

    def list_backlogs(self) -> list[int]:
        """Return how many messages wait in the buffer of each running receiver."""
        return [len(each.work.buffer) for each in self.receivers.values() if each.is_alive]

    def _on_routing(self, order: Order, event: Hop | End | Recv) -> Iterator[Change]:
        receiver = self.receivers.get(event.client)
        if isinstance(event, End):
            order.is_routed = True
            if event.outcome == "nobody":
                order.mishap = (
                    f"Nobody was subscribed to {order.subject}, so the server dropped order {order.number}."
                )
            yield Change("routed", order)
            yield from self._check_loss(order)
        elif isinstance(event, Hop):
            if event.step != "egress":
                return
            if receiver is None:  # an external client, whose receipts are not observed
                order.targets.append(Receiver(event.client))
            elif receiver.cid == event.cid:
                order.targets.append(receiver)
        elif receiver:
            order.receipts[receiver] = event.pattern
            if event.queue == GROUP and not receiver.work.reports_work:
                order.mishap = f"Order {order.number} went to {receiver.name}, which is no packer."
            yield Change("received", order, receiver.name)
            yield from self._check_loss(order) if self._needs_packing else self._count(order, "done")

    def _on_stream(self, event: Store | Ack | Drop) -> Iterator[Change]:
        if isinstance(event, Store):
            yield from self._on_store(event)
        elif isinstance(event, Drop):
            for seq in range(event.seq, min(max(event.seq, event.last), event.seq + MAX_ORDERS) + 1):
                self._removals[seq] = event
        elif event.consumer == self.consumer and (order := self._messages.get(event.seq)):
            self._on_ack(order, event)
            yield from self._check_loss(order)

    def _on_ack(self, order: Order, event: Ack) -> None:
        sender = self.receivers.get(event.client)
        if event.verb == "exhausted":
            order.mishap = f"Order {order.number} reached the consumer's max_deliver before it was packed."
            order.removed.add(event.seq)
        elif event.verb in ("ack", "term") and sender and not sender.work.reports_work:
            order.mishap = f"A client that is no packer took order {order.number}, and sent its {event.verb}."
            order.removed.add(event.seq)
        elif (event.verb, event.how) == ("ack", "observed"):
            order.acked.add(Delivery(event.seq, event.attempt))

    def _on_store(self, event: Store) -> Iterator[Change]:
        order = self.orders.get(int(event.payload)) if event.payload.isdigit() else None
        if order is None or not event.seq or not self._is_from_shop(order, event):
            if (earlier := self._messages.get(event.seq)) and event.seq in earlier.removed:
                del self._messages[event.seq]  # a new stream has reused its sequence
            return
        self._messages[event.seq] = order
        order.keys.add(event.seq)
        if len(order.keys) > 1:
            reason = (
                f"The shop got no confirmation for order {order.number} and sent it again, but the stream "
                "stored the unconfirmed attempt too."
            )
            yield from self._count(order, "stored twice", reason)
        elif event.duplicate:
            yield Change("deduplicated", order)
        yield from self._check_order(order)

    def _is_from_shop(self, order: Order, event: Store) -> bool:
        """Return whether a stored message that has an order's number is that order, and not a typed one."""
        if event.client:
            return event.client == SHOP
        return event.seq in order.keys or len(order.keys) < order.attempts

    def _check_order(self, order: Order) -> Iterator[Change]:
        """Count the recent orders whose first copy is stored behind that of a later order."""
        for other in islice(reversed(self.orders.values()), _NEIGHBOURS):
            early, late = (other, order) if other.number < order.number else (order, other)
            are_stored = early.keys and late.keys and not early.removed | late.removed
            if are_stored and min(map(int, early.keys)) > min(map(int, late.keys)):
                reason = (
                    f"Order {early.number} was held up, and order {late.number} got through first. A stream "
                    "stores messages as they arrive, so retries can change their order."
                )
                yield from self._count(early, "out of order", reason)

    def _follow_work(self, event: Event) -> Iterator[Change]:
        """Apply an event to its client's work, and count the orders whose packing it ends."""
        if (packer := self.receivers.get(find_client(event))) is None:
            return
        jobs = fold_work(packer.work, event)
        if isinstance(event, Conn):
            packer.died_with = len(jobs)
        for job in jobs:
            if not job.is_running and (order := self._messages.get(_get_key(job))):
                yield from (self._finish if job.state == "finished" else self._fail)(order, packer, job)

    def _finish(self, order: Order, packer: Receiver, job: Job) -> Iterator[Change]:
        order.packings.append(Packing(packer.name, job))
        yield from self._count(order, "done")
        if len(order.packings) == 2:
            yield from self._count(order, "packed twice", _explain_repeat(order))

    def _fail(self, order: Order, packer: Receiver, job: Job) -> Iterator[Change]:
        """Record that a packer will not finish a delivery."""
        order.failures[Delivery(_get_key(job), job.attempt)] = packer.name
        order.is_abandoned |= job.state != "dropped"
        if not job.seq:
            order.is_routed |= not order.is_traced  # as when a stream stores the order too
            others = f"{packer.died_with} orders, among them " * (packer.died_with > 1)
            cause = f"died while it held {others}order {order.number}"
            if job.state == "dropped":
                cause = f"had no room for order {order.number} in its buffer"
            order.mishap = f"{packer.name} {cause}, and core NATS keeps no copy."
        yield from self._check_loss(order)

    def _confirm_removals(self) -> Iterator[Change]:
        for seq in [seq for seq, drop in self._removals.items() if self.now - drop.t > REMOVAL_LAG]:
            drop, order = self._removals.pop(seq), self._messages.get(seq)
            if order and not self.ledger.ensure_stream(self.stream).holds(seq):
                cause = "was full, and discarded" if drop.why == "max_msgs" else "removed"
                order.mishap = f"The stream {cause} order {order.number} before anyone had packed it."
                order.removed.add(seq)
                yield from self._check_loss(order)

    def _check_loss(self, order: Order) -> Iterator[Change]:
        """Count an order as lost if no packer holds it, and none can get it any more."""
        if not order.is_sent or not order.keys or order.totals.keys() & {"done", "lost"}:
            return
        if order.keys & self._find_held():
            return
        if reason := _explain_core_loss(order) if order.is_routed else _explain_stream_loss(order):
            yield from self._count(order, "lost", reason)

    def _count(self, order: Order, total: Total, reason: str = "") -> Iterator[Change]:
        """Add an order to a total, once."""
        if total == "done" and order.totals.pop("lost", ""):  # as after a reset of the consumer
            self.totals["lost"] -= 1
        if total not in order.totals:
            order.totals[total], self.latest[total] = reason, order
            self.totals[total] += 1
            yield Change(total, order)


def _explain_core_loss(order: Order) -> str:
    """Return why an order that no packer holds is lost; "" if it may still be on its way."""
    if any(target.is_alive and target not in order.receipts for target in order.targets):
        return ""
    return order.mishap or f"Order {order.number} did not arrive, and core NATS keeps no copy."


def _explain_stream_loss(order: Order) -> str:
    """Return why an order that no packer holds is lost; "" if the stream may still deliver it."""
    # An ack can reach the tape before its delivery, so it counts only if that very delivery has failed.
    wasted = {each.key: client for each, client in order.failures.items() if each in order.acked}
    if order.keys - order.removed - wasted.keys():
        return ""
    for client in wasted.values():
        return (
            f"{client} acked order {order.number} and died before it was packed, so the server will not "
            "deliver it again."
        )
    return order.mishap


def _explain_repeat(order: Order) -> str:
    """Return why an order has been packed a second time."""
    first, second = order.packings
    who = f"{first.client} and {second.client} both packed order {order.number}"
    if first.client == second.client:
        who = f"{first.client} packed order {order.number} twice"
    if not first.job.seq:
        return f"{who}, because a subscriber outside the queue group gets its own copy."
    if first.job.seq != second.job.seq:
        return f"{who}, because the stream had stored it more than once."
    if second.job.attempt == first.job.attempt:
        return f"{who}, because the consumer was reset or replaced, and began with old messages."
    return f"{who}, because the server had no ack when the ack wait ended, and delivered it again."
