"""The goals of the levels. A check returns why a step of an order meets its goal, or else ""."""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from natslab._util.subjects import matches
from natslab._util.text import pluralize
from natslab.course.playground.orders import SHOP, Change, Order, OrderBook

RUSH_RATE = 3  # orders a second
RUSH_ORDERS = 12  # in a row
SHORT_QUEUE, SHRINKING_QUEUE = 3, 8  # orders that may wait at one packer; its buffer has room for 20
USUAL_PACKING = 0.9  # seconds, at the start of level 2
BACKLOG = 8  # orders; more than the shop can send at once after a stall
UNNOTICED_ORDERS = 3


class Rule(NamedTuple):
    """A goal, whose `check` runs at each change of the kind `on`."""

    key: str  # in learners' progress files
    text: str
    hint: str
    lesson: str
    on: str
    check: Callable[[OrderBook, Change], str]


def _list_run(book: OrderBook, last: Order, count: int) -> list[Order]:
    """Return the `count` orders that end with `last`; [] if there are fewer."""
    numbers = range(last.number - count + 1, last.number + 1)
    return [book.orders[n] for n in numbers] if all(n in book.orders for n in numbers) else []


def _get_reason(_: OrderBook, change: Change) -> str:
    return next(reason for total, reason in change.order.totals.items() if total == change.kind)


def _check_billing(book: OrderBook, change: Change) -> str:
    run, receiver = _list_run(book, change.order, 2), book.receivers[change.client]
    pattern = change.order.receipts[receiver]
    if receiver.name != "billing" or not run:
        return ""
    if not all(receiver in order.receipts and matches(pattern, order.subject) for order in run):
        return ""
    first, second = run
    return (
        f"{pattern} matches both {first.subject} and {second.subject}, so billing got orders {first.number} "
        f"and {second.number}."
    )


def _check_fan_out(_: OrderBook, change: Change) -> str:
    names = sorted(receiver.name for receiver in change.order.receipts)
    if len(names) < 2:
        return ""
    return f"Order {change.order.number} matched two subscriptions, so {names[0]} and {names[1]} each got it."


def _check_absence(_: OrderBook, change: Change) -> str:
    order = change.order
    reached = {target.name for target in order.targets}
    for each in order.absent:
        if each.subject and each.name not in reached and matches(each.subject, order.subject):
            return (
                f"{each.name} was away when order {order.number} came, and core NATS keeps nothing for later."
            )
    return ""


def _check_rush(book: OrderBook, change: Change) -> str:
    """Check that the packers match the rush, and that their backlog is small or shrinking."""
    run = _list_run(book, change.order, RUSH_ORDERS)
    if not run or any("lost" in order.totals or len(order.targets) > 1 for order in run):
        return ""
    longest, is_shrinking = max(book.list_backlogs()), run[-1].backlog <= run[0].backlog - 3
    if longest > (SHRINKING_QUEUE if is_shrinking else SHORT_QUEUE):
        return ""
    interval = (run[-1].t - run[0].t) / (len(run) - 1)
    packed = [p for order in book.orders.values() for p in order.packings[:1] if p.job.t > run[0].t]
    if interval > 1.1 / RUSH_RATE or len(packed) < len(run) - 1:
        return ""
    packings = [*packed, *((each.name, job) for each in book.receivers.values() for job in each.work.working)]
    packers = len({client for client, _ in packings if book.receivers[client].is_alive})
    if max(job.seconds for _, job in packings) > packers * interval:
        return ""  # it was luck: each gets an equal share in the long run, so the slowest will fall behind
    running = sum(each.is_alive and each.work.reports_work for each in book.receivers.values())
    return (
        f"With {pluralize(running, 'packer')} at this speed, the packing kept pace while orders "
        f"{run[0].number} to {run[-1].number} came in."
    )


def _check_idle_packer(book: OrderBook, change: Change) -> str:
    busy = book.receivers[change.client]
    if not (busy.queue and busy.work.working and len(busy.work.buffer) >= 3):
        return ""
    if busy.work.working[0].seconds <= USUAL_PACKING:
        return ""  # in a rush, this also happens by chance
    for other in book.receivers.values():
        if other.is_alive and other.queue == busy.queue and not other.work.list_held():
            return (
                f"The server picks a member at random, so order {change.order.number} went to the slow "
                f"{busy.name} while {other.name} was idle."
            )
    return ""


def _check_crash_loss(book: OrderBook, change: Change) -> str:
    """Check that a crash has lost the order, and not a buffer that a rush has filled."""
    return _get_reason(book, change) if change.order.is_abandoned else ""


def _check_early_ack(book: OrderBook, change: Change) -> str:
    """Check that an early ack has lost the order, and not a stream that a backlog has filled."""
    return _get_reason(book, change) if change.order.acked & change.order.failures.keys() else ""


def _check_backlog(book: OrderBook, change: Change) -> str:
    consumer = book.ledger.find(book.stream, book.consumer)
    if consumer is None:
        return ""
    # The stream's later messages may have reached the tape before their deliveries.
    ahead = book.ledger.streams[book.stream].within(
        consumer.delivered + 1, max(map(int, change.order.keys), default=0) - 1
    )
    if ahead + 1 < BACKLOG:
        return ""
    return (
        f"Orders came faster than they were packed, so order {change.order.number} had to wait in the stream "
        f"behind {ahead} others."
    )


