"""The right margin: the server's counters for each consumer, and where the cells disagree with them."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Group, Mark, Text, walk
from natslab.drawing.shapes import px
from natslab.drawing.text import text_width
from natslab.tape.ledger.records import Consumer
from natslab.views.acks import analysis
from natslab.views.acks.state import State

MARGIN, END, LINE = 748.0, 876.0, 19.0
COUNTER_WIDTH, PER_ROW, LEFT = END - MARGIN, 3, 24.0  # PER_ROW counters fit side by side below a lane
PITCH = 152.0  # from one counter to the next in such a row


def draw_heading(consumers: list[Consumer], x: float = MARGIN, y: float = 136.0) -> list[Mark]:
    """Return the marks of the "server says" heading, with the time of the consumers' latest report."""
    at = max((c.reported_at for c in consumers), default=-1.0)
    pen = Pen()
    pen.label("says/name", x, y, "server stats", "t11 w6")
    pen.path("says/line", f"M{x:g} {y + 13:g}H{x + COUNTER_WIDTH:g}", "edge line")
    if at >= 0:
        text = f"at {at:.1f} s" if at < 100 else f"at {at:.0f} s" if at < 1000 else f"{at:.0f} s"
        pen.label("says/at", x + COUNTER_WIDTH, y, text, "t11 ink3 end num")
    return pen.marks


def draw_below(state: State, consumer: Consumer, y: float, *, expanded: bool) -> list[Mark]:
    """Return a consumer's counters as a grid from baseline `y`, for use below its lane when narrow.

    `expanded` adds its ack settings.
    """
    marks: list[Mark] = []
    for i, part in enumerate(_group_counters(state, consumer, expanded)):
        base = next(m.y for mark in part for m in walk([mark]) if isinstance(m, Text))
        x, at = LEFT + PITCH * (i % PER_ROW) - MARGIN, y + LINE * (i // PER_ROW) - base
        marks.append(Group(key=f"{part[0].key}/at", x=x, y=at, marks=part))
    return marks


def height_below(state: State, consumer: Consumer, *, expanded: bool) -> float:
    """Return the height in pixels of the counters that `draw_below` draws."""
    return LINE * -(-len(_group_counters(state, consumer, expanded)) // PER_ROW)


def _group_counters(state: State, consumer: Consumer, expanded: bool) -> list[list[Mark]]:
    """Return the marks of a consumer's counters, grouped into one list per grid entry."""
    parts: list[list[Mark]] = []
    previous = ""
    for mark in draw_counters(state, consumer, 0.0, 9, expanded=expanded):
        key = mark.key.rpartition("/")[0] if "/delta/" in mark.key else mark.key
        if not mark.key.endswith(f"{consumer.key}/line"):
            if key == previous:
                parts[-1].append(mark)
            else:
                parts.append([mark])
        previous = key
    return parts


def draw_counters(state: State, consumer: Consumer, y: float, lines: int, *, expanded: bool) -> list[Mark]:
    """Return the marks of a consumer's server counters, in at most `lines` lines from baseline `y`.

    A counter that the cells contradict gets a warning row, and `expanded` adds the ack settings below. Before
    the consumer's first report, return only a "not heard yet" label.
    """
    key = f"says/{consumer.key}"
    if consumer.reported_at < 0:
        return [label(f"{key}/none", MARGIN, y, "no report yet", "t12 ink3")]
    mismatches = analysis.find_mismatches(state, consumer)
    rows: list[tuple[str, str, int | None]] = []
    for counter, name in analysis.COUNTERS.items():
        cells = mismatches.get(counter, (0, None))[1]
        rows.append((name, format_int(consumer.reported[counter]), cells))
    if not consumer.push:
        rows.append(("waiting pulls", format_int(consumer.reported["waiting"]), None))
    elif expanded:
        rows.append(("subscriber", "yes" if consumer.reported["bound"] else "none", None))
    marks: list[Mark] = []
    for name, value, cells in rows:
        if lines < 1:
            break
        marks.append(draw_row(f"{key}/{name}", y, name, value))
        y, lines = y + LINE, lines - 1
        if cells is not None and lines:
            marks += _draw_mismatch(f"{key}/{name}/delta", y, format_int(cells))
            y, lines = y + LINE, lines - 1
    if expanded:
        marks.append(path(f"{key}/line", f"M{MARGIN:g} {y + 5:g}H{END:g}", "edge hair"))
        y += LINE + 5
        for name, value in settings(consumer):
            marks.append(draw_row(f"{key}/{name or 'steps'}", y, name, value))
            y += LINE
    return marks


def height(consumer: Consumer, mismatches: int) -> float:
    """Return the height of the expanded consumer's counters and settings below their first baseline."""
    return LINE * (3 + mismatches + len(settings(consumer))) + 5 + LINE


def settings(consumer: Consumer) -> list[tuple[str, str]]:
    """Return the consumer's ack-related settings as (name, value) rows; a long value gets its own row."""
    if consumer.ack == "none":
        return [("ack_policy", "none")]
    if consumer.backoff:
        steps = _format_backoff(consumer.backoff)
        fits = text_width("backoff", "t12") + 4 + text_width(steps, "t12 w6") <= COUNTER_WIDTH
        rows = [("backoff", steps)] if fits else [("backoff", ""), ("", steps)]
    else:
        wait = consumer.ack_wait
        rows = [("ack_wait", f"{wait:g} s" if wait < 120 else f"{wait / 60:g} min")]
    rows.append(("max_deliver", str(consumer.max_deliver) if consumer.max_deliver > 0 else "none"))
    if consumer.ack == "all":
        rows.append(("ack_policy", "all"))
    return rows


def _format_backoff(backoff: list[float]) -> str:
    """Return as many backoff steps as fit in the margin, e.g. "1, 2, … s"."""
    for count in range(len(backoff), 0, -1):
        text = ", ".join(f"{b:g}" for b in backoff[:count]) + (", …" if count < len(backoff) else "") + " s"
        if text_width(text, "t12 w6") <= COUNTER_WIDTH:
            break
    return text


def draw_row(key: str, y: float, name: str, value: str) -> Mark:
    """Return the mark of one margin row: a name and its value. A long count is shortened, as in "12M"."""
    title, groups = "", value.split()
    if (
        "".join(groups).isdigit()
        and text_width(name, "t12") + text_width(value, "t12 w6") > COUNTER_WIDTH - 2
    ):
        title, value = f"{name}: {value}", groups[0] + " kMGTPE"[len(groups) - 1].strip()
    pen = Pen(key)
    pen.label("word", MARGIN, y, name or value, "t12 ink3" if name else "t12 w6 num")
    if name and value:
        pen.label("n", END, y, value, "t12 w6 end num")
    return pen.group(title)


def _draw_mismatch(key: str, y: float, cells: str) -> list[Mark]:
    """Return the marks of the "the cells say" warning row with the value `cells`."""
    pen, x, low = Pen(key), MARGIN + 5, px(y - 0.69)
    triangle = f"M{px(x)} {px(y - 8.6)}L{px(x + 4.6)} {low}L{px(x - 4.6)} {low}Z"
    pen.path("sign", triangle, "edge dead none round", 1.75)
    pen.label("word", MARGIN + 17, y, "this view", "t12")
    pen.label("n", END, y, cells, "t12 w6 end num")
    return pen.marks
