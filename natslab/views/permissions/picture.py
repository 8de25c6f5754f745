"""Draw the permission matrix: a row per subject, two columns per user, and a card with the reason."""

from __future__ import annotations

import re
from collections import Counter

from msgspec.structs import replace

from natslab._util.jetstream_protocol import strip_api_prefix
from natslab._util.text import command, pluralize
from natslab.drawing import boxes, glyphs
from natslab.drawing.pen import Pen, rect
from natslab.drawing.scene import WIDTH, Action, Legend, Scene
from natslab.drawing.shapes import cross, points_path, translate_path
from natslab.drawing.text import Run, sanitize_text, text_width
from natslab.tape.permissions import INBOX, Violation
from natslab.views._contract import blank_scene
from natslab.views._rows import draw_omission
from natslab.views.permissions.state import Cell, State, build_cells, find_focus, shown_users
from natslab.views.permissions.summary import OUTCOMES, TRY_COMMAND, describe, describe_cell, explain_cell

TITLE = "Permissions"
SOURCES = "tested with real connections"
SIMPLE = True  # after a violation, only the block with its user is drawn

ROW, CELL_OFFSET = 33, 20  # the least height of a row; from a user's centre to its cells
MIN_LABELS, MIN_PITCH, MAX_PITCH = 180, 84, 126  # widths of the column of subjects, and of a user's column
_PURPOSES = {INBOX: "replies", "$JS.API.CONSUMER.MSG.NEXT.": "pull", "$JS.ACK.": "ack"}

Places = dict[str, tuple[float, float]]


def draw(state: State) -> Scene:
    """Return the scene: the permission matrix, wrapped into blocks of users, and an explanatory card."""
    shown = build_cells(state)
    scene = blank_scene(
        state, "permissions", TITLE, SOURCES if shown else "from the lab's clients", *describe(state)
    )
    cell, violation = find_focus(state, shown)
    pen, y, names = Pen(), 120.0, shown_users(state)
    places: Places = {}
    per_block = _plan_columns(state)[0]
    if not state.detail:
        names = _select_users(state, shown, per_block)
        shown = [c for c in shown if c.user in names]
    for first in range(0, len(names), per_block):
        block, y = _draw_block(pen, state, shown, names[first : first + per_block], y, cell)
        places |= block
        y += 14
    if cell is not None and violation is not None:
        _draw_request_link(pen, shown, places, cell, violation)
    for c in shown:
        _draw_cell(pen, c, *places[c.key], ring=c == cell and state.selection != c.key)
    tip = places[cell.key][0] if cell is not None and len(names) <= per_block else 0
    if violation is not None:
        rows = [
            ("server error", violation.said),
            ("rule", violation.rule or "could not be read"),
            ("smallest fix", violation.change),
            ("avoid", violation.avoid),
        ]
        y = _draw_card(pen, state, sanitize_text(violation.headline), rows, y + 8, tip)
    elif cell is not None:
        y = _draw_card(pen, state, describe_cell(cell), explain_cell(state, cell), y + 8, tip)
    scene.height = y + 10
    scene.marks, scene.legend = pen.marks, _build_legend(shown)
    if hidden := len(shown_users(state)) - len(names):
        draw_omission(scene, pluralize(hidden, "more user"))
    scene.controls = [
        Action(command(TRY_COMMAND, flags="--again"), "Test all again")
        if shown
        else Action(TRY_COMMAND, "Test all")
    ]
    newest = {v.user: v for v in state.violations}  # the command fixes a user's newest violation
    if violation is not None and violation.line and violation == newest[violation.user]:
        scene.controls.append(Action(violation.line, "Apply fix and test again"))
    return scene


