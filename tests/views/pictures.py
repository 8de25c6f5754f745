"""Invariants that every view must satisfy, as assertions for the view tests.

from pictures import check
check(routing, state)          # CSS classes, keys, numbers, rows, determinism, legible text
"""

from __future__ import annotations

import copy
import functools
import itertools
import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any, NamedTuple
from xml.etree import ElementTree

import msgspec

from natslab.drawing.header import header, lay_out_headline
from natslab.drawing.scene import (
    HEAD,
    MIN_WIDTH,
    NARROW,
    Circle,
    Group,
    Mark,
    Path,
    Rect,
    Scene,
    Text,
    walk,
)
from natslab.drawing.shapes import path_points
from natslab.drawing.svg import to_svg, unknown_classes
from natslab.drawing.text import runs_width, text_width
from tests.views.outline import Frame, drawn_frames, recorded_texts, simple_frames

PANE_HEIGHT = 620  # of the tallest scene that is easy to read beside a lesson on a laptop
PANE_WIDTH = 540  # that the pane requests in a window of 1366 pixels
#: The views whose detailed level is their simple one, with sections below it.
ONE_DRAWING = ("flow", "routing", "queue", "stream", "acks", "raft")
APART = 4.0  # minimum pixels between two numbers on one line


class Box(NamedTuple):
    """The bounding box of a line of text: left, top, right, bottom."""

    key: str
    text: str
    x0: float
    y0: float
    x1: float
    y1: float


def text_boxes(scene: Scene) -> list[Box]:
    """Return the box of each line of text in the widest common font, including header and flight labels."""
    headline, top = lay_out_headline(scene)
    boxes = list(_boxes(header(scene), 0, top - HEAD))
    boxes += _boxes([*headline, *scene.marks], 0, 0)
    for flight in scene.flights:
        if flight.label and not flight.seconds:
            half = text_width(flight.label, "t12") / 2
            base = flight.y - flight.r - 7
            boxes.append(Box(flight.key, flight.label, flight.x - half, base - 8, flight.x + half, base + 2))
    return boxes


@functools.cache
def _font_size(classes: str) -> int:
    return max((int(name[1:]) for name in classes.split() if re.fullmatch(r"t\d\d", name)), default=0)


def _boxes(marks: Iterable[Mark], dx: float, dy: float) -> Iterator[Box]:
    for mark in marks:
        if isinstance(mark, Group):
            yield from _boxes(mark.marks, dx + mark.x, dy + mark.y)
        elif isinstance(mark, Text) and any(text for text, _ in mark.runs):
            *runs, (last, style) = mark.runs
            wide = runs_width([*runs, (last.rstrip(" "), style)])
            size = max(_font_size(classes) for _, classes in mark.runs) or 13
            names = mark.classes.split() + (mark.runs[0][1].split() if mark.runs else [])
            left = mark.x + dx - (wide / 2 if "middle" in names else wide if "end" in names else 0)
            base = mark.y + dy
            text = "".join(text for text, _ in mark.runs)
            yield Box(mark.key, text, left, base - 0.74 * size, left + wide, base + 0.18 * size)


def assert_legible(scene: Scene) -> None:
    """Assert that no line of text touches another or extends outside the picture."""
    width, top = scene.width, lay_out_headline(scene)[1] - HEAD
    boxes = text_boxes(scene)
    for box in boxes:
        assert box.x0 >= 0 and box.x1 <= width + 0.5, f"{box.key} {box.text!r} leaves the picture: {box[2:]}"
        assert box.y0 >= top and box.y1 <= scene.height + 0.5, (
            f"{box.key} {box.text!r} leaves the picture: {box[2:]}"
        )
    boxes.sort(key=lambda b: b.x0)
    for i, a in enumerate(boxes):
        for b in boxes[i + 1 :]:
            if b.x0 >= a.x1 + APART:
                break
            if b.x0 >= a.x1 - 0.5:
                framed = a.key.startswith("msg/") and b.key.startswith("msg/")
                level = min(a.y1, b.y1) - max(a.y0, b.y0) > 3 and not framed
                both = f"{a.text[-1:]}{b.text[:1]}".isdigit() and level and a.text and b.text
                assert not both, f"{a.key} {a.text!r} and {b.key} {b.text!r} look like one number"
                continue
            if min(a.y1, b.y1) - max(a.y0, b.y0) > 1:
                raise AssertionError(f"{a.key} {a.text!r} {a[2:]} and {b.key} {b.text!r} {b[2:]} overlap")


