"""Line shapes for links: straight lines, Bézier curves and elbows, and SVG paths for parts of them."""

from __future__ import annotations

from itertools import pairwise

from natslab.drawing.layout import Point
from natslab.drawing.shapes import points_path, px


class Curve:
    """A cubic Bézier curve."""

    def __init__(self, a: Point, b: Point, c: Point, d: Point) -> None:
        self.points = (a, b, c, d)

    @classmethod
    def straight(cls, a: Point, d: Point) -> Curve:
        """Return a curve that is the straight line from `a` to `d`."""
        third = ((d[0] - a[0]) / 3, (d[1] - a[1]) / 3)
        return cls(a, (a[0] + third[0], a[1] + third[1]), (d[0] - third[0], d[1] - third[1]), d)

    def at(self, t: float) -> Point:
        """Return the point at parameter `t` (0 to 1)."""
        u = 1 - t
        weights = (u * u * u, 3 * u * u * t, 3 * u * t * t, t * t * t)
        x = sum(w * p[0] for w, p in zip(weights, self.points, strict=True))
        y = sum(w * p[1] for w, p in zip(weights, self.points, strict=True))
        return x, y

    @property
    def ends(self) -> tuple[Point, Point]:
        """The curve's start and end points."""
        return self.points[0], self.points[3]

    def t_at_x(self, x: float) -> float:
        """Return the parameter t (0 to 1) at which the curve reaches `x`; x must be monotonic along it."""
        low, high = 0.0, 1.0
        rising = self.points[3][0] >= self.points[0][0]
        for _ in range(30):
            middle = (low + high) / 2
            if (self.at(middle)[0] < x) == rising:
                low = middle
            else:
                high = middle
        return (low + high) / 2

    def path(self, t0: float = 0.0, t1: float = 1.0) -> str:
        """Return the SVG path of the curve between the parameters `t0` and `t1`."""
        a, b, c, d = self._subcurve(t0, t1)
        if self._is_straight:
            return f"M{px(a[0])} {px(a[1])}L{px(d[0])} {px(d[1])}"
        return f"M{px(a[0])} {px(a[1])}C{px(b[0])} {px(b[1])} {px(c[0])} {px(c[1])} {px(d[0])} {px(d[1])}"

    @property
    def _is_straight(self) -> bool:
        """Whether the control points lie on the line between the ends."""
        (ax, ay), (bx, by), (cx, cy), (dx, dy) = self.points
        return all(abs((dx - ax) * (y - ay) - (dy - ay) * (x - ax)) < 0.5 for x, y in ((bx, by), (cx, cy)))

    def _subcurve(self, t0: float, t1: float) -> tuple[Point, Point, Point, Point]:
        """Return the four control points of the part of the curve between `t0` and `t1`."""

        def blossom(r: float, s: float, t: float) -> Point:
            """Return the curve's blossom: de Casteljau's algorithm with a separate parameter per step."""
            points = list(self.points)
            for v in (r, s, t):
                points = [(p[0] + (q[0] - p[0]) * v, p[1] + (q[1] - p[1]) * v) for p, q in pairwise(points)]
            return points[0]

        return blossom(t0, t0, t0), blossom(t0, t0, t1), blossom(t0, t1, t1), blossom(t1, t1, t1)


class Elbow:
    """A line that runs horizontally from `a`, then vertically to `d`; `flip` reverses its direction."""

    def __init__(self, a: Point, d: Point, *, flip: bool = False) -> None:
        self.a, self.corner, self.d = a, (d[0], a[1]), d
        self.flip = flip
        self.width, self.height = abs(d[0] - a[0]), abs(d[1] - a[1])

    @property
    def ends(self) -> tuple[Point, Point]:
        """The line's start and end points, swapped if it is flipped."""
        return (self.d, self.a) if self.flip else (self.a, self.d)

    def at(self, t: float) -> Point:
        """Return the point at the fraction `t` (0 to 1) of the line's length, honouring `flip`."""
        return self._unflipped_at(1 - t if self.flip else t)

    def _unflipped_at(self, t: float) -> Point:
        """Return the point at the fraction `t` of the way from `a` to `d`, ignoring `flip`."""
        distance, (x, y) = t * (self.width + self.height), self.a
        if distance <= self.width:
            return x + (distance if self.d[0] > x else -distance), y
        distance -= self.width
        return self.d[0], y + (distance if self.d[1] > y else -distance)

    def t_at_x(self, x: float) -> float:
        """Return the fraction (0 to 1) of the line's length at which it reaches `x`."""
        t = min(self.width, abs(x - self.a[0])) / max(1.0, self.width + self.height)
        return 1 - t if self.flip else t

    def path(self, t0: float = 0.0, t1: float = 1.0) -> str:
        """Return the SVG path of the line between the fractions `t0` and `t1` of its length.

        The fractions honour `flip`, but the path always runs from `a` towards `d`.
        """
        if self.flip:
            t0, t1 = 1 - t1, 1 - t0
        turn = self.width / max(1.0, self.width + self.height)
        middle = [self.corner] if t0 < turn < t1 else []
        return points_path([self._unflipped_at(t0), *middle, self._unflipped_at(t1)])
