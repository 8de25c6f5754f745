"""Small marks of the stream scene: message boxes, ghosts, tabs, ack icons and gauges."""

from __future__ import annotations

import math

from natslab.drawing.pen import Pen, circle, path, rect
from natslab.drawing.scene import Mark, Path

FADE = 2.0  # seconds over which a removed message fades
FADED_OPACITY = 0.5


def draw_slot(key: str, text: str, width: float, height: float, level: float, selected: bool) -> list[Mark]:
    """Return the marks of a message box centred on (0, 0), filled from below to `level` (0 to 1)."""
    x, y, r = -width / 2, -height / 2, 6 if height > 23 else 5
    pen = Pen(key)
    pen.rect("ground", x, y, width, height, "ground fill", r)
    if level > 0.02:
        fill = _box_fill_path(x + 0.9, y + 0.9, width - 1.8, height - 1.8, r - 0.9, level)
        pen.path("level", fill, "line fill level")
    pen.rect("box", x + 0.4, y + 0.4, width - 0.8, height - 0.8, "stored edge none", r, width=1.75)
    pen.label("n", 0, 4, text, "t11 num middle")
    if selected:
        pen.rect("ring", x - 3, y - 3, width + 6, height + 6, "ring", r + 3)
    return pen.marks


def _box_fill_path(x: float, y: float, w: float, h: float, r: float, level: float) -> str:
    """Return the SVG path of the bottom `level` fraction of a rounded box."""
    top, low = y + h * (1 - min(1.0, level)), y + h
    rr = min(r, low - top)
    up = max(0.0, r - (top - y))
    head = f"M{x:.2f} {top:.2f}H{x + w:.2f}"
    if up > 0.05:
        head = f"M{x:.2f} {top + up:.2f}A{up:.2f} {up:.2f} 0 0 1 {x + up:.2f} {top:.2f}H{x + w - up:.2f}"
        head += f"A{up:.2f} {up:.2f} 0 0 1 {x + w:.2f} {top + up:.2f}"
    return (
        f"{head}V{low - rr:.2f}A{rr:.2f} {rr:.2f} 0 0 1 {x + w - rr:.2f} {low:.2f}H{x + rr:.2f}"
        f"A{rr:.2f} {rr:.2f} 0 0 1 {x:.2f} {low - rr:.2f}Z"
    )


def draw_ghost(
    key: str, text: str, width: float, height: float, opacity: float, selected: bool
) -> list[Mark]:
    """Return the marks of a removed message centred on (0, 0): a faded outline and a legible number."""
    x, y, r = -width / 2, -height / 2, 6 if height > 23 else 5
    pen = Pen(key)
    pen.rect("box", x + 0.5, y + 0.5, width - 1, height - 1, "ghost", r, opacity=opacity)
    pen.label("n", 0, 4, text, "t11 num ink3 middle")
    if selected:
        pen.rect("ring", x - 3, y - 3, width + 6, height + 6, "ring", r + 3)
    return pen.marks


def ghost_opacity(t: float, now: float) -> float:
    """Return the opacity at `now` of something removed at `t`, fading from 1 to FADED_OPACITY."""
    return round(1 - (1 - FADED_OPACITY) * min(1.0, max(0.0, now - t) / FADE), 2)


def draw_tab(key: str, x: float, y: float, w: float, torn: bool) -> list[Mark]:
    """Return a tab centred on (x, y): whole if a consumer still wants the message, `torn` once settled."""
    if not torn:
        return [
            rect(f"{key}/tab", x - w / 2, y - 6.2, w, 12.4, "line fill", 2),
            rect(f"{key}/edge", x - w / 2, y - 6.2, w, 12.4, "stored edge none", 2, width=1.5),
        ]
    a, s = x - w / 2, w / 18.4
    teeth = [(0, 0.8), (3, 3.2), (6.2, -0.2), (9.2, 3.2), (12.4, -0.2), (15.4, 3.2), (18.4, 0.8)]
    d = f"M{a:.2f} {y + 6.2:.2f}" + "".join(f"L{a + s * tx:.2f} {y + ty:.2f}" for tx, ty in teeth)
    return [path(f"{key}/torn", f"{d}L{a + w:.2f} {y + 6.2:.2f}Z", "edge ink3 none round")]


