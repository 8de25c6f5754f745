"""Decide whether a living program has stopped taking work, without accusing one that is only slow."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Any, NamedTuple

from natslab._util.text import pluralize
from natslab.servers.programs.copy import Copy
from natslab.servers.programs.injector import MISSED_HEARTBEATS
from natslab.servers.programs.messages import Step
from natslab.tools.explorer.consumers import Consumers, find_ack_wait
from natslab.tools.explorer.plan import Outcome, Pace, Startup
from natslab.tools.explorer.tracker import Consumer, Tracker

MIN_PATIENCE = 10.0  # seconds
_LONGEST_HEARTBEAT = 30.0  # seconds; the most that nats.java chooses for a pull
#: Seconds. A program whose lost pull expires even later counts as stalled.
MAX_EXPIRY = MISSED_HEARTBEATS * _LONGEST_HEARTBEAT
_FEW_DELIVERIES = 10
_NOTICEABLE = 1.0  # seconds; a shorter wait does not extend a run's deadline


class Suspicion(NamedTuple):
    """Work that nobody attends to. `text` describes it, with {} for the duration.

    It has lasted at most `since` that time, and is no stall `before` that one. Both are `time.time()`.
    """

    key: object
    text: str
    since: float = 0.0
    before: float = 0.0


def find_patience(timeout: float, pace: Pace) -> float:
    """Return the seconds without work after which a program with this fault-free `pace` has stalled."""
    return max(timeout, MIN_PATIENCE + 3 * max(pace.handling, pace.waiting, pace.settling, pace.starting))


class StallWatch:
    """Measures for how long suspicions last.

    Attributes
    ----------
    longest: the longest that one has lasted, in seconds.
    extension: the seconds spent on them, which do not count towards the run's timeout.
    """

    def __init__(self, patience: float) -> None:
        self.longest = self.extension = 0.0
        self._patience = patience
        self._first_seen: dict[object, float] = {}
        self._updated = 0.0

    def update(self, suspicions: Iterable[Suspicion], now: float) -> str:
        """Take the suspicions at the time `now`, and return the reason if one has become a stall; else ""."""
        current = {suspicion.key: suspicion for suspicion in suspicions}
        self._first_seen = {key: self._first_seen.get(key, now) for key in current}
        durations = {key: now - max(self._first_seen[key], current[key].since) for key in current}
        self.longest = max([self.longest, *durations.values()])
        if max(durations.values(), default=0.0) > _NOTICEABLE:
            self.extension = min(self.extension + now - self._updated, 2 * self._patience + MAX_EXPIRY)
        self._updated = now
        for key, duration in durations.items():
            if duration >= self._patience and now >= current[key].before:
                required = max(self._patience, current[key].before - (now - duration))
                return f"it stopped taking work: {current[key].text.replace('{}', f'{required:.0f} s')}"
        return ""


def find_suspicions(tracker: Tracker, consumers: Consumers, copies: list[Copy]) -> Iterator[Suspicion]:
    """Yield the copies that have lost their connection, and the consumers whose work nobody takes."""
    running = [copy for copy in copies if copy.state == "running"]
    if tracker.running or not running or not all(copy.status.connected for copy in running):
        return
    if lost := [copy for copy in running if copy.status.listening and not copy.status.connections]:
        yield from (Suspicion(c.label, f"{c.label} neither reconnected nor exited for {{}}") for c in lost)
        return
    for consumer, work in consumers.waiting.items():
        info, reading = consumers.infos[consumer], tracker.consumers[consumer]
        is_gone, since = consumer in consumers.gone, tracker.worked
        if is_gone:
            text = f"{work}, and the program did not create another for {{}}"
        elif ignored_at := _find_ignored_redelivery(tracker, consumer, info):
            text = f"{work}, and the program did not acknowledge a redelivery for {{}}"
            settled = (at for other in tracker.consumers.values() for at in other.settled_at.values())
            yield Suspicion((consumer, "ignored"), text, max([ignored_at, *settled]))
            continue
        elif info.get("num_waiting") or info.get("push_bound"):
            continue
        else:
            text = f"{work}, and nothing asked for them for {{}}"
            since = max(since, reading.last.at)
        yield Suspicion(consumer, text, since, _find_last_chance(tracker, consumers, consumer) + MIN_PATIENCE)


def describe_missed_work(baseline: Outcome, startup: Startup, points: Sequence[Step]) -> str:
    """Return a phrase on programs that listen to less than without faults, and so got fewer messages; or "".

    Neither sign is enough alone, because both numbers can vary between correct runs.
    """
    received, expected = (sum(p.kind == "delivery" for p in run) for run in (points, baseline.points))
    for noun, count, usual in zip(("subscription", "consumer"), startup, baseline.startup, strict=False):
        if count < usual and received < expected:
            return (
                f"it had {pluralize(count, noun)} and received {pluralize(received, 'message')}, "
                f"but {usual} and {expected} without faults"
            )
    return ""


def _find_ignored_redelivery(tracker: Tracker, consumer: Consumer, info: dict[str, Any]) -> float:
    """Return when a connected program got a message that it had left unanswered before; 0 if none did.

    With a small `max_deliver` that ends by itself, and may be how the program gives up on a message.
    """
    if not info["num_ack_pending"] or 0 < info["config"].get("max_deliver", 0) <= _FEW_DELIVERIES:
        return 0.0
    deliveries = (
        [step.at for step in steps if step.connection not in tracker.closed]
        for key, steps in tracker.unanswered.items()
        if key[:2] == consumer
    )
    return min((times[1] for times in deliveries if times[1:]), default=0.0)


def _find_last_chance(tracker: Tracker, consumers: Consumers, consumer: Consumer) -> float:
    """Return when the last timer expires that may yet make a program ask for a consumer's work."""
    info, reading = consumers.infos[consumer], tracker.consumers[consumer]
    pull, delivery = reading.pull, reading.delivery
    timers = [(tracker.worked, MISSED_HEARTBEATS * info["config"].get("idle_heartbeat", 0) / 1e9)]
    if pull and (pull.batch > 1 or delivery is None or delivery.at <= pull.at):  # a coarse clock has ties
        timers.append((min(pull.at, tracker.worked) if consumer in consumers.gone else pull.at, pull.expires))
    if pull and pull.connection in tracker.closed:  # its successor may have been lost before the proxy saw it
        timers.append((tracker.worked, pull.expires))
    ends = [start + seconds for start, seconds in timers if seconds <= MAX_EXPIRY]
    ends += [
        max(holding.step.at, holding.extended) + min(find_ack_wait(info), MAX_EXPIRY)
        for key, holding in tracker.holdings.items()
        if key[:2] == consumer
        and info["num_ack_pending"]
        and not (holding.acked or holding.step.connection in tracker.closed)
    ]
    return max(ends, default=0.0)
