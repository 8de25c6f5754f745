"""Fold tape events into the state of the topology view."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import msgspec

from natslab._util.text import natural_key
from natslab.drawing.text import short_name
from natslab.tape.event import Conn, Event, Hop, Leader, Link, Pub, Quorum, Server, Snap, Store
from natslab.tape.overview import Overview
from natslab.views._contract import fold_common
from natslab.views.topology.state import (
    INTERNAL_ACCOUNTS,
    MAX_ACCOUNTS,
    MAX_REMOVED,
    MAX_SAMPLES,
    MAX_STEPS,
    MAX_STREAMS,
    Account,
    Client,
    Meta,
    Node,
    Sample,
    State,
    Step,
    Wire,
    find_wire,
    leader_of,
)

META = "_meta_"
LINK_TYPES = {"routez": "route", "gatewayz": "gateway", "leafz": "leafnode"}
#: Prefixes of the internal subjects that every leafnode subscribes to.
INTERNAL_PREFIXES = ("$", "_INBOX", "_NATSLAB", "_GR_", "_R_")


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Server):
        _handle_server(state, event)
    elif isinstance(event, Link):
        _handle_link(state, event)
    elif isinstance(event, Conn):
        _handle_connection(state, event)
    elif isinstance(event, Pub) and event.dry:
        state.dry_runs = [*state.dry_runs[-MAX_STEPS:], event.id]
    elif isinstance(event, Hop) and event.id not in state.dry_runs:
        _handle_hop(state, event)
    elif isinstance(event, Leader):
        if event.group == META:
            _handle_leader(state, event)
    elif isinstance(event, Quorum):
        if event.group == META:
            _ensure_meta(state, event.place).lost = event.lost
    elif isinstance(event, Store):
        _handle_store(state, event)
    elif isinstance(event, Snap):
        _handle_snapshot(state, event)


def step(state: State) -> str:
    """Return a few words for the latest change of a server, link or client."""
    return state.change


def _handle_server(state: State, event: Server) -> None:
    """Add or update a server in `state.nodes`.

    Unless it is live or frozen, drop its reports. A removed server stays in `nodes`, but loses its clients
    and unmanaged links. Beyond MAX_REMOVED of those, the one that was removed first is forgotten.
    """
    node = state.nodes.get(event.name)
    if node is None:
        if event.state == "removed":
            return
        node = state.nodes[event.name] = Node(name=event.name, since=event.t)
    if event.state != node.state:
        node.since = event.t
        if event.state != "starting":
            state.change = f"{short_name(event.name)} is {event.state}"
    node.state = event.state
    node.cluster, node.domain = event.cluster or node.cluster, event.domain or node.domain
    node.version = event.version or node.version
    node.supercluster = event.supercluster or node.supercluster
    if event.jetstream is not None:
        node.jetstream = event.jetstream
    if not node.live and event.state != "frozen":
        # Its reports are out of date now.
        node.says, node.meta_peers = "", []
        for peers in state.reports.pop(event.name, {}).values():
            _withdraw_reports(state, event.name, peers)
        for meta in state.meta.values():
            meta.reported_leaders.pop(event.name, None)
    if event.state == "removed":
        for label in [c.label for c in state.clients.values() if c.place == event.name]:
            del state.clients[label]
        for key in [k for k, w in state.wires.items() if event.name in (w.a, w.b) and not w.is_managed]:
            del state.wires[key]
        state.kept.pop(event.name, None)
        state.listed.pop(event.name, None)
        removed = [each for each in state.nodes.values() if each.state == "removed"]
        if len(removed) > MAX_REMOVED:
            del state.nodes[min(removed, key=lambda each: each.since).name]


def _withdraw_reports(state: State, server: str, peers: Iterable[str]) -> None:
    """Record that a server no longer reports its links to `peers`. Forget those to an unknown server."""
    for peer in peers:
        if wire := find_wire(state, server, peer):
            wire.reported_by.pop(server, None)
            if not (peer in state.nodes or wire.is_managed):
                del state.wires[f"{wire.a}>{wire.b}"]


def _handle_link(state: State, event: Link) -> None:
    """Add, update or remove a managed link; when it becomes blocked, save the leaf's stream sequences.

    They are cleared when it reopens. A new link replaces one in the opposite direction and takes over its
    reports.
    """
    key = f"{event.a}>{event.b}"
    if event.state == "removed":
        state.wires.pop(key, None)
        return
    wire = state.wires.get(key)
    if wire is None:
        reverse = state.wires.pop(f"{event.b}>{event.a}", None)
        wire = state.wires[key] = Wire(a=event.a, b=event.b, since=event.t)
        if reverse is not None:
            wire.reported_by, wire.subjects, wire.account = (
                reverse.reported_by,
                reverse.subjects,
                reverse.account,
            )
    if event.connected and not wire.connected:
        state.change = "servers connect"
    if event.state != wire.state:
        state.change = "link healed" if event.state == "open" else f"link {event.state}"
        wire.since = event.t
        if event.state == "cut":
            state.steps = []
        passes = event.state in ("open", "delayed")
        if passes or not wire.blocked:
            wire.before = {} if passes else dict(state.kept.get(event.a, {}))
            wire.interrupted_at = event.t
    wire.is_managed, wire.type, wire.state = True, event.type, event.state
    wire.delay, wire.connected, wire.why = event.delay, event.connected, event.why


def _handle_connection(state: State, event: Conn) -> None:
    """Add or update a client from a connection event; remove a closed one, but only flag a lost one.

    In a lab, ignore the internal accounts.
    """
    if event.account in INTERNAL_ACCOUNTS and not state.is_attached:
        return
    client = state.clients.get(event.client)
    if event.state == "closed":
        if state.clients.pop(event.client, None):
            state.change = "clients disconnect"
        return
    if client is None:
        client = state.clients[event.client] = Client(label=event.client, place=event.place)
    if event.state != "lost":  # a loss belongs to the step of the fault that caused it
        state.change = "clients reconnect" if client.lost else "clients connect"
    client.is_managed = client.is_managed or event.no > 0
    client.account = event.account or client.account
    client.place = event.place or client.place
    client.lost, client.why = event.state == "lost", event.why
    client.since, client.has_conn_event, client.listed = event.t, True, False


def _ensure_meta(state: State, server: str) -> Meta:
    """Return the meta group of a server's JetStream domain, creating it if needed.

    For an unknown server use the first known domain, or else "".
    """
    node = state.nodes.get(server)
    domain = node.domain if node is not None else next(iter(state.meta), "")
    return state.meta.setdefault(domain, Meta())


def _handle_leader(state: State, event: Leader) -> None:
    """Record the meta group's new leader and term, unless the event's term is outdated."""
    meta = _ensure_meta(state, event.leader or event.place)
    if event.term and event.term < meta.term:
        return
    if event.leader not in ("", meta.leader):
        state.change = "new meta leader"
    meta.leader, meta.has_leader_event, meta.has_had_leader = (
        event.leader,
        True,
        meta.has_had_leader or bool(event.leader),
    )
    meta.term = max(meta.term, event.term, *(term for term, _ in meta.reported_leaders.values()), 0)


def _handle_store(state: State, event: Store) -> None:
    """Raise the last sequence of a server's stream in `state.kept`; ignore errors and clients' publish acks.

    A message stored before a link was blocked may be reported afterwards; it then raises the link's baseline.
    """
    node = state.nodes.get(event.place)
    if node is None or event.client or event.code or not event.seq:
        return
    name = event.stream.removesuffix(f"@{node.domain}")
    streams = state.kept.setdefault(event.place, {})
    if name in streams or len(streams) < MAX_STREAMS:
        streams[name] = max(streams.get(name, 0), event.seq)
    for wire in state.wires.values():
        if wire.a == event.place and wire.blocked and event.t < wire.interrupted_at and name in streams:
            wire.before[name] = max(wire.before.get(name, 0), event.seq)


# --- reports of the servers -------------------------------------------------------------------


def _handle_snapshot(state: State, event: Snap) -> None:
    """Apply a monitoring report (connz, routez, raft, jsz, varz, accountz, ...) to the state."""
    data = event.data
    if event.what == "connz":
        _apply_connz(state, event)
    elif event.what in LINK_TYPES:
        _apply_link_report(state, event)
    elif event.what == "wire":
        wire = find_wire(state, str(data.get("a", "")), str(data.get("b", "")))
        if wire is not None:
            ab, ba = _get_int(data, "ab_msgs"), _get_int(data, "ba_msgs")
            if wire.a != data.get("a"):
                ab, ba = ba, ab
            _add_sample(wire, "wire", Sample(event.t, ab, ba))
    elif event.what == "raft":
        if data.get("group") == META and event.place in state.nodes:
            leader = str(data.get("leader") or "")
            if data.get("state") == "LEADER":
                leader = event.place
            meta = _ensure_meta(state, event.place)
            if data.get("gone"):
                meta.reported_leaders.pop(event.place, None)
                return
            _apply_meta_peers(state, state.nodes[event.place], data)
            meta.reported_leaders[event.place] = (_get_int(data, "term"), leader)
            meta.has_had_leader = meta.has_had_leader or bool(leader)
            if leader and leader == leader_of(state, state.nodes[event.place].domain):
                meta.lost = False
    elif event.what == "jsz":
        streams = data.get("streams") or []
        state.kept[event.place] = {
            str(s.get("name", "")): _get_int(s, "last_seq") for s in streams if isinstance(s, dict)
        }
    elif event.what == "varz":
        state.has_varz = True
        if event.place in state.nodes:
            state.nodes[event.place].says = str((data.get("cluster") or {}).get("name", ""))
            state.nodes[event.place].leafnodes = _get_int(data, "leafnodes")
    elif event.what == "overview" and state.is_attached:
        problems = msgspec.convert(data, Overview).problems
        rules = ("route down", "gateway down", "leafnode down")
        state.broken_links = sorted({finding.server for finding in problems if finding.rule in rules})
    elif event.what == "accountz":
        _apply_accountz(state, data)


def _apply_meta_peers(state: State, reporter: Node, data: dict[str, Any]) -> None:
    """Mark the servers that a meta group report has stopped listing, until a leader lists them again."""
    peers = sorted({reporter.name, *(data.get("peers") or ())})
    if len(peers) != data.get("size"):  # a server that has just started does not know all its peers
        return
    for node in state.nodes.values():
        if node.name not in peers:
            node.peer_removed |= node.name in reporter.meta_peers
        elif data.get("state") == "LEADER":
            node.peer_removed = False
    reporter.meta_peers = peers


def _get_int(data: dict[str, Any], name: str) -> int:
    """Return `data[name]` as an int; 0 if it is missing or not a number."""
    value = data.get(name)
    return int(value) if isinstance(value, (int, float)) else 0


def _apply_connz(state: State, event: Snap) -> None:
    """Add the clients in a server's connz report and remove those that it no longer lists.

    The report lags slightly, so it does not move a client that is known from connection events.
    """
    listed: set[str] = set()
    for row in event.data.get("connections") or []:
        label = str(row.get("client", ""))
        client = state.clients.get(label)
        if client is None and label:
            client = state.clients[label] = Client(label=label, place=event.place, since=event.t)
        if client is not None and not client.has_conn_event:
            client.place = event.place
        if client is not None:
            client.account = client.account or str(row.get("account", ""))
        if client is not None and client.place == event.place:
            client.listed = True
        listed.add(label)
    for label in state.listed.get(event.place, ()):
        client = state.clients.get(label)
        if client and client.place == event.place and client.listed and not (label in listed or client.lost):
            del state.clients[label]
    state.listed[event.place] = sorted(listed)


def _apply_link_report(state: State, event: Snap) -> None:
    """Add or update links, their counters and leafnode subjects from a routez, gatewayz or leafz report.

    Store the listed peers in `state.reports`, and mark the server's other links of that type as not reported.
    """
    kind, server = LINK_TYPES[event.what], event.place
    by_peer: dict[str, list[dict[str, Any]]] = {}
    for link in event.data.get("links") or []:
        if link.get("to") and link["to"] != server:
            by_peer.setdefault(str(link["to"]), []).append(link)
    for peer, links in by_peer.items():
        wire = find_wire(state, server, peer)
        if wire is None:
            a, b = sorted((server, peer), key=natural_key)
            wire = state.wires[f"{a}>{b}"] = Wire(a=a, b=b, type=kind, since=event.t)
        wire.reported_by[server] = True
        sent, received = (sum(_get_int(link, name) for link in links) for name in ("out_msgs", "in_msgs"))
        # Use the counters of one end only: `wire.a`, as long as it reports the link.
        if wire.meter != "wire" and (server == wire.a or not wire.reported_by.get(wire.a)):
            ab, ba = (sent, received) if server == wire.a else (received, sent)
            _add_sample(wire, server, Sample(event.t, ab, ba))
        if kind == "leafnode":
            subjects = {str(s) for link in links for s in link.get("subjects") or []}
            wire.subjects[server] = sorted(s for s in subjects if not s.startswith(INTERNAL_PREFIXES))
            wire.account = str(links[0].get("account") or wire.account)
    reports = state.reports.setdefault(server, {})
    _withdraw_reports(state, server, [peer for peer in reports.get(event.what, ()) if peer not in by_peer])
    reports[event.what] = sorted(by_peer, key=natural_key)


def _add_sample(wire: Wire, meter: str, sample: Sample) -> None:
    """Append a counter sample to a link, keeping MAX_SAMPLES, and set `wire.meter` to its source.

    Discard the older samples if the source changed or a counter or the time went backwards.
    """
    last = wire.samples[-1] if wire.samples else sample
    # A new connection restarts its counters at zero.
    if meter != wire.meter or sample.ab < last.ab or sample.ba < last.ba or sample.t < last.t:
        wire.samples = []
    wire.meter = meter
    wire.samples = [*wire.samples[1 - MAX_SAMPLES :], sample]


def _apply_accountz(state: State, data: dict[str, Any]) -> None:
    """Replace an account's imports from an accountz report, adding the account if it is new.

    Ignore the lab's internal accounts, and new ones above MAX_ACCOUNTS.
    """
    name = str(data.get("account_name", ""))
    if (
        not name
        or name in INTERNAL_ACCOUNTS
        or (name not in state.accounts and len(state.accounts) >= MAX_ACCOUNTS)
    ):
        return
    account = state.accounts.setdefault(name, Account(name=name))
    account.imports = [
        (
            str(imp.get("type", "stream")),
            str(imp.get("account", "")),
            str(imp.get("subject", "")),
            str(imp.get("local_subject") or imp.get("to") or imp.get("subject", "")),
        )
        for imp in data.get("imports") or []
        if isinstance(imp, dict)
    ]


# --- traced messages --------------------------------------------------------------------------


def _handle_hop(state: State, event: Hop) -> None:
    """Record a traced message's hop (from a client, between servers, to a client) in `state.steps`.

    Track in `state.depths` how many hops it took to reach each server. Failed and other hops are ignored.
    """
    key = f"{event.id} {event.place}"
    if event.step == "in" and event.via == "client":
        state.depths[key] = 1
        _add_step(state, event, f"client/{event.client}", event.place, 0)
    elif event.step == "egress" and not event.error:
        depth = state.depths.get(key, 1)
        if event.via in ("route", "gateway", "leafnode"):
            state.depths[f"{event.id} {event.client}"] = depth + 1
            _add_step(state, event, event.place, event.client, depth)
        elif event.via == "client":
            _add_step(state, event, event.place, f"client/{event.client}", depth)
    while len(state.depths) > MAX_STEPS:
        del state.depths[next(iter(state.depths))]


def _add_step(state: State, event: Hop, a: str, b: str, depth: int) -> None:
    """Append a step from `a` to `b` to `state.steps`, keeping only the newest ones."""
    state.steps.append(Step(event.id, event.n, event.t, a, b, depth))
    del state.steps[:-MAX_STEPS]
