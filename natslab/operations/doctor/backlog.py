"""Invariant: every stored message can reach a reader in time."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.subjects import covers, matches, overlaps
from natslab._util.text import edit_distance, format_elapsed, format_int, join_names, pluralize
from natslab.operations.doctor.consumers import ack_wait, count_exhausted
from natslab.operations.doctor.findings import Candidate, as_summary, asset_finding, most_urgent
from natslab.operations.doctor.replication import MAX_SKEW
from natslab.operations.doctor.reports import BURST, MIN_SPAN, Entry, Key, PollResult, is_inbox
from natslab.operations.doctor.thresholds import has_threshold
from natslab.tape.overview import Bar, Evidence, Finding

BACKLOG = 5000  # messages that may wait for a consumer; the alerting rules use it too
_BACKLOG_THRESHOLDS = ("unprocessed-critical", "last-delivery-critical")


def check_consumers(poll: PollResult) -> Iterator[Candidate]:
    """Yield, for each consumer, the reasons why it does not get its messages in time, most urgent first.

    Stops at a consumer's first certain problem. Skips consumers that are abandoned, have a stale report, or
    whose own or stream's config is unknown.
    """
    for key, entry in poll.consumers.items():
        stream = poll.streams.get(key._replace(consumer=""))
        if stream is None or not entry.config or not stream.config or _is_abandoned(entry):
            continue
        if _is_stale(entry, stream):
            continue
        checks = (
            _check_filter,
            _check_past_end,
            _check_evicted,
            _check_deliver_group,
            _check_stalled,
            _check_blocked,
            _check_falling_behind,
        )
        yield from most_urgent(check(poll, key, entry, stream) for check in checks)


def _is_stale(consumer: Entry, stream: Entry) -> bool:
    """Return whether the consumer's report is from an earlier poll, too old to compare with its stream's."""
    return stream.before is not None and consumer.at < stream.at - min(MAX_SKEW, stream.span / 2)


def _is_abandoned(entry: Entry) -> bool:
    """Return whether this is an idle ephemeral consumer without a reader, which will expire by itself.

    Ordered consumers and watchers leave those behind when they reconnect.
    """
    temporary = entry.get("config.inactive_threshold") and not entry.get("config.durable_name")
    return bool(temporary) and not _has_reader(entry) and not entry.delta("delivered.consumer_seq")


def _has_reader(entry: Entry) -> bool:
    """Return whether a consumer has waiting pull requests or a bound push subscriber."""
    return bool(entry.get("num_waiting") or entry.get("push_bound"))


def _check_filter(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if the consumer's filter matches no subject or message, else None.

    Such a consumer has no backlog, so it looks up to date. It is a problem only if no filter can match and
    nothing is pending, otherwise a note. MQTT streams are skipped.
    """
    if not entry.filters or key.stream.startswith("$MQTT"):  # the server creates these itself
        return None
    subjects, advice = stream.stored_patterns, "Correct the consumer's filter or the stream's subjects."
    dead = [f for f in entry.filters if not any(overlaps(f, subject) for subject in subjects)]
    if dead:
        evidence = Evidence(dead[0], "is its filter", f"{key.stream} captures {', '.join(subjects)}"[:200])
        sentence = f"Its filter {dead[0]} cannot match any of the stream's subjects."
        finding = asset_finding(poll, key, entry, "filter matches nothing", sentence, evidence, advice)
        # It may still be reading what the stream stored under its former subjects.
        finding.level = "note" if len(dead) < len(entry.filters) or entry.get("num_pending") else "trouble"
        return Candidate(finding)
    if _has_had_messages(entry) or not stream.get("state.messages"):
        return None
    counts = poll.subject_counts.get(key._replace(consumer=""))
    stored = list(counts.get("state.subjects") or {}) if counts else []
    near = [s for s in stored for f in entry.filters if not matches(f, s) and _nearly_matches(f, s)]
    # A consumer for a rare event is normal, but not as the only kind on a stream that fills.
    arriving = entry.get("config.deliver_policy") == "all" or stream.delta("state.last_seq") > 0
    all_idle = not any(_has_had_messages(peer) for _, peer in poll.consumers_of(key))
    if not (near or (arriving and all_idle and _has_reader(entry) and stream.get("state.messages") >= 10)):
        return None
    example = next(iter(near or stored), "")
    evidence = Evidence(
        f"0 of {format_int(stream.get('state.messages'))}", "messages match", example and f"stored: {example}"
    )
    sentence = f"Its filter {entry.filters[0]} has matched none of the stream's messages."
    finding = asset_finding(poll, key, entry, "filter matches nothing", sentence, evidence, advice)
    finding.level = "note"
    return Candidate(finding)


