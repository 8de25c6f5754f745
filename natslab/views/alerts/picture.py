"""Draw the alerts picture: a row per rule on a shared time axis, with faults as vertical bands."""

from __future__ import annotations

from string import ascii_uppercase

from natslab._util.text import command, format_elapsed
from natslab.drawing import boxes
from natslab.drawing.glyphs import legend_glyph
from natslab.drawing.pen import Pen
from natslab.drawing.scene import WIDTH, Action, Legend, Mark, Scene
from natslab.drawing.text import sanitize_text, text_width
from natslab.views._contract import blank_scene
from natslab.views.alerts import summary
from natslab.views.alerts.state import Row, State

TITLE = "Alerts"
SOURCES = "from the servers' monitoring data"
SIMPLE = True  # the rows are closer together, so that all rules fit

HEAD, ROW, GAP = 136, 30, 10
SIMPLE_ROW = 25
NAME_WIDTH = 140
PEAK = 160  # px from the right edge to the end of the peak column
LIMIT = 15  # px from a row's baseline up to its threshold line
_VALUE, _THRESHOLD = "edge ink2", "edge ink3 dots"


class _Axis:
    """The time axis up to the last evaluation, drawn between the x values `left` and `right`.

    It starts shortly before the first episode of the rules shown, or before the newest fault that was active
    then. Without an episode, it starts at the first evaluation.
    """

    def __init__(self, state: State) -> None:
        self.wide = state.width == WIDTH
        self.left, self.right = (228, 644) if self.wide else (168, 350)
        self.edge = state.width - 24
        start = min((each.began for row in state.rows.values() for each in row.episodes), default=state.first)
        active = (fault.began for fault in state.faults if fault.began <= start <= (fault.ended or start))
        start = max(active, default=start)
        self.first, self.last = max(state.first, start - (state.last - start) / 5), state.last

    def x(self, t: float | None) -> float:
        """Return the x of tape time `t`, clamped to the axis; None means now, the right end."""
        fraction = 1 if t is None else (t - self.first) / max(1e-3, self.last - self.first)
        return round(self.left + (self.right - self.left) * min(1, max(0, fraction)), 1)


def draw(state: State) -> Scene:
    """Return the scene: the rules' values and alerts over time, the faults, and kill/restart buttons.

    Without rules it has only the headline and a button that starts them.
    """
    scene = blank_scene(state, "alerts", TITLE, SOURCES, *summary.describe(state))
    if not state.rows:
        scene.controls = [Action("natslab metrics", "Start the alert rules", reads=True)]
        return scene
    axis = _Axis(state)
    pitch, gap = (ROW, GAP) if state.detail else (SIMPLE_ROW, 0)
    baselines, y = [], HEAD + 42.0 - pitch
    for i, row in enumerate(state.rows.values()):
        y += max(pitch, _draw_name(row)(NAME_WIDTH).height + 4) + gap * (i and not i % 4)
        baselines.append(y)
    bottom = baselines[-1] + 14
    faults, notes = _draw_faults(state, axis, bottom)
    scene.marks += [*faults, *_draw_frame(state, axis, bottom)]
    scene.marks += [_draw_rule(row, axis, y) for row, y in zip(state.rows.values(), baselines, strict=True)]
    pace = f"The rules run at {state.speed:g}× speed." * (state.speed != 1)
    below = boxes.wrap(*notes, boxes.text("board/pace", pace, "t12 ink3"), gap=16, line_gap=0)
    sheet = boxes.lay_out(below, state.width, bottom + 26)
    scene.marks += sheet.marks
    scene.height = sheet.bottom + 6
    scene.legend = [
        Legend(
            "retry fill",
            "square",
            "pending",
            title="The condition is true, but has not lasted long enough to fire.",
        ),
        Legend("dead fill", "cross", "fired", sum(row.times_fired for row in state.rows.values())),
        Legend("done fill", "tick", "cleared", sum(row.times_cleared for row in state.rows.values())),
        Legend(_VALUE, "line", "value"),
        Legend(_THRESHOLD, "line", "threshold"),
    ]
    for name, status in list(state.servers.items())[-3:]:
        verb = "restart" if status == "down" else "kill"
        scene.controls.append(Action(command(f"natslab {verb}", name), f"{verb.title()} {name}"))
    return scene


def _draw_frame(state: State, axis: _Axis, bottom: float) -> list[Mark]:
    """Return the column headings, the "now" line and the labels of the time axis."""
    pen = Pen("board")
    pen.label("rule", 24, HEAD, "rule", "t12 ink3")
    pen.label("after", axis.edge - (60 if axis.wide else 0), HEAD, "fired after", "t12 ink3 end")
    if axis.wide:
        pen.label("peak", axis.edge - PEAK, HEAD, "peak", "t12 ink3 end")
        pen.label("above", axis.left - 12, HEAD, "threshold", "t12 ink3 end")
        pen.label("for", axis.edge, HEAD, "lasted", "t12 ink3 end")
    pen.path("now", f"M{axis.right} {HEAD + 10}V{bottom}", "edge ink", 2)
    seconds = axis.last - axis.first
    span = f"{format_elapsed(seconds)} ago" if seconds >= 0.05 else "just started"
    pen.label("span", axis.left, bottom + 18, span, "t12 ink3")
    pen.label("end", axis.right, bottom + 18, "now", "t12 ink3 middle")
    return pen.marks


