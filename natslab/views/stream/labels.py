"""Label a stream's messages and vacant sequences with what events have shown. The ledger counts them."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator
from itertools import islice, takewhile

from natslab._util.times import parse_ttl
from natslab.drawing.text import preview_payload
from natslab.tape.event import LOST, Drop, Store
from natslab.views.stream.state import (
    BLOCK,
    MAX_GONE,
    MAX_RANGES,
    MAX_SUBJECTS,
    MAX_TEXTS,
    Gone,
    Range,
    Slot,
    Stream,
)

_BATCH_TAIL = 40  # the newest messages of a batch still get their own slots


def label_stored(stream: Stream, event: Store, max_slots: int) -> None:
    """Label the messages of a Store event, and merge the oldest Slots beyond `max_slots` into Ranges."""
    # A publisher does not know the subject that the stream has stored, if it transforms subjects.
    if not event.subject or (event.client and stream.limits.transforms and event.seq not in stream.slots):
        return
    if len(stream.subject_order) < MAX_SUBJECTS:
        stream.subject_order.setdefault(event.subject, len(stream.subject_order))
    if event.count > 1:
        _label_batch(stream, event)
    elif not stream.record.holds(event.seq):
        if gone := next((g for g in reversed(stream.gone) if g.seq == event.seq == g.last), None):
            gone.subject = gone.subject or event.subject
    elif event.seq in stream.slots or not any(r.first <= event.seq <= r.last for r in stream.ranges):
        _label_single(stream, event)
    if len(stream.slots) > max_slots:
        _merge_slots(stream, len(stream.slots) - max_slots * 4 // 5)
    while len(stream.ranges) > MAX_RANGES:
        _merge_shortest_ranges(stream)


def _insert_slots(stream: Stream, slots: list[Slot]) -> None:
    """Insert new slots, which are in order, and keep `stream.slots` in order."""
    # One PubAck can overtake thousands of messages, so sorting all slots for each would take seconds.
    while slots and stream.slots and next(reversed(stream.slots)) > slots[0].seq:
        slots.append(stream.slots.popitem()[1])
    stream.slots.update((slot.seq, slot) for slot in sorted(slots, key=lambda slot: slot.seq))


def _label_single(stream: Stream, event: Store) -> None:
    """Add a message's Slot, or refine it. The payload of the message MAX_TEXTS earlier is forgotten."""
    seq, slot = event.seq, stream.slots.get(event.seq)
    headers = {name.lower(): value for name, value in event.headers}
    if slot is None:
        slot = Slot(seq, event.subject, event.t, event.size)
        answer = stream.answers.get(event.subject)
        if answer is not None and answer.what == "duplicate" and answer.seq == seq:
            slot.twice = answer.count  # the publish ack arrived before the message was read
        _insert_slots(stream, [slot])
    elif not event.client:  # read from the stream itself, which is more exact than a client's publish ack
        _rename_answer(stream, seq, slot.subject, event.subject)
        slot.t, slot.size, slot.subject = event.t, event.size, event.subject
    else:
        _rename_answer(stream, seq, event.subject, slot.subject)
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


def _rename_answer(stream: Stream, seq: int, published: str, stored: str) -> None:
    """File a message's publish ack under its stored subject, if a mapping changed that on the way in."""
    if published != stored and (answer := stream.answers.get(published)) and answer.seq == seq:
        answer.subject, stream.answers[stored] = stored, stream.answers.pop(published)


