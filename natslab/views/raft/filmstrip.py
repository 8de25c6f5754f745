"""The filmstrip of an election: small frames of the ring and logs (healthy, silence, votes, after)."""

from __future__ import annotations

import math
import re
from collections.abc import Iterable

import msgspec

from natslab._util.text import format_int, join_names, spell_number
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, circle, label, path
from natslab.drawing.scene import Circle, Flight, Mark, Path
from natslab.drawing.scene import Group as Marks
from natslab.drawing.shapes import cross, path_points, px
from natslab.drawing.text import first_fitting, join_note, text_width
from natslab.views._filmstrip import FRAME_WIDTH, Film, Frame, Moment
from natslab.views.raft import analysis
from natslab.views.raft.picture import SOURCE_LABELS, SOURCES
from natslab.views.raft.placer import LabelPlacer, abbreviate_names
from natslab.views.raft.plan import Column, Plan, choose_columns, plan_group
from natslab.views.raft.ring import Ring
from natslab.views.raft.state import (
    TIMEOUT_MAX,
    TIMEOUT_MIN,
    Election,
    Group,
    Line,
    Member,
    State,
    is_up,
    leader_of,
    open_election,
    reachable_peers,
)
from natslab.views.raft.story import format_range
from natslab.views.raft.summary import describe, format_group, inflect
from natslab.views.raft.wires import Wires, line_path, point_before

SCALE = 0.633  # relative to the full-size picture
RADIUS, LARGE_RADIUS = 92.0, 110.0  # ring radius before scaling: up to five members, more than five
# story line kinds that lead to an election
FAULT_KINDS = frozenset({"server", "wire cut", "wire held", "down"})
MIN_SILENCE = 1.5  # seconds of silence that get their own frame
WALL_TRIM = 24.0  # px trimmed from each end of a wall
CELL_CLASSES = {
    "committed": "done fill edge round",  # the stroke rounds the corners
    "stored": "stored edge none",
    "divergent": "dead edge none",
    "missing": "ink3 edge dots none",
    "left out": "ink3 edge dots none",
}
# cell size, column pitch, row pitch, x of the first column
CELL, PITCH, ROW, GRID = 11.0, 15.0, 14.0, 44.0


# --- choosing the moments -----------------------------------------------------------------------


def moments(state: State) -> Film:
    """Return the filmstrip of the newest election won after an earlier leader, in the shown group.

    Without such an election the Film has no moments, and its sentence and note explain why.
    """
    group = analysis.focused_group(state)
    if group is None:
        sentence, note = describe(state)
        return Film(
            sentence, note=note if state.of else "Specify a group: %natslab picture raft STREAM --film"
        )
    election = next((e for e in reversed(group.elections) if e.won and e.before), None)
    if election is None and group.by == "monitoring":
        version = group.unsupported_version
        server = f"nats-server {version}" if version else "this version of nats-server"
        return Film(
            f"natslab cannot decode the RAFT messages of {server}, so it has no election to show.",
            note="Omit --film to see the leader. To film an election, start a new lab with nats-server 2.15, "
            "and do not run another version in it.",
        )
    if election is None:
        target = (
            "meta"
            if group.type == "meta"
            else f"leader({','.join(filter(None, (group.stream, group.consumer)))})"
        )
        return Film(
            f"The leader of {format_group(group)} was not seen to change, so there is no election to show.",
            note=f"To trigger one, run %natslab kill {target} and try again a few seconds later.",
        )
    fault = _find_fault(group, election)
    last_heartbeat = election.t - max(0.0, election.silence)  # the group was healthy at this point
    began = fault.t if fault is not None else last_heartbeat
    steps = [Moment("healthy", t=min(began - 1e-6, last_heartbeat))]
    if election.silence >= MIN_SILENCE:
        steps.append(Moment("silence", t=max(began, election.t - election.silence / 2)))
    lead = next(
        (x for x in group.story if x.what == "lead" and x.of == [election.candidate] and x.n > election.n),
        None,
    )
    won = lead.n if lead is not None else election.end
    grant = next((x.n for x in group.story if x.what == "grant" and election.n < x.n <= won), election.n)
    steps.append(Moment("votes", n=grant))
    done = next((x for x in group.story if x.what == "commit" and lead is not None and x.id > lead.id), None)
    steps.append(
        Moment("after", t=done.t) if done is not None else Moment("after", n=election.settled or won)
    )
    headline, timed = (
        _summarize_election(group, election, fault, after) for after in ("", _format_silence(election))
    )
    return Film(
        headline,
        timed,
        join_note([_format_members(group), "A circle shows a server's term; the squares are log entries."]),
        SOURCE_LABELS.get(group.by, SOURCES),
        steps,
        analysis.group_key(group),
    )


