"""Sentences about faults that stop a stream, a consumer or a client."""

from __future__ import annotations

from natslab._util.text import spell_number
from natslab.drawing.text import short_name
from natslab.views._contract import describe_outage
from natslab.views.flow.cluster import find_group
from natslab.views.flow.state import Channel, Options, State
from natslab.views.raft import state as raft
from natslab.views.raft.analysis import commit_blocker, find_partitions


def describe_fault(state: State, options: Options, channels: list[Channel]) -> tuple[str, str] | None:
    """Return a headline and a note if no server runs, or one of these channels is out of reach; else None."""
    if outage := describe_outage(state):
        return outage, ""
    for channel in channels:
        group = find_group(state, channel.name) if channel.kind == "stream" else None
        if group and group.term and commit_blocker(state.raft, group):
            return _describe_blocked(state, options, group)
        if group and (stranded := _describe_stranded(state, channel, group)):
            return stranded, "A client stays with its server for as long as that connection works."
    return None


def _describe_stranded(state: State, channel: Channel, group: raft.Group) -> str:
    """Return a sentence about a client of a stream whose server is cut off from the leader, or ""."""
    for name in (*channel.senders, *channel.receivers):
        client = state.clients.get(name)
        wire = (
            raft.find_wire(state.raft, client.server, group.leader) if client and not client.status else None
        )
        if client and wire and wire.state in ("cut", "held") and not _has_detour(state, client.server, group):
            place = f"{client.server}, which cannot reach the leader {group.leader}"
            return f"{short_name(name)} {'are' if name == 'you' else 'is'} connected to {place}."
    return ""


def _has_detour(state: State, server: str, group: raft.Group) -> bool:
    """Return whether a server outside a group may reach its leader through another, as gateways can."""
    return server not in group.peers and any(
        all(
            (wire := raft.find_wire(state.raft, via, end)) and wire.state not in ("cut", "held")
            for end in (server, group.leader)
        )
        for via in state.servers
    )


def describe_stalled(state: State) -> str:
    """Return a sentence about a replicated consumer that has lost its leader, or ""."""
    for consumer in state.ledger.consumers.values():
        group = find_group(state, consumer.key)
        if group and group.term and commit_blocker(state.raft, group):
            return f"Deliveries wait: the consumer “{short_name(consumer.name)}” needs a new leader."
    return ""


def _describe_blocked(state: State, options: Options, group: raft.Group) -> tuple[str, str]:
    """Return why a replicated stream stores nothing, and what will end that."""
    name = short_name(group.stream)
    needed = f"{spell_number(group.quorum)} of its {spell_number(len(group.peers))}"
    if not any(side.has_quorum for side in find_partitions(state.raft, group)):
        return (
            f"{name} has no majority, so it can store no {options.noun}.",
            f"It needs {needed} servers to reach each other.",
        )
    cause = f"{name} has no leader."
    if group.leader and not raft.is_up(state.raft, group.leader):
        cause = f"The leader {group.leader} is {state.servers[group.leader]}."
    elif group.leader and len(raft.reachable_peers(state.raft, group, group.leader)) < group.quorum:
        cause = f"The leader {group.leader} is cut off."
    note = "The servers usually elect a new leader in 3 to 11 s."  # as `%natslab kill` prints it
    if election := raft.open_election(group):
        note = f"{election.candidate} has asked for votes. {name} needs {needed} servers to agree."
    return f"{cause} No {options.noun} is stored until there is a new leader.", note


def list_faults(state: State, *, only_links: bool = False) -> list[str]:
    """Return at most four lines about the servers and links that do not work normally."""
    servers = {} if only_links else state.servers
    faults = [f"{name} is {status}" for name, status in servers.items() if status != "up"]
    wires = [wire for wire in state.raft.wires.values() if wire.state != "open"]
    for status in dict.fromkeys(wire.state for wire in wires):
        links = [f"link {wire.a}–{wire.b} is {status}" for wire in wires if wire.state == status]
        faults += links if len(links) < 3 else [f"{len(links)} links are {status}"]
    return faults if len(faults) <= 4 else [*faults[:3], f"{len(faults) - 3} more faults"]
