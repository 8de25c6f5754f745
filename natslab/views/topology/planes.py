"""Accounts as planes under the servers, where there are several."""

from __future__ import annotations

from natslab._util.text import amount, count_of
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import placed
from natslab.drawing.text import plain
from natslab.views.topology.plan import LABELS, Box
from natslab.views.topology.seen import Seen, accounts_of
from natslab.views.topology.servers import DOT, DOTS

HIGH, GAP, SKEW, MOST = 54.0, 14.0, 20.0, 6


def planes(all_: Seen, top: float) -> tuple[list[Mark], float]:
    """A plane per account with its clients under their servers' panels; and where they end."""
    names = accounts_of(all_.state)
    if not names:
        return [], top
    pen = Pen()
    pen.label("head/accounts", LABELS, top + 12, "accounts", "t11 ink3")
    y = top + 26
    rows = {name: y + i * (HIGH + GAP) for i, name in enumerate(names[:MOST])}
    for name, at in rows.items():
        pen.add(_plane(all_, name, at))
    for name, at in rows.items():
        pen.add(*_ways(all_, name, at, rows))
    bottom = y + len(rows) * (HIGH + GAP)
    for name in names[MOST:]:
        pen.label(f"acct/{name}", LABELS, bottom + 12, plain(name), "t12 ink3", room=300)
        bottom += 18
    return pen.marks, bottom


def _plane(all_: Seen, name: str, y: float) -> Mark:
    pen, right, count = Pen(f"acct/{name}"), all_.plan.right, 0
    d = f"M{LABELS + SKEW:g} {y:g}H{right:g}L{right - SKEW:g} {y + HIGH:g}H{LABELS:g}Z"
    pen.path("plane", d, "edge line base-panel round")
    pen.label("name", LABELS + 26, y + HIGH / 2 + 5, name, "t14 w6", room=86)
    for box in all_.plan.boxes:
        here = [c for n in box.nodes for c in all_.clients(n.name) if c.account == name]
        count += len(here)
        if here and box.row == 0:
            pen.add(*_dots(f"{pen.key}/{box.group.name}", box, len(here), y + HIGH / 2))
    title = f"Account {plain(name)}: {count_of(count, 'client')}. What its clients publish stays in it."
    return pen.group(title, state={"clients": count})


def _dots(key: str, box: Box, count: int, y: float) -> list[Mark]:
    """The clients of an account in one group of servers."""
    shown = min(count, 8)
    x = max(box.middle - (shown - 1) * DOTS / 2, LABELS + 130)
    pen = Pen(key)
    for i in range(shown):
        pen.circle(f"{i}", x + DOTS * i, y, DOT, "fill ink2")
    pen.label("n", x + DOTS * (shown - 1) + 9, y + 4, amount(count), "t11 ink2 num")
    return pen.marks


def _ways(all_: Seen, name: str, y: float, rows: dict[str, float]) -> list[Mark]:
    """What an account takes from others: a way between two planes, its subject on both sides."""
    account = all_.state.accounts.get(name)
    if account is None:
        return []
    marks: list[Mark] = []
    places = [n for n in account.imports if n[1] in rows and n[1] != name][:1]
    for kind, other, there, here in places:
        x = _free(all_)
        y0, y1 = rows[other] + HIGH / 2, y + HIGH / 2
        low, high = (y0, y1) if y0 < y1 else (y1, y0)
        pen = Pen(f"import/{name}/{other}/{there}")
        pen.path("way", f"M{x:g} {low + 7:g}V{high - 7:g}", "edge ink2", 2)
        for side, at, subject, word in (("out", y0, there, "export"), ("in", y1, here, "import")):
            d = "M0 -8L8 0L0 8L-8 0Z" if kind == "service" else "M-7 -6H7L0 7Z"
            pen.path(side, placed(d, x, at), "edge ink base-ground round", 1.5)
            pen.label(f"{side}/subject", x - 13, at + 4, subject, "t11 mono end", room=108)
            pen.label(f"{side}/word", x + 13, at + 4, word, "t11 ink3")
        title = f"{plain(name)} takes the {kind} {plain(there)} of {plain(other)}, as {plain(here)}."
        marks.append(pen.group(title))
    return marks


def _free(all_: Seen) -> float:
    """A place between the columns of clients."""
    line = sorted((b for b in all_.plan.boxes if b.row == 0), key=lambda b: b.x)
    if len(line) > 1:
        at = len(line) // 2
        return round((line[at - 1].end + line[at].x) / 2, 2)
    return round(min(all_.plan.right - 90, line[0].middle + 180), 2)
