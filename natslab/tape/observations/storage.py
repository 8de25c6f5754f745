"""Observe what streams store, reject and remove."""

from __future__ import annotations

import re
import zlib
from collections.abc import Iterator

import msgspec

from natslab._util.subjects import matches
from natslab.tape.client_reports import KeyRead
from natslab.tape.event import ABSENT, COPYING_CONSUMERS, LOST, SKIPPED, Drop, Pub, Snap, Store
from natslab.tape.observations.context import LAG, Context, Stream, credit, remember
from natslab.tape.observations.deliveries import observe_backlogs
from natslab.tape.observations.faults import describe_outage
from natslab.tape.observations.observation import Handlers, Observation, clip, quote
from natslab.tape.observations.settings import format_setting, get_setting, shorten_times
from natslab.tape.observations.texts import CAUSES
from natslab.tape.observations.texts.kinds import CHANGE, DAMAGE, NOTABLE, ROUTINE, SURPRISE

MAX_REVISIONS = 24  # of one key
MAX_PAYLOADS = 64  # of one stream

#: A part of the server's error -> the setting behind it
_LIMITS = {
    "maximum messages per subject": "max_msgs_per_subject",
    "maximum messages": "max_msgs",
    "maximum bytes": "max_bytes",
    "message size exceeds": "max_msg_size",
}
_EXPECTED = ("Nats-Expected-Last-Subject-Sequence", "Nats-Expected-Last-Sequence")
#: The headers that change what a stream does with a message.
_INSTRUCTIONS = ("Nats-TTL", "Nats-Rollup", "Nats-Incr")
_ID_FIELD = re.compile(rb'(?:["_]id|Id|ID)" ?:')
_MARKERS = ("KV-Operation", "Nats-Marker-Reason")
_REMOVALS = {"DEL": "a delete", "PURGE": "a purge"}
_OF_BUCKET = {"max_msgs_per_subject": "history", "max_age": "bucket ttl"}


def on_store(context: Context, event: Store) -> Iterator[Observation]:
    """Observe that messages were stored, rejected or found to be duplicates."""
    stream, headers = context.ensure_stream(event.stream), dict(event.headers)
    seqs = [(event.seq - event.count + 1, event.seq)] if event.seq else []
    observation = Observation(
        "stored", event.stream, "", credit(event.client, event.count), seqs, event.count
    )
    observation.subjects, observation.payloads = (event.subject,), (quote(event.payload),)
    context.unconfirmed.pop(event.client, None)
    if event.code or event.error:
        observation.kind, observation.detail = "rejected", _REMOVALS.get(headers.get("KV-Operation", ""), "")
        observation.reason, observation.evidence = _explain_rejection(stream, event, headers)
        if observation.reason == "over marker":
            observation.significance = ROUTINE
    elif event.duplicate:
        observation.kind, observation.reason = "duplicate", "same id"
        observation.payloads = (headers.get("Nats-Msg-Id", "")[:100],)
        observation.evidence = format_setting(stream.config, "duplicate_window") * stream.exists
    elif _is_new_marker(stream, event, headers):
        _classify(stream, observation, headers, event.t)
    elif event.seq <= stream.last or stream.is_restoring:  # several sources report each message
        if not event.client:
            return
        if stream.is_restoring:
            stream.resumed = stream.resumed or event.seq - event.count + 1
        observation.kind, observation.detail = "actor", "stored,written,key removed"
    else:
        count = observation.count = min(event.count, event.seq - stream.last)
        observation.seqs = [(event.seq - count + 1, event.seq)]
        if "mirror" in stream.config and event.seq - count > stream.last:
            remember(stream.gaps, stream.last + 1, event.seq - count)
        stream.last, stream.lowered = event.seq, {}
        _classify(stream, observation, headers, event.t)
        if observation.kind == "stored" and headers:
            _follow_schedule(context, event, headers, observation)
        _detect_repeat(context, event, headers, observation)
        if observation.kind == "stored" and not observation.reason and _is_unwanted(context, event):
            observation.reason = "unwanted"
    if event.seq and event.count == 1 and not event.duplicate:
        if observation.kind != "actor" or event.seq not in stream.payloads:
            remember(stream.payloads, event.seq, observation.payloads[0], MAX_PAYLOADS)
        if event.client:
            stream.writer = event.client if stream.writer in ("", event.client) else None
    if event.seq and event.subject.startswith("$KV."):
        if headers.keys() & _MARKERS:  # only a later report may have them
            remember(stream.markers, event.subject, max(event.seq, stream.markers.get(event.subject, 0)))
        earlier = stream.revisions.get(event.subject, [])[-MAX_REVISIONS:]
        # A message is stamped before it is committed, so only a PubAck proves at once that it can be read.
        readable = event.t if event.client else event.t + LAG
        remember(stream.revisions, event.subject, [*earlier, (event.seq, readable)])
    yield observation
    if context.absent:
        yield from observe_backlogs(context, event.stream, ("killed", "exited"))
    if stream.reads and (reads := stream.reads.get(f"{event.client} {event.subject}")):
        newest, _ = max(reads), reads.pop(0)
        is_behind = any(newest < seq < event.seq for seq, _ in stream.revisions.get(event.subject, ()))
        if is_behind and not headers and event.client != "you":
            names = event.stream, "", credit(event.client)
            yield Observation("overwritten", *names, subjects=(event.subject,), reason="blind write")


