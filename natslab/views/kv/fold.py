"""Fold tape events into the state of the KV view."""

from __future__ import annotations

import math
import re

from natslab._util.jetstream_protocol import strip_api_prefix
from natslab._util.times import parse_ttl
from natslab.drawing.text import preview_payload, sanitize_text
from natslab.tape.event import Conn, Deliver, Drop, Event, Snap, Store, Sub
from natslab.tape.reports import ConsumerReport, StreamReport, decode_report
from natslab.views._contract import fold_common, qualify_name
from natslab.views.kv.state import (
    MAX_ENTRIES,
    MAX_INBOXES,
    MAX_MISSED,
    MAX_REMOVED,
    MAX_TRIES,
    MAX_WATCHERS,
    STREAM_PREFIX,
    Bucket,
    Entry,
    Key,
    State,
    Try,
    Watcher,
)

#: Maps a Drop event's reason to the reason shown for a removed revision.
REASONS = {
    "max_msgs_per_subject": "history",
    "max_age": "expired",
    "ttl": "expired",
    "marker": "expired",
    "rollup": "purged",
    "purged": "purged",
    "deleted": "erased",
    "max_bytes": "full",
    "max_msgs": "full",
    "new max_msgs_per_subject": "history",
    "new max_bytes": "full",
    "new max_msgs": "full",
}


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Store):
        bucket = _get_bucket(
            state, event.stream or qualify_name(state, _stream_of(event.subject), event.client)
        )
        if bucket is not None and bucket.gone == math.inf:
            (_handle_refusal if event.code else _handle_store)(state, bucket, event)
    elif isinstance(event, Drop):
        bucket = _get_bucket(state, event.stream, existing=True)
        if bucket is not None and event.seq:
            _handle_drop(bucket, event)
    elif isinstance(event, Deliver):
        bucket = _get_bucket(state, event.stream, existing=True)
        if bucket is not None:
            _handle_delivery(state, bucket, event)
    elif isinstance(event, Snap):
        match report := decode_report(event):
            case StreamReport():
                _apply_stream_report(state, report, event.t, event.place)
            case ConsumerReport():
                _apply_consumer_report(state, report, event.t)
    elif isinstance(event, Sub):
        _handle_subscription(state, event)
    elif isinstance(event, Conn) and event.state == "closed":
        for inbox in [i for i, client in state.inboxes.items() if client == event.client]:
            _close_inbox(state, inbox, event.t)
        for watcher in (w for bucket in state.buckets.values() for w in bucket.watchers.values()):
            if watcher.client == event.client and not watcher.inbox:
                watcher.is_connected, watcher.gone = False, min(watcher.gone, event.t)
    for entry in state.ledger.entries:
        if entry.kind == "gone" and (bucket := _get_bucket(state, entry.stream, existing=True)):
            bucket.gone, state.last = event.t, bucket.name
            for watcher in bucket.watchers.values():
                watcher.gone = min(watcher.gone, event.t)


def _get_bucket(state: State, stream: str, *, existing: bool = False) -> Bucket | None:
    """Return the bucket stored in `stream`, creating it if needed; None if not KV or filtered out.

    With `existing`, return None instead of creating it.
    """
    if not stream.startswith(STREAM_PREFIX):
        return None
    name = stream[len(STREAM_PREFIX) :]
    if state.of and not any(o.split("/", 1)[0] == name for o in state.of):
        return None
    is_new = name not in state.buckets or state.buckets[name].gone < math.inf
    if is_new and not existing and stream in state.ledger.streams:
        state.buckets[name] = Bucket(name=name)
        state.buckets[name].ledger = state.ledger
    return state.buckets.get(name)


def _is_key_shown(state: State, bucket: Bucket, key: str) -> bool:
    """Return whether a key passes the view's filter of BUCKET or BUCKET/KEY names."""
    return not state.of or any(o in (bucket.name, f"{bucket.name}/{key}") for o in state.of)


