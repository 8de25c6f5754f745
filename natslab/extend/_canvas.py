"""The canvas on which an added view draws. It turns a few plain calls into a scene's marks."""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Iterable
from typing import Literal, NamedTuple, get_args

from natslab._util.text import format_int
from natslab.drawing import boxes, pen
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.scene import Mark
from natslab.drawing.text import sanitize_text, text_width
from natslab.views import _parts as parts
from natslab.views._contract import Table

Color = Literal["stored", "flight", "done", "retry", "dead"]

_LEFT, _TOP = 24, 116  # the canvas's origin in the scene
_MAX_ROWS = 12
_MAX_CHARS = 300  # of a label or a tooltip
_MAX_SHAPES = 500  # more would not fit into a frame of a live view
_MAX_COORDINATE = 5_000


class _Bar(NamedTuple):
    label: str
    value: float
    text: str
    color: str


class Canvas:
    """The area below a view's headline, which `ViewState.draw` receives. It grows downwards as needed.

    Coordinates are pixels from its top left corner. Text is cut to fit, and is never markup. A `color` names
    what natslab shows with it, in the light and the dark theme: "stored" (grey), "flight" (blue), "done"
    (green), "retry" (orange) or "dead" (purple or red). Beside its bars, a picture can have 500 shapes.

    Attributes
    ----------
    width: the available width: 852, or 432 in a narrow pane and in a static picture. A drawing that
        exceeds the narrow canvas is drawn again on the wide one.
    """

    def __init__(self, scene_width: int) -> None:
        self.width = scene_width - 2 * _LEFT
        self._marks: list[Mark] = []
        self._bars: list[_Bar] = []
        self._bottom = self._right = 0.0

    def bar(self, label: str, value: float, *, text: str | None = None, color: Color = "flight") -> None:
        """Add a row to a bar chart, which is placed below all other shapes and scaled to its largest value.

        `text` is shown after the bar, by default the value. The first twelve rows are drawn, and the rest are
        counted. Raises ValueError for a negative value.
        """
        if not (math.isfinite(value) and value >= 0):
            raise ValueError(f"the value of a bar must be 0 or more, not {value!r}")
        if text is None:
            text = format_int(int(value)) if value == int(value) else f"{value:g}"
        self._bars.append(_Bar(str(label), value, str(text), _check_color(color)))

    def text(self, x: float, y: float, text: str) -> None:
        """Draw one line of text, 16 pixels high, with its top left corner at (x, y)."""
        key, max_width = self._reserve(y + 16, x), max(1, self.width - x)
        self._marks.append(pen.label(key, _LEFT + x, _TOP + y + 13, str(text), "t13", max_width=max_width))

    def rect(self, x: float, y: float, width: float, height: float, *, color: Color = "flight") -> None:
        """Draw a filled rectangle with its top left corner at (x, y)."""
        key, classes = self._reserve(y + height, x + width, x, width), f"fill {_check_color(color)}"
        self._marks.append(pen.rect(key, _LEFT + x, _TOP + y, max(0, width), max(0, height), classes, 2))

    def circle(self, x: float, y: float, radius: float, *, color: Color = "flight") -> None:
        """Draw a filled circle centred on (x, y)."""
        key, classes = self._reserve(y + radius, x), f"fill {_check_color(color)}"
        self._marks.append(pen.circle(key, _LEFT + x, _TOP + y, max(0, radius), classes))

    def line(self, x1: float, y1: float, x2: float, y2: float, *, color: Color = "stored") -> None:
        """Draw a straight line from (x1, y1) to (x2, y2)."""
        key, classes = self._reserve(max(y1, y2), max(x1, x2), x1, y1, x2, y2), f"edge {_check_color(color)}"
        path = f"M{_LEFT + x1:.2f} {_TOP + y1:.2f}L{_LEFT + x2:.2f} {_TOP + y2:.2f}"
        self._marks.append(pen.path(key, path, classes, 1.5))

    def _reserve(self, bottom: float, right: float, *coordinates: float) -> str:
        """Note how far a shape extends, and return its key. Raises ValueError beyond limits."""
        if not all(abs(number) <= _MAX_COORDINATE for number in (bottom, right, *coordinates)):  # also NaN
            raise ValueError(f"a shape must lie within {_MAX_COORDINATE} pixels of the canvas's corner")
        if len(self._marks) >= _MAX_SHAPES:
            raise ValueError(f"a picture can have at most {_MAX_SHAPES} shapes")
        self._bottom, self._right = max(self._bottom, bottom), max(self._right, right)
        return f"shape/{len(self._marks)}"

    def _finish(self) -> tuple[list[Mark], float]:
        """Return the marks of all shapes and bars, and the height of the scene."""
        top, bars = _TOP + self._bottom + (12 if self._marks and self._bars else 0), self._bars[:_MAX_ROWS]
        label_width = _column_width((bar.label for bar in bars), self.width * 0.35)
        text_room = _column_width((bar.text for bar in bars), self.width * 0.35)
        largest = max((bar.value for bar in bars), default=0) or 1

        def draw_bar(key: str, bar: _Bar) -> Element:
            length = max(2, (self.width - label_width - text_room - 24) * (bar.value / largest))

            def draw(at: Frame) -> list[Mark]:
                return [pen.rect(f"{key}/bar", at.left, at.top, length, 17, f"fill {bar.color}", 3)]

            value = boxes.beside(
                boxes.figure(17, draw, width=length), _draw_text(f"{key}/text", bar.text, "t13 ink2 num"), 8
            )
            row = boxes.row(
                (_draw_text(f"{key}/label", bar.label, "t13"), label_width), (value, None), gap=14
            )
            return boxes.group(key, row, title=sanitize_text(f"{bar.label}: {bar.text}"[:_MAX_CHARS]))

        rows = list(map(draw_bar, row_keys(bar.label for bar in bars), bars))
        marks, height = _stack(rows, len(self._bars) - len(rows), self.width, top)
        return [*self._marks, *marks], height


