"""Count what has become of a consumer's messages, however few of them the ledger tracks individually.

The server's counters give the number of deliveries and of pending acks. Events label single messages as
acked, terminated, exhausted or removed. The server announces every term and every max_deliver, so a message
without a label was acked, unless it may have left the stream unacked or natslab may have missed an advisory.
In those cases its outcome is unknown.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from typing import NamedTuple

from natslab.tape.event import Deliver
from natslab.tape.ledger.records import MAX_RUNS, REMOVAL_LAG, Cell, Consumer, Ledger

_LAST_SEQUENCE = 2**63 - 1


class Outcomes(NamedTuple):
    """A consumer's counts since its creation or its latest reset.

    Attributes
    ----------
    deliveries: the server's count of deliveries, including redeliveries.
    redeliveries: how many of those repeated a message. Unless `is_exact`, there were at least so many.
    acked: the messages that were acked or, with the ack policy "none", needed no ack. Some of the
        `unknown` ones may have been acked too.
    terminated: the messages that a client terminated.
    exhausted: the messages that reached max_deliver.
    removed: the delivered messages that left the stream without an ack.
    unknown: the delivered messages that are no longer pending for an unknown reason. Unless `is_exact`,
        there are at most so many.
    is_exact: whether it is known how many of the deliveries were redeliveries.
    """

    deliveries: int
    redeliveries: int
    acked: int
    terminated: int
    exhausted: int
    removed: int
    unknown: int
    is_exact: bool


def count_outcomes(ledger: Ledger, consumer: Consumer) -> Outcomes:
    """Return a consumer's numbers of deliveries and redeliveries, and of its messages by outcome."""
    deliveries = consumer.dseq
    if consumer.ack == "none":
        return Outcomes(deliveries, 0, deliveries, 0, 0, 0, 0, True)
    labels = _count_labels(consumer)
    pending = ledger.count_unacked(consumer)
    ended_otherwise = labels["terminated"] + labels["exhausted"] + labels["removed"]
    acked = labels["acked"] + consumer.inferred_acks
    at_least = pending + ended_otherwise + max(acked, labels["acked"] + labels["settled"])
    messages, is_exact = _count_messages(ledger, consumer, at_least)
    acked = min(acked, max(0, messages - ended_otherwise - min(pending, consumer.pending)))
    unknown = max(0, messages - ended_otherwise - acked - max(pending, _count_possibly_pending(consumer)))
    if is_exact and consumer.can_infer_acks:
        acked, unknown = acked + unknown, 0
    return Outcomes(
        deliveries=deliveries,
        redeliveries=deliveries - messages,
        acked=acked,
        terminated=labels["terminated"],
        exhausted=labels["exhausted"],
        removed=labels["removed"],
        unknown=unknown,
        is_exact=is_exact,
    )


def _count_labels(consumer: Consumer) -> Counter[str]:
    """Return the number of messages in each state that events support; "settled" lacks such support."""
    labels = Counter(cell.label for cell in consumer.cells.values() if cell.seq >= consumer.resumes)
    labels.update(consumer.retired)
    return labels


def _count_possibly_pending(consumer: Consumer) -> int:
    """Return the number of pending acks, including the deliveries of which nothing more is known yet."""
    listed = max(consumer.file_consumer_seq, consumer.reconciled)
    seen_since = sum(last - max(first - 1, listed) for first, last in consumer.seen if last > listed)
    if listed + seen_since >= consumer.dseq:
        return consumer.pending
    return consumer.reported.get("pending", 0) + max(0, consumer.dseq - consumer.reported_consumer_seq)


def _count_messages(ledger: Ledger, consumer: Consumer, at_least: int) -> tuple[int, bool]:
    """Return (how many different messages a consumer has delivered, True), or (an upper bound, False)."""
    deliveries = consumer.dseq
    if consumer.seen_firsts + consumer.seen_repeats == deliveries:
        return consumer.seen_firsts, True
    at_most = max(0, deliveries - max(consumer.repeats, consumer.seen_repeats))
    if max(at_least, consumer.seen_firsts) >= at_most:
        return min(deliveries, max(at_least, at_most)), True
    # This comes first, because the server also counts a delivery to a client that had just left.
    if (passed := _count_passed(ledger, consumer)) is not None and at_least <= passed <= at_most:
        return passed, True
    return at_most, consumer.max_deliver == 1 or (consumer.is_watched and not consumer.may_redeliver)


