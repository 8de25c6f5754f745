"""Draw each server of a small cluster with its replica of a stream, from the RAFT view's state."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import combinations, islice

from msgspec.structs import replace

from natslab._util.text import format_int, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, path, rect
from natslab.drawing.scene import RECENTLY, Flight, Mark
from natslab.drawing.shapes import cross, points_path, px
from natslab.drawing.text import text_width
from natslab.views import _parts as parts
from natslab.views.flow.canvas import Canvas, behind, draw_frame
from natslab.views.flow.dots import draw_dot, name_message
from natslab.views.flow.model import HUB, Plan
from natslab.views.flow.rows import describe_numbers
from natslab.views.flow.state import State
from natslab.views.raft import state as raft
from natslab.views.raft.replicas import count_uncommitted, find_stored

_LINK_LENGTH = 32.0
_VOTE_TIME = 4.0  # seconds for which a vote is shown; the election itself takes milliseconds
_SILENCE = 2.0  # seconds without a heartbeat after which a follower's timer is shown


def find_group(state: State, name: str) -> raft.Group | None:
    """Return the RAFT group of "ORDERS" or "ORDERS/billing", if it has one that is tracked in detail."""
    group = state.raft.groups.get(state.raft_of.get(name, ""))
    return group if group and len(group.peers) > 1 and raft.is_tracked(state.raft, group) else None


def _find_shown_group(state: State, plan: Plan) -> raft.Group | None:
    return next((find_group(state, r.channel.name) for r in plan.rows if r.channel.kind == "stream"), None)


def draw_servers(canvas: Canvas) -> Element:
    """Return the servers' cards, with room for the links between them."""
    state, group = canvas.state, _find_shown_group(canvas.state, canvas.plan)
    note = describe_numbers(canvas.plan.options, state.channels[f"stream/{group.stream}"]) if group else ""
    cards = boxes.stack(*(_draw_server(canvas, group, name) for name in state.servers), gap=_LINK_LENGTH)
    return boxes.stack(cards, boxes.pad(boxes.text("numbers", note, "t12 ink3"), 12), gap=0)


def draw_links(state: State, plan: Plan, frames: dict[str, Frame]) -> Mark:
    """Return the links between the servers' cards."""
    group, pen = _find_shown_group(state, plan), Pen(HUB)
    pairs = (pair for pair in combinations(state.servers, 2) if raft.find_wire(state.raft, *pair))
    pen.add(*(_draw_link(state, frames, group, a, b) for a, b in pairs))
    return pen.group()


def _route_link(frames: dict[str, Frame], a: str, b: str) -> list[Point]:
    """Return the points of the link from `a` to `b`, which goes around a server between them."""
    p, q = frames[f"srv/{a}"], frames[f"srv/{b}"]
    if p.top > q.top:
        return _route_link(frames, b, a)[::-1]
    if q.top - p.bottom < 2 * _LINK_LENGTH:
        return [(p.left + 26, p.bottom), (p.left + 26, q.top)]
    x = p.left - (18 if p.left > 100 else 6)  # in a narrow picture, the senders' lines are there
    return [(p.left, p.bottom - 12), (x, p.bottom - 12), (x, q.top + 12), (p.left, q.top + 12)]


