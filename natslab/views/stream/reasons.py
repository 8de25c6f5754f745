"""Why a message left a stream: labels for each reason, and inference when none was reported."""

from __future__ import annotations

from natslab.views.stream.state import Gone, Slot, Stream

#: Short labels, drawn beside a removed message.
SHORT_REASONS = {
    "max_age": "max_age",
    "max_msgs": "max_msgs",
    "max_bytes": "max_bytes",
    "max_msgs_per_subject": "subject limit",
    "ttl": "TTL expired",
    "rollup": "rollup",
    "acked": "acked",
    "terminated": "terminated",
    "no interest": "no consumer",
    "filter changed": "filter changed",
    "skipped": "not copied",
    "consumer deleted": "no consumer",
    "deleted": "deleted",
    "purged": "purged",
    "marker": "marker",
    "new max_msgs": "new limit",
    "new max_bytes": "new limit",
    "new max_msgs_per_subject": "new limit",
    "restart": "restart",
    "lost": "lost",
}
#: Phrases that complete "4 messages ...".
LONG_REASONS = {
    "max_age": "expired (max_age)",
    "max_msgs": "discarded by max_msgs",
    "max_bytes": "discarded by max_bytes",
    "max_msgs_per_subject": "discarded by the per-subject limit",
    "ttl": "expired (TTL)",
    "rollup": "rolled up",
    "acked": "acked",
    "terminated": "terminated",
    "no interest": "had no consumer",
    "filter changed": "removed by a filter change",
    "skipped": "not copied",
    "consumer deleted": "removed with their consumer",
    "deleted": "deleted",
    "purged": "purged",
    "marker": "replaced by a marker",
    "new max_msgs": "discarded by the new max_msgs",
    "new max_bytes": "discarded by the new max_bytes",
    "new max_msgs_per_subject": "discarded by the new per-subject limit",
    "restart": "lost from memory",
    "lost": "lost in an outage",
    "": "removed for an unknown reason",
}
LIMITS = ("max_age", "max_msgs", "max_bytes", "max_msgs_per_subject")


#: Full clauses, for table rows.
TABLE_REASONS = {"no interest": "it had no consumer", "consumer deleted": "its consumer was deleted"}


def guess_reason(stream: Stream, slot: Slot, now: float) -> str:
    """Return the reason whose condition held when a report showed `slot` as removed; "" if none did."""
    limits = stream.limits
    if 0 < stream.expires(slot) <= now:
        return "ttl" if slot.ttl > 0 and (not limits.age or slot.ttl < limits.age) else "max_age"
    # An ack floor proves no ack, because a purge moves it too.
    cells = [r.cells.get(slot.seq) for r in stream.ledger.of_stream(stream.name) if r.wants(slot.subject)]
    if limits.retention != "limits" and cells and all(cell and cell.state == "acked" for cell in cells):
        return "acked"
    if (
        0 < limits.per_subject < stream.subjects.get(slot.subject, 0)
        and limits.per_subject <= stream.reported_messages
    ):
        return "max_msgs_per_subject"
    if limits.discard == "old" and 0 < limits.msgs <= stream.reported_messages:
        return "max_msgs"
    return "max_bytes" if limits.discard == "old" and stream.full == "max_bytes" else ""


def displaced_by(stream: Stream, gone: Gone) -> int:
    """Return the sequence of the message that pushed `gone` over a message count limit; 0 if unknown."""
    if gone.seq != gone.last:
        return 0
    if gone.why == "max_msgs_per_subject":
        limit = stream.limits.per_subject
        after = [s for s in stream.slots.values() if s.seq > gone.seq and s.subject == gone.subject]
        removed = [
            g.seq for g in stream.gone if g.seq > gone.seq and g.subject == gone.subject and g.why == gone.why
        ]
        seqs = sorted([s.seq for s in after] + removed)
    elif gone.why == "max_msgs":
        limit = stream.limits.msgs
        seqs = sorted([*(s for s in stream.slots if s > gone.seq)]
                      + [g.seq for g in stream.gone if g.seq > gone.seq and g.why == gone.why])  # fmt: skip
    else:
        return 0
    return seqs[limit - 1] if 0 < limit <= len(seqs) else 0
