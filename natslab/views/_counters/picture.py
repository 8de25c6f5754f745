"""Draw a sheet: its first rows, and notes on what is omitted."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_int
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import label, path, rect
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene
from natslab.drawing.text import short_name
from natslab.views._counters.sheet import DEAD, DONE, FREE, MAX_DRAWN, USED, Row, Sheet, join_parts

MAX_MEMBERS = 7  # drawn per RAFT group
_MIN_WIDTH, _GAP = 3, 2  # pixels: of a non-empty bar segment, and between two segments


def draw(scene: Scene, sheet: Sheet, gaps: list[str]) -> None:
    """Append the sheet's total, first MAX_DRAWN rows and up to three `gaps` notes to `scene`.

    Also add a line that counts the other rows, and set the scene's height and legend. Do nothing if the sheet
    has no rows.
    """
    if not sheet.rows:
        return
    shown = sheet.rows[:MAX_DRAWN]
    notes = {f"gap/{i}": gap for i, gap in enumerate(gaps[:3])}
    if rest := len(sheet.rows) - len(shown) + sheet.unlisted:
        more = f"and {format_int(rest)} more: open the table, or filter the view by a name or a * pattern"
        notes = {"more": more, **notes}
    elements = [boxes.text("total", sheet.total, "t12 ink3"), *(_draw_row(row, scene.width) for row in shown)]
    elements += [boxes.text(key, short_name(text, 300), "t12 ink2") for key, text in notes.items()]
    laid_out = boxes.lay_out(boxes.stack(*elements, gap=8), scene.width)
    scene.marks += laid_out.marks
    scene.height = laid_out.bottom + 12
    styles = {style for row in shown for value, style in (*row.bar, *row.members) if value}
    scene.legend = [Legend(style, "square", text) for style, text in sheet.legend.items() if style in styles]
    if any(row.alarm for row in shown):
        scene.legend.append(Legend(DEAD, "square", "stripe beside a name: needs attention"))


def _draw_row(row: Row, width: int) -> Element:
    """Return one row of a sheet. In a wide scene its bar is between its name and its figures."""
    key = row.key
    name = boxes.stack(
        boxes.text(f"{key}/name", row.name, "t13 w6"), boxes.text(f"{key}/kind", row.kind, "t12 ink3"), gap=0
    )
    figures = boxes.stack(
        boxes.text(f"{key}/figure", row.figure, "t12 w6", "end"),
        boxes.text(f"{key}/more", row.detail, "t12 ink2", "end"),
        boxes.figure(5 * (row.gauge is not None), lambda at: _draw_gauge(row, at)),
        gap=0,
    )
    ends = boxes.spread(
        boxes.text(f"{key}/left", row.left, "t12 ink2"),
        boxes.text(f"{key}/right", row.right or row.timed, "t12 ink2"),
    )
    has_bar = any(share > 0 for share, _ in row.bar)
    middle = boxes.stack(
        boxes.figure(13 * has_bar, lambda at: _draw_bar(row, at)), _draw_members(row), ends, gap=3
    )
    content = boxes.stack(boxes.row((name, None), (figures, 200), align="start"), middle)
    if width == WIDTH:
        content = boxes.row((name, 220), (middle, None), (figures, 220), gap=12, align="start")

    def draw_rule(at: Frame) -> Iterator[Mark]:
        yield path(f"{key}/rule", f"M{at.left:g} {at.top:g}H{at.right:g}", "edge hair")
        if row.alarm:
            yield rect(f"{key}/alarm", at.left - 11, at.top + 11, 4, 30, DEAD, 2)

    title = f"{join_parts(*row.cells(), row.timed)}."
    return boxes.group(key, boxes.stack(boxes.figure(1, draw_rule), content, gap=7), title=title)


def _draw_gauge(row: Row, at: Frame) -> Iterator[Mark]:
    """Yield a thin gauge of how much of its nearest limit a row uses."""
    yield rect(f"{row.key}/limit", at.right - 120, at.top + 2, 120, 3, FREE)
    yield rect(f"{row.key}/used", at.right - 120, at.top + 2, 120 * min(1, row.gauge or 0), 3, USED)


def _draw_bar(row: Row, at: Frame) -> Iterator[Mark]:
    """Yield the segments of the row's stacked bar."""
    segments, x = [(i, share, style) for i, (share, style) in enumerate(row.bar) if share > 0], at.left
    total = sum(share for _, share, _ in segments)
    available = at.right - at.left + _GAP - len(segments) * (_MIN_WIDTH + _GAP)
    for i, share, style in segments:
        width = _MIN_WIDTH + available * share / total
        if style:
            yield rect(
                f"{row.key}/part{i}", x, at.top, width, 13, f"{style} faint" if row.faded else style, 2
            )
        x += width + _GAP


def _draw_members(row: Row) -> Element:
    """Return a coloured square and a name for each RAFT member of the row; any excess becomes "+n"."""
    shown = row.members
    if len(shown) > MAX_MEMBERS:
        shown = sorted(shown, key=lambda member: member[1] == DONE)[: MAX_MEMBERS - 1]
        shown.append((f"+{len(row.members) - len(shown)}", ""))

    def draw_member(i: int, name: str, style: str) -> Element:
        def draw_square(at: Frame) -> Iterator[Mark]:
            if style:
                yield rect(f"{row.key}/member{i}", at.left, at.top + 1, 15, 15, style, 3)
            if style == USED:
                yield label(f"{row.key}/leads{i}", at.left + 7.5, at.top + 13, "L", "t12 w6 middle ground")

        classes = {USED: "t12 w6", DEAD: "t12 ink3 strike"}.get(style, "t12 ink2")
        return boxes.beside(
            boxes.figure(17, draw_square, width=15), boxes.text(f"{row.key}/server{i}", name, classes)
        )

    return boxes.wrap(*(draw_member(i, *member) for i, member in enumerate(shown)), gap=14, line_gap=2)
