"""Recognise the events that concern a stream's ledger."""

from __future__ import annotations

import re

from natslab.tape.event import Ack, Deliver, Event, Snap, Store
from natslab.tape.reports import format_stream_suffix

_REMOVAL = re.compile(r"\$JS(?:\.[^.]+)?\.API\.STREAM\.(?:PURGE|MSG\.DELETE)\.([^.]+)")
_RESET = re.compile(r"\$JS(?:\.[^.]+)?\.API\.CONSUMER\.RESET\.([^.]+)\.[^.]+")


def find_stream(event: Event) -> str:
    """Return the name of the stream to whose ledger an event matters, else ""."""
    if isinstance(event, Store):
        return event.stream if event.client and event.seq and not (event.duplicate or event.code) else ""
    if isinstance(event, Deliver | Ack):
        return event.stream
    if not isinstance(event, Snap) or event.source not in ("advisories", "acks"):
        return ""
    if event.source == "acks" or str(event.data.get("type", "")).endswith("restore_complete"):
        return str(event.data.get("stream", ""))
    name = removal_stream(event) or _find_audited(event, _RESET)
    return name or deleted_consumer_stream(event) or described_stream(event)


def removal_stream(event: Event) -> str:
    """Return the stream name if the event audits a purge or message delete request, else ""."""
    return _find_audited(event, _REMOVAL)


def _find_audited(event: Event, pattern: re.Pattern[str]) -> str:
    """Return the stream name if the event audits a request whose subject has this pattern, else ""."""
    data = event.data if isinstance(event, Snap) else {}
    match = pattern.fullmatch(str(data.get("subject", "")))
    if match is None or "request" not in data:
        return ""
    return match[1] + format_stream_suffix(data.get("account", ""), data.get("domain", ""))


def deleted_stream(event: Event) -> str:
    """Return the stream name if the event is a stream deletion advisory, else ""."""
    if not (isinstance(event, Snap) and event.what == "advisory"):
        return ""
    data = event.data
    deleted = str(data.get("type", "")).endswith("stream_action") and data.get("action") == "delete"
    return str(data.get("stream", "")) if deleted else ""


def deleted_consumer_stream(event: Event) -> str:
    """Return the stream name if the event is a consumer deletion advisory, else ""."""
    data = event.data if isinstance(event, Snap) else {}
    deleted = str(data.get("type", "")).endswith("consumer_action") and data.get("action") == "delete"
    return str(data.get("stream", "")) if deleted and data.get("consumer") else ""


def described_stream(event: Event) -> str:
    """Return the stream name if the event is the API's description of a stream or consumer, else ""."""
    if isinstance(event, Snap) and event.source == "advisories" and event.what in ("stream", "consumer"):
        return "" if event.data.get("gone") else str(event.data.get("stream") or event.data["name"])
    return ""
