"""The members' logs aligned by index, with the publishes above them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing import boxes, glyphs
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import text_width
from natslab.views import _parts as parts
from natslab.views.raft import analysis
from natslab.views.raft.cards import get_member
from natslab.views.raft.columns import GAP, MAX_COLUMNS, PITCH, Column, build_lanes, choose_columns
from natslab.views.raft.state import Entry, Group, Member, State, is_up, leader_of, match_index

IN_FLIGHT_TIME = 1.0  # seconds for which a new entry is drawn as in flight
FAILURE_TIME = 30.0  # seconds for which a failed publish is shown
CELL_CLASSES = {
    "committed": "done fill",
    "stored": "stored edge none dash",
    "divergent": "dead edge none",
    "missing": "ink3 edge dots none",
}
_CELL_TITLES = {
    "committed": "{name} has entry {index} and knows that it is committed.",
    "stored": "{name} has entry {index} but has not learned that it is committed.",
    "divergent": "Entry {index} on {name} differs from the leader's and will be discarded.",
    "missing": "{name} does not have entry {index}.",
}
#: Labels for RAFT's internal entries whose operation names are unclear.
OP_LABELS = {
    "peers": "member list",
    "add peer": "member added",
    "remove peer": "member removed",
    "leader transfer": "leadership transfer",
    "old snapshot": "snapshot",
}
_GRID, _REMARK, _HALF = MAX_COLUMNS * PITCH, 96.0, 12.0  # pixels for the columns, a remark and half a cell

#: Draws one column of a row, given the row's centre there.
_DrawColumn = Callable[[Column, float, float], Iterable[Mark]]


def draw_logs(state: State, group: Group) -> Element:
    """Return the section with the indexes, the publishes, and each member's log."""
    columns = choose_columns(state, group)
    if not columns:
        return parts.section(
            "logs", "Logs", boxes.text("log/none", "No entry has been observed yet.", parts.REMARK)
        )
    name_width = max(52, *(text_width(name, "t13 w6") for name in group.peers))

    def draw_row(key: str, name: Element, height: float, draw: _DrawColumn, remark: str = "") -> Element:
        """Return a name, cells and a remark in a line; or without room for that, the cells below."""

        def draw_cells(at: Frame) -> Iterator[Mark]:
            x = at.left
            for column in columns:
                width = PITCH if column.a == column.b else GAP
                yield from draw(column, x + width / 2 - PITCH / 2 + _HALF, at.y)
                x += width

        cells = boxes.group(key, boxes.figure(height, draw_cells))
        aside = boxes.text(f"{key}/of", remark, parts.REMARK)

        def measure(available: float) -> Block:
            if name_width + _GRID + _REMARK + 16 <= available:
                return boxes.row((name, name_width), (cells, _GRID), (aside, None))(available)
            return boxes.stack(boxes.spread(name, aside), cells, gap=2)(available)

        return measure

    def draw_lane(i: int, server: str, entries: list[Entry]) -> Element:
        def draw(column: Column, x: float, y: float) -> Iterator[Mark]:
            return (_draw_entry(state, group, e, x, y) for e in entries if e.index == column.a)

        name = boxes.text(f"lane/{i}/name", "publish" if group.type == "stream" else "entry", parts.COUNT)
        return draw_row(f"lane/{i}", name, 22, draw, f"on {server}" * bool(server))

    def draw_log(member: Member) -> Element:
        key, classes = f"log/{member.name}", "t13 w6" + " ink3" * (not is_up(state, member.name))
        name, remark = boxes.text(f"{key}/name", member.name, classes), _describe_log(state, group, member)
        return draw_row(key, name, 30, lambda *place: _draw_cell(state, group, member, *place), remark)

    numbered = _choose_numbered(columns)
    indexes = draw_row(
        "indexes",
        boxes.text("log/head", "index", parts.COUNT),
        17,
        lambda column, x, y: [_draw_index(column, x, y)] if column in numbered else [],
    )
    lanes = (draw_lane(i, *lane) for i, lane in enumerate(build_lanes(state, group, columns)))
    logs = (draw_log(get_member(group, name)) for name in group.peers)
    remark = "A box is an entry, with its term in it."
    return parts.section(
        "logs", "Logs", indexes, *lanes, *logs, *_draw_failures(state, group), remark=remark, gap=3
    )


def _choose_numbered(columns: list[Column]) -> set[Column]:
    """Return the columns that have room for a heading, because a long index covers its neighbours."""
    numbered, x, taken = set(), 0.0, -PITCH
    for column in columns:
        width = text_width(format_int(column.a), "t12") if column.a == column.b else 0
        left = x + max(0, _HALF - width / 2) if width else x
        if left >= taken + 4 and left + width <= _GRID + 6:
            numbered.add(column)
            taken = left + (width or 13)
        x += PITCH if width else GAP
    return numbered


def _draw_index(column: Column, x: float, y: float) -> Mark:
    """Return the heading of the column at `x`: its index, or "…" for an omitted range."""
    if column.a != column.b:
        title = f"Entries {format_int(column.a)} to {format_int(column.b)} are not shown."
        return label(f"gap/{column.a}", x, y + 4, "…", "t12 ink3 middle", title=title)
    text = format_int(column.a)
    if text_width(text, "t12") > 2 * _HALF:
        return label(f"index/{column.a}", x - _HALF, y + 4, text, "t12 ink2 num")
    return label(f"index/{column.a}", x, y + 4, text, "t12 ink2 num middle")