def find_covered_texts(scene: Scene) -> list[str]:
    """Return the texts over which a flight's dot passes. The numbers in other messages' dots do not count."""
    boxes = [box for box in _boxes(scene.marks, 0, 0) if not box.key.endswith(("/n", "/note"))]
    covered = set()
    for flight in scene.flights:
        points = path_points(flight.d)
        for (x0, y0), (x1, y1) in itertools.pairwise(points):
            steps = max(1, int(math.hypot(x1 - x0, y1 - y0) / 4))
            for x, y in ((x0 + (x1 - x0) * i / steps, y0 + (y1 - y0) * i / steps) for i in range(steps + 1)):
                covered |= {
                    box.text
                    for box in boxes
                    if math.hypot(max(box.x0 - x, 0, x - box.x1), max(box.y0 - y, 0, y - box.y1))
                    < flight.r - 1
                }
    return sorted(covered)


def numbers(text: str) -> set[str]:
    """Return the numbers in a text. "10 000" is one number; the 2 in "n2" does not count."""
    found = re.findall(r"(?<![A-Za-z\d])(?<![A-Za-z]-)(\d{1,3}(?: \d{3})+(?!\d)|\d+)", text)
    return {n.replace(" ", "") for n in found}


def keyed(scene: Scene) -> dict[str, Any]:
    """Return every mark of a scene by its key, including nested marks."""
    return {mark.key: mark for mark in walk(scene.marks)}


def keys(scene: Scene) -> Counter[str]:
    """Count the occurrences of each mark and flight key."""
    return Counter([m.key for m in walk(scene.marks)] + [f.key for f in scene.flights])


def _find_missing_rows(scene: Scene, row_keys: list[str]) -> list[str]:
    """Return the keys of the table rows that have no mark for the pointer to highlight."""
    marks = keyed(scene).keys() | {"streams"}  # the stream view's totals row is about all its cards
    return [key for key in row_keys if key not in marks]


def snapshotted(value: Any) -> Any:
    """Add a text, or a list of texts, to the test's `[texts]` snapshot and return it.

    The test fails at its end if the text differs, also with real servers: pass only what every run repeats.
    """
    recorded_texts.append(copy.deepcopy(value))
    return value


def _is_drawn_twice() -> bool:
    """Return whether to check the determinism of the next frame: a test's first, second, fourth, eighth..."""
    return (len(drawn_frames) + 1).bit_count() == 1


def check(view: Any, state: Any, *, timed: bool = False) -> Scene:
    """Assert the invariants of all views for `view` in this state, and return the scene.

    The picture, sentences and table also become part of the test's snapshot.
    `timed`: the picture's headline also shows times, which the summary and the table omit.
    """
    scene: Scene = view.draw(state)
    assert unknown_classes(scene) == set()
    counts = keys(scene)
    doubled = [key for key, n in counts.items() if n > 1]
    assert not doubled, f"keys twice: {doubled}"

    table = view.table(state)
    assert all(len(row) == len(table.columns) for row in table.rows)
    assert len(table.keys) == len(table.rows)
    missing = _find_missing_rows(scene, table.keys)
    assert not missing, f"rows without a mark: {missing}"

    sentences = view.describe(state)
    words = " ".join(sentences)
    assert words.strip() and "\n" not in words
    # A summary is also read without a picture, so it may name what a headline leaves to the marks.
    assert timed or scene.view in ONE_DRAWING or "".join(t for t, _ in scene.sentence) == sentences[0]
    whole = re.sub(r"\S+…|…\S+", "", words)  # a truncated name may end in a truncated number
    rows = "\n".join([table.text(), *(" ".join(row) for row in table.rows)])
    lost = numbers(whole) - numbers(rows) - set(re.findall(r"\d+", rows))
    assert not lost, f"numbers of the sentence that the table lacks: {lost} in {words!r}"

    svg = to_svg(scene)
    again = msgspec.msgpack.decode(msgspec.msgpack.encode(state), type=type(state))
    assert again == state
    if _is_drawn_twice():
        assert view.draw(again) == scene
        assert view.describe(again) == sentences
    ElementTree.fromstring(svg)
    assert_legible(scene)
    dot = view.dot(state) if hasattr(view, "dot") else ""
    cells = [list(row) for row in (table.columns, *table.rows)] if table.rows else []
    drawn_frames.append(Frame(scene, svg, sentences, cells, dot, check_narrow(view, again)))
    if getattr(view, "SIMPLE", False):
        _draw_simple(view, again)
    return scene


