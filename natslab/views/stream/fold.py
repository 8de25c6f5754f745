"""Apply events to the state of the stream view."""

from __future__ import annotations

from itertools import accumulate, takewhile

from natslab._util.times import parse_ttl
from natslab.drawing.text import preview_payload
from natslab.tape.causes import REPORT_LAG
from natslab.tape.event import LOST, Drop, Event, Server, Snap, Store
from natslab.tape.reports import Advisory, StreamConfig, StreamReport, decode_report
from natslab.views._contract import fold_common
from natslab.views.stream.overlaps import find_uncounted, remove_unnamed
from natslab.views.stream.reasons import guess_reason
from natslab.views.stream.state import (
    BLOCK,
    DEFAULT_WINDOW,
    MAX_ANSWERS,
    MAX_GONE,
    MAX_RANGES,
    MAX_SLOTS,
    MAX_SUBJECTS,
    MAX_TEXTS,
    MIN_SLOTS,
    Answer,
    Gone,
    Limits,
    Range,
    Slot,
    State,
    Stream,
)
from natslab.views.stream.steps import record_change

_BATCH_TAIL = 40  # the newest messages of a batch still get their own slots
#: The kind of a ledger's entry -> that of the view's change
_CHANGES = {
    "created": "consumer",
    "deleted": "consumer deleted",
    "redelivered": "delivered",
    **{kind: kind for kind in ("delivered", "ack", "term", "exhausted")},
}


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields, streams, their messages and their consumers in `state`.

    A server that comes up sets `has_restarted` on the single-replica streams that it may host.
    """
    fold_common(state, event)
    if isinstance(event, Store):
        if _is_wanted(state, event.stream):
            _on_store(state, _ensure_stream(state, event.stream), event)
    elif isinstance(event, Drop):
        # A removal can be the stream's first event: its files are read before its first report is emitted.
        if _is_wanted(state, event.stream):
            _on_drop(_ensure_stream(state, event.stream), event)
            record_change(state, "removed")
    elif isinstance(event, Snap):
        _on_snapshot(state, event)
    elif isinstance(event, Server) and event.state == "down" and not (state.is_attached or event.cluster):
        for stream in list(state.streams.values()):
            if stream.exists and stream.limits.storage == "memory" and len(state.servers) == 1:
                stream.has_restarted = True
                _end_stream(state, stream.name, 0.0)
    elif isinstance(event, Server) and event.state == "up":
        for stream in state.streams.values():
            if stream.limits.replicas == 1 and stream.place in ("", event.name):
                stream.has_restarted, stream.restarted = True, event.t
    for entry in state.ledger.entries:
        if entry.kind in _CHANGES and entry.stream in state.streams:
            record_change(state, _CHANGES[entry.kind])


def _is_wanted(state: State, name: str) -> bool:
    """Return whether `name` is non-empty and the view's filters, if any, include that stream."""
    return bool(name) and (not state.of or name in state.of)


def _ensure_stream(state: State, name: str) -> Stream:
    """Return the stream `name`, adding it to the state if it is new."""
    if name not in state.streams:
        state._add(Stream(name=name))
        record_change(state, "created")
    return state.streams[name]


# --- stored messages --------------------------------------------------------------------------


def _on_store(state: State, stream: Stream, event: Store) -> None:
    """Apply a JetStream publish result to `stream`: record the ack, and store or count the messages.

    Refusals and duplicates are only counted. A stored message marks the stream as existing, and may merge old
    slots into ranges. Events from before the stream's deletion are ignored.
    """
    if stream.ended:
        if event.t < stream.ended:
            return  # it belonged to the deleted stream
        stream.renewed = True
    if event.client or event.code:
        _record_answer(stream, event)
    if event.code or event.error:
        stream.refused += 1
        record_change(state, "refused")
        return
    if event.duplicate:
        stream.duplicates += 1
        record_change(state, "duplicate")
        stream.ids = True
        if event.seq in stream.slots:
            stream.slots[event.seq].twice += 1
        return
    if event.seq <= 0:
        return
    stream.exists, stream.lost = True, False
    reused = LOST in stream.reasons and _reuse_lost(stream, event)
    if reused or event.seq > stream.last_seq or stream.missing > 0:  # several sources report each message
        record_change(state, "stored")
    if event.count > 1:
        _store_batch(stream, event)
    else:
        _store_one(stream, event)
    _compact_slots(state, stream)


