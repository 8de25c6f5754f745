"""Draw the server lanes of the events picture, which show each server's state and where events occurred."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from natslab._util.text import natural_key
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import NARROW, WIDTH, Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, sanitize_text, text_width
from natslab.views.events.state import Entry, State

MAX_LANES = 9


class Columns(NamedTuple):
    """The horizontal positions of the events picture's columns, in pixels."""

    time: float  # right edge of the times
    axis: float
    first: float  # left edge of the lanes
    pitch: float  # minimum lane width
    gap: float  # from the lanes to the icons
    end: float  # right edge of the text


WIDE, SLIM = (
    Columns(84.0, 96.0, 118.0, 24.0, 22.0, 876.0),
    Columns(72.0, 82.0, 93.0, 18.0, 14.0, NARROW - 24.0),
)


def column_positions(state: State) -> Columns:
    """Return the column positions for the picture's width, wide or narrow."""
    return WIDE if state.width == WIDTH else SLIM


DASHES = {"up": "", "lame duck": "", "frozen": "2 3", "starting": "2 3"}


class Lane(msgspec.Struct):
    """One server's vertical lane: its name, heading text and centre x."""

    name: str
    text: str
    x: float


def build_lanes(state: State) -> tuple[list[Lane], float]:
    """Return lanes for up to nine current or former servers, by cluster and name, and their right edge."""
    names = sorted(state.server_states, key=lambda n: (state.clusters.get(n, ""), natural_key(n)))[:MAX_LANES]
    texts = [_local_name(state, n) for n in names]
    cols = column_positions(state)
    max_width = 52.0 if cols is WIDE else min(40.0, 140.0 / max(1, len(texts)))
    width = max([cols.pitch, *(min(text_width(t, "t11") + 8, max_width) for t in texts)])
    lanes = [
        Lane(name, _fit_heading(text, width), round(cols.first + width * (i + 0.5), 2))
        for i, (name, text) in enumerate(zip(names, texts, strict=True))
    ]
    return lanes, cols.first + width * len(lanes)


def _fit_heading(text: str, width: float) -> str:
    """Return `text` shortened to fit a lane of `width` px, or "…" if not even one letter fits."""
    cut = fit(text, width - 6, "t11")
    return cut if text_width(cut, "t11") <= width else "…"


def _local_name(state: State, name: str) -> str:
    """Return a server's name without its cluster prefix, sanitised for display."""
    cluster = state.clusters.get(name, "")
    return sanitize_text((name.removeprefix(f"{cluster}-") if cluster else name) or name)


def spans_clusters(state: State, lanes: list[Lane]) -> bool:
    """Return whether the lanes' servers belong to more than one cluster."""
    return len({state.clusters.get(lane.name, "") for lane in lanes} - {""}) > 1


def draw_headings(state: State, lanes: list[Lane], y: float) -> list[Mark]:
    """Return the server names above the lanes, with cluster names if there are several clusters."""
    pen = Pen("lane")
    groups: dict[str, list[Lane]] = {}
    for lane in lanes:
        title = f"Server {sanitize_text(lane.name)}."
        pen.label(f"{lane.name}/name", lane.x, y, lane.text, "t11 ink2 middle", title=title)
        groups.setdefault(state.clusters.get(lane.name, ""), []).append(lane)
    if spans_clusters(state, lanes):
        for name, group in groups.items():
            max_width = group[-1].x - group[0].x + column_positions(state).pitch - 4
            text = fit(name, max_width, "t11")
            if name and text_width(text, "t11") <= max_width:
                middle = (group[0].x + group[-1].x) / 2
                pen.label(f"{name}/cluster", middle, y - 14, text, "t11 ink3 middle")
    return pen.marks


def draw_lifelines(
    state: State, lanes: list[Lane], shown: list[Entry], rows: list[float], top: float, end: float
) -> list[Mark]:
    """Return each server's vertical line: solid while up, dotted while frozen, absent while down."""
    marks: list[Mark] = []
    for lane in lanes:
        start, status = top, _state_before(state, lane.name, shown[0].n)
        n = 0
        for life in state.lives:
            if life.name != lane.name or life.n < shown[0].n:
                continue
            y = next(
                (row for e, row in zip(reversed(shown), reversed(rows), strict=True) if e.n <= life.n), top
            )
            marks += _draw_segment(f"lane/{lane.name}/{n}", lane.x, start, y, status)
            start, status, n = max(start, y), life.state, n + 1
        marks += _draw_segment(f"lane/{lane.name}/{n}", lane.x, start, end, status)
    return marks


def _state_before(state: State, name: str, n: int) -> str:
    """Return a server's state just before event number `n`; "" if it is not known."""
    states = [life.state for life in state.lives if life.name == name and life.n < n]
    if states:
        return states[-1]
    later = any(life.name == name for life in state.lives)
    return "" if later else state.server_states.get(name, "")


def _draw_segment(key: str, x: float, y0: float, y1: float, state: str) -> list[Mark]:
    """Return a list with one lifeline segment styled for a server state.

    Return [] if the state is down, removed or unknown, or the segment is shorter than 1 px.
    """
    if state not in DASHES or y1 - y0 < 1:
        return []
    dash = DASHES[state]
    return [path(key, f"M{x:g} {y0:g}V{y1:g}", "edge line none", 1.5, dash=dash)]


def draw_lane_dots(key: str, entry: Entry, lanes: list[Lane], y: float) -> list[Mark]:
    """Return a dot or cross in the lane of each server of an entry, joined by a line for link events."""
    xs = [lane.x for lane in lanes if lane.name in entry.places]
    pen = Pen(key)
    if entry.kind == "wire" and len(xs) > 1:
        broken = entry.verb in ("cut", "held", "lost")
        pen.path(
            "join", f"M{min(xs):g} {y:g}H{max(xs):g}", "edge ink2 none", 1.5, dash="3 3" if broken else ""
        )
    strong = entry.kind in ("server", "wire", "leader", "health")
    for i, x in enumerate(xs):
        classes = "fill ink" if strong else "fill ink2"
        if entry.kind == "server" and entry.verb in ("down", "removed"):
            pen.path(f"spot{i}", cross(x, y, 3), "edge ink round", 2)
        else:
            pen.circle(f"spot{i}", x, y, 3.5 if strong else 2.7, classes)
    return pen.marks
