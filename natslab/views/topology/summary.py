"""The topology view's headline, which states a problem or else the structure, and its explanatory note."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator

from natslab._util.text import format_int, format_interval, join_names, natural_key, pluralize, spell_number
from natslab.drawing.text import NOTE, SENTENCE, sanitize_text, short_name, text_width
from natslab.views._contract import describe_outage
from natslab.views.topology.labels import format_names, server_versions
from natslab.views.topology.sides import Group, links_between, partitions_of
from natslab.views.topology.state import Meta, Node, State, Wire, leader_of
from natslab.views.topology.visible import (
    Seen,
    build_topology,
    count_stored_since,
    count_subjects,
    hub_of,
    subjects_to_hub,
)
from natslab.views.topology.voters import count_reachable, find_voters

LINE_WIDTH = 852.0  # px
Summary = tuple[str, str]  # the headline and its note


def describe(state: State) -> tuple[str, str]:
    """Return the headline (a problem, or else the structure) and its note, without times or rates."""
    return summarize(build_topology(state))


def summarize(topo: Seen) -> tuple[str, str]:
    """Return the headline and note for the visible topology, covering up to two problems."""
    state = topo.state
    if not topo.nodes and state.of and state.nodes:
        return f"There is no server or cluster named {short_name(state.of[0])}.", describe_available(state)
    if state.is_attached:
        return _describe_external(topo)
    if describe_outage(state):
        return describe_outage(state), _recovery_hint(topo)
    if not topo.nodes:
        return "There are no servers yet.", "To start one: %natslab up"
    findings = list(_find_problems(topo)) or [_describe_healthy(topo)]
    sentence, notes = findings[0][0], [findings[0][1]]
    if len(findings) > 1 and text_width(f"{sentence} {findings[1][0]}", "t16") <= LINE_WIDTH:
        sentence = f"{sentence} {findings[1][0]}"
        notes.append(findings[1][1])
    note = ""
    for piece in filter(None, notes):
        if len(f"{note} {piece}") <= NOTE:
            note = f"{note} {piece}".strip()
    return sentence, note


_LINK_NOUNS = {"route": "route", "gateway": "gateway connection", "leafnode": "leafnode connection"}


def _describe_external(topo: Seen) -> Summary:
    """Return the headline and note for an external system, from its servers' reports.

    Missing links come from the doctor's findings, because only it knows which links are configured.
    """
    state = topo.state
    if not topo.nodes:
        return (
            "No server has reported yet.",
            "To see what these credentials can access: %natslab view overview",
        )
    clusters = [group.name for group in topo.groups if group.cluster]
    text = pluralize(len(topo.nodes), "server")
    text += f" in {format_names(clusters, 3)}" if len(clusters) == len(topo.groups) else ""
    text += (
        f"; {pluralize(topo.count, 'client is', 'clients are')} visible."
        if topo.count
        else "; no clients are visible."
    )
    if down := [node.name for node in topo.nodes if not node.live]:
        text = f"{format_names(down)} {_is_or_are(down)} not responding. {text}"
    note = "The links between the servers are not visible."
    if state.has_varz:
        kinds = Counter(wire.type for wire in topo.wires)
        links = [pluralize(kinds[kind], noun) for kind, noun in _LINK_NOUNS.items() if kinds[kind]]
        note = f"The servers report {join_names(links)}." if links else "The servers report no links."
    drawn = {name for wire in topo.wires if wire.type == "leafnode" for name in (wire.a, wire.b)}
    if hubs := [node.name for node in topo.nodes if node.leafnodes and node.name not in drawn]:
        note += f" There are leafnode connections on {format_names(hubs)}."
    if state.broken_links:
        text = f"A link is down on {format_names(state.broken_links)}. {text}"
    return text, note


def describe_available(state: State) -> str:
    """Return a hint that lists the existing clusters and single servers; "" if there are none."""
    available = {n.cluster or n.name for n in state.nodes.values() if n.state != "removed"}
    names = format_names(sorted(available, key=natural_key), 6) if available else ""
    return f"Available: {names}." if names else ""


def _recovery_hint(topo: Seen) -> str:
    """Return how to thaw a frozen server or restart the only down one; "" if neither applies."""
    frozen = [n.name for n in topo.nodes if n.state == "frozen"]
    if frozen:
        return (
            "Connections stay open but get no response. To resume the server: %natslab thaw "
            f"{short_name(frozen[0])}"
        )
    down = [n.name for n in topo.nodes if n.state == "down"]
    return f"To start it again: %natslab restart {short_name(down[0])}" if len(down) == 1 else ""


def _is_or_are(names: list[str]) -> str:
    """Return "is" for one name, otherwise "are"."""
    return "is" if len(names) == 1 else "are"


# --- problems -----------------------------------------------------------------------------------


def _find_problems(topo: Seen) -> Iterator[Summary]:
    """Yield a (headline, note) pair for each problem in the topology, worst first."""
    covered: set[str] = set()
    for group in topo.groups:
        yield from _describe_partition(topo, group, covered)
    yield from _describe_strays(topo)
    yield from _describe_gateways(topo, covered)
    yield from _describe_cut_leafs(topo, covered)
    remaining = [w for w in topo.wires if w.blocked and w.key not in covered]
    if remaining:
        yield _describe_blocked(remaining)
    yield from _describe_servers(topo)
    yield from _describe_meta(topo)
    slow = [w for w in topo.wires if w.state == "delayed"]
    if slow:
        pair = f"between {short_name(slow[0].a)} and {short_name(slow[0].b)}"
        suffix = f" and on {pluralize(len(slow) - 1, 'more link')}" if len(slow) > 1 else ""
        note = "The delay applies in each direction, so a round trip is delayed by twice as much."
        yield f"Traffic {pair}{suffix} is delayed by {format_interval(slow[0].delay)}.", note
    lost = sum(c.lost for c in topo.state.clients.values())
    if lost:
        yield f"{pluralize(lost, 'client is', 'clients are')} trying to reconnect.", ""
    if (mixed := server_versions(topo.nodes))[1:]:
        yield (
            f"The servers run versions {format_names(mixed)}.",
            "Use a new feature only after every server supports it.",
        )


def blocked_state(wires: list[Wire]) -> str:
    """Return "held" if all the links are held, otherwise "cut"."""
    return "held" if all(w.state == "held" for w in wires) else "cut"


def _describe_partition(topo: Seen, group: Group, covered: set[str]) -> Iterator[Summary]:
    """Yield a headline and note if the cluster is partitioned, adding its blocked links to `covered`."""
    sides = partitions_of(group, topo.wires) if group.cluster else []
    if len(sides) < 2:
        return
    inside = [w for w in topo.wires if w.blocked and w.a in group.names and w.b in group.names]
    covered.update(w.key for w in inside)
    small, large = sides[-1], sides[0]
    others = format_names(large) if len(format_names(large)) <= SENTENCE // 2 else "the rest of the cluster"
    text = f"{format_names(small)} {_is_or_are(small)} cut off from {others}."
    if len(sides) > 2:
        parts = join_names([format_names(side, 3) for side in sides])
        text = f"{short_name(group.name)} is split into {len(sides)} partitions: {parts}."
        if len(sides) > 4 or len(text) > SENTENCE:
            text = f"{short_name(group.name)} is split into {len(sides)} partitions."
    elif blocked_state(inside) == "held":
        text = f"{format_names(small)} cannot reach {others} because the links are held."
    yield text, _describe_sides(topo, group, sides)


def _describe_sides(topo: Seen, group: Group, sides: list[list[str]]) -> str:
    """Return a note on which partition of a cluster has a majority of the meta group."""
    voters = find_voters(topo, group)
    for names in map(voters.running, sides):
        if voters.is_majority(len(names)):
            unit = "" if voters.noun == "server" else f" {voters.noun}s"
            return (
                f"{format_names(names)} {_is_or_are(names)} a majority "
                f"({len(names)} of {voters.size}{unit}), so JetStream works only on that side."
            )
    if not voters.nodes or voters.running() != voters.running(group.names):  # other clusters vote too
        return "Core NATS works within each partition."
    return (
        f"No partition has a majority of the {voters.size} {voters.noun}s, so JetStream stalls. Core NATS "
        "works within each."
    )


def _describe_strays(topo: Seen) -> Iterator[Summary]:
    """Yield a headline and note for each group that reports a different cluster name than configured."""
    for group in topo.groups:
        expected = sorted({n.cluster for n in group.nodes if n.cluster != group.name}, key=natural_key)
        if not group.cluster or not expected:
            continue
        names, verb = format_names(group.names), "reports" if len(group.nodes) == 1 else "report"
        where = f"cluster {short_name(group.name)}, not in {short_name(expected[0])}"
        count = sum(g.cluster for g in topo.groups)
        note = "Routes require the same cluster name on every server. To check: %natslab conf"
        pronoun = "it is" if len(group.nodes) == 1 else "they are"
        yield (
            f"{names} {verb} that {pronoun} in {where}, so there are {spell_number(count)} clusters.",
            f"{note} {short_name(group.names[0])}",
        )


def _describe_gateways(topo: Seen, covered: set[str]) -> Iterator[Summary]:
    """Yield a headline and note per cluster or pair with blocked gateways; add the links to `covered`."""
    core = [g for g in topo.groups if not g.leaf]
    for a in core if len(core) > 2 else []:
        others = [b for b in core if b is not a]
        wires = [w for b in others for w in links_between(topo.wires, a, b)]
        if wires and all(w.state == "cut" for w in wires):
            note = "" if covered & {w.key for w in wires} else _describe_majority(topo, a)
            covered.update(w.key for w in wires)
            yield (
                f"{short_name(a.name)} is cut off from {format_names([b.name for b in others], 3)}.",
                note,
            )
    for i, a in enumerate(core):
        for b in core[i + 1 :]:
            wires = [w for w in links_between(topo.wires, a, b) if w.type == "gateway"]
            blocked = [w for w in wires if w.blocked]
            if all(w.key in covered for w in blocked):
                continue
            covered.update(w.key for w in blocked)
            names = f"{short_name(a.name)} and {short_name(b.name)}"
            if len(blocked) < len(wires):
                are = "is" if len(blocked) == 1 else "are"
                text = f"{len(blocked)} of {len(wires)} links between {names} {are} {blocked_state(blocked)}."
                yield text, "The gateways can still use the remaining links."
            elif blocked_state(blocked) == "held":
                yield (
                    f"{names} cannot reach each other because the gateway links are held.",
                    _describe_majority(topo, a),
                )
            else:
                yield f"{names} are cut off from each other.", _describe_majority(topo, a)


def _describe_majority(topo: Seen, cluster: Group) -> str:
    """Return a note on which clusters have a meta group majority; "" without JetStream or if filtered."""
    voters = find_voters(topo, cluster)
    total = f"{voters.size} {voters.noun}s"
    core = [g for g in topo.groups if not g.leaf and find_voters(topo, g) == voters]
    votes = {g.name: count_reachable(topo, g) for g in core}
    quorate = [name for name, n in votes.items() if voters.is_majority(n)]
    if topo.state.of or not voters.nodes:  # a filter hides links, so reachability is unknown
        return ""
    if not quorate:
        subject = "Neither" if len(core) == 2 else "No side"
        return f"{subject} has a majority of the {total}, so streams cannot be created or changed."
    if {votes[name] for name in quorate} != {
        sum(len(voters.running(g.names)) for g in core if g.name in quorate)
    }:
        return (
            "Clusters do not relay for each other. Stream changes work only where the meta leader is "
            "reachable."
        )
    subject = f"{format_names(quorate, 3)} {'have' if quorate[1:] else 'has'}"
    return f"{subject} {votes[quorate[0]]} of {total}, so streams can be created or changed only there."


def _describe_cut_leafs(topo: Seen, covered: set[str]) -> Iterator[Summary]:
    """Yield a headline and note for each leafnode cut off from its hub, adding its links to `covered`."""
    for leaf in [g for g in topo.groups if g.leaf]:
        hub = hub_of(topo, leaf)
        wires = links_between(topo.wires_of(leaf), leaf, hub) if hub is not None else []
        blocked = [w for w in wires if w.blocked]
        if hub is None or not blocked or len(blocked) < len(wires):
            continue
        covered.update(w.key for w in blocked)
        leaf_name, hub_name, lost = (
            short_name(leaf.name),
            short_name(hub.name),
            subjects_to_hub(blocked[0]),
        )
        detail = ""
        if 0 < len(lost) < 3:
            names = join_names([short_name(subject) for subject in lost])
            detail = f": {names} no longer {'reaches' if len(lost) == 1 else 'reach'} {hub_name}"
        elif lost:
            subjects = count_subjects(lost).format("subject")
            detail = f": {subjects}, such as {short_name(lost[0])}, no longer reach {hub_name}"
        text = f"{leaf_name} is cut off from {hub_name}{detail}."
        if blocked_state(blocked) == "held":
            text = f"{leaf_name} cannot reach {hub_name} because the link is held."
        count = count_stored_since(topo.state, blocked[0])
        note = "Its clients can still exchange messages with each other."
        if leaf.domain and leaf.domain != hub.domain:
            since = f" ({format_int(count)} since the link went down)" if count > 0 else ""
            note = f"Its own JetStream domain continues to store messages{since}."
        yield text if len(text) <= SENTENCE else f"{leaf_name} is cut off from {hub_name}.", note


def _describe_blocked(wires: list[Wire]) -> Summary:
    """Return the headline and note for cut or held links that do not partition anything."""
    wire = wires[0]
    a, b = short_name(wire.a), short_name(wire.b)
    note = f"Routes do not relay, so clients on {a} and {b} cannot exchange messages."
    if len(wires) > 1:
        mixed = {w.state for w in wires} == {"cut", "held"}
        status = "cut or held" if mixed else wire.state
        return f"{len(wires)} links are {status}.", note if wire.type == "route" else ""
    return f"The link between {a} and {b} is {wire.state}.", note if wire.type == "route" else ""


def _describe_survivors(topo: Seen, group: Group) -> str:
    """Return a note on whether a majority of a cluster's meta group is running; "" without JetStream."""
    voters = find_voters(topo, group)
    if not voters.nodes:
        return ""
    alive = len(voters.running())
    start = f"{alive} of {voters.size} {voters.noun}s {'is' if alive == 1 else 'are'} still running, which is"
    if not voters.is_majority(alive):
        return f"{start} not a majority, so JetStream stalls."
    margins: Counter[str] = Counter()  # stream -> its running replicas less the others
    for node in voters.nodes:
        margins.update(dict.fromkeys(topo.state.kept.get(node.name, ()), 1 if node.live else -1))
    if min(margins.values(), default=1) <= 0:
        return f"{start} a majority, but a stream also needs most of its own replicas."
    return f"{start} a majority, so JetStream can keep working."


