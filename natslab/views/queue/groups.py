"""Sort queue subscriptions into groups as the server does.

The server picks one of the matching subscriptions that have the same queue name. Members therefore compete
only if they have that name and their subjects overlap, in one account or through a stream import.
"""

from __future__ import annotations

import itertools
from collections.abc import Container, Iterable

from natslab.tape.subject import overlaps
from natslab.views._accounts import find_interest
from natslab.views._contract import qualify_name
from natslab.views.queue.state import Group, Lane, State, group_patterns


def competes(pattern: str, others: Iterable[str]) -> bool:
    """Return whether a member on `pattern` shares messages with same-named members on `others`."""
    return any(overlaps(pattern, other) for other in others)


def is_rival(state: State, client: str, pattern: str, other: str, patterns: Iterable[str]) -> bool:
    """Return whether a client's `pattern` competes with the `patterns` of the client `other`."""
    theirs = [entry for p in patterns for entry in find_interest(state, other, p)]
    return any(
        competes(own, (p for owner, p in theirs if owner == account))
        for account, own in find_interest(state, client, pattern)
    )


def _open_patterns(lane: Lane) -> list[str]:
    """Return the patterns to which a member still subscribes, or will again once it has reconnected."""
    return list(lane.subs.values()) or (lane.patterns if lane.alive else [])


def join_group(state: State, client: str, queue: str, pattern: str) -> Group:
    """Return the group of a new subscription, creating it if needed, and merging the groups that it bridges.

    The first group with a queue name is called by that name, and later ones "NAME (SUBJECT)".
    """
    account = state.tenants.get(client, "")
    rivals, former = [], []
    for group in state.groups.values():
        if group.queue != queue:
            continue
        lanes, past = group.lanes.values(), group_patterns(group)
        if any(is_rival(state, client, pattern, lane.client, _open_patterns(lane)) for lane in lanes):
            rivals.append(group)
        elif group.account == account and (pattern in past or (not group.alive and competes(pattern, past))):
            former.append(group)
    for other in rivals[1:]:
        _merge(state, rivals[0], other)
    if rivals or former:
        return (rivals or former)[0]
    name = qualify_name(state, queue, client)
    if name in state.groups:
        name = _unused_name(f"{name} ({pattern})", state.groups)
    group = state.groups[name] = Group(name, account, queue=queue)
    return group


def find_group(state: State, client: str, queue: str, subject: str) -> Group | None:
    """Return the group through which a client received `subject`, which may be a pattern; None if unknown."""
    groups = [group for group in state.groups.values() if group.queue == queue]
    own = [(group, lane) for group in groups for lane in group.lanes.values() if lane.client == client]
    account = state.tenants.get(client, "")
    candidates = itertools.chain(
        (group for group, lane in own if competes(subject, lane.subs.values())),
        (group for group, lane in own if competes(subject, lane.patterns)),
        (group for group in groups if group.account == account and competes(subject, group_patterns(group))),
        # A trace names an imported subject as its exporter does.
        (group for group, _ in own if len(own) == 1),
    )
    return next(candidates, None)


def _unused_name(name: str, taken: Container[str]) -> str:
    """Return `name`, with ·2, ·3 and so on appended if it is taken."""
    names = itertools.chain([name], (f"{name}·{n}" for n in itertools.count(2)))
    return next(candidate for candidate in names if candidate not in taken)


def _merge(state: State, group: Group, other: Group) -> None:
    """Move the members and counts of `other` into `group`. Its messages lose their numbers."""
    del state.groups[other.name]
    labels = {}
    for label, lane in other.lanes.items():
        lane.label = labels[label] = _unused_name(lane.client, group.lanes)
        group.lanes[lane.label] = lane
        lane.numbers = []
        for brick in lane.bricks:
            brick.n = 0
    for message in state.messages.values():
        if due := message.due.pop(other.name, None):
            due.n, due.to = 0, labels.get(due.to, "")
            due.among = [labels[label] for label in due.among if label in labels]
            message.due[group.name] = due
    group.issued += other.issued
    group.total += other.total
    group.bulk += other.bulk
    group.missed += other.missed
    group.mixed |= other.mixed
    group.apart |= other.apart
    group.last = max(group.last, other.last)
