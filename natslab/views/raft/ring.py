"""Draw the servers of a RAFT group on a ring, with their names, election timers and votes."""

from __future__ import annotations

import math

from natslab._util.text import command, format_int, join_names, pluralize
from natslab.drawing.layout import Point
from natslab.drawing.pen import Pen, label, path
from natslab.drawing.scene import WIDTH, Action, Mark
from natslab.drawing.scene import Group as Marks
from natslab.drawing.shapes import arc_path, cross, px
from natslab.drawing.text import fit, text_width
from natslab.views.raft.placer import LabelPlacer, abbreviate_names
from natslab.views.raft.plan import LEFT, Plan
from natslab.views.raft.state import (
    META,
    TIMEOUT_MAX,
    TIMEOUT_MIN,
    Election,
    Group,
    Member,
    State,
    is_up,
    leader_of,
    open_election,
    reachable_peers,
)
from natslab.views.raft.summary import format_role, format_vote


class Ring:
    """Draws the servers of one group, their labels and the votes, reserving their space in `placer`."""

    def __init__(self, state: State, group: Group, plan: Plan, placer: LabelPlacer) -> None:
        self.state = state
        self.group = group
        self.plan = plan
        self.placer = placer
        self.election = open_election(group)
        # draw the votes in the top left corner
        self.votes_in_corner = state.width != WIDTH and len(group.peers) == 3
        if self.votes_in_corner and self.election is not None:
            placer.reserve(LEFT, 134, 168, 206)
        for x, y in plan.places.values():
            placer.reserve(x - plan.r - 13, y - plan.r - 13, x + plan.r + 13, y + plan.r + 13)

    # --- servers ---------------------------------------------------------------------------------

    def draw_servers(self) -> list[Mark]:
        """Return one mark for each member of the group; timer captions reserve space in `placer`."""
        return [self.draw_server(name) for name in self.group.peers]

    def draw_server(self, name: str) -> Mark:
        """Return one member's mark: its circle with term, role ring, election timer, tooltip and actions.

        Timer captions reserve space in `placer`.
        """
        state, group = self.state, self.group
        member = group.members.get(name) or Member(name=name)
        x, y = self.plan.places[name]
        r, key = self.plan.r, f"srv/{name}"
        status = state.servers.get(name, "up")
        stale = member.role == "leader" and (member.term < group.term or status != "up")
        dimmed = stale or status not in ("up", "lame duck")
        ink, width = ("ink3", 1.0) if dimmed else ("ink", 2.0)
        pen = Pen(key)
        pen.add(*self.draw_timer(member, x, y))
        pen.circle(
            "o",
            x,
            y,
            r,
            f"edge {ink} base-{'ground' if status == 'down' else 'panel2'}"
            if not member.term or status in ("down", "removed")
            else f"fill {'odd' if member.term % 2 else 'even'}",
            width,
        )
        if member.term and status not in ("down", "removed"):
            pen.circle("edge", x, y, r, f"edge {ink} none", width)
        if member.role == "leader" and status != "down":
            pen.circle("lead", x, y, r + 6, f"edge {ink} none", width)
            bx, by = round(x + (r + 4) * 0.7071, 2), round(y - (r + 4) * 0.7071, 2)
            ground = "edge ink3 base-ground" if dimmed else "fill ink"
            pen.circle("badge", bx, by, 9, ground)
            colour = "ink2" if dimmed else "ground"
            pen.label("L", bx, by + 4, "L", f"t11 w6 {colour} middle")
        elif member.role == "candidate" and status == "up":
            pen.circle("asks", x, y, r + 6, "edge ink none", 2, dash="5 4.4")
        pen.add(*self.draw_centre(key, member, status, x, y, "ink2" if dimmed else "ink"))
        return pen.group(
            describe_server(state, group, member, status),
            classes="menu",
            state={
                "term": member.term,
                "role": format_role(state, group, member),
                "log": member.log.last,
                "committed": member.commit,
                "reaches": reachable_peers(state, group, name),
            },
            actions=build_server_actions(state, group, member, status),
        )

    def draw_centre(self, key: str, member: Member, status: str, x: float, y: float, ink: str) -> list[Mark]:
        """Return the marks in a server's circle: its term ("…" if unknown), or a frozen or down symbol."""
        if status == "frozen":
            d = f"M{px(x - 5)} {px(y - 9)}V{px(y + 9)}M{px(x + 5)} {px(y - 9)}V{px(y + 9)}"
            return [path(f"{key}/frozen", d, "edge ink2 none", 3.5)]
        if status in ("down", "removed"):
            return [path(f"{key}/down", cross(x, y, 8), "edge ink2 none round", 3.5)]
        if not member.term:
            return [label(f"{key}/none", x, y + 4, "…", f"t14 {ink} middle")]
        size = "t20" if member.term < 1000 else "t14"
        return [
            label(f"{key}/word", x, y - 7, "term", "t11 ink2 middle"),
            label(f"{key}/term", x, y + 13, format_int(member.term), f"{size} w6 {ink} num middle"),
        ]

    def draw_timer(self, member: Member, x: float, y: float) -> list[Mark]:
        """Return the arc of a follower's time since its last append, and the election timeout range.

        After 3 s of silence the range gets captions, which reserve space in `placer`. Return [] for a leader,
        a candidate, or a member that is not up or has received no append.
        """
        if (
            member.last_append_at < 0
            or member.role in ("leader", "candidate")
            or not is_up(self.state, member.name)
        ):
            return []
        elapsed = max(0.0, self.state.now - member.last_append_at)
        r, key = self.plan.r + 11, f"srv/{member.name}/silence"
        turn = min(elapsed / TIMEOUT_MAX, 0.9999)
        pen = Pen(key)
        pen.path(
            "band",
            arc_path(x, y, r, TIMEOUT_MIN / TIMEOUT_MAX, 0.9999),
            "edge ink inferred none",
            5,
            opacity=0.2,
        )
        if turn > 0.004:
            pen.path("arc", arc_path(x, y, r, 0, turn), "edge ink none level", 5)
        for turn, caption, side in (
            (TIMEOUT_MIN / TIMEOUT_MAX, f"≈ {TIMEOUT_MIN:g} s", 0),
            (0.0, f"≈ {TIMEOUT_MAX:g} s", 1),
        ):
            angle = 2 * math.pi * turn - math.pi / 2
            cx, cy = math.cos(angle), math.sin(angle)
            a, b = r - 3.5, r + 6
            d = f"M{px(x + a * cx)} {px(y + a * cy)}L{px(x + b * cx)} {px(y + b * cy)}"
            pen.path(f"tick{side}", d, "edge ink none", 1)
            if elapsed >= 3:
                spot = (x, y - r - 10, "middle") if side else (x + (r + 8) * cx, y + (r + 17) * cy, "")
                text = self.placer.place(f"{key}/tick{side}/words", caption, "t11 ink2", [spot])
                pen.add(*([text] if text is not None else []))
        return pen.marks

    # --- name labels -----------------------------------------------------------------------------

    def draw_names(self) -> list[Mark]:
        """Return the name and role labels of all members, and reserve their space."""
        marks: list[Mark] = []
        for name in self.group.peers:
            marks += self.draw_name(name)
        return marks

    def draw_name(self, name: str) -> list[Mark]:
        """Return a member's labels, name and role with any problem below, and reserve their space."""
        state, group = self.state, self.group
        member = group.members.get(name) or Member(name=name)
        x, y = self.plan.places[name]
        dimmed = not is_up(state, name)
        role = format_role(state, group, member)
        detail = self.format_problem(member)
        runs = [
            (fit(name, 120, "t15 w6"), f"t15 w6{' ink3' if dimmed else ''}"),
            (f"\u2002{role}", "t12 ink2"),
        ]
        side = len(group.peers) == 3 and y < self.plan.centre[1] - 50
        if role == "stale leader, old term":
            runs[1] = ("\u2002stale leader", "t12 ink2")
            detail = "old term" + (f", {detail}" if detail else "")
        above = y < self.plan.centre[1] - 50 and not side
        r = self.plan.r
        if side:
            spot = (x + r + 20, y - 3, "")
        elif above:
            spot = (x, y - r - (39 if detail else 22), "middle")
        elif self.plan.flat:
            spot = (x, y + r + 29, "middle")
        else:
            spot = (x, y + r + (46 if len(group.peers) < 6 else 34), "middle")
        return self.placer.place_with_detail(f"srv/{name}/name", runs, detail, spot)

    def format_problem(self, member: Member) -> str:
        """Return a running member's problem, e.g. "isolated" or "no heartbeat 6.1 s"; "" if there is none."""
        state, group = self.state, self.group
        if not is_up(state, member.name):
            return ""
        reachable = reachable_peers(state, group, member.name)
        parts = []
        if len(group.peers) > 1 and reachable == [member.name] and self.has_blocked_link(member.name):
            parts.append("isolated")
        if (
            member.role == "follower"
            and member.last_append_at >= 0
            and state.now - member.last_append_at >= 3
        ):
            parts.append(f"no heartbeat {state.now - member.last_append_at:.1f} s")
        return ", ".join(parts)

    def has_blocked_link(self, name: str) -> bool:
        """Return whether any link of server `name` is cut or held."""
        return any(w.state in ("cut", "held") for w in self.state.wires.values() if name in (w.a, w.b))

    # --- votes -----------------------------------------------------------------------------------

    def draw_votes(self) -> list[Mark]:
        """Return a list with one mark, the vote tally with a dot per member; [] if no election runs."""
        election = self.election
        if election is None:
            return []
        peers = [election.candidate, *(p for p in self.group.peers if p != election.candidate)]
        if self.state.width != WIDTH and not self.votes_in_corner:
            return self.draw_votes_line(election, peers)
        x0, y0 = self.plan.places[election.candidate]
        under = len(peers) <= 3 and y0 > self.plan.centre[1] - 20 and not self.votes_in_corner
        x, y = (x0, y0 + self.plan.r + 80) if under else (self.plan.centre[0], self.bottom_y() + 62)
        if self.votes_in_corner:
            x, y = 96.0, 164.0
        pitch = 44.0 if len(peers) <= 5 else 40.0
        left = min(
            max(x - pitch * (len(peers) - 1) / 2, 44.0), self.plan.right - 6 - pitch * (len(peers) - 1)
        )
        key = f"votes/{election.candidate}"
        pen = Pen(key)
        if not under:
            pen.label(
                "head",
                x,
                y - 16,
                f"votes for {election.candidate} in term {election.term}",
                "t12 ink2 middle",
            )
        received = election.list_received_votes(self.state.now)
        for i, name in enumerate(peers):
            pen.add(*self.draw_vote(f"{key}/{name}", election, name, left + pitch * i, y, name in received))
        text = f"has {pluralize(len(received), 'vote')}, needs {self.group.quorum}"
        middle = left + pitch * (len(peers) - 1) / 2
        pen.label("words", middle, y + 38, text, "t12 ink2 middle")
        return [self.group_votes(key, election, pen.marks)]

    def draw_votes_line(self, election: Election, peers: list[str]) -> list[Mark]:
        """Return a list with one mark: the vote tally as a line under the ring, for narrow pictures."""
        y, key, received = (
            self.bottom_y() + 34,
            f"votes/{election.candidate}",
            election.list_received_votes(self.state.now),
        )
        text = f"has {len(received)}, needs {self.group.quorum}"
        head = fit(f"votes for {election.candidate}", 110, "t12")
        left, right = LEFT + text_width(head, "t12"), self.plan.right - text_width(text, "t12")
        pen = Pen(key)
        pen.label("head", LEFT, y + 4, head, "t12 ink2")
        pen.label("words", self.plan.right, y + 4, text, "t12 ink2 end")
        pitch = min(44.0, (right - left) / len(peers))
        x = (left + right) / 2 - pitch * (len(peers) - 1) / 2
        for i, name in enumerate(peers):
            pen.add(
                *self.draw_vote(
                    f"{key}/{name}", election, name, x + pitch * i, y, name in received, pitch - 6
                )
            )
        return [self.group_votes(key, election, pen.marks)]

    def group_votes(self, key: str, election: Election, marks: list[Mark]) -> Mark:
        """Return `marks` as one group with a tooltip of the votes granted and those received so far."""
        received, votes = election.list_received_votes(self.state.now), election.granted()
        title = (
            f"{election.candidate} is a candidate in term {election.term}. {join_names(votes)} voted for it, "
            f"and the votes of {join_names(received)} have arrived."
        )
        state = {"term": election.term, "knows": received, "given": votes}
        return Marks(key=key, marks=marks, title=title, state=state)

    def draw_vote(
        self,
        key: str,
        election: Election,
        name: str,
        x: float,
        y: float,
        received: bool,
        max_width: float = 36,
    ) -> list[Mark]:
        """Return a list with one mark: the labelled dot for one member's vote.

        It is filled if the candidate has the vote, half filled if the request arrived or the reply is in
        flight, crossed by a dash if the vote was refused, and otherwise hollow.
        """
        answer = election.answers.get(name)
        pen = Pen(key)
        if received:
            pen.circle("o", x, y, 6, "fill ink")
        else:
            pen.circle("o", x, y, 6, "edge ink base-ground", 1.25)
            if answer is not None and answer.ok is False:
                d = f"M{px(x - 3)} {px(y)}H{px(x + 3)}"
                pen.path("no", d, "edge ink none", 1.5)
            elif answer is not None and (answer.ok or answer.requested_at >= 0):
                d = f"M{px(x)} {px(y - 6)}A6 6 0 0 0 {px(x)} {px(y + 6)}Z"
                pen.path("half", d, "fill ink")
        shown = abbreviate_names(self.group.peers, max_width)[name]
        pen.label("name", x, y + 20, shown, f"t12 middle {'w6' if received else 'ink2'}")
        status = (
            "voted for itself"
            if name == election.candidate
            else format_vote(answer.ok if answer else None, answer.requested_at if answer else -1.0)
        )
        return [pen.group(f"{name} {status}.")]

    def bottom_y(self) -> float:
        """Return the y below the lowest server's name labels."""
        return max(y for _, y in self.plan.places.values()) + self.plan.r + 44


