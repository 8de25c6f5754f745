"""Queries on the RAFT state: the group to show, its partitions, and its uncommitted entries."""

from __future__ import annotations

from itertools import combinations

import msgspec

from natslab._util.text import natural_key
from natslab.views._contract import matches_selection
from natslab.views.raft.state import (
    Entry,
    Group,
    Log,
    Member,
    State,
    claimed_leaders,
    find_wire,
    is_up,
    leader_of,
    matches_filter,
    reachable_peers,
)

MAX_RING = 7  # members that fit on a ring
MAX_ROWS = 40  # groups in the list; healthy ones are omitted first
MAX_FOCUS_GROUPS = 20  # with more groups than this, the list is shown instead of a ring
MAX_ROWS_BELOW = 6  # other groups listed below a ring


class Side(msgspec.Struct):
    """The members that are reachable from the member `hub`; `has_quorum` is whether they form a quorum."""

    hub: str
    names: list[str]  # reachable from the hub, including the hub
    silent: list[str]  # in this partition, but frozen
    has_quorum: bool


def focused_group(state: State) -> Group | None:
    """Return the group to draw as a ring, or None to show the group list instead.

    In order: the group named by `state.of`, the selected one, the only replicated stream, the meta group. A
    ring needs 1 to MAX_RING peers; the last two choices apply only up to MAX_FOCUS_GROUPS groups.
    """
    if state.of:
        matching = [g for g in state.groups.values() if g.type and matches_filter(state.of, g)]
        return matching[-1] if matching and 0 < len(matching[-1].peers) <= MAX_RING else None
    chosen = [g for g in state.groups.values() if matches_selection(state.selection, group_key(g))]
    if len(chosen) == 1 and 0 < len(chosen[0].peers) <= MAX_RING:
        return chosen[0]
    groups = list_groups(state)
    streams = [g for g in groups if g.type == "stream" and len(g.peers) > 1]
    # A single replicated stream is the obvious focus; among several, none is.
    first = streams[0] if len(streams) == 1 else groups[0] if groups and groups[0].type == "meta" else None
    if first is not None and len(groups) <= MAX_FOCUS_GROUPS and 0 < len(first.peers) <= MAX_RING:
        return first
    return None


def group_key(group: Group) -> str:
    """Return the key of a group's mark, "group/<name>"."""
    return f"group/{group.name}"


def list_groups(state: State) -> list[Group]:
    """Return the groups of known type: meta first, then each stream with its consumers.

    If the view is filtered, only the groups of the stream `state.of[0]` are returned.
    """
    rank = {"meta": 0, "stream": 1, "consumer": 1}
    groups = [g for g in state.groups.values() if g.type and (not state.of or g.stream == state.of[0])]
    return sorted(
        groups,
        key=lambda g: (
            rank.get(g.type, 2),
            natural_key(g.stream),
            g.type != "stream",
            natural_key(g.consumer),
        ),
    )


def find_partitions(state: State, group: Group) -> list[Side]:
    """Return the group's network partitions, largest first. Members that are down are in none.

    If only frozen members are left, return one Side with them as `silent` and no hub.
    """
    remaining = [p for p in group.peers if is_up(state, p)]
    frozen = [p for p in group.peers if state.servers.get(p) == "frozen"]
    leading = [m.name for m in claimed_leaders(state, group)]
    partitions: list[Side] = []
    while remaining:
        # Start from a leader, or else from the member that reaches the most peers.
        hub = min(
            remaining,
            key=lambda p: (
                p not in leading,
                leading.index(p) if p in leading else 0,
                -len(reachable_peers(state, group, p)),
                group.peers.index(p),
            ),
        )
        names = reachable_peers(state, group, hub)
        near = [p for p in frozen if _is_link_open(state, hub, p)]
        partitions.append(Side(hub, names, near, len(names) >= group.quorum))
        remaining = [p for p in remaining if p not in names]
    if not partitions and frozen:
        partitions = [Side("", [], frozen, False)]
    return sorted(partitions, key=lambda s: (-len(s.names), group.peers.index(s.hub) if s.hub else 0))


def _is_link_open(state: State, a: str, b: str) -> bool:
    """Return whether the link between two servers is unknown, open or delayed, ignoring server state."""
    link = find_wire(state, a, b)
    return link is None or link.state in ("open", "delayed")


