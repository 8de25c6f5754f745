"""Fold tape events into the state of the RAFT view."""

from __future__ import annotations

from natslab.tape.event import Conn, End, Event, Leader, Link, Mark, Pub, Quorum, Raft, Server, Snap, Store
from natslab.tape.reports import StreamReport, decode_report
from natslab.views._contract import fold_common
from natslab.views.raft import episodes, publishes, reports, story
from natslab.views.raft.protocol import apply_message, close_election, deliver_acks, set_leader
from natslab.views.raft.state import Group, State, Wire, is_tracked, link_key


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    if isinstance(event, Server):
        _handle_server(state, event)
    fold_common(state, event)
    if isinstance(event, Store):  # first, because a busy stream has thousands a second
        if event.client:
            publishes.handle_pub_ack(state, event)
    elif isinstance(event, Raft):
        _handle_raft(state, event)
    elif isinstance(event, Link):
        _handle_link(state, event)
    elif isinstance(event, Leader):
        _handle_leader(state, event)
    elif isinstance(event, Quorum):
        _handle_quorum(state, event)
    elif isinstance(event, Snap):
        _handle_snapshot(state, event)
    elif isinstance(event, Pub):
        publishes.handle_publish(state, event)
    elif isinstance(event, End):
        publishes.handle_request_end(state, event)
    elif isinstance(event, Conn):
        publishes.handle_connection(state, event)
    elif isinstance(event, Mark) and (event.what == "fault" or "step-down" in event.text):
        episodes.end_episodes(state, event.t)


def _handle_raft(state: State, event: Raft) -> None:
    """Apply a RAFT protocol message to its group, creating the group if needed.

    This also delivers acks that are due, marks overdue entries and updates the commit index. The message is
    ignored if the group is not tracked in detail, if a server sent it to itself, or if either has left.
    """
    group = reports.ensure_group(state, event.group)
    if group is None or not is_tracked(state, group) or event.a == event.b:
        return
    if group.former_peers and (event.a in group.former_peers or event.b in group.former_peers):
        return
    group.active = event.t
    deliver_acks(group, event.t)
    publishes.mark_overdue_entries(group, event)
    apply_message(state, group, event)
    _update_commit(group, event)


def _update_commit(group: Group, event: Event) -> None:
    """Mark the entries up to the group's commit index as committed; if that advanced, add a story line.

    An advance also clears `group.lost`. The first call only records the starting point, without a story line.
    """
    commit = group.commit
    if group.narrated_commit < 0:
        group.narrated_commit = commit
        for entry in group.entries.values():
            if entry.index <= commit:
                entry.done = event.t
        return
    # A follower's report of a commit can arrive before the entries themselves are known.
    pending = [entry for entry in group.entries.values() if entry.done < 0 and entry.index <= commit]
    if commit <= group.narrated_commit and not pending:
        return
    member = max(group.members.values(), key=lambda m: m.commit)
    if commit > group.narrated_commit:
        first, group.narrated_commit = group.narrated_commit + 1, commit
        story.note_commit(group, event, first, commit, member.log)
        group.lost = False
    for entry in pending:
        if member.log.term(entry.index) == entry.term:
            entry.done = event.t


def _handle_snapshot(state: State, event: Snap) -> None:
    """Apply a "group", "raft", "stream" or "jsz" report to the state; ignore other snapshots.

    After a "raft" report, also update the group's committed and overdue entries.
    """
    if event.what == "group":
        reports.apply_group_report(state, event)
    elif event.what == "raft":
        reports.apply_raft_report(state, event)
        group = state.groups.get(str(event.data.get("group", "")))
        if group is not None:
            _update_commit(group, event)
            publishes.mark_overdue_entries(group, event)
    elif isinstance(report := decode_report(event), StreamReport):
        reports.apply_stream_report(state, report, event.place)
    elif event.what == "jsz":
        reports.apply_jetstream_report(state, event)


def _handle_leader(state: State, event: Leader) -> None:
    """Mark a Leader event's group as active, creating it if needed; set its leader if one is named."""
    group = reports.ensure_group(state, event.group)
    if group is None:
        return
    group.active = event.t
    if event.leader and event.leader not in group.former_peers:
        set_leader(group, event, event.leader, event.term)


def _handle_quorum(state: State, event: Quorum) -> None:
    """Set `group.lost` from a Quorum event, creating the group if needed.

    Only a change marks the group as active and adds a story line.
    """
    group = reports.ensure_group(state, event.group)
    if group is None or group.lost == event.lost:
        return
    group.lost, group.active = event.lost, event.t
    if event.lost:
        prefix = f"{event.place or 'a server'} reports that " if event.how == "observed" else ""
        story.add_line(group, event, f"{prefix}quorum is lost", "quorum")
    else:
        story.add_line(group, event, "quorum is restored", "quorum")


def _handle_server(state: State, event: Server) -> None:
    """Apply a server's state change to its groups; do nothing if the state is unchanged.

    Add story lines, unless the server is new, and record when it thaws. A down or removed server loses its
    role and vote, and a down, removed or frozen one has its elections closed. A removed server also leaves
    `state.servers`.
    """
    previous = state.servers.get(event.name, "")
    if event.state == previous:
        return
    text = {
        "down": f"{event.name} is killed" if "kill" in event.why.lower() else f"{event.name} is down",
        "frozen": f"{event.name} is frozen",
        "lame duck": f"{event.name} enters lame duck mode",
        "removed": f"{event.name} is removed from the lab",
        "up": f"{event.name} resumes" if previous == "frozen" else f"{event.name} is back up",
    }.get(event.state, "")
    if event.state == "removed":
        state.servers.pop(event.name, None)
    for group in state.groups.values():
        member = group.members.get(event.name)
        if member is None:
            continue
        if text and previous:
            story.add_line(group, event, text, "server", [event.name])
            episodes.record_change(state, group, event, text)
        if event.state == "up" and previous == "frozen":
            member.thawed = event.t
        # Its last messages may be recorded after its death, and restore its role.
        if event.state in ("down", "removed", "starting"):
            member.role, member.voted, member.last_append_at = "", "", -1.0
        if event.state in ("down", "removed", "frozen"):
            for election in group.elections:
                if election.candidate == event.name:
                    close_election(election, event)


def _handle_link(state: State, event: Link) -> None:
    """Add, update or remove a link in `state.wires`.

    If its state or delay changed (not on removal), reset its lost-message counts and add a story line in each
    group that uses it.
    """
    key = link_key(event.a, event.b)
    if event.state == "removed":
        state.wires.pop(key, None)
        return
    wire = state.wires.get(key)
    if wire is None:
        wire = state.wires[key] = Wire(a=event.a, b=event.b, state=event.state, since=event.t)
        changed = event.state != "open"
    else:
        changed = (wire.state, wire.delay) != (event.state, event.delay)
    if changed:
        wire.state, wire.since = event.state, event.t
        for group in _groups_using_link(state, event):
            for direction in (f"{event.a}>{event.b}", f"{event.b}>{event.a}"):
                group.gone.pop(direction, None)
            story.note_link_change(group, event, f"wire {event.state}", key)
    wire.delay, wire.connected = event.delay, event.connected
    wire.was_connected = wire.was_connected or event.connected


def _groups_using_link(state: State, event: Link) -> list[Group]:
    """Return the groups that have members at both ends of the event's link."""
    return [g for g in state.groups.values() if event.a in g.peers and event.b in g.peers]
