"""Phrases about a stream, its messages and its consumers, for the picture, the summary and the table."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.text import sanitize_text, short_name
from natslab.views.stream.readers import Reader
from natslab.views.stream.reasons import TABLE_REASONS
from natslab.views.stream.state import Answer, Gone, Slot, Stream

RETENTION_LABELS = {"limits": "limits", "workqueue": "work queue", "interest": "interest"}
#: Error codes with a clearer label than the server's description.
ERROR_LABELS = {
    10077: "max_msgs",
    10054: "max_msg_size",
    10166: "TTL not allowed",
    10071: "wrong last sequence",
    10070: "wrong last message ID",
}


def format_duration(seconds: float) -> str:
    """Return a duration in a natural unit: "250 ms", "1.4 s", "60 s", "5 min", "24 h", "7 d"."""
    if seconds < 0.9995 and round(1000 * seconds) < 1000:
        return f"{1000 * seconds:.0f} ms"
    for size, unit, minimum in ((86_400, "d", 2), (3_600, "h", 2), (60, "min", 2)):
        if seconds >= minimum * size or (seconds >= size and seconds % size == 0 and size > 60):
            n = seconds / size
            return f"{round(n) if n >= 9.95 else round(n, 1):g} {unit}"
    return f"{seconds:.1f} s" if seconds < 9.95 and seconds % 1 else f"{seconds:.0f} s"


def format_bytes(n: float) -> str:
    """Return a byte count in binary units: "300 B", "9.8 KiB", "4 MiB"."""
    for unit in ("B", "KiB", "MiB", "GiB"):
        if n < 1000 or unit == "GiB":
            break
        n /= 1024
    return f"{n:.1f} {unit}" if n < 99.95 and round(n, 1) % 1 and unit != "B" else f"{n:.0f} {unit}"


def format_used(stream: Stream) -> str:
    """Return a stream's size, or "? B" if it has changed since the server reported it."""
    return format_bytes(stream.bytes) if stream.record.is_report_current else "? B"


def refusal_reason(answer: Answer) -> str:
    """Return a short reason for a refused publish: the limit that it hit, or else the error text."""
    error = answer.error.lower()
    for part, name in (("per subject", "max per subject"), ("maximum messages", "max_msgs"),
                       ("maximum bytes", "max_bytes"), ("consumer", "max_consumers")):  # fmt: skip
        if part in error:
            return name
    return ERROR_LABELS.get(answer.code, short_name(answer.error, 60))


def describe_end(stream: Stream) -> str:
    """Return how a stream ceased to exist: "was deleted" or "was lost from the server's memory"."""
    return "was lost from the server's memory" if stream.lost else "was deleted"


def format_storage(stream: Stream) -> str:
    """Return a stream's size against its limits, e.g. "16 of 16 messages, 9.8 KiB of 32 KiB"."""
    limits = stream.limits
    messages = pluralize(stream.messages, "message")
    if limits.msgs:
        messages = f"{format_int(stream.messages)} of {pluralize(limits.msgs, 'message')}"
    size = format_used(stream)
    return f"{messages}, {size} of {format_bytes(limits.bytes)}" if limits.bytes else f"{messages}, {size}"


def format_limits(stream: Stream) -> str:
    """Return a stream's retention, limits and origins as text, e.g. "limits, max_msgs 5, discard old"."""
    limits = stream.limits
    parts = [RETENTION_LABELS.get(limits.retention, limits.retention)]
    parts += [f"max_msgs {format_int(limits.msgs)}"] if limits.msgs else []
    parts += [f"max_bytes {format_bytes(limits.bytes)}"] if limits.bytes else []
    parts += [f"max_age {format_duration(limits.age)}"] if limits.age else []
    parts += [f"{format_int(limits.per_subject)} per subject"] if limits.per_subject else []
    if limits.msgs or limits.bytes or limits.per_subject:
        parts.append(f"discard {limits.discard}" + (" per subject" if limits.per_subject_too else ""))
    parts += [f"mirror of {short_name(limits.mirror)}"] if limits.mirror else []
    parts += [f"sources from {join_names([short_name(s) for s in limits.sources])}"] if limits.sources else []
    return ", ".join(parts)


def format_answer(answer: Answer) -> str:
    """Return a publish result as text: "stored as 5", "duplicate of 5" or "rejected: error …"."""
    if answer.what == "refused":
        times = f" {format_int(answer.count)} times" if answer.count > 1 else ""
        return f"rejected{times}: error {answer.code}, {refusal_reason(answer)}"
    return (
        f"stored as {format_int(answer.seq)}"
        if answer.what == "stored"
        else f"duplicate of {format_int(answer.seq)}"
    )


def describe_removal(gone: Gone) -> str:
    """Return a short phrase on why a message was removed."""
    if gone.successor:
        return f"replaced by {format_int(gone.successor)}"
    if gone.why.startswith("new "):
        size = format_bytes(gone.limit) if gone.why == "new max_bytes" else format_int(gone.limit)
        return "over the new limit" + (f" of {size}" if gone.limit else "")
    return TABLE_REASONS.get(gone.why, gone.why) or "reason unknown"


def describe_other_subjects(stream: Stream, named: list[str], rest: list[str]) -> tuple[str, int]:
    """Return the name of the shelf that the subjects `rest` share, and how many messages are on it."""
    count = stream.messages - sum(stream.subjects.get(subject, 0) for subject in named)
    if "" in rest:
        return "other or unknown" if rest[1:] else "unknown", count
    return f"{format_int(sum(subject in stream.subjects for subject in rest))} more", count


def format_position(reader: Reader, short: bool = False) -> str:
    """Return a consumer's status, e.g. "delivered 7, ack floor 5, 3 pending"; `short` abridges it.

    With ack policy "none" acks are not mentioned, and a paused consumer's text ends in ", paused".
    """
    parts = [f"{'at' if short else 'delivered'} {format_int(reader.delivered)}"]
    if reader.ack != "none":
        parts += [] if short else [f"ack floor {format_int(reader.floor)}"]
        if reader.out:
            parts.append(f"{format_int(reader.out)} {'unacked' if short else 'ack pending'}")
    parts.append(f"{format_int(reader.due)} pending")
    return ", ".join(parts) + (", paused" if reader.paused else "")


def describe_slot_status(stream: Stream, slot: Slot) -> str:
    """Return a stored message's status at each consumer, plus any duplicates or marker; "" if none.

    Consumers are mentioned only for work queue and interest streams, and only if they want the subject.
    """
    parts = []
    for reader in stream.readers.values():
        hand = reader.hands.get(slot.seq)
        if stream.limits.retention == "limits" or not reader.wants(slot.subject):
            continue
        if reader.settled(slot.seq):
            is_acked = reader.ack != "none" and hand is not None and hand.state == "acked"
            parts.append(f"{'acked' if is_acked else 'not needed'} by {short_name(reader.name)}")
        elif hand is not None and hand.state == "exhausted":
            parts.append(f"reached max_deliver on {short_name(reader.name)}")
        elif hand is not None:
            client = f" to {short_name(hand.client)}" if hand.client else ""
            parts.append(f"delivered{client}" if stream.limits.retention == "workqueue"
                         else f"ack pending on {short_name(reader.name)}")  # fmt: skip
        elif stream.limits.retention == "interest":
            status = "waiting for" if slot.seq > reader.delivered else "state unknown on"
            parts.append(f"{status} {short_name(reader.name)}")
    if slot.twice:
        parts.append(f"{pluralize(slot.twice, 'duplicate')} not stored")
    if slot.marker:
        parts.append(f"marker: {sanitize_text(slot.marker)}")
    return ", ".join(parts)