def draw_ack_state(key: str, state: str, x: float, y: float, remaining: float, r: float = 7.4) -> list[Mark]:
    """Return the icon of a delivery's state at (x, y): a tick, a cross, a triangle or a draining disc.

    `remaining` is the unused fraction of the ack wait, 0 to 1, which the disc shows.
    """
    if state == "acked":
        check = f"M{x - 3.33:.2f} {y + 0.2:.2f}L{x - 0.93:.2f} {y + 2.68:.2f}L{x + 3.61:.2f} {y - 2.5:.2f}"
        return [
            circle(f"{key}/sign", x, y, r + 0.4, "done fill"),
            path(f"{key}/check", check, "edge ground round none", 1.7),
        ]
    if state in ("term", "exhausted", "refused"):
        return draw_cross(key, x, y)
    if state in ("removed", "settled"):
        return [circle(f"{key}/sign", x, y, r, "ghost")]
    if state in ("nak", "expired"):
        d = f"M{x:.2f} {y - r:.2f}L{x + r:.2f} {y + r * 0.8:.2f}H{x - r:.2f}Z"
        return [path(f"{key}/sign", d, "retry fill" + (" inferred" if state == "expired" else ""))]
    return [
        circle(f"{key}/ground", x, y, r, "ground fill"),
        path(f"{key}/level", _disc_fill_path(x, y, r, remaining), "flight fill level"),
        circle(f"{key}/sign", x, y, r, "flight edge none", 1.75),
    ]


def _disc_fill_path(x: float, y: float, r: float, level: float) -> str:
    """Return the SVG path of the bottom `level` fraction of a disc's height."""
    level = min(0.999, max(0.02, level))
    h = r - 2 * r * level  # y of the surface relative to the centre
    half = math.sqrt(max(0.01, r * r - h * h))
    big = 1 if level > 0.5 else 0
    return f"M{x - half:.2f} {y + h:.2f}A{r:g} {r:g} 0 {big} 0 {x + half:.2f} {y + h:.2f}Z"


def draw_cross(key: str, x: float, y: float) -> list[Mark]:
    """Return the marks of the crossed square at (x, y) that means refused, terminated or exhausted."""
    a, b, top, low = x - 3.2, x + 3.2, y - 3.2, y + 3.2
    d = f"M{a:.2f} {top:.2f}L{b:.2f} {low:.2f}M{b:.2f} {top:.2f}L{a:.2f} {low:.2f}"
    return [
        rect(f"{key}/sign", x - 7.8, y - 7.8, 15.6, 15.6, "dead fill", 2.5),
        path(f"{key}/cross", d, "edge ground round none", 1.9),
    ]


def draw_equals(key: str, x: float, y: float, half: float, gap: float, width: float) -> Path:
    """Return the equals sign at (x, y) that marks a duplicate message."""
    d = f"M{x - half:.2f} {y - gap / 2:.2f}H{x + half:.2f}M{x - half:.2f} {y + gap / 2:.2f}H{x + half:.2f}"
    return path(key, d, "edge ink round none", width)


def draw_pips(key: str, x: float, y: float, n: int, total: int) -> list[Mark]:
    """Return a gauge of `total` small rectangles starting at (x, y), of which the first `n` are filled."""
    return [
        rect(f"{key}/{i}", x + 7 * i, y, 5, 9, ("ink" if i < n else "line") + " fill", 1)
        for i in range(total)
    ]


def draw_gauge(key: str, x: float, y: float, w: float, share: float) -> list[Mark]:
    """Return a horizontal gauge `w` wide and 4 high at (x, y), filled to the fraction `share`."""
    pen = Pen(key)
    pen.rect("all", x, y, w, 4, "line fill", 2)
    if share > 0:
        pen.rect("part", x, y, max(4.0, w * min(1.0, share)), 4, "ink fill", 2)
    return pen.marks


def draw_caret(key: str, x: float, y: float, up: bool) -> Path:
    """Return a small triangle on the line at `y` that points up or down, towards the messages."""
    tip, foot = (y - 5, y + 2.5) if up else (y + 5, y - 2.5)
    return path(key, f"M{x:.2f} {tip:.2f}L{x + 4.5:.2f} {foot:.2f}H{x - 4.5:.2f}Z", "ink fill")
