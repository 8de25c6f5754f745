"""Fold tape events into the entries of the events view."""

from __future__ import annotations

from collections.abc import Iterable

from natslab._util.text import format_interval
from natslab.drawing.text import sanitize_text
from natslab.tape.event import FOUND, Ack, Base, Conn, Drop, Event, Leader, Link, Mark, Quorum, Server, Snap
from natslab.views._contract import fold_common
from natslab.views.events.advisories import diff_health_counters, parse_advisory
from natslab.views.events.state import (
    MAX_CLIENTS,
    MAX_ENTRIES,
    MAX_GROUPS,
    MAX_LIVES,
    MAX_WIRES,
    MERGE_DEPTH,
    MERGE_WINDOW,
    REORDER_DEPTH,
    Entry,
    Life,
    State,
    passes_filter,
)

META = "_meta_"
CRASH_WINDOW = 0.05  # seconds by which a crash may show at its connections before it is reported


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Snap):
        _handle_snapshot(state, event)
    elif isinstance(event, Conn):
        _handle_connection(state, event)
    elif isinstance(event, Ack):
        _handle_ack(state, event)
    elif isinstance(event, Server):
        _handle_server(state, event)
    elif isinstance(event, Link):
        _handle_link(state, event)
    elif isinstance(event, Leader):
        record_leader(state, event, _group_title(state, event.group), event.leader)
    elif isinstance(event, Quorum):
        record_quorum(state, event, _group_title(state, event.group), event.lost)
    elif isinstance(event, Drop):
        if event.client and event.why.startswith("slow consumer"):
            add_entry(
                state, event, "client", "dropped", event.client, count=event.count, places=[event.place]
            )
    elif isinstance(event, Mark):
        _handle_mark(state, event)


def add_entry(
    state: State,
    event: Base,
    kind: str,
    verb: str,
    item: str,
    *,
    count: int = 1,
    places: Iterable[str] = (),
    about: str = "",
    note: str = "",
    names: Iterable[str] = (),
) -> None:
    """Count an event and merge it into a recent similar entry, or insert a new entry in time order.

    Only the newest MAX_ENTRIES are kept. Do nothing if it fails the view's filter; `names` are extra names
    that the filter may match.
    """
    servers = [p for p in dict.fromkeys(places) if p]
    if not passes_filter(state, kind, (item, *servers, *names)):
        return
    note = sanitize_text(note)[:160]
    state.total += count
    state.counts[kind] = state.counts.get(kind, 0) + count
    # A leader change merges only with the last entry: anything in between may be its cause.
    for entry in reversed(state.entries[-(1 if kind == "leader" else MERGE_DEPTH) :]):
        same = (entry.kind, entry.verb, entry.about, entry.note) == (kind, verb, about, note)
        if same and abs(event.t - entry.last) <= MERGE_WINDOW:
            entry.count += count
            entry.last = max(entry.last, event.t)
            entry.is_inferred = entry.is_inferred or event.how == "inferred"
            entry.add_item(item)
            entry.places += [p for p in servers if p not in entry.places]
            return
        if entry.kind == kind and (
            item in entry.items or item in entry.unlisted or {verb, entry.verb} == {"created", "deleted"}
        ):
            break  # do not merge across another event about the same item
    entry = Entry(
        n=event.n,
        t=event.t,
        last=event.t,
        kind=kind,
        verb=verb,
        items=[item],
        count=count,
        places=servers,
        about=about,
        note=note,
        is_inferred=event.how == "inferred",
    )
    # Some sources report slightly late, but all share one clock: insert in time order.
    position = len(state.entries)
    for i in range(position - 1, max(-1, position - 1 - REORDER_DEPTH), -1):
        if _belongs_after(state.entries[i], entry):
            position = i
        elif not _is_server_down(entry):
            break  # a crash keeps looking: its effects may precede other entries
    state.entries.insert(position, entry)
    if len(state.entries) > MERGE_DEPTH:
        state.entries[-MERGE_DEPTH - 1].unlisted = {}
    del state.entries[:-MAX_ENTRIES]


def _is_server_down(entry: Entry) -> bool:
    """Return whether an entry reports that a server went down."""
    return entry.kind == "server" and entry.verb == "down"


def _belongs_after(other: Entry, entry: Entry) -> bool:
    """Return whether `other` sorts after `entry`: it is an effect of it, or later and not its cause."""
    if _caused(entry, other):
        return True
    return other.t > entry.t and not _caused(other, entry)


