"""The RAFT view's lists: a group's recent events, and groups with their leaders and lags."""

from __future__ import annotations

from natslab._util.text import command, format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Align, Block, Element, Frame
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import cross
from natslab.drawing.text import short_name, text_width
from natslab.views import _parts as parts
from natslab.views.raft import analysis
from natslab.views.raft.state import Group, Line, State, is_up, leader_of

MAX_EVENTS = 8
MIN_DURATION = 0.1  # seconds; an event that lasts this long shows a time range
_MAX_ROW_HEIGHT = 36  # pixels, for two lines
_MIN_FULL_WIDTH = 460  # pixels that a list of groups needs for all its columns


def draw_events(group: Group) -> Element | None:
    """Return the section with the newest lines of a group's story. A click on one goes to its event."""
    lines = group.story[-MAX_EVENTS:]
    time_width = max((text_width(_format_time(line), "t12 mono") + 1 for line in lines), default=0)

    def draw_line(line: Line) -> Element:
        key, is_newest = f"line/{line.id}", line is lines[-1]
        time = boxes.text(f"{key}/t", _format_time(line), "t12 mono ink3")
        words = boxes.text(f"{key}/words", line.text, "t12" if is_newest else parts.REMARK)
        cells = boxes.row((time, time_width), (words, None), gap=12, align="start")
        paint = "fill panel2" if is_newest else "fill ground"
        ground = boxes.panel(f"{key}/ground", cells, paint, padding=(6, 2), radius=5)
        return boxes.group(key, ground, title=f"{line.text}.", at=line.n)

    remark = "Times are in seconds."
    return parts.section("story", "Events", *map(draw_line, lines), remark=remark, gap=0) if lines else None


def _format_time(line: Line) -> str:
    """Return a story line's time in seconds, as a range ("1.250–3.4") if it lasted a while."""
    return f"{line.t:.3f}" + (f"–{line.until:.1f}" if line.until - line.t >= MIN_DURATION else "")


def draw_groups(state: State, groups: list[Group], limit: int) -> Element:
    """Return a row for each of at most `limit` groups, and their number. A click on a row shows its group."""
    shown = analysis.limit_groups(state, groups, limit)
    longest = max((text_width(g.leader, "t12") for g in shown), default=0)
    replicas = max(54, *(13 * min(9, len(g.peers)) for g in shown))

    def measure(available: float) -> Block:
        widths = {"group": None, "leader": max(46, min(longest + 1, available * 0.27))}
        widths |= {"term": 46, "committed": 72} if available >= _MIN_FULL_WIDTH else {}
        widths["replicas"] = replicas
        head = (
            (boxes.text(f"list/{name}", name, parts.COUNT, _align(name)), width)
            for name, width in widths.items()
        )
        total = pluralize(len(groups), "group") + f", of which {len(groups) - limit} are not shown" * (
            len(groups) > limit
        )
        total *= len(groups) > limit or limit == analysis.MAX_ROWS  # a few rows need no count
        return boxes.stack(
            boxes.pad(boxes.row(*head, gap=12), left=8, right=8),
            *(_draw_group(state, group, widths) for group in shown),
            boxes.pad(boxes.text("list/total", total, parts.COUNT), left=8),
            gap=3,
        )(available)

    return measure


def _align(column: str) -> Align:
    """Return the alignment of a column in the list of groups."""
    return "end" if column in ("term", "committed") else "start"


def _draw_group(state: State, group: Group, widths: dict[str, float | None]) -> Element:
    """Return a group's row with these columns, and below it why it cannot commit, or its slowest member."""
    key, leader = analysis.group_key(group), leader_of(state, group)
    slowest, lag = max(
        analysis.follower_lags(state, group).items(), key=lambda each: each[1], default=("", 0)
    )
    problem = analysis.commit_blocker(state, group) or f"{slowest} is {format_int(lag)} behind" * bool(lag)

    def draw_replicas(at: Frame) -> list[Mark]:
        pen = Pen(f"{key}/replicas")
        for i, name in enumerate(group.peers[:9]):
            x, is_leader = at.left + 5 + 13 * i, leader is not None and name == leader.name
            if is_up(state, name):
                pen.circle(name, x, at.y, 4.5, "edge fill ink" if is_leader else "edge ink2 base-panel2")
            else:
                pen.path(name, cross(x, at.y, 3.5), "edge dead none round", 2)
        return pen.marks

    cells = {
        "group": boxes.text(f"{key}/name", group.title, "t13 w6"),
        "leader": boxes.text(f"{key}/leader", leader.name if leader else "none", "t12"),
        "term": boxes.text(f"{key}/term", format_int(group.term) if group.term else "-", "t12 num", "end"),
        "committed": boxes.text(f"{key}/commit", format_int(group.commit), "t12 num", "end"),
        "replicas": boxes.figure(17, draw_replicas),
    }

    def measure(available: float) -> Block:
        line = boxes.row(*((cells[name], width) for name, width in widths.items()), gap=12)
        if line(available).height <= _MAX_ROW_HEIGHT:
            return line(available)
        # A long name gets the whole width, above the other columns.
        rest = boxes.row(*((cells[name] if width else None, width) for name, width in widths.items()), gap=12)
        return boxes.stack(cells["group"], rest, gap=0)(available)

    content = boxes.stack(measure, boxes.text(f"{key}/lag", problem, parts.REMARK), gap=0)
    leadership = f"{leader.name} is the leader in term {leader.term}" if leader else "It has no leader"
    filters = (
        ["meta"] if group.type == "meta" else [short_name(n) for n in (group.stream, group.consumer) if n]
    )
    return boxes.group(
        key,
        boxes.panel(f"{key}/ground", content, parts.PLAIN, padding=(8, 3), radius=6),
        classes="card",
        title=f"{group.title}: {pluralize(len(group.peers), 'replica')}. {leadership}. "
        f"For details: {command('%natslab view raft', *filters)}",
        state={"leader": leader.name if leader else "", "term": group.term},
    )
