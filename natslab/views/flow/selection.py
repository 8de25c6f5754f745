"""Apply the flow view's filters, which name streams, consumers, subjects, clients or a subject's token."""

from __future__ import annotations

from msgspec.structs import replace

from natslab._util.subjects import overlaps
from natslab.views._families import find_family
from natslab.views.flow.channels import OTHERS, has_wildcard
from natslab.views.flow.consumers import find_consumers
from natslab.views.flow.state import Channel, Edge, State


def select_channels(state: State) -> dict[str, Channel]:
    """Return the channels that the view's filters name, by key.

    A filter that names none is a token, and selects the part of each channel whose subjects have it.
    """
    if state.since and not state.first_era:
        return {}
    recent = {key: channel for key, channel in state.channels.items() if channel.era >= state.first_era}
    if not state.of:
        return recent
    named = {name: {key for key, c in recent.items() if _is_named(state, c, name)} for name in state.of}
    keys = {key for key, channel in recent.items() if channel.has_match}.union(*named.values())
    tokens = {name for name in named if not (named[name] or has_wildcard(name))}
    if any(tokens & {*subject.split(".")} for subject in state.retired):
        keys.add(OTHERS)
    chosen = {key: c if key in keys else _select_tokens(state, c, tokens) for key, c in recent.items()}
    return {key: channel for key, channel in chosen.items() if channel}


def _is_named(state: State, channel: Channel, name: str) -> bool:
    """Return whether a filter is a channel's name or subject, or one of its clients or consumers."""
    subjects = state.consumers.subjects.get(channel.name, []) if channel.kind == "stream" else []
    members = [*channel.senders, *channel.receivers, *(find_consumers(state, channel) if subjects else ())]
    is_consumer = channel.kind == "stream" and state.ledger.find(channel.name, name) is not None
    is_family = "*" in name and name in map(find_family, members)
    has_match = any(overlaps(name, subject) for subject in subjects)
    return name in (channel.name, channel.label, *members) or is_consumer or is_family or has_match


def _narrow(edge: Edge, count: int, **fields: object) -> Edge:
    """Return a copy of an edge with `count` of its messages. Only the whole has a rate and problems."""
    part = replace(edge, count=count, **fields)
    return part if count == edge.count else replace(part, rate=0.0, problems={})


def _select_tokens(state: State, channel: Channel, tokens: set[str]) -> Channel | None:
    """Return a subject that has one of the tokens, or a copy of a stream with only that traffic."""

    def has_token(subject: str) -> bool:
        return not tokens.isdisjoint(subject.split("."))

    if channel.kind == "subject" or not tokens:
        return channel if has_token(channel.name) else None
    senders, is_incomplete = {}, False
    for name, edge in channel.senders.items():
        subjects = {subject: count for subject, count in edge.subjects.items() if has_token(subject)}
        # A burst is recorded under a pattern, which may hide the token.
        is_hidden = channel.is_sampled and any(map(has_wildcard, edge.subjects.keys() - subjects))
        is_partial = edge.is_partial or is_hidden or sum(edge.subjects.values()) < edge.count
        is_incomplete |= is_partial
        if subjects:
            count = sum(subjects.values())
            senders[name] = _narrow(edge, count, subjects=subjects, is_partial=is_partial)
            senders[name].distinct = {s: n for s, n in edge.distinct.items() if has_token(s) or s == ">"}
    sent = {subject for edge in senders.values() for subject in edge.subjects}
    consumers = [
        name
        for name, each in find_consumers(state, channel).items()
        if each and any(has_token(f) or any(overlaps(f, s) for s in sent) for f in each.filters or [">"])
    ]
    receivers = {}
    for name, edge in channel.receivers.items():
        if counts := {each: count for each, count in edge.consumers.items() if each in consumers}:
            receivers[name] = _narrow(edge, sum(counts.values()), consumers=counts)
    if not (senders or consumers):
        return None
    return replace(
        channel, senders=senders, receivers=receivers, is_partial=is_incomplete, selected_consumers=consumers
    )
