"""Draw the sequence diagram: the lanes, one row per step, and the verdict."""

from __future__ import annotations

from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Legend, Mark, Scene
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, sanitize_text, short_name, text_width, wrap_runs
from natslab.views._contract import blank_scene
from natslab.views.sequence import summary
from natslab.views.sequence.labels import format_around, format_step, is_cut
from natslab.views.sequence.observed import keeps_headline
from natslab.views.sequence.rows import OTHERS, Row, select_lanes, select_rows, server_name
from natslab.views.sequence.state import State, Step

TITLE = "Sequence"
SOURCES = "from the lab's clients and your programs"
SIMPLE = True  # fewer steps are drawn, closer together

HEAD, ROW, GAP, EDGE = 122, 26, 22, 24
SIMPLE_ROW = 23
MAX_UNFOLDED = 3
_LINE = 15  # the height of a further line of a label
_LEGEND = {"flight": "message", "done": "acknowledgement", "retry": "redelivery or nak", "dead": "refusal"}
_CONDITIONS = {"up": "edge line", "down": "edge dead dots", "frozen": "edge dead"}


class _Lanes:
    """The x of the server's lane and of each client's, which is -1 (left) or 1 (right) of it."""

    def __init__(self, state: State, rows: list[Row]) -> None:
        self.width = state.width
        #: The keys of the newest rows with different payloads, which are shown whole.
        keys = {
            row.step.detail: row.key for row in rows if row.step and row.step.detail and not row.step.lost
        }
        self.unfolded = [] if keeps_headline(state) else [*keys.values()][-MAX_UNFOLDED:]
        left, right = select_lanes(state, rows, 3 if state.width == WIDTH else 2)
        self.box = 124 if state.width == WIDTH else 88  # the width of a heading
        first, last = EDGE + self.box / 2, state.width - EDGE - self.box / 2
        share = (len(left) + 2) / (len(left) + len(right) + 4) if left and right else float(bool(left))
        self.server = round(first + (last - first) * share) + 0.5
        self.places = {(-1, name): round(first + i * (self.box + 6)) + 0.5 for i, name in enumerate(left)}
        for i, name in enumerate(reversed(right)):
            self.places[1, name] = round(last - i * (self.box + 6)) + 0.5

    def x(self, client: str) -> float:
        """Return the x of a client's lane, or for "" the server's."""
        names = [(side, name) for name in (client, OTHERS) for side in (1, -1)] if client else []
        return next((self.places[key] for key in names if key in self.places), self.server)


def draw(state: State) -> Scene:
    """Return the scene: the lanes with the selected steps, and below them the verdict, if any."""
    scene = blank_scene(state, "sequence", TITLE, SOURCES, *summary.describe(state))
    scene.width = state.width
    rows = select_rows(state)
    y = float(HEAD)
    if rows:
        lanes, placed = _Lanes(state, rows), []
        y += 36
        for row in rows:
            y += _LINE * (len(_wrap_label(row, lanes)) - 1)  # they go above the arrow
            placed.append((row, y))
            y += (ROW if state.detail else SIMPLE_ROW) if row.step else GAP
        scene.marks += [_draw_band(row, top, lanes) for row, top in placed if row.difference or row.is_marked]
        scene.marks += _draw_lanes(state, lanes, placed, y + 4)
        scene.marks += [_draw_row(row, top, lanes) for row, top in placed]
        scene.legend = _build_legend(rows) if state.detail else []
        y += 12
    if state.verdict:
        pen = Pen("verdict")
        lines = wrap_runs([(sanitize_text(state.verdict[:600]), "t13 w6")], state.width - 2 * EDGE - 24, 4)
        pen.rect("box", EDGE, 0, state.width - 2 * EDGE, 14 + 18 * len(lines), "fill panel", 3)
        pen.rect("stripe", EDGE, 0, 4, 14 + 18 * len(lines), "fill dead")
        for i, line in enumerate(lines):
            pen.label(str(i), EDGE + 14, 21 + 18 * i, line)
        scene.marks.append(pen.group(short_name(state.verdict, 300), y=y))
        y += 22 + 18 * len(lines)
    scene.height = max(scene.height, y)
    return scene


