"""Fold stream and consumer events into dead letters and the messages that may be their copies."""

from __future__ import annotations

import zlib

from natslab.drawing.text import preview_payload
from natslab.tape.event import Ack, Deliver, Drop, Event, Snap, Store
from natslab.tape.ledger.fold import apply_event
from natslab.tape.ledger.records import NEW_LIFE, Entry
from natslab.views._contract import fold_common
from natslab.views.deadletters.state import UNSURE, Letter, Message, State, message_key

MAX_LETTERS, MAX_MESSAGES, MAX_ATTEMPTS = 200, 2_000, 20  # the newest are kept


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    for entry in apply_event(state._ledger, event):
        if entry.kind in NEW_LIFE:
            _forget_answers(state, entry)
        elif entry.kind == "covered":
            cell = state._ledger.consumers[f"{entry.stream}/{entry.consumer}"].cells.get(entry.seq)
            answers = _ensure_message(state, entry.stream, entry.seq).answers.setdefault(entry.consumer, {})
            answers[cell.attempt if cell else 1] = "ack"
    if isinstance(event, Store) and event.seq and event.count == 1:
        _handle_store(state, event)
    elif isinstance(event, Deliver):
        message = _ensure_message(state, event.stream, event.seq)
        message.subject = message.subject or event.subject
    elif isinstance(event, Ack) and event.verb != "wpi" and not (event.removed or event.ignored):
        _handle_ack(state, event)
    elif isinstance(event, Drop) and event.stream:
        _handle_drop(state, event)
    elif isinstance(event, Snap) and event.what == "stream":
        _apply_stream_report(state, event)
    elif isinstance(event, Snap) and event.what == "pending" and not event.data.get("singly", True):
        stream = event.data["stream"]
        if state.shows(stream, event.data["consumer"]) and stream not in state.fast:
            state.fast.append(stream)
    if len(state.messages) > 2 * MAX_MESSAGES:
        _evict_messages(state)


def _forget_answers(state: State, entry: Entry) -> None:
    """Forget what a consumer did with the messages that it may deliver again in its new life."""
    for key, message in state.messages.items():
        if message.stream == entry.stream and message.seq >= entry.seq and not message.gone:
            message.answers.pop(entry.consumer, None)
            state.letters.pop(f"{key}@{entry.consumer}", None)


def _evict_messages(state: State) -> None:
    """Drop the older half of `state.messages`, except those on a dead letter's trail.

    Clear the digest of dead letters whose payload is ambiguous, so that they do not look unique later.
    """
    needed = set()
    for trail in state.trails():
        needed |= {id(trail.original), id(trail.copy), id(trail.redrive)}
        if not trail.followed:
            trail.original.digest = ""  # once its duplicates are evicted it would look unique
    numbered = enumerate(state.messages.items())
    state.messages = {key: m for i, (key, m) in numbered if i > MAX_MESSAGES or id(m) in needed}


def _ensure_message(state: State, stream: str, seq: int) -> Message:
    """Return the tracked message with this stream and sequence, creating it if needed."""
    return state.messages.setdefault(message_key(stream, seq), Message(stream, seq))


def _handle_store(state: State, event: Store) -> None:
    """Record a stored message, or a duplicate publish, with its time, subject, text and payload digest."""
    if event.duplicate:
        message = state.messages[f"duplicate/{event.n}"] = Message(event.stream, event.seq, duplicate=True)
    else:
        message = _ensure_message(state, event.stream, event.seq)
    message.t, message.subject = min(message.t or event.t, event.t), event.subject or message.subject
    if event.payload:
        message.text = preview_payload(event.payload, event.size)
        # a source copies all messages, not only dead ones
        if all(name != "Nats-Stream-Source" for name, _ in event.headers):
            message.digest = f"{event.size}:{zlib.crc32(event.payload):x}"


def _handle_ack(state: State, event: Ack) -> None:
    """Record how a delivery attempt ended, and add a dead letter on a term or on reaching max_deliver.

    Above MAX_LETTERS the oldest letter is dropped and counted in `state.earlier`. Filtered-out consumers and
    already acked messages are ignored.
    """
    if not state.shows(event.stream, event.consumer):
        return
    message = _ensure_message(state, event.stream, event.seq)
    if message.acked(event.consumer):
        return  # responses after an ack change nothing
    if event.verb != "exhausted":
        answers = message.answers.setdefault(event.consumer, {})
        if answers.get(event.attempt) != "term":
            answers[event.attempt] = event.verb
        answers.pop(event.attempt - MAX_ATTEMPTS, None)
    if event.verb in ("term", "exhausted"):
        term = event.verb == "term"
        letter = Letter(event.stream, event.consumer, event.seq, event.t, event.attempt, term, event.reason)
        state.letters.setdefault(message_key(event.stream, event.seq, event.consumer), letter)
        if len(state.letters) > MAX_LETTERS:
            stream = state.letters.pop(next(iter(state.letters))).stream
            state.earlier[stream] = state.earlier.get(stream, 0) + 1


def _handle_drop(state: State, event: Drop) -> None:
    """Set `gone` to the reason on the messages that a Drop event removed.

    If it names no sequence, mark all the stream's remaining messages as UNSURE; a removal by acks spares
    those that reached max_deliver.
    """
    last = event.last or event.seq
    if event.seq and last - event.seq < MAX_MESSAGES:
        keys = (message_key(event.stream, seq) for seq in range(event.seq, last + 1))
        touched = [state.messages[key] for key in keys if key in state.messages]
    else:
        touched = [m for m in state.messages.values() if m.stream == event.stream]
    # Acks never remove a message that reached max_deliver.
    spared = state.letters.values() if not event.seq and event.why == "acked" else ()
    retained = {letter.seq for letter in spared if letter.stream == event.stream and not letter.terminated}
    for message in touched:
        if event.seq <= message.seq <= last and message.gone in ("", UNSURE):
            message.gone = event.why or "removed"
        elif not event.seq and not message.gone and message.seq not in retained:
            message.gone = UNSURE


def _apply_stream_report(state: State, event: Snap) -> None:
    """Track whether a stream is a mirror; if it was deleted, forget its messages and dead letters."""
    name = event.data["name"]
    state.mirrors = [mirror for mirror in state.mirrors if mirror != name]
    if event.data.get("gone"):  # a recreated stream restarts at sequence 1
        state.messages = {key: m for key, m in state.messages.items() if m.stream != name}
        state.letters = {key: letter for key, letter in state.letters.items() if letter.stream != name}
        state.earlier.pop(name, None)
        state.fast = [stream for stream in state.fast if stream != name]
    elif event.data["config"].get("mirror"):
        state.mirrors.append(name)
