"""Draw accounts as planes below the servers, if there are several accounts."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import sanitize_text
from natslab.views.topology.plan import LABELS, Box
from natslab.views.topology.servers import DOT, DOT_PITCH
from natslab.views.topology.visible import Seen, account_names

HEIGHT, GAP, SKEW, MAX_PLANES = 54.0, 14.0, 20.0, 6


def draw_planes(topo: Seen, top: float) -> tuple[list[Mark], float]:
    """Return the marks of one plane per account, with its clients and imports, and the y below them.

    Accounts beyond MAX_PLANES get only a label. With fewer than two accounts, return ([], top).
    """
    names = account_names(topo.state)
    if not names:
        return [], top
    pen = Pen()
    pen.label("head/accounts", LABELS, top + 12, "accounts", "t11 ink3")
    y = top + 26
    rows = {name: y + i * (HEIGHT + GAP) for i, name in enumerate(names[:MAX_PLANES])}
    for name, row_y in rows.items():
        pen.add(_draw_plane(topo, name, row_y))
    for name, row_y in rows.items():
        pen.add(*_draw_import(topo, name, row_y, rows))
    bottom = y + len(rows) * (HEIGHT + GAP)
    for name in names[MAX_PLANES:]:
        pen.label(f"acct/{name}", LABELS, bottom + 12, sanitize_text(name), "t12 ink3", max_width=300)
        bottom += 18
    return pen.marks, bottom


def _draw_plane(topo: Seen, name: str, y: float) -> Mark:
    """Return the plane of account `name` at `y`, with its clients as dots under their server panels."""
    pen, right = Pen(f"acct/{name}"), topo.plan.right
    count = sum(c.account == name for node in topo.nodes for c in topo.clients(node.name))
    d = f"M{LABELS + SKEW:g} {y:g}H{right:g}L{right - SKEW:g} {y + HEIGHT:g}H{LABELS:g}Z"
    pen.path("plane", d, "edge line base-panel round")
    pen.label("name", LABELS + 26, y + HEIGHT / 2 + 5, name, "t14 w6", max_width=86)
    for box in topo.plan.boxes:
        members = [c for n in box.nodes for c in topo.clients(n.name) if c.account == name]
        if members and box.row == 0:
            pen.add(*_draw_dots(f"{pen.key}/{box.group.name}", box, len(members), y + HEIGHT / 2))
    title = (
        f"Account {sanitize_text(name)}: {pluralize(count, 'client')}. Messages that its clients "
        "publish stay in the account unless exported."
    )
    return pen.group(title, state={"clients": count})


def _draw_dots(key: str, box: Box, count: int, y: float) -> list[Mark]:
    """Return up to eight dots and a number for `count` clients, centred under a panel."""
    shown = min(count, 8)
    x = max(box.middle - (shown - 1) * DOT_PITCH / 2, LABELS + 130)
    pen = Pen(key)
    for i in range(shown):
        pen.circle(f"{i}", x + DOT_PITCH * i, y, DOT, "fill ink2")
    pen.label("n", x + DOT_PITCH * (shown - 1) + 9, y + 4, format_int(count), "t11 ink2 num")
    return pen.marks


def _draw_import(topo: Seen, name: str, y: float, rows: dict[str, float]) -> list[Mark]:
    """Return the account's first import from another drawn account as a line between planes, or []."""
    account = topo.state.accounts.get(name)
    if account is None:
        return []
    marks: list[Mark] = []
    imports = [n for n in account.imports if n[1] in rows and n[1] != name][:1]
    for kind, exporter, remote, local in imports:
        x = _import_x(topo)
        y0, y1 = rows[exporter] + HEIGHT / 2, y + HEIGHT / 2
        low, high = (y0, y1) if y0 < y1 else (y1, y0)
        pen = Pen(f"import/{name}/{exporter}/{remote}")
        pen.path("way", f"M{x:g} {low + 7:g}V{high - 7:g}", "edge ink2", 2)
        for side, end_y, subject, caption in (("out", y0, remote, "export"), ("in", y1, local, "import")):
            d = "M0 -8L8 0L0 8L-8 0Z" if kind == "service" else "M-7 -6H7L0 7Z"
            pen.path(side, translate_path(d, x, end_y), "edge ink base-ground round", 1.5)
            pen.label(f"{side}/subject", x - 13, end_y + 4, subject, "t11 mono end", max_width=108)
            pen.label(f"{side}/word", x + 13, end_y + 4, caption, "t11 ink3")
        title = (
            f"{sanitize_text(name)} imports the {kind} {sanitize_text(remote)} from "
            f"{sanitize_text(exporter)} as {sanitize_text(local)}."
        )
        marks.append(pen.group(title))
    return marks


def _import_x(topo: Seen) -> float:
    """Return an x between the columns of clients at which to draw import lines."""
    top_row = sorted((b for b in topo.plan.boxes if b.row == 0), key=lambda b: b.x)
    if len(top_row) > 1:
        i = len(top_row) // 2
        return round((top_row[i - 1].end + top_row[i].x) / 2, 2)
    return round(min(topo.plan.right - 90, top_row[0].middle + 180), 2)
