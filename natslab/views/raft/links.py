"""The links between the servers of a RAFT group, their faults, and the messages that travel on them."""

from __future__ import annotations

import itertools
from collections import Counter
from collections.abc import Mapping

from natslab._util.text import pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Sheet
from natslab.drawing.pen import Pen
from natslab.drawing.scene import Flight, Mark
from natslab.drawing.shapes import arrow_head, cross, px
from natslab.views import _parts as parts
from natslab.views.raft.actions import build_link_actions, describe_link, describe_message
from natslab.views.raft.narration import Change
from natslab.views.raft.ring import MAX_TRIANGLE, Curve
from natslab.views.raft.state import Group, Message, State, Wire, can_talk, find_wire, link_key

VISIBLE_TIME = 0.5  # seconds for which a message stays in a live picture
_BLOCKED = ("cut", "held")
_LABEL_WIDTH = 110.0  # pixels, beside a slanted link

Curves = Mapping[tuple[str, str], Curve]


def list_featured(group: Group, change: Change) -> dict[str, Message]:
    """Return the newest delivered message on each link that is part of what the headline describes."""
    return {
        link_key(m.a, m.b): m
        for m in _list_between_peers(group)
        if m.arrives_at >= 0 and _belongs_to(m, change)
    }


def _list_between_peers(group: Group) -> list[Message]:
    """Return the recent messages between two of the group's present members."""
    return [m for m in group.recent_messages if m.a != m.b and m.a in group.peers and m.b in group.peers]


def _belongs_to(m: Message, change: Change) -> bool:
    """Return whether a RAFT message is part of what the headline describes."""
    if change.entry is not None and m.term == change.entry.term:
        if change.kind == "sent":
            return m.what == "append" and m.entries > 0 and m.index + 1 == change.entry.index
        return change.kind == "confirmed" and m.what == "appended" and m.ok and m.index == change.entry.index
    kinds = {"ask": "vote", "grant": "voted", "refuse": "voted", "catchup": "catchup", "drop": "catchup"}
    return change.line is not None and m.what == kinds.get(change.kind) and m.t >= change.line.t


def _label_message(m: Message) -> tuple[str, str]:
    """Return the text and the colour of a RAFT message."""
    if m.what == "voted":
        return ("vote: yes", "done") if m.ok else ("vote: no", "dead")
    if m.what == "appended":
        return "I have it", "done"
    return {"vote": "vote for me?", "catchup": "catch-up"}.get(m.what, "message"), "flight"


def draw_links(
    state: State, group: Group, curves: Curves, featured: Mapping[str, Message], *, has_labels: bool = True
) -> list[Mark]:
    """Return a mark with a menu for each link, with those in use on top, and in a triangle their labels."""
    idle: list[Mark] = []
    used: list[Mark] = []
    labels: list[Mark] = []
    for a, b in itertools.combinations(group.peers, 2):
        wire, message, is_open = find_wire(state, a, b), featured.get(link_key(a, b)), can_talk(state, a, b)
        leaders = [p for p in (a, b) if p in group.members and group.members[p].role == "leader"]
        sender = "" if not is_open else message.a if message else leaders[0] if len(leaders) == 1 else ""
        pen = Pen(f"link/{link_key(a, b)}")
        ink = "ink2" if sender else "ink3" if len(group.peers) <= MAX_TRIANGLE else "line"
        if wire and wire.state != "open":
            ink = "dead" if wire.state in _BLOCKED else "retry"
        pen.path(
            "0", curves[a, b].d, f"edge {ink} none", 2 if sender else 1.25, dash="" if is_open else "3 5"
        )
        if sender:
            curve = curves[(a, b) if sender == a else (b, a)]
            last_leg = "M{} {}L{} {}".format(*map(px, (*curve.until(0.95).end, *curve.end)))
            pen.path(f"from/{sender}", arrow_head(last_leg), f"edge {ink} none round", 2)
        if wire and wire.state in _BLOCKED:
            _draw_fault(pen, wire, curves[a, b])
        (used if sender else idle).append(
            pen.group(
                describe_link(group, a, b, wire),
                classes="menu" if wire else "",
                state={"state": wire.state, "lost": _count_lost(group, wire)} if wire else {},
                actions=build_link_actions(a, b, wire),
            )
        )
        if has_labels and len(group.peers) <= MAX_TRIANGLE:
            label = _draw_label(f"label/{link_key(a, b)}", wire, message if is_open else None, bool(sender))
            labels += _place_label(label, curves[a, b])
    return [*idle, *used, *labels]


def _count_lost(group: Group, wire: Wire) -> int:
    """Return the number of messages that a link has lost, in both directions, since it was blocked."""
    directions = (f"{wire.a}>{wire.b}", f"{wire.b}>{wire.a}")
    return sum(group.gone[each].total for each in directions if each in group.gone)


def _draw_fault(pen: Pen, wire: Wire, curve: Curve) -> None:
    """Draw a cross in the middle of a link that is cut, or a pause sign if it is held."""
    x, y = curve.until(0.5).end
    pause = "".join(f"M{px(x + dx)} {px(y - 3)}V{px(y + 3)}" for dx in (-2, 2))
    pen.circle("fault", x, y, 7.5, "fill dead")
    pen.path(
        "fault/sign", cross(x, y, 2.75) if wire.state == "cut" else pause, "edge ground none round", 1.75
    )