def _draw_lanes(state: State, lanes: _Lanes, placed: list[tuple[Row, float]], bottom: float) -> list[Mark]:
    """Return each lane's heading and lifeline, which changes its style while a program is down or frozen."""
    marks: list[Mark] = []
    for (side, client), x in (((0, ""), lanes.server), *lanes.places.items()):
        name, pen = client or server_name(state), Pen(f"lane/{side}/{client}")
        changes = [(HEAD + 28.0, "up")]
        changes += [
            (top + 16, row.step.condition)
            for row, top in placed
            if row.step and row.step.condition and row.step.client == client and row.difference != "missing"
        ]
        for i, ((begin, condition), (end, _)) in enumerate(
            zip(changes, [*changes[1:], (bottom, "")], strict=True)
        ):
            width = 4 if condition == "frozen" else 1.5
            pen.path(f"line{i}", f"M{x} {begin}V{end}", _CONDITIONS.get(condition, "edge line"), width)
        paint = "edge line base-panel" if client else "edge ink3 base-raised"
        pen.rect("box", x - lanes.box / 2, HEAD, lanes.box, 28, paint, 5)
        font = "t13 w6" if text_width(name, "t13 w6") <= lanes.box - 8 else "t11 w6"
        pen.label("name", x, HEAD + 18.5, fit(name, lanes.box - 8, font, 2), f"{font} middle")
        marks.append(pen.group(short_name(name) + ("." if client else ", the server.")))
    return marks


def _draw_band(row: Row, top: float, lanes: _Lanes) -> Mark:
    """Return the band behind a marked row, or behind the first difference, with a label beside its arrow."""
    pen, text = Pen("difference"), "first difference" + (": missing" if row.difference == "missing" else "")
    lines = _wrap_label(row, lanes)
    above = _LINE * (len(lines) - 1)
    pen.rect(
        "band", EDGE - 8, top - 1 - above, lanes.width - 2 * EDGE + 16, ROW + 2 + above, "fill panel2", 4
    )
    if row.is_marked:
        pen.rect("stripe", EDGE - 8, top - 1 - above, 4, ROW + 2 + above, "fill dead")
        return pen.group("This is the most significant step.")
    on_right = row.step is not None and lanes.x(row.step.client) > lanes.server
    room = (lanes.server if on_right else lanes.width - lanes.server) - EDGE - 4
    if text_width(text, "t12 w6") > room:  # no lanes on that side
        text = "differs"
    x, anchor = (lanes.server - 10, " end") if on_right else (lanes.server + 10, "")
    pen.label("tag", x, top + 17 - above, text, f"t12 w6{anchor}")
    return pen.group("This is the first difference between the two runs.")


def _draw_row(row: Row, top: float, lanes: _Lanes) -> Mark:
    """Return the mark of one row: a gap, a note or an arrow."""
    pen, step = Pen(row.key), row.step
    if step is None:
        pen.path("rule", f"M{EDGE} 12.5H{lanes.width - EDGE}", "edge line dash")
        offset, anchor = (-12, " end") if lanes.server > lanes.width * 0.7 else (12, "")
        pen.label("text", lanes.server + offset, 16, row.text, f"t11 ink3 halo{anchor}")
        return pen.group(f"{row.text}.", y=top)
    if step.direction == "note":
        _draw_note(pen, step, lanes)
    else:
        _draw_arrow(pen, step, lanes, missing=row.difference == "missing")
        _draw_label(pen, row, step, lanes)
    title = f"{short_name(step.client) or 'Server'}: {format_step(step, row.ids)}."
    return pen.group(title, y=top, at=0 if row.difference == "missing" else step.n)


