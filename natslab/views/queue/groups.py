"""Sort queue subscriptions into groups as the server does.

The server picks one of the matching subscriptions that have the same queue name. Members therefore compete
only if they have that name and their subjects overlap, in one account or through a stream import.
"""

from __future__ import annotations

import itertools
from collections.abc import Container, Iterable

from natslab.tape.subject import overlaps
from natslab.views._accounts import client_account, find_interest, stream_account
from natslab.views._consumers import Consumer
from natslab.views._contract import qualify_name
from natslab.views.queue.state import MAX_GROUPS, Group, Lane, Message, State, group_patterns


def competes(pattern: str, others: Iterable[str]) -> bool:
    """Return whether a member on `pattern` shares messages with same-named members on `others`."""
    return any(overlaps(pattern, other) for other in others)


def is_rival(state: State, client: str, pattern: str, other: str, patterns: Iterable[str]) -> bool:
    """Return whether a client's `pattern` competes with the `patterns` of the client `other`."""
    if not state.stream_imports:
        return competes(pattern, patterns) and client_account(state, client) == client_account(state, other)
    theirs = [entry for p in patterns for entry in find_interest(state, other, p)]
    return any(
        competes(own, (p for owner, p in theirs if owner == account))
        for account, own in find_interest(state, client, pattern)
    )


def _open_patterns(lane: Lane) -> list[str]:
    """Return the patterns to which a member still subscribes, or will again once it has reconnected."""
    return list(lane.subs.values()) or (lane.patterns if lane.alive else [])


def join_group(state: State, client: str, queue: str, pattern: str) -> Group:
    """Return the group of a new subscription, creating it or merging the groups that it bridges."""
    account = state.client_accounts.get(client, "")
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
    _evict_group(state)
    return _add_group(state, client, queue, pattern)


def ensure_consumer_group(state: State, consumer: Consumer) -> Group:
    """Return the group of a consumer's clients. A new one is called by its deliver group, or its name."""
    key = consumer.key
    group = state.groups.get(state.consumer_groups.get(key, ""))
    if group is not None and group.life != consumer.life:
        _retire(state, group)
        group = None
    if group is None:
        _evict_group(state)
        name, account = consumer.deliver_group or consumer.name, stream_account(state, consumer.stream)
        if name in state.groups:
            name = _unused_name(
                f"{name} ({consumer.stream if name == consumer.name else consumer.name})", state.groups
            )
        account = "" if account == state.default_account else account
        group = state.groups[name] = Group(name, account, consumer=key, life=consumer.life)
        state.consumer_groups[key] = name
    return group


def _retire(state: State, group: Group) -> None:
    """Rename the group of a deleted consumer, whose name a new one has taken, and end its memberships."""
    name = _unused_name(f"{group.name} (earlier)", state.groups)
    for message in state.messages.values():
        if group.name in message.due:
            message.due[name] = message.due.pop(group.name)
    state.groups[name] = state.groups.pop(group.name)
    group.name, group.is_replaced = name, True
    for lane in group.lanes.values():
        lane.subs, lane.gone, lane.left_after = {}, lane.gone or "left", lane.left_after or group.seen


def _evict_group(state: State) -> None:
    """Forget the oldest group without members if there are MAX_GROUPS, as with a subject for each session."""
    if len(state.groups) < MAX_GROUPS:
        return
    empty = (name for name, g in state.groups.items() if not any(map(_open_patterns, g.lanes.values())))
    if name := next(empty, ""):
        group = state.groups.pop(name)
        if not group.is_replaced:
            state.consumer_groups.pop(group.consumer, None)
        state.evicted_groups += 1
        for message in state.messages.values():
            message.due.pop(name, None)


def _add_group(state: State, client: str, queue: str, pattern: str) -> Group:
    """Add and return an empty group. It is called by its queue name, or "NAME (SUBJECT)" if that is taken."""
    name = qualify_name(state, queue, client)
    if name in state.groups:
        name = _unused_name(f"{name} ({pattern})", state.groups)
    group = state.groups[name] = Group(name, state.client_accounts.get(client, ""), queue=queue)
    return group