def _is_new_marker(stream: Stream, event: Store, headers: dict[str, str]) -> bool:
    """Return whether a reader has identified a revision as a marker, after it had only been counted."""
    is_marker = bool(headers.keys() & _MARKERS) and event.subject.startswith("$KV.") and not event.client
    is_seen = any(seq >= event.seq for seq, _ in stream.revisions.get(event.subject, ()))
    return is_marker and event.seq <= stream.last and not is_seen and not stream.is_restoring


def _detect_repeat(context: Context, event: Store, headers: dict[str, str], observation: Observation) -> None:
    """Refine the observation of a stored message that seems to repeat an earlier one."""
    stream, content = context.streams[event.stream], (event.subject, observation.payloads[0])
    if content == stream.latest == context.missed and content[1] and not headers:
        observation.reason, observation.significance, context.missed = "no id", DAMAGE, None
    elif observation.kind == "stored" and not observation.reason:
        # Without a number, such as an ID, equal payloads are too common to mention.
        is_retry = stream.is_interrupted and content == stream.latest and any(map(str.isdigit, content[1]))
        checksum = zlib.crc32(event.subject.encode(errors="replace") + event.payload)
        message_id = headers.get("Nats-Msg-Id", "")[:200]
        seq, first_id = stream.originals.get(checksum, (0, message_id))
        if first_id != message_id and seq < event.seq and (is_retry or _ID_FIELD.search(event.payload)):
            observation.reason, observation.evidence = "other id", str(seq)
            observation.significance = SURPRISE
        elif is_retry and not headers:
            observation.reason, observation.significance = "same content", SURPRISE
        elif message_id and event.size <= len(event.payload):
            remember(stream.originals, checksum, (event.seq, message_id), MAX_PAYLOADS)
    stream.latest, stream.is_interrupted = content, False


def _follow_schedule(
    context: Context, event: Store, headers: dict[str, str], observation: Observation
) -> None:
    """Refine the observation of a stored message that is a schedule, or was produced by one."""
    stream = context.streams[event.stream]
    if when := headers.get("Nats-Schedule"):
        remember(stream.schedules, event.seq, event.subject)
        target = clip(headers.get("Nats-Schedule-Target", ""))
        observation.reason, observation.evidence = "schedule", f"{target} ({clip(shorten_times(when))})"
    elif subject := headers.get("Nats-Scheduler"):
        if headers.get("Nats-Schedule-Next") == "purge":
            stream.schedules |= {seq: "" for seq, each in stream.schedules.items() if each == subject}
            if event.client or any(sent == event.subject for sent, _ in context.unconfirmed.values()):
                return  # a client cancels a schedule with the same headers
        observation.reason, observation.evidence, observation.significance = "due", clip(subject), NOTABLE
        observation.others = tuple(
            client
            for pattern, (client, is_open) in context.subscribers.items()
            if is_open and client not in context.absent and matches(pattern, event.subject)
            if "republish" not in stream.config
        )[:1]


def on_publish(context: Context, event: Pub) -> Iterator[Observation]:
    """Observe a plain publish to a stream that has no room for it. No event reports its rejection."""
    if event.reply or event.dry or len(context.accounts) > 1:
        return
    for name, stream in context.streams.items():
        config = stream.config
        is_strict = "discard" in config and config.keys().isdisjoint(("max_msgs_per_subject", "max_age"))
        is_strict = is_strict and not ("retention" in config and stream.acked)  # removals are reported late
        if event.size > config.get("max_msg_size", event.size):
            limit = f"max_msg_size {format_setting(config, 'max_msg_size')}"
        elif is_strict and 0 < config.get("max_msgs", 0) <= context.ledger.count_messages(name):
            limit = f"max_msgs {format_setting(config, 'max_msgs')} (discard new)"
        else:
            continue
        if any(matches(pattern, event.subject) for pattern in config.get("subjects", ())):
            names = name, "", credit(event.client)
            yield Observation(
                "unconfirmed", *names, subjects=(event.subject,), reason="no room", evidence=limit
            )


