"""Small marks of the requests scene: lines, bars and outcome icons."""

from __future__ import annotations

from typing import Any

from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, path, rect
from natslab.drawing.scene import Mark, Path, Rect
from natslab.drawing.shapes import translate_path


def draw_line(key: str, a: Point, b: Point, classes: str, **attrs: Any) -> Path:
    """Return a straight path mark from `a` to `b`."""
    return path(key, f"M{a[0]:.2f} {a[1]:.2f}L{b[0]:.2f} {b[1]:.2f}", classes, **attrs)


def draw_bar(key: str, x: float, y: float, end: float, **attrs: Any) -> Rect:
    """Return a thin activity bar along the lifeline at `x`, from `y` down to `end`."""
    return rect(key, x - 2.5, y, 5, end - y, "flight fill", 2.5, **attrs)


def draw_outcome(key: str, outcome: str, x: float, y: float) -> list[Mark]:
    """Return the marks of an outcome's icon centred on (x, y): a tick, cross, ring or question mark."""
    pen, symbol_classes = Pen(key), "edge ground round none"
    if outcome == "answered":
        pen.circle("sign", x, y, 7.5, "done fill")
        pen.path("check", translate_path("M-3.25 0.25L-0.87 2.75L3.38 -2.37", x, y), symbol_classes, 1.5)
    elif outcome in ("no responders", "ignored", "error"):
        pen.rect("sign", x - 6.75, y - 6.75, 13.5, 13.5, "dead fill", 1.5)
        pen.path("cross", translate_path("M-3 -3L3 3M3 -3L-3 3", x, y), symbol_classes, 1.5)
    elif outcome == "waiting":
        pen.circle("sign", x, y, 6.5, "flight edge base-ground", 2)
    else:
        pen.rect("ground", x - 7.5, y - 7.5, 15, 15, "ground fill")
        box = "M5 -7.5H-4.5A3 3 0 0 0 -7.5 -4.5V4.5A3 3 0 0 0 -4.5 7.5H5"
        pen.path("sign", translate_path(box, x, y), "edge ink round none", 1.5)
        pen.label("what", x + 0.8, y + 4.3, "?", "t12 w6 middle")
    return pen.marks