def _reuse_lost(stream: Stream, event: Store) -> bool:
    """Forget the lost messages whose sequences the stored ones take over; return whether there were any."""
    before = stream.reused
    for gone in [g for g in stream.gone if g.why == LOST and g.seq <= event.seq]:
        if event.client and event.t < gone.t:
            continue  # the PubAck may be that of the lost message
        count = min(gone.last, event.seq) - gone.seq + 1
        stream.reused += count
        gone.seq, gone.count = gone.seq + count, gone.count - count
        if gone.count <= 0:
            stream.gone.remove(gone)
    return stream.reused > before


def _record_answer(stream: Stream, event: Store) -> None:
    """Save a publish result in `stream.answers` as the latest for its subject.

    Repeated refusals and duplicates are counted, and the oldest subjects beyond MAX_ANSWERS are evicted.
    """
    outcome = "refused" if event.code or event.error else "duplicate" if event.duplicate else "stored"
    previous = stream.answers.pop(event.subject, None)
    repeated = (
        previous is not None
        and (previous.what, previous.code) == (outcome, event.code)
        and outcome != "stored"
    )
    stream.answers[event.subject] = Answer(
        subject=event.subject,
        what=outcome,
        seq=event.seq,
        client=event.client,
        code=event.code,
        error=event.error[:200],
        t=event.t,
        count=previous.count + 1 if repeated and previous is not None else 1,
    )
    while len(stream.answers) > MAX_ANSWERS:
        del stream.answers[next(iter(stream.answers))]


def _store_one(stream: Stream, event: Store) -> None:
    """Add a Slot for a newly stored message, or refine its existing one.

    A new one updates the stream's last sequence and subject counts. A message that is already removed or
    counted in a range gets no Slot. The payload text of the message MAX_TEXTS earlier is dropped.
    """
    seq, slot = event.seq, stream.slots.get(event.seq)
    headers = {k.lower(): v for k, v in event.headers}
    if slot is None:
        if _absorb_late_store(stream, event):
            return
        slot = Slot(seq, event.subject, event.t, event.size)
        answer = stream.answers.get(event.subject)
        if answer is not None and answer.what == "duplicate" and answer.seq == seq:
            slot.twice = answer.count  # the publish ack arrived before the message was read
        _note_arrival(stream, seq, event.t)
        # One PubAck can overtake thousands of messages, so sorting all slots for each would take seconds.
        later = []
        while stream.slots and next(reversed(stream.slots)) > seq:
            later.append(stream.slots.popitem())
        stream.slots.update([(seq, slot), *reversed(later)])
        _count_subject(stream, event.subject, 1)
    elif not event.client:
        # Read from the stream itself, which is more exact than a client's publish ack.
        slot.t, slot.size = event.t, event.size
        if event.subject != slot.subject:  # a mapping changed it on the way in
            _count_subject(stream, slot.subject, -1)
            _count_subject(stream, event.subject, 1)
            answer = stream.answers.get(slot.subject)
            if answer is not None and answer.seq == seq:
                answer.subject = event.subject
                stream.answers[event.subject] = stream.answers.pop(slot.subject)
            slot.subject = event.subject
    elif event.subject != slot.subject and (answer := stream.answers.pop(event.subject, None)):
        answer.subject, stream.answers[slot.subject] = slot.subject, answer
    slot.client = event.client or slot.client
    slot.id = headers.get("nats-msg-id", slot.id)[:100]
    slot.marker = headers.get("nats-marker-reason", slot.marker)[:40]
    if event.payload:
        slot.text = preview_payload(event.payload, event.size)
        if (old := stream.slots.get(seq - MAX_TEXTS)) is not None:
            old.text = ""
    if "nats-ttl" in headers:
        slot.ttl = parse_ttl(headers["nats-ttl"])
    stream.ids = stream.ids or bool(slot.id)