def _find_fault(group: Group, election: Election) -> Line | None:
    """Return the first story line about a fault of the old leader that led to `election`, or None."""
    fault = None
    for line in reversed([x for x in group.story if x.n < election.n]):
        if line.what == "lead":
            break
        if line.what in FAULT_KINDS and election.before in "|".join(line.of).split("|"):
            fault = line
    return fault


def _format_silence(election: Election) -> str:
    """Return the silence before an election as "after 6.1 s ", or "" if it was short."""
    return f"after {election.silence:.1f} s " if election.silence >= MIN_SILENCE else ""


def _summarize_election(group: Group, election: Election, fault: Line | None, after: str) -> str:
    """Return a headline about a won election: its cause, the votes and the winner, shortened to fit.

    `after` is a phrase such as "after 6.1 s " that precedes the vote request, or "".
    """
    voters = [v for v in election.granted() if v != election.candidate]
    cause = f"{fault.text}; " if fault is not None else ""
    request = f"{after}{election.candidate} requests votes in term {election.term}"
    won = f"wins with {len(voters) + 1} of {len(group.peers)} votes" if voters else "wins"
    grant = f"{join_names(voters)} {inflect(voters, 'votes', 'vote')} yes, and {election.candidate} {won}."
    full = f"{cause}{request}, {grant}" if voters else f"{cause}{request} and {won}."
    variants = (full, f"{cause}{request} and {won}.", f"{request} and {won}.", f"{election.candidate} {won}.")
    return _capitalize(group, first_fitting(*variants))


def _capitalize(group: Group, text: str) -> str:
    """Return `text` with its first letter capitalised, unless its first word is a server name."""
    return text if text.split(" ")[0] in group.peers else text[:1].upper() + text[1:]


def _format_members(group: Group) -> str:
    """Return a sentence that names the group and its servers, e.g. "ORDERS on n1, n2 and n3." """
    return f"{'The meta group' if group.type == 'meta' else group.title} on {join_names(group.peers)}."


# --- drawing one frame --------------------------------------------------------------------------


def frame(state: State) -> Frame:
    """Return one filmstrip frame of the shown group: ring, logs, caption and table row; empty if none."""
    group = analysis.focused_group(state)
    if group is None:
        return Frame([], 0.0, "", {})
    plan = _plan_frame(state, group)
    placer = LabelPlacer(0.0, plan.right)
    ring, wires = Ring(state, group, plan, placer), Wires(state, group, plan, placer)
    silent = {m.name for m in group.members.values() if state.now - m.last_append_at >= MIN_SILENCE}
    marks = _merge_paths(_scale_marks(wires.draw_links()))
    marks += [
        mark
        for mark in _scale_marks([*ring.draw_servers(), *wires.draw_walls()])
        if "/silence/" not in mark.key or (mark.key.split("/")[1] in silent and "/tick" not in mark.key)
    ]
    flights = [_scale_flight(f) for f in wires.draw_flights()]
    lowest = max(y for _, y in plan.places.values()) * SCALE
    for name in group.peers:
        marks += _draw_labels(state, group, plan, name)
    logs, bottom = _draw_logs(state, group, lowest + (70 if len(group.peers) < 4 else 56))
    leader = leader_of(state, group)
    row = {
        "Leader": leader.name if leader is not None else "none",
        "Term": format_int(max((m.term for m in group.members.values()), default=0)),
        "Committed": format_int(group.commit),
        "Votes": _format_votes(state, group),
    }
    return Frame([*marks, *logs], bottom, _format_caption(state, group), row, flights)


