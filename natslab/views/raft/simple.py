"""Draw the simple level of the RAFT view: servers, roles, stored messages and the messages in flight."""

from __future__ import annotations

import itertools
import math

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label
from natslab.drawing.scene import NARROW, Action, Flight, Mark, Scene
from natslab.drawing.shapes import arrow_head
from natslab.drawing.text import fit, short_name, text_width
from natslab.tape.subject import example
from natslab.views._contract import describe_outage
from natslab.views._dots import draw_face
from natslab.views.raft import analysis
from natslab.views.raft.narration import Change, find_change, narrate
from natslab.views.raft.replicas import count_uncommitted, find_stored
from natslab.views.raft.ring import build_server_actions, describe_server
from natslab.views.raft.state import Group, Member, Message, State, can_talk, find_wire, is_up, link_key
from natslab.views.raft.wires import (
    VISIBLE_TIME,
    build_link_actions,
    describe_link,
    describe_message,
    line_path,
    midpoint,
    point_before,
)

HEIGHT = 500
RADIUS = 40.0
ROW_WIDTH, CELL, GAP = 162.0, 24.0, 3.0  # a server's row of messages
MIDDLE = 290.0  # servers above this y have their messages above them
#: The servers' centres, clockwise, by the size of the group.
PLACES: dict[int, list[Point]] = {
    1: [(240, 290)],
    2: [(100, 290), (380, 290)],
    3: [(240, 204), (380, 372), (100, 372)],
    4: [(100, 204), (380, 204), (380, 372), (100, 372)],
    5: [(240, 204), (392, 262), (334, 376), (146, 376), (88, 262)],
}


def can_draw(state: State, group: Group | None) -> bool:
    """Return whether there is a simple picture: of a group of up to five, or of no group at all."""
    return len(group.peers) in PLACES if group else not analysis.list_groups(state)


def fill_scene(scene: Scene, state: State, group: Group | None) -> None:
    """Give `scene` the simple level's text, marks, flights and buttons."""
    if group is None:
        _fill_empty(scene, state)
        return
    change = find_change(state, group)
    sentence, note = narrate(state, group, change)
    scene.sentence, scene.note = [(sentence, "")], [(note, "")] if note else []
    places = dict(zip(group.peers, PLACES[len(group.peers)], strict=True))
    flown = [m for m in group.recent_messages if m.arrives_at >= 0 and m.a in places and m.b in places]
    featured = {link_key(m.a, m.b): m for m in flown if _belongs_to(m, change)}
    for a, b in itertools.combinations(group.peers, 2):
        scene.marks.append(_draw_link(state, group, places, a, b, featured.get(link_key(a, b))))
    for name, (x, y) in places.items():
        scene.marks.append(_draw_server(state, group, group.members.get(name) or Member(name=name), x, y))
        if group.type == "stream":
            scene.marks.append(_draw_messages(state, group, name, x, y))
    moving = list(featured.values())
    if state.mode == "live":
        # A heartbeat follows each commit at once, and must not replace the message's dot.
        recent = [m for m in flown if m.is_request and state.now - m.arrives_at <= VISIBLE_TIME]
        newest = {(m.a, m.b, m.entries > 0): m for m in recent}
        moving += [m for m in newest.values() if m not in moving and can_talk(state, m.a, m.b)]
        hint = "Click a server to kill it, or a link to cut it."
        scene.marks.append(label("hint", NARROW / 2, HEIGHT - 4, hint, "t12 ink3 middle"))
    elif change.kind in ("lead", "stored"):  # the leader announces itself, or the commit
        moving += {
            m.b: m for m in flown if m.what == "append" and m.a == group.leader and can_talk(state, m.a, m.b)
        }.values()
    # Large dots come last, so that they cover the small ones.
    scene.flights = sorted((_draw_flight(group, places, m) for m in moving), key=lambda flight: flight.r)
    scene.height, scene.leads = HEIGHT, group.name
    stream = state.streams.get(group.stream)
    # `pub` cannot address NAME@ACCOUNT, and a bucket's subjects are not for plain messages.
    if stream and stream.subjects and "@" not in stream.name and not stream.subjects[0].startswith("$"):
        publish = command(
            "nats pub", example(stream.subjects[0]), "hello", flags="" if stream.no_ack else "--jetstream"
        )
        scene.controls = [Action(publish, "Publish a message")]


