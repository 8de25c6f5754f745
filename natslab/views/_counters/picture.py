"""Draw a sheet: its first rows, and notes on what is omitted."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene
from natslab.drawing.text import fit, sanitize_text, text_width, wrap_runs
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
    y = _draw_paragraph(scene, "total", sheet.total, "t12 ink3", 112) + 10
    shown = sheet.rows[:MAX_DRAWN]
    for row in shown:
        scene.marks.append(_draw_row(row, scene.width, y))
        y += 54 if scene.width == WIDTH else 92
    if rest := len(sheet.rows) - len(shown) + sheet.unlisted:
        text = f"and {format_int(rest)} more: open the table, or filter the view by a name or a * pattern"
        y = _draw_paragraph(scene, "more", text, "t12 ink2", y)
    for i, gap in enumerate(gaps[:3]):
        y = _draw_paragraph(scene, f"gap/{i}", gap, "t12 ink2", y)
    scene.height = y + 14
    styles = {style for row in shown for value, style in (*row.bar, *row.members) if value}
    scene.legend = [Legend(style, "square", text) for style, text in sheet.legend.items() if style in styles]
    if any(row.alarm for row in shown):
        scene.legend.append(Legend(DEAD, "square", "stripe beside a name: needs attention"))


def _draw_paragraph(scene: Scene, key: str, text: str, classes: str, y: float) -> float:
    """Append `text` to the scene below `y`, wrapped to at most three lines; return the last baseline.

    Empty text draws nothing and returns `y`.
    """
    if text:
        pen = Pen(key)
        for i, runs in enumerate(wrap_runs([(sanitize_text(text), classes)], scene.width - 48, 3)):
            y += 18
            pen.label(str(i), 24, y, runs)
        scene.marks.append(pen.group())
    return y


def _draw_row(row: Row, width: int, top: float) -> Mark:
    """Return the mark for one sheet row, positioned at `top` in a scene `width` pixels wide."""
    pen, right = Pen(row.key), width - 24
    x, y, bar_width, side_width = (236, 12, 400, 226) if width == WIDTH else (24, 52, 432, 226)
    pen.path("rule", f"M24 0H{right}", "edge hair")
    pen.label("name", 24, 23, fit(row.name, 200, "t13 w6", tail=6), "t13 w6")
    pen.label("kind", 24, 40, fit(row.kind, 200, "t11", tail=6), "t11 ink3")
    if row.alarm:
        pen.rect("alarm", 13, 12, 4, 30, DEAD, 2)
    pen.label("figure", right, 23, row.figure, "t12 w6 end", max_width=side_width)
    pen.label("more", right, 40, row.detail, "t11 ink2 end", max_width=side_width)
    if row.gauge is not None:
        pen.rect("limit", right - 120, 45, 120, 3, FREE)
        pen.rect("used", right - 120, 45, 120 * min(1, row.gauge), 3, USED)
    _draw_bar(pen, row, x, y, bar_width)
    _draw_members(pen, row, x, y, bar_width)
    right_text = fit(row.right or row.timed, bar_width / 2, "t11")
    pen.label(
        "left", x, y + 28, row.left, "t11 ink2", max_width=bar_width - text_width(right_text, "t11") - 10
    )
    pen.label("right", x + bar_width, y + 28, right_text, "t11 ink2 end")
    return pen.group(f"{join_parts(*row.cells(), row.timed)}.", y=top)


def _draw_bar(pen: Pen, row: Row, x: float, y: float, width: float) -> None:
    """Draw the row's stacked bar with `pen` at (x, y), scaled to `width` pixels."""
    parts = [(i, share, style) for i, (share, style) in enumerate(row.bar) if share > 0]
    total, available = sum(part[1] for part in parts), width + _GAP - len(parts) * (_MIN_WIDTH + _GAP)
    for i, share, style in parts:
        part_width = _MIN_WIDTH + available * share / total
        if style:
            pen.rect(f"part{i}", x, y, part_width, 13, f"{style} faint" if row.faded else style, 2)
        x += part_width + _GAP


def _draw_members(pen: Pen, row: Row, x: float, y: float, width: float) -> None:
    """Draw a coloured square and a name for each RAFT member of the row; any excess becomes "+n"."""
    shown = row.members
    if len(shown) > MAX_MEMBERS:
        shown = sorted(shown, key=lambda member: member[1] == DONE)[: MAX_MEMBERS - 1]
        shown.append((f"+{len(row.members) - len(shown)}", ""))
    pitch = width / max(3, len(shown))
    for i, (name, style) in enumerate(shown):
        left, classes = x + i * pitch, {USED: "t12 w6", DEAD: "t12 ink3 strike"}.get(style, "t12 ink2")
        if style:
            pen.rect(f"member{i}", left, y - 1, 15, 15, style, 3)
        if style == USED:
            pen.label("leads", left + 7.5, y + 10.5, "L", "t11 w6 middle ground")
        pen.label(f"server{i}", left + 20, y + 11, fit(name, pitch - 25, classes, tail=3), classes)