def _draw_link(state: State, frames: dict[str, Frame], group: raft.Group | None, a: str, b: str) -> Mark:
    """Return a link, with its fault or a recent vote."""
    pen, points = Pen(f"link/{raft.link_key(a, b)}"), _route_link(frames, a, b)
    status, is_open = state.raft.wires[raft.link_key(a, b)].state, raft.can_talk(state.raft, a, b)
    is_cut, text = status in ("cut", "held"), "" if status == "open" else status
    colour = "dead" if is_cut else "line"
    election = group.elections[-1] if group and group.elections else None
    is_recent = election and election.before and state.now - election.t < _VOTE_TIME
    if election and is_recent and is_open and election.candidate in (a, b):
        answer = election.answers.get(b if election.candidate == a else a)
        if answer and answer.requested_at >= 0:
            vote = f"voted for {election.candidate}" if len(election.candidate) < 9 else "voted"
            colour, text = "retry", {None: "vote for me?", True: vote, False: "vote refused"}[answer.ok]
    pen.path("line", points_path(points), f"edge {colour}", 2, dash="" if is_open else "3 4")
    x, y = points[1][0], frames[f"srv/{a}"].bottom + _LINK_LENGTH / 2
    if is_cut:
        pen.circle("gap", x, y, 9, "fill ground")
        pen.path("cross", cross(x, y, 5), "edge dead round", 2.5)
    if text and len(points) == 2:
        pen.label("words", x + 14, y + 4, text, "t12 w6")
    return pen.group(
        f"The link between {a} and {b} is {status if is_open or is_cut else 'down'}.", opens=["topology"]
    )


def _find_timer_start(state: State, group: raft.Group, member: raft.Member) -> float | None:
    """Return when a server that is waiting for a leader last had a reason to restart its election timer."""
    leader = raft.leader_of(state.raft, group)
    is_led = leader is not None and raft.can_talk(state.raft, leader.name, member.name)
    if member.role == "leader" or (is_led and state.now - member.last_append_at < _SILENCE):
        return None
    if len(raft.reachable_peers(state.raft, group, member.name)) < group.quorum:
        return None  # it cannot win
    times = [member.last_append_at, *(e.t for e in group.elections if member.name in e.granted())]
    return max(times) if max(times) >= 0 and state.now < max(times) + raft.TIMEOUT_MAX else None


def _draw_server(canvas: Canvas, group: raft.Group | None, name: str) -> Element:
    """Return a server's card with its role, its messages and, while it has no leader, its election timer."""
    state, key, slot = canvas.state, f"srv/{name}", canvas.plan.options.server_slot
    member, is_up = group.members.get(name) if group else None, raft.is_up(state.raft, name)
    role = (member.role if member else "") if is_up else state.servers[name]
    if group and member and role == "leader" and member.term < group.term:
        role = "stale leader"
    badge = boxes.text(f"{key}/role", role, "t12 ink2")
    if role == "leader" and group:
        text = boxes.text(f"{key}/leader", f"leader of {group.stream}", "t12 ground")
        badge = boxes.panel(f"{key}/badge", text, "fill ink", padding=(8, 1), radius=9.5, hugs=True)
    timer = None
    if group and member and is_up and (since := _find_timer_start(state, group, member)) is not None:
        timer = _draw_timer(key, state.now, (round(since, 3), round(since + raft.TIMEOUT_MAX, 3)))
    heading = boxes.spread(
        boxes.wrap(boxes.text(f"{key}/name", name, parts.NAME), badge, gap=8, line_gap=0), timer, 6
    )
    dots = canvas.reserve(
        2 * parts.DOT_RADIUS + 8, lambda at: _draw_replica(canvas, group, name, at) if group else []
    )
    content = boxes.stack(heading, dots, gap=3)
    if slot[0]:
        content = boxes.row((content, None), (canvas.reserve_slot(f"server/{name}", slot), slot[0]))
    colour = "retry" if role in ("candidate", "starting") else "flight" if is_up else "dead"
    face = behind(boxes.pad(content, 12, 9, 10, 7), lambda at: draw_frame(key, at, colour, not is_up))
    return boxes.group(
        key, face, title=f"{name}: {role or 'up'}.", opens=["raft", group.stream] if group else ["topology"]
    )


def _draw_timer(key: str, now: float, span: tuple[float, float]) -> Element:
    """Return the seconds within which a server will start an election, underlined by a bar that fills."""

    def draw_bar(at: Frame) -> list[Mark]:
        d = f"M{px(at.left + 2)} {px(at.bottom + 1)}H{px(at.right - 2)}"
        return [
            path(f"{key}/track", d, "edge odd round", 3),
            path(f"{key}/timer", d, "edge retry round", 3, span=span),
        ]

    text = boxes.text(f"{key}/wait", f"election within {math.ceil(span[1] - now)} s", "t12")
    return boxes.limit(behind(text, draw_bar), 122)