def on_read(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe which revision of a key a client has read, and whether a newer one preceded its request."""
    report = msgspec.convert(event.data, KeyRead)
    client, subject, revision = report.client, report.subject, report.revision
    stream = context.ensure_stream(name := report.stream)
    observation = Observation("read", name, "", credit(client), subjects=(subject,))
    if revision:
        observation.seqs, key = [(revision, revision)], f"{client} {subject}"
        remember(stream.reads, key, [*stream.reads.get(key, [])[-MAX_REVISIONS:], revision])
        observation.payloads = (stream.payloads.get(revision, ""),)
        if stream.writer and context.absent.get(stream.writer) in ("killed", "frozen"):
            observation.reason, observation.others = "writer gone", (stream.writer,)
        sent = event.t - report.waited
        if any(seq > revision and t < sent for seq, t in stream.revisions.get(subject, ())):
            observation.kind, observation.reason = "stale read", "behind"
            observation.evidence = describe_outage(context)
    if report.last:  # the following reads are not reported
        stream.reads = {}
    if not report.error:  # otherwise it is unknown whether the key has a value
        yield observation


def _is_unwanted(context: Context, event: Store) -> bool:
    """Return whether none of a stream's consumers wants a new message, although one is durable."""
    stream = context.streams[event.stream]
    # A publisher does not know whether its subject was transformed.
    if event.count > 1 or not event.subject or (event.client and "subject_transform" in stream.config):
        return False
    has_durable = False
    for name, consumer in stream.consumers.items():
        if record := context.ledger.find(event.stream, name):
            if record.wants(event.subject):
                return False
            has_durable |= "durable_name" in consumer.config
    return has_durable


def _classify(stream: Stream, observation: Observation, headers: dict[str, str], t: float) -> None:
    """Refine the observation of a stored message by its stream and its headers."""
    origin = format_setting(stream.config, "mirror") or headers.get("Nats-Stream-Source", "")
    if origin:
        observation.kind, observation.detail = "copied", clip(origin.partition(" ")[0].partition(":")[0])
    elif why := headers.get("Nats-Marker-Reason"):
        observation.kind, observation.reason = "marker", "stated"
        observation.evidence = f"It tells readers that the last value is gone ({clip(why)})"
    elif operation := headers.get("KV-Operation"):
        observation.kind, observation.detail = "key removed", "purged" if operation == "PURGE" else "deleted"
        observation.reason, observation.evidence = "stated", "That revision is a marker without a value"
    elif observation.stream.startswith("KV_") and (observation.actors or any(observation.subjects)):
        # A revision that was only counted may be a deletion, or a marker of the server.
        observation.kind, observation.detail = "written", "conditionally" * (_EXPECTED[0] in headers)
    if not headers or observation.kind not in ("stored", "written"):
        return
    if "Nats-Batch-Id" in headers:
        observation.reason = "committed"
    elif given := [f"{name}: {clip(headers[name])}" for name in _INSTRUCTIONS if name in headers]:
        observation.reason, observation.evidence = "headers", ", ".join(given)
    if message_id := headers.get("Nats-Msg-Id"):
        if t - stream.ids.get(message_id, t) > get_setting(stream.config, "duplicate_window") / 1e9:
            observation.reason, observation.significance = "old id", SURPRISE
            observation.evidence = format_setting(stream.config, "duplicate_window")
        remember(stream.ids, message_id[:200], t)


def _explain_rejection(stream: Stream, event: Store, headers: dict[str, str]) -> tuple[str, str]:
    """Return the reason and the evidence of a rejected publish."""
    if "Nats-Batch-Id" in headers:  # the error may be about any of its messages
        return "whole batch", event.error[:200]
    key = next((key for text, key in _LIMITS.items() if text in event.error), "")
    if limit := format_setting(stream.config, key):
        policy = ", and the discard policy is new" * ("discard" in stream.config and key != "max_msg_size")
        return "stated", f"That would exceed {key} {limit}{policy}"
    if "expected stream" in event.error and (wanted := headers.get("Nats-Expected-Stream")):
        return "stated", f"Its header Nats-Expected-Stream named {clip(wanted)}"
    expected = [clip(headers[name]) for name in _EXPECTED if name in headers]
    if len(expected) == 1 and (actual := event.error.partition("wrong last sequence: ")[2]):
        noun = "revision" if event.subject.startswith("$KV.") else "sequence"
        if noun == "revision" and expected == ["0"]:
            return "over marker" if str(stream.markers.get(event.subject)) == actual else "key exists", clip(
                actual
            )
        wish = "to be the first" if expected == ["0"] else f"{noun} {expected[0]}"
        return "conflict", f"The write expected {wish}, but the last {noun} was {clip(actual)}"
    return "error", event.error[:200]


def _is_only_copied(stream: Stream) -> bool:
    """Return whether all known consumers of a stream belong to mirrors or sources."""
    return bool(stream.consumers) and all(name.startswith(COPYING_CONSUMERS) for name in stream.consumers)


def _explain_gap(context: Context, stream: Stream, first: int, last: int) -> tuple[str, str]:
    """Return the reason and the evidence for sequences that a mirror has skipped."""
    mirror = stream.config.get("mirror", {})
    if last < (start := mirror.get("opt_start_seq", 0)):
        return "before start", str(start)
    if not mirror or first < start or (first == 1 and "opt_start_time" in mirror):
        return "", ""
    if mirror.keys().isdisjoint(("filter_subject", "subject_transforms")):
        return "not in origin", clip(stream.origin or "its origin")
    origin = None if "external" in mirror else context.ledger.streams.get(mirror["name"])
    return "filtered out" if origin and origin.messages >= origin.last >= last else "filtered or gone", ""


def on_drop(context: Context, event: Drop) -> Iterator[Observation]:
    """Observe that messages left a stream, or that a client dropped them."""
    why, last = event.why, max(event.seq, event.last)
    if not event.stream:
        actors = credit(event.client, event.count)
        yield Observation("dropped", actors=actors, count=event.count, reason=why and "error", evidence=why)
        return
    stream = context.ensure_stream(event.stream)
    if why in (SKIPPED, ABSENT):
        stream.last = max(stream.last, last)
    if why == ABSENT or (why == SKIPPED and not (event.seq and "mirror" in stream.config)):
        return
    is_gap = any(a <= event.seq and last <= b for a, b in stream.gaps.items())
    if why == SKIPPED or (is_gap and why in ("deleted", "")):
        reason, evidence = _explain_gap(context, stream, event.seq, last)
        yield Observation("gap", event.stream, seqs=[(event.seq, last)], reason=reason, evidence=evidence)
        return
    stream.is_interrupted &= why != "purged"
    seqs = [(event.seq, last)] if event.seq and event.count == last - event.seq + 1 else []
    observation = Observation("removed", event.stream, "", {}, seqs, event.count)
    if why in ("acked", "terminated"):
        observation.evidence, observation.significance = why, ROUTINE
        why = str(stream.config.get("retention", ""))
        if why == "workqueue" and _is_only_copied(stream):
            why = "consumed by copy"
    else:
        observation.evidence = format_setting(stream.config, why)
    if why == LOST:
        observation.kind, stream.last, stream.acked = "lost", event.seq - 1, {}
        stream.originals, stream.payloads = {}, {}
        why = "memory" if stream.config.get("storage") == "memory" else why
    elif why.startswith("new ") or (why in stream.lowered and not event.by):
        key, why, observation.significance = why.removeprefix("new "), "new limit", SURPRISE
        observation.evidence = f"{key} of {stream.lowered[key]}" if key in stream.lowered else key
    elif why == "deleted" and event.seq in stream.deleters:
        client, is_erased = stream.deleters.pop(event.seq)
        observation.others, why = (client,), "erased" if is_erased and "storage" not in stream.config else why
    elif why == "deleted" and event.count == 1 and stream.schedules.get(event.seq) == "":
        why = "fired"
    elif why == "deleted" and stream.lowered:
        why = ""  # released tapes call it so if a limit was lowered and raised between two polls
    elif why in ("purged", "consumer deleted"):
        observation.significance = CHANGE
    elif event.stream.startswith("KV_"):
        why = _OF_BUCKET.get(why, why)
        if why == "history" and observation.evidence == "1":
            return  # a write replaces the value
    observation.reason = why if why in CAUSES else ""
    yield observation


HANDLERS: Handlers = {Pub: on_publish, Store: on_store, Drop: on_drop, "kv read": on_read}