def _label_batch(stream: Stream, event: Store) -> None:
    """Label those messages of a batch that have no label yet: the newest with Slots, the others in Ranges."""
    record = stream.record
    for first, last in list(_find_outside_ranges(stream, event.seq - event.count + 1, event.seq)):
        tail = max(first, last - _BATCH_TAIL + 1)
        singles = sum(seq < tail for seq in takewhile(first.__le__, reversed(stream.slots)))
        if (count := record.within(first, tail - 1) - singles) > 0:
            block = Range(first, tail - 1, {event.subject: count}, count + singles)
            stream.ranges.insert(bisect_left(stream.ranges, first, key=lambda r: r.first), block)
        seqs = (seq for seq in range(tail, last + 1) if seq not in stream.slots and record.holds(seq))
        _insert_slots(stream, [Slot(seq, event.subject, event.t, event.size // event.count) for seq in seqs])


def _find_outside_ranges(stream: Stream, first: int, last: int) -> Iterator[tuple[int, int]]:
    """Yield (first, last) for each part of these sequences that lies in none of the stream's ranges."""
    for block in takewhile(lambda r: r.first <= last, stream.ranges):
        if first < block.first:
            yield first, block.first - 1
        first = max(first, block.last + 1)
    if first <= last:
        yield first, last


def _merge_slots(stream: Stream, count: int) -> None:
    """Replace the `count` oldest Slots by counts in Ranges."""
    ranges, record = stream.ranges, stream.record
    for seq in list(islice(stream.slots, count)):
        subject, i = stream.slots.pop(seq).subject, bisect_left(ranges, seq + 1, key=lambda r: r.first) - 1
        if i < 0 or (seq > ranges[i].last and seq - ranges[i].first >= BLOCK):
            ranges.insert(i := i + 1, Range(seq, seq - 1))
        block = ranges[i]
        block.held += record.within(block.last + 1, seq)
        block.last = max(block.last, seq)
        if subject in block.subjects or len(block.subjects) < MAX_SUBJECTS:
            block.subjects[subject] = block.subjects.get(subject, 0) + 1


def _merge_shortest_ranges(stream: Stream) -> None:
    ranges = stream.ranges
    i = min(range(len(ranges) - 1), key=lambda i: ranges[i + 1].last - ranges[i].first)
    a, b = ranges[i : i + 2]
    subjects = dict((Counter(a.subjects) + Counter(b.subjects)).most_common(MAX_SUBJECTS))
    ranges[i : i + 2] = [Range(a.first, b.last, subjects, stream.record.within(a.first, b.last))]


def label_removed(stream: Stream, event: Drop) -> None:
    """Record in `stream.gone` which sequences a Drop event has vacated, and why."""
    if not event.seq:
        return
    first, last, is_inferred = event.seq, max(event.seq, event.last), event.how == "inferred"
    if event.why == LOST:
        stream.lost_from, stream.lost_to = first, max(last, stream.lost_to)
    seqs = range(first, last + 1) if last - first < len(stream.slots) else list(stream.slots)
    slots = [stream.slots.pop(seq) for seq in seqs if first <= seq <= last and seq in stream.slots]
    explained, is_whole = len(slots), event.count == last - first + 1
    for gone in stream.gone if is_whole and explained < event.count else ():
        if first <= gone.seq and gone.last <= last and not gone.why:  # a report has shown it first
            gone.why, gone.inferred, gone.by, explained = event.why, is_inferred, event.by, explained + 1
    if is_whole and explained < event.count:
        stream.gone.append(Gone(first, last, event.why, "", event.t, is_inferred, event.by))
    why = event.why if len(slots) <= event.count else ""  # otherwise some had left before, unnoticed
    for slot in slots[-MAX_GONE:]:
        stream.gone.append(Gone(slot.seq, slot.seq, why, slot.subject, event.t, is_inferred, event.by))
    del stream.gone[:-MAX_GONE]
    _shrink_ranges(stream, first, last, [slot.seq for slot in slots])


def follow_record(stream: Stream, t: float) -> bool:
    """Remove the labels of messages that a report has shown to be gone; return whether there were any."""
    record, slots = stream.record, stream.slots
    removed = [slots.pop(seq) for seq in list(takewhile(record.first.__gt__, slots))]
    stream.gone += [Gone(slot.seq, slot.seq, "", slot.subject, t) for slot in removed[-MAX_GONE:]]
    del stream.gone[:-MAX_GONE]
    removed += [slots.pop(seq) for seq in list(takewhile(record.last.__lt__, reversed(slots)))]
    if stream.ranges:
        _shrink_ranges(stream, 0, stream.ranges[-1].last, sorted(slot.seq for slot in removed))
    return bool(removed)


def _shrink_ranges(stream: Stream, first: int, last: int, singles: list[int]) -> None:
    """Lower the counts of the ranges from `first` to `last` by what they have lost, apart from `singles`.

    Any subject may have lost all of those messages, so with several subjects, the counts become lower bounds.
    """
    for block in [r for r in stream.ranges if r.first <= last and first <= r.last]:
        held = stream.record.within(block.first, block.last)
        lost = block.held - held - (bisect_left(singles, block.last + 1) - bisect_left(singles, block.first))
        block.held = held
        if lost > 0:
            block.subjects = {subject: n - lost for subject, n in block.subjects.items() if n > lost}
        if not block.subjects:
            stream.ranges.remove(block)


def forget_lost(stream: Stream) -> None:
    """Forget what became of the sequences that a crash took back, as far as they are assigned again."""
    last = stream.record.last
    if stream.lost_from <= min(last, stream.lost_to):
        for gone in stream.gone:
            if stream.lost_from <= gone.seq <= last:
                gone.seq = last + 1
        stream.gone = [gone for gone in stream.gone if gone.seq <= gone.last]
        stream.lost_from = last + 1
