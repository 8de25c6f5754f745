"""Reduce the flow view's state to the present wiring, for the picture of a running system."""

from __future__ import annotations

from msgspec.structs import replace

from natslab.views._accounts import has_interest
from natslab.views.flow.channels import find_stream
from natslab.views.flow.state import Channel, Client, Edge, State


def select_present(state: State) -> State:
    """Return a shallow copy of the state without the channels and receivers' edges that are no longer used.

    A client that is away keeps the edges that it had when it left, so that a restart moves nothing.
    """
    channels = {}
    for key, channel in state.channels.items():
        edges = {name: _select_edge(state, channel, name) for name in channel.receivers}
        receivers = {name: edge for name, edge in edges.items() if edge}
        if _is_used(state, channel):
            channels[key] = replace(channel, receivers=receivers)
    return replace(state, channels=channels)


def _is_used(state: State, channel: Channel) -> bool:
    """Return whether a stream exists, or a subject has a subscriber or a sender that no stream listens to."""
    if channel.kind == "stream":
        return not channel.is_deleted
    has_subscriber = any(_reads_subject(state, client, channel) for client in state.clients.values())
    return has_subscriber or not all(find_stream(state, name, channel.name) for name in channel.senders)


def _reads_subject(state: State, client: Client, channel: Channel) -> bool:
    """Return whether a subject is among what a client reads, or read last."""
    return any(has_interest(state, client.name, p, channel.account, channel.name) for p in client.patterns)


def _select_edge(state: State, channel: Channel, name: str) -> Edge | None:
    """Return a receiver's edge with only the consumers that it still reads; None if it has moved away."""
    edge, client = channel.receivers[name], state.clients.get(name)
    if client is None or channel.is_bucket:
        return edge
    if channel.kind == "subject":
        return edge if _reads_subject(state, client, channel) else None
    counts = {
        consumer: count
        for consumer, count in edge.consumers.items()
        if f"{channel.name}/{consumer}" in client.consumers and state.ledger.find(channel.name, consumer)
    }
    return replace(edge, count=sum(counts.values()), consumers=counts) if counts else None
