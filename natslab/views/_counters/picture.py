"""The picture of a sheet: its first rows, and what is left out."""

from __future__ import annotations

from natslab._util.text import amount
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene
from natslab.drawing.text import fit, plain, text_width, wrapped
from natslab.views._counters.sheet import DEAD, DONE, DRAWN, ROOM, USED, Row, Sheet, phrase

MEMBERS = 7  # of one group, that are drawn
_LEAST, _GAP = 3, 2  # pixels of a part that is not nothing, and between two


def draw(scene: Scene, sheet: Sheet, gaps: list[str]) -> None:
    """Marks, legend and height."""
    if not sheet.rows:
        return
    y = _paragraph(scene, "total", sheet.total, "t12 ink3", 112) + 10
    shown = sheet.rows[:DRAWN]
    for row in shown:
        scene.marks.append(_row(row, scene.width, y))
        y += 54 if scene.width == WIDTH else 92
    if rest := len(sheet.rows) - len(shown) + sheet.unlisted:
        words = f"and {amount(rest)} more: open the table, or narrow the view by a name or a pattern with *"
        y = _paragraph(scene, "more", words, "t12 ink2", y)
    for i, gap in enumerate(gaps[:3]):
        y = _paragraph(scene, f"gap/{i}", gap, "t12 ink2", y)
    scene.height = y + 14
    looks = {look for row in shown for there, look in (*row.bar, *row.members) if there}
    scene.legend = [Legend(look, "square", word) for look, word in sheet.legend.items() if look in looks]


def _paragraph(scene: Scene, key: str, text: str, classes: str, y: float) -> float:
    if text:
        pen = Pen(key)
        for i, runs in enumerate(wrapped([(plain(text), classes)], scene.width - 48, 3)):
            y += 18
            pen.label(str(i), 24, y, runs)
        scene.marks.append(pen.group())
    return y


def _row(row: Row, width: int, top: float) -> Mark:
    pen, right = Pen(row.key), width - 24
    x, y, wide, side = (236, 12, 400, 226) if width == WIDTH else (24, 52, 432, 226)
    pen.path("rule", f"M24 0H{right}", "edge hair")
    pen.label("name", 24, 23, fit(row.name, 200, "t13 w6", tail=6), "t13 w6")
    pen.label("kind", 24, 40, fit(row.kind, 200, "t11", tail=6), "t11 ink3")
    if row.alarm:
        pen.rect("alarm", 13, 12, 4, 30, DEAD, 2)
    pen.label("figure", right, 23, row.figure, "t12 w6 end", room=side)
    pen.label("more", right, 40, row.more, "t11 ink2 end", room=side)
    if row.gauge is not None:
        pen.rect("limit", right - 120, 45, 120, 3, ROOM)
        pen.rect("used", right - 120, 45, 120 * min(1, row.gauge), 3, USED)
    _bar(pen, row, x, y, wide)
    _members(pen, row, x, y, wide)
    end = fit(row.right or row.timed, wide / 2, "t11")
    pen.label("left", x, y + 28, row.left, "t11 ink2", room=wide - text_width(end, "t11") - 10)
    pen.label("right", x + wide, y + 28, end, "t11 ink2 end")
    return pen.group(f"{phrase(*row.cells(), row.timed)}.", y=top)


def _bar(pen: Pen, row: Row, x: float, y: float, width: float) -> None:
    parts = [(i, share, look) for i, (share, look) in enumerate(row.bar) if share > 0]
    whole, room = sum(part[1] for part in parts), width + _GAP - len(parts) * (_LEAST + _GAP)
    for i, share, look in parts:
        wide = _LEAST + room * share / whole
        if look:
            pen.rect(f"part{i}", x, y, wide, 13, f"{look} faint" if row.faded else look, 2)
        x += wide + _GAP


def _members(pen: Pen, row: Row, x: float, y: float, width: float) -> None:
    shown = row.members
    if len(shown) > MEMBERS:
        shown = sorted(shown, key=lambda member: member[1] == DONE)[: MEMBERS - 1]
        shown.append((f"+{len(row.members) - len(shown)}", ""))
    pitch = width / max(3, len(shown))
    for i, (name, look) in enumerate(shown):
        left, classes = x + i * pitch, {USED: "t12 w6", DEAD: "t12 ink3 strike"}.get(look, "t12 ink2")
        if look:
            pen.rect(f"member{i}", left, y - 1, 15, 15, look, 3)
        if look == USED:
            pen.label("leads", left + 7.5, y + 10.5, "L", "t11 w6 middle ground")
        pen.label(f"server{i}", left + 20, y + 11, fit(name, pitch - 25, classes, tail=3), classes)
