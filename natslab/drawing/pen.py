"""Short constructors for marks, and a Pen that collects them under a common key.

    pen = Pen("link/n1|n2")
    pen.path("line", "M40 150H220", "edge ink3")
    pen.label("words", 130, 140, text, "t12 ink2 middle", max_width=80)
    scene.marks.append(pen.group("The route between n1 and n2 is open."))

`label`, `rect`, `circle` and `path` also exist as functions, which take a full key and return one mark.
Coordinates are rounded to hundredths of a pixel.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import wraps
from typing import Any, Concatenate, ParamSpec

from natslab.drawing.scene import Circle, Group, Mark, Path, Rect, Text
from natslab.drawing.text import Run, fit

P = ParamSpec("P")


def label(
    key: str,
    /,
    x: float,
    y: float,
    text: str | list[Run],
    classes: str = "",
    *,
    max_width: float = 0,
    **extra: Any,
) -> Text:
    """Return a one-line Text mark at baseline `y`, from a string with its classes or from several runs.

    With `max_width`, a string is treated as untrusted: it is sanitised and cut to that many pixels.
    """
    if max_width and isinstance(text, str):
        text = fit(text, max_width, classes)
    runs = [(text, classes)] if isinstance(text, str) else text
    return Text(key=key, x=round(x, 2), y=round(y, 2), runs=runs, **extra)


def rect(
    key: str, /, x: float, y: float, w: float, h: float, classes: str, r: float = 0, **extra: Any
) -> Rect:
    """Return a Rect mark; `r` is its corner radius."""
    x, y, w, h = (round(v, 2) for v in (x, y, w, h))
    return Rect(key=key, x=x, y=y, w=w, h=h, r=r, classes=classes, **extra)


def circle(key: str, /, x: float, y: float, r: float, classes: str, width: float = 1, **extra: Any) -> Circle:
    """Return a Circle mark centred on (x, y); `width` is its stroke width."""
    return Circle(key=key, x=round(x, 2), y=round(y, 2), r=round(r, 2), classes=classes, width=width, **extra)


def path(key: str, /, d: str, classes: str, width: float = 1, **extra: Any) -> Path:
    """Return a Path mark for SVG path data `d` with absolute commands; `width` is its stroke width."""
    return Path(key=key, d=d, classes=classes, width=width, **extra)


def _as_pen_method(draw: Callable[Concatenate[str, P], Mark]) -> Callable[Concatenate[Pen, str, P], None]:
    """Return a Pen method that calls `draw` with the pen's key as a prefix and appends the mark."""

    @wraps(draw)
    def method(pen: Pen, name: str, /, *args: P.args, **extra: P.kwargs) -> None:
        pen.marks.append(draw(f"{pen.key}/{name}" if pen.key else name, *args, **extra))

    return method


class Pen:
    """Collects marks in drawing order, and prefixes their keys with its own."""

    def __init__(self, key: str = "") -> None:
        self.key = key
        self.marks: list[Mark] = []

    label, rect, circle, path = (
        _as_pen_method(label),
        _as_pen_method(rect),
        _as_pen_method(circle),
        _as_pen_method(path),
    )

    def add(self, *marks: Mark) -> None:
        """Append existing marks, keeping their keys unchanged."""
        self.marks += marks

    def group(self, title: str = "", *, x: float = 0, y: float = 0, **extra: Any) -> Group:
        """Return the pen's marks as one Group with its key and the tooltip `title`, offset by (x, y)."""
        return Group(key=self.key, marks=self.marks, title=title, x=round(x, 2), y=round(y, 2), **extra)