def _has_had_messages(entry: Entry) -> bool:
    """Return whether a consumer has ever delivered a message, or has some pending."""
    return bool(entry.get("delivered.consumer_seq") or entry.get("num_pending"))


def _nearly_matches(pattern: str, subject: str) -> bool:
    """Return whether pattern and subject differ only by case, one letter, or `*` where `>` was meant.

    Also True if the subject matches the pattern outright.
    """
    if matches(pattern.lower(), subject.lower()) or matches(pattern.removesuffix(".*") + ".>", subject):
        return True
    wanted, actual = pattern.split("."), subject.split(".")
    pairs = [pair for pair in zip(wanted, actual, strict=False) if pair[0] not in ("*", ">", pair[1])]
    return (
        len(pairs) == 1
        and pairs[0][0].isalpha()
        and len(pairs[0][0]) > 3
        and edit_distance(*pairs[0], 1) == 1
    )


def _check_past_end(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if the consumer is positioned beyond its stream's end, else None.

    It is only a note if its start sequence was configured there and the stream is idle.
    """
    # The two are not read at the same instant: use the consumer's earlier report, or a stream at rest.
    position, end = (entry.before or entry).get("delivered.stream_seq"), stream.get("state.last_seq")
    if position <= end or (entry.before is None and stream.age("state.last_ts", "created") < MAX_SKEW):
        return None
    bars = [Bar([(position, "done")], key.consumer), Bar([(end, "stored")], key.stream)]
    evidence = Evidence(
        f"sequence {format_int(position)}", f"but the stream ends at {format_int(end)}", bars=bars
    )
    sentence = (
        "It is positioned past the end of its stream and skips new messages until the stream catches up."
    )
    advice = "Recreate the consumer at a sequence number that exists in the stream."
    finding = asset_finding(poll, key, entry, "past the end", sentence, evidence, advice)
    if entry.get("config.opt_start_seq") > end and not stream.delta("state.last_seq"):
        finding.level = "note"
    return Candidate(finding)


def _evicting_limit(stream: Entry) -> str:
    """Return the name of the limit that is removing the stream's messages (e.g. "max_age"), or "".

    This is inferred: a count or size limit must be nearly reached, while max_age only has to be set. Streams
    that replace values on purpose (per-subject limit, rollup) give "", except queues that keep several
    messages per subject.
    """
    config, count = stream.config, stream.get("state.messages")
    queue = config.get("retention") != "limits"
    if queue and config.get("max_msgs_per_subject", 0) > 1 and not config.get("discard_new_per_subject"):
        return "max_msgs_per_subject"
    if config.get("max_msgs_per_subject", 0) > 0 or config.get("allow_rollup_hdrs"):
        return ""  # newer values replace older ones on purpose
    if config.get("discard") != "new":
        if 0 < config.get("max_msgs", 0) <= count / 0.9:
            return "max_msgs"
        if 0 < config.get("max_bytes", 0) <= stream.get("state.bytes") * (1 / 0.9 + 1 / max(1, count)):
            return "max_bytes"
    return "max_age" if config.get("max_age", 0) > 0 else ""


def _check_evicted(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if stream limits remove messages before delivery, else None."""
    first, position = stream.get("state.first_seq"), entry.get("delivered.stream_seq")
    limit = _evicting_limit(stream) if stream.get("state.last_seq") > stream.get("state.messages") else ""
    if not limit or entry.get("config.deliver_policy") == "last_per_subject":
        return None
    anywhere = limit == "max_msgs_per_subject"  # the others remove the stream's oldest messages
    if position > first + 0.2 * stream.get("state.messages") and not anywhere:
        return None
    measured = entry.span >= MIN_SPAN and (anywhere or stream.delta("state.first_seq") > 0)
    if not entry.filters:
        # The two are not read at the same instant, which matters on a short, busy stream.
        at_rest = entry.age("delivered.last_active", "created") > 2 and not _has_reader(entry)
        earlier = stream if at_rest else stream.before
        lost = earlier.get("state.first_seq") - 1 - position if earlier else 0
        if measured:  # each new message was delivered, is pending, or is lost
            arrived = stream.delta("state.last_seq")
            unaccounted = arrived - entry.delta("delivered.consumer_seq") - entry.delta("num_pending")
            lost = max(
                lost, unaccounted if unaccounted >= max(3, (0.2 if anywhere else 0.05) * arrived) else 0
            )
        if lost <= 0:
            return None
        evidence = Evidence(f"at least {format_int(lost)}", "messages removed unread", limit)
        evidence.bars = [Bar([(lost, "dead"), (entry.get("num_pending"), "stored")])]
    elif measured and entry.before and min(entry.get("num_pending"), entry.before.get("num_pending")) >= 5:
        if anywhere or position > first + 0.02 * stream.get("state.messages"):
            return None
        evidence = Evidence(
            format_int(entry.get("num_pending")), "messages pending, next to be removed", limit
        )
    else:
        return None
    sentence = (
        f"It is losing messages, because {limit} removes them from {key.stream} before they are delivered."
    )
    advice = (
        f"Start or speed up its workers, or raise {limit}. Delete the consumer if it is no longer needed."
    )
    return Candidate(asset_finding(poll, key, entry, "messages evicted", sentence, evidence, advice))


def _check_deliver_group(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if a push consumer's subscriber uses the wrong queue group, else None.

    A push consumer only delivers to an exact subscription in its own deliver group.
    """
    subject = entry.get("config.deliver_subject")
    if not subject or entry.get("push_bound") or not entry.get("num_pending"):
        return None
    group = entry.config.get("deliver_group", "")
    for connection in poll.connections.values():
        for sub in connection.subscriptions if connection.get("account") == key.account else ():
            queue = sub.get("qgroup", "")
            if sub["subject"] == subject and queue != group:
                evidence = Evidence(format_int(entry.get("num_pending")), "messages pending", f"on {subject}")
                sentence = (
                    f"It delivers to {_describe_group(group)}, but "
                    f"{connection.get('name') or 'its client'} subscribes with "
                    f"{_describe_group(queue)}."
                )
                advice = "Use the consumer's deliver_group as the subscription's queue group."
                return Candidate(
                    asset_finding(poll, key, entry, "not delivering", sentence, evidence, advice)
                )
    return None


def _describe_group(name: str) -> str:
    """Return "queue group NAME", or "no queue group" for an empty name."""
    return f"queue group {name}" if name else "no queue group"


def _check_stalled(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if messages and a reader wait but nothing is delivered, else None.

    Also None if the consumer is paused, paced or at max_ack_pending, or has priority groups or a user-defined
    backlog threshold.
    """
    if not (entry.before and entry.span >= MIN_SPAN) or entry.delta("delivered.consumer_seq"):
        return None
    if not all(_has_reader(report) and report.get("num_pending") for report in (entry, entry.before)):
        return None
    evidence = Evidence(
        format_int(entry.get("num_pending")),
        "messages pending",
        f"no delivery for {format_elapsed(entry.span)}",
    )
    paced = (
        entry.get("paused")
        or entry.get("config.replay_policy") == "original"
        or entry.get("config.rate_limit_bps")
    )
    at_limit = 0 < entry.get("config.max_ack_pending") <= entry.get("num_ack_pending")
    if paced or at_limit or entry.get("config.priority_groups") or has_threshold(entry, *_BACKLOG_THRESHOLDS):
        return None
    sentence = "It delivers nothing, although messages are pending and a client is waiting."
    advice = (
        "Check that the client replies to flow control messages, and restart it. If that does not "
        "help, step down the consumer's leader."
    )
    return Candidate(asset_finding(poll, key, entry, "not delivering", sentence, evidence, advice))


def _check_blocked(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if the consumer is stuck at max_ack_pending as its backlog grows.

    Returns None otherwise. Long jobs look the same, so it is a note unless at least half of the unacked
    messages are redeliveries.
    """
    unacked, failing = entry.get("num_ack_pending"), entry.get("num_redelivered") - count_exhausted(entry)
    if not 0 < entry.get("config.max_ack_pending") <= unacked or entry.span < MIN_SPAN or entry.get("paused"):
        return None
    if entry.delta("num_pending") < 5 or entry.age("ack_floor.last_active", "created") < entry.span:
        return None
    if not _has_reader(entry) or has_threshold(entry, "outstanding-ack-critical", *_BACKLOG_THRESHOLDS):
        return None
    bars = [Bar([(unacked, "retry" if failing else "flight"), (entry.get("num_pending"), "stored")])]
    evidence = Evidence(
        format_int(entry.get("num_pending")), f"waiting behind {pluralize(unacked, 'pending ack')}", bars=bars
    )
    sentence = "It has reached max_ack_pending and receives no acks, so its backlog is growing."
    advice = "Raise max_ack_pending. Messages that are waiting for a delayed retry count towards the limit."
    finding = asset_finding(poll, key, entry, "blocked", sentence, evidence, advice)
    finding.level = "trouble" if failing >= unacked / 2 else "note"
    return Candidate(finding)


def _check_falling_behind(poll: PollResult, key: Key, entry: Entry, stream: Entry) -> Candidate | None:
    """Return a candidate finding if messages arrive faster than they are delivered, else None.

    It starts as a note, because a batch import looks the same at first.
    """
    pending, delivered = entry.get("num_pending"), entry.delta("delivered.consumer_seq")
    if pending < 50 or has_threshold(entry, *_BACKLOG_THRESHOLDS):
        return None
    growth = entry.delta("num_pending") if entry.span >= MIN_SPAN else 0
    if delivered > 0 and growth > max(10, 0.25 * delivered):
        rates = (
            f"{(growth + delivered) / entry.span:.0f}/s arriving, {delivered / entry.span:.0f}/s delivered"
        )
        evidence = Evidence(format_int(pending), "messages pending", rates)
        evidence.bars = [Bar([(pending - growth, "stored"), (growth, "used")])]
        limited = 0 < entry.get("config.max_ack_pending") <= entry.get("num_ack_pending")
        advice = (
            "Add workers or make them faster."
            + " It has also reached max_ack_pending, so raise that limit." * limited
        )
        sentence = "It is falling behind, because messages arrive faster than they are consumed."
        return Candidate(
            asset_finding(poll, key, entry, "falling behind", sentence, evidence, advice), note_for=BURST
        )
    return None


def check_unread(poll: PollResult) -> Iterator[Candidate]:
    """Yield summary notes for consumers that are unread, paused, or have a large backlog.

    These are only notes, because a nightly job looks the same. Each kind gets one note, but an unread
    consumer whose pull limits may refuse requests gets its own.
    """
    idle, large, paused = [], [], []
    for key, entry in poll.consumers.items():
        waiting = entry.get("num_pending") + entry.get("num_ack_pending")
        if not waiting or _is_abandoned(entry) or has_threshold(entry, *_BACKLOG_THRESHOLDS):
            continue
        if entry.get("paused"):
            if entry.get("num_pending") > BACKLOG or (
                entry.span >= MIN_SPAN and entry.delta("num_pending") > 0
            ):
                paused.append((waiting, key))
        elif _is_unread(entry) and (limits := _request_limits(entry)):
            evidence = Evidence(format_int(waiting), "messages pending", limits)
            sentence = (
                "It delivers nothing: either no client is pulling, or the pull requests exceed "
                f"{limits} and are rejected."
            )
            advice = (
                "Start the worker. If it is running, check its log for status 409 and lower the "
                "limits in its pull requests."
            )
            yield as_summary(asset_finding(poll, key, entry, "unread", sentence, evidence, advice), 1)
        elif _is_unread(entry):
            idle.append((waiting, key))
        elif entry.get("num_pending") > BACKLOG:
            large.append((waiting, key))
    advice = "Start its worker, or delete the consumer if it is no longer needed."
    if idle:
        yield _summarize_backlogs(
            poll, idle, "unread", "Messages are arriving, but no client is consuming them.", advice
        )
    if paused:
        yield _summarize_backlogs(
            poll,
            paused,
            "paused",
            "It is paused while messages are pending.",
            "Resume it once the pause is no longer needed.",
        )
    if large:
        yield _summarize_backlogs(
            poll,
            large,
            "backlog",
            "It has a large backlog.",
            "Check that the backlog is shrinking fast enough.",
        )


def _request_limits(entry: Entry) -> str:
    """Return the names of a consumer's pull request limits joined by " or "; "" if it has ever delivered.

    A pull request that exceeds them is refused without a trace.
    """
    limits = [name for name in ("max_batch", "max_expires", "max_bytes") if entry.config.get(name)]
    return "" if entry.get("delivered.consumer_seq") else " or ".join(limits)


def _is_unread(entry: Entry) -> bool:
    """Return whether a consumer has no reader and no deliveries, while work grows or acks are overdue."""
    if entry.span < MIN_SPAN or entry.delta("delivered.consumer_seq") or _has_reader(entry):
        return False
    if entry.get("num_ack_pending"):  # a worker may be busy with them, until they are overdue
        return entry.age("delivered.last_active", "created") > 2 * ack_wait(entry, with_backoff=True)
    return entry.delta("num_pending") > 0


def _summarize_backlogs(
    poll: PollResult, backlogs: list[tuple[int, Key]], rule: str, sentence: str, advice: str
) -> Candidate:
    """Return one note for all (pending count, consumer key) pairs, about the largest.

    Sorts `backlogs` in place, largest first.
    """
    backlogs.sort(reverse=True)
    bars = [Bar([(pending, "stored")], key.consumer) for pending, key in backlogs[:2]]
    others = join_names(key.consumer for _, key in backlogs[1:6])
    total = sum(pending for pending, _ in backlogs)
    evidence = Evidence(format_int(total), "messages pending", others and f"also {others}", bars)
    key = backlogs[0][1]
    return as_summary(
        asset_finding(poll, key, poll.consumers[key], rule, sentence, evidence, advice), len(backlogs)
    )


def check_uncovered_subjects(poll: PollResult) -> Iterator[Candidate]:
    """Yield a finding for each work queue or interest stream with subjects that no consumer covers.

    Only if messages are actually stranded or dropped. Sealed, mirrored or sourced streams, and those whose
    consumers are not all known, are skipped.
    """
    for key, entry in poll.streams.items():
        retention = entry.config.get("retention")
        readers = [reader for _, reader in poll.consumers_of(key)]
        if retention not in ("workqueue", "interest") or entry.get("config.sealed"):
            continue
        if len(readers) < entry.get("state.consumer_count") or not all(reader.config for reader in readers):
            continue  # not all of its consumers are known
        if any(_is_stale(reader, entry) for reader in readers):
            continue
        filters = [f for reader in readers for f in reader.filters or [">"]]
        gaps = [s for s in entry.stored_patterns if not any(covers(f, s) for f in filters)]
        if not gaps or poll.is_copied(key):
            continue
        check = _check_stranded if retention == "workqueue" else _check_dropped
        if finding := check(poll, key, entry, readers):
            counts = poll.subject_counts.get(key)
            stored = [
                s for s in (counts and counts.get("state.subjects")) or {} if not _matches_any(s, filters)
            ]
            coverage = f"consumers cover only {', '.join(filters)}" if filters else "it has no consumer"
            finding.evidence.more = (f"on {', '.join(stored[:3])}" if stored else coverage)[:200]
            finding.advice = "Add a consumer for those subjects, or correct the publisher's subject."
            yield Candidate(finding)


def _matches_any(subject: str, filters: list[str]) -> bool:
    """Return whether `subject` matches any of the filters."""
    return any(matches(pattern, subject) for pattern in filters)


def _has_failing_puller(poll: PollResult, key: Key) -> bool:
    """Return whether a client in the stream's account seems to pull from a deleted consumer.

    It has an inbox and keeps sending, but receives nothing: *no responders* is not counted as a message.
    """
    return any(
        entry.get("account") == key.account
        and entry.delta("in_msgs") >= 3
        and not entry.delta("out_msgs")
        and any(is_inbox(sub["subject"]) for sub in entry.subscriptions)
        # A pull request is short, and a publisher would have made the stream grow by as much.
        and entry.delta("in_bytes") < 200 * entry.delta("in_msgs")
        and abs(entry.delta("in_msgs") - poll.streams[key].delta("state.last_seq")) > 2
        for entry in poll.connections.values()
    )


def _count_unclaimed(stream: Entry, readers: list[Entry]) -> int:
    """Return how many of a stream's messages are not pending, unacked or exhausted for any consumer."""
    claimed = sum(r.get("num_pending") + r.get("num_ack_pending") + count_exhausted(r) for r in readers)
    return int(stream.get("state.messages") - claimed)


def _check_stranded(poll: PollResult, key: Key, entry: Entry, readers: list[Entry]) -> Finding | None:
    """Return a finding if a work queue holds messages that no consumer will get, else None.

    It is a note unless they are being evicted, or their number grows while the stream has consumers or a
    client seems to pull from a deleted one.
    """
    count = _count_unclaimed(entry, readers)
    # Stream and consumers are not read at the same instant, so an old message has to be among them.
    if count <= 0 or (
        entry.age("state.first_ts") < MIN_SPAN and not _evicting_limit(entry).startswith("max_m")
    ):
        return None
    growing = False
    if entry.before and entry.span >= MIN_SPAN:
        earlier = _count_unclaimed(entry.before, [reader.before for reader in readers if reader.before])
        growing = count > earlier + 2
    # Without any consumer, only a limit can have removed messages.
    evicting = not readers and entry.span >= MIN_SPAN and entry.delta("state.first_seq") > 0
    bars = [Bar([(count, "missing"), (entry.get("state.messages") - count, "stored")])]
    evidence = Evidence(pluralize(count, "message"), "without a consumer", bars=bars)
    sentence = "It holds messages that no consumer will receive."
    finding = asset_finding(poll, key, entry, "no consumer", sentence, evidence)
    # A queue without any consumer may be waiting for a batch job that creates its own.
    if not (evicting or (growing and (readers or _has_failing_puller(poll, key)))):
        finding.level = "note"
    return finding


def _check_dropped(poll: PollResult, key: Key, entry: Entry, readers: list[Entry]) -> Finding | None:
    """Return a finding if an interest stream drops many new messages for lack of a consumer, else None.

    It is a note unless the stream has no consumers and a client seems to pull from a deleted one.
    """
    arrived = entry.delta("state.last_seq") if entry.span >= MIN_SPAN else 0
    wanted = sum(reader.delta("delivered.consumer_seq") + reader.delta("num_pending") for reader in readers)
    if arrived - wanted < max(3, 0.2 * arrived) or not all(reader.before for reader in readers):
        return None
    bars = [Bar([(arrived - wanted, "dead"), (wanted, "done")])]
    evidence = Evidence(
        f"{format_int(arrived - wanted)} of {format_int(arrived)}", "new messages dropped", bars=bars
    )
    sentence = "It has interest retention and is dropping messages that match no consumer."
    finding = asset_finding(poll, key, entry, "no consumer", sentence, evidence)
    if readers or not _has_failing_puller(poll, key):  # dropping unwanted messages is its purpose
        finding.level = "note"
    return finding
