"""The icons of the KV picture: eyes, hourglasses, ticks and crosses."""

from __future__ import annotations

from natslab.drawing.pen import circle, path, rect
from natslab.drawing.scene import Mark, Path
from natslab.drawing.shapes import px


def draw_eye(key: str, x: float, y: float, open_: bool = True) -> list[Mark]:
    """Return the marks of an open or closed eye, 20 px wide, centred on (x, y)."""
    lid = f"M{px(x - 10)} {px(y)}C{px(x - 5)} {px(y - 8)} {px(x + 5)} {px(y - 8)} {px(x + 10)} {px(y)}"
    low = f"C{px(x + 5)} {px(y + 8)} {px(x - 5)} {px(y + 8)} {px(x - 10)} {px(y)}Z"
    if not open_:
        shut = f"M{px(x - 10)} {px(y)}C{px(x - 5)} {px(y + 6)} {px(x + 5)} {px(y + 6)} {px(x + 10)} {px(y)}"
        return [path(f"{key}/lid", shut, "edge ink3 none round", 1.5)]
    return [
        path(f"{key}/lid", lid + low, "edge ink base-ground round", 1.5),
        circle(f"{key}/pupil", x, y, 3, "fill ink"),
    ]


def draw_cross(key: str, x: float, y: float, r: float, classes: str, width: float = 1.75) -> Path:
    """Return a ✕ of radius `r` centred on (x, y)."""
    d = f"M{px(x - r)} {px(y - r)}L{px(x + r)} {px(y + r)}M{px(x - r)} {px(y + r)}L{px(x + r)} {px(y - r)}"
    return path(key, d, f"{classes} round none", width)


def draw_tick(key: str, x: float, y: float, classes: str, width: float = 1.75, r: float = 3.4) -> Path:
    """Return a ✓ centred on (x, y)."""
    d = f"M{px(x - r)} {px(y + 0.2)}L{px(x - r / 4)} {px(y + r * 0.75)}L{px(x + r)} {px(y - r * 0.75)}"
    return path(key, d, f"{classes} round none", width)


def draw_accepted(key: str, x: float, y: float) -> list[Mark]:
    """Return the marks of a ✓ on a disc, centred on (x, y)."""
    disc = circle(f"{key}/disc", x, y, 7.5, "done fill")
    return [disc, draw_tick(f"{key}/tick", x, y, "edge ground")]


def draw_refused(key: str, x: float, y: float) -> list[Mark]:
    """Return the marks of a ✕ on a square, centred on (x, y)."""
    box = rect(f"{key}/box", x - 7.5, y - 7.5, 15, 15, "dead fill", 2.5)
    return [box, draw_cross(f"{key}/cross", x, y, 3, "edge ground")]


def draw_hourglass(key: str, x: float, y: float, classes: str = "edge ink2") -> Path:
    """Return an hourglass, 8 by 11 px, centred on (x, y)."""
    d = (
        f"M{px(x - 4)} {px(y - 5.5)}H{px(x + 4)}L{px(x - 4)} {px(y + 5.5)}"
        f"H{px(x + 4)}L{px(x - 4)} {px(y - 5.5)}Z"
    )
    return path(key, d, f"{classes} round none", 1.25)


def arch_path(x0: float, y0: float, x1: float, y1: float, peak: float) -> str:
    """Return an SVG path that rises from (x0, y0), runs along y = `peak` and drops onto (x1, y1)."""
    bend = min(12.0, abs(x1 - x0) / 2)
    up = f"M{px(x0)} {px(y0)}C{px(x0)} {px(peak)} {px(x0)} {px(peak)} {px(x0 + bend)} {px(peak)}"
    down = f"L{px(x1 - bend)} {px(peak)}C{px(x1)} {px(peak)} {px(x1)} {px(peak)} {px(x1)} {px(peak + 8)}"
    return f"{up}{down}L{px(x1)} {px(y1)}"
