"""The parts from which views compose their drawings, so that one thing looks the same everywhere."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Any

from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.layout import Point, simplify_polyline
from natslab.drawing.pen import Pen, circle, path, rect
from natslab.drawing.scene import Action, Mark, Scene
from natslab.drawing.shapes import points_path, px
from natslab.drawing.text import Run, text_width
from natslab.views._dots import draw_face, draw_timer
from natslab.views._families import widen_pattern

NAME, KIND, REMARK, COUNT, SUBJECT = "t14 w6", "t14 ink2", "t12 ink2", "t12 ink3 num", "t12 mono"
#: The outlines of cards: a client, something that a message has reached, anything else, and what has gone.
CLIENT, REACHED = "edge ink2 base-ground", "edge flight base-ground"
PLAIN, GONE = "edge line base-ground", "edge ink3 base-ground dash"
DOT_RADIUS = 14.0
DOT_PITCH = 2 * DOT_RADIUS + 7  # leaves room for a timer's ring


def title(key: str, name: str, kind: str = "", remark: str = "", sign: str = "") -> Element:
    """Return a name after its sign and kind, as in "✓ stream ORDERS", and a remark beside or below it.

    Their keys are `key`/name and `key`/remark.
    """
    runs = [(f"{sign} " * bool(sign), NAME), (f"{kind} " * bool(kind), KIND), (name, NAME)]
    aside = boxes.pad(boxes.text(f"{key}/remark", remark, REMARK), top=1)
    return boxes.wrap(boxes.text(f"{key}/name", runs), aside, gap=4, line_gap=-2)


def heading(key: str, name: str, kind: str = "", remark: str = "", count: str = "") -> Element:
    """Return a card's first line: its `title`, and the text `key`/count on the right."""
    return boxes.spread(title(key, name, kind, remark), boxes.text(f"{key}/count", count, COUNT))


def summarize_subjects(subjects: Sequence[str]) -> list[Run]:
    """Return the runs for one subject, or for several as a pattern, to which nobody has published."""
    return [
        ("subjects matching " * (len(set(subjects)) > 1), "t12 ink3"),
        (widen_pattern(*subjects), SUBJECT),
    ]


def section(key: str, name: str, *elements: Element | None, remark: str = "", gap: float = 6) -> Element:
    """Return what More detail adds below a drawing: a rule, a name with a remark, and the elements."""
    runs = [(name, "t13 w6"), (f"  {remark}" * bool(remark), "t12 ink3")]
    head = boxes.stack(rule(f"{key}/rule"), boxes.text(f"{key}/title", runs), gap=10)
    return boxes.pad(boxes.stack(head, boxes.stack(*elements, gap=gap), gap=8), top=18)


def append(scene: Scene, *elements: Element | None) -> None:
    """Add elements, such as sections, below a scene's marks, and extend its height."""
    sheet = boxes.lay_out(boxes.stack(*elements, gap=0), scene.width, scene.height - 12)
    scene.marks += sheet.marks
    scene.height = sheet.bottom + 12


def rule(key: str) -> Element:
    """Return a thin horizontal line."""
    return boxes.figure(1, lambda at: [path(key, f"M{px(at.left)} {px(at.y)}H{px(at.right)}", "edge hair")])


def chip(key: str, content: str | Sequence[Run], paint: str = "fill panel2", classes: str = "t12") -> Element:
    """Return a short text on a rounded background that fits it."""
    inner = boxes.text(f"{key}/text", content, classes)
    return boxes.panel(f"{key}/box", inner, paint, padding=(7, 2), radius=6, hugs=True)


def button(key: str, action: Action, *, is_primary: bool = False) -> Element:
    """Return a button in the drawing that runs a command."""
    paint, ink = ("fill ink", "t13 w6 ground") if is_primary else (CLIENT, "t13")
    inner = boxes.text(f"{key}/text", action.label, ink)
    face = boxes.panel(f"{key}/box", inner, paint, padding=(11, 4), radius=6, hugs=True)
    return boxes.group(key, face, classes="button", actions=[action], title=f"Run %{action.line}")


