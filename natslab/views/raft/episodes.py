"""Sum up what follows a server's change during maintenance or under load.

A rolling restart has dozens of votes, catch-ups and messages, and a replay has only eight steps.
"""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.tape.event import Server
from natslab.views.raft.replicas import find_stored
from natslab.views.raft.state import Episode, Group, State, leader_of

DURATION = 15.0  # seconds; enough for an election or a catch-up
LAME_DUCK_DURATION = 150.0  # seconds; the server's default is two minutes
MIN_LOAD = 5  # messages in the second before a change


def record_change(state: State, group: Group, event: Server, text: str) -> None:
    """Begin or end the group's episode. Call it before `state.servers` has the server's new state."""
    previous = group.episode if group.episode and group.episode.name == event.name else None
    if previous and event.state == "down" and event.why == "lame duck":
        previous.text = f"{event.name} has shut down through lame duck mode"
        previous.until = event.t + DURATION
        return
    is_lame = event.state == "lame duck"
    is_planned = is_lame or bool(previous and previous.is_planned and event.state == "up")
    if previous and previous.version and event.state == "up" and event.version not in ("", previous.version):
        text += f" with version {event.version}"
    group.episode = None
    if is_planned or sum(e.messages for e in group.entries.values() if event.t - e.t < 1) >= MIN_LOAD:
        until, last = event.t + (LAME_DUCK_DURATION if is_lame else DURATION), _find_last(state, group)
        group.episode = Episode(
            event.name, text, event.t, until, group.leader, last, is_planned, event.version
        )


def end_episodes(state: State, t: float) -> None:
    """Keep what happens after tape time `t` out of the episodes, because the user has intervened again."""
    for group in state.groups.values():
        if group.episode:
            group.episode.until = min(group.episode.until, t)


def _find_last(state: State, group: Group) -> int:
    """Return the stream's newest sequence on any server; 0 if it is unknown."""
    return max((stored.last for p in group.peers if (stored := find_stored(state, group, p))), default=0)


def name_step(state: State, group: Group, episode: Episode) -> str:
    """Return the words for an episode's step, which stay the same until a leader is elected unplanned."""
    if episode.is_planned:
        return f"{episode.name} {'is back up' if state.servers.get(episode.name) == 'up' else 'shuts down'}"
    return episode.text if group.leader == episode.leader else f"{group.leader} leads"


def describe_episode(state: State, group: Group, episode: Episode) -> tuple[str, str]:
    """Return a headline on the change and its result, and a sentence on the messages since, if any."""
    leader, result = leader_of(state, group), ""
    if leader and leader.name != episode.leader:
        result = f", and {leader.name} is now the leader"
    elif any(x.what == "caught" and x.of[0] == episode.name and x.t >= episode.t for x in group.story):
        result = ", and has caught up"
    last = _find_last(state, group)
    growth = f"Meanwhile, the stream grew from message {format_int(episode.last)} to {format_int(last)}."
    return f"{episode.text}{result}.", growth if last > episode.last > 0 else ""
