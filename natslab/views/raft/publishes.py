"""Track JetStream publishes that wait for an ack, and match them to log entries."""

from __future__ import annotations

from natslab.tape.event import Conn, End, Event, Pub, Snap, Store
from natslab.tape.subject import matches as subject_matches
from natslab.views.raft import story
from natslab.views.raft.state import ASKS, ENTRIES, Ask, Entry, Group, Line, State, matches

SOON = 2.0  # seconds within which a publish becomes an entry
LOOK = 30  # entries before the commit index that are still checked
LATE = 1.0  # seconds after which an uncommitted entry gets a story line


def connected(state: State, event: Conn) -> None:
    """Record in `state.places` which server a client connected to, or forget it on disconnect."""
    if event.state == "open":
        state.places[event.client] = event.place
        if len(state.places) > 500:
            del state.places[next(iter(state.places))]
    else:
        state.places.pop(event.client, None)


def published(state: State, event: Pub) -> None:
    """Track a publish in `state.asks` if it has a reply subject and goes to a tracked stream."""
    group = group_of(state, event.subject)
    if group is None or not event.reply or event.dry:
        return
    state.asks[event.id] = Ask(
        id=event.id,
        client=event.client,
        place=state.places.get(event.client, ""),
        subject=event.subject,
        t=event.t,
        timeout=event.timeout,
    )
    while len(state.asks) > ASKS:
        old = next((k for k, a in state.asks.items() if a.outcome), next(iter(state.asks)))
        del state.asks[old]
    made(state, group)


def group_of(state: State, subject: str) -> Group | None:
    """Return the group of the stream that captures `subject`; None if there is none or it is filtered."""
    for stream in state.streams.values():
        if any(subject_matches(pattern, subject) for pattern in stream.subjects):
            groups = [g for g in state.groups.values() if g.stream == stream.name and g.type == "stream"]
            return next((g for g in groups if not state.of or matches(state.of, g)), None)
    return None


def made(state: State, group: Group) -> None:
    """Assign unmatched publishes to the group's log entries in time order, updating both.

    A client's publish event may arrive slightly after the entry that its message became.
    """
    entries = [e for e in group.entries.values() if e.asked < e.messages or (e.guess and not e.messages)]
    if not entries:
        return
    waiting = [a for a in state.asks.values() if not a.index and a.outcome != "refused"]
    for request in sorted(waiting, key=lambda a: a.t):
        for entry in entries:
            if entry.guess and not entry.messages and request.place == entry.by and request.t <= entry.t:
                entry.messages = 1
            elif entry.asked >= entry.messages or not request.t - 0.002 <= entry.t <= request.t + SOON:
                continue
            request.index, request.term = entry.index, entry.term
            entry.asked += 1
            if request.outcome == "stored":
                entry.seqs.append(request.seq)
                del state.asks[request.id]
            break


def reported(state: State, group: Group, leader: str, first: int, last: int, event: Snap) -> None:
    """Add inferred entries `first` to `last` that a leader reports but was never seen to send.

    This happens when the leader reaches no follower. Waiting publishes are then matched to them.
    """
    term = int(event.data.get("term") or 0)
    for index in range(max(first, last - 50), last + 1):
        key = f"{index}/{term}"
        if key not in group.entries:
            story.again(group, index, index)
            group.entries[key] = Entry(index=index, term=term, by=leader, t=event.t, count=0, guess=True)
    while len(group.entries) > ENTRIES:
        del group.entries[next(iter(group.entries))]
    made(state, group)


def answered(state: State, event: Store) -> None:
    """Apply a stream's reply to a tracked publish: record its sequence number or mark it refused."""
    request = state.asks.get(event.id)
    group = group_of(state, request.subject) if request is not None else None
    if request is None or group is None:
        return
    if event.code or event.error:
        _refused(group, request, event, event.error or f"error {event.code}")
        return
    if event.seq and not event.duplicate and not request.index:
        request.outcome, request.seq, request.ended = (
            "stored",
            event.seq,
            event.t,
        )  # its entry is reported later
        made(state, group)
        return
    entry = group.entries.get(f"{request.index}/{request.term}")
    if entry is not None and event.seq and not event.duplicate:
        entry.seqs.append(event.seq)
    del state.asks[request.id]


def ended(state: State, event: End) -> None:
    """Mark a tracked publish as timed out or refused, with a story line; forget it if it was answered."""
    request = state.asks.get(event.id)
    group = group_of(state, request.subject) if request is not None else None
    if request is None or group is None or request.outcome or event.of != "request":
        return
    if event.outcome == "timeout":
        request.outcome, request.ended = "timeout", event.t
        count = _many(story.before(group, event, "timeout"))
        text = f"{count} publishes got no answer" if count > 1 else f"a publish{at(request)} got no answer"
        story.tell_with(group, event, "timeout", [str(count)], text)
    elif event.outcome == "no responders":
        _refused(group, request, event, "no leader")
    elif event.outcome == "answered":
        del state.asks[request.id]


def late(group: Group, event: Event) -> None:
    """Flag message entries still uncommitted after OVERDUE_AFTER seconds, adding a story line for each."""
    overdue = []
    for entry in reversed(group.entries.values()):
        if entry.done >= 0 and entry.index + LOOK < group.told:
            break
        if not entry.late and entry.done < 0 and entry.messages and event.t - entry.t > LATE:
            overdue.append(entry)
    for entry in reversed(overdue):
        holders = [m.name for m in group.members.values() if m.log.term(entry.index) == entry.term]
        if not holders:
            continue
        entry.late = True
        previous, args = story.before(group, event, "late"), [*holders, str(entry.index)]
        continues = previous is not None and previous.of == [*holders, str(entry.index - 1)]
        story.tell(group, event, story.late(group, args, entry.term, continues), "late", args, entry.term)


def _many(line: Line | None) -> int:
    """Return the count stored in a story line plus one; 1 if `line` is None."""
    return 1 if line is None else int(line.of[0]) + 1


def at(request: Ask) -> str:
    """Return " at <server>" for the server that received a publish, or "" if it is unknown."""
    return f" at {request.place}" if request.place else ""


def _refused(group: Group, request: Ask, event: Store | End, reason: str) -> None:
    """Mark a publish as refused for `reason`, and add or extend a story line about it."""
    request.outcome, request.ended, request.why = "refused", event.t, reason
    count = _many(story.before(group, event, "refused"))
    text = f"{count} publishes are refused" if count > 1 else f"a publish{at(request)} is refused: {reason}"
    story.tell_with(group, event, "refused", [str(count)], text)
