"""Short words of the topology view: names, states, ages."""

from __future__ import annotations

from collections.abc import Iterable

from natslab._util.text import count_of, interval, listed
from natslab.drawing.text import plain, short_name
from natslab.views.topology.seen import Seen, hub_of
from natslab.views.topology.sides import Group, in_reach, voters
from natslab.views.topology.state import Node, Wire

LINKS = {"route": "route", "gateway": "gateway connection", "leafnode": "leafnode connection"}


def named(names: list[str], most: int = 4) -> str:
    """Servers in a sentence."""
    shown = [short_name(n, 20) for n in names[:most]]
    more = len(names) - len(shown)
    return listed([*shown, f"{more} more"] if more > 0 else shown)


def inside(group: Group, name: str) -> str:
    """A server's name inside its cluster: n1 for EAST-n1."""
    return plain((name.removeprefix(f"{group.name}-") if group.cluster else name) or name)


def versions(nodes: Iterable[Node]) -> list[str]:
    """The versions of nats-server among them; several during a rolling upgrade."""
    return sorted({node.version for node in nodes if node.version and node.state != "removed"})


def title_of(group: Group) -> tuple[str, str]:
    """The name of a panel, and a word beside it."""
    if group.cluster:
        return plain(group.name), ""
    if group.domain:
        return plain(group.domain), "domain"
    return ("leafnode" if group.leaf else "server"), ""


def notes_of(all_: Seen, group: Group) -> list[str]:
    """What stands under the name of a panel, the most important first."""
    if not group.cluster:
        if group.leaf:
            hub = hub_of(all_, group)
            dials = [f"dials {plain(hub.name)}"] if hub is not None else []
            if all_.state.foreign and not group.nodes[0].version:  # only its link names it
                return ["sends no reports", *dials]
            return ["leafnode" if group.domain else "no domain", *dials]
        version = group.nodes[0].version
        return (
            ["hub"] if any(g.leaf for g in all_.groups) else [f"version {plain(version)}"] if version else []
        )
    out = [count_of(len(group.nodes), "server")]
    if not group.leaf and not all_.state.of and any(w.type == "gateway" and w.blocked for w in all_.wires):
        votes = in_reach(group, [g for g in all_.groups if not g.leaf], all_.wires)
        count = voters(group.domain, all_.groups)
        if votes < count and any(node.live for node in group.nodes):
            out = ["meta majority" if 2 * votes > count else "no meta majority", f"{votes} of {count}"]
    if any(n.cluster != group.name for n in group.nodes):
        says = "says" if len(group.nodes) == 1 else "say"
        out.insert(0, f"{named(group.names)} {says} cluster {plain(group.name)}")
    if versions(group.nodes)[1:]:
        out.append("mixed versions")
    if all_.leads(group):
        out.append(f"{inside(group, all_.leads(group))} leads meta")
    if group.domain and group.domain != group.name:
        out.append(f"domain {plain(group.domain)}")
    return out


def standing(wire: Wire) -> str:
    """What a wire does, in a few words."""
    if wire.state == "delayed":
        return f"delayed {interval(wire.delay)}"
    if wire.blocked:
        return wire.state
    return "open" if wire.there else "not connected"


def totals(all_: Seen) -> str:
    """How many of everything."""
    counts = [count_of(len(all_.nodes), "server")]
    for type_, one in LINKS.items():
        if any(w.type == type_ for w in all_.wires):
            counts.append(count_of(sum(w.there and w.type == type_ for w in all_.wires), one))
    return ", ".join(counts)
