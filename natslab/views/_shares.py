"""Count messages for the views of subscriptions: their shares, and the subjects of a batch."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.text import short_name
from natslab.tape.event import Many


def format_shares(shares: list[tuple[str, int]], plural: str) -> list[str]:
    """Return a clause for each of up to two (name, count) pairs; for more, one with their range."""
    if len(shares) <= 2:
        return [f"{short_name(name)} got {format_int(count)}" for name, count in shares]
    counts = [count for _, count in shares]
    spread = " to ".join(map(format_int, sorted({min(counts), max(counts)})))
    return [f"each of {len(shares)} {plural} got {spread}"]


def list_subjects(batch: Many) -> list[str]:
    """Return the subjects of a published batch: its own, or samples if its client pooled many under ">".

    The samples are complete if there are fewer than MAX_BATCH_SAMPLES.
    """
    return batch.first if batch.subject == ">" and batch.first else [batch.subject]
