"""The tooltips and menus of the RAFT view's servers, links and messages."""

from __future__ import annotations

from natslab._util.text import command, format_int, pluralize
from natslab.drawing.scene import Action
from natslab.views.raft.state import (
    META,
    Group,
    Lost,
    Member,
    Message,
    State,
    Wire,
    leader_of,
    reachable_peers,
)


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


def describe_link(group: Group, a: str, b: str, link: Wire | None) -> str:
    """Return a link's tooltip: its state and the messages lost in each direction."""
    if link is None:
        return f"The lab does not manage the link between {a} and {b}, so its traffic is not visible."
    status = {
        "open": "is open",
        "cut": "is cut: its connection was reset, and new connections are refused",
        "held": "is held: the connection stays open, but no data passes",
        "delayed": f"is delayed by {link.delay:g} s in each direction",
    }[link.state]
    if link.state == "open" and link.was_connected and not link.connected:
        status = "is open but not currently connected"
    lost = [
        f" Lost from {x} to {y}: {format_lost(counts)}."
        for x, y in ((a, b), (b, a))
        if (counts := group.gone.get(f"{x}>{y}")) is not None
    ]
    return f"The link between {a} and {b} {status}.{''.join(lost)}"


def build_link_actions(a: str, b: str, link: Wire | None) -> list[Action]:
    """Return a link's menu actions (cut, hold, delay, heal) for its state; [] if `link` is None."""
    if link is None:
        return []
    heal = Action(command("natslab heal", a, b), "Heal", "X", "=")
    cut = Action(command("natslab cut", a, b), "Cut", "X", "┇", cross=True)
    if link.state in ("cut", "held"):
        return [heal]
    actions = [cut, Action(command("natslab hold", a, b), "Hold", "H", "‖")]
    if link.state == "delayed":
        return [*actions, Action(command("natslab heal", a, b), "Heal", "D", "=")]
    return [*actions, Action(command("natslab delay", a, b, "300ms"), "Delay 0.3 s", "D", "…")]


def describe_message(m: Message) -> str:
    """Return a message's tooltip, with the count if it stands for several messages."""
    return describe_single(m) + (f" This is the last of {m.count} similar messages." if m.count > 1 else "")


def describe_single(m: Message) -> str:
    """Return a sentence that describes one RAFT message, ignoring its count."""
    if m.what == "vote":
        return f"{m.a} requests a vote from {m.b} in term {m.term}."
    if m.what == "voted":
        return f"{m.a} {'votes' if m.ok else 'refuses to vote'} for {m.b} in term {m.term}."
    if m.what == "append":
        if not m.entries:
            return f"A heartbeat from {m.a} to {m.b}, term {m.term}."
        entries = pluralize(m.entries, "entry", "entries")
        return f"{m.a} sends {entries} to {m.b} at index {m.index + 1}, term {m.term}."
    if m.what == "catchup":
        return f"{m.a} sends {m.b} an entry that it missed (index {m.index + 1})."
    if m.what == "appended":
        status = "has all entries up to" if m.ok else "rejects the append; its log ends at index"
        return f"{m.a} {status} {m.index}."
    return f"{m.a} forwards a proposal to {m.b}."


def format_lost(lost: Lost) -> str:
    """Return the lost messages as a count: "3 heartbeats" if of one kind, otherwise "5 messages"."""
    parts = [
        pluralize(count, noun, "replies" if noun == "reply" else "")
        for count, noun in (
            (lost.heartbeats, "heartbeat"),
            (lost.appends, "append"),
            (lost.votes, "vote request"),
            (lost.answers, "reply"),
            (lost.others, "message"),
        )
        if count
    ]
    return parts[0] if len(parts) == 1 else pluralize(lost.total, "message")
