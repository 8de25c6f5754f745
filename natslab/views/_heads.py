"""The boxes with names above the lifelines of the requests and sequence views."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import MARGIN, Mark
from natslab.drawing.shapes import px
from natslab.drawing.text import sanitize_text, text_width

_MIN_BOX, _MAX_BOX, _GAP, _PADDING = 44.0, 230.0, 6.0, 7.0
_MIN_WRAP = 110.0  # width below which a box moves up instead of wrapping its name


class Head(NamedTuple):
    """The box with a name above the lifeline at `x`. Its marks are `key`, `key`/name and `key`/role."""

    key: str
    x: float
    name: str
    role: str = ""
    title: str = ""
    paint: str = "edge line base-panel"
    font: str = "t13 w6"


def draw_heads(heads: Sequence[Head], width: float, top: float) -> tuple[list[Mark], float]:
    """Return the boxes above some lifelines in a scene of this `width`, and the y at which those begin.

    A long name wraps. A box that has no room beside its neighbour moves up, and a stem leads down from it.
    """
    heads = sorted(heads, key=lambda head: head.x)
    edges = [MARGIN - 8, *((a.x + b.x) / 2 for a, b in pairwise(heads)), width - MARGIN + 8]
    levels: list[list[tuple[Head, Element, float, float]]] = []
    for head, (low, high) in zip(heads, pairwise(edges), strict=False):
        name = boxes.text(f"{head.key}/name", head.name or "unnamed", head.font, "middle")
        content = boxes.stack(name, boxes.text(f"{head.key}/role", head.role, "t12 ink3", "middle"), gap=-2)
        box = boxes.panel(f"{head.key}/box", content, head.paint, padding=(_PADDING, 4), radius=6)
        needed = max(text_width(sanitize_text(head.name), head.font), text_width(head.role, "t12"))
        size, room = min(max(_MIN_BOX, needed + 2 * _PADDING + 1), _MAX_BOX), high - low - _GAP
        if room >= max(_MIN_WRAP, needed / 2.2):  # up to three lines
            size = min(size, room)
        low, high = (low + _GAP / 2, high - _GAP / 2) if size <= room else (edges[0], edges[-1])
        left = min(max(head.x - size / 2, min(low, head.x - 10)), max(high, head.x + 10) - size)
        level = next((each for each in levels if sum(each[-1][2:]) + 2 <= left), None)
        if level is None:
            levels.append(level := [])
        level.append((head, boxes.group(head.key, box, title=head.title), left, size))
    pen, ends, y = Pen(), [], top
    for level in reversed(levels):
        heights = [element(size).height for _, element, _, size in level]
        y += max(heights)
        for (head, element, left, size), height in zip(level, heights, strict=True):
            ends.append((head, boxes.put(pen, element, left, y - height, size)))
            if levels[1:]:  # other stems pass behind it, so its own is marked
                pen.path(f"{head.key}/foot", f"M{px(head.x)} {px(y)}V{px(y + 5)}", "edge ink2", 2.5)
        y += 8 * bool(levels[1:])
    stems = (
        path(f"{h.key}/stem", f"M{px(h.x)} {px(end)}V{px(y)}", "edge line") for h, end in ends if end < y
    )
    return [*stems, *pen.marks], y