def _caused(crash: Entry, effect: Entry) -> bool:
    """Return whether `crash` is a server going down and `effect` a disconnect or reconnect it caused.

    Clients may reconnect to another server before the crash is reported.
    """
    if not _is_server_down(crash) or abs(effect.t - crash.t) >= CRASH_WINDOW:
        return False
    lost = effect.verb == "lost" and bool(set(crash.places) & set(effect.places))
    return lost or (effect.kind, effect.verb) == ("client", "moved")


# --- servers and wires ------------------------------------------------------------------------


def _handle_server(state: State, event: Server) -> None:
    """Record a server's cluster and state; for a change, add an entry and append to `state.lives`.

    "starting" adds neither, and does not replace a known state.
    """
    name, previous = event.name, state.server_states.get(event.name, "")
    state.clusters[name] = event.cluster or state.clusters.get(name, "")
    if event.state == "starting":
        state.server_states.setdefault(name, "starting")
        return
    if event.state == previous:
        return
    state.server_states[name] = event.state
    state.lives.append(Life(event.n, name, event.state))
    del state.lives[:-MAX_LIVES]
    verb: str = event.state
    if event.state == "up":
        verb = {"down": "again", "frozen": "goes on", "removed": "again"}.get(previous, "up")
    elif event.state == "removed" and state.is_attached:
        verb = "no longer reported"
    note = event.version if verb == "up" else event.why
    add_entry(state, event, "server", verb, name, places=[name], note=note, names=[event.cluster])


def _handle_link(state: State, event: Link) -> None:
    """Track a link's state and add an entry if it was cut, held, delayed, healed, connected or lost.

    A removed link is forgotten without an entry.
    """
    key = f"{event.a}>{event.b}"
    previous, was_connected = state.wires.get(key, ("", False))
    if event.state == "removed":
        state.wires.pop(key, None)
        return
    if len(state.wires) < MAX_WIRES or key in state.wires:
        state.wires[key] = event.state, event.connected
    verb, note = "", ""
    if event.state in ("cut", "held", "delayed") and event.state != previous:
        verb = event.state
        if verb == "delayed":
            note = format_interval(event.delay)
    elif event.state == "open" and previous in ("cut", "held", "delayed"):
        verb = "healed"
    elif event.connected and not was_connected:
        verb = "connected"
    elif was_connected and not event.connected:
        verb, note = "lost", event.why
    if verb:
        about = event.type if verb in ("connected", "lost") else ""
        add_entry(state, event, "wire", verb, key, places=[event.a, event.b], about=about, note=note)


# --- clients ----------------------------------------------------------------------------------


def _handle_connection(state: State, event: Conn) -> None:
    """Track a client's connection and add an entry for it, ignoring the lab's internal accounts.

    A closed client is forgotten. A connection after a lost one is reported as "moved".
    """
    if event.account in ("SYS", "LAB") and not state.is_attached:
        return
    previous = state.clients.get(event.client, ("", ""))[1]
    verb = {"open": "connected", "lost": "lost", "closed": "closed"}[event.state]
    if event.state == "open" and previous == "lost":
        verb = "moved"
    if event.state == "closed":
        state.clients.pop(event.client, None)
    elif event.client in state.clients or len(state.clients) < MAX_CLIENTS:
        state.clients[event.client] = event.place, event.state
    verb, note = ("found", "") if event.why == FOUND else (verb, event.why)
    add_entry(state, event, "client", verb, event.client, places=[event.place], note=note)


# --- failed deliveries ------------------------------------------------------------------------


def _handle_ack(state: State, event: Ack) -> None:
    """Add an entry for a nak, term, expired ack wait or exhausted max_deliver; ignore other acks."""
    if event.verb not in ("nak", "term", "exhausted", "expired") or event.removed or event.ignored:
        return
    note = event.reason if event.verb == "term" else ""
    if event.verb == "exhausted":
        note = str(event.attempt)
    add_entry(
        state,
        event,
        "message",
        event.verb,
        str(event.seq),
        places=[event.place],
        about=f"{event.stream} {event.consumer}",
        note=note,
        names=(event.stream, event.consumer, event.client),
    )


def _mark_unrecorded_acks(state: State, stream: str, consumer: str) -> None:
    """Make lower bounds of the counts that a consumer affects which is too fast for an event per ack."""
    names = (stream, consumer, *state.clients, *state.clusters)  # any client or server may have taken part
    state.lacks_messages |= passes_filter(state, "message", names)
    for entry in state.of_kind("message"):
        entry.is_count_exact &= entry.about != f"{stream} {consumer}"


# --- RAFT -------------------------------------------------------------------------------------


def _group_title(state: State, group: str) -> str:
    """Return a RAFT group's title ("meta", "stream X", "consumer X Y"), or its id if that is unknown."""
    return "meta" if group == META else state.groups.get(group, group)