def _absorb_late_store(stream: Stream, event: Store) -> bool:
    """Return whether a stored message needs no Slot, because it is already removed or counted in a range.

    A removed one gets its subject filled in, or is recorded as removed if it precedes the first sequence.
    """
    if event.seq > stream.last_seq:
        return False
    for gone in reversed(stream.gone):
        if gone.seq <= event.seq <= gone.last:
            if gone.seq == gone.last:
                gone.subject = gone.subject or event.subject
            stream.last_seq = max(stream.last_seq, event.seq)
            return True
    if any(r.first <= event.seq <= r.last for r in stream.ranges):
        return True  # counted
    if event.seq < stream.first_seq and event.seq <= stream.last_seq:
        slot = Slot(event.seq, event.subject, event.t, event.size)
        _record_gone(
            stream,
            Gone(
                event.seq,
                event.seq,
                guess_reason(stream, slot, event.t),
                event.subject,
                event.t,
                guessed=True,
            ),
        )
        return True
    return False


def _note_arrival(stream: Stream, seq: int, t: float, count: int = 1) -> None:
    """Advance `last_seq` and `changed` for new messages; reduce `missing` if a report counted them."""
    if seq <= stream.last_seq and stream.missing > 0:
        stream.missing -= min(stream.missing, count)
    stream.last_seq = max(stream.last_seq, seq)
    stream.changed = max(stream.changed, t)


def _store_batch(stream: Stream, event: Store) -> None:
    """Add those messages of a batch that the stream does not count yet, or counts without their subject."""
    first, last = event.seq - event.count + 1, event.seq
    unnamed = remove_unnamed(stream, first, last) if event.subject else 0
    if unnamed:
        _count_subject(stream, "", -unnamed)
    for start, end in [(first, last)] if event.subject else find_uncounted(stream, first, last):
        _store_span(stream, event, start, end, unnamed)
    stream.ranges.sort(key=lambda r: r.first)