def _plan_frame(state: State, group: Group) -> Plan:
    """Return the group's layout with the ring centred in a frame, in unscaled coordinates."""
    peers, width = group.peers, FRAME_WIDTH / SCALE
    plan = plan_group(state, group)
    plan.flat = False
    radius = RADIUS if len(peers) <= 5 else LARGE_RADIUS
    middle = (width / 2, radius + 52)
    start = -90.0 if len(peers) != 2 else 180.0
    start -= 180 / len(peers) if len(peers) > 3 else 0
    places: dict[str, Point] = {}
    for i, name in enumerate(peers):
        angle = math.radians(start + 360 / len(peers) * i)
        x, y = middle[0] + radius * math.cos(angle), middle[1] + radius * math.sin(angle)
        places[name] = (round(x, 2), round(y, 2)) if len(peers) > 1 else middle
    plan.places, plan.centre, plan.r, plan.right = (
        places,
        middle,
        30.0 if len(peers) < 5 else 28.0,
        width + 40,
    )
    return plan


def _scale_marks(marks: Iterable[Mark]) -> Iterable[Mark]:
    """Yield copies of the circles and paths among `marks`, flattened and scaled to a frame.

    Badges and all other kinds of mark are dropped, and walls are shortened.
    """
    for mark in marks:
        if isinstance(mark, Marks):
            yield from _scale_marks(mark.marks)
        elif isinstance(mark, Circle) and not mark.key.endswith("/badge"):
            x, y, r = (round(v * SCALE, 2) for v in (mark.x, mark.y, mark.r))
            yield circle(mark.key, x, y, r, mark.classes, min(mark.width, 1.75), dash=mark.dash)
        elif isinstance(mark, Path):
            d = scale_path(mark.d)
            if mark.key.startswith("lost/"):  # the cross keeps its size
                xs, ys = zip(*path_points(d), strict=True)
                d = cross((min(xs) + max(xs)) / 2, (min(ys) + max(ys)) / 2, 4)
            elif mark.key.startswith("wall/") and len(path_points(d)) == 2:
                d = line_path(*trim_wall(*path_points(d)))
            classes = mark.classes.replace("menu", "").strip()
            yield path(mark.key, d, classes, mark.width, dash=mark.dash, opacity=mark.opacity)


def _merge_paths(marks: Iterable[Mark]) -> list[Mark]:
    """Return the paths among `marks`, merged into one per style: frames need no mark per link."""
    by_style: dict[tuple[str, float, str], list[str]] = {}
    for mark in marks:
        if isinstance(mark, Path):
            by_style.setdefault((mark.classes, mark.width, mark.dash), []).append(mark.d)
    return [
        path(f"links/{i}", "".join(segments), classes, width, dash=dash)
        for i, ((classes, width, dash), segments) in enumerate(by_style.items())
    ]


def trim_wall(p: Point, q: Point) -> tuple[Point, Point]:
    """Return the ends of the wall p–q, each moved inwards so that it clears the server names."""
    trim = min(WALL_TRIM, math.dist(p, q) / 4)
    return point_before(q, p, trim), point_before(p, q, trim)


def scale_path(d: str) -> str:
    """Return the SVG path `d` scaled to frame size; arc flags are unchanged."""

    def scale_command(match: re.Match[str]) -> str:
        command, values = match[1], match[2].split()
        keep = {2, 3, 4} if command == "A" else set()
        return command + " ".join(v if i % 7 in keep else px(float(v) * SCALE) for i, v in enumerate(values))

    return re.sub(r"([MLHVAZ])([^MLHVAZ]*)", scale_command, d)