def _fill_empty(scene: Scene, state: State) -> None:
    """Draw the lab's servers without roles, and announce a stream that does not exist yet."""
    if state.of and state.of[0] not in ("meta", *state.streams) and not describe_outage(state):
        scene.sentence = [(f"The stream {short_name(state.of[0])} does not exist yet.", "")]
        scene.note = [("Its leader, its followers and their messages will appear here.", "")]
    for name, (x, y) in zip(sorted(state.servers), PLACES.get(len(state.servers), []), strict=False):
        pen = Pen(f"srv/{name}")
        pen.circle("o", x, y, RADIUS, "edge ink3 base-ground", 1.5)
        _draw_name(pen, name, state.servers[name], x, y, "ink2")
        scene.marks.append(pen.group(f"{name} is {state.servers[name]}."))
        scene.height = HEIGHT


def _draw_name(pen: Pen, name: str, role: str, x: float, y: float, ink: str) -> None:
    """Draw a server's name and role inside its circle."""
    font = next((f for f in ("t20 w6", "t14 w6") if text_width(name, f) <= 70), "t11 w6")
    pen.label("name", x, y - 1, fit(name, 74, font, 3), f"{font} {ink} middle")
    pen.label("role", x, y + 16, role, f"{'t12' if len(role) < 10 else 't11'} {ink} middle")


def _draw_pill(pen: Pen, name: str, centre: Point, text: str, colour: str) -> None:
    """Draw `text` in a pill of a state's colour."""
    (x, y), width = centre, text_width(text, "t12 w6") + 14
    pen.rect(f"{name}/box", x - width / 2, y - 12, width, 24, f"fill {colour}", 12)
    pen.label(name, x, y + 4, text, f"t12 w6 on {colour} middle")


def _draw_server(state: State, group: Group, member: Member, x: float, y: float) -> Mark:
    """Return a server's circle: filled for the leader, and for a candidate ringed and with its votes."""
    name, status = member.name, state.servers.get(member.name, "up")
    role, classes, ink = member.role or "joining", "edge ink base-panel2", "ink"
    if not is_up(state, name):
        role, classes, ink = status, "edge ink3 base-ground", "ink3"
    elif role == "leader" and member.term < group.term:
        role = "stale leader"
    elif role == "leader":
        classes, ink = "edge fill ink", "ground"
    pen = Pen(f"srv/{name}")
    pen.circle("o", x, y, RADIUS, classes, 2)
    if role == "candidate":
        pen.circle("asks", x, y, RADIUS + 6, "edge ink none", 2, dash="6 5")
    elif role.endswith("leader"):
        pen.circle("lead", x, y, RADIUS + 5, "edge ink none", 2)
    _draw_name(pen, name, role, x, y, ink)
    election = next((e for e in reversed(group.elections) if e.candidate == name and not e.is_over), None)
    if election is not None:
        votes = len(election.list_received_votes(state.now))
        if len(group.peers) > 3:  # links leave no room beside the circle
            pen.label("votes", x, y + 29, pluralize(votes, "vote"), "t11 middle")
        else:
            dx, dy = (98.0, 0) if x == NARROW / 2 else (math.copysign(34, x - NARROW / 2), -54)
            pen.label("votes", x + dx, y + dy, f"{votes} of {len(group.peers)} votes", "t13 w6 middle")
    return pen.group(
        describe_server(state, group, member, status),
        classes="menu",
        state={"role": role},
        actions=build_server_actions(state, group, member, status),
    )


