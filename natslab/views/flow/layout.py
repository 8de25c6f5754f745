"""Place senders, servers and receivers for a width, and route the lines through the space between them.

In a wide picture, messages flow from left to right. In a narrow one they flow from top to bottom, through
rows that lie side by side. A system that is too large for that keeps its three columns if its names are
short. Otherwise its rows are stacked below their senders, with the receivers beside or below them.
"""

from __future__ import annotations

from collections.abc import Sequence
from itertools import groupby
from statistics import fmean
from typing import NamedTuple

from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame, Sheet
from natslab.drawing.layout import Point
from natslab.drawing.pen import rect
from natslab.drawing.scene import MARGIN, TOP, Mark
from natslab.views.flow import hub
from natslab.views.flow.belt import Belt
from natslab.views.flow.canvas import Canvas, behind
from natslab.views.flow.cards import PADDING, draw_card, draw_dropped
from natslab.views.flow.clients import find_queue
from natslab.views.flow.cluster import draw_servers
from natslab.views.flow.columns import (
    GAP,
    Columns,
    find_tight_columns,
    find_wide_columns,
    measure_card,
    measure_row,
    measure_row_words,
    measure_words,
    share_width,
)
from natslab.views.flow.model import HUB, Part, Row
from natslab.views.flow.routes import Route

_GUTTER = 34.0  # in which a dot travels beside cards
_LEAP = 40.0  # from one tier down to the next
_MIN_BESIDE = 420  # width between the margins in which receivers fit beside the rows
_MIN_ROW = 175  # width that a row keeps when receivers with long words are beside it
_LIVE_BOTTOM = 398  # of a live system with a stream and two consumers


class _Unit(NamedTuple):
    """Cards that are placed together: a client, a queue group, or a consumer with its workers."""

    element: Element
    targets: dict[str, list[str]]  # the key of each card -> the keys to which it has lines
    width: float = 120  # below which it would wrap too much
    is_outlined: bool = False

    def list_targets(self) -> list[str]:
        return list(dict.fromkeys(key for keys in self.targets.values() for key in keys))


