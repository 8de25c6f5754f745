"""Collect untraced messages in a burst, and record which streams have stored them."""

from __future__ import annotations

from natslab.tape.event import Many, Pub, Store
from natslab.tape.subject import matches, overlaps
from natslab.views._accounts import client_account, reaches, stream_account
from natslab.views._shares import list_subjects
from natslab.views.routing.state import GAP, Arrival, Burst, State, Stream

MAX_SAMPLES = 3  # subjects that a batch names; with this many, it may have had others


def add_published(state: State, event: Pub | Many) -> None:
    """Add untraced messages that match the filters to the current burst, or after a pause to a new one."""
    count, subjects = (1, [event.subject]) if isinstance(event, Pub) else (event.count, list_subjects(event))
    is_mixed = len(subjects) > 1
    if is_mixed and state.of and ">" not in state.of:
        # How many of them match the filters is unknown.
        state.burst.has_more_messages |= event.t - state.burst.t <= GAP
        return
    if not state.wants_from(event.client, subjects[0]):
        return
    if event.t - state.burst.t > GAP:
        _begin(state, event)
    burst, account = state.burst, client_account(state, event.client)
    burst.n, burst.t = event.n, max(event.t, burst.t)
    for subject in subjects:
        burst.add(event.client, account, subject, count if subject is subjects[0] else 0)
    if len(subjects) >= MAX_SAMPLES:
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
        add_stored_range(burst, event.stream, event.seq - event.count, event.seq)
        stream.last = max(stream.last, event.seq)


def may_store(state: State, stream: str, patterns: list[str]) -> bool:
    """Return whether a message of the current burst may match these patterns in a stream's account."""
    burst, account = state.burst, stream_account(state, stream)
    if burst.has_more_subjects and account in burst.accounts:
        return any(overlaps(pattern, burst.subject) for pattern in patterns)
    return state.burst_reaches(account, patterns)


def add_stored_range(burst: Burst, stream: str, before: int, last: int) -> None:
    """Record in `burst.streams` that `stream` stored the sequences after `before` up to `last`.

    Ranges are merged, because several sources report the same messages.
    """
    first, newest = burst.streams.get(stream, (before, last))
    burst.streams[stream] = min(first, before), max(newest, last)
