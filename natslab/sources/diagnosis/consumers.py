"""Invariant: every consumer turns deliveries into acks.

A consumer reports no count of redeliveries or acks. `delivered.consumer_seq` counts all deliveries, and
`num_redelivered` is a snapshot of the redelivered messages that were not acked yet.
"""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.subjects import matches
from natslab._util.text import amount, count_of, interval, lasting
from natslab.sources.diagnosis.reports import BURST, LATELY, Entry, Key, Round
from natslab.sources.diagnosis.suspicion import Suspicion, about, as_summary, most_urgent
from natslab.sources.diagnosis.thresholds import overruled
from natslab.tape.overview import Bar, Evidence

PAUSE = 0.5  # seconds between two attempts from which on a nak is taken to have a delay
ATTEMPTS = 100  # after which a retry with a delay is a loop too
STUCK = 300.0  # seconds for which an ack floor may stand still; the alerting rules use it too

_ACK_THRESHOLDS = ("outstanding-ack-critical", "unprocessed-critical", "last-ack-critical")


def acks(now: Round) -> Iterator[Suspicion]:
    """Yield at most one cause for each consumer that acks. A nak loop comes first: it stalls one too."""
    for key, entry in now.consumers.items():
        if entry.config.get("ack_policy") not in ("explicit", "all") or entry.get("paused"):
            continue
        if not entry.get("delivered.consumer_seq"):
            continue
        causes = (
            check(now, key, entry)
            for check in (_nak_loop, _no_acks, _expires_unacked, _gives_up, _repeats, _floor_stuck)
        )
        for suspicion in most_urgent(causes):
            theirs = _ACK_THRESHOLDS if suspicion.finding.rule == "never acks" else ("redelivery-critical",)
            if not overruled(entry, *theirs):
                yield suspicion


def ack_wait(entry: Entry, *, with_backoff: bool = False) -> float:
    """Return the seconds that a consumer waits for an ack; `with_backoff`, the longest of its waits."""
    waits = [entry.get("config.ack_wait"), *((with_backoff and entry.get("config.backoff")) or [])]
    return float(max(max(waits) / 1e9, 0.001))


def given_up(entry: Entry) -> int:
    """Return how many messages at least reached max_deliver: they stay in `num_redelivered`."""
    if entry.get("config.max_deliver") <= 0:
        return 0
    return max(0, int(entry.get("num_redelivered") - entry.get("num_ack_pending")))


def _above_floor(entry: Entry, sequence: str) -> int:
    return int(entry.get(f"delivered.{sequence}") - entry.get(f"ack_floor.{sequence}"))


def _nak_loop(now: Round, key: Key, entry: Entry) -> Suspicion | None:
    """Redelivered faster than expiry can explain, while the ack floor stands still."""
    out, wait = entry.get("num_ack_pending"), ack_wait(entry)
    if not out or not entry.get("num_redelivered") or 0 < entry.config.get("max_deliver", -1) <= ATTEMPTS:
        return None
    above = _above_floor(entry, "stream_seq")
    if entry.filters and not entry.get("ack_floor.last_active"):
        above = out  # none was acked, and the stream's sequence also counts what the filter skipped
    ever = _above_floor(entry, "consumer_seq") - above
    if entry.span >= 1 and not entry.delta("ack_floor.stream_seq"):
        span, least = entry.span, 5
        again = entry.delta("delivered.consumer_seq") - _first_deliveries(now, key, entry, recent=True)
    else:  # since the floor, which cannot be older than the consumer
        span, least, again = entry.age("created"), 10 * above, ever
    if again < min(out, 20) * span / PAUSE and ever < ATTEMPTS * out:
        return None  # a retry with a delay
    if again < max(least, 1.5 * out * (span / wait + 1)) or entry.age("delivered.last_active") > wait:
        return None
    bars = [Bar([(out, "flight"), (again, "retry")])]
    evidence = Evidence(
        amount(again), f"redeliveries in {lasting(span, hours=True)}", f"of {count_of(out, 'message')}", bars
    )
    sentence = "Naks the same messages for ever, and they come back at once."
    advice = "Terminate messages that cannot succeed, nak with a delay, and set max_deliver."
    return Suspicion(about(now, key, entry, "nak loop", sentence, evidence, advice))


