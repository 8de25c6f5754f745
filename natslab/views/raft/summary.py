"""The text of the RAFT view: its headline, the note below it, and the table."""

from __future__ import annotations

from collections.abc import Sequence

from natslab._util.text import command, format_int, join_names, natural_key, pluralize, spell_number
from natslab.drawing.text import first_fitting, short_name, text_width
from natslab.views._contract import Table, advise_missing_stream, describe_outage
from natslab.views.raft import analysis
from natslab.views.raft.columns import visible_uncommitted
from natslab.views.raft.state import (
    Election,
    Group,
    Member,
    State,
    claimed_leaders,
    is_up,
    leader_of,
    match_index,
    matches_filter,
    open_election,
    reachable_peers,
)
from natslab.views.raft.story import format_entries, format_range

Summary = tuple[str, str]


def describe(state: State) -> Summary:
    """Return the headline and note for the most urgent condition, without timings."""
    group = analysis.focused_group(state)
    if group is None:
        return _describe_list(state)
    if offline := describe_outage(state):
        return offline, f"This is the last reported state. {_describe_commit(group)}"
    checks = (
        _describe_election,
        _describe_stale_leader,
        _describe_no_quorum,
        _describe_leaderless,
        _describe_isolated_leader,
        _describe_unreachable,
        _describe_lag,
    )
    summary = next((result for check in checks if (result := check(state, group))), None)
    sentence, note = summary or _describe_healthy(state, group)
    return sentence, _join_notes(note, _describe_other_groups(state, group))


def _join_notes(note: str, extra: str) -> str:
    """Return `note` followed by `extra`; if they do not fit on one line, shorten or drop `note`."""
    variants = (f"{note} {extra}", f"{note.split('. ')[0].removesuffix('.')}. {extra}")
    return (
        next((t for t in variants if text_width(t, "t13") <= 852), extra) if note and extra else note or extra
    )


def _describe_other_groups(state: State, group: Group) -> str:
    """Return a sentence about the other groups that cannot commit and why; "" if there are none."""
    blocked = find_blocked_groups(state, group)
    parts = []
    for reason in sorted({blocker for _, blocker in blocked}):
        names = [format_group(g) for g, blocker in blocked if blocker == reason]
        shown = names if len(names) < 3 else [*names[:2], "others"]
        parts.append(f"{join_names(shown)} {inflect(shown, 'has', 'have')} {reason}")
    text = "; ".join(parts)
    return f"{text[:1].upper()}{text[1:]}." if text else ""


def find_blocked_groups(state: State, group: Group) -> list[tuple[Group, str]]:
    """Return (group, reason) for each group listed below the ring that cannot commit."""
    below = analysis.limit_groups(state, analysis.other_groups(state, group), analysis.MAX_ROWS_BELOW)
    return [(g, reason) for g in below if (reason := analysis.commit_blocker(state, g))]


def _describe_commit(group: Group) -> str:
    """Return a sentence that states the group's commit index, or that none is known."""
    last = group.commit
    return (
        f"All entries up to {format_int(last)} are committed." if last else "No commit has been observed yet."
    )


def format_group(group: Group) -> str:
    """Return a group's name for use in a sentence: "the meta group" or its shortened title."""
    return "the meta group" if group.type == "meta" else short_name(group.title)


def inflect(names: Sequence[object], singular: str, plural: str) -> str:
    """Return `singular` if `names` has exactly one element, otherwise `plural`."""
    return singular if len(names) == 1 else plural


# --- sentences, the most urgent first -----------------------------------------------------------


