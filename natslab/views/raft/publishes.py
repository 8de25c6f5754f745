"""Track JetStream publishes that wait for an ack, and match them to log entries."""

from __future__ import annotations

import itertools

from natslab.tape.event import Conn, End, Event, Pub, Snap, Store
from natslab.tape.subject import matches
from natslab.views._accounts import find_arrivals, stream_account
from natslab.views.raft import story
from natslab.views.raft.state import (
    MAX_ENTRIES,
    MAX_PUBLISHES,
    Ask,
    Entry,
    Group,
    Line,
    State,
    matches_filter,
)

MATCH_WINDOW = 2.0  # seconds within which a publish becomes an entry
LOOKBACK = 30  # entries before the commit index that are still checked
OVERDUE_AFTER = 1.0  # seconds after which an uncommitted entry gets a story line


def handle_connection(state: State, event: Conn) -> None:
    """Record in `state.places` which server a client connected to, or forget it on disconnect.

    Only the newest 500 clients are kept.
    """
    if event.state == "open":
        state.places[event.client] = event.place
        if len(state.places) > 500:
            del state.places[next(iter(state.places))]
    else:
        state.places.pop(event.client, None)


def handle_publish(state: State, event: Pub) -> None:
    """Track a publish in `state.asks` and match it to a log entry, if it goes to a tracked stream.

    Dry runs and publishes without a reply subject are ignored. Above MAX_PUBLISHES the oldest is dropped,
    finished ones first.
    """
    group = find_stream_group(state, event) if event.reply and not event.dry else None
    if group is None:
        return
    state.asks[event.id] = Ask(
        id=event.id,
        client=event.client,
        place=state.places.get(event.client, ""),
        subject=event.subject,
        t=event.t,
        timeout=max(0.0, event.timeout),
        group=group.name,
    )
    while len(state.asks) > MAX_PUBLISHES:
        old = next((k for k, a in state.asks.items() if a.outcome), next(iter(state.asks)))
        del state.asks[old]
    match_publishes(state, group)


def find_stream_group(state: State, event: Pub) -> Group | None:
    """Return the group of the stream that acknowledges a publish; None if there is none or it is filtered."""
    arrivals = find_arrivals(state, event.client, event.subject)
    for stream, (account, subject) in itertools.product(state.streams.values(), arrivals):
        is_stored = any(matches(pattern, subject) for pattern in stream.subjects)
        if is_stored and not stream.no_ack and stream_account(state, stream.name) == account:
            groups = [g for g in state.groups.values() if g.stream == stream.name and g.type == "stream"]
            return next((g for g in groups if not state.of or matches_filter(state.of, g)), None)
    return None


def match_publishes(state: State, group: Group) -> None:
    """Assign unmatched publishes to the group's log entries in time order, updating both.

    A publish that is already acked adds its sequence number to the entry and leaves `state.asks`. A client's
    publish event may arrive slightly after the entry that its message became.
    """
    if not state.asks:
        return
    entries = [
        e
        for e in group.entries.values()
        if e.matched_publishes < e.messages or (e.is_inferred and not e.messages)
    ]
    if not entries:
        return
    waiting = [
        a for a in state.asks.values() if a.group == group.name and not a.index and a.outcome != "refused"
    ]
    for request in sorted(waiting, key=lambda a: a.t):
        for entry in entries:
            if (
                entry.is_inferred
                and not entry.messages
                and request.place == entry.by
                and request.t <= entry.t
            ):
                entry.messages = 1
            elif (
                entry.matched_publishes >= entry.messages
                or not request.t - 0.002 <= entry.t <= request.t + MATCH_WINDOW
            ):
                continue
            request.index, request.term = entry.index, entry.term
            entry.matched_publishes += 1
            if request.outcome == "stored":
                entry.seqs.append(request.seq)
                del state.asks[request.id]
            break


