"""Draw the events picture: one row per entry, newest last, with its time and its servers."""

from __future__ import annotations

from natslab._util.text import join_names
from natslab.drawing import boxes
from natslab.drawing.pen import Pen
from natslab.drawing.scene import TOP, Legend, Mark, Scene
from natslab.drawing.text import isolate, sanitize_text, wrap_runs
from natslab.views._contract import REPORT_SOURCES, blank_scene
from natslab.views.events.icons import draw_icon
from natslab.views.events.lanes import (
    MIN_WIDE,
    Columns,
    build_lanes,
    column_positions,
    draw_headings,
    draw_lane_dots,
    draw_lifelines,
)
from natslab.views.events.state import KINDS, Entry, State
from natslab.views.events.summary import MAX_ROWS, count_older, describe, entry_key, visible_entries
from natslab.views.events.text import Run, entry_runs, format_detail, format_sentence, importance_of

TITLE = "Events"
FLUID = True
SOURCES = "from servers, clients and links"
ROW, LINE, GAP_HEIGHT = 24.0, 15.0, 26.0  # row pitch; extra height of a second line, and of an idle gap
MAX_LINES = 24  # of an entry, which may list several long names
MIN_GAP = 5.0  # idle seconds that are drawn as a gap
RELATIVE_WITHIN = 1.0  # seconds; a row this close to the previous one shows a relative time

Lines = list[list[Run]]


def draw(state: State) -> Scene:
    """Return the scene: the newest entries on a time axis, with lanes that show their servers."""
    scene = blank_scene(
        state, "events", TITLE, REPORT_SOURCES if state.is_attached else SOURCES, *describe(state)
    )
    cols = column_positions(state)
    shown = visible_entries(state)
    if not shown:
        if state.of:
            kinds = f"filter by a name or by kind: {', '.join(KINDS.values())}"
            sheet = boxes.lay_out(boxes.text("nothing/", kinds, "t12 ink3"), scene.width)
            scene.marks, scene.height = sheet.marks, sheet.bottom + 8
        return scene
    lanes, left = build_lanes(state)
    pen, x = Pen(), max(left, cols.axis + 8) + cols.gap
    scope = f"matching {join_names(state.of)}" if state.of else "in total"
    total = boxes.text("total/", f"{state.count().format('event')} {scope}", "t12 ink3 num", "end")
    headings, head = draw_headings(state, lanes, TOP)
    head = max(head, boxes.put(pen, total, x, head - 12.7, cols.end - x) - 4.3)
    top = head + 24
    texts = _wrap_entries(shown, "t13" if state.width >= MIN_WIDE else "t12", cols.end - x - 20)
    rows, gaps, y = _layout_rows(shown, texts, top, bool(count_older(state).n))
    bottom = y + 4
    pen.label("head/time", cols.time, head, "time", "t12 ink3 end")
    pen.add(*headings)
    first, top = top, top - 16
    pen.add(*draw_lifelines(state, lanes, shown, rows, top, bottom))
    pen.path("axis", f"M{cols.axis:g} {top:g}V{bottom:g}", "edge hair")
    if count_older(state).n:
        pen.label("more/", x + 16, first + 4, f"{count_older(state).format()} earlier", "t12 ink3")
    for key, row_y, seconds in gaps:
        pen.add(_draw_gap(key, cols, row_y, seconds))
    previous: Entry | None = None
    for entry, lines, row_y in zip(shown, texts, rows, strict=True):
        dots = draw_lane_dots(entry_key(entry), entry, lanes, row_y)
        pen.add(_draw_entry(entry, lines, cols, row_y, x, _format_time(entry, previous), dots))
        previous = entry
    scene.marks = pen.marks
    scene.height = bottom + 16
    scene.legend = _build_legend(state)
    return scene


def _layout_rows(
    shown: list[Entry], texts: list[Lines], top: float, older: bool
) -> tuple[list[float], list[tuple[str, float, float]], float]:
    """Return each entry's y, the idle gaps as (key, y, seconds), and the y below the last row."""
    y = top + (ROW if older else 0.0)
    rows, gaps = [], []
    for i, entry in enumerate(shown):
        idle = entry.t - shown[i - 1].last if i else 0.0
        if idle >= MIN_GAP:
            gaps.append((f"gap/{entry.n}/{entry.kind}", y - ROW / 2 + GAP_HEIGHT / 2, idle))
            y += GAP_HEIGHT
        rows.append(y)
        y += ROW + LINE * (len(texts[i]) - 1)
    return rows, gaps, y - ROW / 2


def format_clock(t: float) -> str:
    """Return a tape time in seconds as minutes, seconds and tenths, e.g. "01:23.4"."""
    tenths = max(0, round(10 * t))
    return f"{tenths // 600:02}:{tenths // 10 % 60:02}.{tenths % 10}"