def find_group(state: State, client: str, queue: str, subject: str) -> Group | None:
    """Return the group through which a client received `subject`, which may be a pattern; None if unknown."""
    groups = [group for group in state.groups.values() if queue and group.queue == queue]
    for group in groups:  # the usual case, without comparing patterns
        if client in group.lanes and subject in group.lanes[client].subs.values():
            return group
    own = [(group, lane) for group in groups for lane in group.lanes.values() if lane.client == client]
    account = state.client_accounts.get(client, "")
    candidates = itertools.chain(
        (group for group, lane in own if competes(subject, lane.subs.values())),
        (group for group, lane in own if competes(subject, lane.patterns)),
        (group for group in groups if group.account == account and competes(subject, group_patterns(group))),
        # A trace names an imported subject as its exporter does.
        (group for group, _ in own if len(own) == 1),
    )
    return next(candidates, None)


def cancel_namesake(state: State, message: Message, receiver: Group) -> None:
    """Stop expecting a message in another group with the receiver's queue name and account.

    The server picks one member for each queue name, so a subject mapping must have diverted the message.
    """
    for name, due in list(message.due.items()):
        group = state.groups[name]
        if not due.to and (group.queue, group.account) == (receiver.queue, receiver.account):
            del message.due[name]
            group.issued -= 1
            state.twice -= len(message.due) == 1


def _unused_name(name: str, taken: Container[str]) -> str:
    """Return `name`, with ·2, ·3 and so on appended if it is taken."""
    names = itertools.chain([name], (f"{name}·{n}" for n in itertools.count(2)))
    return next(candidate for candidate in names if candidate not in taken)


def separate_groups(state: State) -> None:
    """Split the groups that only an ended subscription held together. Departed members are not moved.

    Call it before a publish, so that members who have shared every message so far are still shown together.
    """
    for group in [group for group in state.groups.values() if group.shrunk and not group.consumer]:
        group.shrunk = False
        for lanes in _partition(state, group)[1:]:
            _split_off(state, group, lanes)


def _partition(state: State, group: Group) -> list[list[Lane]]:
    """Return a group's remaining members in lists that share no messages with each other."""
    rest = {label: lane for label, lane in group.lanes.items() if _open_patterns(lane)}
    parts = []
    while rest:
        part = [rest.pop(next(iter(rest)))]
        for lane in part:
            for pattern, other in itertools.product(_open_patterns(lane), list(rest.values())):
                if other.label in rest and is_rival(
                    state, lane.client, pattern, other.client, _open_patterns(other)
                ):
                    part.append(rest.pop(other.label))
        parts.append(part)
    return parts


def _split_off(state: State, group: Group, lanes: list[Lane]) -> None:
    """Move these members of `group`, with their counts and pending messages, to a new group."""
    _forget_numbers(state, group)
    other = _add_group(state, lanes[0].client, group.queue, _open_patterns(lanes[0])[0])
    other.lanes = {lane.label: group.lanes.pop(lane.label) for lane in lanes}
    other.issued = other.total = sum(lane.count for lane in lanes)
    other.bulk = sum(lane.bulk for lane in lanes)
    other.had_external_member, other.spans_leafnodes = group.had_external_member, group.spans_leafnodes
    other.last = group.last
    for message in state.messages.values():
        due = message.due.get(group.name)
        if due is not None and other.lanes.keys() & {due.to, *due.candidates}:
            message.due[other.name] = message.due.pop(group.name)
            other.issued += not due.to
    group.issued = max(0, group.issued - other.issued)
    group.total -= other.total
    group.bulk -= other.bulk


def _forget_numbers(state: State, group: Group) -> None:
    """Remove the numbers of a group's messages, which would occur twice after a merge or a split."""
    for lane in group.lanes.values():
        lane.numbers = []
        for brick in lane.bricks:
            brick.n = 0
    for message in state.messages.values():
        if due := message.due.get(group.name):
            due.n = 0


def _merge(state: State, group: Group, other: Group) -> None:
    """Move the members and counts of `other` into `group`. Its messages lose their numbers."""
    del state.groups[other.name]
    _forget_numbers(state, other)
    labels = {}
    for label, lane in other.lanes.items():
        lane.label = labels[label] = _unused_name(lane.client, group.lanes)
        group.lanes[lane.label] = lane
    for message in state.messages.values():
        if due := message.due.pop(other.name, None):
            due.to = labels.get(due.to, "")
            due.candidates = [labels[label] for label in due.candidates if label in labels]
            message.due[group.name] = due
    group.issued += other.issued
    group.total += other.total
    group.bulk += other.bulk
    group.missed += other.missed
    group.evicted += other.evicted
    group.evicted_count += other.evicted_count
    group.evicted_lost += other.evicted_lost
    group.had_external_member |= other.had_external_member
    group.spans_leafnodes |= other.spans_leafnodes
    group.shrunk |= other.shrunk
    group.last = max(group.last, other.last)
