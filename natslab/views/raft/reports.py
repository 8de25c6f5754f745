"""Merge the servers' monitoring reports with what was seen of each group on the links."""

from __future__ import annotations

from typing import Any

from natslab._util.text import natural_key
from natslab.tape.event import Snap
from natslab.tape.reports import StreamReport
from natslab.views.raft import story
from natslab.views.raft.protocol import (
    close_election,
    ensure_election,
    ensure_member,
    note_caught_up,
    set_leader,
)
from natslab.views.raft.publishes import infer_entries
from natslab.views.raft.state import MAX_GROUPS, META, REPORT_LAG, Group, State, Stored, Stream


def ensure_group(state: State, name: str, *, is_reported: bool = False) -> Group | None:
    """Return the group called `name`, creating it if needed; None if unnamed, or unreported and too many."""
    group = state.groups.get(name)
    if group is None and name and (is_reported or len(state.groups) < MAX_GROUPS):
        group = state.groups[name] = Group(name=name)
        if name == META:
            group.type = "meta"
    return group


def apply_group_report(state: State, event: Snap) -> None:
    """Create or update a group (type, stream, consumer, peers) from a "group" report, or remove it if gone.

    Changed peers add or remove members, clear a leader that left, and may add story lines. Any other group of
    the same stream or consumer is deleted.
    """
    data = event.data
    group = ensure_group(state, str(data.get("group", "")), is_reported=True)
    if group is None:
        return
    if data.get("gone"):
        state.groups.pop(group.name, None)
        return
    group.type, group.by = str(data.get("type") or group.type), str(data.get("by") or group.by)
    group.unsupported_version = str(data.get("unsupported_version") or "")
    group.stream, group.consumer = str(data.get("stream") or ""), str(data.get("consumer") or "")
    peers = [str(p) for p in data.get("peers") or []]
    if peers and peers != group.reported_peers:
        if group.reported_peers and group.narrated_commit >= 0 and group.type != "meta":
            _note_peer_changes(group, event, peers)
        group.former_peers = sorted({*group.former_peers, *group.reported_peers}.difference(peers))
        group.peers, group.reported_peers = peers, list(peers)
        group.members = {name: group.members[name] for name in group.members if name in peers}
        if group.leader not in peers:
            group.leader = ""
    for name in group.peers:
        ensure_member(group, name)
    # A stream that is recreated under the same name gets a new group.
    for older in list(state.groups.values()):
        if older is not group and older.type == group.type and (older.stream, older.consumer) == (
            group.stream, group.consumer,
        ):  # fmt: skip
            del state.groups[older.name]


def _note_peer_changes(group: Group, event: Snap, peers: list[str]) -> None:
    """Add a story line for each server that `peers` adds to or removes from the group."""
    for name in sorted(set(peers) - set(group.reported_peers)):
        story.add_line(group, event, f"{name} is now a replica", "peers", [name])
    for name in sorted(set(group.reported_peers) - set(peers)):
        story.add_line(group, event, f"{name} is no longer a replica", "peers", [name])


def apply_raft_report(state: State, event: Snap) -> None:
    """Update a member's role, term, vote and log, and its group's leader, from that server's raftz report.

    Create the group and member if needed, and update the peers and quorum size. A leader's report also adds
    inferred entries and the followers' acked indexes. A "gone" report only clears the member's role.
    """
    data, name = event.data, event.place
    group = ensure_group(state, str(data.get("group", "")))
    if group is None or not name or name in group.former_peers:
        return
    reporter = ensure_member(group, name)
    if data.get("gone"):
        reporter.role = ""  # it is starting, or no longer a member
        return
    reporter.seen = event.t
    group.active = event.t
    group.needed = int(data.get("quorum_needed") or 0)
    peers: dict[str, Any] = data.get("peers") or {}
    if not group.reported_peers and len(group.peers) < 1 + len(peers):
        group.peers = sorted({name, *peers, *group.peers}, key=natural_key)
    role, term = str(data.get("state", "")).lower(), int(data.get("term") or 0)
    if term >= reporter.term:
        if term > reporter.term:
            reporter.voted = ""
        reporter.voted = str(data.get("voted_for") or reporter.voted)
        _apply_role(group, event, role, term)
        leader = str(data.get("leader") or "")
        if leader and leader != name and term >= group.term and leader in group.peers and not group.leader:
            set_leader(group, event, leader, term)
    old_last = reporter.log.last
    _apply_log(group, event)
    if role == "leader" and 0 < old_last < reporter.log.last and int(data.get("pterm") or 0) == term:
        infer_entries(state, group, name, old_last + 1, reporter.log.last, event)
    if role == "leader" and name == group.leader:
        for peer, progress in peers.items():
            if isinstance(progress, dict) and progress.get("known", True):
                group.acked_indexes[peer] = max(
                    group.acked_indexes.get(peer, 0), int(progress.get("index") or 0)
                )


