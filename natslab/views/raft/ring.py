"""Arrange the servers' cards around an open middle, and trace a link between each pair through it."""

from __future__ import annotations

import itertools
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.layout import Point
from natslab.drawing.shapes import px

MAX_TRIANGLE = 3  # up to this many servers, the links are straight and have room for labels
MAX_CARD = 300.0  # pixels
_MIDDLE = 0.22  # share of the width between the two columns of cards
_LINK_AREA = 41_000  # square pixels in a triangle: wider links are flatter, but have room for labels


class Curve(NamedTuple):
    """A cubic Bézier curve."""

    start: Point
    first: Point
    second: Point
    end: Point

    @property
    def d(self) -> str:
        """Its SVG path."""
        start, *rest = (f"{px(x)} {px(y)}" for x, y in self)
        return f"M{start}C{' '.join(rest)}"

    def reverse(self) -> Curve:
        """Return the same curve from its other end."""
        return Curve(self.end, self.second, self.first, self.start)

    def until(self, share: float) -> Curve:
        """Return the part of the curve up to this value of its parameter, from 0 to 1."""
        points, heads = list(self), []
        while points:
            heads.append(points[0])
            points = [_blend(p, q, share) for p, q in itertools.pairwise(points)]
        return Curve(*heads)


def _blend(p: Point, q: Point, share: float) -> Point:
    """Return the point at this share of the way from `p` to `q`."""
    return round(p[0] + (q[0] - p[0]) * share, 2), round(p[1] + (q[1] - p[1]) * share, 2)


def arrange(cards: Sequence[Element], rise: float = 76) -> Element:
    """Return the cards in two columns, with an odd one on top. A triangle's gap is up to `rise` pixels."""
    top, rest = cards[: len(cards) % 2], cards[len(cards) % 2 :]

    def measure(available: float) -> Block:
        width = min(MAX_CARD, available * (1 - _MIDDLE) / 2)
        pairs = zip(rest[::2], rest[1::2], strict=True)
        rows = (boxes.row((a, width), (None, None), (b, width), gap=0, align=None) for a, b in pairs)
        head = (boxes.row((None, None), (card, width), (None, None), gap=0) for card in top)
        gap = min(rise, _LINK_AREA // available) if len(cards) <= MAX_TRIANGLE else 10
        return boxes.stack(*head, boxes.stack(*rows, gap=8), gap=gap)(available)

    return measure


def trace_links(peers: Sequence[str], frames: Mapping[str, Frame]) -> dict[tuple[str, str], Curve]:
    """Return the curve from each server to each other, given the frames of their `srv/NAME` cards."""
    top, rest = peers[: len(peers) % 2], peers[len(peers) % 2 :]
    if not rest:
        return {}
    cards = {name: frames[f"srv/{name}"] for name in peers}
    clockwise = [*top, *rest[1::2], *reversed(rest[::2])]
    middle = cards[rest[1]].left - cards[rest[0]].right

    def leave(name: str, other: str) -> tuple[Point, Point]:
        """Return where the link to `other` leaves a card, and its direction there."""
        card, side = cards[name], -1 if other in rest[::2] else 1
        if len(peers) <= MAX_TRIANGLE and name in top:
            return (card.x + side * (card.right - card.left) / 5, card.bottom), (0, 0)
        if len(peers) <= MAX_TRIANGLE and other in top:
            return (card.x, card.top), (0, 0)
        # Links leave a card in the order of their targets, so that they do not cross beside it.
        turn = (clockwise.index(other) - clockwise.index(name)) % len(peers) / len(peers) - 0.5
        if name in top:
            return (card.x - turn * min(middle * 0.8, card.right - card.left), card.bottom), (0, 1)
        offset = turn * min(110, card.bottom - card.top)
        if name in rest[::2]:
            return (card.right, card.y + offset), (1, 0)
        return (card.left, card.y - offset), (-1, 0)

    curves = {}
    for a, b in itertools.combinations(peers, 2):
        (p, u), (q, v) = leave(a, b), leave(b, a)
        if len(peers) <= MAX_TRIANGLE:
            first, second = _blend(p, q, 1 / 3), _blend(p, q, 2 / 3)
        else:
            drop = abs(q[1] - p[1])
            reach = min(middle * 0.5, 18 + drop * 0.15) if p[0] == q[0] else middle * 0.45
            first = (p[0] + u[0] * reach, p[1] + u[1] * drop * 0.6)
            second = (q[0] + v[0] * (abs(q[0] - p[0]) * 0.7 if a in top else reach), q[1])
        curves[a, b] = Curve(p, first, second, q)
        curves[b, a] = curves[a, b].reverse()
    return curves
