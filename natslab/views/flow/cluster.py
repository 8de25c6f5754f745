"""Draw each server of a small cluster with its replica of a stream, from the RAFT view's state."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import combinations

from msgspec.structs import replace

from natslab._util.text import format_int, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, circle, label, rect
from natslab.drawing.scene import RECENTLY, Flight, Mark
from natslab.drawing.shapes import cross, points_path, px
from natslab.drawing.text import fit, short_name, text_width
from natslab.views.flow.belt import draw_consumers
from natslab.views.flow.boxes import draw_frame
from natslab.views.flow.dots import PITCH, RADIUS, draw_dot, name_message
from natslab.views.flow.layout import Plan
from natslab.views.flow.rows import describe_numbers
from natslab.views.flow.state import State
from natslab.views.raft import state as raft
from natslab.views.raft.replicas import count_uncommitted, find_stored

_VOTE_TIME = 4.0  # seconds for which a vote is shown; the election itself takes milliseconds
_SILENCE = 2.0  # seconds without a heartbeat after which a follower's timer is shown


def find_group(state: State, name: str) -> raft.Group | None:
    """Return the RAFT group of "ORDERS" or "ORDERS/billing", if it has one that is tracked in detail."""
    group = state.raft.groups.get(state.raft_of.get(name, ""))
    return group if group and len(group.peers) > 1 and raft.is_tracked(state.raft, group) else None


def _find_shown_group(state: State, plan: Plan) -> raft.Group | None:
    return next((find_group(state, r.channel.name) for r in plan.rows if r.channel.kind == "stream"), None)


def draw_cluster(state: State, plan: Plan) -> Iterator[Mark]:
    """Yield the links, the servers' boxes with their messages, and their slots."""
    group = _find_shown_group(state, plan)
    links = Pen("servers")
    links.add(
        *(
            _draw_link(state, plan, group, a, b)
            for a, b in combinations(plan.replicas, 2)
            if raft.find_wire(state.raft, a, b)
        )
    )
    yield links.group()
    if group and (text := describe_numbers(plan, state.channels[f"stream/{group.stream}"])):
        yield label("numbers", plan.hub.x + 14, plan.hub.bottom + 14, text, "t11 ink3")
    if card := plan.card:
        box = card.box
        yield rect("card", box.x + 6, box.y, box.w - 12, box.h, "edge line none", 13)
        yield from draw_consumers(state, plan.options, card)
    width, height = plan.options.server_slot
    for name, box in plan.replicas.items():
        yield _draw_server(state, plan, group, name)
        if group:
            yield from _draw_replica(state, plan, group, name)
        if width:
            yield rect(
                f"slot/server/{name}",
                box.right - width - 10,
                box.y + (box.h - height) / 2,
                width,
                height,
                "none",
            )


def _route_link(plan: Plan, a: str, b: str) -> list[Point]:
    """Return the points of the link from `a` to `b`, which goes around a server between them."""
    p, q = plan.replicas[a], plan.replicas[b]
    if p.y > q.y:
        return _route_link(plan, b, a)[::-1]
    if q.y - p.bottom < p.h:
        return [(p.x + 40, p.bottom), (p.x + 40, q.y)]
    return [(p.x, p.bottom - 14), (p.x - 18, p.bottom - 14), (p.x - 18, q.y + 14), (p.x, q.y + 14)]


def _draw_link(state: State, plan: Plan, group: raft.Group | None, a: str, b: str) -> Mark:
    """Return a link, with its fault or a recent vote."""
    pen, points = Pen(f"link/{raft.link_key(a, b)}"), _route_link(plan, a, b)
    status, is_open = state.raft.wires[raft.link_key(a, b)].state, raft.can_talk(state.raft, a, b)
    is_cut, text = status in ("cut", "held"), "" if status == "open" else status
    colour = "dead" if is_cut else "line"
    election = group.elections[-1] if group and group.elections else None
    if (
        election
        and election.before
        and state.now - election.t < _VOTE_TIME
        and is_open
        and election.candidate in (a, b)
    ):
        answer = election.answers.get(b if election.candidate == a else a)
        if answer and answer.requested_at >= 0:
            colour, text = (
                "retry",
                {None: "vote for me?", True: f"voted for {election.candidate}", False: "vote refused"}[
                    answer.ok
                ],
            )
    pen.path("line", points_path(points), f"edge {colour}", 2, dash="" if is_open else "3 4")
    x, y = points[1][0], plan.replicas[a].bottom + 18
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


