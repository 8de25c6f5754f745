"""When the members got their messages: for each one since the beginning, and for its group recently."""

from __future__ import annotations

from natslab.views.queue.rounds import PAUSE
from natslab.views.queue.state import Group, Lane, State

SLOTS, RECENT_SECONDS = 48, 30
BUSY_RATE, BUSY_SECONDS = 5, 3  # above this many messages in each of so many seconds, single ones are a blur


def record_arrivals(group: Group, lane: Lane, count: int, t: float, since: float | None = None) -> None:
    """Add messages that a member got at tape time `t`, or evenly from `since` on, to the histories."""
    window = 0.0 if since is None else min(PAUSE, max(0.0, t - since))
    group.clock += min(PAUSE, max(0.0, t - group.clocked_at)) if group.recent else window
    group.clocked_at = max(t, group.clocked_at)
    while group.clock >= SLOTS * group.slot:
        group.slot *= 2
        for each in group.lanes.values():
            each.slots = [sum(each.slots[i : i + 2]) for i in range(0, len(each.slots), 2)]
    first, last = int(max(0.0, group.clock - window) / group.slot), int(group.clock / group.slot)
    lane.slots += [0.0] * (last + 1 - len(lane.slots))
    for i in range(first, last + 1):
        lane.slots[i] += count / (last + 1 - first)
    group.recent[int(t)] = group.recent.get(int(t), 0) + count
    if len(group.recent) > RECENT_SECONDS:
        del group.recent[next(iter(group.recent))]


def list_rates(state: State, groups: list[Group]) -> list[tuple[float, float]]:
    """Return the groups' messages in each recent second, as (second, count); [] unless they are busy."""
    seconds = range(max(0, int(state.now) - RECENT_SECONDS + 1), int(state.now))
    latest = [sum(group.recent.get(second, 0) for group in groups) for second in seconds[-BUSY_SECONDS:]]
    if len(latest) < BUSY_SECONDS or min(latest) <= BUSY_RATE:
        return []
    return [(second, sum(group.recent.get(second, 0) for group in groups)) for second in seconds]
