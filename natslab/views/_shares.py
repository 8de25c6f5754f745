"""Describe how messages were divided among their receivers."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.text import short_name


def format_shares(shares: list[tuple[str, int]], plural: str) -> list[str]:
    """Return a clause for each of up to two (name, count) pairs; for more, one with their range."""
    if len(shares) <= 2:
        return [f"{short_name(name)} got {format_int(count)}" for name, count in shares]
    counts = [count for _, count in shares]
    spread = " to ".join(map(format_int, sorted({min(counts), max(counts)})))
    return [f"each of {len(shares)} {plural} got {spread}"]
