"""The topology view as a table."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from natslab._util.text import format_int, join_names, pluralize
from natslab.drawing.text import sanitize_text
from natslab.views._contract import Table
from natslab.views.topology.labels import format_link_state, format_names, format_totals
from natslab.views.topology.sides import Group, partitions_of
from natslab.views.topology.state import Node, State, Wire
from natslab.views.topology.summary import blocked_state, describe_available, summarize
from natslab.views.topology.visible import (
    Seen,
    account_names,
    build_topology,
    count_stored_since,
    count_subjects,
    gateway_bundles,
    single_links,
    subjects_to_hub,
    total_rates,
)
from natslab.views.topology.voters import count_reachable, find_voters


def table(state: State) -> Table:
    """Return a table with a row per server, gateway bundle, link and account, and a totals row.

    Without visible servers it is empty, or has one row saying that the filter matches nothing.
    """
    result = Table(columns=["name", "kind", "state", "clients", "per second", "note"], rows=[], keys=[])
    topo = build_topology(state)

    def add_row(key: str, *cells: str) -> None:
        result.rows.append([sanitize_text(c) for c in cells])
        result.keys.append(key)

    if not topo.nodes:
        if state.of and state.nodes:
            add_row("nothing/", state.of[0], "", "not found", "", "", describe_available(state))
        return result

    for box in topo.plan.boxes:
        for node in box.nodes:
            clients = format_int(len(topo.clients(node.name))) if node.state != "removed" else ""
            notes = "; ".join(_server_notes(topo, box.group, node))
            add_row(f"srv/{node.name}", node.name, _format_kind(box.group), node.state, clients, "", notes)
    for a, b, wires in gateway_bundles(topo):
        connected = sum(w.there for w in wires)
        name, rates = f"{a.name} – {b.name}", _format_rates(topo, *wires)
        note = pluralize(connected, "connection")
        add_row(f"gw/{a.name}>{b.name}", name, "gateways", _format_gateways(wires), "", rates, note)
    for wire in single_links(topo):
        add_row(
            wire.key, f"{wire.a} – {wire.b}", wire.type, format_link_state(wire), "",
            _format_rates(topo, wire), ", ".join(_link_notes(state, wire)),
        )  # fmt: skip
    counts = Counter(client.account for node in topo.nodes for client in topo.clients(node.name))
    for name in account_names(state):
        add_row(
            f"acct/{name}", name, "account", "", format_int(counts[name]), "", _format_imports(state, name)
        )
    add_row("total/", "all", "", "", format_int(topo.count), "", ", ".join(_total_notes(topo)))
    return result


def _format_gateways(wires: list[Wire]) -> str:
    """Return the state of a gateway bundle: "1 of 4 cut", its delay, "open" or "not connected"."""
    blocked, slow = [w for w in wires if w.blocked], [w for w in wires if w.state == "delayed"]
    if blocked:
        return f"{len(blocked)} of {len(wires)} {blocked_state(blocked)}"
    if slow:
        return format_link_state(slow[0])
    return "open" if any(w.there for w in wires) else "not connected"


def _format_kind(group: Group) -> str:
    """Return the "kind" cell for a group's servers: "server in <cluster>", "leafnode" or "server"."""
    if group.cluster:
        return f"server in {group.name}"
    return "leafnode" if group.leaf else "server"


def _server_notes(topo: Seen, group: Group, node: Node) -> Iterator[str]:
    """Yield the notes for a server's row: meta leadership, reported cluster, leafnodes, domain, clients."""
    if topo.leads(group) == node.name:
        yield "meta leader"
    if node.says and node.says != node.cluster:
        yield f"reports cluster {node.says}"
    if node.leafnodes:
        yield pluralize(node.leafnodes, "leafnode connection")
    if node.domain:
        yield f"domain {node.domain}"
    names = [c.label for c in topo.clients(node.name)]
    if names and node.state != "removed":
        yield format_names(names)