def _format_time(entry: Entry, previous: Entry | None) -> str:
    """Return an entry's time as "01:23.4", or as "+12 ms" if it is within a second of the previous one."""
    if previous is None or entry.t - previous.t >= RELATIVE_WITHIN:
        return format_clock(entry.t)
    ms = max(0, round(1000 * (entry.t - previous.t)))
    return f"+{ms} ms"


def _draw_gap(key: str, cols: Columns, y: float, seconds: float) -> Mark:
    """Return a zigzag break in the time axis at `y`, labelled with the idle time."""
    x, text = cols.axis, f"{seconds:.0f} s" if seconds < 120 else f"{seconds / 60:.0f} min"
    zig = "L".join(f"{x + (3 if i % 2 else -3):g} {y - 8 + 4 * i:g}" for i in range(5))
    pen = Pen(key)
    pen.path("ground", f"M{x:g} {y - 11:g}V{y + 11:g}", "edge ground", 9)
    pen.path("zigzag", f"M{zig}", "edge ink3 round none")
    pen.label("words", cols.time, y + 4, text, "t12 ink3 end")
    return pen.group(f"No events for {text}.", state={"seconds": round(seconds, 1)})


def _draw_entry(
    entry: Entry, lines: Lines, cols: Columns, y: float, x: float, time_text: str, dots: list[Mark]
) -> Mark:
    """Return one entry's row: its time, lane dots, icon and text, with a tooltip."""
    pen = Pen(entry_key(entry))
    if entry.kind in ("fault", "check"):  # a user action
        pen.rect("band", x - 10, y - 11, cols.end - x + 10, 22 + LINE * (len(lines) - 1), "panel2 fill", 5)
    pen.label("time", cols.time, y + 4, time_text, "t12 mono ink3 end")
    pen.path("tick", f"M{cols.axis - 2.5:g} {y:g}H{cols.axis + 2.5:g}", "edge ink3")
    pen.add(*dots, *draw_icon(pen.key, entry, x, y))
    for i, line in enumerate(lines):
        pen.label(f"text{i or ''}", x + 16, y + 4.5 + LINE * i, line)
    details: dict[str, object] = {"kind": entry.kind}
    if entry.count > 1:
        details["count"] = entry.count if entry.is_count_exact else f"at least {entry.count}"
    if entry.places:
        details["where"] = ", ".join(entry.places)
    if format_detail(entry):
        details["detail"] = format_detail(entry)
    guess = " This was inferred from other events, not reported." if entry.is_inferred else ""
    return pen.group(f"{format_sentence(entry)}{guess}", state=details)


def _wrap_entries(shown: list[Entry], font: str, width: float) -> list[Lines]:
    """Return each entry's text on lines of `width` pixels.

    The details of the newest entries may take further lines, as far as the height of MAX_ROWS allows. Those
    of older entries are then left to their tooltips and the table.
    """
    spare, texts = max(1, (MAX_ROWS - len(shown)) * ROW // LINE), []
    for entry in reversed(shown):
        runs = _styled_runs(entry, font)
        extra = "refused" if entry.verb == "refused" else isolate(sanitize_text(format_detail(entry)))
        lines = wrap_runs(runs, width, MAX_LINES)
        whole = wrap_runs([*runs, (f"  {extra}", "t12 ink3")], width, MAX_LINES) if extra else lines
        texts.append(whole if spare > 0 or len(whole) == len(lines) or extra == "refused" else lines)
        spare -= len(texts[-1]) - 1
    return texts[::-1]


def _styled_runs(entry: Entry, font: str) -> list[Run]:
    """Return an entry's text as runs with their sizes and colours."""
    ink = "" if importance_of(entry) else " ink2"
    guess: list[Run] = [("≈ ", "")] if entry.is_inferred else []
    runs = []
    for text, classes in [*guess, *entry_runs(entry)]:
        size = "t12" if "mono" in classes else font
        runs.append(
            (isolate(sanitize_text(text)), f"{size} {classes}{ink if 'w6' not in classes else ''}".strip())
        )
    return runs


def _build_legend(state: State) -> list[Legend]:
    """Return a legend entry, with its total if exact, per kind of event, except faults and checks."""
    glyphs = {
        "server": Legend("fill ink", "circle", KINDS["server"]),
        "wire": Legend("edge ink2", "line", KINDS["wire"]),
        "client": Legend("fill ink2", "circle", KINDS["client"]),
        "stream": Legend("stored edge base-ground", "square", KINDS["stream"]),
        "consumer": Legend("stored edge base-ground", "square", KINDS["consumer"]),
        "leader": Legend("edge ink none", "ring", KINDS["leader"]),
        "message": Legend("fill retry", "triangle", KINDS["message"]),
        "health": Legend("edge ink base-ground", "triangle", KINDS["health"]),
    }
    return [
        Legend(
            entry.classes, entry.glyph, entry.word, state.counts[kind] if state.count(kind).is_exact else None
        )
        for kind, entry in glyphs.items()
        if state.counts.get(kind)
    ]
