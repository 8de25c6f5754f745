"""Invariant: every consumer turns deliveries into acks.

A consumer reports no count of redeliveries or acks. `delivered.consumer_seq` counts all deliveries, and
`num_redelivered` is a snapshot of the redelivered messages that were not acked yet.
"""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.subjects import matches
from natslab._util.text import format_elapsed, format_int, format_interval, pluralize
from natslab.operations.doctor.findings import Candidate, as_summary, asset_finding, most_urgent
from natslab.operations.doctor.reports import BURST, MIN_SPAN, Entry, Key, PollResult
from natslab.operations.doctor.thresholds import has_threshold
from natslab.tape.overview import Bar, Evidence

MIN_NAK_DELAY = 0.5  # seconds between attempts above which a nak is assumed to have a delay
LOOP_ATTEMPTS = 100  # attempts after which even a delayed retry counts as a loop
STUCK_AFTER = 300.0  # seconds for which an ack floor may stand still; the alerting rules use it too
DEFAULT_ACK_PENDING = 1000  # the server's default max_ack_pending

_ACK_THRESHOLDS = ("outstanding-ack-critical", "unprocessed-critical", "last-ack-critical")


def check_acks(poll: PollResult) -> Iterator[Candidate]:
    """Yield the ack problems of each consumer, most urgent first, unless user thresholds override them.

    A nak loop is checked first, because it also stalls the consumer. Stops at a consumer's first certain
    problem. Skips consumers that are paused, need no acks or have never delivered.
    """
    for key, entry in poll.consumers.items():
        if entry.config.get("ack_policy") not in ("explicit", "all") or entry.get("paused"):
            continue
        if not entry.get("delivered.consumer_seq"):
            continue
        causes = (
            check(poll, key, entry)
            for check in (
                _check_nak_loop,
                _check_no_acks,
                _check_expires_unacked,
                _check_flooded,
                _check_max_deliver,
                _check_redeliveries,
                _check_stuck_floor,
            )
        )
        for candidate in most_urgent(causes):
            thresholds = (
                _ACK_THRESHOLDS if candidate.finding.rule == "never acks" else ("redelivery-critical",)
            )
            if not has_threshold(entry, *thresholds):
                yield candidate


def ack_wait(entry: Entry, *, with_backoff: bool = False) -> float:
    """Return a consumer's ack_wait in seconds; with `with_backoff`, the longest of it and its backoffs.

    The result is at least 0.001.
    """
    waits = [entry.get("config.ack_wait"), *((with_backoff and entry.get("config.backoff")) or [])]
    return float(max(max(waits) / 1e9, 0.001))


def count_exhausted(entry: Entry) -> int:
    """Return a lower bound on the messages that reached max_deliver; they stay in `num_redelivered`."""
    if entry.get("config.max_deliver") <= 0:
        return 0
    return max(0, int(entry.get("num_redelivered") - entry.get("num_ack_pending")))


def _above_floor(entry: Entry, sequence: str) -> int:
    """Return delivered minus ack floor for `sequence`, which is "stream_seq" or "consumer_seq"."""
    return int(entry.get(f"delivered.{sequence}") - entry.get(f"ack_floor.{sequence}"))