def _scale_flight(flight: Flight) -> Flight:
    """Return a copy of `flight` scaled to frame size; a numeric `sign` is removed, others are kept."""
    return msgspec.structs.replace(
        flight, d=scale_path(flight.d), x=round(flight.x * SCALE, 2), y=round(flight.y * SCALE, 2),
        r=min(flight.r, 6.0), sign="" if flight.sign.isdecimal() else flight.sign,
    )  # fmt: skip


def _draw_labels(state: State, group: Group, plan: Plan, name: str) -> list[Mark]:
    """Return a server's labels in a frame: the term inside its circle, name and role next to it.

    In groups of more than three, the short name goes inside the circle and the role is omitted.
    """
    member = group.members.get(name) or Member(name=name)
    x, y = (v * SCALE for v in plan.places[name])
    key, offline, r = f"srv/{name}", not is_up(state, name), plan.r * SCALE
    crowded, beside = len(group.peers) > 3, plan.places[name][1] < plan.centre[1] - 10
    ink = " ink3" if offline else ""
    pen = Pen(key)
    if member.term and not offline:
        size = "t12" if crowded else "t14"
        pen.label("term", x, y + (11 if crowded else 5), format_int(member.term), f"{size} w6 middle")
    if crowded:
        short = abbreviate_names(group.peers, 30)[name]
        # The "down" symbol fills the circle, so the name goes below it.
        return [
            *pen.marks,
            label(f"{key}/name", x, y + r + 13 if offline else y - 3, short, f"t11 middle{ink}"),
        ]
    left, role = x + r + 14, _format_role(state, group, member)
    max_width = FRAME_WIDTH - left - 4 if beside else 60
    shown = (
        name if text_width(name, "t13 w6") <= max_width else abbreviate_names(group.peers, max_width)[name]
    )
    if beside:
        pen.label("name", left, y - 2, shown, f"t13 w6{ink}")
        return [*pen.marks, label(f"{key}/role", left, y + 14, role, "t12 ink2", max_width=max_width)]
    text = label(f"{key}/name", x, y + r + 26, shown, f"t13 w6{ink} middle")
    if role:
        text.runs.append((f"\u2002{role}", "t12 ink2"))
    return [*pen.marks, text]


def _format_role(state: State, group: Group, member: Member) -> str:
    """Return a member's short status ("leader", "candidate", "votes yes", "down", ...); "" for a follower."""
    status = state.servers.get(member.name, "up")
    if status not in ("up", "lame duck"):
        return status
    election = open_election(group)
    if (
        election is not None
        and member.name in election.answers
        and election.answers[member.name].ok is not None
    ):
        return "votes yes" if election.answers[member.name].ok else "votes no"
    if member.role == "leader":
        return "old term" if member.term < group.term or election is not None else "leader"
    return "candidate" if member.role == "candidate" else ""


def _draw_logs(state: State, group: Group, y: float) -> tuple[list[Mark], float]:
    """Return one log row per member, starting at `y`, and the y below the last row."""
    columns = choose_columns(state, group)[-int((FRAME_WIDTH - GRID - 8) / PITCH) :]
    marks: list[Mark] = []
    short = abbreviate_names(group.peers, GRID - 18)
    for name in group.peers:
        member = group.members.get(name) or Member(name=name)
        marks.append(label(f"log/{name}/name", 14, y + 4, short[name], "t11 ink2"))
        cells = _draw_cells(state, group, member, columns, y)
        marks.append(Marks(key=f"log/{name}", marks=cells, classes="" if is_up(state, name) else "stale"))
        y += ROW
    return marks, y


