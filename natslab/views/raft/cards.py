"""A server's card in the RAFT view: its role, term, votes, messages and election timer."""

from __future__ import annotations

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing import boxes
from natslab.drawing.boxes import Block, Element, Frame
from natslab.drawing.pen import Pen, path
from natslab.drawing.scene import Mark
from natslab.drawing.shapes import px
from natslab.views import _parts as parts
from natslab.views._arrivals import MIN_RATE
from natslab.views.raft.actions import build_server_actions, describe_server
from natslab.views.raft.protocol import find_election
from natslab.views.raft.replicas import count_uncommitted, find_stored
from natslab.views.raft.state import (
    MAX_ENTRIES,
    TIMEOUT_MAX,
    TIMEOUT_MIN,
    Election,
    Group,
    Member,
    State,
    is_up,
    open_election,
    reachable_peers,
)
from natslab.views.raft.summary import format_role, format_vote

MIN_SILENCE = 1.5  # seconds without a heartbeat that are more than the pause between two
_LONG_SILENCE = 3.0  # seconds from which a card states it; a busy machine reports heartbeats late
_BUSY_SECONDS = 2.0
_PADDING, _DOT_GAP = 12.0, 4.0
_OLDER = "older", "…", "stored"  # the key, text and colour of the dot for messages that are not drawn


def draw_server(state: State, group: Group, name: str) -> Element:
    """Return a member's card, with its tooltip and menu."""
    member, key = get_member(group, name), f"srv/{name}"
    status = state.servers.get(name, "up")
    content = boxes.stack(
        draw_heading(state, group, member),
        draw_position(state, member),
        _draw_messages(state, group, name) if group.type == "stream" else None,
        _draw_activity(state, group, member),
        gap=1,
    )
    return boxes.group(
        key,
        draw_outline(state, group, member, boxes.pad(content, bottom=5), (_PADDING, 8)),
        classes="menu",
        title=describe_server(state, group, member, status),
        actions=build_server_actions(state, group, member, status),
        state={
            "term": member.term,
            "role": format_role(state, group, member),
            "log": member.log.last,
            "committed": member.commit,
            "reaches": reachable_peers(state, group, name),
        },
    )


def draw_idle_server(state: State, name: str) -> Element:
    """Return the card of a server for which no group is shown."""
    key, status = f"srv/{name}", state.servers[name]
    content = boxes.stack(
        boxes.text(f"{key}/name", name, parts.NAME), boxes.text(f"{key}/role", status, parts.REMARK)
    )
    return boxes.card(
        key, content, parts.PLAIN if is_up(state, name) else parts.GONE, title=f"{name} is {status}."
    )


def get_member(group: Group, name: str) -> Member:
    """Return what is known of a group's peer, which may be only its name."""
    return group.members.get(name) or Member(name=name)


def _name_role(state: State, group: Group, member: Member) -> str:
    """Return a member's role in a word or two, or its server's state if that is not running."""
    if not is_up(state, member.name):
        return state.servers[member.name]
    return (
        "stale leader" if member.role == "leader" and member.term < group.term else member.role or "joining"
    )


def draw_outline(
    state: State, group: Group, member: Member, content: Element, padding: tuple[float, float]
) -> Element:
    """Return the content in a member's outline: bold for the leader, and dashed for a candidate."""
    role = _name_role(state, group, member)
    paint, width = {
        "leader": ("edge ink base-ground", 2.5),
        "candidate": ("edge ink base-ground dash", 2),
    }.get(role, (parts.CLIENT if is_up(state, member.name) else "edge dead base-ground dash", 1))
    return boxes.panel(f"srv/{member.name}/box", content, paint, padding=padding, width=width)


def draw_heading(state: State, group: Group, member: Member, classes: str = parts.NAME) -> Element:
    """Return a member's name, and its role beside or below it."""
    key, role, is_running = f"srv/{member.name}", _name_role(state, group, member), is_up(state, member.name)
    paint, ink = "fill panel2", "t12"
    if role == "leader":
        paint, ink = "fill ink", "t12 w6 ground"
    elif role in ("candidate", "stale leader"):
        paint = "edge ink base-ground"
    elif not is_running and role != "starting":
        paint, ink = "fill dead", "t12 w6 on dead"
    name = boxes.text(f"{key}/name", member.name, classes + " ink3" * (not is_running))
    chip = parts.chip(f"{key}/role", role, paint, ink)

    def measure(available: float) -> Block:
        fits = name(available).width + 6 + chip(2 * available).width <= available  # without wrapping the role
        return (boxes.spread(name, chip, gap=6) if fits else boxes.stack(name, chip, gap=2))(available)

    return measure


