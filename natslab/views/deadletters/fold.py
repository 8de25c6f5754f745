"""Fold stream and consumer events into dead letters and the messages that may be their copies."""

from __future__ import annotations

import zlib

from natslab.drawing.text import preview_payload
from natslab.tape.event import Ack, Deliver, Drop, Event, Snap, Store
from natslab.tape.ledger.records import NEW_LIFE, Entry
from natslab.tape.reports import StateFile, StreamReport, decode_report
from natslab.views._contract import fold_common
from natslab.views.deadletters.state import COMPARED_BYTES, UNSURE, Letter, Message, State, message_key

MAX_LETTERS, MAX_MESSAGES, MAX_ATTEMPTS = 200, 2_000, 20  # the newest are kept


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    for entry in state.ledger.entries:
        if entry.kind in NEW_LIFE:
            _forget_answers(state, entry)
        elif entry.kind == "delivered" and state.letters:  # a wider filter may have reached an old one
            record = state.ledger.consumers[f"{entry.stream}/{entry.consumer}"]
            if record.ack == "none" or record.awaits_ack(entry.seq):
                _revive(state, _ensure_message(state, entry.stream, entry.seq), entry.consumer)
        elif not state.shows(entry.stream, entry.consumer):
            continue
        elif isinstance(event, Ack) and entry.kind != "wpi":
            _record_answer(state, entry, event)
        elif entry.kind == "term":
            term = Ack(t=event.t, stream=entry.stream, consumer=entry.consumer, seq=entry.seq, verb="term")
            term.attempt, term.reason = entry.attempt, entry.reason
            _record_answer(state, entry, term)
    if isinstance(event, Store) and event.seq and event.count == 1:
        _handle_store(state, event)
    elif isinstance(event, Deliver):
        message = _ensure_message(state, event.stream, event.seq)
        message.subject = message.subject or event.subject
    elif isinstance(event, Drop) and event.stream:
        _handle_drop(state, event)
    elif isinstance(event, Snap):
        match report := decode_report(event):
            case StreamReport():
                _apply_stream_report(state, report)
            case StateFile(singly=False) if state.shows(report.stream, report.consumer):
                state.fast = list(dict.fromkeys([*state.fast, report.stream]))
    if len(state.messages) > 2 * MAX_MESSAGES:
        _evict_messages(state)


def _forget_answers(state: State, entry: Entry) -> None:
    """Forget what a consumer did with the messages that it may deliver again in its new life."""
    record = state.ledger.consumers[f"{entry.stream}/{entry.consumer}"]
    if state.earlier.get(entry.stream, {}).pop(entry.consumer, 0):
        state.uncounted[entry.stream] = True
    for message in state.messages.values():
        is_ahead = message.stream == entry.stream and message.seq >= (entry.seq or record.first)
        if not is_ahead or message.gone:
            continue
        if message.acked(entry.consumer) or not message.subject or record.wants(message.subject):
            _revive(state, message, entry.consumer)


def _revive(state: State, message: Message, consumer: str) -> None:
    message.answers.pop(consumer, None)
    state.letters.pop(message_key(message.stream, message.seq, consumer), None)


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
            start = event.payload[:COMPARED_BYTES]  # all sources report at least that much
            message.digest, message.is_long = f"{event.size}:{zlib.crc32(start):x}", event.size > len(start)


def _record_answer(state: State, entry: Entry, event: Ack) -> None:
    """Keep a ledger's entry, which outlives its consumer here; add a dead letter for a term or max_deliver.

    Above MAX_LETTERS the oldest letter is dropped and counted in `state.earlier`.
    """
    message, verb, attempt = _ensure_message(state, entry.stream, entry.seq), entry.kind, event.attempt
    if verb == "covered":
        cell = state.ledger.consumers[f"{entry.stream}/{entry.consumer}"].cells.get(entry.seq)
        verb, attempt = "ack", cell.attempt if cell else 1
    elif verb == "needless":  # after max_deliver, an answer still tells what the worker made of it
        verb = event.verb if message_key(entry.stream, entry.seq, entry.consumer) in state.letters else ""
    if message.acked(entry.consumer):
        return
    if verb in ("ack", "nak", "term", "expired"):
        answers = message.answers.setdefault(entry.consumer, {})
        answers[attempt] = verb
        answers.pop(attempt - MAX_ATTEMPTS, None)
    if verb in ("term", "exhausted"):
        term = event.verb == "term"
        letter = Letter(event.stream, event.consumer, event.seq, event.t, event.attempt, term, event.reason)
        state.letters.setdefault(message_key(event.stream, event.seq, event.consumer), letter)
        if len(state.letters) > MAX_LETTERS:
            oldest = state.letters.pop(next(iter(state.letters)))
            counts = state.earlier.setdefault(oldest.stream, {})
            counts[oldest.consumer] = counts.get(oldest.consumer, 0) + 1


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


def _apply_stream_report(state: State, report: StreamReport) -> None:
    """Track whether a stream is a mirror; if it was deleted, forget its messages and dead letters."""
    name = report.name
    state.mirrors.pop(name, None)
    if report.gone:  # a recreated stream restarts at sequence 1
        state.messages = {key: m for key, m in state.messages.items() if m.stream != name}
        state.letters = {key: letter for key, letter in state.letters.items() if letter.stream != name}
        state.earlier.pop(name, None)
        state.uncounted.pop(name, None)
        state.fast = [stream for stream in state.fast if stream != name]
    elif report.config.mirror:
        state.mirrors[name] = True
