"""Captions directly under a row of dots."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import groupby
from typing import NamedTuple

from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import text_width
from natslab.views._columns import Column

_LINE, _APART = 16.0, 14.0  # from one line of captions to the next, and between two on a line


class _Caption(NamedTuple):
    """A text from x = `left` to `right` on one of the lines, for the adjacent `columns`."""

    text: str
    columns: list[Column]
    left: float
    right: float
    line: int


def draw_captions(key: str, texts: Iterable[tuple[Column, str]]) -> Element:
    """Return short texts under their columns. Neighbours with the same text share it, under a bracket.

    A caption without room moves down a line, or is left out if the row already has its text.
    """
    runs = [(text, [column for column, _ in run]) for text, run in groupby(texts, lambda each: each[1])]

    def measure(available: float) -> Block:
        placed: list[_Caption] = []
        for text, columns in runs:
            width = text_width(text, "t12")
            middle = (columns[0].left + columns[-1].left + columns[-1].width) / 2
            left = max(0.0, min(middle - width / 2, available - width))
            taken = {c.line for c in placed if c.left < left + width + _APART and left - _APART < c.right}
            line = min(set(range(len(taken) + 1)) - taken)
            if text and not (line and any(each.text == text for each in placed)):
                placed.append(_Caption(text, columns, left, left + width, line))
        height = max((6 + _LINE * (each.line + 1) for each in placed), default=0)
        return boxes.figure(height, lambda at: _draw(key, placed, at))(available)

    return measure


def _draw(key: str, captions: list[_Caption], at: Frame) -> Iterator[Mark]:
    for text, columns, left, _, line in captions:
        name, y = f"{key}/{columns[0].first}", at.top + 6 + _LINE * line
        a, b = at.left + columns[0].left + 4, at.left + columns[-1].left + columns[-1].width - 4
        d = f"M{px(a)} {px(at.top)}V{px(at.top + 4)}H{px(b)}V{px(at.top)}"
        x = (a + b) / 2
        if line and not any(c.line < line and c.left - 2 < x - at.left < c.right + 2 for c in captions):
            d += f"M{px(x)} {px(at.top + 4)}V{px(y)}"
        yield path(f"{name}/span", d, "edge ink3 none")
        yield label(name, at.left + left, y + 12, text, "t12 ink2")