def _draw_note(pen: Pen, step: Step, lanes: _Lanes) -> None:
    """Draw a note: a sign on its lane, and its text on the side with more room."""
    x = lanes.x(step.client)
    if step.fault:
        pen.circle("sign", x, 16, 8, "dead fill")
        pen.path("cross", cross(x, 16, 3), "ground edge round", 1.75)
    else:
        pen.circle("sign", x, 16, 4, f"{step.tone} fill")
    to_left = x > lanes.width / 2 + (0 if step.client else 60)
    room = (x if to_left else lanes.width - x) - EDGE - 14
    classes = f"t12 halo {'w6' if step.fault else 'ink2'}{' end' if to_left else ''}"
    pen.label("text", x + (-14 if to_left else 14), 20, step.label, classes, max_width=room)


def _draw_arrow(pen: Pen, step: Step, lanes: _Lanes, *, missing: bool) -> None:
    """Draw a message's arrow; a stopped one ends in a cross."""
    x = lanes.x(step.client)
    begin, end = (x, lanes.server) if step.direction == "sent" else (lanes.server, x)
    sign = 1 if end > begin else -1
    tone = "ink3" if missing else "dead" if step.lost else step.tone
    tip = end - sign * (18 if step.lost else 2)
    pen.path("line", f"M{begin} 20.5H{tip}", f"edge {tone}{' dash' if missing or step.lost else ''}", 1.75)
    head = cross(tip, 20.5, 4) if step.lost else f"M{tip - 7 * sign} 16.5L{tip} 20.5L{tip - 7 * sign} 24.5"
    pen.path("head", head, f"edge {tone} none round", 2 if step.lost else 1.75)


def _measure_label(row: Row, step: Step, lanes: _Lanes) -> tuple[float, float, str]:
    """Return the x, the available width and the classes of an arrow's label, beside the server's lane."""
    on_right, inset = lanes.x(step.client) > lanes.server, 28 if step.lost else 13
    room = (lanes.width - lanes.server if on_right else lanes.server) - inset - 8
    weight = " w6" if step.fault else " ink2" if row.difference == "missing" else ""
    return (
        lanes.server + (inset if on_right else -inset),
        room,
        f"t12 halo{weight}{'' if on_right else ' end'}",
    )


def _wrap_label(row: Row, lanes: _Lanes) -> list[str]:
    """Return a row's label as one line, or as two for an ID of the verdict or a recent payload."""
    if (step := row.step) is None:
        return [row.text]
    text = format_step(step)
    _, room, classes = _measure_label(row, step, lanes)
    if not is_cut(step, row.ids, fit(text, room, classes)):
        is_long = row.key in lanes.unfolded and text_width(text, classes) > room
        return [step.label, f'"{step.detail}"'] if is_long else [text]
    parts = format_around(step, row.ids)
    return [" ".join(parts)] if text_width(" ".join(parts), classes) <= room else [*parts]


def _draw_label(pen: Pen, row: Row, step: Step, lanes: _Lanes) -> None:
    """Draw an arrow's label. An ID or a whole payload crosses the server's lane rather than be cut."""
    x, room, classes = _measure_label(row, step, lanes)
    lines = _wrap_label(row, lanes)
    for number, line in enumerate(lines):
        has_id = len(lines) > 1 and (row.key in lanes.unfolded or any(word in line for word in row.ids))
        width = max(room, min(text_width(line, classes), lanes.width - 16)) if has_id else room
        shift = (width - room) * (1 if x < lanes.server else -1)
        y = 15 - _LINE * (len(lines) - 1 - number)
        pen.label(f"text{number or ''}", x + shift, y, line, classes, max_width=width)


def _build_legend(rows: list[Row]) -> list[Legend]:
    """Return a legend entry for each colour of arrow in the picture, and one for faults."""
    steps = [row.step for row in rows if row.step and row.difference != "missing"]
    tones = {step.tone for step in steps if step.direction != "note" and not step.lost}
    legend = [Legend(f"{tone} edge", "line", text) for tone, text in _LEGEND.items() if tone in tones]
    return legend + [Legend("dead fill", "cross", "fault")] * any(step.fault for step in steps)
