"""Follow the frames of a program under exploration: its points, the faults, and who holds which message."""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, field
from itertools import pairwise
from typing import TypeAlias

from natslab._util.subjects import matches
from natslab.servers.programs.injector import CONTROL_KINDS, KERNEL_ACTIONS, RESTART_ACTIONS
from natslab.servers.programs.messages import Fault, Step, Struck
from natslab.sources.ack_subject import Attempt, parse

MAX_POINTS = 2000
#: Seconds for which a program may wait for a lost answer. Clients' default timeouts are at most 5 s.
LOST_ANSWER_WAIT = 6.0

_MIN_TIMEOUT = 0.15  # seconds of silence before a frame that can be the reaction to a lost answer
_SETTLING = ("ack", "nak", "term")
_SERVER_FAULTS = ("kill leader", "partition", *RESTART_ACTIONS)

#: A stream and one of its consumers.
Consumer: TypeAlias = tuple[str, str]


@dataclass
class Holding:
    """A JetStream message that was delivered to a program, and that the server may still be waiting for."""

    step: Step  # its delivery
    attempt: Attempt
    acked: bool = False  # a server has failed since, so the ack may be lost
    pulled_since: bool = False  # its holder has asked for more
    extended: float = 0.0  # when its holder last sent an in-progress ack


@dataclass
class Reading:
    """How the programs have read one consumer. Times are `time.time()`.

    Attributes
    ----------
    first, last: its first and its latest pull, binding or delivery.
    pull, delivery: the latest of each.
    inbox: the subject on which its messages arrive.
    orphaned: whether its last reader's process has ended.
    prefetch: the most messages that one copy has asked for or held at once.
    settled, busy: how many messages were acknowledged, and the seconds that they took one after another.
    """

    first: Step
    last: Step
    pull: Step | None = None
    delivery: Step | None = None
    inbox: str = ""
    orphaned: bool = False
    prefetch: int = 0
    settled: int = 0
    busy: float = 0.0
    settled_at: dict[str, float] = field(default_factory=dict)  # by copy