class Layout:
    """The painted cards and rows, and the route of each line, by the keys of its card and its other end."""

    def __init__(self, canvas: Canvas) -> None:
        self.canvas, self.plan, self.options = canvas, canvas.plan, canvas.plan.options
        self.sheet, self.width = Sheet(bottom=TOP), canvas.state.width - 2.0 * MARGIN
        self.frames, self.routes = self.sheet.frames, dict[tuple[str, str], Route]()
        self.senders = [self._make_unit([part]) for part in self.plan.senders]
        self.receivers = self._list_receivers()
        self.drops = [
            _Unit(draw_dropped(canvas, row), {f"nobody/{row.key}": [row.key]}, 130)
            for row in self.plan.rows
            if row.channel.last_dropped and not self.plan.has_replicas
        ]
        self._last_hub = HUB
        if not (
            self._place_across(find_wide_columns(self.plan, self.width))
            or self._place_down()
            or self._place_across(find_tight_columns(self.plan, self.width))
        ):
            self._place_in_bands()

    def _make_unit(self, members: list[Part], queue: str = "") -> _Unit:
        cards = boxes.stack(*(draw_card(self.canvas, part) for part in members), gap=GAP - 2)
        if queue:
            key = f"queue/{members[0].name}"
            name = boxes.text(f"{key}/name", f"queue group {queue}", "t12 ink2", "end")

            def draw_outline(at: Frame) -> list[Mark]:
                size = at.right - at.left + 10, at.bottom - at.top + 3
                return [rect(key, at.left - 5, at.top - 2, *size, "edge flight dash", 14)]

            named = boxes.stack(boxes.pad(name, right=6), cards, gap=2)
            cards = behind(boxes.pad(named, bottom=4), draw_outline)
        width = max(measure_card(part, self.options) for part in members)
        return _Unit(cards, {part.key: self.plan.list_targets(part) for part in members}, width, bool(queue))

    def _list_receivers(self) -> list[_Unit]:
        """Return the receivers. Beside replicas, a consumer's outline includes its workers."""
        plan, units = self.plan, []
        for (queue, _), run in groupby(plan.receivers, self._find_queue):
            members = list(run)
            if queue and (members[1:] or self.options.height):
                units.append(self._make_unit(members, queue[0]))
            else:
                units += [self._make_unit([member]) for member in members]
        if row := next((row for row in plan.rows if plan.has_replicas and row.consumers), None):
            workers = boxes.pad(boxes.stack(*(unit.element for unit in units), gap=GAP), 6, 0, 6, 6)

            def measure(available: float) -> Block:
                consumer = Belt(self.canvas, row, available).draw_consumer(row.consumers[0])
                return boxes.panel("card", boxes.stack(consumer, workers), padding=(0, 0))(available)

            return [_Unit(measure, {key: ends for unit in units for key, ends in unit.targets.items()})]
        return units

    def _find_queue(self, part: Part) -> tuple[tuple[str, str] | None, list[str]]:
        """Return the queue group whose outline includes a card, if any, and the card's rows."""
        queue = find_queue(client := part.clients[0])
        if self.options.is_live_system:  # a member that is away keeps its place in the group
            queues = ((name, pattern) for pattern, name in reversed(client.patterns.items()) if name)
            queue = next(queues, None)
        ends = [] if self.options.height else list(part.ends)
        return queue if part.has_seat and not part.is_group else None, ends

    def _paint(self, block: Block, x: float, y: float) -> float:
        """Paint a block, and return the y of its lower edge."""
        block.paint(self.sheet, x, y, block.height)
        self.sheet.bottom = max(self.sheet.bottom, y + block.height)
        return y + block.height

    def _find_port(self, key: str) -> float:
        """Return the y at which a horizontal line meets a card, a row or the servers' box."""
        if key == HUB:
            return self.frames[self._last_hub].bottom - 12
        return (self.frames.get(f"port/{key}") or self.frames.get(f"seat/{key}") or self.frames[key]).y

    def _list_links(self, units: Sequence[_Unit]) -> list[tuple[str, str]]:
        """Return the card and the other end of each of the units' lines."""
        pairs = ((card, key) for unit in units for card, keys in unit.targets.items() for key in keys)
        return [(card, key) for card, key in pairs if key in self.frames]

    def _draw_middle(
        self,
        rows: Sequence[Row],
        needs: Sequence[float],
        key: str = HUB,
        indent: float = hub.MARGIN,
        has_tracks: bool = False,
    ) -> Element:
        """Return the servers with these rows stacked. Each row gets at least the height that it `needs`."""
        if self.plan.has_replicas:
            return boxes.pad(draw_servers(self.canvas), indent - hub.MARGIN)

        def centre(row: Row, need: float) -> Element:
            def measure(available: float) -> Block:
                block = hub.draw_row(self.canvas, row, has_tracks)(available)
                spare = max(0, need - GAP - block.height) // 2
                return boxes.pad(lambda _: block, top=0 if row is rows[0] else spare, bottom=spare)(available)

            return measure

        trunks = len(hub.list_copies(self.plan.rows))
        stacked = boxes.stack(*map(centre, rows, needs), gap=GAP - 1)
        return hub.draw_hub(
            self.canvas, boxes.pad(stacked, trunks and 6 + hub.TRUNK_PITCH * trunks), key, indent
        )

    def _measure_needs(self, *sides: Sequence[tuple[_Unit, Block]]) -> dict[str, float]:
        """Return the height that the cards beside each row take, so that they can be level with it."""
        owners, needs = self.plan.map_ends(), {row.key: 0.0 for row in self.plan.rows}
        for side in sides if self.plan.rows[1:] and not self.options.has_controls else ():
            heights = dict.fromkeys(needs, 0.0)
            for unit, block in side:
                for key in (keys := {owners[end].key for end in unit.list_targets() if end in owners}):
                    heights[key] += (block.height + GAP) / len(keys)
            needs = {key: max(need, heights[key]) for key, need in needs.items()}
        return needs

    def _place_level(self, side: Sequence[tuple[_Unit, Block]], x: float, top: float) -> float:
        """Put each unit as level with the ends of its lines as the others allow; return the y below them."""

        def find_middle(entry: tuple[_Unit, Block]) -> float:
            return fmean([self._find_port(key) for _, key in self._list_links([entry[0]])] or [top])

        # Units that would overlap form a stack, whose top is the mean of what its members ask for.
        stacks: list[tuple[list[Block], list[float]]] = []
        for entry in sorted(side, key=find_middle):
            anchor = min(entry[1].height / 2, self._find_anchor(entry[0]))
            stacks.append(([entry[1]], [find_middle(entry) - anchor]))
            while len(stacks) > 1:
                (upper, upper_tops), (lower, lower_tops) = stacks[-2:]
                height = sum(block.height + GAP for block in upper)
                if max(top, fmean(upper_tops)) + height <= fmean(lower_tops):
                    break
                stacks[-2:] = [(upper + lower, upper_tops + [each - height for each in lower_tops])]
        for blocks, tops in stacks:
            top = max(top, round(fmean(tops)))
            for block in blocks:
                top = self._paint(block, x, top) + GAP
        return top

    def _find_anchor(self, unit: _Unit) -> float:
        """Return how far below a unit's top its line arrives, if that is at a seat; else infinity."""
        is_seated = any(part.has_seat and [part.key] == list(unit.targets) for part in self.plan.receivers)
        return PADDING[1] + 17 if is_seated else float("inf")

    def _add_slot(self, x: float, y: float, width: float) -> None:
        """Keep a row below the receivers for the control that adds one, if the scene's height allows it."""
        if self.options.add_slot and (x < 100 or y + 26 <= self.options.height):
            self._paint(self.canvas.reserve_slot("add", (width, 26))(width), x, y)

    def _route_sideways(self, units: Sequence[_Unit], is_sender: bool) -> None:
        for card, key in self._list_links(units):
            near, far = self.frames[card], self.frames[self._last_hub if key == HUB else key]
            y0, y1 = self._find_port(card), self._find_port(key)
            if is_sender:
                self.routes[card, key] = Route([(near.right, y0)], [(far.left, y1)])
            else:
                self.routes[card, key] = Route([(far.right, y1)], [(near.left, y0)])

    def _place_across(self, columns: Columns | None) -> bool:
        """Place senders, servers and receivers from left to right, and return True, if they have columns."""
        if columns is None:
            return False
        options, (left, middle, right, gap) = self.options, columns
        is_fixed, width = bool(options.height or options.is_live_system), left + middle + right + 2 * gap
        margin = (self.canvas.state.width - width) // 2
        senders = [(unit, unit.element(left)) for unit in self.senders]
        receivers = [(unit, unit.element(right)) for unit in self.receivers + self.drops * (not is_fixed)]
        needs = self._measure_needs(senders, receivers)
        block = self._draw_middle(self.plan.rows, list(needs.values()), has_tracks=is_fixed)(middle)
        x, beside = margin + left + gap, sum(each.height + GAP for _, each in receivers) - GAP
        tallest = min(beside, _LIVE_BOTTOM - TOP) if options.is_live_system else options.height - TOP - 30
        if not options.has_controls:
            tallest = max(beside, sum(each.height + GAP for _, each in senders) - GAP)
        y = self._paint(block, x, TOP + max(0, tallest - block.height) // 2)
        self._place_level(senders, margin, TOP)
        if options.add_slot or options.is_live_system or options.merge_receivers:  # each keeps its place
            top = TOP + 50.0 * (TOP + beside + 82 <= options.height)
            for _, each in receivers:
                top = self._paint(each, margin + width - right, top) + GAP
            self._add_slot(margin + width - right, top, right)
        else:
            self._place_level(receivers, margin + width - right, TOP)
        self._route_sideways(self.senders, True)
        self._route_sideways([unit for unit, _ in receivers], False)
        for unit in self.drops if is_fixed else ():  # the receivers need all of their column
            y = self._paint(unit.element(150), x + middle - 150, y + GAP)
            self._route_around([unit], x + middle + _GUTTER / 2)
        self.sheet.bottom = max(self.sheet.bottom, options.height - 6, _LIVE_BOTTOM * options.is_live_system)
        return True

    def _route_around(self, units: Sequence[_Unit], x: float) -> None:
        """Route lines from the right edge of rows to that of cards below them, on a trunk for each row."""
        links = self._list_links(units)
        order = sorted({key for _, key in links}, key=self._find_port, reverse=True)
        for card, key in links:
            trunk, y0, y1 = x + 4 * (order.index(key) % 5), self._find_port(key), self._find_port(card)
            start = self.frames[self._last_hub if key == HUB else key].right
            self.routes[card, key] = Route(
                [(start, y0), (trunk, y0), (trunk, y1), (self.frames[card].right, y1)]
            )

    def _form_stacks(self, units: list[_Unit]) -> list[tuple[list[_Unit], float]] | None:
        """Return the stacks of one tier with their widths: a card each, or else those with the same rows."""
        order = {key: i for i, row in enumerate(self.plan.rows) for key in row.list_ends()}
        units = sorted(
            units, key=lambda unit: fmean(order.get(key, len(order)) for key in unit.list_targets())
        )
        alike: dict[object, list[_Unit]] = {}
        for unit in units:
            alike.setdefault(frozenset(order.get(key) for key in unit.list_targets()), []).append(unit)
        singles = [[unit] for unit in units]
        for stacks in [singles] * (not self.options.client_slot[0]) + [list(alike.values())]:
            needs = [max(unit.width for unit in each) + _GUTTER * _has_trunk(each) for each in stacks]
            if widths := share_width(needs, self.width) or [self.width] * (len(stacks) == 1):
                return list(zip(stacks, widths, strict=True))
        return None if units else []

    def _place_down(self) -> bool:
        """Place the rows side by side between senders and receivers, and return True, if they fit."""
        plan, rows = self.plan, self.plan.rows
        widths = share_width([measure_row(row) for row in rows], self.width - 2 * hub.MARGIN)
        senders, receivers = self._form_stacks(self.senders), self._form_stacks(self.receivers + self.drops)
        outlets = {key for unit in self.receivers for key in unit.list_targets()}
        # Only a row's last part has a lower edge.
        is_hidden = any(outlets & {*row.list_ends()[:-1]} for row in rows)
        is_stacked = is_hidden or plan.has_replicas or hub.list_copies(rows)
        if widths is None or senders is None or receivers is None or is_stacked:
            return False
        cells = ((hub.draw_row(self.canvas, row), width) for row, width in zip(rows, widths, strict=True))
        y = self._place_tier(senders, TOP, is_sender=True) + _LEAP if senders else TOP
        middle = hub.draw_hub(self.canvas, boxes.row(*cells, gap=GAP, align=None))
        bottom = self._paint(middle(self.width), MARGIN, y)
        end = self._place_tier(receivers, bottom + _LEAP, is_sender=False)
        self._add_slot(MARGIN + _GUTTER, end + GAP, self.width - _GUTTER)
        for stacks, is_sender in ((senders, True), (receivers, False)):
            for units, _ in stacks:
                for card, key in self._list_links(units):
                    at, x = self.frames[card], self.frames[key].x
                    way: list[Point] = [(at.x, at.bottom if is_sender else at.top)]
                    if _has_trunk(units):
                        trunk, port = at.left - _GUTTER / 2, self._find_port(card)
                        turn = y - _LEAP if is_sender else bottom + _LEAP
                        way = [(at.left, port), (trunk, port), (trunk, turn)]
                    if self.frames[key].left + 8 <= way[-1][0] <= self.frames[key].right - 8:
                        x = way[-1][0]  # straight down
                    route = Route(way, [(x, y)], True) if is_sender else Route([(x, bottom)], way[::-1], True)
                    self.routes[card, key] = route
        return True

    def _place_tier(self, stacks: list[tuple[list[_Unit], float]], y: float, *, is_sender: bool) -> float:
        """Paint stacks of cards side by side from `y`, and return the y below them."""
        cells: list[tuple[Element, float | None]] = []
        for units, width in stacks:
            cards = boxes.pad(boxes.stack(*(unit.element for unit in units), gap=GAP), _GUTTER)
            cells.append((cards if _has_trunk(units) else units[0].element, width))
        x: float = MARGIN
        if len(stacks) == 1 and not _has_trunk(stacks[0][0]):  # a lone card does not need the whole width
            width = min(
                self.width, max(stacks[0][0][0].width + 40, 240 if stacks[0][0][0].width < 220 else 420)
            )
            cells, x = [(cells[0][0], width)], MARGIN + (self.width - width) // 2
            if rows := [self.frames[key].x for _, key in self._list_links(stacks[0][0])]:
                x = min(max(MARGIN, fmean(rows) - width / 2), MARGIN + self.width - width)
        return self._paint(boxes.row(*cells, gap=GAP, align=None if is_sender else "start")(self.width), x, y)

    def _place_in_bands(self) -> None:
        """Stack the rows below their senders, and put the receivers beside or below them."""
        plan, is_beside = self.plan, self.width >= _MIN_BESIDE and not self.options.client_slot[0]
        units = self.receivers + self.drops
        indent = _GUTTER if plan.senders else hub.MARGIN
        usual = max([150, *(unit.width for unit in units)]) + 16 + 40 * plan.has_replicas
        spare = self.width - _GUTTER - indent - hub.MARGIN - max(_MIN_ROW, measure_row_words(plan.rows))
        right = max(min(round(0.37 * self.width), usual), measure_words(plan.receivers, spare))
        left = self.width - (right + _GUTTER if is_beside else _GUTTER) * bool(units)
        receivers = [(unit, unit.element(right if is_beside else left)) for unit in units]
        needs = self._measure_needs(receivers * is_beside)
        bands: dict[tuple[str, ...], list[Row]] = {}
        is_whole = plan.has_replicas or hub.list_copies(plan.rows)
        for row in plan.rows:
            senders = tuple(part.key for part in plan.senders if is_whole or row.key in part.ends)
            bands.setdefault(senders or next(reversed(bands), ()), []).append(row)
        y, top, seen = TOP - GAP - 4.0, 0.0, set[str]()
        for i, (senders, rows) in enumerate(bands.items() or [((), [])]):
            y, self._last_hub = y + GAP + 4, f"{HUB}/{i + 1}" if i else HUB
            members = {p.key + f"@{i + 1}" * (p.key in seen): p for p in plan.senders if p.key in senders}
            ends = [row.key for row in rows]
            cards = (draw_card(self.canvas, p, ends, key[len(p.key) :]) for key, p in members.items())
            seen.update(senders)
            if members:
                stacked = boxes.pad(boxes.stack(*cards, gap=GAP - 2), _GUTTER * (len(members) > 1))
                y = self._paint(stacked(left if i else self.width), MARGIN, y) + 10
            top = top or y
            middle = self._draw_middle(rows, [needs[row.key] for row in rows], self._last_hub, indent)
            y = self._paint(middle(left), MARGIN, y)
            for key, part in members.items():
                self._route_down(self.frames[key], part, ends, len(members) > 1)
        if is_beside:
            self._place_level(receivers, MARGIN + self.width - right, top)
            self._route_sideways(units, False)
            return
        y += 16
        for _, block in receivers:
            y = self._paint(block, MARGIN, y) + GAP
        self._add_slot(MARGIN, y, left)
        self._route_around(units, MARGIN + left + _GUTTER / 2)

    def _route_down(self, at: Frame, part: Part, ends: Sequence[str], is_indented: bool) -> None:
        """Route a sender's lines down the trunk on the left, and into its rows."""
        x = MARGIN + _GUTTER / 2 - 2
        start = [(at.left, at.y), (x, at.y)] if is_indented else [(x, at.bottom)]
        for key in self.plan.list_targets(part):
            if key in self.frames and (self.plan.has_replicas or key in ends):
                y = self._find_port(key)
                self.routes[part.key, key] = Route([*start, (x, y), (self.frames[key].left, y)])


def _has_trunk(units: Sequence[_Unit]) -> bool:
    """Return whether a stack has several cards, or an outline, so that its lines must arrive at the side."""
    return sum(len(unit.targets) for unit in units) > 1 or any(unit.is_outlined for unit in units)