def _describe_servers(topo: Seen) -> Iterator[Summary]:
    """Yield a headline and note per abnormal server state: down, frozen, lame duck, starting."""
    labels = {"lame duck": "in lame duck mode", "starting": "starting", "down": "down", "frozen": "frozen"}
    by_state: dict[str, list[Node]] = {}
    for node in topo.nodes:
        if node.state in labels:
            by_state.setdefault(node.state, []).append(node)
    for state in ("down", "frozen", "lame duck", "starting"):
        nodes = by_state.get(state, [])
        if not nodes:
            continue
        names = [n.name for n in nodes]
        note = ""
        group = next(g for g in topo.groups if nodes[0] in g.nodes)
        if state == "frozen":
            note = "A frozen server keeps its connections open, so the failure is not detected immediately."
        elif state == "lame duck":
            note = "In lame duck mode, a server disconnects its clients gradually and then shuts down."
        elif state == "down" and group.cluster and len(group.nodes) > 1:
            note = _describe_survivors(topo, group)
        yield f"{format_names(names)} {_is_or_are(names)} {labels[state]}.", note


def _describe_meta(topo: Seen) -> Iterator[Summary]:
    """Yield a headline and note for each meta group without a working leader; none if filtered."""
    for domain, meta in topo.state.meta.items():
        groups = [g for g in topo.groups if g.cluster and g.domain == domain]
        if groups and (meta.lost or not any(topo.leads(g) for g in groups)) and not topo.state.of:
            if not meta.lost and leader_of(topo.state, domain):
                yield (
                    "The meta group is waiting for a new leader.",
                    "Streams cannot be created or changed until one is elected.",
                )
            else:
                yield _describe_leaderless(topo, groups[0], meta)


