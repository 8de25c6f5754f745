"""Name a group's latest visible change, and explain it without terms or log indexes."""

from __future__ import annotations

from typing import NamedTuple

from natslab._util.text import format_int, join_names, spell_number
from natslab.drawing.text import join_note
from natslab.views._contract import describe_outage
from natslab.views.raft import analysis, episodes
from natslab.views.raft.protocol import MIN_TIMEOUT, find_election
from natslab.views.raft.replicas import find_stored
from natslab.views.raft.state import (
    TIMEOUT_MAX,
    TIMEOUT_MIN,
    Election,
    Entry,
    Episode,
    Group,
    Line,
    State,
    can_talk,
    is_up,
    leader_of,
    open_election,
    reachable_peers,
)
from natslab.views.raft.summary import Summary, format_group, inflect

BURST_GAP = 0.25  # seconds; a message this soon after another, or after an election, is not shown in phases
MAX_NAMES = 20  # characters of a list of servers in a headline

#: The kinds of story line that are steps, and their words. `name` is the server that the line is about.
_WORDS = {
    "server": "{text}",
    "peers": "replicas change",
    "wire cut": "network is cut",
    "wire held": "network is held",
    "wire delayed": "network is delayed",
    "wire open": "network is healed",
    "down": "{name} steps down",
    "follow": "{name} steps down",
    "ask": "{name} asks for votes",
    "grant": "{name} votes",
    "refuse": "{name} votes no",
    "lead": "{name} leads",
    "catchup": "{name} catches up",
    "drop": "{name} catches up",
    "caught": "{name} has caught up",
}
_ELECTION_KINDS = ("ask", "grant", "refuse")


class Change(NamedTuple):
    """A visible change, with the story line or the log entry that it is about.

    `kind` is that of the line, "silence", or a message's phase: "sent", "confirmed", "stuck" or "stored".
    """

    kind: str = ""
    words: str = ""
    line: Line | None = None
    entry: Entry | None = None
    episode: Episode | None = None  # the one that it is part of


def step(state: State) -> str:
    """Return a few words for the latest visible change, such as "n3 votes"; "" if there is none."""
    group = analysis.focused_group(state)
    if group is None:
        groups = analysis.list_groups(state)
        if not groups:
            return ""
        return (
            "all groups have leaders" if all(leader_of(state, g) for g in groups) else "a leader is missing"
        )
    return find_change(state, group).words


def find_change(state: State, group: Group) -> Change:
    """Return a group's latest visible change. Heartbeats, retries and RAFT's own entries are none."""
    change, episode = _find_latest(state, group), group.episode
    cause = change.entry or change.line
    if not episode or not cause or cause.t > episode.until:
        return change
    if any(x.what.startswith(("wire", "peers")) and x.until > episode.t for x in group.story):
        return change
    if episode.is_planned:  # a handover has short gaps, which matter only without a majority
        is_smooth = any(_has_quorum(state, group, p) for p in group.peers)
    else:
        is_smooth = leader_of(state, group) is not None and change.kind not in ("stuck", *_ELECTION_KINDS)
    if not is_smooth:
        return change
    return change._replace(words=episodes.name_step(state, group, episode), episode=episode)


def _find_latest(state: State, group: Group) -> Change:
    """Return a group's latest visible change, apart from any episode."""
    line = next((line for line in reversed(group.story) if line.what in _WORDS), None)
    since = line.until if line else -1.0
    if state.now - since >= MIN_TIMEOUT and _find_waiting(state, group):
        return Change("silence", "no heartbeats")
    entries = (e for e in reversed(group.entries.values()) if e.messages)
    entry, previous = next(entries, None), next(entries, None)
    # A server's last messages can be recorded after its death.
    if entry and max(entry.t, entry.done) >= since and is_up(state, entry.by):
        in_burst = entry.t - max(group.since, previous.t if previous else -1.0) < BURST_GAP
        return _find_phase(state, group, entry, in_burst)
    if line is None:
        return Change()
    words = _WORDS[line.what].format(name=line.of[0], text=line.text)
    if line.what == "grant" and len(reachable_peers(state, group, line.of[0])) > 2:
        words = "followers vote"
    return Change(line.what, words, line)