def _stream_of(subject: str) -> str:
    """Return the stream name for a `$KV.<bucket>.<key>` subject, else ""; error replies omit it."""
    parts = strip_api_prefix(subject).split(".", 2)
    return STREAM_PREFIX + parts[1] if len(parts) == 3 and parts[0] == "$KV" else ""


def key_of(subject: str) -> str:
    """Return the key of a `$KV.<bucket>.<key>` subject, or any other subject unchanged.

    The bucket token is ignored, because a mirrored bucket keeps its origin's subjects.
    """
    parts = strip_api_prefix(subject).split(".", 2)
    return parts[2] if len(parts) == 3 and parts[0] == "$KV" else subject


def _lowercase_headers(event: Store) -> dict[str, str]:
    """Return a message's headers as a dict with lowercase names."""
    return {name.lower(): value for name, value in event.headers}


def _parse_int(text: str) -> int:
    """Return `text` as a non-negative integer, or -1 if it is not one."""
    return int(text) if text.isdigit() else -1


def _mark_seen(bucket: Bucket, rev: int) -> None:
    """Record that a revision was seen individually. It may overtake others, or have been overtaken."""
    if rev <= bucket.seen_to:
        parts = (part for a, b in bucket.missed for part in ((a, min(b, rev - 1)), (max(a, rev + 1), b)))
        bucket.missed = [(a, b) for a, b in parts if a <= b]
    elif bucket.record.within(bucket.seen_to + 1, rev - 1):
        bucket.missed.append((bucket.seen_to + 1, rev - 1))
    if len(bucket.missed) > MAX_MISSED:
        bucket.unknown_to = max(bucket.unknown_to, bucket.missed.pop(0)[1])
    bucket.seen_to = max(bucket.seen_to, rev)


def _handle_store(state: State, bucket: Bucket, event: Store) -> None:
    """Add a stored message to its key as a revision, and mark the revisions it displaces as gone.

    Also advance `bucket.rev`, note the last changed key and bucket, record a conditional write in
    `bucket.tries`, and evict above MAX_ENTRIES. A known revision is only completed, an event without a key
    is left to the ledger, a filtered-out key is not added, and a duplicate is ignored.
    """
    if event.duplicate or not event.seq:
        return
    bucket.rev, headers = max(bucket.rev, event.seq), _lowercase_headers(event)
    if event.count > 1 or not event.subject:
        state.last = bucket.name
        return
    _mark_seen(bucket, event.seq)
    name = key_of(event.subject)
    if not _is_key_shown(state, bucket, name):
        bucket.has_other_keys = True
        return
    if event.seq in bucket.key_by_revision:
        existing = bucket.keys[bucket.key_by_revision[event.seq]]
        entry = next(e for e in existing.entries if e.rev == event.seq)
        if not entry.client and event.client:
            entry.client = event.client
            for attempt in bucket.tries:
                attempt.client = event.client if attempt.rev == entry.rev else attempt.client
        if not event.client and headers.get("nats-ttl"):
            # Use the stored TTL: the server may have raised it.
            entry.ttl = max(0.0, parse_ttl(headers["nats-ttl"]))
        if not entry.value and event.payload:
            entry.value, entry.size = preview_payload(event.payload, event.size), event.size
        return
    reason = headers.get("nats-marker-reason", "")
    op = {"DEL": "del", "PURGE": "purge"}.get(headers.get("kv-operation", ""), "put")
    if reason:
        op = "purge" if reason == "Purge" else "marker"
    entry = Entry(
        rev=event.seq,
        op=op,
        value=reason if reason else preview_payload(event.payload, event.size) if op == "put" else "",
        size=event.size,
        t=event.t,
        client=event.client,
        ttl=max(0.0, parse_ttl(headers.get("nats-ttl", ""))),
        expected=_parse_int(headers.get("nats-expected-last-subject-sequence", "")),
    )
    if not bucket.record.holds(event.seq):
        entry.why, entry.gone = "gone", event.t
    key = bucket.keys.setdefault(name, Key(name=name))
    newest = not key.entries or key.entries[-1].rev < entry.rev
    i = len(key.entries)
    while i and key.entries[i - 1].rev > entry.rev:
        i -= 1
    key.entries.insert(i, entry)
    key.written += 1
    bucket.key_by_revision[entry.rev] = name
    if newest:
        bucket.last, state.last = name, bucket.name
    if op == "marker":  # a marker is also a rollup
        _remove_before(key, entry.rev, "expired" if reason == "MaxAge" else "erased", event.t)
    elif op == "purge" or headers.get("nats-rollup", "").lower() == "sub":
        _remove_before(key, entry.rev, "purged", event.t)
    _enforce_history(bucket, key, event.t)
    if entry.expected >= 0:
        _record_attempt(
            bucket,
            Try(0, name, entry.expected, rev=entry.rev, client=event.client, value=entry.value, t=event.t),
        )
    if len(bucket.key_by_revision) > MAX_ENTRIES:
        _evict_oldest(bucket)


