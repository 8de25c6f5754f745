"""Glyphs shared by several views and the legend, so that the same meaning always looks the same."""

from __future__ import annotations

import math
from typing import Any

from natslab.drawing.pen import Pen, circle, path, rect
from natslab.drawing.scene import Circle, Mark
from natslab.drawing.shapes import cross, px, translate_path

ON = "edge ground round none"  # classes for strokes drawn on top of a filled glyph


def legend_glyph(glyph: str, key: str, x: float, y: float, classes: str) -> list[Mark]:
    """Return the marks of a glyph named in `scene.Legend`, 14 px wide and centred on (x, y).

    "line" and any unknown name give a horizontal line.
    """

    def shape(d: str, classes: str = classes, width: float = 1, part: str = "g", **extra: Any) -> Mark:
        """Return a path mark for `d`, moved from the origin to the glyph's centre."""
        return path(f"{key}/{part}", translate_path(d, x, y), classes, width, **extra)

    def disc(r: float, classes: str = classes, width: float = 1) -> Mark:
        """Return a circle mark of radius `r` at the glyph's centre."""
        return circle(f"{key}/g", x, y, r, classes, width)

    ink = "edge ink none"
    square = rect(f"{key}/g", x - 6, y - 6, 12, 12, classes, 2.5)
    match glyph:
        case "circle":
            return [disc(6)]
        case "tick":
            return [disc(6), shape("M-3 0.2L-0.8 2.4L3 -2.2", ON, 1.5, "s")]
        case "half":
            full = shape("M-6 0H6A6 6 0 0 1 -6 0Z", part="s")
            return [disc(6, classes.replace("fill", "edge none"), 1.5), full]
        case "number":
            return [disc(6.5), shape("M-1.8 -1.6L0.3 -3.1V3.4", ON, 1.4, "s")]
        case "ring":
            return [disc(5.5, width=1.5)]
        case "plus":
            return [disc(5.5, width=1.5), shape("M-2.8 0H2.8M0 -2.8V2.8", ink, 1.5, "s")]
        case "dot":
            return [disc(2.5)]
        case "arc":
            return [
                shape("M0 -6A6 6 0 0 1 5.2 3", width=3),
                shape("M5.2 3A6 6 0 1 1 0 -6", ink, 3, "rest", opacity=0.2),
                shape("M3 1.7L7.4 4.3", ink, part="tick"),
            ]
        case "square":
            return [square]
        case "cross":
            return [square, shape("M-2.4 -2.4L2.4 2.4M2.4 -2.4L-2.4 2.4", ON, 1.5, "s")]
        case "box":
            box = "M6 -6H-4A2 2 0 0 0 -6 -4V4A2 2 0 0 0 -4 6H6"
            question = "M-1.7 -1.7A2.1 2.1 0 1 1 0.4 0.3V1.3M0.4 3.4V3.6"
            return [shape(box, width=1.5), shape(question, "edge ink round none", 1.4, "s")]
        case "bar":
            return [rect(f"{key}/g", x - 7, y - 5, 9, 10, classes, 2), shape("M5 -7.5V7.5", ink, 2, "s")]
        case "lost":
            return [shape("M-4 -4L4 4M4 -4L-4 4", width=2)]
        case "triangle":
            return [shape("M0 -6L6 5.5H-6Z")]
        case "diamond":
            return [shape("M0 -7L7 0L0 7L-7 0Z")]
        case "hourglass":
            return [shape("M-4 -5.5H4L-4 5.5H4Z", width=1.25)]
        case "eye":
            return [
                shape("M-7 0C-3.5 -6 3.5 -6 7 0C3.5 6 -3.5 6 -7 0Z", width=1.25, part="s"),
                disc(2, "fill ink"),
            ]
        case "wall":
            return [shape("M0 -9.5V9.5")]
        case "twin":
            return [shape("M-5 -2.5H5M-5 2.5H5", width=2)]
        case "dashed":
            return [shape("M-7 0H7", width=2.5, dash="4 3")]
    return [shape("M-7 0H7", width=2.5)]


def port(key: str, x: float, y: float, strong: bool = True, r: float = 4.5) -> Circle:
    """Return the small hollow circle where a message path begins or ends; faint unless `strong`."""
    ink, width = ("ink2", 1.5) if strong else ("ink3", 1)
    return circle(key, x, y, r, f"edge {ink} base-ground", width)


def pips(key: str, x: float, y: float, count: int, total: int, height: float = 9) -> list[Mark]:
    """Return a gauge of `total` small bars starting at (x, y), 7 px apart, with the first `count` filled."""
    return [
        rect(f"{key}/{i}", x + 7 * i, y, 5, height, "fill ink" if i < count else "fill line", 1)
        for i in range(total)
    ]


