"""Draw the sequence diagram: the lanes, one row per step, and the verdict."""

from __future__ import annotations

from msgspec.structs import replace

from natslab.drawing.pen import Pen
from natslab.drawing.scene import TOP, Legend, Mark, Scene
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, isolate, sanitize_text, short_name, text_width, wrap_runs
from natslab.views._contract import blank_scene
from natslab.views._heads import Head, draw_heads
from natslab.views.sequence import summary
from natslab.views.sequence.labels import MIN_PAYLOAD, format_around, format_step, is_cut
from natslab.views.sequence.observed import keeps_headline
from natslab.views.sequence.rows import OTHERS, Row, select_lanes, select_rows, server_name
from natslab.views.sequence.state import State, Step

TITLE = "Sequence"
SOURCES = "from the lab's clients and your programs"
FLUID = True
SIMPLE = True  # fewer steps are drawn, closer together

ROW, GAP, EDGE = 26, 22, 24
MIN_THREE_LANES = 760  # width of a scene with three lanes on each side of the server, and not two
MAX_LINES = 10  # of a label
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
        left, right = select_lanes(state, rows, 3 if state.width >= MIN_THREE_LANES else 2)
        self.box = min(124, state.width // (7 if state.width >= MIN_THREE_LANES else 5.5))  # of a heading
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
    rows = select_rows(state, is_picture=True)
    y = float(TOP)
    if rows:
        lanes, placed = _Lanes(state, rows), []
        heads, floor = draw_heads(_list_heads(state, lanes), state.width, y)
        y = floor + 8
        for row in rows:
            further = len(_wrap_label(row, lanes)) - 1
            y += _LINE * further + 5 * bool(further)  # they go above the arrow
            placed.append((row, y))
            y += (ROW if state.detail else SIMPLE_ROW) if row.step else GAP
        scene.marks += [_draw_band(row, top, lanes) for row, top in placed if row.difference or row.is_marked]
        scene.marks += [*_draw_lanes(lanes, placed, floor, y + 4), *heads]
        scene.marks += [_draw_row(row, top, lanes) for row, top in placed]
        scene.legend = _build_legend(rows) if state.detail else []
        y += 12
    if state.verdict:
        pen = Pen("verdict")
        lines = wrap_runs([(sanitize_text(state.verdict[:600]), "t13 w6")], state.width - 2 * EDGE - 24, 12)
        pen.rect("box", EDGE, 0, state.width - 2 * EDGE, 14 + 18 * len(lines), "fill panel", 3)
        pen.rect("stripe", EDGE, 0, 4, 14 + 18 * len(lines), "fill dead")
        for i, line in enumerate(lines):
            pen.label(str(i), EDGE + 14, 21 + 18 * i, line)
        scene.marks.append(pen.group(short_name(state.verdict, 300), y=y))
        y += 22 + 18 * len(lines)
    scene.height = max(scene.height, y)
    return scene


def _list_heads(state: State, lanes: _Lanes) -> list[Head]:
    """Return the headings of the server's lane and of the clients'."""
    name = server_name(state)
    heads = [
        Head("lane/0/", lanes.server, name, "", f"{short_name(name)}, the server.", "edge ink3 base-raised")
    ]
    for (side, client), x in lanes.places.items():
        name = "others" if client == OTHERS else client
        heads.append(Head(f"lane/{side}/{client}", x, name, "", f"{short_name(name)}."))
    return heads


def _draw_lanes(lanes: _Lanes, placed: list[tuple[Row, float]], floor: float, bottom: float) -> list[Mark]:
    """Return each lane's lifeline, which changes its style while a program is down or frozen."""
    marks: list[Mark] = []
    for (side, client), x in (((0, ""), lanes.server), *lanes.places.items()):
        pen, changes = Pen(f"lane/{side}/{client}"), [(floor, "up")]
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
        marks += pen.marks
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
        text = "differs" if text_width("differs", "t12 w6") <= room + EDGE - 10 else "Δ"
    x, anchor = (lanes.server - 10, " end") if on_right else (lanes.server + 10, "")
    pen.label("tag", x, top + 17 - above, text, f"t12 w6{anchor}")
    return pen.group("This is the first difference between the two runs.")


def _draw_row(row: Row, top: float, lanes: _Lanes) -> Mark:
    """Return the mark of one row: a gap, a note or an arrow."""
    pen, step = Pen(row.key), row.step
    if step is None:
        pen.path("rule", f"M{EDGE} 12.5H{lanes.width - EDGE}", "edge line dash")
        offset, anchor = (-12, " end") if lanes.server > lanes.width * 0.7 else (12, "")
        pen.label("text", lanes.server + offset, 16, row.text, f"t12 ink3 halo{anchor}")
        return pen.group(f"{row.text}.", y=top)
    if step.direction == "note":
        _draw_sign(pen, step, lanes)
    else:
        _draw_arrow(pen, step, lanes, missing=row.difference == "missing")
    _draw_label(pen, row, step, lanes)
    title = f"{short_name(step.client) or 'Server'}: {format_step(step, row.ids)}."
    return pen.group(title, y=top, at=0 if row.difference == "missing" else step.n)


def _draw_sign(pen: Pen, step: Step, lanes: _Lanes) -> None:
    """Draw a note's sign on its lane."""
    x = lanes.x(step.client)
    if step.fault:
        pen.circle("sign", x, 16, 8, "dead fill")
        pen.path("cross", cross(x, 16, 3), "ground edge round", 1.75)
    else:
        pen.circle("sign", x, 16, 4, f"{step.tone} fill")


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
    """Return the x, the available width and the classes of a label.

    That of an arrow is beside the server's lane, and that of a note on the side of its sign with more room.
    """
    if step.direction == "note":
        x = lanes.x(step.client)
        to_left = x > lanes.width / 2 + (0 if step.client else 60)
        classes = f"t12 halo {'w6' if step.fault else 'ink2'}{' end' if to_left else ''}"
        return x + (-14 if to_left else 14), (x if to_left else lanes.width - x) - EDGE - 14, classes
    on_right, inset = lanes.x(step.client) > lanes.server, 28 if step.lost else 13
    room = (lanes.width - lanes.server if on_right else lanes.server) - inset - 8
    weight = " w6" if step.fault else " ink2" if row.difference == "missing" else ""
    return (
        lanes.server + (inset if on_right else -inset),
        room,
        f"t12 halo{weight}{'' if on_right else ' end'}",
    )


def _wrap_label(row: Row, lanes: _Lanes) -> list[str]:
    """Return the lines of a row's label, in which only a payload may be cut.

    A long subject, an ID of the verdict or a recent payload crosses the server's lane rather than be cut.
    """
    if (step := row.step) is None:
        return [row.text]
    text, (_, room, classes) = format_step(step), _measure_label(row, step, lanes)
    fitted, width = fit(text, room, classes), room if step.direction == "note" else lanes.width - 16
    if step.direction == "note" or text_width(text, classes) <= room:
        parts = [text]
    elif is_cut(step, row.ids, fitted):
        parts = [*format_around(step, row.ids)]
        parts = [" ".join(parts)] if text_width(" ".join(parts), classes) <= room else parts
    elif row.key in lanes.unfolded:
        parts = [step.label, fit(f'"{step.detail}"', width, classes)]
    elif step.detail and not step.lost and len(fitted) > len(step.label) + MIN_PAYLOAD:
        parts = [fitted]
    else:
        parts = [format_step(replace(step, detail=fit(step.detail, 80, classes)))]
    wrapped = (wrap_runs([(isolate(sanitize_text(part)), classes)], width, MAX_LINES) for part in parts)
    lines = ["".join(run for run, _ in line).rstrip() for each in wrapped for line in each]
    # The tag of a difference is on the other side of the server's lane, in the first line.
    return [""] * bool(row.difference and text_width(lines[0], classes) > room) + lines


def _draw_label(pen: Pen, row: Row, step: Step, lanes: _Lanes) -> None:
    """Draw the label of an arrow or a note, whose further lines go above the last."""
    x, room, classes = _measure_label(row, step, lanes)
    lines = _wrap_label(row, lanes)
    for number, line in enumerate(lines):
        shift = max(0, text_width(line, classes) - room) * (1 if classes.endswith("end") else -1)
        y = (20 if step.direction == "note" else 15) - _LINE * (len(lines) - 1 - number)
        if line:
            pen.label(f"text{number or ''}", x + shift, y, line, classes)


def _build_legend(rows: list[Row]) -> list[Legend]:
    """Return a legend entry for each colour of arrow in the picture, and one for faults."""
    steps = [row.step for row in rows if row.step and row.difference != "missing"]
    tones = {step.tone for step in steps if step.direction != "note" and not step.lost}
    legend = [Legend(f"{tone} edge", "line", text) for tone, text in _LEGEND.items() if tone in tones]
    return legend + [Legend("dead fill", "cross", "fault")] * any(step.fault for step in steps)
