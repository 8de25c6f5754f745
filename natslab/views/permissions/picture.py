"""Draw the permission matrix: a row per subject, two columns per user, and a card with the reason."""

from __future__ import annotations

import re
from collections import Counter

from msgspec.structs import replace

from natslab._util.jetstream_protocol import strip_api_prefix
from natslab._util.text import command, pluralize
from natslab.drawing import glyphs
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Action, Legend, Scene
from natslab.drawing.shapes import cross, points_path, translate_path
from natslab.drawing.text import Run, fit, sanitize_text, text_width, wrap_runs
from natslab.tape.permissions import INBOX, Violation
from natslab.views._contract import blank_scene
from natslab.views._rows import draw_omission
from natslab.views.permissions.state import Cell, State, build_cells, find_focus, shown_users
from natslab.views.permissions.summary import OUTCOMES, TRY_COMMAND, describe, describe_cell, explain_cell

TITLE = "Permissions"
SOURCES = "tested with real connections"
SIMPLE = True  # after a violation, only the block with its user is drawn

ROW, HEAD, CELL_OFFSET = 33, 56, 20  # row height; block heading height; from a user's centre to its cells
_PURPOSES = {INBOX: "replies", "$JS.API.CONSUMER.MSG.NEXT.": "pull", "$JS.ACK.": "ack"}

Places = dict[str, tuple[float, float]]


def draw(state: State) -> Scene:
    """Return the scene: the permission matrix, wrapped into blocks of users, and an explanatory card."""
    shown = build_cells(state)
    scene = blank_scene(
        state, "permissions", TITLE, SOURCES if shown else "from the lab's clients", *describe(state)
    )
    scene.width = state.width
    cell, violation = find_focus(state, shown)
    pen, y, names = Pen(), 120.0, shown_users(state)
    places: Places = {}
    per_block = 6 if state.width == WIDTH else 3
    if not state.detail:
        names = _select_users(state, shown, per_block)
        shown = [c for c in shown if c.user in names]
    for first in range(0, len(names), per_block):
        places |= _draw_block(pen, state, shown, names[first : first + per_block], y, cell)
        y += HEAD + ROW * len(state.matrix.subjects) + 14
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
) -> Places:
    """Draw the headings and subject rows for the users `names`; return their cells' positions by key.

    The column of the cell `lit` is highlighted.
    """
    right, subjects, wide = state.width - 24, state.matrix.subjects, state.width == WIDTH
    pitch = 109 if wide else 84
    longest = max(text_width(sanitize_text(subject), "t12 mono") for subject in subjects)
    left = min(max(222, longest + 100), right - pitch * min(len(shown_users(state)), 6 if wide else 3))
    middles = {user: left + pitch * (i + 0.5) for i, user in enumerate(names)}
    suffix = "" if names[0] == shown_users(state)[0] else f"@{names[0]}"
    for user, x in middles.items():
        if lit is not None and lit.user == user:
            pen.rect("lit", x - pitch / 2 + 4, top, pitch - 8, HEAD + ROW * len(subjects), "fill panel", 8)
        head = Pen(f"user/{user}")
        head.label("name", x, top + 24, user, "t13 w6 middle", max_width=pitch - 10)
        head.label("pub", x - CELL_OFFSET, top + 45, "pub", "t11 ink3 middle")
        head.label("sub", x + CELL_OFFSET, top + 45, "sub", "t11 ink3 middle")
        pen.add(head.group(sanitize_text(f"User {user}.")))
    pen.label(f"subjects{suffix}", 24, top + 24, "subject", "t11 ink3")
    pen.path(f"line{suffix}", f"M24 {top + HEAD + 0.5:g}H{right}", "edge line")
    rows = {subject: top + HEAD + ROW * (i + 0.5) for i, subject in enumerate(subjects)}
    for subject, y in rows.items():
        local = strip_api_prefix(subject)
        purpose = next((word for start, word in _PURPOSES.items() if wide and local.startswith(start)), "")
        row, max_width = Pen(f"subject/{subject}{suffix}"), left - 40 - text_width(purpose, "t11")
        row.label("name", 24, y + 4, fit(subject, max_width, "t12 mono", tail=8), "t12 mono")
        if purpose:
            row.label("purpose", left - 8, y + 4, purpose, "t11 ink3 end")
        pen.path(f"line/{subject}{suffix}", f"M24 {y + ROW / 2 + 0.5:g}H{right}", "edge hair")
        pen.add(row.group(sanitize_text(f"Subject {subject}.")))
    return {
        cell.key: (
            middles[cell.user] + (-CELL_OFFSET if cell.operation == "publish" else CELL_OFFSET),
            rows[cell.subject],
        )
        for cell in shown
        if cell.user in middles
    }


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
    text, y = Pen("card"), 52
    text.label("head", 42, 27, head, "t14 w6", max_width=state.width - 84)
    for name, value in rows:
        if value:
            text.label(name, 42, y, name, "t12 ink3")
            for i, line in enumerate(
                wrap_runs(_style_runs(name, sanitize_text(value)), state.width - 196, 4)
            ):
                text.label(f"{name}/{i}", 156, y, line)
                y += 18
            y += 5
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