def _describe_leaderless(topo: Seen, group: Group, meta: Meta) -> Summary:
    """Return the headline and note for a meta group that has lost its leader or not yet elected one."""
    voters = find_voters(topo, group)
    if meta.has_had_leader or meta.lost or not voters.is_majority(len(voters.running())):
        return "The meta group has no leader.", "Streams cannot be created or changed until one is elected."
    if voters.size == 1:
        return "Clustered JetStream is waiting for a second server.", "To add one: %natslab add"
    return (
        "The servers are electing a leader for JetStream's meta group.",
        "The meta leader manages streams, so none can be created or changed until it is elected.",
    )


# --- healthy topologies -------------------------------------------------------------------------


def _describe_healthy(topo: Seen) -> Summary:
    """Return the headline and note for a topology without problems: its structure and client count."""
    leafs = [g for g in topo.groups if g.leaf]
    core = [g for g in topo.groups if not g.leaf]
    clusters = [g for g in core if g.cluster]
    if leafs and core:
        hubs = {hub.name for hub in (hub_of(topo, g) for g in leafs) if hub is not None}
        names, reach = (
            format_names([g.name for g in leafs], 3),
            "is connected to" if len(leafs) == 1 else "are connected to",
        )
        hub = short_name(next(iter(hubs))) if len(hubs) == 1 else "their hubs"
        connected = all(any(w.there for w in topo.wires_of(g)) for g in leafs)
        if not connected:
            reach = "is not connected to" if len(leafs) == 1 else "are not all connected to"
        note = "A leafnode opens the connection. Only subjects that the other side has interest in cross it."
        return f"{names} {reach} {hub}{_clients_clause(topo)}.", note if connected else _disconnect_reason(
            topo
        )
    if len(clusters) > 1:
        names = format_names([g.name for g in clusters], 3)
        if any(w.type == "gateway" and w.there for w in topo.wires):
            note = "A gateway forwards only the subjects that the other cluster has interest in."
            return f"{names} are connected by gateways{_clients_clause(topo)}.", note
        return (
            f"{names} are {len(clusters)} clusters that are not connected to each other.",
            _disconnect_reason(topo),
        )
    if clusters and len(clusters[0].nodes) > 1:
        return _describe_mesh(topo, clusters[0])
    name, count = short_name(topo.nodes[0].name), topo.count
    if len(topo.nodes) > 1:
        return (
            f"{pluralize(len(topo.nodes), 'server')} are running but not linked to each "
            f"other{_clients_clause(topo)}.",
            "",
        )
    if not count:
        return (
            f"One server, {name}, is running with no clients.",
            "To connect one: %nats sub 'orders.>' --as billing",
        )
    note = "Clients never connect to each other; all messages go through the server."
    return f"One server, {name}, is running with {pluralize(count, 'client')}.", note


