"""Keep the newest messages of the queue view, and of older ones which consumers have delivered them."""

from __future__ import annotations

from bisect import bisect_left

from natslab.tape.event import Deliver
from natslab.views.queue.state import MAX_MESSAGES, Due, Message, State

MAX_RANGES = 500  # of evicted sequences, for each consumer


def remember(state: State, message: Message) -> None:
    """Store `message` as the newest in the state, evicting the oldest beyond MAX_MESSAGES."""
    state.messages[message.id] = message
    state.newest = message.id
    if len(state.messages) > MAX_MESSAGES:
        for name, due in state.messages.pop(next(iter(state.messages))).due.items():
            if (group := state.groups.get(name)) and group.consumer and not group.has_lost_stream:
                _add_seq(group.evicted_seqs, due.n)


def recall_delivered(state: State, id: str, event: Deliver) -> Message:
    """Return a new Message for a delivery, with the consumers that delivered it before it was evicted."""
    dues = {
        name: Due(event.seq, [])
        for name, group in state.groups.items()
        if group.evicted_seqs and _has_seq(group.evicted_seqs, event.seq) and group.stream == event.stream
    }
    return Message(id, event.stream, event.subject, event.t, dues)


def forget_ended_streams(state: State) -> None:
    """Forget the sequences of the streams that the latest event has ended; a new one uses them again."""
    for name in (entry.stream for entry in state.ledger.entries if entry.kind == "gone"):
        for group in state.groups.values():
            if group.stream == name:
                group.evicted_seqs, group.has_lost_stream = [], True


def _has_seq(ranges: list[tuple[int, int]], seq: int) -> bool:
    return seq <= ranges[-1][1] and (i := bisect_left(ranges, (seq + 1,))) > 0 and seq <= ranges[i - 1][1]


def _add_seq(ranges: list[tuple[int, int]], seq: int) -> None:
    """Add a sequence to sorted ranges, and forget the lowest beyond MAX_RANGES."""
    if ranges and _has_seq(ranges, seq):
        return
    start = end = bisect_left(ranges, (seq,))
    first = last = seq
    if start and ranges[start - 1][1] == seq - 1:
        first = ranges[start := start - 1][0]
    if end < len(ranges) and ranges[end][0] == seq + 1:
        last, end = ranges[end][1], end + 1
    ranges[start:end] = [(first, last)]
    del ranges[:-MAX_RANGES]
