"""The way of a line between a card and a row."""

from __future__ import annotations

import math
from typing import NamedTuple

from natslab.drawing.layout import Point
from natslab.drawing.shapes import points_path, px


class Route(NamedTuple):
    """Straight legs through the points of `head`, a curve, and straight legs through those of `tail`."""

    head: list[Point]
    tail: list[Point] = []
    is_vertical: bool = False  # the curve's ends

    @property
    def end(self) -> Point:
        """Its last point."""
        return (self.tail or self.head)[-1]

    def reverse(self) -> Route:
        """Return the way back."""
        if not self.tail:
            return Route(self.head[::-1])
        return Route(self.tail[::-1], self.head[::-1], self.is_vertical)

    def find_heading(self) -> Point:
        """Return the direction in which it arrives, as a vector of length 1 along an axis."""
        (x0, y0), (x1, y1) = [*self.head, *self.tail][-2:]
        is_vertical = self.is_vertical if len(self.tail) == 1 else abs(x1 - x0) < 0.01
        return (0, math.copysign(1, y1 - y0)) if is_vertical else (math.copysign(1, x1 - x0), 0)

    def shorten(self, distance: float) -> Route:
        """Return the route with its end moved back by `distance`, or onwards if that is negative."""
        (dx, dy), (x, y) = self.find_heading(), self.end
        end = round(x - dx * distance, 2), round(y - dy * distance, 2)
        if not self.tail:
            return Route([*self.head[:-1], end])
        return self._replace(tail=[*self.tail[: None if distance < 0 else -1], end])

    def format(self) -> str:
        """Return it as an SVG path."""
        if not self.tail:
            return points_path(self.head)
        (x0, y0), (x1, y1) = self.head[-1], self.tail[0]
        x, y = px((x0 + x1) / 2), px((y0 + y1) / 2)
        controls = f"{px(x0)} {y} {px(x1)} {y}" if self.is_vertical else f"{x} {px(y0)} {x} {px(y1)}"
        start, rest = points_path(self.head) or f"M{px(x0)} {px(y0)}", points_path(self.tail).partition("L")
        return f"{start}C{controls} {px(x1)} {px(y1)}{rest[1]}{rest[2]}"

    def format_arrow(self) -> str:
        """Return the SVG path of an arrowhead at its end."""
        (dx, dy), (x, y) = self.find_heading(), self.end
        base = (f"L{px(x - 7 * dx + side * dy)} {px(y - 7 * dy + side * dx)}" for side in (-4, 4))
        return f"M{px(x)} {px(y)}{''.join(base)}Z"