def _draw_cells(state: State, group: Group, member: Member, columns: list[Column], y: float) -> list[Mark]:
    """Return a member's log cells as one path per cell status; omitted ranges are dotted lines."""
    kinds: dict[str, list[str]] = {}
    for i, column in enumerate(columns):
        x = GRID + PITCH * i
        kind = analysis.entry_status(state, group, member, column.a) if column.a == column.b else "left out"
        half = CELL / 2 + (1 if kind == "divergent" else -1 if kind == "committed" else 0)
        left, right, top, bottom = (
            px(x + CELL / 2 - half),
            px(x + CELL / 2 + half),
            px(y - half),
            px(y + half),
        )
        d = f"M{left} {top}H{right}V{bottom}H{left}Z"
        if kind == "divergent":
            d = f"M{px(x + CELL / 2)} {top}L{right} {px(y)}L{px(x + CELL / 2)} {bottom}L{left} {px(y)}Z"
        elif kind == "left out":
            d = f"M{px(x + 2)} {px(y)}H{px(x + 9)}"
        kinds.setdefault(kind, []).append(d)
    return [
        path(
            f"log/{member.name}/{kind.replace(' ', '-')}",
            "".join(segments),
            CELL_CLASSES[kind],
            2 if kind == "committed" else 1.25,
            dash="3 2" if kind == "stored" else "",
        )
        for kind, segments in kinds.items()
    ]


# --- captions -----------------------------------------------------------------------------------


def _format_votes(state: State, group: Group) -> str:
    """Return the votes for the current candidate or leader, e.g. "2 of 3"; "-" if unknown."""
    election, leader = open_election(group), leader_of(state, group)
    if (
        election is None
        and leader is not None
        and len(reachable_peers(state, group, leader.name)) >= group.quorum
    ):
        election = next((e for e in reversed(group.elections) if e.won and e.term == leader.term), None)
    return (
        f"{len(election.granted())} of {len(group.peers)}"
        if election is not None and election.answers
        else "-"
    )


def _format_names(names: list[str]) -> str:
    """Return one or two short names as a phrase, or else their count, e.g. "three others"."""
    text = join_names(names)
    return text if len(names) < 3 and len(text) < 14 else f"{spell_number(len(names))} others"


def _format_caption(state: State, group: Group) -> str:
    """Return a frame's caption: the running election, the fault being waited out, or the leader."""
    election, leader = open_election(group), leader_of(state, group)
    if election is not None:
        granted = [v for v in election.granted() if v != election.candidate]
        received = election.list_received_votes(state.now)
        text = f"{election.candidate} requests votes in term {election.term}."
        if not granted:
            return text
        in_flight = [v for v in granted if v not in received]
        grant = f"{_format_names(granted)} {inflect(granted, 'votes', 'vote')} yes"
        unaware = f" (not yet received by {election.candidate})" if in_flight else ""
        return f"{text} {_capitalize(group, grant)}{unaware}."
    waiting = [p for p in group.peers if is_up(state, p) and p != group.leader]
    line = next((x for x in reversed(group.story) if x.what in FAULT_KINDS), None)
    cut = leader is not None and len(reachable_peers(state, group, leader.name)) < group.quorum
    if (leader is None or cut) and line is not None:
        wait = (
            f"{_format_names(waiting)} {inflect(waiting, 'waits', 'wait')} ≈ "
            f"{TIMEOUT_MIN:g}–{TIMEOUT_MAX:g} s"
        )
        return f"{_capitalize(group, line.text)}; {wait}."
    if leader is None:
        return "There is no leader."
    last = next((e for e in reversed(group.elections) if e.won and e.candidate == leader.name), None)
    votes = (
        f" with {len(last.granted())} of {len(group.peers)} votes"
        if last is not None and last.answers
        else ""
    )
    for member in group.members.values():
        first, end = analysis.divergent_range(state, group, member)
        if first:
            doomed = f"{inflect(range(first, end + 1), 'entry', 'entries')} {format_range(first, end)}"
            return f"{leader.name} leads{votes}; {member.name} will discard {doomed}."
    unreachable = [p for p in group.peers if p not in reachable_peers(state, group, leader.name)]
    if unreachable:
        return f"{leader.name} leads{votes} but cannot reach {join_names(unreachable)}."
    return f"{leader.name} leads in term {leader.term} and sends a heartbeat every second."