class Tracker:
    """The client proxy's reports from one run. Times are `time.time()`.

    Attributes
    ----------
    points: the first MAX_POINTS protocol points, in order.
    struck: the faults that have struck.
    running: those of them that are not over yet.
    consumers: those that the programs read.
    holdings: by (stream, consumer, sequence).
    unanswered: by the same key, a message's deliveries since its last ack of any kind, or the last fault.
    subscriptions: the subjects of the open ones, by connection and ID.
    closed: the numbers of the connections that have closed.
    started: when each copy's process last started; `starts` counts them all.
    refused: the first thing that a server did not permit.
    active: when the last point, in-progress ack or fault was; the API's responses do not count.
    worked: the same for faults, starts, and the deliveries and acks of consumers only.
    fault_ended: when a fault last struck or ended.
    handling: the longest time between a delivery and its acknowledgement, in seconds.
    """

    def __init__(self) -> None:
        self.points: list[Step] = []
        self.struck: list[Struck] = []
        self.running: dict[Fault, Struck] = {}
        self.consumers: dict[Consumer, Reading] = {}
        self.holdings: dict[tuple[str, str, int], Holding] = {}
        self.unanswered: dict[tuple[str, str, int], list[Step]] = {}
        self.subscriptions: dict[tuple[int, str], str] = {}
        self.closed: set[int] = set()
        self.started: dict[str, float] = {}
        self.starts = 0
        self.refused: Step | None = None
        self.active = self.worked = time.time()
        self.handling = self.fault_ended = 0.0
        self._settled: tuple[Step, Holding] | None = None  # by the last frame, which a fault may yet stop
        self._waiting: dict[str, Struck] = {}  # by the copy that has lost an answer
        self._request_failed = 0.0  # when a fault last struck what may have been a request

    @property
    def server_failed(self) -> bool:
        """Whether a fault has struck a server."""
        return any(struck.fault.action in _SERVER_FAULTS for struck in self.struck)

    @property
    def awaits_lost_answer(self) -> bool:
        """Whether a copy may still be waiting for an answer that was lost."""
        return any(time.time() - lost.step.at < LOST_ANSWER_WAIT for lost in self._waiting.values())

    @property
    def may_retry(self) -> bool:
        """Whether a copy may still be waiting for a request's timeout because of a fault, and then retry."""
        return time.time() - self._request_failed < LOST_ANSWER_WAIT

    def owes_retry(self, fault_free: Sequence[Step]) -> bool:
        """Return whether a fault may have failed a request, and less has been sent or answered than without.

        The program may then be waiting for a long timeout or backoff.
        """
        undone = (s.step for s in self.struck if s.fault.action in ("drop", "lose", "late"))
        done = Counter(point.kind for point in self.points) - Counter(step.kind for step in undone)
        missing = Counter(point.kind for point in fault_free) - done
        has_failed = self._request_failed or any(struck.fault.action == "lose" for struck in self.struck)
        return bool(has_failed) and any(missing[kind] for kind in ("publish", "reply", "answer", "read"))

    def start_process(self, label: str) -> None:
        """Record that a copy's process starts, in place of any earlier one."""
        self.started[label] = self.worked = time.time()
        self.starts += 1
        self._waiting.pop(label, None)
        for reading in self.consumers.values():
            reading.orphaned |= reading.last.label == label

    def longest_pause(self, since: float) -> float:
        """Return the most seconds that have passed without a point, from `since` until the last one."""
        times = [since, *(point.at for point in self.points if point.at > since)]
        return max((later - earlier for earlier, later in pairwise(times)), default=0.0)

    def is_subscribed(self, consumer: Consumer) -> bool:
        """Return whether a program still has the subscription on which a consumer's messages arrived."""
        inbox = self.consumers[consumer].inbox
        return any(matches(subject, inbox) for subject in self.subscriptions.values())

    def is_replaced(self, consumer: Consumer) -> bool:
        """Return whether a program has gone on to a new consumer of the same stream."""
        reading = self.consumers[consumer]
        return any(
            stream == consumer[0]
            and other.first.at > (reading.delivery or reading.first).at
            and other.first.label == reading.last.label
            and any(struck.step.at < other.first.at for struck in self.struck)
            for (stream, _), other in self.consumers.items()
        )

    def is_extending(self, consumer: Consumer) -> bool:
        """Return whether a connected copy has sent an in-progress ack for a message that it still holds."""
        return any(
            key[:2] == consumer and holding.extended and holding.step.connection not in self.closed
            for key, holding in self.holdings.items()
        )

    def forget_holdings(self, consumer: Consumer) -> None:
        """Forget the messages of a consumer that no longer exists."""
        self.holdings = {key: holding for key, holding in self.holdings.items() if key[:2] != consumer}

    def is_frozen(self, label: str) -> bool:
        """Return whether a fault keeps this copy frozen now."""
        return any(s.fault.action == "freeze" and s.step.label == label for s in self.running.values())

    def add(self, message: Step | Struck) -> None:
        """Apply one report of the proxy."""
        if isinstance(message, Struck):
            self._add_fault(message)
            return
        # A heartbeat, or a frame of work that was going on anyway, does not show that the wait is over.
        is_sent = message.count and message.kind in ("publish", "reply", *_SETTLING)
        lost = self._waiting.get(message.label)
        is_retry = (
            lost and message.kind == lost.step.kind == "response" and message.subject == lost.step.subject
        )
        if (is_sent or is_retry) and message.at - self.active >= _MIN_TIMEOUT:
            self._waiting.pop(message.label, None)
        if (message.count and message.kind not in CONTROL_KINDS) or message.kind == "progress":
            self.active = message.at
        if message.count and len(self.points) < MAX_POINTS:
            self.points.append(message)
        if message.kind in ("subscribe", "unsubscribe", "disconnect"):
            self._add_subscription(message)
        elif message.kind == "refused":
            self.refused = self.refused or message
        elif message.kind in ("pull", "bind"):
            self._add_consumer(message)
        elif attempt := parse(message.reference):
            self.worked = message.at
            self._add_attempt(message, attempt)

    def _add_subscription(self, step: Step) -> None:
        """Record that a subscription has opened or closed, or that all of a connection's have."""
        if step.kind == "subscribe":
            self.subscriptions[step.connection, step.reference] = step.subject
        elif step.kind == "unsubscribe":
            self.subscriptions.pop((step.connection, step.reference), None)
        else:
            self.closed.add(step.connection)
            self.subscriptions = {k: s for k, s in self.subscriptions.items() if k[0] != step.connection}

    def _add_consumer(self, step: Step) -> None:
        """Record that the program reads a consumer; for a pull, that it wants more than it holds."""
        stream, _, consumer = step.reference.partition(".")
        reading = self._add_reader((stream, consumer), step)
        reading.inbox = step.subject
        if step.kind == "pull":
            reading.pull, reading.prefetch = step, max(reading.prefetch, step.batch)
        for key, holding in self.holdings.items():
            holding.pulled_since |= key[:2] == (stream, consumer) and holding.step.label == step.label

    def _add_reader(self, consumer: Consumer, step: Step) -> Reading:
        """Record that a living copy has just read a consumer, and return its Reading."""
        reading = self.consumers.setdefault(consumer, Reading(step, step))
        reading.last, reading.orphaned = step, False
        return reading

    def _add_attempt(self, step: Step, attempt: Attempt) -> None:
        """Record a delivery, or the acknowledgement that ends it."""
        key = attempt.stream, attempt.consumer, attempt.seq
        if step.kind == "delivery":
            self.unanswered.setdefault(key, []).append(step)
        elif step.kind in ("progress", *_SETTLING):
            self.unanswered.pop(key, None)
        if step.kind in ("delivery", "undelivered"):
            reading = self.consumers.setdefault(key[:2], Reading(step, step))
            self.holdings[key] = Holding(step, attempt)
            if step.kind == "delivery":
                self._add_reader(key[:2], step).delivery = step
        elif step.kind == "progress" and key in self.holdings:
            self.holdings[key].extended = step.at
        elif step.kind in _SETTLING and (holding := self.holdings.pop(key, None)):
            self.handling = max(self.handling, step.at - holding.step.at)
            reading = self.consumers[key[:2]]
            others = sum(k[:2] == key[:2] and h.step.label == step.label for k, h in self.holdings.items())
            reading.prefetch = max(reading.prefetch, others + 1)
            reading.settled += 1
            reading.busy += step.at - max(holding.step.at, reading.settled_at.get(step.label, 0.0))
            reading.settled_at[step.label] = step.at
            self._settled = step, holding
            if self.server_failed and step.kind != "nak":
                self._restore(step, acked=True)

    def _restore(self, step: Step, *, acked: bool) -> None:
        """Treat the message that `step` acknowledged as held again, if it was an acknowledgement."""
        if self._settled is not None and self._settled[0] == step:
            holding = self._settled[1]
            holding.acked = acked
            self.holdings[holding.attempt.stream, holding.attempt.consumer, holding.attempt.seq] = holding

    def _add_fault(self, struck: Struck) -> None:
        """Record that a fault has struck or ended."""
        self.active = self.worked = self.fault_ended = time.time()
        self.unanswered.clear()
        action = struck.fault.action
        is_lost_publish = struck.step.kind == "publish" and action in _SERVER_FAULTS
        if struck.ended:
            self.running.pop(struck.fault, None)
            if action in _SERVER_FAULTS:  # while a server rejoins its groups, it rejects their requests
                self._request_failed = self.active
            return
        self.struck.append(struck)
        if action in ("late", "drop") or is_lost_publish:  # a drop also loses any request behind its frame
            self._request_failed = self.active
        if action in ("freeze", "late", "delay", *KERNEL_ACTIONS):
            self.running[struck.fault] = struck
        if action in ("kill before", "drop", "kill leader", "partition"):
            self._restore(struck.step, acked=action not in ("kill before", "drop"))
        elif action == "lose":
            self._waiting[struck.step.label] = struck
