"""Decide what the flow view draws."""

from __future__ import annotations

from natslab.views.flow.consumers import find_consumers
from natslab.views.flow.model import Plan
from natslab.views.flow.rows import build_rows
from natslab.views.flow.selection import select_channels
from natslab.views.flow.sides import build_parts
from natslab.views.flow.state import Channel, Options, State

MAX_REPLICAS = 3


def make_plan(state: State, options: Options) -> Plan:
    """Return the rows and the clients' cards."""
    channels = select_channels(state)
    has_replicas = not options.is_live_system and _shows_replicas(state, options, channels)
    rows = build_rows(state, options, channels, has_replicas)
    drawn = {row.key for row in rows}
    plan = Plan(options, rows, [c for key, c in channels.items() if key not in drawn], has_replicas)
    plan.senders, plan.receivers = build_parts(state, plan, True), build_parts(state, plan, False)
    if options.is_live_system:  # the rows follow the receivers' order, so that no lines cross
        ends = [end for part in plan.receivers for end in part.ends]

        def find_reader(*keys: str) -> int:
            return next((i for i, end in enumerate(ends) if end in keys), len(ends))

        rows.sort(key=lambda row: find_reader(*row.list_ends()))
        for row in rows:
            row.consumers.sort(key=lambda entry: (len(entry.names) > 1, find_reader(entry.key)))
    return plan


def _shows_replicas(state: State, options: Options, channels: dict[str, Channel]) -> bool:
    """Return whether each server gets a card: if it needs a slot, or the lab is one replicated stream.

    Unless all receivers share one consumer, it matters more who reads from where.
    """
    if not 0 < len(state.servers) <= MAX_REPLICAS:
        return False
    if options.server_slot[0]:
        return True
    if list(channels) not in ([f"stream/{s.name}"] for s in state.raft.streams.values() if s.replicas > 1):
        return False
    (channel,) = channels.values()
    names = find_consumers(state, channel).keys()
    receivers = (channel.receivers.get(c.name) for c in state.clients.values() if c.receiver_rank)
    return not names or (
        len(names) == 1 and all(edge and names <= edge.consumers.keys() for edge in receivers)
    )