def _store_span(stream: Stream, event: Store, first: int, last: int, known: int) -> None:
    """Add a part of a batch: the newest messages as Slots if they have a subject, and the rest as a Range.

    `known` of them have arrived before, without their subject.
    """
    tracked = [s for s in stream.slots if first <= s <= last]
    fresh = last - first + 1 - len(tracked)
    if fresh <= 0:
        return
    _note_arrival(stream, last, event.t, max(0, fresh - known))
    _count_subject(stream, event.subject, fresh)
    tail = max(first, last - _BATCH_TAIL + 1) if event.subject else last + 1
    for seq in range(tail, last + 1):
        stream.slots.setdefault(seq, Slot(seq, event.subject, event.t, event.size // event.count))
    counted = sum(first <= s < tail for s in tracked)
    if tail > first and tail - first > counted:
        stream.ranges.append(Range(first, tail - 1, {event.subject: tail - first - counted}, event.t))
    stream.slots = dict(sorted(stream.slots.items()))


def _count_subject(stream: Stream, subject: str, delta: int) -> None:
    """Add `delta` to a subject's count in `stream.subjects`, never going below zero.

    At MAX_SUBJECTS, a new subject replaces one without messages, or is skipped if there is none.
    """
    if subject not in stream.subjects and len(stream.subjects) >= MAX_SUBJECTS:
        spare = next((s for s, n in stream.subjects.items() if n <= 0), None)
        if spare is None:
            return
        del stream.subjects[spare]
    stream.subjects[subject] = max(0, stream.subjects.get(subject, 0) + delta)


def _compact_slots(state: State, stream: Stream) -> None:
    """If the stream has too many Slots, merge the oldest fifth of the limit into counted Ranges.

    Beyond MAX_RANGES, neighbouring ranges are then merged in pairs.
    """
    limit = max(MIN_SLOTS, MAX_SLOTS // max(1, len(state.streams)))
    if len(stream.slots) <= limit:
        return
    oldest = [stream.slots.pop(seq) for seq in list(stream.slots)[: max(1, limit // 5)]]
    for slot in oldest:
        block = stream.ranges[-1] if stream.ranges else None
        if block is None or slot.seq - block.first >= BLOCK or block.last >= slot.seq:
            block = Range(slot.seq, slot.seq)
            stream.ranges.append(block)
        block.last, block.t = slot.seq, slot.t
        block.subjects[slot.subject] = block.subjects.get(slot.subject, 0) + 1
    stream.ranges.sort(key=lambda r: r.first)
    while len(stream.ranges) > MAX_RANGES:
        merged: list[Range] = []
        for a, b in zip(stream.ranges[::2], [*stream.ranges[1::2], None], strict=False):
            if b is not None:
                a.last, a.t = b.last, b.t
                for subject, n in b.subjects.items():
                    a.subjects[subject] = a.subjects.get(subject, 0) + n
            merged.append(a)
        stream.ranges = merged


# --- removed messages -------------------------------------------------------------------------


def _on_drop(stream: Stream, event: Drop) -> None:
    """Remove the event's messages from the stream's slots, ranges and counts; record them in `gone`.

    If the sequences are unknown, remove the oldest messages of the ranges; without ranges, only save the
    reason in `stream.hint`.
    """
    first, last = event.seq, max(event.seq, event.last)
    if first <= 0:
        # The sequences are unknown: assume the oldest of the messages that are only counted.
        if not stream.ranges:
            stream.hint = event.why
            unexplained = [gone for gone in stream.gone if gone.guessed and not gone.why]
            if sum(gone.count for gone in unexplained) == event.count:  # a report showed them first
                for gone in unexplained:
                    _correct_reason(stream, gone, event.why)
            return
        first, last = stream.ranges[0].first, _nth_counted_seq(stream, event.count)
    inferred = event.how == "inferred"
    stream.changed = max(stream.changed, event.t)
    few = last - first < len(stream.slots)
    seqs = [s for s in range(first, last + 1) if s in stream.slots] if few else [*stream.slots]
    counted = _cut_ranges(stream, first, last) if stream.ranges and first <= stream.ranges[-1].last else {}
    slots = [stream.slots.pop(s) for s in seqs if first <= s <= last]
    removed = len(slots) + sum(counted.values())
    for slot in slots:
        _record_gone(stream, Gone(slot.seq, slot.seq, event.why, slot.subject, event.t, 1, inferred))
    if counted:
        subject = next(iter(counted)) if len(counted) == 1 else ""
        _record_gone(stream, Gone(first, last, event.why, subject, event.t, sum(counted.values()), inferred))
    for subject, n in counted.items():
        _count_subject(stream, subject, -n)
    for slot in slots:
        _count_subject(stream, slot.subject, -1)
    if stream.missing < 0:
        stream.missing += min(removed, -stream.missing)  # an earlier report already reflected this
    if removed < event.count:
        _drop_untracked(stream, event, first, last, removed)


def _drop_untracked(stream: Stream, event: Drop, first: int, last: int, removed: int) -> None:
    """Record the removal of those messages of a Drop event that were not among the `removed` tracked ones.

    Either a report already implied it, whose guessed reason is then corrected, or they were never seen: then
    they get a new `gone` record, and `missing` and `last_seq` are adjusted.
    """
    explained = removed
    for gone in stream.gone:
        if first <= gone.seq and gone.last <= last and gone.guessed:
            _correct_reason(stream, gone, event.why)
            explained += gone.count
    unknown = event.count - explained
    if unknown <= 0 or any(g.seq <= first and last <= g.last for g in stream.gone):
        return
    if stream.missing > 0 and last <= stream.last_seq:
        stream.missing -= min(unknown, stream.missing)
    end = last if event.last or event.count == 1 else first + event.count - 1
    stream.last_seq = max(stream.last_seq, end)
    _record_gone(stream, Gone(first, last, event.why, "", event.t, unknown, event.how == "inferred"))


def _nth_counted_seq(stream: Stream, count: int) -> int:
    """Return the sequence of the `count`-th oldest message in the stream's ranges, or their last."""
    for block in stream.ranges:
        if block.count >= count:
            return block.last - (block.count - count)
        count -= block.count
    return stream.ranges[-1].last


def _record_gone(stream: Stream, gone: Gone) -> None:
    """Append a removal to the stream's bounded `gone` list, and count it under its reason."""
    stream.gone.append(gone)
    stream.reasons[gone.why] = stream.reasons.get(gone.why, 0) + gone.count
    del stream.gone[:-MAX_GONE]


def _correct_reason(stream: Stream, gone: Gone, why: str) -> None:
    """Replace a removal's reason with `why`, clear `guessed`, and move its count in `stream.reasons`."""
    stream.reasons[gone.why] -= gone.count
    if not stream.reasons[gone.why]:
        del stream.reasons[gone.why]
    gone.why, gone.guessed = why, False
    stream.reasons[why] = stream.reasons.get(why, 0) + gone.count


def _cut_ranges(stream: Stream, first: int, last: int) -> dict[str, int]:
    """Remove sequences `first` to `last` from the counted ranges; return the number removed per subject.

    Partial overlaps are estimated in proportion, and emptied ranges are deleted. `stream.subjects` is not
    changed. Call it before removing the Slots, because a range does not count those within it.
    """
    removed: dict[str, int] = {}
    for block in stream.ranges:
        a, b = max(first, block.first), min(last, block.last)
        if a > b:
            continue
        singles = [seq for seq in takewhile(block.last.__ge__, stream.slots) if seq >= block.first]
        span = block.last - block.first + 1 - len(singles)
        overlap = b - a + 1 - sum(a <= seq <= b for seq in singles)
        take = block.count if overlap == span else round(block.count * overlap / span)
        for subject in list(block.subjects):
            n = min(block.subjects[subject], take)
            block.subjects[subject] -= n
            take -= n
            removed[subject] = removed.get(subject, 0) + n
            if not block.subjects[subject]:
                del block.subjects[subject]
        if a == block.first:
            block.first = b + 1
        elif b == block.last:
            block.last = a - 1
    stream.ranges = [r for r in stream.ranges if r.subjects and r.first <= r.last]
    return {s: n for s, n in removed.items() if n}


# --- server reports ---------------------------------------------------------------------------


def _on_snapshot(state: State, event: Snap) -> None:
    """Apply a stream's report, or the advisory of its deletion."""
    match report := decode_report(event):
        case StreamReport() if _is_wanted(state, report.name):
            _on_stream_report(state, event, report)
        case Advisory(action="delete", consumer="", stream=name) if name in state.streams:
            # Do not wait for the report: by then the stream may have been recreated.
            _end_stream(state, name, event.t)


def _on_stream_report(state: State, event: Snap, report: StreamReport) -> None:
    """Create, update or end a stream from the server's report.

    Messages that it no longer holds are removed, with guessed reasons. If it was recreated since its
    deletion, a report that it is gone only clears `ended` and `renewed`.
    """
    name, counts = report.name, report.state
    if report.gone:
        if name in state.streams and state.streams[name].renewed:
            state.streams[name].ended, state.streams[name].renewed = 0.0, False
        elif name in state.streams:
            _end_stream(state, name, 0.0)
        return
    stream = _ensure_stream(state, name)
    limits = _to_limits(report.config)
    if not stream.exists or (stream.reported >= 0 and limits != stream.limits):
        record_change(state, "edited" if stream.exists else "created")
    stream.exists, stream.lost = True, False
    stream.lowered |= _list_lowered(stream.limits, limits)
    stream.limits, stream.place = limits, event.place
    for gone in stream.gone:
        gone.limit = gone.limit or stream.lowered.get(gone.why, 0)
    stream.by_events = report.kept == "events"
    stream.bytes, stream.reported_messages = counts.bytes, counts.messages
    stream.first_seq, last = counts.first_seq, counts.last_seq
    stream.reported = event.t
    stream.sized = stream.last_seq if LOST in stream.reasons and last < stream.last_seq else last
    if stream.has_restarted:
        stream.has_restarted = False
        # The report may predate messages that were stored since the restart.
        for slot in [s for s in stream.slots.values() if s.seq > last and s.t < stream.restarted]:
            _infer_removal(stream, slot, "restart", event.t)
        known = [*stream.slots, *(gone.last for gone in stream.gone if gone.why == LOST)]
        stream.last_seq = min(stream.last_seq, max(last, *known)) if known else last
    counted = _cut_ranges(stream, 0, stream.first_seq - 1)
    for slot in [s for s in stream.slots.values() if s.seq < stream.first_seq]:
        _infer_removal(stream, slot, guess_reason(stream, slot, event.t), event.t)
        record_change(state, "removed")
    for subject, n in counted.items():
        _count_subject(stream, subject, -n)
    if counted:
        _record_gone(
            stream, Gone(1, stream.first_seq - 1, stream.hint, "", event.t, sum(counted.values()), True, True)
        )
    stream.hint = ""
    newer = sum(s > last for s in reversed(stream.slots)) + sum(
        r.count for r in stream.ranges if r.first > last
    )
    stream.missing = stream.reported_messages - (stream.counted - newer)
    if stream.missing > 0 and last <= stream.last_seq:  # the report may have been made before recent removals
        recent = [g for g in stream.gone if event.t - g.t < REPORT_LAG and stream.first_seq <= g.seq <= last]
        if stream.missing in accumulate(gone.count for gone in reversed(recent)):
            stream.missing = 0
    stream.last_seq = max(stream.last_seq, last)


def _list_lowered(old: Limits, new: Limits) -> dict[str, int]:
    """Return the limits that an edit has set or lowered, by a removal reason such as "new max_msgs"."""
    changes = {
        "new max_msgs": (old.msgs, new.msgs),
        "new max_bytes": (old.bytes, new.bytes),
        "new max_msgs_per_subject": (old.per_subject, new.per_subject),
    }
    return {why: after for why, (before, after) in changes.items() if after and not 0 < before <= after}


def _end_stream(state: State, name: str, ended: float) -> None:
    """Replace a stream by an empty one with exists=False, so that its end can still be shown.

    `ended` is the tape time of its deletion advisory, or 0 if a report says that it is gone.
    """
    old = state.streams[name]
    if old.exists:
        record_change(state, "ended")
    lost = old.has_restarted and not ended and old.limits.storage == "memory"
    state._add(Stream(name=name, limits=old.limits, exists=False, lost=lost, ended=ended))


def _infer_removal(stream: Stream, slot: Slot, why: str, t: float) -> None:
    """Remove a slot from the stream and its subject's count; record it as gone at `t`, guessing `why`."""
    del stream.slots[slot.seq]
    _count_subject(stream, slot.subject, -1)
    _record_gone(stream, Gone(slot.seq, slot.seq, why, slot.subject, t, inferred=True, guessed=True))


def _to_limits(config: StreamConfig) -> Limits:
    """Return a stream's settings with durations in seconds, and 0 for unlimited."""
    return Limits(
        subjects=config.subjects or [],
        retention=config.retention,
        storage=config.storage,
        replicas=max(1, config.num_replicas),
        discard=config.discard,
        per_subject_too=config.discard_new_per_subject,
        msgs=max(0, config.max_msgs),
        bytes=max(0, config.max_bytes),
        age=config.max_age / 1e9,
        per_subject=max(0, config.max_msgs_per_subject),
        consumers=max(0, config.max_consumers),
        window=config.duplicate_window / 1e9 or DEFAULT_WINDOW,
        first=max(1, config.first_seq),
        sealed=config.sealed,
        mirror=config.mirror.name if config.mirror else "",
        sources=[source.name for source in config.sources or ()],
    )