def _no_acks(now: Round, key: Key, entry: Entry) -> Suspicion | None:
    """No ack for two waits, while it is at max_ack_pending or keeps getting the same messages."""
    out, most = entry.get("num_ack_pending"), entry.get("config.max_ack_pending")
    behind, wait = entry.get("num_pending"), ack_wait(entry, with_backoff=True)
    quiet = entry.age("ack_floor.last_active", "created")
    if not out or quiet <= 2 * wait:
        return None
    advice = "Make the worker ack each message, or send in-progress acks while it works."
    # One that has just woken up is full too, and its last ack is of yesterday.
    overdue = entry.get("num_redelivered") or entry.age("delivered.last_active") > 2 * wait
    if out >= most > 0 and behind and overdue:
        evidence = Evidence(
            f"{amount(out)} of {amount(most)}",
            f"out, no ack for {lasting(quiet, hours=True)}",
            f"{amount(behind)} more behind them",
            [Bar([(out, "flight"), (behind, "stored")])],
        )
        sentence = "Acks nothing. It gets no new message until it does."
        return Suspicion(about(now, key, entry, "never acks", sentence, evidence, advice))
    repeated, deliveries = entry.get("num_redelivered"), _above_floor(entry, "consumer_seq")
    if not repeated or given_up(entry) or deliveries < out + 2 * repeated:
        return None
    if entry.age("delivered.last_active") > 2 * wait:
        return None  # nobody reads it: see `backlog.unread`
    evidence = Evidence(
        amount(deliveries),
        f"deliveries of {count_of(out, 'message')}",
        f"no ack for {lasting(quiet, hours=True)}",
        [Bar([(out, "flight"), (deliveries - out, "retry")])],
    )
    sentence = "Acks nothing, and gets the same messages again and again."
    # A new leader has forgotten the time of the last ack.
    forgotten = entry.get("ack_floor.stream_seq") and not entry.get("ack_floor.last_active")
    hold = min(2 * wait, LATELY) if forgotten else 0.0
    return Suspicion(about(now, key, entry, "never acks", sentence, evidence, advice), hold)


def _left_unacked(entry: Entry) -> int:
    """How many messages stopped being pending in an interval without any ack or redelivery."""
    if (
        entry.before is None
        or entry.span < LATELY
        or entry.age("ack_floor.last_active", "created") < entry.span
    ):
        return 0
    if (
        entry.get("num_redelivered")
        or entry.before.get("num_redelivered")
        or entry.server != entry.before.server
    ):
        return 0
    return entry.delta("delivered.consumer_seq") - entry.delta("num_ack_pending")


def _expires_unacked(now: Round, key: Key, entry: Entry) -> Suspicion | None:
    """The stream removes messages before ack_wait is over. That counts as an ack, and moves the floor."""
    stream = now.streams.get(key._replace(consumer=""))
    if not (stream and stream.before and entry.before) or stream.get("config.retention") != "limits":
        return None
    removed = min(stream.delta("state.first_seq"), entry.delta("ack_floor.consumer_seq"))
    at_old_end = all(
        consumer.get("ack_floor.stream_seq") <= state.get("state.first_seq")
        and consumer.get("num_ack_pending") >= 3
        for consumer, state in ((entry, stream), (entry.before, stream.before))
    )
    if entry.span < LATELY or removed < 3 or not at_old_end or stream.get("config.max_msgs_per_subject") > 0:
        return None
    evidence = Evidence(count_of(removed, "message"), "removed without an ack", f"in {lasting(entry.span)}")
    sentence = f"Acks nothing before {key.stream} removes the messages, so none is delivered again."
    advice = "Make the worker ack, and let the stream keep messages for longer than ack_wait."
    return Suspicion(about(now, key, entry, "never acks", sentence, evidence, advice))


