"""Rules about consumers. `num_redelivered` is a snapshot, so redeliveries are counted by sequence numbers."""

from __future__ import annotations

from collections.abc import Iterator

from natslab.sources.diagnosis.reports import BURST, LATELY, Entry, Round
from natslab.sources.diagnosis.suspicion import Suspicion, about
from natslab.sources.diagnosis.thresholds import overruled
from natslab.tape.overview import Bar, Evidence
from natslab.text import amount, count_of, interval, lasting

PAUSE = 0.5  # seconds between two attempts from which on a nak is taken to have a delay
ATTEMPTS = 100  # after which a retry with a delay is a loop too


def acks(now: Round) -> Iterator[Suspicion]:
    """At most one cause for each; a nak loop comes first, for in the end it fills max_ack_pending too."""
    for key, entry in now.consumers.items():
        if entry.config.get("ack_policy") not in ("explicit", "all") or entry.get("paused"):
            continue
        wait = max(entry.get("config.ack_wait") / 1e9, 0.001)
        patience, theirs = 0.0, ["redelivery-critical"]
        if evidence := _nak_loop(entry, wait):
            rule, sentence = "nak loop", "Naks the same messages for ever, and they come back at once."
        elif evidence := _stalled(entry, wait):
            rule, sentence = "never acks", "Acks nothing. It gets no new message until it does."
            theirs = ["outstanding-ack-critical", "unprocessed-critical", "last-ack-critical"]
        elif evidence := _repeated(entry, wait):
            rule, sentence = (
                "redelivers",
                f"Does its work twice: it naks, or {interval(wait)} of ack_wait is too short.",
            )
            habit = entry.get("delivered.consumer_seq") >= 1.5 * entry.get("delivered.stream_seq")
            patience = 0.0 if habit else BURST
        else:
            continue
        if not overruled(entry, *theirs):
            yield Suspicion(about(now, key, entry, rule, sentence, evidence), patience)


def _nak_loop(entry: Entry, wait: float) -> Evidence | None:
    """Redelivered faster than expiry can explain, while the ack floor stands still."""
    out = entry.get("num_ack_pending")
    if not out or not entry.get("num_redelivered") or entry.config.get("max_deliver", -1) > 0:
        return None
    above = entry.get("delivered.stream_seq") - entry.get("ack_floor.stream_seq")
    ever = entry.get("delivered.consumer_seq") - entry.get("ack_floor.consumer_seq") - above
    if entry.span >= 1 and not entry.delta("ack_floor.stream_seq"):
        span, least = entry.span, 5
        again = entry.delta("delivered.consumer_seq") - entry.delta("delivered.stream_seq")
    else:  # since the floor, which cannot be older than the consumer
        span, least, again = entry.age("created"), 10 * above, ever
    if again < min(out, 20) * span / PAUSE and ever < ATTEMPTS * out:
        return None  # a retry with a delay
    if again < max(least, 1.5 * out * (span / wait + 1)) or entry.age("delivered.last_active") > wait:
        return None
    bars = [Bar([(out, "flight"), (again, "retry")])]
    return Evidence(
        amount(again), f"redeliveries in {lasting(span, hours=True)}", f"of {count_of(out, 'message')}", bars
    )


def _stalled(entry: Entry, wait: float) -> Evidence | None:
    """Full, and no ack for two waits. Before it is full it looks like slow work."""
    out, most, behind = (
        entry.get("num_ack_pending"),
        entry.get("config.max_ack_pending"),
        entry.get("num_pending"),
    )
    wait = max([wait, *(ns / 1e9 for ns in entry.config.get("backoff") or [])])
    quiet = entry.age("ack_floor.last_active", "created")
    # One that has just woken up is full too, and its last ack is of yesterday.
    overdue = entry.get("num_redelivered") or entry.age("delivered.last_active") > 2 * wait
    if not (out >= most > 0 and behind and quiet > 2 * wait and overdue):
        return None
    return Evidence(
        f"{amount(out)} of {amount(most)}",
        f"out, no ack for {lasting(quiet, hours=True)}",
        f"{amount(behind)} more behind them",
        [Bar([(out, "flight"), (behind, "stored")])],
    )


def _repeated(entry: Entry, wait: float) -> Evidence | None:
    """It gets on, but with many deliveries too many; at first sight, judged by its whole life."""
    read = entry.get
    if entry.span >= min(2 * wait, LATELY):
        new = entry.delta("delivered.stream_seq")
        extra = entry.delta("delivered.consumer_seq") - new
        # Where it goes on, but too slowly to judge by, its whole life still counts.
        read = entry.get if 0.2 * new < extra < 5 else entry.delta
    deliveries, messages = read("delivered.consumer_seq"), read("delivered.stream_seq")
    again = deliveries - messages
    working = read("ack_floor.stream_seq") > 0 and entry.age("ack_floor.last_active") < max(10, 2 * wait)
    if not working or messages <= 0 or again < max(5, 0.2 * messages):
        return None
    bars = [Bar([(messages, "done"), (again, "retry")])]
    return Evidence(amount(deliveries), f"deliveries for {count_of(messages, 'message')}", bars=bars)


def unread(now: Round) -> Iterator[Suspicion]:
    """Consumers that nobody reads while messages come. A nightly job looks the same: one note for all."""
    idle = [
        (entry.get("num_pending"), key)
        for key, entry in now.consumers.items()
        if entry.span >= LATELY
        # What an ordered consumer or a watcher leaves behind when it reconnects goes by itself.
        and (entry.get("config.durable_name") or not entry.get("config.inactive_threshold"))
        and entry.delta("num_pending") > 0
        and not entry.delta("delivered.consumer_seq")
        and not any(map(entry.get, ("num_waiting", "push_bound", "num_ack_pending", "paused")))
        and not overruled(entry, "unprocessed-critical", "last-delivery-critical")
    ]
    if idle:
        idle.sort(reverse=True)
        bars = [Bar([(pending, "stored")], key.consumer) for pending, key in idle[:2]]
        evidence = Evidence(amount(sum(pending for pending, _ in idle)), "messages wait", bars=bars)
        key = idle[0][1]
        found = about(now, key, now.consumers[key], "unread", "Nobody reads, while messages come.", evidence)
        found.level = "note"
        found.kind += f", and {amount(len(idle) - 1)} more" if len(idle) > 1 else ""
        yield Suspicion(found)