def count_spare(state: State, group: Group) -> int:
    """Return how many more servers can fail, whichever they are, and leave one that reaches a quorum."""
    reach = {name: set(reachable_peers(state, group, name)) for name in group.peers if is_up(state, name)}
    spare = max(map(len, reach.values()), default=0) - group.quorum
    if all(len(peers) == len(reach) for peers in reach.values()):
        return max(0, spare)
    for count in range(1, spare + 1):
        for failed in map(set, combinations(reach, count)):
            if not any(len(reach[name] - failed) >= group.quorum for name in reach.keys() - failed):
                return count - 1
    return max(0, spare)


def stale_leaders(state: State, group: Group) -> list[Member]:
    """Return the running members that still claim to lead in an outdated term."""
    newest = max([group.term, *(e.term for e in group.elections if e.won)], default=0)
    return [m for m in claimed_leaders(state, group) if m.term < newest]


def entry_status(state: State, group: Group, member: Member, index: int) -> str:
    """Return the status of `index` in a member's log: committed, stored, divergent or missing."""
    if index <= member.commit and index <= member.log.last:
        return "committed"
    if index > member.log.last:
        return "missing"
    leader = leader_of(state, group)
    if leader is None or leader is member or index <= member.log.agrees(leader.log):
        return "stored"
    # Past the end of the leader's log nothing conflicts yet, but an old leader's entries will be dropped.
    return "divergent" if index <= leader.log.last or member.log.term(index) < leader.term else "stored"


def uncommitted_range(member: Member) -> tuple[int, int]:
    """Return the first and last index that a member has but does not know to be committed, or (0, 0)."""
    first = max(member.commit, 0) + 1
    return (first, member.log.last) if first <= member.log.last else (0, 0)


def divergent_range(state: State, group: Group, member: Member) -> tuple[int, int]:
    """Return the first and last index that a member will drop for the leader's entries, or (0, 0)."""
    first, last = uncommitted_range(member)
    leader = leader_of(state, group)
    if not first or leader is None or leader is member:
        return 0, 0
    first = max(first, member.log.agrees(leader.log) + 1)  # a busy group has hundreds of uncommitted entries
    while first <= last and entry_status(state, group, member, first) != "divergent":
        first += 1
    return (first, last) if first <= last else (0, 0)


def find_holders(group: Group, index: int, term: int) -> list[str]:
    """Return the names of the members whose log has the entry with this index and term."""
    return [p for p in group.peers if p in group.members and group.members[p].log.term(index) == term]


def uncommitted_entries(group: Group) -> list[Entry]:
    """Return the entries that are in some log but not known to be committed, sorted by index."""
    pending = [e for e in group.entries.values() if e.done < 0 and find_holders(group, e.index, e.term)]
    return sorted(pending, key=lambda e: (e.index, e.term))


def follower_lags(state: State, group: Group) -> dict[str, int]:
    """Map each lagging follower's name to how many of the leader's entries it lacks; {} if no leader."""
    leader = leader_of(state, group)
    if leader is None:
        return {}
    logs = {p: group.members[p].log if p in group.members else Log() for p in group.peers}
    lags = {name: leader.log.last - log.agrees(leader.log) for name, log in logs.items()}
    return {name: n for name, n in lags.items() if n > 0 and name != leader.name}


def limit_groups(state: State, groups: list[Group], limit: int = MAX_ROWS) -> list[Group]:
    """Return at most `limit` of `groups` in their order, keeping the meta group and the least healthy."""
    if len(groups) <= limit:
        return groups
    worst = sorted(groups, key=lambda g: -display_priority(state, g))[:limit]
    names = {g.name for g in worst}
    return [g for g in groups if g.name in names]


def display_priority(state: State, group: Group) -> int:
    """Return a group's rank for the list: meta highest, then groups unable to commit, then by lag."""
    if group.type == "meta":
        return 10**12
    return 10**9 if commit_blocker(state, group) else max(follower_lags(state, group).values(), default=0)


def other_groups(state: State, shown: Group) -> list[Group]:
    """Return all groups except `shown`; [] if the view is filtered to one group."""
    return [] if state.of else [g for g in list_groups(state) if g is not shown]


def commit_blocker(state: State, group: Group) -> str:
    """Return why a group cannot commit ("no quorum", "no leader", ...), or "" if it can."""
    leader = leader_of(state, group)
    if len(group.peers) > 1 and (group.lost or not any(s.has_quorum for s in find_partitions(state, group))):
        return "no quorum"
    if leader is None:
        return "no leader"
    return (
        "" if len(reachable_peers(state, group, leader.name)) >= group.quorum else "a leader without a quorum"
    )