def _draw_replica(canvas: Canvas, group: raft.Group, name: str, at: Frame) -> Iterator[Mark]:
    """Yield the newest messages that a server holds, and a count of those that are not committed."""
    state, channel = canvas.state, canvas.state.channels[f"stream/{group.stream}"]
    is_late = any(entry.late and entry.done < 0 for entry in group.entries.values())
    uncommitted = count_uncommitted(group, name) if is_late else 0
    # Several entries may be attempts to send the same message of the application.
    tries = f"{pluralize(uncommitted, 'try', 'tries')} pending"
    text = tries if channel.numbers else f"{uncommitted} uncommitted"
    pill = text_width(text, "t12") + 16 if uncommitted else 0
    stored, x = find_stored(replace(state.raft, now=state.now), group, name), at.left
    sequences: list[int] = []
    width = parts.dot_width(
        "0" * len(str(max(channel.numbers.values(), default=stored.last if stored else 0)))
    )
    if stored and (stream := state.ledger.streams.get(group.stream)):
        newest = range(stored.last, max(stored.first - 1, stored.last - 100), -1)
        is_complete = stored.last < stream.last and stored.messages == stored.last - stored.first + 1
        held = (seq for seq in newest if is_complete or stream.surely_holds(seq))
        sequences = list(islice(held, max(0, int((at.right - at.left - pill + 3) // (width + 3)))))
    for seq in reversed(sequences):
        number, key = channel.find_number(seq), f"msg/{group.stream}/{seq}@{name}"
        title = f"{name_message(canvas.plan.options, number)} is stored at sequence {format_int(seq)}."
        place, arrival = (x + width / 2, at.y), channel.arrivals.get(seq, "")
        dot = draw_dot(key, place, str(number or ""), "stored", title, f"{group.stream} {seq}", arrival)
        if seq in channel.copies:
            r = parts.DOT_RADIUS
            dot.marks.append(rect(f"{key}/copy", -width / 2, -r, width, 2 * r, "edge retry", r, width=3))
            dot.title += " It is a duplicate."
        dot.opacity, x = 1 if raft.is_up(state.raft, name) else 0.5, x + width + 3
        yield dot
    if uncommitted:
        pen = Pen(f"msg/uncommitted/{name}")
        pen.rect("pill", x, at.y - 13, pill, 26, "edge retry dash base-ground", 13, width=1.5)
        pen.label("n", x + pill / 2, at.y + 4, text, "t12 middle")
        yield pen.group(f"These are in the log of {name}, but no majority has confirmed them.")


def draw_raft_flights(state: State, plan: Plan, frames: dict[str, Frame]) -> Iterator[Flight]:
    """Yield small dots for the entries and votes that have just crossed the links."""
    group = _find_shown_group(state, plan)
    sends = [(trip.t, key) for key, trip in state.trips.items() if trip.kind == "send"]
    for m in group.recent_messages if group else ():
        is_vote = m.what in ("vote", "voted")
        is_under_way = m.arrives_at >= 0 and state.now - m.t < RECENTLY
        if (is_vote or m.entries) and is_under_way and {m.a, m.b} <= state.servers.keys():
            points = _route_link(frames, m.a, m.b)
            cause = "" if is_vote else next((key for t, key in reversed(sends) if t <= m.t), "")
            colour = {"vote": "retry", "voted": "done" if m.ok else "dead"}.get(m.what, "flight")
            yield Flight(
                key=f"raft/{m.what}/{m.a}/{m.b}/{m.term}/{0 if is_vote else m.index}",
                d=points_path(points),
                x=points[-1][0],
                y=points[-1][1],
                t0=round(m.t, 3),
                r=6 if is_vote else 4,
                classes=f"{colour} fill",
                seconds=0.6 if is_vote else 0.25,
                after=f"raft/vote/{m.b}/{m.a}/{m.term}/0" if m.what == "voted" else cause,
            )