def _apply_role(group: Group, event: Snap, role: str, term: int) -> None:
    """Apply the role and term that a server reports: set the leader, or open or close its election.

    A new leader, a new election and a deposed leader get story lines.
    """
    reporter = group.members[event.place]
    if role == "leader":
        set_leader(group, event, reporter.name, term)
    elif role == "candidate":
        if term > group.term or reporter.role == "candidate":
            reporter.role = "candidate"
            reporter.term = term
            ensure_election(group, event, reporter.name, term)
    elif role == "follower":
        if reporter.role == "leader" and term > reporter.term:
            story.add_line(
                group,
                event,
                f"{reporter.name} learns of term {term} and becomes a follower",
                "follow",
                [reporter.name],
            )
        reporter.role = "follower"
        for election in group.elections:
            if election.candidate == reporter.name:
                close_election(election, event)
    reporter.term = max(reporter.term, term)


def _apply_log(group: Group, event: Snap) -> None:
    """Update the reporting member's log and commit index, with story lines for drops and catch-ups.

    A report of a shorter log may only be late. It is accepted once the observed log has not changed for
    REPORT_LAG seconds, or if it confirms the previous report and the observed log has not changed since.
    """
    data, reporter = event.data, group.members[event.place]
    index, term = int(data.get("pindex") or 0), int(data.get("pterm") or 0)
    log = reporter.log
    log.first = int(data.get("first") or 0)
    maybe_stale = event.t - reporter.moved < REPORT_LAG  # the observed messages may be newer than the report
    trusted = not maybe_stale or (reporter.shorter and index <= reporter.reported_index)
    reporter.shorter, reporter.reported_index = index < log.last and not trusted, index
    if index > log.last:
        log.put(index, term)
    elif index == log.last and term and log.term(index) != term:
        if log.term(index) and reporter.commit < index:
            story.note_drop(group, event, reporter.name, index, index, log.term(index))
        log.put(index, term)
    elif index < log.last and trusted:
        if reporter.commit <= index:
            story.note_drop(group, event, reporter.name, index + 1, log.last, log.term(log.last))
        log.put(index, term)
    leader = group.members.get(group.leader)
    if leader is not None and leader is not reporter:
        note_caught_up(group, event, reporter, leader)
    commit = int(data.get("committed") or 0)
    if commit > reporter.commit or not maybe_stale:
        reporter.commit = commit


def apply_stream_report(state: State, report: StreamReport, place: str) -> None:
    """Store a stream's replica count, subjects and server, or remove it and its groups if it is gone."""
    name, config = report.name, report.config
    if report.gone:
        state.streams.pop(name, None)
        groups = [g for g in state.groups.values() if g.stream == name]
        # The group of a new stream with this name may have been reported first, and is reported only once.
        if not any(g.type == "stream" and report.raft_group not in (None, g.name) for g in groups):
            for group in groups:
                del state.groups[group.name]
        return
    if name:
        replicas, subjects = config.num_replicas or 1, config.subjects or []
        state.streams[name] = Stream(
            name=name, replicas=replicas, subjects=subjects, no_ack=config.no_ack, place=place
        )


def apply_jetstream_report(state: State, event: Snap) -> None:
    """Replace the reporting server's entry in `state.stored`."""
    before = state.stored.get(event.place, {})
    replicas: dict[str, Stored] = {}
    for stream in event.data.get("streams") or []:
        name = str(stream.get("name", ""))
        if state.of[:1] in ((), (name,)):
            messages, first, last = (
                int(stream.get(key) or 0) for key in ("messages", "first_seq", "last_seq")
            )
            t = before[name].t if name in before and before[name].last == last else event.t
            replicas[name] = Stored(messages, first, last, t)
    state.stored[event.place] = replicas