def _link_notes(state: State, wire: Wire) -> Iterator[str]:
    """Yield the notes for a link's row: subjects sent to the hub, stored messages, why it is down."""
    subjects = subjects_to_hub(wire)
    if subjects:
        prefix = f"{count_subjects(subjects).format('subject')} such as " if len(subjects) > 4 else ""
        yield f"{prefix}{join_names(subjects[:4])} to {wire.b}"
    if 2 < len(subjects) < 5:
        yield pluralize(len(subjects), "subject")
    if count_stored_since(state, wire) > 0:
        yield f"{format_int(count_stored_since(state, wire))} stored since the link went down"
    if wire.why:
        yield wire.why


def _format_rates(topo: Seen, *wires: Wire) -> str:
    """Return the links' messages per second as "12 →, 3 ←"; "" if they are not measured."""
    rates = total_rates(topo, *wires)
    if rates is None:
        return ""
    forward, back = (format_int(round(r)) for r in rates)
    return f"{forward} →, {back} ←"


def _format_imports(state: State, name: str) -> str:
    """Return an account's first four imports as text, with the number of the others; "" if it has none."""
    account = state.accounts.get(name)
    imports = account.imports if account is not None else []
    listed = ", ".join(f"{kind} {subject} from {exporter}" for kind, exporter, subject, _ in imports[:4])
    return listed + f" and {format_int(len(imports) - 4)} more" * (len(imports) > 4)


def _total_notes(topo: Seen) -> Iterator[str]:
    """Yield the notes for the totals row, including every headline number that is in no other row."""
    yield format_totals(topo)
    hidden = [n.name for n in topo.nodes if n.name not in topo.plan.places]
    if hidden:
        yield f"{pluralize(len(hidden), 'server')} not shown: {join_names(hidden)}"
        yield " ".join(summarize(topo))
    clusters = [g for g in topo.groups if g.cluster]
    blocked = [w for w in topo.wires if w.blocked]
    if len(clusters) > 1:
        yield f"{len(clusters)} clusters"
    if clusters and len(topo.groups) > 1:
        yield ", ".join(f"{len(group.nodes)} in {group.name}" for group in clusters)
    meta_groups = {}
    for group in clusters:
        sides, voters = partitions_of(group, topo.wires), find_voters(topo, group)
        if voters.nodes:
            meta_groups[voters.nodes[0].domain, voters.nodes[0].name] = voters
        if len(sides) > 1:
            sizes = join_names([str(len(voters.running(side))) for side in sides])
            unit = "" if voters.noun == "server" else f" {voters.noun}s"
            votes = f": {sizes} of {voters.size}{unit}" if voters.nodes else ""
            yield f"{group.name} in {len(sides)} partitions{votes}"
        elif voters.nodes and any(w.type == "gateway" for w in blocked):
            yield f"{group.name} reaches {pluralize(count_reachable(topo, group), voters.noun)}"
    for _, voters in sorted(meta_groups.items()):
        if len(voters.running()) < voters.size or any(w.type == "gateway" for w in blocked):
            yield f"{len(voters.running())} of {voters.size} in the meta group"
    routes = [w for w in topo.wires if w.type == "route"]
    connected = sum(w.there for w in routes)
    size = len(clusters[0].nodes) if len(clusters) == 1 else 0
    # Only the system account's VARZ shows the routes of an external system.
    routes_known = not topo.state.is_attached or topo.state.has_varz
    if routes_known and connected < size * (size - 1) // 2:
        yield f"{connected} of {size * (size - 1) // 2} routes"
    if blocked:
        yield f"{pluralize(len(blocked), 'link')} {blocked_state(blocked)}"
    lost = sum(c.lost for c in topo.state.clients.values())
    if lost:
        yield f"{pluralize(lost, 'client')} reconnecting"
    slow = [w for w in topo.wires if w.state == "delayed"]
    if len(slow) > 1:
        yield f"{len(slow)} links delayed"
