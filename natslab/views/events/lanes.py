"""Draw the server lanes of the events picture, which show each server's state and where events occurred."""

from __future__ import annotations

from collections import Counter
from itertools import groupby
from typing import NamedTuple

import msgspec

from natslab._util.text import natural_key
from natslab.drawing import boxes
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import MARGIN, Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.views.events.state import Entry, State

MAX_LANES = 9
MIN_WIDE = 700  # width of a scene with the wider columns
MAX_PITCH, MAX_SHARE = 56.0, 0.4  # of a lane with its name above it: in pixels, and of all in the width
STAIR = 16.0  # height of each name, if they are too long to stand side by side


class Columns(NamedTuple):
    """The horizontal positions of the events picture's columns, in pixels."""

    time: float  # right edge of the times
    axis: float
    first: float  # left edge of the lanes
    pitch: float  # minimum lane width
    gap: float  # from the lanes to the icons
    end: float  # right edge of the text


def column_positions(state: State) -> Columns:
    """Return the column positions for the picture's width."""
    if state.width >= MIN_WIDE:
        return Columns(84.0, 96.0, 118.0, 24.0, 22.0, state.width - MARGIN)
    return Columns(76.0, 85.0, 93.0, 14.0, 16.0, state.width - MARGIN)


DASHES = {"up": "", "lame duck": "", "frozen": "2 3", "starting": "2 3"}


class Lane(msgspec.Struct):
    """One server's vertical lane: its name, heading text and centre x."""

    name: str
    text: str  # "" if the names are too long to stand side by side
    x: float


def build_lanes(state: State) -> tuple[list[Lane], float]:
    """Return lanes for up to nine current or former servers, by cluster and name, and their right edge."""
    names = sorted(state.server_states, key=lambda n: (state.clusters.get(n, ""), natural_key(n)))[:MAX_LANES]
    cols, clusters = column_positions(state), Counter(state.clusters.get(name, "") for name in names)
    needed = [text_width(_local_name(state, name), "t12") + 6 for name in names]
    if len(clusters.keys() - {""}) > 1:
        needed += [(text_width(sanitize_text(name), "t12") + 6) / size for name, size in clusters.items()]
    width = max([cols.pitch, *needed])
    fits = width <= MAX_PITCH and width * len(names) <= MAX_SHARE * state.width
    width = width if fits else cols.pitch
    lanes = [
        Lane(name, _local_name(state, name) * fits, round(cols.first + width * (i + 0.5), 2))
        for i, name in enumerate(names)
    ]
    return lanes, cols.first + width * len(lanes)


def _local_name(state: State, name: str) -> str:
    """Return a server's name without its cluster prefix, sanitised for display."""
    cluster = state.clusters.get(name, "")
    return sanitize_text((name.removeprefix(f"{cluster}-") if cluster else name) or name)


def spans_clusters(state: State, lanes: list[Lane]) -> bool:
    """Return whether the lanes' servers belong to more than one cluster."""
    return len({state.clusters.get(lane.name, "") for lane in lanes} - {""}) > 1


def draw_headings(state: State, lanes: list[Lane], top: float) -> tuple[list[Mark], float]:
    """Return the names of the servers, and of their clusters if there are several, and the y below them.

    Long names form a stair, each with a stem down to its lane.
    """
    pen, has_clusters = Pen("lane"), spans_clusters(state, lanes)
    if lanes and not lanes[0].text:
        starts = []
        for lane in lanes:
            cluster = state.clusters.get(lane.name, "") * has_clusters
            runs = [(lane.name, "t12 ink2"), (f"  in {cluster}" * bool(cluster), "t12 ink3")]
            starts.append(top + 3)
            name = boxes.text(f"lane/{lane.name}/name", runs)
            top = boxes.put(pen, name, lane.x + 5, top, state.width - MARGIN - lane.x - 5)
        for lane, start in zip(lanes, starts, strict=True):
            pen.path(f"{lane.name}/stem", f"M{lane.x:g} {start:g}V{top + STAIR + 4:g}", "edge line")
        return pen.marks, top + STAIR
    y = top + 12 + STAIR * has_clusters
    for cluster, group in groupby(lanes, lambda lane: state.clusters.get(lane.name, "")):
        members = list(group)
        for lane in members:
            title = f"Server {sanitize_text(lane.name)}."
            pen.label(f"{lane.name}/name", lane.x, y, short_name(lane.text), "t12 ink2 middle", title=title)
        if cluster and has_clusters:
            middle = (members[0].x + members[-1].x) / 2
            pen.label(f"{cluster}/cluster", middle, y - STAIR, short_name(cluster), "t12 ink3 middle")
    return pen.marks, y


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
