"""Collect untraced messages in a burst, and record which streams have stored them."""

from __future__ import annotations

from natslab.tape.event import MAX_BATCH_SAMPLES, Many, Pub, Store
from natslab.tape.subject import matches, overlaps
from natslab.views._accounts import client_account, reaches, stream_account
from natslab.views._shares import list_subjects
from natslab.views.routing.state import GAP, Arrival, Burst, State, Stream


def add_published(state: State, event: Pub | Many) -> None:
    """Add untraced messages that match the filters to the current burst, or after a pause to a new one."""
    count, subjects = (1, [event.subject]) if isinstance(event, Pub) else (event.count, list_subjects(event))
    is_mixed = len(subjects) > 1
    is_undecided = is_mixed and bool(state.of) and ">" not in state.of  # the filters may match any number
    if is_undecided or not state.wants_from(event.client, subjects[0]):
        state.burst.has_more_messages |= is_undecided and event.t - state.burst.t <= GAP
        for name, stream in state.streams.items() if state.burst.count else ():
            if is_mixed or reaches(
                state, event.client, subjects[0], stream_account(state, name), stream.subjects
            ):
                add_others(state.burst, name, count)
        return
    if event.t - state.burst.t > GAP:
        _begin(state, event)
    burst, account = state.burst, client_account(state, event.client)
    burst.n, burst.t = event.n, max(event.t, burst.t)
    for subject in subjects:
        burst.add(event.client, account, subject, count if subject is subjects[0] else 0)
    if len(subjects) >= MAX_BATCH_SAMPLES:
        burst.subject, burst.has_more_subjects = ">", True
    if isinstance(event, Pub):
        burst.size = event.size
    else:
        burst.bulk = True
    arrival = state.arrival
    if arrival.n and (
        is_mixed or reaches(state, event.client, subjects[0], arrival.account, [arrival.subject])
    ):
        state.arrival = Arrival()  # a fast publisher reports its messages after their receivers do


def _begin(state: State, event: Pub | Many) -> None:
    """Start a new burst, and reset every subscription's count for it."""
    records = state.ledger.streams
    state.burst = Burst(
        copies={name: records[name].last for name in state.consumers.origins if name in records}
    )
    for sub in state.subs.values():
        # Receivers report at once but a fast publisher only when done, so their counts can come first.
        sub.burst = sub.run if isinstance(event, Many) and event.t - sub.run_at <= GAP else 0


def add_stored(state: State, event: Store) -> None:
    """Record on the current burst that a stream stored or rejected its messages; ignore unrelated events.

    A duplicate counts as rejected. A stored message also raises the stream's last sequence.
    """
    burst, stream = state.burst, state.streams.get(event.stream) or Stream()
    if event.client:
        if not (burst.may_include(event.subject) if event.subject else event.client in burst.publishers):
            return
        burst.answered += event.count
    # An event read from the stream itself may concern any client, another time or a copied message.
    elif not (
        burst.may_include(event.subject)
        and any(matches(pattern, event.subject) for pattern in stream.subjects)
        and may_store(state, event.stream, [event.subject])
    ):
        return
    if event.error or event.duplicate:
        burst.refused[event.stream] = event.error or "duplicate Nats-Msg-Id"
    elif burst.count:
        if event.client:
            burst.confirmed[event.stream] = burst.confirmed.get(event.stream, 0) + event.count
        add_stored_range(state, event.stream, event.seq - event.count, event.seq)
        stream.last = max(stream.last, event.seq)


def may_store(state: State, stream: str, patterns: list[str]) -> bool:
    """Return whether a message of the current burst may match these patterns in a stream's account."""
    burst, account = state.burst, stream_account(state, stream)
    if burst.has_more_subjects and account in burst.accounts:
        return any(overlaps(pattern, burst.subject) for pattern in patterns)
    return state.burst_reaches(account, patterns)


def add_others(burst: Burst, stream: str, count: int) -> None:
    """Record that a stream may store `count` messages that are not part of a burst."""
    burst.others[stream] = burst.others.get(stream, 0) + count


def add_stored_range(state: State, stream: str, before: int, last: int) -> None:
    """Record on the current burst that `stream` stored the sequences after `before` up to `last`.

    Ranges are merged, because several sources report the same messages. They count for the burst as far as
    they cannot be anyone else's.
    """
    burst = state.burst
    old_first, old_last = burst.streams.get(stream, (before, before))
    first, last = burst.streams[stream] = min(old_first, before), max(old_last, last)
    if state.unobserved or stream in state.consumers.origins:
        add_others(burst, stream, (last - first) - (old_last - old_first))
    own = last - first - burst.others.get(stream, 0)
    burst.inferred[stream] = max(burst.inferred.get(stream, 0), own)