def _describe_election(state: State, group: Group) -> Summary | None:
    """Return the headline and note for a running election, or None if there is none."""
    election = open_election(group)
    if election is None:
        return None
    received = [v for v in election.list_received_votes(state.now) if v in group.peers]
    in_flight = [v for v in election.granted() if v not in received]
    refused = [v for v, a in election.answers.items() if a.ok is False]
    reachable = reachable_peers(state, group, election.candidate)
    need, total = group.quorum, len(group.peers)
    request = f"{election.candidate} is requesting votes in term {election.term}"
    leader = leader_of(state, group)
    if leader is not None and len(reachable) < need <= len(reachable_peers(state, group, leader.name)):
        sentence = (
            f"{leader.name} is the leader in term {leader.term}; {election.candidate} is requesting votes "
            "but cannot win."
        )
        reached = "no other replica" if len(reachable) < 2 else f"only {len(reachable)} of {total} replicas"
        return (
            sentence,
            f"{request} but reaches {reached}. {leader.name} has a quorum and remains the leader.",
        )
    if in_flight:
        has, vote = inflect(in_flight, "has", "have"), inflect(in_flight, "the vote", "the votes")
        candidate = election.candidate
        sentence = f"{join_names(in_flight)} {has} voted for {candidate}, which has not received {vote} yet."
    elif refused:
        sentence = f"{join_names(refused)} refused to vote for {election.candidate}."
    elif len(reachable) < need:
        reached = "no other replica" if len(reachable) < 2 else f"only {len(reachable)} of {total} replicas"
        sentence = f"{request} but cannot win because it reaches {reached}."
    else:
        sentence = f"{request} and needs {need} of {total}."
    note = (
        f"{election.candidate} has {pluralize(len(received), 'vote')}, including its own, and needs {need}."
    )
    stale = [m for m in claimed_leaders(state, group) if m.term < election.term]
    if stale:
        note += f" {_describe_claim(state, group, stale[0])}."
    return sentence, note


def _describe_claim(state: State, group: Group, old: Member) -> str:
    """Return a clause saying that `old` still claims to lead, and whether it is unable to commit."""
    quorate = len(reachable_peers(state, group, old.name)) >= group.quorum
    return (
        f"{old.name} still claims to be the leader in term "
        f"{old.term}{'' if quorate else ' but cannot commit'}"
    )


def _describe_stale_leader(state: State, group: Group) -> Summary | None:
    """Return the headline and note if a member claims to lead in an outdated term, else None."""
    stale = analysis.stale_leaders(state, group)
    if not stale:
        return None
    leader, name = leader_of(state, group), stale[0].name
    if leader is None:
        return (
            f"{name} still claims to be the leader, but term {group.term} has started without it.",
            f"Messages that {name} stores now will never be acknowledged.",
        )
    n = len(reachable_peers(state, group, leader.name))
    ability = "can commit" if n >= group.quorum else "cannot commit"
    count = spell_number(len(stale) + 1).capitalize()
    sentence = (
        f"{count} servers claim to be the leader. {leader.name} has the higher term ({leader.term}) "
        f"and {ability} with {n} of {len(group.peers)} replicas."
    )
    first, last = analysis.divergent_range(state, group, stale[0])
    if first:
        indexes = range(first, last + 1)
        were, pronoun = inflect(indexes, "was", "were"), inflect(indexes, "it", "them")
        doomed = format_entries(group, first, last, stale[0].log.term(last))
        note = f"{doomed.capitalize()} on {name} {were} never committed. "
        note += f"{name} will discard {pronoun} when it learns of term {leader.term}."
    else:
        note = f"{name} has not learned that term {stale[0].term} has ended."
    short = f"{count} servers claim to be the leader, but {leader.name} has the higher term ({leader.term})."
    return first_fitting(sentence, short), note


def _describe_no_quorum(state: State, group: Group) -> Summary | None:
    """Return the headline and note if no partition of a replicated group has a quorum, else None."""
    sides = analysis.find_partitions(state, group)
    if len(group.peers) < 2 or any(s.has_quorum for s in sides):
        return None
    largest = max((len(s.names) for s in sides), default=0)
    need = f"{group.quorum} of {len(group.peers)} replicas are needed"
    reached = f"only {largest} can reach each other" if largest > 1 else "no two of them can reach each other"
    claimants = claimed_leaders(state, group)
    note = (
        f"{_describe_claim(state, group, claimants[0])}"
        if claimants
        else "No entries can be committed, and no leader can be elected"
    )
    pending = len(analysis.uncommitted_entries(group))
    waits = f"; {pluralize(pending, 'entry is', 'entries are')} waiting." if pending else "."
    return f"There is no quorum: {need}, but {reached}.", note + waits


