"""Count the published messages that each server holds, leaving out RAFT's own entries."""

from __future__ import annotations

from natslab.views.raft.state import REPORT_LAG, Entry, Group, State, Stored, is_up


def _message_entries(group: Group, name: str) -> list[Entry]:
    """Return the tracked entries in the log of server `name` that carry published messages."""
    if name not in group.members:
        return []
    log = group.members[name].log
    return [e for e in group.entries.values() if e.messages and log.term(e.index) == e.term]


def count_uncommitted(group: Group, name: str) -> int:
    """Return the number of messages in the log of server `name` that are not known to be committed."""
    entries = _message_entries(group, name)
    return sum(e.messages for e in entries if e.done < 0 and e.index > group.members[name].commit)


def find_stored(state: State, group: Group, name: str) -> Stored | None:
    """Return the committed messages on server `name`; None if it has not reported on the group's stream.

    Reports lag, so messages that were just committed in its log are added. The report alone counts once
    it has had time to arrive.
    """
    report = state.stored.get(name, {}).get(group.stream) if group.type == "stream" else None
    if report is None:
        return None
    entries = [e for e in _message_entries(group, name) if e.done >= 0]
    if is_up(state, name):
        entries = [e for e in entries if state.now - max(e.done, group.members[name].moved) <= 2 * REPORT_LAG]
    # At high rates an entry's count is an estimate, so only one message is added without its PubAck.
    last = report.last + any(e.t > report.t for e in entries)
    last = max([last, *(seq for e in entries for seq in e.seqs)])
    member, leader = group.members.get(name), group.members.get(group.leader)
    if member and leader and member is not leader and is_up(state, name):
        # After a snapshot, a replica has the whole log before it has the messages.
        is_recent = state.now - member.moved <= 2 * REPORT_LAG
        has_caught_up = is_recent and 0 < leader.commit <= member.log.agrees(leader.log)
        if has_caught_up and (ahead := find_stored(state, group, leader.name)) and ahead.last > last:
            return ahead
    return Stored(report.messages + last - report.last, report.first or 1, last, report.t)
