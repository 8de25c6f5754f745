"""Captions directly under a row of messages, which replace the legend at the simple level."""

from __future__ import annotations

from itertools import groupby
from typing import NamedTuple

from natslab.drawing.layout import Box, overlaps_any
from natslab.drawing.pen import Pen
from natslab.drawing.shapes import px
from natslab.drawing.text import text_width

LINE = 13.0
_EDGE = 8.0  # captions may use most of the scene's margins
_MAX_DROP = 4  # lines by which a caption may move down to find space


class Caption(NamedTuple):
    """The text for the column centred on `x`; a newline marks where it may wrap, and "" is no caption."""

    name: str
    x: float
    text: str


def draw_captions(
    pen: Pen, captions: list[Caption], pitch: float, top: float, width: float, divider: float = 0
) -> float:
    """Draw the captions of adjacent columns below `top` in a scene of this `width`; return where they end.

    Neighbours with the same text share a caption and a bracket. A caption without space moves down, or is
    left out if the row already has its text. Captions keep clear of a vertical line at x = `divider`.
    """
    runs = [list(run) for (text, _), run in groupby(captions, lambda c: (c.text, c.x > divider)) if text]
    taken: list[Box] = []
    written: set[str] = set()
    for run in sorted(runs, key=lambda run: _width(run[0].text.split("\n")) > pitch * len(run)):
        name, text, middle = run[0].name, run[0].text, (run[0].x + run[-1].x) / 2
        lines = [text.replace("\n", " ")]
        if _width(lines) > pitch * len(run):
            lines = text.split("\n")
        half = _width(lines) / 2
        x = max(middle, divider + half + 1) if middle > divider else min(middle, divider - half - 1)
        x = min(max(x, _EDGE + half), width - _EDGE - half)
        tops = [top + 8 + LINE * i for i in range(1 if text in written else _MAX_DROP + 1)]
        boxes = [(x - half, y + 1, x + half, y + LINE * len(lines) - 1) for y in tops]
        box = next((box for box in boxes if not overlaps_any(box, taken)), None)
        if box is None:
            continue
        taken.append(box)
        written.add(text)
        if len(run) > 1:
            a, b = px(run[0].x - pitch * 0.36), px(run[-1].x + pitch * 0.36)
            pen.path(f"{name}/span", f"M{a} {px(top)}V{px(top + 4)}H{b}V{px(top)}", "edge ink3 none")
        if box is not boxes[0]:
            pen.path(f"{name}/stem", f"M{px(middle)} {px(top + 4)}V{px(box[1] - 1)}", "edge line")
        for i, line in enumerate(lines):
            pen.label(f"{name}/{i}", x, box[1] + 10 + LINE * i, line, "t12 ink2 middle halo")
    return max((box[3] + 3 for box in taken), default=top)


def _width(lines: list[str]) -> float:
    """Return the pixels that a caption needs, including a little space beside it."""
    return max(text_width(line, "t12") + (4 if line[-1:].isdigit() else 1) for line in lines)