def _describe_leaderless(state: State, group: Group) -> Summary | None:
    """Return the headline and note if a replicated group had a leader but has none now, else None."""
    if leader_of(state, group) is not None or not group.leader or len(group.peers) < 2:
        return None
    former = group.leader
    phrases = {"down": "is down", "frozen": "is frozen", "removed": "was removed"}
    status = phrases.get(state.servers.get(former, ""), "")
    waiting = [p for p in group.peers if p != former and is_up(state, p)]
    if 0 <= state.now - group.transferred_at < 2:
        note = (
            f"It transferred leadership, so one of {join_names(waiting)} will request votes immediately."
            if waiting
            else ""
        )
        return f"{former} has stepped down, so {format_group(group)} is briefly without a leader.", note
    if not status:
        note = f"One of {join_names(waiting)} will request votes soon." if len(waiting) > 1 else ""
        return f"There is no leader for {format_group(group)}.", note
    note = "The first follower whose election timer expires will request votes."
    return first_fitting(
        f"The leader, {former}, {status}. {_describe_unreached(waiting)}.", f"The leader, {former}, {status}."
    ), note


def _describe_unreached(names: list[str]) -> str:
    """Return the clause "<names> no longer receive heartbeats"."""
    return f"{join_names(names)} no longer {inflect(names, 'receives', 'receive')} heartbeats"


def _describe_isolated_leader(state: State, group: Group) -> Summary | None:
    """Return the headline and note if the leader of a replicated group cannot reach a quorum, else None."""
    leader = leader_of(state, group)
    if leader is None or len(group.peers) < 2:
        return None
    reachable = reachable_peers(state, group, leader.name)
    if len(reachable) >= group.quorum:
        return None
    first, last = analysis.uncommitted_range(leader)
    sentence = (
        f"{leader.name} claims to be the leader but cannot commit: it reaches only {len(reachable)} of "
        f"{len(group.peers)} replicas."
    )
    others = [p for p in group.peers if p not in reachable and is_up(state, p)]
    parts = []
    if first:
        parts.append(
            f"{inflect(range(first, last + 1), 'Entry', 'Entries')} {format_range(first, last)} "
            f"{inflect(range(first, last + 1), 'is', 'are')} not committed."
        )
    if len(others) >= group.quorum:
        parts.append(f"{_describe_unreached(others)}; one of them will request votes.")
    return sentence, " ".join(parts)


def _describe_unreachable(state: State, group: Group) -> Summary | None:
    """Return the headline and note if the leader cannot reach some members, else None."""
    leader = leader_of(state, group)
    if leader is None:
        return None
    reachable = reachable_peers(state, group, leader.name)
    unreachable = [p for p in group.peers if p not in reachable]
    if not unreachable:
        return None
    statuses = {p: state.servers.get(p, "up") for p in unreachable}
    down = [p for p in unreachable if statuses[p] in ("down", "removed")]
    frozen = [p for p in unreachable if statuses[p] == "frozen"]
    starting = [p for p in unreachable if statuses[p] == "starting"]
    isolated = [
        p
        for p in unreachable
        if statuses[p] in ("up", "lame duck") and reachable_peers(state, group, p) == [p]
    ]
    cut = [p for p in unreachable if p not in (*down, *frozen, *starting, *isolated)]
    parts = [
        f"{join_names(names)} {inflect(names, 'is', 'are')} {status}"
        for names, status in (
            (down, "down"),
            (frozen, "frozen"),
            (starting, "starting"),
            (isolated, "isolated"),
            (cut, "unreachable from it"),
        )
        if names
    ]
    n, spare = len(reachable), analysis.count_spare(state, group)
    margin = f", and {spell_number(spare)} more can fail" if spare else ", but no more can fail"
    if spare < n - group.quorum:
        margin = f". {_describe_broken_links(spare)[:-1]}"
    note = f"{n} of {len(group.peers)} replicas are enough to commit{margin}."
    if cut:
        note = f"{_describe_unreached(cut)} and will request votes after the election timeout."
    return f"{leader.name} is the leader in term {leader.term}; {join_names(parts)}.", note


