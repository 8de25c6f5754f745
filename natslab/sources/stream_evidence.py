"""Pass the tape's requests, deliveries and acks to the ledger of the stream that they concern."""

from __future__ import annotations

import math

from natslab.sources.removal_causes import Purge
from natslab.sources.stream_events import deleted_consumer_stream, removal_stream
from natslab.sources.stream_ledger import StreamLedger
from natslab.sources.stream_retention import Cause
from natslab.tape.event import Ack, Deliver, Event, Snap
from natslab.tape.reports import ConsumerReport, decode_report


def note_event(ledger: StreamLedger, event: Event, at: float) -> None:
    """Record an event of unix time `at` as evidence, if it can explain a removal."""
    if isinstance(event, Snap) and removal_stream(event):
        _note_request(ledger, event, at)
    elif isinstance(event, Snap) and event.what == "stream":
        ledger.note_config(event.data["config"], at)
    elif isinstance(event, Snap) and str(event.data.get("type", "")).endswith("restore_complete"):
        ledger.evidence.note_blind(at)
    elif ledger.evidence.rules.retention == "limits":
        return
    elif isinstance(event, Deliver):
        ledger.evidence.retention.ensure(event.consumer, at).note_delivery(event.seq, event.cseq)
    elif isinstance(event, Ack):
        note_ack(ledger, event, at)
        if event.verb not in ("wpi", "exhausted"):
            ledger.evidence.retention.ensure(event.consumer, at).outcomes += 1
    elif isinstance(event, Snap):
        _note_consumer_change(ledger, event, at)


def note_ack(ledger: StreamLedger, ack: Ack, at: float) -> None:
    """Record an ack or a term of unix time `at`. Other verbs remove nothing, and are ignored."""
    if ack.verb in ("ack", "term") and not ack.ignored and ledger.evidence.rules.retention != "limits":
        consumer = ledger.evidence.retention.ensure(ack.consumer, at)
        first = consumer.acked_below.by + 1 if consumer.ack_policy == "all" else ack.seq
        why = "acked" if ack.verb == "ack" else "" if ack.removed else "terminated"
        if why == "terminated" and ack.seq not in consumer.acks:  # so it was still there
            ledger.contents.update(ack.seq, ack.seq, is_doubtful=False)
        consumer.note_outcome(ack.seq, Cause(why, at))
        ledger.note_release(first, ack.seq, at)


def note_consumer(ledger: StreamLedger, event: Snap, at: float, created: float) -> None:
    """Record a Snap "consumer" of unix time `at`, about a consumer that has existed since `created`."""
    if isinstance(report := decode_report(event), ConsumerReport):
        consumer = ledger.evidence.retention.ensure(report.name, at, is_alive=True)
        consumer.since, filters = min(consumer.since, created), consumer.filters[-1:]
        consumer.note_report(report, at)
        if filters and filters != consumer.filters[-1:]:
            ledger.note_release(0, ledger.last, at)


def _note_request(ledger: StreamLedger, audit: Snap, at: float) -> None:
    """Record an audited request to purge the stream, or to delete a message."""
    body = audit.data["request"]
    request = body if isinstance(body, dict) else {}
    seq = int(request.get("seq") or 0)
    if ".PURGE." not in audit.data["subject"]:
        ledger.note_deletion(seq, at)
        return
    purged, subject, keep = audit.data.get("purged"), request.get("filter"), request.get("keep")
    is_known = body == "" or isinstance(body, dict)  # only an empty request is for everything
    ledger.note_purge(Purge(at, int(purged or 0), str(subject or ""), seq, int(keep or 0), is_known))


def _note_consumer_change(ledger: StreamLedger, event: Snap, at: float) -> None:
    """Record that a consumer was created, changed, deleted or reset, or that its acks are not observed."""
    retention, name = ledger.evidence.retention, str(event.data.get("consumer", ""))
    if deleted_consumer_stream(event):
        retention.end(name, at)
        ledger.note_release(0, ledger.last, at)
    elif event.what == "consumer":
        note_consumer(ledger, event, at, at)
    elif event.what == "reset":
        retention.ensure(name, at).start_over()
    elif event.what == "pending":
        consumer = retention.ensure(name, at)
        is_throttled = not event.data.get("singly", True)
        consumer.unwatched_until = math.inf if is_throttled else min(consumer.unwatched_until, at)
    elif ".API.CONSUMER.RESET." in str(event.data.get("subject", "")):
        ledger.evidence.note_blind(at)  # it removes what it skips
