"""How a message looks: a dot with its number, and a ring for its timer."""

from __future__ import annotations

from natslab.drawing.pen import Pen
from natslab.drawing.shapes import arc_path
from natslab.drawing.text import text_width


def draw_face(
    pen: Pen,
    x: float,
    y: float,
    r: float,
    text: str,
    colour: str,
    *,
    font: str = "t12",
    width: float = 0,
    note: str = "",
) -> None:
    """Draw a message as a dot with `text` in it, and a small `note` below that.

    `colour` is that of a state, or "ghost" for a message that was removed. A `width` above the diameter
    stretches the dot.
    """
    paint = {"stored": "edge stored base-panel2", "ghost": "ghost"}.get(colour, f"fill {colour}")
    ink = {"stored": "", "ghost": " ink3"}.get(colour, f" on {colour}")
    if width > 2 * r:
        pen.rect("o", x - width / 2, y - r, width, 2 * r, paint, r)
    else:
        pen.circle("o", x, y, r, paint)
    is_tight = len(text) > 2 and text_width(text, f"{font} w6") > max(width, 2 * r) - 4
    base = y + round(int(font[1:]) * 0.35) - 6 * bool(note)
    pen.label("n", x, base, text, f"{'t12 w5' if is_tight else f'{font} w6'}{ink} middle")
    if note:
        classes = f"t12{ink or ' ink2'} middle"
        pen.label("note", x, base + 13, note, classes, max_width=max(width, 2 * r) - 6)


def draw_timer(pen: Pen, x: float, y: float, r: float, colour: str, span: tuple[float, float]) -> None:
    """Draw a ring around a dot of radius `r`, which fills between these tape seconds."""
    ring = arc_path(x, y, r + 2.25, 0, 0.9999)
    pen.path("track", ring, "edge odd", 2)
    pen.path("timer", ring, f"edge {colour}", 2, span=(round(span[0], 3), round(span[1], 3)))
