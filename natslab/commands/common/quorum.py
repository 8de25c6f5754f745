"""Explain why a RAFT group in a lab has no quorum, and how to restore it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping, Sequence
from typing import TYPE_CHECKING

from natslab._util.text import join_names
from natslab.errors import NobodyLeads, ServerError
from natslab.loop import run
from natslab.servers.cluster.reachability import (
    INACTIVE_STATES,
    best_connected,
    link_states,
    reachable_from,
    server_states,
)

if TYPE_CHECKING:
    from natslab.servers.cluster.fleet import Fleet

#: Why a leafnode and its hub cannot reach each other: each has its own system account.
SEPARATE_SYSTEM = "a system of its own"


def unreachable_from(fleet: Fleet, origin: str) -> dict[str, str]:
    """Return {server: reason} for the lab's servers that `origin` cannot reach, such as {"n2": "down"}."""
    state_of = server_states(fleet)
    reachable = reachable_from(origin, state_of, link_states(fleet))
    reason = SEPARATE_SYSTEM if fleet.topology.hubs else f"cut off from {origin}"
    return {
        name: state if state in INACTIVE_STATES else reason
        for name, state in state_of.items()
        if name not in reachable
    }


async def fetch_voters(fleet: Fleet, names: Sequence[str], origin: str) -> list[str]:
    """Return those of `names` that `origin` counts as meta group peers; a removed server has no vote.

    Returns all of `names` if the server's report is unavailable or inconclusive.
    """
    from natslab.sources.raft.codec import peer_id  # imported here to keep CLI startup fast

    with contextlib.suppress(ServerError, KeyError):
        group = (await fleet.query(origin, "raftz"))[fleet.topology.system_account]["_meta_"]
        peers = [name for name in names if name == origin or peer_id(name) in (group["peers"] or ())]
        if len(peers) == group["size"]:
            return peers
    return list(names)


def fetch_cluster_voters(fleet: Fleet, server: str) -> tuple[str, ...]:
    """Return the meta group's peers in a server's cluster; () unless the server is one of several.

    Blocks while it requests the peers from another server, if one is up.
    """
    hosts = fleet.topology.replica_hosts(server)
    if origin := next((name for name in hosts if name != server and fleet.servers[name].state == "up"), ""):
        voters = run(fetch_voters(fleet, fleet.topology.meta_group_of(server), origin))
        hosts = tuple(name for name in hosts if name in voters)
    return hosts if server in hosts and len(hosts) > 1 else ()


def explain_no_leader(fleet: Fleet, error: NobodyLeads) -> NobodyLeads:
    """Return a new NobodyLeads that names the missing servers if quorum is lost; otherwise `error`.

    Blocks while it requests the meta group's peers from a server.
    """
    origin = best_connected(fleet, fleet.topology.meta_members or None)
    unreachable = unreachable_from(fleet, origin)
    clustered = list(fleet.topology.meta_members)
    explanation = describe_lost_quorum(
        "JetStream", run(fetch_voters(fleet, clustered, origin)), unreachable, origin
    )
    explanation = explanation or describe_lost_quorum(error.group, error.members, unreachable, origin)
    if explanation is None:
        return error
    reason, hint = explanation
    return NobodyLeads(f"{error.what[:-1]}: {reason}", hint, error.group, error.members)


def describe_lost_quorum(
    label: str, members: Sequence[str], unreachable: Mapping[str, str], origin: str
) -> tuple[str, str] | None:
    """Return (reason, hint) if too few of a group's `members` are reachable for a quorum; else None.

    `label` names the group, `members` is in the lab's order, and `unreachable` maps each server that `origin`
    cannot reach to the reason.
    """
    missing = [name for name in members if name in unreachable]
    quorum = len(members) // 2 + 1
    left = len(members) - len(missing)
    if not missing or left >= quorum:
        return None
    causes = describe_unreachable(missing, unreachable)
    hint = "; ".join(recovery_commands(missing, unreachable))
    if len(members) == 1:
        return f"{label} exists only on {members[0]}, and {causes}.", hint
    remain = f"only {left} {'is' if left == 1 else 'are'} reachable" if left else "none is reachable"
    if left == 1 and origin in members and origin not in missing:
        remain = f"only {origin} is reachable"
    return (
        f"{label} needs {quorum} of its {len(members)} servers for a quorum, but {remain}: {causes}.",
        hint,
    )


def majority_hint(fleet: Fleet, members: Sequence[str], origin: str) -> str:
    """Return a hint suffix that suggests `--on` a server with a majority of `members` in reach, or ""."""
    state_of, links = server_states(fleet), link_states(fleet)
    for name in state_of:
        if name != origin and len(reachable_from(name, state_of, links) & set(members)) > len(members) // 2:
            return f"; or connect to the side that has a quorum: --on {name}"
    return ""


def describe_unreachable(missing: Iterable[str], unreachable: Mapping[str, str]) -> str:
    """Return why servers are missing, grouped: "n1 is down, and n2 and n3 are cut off from n4"."""
    by_reason: dict[str, list[str]] = {}
    for name in missing:
        by_reason.setdefault(unreachable[name], []).append(name)
    parts = [
        f"{join_names(names)} {'is' if len(names) == 1 else 'are'} {reason}"
        for reason, names in by_reason.items()
    ]
    needs_comma = len(parts) > 1 and any(len(names) > 1 for names in by_reason.values())
    return ", and ".join(parts) if needs_comma else join_names(parts)


def recovery_commands(missing: Iterable[str], unreachable: Mapping[str, str]) -> list[str]:
    """Return the `%natslab` commands (restart, thaw, heal) that bring servers back, without duplicates.

    A server that is missing for another reason gives `%natslab status`.
    """
    commands = []
    for name in missing:
        command = {"down": f"%natslab restart {name}", "frozen": f"%natslab thaw {name}"}.get(
            unreachable[name]
        )
        command = command or (
            "%natslab heal" if unreachable[name].startswith("cut off") else "%natslab status"
        )
        if command not in commands:
            commands.append(command)
    return commands