def _gives_up(now: Round, key: Key, entry: Entry) -> Suspicion | None:
    """Messages reach max_deliver. A few are what it is for; most of them mean that no work gets done."""
    attempts, total = entry.config.get("max_deliver", -1), given_up(entry)
    if attempts <= 0:
        return None
    recent = entry.before is not None and entry.span >= LATELY
    dropped = total - given_up(entry.before) if recent and entry.before else total
    deliveries = entry.delta("delivered.consumer_seq") if recent else entry.get("delivered.consumer_seq")
    if attempts == 1:  # num_redelivered then stays 0
        dropped = _left_unacked(entry)
    if max(total, dropped) <= 0:
        return None
    succeeded = max(0, deliveries - dropped * attempts)
    never_acked = total >= 3 and total * attempts >= entry.get("delivered.consumer_seq")
    serious = (dropped >= 3 and dropped >= 0.1 * succeeded) or never_acked
    evidence = Evidence(
        count_of(max(total, dropped), "message"),
        f"reached max_deliver {attempts}",
        f"{amount(dropped)} in the last {lasting(entry.span)}" if recent and dropped > 0 else "",
        [Bar([(max(0, dropped), "dead"), (succeeded, "done")])],
    )
    sentence = "Fails on messages until max_deliver, and they are not delivered again."
    advice = "Find out why the worker fails. Subscribe to the MAX_DELIVERIES advisory to keep such messages."
    finding = about(now, key, entry, "gives up", sentence, evidence, advice)
    if not serious:
        finding.level, finding.sentence = "note", "Some messages reached max_deliver without an ack."
    return Suspicion(finding)


def _repeats(now: Round, key: Key, entry: Entry) -> Suspicion | None:
    """It gets on, but with many deliveries too many; at first sight, judged by its whole life."""
    wait, recent = ack_wait(entry), False
    if entry.span >= min(2 * wait, LATELY):
        new = _first_deliveries(now, key, entry, recent=True)
        # Where it goes on, but too slowly to judge by, its whole life still counts.
        recent = not 0.2 * new < entry.delta("delivered.consumer_seq") - new < 5
    read = entry.delta if recent else entry.get
    deliveries, messages = read("delivered.consumer_seq"), _first_deliveries(now, key, entry, recent=recent)
    working = read("ack_floor.stream_seq") > 0 and entry.age("ack_floor.last_active") < max(10, 2 * wait)
    again = deliveries - messages
    if not working or messages <= 0 or again < max(5, 0.2 * messages):
        return None
    bars = [Bar([(messages, "done"), (again, "retry")])]
    evidence = Evidence(amount(deliveries), f"deliveries for {count_of(messages, 'message')}", bars=bars)
    sentence = f"Does its work twice: it naks, or {interval(wait)} of ack_wait is too short."
    advice = "Raise ack_wait above the longest job, fetch fewer messages at once, or fix what it naks."
    # By Little's law, how long a message is pending before it comes back. Neither at once nor at the end of
    # ack_wait: that is a nak with a delay, with which programs schedule work on purpose.
    delay = entry.get("num_ack_pending") * (entry.span if recent else entry.age("created")) / again
    if PAUSE <= delay < 0.6 * wait:
        sentence = f"Puts messages off by about {lasting(delay)}, probably with a delayed nak."
        advice = "If that is not how it schedules work, find out why the first attempt fails."
        return as_summary(about(now, key, entry, "redelivers", sentence, evidence, advice), 1)
    # One burst, as after a redeploy, leaves the window again; a habit shows over its whole life too.
    ever = _first_deliveries(now, key, entry, recent=False)
    if recent and entry.filters and entry.delta("delivered.stream_seq") > 0:
        ever = min(ever, entry.get("delivered.stream_seq") * messages / entry.delta("delivered.stream_seq"))
    hold = 0.0 if entry.get("delivered.consumer_seq") >= 1.5 * ever else BURST
    return Suspicion(about(now, key, entry, "redelivers", sentence, evidence, advice), hold)