def _plan_columns(state: State) -> tuple[int, float]:
    """Return how many users a block has, and the width of a user's column. Long names need wider ones."""
    longest = max((text_width(sanitize_text(name), "t13 w6") for name in shown_users(state)), default=0)
    pitch = min(MAX_PITCH, max(109 if state.width == WIDTH else MIN_PITCH, longest + 10))
    return int((state.width - 48 - MIN_LABELS) // pitch), pitch


def _select_users(state: State, shown: list[Cell], per_block: int) -> list[str]:
    """Return the users in the block of the explained cell if there is a violation, or else all users."""
    names, cell = shown_users(state), find_focus(state, shown)[0]
    # A click on a cell without a violation must not bring the other blocks back, which would move the cell.
    if cell is None or find_focus(replace(state, selection=""), shown)[1] is None:
        return names
    first = names.index(cell.user) // per_block * per_block
    return names[first : first + per_block]


def _draw_block(
    pen: Pen, state: State, shown: list[Cell], names: list[str], top: float, lit: Cell | None
) -> tuple[Places, float]:
    """Draw the headings and subject rows for the users `names`; return their cells' positions, and the end.

    The column of the cell `lit` is highlighted.
    """
    right, subjects, (per_block, pitch) = state.width - 24, state.matrix.subjects, _plan_columns(state)
    longest = max(text_width(sanitize_text(subject), "t12 mono") for subject in subjects)
    left = min(max(222, longest + 100), right - pitch * min(len(shown_users(state)), per_block))
    middles = {user: left + pitch * (i + 0.5) for i, user in enumerate(names)}
    suffix, first = "" if names[0] == shown_users(state)[0] else f"@{names[0]}", len(pen.marks)
    titles = {user: boxes.text(f"user/{user}/name", user, "t13 w6", "middle") for user in names}
    y = top + 11 + max(title(pitch - 10).height for title in titles.values())
    for user, x in middles.items():
        head = Pen(f"user/{user}")
        boxes.put(head, titles[user], x - pitch / 2 + 5, y - titles[user](pitch - 10).height, pitch - 10)
        head.label("pub", x - CELL_OFFSET, y + 16, "pub", "t12 ink3 middle")
        head.label("sub", x + CELL_OFFSET, y + 16, "sub", "t12 ink3 middle")
        pen.add(head.group(sanitize_text(f"User {user}.")))
    pen.label(f"subjects{suffix}", 24, y + 16, "subject", "t12 ink3")
    y += 27
    pen.path(f"line{suffix}", f"M24 {y + 0.5:g}H{right}", "edge line")
    rows = {}
    for subject in subjects:
        local, row = strip_api_prefix(subject), Pen(f"subject/{subject}{suffix}")
        purpose = next((word for start, word in _PURPOSES.items() if local.startswith(start)), "")
        aside = boxes.text(f"{row.key}/purpose", purpose * (state.width == WIDTH), "t12 ink3")
        name = boxes.spread(boxes.text(f"{row.key}/name", subject, "t12 mono"), aside)
        bottom = max(y + ROW, boxes.put(row, name, 24, y + 8, left - 32) + 8)
        rows[subject], y = (y + bottom) / 2, bottom
        pen.path(f"line/{subject}{suffix}", f"M24 {y + 0.5:g}H{right}", "edge hair")
        pen.add(row.group(sanitize_text(f"Subject {subject}.")))
    if lit is not None and lit.user in middles:
        x = middles[lit.user] - pitch / 2 + 2
        pen.marks.insert(first, rect("lit", x, top, pitch - 4, y - top, "fill panel", 8))
    return {
        cell.key: (
            middles[cell.user] + (-CELL_OFFSET if cell.operation == "publish" else CELL_OFFSET),
            rows[cell.subject],
        )
        for cell in shown
        if cell.user in middles
    }, y


def _draw_request_link(
    pen: Pen, shown: list[Cell], places: Places, inbox: Cell, violation: Violation
) -> None:
    """Draw a line from a request's allowed publish cell, if shown, to the user's refused inbox cell."""
    for cell in shown:
        if cell[:4] == (inbox.user, "publish", violation.request, "allowed"):
            (x0, y0), (x1, y1) = places[cell.key], places[inbox.key]
            points = [(x0 + 9, y0), (x0 + CELL_OFFSET, y0), (x0 + CELL_OFFSET, y1), (x1 - 12, y1)]
            pen.path("request", points_path(points, 7), "edge ink way", 2)


def _draw_cell(pen: Pen, cell: Cell, x: float, y: float, ring: bool) -> None:
    """Draw the icon of a cell's outcome at (x, y), ringed if `ring` is set or it is newly allowed."""
    sign = Pen(cell.key)
    if ring or cell.opened:
        sign.circle("ring", 0, 0, 12.5, "edge ink base-ground" if ring else "edge ink dots none", 2)
    if cell.outcome == "allowed":
        sign.circle("disc", 0, 0, 7.5, "fill done")
        sign.path("tick", "M-3.6 0.2L-1 2.9L3.6 -2.6", glyphs.ON, 1.75)
    elif cell.outcome == "answer":
        sign.circle("hoop", 0, 0, 7.5, "edge done base-ground", 1.5)
        sign.path(
            "back", "M-1 -3.8L-3.6 -1.2L-1 1.4M-3.6 -1.2H0.6A3 3 0 0 1 3.6 1.8V3", "edge ink round none", 1.3
        )
    elif cell.outcome == "needed":
        sign.add(*glyphs.message(f"{cell.key}/sign", "terminated", 0, 0, 7))
    else:
        sign.circle("area", 0, 0, 8, "fill ground", opacity=0.01)  # a cross alone is hard to hit
        sign.path("cross", cross(0, 0, 3), "edge dead round", 1.75)
    pen.add(sign.group(f"{describe_cell(cell)}.", x=x, y=y, classes="card", state={"outcome": cell.outcome}))


def _draw_card(
    pen: Pen, state: State, head: str, rows: list[tuple[str, str]], top: float, tip: float
) -> float:
    """Draw a card of (label, text) rows that points at x = `tip` (0: nowhere); return the y below it."""
    text = Pen("card")
    lines = (
        boxes.row(
            (boxes.text(f"card/{name}", name, "t12 ink3"), 96),
            (boxes.text(f"card/{name}/0", _style_runs(name, value)), None),
            align="start",
        )
        for name, value in rows
        if value
    )
    y = (
        boxes.put(
            text,
            boxes.stack(boxes.text("card/head", head, "t14 w6"), *lines, gap=6),
            42,
            13,
            state.width - 84,
        )
        + 18
    )
    card = Pen("card")
    card.rect("box", 24, 0, state.width - 48, y - 5, "edge line base-raised", 10)
    if tip:
        card.path("tip", translate_path("M-8 0.8L0 -8L8 0.8", tip, 0), "edge line base-raised")
    card.add(*text.marks)
    pen.add(card.group(f"{head}.", y=top))
    return top + y


def _style_runs(row: str, text: str) -> list[Run]:
    """Return the text of the card row labelled `row` as runs, with quoted subjects in monospace."""
    if row == "server error":
        return [(text, "t12 mono")]
    quoted = {"smallest fix": "t12 mono w6", "avoid": "t12 mono strike"}.get(row, "t12 mono")
    return [(part, quoted if part[0] == '"' else "t12") for part in re.split(r'("[^"]*")', text) if part]


def _build_legend(shown: list[Cell]) -> list[Legend]:
    """Return legend entries that count the cells per outcome and the newly allowed ones, if nonzero."""
    counts = Counter(cell.outcome for cell in shown)
    entries = [
        Legend("done fill", "tick", OUTCOMES["allowed"], counts["allowed"]),
        Legend("done edge base-ground", "ring", OUTCOMES["answer"], counts["answer"]),
        Legend("dead edge", "lost", OUTCOMES["refused"], counts["refused"]),
        Legend("dead fill", "cross", OUTCOMES["needed"], counts["needed"]),
        Legend("ink edge dots none", "ring", "newly allowed", sum(cell.opened for cell in shown)),
    ]
    return [entry for entry in entries if entry.count]