def _mark_gone(entry: Entry, reason: str, t: float) -> None:
    """Mark a revision as removed for `reason` at time `t`, unless it is already marked."""
    # Keep the first reason: the server's later report is about the same removal.
    if entry.kept:
        entry.why, entry.gone = reason, t


def _remove_before(key: Key, rev: int, reason: str, t: float) -> None:
    """Mark all revisions of a key before `rev` as removed for `reason` at time `t`; zero `key.earlier`."""
    key.earlier = 0
    for entry in key.entries:
        if entry.rev < rev:
            _mark_gone(entry, reason, t)


def _enforce_history(bucket: Bucket, key: Key, t: float) -> None:
    """Mark a key's revisions beyond the bucket's history as removed, reducing `key.earlier` first.

    Delete all but the newest MAX_REMOVED removed ones from `key.entries` and `bucket.key_by_revision`.
    """
    if bucket.history:
        excess = key.kept - bucket.history
        shrunk = min(max(0, excess), key.earlier)
        key.earlier -= shrunk
        for entry in key.entries:
            if excess - shrunk <= 0:
                break
            if entry.kept:
                _mark_gone(entry, "history", t)
                excess -= 1
    gone = [e for e in key.entries if not e.kept]
    if len(gone) > MAX_REMOVED:
        old = {e.rev for e in gone[:-MAX_REMOVED]}
        key.entries = [e for e in key.entries if e.rev not in old]
        for rev in old:
            del bucket.key_by_revision[rev]


def _evict_oldest(bucket: Bucket) -> None:
    """Shrink a bucket's tracked revisions to 90 % of the limit, removed ones first, then the oldest.

    Evicted revisions that the bucket still holds are counted in `Key.earlier`. Keys left without entries are
    deleted.
    """
    goal = MAX_ENTRIES * 9 // 10
    entries = {e.rev: e for key in bucket.keys.values() for e in key.entries}
    order = sorted(entries, key=lambda rev: (entries[rev].kept, rev))
    old = set(order[: len(order) - goal])
    newest_kept = max((rev for rev in old if entries[rev].kept), default=0)
    for name in {bucket.key_by_revision[rev] for rev in old}:
        key = bucket.keys[name]
        key.earlier += sum(e.kept for e in key.entries if e.rev in old)
        key.entries = [e for e in key.entries if e.rev not in old]
        if not key.entries:
            del bucket.keys[name]
            bucket.unknown_to = max(bucket.unknown_to, newest_kept if key.earlier else 0)
    for rev in old:
        del bucket.key_by_revision[rev]


def _record_attempt(bucket: Bucket, attempt: Try) -> None:
    """Number a conditional or refused write, append it to `bucket.tries` and update the counters.

    Only the newest MAX_TRIES are kept.
    """
    bucket.attempt_count += 1
    bucket.refused += not attempt.ok
    attempt.n = bucket.attempt_count
    bucket.tries = [*bucket.tries[1 - MAX_TRIES :], attempt]


