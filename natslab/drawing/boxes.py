"""Layout by content: text that wraps, and stacks, rows and panels that measure themselves.

An element is a function from the available width to a measured `Block`. Widths go down the tree of elements,
and heights come back up, so nothing is cut or scaled: a drawing that has no room grows taller.

    heading = spread(text("a/name", name, "t14 w6"), text("a/count", "7 received", "t12 ink3"))
    sheet = lay_out(stack(card("a", heading), card("b", text("b/name", other)), gap=8), scene.width)
    scene.marks, scene.height = sheet.marks, sheet.bottom

Afterwards, `sheet.frames` has the place of every keyed element, for the lines and flights between them.
Containers skip None, and leave no gap for an element without height.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal, NamedTuple, TypeAlias

from natslab.drawing.pen import Pen, label, rect
from natslab.drawing.scene import MARGIN, TOP, Group, Mark
from natslab.drawing.text import Run, font_size, isolate, runs_width, sanitize_text, wrap_runs

MAX_LINES = 12  # of one text; names and subjects of any usual length need fewer
MAX_ASIDE = 0.3  # share of the width up to which an aside stays on the first line of a text that wraps


class Frame(NamedTuple):
    """Where an element was placed, in the scene's coordinates."""

    left: float
    top: float
    right: float
    bottom: float

    @property
    def x(self) -> float:
        """The x of its centre."""
        return round((self.left + self.right) / 2, 2)

    @property
    def y(self) -> float:
        """The y of its centre."""
        return round((self.top + self.bottom) / 2, 2)


@dataclass
class Sheet:
    """The result of a layout: marks in drawing order, the frames of keyed elements, and the y of its end."""

    marks: list[Mark] = field(default_factory=list)
    frames: dict[str, Frame] = field(default_factory=dict)
    bottom: float = 0.0
    origin: tuple[float, float] = (0.0, 0.0)  # of the group that receives the marks

    def record(self, key: str, x: float, y: float, width: float, height: float) -> None:
        """Remember the frame of an element whose top left corner is at (x, y) in the current group."""
        x, y = x + self.origin[0], y + self.origin[1]
        self.frames[key] = Frame(round(x, 2), round(y, 2), round(x + width, 2), round(y + height, 2))


class Block(NamedTuple):
    """A measured element. `paint(sheet, x, y, height)` adds its marks; it may be given more height."""

    width: float
    height: float
    paint: Callable[[Sheet, float, float, float], None]


Element: TypeAlias = Callable[[float], Block]
Align: TypeAlias = Literal["start", "middle", "end"]

_SHARES = {"start": 0.0, "middle": 0.5, "end": 1.0}
_EMPTY = Block(0, 0, lambda sheet, x, y, height: None)


def lay_out(element: Element, scene_width: float, top: float = TOP) -> Sheet:
    """Return the sheet of an element that fills a scene's width between its margins, from y = `top` down."""
    return place(element, MARGIN, top, scene_width - 2 * MARGIN)


def place(element: Element, x: float, y: float, width: float) -> Sheet:
    """Return the sheet of an element with its top left corner at (x, y), and this width available."""
    block = element(width)
    sheet = Sheet(bottom=round(y + block.height, 2))
    block.paint(sheet, x, y, block.height)
    return sheet


def put(pen: Pen, element: Element, x: float, y: float, width: float) -> float:
    """Add an element to a pen's marks as `place` does, for a drawing with coordinates; return its end's y."""
    sheet = place(element, x, y, width)
    pen.add(*sheet.marks)
    return sheet.bottom