def draw_table(table: Table, total: int, scene_width: int) -> tuple[list[Mark], float]:
    """Return the marks of the first of `total` rows, and the scene's height: a view's default picture."""
    if not table.rows:
        return [], _TOP + 14
    width, shown = scene_width - 2 * _LEFT, table.rows[:_MAX_ROWS]
    wanted = [_column_width(cells, width) + 24 for cells in zip(table.columns, *shown, strict=True)]
    widths, remaining = [0.0] * len(wanted), float(width)
    for done, i in enumerate(sorted(range(len(wanted)), key=wanted.__getitem__)):  # wrap the widest columns
        widths[i] = min(wanted[i], remaining / (len(wanted) - done))
        remaining -= widths[i]

    def draw_row(key: str, cells: list[str], classes: str, title: str) -> Element:
        texts = [
            (boxes.pad(_draw_text(f"{key}/{i}", cell, classes), right=12), widths[i])
            for i, cell in enumerate(cells)
        ]
        row = boxes.stack(boxes.row(*texts, gap=0, align="start"), parts.rule(f"{key}/rule"))
        return boxes.group(key, row, title=sanitize_text(title[:_MAX_CHARS]))

    rows = [
        draw_row(key, cells, "t13", ", ".join(cells)) for key, cells in zip(table.keys, shown, strict=False)
    ]
    return _stack([draw_row("columns", table.columns, "t12 ink3", ""), *rows], total - len(rows), width, _TOP)


def row_keys(labels: Iterable[str]) -> list[str]:
    """Return a different key for each row. A bar and a table's row with the same label get the same key."""
    seen: Counter[str] = Counter()
    keys = []
    for label in labels:
        key = sanitize_text(label[:100]).replace("/", "|").replace("@", "|").replace("#", "|")
        seen[key] += 1
        keys.append(f"row/{key}" + (f"#{seen[key]}" if seen[key] > 1 else ""))
    return keys


def _draw_text(key: str, text: str, classes: str) -> Element:
    return boxes.text(key, text[:_MAX_CHARS], classes)


def _stack(rows: list[Element], omitted: int, width: float, top: float) -> tuple[list[Mark], float]:
    """Return the rows one below the other, with a count of the `omitted` ones, and the scene's height."""
    more = boxes.text("more", f"and {omitted:,} more" * bool(omitted), "t12 ink3")
    sheet = boxes.place(boxes.stack(*rows, more, gap=6), _LEFT, top, width)
    return sheet.marks, sheet.bottom + 14


def _column_width(texts: Iterable[str], limit: float) -> float:
    """Return the pixels that the widest text needs, from 1 up to `limit`."""
    return min(
        limit, max((text_width(sanitize_text(text[:_MAX_CHARS]), "t13") for text in texts), default=0) + 1
    )


def _check_color(color: str) -> str:
    """Return `color`, or raise ValueError if the canvas does not have it."""
    if color not in get_args(Color):
        raise ValueError(f"color must be one of {', '.join(get_args(Color))}, not {color!r}")
    return color