def _count_passed(ledger: Ledger, consumer: Consumer) -> int | None:
    """Return the number of messages for a consumer between its start and its position; None if unknown."""
    stream, start = ledger.streams[consumer.stream], consumer.start or consumer.first
    if not start or consumer.skips_messages or consumer.has_lost_messages:
        return None
    seqs = range(start, consumer.delivered + 1)
    if not consumer.filters:
        return len(seqs)
    if len(seqs) > len(stream.subjects) or not all(seq in stream.subjects for seq in seqs):
        return None
    subjects = Counter(stream.subjects[seq] for seq in seqs)
    return sum(count for subject, count in subjects.items() if consumer.wants(subject))


def count_delivery(consumer: Consumer, event: Deliver) -> None:
    """Count a delivery as a first one or a redelivery, unless another source has reported it already."""
    seen, cseq = consumer.seen, event.cseq
    if seen and seen[-1][1] == cseq - 1:
        seen[-1][1] = cseq
    elif not cseq or ((i := bisect_left(seen, [cseq + 1])) and cseq <= seen[i - 1][1]):
        return
    else:
        seen.insert(i, [cseq, cseq])
        for left in (i, i - 1):
            if 0 <= left < len(seen) - 1 and seen[left][1] + 1 == seen[left + 1][0]:
                seen[left][1] = seen.pop(left + 1)[1]
        if len(seen) > MAX_RUNS:
            seen[0][1] = seen.pop(1)[1]  # a delivery between them then stays uncounted
    if event.attempt > 1:
        consumer.seen_repeats += 1
    else:
        consumer.seen_firsts += 1
    if cseq == 1:
        consumer.start = event.seq


def count_retired(consumer: Consumer, label: str, count: int = 1) -> None:
    """Add messages that have no cell to the count of an outcome."""
    consumer.retired[label] = consumer.retired.get(label, 0) + count


def evict_cell(consumer: Consumer, cell: Cell) -> None:
    """Delete a finished cell, and keep its outcome in the consumer's counts."""
    del consumer.cells[cell.seq]
    if cell.seq > consumer.evicted:
        consumer.evicted = cell.seq
    if (label := cell.label) != "settled" and cell.seq >= consumer.resumes:
        count_retired(consumer, label)


def is_counted(ledger: Ledger, consumer: Consumer, seq: int) -> bool:
    """Return whether the outcome of a message without a cell must be among the counts already."""
    if seq > consumer.evicted or seq > consumer.delivered:
        return False
    labelled = _count_labels(consumer).total() + consumer.pending - consumer.waiting
    return labelled >= _count_messages(ledger, consumer, labelled)[0]


def move_floor(consumer: Consumer, floor: int, t: float) -> None:
    """Set the ack floor that the server reported at tape time `t`, and remember the previous one briefly."""
    if floor > consumer.floor:
        recent = [each for each in consumer.recent_floors if t - each[0] < REMOVAL_LAG]
        consumer.recent_floors = [*recent, (t, consumer.floor)]
    consumer.floor = floor


def confirm_floor(ledger: Ledger, consumer: Consumer) -> None:
    """After a poll, forget the recent ack floors if the stream's report shows that no removal moved them."""
    if consumer.recent_floors and consumer.floor == consumer.reported_floor:
        stream, oldest = ledger.streams[consumer.stream], consumer.recent_floors[0][1]
        if not stream.unlocated and stream.within(oldest + 1, consumer.floor) == consumer.floor - oldest:
            consumer.recent_floors = []


def note_removal(ledger: Ledger, consumer: Consumer, first: int, last: int, t: float) -> None:
    """Record that the sequences `first` to `last` (0 if unknown) left the stream, perhaps without an ack.

    A removal moves the ack floor too, and the report of that may have come first.
    """
    floor = next((old for moved, old in consumer.recent_floors if t - moved < REMOVAL_LAG), consumer.floor)
    first, last = max(first, floor + 1), last or ledger.streams[consumer.stream].last or _LAST_SEQUENCE
    cells = (consumer.cells.get(seq) for seq in range(first, last + 1))
    if all(cell and not (cell.waits or cell.guessed) for cell in cells):
        return  # their outcomes are known
    if consumer.lost is None and floor == consumer.floor:
        _keep_inferred_acks(ledger, consumer)
    low, high = consumer.lost or (first, last)
    consumer.lost = min(low, first), max(high, last)


def note_blind_spot(ledger: Ledger, consumer: Consumer) -> None:
    """Record that natslab may miss some of a consumer's advisories from now on."""
    if consumer.is_watched:
        _keep_inferred_acks(ledger, consumer)
        consumer.is_watched = False


def _keep_inferred_acks(ledger: Ledger, consumer: Consumer) -> None:
    """Store the number of acks that follow from the counters, because later ones will not."""
    if consumer.can_infer_acks and consumer.ack != "none":
        acked = count_outcomes(ledger, consumer).acked
        consumer.inferred_acks = max(0, acked - _count_labels(consumer)["acked"])
