"""Place labels on the ring without overlap, using the first free one of several positions."""

from __future__ import annotations

import re

from natslab.drawing.layout import Box, overlaps_any
from natslab.drawing.pen import label
from natslab.drawing.scene import Mark, Text
from natslab.drawing.text import text_width

Spot = tuple[float, float, str]  # x, baseline, and alignment: "", "middle" or "end"
Runs = list[tuple[str, str]]


class LabelPlacer:
    """Tracks the occupied rectangles between the x limits `left` and `right`, and places labels."""

    def __init__(self, left: float, right: float) -> None:
        self.left = left
        self.right = right
        self.taken: list[Box] = []

    def reserve(self, x0: float, y0: float, x1: float, y1: float) -> None:
        """Mark a rectangle as occupied."""
        self.taken.append((x0, y0, x1, y1))

    def is_free(self, x0: float, y0: float, x1: float, y1: float) -> bool:
        """Return whether a rectangle is within the x limits and overlaps nothing reserved."""
        return self.left <= x0 and x1 <= self.right and not overlaps_any((x0, y0, x1, y1), self.taken)

    def place(self, key: str, text: str, classes: str, spots: list[Spot]) -> Text | None:
        """Return a label at the first free spot and reserve its space; None if no spot is free."""
        for x, y, align in spots:
            box = text_bounds([(text, classes)], x, y, align)
            if self.is_free(*box):
                self.reserve(*box)
                return label(key, x, y, [(text, f"{classes} {align} halo".strip())])
        return None

    def place_block(self, key: str, lines: Runs, spots: list[Spot]) -> list[Mark]:
        """Return stacked labels at the first spot where all fit and reserve their space; [] if none.

        Each of `lines` is a (text, classes) pair and becomes one label.
        """
        for x, y, align in spots:
            boxes = [text_bounds([line], x, y + 17 * i, align) for i, line in enumerate(lines)]
            if all(self.is_free(*box) for box in boxes):
                for box in boxes:
                    self.reserve(*box)
                return [
                    label(f"{key}/{i}", x, y + 17 * i, [(text, f"{classes} {align} halo".strip())])
                    for i, (text, classes) in enumerate(lines)
                ]
        return []

    def place_with_detail(self, key: str, runs: Runs, detail: str, spot: Spot) -> list[Mark]:
        """Return a label at `spot` and `detail` below it, shifted inside the limits; reserve their space.

        An empty text gets no label. Overlaps are not checked.
        """
        x, y, align = spot
        marks: list[Mark] = []
        for i, (line, base) in enumerate(((runs, y), ([(detail, "t12 ink2")], y + 17))):
            if not line[0][0]:
                continue
            x0, y0, x1, y1 = text_bounds(line, x, base, align)
            shift = max(0.0, self.left - x0) - max(0.0, x1 - self.right)
            self.reserve(x0 + shift, y0, x1 + shift, y1)
            drawn = [(text, f"{classes} halo") for text, classes in line]
            drawn[0] = (drawn[0][0], f"{drawn[0][1]} {align}".strip())
            pos = (round(x + shift, 2), round(base, 2))
            marks.append(label(f"{key}{'/detail' if i else ''}", pos[0], pos[1], drawn))
        return marks


def text_bounds(runs: Runs, x: float, y: float, align: str) -> Box:
    """Return the bounding box (left, top, right, bottom) of a line of text at baseline (x, y)."""
    width = sum(text_width(text, classes) for text, classes in runs)
    size = max(int(m[1]) for _, c in runs for m in [re.search(r"t(\d\d)", c)] if m)
    left = x - (width / 2 if align == "middle" else width if align == "end" else 0)
    return left, y - 0.78 * size, left + width, y + 0.24 * size


def abbreviate_names(peers: list[str], max_width: float) -> dict[str, str]:
    """Map each peer to a unique abbreviation that fits `max_width` px, or all to "" if there is none."""
    for shorten in (str, lambda p: p.rsplit("-", 1)[-1], initials):
        short = {p: shorten(p) for p in peers}
        if len(set(short.values())) == len(peers) and all(
            text_width(s, "t12 w6") <= max_width for s in short.values()
        ):
            return short
    return dict.fromkeys(peers, "")


def initials(name: str) -> str:
    """Return a server name's first letter and trailing digits, e.g. "E1" for "EAST-n1"."""
    return name[:1] + name[len(name.rstrip("0123456789")) :]