def _describe_broken_links(spare: int) -> str:
    """Return a sentence on how many failures can stop a group whose followers cannot all reach each other."""
    failures = f"{spell_number(spare + 1)} failures" if spare else "one failure"
    return f"Some followers cannot reach each other, so {failures} can stop it."


def _describe_lag(state: State, group: Group) -> Summary | None:
    """Return the headline and note if a follower is at least three entries behind, else None."""
    lags = analysis.follower_lags(state, group)
    leader = leader_of(state, group)
    if leader is None or not lags:
        return None
    name, n = max(lags.items(), key=lambda item: item[1])
    if n < 3:
        return None
    return (
        f"{name} is {pluralize(n, 'entry', 'entries')} behind {leader.name}.",
        f"{leader.name} is the leader in term {leader.term} and is sending the missing entries.",
    )


def _describe_healthy(state: State, group: Group) -> Summary:
    """Return the headline and note for a healthy group: its leader, if known, and its fault tolerance."""
    leader = leader_of(state, group)
    title, total = format_group(group), len(group.peers)
    if total == 1:
        server = leader.name if leader else group.peers[0]
        return (
            f"{server} has the only replica of {title}, so it leads without an election.",
            "If that replica is lost, all of its data is lost.",
        )
    if leader is None:
        return f"The leader of {title} is not known yet.", "No server has reported on this group so far."
    spare, note = analysis.count_spare(state, group), f"A quorum is {group.quorum} of {total} replicas"
    if spare < total - group.quorum:
        note += f". {_describe_broken_links(spare)}"
    else:
        note += f", so {spell_number(spare) if spare else 'none'} can fail."
    first, last = analysis.uncommitted_range(leader)
    if first:
        pending = f"{format_range(first, last)} {inflect(range(first, last + 1), 'is', 'are')}"
        return (
            f"{leader.name} is the leader in term {leader.term}; "
            f"{inflect(range(first, last + 1), 'entry', 'entries')} {pending} being replicated.",
            note,
        )
    leads = f"{leader.name} is the leader of {title} in term {leader.term}"
    if analysis.follower_lags(state, group) or not leader.log.last:
        return f"{leads}.", note
    replicas = "both replicas" if total == 2 else f"all {total} replicas"
    return first_fitting(
        f"{leads}; {replicas} have every entry up to {format_int(leader.log.last)}.", f"{leads}."
    ), note


# --- without a ring -----------------------------------------------------------------------------


def _describe_list(state: State) -> Summary:
    """Return the headline and note when no ring is shown: leaderless groups, or why there is no group."""
    groups = analysis.list_groups(state)
    if state.of and not any(matches_filter(state.of, g) for g in groups):
        return _describe_missing(state)
    if not groups:
        return _describe_no_groups(state)
    leaderless = [short_name(g.title) for g in groups if leader_of(state, g) is None]
    if leaderless:
        names = (
            join_names(leaderless)
            if len(leaderless) < 4
            else f"{', '.join(leaderless[:3])} and {len(leaderless) - 3} more"
        )
        sentence = f"{names} {inflect(leaderless, 'has', 'have')} no leader."
    elif len(groups) == 1:
        sentence = "There is one RAFT group, and it has a leader."
    else:
        sentence = f"Each of the {pluralize(len(groups), 'RAFT group')} has a leader."
    note = "For details, click a row or run %natslab view raft STREAM."
    return sentence, f"{note} To sort the groups, press T for the table." if len(groups) > 1 else note