def text(key: str, content: str | Sequence[Run], classes: str = "t13", align: Align = "start") -> Element:
    """Return untrusted text, or runs with their own classes, on as many lines as it needs.

    The first line has the `key`, and the others `key/2` and so on. Centred or right-aligned text takes the
    whole width.
    """
    given = [(content, classes)] if isinstance(content, str) else content
    runs = [(isolate(sanitize_text(part)), style) for part, style in given if part]
    size = max((font_size(style) for _, style in runs), default=0)
    pitch, anchor = size + 5, "" if align == "start" else f" {align}"

    def measure(available: float) -> Block:
        if not runs:
            return _EMPTY
        lines = wrap_runs(runs, available, MAX_LINES)
        width = available if anchor else min(available, max(map(runs_width, lines)))

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            sheet.record(key, x, y, width, pitch * len(lines))
            for i, line in enumerate(lines):
                base, styled = y + pitch * (i + 0.5) + 0.35 * size, [(t, c + anchor) for t, c in line]
                sheet.marks.append(
                    label(f"{key}/{i + 1}" if i else key, x + width * _SHARES[align], base, styled)
                )

        return Block(width, pitch * len(lines), paint)

    return measure


def figure(
    height: float, draw: Callable[[Frame], Iterable[Mark]], *, width: float | None = None, key: str = ""
) -> Element:
    """Return an area of a fixed height, which `draw` fills with marks. Without `width`, it takes all."""

    def measure(available: float) -> Block:
        taken = available if width is None else width

        def paint(sheet: Sheet, x: float, y: float, _: float) -> None:
            if key:
                sheet.record(key, x, y, taken, height)
            sheet.marks += draw(Frame(x, y, x + taken, y + height))

        return Block(taken, height, paint)

    return measure


def _arrange(placed: Sequence[tuple[Block, float, float, float]], width: float = 0) -> Block:
    """Return one block of several, each with its x, y and height. It is at least `width` wide."""

    def paint(sheet: Sheet, x: float, y: float, _: float) -> None:
        for block, dx, dy, height in placed:
            block.paint(sheet, x + dx, y + dy, height)

    right = max((dx + block.width for block, dx, _, _ in placed), default=0)
    return Block(max(width, right), max((dy + height for _, _, dy, height in placed), default=0), paint)


def _measure(elements: Iterable[Element | None], available: float) -> list[Block]:
    """Return the blocks of those elements that have a height."""
    blocks = (element(available) for element in elements if element is not None)
    return [block for block in blocks if block.height]


def stack(*elements: Element | None, gap: float = 4) -> Element:
    """Return the elements from top to bottom."""

    def measure(available: float) -> Block:
        placed, y = [], 0.0
        for block in _measure(elements, available):
            placed.append((block, 0.0, y, block.height))
            y += block.height + gap
        return _arrange(placed)

    return measure


def wrap(*elements: Element | None, gap: float = 6, line_gap: float = 4) -> Element:
    """Return the elements from left to right, on as many lines as they need, and centred on their line."""

    def measure(available: float) -> Block:
        lines: list[list[tuple[Block, float]]] = []
        x = y = 0.0
        for block in _measure(elements, available):
            if not lines or x + block.width > available + 0.01:
                lines.append([])
                x = 0.0
            lines[-1].append((block, x))
            x += block.width + gap
        placed = []
        for line in lines:
            height = max(block.height for block, _ in line)
            placed += [(block, dx, y + (height - block.height) / 2, block.height) for block, dx in line]
            y += height + line_gap
        return _arrange(placed)

    return measure


def row(
    *cells: tuple[Element | None, float | None], gap: float = 8, align: Align | None = "middle"
) -> Element:
    """Return (element, width) cells side by side. Cells whose width is None share the rest equally.

    `align` places the lower cells vertically; with None, their panels are as tall as the row.
    """

    def measure(available: float) -> Block:
        fixed = [width for _, width in cells if width is not None]
        rest = (available - sum(fixed) - gap * (len(cells) - 1)) / max(1, len(cells) - len(fixed))
        blocks, x = [], 0.0
        for element, width in cells:
            taken = rest if width is None else width
            blocks.append((element(taken) if element else _EMPTY, x))
            x += taken + gap
        height = max((block.height for block, _ in blocks), default=0)
        if align is None:
            return _arrange([(block, dx, 0, height) for block, dx in blocks], x - gap)
        placed = [(block, dx, (height - block.height) * _SHARES[align], block.height) for block, dx in blocks]
        return _arrange(placed, x - gap)

    return measure