def _check_rescue(_: OrderBook, change: Change) -> str:
    order = change.order
    for delivery, client in order.failures.items():
        if delivery.attempt < order.packings[0].job.attempt:
            return (
                f"{client} died without acking order {order.number}, so the server delivered it again after "
                "the ack wait."
            )
    return ""


def _check_unnoticed(book: OrderBook, change: Change) -> str:
    outages, run = book.outages, _list_run(book, change.order, UNNOTICED_ORDERS)
    if not (run and outages.has_majority and all(order.is_sent for order in run)):
        return ""
    for name, since in outages.missing.items():
        if max(book.retried_at, outages.elected_at) < since < run[0].t:
            return (
                f"Two of three servers are a majority, so order {change.order.number} was stored without "
                f"{name}, and the shop never had to retry."
            )
    return ""


def _explain_election(book: OrderBook, _: Change) -> str:
    return f"The followers had lost contact with their leader, so a majority elected {book.outages.leader}."


def _check_stop(book: OrderBook, change: Change) -> str:
    outages, shop = book.outages, book.receivers[SHOP]
    start = f"Order {change.order.number} could not be confirmed, because"
    if not outages.has_majority:
        return f"{start} that takes two servers that can reach each other."
    if outages.is_cut_off(shop.server):
        return f"{start} the shop's own server, {shop.server}, was cut off from the majority."
    return ""


def _explain_deduplication(_: OrderBook, change: Change) -> str:
    return f"The shop sent order {change.order.number} again, but the stream knew its id and kept one copy."


_ACK_WAIT = "15-silence#Redelivery after the ack wait"
_IDS = "17#Deduplication with `Nats-Msg-Id`"

DELIVER = (
    Rule(
        "billing",
        "Get every order to billing",
        "Set billing's subject to orders.*",
        "02#The two wildcards",
        "received",
        _check_billing,
    ),
    Rule(
        "fan-out",
        "Give one order to two subscribers",
        "Add a subscriber.",
        "01#Fan-out",
        "received",
        _check_fan_out,
    ),
    Rule(
        "absence",
        "Let an offline subscriber miss an order",
        "Disconnect billing.",
        "01#Late subscribers",
        "routed",
        _check_absence,
    ),
)
SHARE = (
    Rule(
        "rush",
        f"Keep up with the rush: {RUSH_RATE} orders a second",
        f"Add three packers, raise the orders to {RUSH_RATE} a second, and wait until no queue is long.",
        "04#Sharing the work",
        "sent",
        _check_rush,
    ),
    Rule(
        "idle-packer",
        "Slow a packer down until orders wait while another is idle",
        "With four packers and 3 orders a second, let one take 6 s.",
        "04#Sharing the work",
        "received",
        _check_idle_packer,
    ),
    Rule(
        "crash",
        "Lose an order in a crash",
        "Kill a packer while it is busy.",
        "04#When a member fails",
        "lost",
        _check_crash_loss,
    ),
)
ACKNOWLEDGE = (
    Rule(
        "backlog",
        "Build up a backlog",
        "Raise the orders to 5 a second for a moment.",
        "15-ack#Pending, ack pending and the ack floor",
        "sent",
        _check_backlog,
    ),
    Rule(
        "early-ack",
        "See an early ack lose an order",
        "Let packers ack on receipt, and kill a busy one.",
        "17#At-least-once and at-most-once processing",
        "lost",
        _check_early_ack,
    ),
    Rule(
        "rescue",
        "Kill a packer without losing its order",
        "With two packers running, ack after the work. Kill one when it has taken its next order.",
        _ACK_WAIT,
        "done",
        _check_rescue,
    ),
    Rule(
        "packed-twice",
        "Get an order packed twice",
        "With two packers running, ack after the work, and set the ack wait to 0.5 s.",
        _ACK_WAIT,
        "packed twice",
        _get_reason,
    ),
)
REPLICATE = (
    Rule(
        "follower",
        "Lose a server unnoticed",
        "While all three servers are up, kill a follower.",
        "24#Replicas, leader and followers",
        "sent",
        _check_unnoticed,
    ),
    Rule(
        "election",
        "Force an election, and get a winner",
        "Bring all three servers up, then kill the leader. The election takes 3 to 11 s.",
        "24#Failover after a crash",
        "elected",
        _explain_election,
    ),
    Rule(
        "majority",
        "Stop the shop: leave it no majority",
        "Leave only one server running.",
        "24#Losing the quorum",
        "retrying",
        _check_stop,
    ),
    Rule(
        "stored-twice",
        "Store an order twice",
        "With message ids off, kill both followers. When the shop retries, restart one.",
        "24#Losing the quorum",
        "stored twice",
        _get_reason,
    ),
    Rule(
        "message-ids",
        "Prevent the second copy",
        "Turn message ids on, then kill both followers. When the shop retries, restart one.",
        _IDS,
        "deduplicated",
        _explain_deduplication,
    ),
)
SURVIVE = Rule(
    "sale",
    "Survive the sale",
    "Give the packers and billing a consumer each, and let the packers ack after the work, within 2 or 3 s.",
    _ACK_WAIT,
    "verdict",  # of sale_judge.py, which is no step of an order
    _get_reason,
)
