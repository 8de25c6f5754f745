"""The shared context of the flow view's elements, and a few additions to the layout kit."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field

from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame, Sheet
from natslab.drawing.pen import rect
from natslab.drawing.scene import Mark
from natslab.views.flow.model import Plan
from natslab.views.flow.state import State


@dataclass
class Canvas:
    """A state, its plan, and the marks that lie on top of the cards."""

    state: State
    plan: Plan
    overlay: list[Mark] = field(default_factory=list)

    def reserve(self, height: float, draw: Callable[[Frame], Iterable[Mark]], key: str = "") -> Element:
        """Return an area whose marks go to the overlay, so that a live view resends them without a card."""

        def measure(available: float) -> Block:
            def paint(sheet: Sheet, x: float, y: float, _: float) -> None:
                sheet.record(key, x, y, available, height)
                self.overlay += draw(sheet.frames[key])

            return Block(available, height, paint)

        return measure

    def reserve_slot(self, name: str, size: tuple[float, float]) -> Element:
        """Return room for a page's controls at the right of the available width, as the rect `slot/NAME`."""

        def draw(at: Frame) -> list[Mark]:
            width = min(size[0], at.right - at.left)
            return [rect(f"slot/{name}", at.right - width, at.top, width, size[1], "none")]

        return self.reserve(size[1], draw)


def delay(element: Element, after: str) -> Element:
    """Return the element with marks that change only when the dot `after` has arrived."""

    def measure(available: float) -> Block:
        block = element(available)

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            first = len(sheet.marks)
            block.paint(sheet, x, y, height)
            for mark in sheet.marks[first:]:
                mark.after = after

        return block._replace(paint=paint)

    return measure if after else element


def behind(element: Element, draw: Callable[[Frame], Iterable[Mark]], key: str = "") -> Element:
    """Return the element at the full width, on top of the marks that `draw` makes for its frame."""

    def measure(available: float) -> Block:
        block = element(available)

        def paint(sheet: Sheet, x: float, y: float, height: float) -> None:
            if key:
                sheet.record(key, x, y, available, height)
            sheet.marks += draw(Frame(x, y, x + available, y + height))
            block.paint(sheet, x, y, height)

        return Block(available, block.height, paint)

    return measure


def locate(key: str, element: Element) -> Element:
    """Return the element at the full width, with its frame recorded under `key`."""
    return behind(element, lambda _: [], key)


def headed(name: Element, aside: Element) -> Element:
    """Return a name with `aside` on its right, or below it if the name would otherwise wrap."""

    def measure(available: float) -> Block:
        left, right = name(available), aside(available)
        if not right.height or left.width + 6 + right.width > available:
            return boxes.stack(lambda _: left, lambda _: right, gap=0)(available)
        return boxes.spread(lambda _: left, lambda _: right, 6)(available)

    return measure


def at_least(element: Element, height: float) -> Element:
    """Return the element with room to grow to this height, without moving anything else."""

    def measure(available: float) -> Block:
        block = element(available)
        return block._replace(height=max(height, block.height))

    return measure


def draw_frame(key: str, at: Frame, colour: str, is_dashed: bool = False) -> list[Mark]:
    """Return a rounded box, which is tinted if `colour` is that of a state."""
    place = (at.left, at.top, at.right - at.left, at.bottom - at.top)
    if colour not in ("flight", "dead", "retry"):
        return [rect(f"{key}/box", *place, f"edge {colour} base-ground{' dash' * is_dashed}", 10)]
    opacity = 0.6 if colour == "flight" else 1
    return [
        rect(f"{key}/base", *place, f"fill {colour}", 10, opacity=0.08),
        rect(f"{key}/box", *place, f"edge {colour}{' dash' * is_dashed}", 10, opacity=opacity),
    ]


def draw_scope(key: str, remark: str) -> Element:
    """Return the remark that a part's counts include more than the view's filter selects."""
    return boxes.text(f"{key}/scope", remark, "t12 w6 ink2")


def list_remarks(key: str, lines: Iterable[str]) -> list[Element]:
    """Return small lines of text with the keys `key`/line/0 and so on."""
    return [boxes.text(f"{key}/line/{i}", line, "t12 ink2") for i, line in enumerate(lines)]