def _handle_refusal(state: State, bucket: Bucket, event: Store) -> None:
    """Record a refused write in `bucket.tries`, with the expected and the actual revision.

    Create its key if it is new, and make it the last changed one. Filtered-out keys are ignored.
    """
    name = key_of(event.subject)
    if not name:  # those of a fast client are only counted
        bucket.refused += event.count
    if not (name and _is_key_shown(state, bucket, name)):
        return
    headers = _lowercase_headers(event)
    if len(bucket.keys) < MAX_ENTRIES:
        bucket.keys.setdefault(name, Key(name=name))
    key = bucket.keys.get(name)
    latest = key.entries[-1].rev if key and key.entries else 0
    match = re.search(r"sequence: (\d+)", event.error)
    _record_attempt(
        bucket,
        Try(
            n=0,
            key=name,
            expected=_parse_int(headers.get("nats-expected-last-subject-sequence", "")),
            actual=int(match.group(1)) if match else latest,
            code=event.code,
            error=sanitize_text(event.error)[:120],
            client=event.client,
            value=preview_payload(event.payload, event.size),
            t=event.t,
        ),
    )
    bucket.last, state.last = name, bucket.name


def _handle_drop(bucket: Bucket, event: Drop) -> None:
    """Mark the revisions in a Drop event's range as removed, with its reason; forget older removed ones."""
    _forget_lost(bucket)
    span = range(event.seq, max(event.last, event.seq) + 1)
    revs = (
        [r for r in bucket.key_by_revision if r in span] if len(span) > len(bucket.key_by_revision) else span
    )
    reason = REASONS.get(event.why, "gone")
    touched = set()
    for rev in revs:
        name = bucket.key_by_revision.get(rev)
        if name is None:
            continue
        touched.add(name)
        for entry in bucket.keys[name].entries:
            if entry.rev == rev:
                _mark_gone(entry, reason, event.t)
    for name in touched:
        _enforce_history(bucket, bucket.keys[name], event.t)


def _forget_lost(bucket: Bucket) -> None:
    """Forget the revisions that a crash has taken back, if any: other writes will get their numbers."""
    last = bucket.record.last
    if last >= bucket.rev:
        return
    bucket.rev, bucket.seen_to, bucket.unknown_to = (
        last,
        min(bucket.seen_to, last),
        min(bucket.unknown_to, last),
    )
    bucket.missed = [(a, min(b, last)) for a, b in bucket.missed if a <= last]
    for name in {bucket.key_by_revision.pop(rev) for rev in list(bucket.key_by_revision) if rev > last}:
        key = bucket.keys[name]
        key.entries = [entry for entry in key.entries if entry.rev <= last]
        if not key.entries:
            del bucket.keys[name]
        if key.earlier or (key.entries and not key.entries[-1].kept):
            bucket.unknown_to = last  # a revision that they had displaced may be stored again


def _apply_stream_report(state: State, report: StreamReport, t: float, place: str) -> None:
    """Create or update a bucket from its stream's report; a recreated bucket starts empty.

    Revisions that the stream no longer holds, or that are beyond the history, are marked as removed.
    """
    bucket = None if report.gone else _get_bucket(state, report.name)
    if bucket is None:
        return
    config, record = report.config, bucket.record
    bucket.place, bucket.history = place, max(0, config.max_msgs_per_subject)
    bucket.ttl, bucket.marker = config.max_age / 1e9, config.subject_delete_marker_ttl / 1e9
    bucket.ttls, bucket.mirror = config.allow_msg_ttl, config.mirror.name if config.mirror else ""
    _forget_lost(bucket)
    bucket.rev = record.last
    state.last = state.last or bucket.name
    for key in bucket.keys.values():
        for entry in key.entries:
            if entry.rev < record.first:
                _mark_gone(entry, "gone", t)
        _enforce_history(bucket, key, t)


