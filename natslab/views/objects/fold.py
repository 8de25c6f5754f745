"""Fold the events of OBJ_* streams into objects and chunks."""

from __future__ import annotations

import base64
import contextlib
from typing import Annotated

import msgspec

from natslab.tape.event import Drop, Event, Snap, Store
from natslab.tape.reports import StreamReport, decode_report
from natslab.views._contract import fold_common
from natslab.views.objects.state import Bucket, Chunk, Meta, State, Upload

MAX_MESSAGES, MAX_OBJECTS = 10_000, 1_000  # tracked individually per store

_Count = Annotated[int, msgspec.Meta(ge=0, le=1 << 62)]


class _Link(msgspec.Struct):
    """The target of an object link in a meta record."""

    bucket: str = ""
    name: str = ""


class _Options(msgspec.Struct):
    """The options of a meta record that the view reads."""

    link: _Link | None = None


class _Record(msgspec.Struct):
    """An object's meta record as clients write it."""

    nuid: str = ""
    size: _Count = 0
    chunks: _Count | None = None
    deleted: bool = False
    options: _Options | None = None


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    fold_common(state, event)
    if isinstance(event, Store):
        if (
            event.seq
            and event.count == 1
            and not event.duplicate
            and (bucket := _ensure_bucket(state, event.stream))
        ):
            state.last = bucket.name
            _handle_store(bucket, event)
    elif isinstance(event, Drop):
        if event.seq and (bucket := _ensure_bucket(state, event.stream)):
            seqs = [s for s in bucket.stored if event.seq <= s <= event.last] if event.last else [event.seq]
            _handle_drop(bucket, seqs, event.why or "removed")
    elif isinstance(event, Snap) and isinstance(report := decode_report(event), StreamReport):
        _apply_stream_report(state, report, event.place)
    for entry in state.ledger.entries:
        if entry.kind == "gone" and entry.stream.startswith("OBJ_"):
            state.buckets.pop(entry.stream.removeprefix("OBJ_"), None)


def _ensure_bucket(state: State, stream: str) -> Bucket | None:
    """Return the bucket stored in `stream`, creating it if needed; None if not OBJ_* or filtered out."""
    name = stream.removeprefix("OBJ_")
    is_wanted = not state.of or name in state.of or stream in state.of
    if name == stream or not is_wanted or stream not in state.ledger.streams:
        return None
    if name not in state.buckets:
        state.buckets[name] = Bucket(name)
        state.buckets[name].ledger = state.ledger
    return state.buckets[name]


def _apply_stream_report(state: State, report: StreamReport, place: str) -> None:
    """Create or update a bucket from its stream's report, and forget the messages that it no longer holds."""
    if bucket := _ensure_bucket(state, report.name):
        config, record = report.config, bucket.record
        bucket.max_bytes, bucket.sealed, bucket.place = max(0, config.max_bytes), config.sealed, place
        _handle_drop(
            bucket, [seq for seq in bucket.stored if not record.first <= seq <= record.last], "removed"
        )


def _handle_store(bucket: Bucket, event: Store) -> None:
    """Record a stored chunk or meta record in its bucket, up to MAX_MESSAGES and MAX_OBJECTS.

    A message may be reported twice, by its publisher and from the stream's file; it is recorded once.
    """
    match event.subject.split(".", 3) if bucket.record.holds(event.seq) else []:
        case ["$O", _, "C", nuid] if len(bucket.stored) < MAX_MESSAGES:
            chunks = bucket.uploads.setdefault(nuid, Upload()).chunks
            if event.seq not in chunks:
                chunks[event.seq], bucket.stored[event.seq] = Chunk(event.seq, event.size), nuid
        case ["$O", _, "M", name]:
            with contextlib.suppress(ValueError):
                name = base64.urlsafe_b64decode(name + "==").decode()
            if name in bucket.objects or len(bucket.objects) < MAX_OBJECTS:
                _set_meta(bucket, name, _parse_meta(event))


def _parse_meta(event: Store) -> Meta:
    """Return the meta record in a message; if its payload is truncated, only the complete fields.

    An unreadable record gives a Meta with only its sequence number.
    """
    text, truncated = event.payload, len(event.payload) < event.size
    while text:
        try:
            record = msgspec.json.decode(text + b"}" if text != event.payload else text, type=_Record)
        except (ValueError, RecursionError):
            text = text.rpartition(b",")[0] if truncated else b""
            continue
        link = record.options.link if record.options else None
        # a truncated 0 is unreliable: "deleted" comes last
        chunks = (record.chunks or None) if truncated else record.chunks
        target = f"{link.bucket}/{link.name}" if link else ""
        return Meta(event.seq, record.nuid, record.size, chunks, record.deleted, target)
    return Meta(event.seq)


def _set_meta(bucket: Bucket, name: str, meta: Meta) -> None:
    """Make `meta` the record of object `name` unless it is outdated; `meta.before` is the one it replaces.

    Also index it in `bucket.stored`, name its upload, and prune the uploads of older versions.
    """
    old = bucket.objects.get(name)
    if old and (old.seq > meta.seq or (old.seq == meta.seq and meta.chunks is None)):
        return
    bucket.objects[name], bucket.stored[meta.seq] = meta, name
    if meta.nuid in bucket.uploads:
        bucket.uploads[meta.nuid].name = name
    if old:
        older, old.before = old.before, None
        if not meta.deleted and not old.deleted:
            meta.before = older if old.seq == meta.seq or old.nuid == meta.nuid else old
        _prune_uploads(bucket, {old.nuid, (older or old).nuid})


def _handle_drop(bucket: Bucket, seqs: list[int], reason: str) -> None:
    """Mark the chunks in `seqs` as gone for `reason`, and remove objects whose meta record is in `seqs`.

    The sequences leave `bucket.stored`, and uploads that become empty and unreferenced are deleted.
    """
    nuids = set()
    for seq in seqs:
        owner = bucket.stored.pop(seq, "")
        if owner in bucket.uploads and seq in bucket.uploads[owner].chunks:
            bucket.uploads[owner].chunks[seq].gone = reason
            nuids.add(owner)
        elif owner in bucket.objects and bucket.objects[owner].seq == seq:
            meta = bucket.objects.pop(owner)
            nuids |= {meta.nuid, (meta.before or meta).nuid}
    _prune_uploads(bucket, nuids)


def _prune_uploads(bucket: Bucket, nuids: set[str]) -> None:
    """Delete those of the uploads `nuids` that have no stored chunk and that no object refers to."""
    for nuid in nuids & bucket.uploads.keys():
        upload = bucket.uploads[nuid]
        meta = bucket.objects.get(upload.name)
        shown = meta and nuid in (meta.nuid, (meta.before or meta).nuid)
        if not shown and all(chunk.gone for chunk in reversed(upload.chunks.values())):
            del bucket.uploads[nuid]
