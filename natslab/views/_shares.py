"""Count messages for the views of subscriptions: shares, lower bounds, and the subjects of a batch."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import short_name
from natslab.tape.event import Many


def format_shares(shares: list[tuple[str, int]], plural: str) -> list[str]:
    """Return a clause for each of up to two (name, count) pairs; for more, one with their range."""
    if len(shares) <= 2:
        return [f"{short_name(name)} got {format_int(count)}" for name, count in shares]
    counts = [count for _, count in shares]
    spread = " to ".join(map(format_int, sorted({min(counts), max(counts)})))
    return [f"each of {len(shares)} {plural} got {spread}"]


def format_count(count: int, noun: str, *, is_partial: bool) -> str:
    """Return "3 clients", or "at least 3 clients" if they were counted in a list that may lack some."""
    return "at least " * is_partial + pluralize(count, noun)


def list_subjects(batch: Many) -> list[str]:
    """Return the subjects of a published batch: its own, or samples if its client pooled many under ">".

    The samples are complete if there are fewer than the client's limit.
    """
    return batch.first if batch.subject == ">" and batch.first else [batch.subject]