def _find_phase(state: State, group: Group, entry: Entry, in_burst: bool) -> Change:
    """Return how far the message in `entry` has come. All phases within a burst have the same words."""
    if entry.done >= 0:
        kind, words = "stored", "message is stored"
    elif not _has_quorum(state, group, entry.by):
        return Change("stuck", "message waits", entry=entry)
    elif len(analysis.find_holders(group, entry.index, entry.term)) > 1:
        kind, words = "confirmed", "followers confirm"
    else:
        kind, words = "sent", f"{entry.by} sends copies"
    return (
        Change("stored", "messages are stored", entry=entry) if in_burst else Change(kind, words, entry=entry)
    )


def _has_quorum(state: State, group: Group, name: str) -> bool:
    """Return whether server `name` reaches a majority of the group."""
    return len(reachable_peers(state, group, name)) >= group.quorum


def _find_waiting(state: State, group: Group) -> list[str]:
    """Return the followers that have lost their leader and could elect another; [] during an election."""
    if not group.leader or open_election(group) or _has_quorum(state, group, group.leader):
        return []
    return [
        m.name
        for m in group.members.values()
        if m.last_append_at >= 0
        and _has_quorum(state, group, m.name)
        and not can_talk(state, m.name, group.leader)
    ]


def narrate(state: State, group: Group, change: Change) -> Summary:
    """Return the picture's headline, which describes `change`, and its note."""
    if outage := describe_outage(state):
        return outage, "This is the last reported state."
    situation = _describe_situation(state, group)
    if change.episode:
        headline, growth = episodes.describe_episode(state, group, change.episode)
        return headline, join_note([growth, situation.rpartition(". ")[2] if growth else situation])
    if change.kind == "silence":
        waiting = _find_waiting(state, group)
        seconds = state.now - max(group.members[name].last_append_at for name in waiting)
        return (
            f"No heartbeat from {group.leader} has reached {_name_followers(waiting)} "
            f"for {seconds:.1f} s so far.",
            f"A follower cannot tell a dead leader from a slow one, so it waits {TIMEOUT_MIN:g} to "
            f"{TIMEOUT_MAX:g} s before it starts an election.",
        )
    if change.entry is not None:
        return _narrate_message(state, group, change.kind, change.entry, situation)
    line, election = change.line, open_election(group)
    if line is not None and election is not None and line.what in _ELECTION_KINDS:
        return _narrate_election(state, group, line, election)
    if line is None or line.what in _ELECTION_KINDS:
        return situation, ""
    name = line.of[0]
    sentence = {
        "lead": f"{name} was elected leader of {format_group(group)}.",
        "follow": f"{name} learns of a newer election, and becomes a follower.",
        "catchup": f"{line.of[-1]} sends {name} what it missed.",
        "drop": f"{name} discards what was never committed.",
    }.get(line.what, f"{line.text}.")
    if line.what.startswith("wire") and not sentence.startswith(tuple(group.peers)):
        sentence = sentence[0].upper() + sentence[1:]
    return sentence, situation


def _name_followers(names: list[str], *, is_first: bool = False) -> str:
    """Return the names, or "four followers" if a list would be long; capitalised if that `is_first`."""
    if len(names) == 1 or len(join_names(names)) <= MAX_NAMES:
        return join_names(names)
    count = spell_number(len(names))
    return f"{count.capitalize() if is_first else count} followers"


