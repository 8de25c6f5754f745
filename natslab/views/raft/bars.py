"""Draw the quorum bars and the story lines of the RAFT picture."""

from __future__ import annotations

from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import Mark
from natslab.drawing.text import text_width
from natslab.views.raft import analysis
from natslab.views.raft.placer import abbreviate_names
from natslab.views.raft.plan import Plan
from natslab.views.raft.state import Group, Line, State, leader_of

MIN_DURATION = 0.1  # seconds; a story line that lasts this long shows a time range


def draw_quorum(state: State, group: Group, plan: Plan) -> list[Mark]:
    """Return a list with one mark holding the quorum bars of the two largest partitions; [] below two peers.

    A bar has a filled segment for each reachable member and a line at the quorum size.
    """
    total = len(group.peers)
    if total < 2:
        return []
    width = 42.0 if total <= 3 else 34.0 if total <= 5 else 27.0
    pitch = width + 3
    sides = analysis.find_partitions(state, group)[:2] or [analysis.Side("", [], [], False)]
    key = "quorum"
    x0 = plan.grid
    quorum_x = x0 + pitch * group.quorum - 1.5
    pen = Pen(key)
    if not plan.is_tight:
        pen.label("needed", quorum_x, plan.bars - 20, "quorum", "t12 ink2 middle")
    pen.label("head", plan.names, plan.bars + 4, "quorum" if plan.is_tight else "peers", "t11 ink3")
    for i, side in enumerate(sides):
        y = plan.bars + plan.spacing.next_bar * i
        pen.add(*_draw_bar(state, group, side, f"{key}/{i}", plan, y, width, quorum_x))
    text = "; ".join(format_verdict(state, group, s) for s in sides)
    return [pen.group(f"{text[:1].upper()}{text[1:]}.", state={"needed": group.quorum})]


def _draw_bar(
    state: State,
    group: Group,
    side: analysis.Side,
    key: str,
    plan: Plan,
    y: float,
    width: float,
    quorum_x: float,
) -> list[Mark]:
    """Return the marks of one partition's quorum bar at `y`; `width` is that of one segment."""
    pen = Pen(key)
    members = [*side.names, *side.silent]
    labels = abbreviate_names(group.peers, width - 2)
    for k in range(len(group.peers)):
        name = members[k] if k < len(members) else ""
        x = plan.grid + (width + 3) * k
        reachable = k < len(side.names)
        pen.rect(f"{k}", x, y - 9, width, 18, "fill ink" if reachable else "edge line base-ground", 3)
        short = labels[name] if name else ""
        if short and text_width(short, "t12 w6") <= width:
            classes = "t12 w6 ground middle" if reachable else "t12 ink3 middle"
            pen.label(f"{k}/name", x + width / 2, y + 4.5, short, classes)
    half = 11.5 if plan.is_tight else 14
    pen.path("line", f"M{quorum_x:g} {y - half:g}V{y + half:g}", "edge ink none", 2)
    x = plan.grid + (width + 3) * len(group.peers) + 12
    text = format_verdict(state, group, side)
    classes = "t12 w6" if side.has_quorum else "t12"
    if text_width(text, classes) > plan.end - x:
        text = text.replace(" and commit", "")
    pen.label("words", x, y + 4.5, text, classes, max_width=plan.end - x)
    return pen.marks


def format_verdict(state: State, group: Group, side: analysis.Side) -> str:
    """Return a partition's size and what it can do, e.g. "2 of 3: can commit"."""
    size = f"{len(side.names)} of {len(group.peers)}"
    if not side.has_quorum:
        return f"{size}: cannot commit"
    leader = leader_of(state, group)
    if leader is not None and leader.name in side.names:
        return f"{size}: can commit"
    return f"{size}: can elect and commit"


def format_time(line: Line) -> str:
    """Return a story line's time in seconds, as a range ("1.250–3.4") if it lasted a while."""
    return f"{line.t:.3f}" + (f"–{line.until:.1f}" if line.until - line.t >= MIN_DURATION else "")


def draw_story(group: Group, plan: Plan) -> list[Mark]:
    """Return column headings and a mark for each of the newest story lines; the last is highlighted."""
    marks: list[Mark] = []
    shown = group.story[-plan.lines :]
    times = [format_time(line) for line in shown]
    x = plan.names + max([66.0, *(text_width(t, "mono t11") + 12 for t in times)])
    if shown and not plan.is_tight:
        marks.append(label("story/time", plan.names, plan.story - 20, "time (s)", "t11 ink3"))
        marks.append(label("story/event", x, plan.story - 20, "event", "t11 ink3"))
    for i, line in enumerate(shown):
        y = plan.story + plan.spacing.next_line * i
        newest = i == len(shown) - 1
        key = f"line/{line.id}"
        pen = Pen(key)
        if newest:
            pen.rect("ground", plan.names - 12, y - 15, plan.end - plan.names + 12, 21, "fill panel2", 5)
        pen.label("t", plan.names, y, times[i], "mono t11 ink2" if newest else "mono t11 ink3")
        classes = "t12 w5" if newest else "t12 ink2"
        pen.label("words", x, y, line.text, classes, max_width=plan.end - x - 8)
        marks.append(pen.group(f"{line.text}.", at=line.n))
    return marks