def _draw_messages(state: State, group: Group, name: str, x: float, y: float) -> Mark:
    """Return the row of a server's newest messages, numbered by stream sequence, with their count."""
    stored, uncommitted = find_stored(state, group, name), count_uncommitted(group, name)
    cells = [("new", f"+{format_int(uncommitted)}", "flight")] if uncommitted else []
    caption = f"{pluralize(stored.messages, 'message')} stored" if stored else "not reported yet"
    if stored and not is_up(state, name):  # it may have stored more since its last report
        caption = f"last known: {pluralize(stored.messages, 'message')}"
    if uncommitted:
        caption = f"{format_int(uncommitted)} more, not committed"

    def measure(text: str) -> float:
        return max(CELL, text_width(text, "t12") + 6) + GAP

    # A report does not say which messages were deleted in the middle of a stream.
    if stored and stored.messages == stored.last - stored.first + 1:
        for seq in range(stored.last, stored.first - 1, -1):
            if sum(measure(text) for _, text, _ in cells) + measure(str(seq)) > ROW_WIDTH:
                cells[0] = ("older", "…", "stored")
                break
            cells.insert(0, (str(seq), str(seq), "stored"))
    elif stored and stored.messages:
        cells.insert(0, ("older", "…", "stored"))
    top = y - RADIUS - 12 - CELL if y < MIDDLE else y + RADIUS + 12
    left = x - (sum(measure(text) for _, text, _ in cells) - GAP) / 2
    pen = Pen(f"messages/{name}")
    for key, text, fill in cells:
        width = measure(text) - GAP
        dot = Pen(f"{pen.key}/{key}")
        draw_face(dot, left + width / 2, top + CELL / 2, CELL / 2, text, fill, width=width)
        pen.add(dot.group(opacity=1 if is_up(state, name) else 0.5))
        left += width + GAP
    base = top + 15 if not cells else top - 7 if y < MIDDLE else top + CELL + 16
    caption = (
        caption
        if text_width(caption, "t12") <= ROW_WIDTH
        else caption.replace(" messages", "").replace(" more,", "")
    )
    pen.label("count", x, base, caption, "t12 ink2 middle")
    counts = {"stored": stored.messages if stored else None, "uncommitted": uncommitted}
    return pen.group(f"{name}: {caption}.", state=counts)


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


def _find_ends(places: dict[str, Point], a: str, b: str, margin: float = 9) -> tuple[Point, Point]:
    """Return the ends of the line from server `a` to `b`, `margin` px clear of their circles."""
    p, q = places[a], places[b]
    return point_before(q, p, RADIUS + margin), point_before(p, q, RADIUS + margin)


def _draw_link(
    state: State, group: Group, places: dict[str, Point], a: str, b: str, message: Message | None
) -> Mark:
    """Return a link with its actions, labelled with its fault, `message` or the leader's heartbeats."""
    link, pen = find_wire(state, a, b), Pen(f"link/{link_key(a, b)}")
    is_open, is_roomy = can_talk(state, a, b), len(places) <= 3
    leaders = [p for p in (a, b) if p in group.members and group.members[p].role == "leader"]
    sender = message.a if message else leaders[0] if len(leaders) == 1 else ""
    p, q = _find_ends(places, a, b)
    x, y = midpoint(p, q)
    if len(places) == 4 and p[0] != q[0] and p[1] != q[1]:  # the diagonals cross in the middle
        x, y = midpoint(p, (x, y))
    ink = "ink2" if sender and is_open else "ink3"
    pen.path(
        "0",
        line_path(p, q),
        f"edge {ink} none",
        2 if sender and is_open else 1,
        dash="" if is_open else "3 6",
    )
    if sender and is_open:
        pen.path(
            f"from/{sender}",
            arrow_head(line_path(*((p, q) if sender == a else (q, p)))),
            "edge ink2 none round",
            2,
        )
    if link is not None and link.state in ("cut", "held"):
        _draw_pill(pen, "fault", (x, y), link.state, "dead")
    elif message is not None and is_roomy:
        _draw_pill(pen, "message", (x, y), *_label_message(message))
    elif link is not None and link.state == "delayed":
        _draw_pill(pen, "fault", (x, y), f"{link.delay:g} s{' delay' if is_roomy else ''}", "retry")
    elif sender and is_open and is_roomy:
        pen.rect("gap", x - 38, y - 10, 76, 20, "fill ground")
        pen.label("words", x, y + 4, "heartbeats", "t12 ink2 middle")
    return pen.group(
        describe_link(group, a, b, link),
        classes="menu" if link else "",
        state={"state": link.state} if link else {},
        actions=build_link_actions(a, b, link),
    )


def _draw_flight(group: Group, places: dict[str, Point], m: Message) -> Flight:
    """Return a dot that travels to the receiver's edge; a heartbeat's is small."""
    p, q = _find_ends(places, m.a, m.b, 0)
    return Flight(
        key=f"rpc/{group.name}/{m.n}",
        d=line_path(p, q),
        x=q[0],
        y=q[1],
        t0=round(m.t, 4),
        t1=round(m.arrives_at, 4),
        r=4 if m.what == "append" and not m.entries else 7,
        classes=f"{_label_message(m)[1]} fill" + (" inferred" if m.is_inferred else ""),
        title=describe_message(m),
        exact=m.arrives_at > m.t + 0.05,
    )
