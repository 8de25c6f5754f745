"""The filmstrip of an election: small frames of servers and logs (healthy, silence, votes, after)."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, spell_number
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Sheet
from natslab.drawing.pen import path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import translate_path
from natslab.drawing.text import first_fitting
from natslab.views._filmstrip import FRAME_WIDTH, Film, Frame, Moment
from natslab.views.raft import analysis, cards, links, ring
from natslab.views.raft.cards import MIN_SILENCE
from natslab.views.raft.columns import Column, choose_columns
from natslab.views.raft.logs import CELL_CLASSES
from natslab.views.raft.narration import find_change
from natslab.views.raft.picture import SOURCE_LABELS, SOURCES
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

# story line kinds that lead to an election
FAULT_KINDS = frozenset({"server", "wire cut", "wire held", "down"})
#: The paths of a log's cells around the origin, if they are not squares.
_SHAPES = {"divergent": "M0 -4.5L4.5 0L0 4.5L-4.5 0Z", "left-out": "M-3 0H3"}
_PITCH, _PADDING = 10.0, 8.0  # pixels for a cell, and inside a card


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
        f"{group.title}: squares are log entries, and a bar is an election timer.",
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


# --- drawing one frame --------------------------------------------------------------------------


def frame(state: State) -> Frame:
    """Return one filmstrip frame of the shown group: ring, logs, caption and table row; empty if none."""
    group = analysis.focused_group(state)
    if group is None:
        return Frame([], 0.0, "", {})
    columns, sheet = choose_columns(state, group), Sheet()
    members = [cards.get_member(group, name) for name in group.peers]
    block = ring.arrange([_draw_card(state, group, member, columns) for member in members], rise=40)(
        FRAME_WIDTH
    )
    block.paint(sheet, 0, 0, block.height)
    curves, change = ring.trace_links(group.peers, sheet.frames), find_change(state, group)
    featured = links.list_featured(group, change)
    marks = [*links.draw_links(state, group, curves, featured, has_labels=False), *sheet.marks]
    for member in members:
        marks += cards.draw_timer(state, member, sheet.frames[f"srv/{member.name}"], _PADDING)
    flights = links.draw_flights(state, group, curves, change)
    leader = leader_of(state, group)
    row = {
        "Leader": leader.name if leader is not None else "none",
        "Term": format_int(max((m.term for m in group.members.values()), default=0)),
        "Committed": format_int(group.commit),
        "Votes": _format_votes(state, group),
    }
    return Frame(marks, block.height, _format_caption(state, group), row, flights)


def _draw_card(state: State, group: Group, member: Member, columns: list[Column]) -> Element:
    """Return a small card with a member's role, term, log and votes."""
    content = boxes.stack(
        cards.draw_heading(state, group, member, "t12 w6"),
        cards.draw_position(state, member, has_index=False),
        _draw_log(state, group, member, columns),
        cards.draw_votes(state, group, member.name),
        gap=2,
    )
    outline = cards.draw_outline(state, group, member, boxes.pad(content, bottom=8), (_PADDING, 6))
    return boxes.group(f"srv/{member.name}", outline)


def _draw_log(state: State, group: Group, member: Member, columns: list[Column]) -> Element:
    """Return the newest columns of a member's log, as one path for each status of an entry."""

    def draw(at: boxes.Frame) -> list[Mark]:
        cells: dict[str, str] = {}
        for i, (first, last) in enumerate(columns[-int((at.right - at.left) / _PITCH) :]):
            kind = analysis.entry_status(state, group, member, first) if first == last else "left-out"
            shape = _SHAPES.get(kind, "M-4 -4H4V4H-4Z")
            cells[kind] = cells.get(kind, "") + translate_path(shape, at.left + 4 + _PITCH * i, at.y)
        stale = " stale" * (not is_up(state, member.name))
        return [
            path(f"log/{member.name}/{kind}", d, CELL_CLASSES.get(kind, CELL_CLASSES["missing"]) + stale)
            for kind, d in cells.items()
        ]

    return boxes.figure(12, draw)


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
