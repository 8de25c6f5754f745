"""Observe how streams and consumers are created, changed and deleted."""

from __future__ import annotations

import math
import re
from collections.abc import Iterator

import msgspec

from natslab._util.text import pluralize
from natslab.tape.causes import AUDIT_LAG
from natslab.tape.client_reports import ApiError
from natslab.tape.event import Snap
from natslab.tape.ledger.stream import LONG_AGO
from natslab.tape.observations.context import LAG, Asset, Consumer, Context, Stream, credit, remember
from natslab.tape.observations.faults import describe_outage
from natslab.tape.observations.observation import Handlers, Observation, clip, format_seqs
from natslab.tape.observations.settings import (
    describe_changes,
    describe_settings,
    format_setting,
    reduce_config,
)
from natslab.tape.observations.texts.kinds import CHANGE, DAMAGE, DETAIL
from natslab.tape.reports import (
    Advisory,
    ConsumerReport,
    Request,
    StreamReport,
    decode_report,
    format_stream_suffix,
)

_AUDITED = re.compile(r"\.API\.(?:STREAM|CONSUMER)\.(?:DURABLE\.)?(CREATE|UPDATE|DELETE)\.([^.]+)\.?([^.]*)")
_UNPINNED = {"admin": "An unpin was requested", "timeout": "It had not fetched within the priority timeout"}


