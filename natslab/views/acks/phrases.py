"""Phrases about a consumer's counts and messages, for the acks view's picture, summary and table."""

from __future__ import annotations

from natslab._util.text import format_int, join_names
from natslab.tape.ledger.records import Cell, Consumer
from natslab.views._counts import Count
from natslab.views.acks import analysis
from natslab.views.acks.state import State, compute_totals

STATE_LABELS = {
    "flight": "ack pending",
    "nak": "nak, awaiting redelivery",
    "expired": "ack wait expired",
    "acked": "acked",
    "terminated": "terminated",
    "removed": "removed from the stream",
    "exhausted": "reached max_deliver",
    "stored": "pending",
    "settled": "no longer pending",
}
#: Saved notebooks compare the headline and the table, so these keep their own name for a counter.
TEXT_COUNTERS = {**analysis.COUNTERS, "stored": "unprocessed"}


def format_messages(seqs: list[int]) -> str:
    """Return sequences as text: "Message 6", "Messages 6 and 9", "Messages 6, 7, 8 and others"."""
    if len(seqs) == 1:
        return f"Message {format_int(seqs[0])}"
    if len(seqs) <= 4:
        return f"Messages {join_names([format_int(s) for s in seqs])}"
    if seqs[0] > 9_999:
        return f"Messages {format_int(seqs[0])} and others"
    return f"Messages {', '.join(format_int(s) for s in seqs[:3])} and others"


def format_counts(state: State, consumer: Consumer, *, for_table: bool = False) -> str:
    """Return a consumer's counts as text, e.g. "ack floor 5, delivered 16, 6 of 8 ack pending".

    Undelivered messages are "pending" as in the drawing, or "stored" with `for_table`.
    """
    totals = compute_totals(state, consumer)
    counters = TEXT_COUNTERS if for_table else analysis.COUNTERS
    limit = f" of {format_int(consumer.limit)}" if consumer.limit > 0 else ""
    parts = [
        f"ack floor {format_int(consumer.floor)}",
        f"delivered {format_int(consumer.delivered)}",
        f"{format_int(totals.ack_pending)}{limit} ack pending",
    ]
    excess = consumer.pending - consumer.limit if consumer.limit > 0 else 0
    for count, name in (
        (excess + 1 if excess > 0 else 0, "to ack before the next delivery"),
        (totals.redelivered, "redelivered"),
        (totals.stored, "stored" if for_table else "pending"),
        (analysis.count_acked_ahead(consumer), "acked above the ack floor"),
        (totals.acked, label_status(consumer, "acked")),
        (totals.terminated, "terminated"),
        (totals.removed, "removed from the stream"),
        (totals.exhausted, "reached max_deliver"),
    ):
        if count:
            is_lower_bound = totals.unknown > 0 and name.startswith("acked")
            parts.append(f"{Count(count, not is_lower_bound).format()} {name}")
    if totals.unknown:
        parts.append(f"{'at most ' * (not totals.is_exact)}{format_int(totals.unknown)} no longer pending")
    if consumer.resumes and consumer.dseq:
        parts[-1] += " (counted since its reset)"
    for key, (server, _) in analysis.find_mismatches(state, consumer).items():
        parts.append(f"the server reports {format_int(server)} {counters[key]}")
    return ", ".join(parts)


def label_status(consumer: Consumer, status: str) -> str:
    """Return a message's status in words. Without an ack policy, nobody has acked it."""
    return "needed no ack" if status == "acked" and consumer.ack == "none" else STATE_LABELS[status]


def label_cell(consumer: Consumer, cell: Cell, now: float) -> str:
    """Return a cell's state in words."""
    if cell.state == "nak" and consumer.last_chance(cell):
        return "nak of the last delivery"
    return label_status(consumer, consumer.shown(cell, now))


def format_attempt(consumer: Consumer, attempt: int) -> str:
    """Return an attempt number as "2 of 3", or as "2" if the consumer has no max_deliver."""
    return f"{attempt} of {consumer.max_deliver}" if consumer.max_deliver > 0 else str(attempt)