def _check_nak_loop(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if messages are redelivered faster than expiry explains, else None."""
    unacked, wait = entry.get("num_ack_pending"), ack_wait(entry)
    if (
        not unacked
        or not entry.get("num_redelivered")
        or 0 < entry.config.get("max_deliver", -1) <= LOOP_ATTEMPTS
    ):
        return None
    above = _above_floor(entry, "stream_seq")
    if entry.filters and not entry.get("ack_floor.last_active"):
        above = unacked  # none was acked, and the stream's sequence also counts what the filter skipped
    lifetime = _above_floor(entry, "consumer_seq") - above
    if entry.span >= 1 and not entry.delta("ack_floor.stream_seq"):
        span, minimum = entry.span, 5
        repeats = entry.delta("delivered.consumer_seq") - _first_deliveries(poll, key, entry, recent=True)
    else:  # since the floor, which cannot be older than the consumer
        span, minimum, repeats = entry.age("created"), 10 * above, lifetime
    if repeats < min(unacked, 20) * span / MIN_NAK_DELAY and lifetime < LOOP_ATTEMPTS * unacked:
        return None  # a retry with a delay
    if repeats < max(minimum, 1.5 * unacked * (span / wait + 1)) or entry.age("delivered.last_active") > wait:
        return None
    bars = [Bar([(unacked, "flight"), (repeats, "retry")])]
    evidence = Evidence(
        format_int(repeats),
        f"redeliveries in {format_elapsed(span, hours=True)}",
        f"of {pluralize(unacked, 'message')}",
        bars,
    )
    sentence = "Its worker naks the same messages endlessly, and they are redelivered immediately."
    advice = "Terminate messages that cannot succeed, nak with a delay, and set max_deliver."
    return Candidate(asset_finding(poll, key, entry, "nak loop", sentence, evidence, advice))


def _check_no_acks(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if the consumer got no ack for two ack waits, else None.

    It must also be at max_ack_pending, or keep redelivering the same messages.
    """
    unacked, limit = entry.get("num_ack_pending"), entry.get("config.max_ack_pending")
    pending, wait = entry.get("num_pending"), ack_wait(entry, with_backoff=True)
    silence = entry.age("ack_floor.last_active", "created")
    if not unacked or silence <= 2 * wait:
        return None
    advice = "Make the worker ack each message, or send in-progress acks while it works."
    # A consumer that has just resumed is also at its limit with an old last ack.
    overdue = entry.get("num_redelivered") or entry.age("delivered.last_active") > 2 * wait
    if unacked >= limit > 0 and pending and overdue:
        evidence = Evidence(
            f"{format_int(unacked)} of {format_int(limit)}",
            f"ack pending, no ack for {format_elapsed(silence, hours=True)}",
            f"{format_int(pending)} more waiting",
            [Bar([(unacked, "flight"), (pending, "stored")])],
        )
        sentence = "Its worker is not acking, so no new messages are delivered until it does."
        return Candidate(asset_finding(poll, key, entry, "never acks", sentence, evidence, advice))
    repeated, deliveries = entry.get("num_redelivered"), _above_floor(entry, "consumer_seq")
    if not repeated or count_exhausted(entry) or deliveries < unacked + 2 * repeated:
        return None
    if entry.age("delivered.last_active") > 2 * wait:
        return None  # it has no reader: see `backlog.check_unread`
    evidence = Evidence(
        format_int(deliveries),
        f"deliveries of {pluralize(unacked, 'message')}",
        f"no ack for {format_elapsed(silence, hours=True)}",
        [Bar([(unacked, "flight"), (deliveries - unacked, "retry")])],
    )
    sentence = "Its worker is not acking, so the same messages keep being redelivered."
    # A new leader has forgotten the time of the last ack.
    forgotten = entry.get("ack_floor.stream_seq") and not entry.get("ack_floor.last_active")
    hold = min(2 * wait, MIN_SPAN) if forgotten else 0.0
    return Candidate(asset_finding(poll, key, entry, "never acks", sentence, evidence, advice), hold)


def _count_dropped_unacked(entry: Entry) -> int:
    """Return how many messages stopped being pending in an interval without acks or redeliveries, or 0."""
    if (
        entry.before is None
        or entry.span < MIN_SPAN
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


def _check_expires_unacked(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if the stream removes delivered messages before any ack, else None.

    The server counts such a removal as an ack, and moves the ack floor.
    """
    stream = poll.streams.get(key._replace(consumer=""))
    if not (stream and stream.before and entry.before) or stream.get("config.retention") != "limits":
        return None
    removed = min(stream.delta("state.first_seq"), entry.delta("ack_floor.consumer_seq"))
    at_old_end = all(
        consumer.get("ack_floor.stream_seq") <= state.get("state.first_seq")
        and consumer.get("num_ack_pending") >= 3
        for consumer, state in ((entry, stream), (entry.before, stream.before))
    )
    if (
        entry.span < MIN_SPAN
        or removed < 3
        or not at_old_end
        or stream.get("config.max_msgs_per_subject") > 0
    ):
        return None
    evidence = Evidence(
        pluralize(removed, "message"), "removed without an ack", f"in {format_elapsed(entry.span)}"
    )
    sentence = f"{key.stream} removes the messages before they are acked, so none of them is redelivered."
    advice = "Make the worker ack each message, and have the stream keep messages for longer than ack_wait."
    return Candidate(asset_finding(poll, key, entry, "never acks", sentence, evidence, advice))


def _check_flooded(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if a worker was sent far more than it can ack within ack_wait, else None.

    A healthy burst is acked in time, so many messages must already have been redelivered. For a pull consumer
    it is a note: its worker asked for the messages, and may have postponed them with delayed naks.
    """
    if entry.before is None or entry.span < MIN_SPAN:
        return None
    unacked, repeated = entry.get("num_ack_pending"), entry.get("num_redelivered") - count_exhausted(entry)
    if min(unacked, entry.before.get("num_ack_pending")) <= DEFAULT_ACK_PENDING or repeated < 0.2 * unacked:
        return None
    rate = (_first_deliveries(poll, key, entry, recent=True) - entry.delta("num_ack_pending")) / entry.span
    wait, limit = ack_wait(entry, with_backoff=True), entry.get("config.max_ack_pending")
    if rate <= 0 or unacked < 2 * rate * wait:
        return None
    evidence = Evidence(
        format_int(unacked),
        f"acks pending, {format_int(repeated)} redelivered",
        f"enough work for {format_elapsed(unacked / rate, hours=True)}",
        [Bar([(max(0, unacked - repeated), "flight"), (repeated, "retry")])],
    )
    sentence = (
        f"Its worker is flooded: max_ack_pending is {format_int(limit) if limit > 0 else 'unlimited'}, so it "
        f"receives more messages than it can ack within the ack_wait of {format_interval(wait)}."
    )
    advice = (
        "Lower max_ack_pending to what the workers finish within ack_wait, or pull small batches. Until "
        "then, the client may drop messages as a slow consumer, and process others twice."
    )
    finding = asset_finding(poll, key, entry, "flooded", sentence, evidence, advice)
    finding.level = "trouble" if entry.get("config.deliver_subject") else "note"
    return Candidate(finding)


def _check_max_deliver(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if messages reach max_deliver (only a note if few do), else None."""
    attempts, total = entry.config.get("max_deliver", -1), count_exhausted(entry)
    if attempts <= 0:
        return None
    recent = entry.before is not None and entry.span >= MIN_SPAN
    dropped = total - count_exhausted(entry.before) if recent and entry.before else total
    deliveries = entry.delta("delivered.consumer_seq") if recent else entry.get("delivered.consumer_seq")
    if attempts == 1:  # num_redelivered then stays 0
        dropped = _count_dropped_unacked(entry)
    if max(total, dropped) <= 0:
        return None
    succeeded = max(0, deliveries - dropped * attempts)
    never_acked = total >= 3 and total * attempts >= entry.get("delivered.consumer_seq")
    serious = (dropped >= 3 and dropped >= 0.1 * succeeded) or never_acked
    evidence = Evidence(
        pluralize(max(total, dropped), "message"),
        f"reached max_deliver {attempts}",
        f"{format_int(dropped)} in the last {format_elapsed(entry.span)}" if recent and dropped > 0 else "",
        [Bar([(max(0, dropped), "dead"), (succeeded, "done")])],
    )
    sentence = "Messages keep failing until they reach max_deliver, after which they are not redelivered."
    advice = (
        "Find out why the worker fails. Subscribe to the MAX_DELIVERIES advisory to capture these messages."
    )
    finding = asset_finding(poll, key, entry, "gives up", sentence, evidence, advice)
    if not serious:
        finding.level, finding.sentence = "note", "Some messages reached max_deliver without an ack."
    return Candidate(finding)


def _check_redeliveries(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if the consumer progresses but redelivers many messages, else None.

    Without a long enough history, it is judged by its lifetime counters. What looks like a delayed nak is
    only a note.
    """
    wait, recent = ack_wait(entry), False
    if entry.span >= min(2 * wait, MIN_SPAN):
        new = _first_deliveries(poll, key, entry, recent=True)
        repeated = entry.delta("delivered.consumer_seq") - new
        # Use the lifetime counters if redeliveries continue but are too few to judge, or crowd out all else.
        is_crowded_out = not new and entry.get("num_pending") > 0
        recent = not (repeated > 0.2 * new and (repeated < 5 or is_crowded_out))
    read = entry.delta if recent else entry.get
    deliveries, messages = read("delivered.consumer_seq"), _first_deliveries(poll, key, entry, recent=recent)
    working = read("ack_floor.stream_seq") > 0 and entry.age("ack_floor.last_active") < max(10, 2 * wait)
    repeats = deliveries - messages
    if not working or messages <= 0 or repeats < max(5, 0.2 * messages):
        return None
    bars = [Bar([(messages, "done"), (repeats, "retry")])]
    evidence = Evidence(format_int(deliveries), f"deliveries for {pluralize(messages, 'message')}", bars=bars)
    sentence = (
        "Messages are processed more than once: either the worker naks them, or the ack_wait of "
        f"{format_interval(wait)} is too short."
    )
    advice = (
        "Raise ack_wait above the longest processing time, fetch fewer messages at once, or fix the "
        "cause of the naks."
    )
    # By Little's law, how long a message is pending before it comes back. Neither at once nor at the end of
    # ack_wait: that is a nak with a delay, with which programs schedule work on purpose.
    delay = entry.get("num_ack_pending") * (entry.span if recent else entry.age("created")) / repeats
    if MIN_NAK_DELAY <= delay < 0.6 * wait:
        sentence = (
            f"Messages are redelivered after about {format_elapsed(delay)}, probably because of delayed naks."
        )
        advice = "Unless the worker schedules work this way on purpose, find out why the first attempt fails."
        return as_summary(asset_finding(poll, key, entry, "redelivers", sentence, evidence, advice), 1)
    # One burst, as after a redeploy, leaves the window again; a pattern also shows in lifetime counters.
    lifetime = _first_deliveries(poll, key, entry, recent=False)
    if recent and entry.filters and entry.delta("delivered.stream_seq") > 0:
        lifetime = min(
            lifetime, entry.get("delivered.stream_seq") * messages / entry.delta("delivered.stream_seq")
        )
    hold = 0.0 if entry.get("delivered.consumer_seq") >= 1.5 * lifetime else BURST
    return Candidate(asset_finding(poll, key, entry, "redelivers", sentence, evidence, advice), hold)


def _first_deliveries(poll: PollResult, key: Key, entry: Entry, *, recent: bool) -> int:
    """Return an upper bound on first deliveries: since the previous report if `recent`, else in total.

    The stream sequence also counts what a filter skips, so with a filter the subjects are counted instead.
    """
    bound = int(entry.delta("delivered.stream_seq") if recent else entry.get("delivered.stream_seq"))
    if not entry.filters:
        return bound
    counts = poll.subject_counts.get(key._replace(consumer=""))
    if counts and not recent:
        removed = counts.get("state.last_seq") - counts.get("state.messages")
        bound = min(bound, _count_matching(counts, entry) + removed - entry.get("num_pending"))
    elif counts and counts.before and entry.before and abs(counts.span - entry.span) < 0.1 * entry.span:
        stored, earlier = _count_matching(counts, entry), _count_matching(counts.before, entry)
        removed = counts.delta("state.last_seq") - counts.delta("state.messages")
        if counts.get("config.retention") == "limits" and counts.get("config.max_msgs_per_subject") <= 0:
            # The oldest messages were removed, whatever their subject: allow for more than the filter's
            # share.
            removed *= min(1.0, 1.5 * earlier / max(1, counts.before.get("state.messages")))
        bound = min(bound, round(stored - earlier + removed) - entry.delta("num_pending"))
    if (
        recent
        and entry.before
        and entry.get("ack_floor.stream_seq") >= entry.before.get("delivered.stream_seq")
    ):
        # All that was pending has been acked since, so what is redelivered now was delivered twice since.
        bound = min(
            bound,
            entry.delta("delivered.consumer_seq") - entry.get("num_redelivered") + count_exhausted(entry),
        )
    return max(0, bound)


def _count_matching(counts: Entry, consumer: Entry) -> int:
    """Return how many messages in a stream's per-subject `counts` match the consumer's filters."""
    subjects: dict[str, int] = counts.get("state.subjects") or {}
    return sum(n for subject, n in subjects.items() if any(matches(f, subject) for f in consumer.filters))


def _check_stuck_floor(poll: PollResult, key: Key, entry: Entry) -> Candidate | None:
    """Return a candidate finding if acks are pending and the ack floor has not moved, else None.

    It is a note, held for STUCK_AFTER, unless the same messages keep being redelivered.
    """
    unacked, repeated = entry.get("num_ack_pending"), entry.get("num_redelivered") - count_exhausted(entry)
    if not unacked or not entry.before or entry.delta("ack_floor.stream_seq"):
        return None
    wait, floor = ack_wait(entry, with_backoff=True), entry.get("ack_floor.stream_seq")
    extra = _above_floor(entry, "consumer_seq") - _above_floor(entry, "stream_seq")
    if entry.filters:
        extra = max(
            extra, entry.get("delivered.consumer_seq") - _first_deliveries(poll, key, entry, recent=False)
        )
    evidence = Evidence(
        f"sequence {format_int(floor)}", "is its ack floor", f"{pluralize(unacked, 'ack')} pending"
    )
    sentence = "Its oldest pending message has not been acked, so the ack floor is stuck."
    advice = "Inspect the first message above the ack floor. Ack or terminate it, and set max_deliver."
    finding = asset_finding(poll, key, entry, "ack floor stuck", sentence, evidence, advice)
    if repeated > 0 and extra >= 5 * repeated and entry.span >= min(2 * wait, MIN_SPAN):
        evidence.more = f"{format_int(extra)} redeliveries of {pluralize(repeated, 'message')}"
        finding.sentence = "The same message keeps being redelivered, so the ack floor is stuck."
        # A backoff or max_deliver shows that retries are intended, and a delayed nak looks the same.
        planned = entry.get("config.backoff") or entry.get("config.max_deliver") > 0
        return Candidate(finding, note_for=0.0 if entry.span >= 2 * wait and not planned else STUCK_AFTER)
    finding.level = "note"
    return Candidate(finding, STUCK_AFTER)