def _draw_server(state: State, plan: Plan, group: raft.Group | None, name: str) -> Mark:
    """Return a server's box with its role and, while it hears no leader, its election timer."""
    pen, box, is_up = Pen(f"srv/{name}"), plan.replicas[name], raft.is_up(state.raft, name)
    member = group.members.get(name) if group else None
    role = (member.role if member else "") if is_up else state.servers[name]
    if group and member and role == "leader" and member.term < group.term:
        role = "stale leader"
    draw_frame(
        pen, box, "retry" if role in ("candidate", "starting") else "flight" if is_up else "dead", not is_up
    )
    text = fit(name, 56, "t14 w6", 2)
    pen.label("name", box.x + 14, box.y + 23, text, "t14 w6")
    x, right = box.x + 24 + text_width(text, "t14 w6"), box.right - plan.options.server_slot[0] - 20
    if role == "leader" and group:
        words = f"leader of {short_name(group.stream)}" if box.w > 300 else role
        width = text_width(words, "t11 w6") + 10
        pen.rect("badge", x, box.y + 9, width, 19, "fill ink", 9.5)
        pen.label("leader", x + width / 2, box.y + 22.5, words, "t11 w6 ground middle")
    else:
        pen.label("role", x, box.y + 23, role, "t12 ink2")
    if group and member and is_up and (since := _find_timer_start(state, group, member)) is not None:
        end, left = since + raft.TIMEOUT_MAX, right - 124
        if left > x + text_width(role, "t12"):
            pen.label("wait", left, box.y + 18, f"election within {math.ceil(end - state.now)} s", "t11")
        bar = f"M{px(left + 2)} {px(box.y + (26 if box.w > 300 else 32))}H{px(right)}"
        pen.path("track", bar, "edge odd round", 4)
        pen.path("timer", bar, "edge retry round", 4, span=(round(since, 3), round(end, 3)))
    return pen.group(f"{name}: {role or 'up'}.", opens=["raft", group.stream] if group else ["topology"])


def _draw_replica(state: State, plan: Plan, group: raft.Group, name: str) -> Iterator[Mark]:
    """Yield the newest messages that a server holds, and a count of those that are not committed."""
    box, channel = plan.replicas[name], state.channels[f"stream/{group.stream}"]
    room, x, y = int((box.w - plan.options.server_slot[0] - 24) // PITCH), box.x + 27, box.y + 53
    is_late = any(entry.late and entry.done < 0 for entry in group.entries.values())
    uncommitted = count_uncommitted(group, name) if is_late else 0
    stored = find_stored(replace(state.raft, now=state.now), group, name)
    sequences: list[int] = []
    if stored and (stream := state.ledger.streams.get(group.stream)):
        newest = range(stored.last, max(stored.first - 1, stored.last - 100), -1)
        is_complete = stored.last < stream.last and stored.messages == stored.last - stored.first + 1
        sequences = [seq for seq in newest if is_complete or stream.surely_holds(seq)]
    for seq in reversed(sequences[: max(0, room - 4 * bool(uncommitted))]):
        number, key = channel.find_number(seq), f"msg/{group.stream}/{seq}@{name}"
        title = f"{name_message(plan.options, number)} is stored at sequence {format_int(seq)}."
        dot = draw_dot(
            key, (x, y), number, "stored", title, f"{group.stream} {seq}", channel.arrivals.get(seq, "")
        )
        if seq in channel.copies:
            dot.marks.append(circle(f"{key}/copy", 0, 0, RADIUS, "edge retry", 3))
            dot.title += " It is a duplicate."
        dot.opacity, x = 1 if raft.is_up(state.raft, name) else 0.5, x + PITCH
        yield dot
    if uncommitted:
        # Several entries may be attempts to send the same message of the application.
        text = (
            f"{pluralize(uncommitted, 'try', 'tries')} pending"
            if channel.numbers
            else f"{uncommitted} uncommitted"
        )
        pen = Pen(f"msg/uncommitted/{name}")
        pen.rect("pill", x - 13, y - 13, 4 * PITCH - 4, 26, "edge retry dash base-ground", 13, width=1.5)
        pen.label("n", x + 1.5 * PITCH, y + 4, text, "t11 middle")
        yield pen.group(f"These are in the log of {name}, but no majority has confirmed them.")


def draw_raft_flights(state: State, plan: Plan) -> Iterator[Flight]:
    """Yield small dots for the entries and votes that have just crossed the links."""
    group = _find_shown_group(state, plan)
    sends = [(trip.t, key) for key, trip in state.trips.items() if trip.kind == "send"]
    for m in group.recent_messages if group else ():
        is_vote = m.what in ("vote", "voted")
        if (
            (is_vote or m.entries)
            and m.arrives_at >= 0
            and state.now - m.t < RECENTLY
            and {m.a, m.b} <= plan.replicas.keys()
        ):
            points = _route_link(plan, m.a, m.b)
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
