"""Resolve a server argument, which is a name or a role: leader(ORDERS), follower(ORDERS), meta.

A message about a server chosen by role gives both: "n2, the leader of ORDERS, is dead." The name varies
between runs, so a command passes such a line to `mark_varying`, and notebook tests mask it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

from natslab._util.server_roles import ROLE
from natslab._util.text import available_hint, command, join_names
from natslab.commands.common.quorum import explain_no_leader
from natslab.errors import CommandError, NobodyLeads
from natslab.runtime.session import current_lab

if TYPE_CHECKING:
    from natslab.runtime.lab import Lab, LabServer

#: The help text for a server argument.
SERVER_HELP = "a server name, leader(STREAM), leader(STREAM,CONSUMER), follower(STREAM), or meta"


@dataclass(frozen=True)
class ServerRef:
    """A lab server, and its `label`: its name, or the role or state by which it was chosen."""

    server: LabServer
    label: str

    @property
    def name(self) -> str:
        """The server's name."""
        return self.server.name

    @property
    def phrase(self) -> str:
        """The server as the subject of a sentence: "n2", or "n2, the leader of ORDERS," if chosen by role."""
        return self.name if self.label == self.name else f"{self.name}, {self.label},"


@dataclass(frozen=True)
class LinkEnd:
    """One end of a set of links: a server or a whole cluster.

    `label` is its name or the role by which it was chosen, and `names` lists its servers.
    """

    name: str  # of the server or cluster
    label: str
    names: tuple[str, ...]

    @property
    def phrase(self) -> str:
        """The server or cluster as the subject of a sentence: "n2", or "n2, the leader of ORDERS,"."""
        return self.name if self.label == self.name else f"{self.name}, {self.label},"


def resolve_link_end(spec: str, lab: Lab) -> LinkEnd:
    """Return the server or cluster that a name or role refers to; a server wins if both have the name.

    Raises CommandError if there is none, and NobodyLeads if the role is vacant.
    """
    clusters = lab.fleet.topology.clusters
    if spec in clusters and spec not in lab.fleet.servers:
        return LinkEnd(spec, spec, clusters[spec])
    if len(clusters) > 1 and spec not in lab.fleet.servers and not is_role(spec):
        names = [*clusters, *lab.fleet.servers]
        raise CommandError(
            f"This lab has no server or cluster named {spec!r}.",
            available_hint(names, len(names)),
        )
    server = resolve_server(spec, lab)
    return LinkEnd(server.name, server.label, (server.name,))


def is_role(spec: str) -> bool:
    """Return whether a server argument is a role, such as `meta` or `leader(ORDERS)`, and not a name."""
    return spec.lower() == "meta" or "(" in spec


def resolve_server(spec: str, lab: Lab | None = None) -> ServerRef:
    """Return the server that a name or role refers to, by default in the current lab.

    Raises CommandError if there is none, and NobodyLeads, with the reason, if the role is vacant.
    """
    lab = lab or current_lab()
    try:
        return _resolve_server(spec, lab)
    except NobodyLeads as e:
        raise explain_no_leader(lab.fleet, e) from None


def _resolve_server(spec: str, lab: Lab) -> ServerRef:
    """Return the lab server for a name or role; for `follower(…)` a running one is preferred.

    Raises CommandError for an invalid role or a group without followers, and NobodyLeads if the role is
    vacant.
    """
    if spec in lab.fleet.servers or not is_role(spec):
        return ServerRef(lab.server(spec), spec)
    if spec.lower() == "meta":
        return ServerRef(lab.server(lab.leader()), "the meta leader")
    match = ROLE.fullmatch(spec.strip())
    if match is None:
        raise CommandError(f"{spec!r} is not a valid way to specify a server.", f"Use {SERVER_HELP}.")
    role, stream, consumer = match[1].lower(), match[2], match[3]
    group = f"{stream} > {consumer}" if consumer else stream
    if role == "leader":
        return ServerRef(lab.server(lab.leader(stream, consumer)), f"the leader of {group}")
    followers = lab.followers(stream, consumer)
    if not followers:
        raise CommandError(
            f"{group} has no followers because its only replica is on {lab.leader(stream, consumer)}.",
            f"To add replicas, run: {command('%js stream edit', stream, flags='--replicas 3')}",
        )
    running = [name for name in followers if lab.fleet.servers[name].state in ("up", "lame duck")]
    return ServerRef(lab.server((running or followers)[0]), f"a follower of {group}")


def pick_server(spec: str | None, states: tuple[str, ...] = ()) -> ServerRef:
    """Return the server that `spec` refers to; if it is None, the only server, or the only one in `states`.

    Uses the current lab. Raises CommandError if several servers qualify, or none.
    """
    lab = current_lab()
    if spec is not None:
        return resolve_server(spec, lab)
    servers = list(lab.fleet.servers.values())
    candidates = [server.name for server in servers if server.state in states] if states else []
    if len(servers) == 1:
        return ServerRef(lab.server(servers[0].name), servers[0].name)
    if len(candidates) == 1:
        state = lab.fleet.servers[candidates[0]].state
        return ServerRef(lab.server(candidates[0]), f"which was {state}")
    if len(candidates) > 1:
        raise CommandError(
            f"This command could apply to more than one server: {join_names(candidates)} are "
            f"{format_states(lab, candidates)}.",
            "Specify the server you mean.",
        )
    raise CommandError("Specify a server.", available_hint(lab.fleet.servers))


def format_states(lab: Lab, names: list[str]) -> str:
    """Return the distinct states of these servers as a phrase, such as "down and frozen"."""
    return join_names(sorted({lab.fleet.servers[name].state for name in names}))