def _describe_mesh(topo: Seen, group: Group) -> Summary:
    """Return the headline and note for a single cluster: its size and whether all routes are up."""
    size, name = len(group.nodes), short_name(group.name)
    routes = [w for w in topo.wires if w.type == "route"]
    if not routes:
        return f"Cluster {name} has {size} servers{_clients_clause(topo)}.", ""
    connected, mesh = sum(w.there for w in routes), size * (size - 1) // 2
    if topo.state.of and connected < mesh:
        return f"{size} servers from cluster {name} are shown{_clients_clause(topo)}.", ""
    if connected < mesh:
        note = _disconnect_reason(topo) or "Every server opens a route to every other server."
        return (
            f"{size} servers have {connected} of {pluralize(mesh, 'route')} "
            f"established{_clients_clause(topo)}.",
            note,
        )
    peers = "a route" if size == 2 else "a full mesh of routes"
    note = "Servers do not relay for each other, so a message crosses at most one route."
    return f"{size} servers are linked by {peers}{_clients_clause(topo)}.", note


def _clients_clause(topo: Seen) -> str:
    """Return the headline's ending: "; 2 clients are connected" or the like for none."""
    count = topo.count
    return (
        f"; {pluralize(count, 'client is', 'clients are')} connected"
        if count
        else "; no clients are connected"
    )


def _disconnect_reason(topo: Seen) -> str:
    """Return the first known reason why a link is not connected, as a sentence; "" if there is none."""
    text = sanitize_text(next((w.why for w in topo.wires if not w.there and w.why), ""))
    return f"{text[0].upper()}{text[1:]}." if text else ""
