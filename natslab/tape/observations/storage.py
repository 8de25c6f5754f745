"""Observe what streams store, reject and remove."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.subjects import matches
from natslab.tape.event import LOST, Drop, Snap, Store
from natslab.tape.observations.context import LAG, Context, Stream, credit, remember
from natslab.tape.observations.faults import describe_outage
from natslab.tape.observations.kinds import CHANGE, DAMAGE, NOTABLE, ROUTINE, SURPRISE
from natslab.tape.observations.observation import Handlers, Observation, clip, quote
from natslab.tape.observations.settings import format_setting, get_setting
from natslab.tape.observations.texts import CAUSES

MAX_REVISIONS = 24  # of one key

#: A part of the server's error -> the setting behind it
_LIMITS = {
    "maximum messages per subject": "max_msgs_per_subject",
    "maximum messages": "max_msgs",
    "maximum bytes": "max_bytes",
    "message size exceeds": "max_msg_size",
}
_EXPECTED = ("Nats-Expected-Last-Subject-Sequence", "Nats-Expected-Last-Sequence")
#: The headers that change what a stream does with a message.
_INSTRUCTIONS = ("Nats-TTL", "Nats-Rollup", "Nats-Incr", "Nats-Schedule", "Nats-Schedule-Target")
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
        observation.kind = "rejected"
        observation.reason, observation.evidence = _explain_rejection(stream, event, headers)
    elif event.duplicate:
        observation.kind, observation.reason = "duplicate", "same id"
        observation.payloads = (headers.get("Nats-Msg-Id", "")[:100],)
        observation.evidence = format_setting(stream.config, "duplicate_window") * stream.exists
    elif event.seq <= stream.last or stream.is_restoring:  # several sources report each message
        if not event.client:
            return
        if stream.is_restoring:
            stream.resumed = stream.resumed or event.seq - event.count + 1
        observation.kind, observation.detail = "actor", "stored,written,key removed"
    else:
        count = observation.count = min(event.count, event.seq - stream.last)
        observation.seqs = [(event.seq - count + 1, event.seq)]
        stream.last, stream.messages = event.seq, stream.messages + count
        _count_pending(stream, event)
        _classify(stream, observation, headers, event.t)
        content = event.subject, observation.payloads[0]
        if content == stream.latest == context.missed and content[1] and not headers:
            observation.reason, observation.significance, context.missed = "no id", DAMAGE, None
        elif stream.is_interrupted and content == stream.latest and not headers:
            # Without a number, such as an ID, equal payloads are too common to mention.
            has_number = any(map(str.isdigit, content[1]))
            if observation.kind == "stored" and has_number:
                observation.reason, observation.significance = "same content", SURPRISE
        stream.latest, stream.lowered, stream.is_interrupted = content, {}, False
    if event.seq and event.subject.startswith("$KV."):
        earlier = stream.revisions.get(event.subject, [])[-MAX_REVISIONS:]
        # A message is stamped before it is committed, so only a PubAck proves at once that it can be read.
        readable = event.t if event.client else event.t + LAG
        remember(stream.revisions, event.subject, [*earlier, (event.seq, readable)])
    yield observation
    if stream.reads and (reads := stream.reads.get(f"{event.client} {event.subject}")):
        newest, _ = max(reads), reads.pop(0)
        is_behind = any(newest < seq < event.seq for seq, _ in stream.revisions.get(event.subject, ()))
        if is_behind and not headers and event.client != "you":
            names = event.stream, "", credit(event.client)
            yield Observation("overwritten", *names, subjects=(event.subject,), reason="blind write")


def on_read(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe which revision of a key a client has read, and whether a newer one preceded its request."""
    data = event.data
    client, subject, revision = str(data["client"]), str(data["subject"]), int(data["revision"])
    stream = context.ensure_stream(name := str(data["stream"]))
    observation = Observation("read", name, "", credit(client), subjects=(subject,))
    if revision:
        observation.seqs, key = [(revision, revision)], f"{client} {subject}"
        remember(stream.reads, key, [*stream.reads.get(key, [])[-MAX_REVISIONS:], revision])
        sent = event.t - data["waited"]
        if any(seq > revision and t < sent for seq, t in stream.revisions.get(subject, ())):
            observation.kind, observation.reason = "stale read", "behind"
            observation.evidence = describe_outage(context)
    if data.get("last"):  # the following reads are not reported
        stream.reads = {}
    yield observation