def describe_server(state: State, group: Group, member: Member, status: str) -> str:
    """Return a member's tooltip: its role, term, log, vote and how many members it reaches."""
    name = member.name
    if status not in ("up", "lame duck"):
        log_end = f" Its last known index is {format_int(member.log.last)}." if member.log.last else ""
        return f"{name} is {status}.{log_end}"
    reachable = reachable_peers(state, group, name)
    activity = {
        "leader": "is the leader",
        "candidate": "is requesting votes",
        "follower": "is a follower",
    }.get(member.role, "")
    leader = leader_of(state, group)
    if member.role == "leader" and member.term < group.term:
        first = f"{name} still claims to be the leader, but its term ({member.term}) has ended."
    elif (
        member.role == "follower"
        and leader is not None
        and leader.term == member.term
        and name != leader.name
    ):
        first = f"{name} follows {leader.name} in term {member.term}."
    elif activity:
        first = f"{name} {activity} in term {member.term}."
    else:
        first = f"Nothing has been observed from {name} yet."
    log = (
        f" Its log ends at index {format_int(member.log.last)} and is committed up to "
        f"{format_int(member.commit)}."
        if member.log.last
        else ""
    )
    voted = (
        f" It voted for {member.voted}."
        if member.voted and member.voted != name and member.role == "follower"
        else ""
    )
    return (
        f"{first}{log}{voted} It can reach {len(reachable)} of "
        f"{pluralize(len(group.peers), 'replica')}, including itself."
    )