def beside(icon: Element, element: Element, gap: float = 6) -> Element:
    """Return an element to the right of a small one, with their tops level. They take only what they need."""

    def measure(available: float) -> Block:
        left = icon(available)
        right = element(available - left.width - gap)
        return _arrange([(left, 0, 0, left.height), (right, left.width + gap, 0, right.height)])

    return measure


def columns(*elements: Element | None, min_width: float, gap: float = 8, line_gap: float = 8) -> Element:
    """Return the elements in as many equal columns of at least `min_width` as fit, row by row."""
    present = [element for element in elements if element is not None]

    def measure(available: float) -> Block:
        count = max(1, min(len(present), int((available + gap) // (min_width + gap))))
        cells: list[Element | None] = [*present, *[None] * (-len(present) % count)]
        lines = (cells[i : i + count] for i in range(0, len(cells), count))
        rows = (row(*((cell, None) for cell in line), gap=gap, align=None) for line in lines)
        return stack(*rows, gap=line_gap)(available)

    return measure


def spread(main: Element, aside: Element | None, gap: float = 12) -> Element:
    """Return `main` on the left and `aside` on the right, or below it if a long one has no room there."""

    def measure(available: float) -> Block:
        left, right = main(available), aside(available) if aside else _EMPTY
        if right.height and left.width + gap + right.width > available:
            if right.width > MAX_ASIDE * available:
                return _arrange([(left, 0, 0, left.height), (right, 0, left.height, right.height)], available)
            left = main(available - gap - right.width)
        placed = [
            (left, 0.0, max(0, right.height - left.height) / 2, left.height),
            (right, available - right.width, min(1, max(0, left.height - right.height) / 2), right.height),
        ]
        return _arrange(placed if right.height else placed[:1], available)

    return measure


def pad(element: Element, left: float = 0, top: float = 0, right: float = 0, bottom: float = 0) -> Element:
    """Return the element with empty space around it."""

    def measure(available: float) -> Block:
        block = element(available - left - right)

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            block.paint(sheet, x + left, y + top, height - top - bottom)

        return (
            Block(left + block.width + right, top + block.height + bottom, paint) if block.height else _EMPTY
        )

    return measure


def limit(element: Element, width: float) -> Element:
    """Return the element with at most this much of the available width."""
    return lambda available: element(min(available, width))


def panel(
    key: str,
    element: Element,
    classes: str = "edge line base-ground",
    *,
    padding: tuple[float, float] = (12, 8),
    radius: float = 10,
    hugs: bool = False,
    **fields: Any,
) -> Element:
    """Return the element on a rectangle with these classes and `Rect` fields, whose `width` is its stroke's.

    It takes the whole width unless it `hugs` its content. `padding` is horizontal and vertical.
    """
    inner = pad(element, *padding, *padding)

    def measure(available: float) -> Block:
        block = inner(available)
        width = block.width if hugs else available

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            sheet.record(key, x, y, width, height)
            sheet.marks.append(rect(key, x, y, width, height, classes, radius, **fields))
            block.paint(sheet, x, y, height)

        return Block(width, block.height, paint)

    return measure


def group(key: str, element: Element, **fields: Any) -> Element:
    """Return the element as one `Group` with these fields, such as `title`, which moves as a whole.

    A live view resends a whole group when any part of it changes, so put large areas on a `panel` instead.
    """

    def measure(available: float) -> Block:
        block = element(available)

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            inside = Sheet(frames=sheet.frames, origin=(sheet.origin[0] + x, sheet.origin[1] + y))
            block.paint(inside, 0, 0, height)
            sheet.record(key, x, y, block.width, height)
            sheet.marks.append(Group(key=key, x=round(x, 2), y=round(y, 2), marks=inside.marks, **fields))

        return Block(block.width, block.height, paint)

    return measure


def card(key: str, element: Element, paint: str = "edge line base-ground", **fields: Any) -> Element:
    """Return the element on a full-width panel with the classes `paint`, as a `group` with these fields."""
    return group(key, panel(f"{key}/box", element, paint), **fields)