def _count_pending(stream: Stream, event: Store) -> None:
    """Add new messages to the backlog of each consumer that wants them."""
    for consumer in stream.consumers.values():
        if consumer.pending >= 0:
            filters = consumer.config.get("filter_subjects") or [consumer.config.get("filter_subject")]
            if event.count > 1 or not event.subject:
                consumer.pending = -1
            elif not filters[0] or any(matches(each, event.subject) for each in filters):
                consumer.pending += 1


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
    elif observation.stream.startswith("KV_"):
        observation.kind, observation.detail = "written", "conditionally" * (_EXPECTED[0] in headers)
    if not headers or observation.kind not in ("stored", "written"):
        return
    if "Nats-Scheduler" in headers:
        observation.reason, observation.significance = "stated", NOTABLE
        observation.evidence = f"The schedule on {clip(headers['Nats-Scheduler'])} was due"
    elif "Nats-Batch-Id" in headers:
        observation.reason, observation.evidence = "stated", "An atomic batch was committed"
    elif given := [f"{name}: {clip(headers[name])}" for name in _INSTRUCTIONS if name in headers]:
        observation.reason, observation.evidence = "headers", ", ".join(given)
    if message_id := headers.get("Nats-Msg-Id"):
        if t - stream.ids.get(message_id, t) > get_setting(stream.config, "duplicate_window") / 1e9:
            observation.reason, observation.significance = "old id", SURPRISE
            observation.evidence = format_setting(stream.config, "duplicate_window")
        remember(stream.ids, message_id[:200], t)


def _explain_rejection(stream: Stream, event: Store, headers: dict[str, str]) -> tuple[str, str]:
    """Return the reason and the evidence of a rejected publish."""
    key = next((key for text, key in _LIMITS.items() if text in event.error), "")
    if limit := format_setting(stream.config, key):
        policy = ", and the discard policy is new" * ("discard" in stream.config and key != "max_msg_size")
        return "stated", f"That would exceed {key} {limit}{policy}"
    expected = [clip(headers[name]) for name in _EXPECTED if name in headers]
    if len(expected) == 1 and (actual := event.error.partition("wrong last sequence: ")[2]):
        noun = "revision" if event.subject.startswith("$KV.") else "sequence"
        wish = "to be the first" if expected == ["0"] else f"{noun} {expected[0]}"
        return "stated", f"The write expected {wish}, but the last {noun} was {clip(actual)}"
    return "error", event.error[:200]


def on_drop(context: Context, event: Drop) -> Iterator[Observation]:
    """Observe that messages left a stream, or that a client dropped them."""
    why, last = event.why, max(event.seq, event.last)
    if not event.stream:
        actors = credit(event.client, event.count)
        yield Observation("dropped", actors=actors, count=event.count, reason=why and "error", evidence=why)
        return
    stream = context.ensure_stream(event.stream)
    stream.messages -= event.count
    seqs = [(event.seq, last)] if event.seq and event.count == last - event.seq + 1 else []
    observation = Observation("removed", event.stream, "", {}, seqs, event.count)
    if why in ("acked", "terminated"):
        observation.evidence, observation.significance = why, ROUTINE
        why = str(stream.config.get("retention", ""))
    else:
        for consumer in stream.consumers.values():
            consumer.pending, consumer.unacked = -1 if consumer.pending else 0, 0
            for seq in [seq for seq in consumer.held if event.seq <= seq <= last]:
                del consumer.held[seq]
        observation.evidence = format_setting(stream.config, why)
    if why == LOST:
        observation.kind, stream.last, stream.acked = "lost", event.seq - 1, {}
    elif why.startswith("new ") or (why in stream.lowered and not event.by):
        key, why, observation.significance = why.removeprefix("new "), "new limit", SURPRISE
        observation.evidence = f"{key} of {stream.lowered[key]}" if key in stream.lowered else key
    elif why == "deleted" and event.seq in stream.deleters:
        observation.others = (stream.deleters.pop(event.seq),)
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


HANDLERS: Handlers = {Store: on_store, Drop: on_drop, "kv read": on_read}
