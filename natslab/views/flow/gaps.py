"""Explain why the counts on the two sides of a lane differ, or admit that natslab does not know."""

from __future__ import annotations

from natslab._util.subjects import covers
from natslab._util.text import format_int
from natslab.tape.ledger.stream import Stream
from natslab.views.flow.state import Channel, State

_SETTLE_TIME = 1.0  # seconds after which a message's receipt is no longer expected


def has_unknown_sender(state: State, channel: Channel) -> bool:
    """Return whether a channel has had messages that none of its senders accounts for."""
    if channel.kind == "subject":
        return not channel.senders
    stream = state.ledger.streams.get(channel.name)
    is_whole = not (channel.origin or state.since) and channel.selected_consumers is None
    return bool(stream and is_whole and stream.messages > channel.sent)


def describe_removals(stream: Stream) -> str:
    """Return all reasons for which messages have left a stream; "" if none is known to have."""
    reasons = [why or "cause unknown" for why in stream.removals]
    return f"removed: {', '.join(reasons)}" if reasons else ""


def list_gaps(state: State, channel: Channel, has_belt: bool) -> list[str]:
    """Return a lane's remarks on the messages that its arrows and dots do not show."""
    # While messages are on their way, a difference comes and goes, and the lanes would jump.
    is_settled = state.mode == "paused" or state.now - channel.last_used >= _SETTLE_TIME
    if channel.kind == "subject":
        count = _count_unaccounted(state, channel) if is_settled else 0
        lines = ["sender unknown"] * (not channel.senders)
        lines += ["no receiver seen"] * (is_settled and not _has_end(state, channel))
        return lines + [f"{format_int(count)} unaccounted for"] * (count > 0)
    stream, lines = state.ledger.streams.get(channel.name), []
    if channel.earlier:
        lines.append(f"predecessor got {format_int(channel.earlier)}")
    if is_settled and has_unknown_sender(state, channel):
        lines.append("some senders unknown" if channel.senders else "sender unknown")
    if stream and stream.removed and not channel.is_bucket and (stream.messages or not has_belt):
        lines.append("some " * bool(stream.messages) + describe_removals(stream))
    return lines


def _has_end(state: State, channel: Channel) -> bool:
    """Return whether a subject has a receiver, a matching subscription or a dropped message."""
    patterns = (i.text for client in state.clients.values() for i in client.interests.values() if i.is_open)
    return bool(channel.receivers or channel.dropped) or any(covers(each, channel.name) for each in patterns)


def _count_unaccounted(state: State, channel: Channel) -> int:
    """Return how many core messages were not seen to arrive or fail, unless the lane says so already."""
    if channel.is_sampled or not _has_end(state, channel):
        return 0
    refused = sum(edge.problems.get("refused", 0) for edge in channel.senders.values())
    return channel.sent - channel.arrived - refused - channel.dropped