def _draw_faults(state: State, axis: _Axis, bottom: float) -> tuple[list[Mark], list[boxes.Element]]:
    """Return a labelled line for each fault, and a band for as long as it is known to have lasted.

    A label without room becomes a letter, which the second result explains.
    """
    marks: list[Mark] = []
    notes: list[boxes.Element] = []
    starts = [*(axis.x(fault.began) for fault in state.faults), axis.right + 20]
    for i, fault in enumerate(state.faults):
        if fault.ended is not None and fault.ended < axis.first:
            continue
        pen, x = Pen(f"fault/{i}"), starts[i]
        if fault.of:
            pen.rect("band", x, HEAD + 10, max(0, axis.x(fault.ended) - x), bottom - HEAD - 10, "fill panel")
        pen.path("line", f"M{x} {HEAD + 10}V{bottom}", "edge ink2", 1.5)
        room, words = min(starts[i + 1 :]) - x - 6, sanitize_text(fault.words)
        if text_width(words, "t12 w6") <= room:
            pen.label("words", x, HEAD, words, "t12 w6")
        elif room >= 8 and len(notes) < len(ascii_uppercase):
            letter = ascii_uppercase[len(notes)]
            pen.label("words", x, HEAD, letter, "t12 w6")
            notes.append(boxes.text(f"{pen.key}/note", [(f"{letter} ", "t12 w6"), (words, "t12")]))
        marks.append(pen.group(fault.words))
    return marks, notes


def _draw_name(row: Row) -> boxes.Element:
    return boxes.text(
        f"rule/{row.reading.name}/name", row.reading.name, "t12 w6" if row.alerts else "t12 ink2"
    )


def _draw_rule(row: Row, axis: _Axis, y: float) -> Mark:
    """Return one rule's row: its name, threshold, value curve, pending and firing periods, and timings."""
    rule = row.reading
    pen, threshold = Pen(f"rule/{rule.name}"), summary.format_value(rule, rule.threshold)
    boxes.put(pen, name := _draw_name(row), 24, -name(NAME_WIDTH).height, NAME_WIDTH)
    if axis.wide:
        pen.label("above", axis.left - 12, -4, threshold, "t12 ink3 num end", max_width=54)
    pen.path("limit", f"M{axis.left} {-LIMIT}H{axis.right}", _THRESHOLD)
    points = row.points[max(0, sum(t <= axis.first for t, _ in row.points) - 1) :]
    # Steps, because a slope would begin before the change.
    steps = (f"{axis.x(t)}V{-LIMIT * min(1.2, v / (rule.threshold or 0.5)):.1f}" for t, v in points)
    curve = "H".join(steps).replace("V", " ", 1)
    pen.path("value", f"M{curve}H{axis.right}", _VALUE)
    for i, episode in enumerate(row.episodes):
        began, fired, ended = map(axis.x, (episode.began, episode.fired, episode.ended))
        pen.rect(f"{i}/pending", began, -3, max(2, min(fired, ended) - began), 6, "retry fill")
        if episode.fired is not None:
            pen.rect(f"{i}/firing", fired, -3, ended - fired, 6, "dead fill")
            pen.add(*legend_glyph("cross", f"{pen.key}/{i}/fired", fired, 0, "dead fill"))
            if episode.ended is not None:
                pen.add(
                    *legend_glyph("tick", f"{pen.key}/{i}/cleared", max(ended, fired + 14), 0, "done fill")
                )
    _draw_timings(pen, row, axis)
    status = f"{rule.name} is {summary.format_status(row)} {summary.format_targets(row)}".strip()
    return pen.group(
        f"{status}. It fires when the value stays above {threshold} for {format_elapsed(rule.hold)}.", y=y
    )


def _draw_timings(pen: Pen, row: Row, axis: _Axis) -> None:
    """Draw the numbers right of a rule's row: its peak, and its time to fire and duration or time pending.

    A narrow picture has no column for the peak.
    """
    if axis.wide:
        peak, x = summary.format_value(row.reading, row.peak), axis.edge - PEAK
        pen.label("peak", x, -4, peak, "t12 ink2 num end", max_width=x - axis.right - 10)
    if not row.episodes:
        return
    episode = (row.alerts or row.episodes)[-1]
    end = episode.ended or axis.last
    if episode.fired is None:
        held = f"{format_elapsed(end - episode.began)} of {format_elapsed(row.reading.hold)}"
        if axis.wide and text_width(f"pending {held}", "t12 num") <= PEAK - 6:
            held = f"pending {held}"
        pen.label("held", axis.edge, -4, held, "t12 num end")
        return
    after = format_elapsed(episode.fired - episode.began)
    pen.label("after", axis.edge - (60 if axis.wide else 0), -4, after, "t13 w6 num end")
    if axis.wide:
        pen.label("for", axis.edge, -4, format_elapsed(end - episode.fired), "t13 num end")