def record_leader(state: State, event: Base, title: str, leader: str) -> None:
    """Record the leader of the group `title` ("" for none) and add an entry if it changed."""
    previous = state.leaders.get(title)
    if previous == leader or (previous is None and not leader):
        return
    if title in state.leaders or len(state.leaders) < MAX_GROUPS:
        state.leaders[title] = leader
    names = title.split(" ")[1:]
    add_entry(
        state,
        event,
        "leader",
        "leads" if leader else "nobody",
        title,
        places=[leader or event.place],
        about=leader,
        names=names,
    )


def record_quorum(state: State, event: Base, title: str, lost: bool) -> None:
    """Record whether the group `title` has lost its quorum and add an entry if that changed."""
    if state.unsafe.get(title, False) == lost:
        return
    if title in state.unsafe or len(state.unsafe) < MAX_GROUPS:
        state.unsafe[title] = lost
    verb = "quorum lost" if lost else "quorum back"
    add_entry(state, event, "leader", verb, title, places=[event.place], names=title.split(" ")[1:])


def _retitle_entries(state: State, group: str, title: str) -> None:
    """Replace the RAFT group id `group` with `title` in earlier leader entries.

    Where that would duplicate an entry, remove the id instead and reduce the event counts.
    """
    entries = [entry for entry in state.entries if entry.kind == "leader"]
    for entry in [entry for entry in entries if group in entry.items]:
        same = [e for e in entries if (e.verb, e.about) == (entry.verb, entry.about) and title in e.items]
        if not any(abs(e.t - entry.t) <= MERGE_WINDOW for e in same):
            entry.items[entry.items.index(group)] = title
            continue
        entry.items.remove(group)
        entry.count -= 1
        state.total -= 1
        state.counts["leader"] -= 1
        if not entry.items:
            state.entries.remove(entry)


def _handle_snapshot(state: State, event: Snap) -> None:
    """Apply a snapshot: learn a RAFT group's title, or add entries for an advisory or varz counters.

    A new title replaces the group's id in earlier entries, `leaders` and `unsafe`. Leader and quorum
    advisories update those two as well. A report of a very fast consumer makes counts lower bounds.
    """
    data = event.data
    if event.what == "group":
        group, stream, consumer = (str(data.get(k) or "") for k in ("group", "stream", "consumer"))
        if group == META or data.get("gone") or not stream or len(state.groups) >= MAX_GROUPS:
            return
        title = state.groups[group] = f"consumer {stream} {consumer}" if consumer else f"stream {stream}"
        if group in state.leaders:
            state.leaders.setdefault(title, state.leaders.pop(group))
        if group in state.unsafe:
            state.unsafe.setdefault(title, state.unsafe.pop(group))
        _retitle_entries(state, group, title)
    elif event.what == "advisory":
        parsed = parse_advisory(data)
        if parsed is None:
            return
        if parsed.kind == "leader" and parsed.verb in ("leads", "quorum lost"):
            title = parsed.item
            if parsed.verb == "leads":
                record_leader(state, event, title, parsed.where)
            elif (leader := state.leaders.get(title, "")) and leader != event.place:
                add_entry(
                    state, event, "leader", "stood down", title, places=[event.place], about=leader,
                    names=parsed.names,
                )  # fmt: skip
            else:
                record_quorum(state, event, title, True)
            return
        places = [parsed.where or event.place]
        add_entry(
            state, event, parsed.kind, parsed.verb, parsed.item, count=parsed.count, places=places,
            about=parsed.about, note=parsed.note, names=parsed.names,
        )  # fmt: skip
    elif (event.what == "pending" and data.get("singly") is False) or event.what == "announced":
        _mark_unrecorded_acks(state, str(data.get("stream")), str(data.get("consumer")))
    elif event.what == "varz":
        for verb, count in diff_health_counters(state.health, event.place, data):
            add_entry(state, event, "health", verb, event.place, count=count, places=[event.place])


# --- user actions -----------------------------------------------------------------------------


def _handle_mark(state: State, event: Mark) -> None:
    """Add an entry for a user's fault command, check or prediction, or mark the command's entry as refused.

    Marks of the kind "run" are ignored.
    """
    if event.what == "run":
        return
    text = sanitize_text(event.text)[:160]
    kind = "fault" if event.what == "fault" else "check"
    if kind == "fault" and not event.ok:
        # The command was recorded when it started; now it turns out to have been refused.
        for entry in reversed(state.entries[-20:]):
            if entry.kind == "fault" and entry.items == [text] and entry.verb == "did":
                entry.verb = "refused"
                return
    verb = "did" if event.ok else "refused"
    if kind == "check":
        verb = event.what if event.ok else "failed"
    add_entry(state, event, kind, verb, text, names=text.split(), about=str(event.n))