def draw_position(state: State, member: Member, *, has_index: bool = True) -> Element:
    """Return a member's term and the last index of its log; for a server that is not up, its last term."""
    key, term = f"srv/{member.name}", f"term {format_int(member.term)}" if member.term else "term unknown"
    if member.term and not is_up(state, member.name):
        # Two texts, so that a narrow card keeps the term with its number.
        texts = boxes.text(f"{key}/was", "was in", parts.COUNT), boxes.text(f"{key}/last", term, parts.COUNT)
        return boxes.wrap(*texts, gap=2, line_gap=0)
    index = f"log index {format_int(member.log.last)}" * bool(has_index and member.log.last)
    texts = boxes.text(f"{key}/term", term, "t12 num"), boxes.text(f"{key}/index", index, parts.COUNT)
    return boxes.wrap(*texts, gap=6, line_gap=0)


def _draw_messages(state: State, group: Group, name: str) -> Element:
    """Return as many of a server's newest messages as fit on one line, and their count."""
    stored, uncommitted = find_stored(state, group, name), count_uncommitted(group, name)
    key, is_running = f"messages/{name}", is_up(state, name)
    caption = f"{pluralize(stored.messages, 'message')} stored" if stored else "not reported yet"
    if stored and not is_running:  # it may have stored more since its last report
        caption = f"last known: {pluralize(stored.messages, 'message')}"
    newest = [("new", f"+{format_int(uncommitted)}", "flight")] if uncommitted else []
    if uncommitted:
        caption = f"{format_int(uncommitted)} more, not committed"
    sequences = range(0)
    # A report does not say which messages were deleted in the middle of a stream.
    if stored and stored.messages == stored.last - stored.first + 1:
        sequences = range(stored.last, stored.first - 1, -1)
    elif stored and stored.messages:
        newest.append(_OLDER)
    if sequences[1:] and _is_busy(state, group):
        newest.append(("all", f"{format_int(sequences[-1])} to {format_int(sequences[0])}", "stored"))
        sequences = range(0)

    def measure(available: float) -> Block:
        dots = list(newest)
        room = available + _DOT_GAP - sum(parts.dot_width(text) + _DOT_GAP for _, text, _ in dots)
        for sequence in map(str, sequences):
            if (room := room - parts.dot_width(sequence) - _DOT_GAP) < 0:
                if len(dots) > 2:
                    dots[-1] = _OLDER
                break
            dots.append((sequence, sequence, "stored"))
        drawn = (parts.dot(f"{key}/{part}", text, colour) for part, text, colour in reversed(dots))
        empty = boxes.figure(2 * parts.DOT_RADIUS, lambda at: ())  # so that the first message moves nothing
        return (boxes.wrap(*drawn, gap=_DOT_GAP) if dots else empty)(available)

    content = boxes.stack(boxes.pad(measure, top=3), boxes.text(f"{key}/count", caption, parts.REMARK), gap=2)
    counts = {"stored": stored.messages if stored else None, "uncommitted": uncommitted}
    return boxes.group(
        key, content, title=f"{name}: {caption}.", state=counts, opacity=1 if is_running else 0.7
    )


def _is_busy(state: State, group: Group) -> bool:
    """Return whether a live stream has kept storing messages too fast for single dots to be followed."""
    times = [e.t for e in group.entries.values() if e.messages and state.now - e.t < _BUSY_SECONDS]
    if state.mode != "live" or len(times) < MIN_RATE * _BUSY_SECONDS:
        return False
    return len(times) == MAX_ENTRIES or max(times) - min(times) > _BUSY_SECONDS / 2  # a burst keeps its dots


def _has_timer(state: State, member: Member) -> bool:
    """Return whether a member is a running follower whose last append was seen."""
    return (
        member.last_append_at >= 0
        and member.role not in ("leader", "candidate")
        and is_up(state, member.name)
    )