def _draw_entry(state: State, group: Group, entry: Entry, x: float, y: float) -> Mark:
    """Return an entry's sign above the logs: internal, acknowledged, in flight or unanswered."""
    pen = Pen(f"entry/{entry.index}/{entry.term}")
    kinds = ", ".join(OP_LABELS.get(op, op) for op in entry.ops)
    contents = pluralize(entry.messages, "message") if entry.messages else kinds or "no message"
    title = f"Entry {format_int(entry.index)}, created by {entry.by} in term {entry.term}"
    title += ", was inferred rather than observed." if entry.is_inferred else f": {contents}."
    place = (group.name, entry.index, entry.term)
    outcomes = [ask.outcome for ask in state.asks.values() if (ask.group, ask.index, ask.term) == place]
    if not entry.messages:
        pen.circle("internal", x, y, 2.5, "fill ink3")
        title += " Committed." if entry.done >= 0 else " Not committed yet."
    elif entry.done >= 0:
        pen.add(*glyphs.message(pen.key, "acked", x, y, 8))
        title += " It is committed, so the publisher receives its PubAck."
        if entry.seqs:
            title += f" Stored as {join_names([f'message {format_int(s)}' for s in entry.seqs[:3]])}."
    elif state.now - entry.t < IN_FLIGHT_TIME and (not outcomes or "" in outcomes):
        pen.circle("o", x, y, 8, "flight fill")
        title += " It is being replicated while the publisher waits."
    else:
        pen.circle("unanswered", x, y, 9, "flight edge none", 1.75)
        pen.label("n", x, y + 4.5, "?", "t12 w6 middle")
        title += " It is not committed and the publisher has no PubAck, but it may still be stored."
    return pen.group(title, state={"index": entry.index, "term": entry.term})


def _draw_failures(state: State, group: Group) -> Iterator[Element]:
    """Yield lines for the publishes since the last commit that were refused or timed out with no entry."""
    last = max((e.t for e in group.entries.values() if e.messages and e.done >= 0), default=-1.0)
    asks = [a for a in state.asks.values() if a.group == group.name and a.t > last and not a.index]
    for kind in ("refused", "timeout"):
        if failed := [a for a in asks if a.outcome == kind and state.now - a.ended < FAILURE_TIME]:
            key, place = f"publish/{kind}", f" on {failed[-1].place}" * bool(failed[-1].place)
            reason = failed[-1].why if kind == "refused" else "timed out"
            text = f"{pluralize(len(failed), 'publish', 'publishes')}{place}: {reason}"
            line = parts.tally(f"{key}/words", [("dead" if kind == "refused" else "flight", text)])
            yield boxes.group(key, line, title=f"{text}.", state={"count": len(failed)})


def _describe_log(state: State, group: Group, member: Member) -> str:
    """Return a member's commit index and lag, or when a server that is not up was last seen."""
    if not is_up(state, member.name):
        return f"last seen at {member.seen:.1f} s" if member.seen >= 0 else "unknown"
    leader = leader_of(state, group)
    lag = leader.log.last - member.log.last if leader else 0
    behind = f", {format_int(lag)} behind" * (lag > 2)
    return f"commit {format_int(member.commit)}{behind}" if member.log.last or member.commit else ""


def _draw_cell(
    state: State, group: Group, member: Member, column: Column, x: float, y: float
) -> Iterator[Mark]:
    """Yield a member's entry with its term, and a triangle if it is the last one acked to the leader."""
    index, name, leader = column.a, member.name, leader_of(state, group)
    if index != column.b:
        if member.log.last >= index:
            yield path(f"gap/{name}/{index}", translate_path("M-5 0H5", x, y), CELL_CLASSES["missing"])
        return
    status, term = analysis.entry_status(state, group, member, index), member.log.term(index)
    if not term and status == "committed":  # a committed entry has the same term in every log
        term = max((m.log.term(index) for m in group.members.values() if m.commit >= index), default=0)
    pen, classes = Pen(f"cell/{name}/{index}"), CELL_CLASSES[status] + " stale" * (not is_up(state, name))
    if status == "divergent":
        pen.path("o", translate_path("M0 -13.5L13.5 0L0 13.5L-13.5 0Z", x, y), classes, 1.75)
    else:
        pen.rect("o", x - _HALF, y - _HALF, 2 * _HALF, 2 * _HALF, classes, 5, width=1.5)
    title = _CELL_TITLES[status].format(name=name, index=format_int(index))
    if 0 < term < 1000:
        ink = " on done" * (status == "committed")
        pen.label("t", x, y + 4.5, str(term), f"t12{' w6' * (term < 100)}{ink} middle")
    yield pen.group(title + f" The entry is from term {format_int(term)}." * bool(term))
    if leader and leader.name != name and match_index(group, name, state.now) == index:
        title = f"{name} has confirmed to {leader.name} that it has all entries up to {format_int(index)}."
        yield path(f"known/{name}", translate_path("M0 11L4 17H-4Z", x, y), "fill ink halo", title=title)