def _describe_no_groups(state: State) -> Summary:
    """Return a headline that explains why no RAFT group is known, and a hint or ""."""
    if offline := describe_outage(state):
        return offline, ""
    if not state.servers:
        return "No server has reported yet.", "To start a cluster: %natslab up --servers N"
    if len(state.servers) == 1:
        return "A single server has no RAFT groups.", "To start a cluster: %natslab up --servers N"
    return "No RAFT groups have been observed yet.", "The servers must connect to each other first."


def _describe_missing(state: State) -> Summary:
    """Return a headline that explains why the group named by `state.of` is missing, and a hint or ""."""
    name = short_name(state.of[0])
    stream = state.streams.get(state.of[0])
    if state.of[0] == "meta" or describe_outage(state):
        return _describe_no_groups(state)
    if len(state.of) > 1:
        return f"No RAFT group was found for consumer {short_name(state.of[1])} on {name}.", ""
    if stream is None:
        # Suggest the usual three replicas, or fewer if the cluster is smaller.
        replicas = min(3, max((len(group.peers) for group in state.groups.values()), default=1))
        return (
            f"There is no stream named {name}.",
            advise_missing_stream(state.of[0], replicas),
        )
    if stream.replicas == 1:
        note = f"To add replicas: {command('%js stream edit', name, flags='--replicas N')}"
        return f"{name} has only one replica, so it has no RAFT group and cannot fail over.", note
    return f"The RAFT group of {name} has not been observed yet.", ""


# --- the table ----------------------------------------------------------------------------------

COLUMNS = [
    "Replica",
    "Role",
    "Term",
    "Last index",
    "Committed",
    "Not committed",
    "Behind",
    "Acked to leader",
    "Reaches",
]


def table(state: State) -> Table:
    """Return the table of the shown group, or of all groups if none is shown as a ring.

    Rows: members, other servers, uncommitted entries, the quorum, a running election, blocked groups.
    """
    group = analysis.focused_group(state)
    if group is None:
        return _groups_table(state)
    rows, keys = [], []
    leader = leader_of(state, group)
    lags = analysis.follower_lags(state, group)
    for name in group.peers:
        member = group.members.get(name) or Member(name=name)
        first, end = analysis.divergent_range(state, group, member)
        first, end = (first, end) if first else analysis.uncommitted_range(member)
        role = format_role(state, group, member) + ", last known state" * (not is_up(state, name))
        reachable = reachable_peers(state, group, name)
        matched = match_index(group, name, state.now)
        rows.append([
            name,
            role,
            format_int(member.term) if member.term else "-",
            format_int(member.log.last),
            format_int(member.commit),
            format_range(first, end) if first else "-",
            format_int(lags.get(name, 0)) if leader is not None else "-",
            format_int(matched) if leader is not None and leader.name != name and matched else "-",
            f"{len(reachable)} of {len(group.peers)}" if reachable else "-",
        ])  # fmt: skip
        keys.append(f"srv/{name}")
    for name in sorted((s for s in state.servers if s not in group.peers), key=natural_key):
        rows.append([name, f"{state.servers[name]}, not a replica", *["-"] * 7])
        keys.append("group/title")
    for entry in visible_uncommitted(state, group):
        holders = analysis.find_holders(group, entry.index, entry.term)
        holder = group.members[holders[0]]
        status = (
            "will be discarded"
            if analysis.entry_status(state, group, holder, entry.index) == "divergent"
            else "not committed"
        )
        rows.append(
            [
                f"entry {entry.index}",
                f"{status}, on {join_names(holders)}",
                format_int(entry.term),
                "",
                "",
                "",
                "",
                "",
                f"{len(holders)} of {len(group.peers)}",
            ]
        )
        keys.append(f"entry/{entry.index}/{entry.term}")
    total = len(group.peers)
    if total > 1 or analysis.stale_leaders(state, group):
        term, last, commit = format_int(group.term), format_int(group.last), format_int(group.commit)
        rows.append(
            [
                "quorum",
                _format_quorum(state, group),
                term,
                last,
                commit,
                "",
                "",
                "",
                f"needs {group.quorum} of {total}",
            ]
        )
        keys.append("quorum" if total > 1 else "group/title")
    election = open_election(group)
    if election is not None:
        received = len(election.list_received_votes(state.now))
        rows.append(
            [
                "votes",
                _format_votes(election),
                format_int(election.term),
                "",
                "",
                "",
                "",
                "",
                f"{received} of {total}",
            ]
        )
        keys.append(f"votes/{election.candidate}")
    for blocked, reason in find_blocked_groups(state, group):
        term, last, commit = format_int(blocked.term), format_int(blocked.last), format_int(blocked.commit)
        rows.append([blocked.title, reason, term, last, commit, "", "", "", ""])
        keys.append(analysis.group_key(blocked))
    return Table(COLUMNS, rows, keys)