def _apply_consumer_report(state: State, report: ConsumerReport, t: float) -> None:
    """Create or update a bucket's watcher from a consumer report, or mark it as gone.

    A push consumer without a subscriber counts as gone, as does a pull consumer with neither a waiting pull
    nor a connected client. Consumers of unknown buckets, mirrors and sources are ignored.
    """
    bucket = _get_bucket(state, report.stream, existing=True)
    name, config = report.name, report.config
    if bucket is None:
        return
    if report.gone:
        if name in bucket.watchers:
            bucket.watchers[name].gone = min(bucket.watchers[name].gone, t)
        return
    inbox = config.deliver_subject
    if config.sourcing or config.direct or inbox.startswith("$JS."):
        return  # a mirror's or source's consumer, shown in the mirrors view
    watcher = _ensure_watcher(state, bucket, name, t)
    watcher.inbox = inbox or watcher.inbox
    # nats-py leaves the consumer of a stopped watcher to the server, which removes it minutes later.
    is_active = report.push_bound is not False if inbox else report.num_waiting or watcher.is_connected
    watcher.gone = math.inf if is_active else min(watcher.gone, t)
    names = [key_of(each) for each in config.filters]
    watcher.pattern = "" if ">" in names else ", ".join(names)
    watcher.client = watcher.client or state.inboxes.get(inbox, "")
    if watcher.done < 0 and not report.num_pending:
        watcher.done = watcher.rev


def _ensure_watcher(state: State, bucket: Bucket, name: str, t: float) -> Watcher:
    """Return the bucket's watcher for consumer `name`, at the ledger's position. A new one may evict one."""
    watcher = bucket.watchers.get(name)
    if watcher is None:
        bucket.watched += 1
        watcher = bucket.watchers[name] = Watcher(consumer=name, no=bucket.watched, created_at=t)
        if len(bucket.watchers) > MAX_WATCHERS:
            oldest = min(bucket.watchers.values(), key=lambda w: (w.gone, w.no))
            bucket.has_more_watchers |= bucket.watchers.pop(oldest.consumer).gone == math.inf
    if record := state.ledger.find(STREAM_PREFIX + bucket.name, name):
        # Before a delivery, the sequence is only where it starts.
        watcher.rev, watcher.told = record.delivered if record.dseq else 0, record.dseq
    return watcher


def _handle_delivery(state: State, bucket: Bucket, event: Deliver) -> None:
    """Record a watcher's client, and set `done` to this revision once it has all initial values."""
    watcher = _ensure_watcher(state, bucket, event.consumer, event.t)
    watcher.client = event.client or watcher.client
    is_pulled = not watcher.inbox and bool(event.client) and event.how == "observed"
    watcher.is_connected |= is_pulled
    if is_pulled or watcher.inbox in state.inboxes:  # an earlier report made it look stopped
        watcher.gone = bucket.gone
    if watcher.done < 0 and not event.pending and event.how == "observed":
        watcher.done = event.seq


def _handle_subscription(state: State, event: Sub) -> None:
    """Track which client owns an inbox and name its watchers; on unsubscribe, mark them as gone."""
    if not event.subject.startswith("_INBOX."):
        return
    if event.state == "closed":
        _close_inbox(state, event.subject, event.t)
        return
    state.inboxes[event.subject] = event.client
    if len(state.inboxes) > MAX_INBOXES:
        del state.inboxes[next(iter(state.inboxes))]
    for bucket in state.buckets.values():
        for watcher in bucket.watchers.values():
            if watcher.inbox == event.subject and not watcher.client:
                watcher.client = event.client


def _close_inbox(state: State, inbox: str, t: float) -> None:
    """Forget an inbox and mark the watchers that deliver to it as gone at time `t`."""
    state.inboxes.pop(inbox, None)
    for bucket in state.buckets.values():
        for watcher in bucket.watchers.values():
            if watcher.inbox == inbox:
                watcher.gone = min(watcher.gone, t)
