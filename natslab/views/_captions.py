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


class Note(NamedTuple):
    """Lines that fit under one column, such as a payload. The first has the `key`."""

    key: str
    column: Column
    lines: list[str]


class _Caption(NamedTuple):
    """A text from x = `left` to `right` on one of the lines, for the adjacent `columns`."""

    text: str
    columns: list[Column]
    left: float
    right: float
    line: int
    note_key: str = ""


def draw_captions(key: str, texts: Iterable[tuple[Column, str]], notes: Iterable[Note] = ()) -> Element:
    """Return short texts under their columns. Neighbours with the same text share it, under a bracket.

    A caption without room moves down a line, or is left out if the row already has its text. `notes` come
    first, and have no bracket.
    """
    runs = [(text, [column for column, _ in run]) for text, run in groupby(texts, lambda each: each[1])]
    fixed = []
    for note in notes:
        for i, text in enumerate(note.lines):
            middle, half = note.column.left + note.column.width / 2, text_width(text, "t12") / 2
            fixed.append(_Caption(text, [], middle - half, middle + half, i, note.key + "/2" * i))

    def measure(available: float) -> Block:
        placed = list(fixed)
        for text, columns in runs:
            width = text_width(text, "t12")
            middle = (columns[0].left + columns[-1].left + columns[-1].width) / 2
            left = max(0.0, min(middle - width / 2, available - width))
            taken = {c.line for c in placed if c.left < left + width + _APART and left - _APART < c.right}
            line = min(set(range(len(taken) + 1)) - taken)
            if text and not (line and any(each.text == text for each in placed)):
                placed.append(_Caption(text, columns, left, left + width, line))
        height = max((5 + _LINE * (each.line + 1) for each in placed), default=0)
        return boxes.figure(height, lambda at: _draw(key, placed, at))(available)

    return measure


def _draw(key: str, captions: list[_Caption], at: Frame) -> Iterator[Mark]:
    for text, columns, left, right, line, note_key in captions:
        y, middle = at.top + 5 + _LINE * line, at.left + (left + right) / 2
        if note_key:
            yield label(note_key, middle, y + 12, text, "t12 middle")
            continue
        a, b = at.left + columns[0].left + 4, at.left + columns[-1].left + columns[-1].width - 4
        d, x = f"M{px(a)} {px(at.top)}V{px(at.top + 4)}H{px(b)}V{px(at.top)}", (a + b) / 2
        if line and not any(c.line < line and c.left - 2 < x - at.left < c.right + 2 for c in captions):
            d += f"M{px(x)} {px(at.top + 4)}V{px(y)}"
        yield path(f"{key}/{columns[0].first}/span", d, "edge ink3 none")
        yield label(f"{key}/{columns[0].first}", middle, y + 12, text, "t12 ink3 middle")
