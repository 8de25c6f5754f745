"""Deterministic layout helpers: the same input always gives the same positions."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

Point = tuple[float, float]
Box = tuple[float, float, float, float]  # left, top, right, bottom


def columns(
    preferred: Sequence[float], available: float, gaps: tuple[float, float]
) -> tuple[list[float], float]:
    """Return (column widths, gap) for columns side by side in `available` pixels.

    `gaps` is (minimum, maximum). Each column gets its `preferred` width if the minimum gap still fits, and
    the gap grows up to the maximum. Otherwise the widest columns shrink first.
    """
    if not preferred:
        return [], gaps[1]
    min_gap, max_gap = gaps
    spare = available - sum(preferred)
    if spare >= min_gap * (len(preferred) - 1):
        return list(preferred), min(max_gap, spare / max(1, len(preferred) - 1))
    available -= min_gap * (len(preferred) - 1)
    low, high = 0.0, max(preferred)
    for _ in range(24):
        cap = (low + high) / 2
        if sum(min(w, cap) for w in preferred) > available:
            high = cap
        else:
            low = cap
    return [min(w, low) for w in preferred], min_gap


def overlaps_any(box: Box, taken: Iterable[Box]) -> bool:
    """Return whether `box` overlaps any of the boxes in `taken`."""
    x0, y0, x1, y1 = box
    return any(a < x1 and x0 < c and b < y1 and y0 < d for a, b, c, d in taken)


def crosses(a: Point, b: Point, box: Box) -> bool:
    """Return whether the segment from `a` to `b` passes through `box`; always False if it is vertical."""
    (x0, y0), (x1, y1) = sorted((a, b))
    left, right = max(x0, box[0]), min(x1, box[2])
    if left > right or x0 == x1:
        return False
    ends = [y0 + (y1 - y0) * (x - x0) / (x1 - x0) for x in (left, right)]
    return min(ends) < box[3] and box[1] < max(ends)


def simplify_polyline(points: Sequence[Point]) -> list[Point]:
    """Return the points without duplicates and without the inner points of horizontal or vertical runs."""
    out: list[Point] = []
    for p in points:
        if out and abs(p[0] - out[-1][0]) < 0.01 and abs(p[1] - out[-1][1]) < 0.01:
            continue
        if len(out) >= 2:
            (ax, ay), (bx, by) = out[-2], out[-1]
            if max(abs(ax - bx), abs(bx - p[0])) < 0.01 or max(abs(ay - by), abs(by - p[1])) < 0.01:
                out.pop()
        out.append(p)
    return out