def on_stream_report(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe a stream's creation, update, restore or disappearance, and messages that had no event."""
    if not isinstance(report := decode_report(event), StreamReport):
        return
    stream = context.ensure_stream(name := report.name)
    if _is_outdated(stream, event) and not stream.is_restoring:
        return
    if report.gone:
        yield from _end_stream(context, name, "gone", LONG_AGO) if not stream.is_restoring else ()
        return
    last, messages = report.state.last_seq, report.state.messages
    origin = stream.origin
    for observation in _apply_config(stream, event, name, ""):
        if stream.is_restoring:
            stream.changed = event.t
            end = min(last, stream.resumed - 1) if stream.resumed else last
            observation = Observation("restored", name, reason="old backup", evidence=str(end))
            if stream.previous_last > end:
                observation.seqs, observation.significance = [(end + 1, stream.previous_last)], DAMAGE
        elif observation.kind == "created" and messages and event.source == "streams":
            observation.kind, observation.count = "found", messages
        elif (
            origin in context.streams
            and "mirror" not in stream.config
            and context.streams[origin].last > last
        ):
            observation.reason, end = "not copied", context.streams[origin].last
            observation.evidence = f"{format_seqs([(last + 1, end)])} of {clip(origin)}"
        stream.last, stream.is_restoring = max(stream.last, last), False
        yield observation
    record, unseen = context.ledger.ensure_stream(name), last - stream.last
    # A sequence without a message may never have had one. If it had, a Store will follow.
    is_gapless = record.within(stream.last + 1, last) - record.unlocated == unseen
    if unseen > 0 and report.kept == "events" and is_gapless:
        yield Observation("stored", name, "", {}, [(stream.last + 1, last)], unseen, ("",))
        stream.last = last
    elif unseen < 0 and stream.has_restarted:
        stream.last = last
    stream.place, stream.has_restarted = event.place, False


def on_consumer_report(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe a consumer's creation, update or disappearance, and deliveries that had no event."""
    if not isinstance(report := decode_report(event), ConsumerReport):
        return
    stream, name, delivered = report.stream, report.name, report.delivered.consumer_seq
    consumer = context.ensure_consumer(stream, name)
    if _is_outdated(consumer, event):
        return
    if report.gone:
        yield from _end_consumer(context, stream, name, "gone", LONG_AGO)
        return
    for observation in _apply_config(consumer, event, stream, name):
        if observation.kind == "created" and event.source == "advisories":
            consumer.created_after = context.streams[stream].last
            if context.ledger.count_messages(stream) and not delivered:
                observation.detail = pluralize(report.num_pending, "message")
        yield observation
    yield from _set_paused(consumer, stream, name, paused=report.paused)
    if context.find_record(stream, name).is_fast and delivered > consumer.counted:
        yield Observation("delivered", stream, name, count=delivered - consumer.counted)
        consumer.counted = delivered


def _is_outdated(asset: Asset, event: Snap) -> bool:
    """Return whether a poll may have been answered before the asset's latest change."""
    return event.source == "streams" and event.t - asset.changed < LAG


def _apply_config(asset: Asset, event: Snap, stream: str, consumer: str) -> Iterator[Observation]:
    """Store a report's configuration, and observe that it is the first or differs."""
    config, is_bucket = reduce_config(event.data.get("config", {})), stream.startswith("KV_")
    if not asset.exists:
        observation = Observation("created", stream, consumer)
        if is_bucket and consumer:
            observation.significance = DETAIL
        elif settings := describe_settings(config, is_bucket=is_bucket):
            observation.reason, observation.evidence = "settings", settings
    elif config != asset.config:
        changes = describe_changes(asset.config, config)
        observation = Observation("settings changed", stream, consumer, detail=changes)
        for key in ("max_msgs", "max_bytes", "max_msgs_per_subject"):
            if isinstance(asset, Stream) and config.get(key, math.inf) < asset.config.get(key, math.inf):
                asset.lowered[key] = format_setting(config, key)
    else:
        return
    asset.exists, asset.config = True, config
    if event.source == "advisories":
        asset.changed = event.t
    yield observation


def _end_stream(context: Context, name: str, kind: str, t: float) -> Iterator[Observation]:
    stream = context.ensure_stream(name)
    if stream.exists:
        context.streams[name] = Stream(changed=t, previous_last=stream.last)
        is_counted = kind == "gone" or not name.startswith("KV_")  # replaced values are reported late
        observation = Observation(kind, name, count=context.ledger.count_messages(name) * is_counted)
        if kind == "gone" and stream.has_restarted and stream.config.get("storage") == "memory":
            observation.reason, observation.significance = "memory", DAMAGE
        yield observation


def _end_consumer(context: Context, stream: str, name: str, kind: str, t: float) -> Iterator[Observation]:
    consumer = context.ensure_consumer(stream, name)
    if consumer.exists:
        context.streams[stream].consumers[name] = Consumer(changed=t)
        observation = Observation(kind, stream, name, count=0)
        if stream.startswith("KV_"):
            observation.significance = DETAIL
        elif kind == "deleted" and (threshold := format_setting(consumer.config, "inactive_threshold")):
            age = t - consumer.changed + LAG
            if age >= consumer.config["inactive_threshold"] / 1e9:
                observation.reason, observation.evidence = "inactive", threshold
        yield observation


def _set_paused(consumer: Consumer, stream: str, name: str, *, paused: bool) -> Iterator[Observation]:
    if paused != consumer.paused:
        consumer.paused = paused
        yield Observation("paused" if paused else "resumed", stream, name)


def on_reset(context: Context, _: Snap) -> Iterator[Observation]:
    """Observe that a consumer has discarded its delivery state."""
    for entry in context.ledger.entries:
        consumer = context.ensure_consumer(entry.stream, entry.consumer)
        consumer.counted, consumer.fates = 0, {}
        yield Observation("reset", entry.stream, entry.consumer, seqs=[(entry.seq, entry.seq)])


def on_advisory(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe what a JetStream advisory reports."""
    if not isinstance(report := decode_report(event), Advisory):
        return
    name, kind = report.stream, report.kind
    if kind == "api_audit":
        yield from _on_audit(context, report, event.t)
    if not name:
        return
    stream = context.ensure_stream(name)
    if report.consumer:
        yield from _on_consumer_advisory(context, report, event.t)
    elif report.action == "delete":
        yield from _end_stream(context, name, "deleted", event.t)
    elif kind == "restore_create":
        yield from _end_stream(context, name, "gone", event.t)  # a dead server sends no deletion advisory
        context.streams[name].is_restoring = True
    elif kind == "snapshot_create" and report.state:
        yield Observation("backed up", name, count=report.state.messages, significance=CHANGE)
    elif kind == "stream_quorum_lost":
        yield Observation("quorum lost", name, actors=credit(event.place))
    elif kind == "stream_leader_elected" and report.leader:
        before, stream.leader = stream.leader, report.leader
        if before not in ("", stream.leader):
            yield Observation("new leader", name, actors=credit(stream.leader), detail=stream.leader)


def _on_audit(context: Context, report: Advisory, t: float) -> Iterator[Observation]:
    suffix, client = format_stream_suffix(report.account, report.domain), str(report.client)
    if name := report.subject.partition(".API.STREAM.MSG.DELETE.")[2]:
        if isinstance(body := report.request, Request):
            remember(context.ensure_stream(name + suffix).deleters, body.seq, (client, not body.no_erase))
    elif request := _AUDITED.search(report.subject):
        name = request[2] + suffix
        kinds = "deleted" if request[1] == "DELETE" else "created,settings changed"
        known = context.streams.get(name)
        if kinds == "deleted" and not request[3] and known and t - known.changed > AUDIT_LAG:
            yield from _end_stream(context, name, "deleted", t)  # the server can drop its advisory
        yield Observation("actor", name, request[3], credit(client or "?"), detail=kinds)


def _on_consumer_advisory(context: Context, report: Advisory, t: float) -> Iterator[Observation]:
    stream, name = report.stream, report.consumer
    consumer = context.ensure_consumer(stream, name)
    if report.action == "delete":
        yield from _end_consumer(context, stream, name, "deleted", t)
    elif report.kind == "consumer_pause":
        consumer.changed = t
        yield from _set_paused(consumer, stream, name, paused=report.paused)
    elif report.kind == "consumer_group_pinned":
        consumer.pinned = ""
    elif report.kind == "consumer_group_unpinned":
        client, consumer.pinned, why = consumer.pinned or "", None, _UNPINNED.get(report.reason, "")
        yield Observation("unpinned", stream, name, credit(client), reason=why and "stated", evidence=why)


def on_api_error(context: Context, event: Snap) -> Iterator[Observation]:
    """Observe that JetStream has refused to change a stream or consumer."""
    report = msgspec.convert(event.data, ApiError)
    operation = report.operation
    verb = "delete a message of" if ".MSG." in operation else operation.rpartition(".")[2].lower()
    if operation.startswith("CONSUMER.") and verb == "create":  # an update uses the same subject
        verb = "create or update" if report.consumer else "create a consumer on"
    names = report.stream, report.consumer, credit(report.client)
    observation = Observation("request failed", *names, detail=verb, reason="error", evidence=report.error)
    if verb == "delete" and report.error.endswith("not found"):
        observation.significance = DETAIL  # that is how programs make sure of a fresh start
    elif operation == "BATCH":
        observation.detail, observation.reason = "store an atomic batch in", "whole batch"
    elif re.match("insufficient (memory|storage) resources available", report.error):
        observation.reason = "reserved"
    elif outage := describe_outage(context):
        observation.reason = "stated"
        observation.evidence = f"While {outage}, the error was “{report.error}”"
    yield observation


HANDLERS: Handlers = {
    "stream": on_stream_report,
    "consumer": on_consumer_report,
    "advisory": on_advisory,
    "reset": on_reset,
    "api error": on_api_error,
}