def build_server_actions(state: State, group: Group, member: Member, status: str) -> list[Action]:
    """Return the menu actions that apply to a server: restart, kill, freeze, cut off, step down, ..."""
    name = member.name
    if status in ("down", "starting"):
        return [Action(command("natslab restart", name), "Restart", "K", "↑")]
    if status == "removed":
        return []
    actions = [Action(command("natslab kill", name), "Kill", "K", "✕")]
    if status == "frozen":
        actions.append(Action(command("natslab thaw", name), "Thaw", "Z", "▶"))
    else:
        actions.append(Action(command("natslab freeze", name), "Freeze", "Z", "‖"))
    links = [w for w in state.wires.values() if member.name in (w.a, w.b)]
    if links and all(w.state in ("cut", "held") for w in links):
        actions.append(Action(command("natslab heal", name), "Heal", "X", "="))
    elif links:
        actions.append(Action(command("natslab cut --isolate", name), "Isolate", "X", "┇"))
    if member.role == "leader" and status == "up" and member.term >= group.term and len(group.peers) > 1:
        actions.append(Action(step_down_command(group), "Step down", "S", "↓"))
    return actions


def step_down_command(group: Group) -> str:
    """Return the command line that asks a group's leader to step down."""
    if group.name == META or group.type == "meta":
        return "nats server raft step-down"
    if group.type == "consumer":
        return command("js consumer cluster step-down", group.stream, group.consumer)
    return command("js stream cluster step-down", group.stream)


def link_ends(plan: Plan, a: str, b: str, side: float = 0.0) -> tuple[Point, Point]:
    """Return the ends of the link from `a` to `b`, clear of both circles and shifted `side` px left."""
    (x0, y0), (x1, y1) = plan.places[a], plan.places[b]
    dx, dy = x1 - x0, y1 - y0
    length = math.hypot(dx, dy) or 1.0
    ux, uy = dx / length, dy / length
    margin = plan.r + (16 if plan.flat else 22)
    dx, dy = uy * side, -ux * side
    return (
        (round(x0 + ux * margin + dx, 2), round(y0 + uy * margin + dy, 2)),
        (round(x1 - ux * margin + dx, 2), round(y1 - uy * margin + dy, 2)),
    )