def check_simple(view: Any, state: Any, **settings: Any) -> Scene:
    """Check and return the simple level's scene, and add it to the test's `[simple]` snapshot.

    `settings` replace fields of the state, such as `mode`.
    """
    scene = _draw_simple(view, msgspec.structs.replace(state, **settings))
    sentences = tuple("".join(text for text, _ in runs) for runs in (scene.sentence, scene.note))
    simple_frames.append(Frame(scene, to_svg(scene), sentences))
    return scene


def _draw_simple(view: Any, state: Any) -> Scene:
    """Check the simple level's scenes, which may leave out table rows, and return the narrow one."""
    is_fluid = hasattr(view, "FLUID")
    for width in (MIN_WIDTH, PANE_WIDTH) if is_fluid else (NARROW,):
        scene: Scene = view.draw(msgspec.structs.replace(state, detail=False, width=width))
        assert unknown_classes(scene) == set()
        doubled = [key for key, n in keys(scene).items() if n > 1]
        assert not doubled, f"keys twice, simple: {doubled}"
        assert_legible(scene)
        assert_inside(scene)
    if is_fluid and scene.view in ONE_DRAWING:
        detailed = view.draw(msgspec.structs.replace(state, detail=True, width=scene.width))
        marks = {mark.key: mark for mark in detailed.marks}
        changed = [mark.key for mark in scene.marks if marks.get(mark.key) != mark]
        assert not changed and detailed.sentence == scene.sentence, (
            f"More detail changes the drawing: {changed}"
        )
    return scene


def simple_marks(view: Any, state: Any) -> dict[str, Mark]:
    """Assert that the view has a simple level that fits a lesson's pane, and return its marks by key."""
    scene = check_simple(view, state)
    assert view.SIMPLE and scene.width <= PANE_WIDTH and scene.height <= PANE_HEIGHT
    return keyed(scene)


def check_narrow(view: Any, state: Any) -> str:
    """Check the narrow layout and return its SVG, or "" if the view has none."""
    state.width = NARROW
    scene: Scene = view.draw(state)
    if scene.width != NARROW:
        return ""
    assert unknown_classes(scene) == set()
    counts = keys(scene)
    doubled = [key for key, n in counts.items() if n > 1]
    assert not doubled, f"keys twice, narrow: {doubled}"
    missing = _find_missing_rows(scene, view.table(state).keys)
    assert not missing, f"rows without a mark, narrow: {missing}"
    svg = to_svg(scene)
    if _is_drawn_twice():
        assert view.draw(state) == scene
    ElementTree.fromstring(svg)
    assert_legible(scene)
    assert_inside(scene)
    return svg


def assert_inside(scene: Scene) -> None:
    """Assert that no mark extends past the left or right edge of the picture."""
    for mark, dx in _placed(scene.marks, 0):
        if isinstance(mark, Rect):
            ends = [mark.x, mark.x + mark.w]
        elif isinstance(mark, Circle):
            ends = [mark.x - mark.r, mark.x + mark.r]
        elif isinstance(mark, Path):
            ends = [x for x, _ in path_points(mark.d)]
        else:
            continue
        out = [x + dx for x in ends if not -0.5 <= x + dx <= scene.width + 0.5]
        assert not out, f"{mark.key} leaves the picture: {out}"
    for flight in scene.flights:
        assert flight.r - 0.5 <= flight.x <= scene.width - flight.r + 0.5, f"{flight.key} leaves the picture"


def _placed(marks: Iterable[Mark], dx: float) -> Iterator[tuple[Mark, float]]:
    for mark in marks:
        yield mark, dx
        if isinstance(mark, Group):
            yield from _placed(mark.marks, dx + mark.x)