def dot_width(text: str) -> float:
    """Return the pixels that a message's dot takes with this text in it; a long number stretches it."""
    return max(2 * DOT_RADIUS, text_width(text, "t12 w6") + 8) if len(text) > 2 else 2 * DOT_RADIUS


def dot(
    key: str, text: str, colour: str, *, span: tuple[float, float] | None = None, **fields: Any
) -> Element:
    """Return a message as a dot in the colour of its state, in a `Group` with these fields.

    With `span`, a ring around it fills between these tape seconds, unless it is stretched.
    """
    width = dot_width(text)

    def draw(at: Frame) -> list[Mark]:
        pen = Pen(key)
        draw_face(pen, at.x, at.y, DOT_RADIUS, text, colour, width=width)
        if span and width == 2 * DOT_RADIUS:
            draw_timer(pen, at.x, at.y, DOT_RADIUS, colour, span)
        return pen.marks

    return boxes.group(key, boxes.figure(2 * DOT_RADIUS, draw, width=width), **fields)


def dot_range(key: str, text: str, **fields: Any) -> Element:
    """Return a dashed pill that stands for several messages in a row of dots, such as "1 to 6 removed"."""
    inner = boxes.text(f"{key}/text", text, "t12 ink2")
    pill = boxes.panel(
        f"{key}/box", inner, GONE, padding=(12, DOT_RADIUS - 8.5), radius=DOT_RADIUS, hugs=True
    )
    return boxes.group(key, pill, **fields)


def dot_row(*dots: Element | None) -> Element:
    """Return dots side by side, on as many lines as they need."""
    gap = DOT_PITCH - 2 * DOT_RADIUS
    return boxes.wrap(*dots, gap=gap, line_gap=gap)


def tally(key: str, entries: Iterable[tuple[str, str]]) -> Element:
    """Return a line that explains the dots above it, from (colour, text) pairs like ("done", "2 acked")."""

    def explain(entry_key: str, colour: str, text: str) -> Element:
        paint = {"stored": "edge stored base-panel2", "ghost": "ghost"}.get(colour, f"fill {colour}")
        swatch = boxes.figure(17, lambda at: [circle(f"{entry_key}/o", at.x, at.y, 4.5, paint)], width=9)
        return boxes.beside(swatch, boxes.text(entry_key, text, "t12"))

    return boxes.wrap(*(explain(f"{key}/{i}", *entry) for i, entry in enumerate(entries)), gap=16, line_gap=2)


def bar(key: str, share: float, colour: str, band: tuple[float, float] | None = None) -> Element:
    """Return a horizontal bar that takes a share of the width, over a pale `band` between two shares."""

    def draw(at: Frame) -> Iterable[Mark]:
        width = at.right - at.left
        if band:
            left, right = (at.left + width * end for end in band)
            yield rect(f"{key}/band", left, at.top, right - left, at.bottom - at.top, "fill odd", 3)
        if share > 0:
            yield rect(key, at.left, at.y - 4, max(2, width * min(1, share)), 8, f"fill {colour}", 3)

    return boxes.figure(16 if band else 8, draw)


def sparkline(key: str, points: Sequence[Point], colour: str, height: float = 28) -> Element:
    """Return a small chart of (time, value) points, whose axis runs from zero to the largest value."""

    def draw(at: Frame) -> Iterable[Mark]:
        first, last, top = points[0][0], points[-1][0], max(value for _, value in points) or 1
        scale = (at.right - at.left) / (last - first or 1)
        ends = (
            f"{px(at.left + (t - first) * scale)} {px(at.bottom - 1 - (height - 2) * v / top)}"
            for t, v in points
        )
        yield path(f"{key}/axis", f"M{px(at.left)} {px(at.bottom - 1)}H{px(at.right)}", "edge hair")
        yield path(key, f"M{'L'.join(ends)}", f"way edge {colour}", 2)

    return boxes.figure(height if len(points) > 1 else 0, draw)


def connector(key: str, points: Sequence[Point], *, is_taken: bool, **fields: Any) -> Mark:
    """Return a line with right angles and round corners: blue if a message took it, and otherwise faint."""
    classes, width = ("way edge flight", 2.5) if is_taken else ("way edge line", 1)
    return path(key, points_path(simplify_polyline(points)), classes, width, **fields)
