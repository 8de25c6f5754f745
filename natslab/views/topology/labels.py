"""Short texts of the topology view: server names, panel titles and notes, link states and totals."""

from __future__ import annotations

import re
from collections.abc import Iterable

from natslab._util.text import format_interval, join_names, pluralize
from natslab.drawing.text import sanitize_text, short_name, text_width
from natslab.views.topology.plan import Box
from natslab.views.topology.sides import Group
from natslab.views.topology.state import Node, Wire
from natslab.views.topology.visible import Seen, hub_of
from natslab.views.topology.voters import count_reachable, find_voters

LINK_NOUNS = {"route": "route", "gateway": "gateway connection", "leafnode": "leafnode connection"}


def format_names(names: list[str], limit: int = 4) -> str:
    """Return names as a phrase, with those beyond `limit` counted, e.g. "n1, n2 and 3 more"."""
    shown = [short_name(n) for n in names[:limit]]
    omitted = len(names) - len(shown)
    return join_names([*shown, f"{omitted} more"] if omitted > 0 else shown)


def local_name(group: Group, name: str) -> str:
    """Return a server's name without its cluster prefix, e.g. "n1" for "EAST-n1".

    The prefix stays if only a number follows it, as in "nats-0".
    """
    rest = name.removeprefix(f"{group.name}-") if group.cluster and group.name else name
    return sanitize_text(rest if rest and not rest.isdecimal() else name)


def tag_servers(box: Box, radius: float) -> dict[str, str]:
    """Return the text for the circle of each of a panel's servers: its name if all fit, else a short tag."""
    names = {node.name: local_name(box.group, node.name) for node in box.nodes}
    endings = {name: re.split(r"[-_. ]", text)[-1] for name, text in names.items()}
    initials = {
        name: text[:1].upper() + text[len(text.rstrip("0123456789")) :] for name, text in names.items()
    }
    for tags in (names, endings, initials) if box.group.cluster else (names, initials):
        fits = all(tag and text_width(tag, "t12") <= 2 * radius - 4 for tag in tags.values())
        if fits and len(set(tags.values())) == len(tags):
            return tags
    return {name: chr(ord("A") + i) for i, name in enumerate(names)}


def server_versions(nodes: Iterable[Node]) -> list[str]:
    """Return the sorted distinct nats-server versions of the servers that are not removed."""
    return sorted({node.version for node in nodes if node.version and node.state != "removed"})


def panel_title(group: Group) -> tuple[str, str]:
    """Return a panel's title and its suffix, which is "domain" if the title is a domain, else ""."""
    if group.cluster:
        return sanitize_text(group.name), ""
    if group.domain:
        return sanitize_text(group.domain), "domain"
    return ("leafnode" if group.leaf else "server"), ""


def panel_notes(topo: Seen, group: Group) -> list[str]:
    """Return the notes under a panel's title (size, meta leader, domain, ...), most important first."""
    if not group.cluster:
        if group.leaf:
            hub = hub_of(topo, group)
            dials = [f"connects to {sanitize_text(hub.name)}"] if hub is not None else []
            if topo.state.is_attached and not group.nodes[0].version:  # known only from its link
                return ["not reporting", *dials]
            return ["leafnode" if group.domain else "no domain", *dials]
        version = group.nodes[0].version
        return (
            ["hub"]
            if any(g.leaf for g in topo.groups)
            else [f"version {sanitize_text(version)}"]
            if version
            else []
        )
    notes = [pluralize(len(group.nodes), "server")]
    if not group.leaf and not topo.state.of and any(w.type == "gateway" and w.blocked for w in topo.wires):
        votes, voters = count_reachable(topo, group), find_voters(topo, group)
        if votes < voters.size and any(node.live for node in group.nodes):
            notes = [
                "meta quorum" if voters.is_majority(votes) else "no meta quorum",
                f"{votes} of {voters.size}",
            ]
    if any(n.cluster != group.name for n in group.nodes):
        verb = "reports" if len(group.nodes) == 1 else "report"
        notes.insert(0, f"{format_names(group.names)} {verb} cluster {sanitize_text(group.name)}")
    if server_versions(group.nodes)[1:]:
        notes.append("mixed versions")
    if topo.leads(group):
        notes.append(f"meta leader {local_name(group, topo.leads(group))}")
    if group.domain and group.domain != group.name:
        notes.append(f"domain {sanitize_text(group.domain)}")
    return notes


def format_link_state(wire: Wire) -> str:
    """Return a link's state: "open", "not connected", "cut", "held" or e.g. "delayed 200 ms"."""
    if wire.state == "delayed":
        return f"delayed {format_interval(wire.delay)}"
    if wire.blocked:
        return wire.state
    return "open" if wire.there else "not connected"


def format_totals(topo: Seen) -> str:
    """Return the number of servers and of connected links per type, e.g. "3 servers, 3 routes"."""
    counts = [pluralize(len(topo.nodes), "server")]
    for type_, noun in LINK_NOUNS.items():
        if any(w.type == type_ for w in topo.wires):
            counts.append(pluralize(sum(w.there and w.type == type_ for w in topo.wires), noun))
    return ", ".join(counts)