def message(
    key: str, state: str, x: float, y: float, r: float, *, level: float | None = None, small: bool = False
) -> list[Mark]:
    """Return the marks for a message's delivery `state` (e.g. "acked", "flight"), centred on (x, y).

    `level` is the fraction (0 to 1) of the ack wait or nak delay that is left; None if unknown. `small`
    shrinks a finished message, so that it recedes. An unknown state gives a stored message's hollow circle.
    """
    if state in ("acked", "settled"):
        return _acked_glyph(key, x, y, r * 0.72 if small else r * 1.05, tick=not small and r >= 6)
    if state in ("terminated", "exhausted"):
        return _dead_glyph(key, state, x, y, r * 0.73 if small else r * 0.975)
    if state in ("nak", "expired"):
        return _retry_glyph(key, state, x, y, r, level)
    if state == "flight":
        return _in_flight_glyph(key, x, y, r, level)
    if state == "removed":
        return [circle(f"{key}/o", x, y, r * 0.72, "line fill")]
    if state == "unseen":
        return [circle(f"{key}/o", x, y, r * 0.75, "edge ink3 base-ground", dash="2 2")]
    return [circle(f"{key}/o", x, y, r * 0.75, "edge stored base-ground", 1.75)]


def _acked_glyph(key: str, x: float, y: float, r: float, *, tick: bool) -> list[Mark]:
    """Return the marks of an acked message: a filled circle, with a check mark if `tick`."""
    pen = Pen(key)
    pen.circle("o", x, y, r, "done fill")
    if tick:
        s = r / 8.4
        d = f"M{px(x - 3.6 * s)} {px(y + 0.2 * s)}L{px(x - s)} {px(y + 2.9 * s)}"
        pen.path("tick", f"{d}L{px(x + 3.9 * s)} {px(y - 2.7 * s)}", ON, 1.7)
    return pen.marks


def _dead_glyph(key: str, state: str, x: float, y: float, half: float) -> list[Mark]:
    """Return a filled square with a cross if `state` is "terminated", else with an exclamation mark."""
    pen = Pen(key)
    pen.path("o", _square(x, y, half, min(2.5, half / 2)), "dead fill")
    if state == "terminated":
        pen.path("x", cross(x, y, half * 0.42), ON, max(1.2, half / 4.2))
    else:
        pen.path("bang", f"M{px(x)} {px(y - half * 0.54)}V{px(y + half * 0.1)}", ON, max(1.3, half / 4))
        pen.circle("dot", x, y + half * 0.52, half / 6, "fill ground")
    return pen.marks


def _square(x: float, y: float, h: float, r: float) -> str:
    """Return the SVG path of a rounded square with half-side `h`; as a path, its selection ring is round."""
    a, b, c, d = x - h, x + h, y - h, y + h
    arc = f"A{px(r)} {px(r)} 0 0 1"
    return (
        f"M{px(a + r)} {px(c)}H{px(b - r)}{arc} {px(b)} {px(c + r)}V{px(d - r)}{arc} {px(b - r)} {px(d)}"
        f"H{px(a + r)}{arc} {px(a)} {px(d - r)}V{px(c + r)}{arc} {px(a + r)} {px(c)}Z"
    )


def _triangle(x: float, y: float, r: float) -> str:
    """Return the SVG path of an upward-pointing triangle centred on (x, y)."""
    half, low = 1.04 * r, px(y + 0.8 * r)
    return f"M{px(x)} {px(y - 0.98 * r)}L{px(x + half)} {low}L{px(x - half)} {low}Z"


def _retry_glyph(key: str, state: str, x: float, y: float, r: float, level: float | None) -> list[Mark]:
    """Return the triangle of an expired or nak'd message; its top `level` (remaining delay) is hollow.

    An expired one ignores `level`, is styled as inferred, and gets a "≈" label if `r` is at least 6.
    """
    width = 1.75 if r >= 6 else 1.25
    if state == "expired":
        pen = Pen(key)
        pen.path("o", _triangle(x, y, r), "retry fill edge inferred round", width)
        if r >= 6:
            pen.label("about", x + 0.66 * r, y - 4, "≈", "t12 ink2")
        return pen.marks
    if level is None or level <= 0.02:
        return [path(f"{key}/o", _triangle(x, y, r), "retry fill edge round", width)]
    # What is left of the delay is the hollow part at the top.
    top, low = y - 0.98 * r, y + 0.8 * r
    cut = top + (low - top) * min(1.0, level)
    half = 1.04 * r * (cut - top) / (low - top)
    foot = 1.04 * r
    full = f"M{px(x - half)} {px(cut)}L{px(x + half)} {px(cut)}L{px(x + foot)} {px(low)}"
    return [
        path(f"{key}/o", _triangle(x, y, r), "retry edge base-ground round", width),
        path(f"{key}/level", f"{full}L{px(x - foot)} {px(low)}Z", "retry fill level"),
    ]


def _in_flight_glyph(key: str, x: float, y: float, r: float, level: float | None) -> list[Mark]:
    """Return the marks of an unacked message: a ring filled up to `level`, or as inferred if None."""
    ring = circle(f"{key}/o", x, y, r, "flight edge base-ground", 1.75 if r >= 6 else 1.25)
    if level is None:
        return [ring, circle(f"{key}/level", x, y, r, "flight fill inferred")]
    level = min(1.0, max(0.0, level))
    if level >= 0.985:
        return [ring, circle(f"{key}/level", x, y, r, "flight fill")]
    if level <= 0.015:
        return [ring]
    height = y + r - 2 * r * level  # y of the fill level
    half = math.sqrt(max(0.0, r * r - (height - y) ** 2))
    large = 1 if level > 0.5 else 0
    d = f"M{px(x - half)} {px(height)}A{px(r)} {px(r)} 0 {large} 0 {px(x + half)} {px(height)}Z"
    return [ring, path(f"{key}/level", d, "flight fill level")]
