"""The lanes of the events picture: one per server, with what became of it and where things happened."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from natslab._util.text import natural
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import NARROW, WIDTH, Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import fit, plain, text_width
from natslab.views.events.state import Entry, State

MOST = 9


class Places(NamedTuple):
    """What stands where, from left to right."""

    time: float  # times end
    axis: float
    first: float  # the lanes begin
    pitch: float  # lane to lane
    gap: float  # from the lanes to the signs
    end: float  # words end


WIDE, SLIM = Places(84.0, 96.0, 118.0, 24.0, 22.0, 876.0), Places(72.0, 82.0, 93.0, 18.0, 14.0, NARROW - 24.0)


def places(state: State) -> Places:
    """The places of a picture of this width."""
    return WIDE if state.width == WIDTH else SLIM


STATES = {"up": "", "lame duck": "", "frozen": "2 3", "starting": "2 3"}


class Lane(msgspec.Struct):
    """One server's line."""

    name: str
    text: str
    x: float


def lanes_of(state: State) -> tuple[list[Lane], float]:
    """A lane per server that there is or was, in the order of their names, and where they end."""
    names = sorted(state.known, key=lambda n: (state.clusters.get(n, ""), natural(n)))[:MOST]
    texts = [_short(state, n) for n in names]
    at = places(state)
    most = 52.0 if at is WIDE else min(40.0, 140.0 / max(1, len(texts)))
    wide = max([at.pitch, *(min(text_width(t, "t11") + 8, most) for t in texts)])
    lanes = [
        Lane(name, _cut(text, wide), round(at.first + wide * (i + 0.5), 2))
        for i, (name, text) in enumerate(zip(names, texts, strict=True))
    ]
    return lanes, at.first + wide * len(lanes)


def _cut(text: str, room: float) -> str:
    """As much of a name as fits a lane; of one with wide letters that may be none."""
    cut = fit(text, room - 6, "t11")
    return cut if text_width(cut, "t11") <= room else "…"


def _short(state: State, name: str) -> str:
    cluster = state.clusters.get(name, "")
    return plain((name.removeprefix(f"{cluster}-") if cluster else name) or name)


def several(state: State, lanes: list[Lane]) -> bool:
    """Whether the lanes are of several clusters."""
    return len({state.clusters.get(lane.name, "") for lane in lanes} - {""}) > 1


def heads(state: State, lanes: list[Lane], y: float) -> list[Mark]:
    """The names over the lanes; over those of several clusters also the clusters'."""
    pen = Pen("lane")
    groups: dict[str, list[Lane]] = {}
    for lane in lanes:
        title = f"Server {plain(lane.name)}."
        pen.label(f"{lane.name}/name", lane.x, y, lane.text, "t11 ink2 middle", title=title)
        groups.setdefault(state.clusters.get(lane.name, ""), []).append(lane)
    if several(state, lanes):
        for name, group in groups.items():
            room = group[-1].x - group[0].x + places(state).pitch - 4
            text = fit(name, room, "t11")
            if name and text_width(text, "t11") <= room:
                middle = (group[0].x + group[-1].x) / 2
                pen.label(f"{name}/cluster", middle, y - 14, text, "t11 ink3 middle")
    return pen.marks


def lines(
    state: State, lanes: list[Lane], shown: list[Entry], rows: list[float], top: float, end: float
) -> list[Mark]:
    """What became of each server: a line while it is up, dotted while it is frozen, none while it is down."""
    marks: list[Mark] = []
    for lane in lanes:
        at, now = top, _before(state, lane.name, shown[0].n)
        n = 0
        for life in state.lives:
            if life.name != lane.name or life.n < shown[0].n:
                continue
            y = next(
                (row for e, row in zip(reversed(shown), reversed(rows), strict=True) if e.n <= life.n), top
            )
            marks += _stretch(f"lane/{lane.name}/{n}", lane.x, at, y, now)
            at, now, n = max(at, y), life.state, n + 1
        marks += _stretch(f"lane/{lane.name}/{n}", lane.x, at, end, now)
    return marks


def _before(state: State, name: str, n: int) -> str:
    """What a server was right before event `n`."""
    known = [life.state for life in state.lives if life.name == name and life.n < n]
    if known:
        return known[-1]
    later = any(life.name == name for life in state.lives)
    return "" if later else state.known.get(name, "")


def _stretch(key: str, x: float, y0: float, y1: float, state: str) -> list[Mark]:
    if state not in STATES or y1 - y0 < 1:
        return []
    dash = STATES[state]
    return [path(key, f"M{x:g} {y0:g}V{y1:g}", "edge line none", 1.5, dash=dash)]


def spots(key: str, entry: Entry, lanes: list[Lane], y: float) -> list[Mark]:
    """Where an entry happened: a dot in the lane of each server, joined for what joins servers."""
    xs = [lane.x for lane in lanes if lane.name in entry.places]
    pen = Pen(key)
    if entry.kind == "wire" and len(xs) > 1:
        shut = entry.verb in ("cut", "held", "lost")
        pen.path("join", f"M{min(xs):g} {y:g}H{max(xs):g}", "edge ink2 none", 1.5, dash="3 3" if shut else "")
    strong = entry.kind in ("server", "wire", "leader", "health")
    for i, x in enumerate(xs):
        classes = "fill ink" if strong else "fill ink2"
        if entry.kind == "server" and entry.verb in ("down", "removed"):
            pen.path(f"spot{i}", cross(x, y, 3), "edge ink round", 2)
        else:
            pen.circle(f"spot{i}", x, y, 3.5 if strong else 2.7, classes)
    return pen.marks