def _draw_activity(state: State, group: Group, member: Member) -> Element:
    """Return a card's last line: votes, a problem, or the name of the timer below."""
    if votes := draw_votes(state, group, member.name):
        return votes
    reached, total = len(reachable_peers(state, group, member.name)), len(group.peers)
    text, classes = _describe_follower(state, group, member), "t12 w6"
    if not text and 0 < reached < group.quorum:
        text = f"reaches only {reached} of {total}"
    elif not text and reached:
        won = find_election(group, member.term, member.name) if member.role == "leader" else None
        text, classes = "election timer" * _has_timer(state, member), "t12 ink3"
        if won and len(won.granted()) >= group.quorum:  # otherwise, some of its votes were not seen
            text = f"won {pluralize(len(won.granted()), 'vote')}"
    return (
        boxes.text(f"srv/{member.name}/activity", text, classes) if text else boxes.figure(17, lambda at: ())
    )


def _describe_follower(state: State, group: Group, member: Member) -> str:
    """Return a member's vote in the running election, or how long it has missed heartbeats; else ""."""
    election, silence = open_election(group), state.now - member.last_append_at
    answer = election.answers.get(member.name) if election else None
    if answer and answer.ok is not None:
        return format_vote(answer.ok, answer.requested_at)
    return f"no heartbeat: {silence:.1f} s" if _has_timer(state, member) and silence >= _LONG_SILENCE else ""


def draw_votes(state: State, group: Group, name: str) -> Element | None:
    """Return a candidate's tally, with a sign for each member; None if server `name` is no candidate."""
    election = next((e for e in reversed(group.elections) if e.candidate == name and not e.is_over), None)
    if election is None:
        return None
    key, received, given = f"votes/{name}", election.list_received_votes(state.now), election.granted()
    voters = sorted(group.peers, key=lambda peer: (peer != name, peer not in received, peer not in given))
    signs = (_draw_vote(f"{key}/{voter}", election, voter, voter in received) for voter in voters)
    count = boxes.text(f"{key}/words", pluralize(len(received), "vote"), "t12 w6")
    return boxes.group(
        key,
        boxes.wrap(boxes.wrap(*signs, gap=2, line_gap=2), count, line_gap=2),
        title=f"{name} is a candidate in term {election.term}, and needs {group.quorum} votes. "
        f"{join_names(given)} voted for it, and the votes of {join_names(received)} have arrived.",
        state={"term": election.term, "knows": received, "given": given},
    )


def _draw_vote(key: str, election: Election, name: str, has_arrived: bool) -> Element:
    """Return a vote's sign: full once it has arrived, half while it is under way, and struck if refused."""
    answer = election.answers.get(name)

    def draw(at: Frame) -> list[Mark]:
        pen = Pen(key)
        pen.circle("o", at.x, at.y, 4.5, "edge fill ink" if has_arrived else "edge ink base-ground")
        if answer and answer.ok is False:
            pen.path("no", f"M{px(at.x - 4.5)} {px(at.y)}H{px(at.x + 4.5)}", "edge ink none", 1.5)
        elif answer and not has_arrived and (answer.ok or answer.requested_at >= 0):
            pen.path(
                "half", f"M{px(at.x)} {px(at.y - 4.5)}A4.5 4.5 0 0 0 {px(at.x)} {px(at.y + 4.5)}Z", "fill ink"
            )
        return pen.marks

    status = format_vote(answer.ok, answer.requested_at) if answer else format_vote(None, -1.0)
    title = f"{name} {'voted for itself' if name == election.candidate else status}."
    return boxes.group(key, boxes.figure(11, draw, width=11), title=title)


def draw_timer(state: State, member: Member, card: Frame, inset: float = _PADDING) -> list[Mark]:
    """Return a follower's election timer along the foot of its card, over the range in which it can expire.

    These marks lie outside the card, and the renderer fills the timer, so a heartbeat changes one small mark.
    """
    if not _has_timer(state, member):
        return []
    left, right, y = card.left + inset, card.right - inset, px(card.bottom - 8.5)
    line, earliest = f"M{px(left)} {y}H{px(right)}", left + (right - left) * TIMEOUT_MIN / TIMEOUT_MAX
    key, began = f"timer/{member.name}", round(member.last_append_at, 3)
    title = (
        f"{member.name} starts an election after {TIMEOUT_MIN:g} to {TIMEOUT_MAX:g} s without a heartbeat."
    )
    return [
        path(f"{key}/track", line, "edge hair", 4),
        path(f"{key}/band", f"M{px(earliest)} {y}H{px(right)}", "edge retry", 4, opacity=0.4, title=title),
        path(key, line, "edge ink", 4, span=(began, began + TIMEOUT_MAX)),
    ]