def _format_quorum(state: State, group: Group) -> str:
    """Return "available" if some partition of the group has a quorum, otherwise "lost"."""
    return "available" if any(s.has_quorum for s in analysis.find_partitions(state, group)) else "lost"


def _format_votes(election: Election) -> str:
    """Return an election's candidate and each voter's answer, e.g. "n1 requests votes, n2 voted yes"."""
    parts = [f"{election.candidate} requests votes"]
    for name, answer in election.answers.items():
        parts.append(f"{name} {format_vote(answer.ok, answer.requested_at)}")
    return ", ".join(parts)


def format_vote(ok: bool | None, requested_at: float) -> str:
    """Return a vote's status, e.g. "voted yes"; `requested_at` is -1 if the request was lost."""
    if ok is not None:
        return "voted yes" if ok else "voted no"
    return "has not replied" if requested_at >= 0 else "did not receive the request"


def format_role(state: State, group: Group, member: Member) -> str:
    """Return a member's role or its server's state as a short label, e.g. "stale leader, old term".

    An unknown role gives "not heard of".
    """
    status = state.servers.get(member.name, "up")
    if status == "frozen":
        return "leader, frozen" if member.role == "leader" else "frozen"
    if status not in ("up", "lame duck"):
        return status
    if member.role == "leader" and member.term < group.term:
        return "stale leader, old term"
    if (
        member.role == "leader"
        and len(group.peers) > 1
        and len(reachable_peers(state, group, member.name)) < group.quorum
    ):
        return "isolated leader"
    return member.role or "not observed"


def _groups_table(state: State) -> Table:
    """Return a table with a row per listed group and a total; of the servers if there are no groups."""
    rows, keys = [], []
    if not analysis.list_groups(state):
        servers = sorted(state.servers, key=natural_key)[:9]
        return Table(
            ["Server", "State"], [[s, state.servers[s]] for s in servers], [f"srv/{s}" for s in servers]
        )
    for group in analysis.limit_groups(state, analysis.list_groups(state)):
        leader = leader_of(state, group)
        lags = analysis.follower_lags(state, group)
        worst = max(lags.items(), key=lambda item: item[1], default=("", 0))
        rows.append(
            [
                group.title,
                group.type,
                leader.name if leader else "none",
                format_int(group.term),
                format_int(group.commit),
                f"{len(group.peers)}",
                format_int(worst[1]) if leader else "-",
                worst[0] or "-",
            ]
        )
        keys.append(analysis.group_key(group))
    if rows:
        rows.append([(pluralize(len(analysis.list_groups(state)), "group")), *[""] * 7])
        keys.append("list/total")
    pinned = [*(analysis.group_key(g) for g in analysis.list_groups(state) if g.type == "meta"), "list/total"]
    return Table(
        ["Group", "Type", "Leader", "Term", "Committed", "Replicas", "Behind", "Slowest"], rows, keys, pinned
    )