def infer_entries(state: State, group: Group, leader: str, first: int, last: int, event: Snap) -> None:
    """Add inferred entries `first` to `last` that a leader reports but was never seen to send.

    This happens when the leader reaches no follower. Only the last 51 are added, and the group keeps
    MAX_ENTRIES. Reused indexes are noted in the story, and waiting publishes are then matched.
    """
    term = int(event.data.get("term") or 0)
    for index in range(max(first, last - 50), last + 1):
        key = f"{index}/{term}"
        if key not in group.entries:
            story.mark_reused_indexes(group, index, index)
            group.entries[key] = Entry(
                index=index, term=term, by=leader, t=event.t, count=0, is_inferred=True
            )
    while len(group.entries) > MAX_ENTRIES:
        del group.entries[next(iter(group.entries))]
    match_publishes(state, group)


def handle_pub_ack(state: State, event: Store) -> None:
    """Apply a stream's reply to a tracked publish; ignore replies to others.

    An error marks it refused, with a story line. Otherwise its sequence number goes to its log entry and it
    leaves `state.asks`; without an entry yet, it stays as "stored". A duplicate is just removed.
    """
    request = state.asks.get(event.id)
    group = state.groups.get(request.group) if request is not None else None
    if request is None or group is None:
        return
    if event.code or event.error:
        _mark_refused(group, request, event, event.error or f"error {event.code}")
        return
    if event.seq and not event.duplicate and not request.index:
        request.outcome, request.seq, request.ended = (
            "stored",
            event.seq,
            event.t,
        )  # its entry is reported later
        match_publishes(state, group)
        return
    entry = group.entries.get(f"{request.index}/{request.term}")
    if entry is not None and event.seq and not event.duplicate:
        entry.seqs.append(event.seq)
    del state.asks[request.id]


def handle_request_end(state: State, event: End) -> None:
    """Mark a pending publish as timed out or refused (no responders), with a story line.

    Forget it if it was answered. Untracked and finished publishes are ignored.
    """
    request = state.asks.get(event.id)
    group = state.groups.get(request.group) if request is not None else None
    if request is None or group is None or request.outcome or event.of != "request":
        return
    if event.outcome == "timeout":
        request.outcome, request.ended = "timeout", event.t
        count = _next_count(story.previous_line(group, event, "timeout"))
        text = f"{count} publishes timed out" if count > 1 else f"a publish{format_place(request)} timed out"
        story.merge_line(group, event, "timeout", [str(count)], text)
    elif event.outcome == "no responders":
        _mark_refused(group, request, event, "no leader")
    elif event.outcome == "answered":
        del state.asks[request.id]


def mark_overdue_entries(group: Group, event: Event) -> None:
    """Set `late` on message entries uncommitted after OVERDUE_AFTER seconds, adding a story line for each.

    Entries that are in no member's log are skipped.
    """
    overdue = []
    for entry in reversed(group.entries.values()):
        if entry.done >= 0 and entry.index + LOOKBACK < group.narrated_commit:
            break
        if not entry.late and entry.done < 0 and entry.messages and event.t - entry.t > OVERDUE_AFTER:
            overdue.append(entry)
    for entry in reversed(overdue):
        holders = [m.name for m in group.members.values() if m.log.term(entry.index) == entry.term]
        if not holders:
            continue
        entry.late = True
        previous, args = story.previous_line(group, event, "late"), [*holders, str(entry.index)]
        continues = previous is not None and previous.of == [*holders, str(entry.index - 1)]
        story.add_line(
            group, event, story.format_overdue(group, args, entry.term, continues), "late", args, entry.term
        )


def _next_count(line: Line | None) -> int:
    """Return the count stored in a story line plus one; 1 if `line` is None."""
    return 1 if line is None else int(line.of[0]) + 1


def format_place(request: Ask) -> str:
    """Return " at <server>" for the server that received a publish, or "" if it is unknown."""
    return f" on {request.place}" if request.place else ""


def _mark_refused(group: Group, request: Ask, event: Store | End, reason: str) -> None:
    """Mark a publish as refused for `reason`, and add or extend a story line about it."""
    request.outcome, request.ended, request.why = "refused", event.t, reason
    count = _next_count(story.previous_line(group, event, "refused"))
    text = (
        f"{count} publishes are rejected"
        if count > 1
        else f"a publish{format_place(request)} is rejected: {reason}"
    )
    story.merge_line(group, event, "refused", [str(count)], text)