def _narrate_election(state: State, group: Group, line: Line, election: Election) -> Summary:
    """Return the headline and note for a vote request or a vote in the running election."""
    # In a split vote, the line can be about an earlier candidate than the newest.
    election = next(
        (e for e in group.elections if not e.is_over and line.what == "grant" and line.of[-1] in e.granted()),
        election,
    )
    name = election.candidate
    needs = f"needs {group.quorum} of {len(group.peers)} votes, and has voted for itself."
    if line.what == "grant" and (voters := election.granted()[1:]):
        majority = (
            ", which now has a majority"
            if len(election.list_received_votes(state.now)) >= group.quorum
            else ""
        )
        return (
            f"{_name_followers(voters, is_first=True)} {inflect(voters, 'votes', 'vote')} "
            f"for {name}{majority}.",
            "A server votes only for a candidate that is not behind it.",
        )
    if line.what == "refuse":
        return f"{line.text}.", f"{name} {needs}"
    if not _has_quorum(state, group, name):
        return f"{name} asks for votes, but cannot reach a majority.", _describe_situation(state, group)
    after = f" after {election.silence:.1f} s without a heartbeat" if election.silence >= MIN_TIMEOUT else ""
    return f"{name} asks for votes{after}.", f"To become the leader, it {needs}"


def _narrate_message(state: State, group: Group, phase: str, entry: Entry, situation: str) -> Summary:
    """Return the headline and note for the newest message in this phase."""
    leader, total = entry.by, len(group.peers)
    rule = f"A message is committed once {group.quorum} of {total} servers have it."
    rule += " Only then does the publisher get a PubAck."
    if phase == "stuck":
        return f"{leader} has a new message, but cannot commit it without a majority.", rule
    if phase == "sent":
        return f"The leader, {leader}, sends a new message to its followers.", rule
    if phase == "confirmed":
        followers = [p for p in analysis.find_holders(group, entry.index, entry.term) if p != leader]
        confirm = inflect(followers, "confirms that it has", "confirm that they have")
        return f"{_name_followers(followers, is_first=True)} {confirm} the message.", rule
    lasts = [stored.last for p in group.peers if (stored := find_stored(state, group, p)) and stored.messages]
    if not lasts:
        return f"The leader, {leader}, replicates messages to its followers.", situation
    sentence = f"Message {format_int(max(lasts))} is stored on {lasts.count(max(lasts))} of {total} servers."
    if lasts.count(max(lasts)) < group.quorum:  # the followers' reports lag
        sentence = f"Message {format_int(max(lasts))} is stored on a majority of the servers."
    return sentence, situation


def _describe_situation(state: State, group: Group) -> str:
    """Return one or two sentences on who leads the group, and whether it can commit."""
    leader, title = leader_of(state, group), format_group(group)
    majority = f"{group.quorum} of {len(group.peers)} servers"
    if leader is None:
        if any(_has_quorum(state, group, p) for p in group.peers):
            if group.by == "monitoring":  # an election may be over before a report shows it
                return f"No new leader of {title} has been reported yet."
            return f"Until a leader is elected, {title} cannot store anything new."
        return f"There is no leader, and electing one takes {majority}."
    if not _has_quorum(state, group, leader.name):
        return f"{leader.name} still acts as the leader, but cannot commit: that takes {majority}."
    if stale := analysis.stale_leaders(state, group):
        return f"{stale[0].name} still claims to be the leader, but only {leader.name} can commit."
    reached = len(reachable_peers(state, group, leader.name))
    if reached == len(group.peers):
        copies = f", and copies each {'message' if group.type == 'stream' else 'change'} to its followers"
        return f"{leader.name} leads {title}{copies if reached > 1 else ''}."
    leads = f"{leader.name} leads {title}."
    won = find_election(group, leader.term, leader.name)
    if won and won.before not in ("", leader.name) and won.silence >= MIN_TIMEOUT:
        leads = f"{leader.name} took over from {won.before} after {won.silence:.1f} s without a heartbeat."
    return f"{leads} {reached} of {len(group.peers)} servers are still a majority."
