"""Recent messages: their rate, and the latest round, whose shares an earlier experiment would hide."""

from __future__ import annotations

from natslab._util.text import join_names
from natslab.drawing.text import first_short, short_name
from natslab.views.queue.state import Group, State, iter_lanes

PAUSE = 1.0  # seconds without a delivery that end a round
RECENT_SECONDS = 30  # for which the arrivals are kept
BUSY_RATE, BUSY_SECONDS = 5, 3  # above this many messages in each of so many seconds, single ones are a blur


def begin_round(state: State) -> None:
    """Record the current counts as those that precede the next round."""
    for _, lane in iter_lanes(state):
        lane.before = lane.count
    for publisher in state.publishers.values():
        publisher.before = publisher.count


def count_round(state: State) -> int:
    """Return the messages of a lone queue group's latest round; 0 if it has all messages or at most one."""
    group, *others = state.groups.values()
    total = sum(lane.count - lane.before for lane in group.lanes.values())
    is_plain = not (others or group.evicted or group.consumer or group.losses)
    return total if is_plain and 1 < total < group.total else 0


def describe_origin(state: State, group: Group) -> str:
    """Return a sentence on the servers of the round's publisher and of the members, if there are several."""
    names = [name for name, publisher in state.publishers.items() if publisher.count > publisher.before]
    members: dict[str, list[str]] = {}
    for lane in group.lanes.values():
        if lane.alive:
            members.setdefault(state.places.get(lane.client, ""), []).append(short_name(lane.label))
    place = state.publishers[names[0]].place if len(names) == 1 else ""
    if not place or "" in members or set(members) <= {place}:
        return ""
    lead = f"From {short_name(names[0])} on {short_name(place)}"
    targets = join_names(f"{', '.join(labels)} on {short_name(at)}" for at, labels in members.items())
    return first_short(f"{lead}, for {targets}.", f"{lead}.")


def record_arrivals(group: Group, count: int, t: float) -> None:
    """Count messages that a group got at tape time `t`."""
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