def _first_deliveries(now: Round, key: Key, entry: Entry, *, recent: bool) -> int:
    """An upper bound of the messages delivered for the first time, since the last report or ever.

    The stream sequence also counts what a filter skips, so with a filter the subjects are counted instead.
    """
    bound = int(entry.delta("delivered.stream_seq") if recent else entry.get("delivered.stream_seq"))
    if not entry.filters:
        return bound
    counts = now.subject_counts.get(key._replace(consumer=""))
    if counts and not recent:
        removed = counts.get("state.last_seq") - counts.get("state.messages")
        bound = min(bound, _matching(counts, entry) + removed - entry.get("num_pending"))
    elif counts and counts.before and entry.before and abs(counts.span - entry.span) < 0.1 * entry.span:
        stored, earlier = _matching(counts, entry), _matching(counts.before, entry)
        removed = counts.delta("state.last_seq") - counts.delta("state.messages")
        if counts.get("config.retention") == "limits" and counts.get("config.max_msgs_per_subject") <= 0:
            # The oldest messages went, whatever their subject: allow for more than the filter's share.
            removed *= min(1.0, 1.5 * earlier / max(1, counts.before.get("state.messages")))
        bound = min(bound, round(stored - earlier + removed) - entry.delta("num_pending"))
    if (
        recent
        and entry.before
        and entry.get("ack_floor.stream_seq") >= entry.before.get("delivered.stream_seq")
    ):
        # All that was pending has been acked since, so what is redelivered now was delivered twice since.
        bound = min(
            bound, entry.delta("delivered.consumer_seq") - entry.get("num_redelivered") + given_up(entry)
        )
    return max(0, bound)


def _matching(counts: Entry, consumer: Entry) -> int:
    subjects: dict[str, int] = counts.get("state.subjects") or {}
    return sum(n for subject, n in subjects.items() if any(matches(f, subject) for f in consumer.filters))


def _floor_stuck(now: Round, key: Key, entry: Entry) -> Suspicion | None:
    """Its oldest message is never acked, whatever happens to the later ones."""
    out, repeated = entry.get("num_ack_pending"), entry.get("num_redelivered") - given_up(entry)
    if not out or not entry.before or entry.delta("ack_floor.stream_seq"):
        return None
    wait, floor = ack_wait(entry, with_backoff=True), entry.get("ack_floor.stream_seq")
    extra = _above_floor(entry, "consumer_seq") - _above_floor(entry, "stream_seq")
    if entry.filters:
        extra = max(
            extra, entry.get("delivered.consumer_seq") - _first_deliveries(now, key, entry, recent=False)
        )
    evidence = Evidence(f"sequence {amount(floor)}", "is its ack floor", f"{count_of(out, 'ack')} pending")
    sentence = "Its oldest message is not acked, so the ack floor stands still."
    advice = "Read the first message above the ack floor. Ack or terminate it, and set max_deliver."
    finding = about(now, key, entry, "ack floor stuck", sentence, evidence, advice)
    if repeated > 0 and extra >= 5 * repeated and entry.span >= min(2 * wait, LATELY):
        evidence.more = f"{amount(extra)} redeliveries of {count_of(repeated, 'message')}"
        finding.sentence = "Gets the same message again and again, so the ack floor stands still."
        # A backoff or max_deliver shows that retries are intended, and a delayed nak looks the same.
        planned = entry.get("config.backoff") or entry.get("config.max_deliver") > 0
        return Suspicion(finding, note_for=0.0 if entry.span >= 2 * wait and not planned else STUCK)
    finding.level = "note"
    return Suspicion(finding, STUCK)