def _draw_label(key: str, wire: Wire | None, message: Message | None, is_used: bool) -> Element:
    """Return a link's fault, or else what travels on it."""
    if wire and wire.state in _BLOCKED:
        # A count of its lost RAFT messages would be read as one of the stream's, so only the tooltip has it.
        return boxes.text(key, wire.state, "t12 w6")
    if message:
        return boxes.text(key, _label_message(message)[0], "t12 w6")
    if wire and wire.state == "delayed":
        return boxes.text(key, f"{wire.delay:g} s delay", "t12 w6")
    return boxes.text(key, "heartbeats" * is_used, parts.REMARK)


def _place_label(label: Element, curve: Curve) -> list[Mark]:
    """Return a label's marks above a level link, or on the outer side of a slanted one, clear of its dots."""
    (x0, y0), (x1, y1), (x, y), sheet = curve.start, curve.end, curve.until(0.5).end, Sheet()
    if y0 == y1:
        block = label(abs(x1 - x0) + 12)
        block.paint(sheet, x - block.width / 2, y - 10 - block.height, block.height)
    else:
        block = label(_LABEL_WIDTH)
        block.paint(sheet, x + 9 if x1 > x0 else x - 9 - block.width, y - 7 - block.height, block.height)
    return sheet.marks


def list_faults(state: State, group: Group) -> list[Wire]:
    """Return the links between the group's servers that are cut, held or delayed."""
    wires = (find_wire(state, a, b) for a, b in itertools.combinations(group.peers, 2))
    return [wire for wire in wires if wire and wire.state != "open"]


def draw_fault_counts(state: State, group: Group) -> Element | None:
    """Return how many links have each fault; None in a triangle, whose links have labels."""
    counts = Counter(
        ("dead", wire.state) if wire.state in _BLOCKED else ("retry", f"delayed by {wire.delay:g} s")
        for wire in list_faults(state, group)
    )
    entries = [(colour, f"{pluralize(n, 'link')} {fault}") for (colour, fault), n in counts.items()]
    return parts.tally("faults", entries) if len(group.peers) > MAX_TRIANGLE else None


def draw_flights(state: State, group: Group, curves: Curves, change: Change) -> list[Flight]:
    """Return dots for the messages that the headline describes, and if live for the newest requests."""
    moving, messages = list(list_featured(group, change).values()), _list_between_peers(group)
    if state.mode == "live":
        recent = [m for m in messages if state.now - max(m.t, m.arrives_at) <= VISIBLE_TIME]
        requests = [m for m in recent if m.is_request and _is_visible(state, m)]
        # A heartbeat follows each commit at once, and must not replace its dot.
        moving = [
            *moving,
            *sorted(requests, key=lambda m: m.entries > 0),
            *(m for m in moving if m in recent),
        ]
    elif slow := {(m.a, m.b): m for m in messages if m.t <= state.now < m.arrives_at and m not in moving}:
        moving += slow.values()  # they are still on a delayed link
    elif change.kind in ("lead", "stored"):  # the leader announces itself, or the commit
        appends = (m for m in messages if m.what == "append" and m.a == group.leader and m.arrives_at >= 0)
        moving += {m.b: m for m in appends if can_talk(state, m.a, m.b)}.values()
    shown = {(m.a, m.b): m for m in moving}  # the last in each direction
    return [_draw_flight(state, group, curves[ends], m) for ends, m in shown.items()]


def _is_visible(state: State, m: Message) -> bool:
    """Return whether a message crosses a working link, or is lost on a blocked one."""
    if m.arrives_at >= 0:
        return can_talk(state, m.a, m.b)
    return (wire := find_wire(state, m.a, m.b)) is not None and wire.state in _BLOCKED


def _draw_flight(state: State, group: Group, curve: Curve, m: Message) -> Flight:
    """Return a dot that travels to the receiver, or to the fault that stops it. A heartbeat's is small."""
    is_lost, is_slow = m.arrives_at < 0, m.arrives_at > m.t + 0.05
    way, progress = curve.until(0.42) if is_lost else curve, 1.0
    if state.mode == "paused":
        progress = min(1.0, max(0.0, (state.now - m.t) / (m.arrives_at - m.t))) if is_slow else 0.62
    sign = "?" if m.what == "vote" else "" if m.is_request else "+" if m.ok else "−"
    x, y = way.until(progress).end
    return Flight(
        key=f"rpc/{group.name}/{m.n}",
        d=way.d,
        x=x,
        y=y,
        t0=round(m.t, 4),
        t1=None if is_lost else round(m.arrives_at, 4),
        end="lost" if is_lost else "delivered",
        r=4 if m.what == "append" and not m.entries else 8,
        classes=f"{_label_message(m)[1]} fill" + " inferred" * m.is_inferred,
        title=describe_message(m),
        sign=sign,
        exact=is_slow,
    )
