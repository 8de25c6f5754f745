"""Follow the frames of a program under exploration: its points, the faults, and who holds which message."""

from __future__ import annotations

import time
from dataclasses import dataclass

from natslab.servers.programs.messages import Fault, Step, Struck
from natslab.sources.ack_subject import Attempt, parse

MAX_POINTS = 2000
#: Seconds for which a program may wait for a lost answer. Clients' default timeouts are at most 5 s.
LOST_ANSWER_WAIT = 6.0

_MIN_TIMEOUT = 0.15  # seconds of silence before a frame that can be the reaction to a lost answer
_SETTLING = ("ack", "nak", "term")


@dataclass
class Holding:
    """A JetStream message that was delivered to a program, and that the server may still be waiting for."""

    step: Step  # its delivery
    attempt: Attempt
    acked: bool = False  # a server has failed since, so the ack may be lost
    pulled_since: bool = False  # its holder has asked for more


class Tracker:
    """The client proxy's reports from one run. Times are `time.time()`.

    Attributes
    ----------
    points: the first MAX_POINTS protocol points, in order.
    struck: the faults that have struck.
    running: those of them that are not over yet.
    consumers: (stream, consumer) -> whether it is a pull consumer, for those that the program reads.
    orphaned: those of them whose last reader's process has ended.
    holdings: by (stream, consumer, sequence).
    closed: the numbers of the connections that have closed.
    active: when the last point, in-progress ack or fault was.
    handling: the longest time between a delivery and its acknowledgement, in seconds.
    """

    def __init__(self) -> None:
        self.points: list[Step] = []
        self.struck: list[Struck] = []
        self.running: dict[Fault, Struck] = {}
        self.consumers: dict[tuple[str, str], bool] = {}
        self.orphaned: set[tuple[str, str]] = set()
        self.holdings: dict[tuple[str, str, int], Holding] = {}
        self.closed: set[int] = set()
        self.active = time.time()
        self.handling = 0.0
        self._settled: tuple[Step, Holding] | None = None  # by the last frame, which a fault may yet stop
        self._waiting: dict[str, float] = {}  # a copy that has lost an answer -> when
        self._readers: dict[tuple[str, str], str] = {}  # a consumer -> the copy that last read it
        self._request_failed = 0.0  # when a fault last struck what may have been a request

    @property
    def server_failed(self) -> bool:
        """Whether a fault has struck a server."""
        return any(struck.fault.action in ("kill leader", "partition") for struck in self.struck)

    @property
    def awaits_lost_answer(self) -> bool:
        """Whether a copy may still be waiting for an answer that was lost."""
        return any(time.time() - since < LOST_ANSWER_WAIT for since in self._waiting.values())

    @property
    def may_retry(self) -> bool:
        """Whether a copy may still be waiting for a request's timeout because of a fault, and then retry."""
        return time.time() - self._request_failed < LOST_ANSWER_WAIT

    def end_process(self, label: str) -> None:
        """Record that a copy's process has ended."""
        self.orphaned |= {consumer for consumer, reader in self._readers.items() if reader == label}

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
        if is_sent and message.at - self.active >= _MIN_TIMEOUT:
            self._waiting.pop(message.label, None)
        if message.count or message.kind == "progress":
            self.active = message.at
        if message.count and len(self.points) < MAX_POINTS:
            self.points.append(message)
        if message.kind == "disconnect":
            self.closed.add(message.connection)
        elif message.kind in ("pull", "bind"):
            self._add_consumer(message)
        elif attempt := parse(message.reference):
            self._add_attempt(message, attempt)

    def _add_consumer(self, step: Step) -> None:
        """Record that the program reads a consumer; for a pull, that it wants more than it holds."""
        stream, _, consumer = step.reference.partition(".")
        self.consumers[stream, consumer] = step.kind == "pull"
        self._add_reader((stream, consumer), step.label)
        for key, holding in self.holdings.items():
            holding.pulled_since |= key[:2] == (stream, consumer) and holding.step.label == step.label

    def _add_reader(self, consumer: tuple[str, str], label: str) -> None:
        """Record that a living copy has just read a consumer."""
        self._readers[consumer] = label
        self.orphaned.discard(consumer)

    def _add_attempt(self, step: Step, attempt: Attempt) -> None:
        """Record a delivery, or the acknowledgement that ends it."""
        key = attempt.stream, attempt.consumer, attempt.seq
        if step.kind in ("delivery", "undelivered"):
            self.consumers.setdefault(key[:2], False)
            self.holdings[key] = Holding(step, attempt)
            if step.kind == "delivery":
                self._add_reader(key[:2], step.label)
        elif step.kind in _SETTLING and (holding := self.holdings.pop(key, None)):
            self.handling = max(self.handling, step.at - holding.step.at)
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
        self.active, action = time.time(), struck.fault.action
        if struck.ended:
            self.running.pop(struck.fault, None)
            return
        self.struck.append(struck)
        is_lost_publish = struck.step.kind == "publish" and action in ("kill leader", "partition")
        if action in ("late", "drop") or is_lost_publish:  # a drop also loses any request behind its frame
            self._request_failed = self.active
        if action in ("freeze", "late", "kill leader", "partition"):
            self.running[struck.fault] = struck
        if action in ("kill before", "drop", "kill leader", "partition"):
            self._restore(struck.step, acked=action not in ("kill before", "drop"))
        elif action == "lose":
            self._waiting[struck.step.label] = self.active
