"""Apply events to the state of the stream view."""

from __future__ import annotations

from natslab.tape.event import Drop, Event, Server, Snap, Store
from natslab.tape.reports import StreamConfig, StreamReport, decode_report
from natslab.views._arrivals import record_arrivals
from natslab.views._contract import fold_common
from natslab.views.stream.labels import follow_record, forget_lost, label_removed, label_stored
from natslab.views.stream.state import (
    DEFAULT_WINDOW,
    MAX_ANSWERS,
    MAX_SLOTS,
    MIN_SLOTS,
    Answer,
    Limits,
    State,
    Stream,
)
from natslab.views.stream.steps import record_change

#: The kind of a ledger's entry -> that of the view's change
_CHANGES = {
    "created": "consumer",
    "deleted": "consumer deleted",
    "redelivered": "delivered",
    **{kind: kind for kind in ("stored", "delivered", "ack", "term", "exhausted")},
}


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields, streams, their messages and their consumers in `state`.

    A server that comes up sets `has_restarted` on the single-replica streams that it may host.
    """
    fold_common(state, event)
    record_arrivals(state, state.arrivals)
    if isinstance(event, Store):
        if stream := _find_stream(state, event.stream):
            _on_store(state, stream, event)
    elif isinstance(event, Drop):
        if stream := _find_stream(state, event.stream):
            label_removed(stream, event)
            record_change(state, "removed")
    elif isinstance(event, Snap) and isinstance(report := decode_report(event), StreamReport):
        if stream := _find_stream(state, report.name):
            _on_stream_report(state, stream, event, report)
    elif isinstance(event, Server) and event.state == "down" and not (state.is_attached or event.cluster):
        for stream in list(state.streams.values()):
            if stream.exists and stream.limits.storage == "memory" and len(state.servers) == 1:
                stream.has_restarted = True
                _end_stream(state, stream)
    elif isinstance(event, Server) and event.state == "up":
        for stream in state.streams.values():
            if stream.limits.replicas == 1 and stream.place in ("", event.name):
                stream.has_restarted = True
    for entry in state.ledger.entries:
        if entry.kind == "gone" and (stream := state.streams.get(entry.stream)) and stream.exists:
            stream.has_restarted &= isinstance(event, Snap) and event.what != "advisory"
            _end_stream(state, stream)
        elif entry.kind in _CHANGES and entry.stream in state.streams:
            record_change(state, _CHANGES[entry.kind])


def _find_stream(state: State, name: str) -> Stream | None:
    """Return a stream, adding it if it is new; None if the ledger lacks it, or the filters exclude it."""
    if name not in state.ledger.streams or (state.of and name not in state.of):
        return None
    if name not in state.streams or not state.streams[name].exists:
        state._add(Stream(name=name))
        record_change(state, "created")
    forget_lost(stream := state.streams[name])
    return stream


def _on_store(state: State, stream: Stream, event: Store) -> None:
    """Apply a JetStream publish result to `stream`: record the ack, and label the stored messages."""
    if event.client and state.ledger.is_before_deletion(stream.name, event.t):
        return  # it belongs to a deleted stream with this name
    if event.subject and (event.client or event.code):
        _record_answer(stream, event)
    if event.code or event.error:
        stream.refused += event.count
        record_change(state, "refused")
    elif event.duplicate:
        stream.duplicates += event.count
        record_change(state, "duplicate")
        stream.ids = True
        if event.seq in stream.slots:
            stream.slots[event.seq].twice += 1
    elif event.seq > 0:
        if not event.client and event.seq not in stream.slots:  # a report may have counted it first
            record_change(state, "stored")
        label_stored(stream, event, max(MIN_SLOTS, MAX_SLOTS // len(state.streams)))


def _record_answer(stream: Stream, event: Store) -> None:
    """Save a publish result in `stream.answers` as the latest for its subject.

    Repeated refusals and duplicates are counted, and the oldest subjects beyond MAX_ANSWERS are evicted.
    """
    outcome = "refused" if event.code or event.error else "duplicate" if event.duplicate else "stored"
    previous = stream.answers.pop(event.subject, None)
    repeated = (
        previous is not None
        and (previous.what, previous.code) == (outcome, event.code)
        and outcome != "stored"
    )
    stream.answers[event.subject] = Answer(
        subject=event.subject,
        what=outcome,
        seq=event.seq,
        client=event.client,
        code=event.code,
        error=event.error[:200],
        t=event.t,
        count=previous.count + 1 if repeated and previous is not None else 1,
    )
    while len(stream.answers) > MAX_ANSWERS:
        del stream.answers[next(iter(stream.answers))]


def _on_stream_report(state: State, stream: Stream, event: Snap, report: StreamReport) -> None:
    """Update a stream's settings, and remove the labels of messages that it no longer holds."""
    limits = _to_limits(report.config)
    if stream.is_reported and limits != stream.limits:
        record_change(state, "edited")
    stream.lowered |= _list_lowered(stream.limits, limits)
    stream.limits, stream.place, stream.is_reported, stream.has_restarted = limits, event.place, True, False
    for gone in stream.gone if stream.lowered else ():
        gone.limit = gone.limit or stream.lowered.get(gone.why, 0)
    stream.by_events = report.kept == "events"
    if follow_record(stream, event.t):
        record_change(state, "removed")


def _list_lowered(old: Limits, new: Limits) -> dict[str, int]:
    """Return the limits that an edit has set or lowered, by a removal reason such as "new max_msgs"."""
    changes = {
        "new max_msgs": (old.msgs, new.msgs),
        "new max_bytes": (old.bytes, new.bytes),
        "new max_msgs_per_subject": (old.per_subject, new.per_subject),
    }
    return {why: after for why, (before, after) in changes.items() if after and not 0 < before <= after}


def _end_stream(state: State, stream: Stream) -> None:
    """Replace a stream by an empty one with exists=False, so that its end can still be shown."""
    record_change(state, "ended")
    is_lost = stream.has_restarted and stream.limits.storage == "memory"
    state._add(Stream(name=stream.name, limits=stream.limits, exists=False, lost=is_lost))


def _to_limits(config: StreamConfig) -> Limits:
    """Return a stream's settings with durations in seconds, and 0 for unlimited."""
    return Limits(
        subjects=config.subjects or [],
        retention=config.retention,
        storage=config.storage,
        replicas=max(1, config.num_replicas),
        discard=config.discard,
        per_subject_too=config.discard_new_per_subject,
        msgs=max(0, config.max_msgs),
        bytes=max(0, config.max_bytes),
        age=config.max_age / 1e9,
        per_subject=max(0, config.max_msgs_per_subject),
        consumers=max(0, config.max_consumers),
        window=config.duplicate_window / 1e9 or DEFAULT_WINDOW,
        first=max(1, config.first_seq),
        sealed=config.sealed,
        transforms=bool(config.subject_transform),
        mirror=config.mirror.name if config.mirror else "",
        sources=[source.name for source in config.sources or ()],
    )
