"""Keep the user's secrets off a tape, and so out of everything that is drawn or exported from it."""

from __future__ import annotations

import copy
from typing import Any

import msgspec

from natslab._util.user_secrets import Secrets
from natslab.tape.event import Ack, End, Event, Pub, Snap, Store
from natslab.tape.journal import encode_event

# Views parse these, and find names in them.
_PROTOCOL_HEADERS = ("nats-", "kv-")
_PROTOCOL_SUBJECTS = ("$JS.API.", "$JS.ACK.", "$O.")
_MAX_PAYLOAD = 256  # bytes of a message that a report quotes


def mask_event(event: Event, secrets: Secrets) -> Event:
    """Return the event with its secrets masked. The original is not changed."""
    if isinstance(event, Pub | Store):
        event = copy.copy(event)
        text = event.payload.decode(errors="surrogateescape")
        text = _mask_payload(event.subject, text, event.size > len(event.payload), secrets)
        event.payload = text.encode(errors="surrogateescape")
        event.headers = [(name, _mask_header(name, value, secrets)) for name, value in event.headers]
    elif isinstance(event, End) and event.error:
        event = msgspec.structs.replace(event, error=secrets.mask(event.error))
    elif isinstance(event, Ack) and event.reason and not event.removed:
        reason, wire = secrets.mask(event.reason), secrets.mask(event.wire)
        event = msgspec.structs.replace(event, reason=reason, wire=wire)
    elif isinstance(event, Snap) and (fields := _mask_report(event, secrets)):
        event = msgspec.structs.replace(event, data=event.data | fields)
    line = encode_event(event).decode()  # much faster to search than each field
    if secrets.mask_names(line) == line:
        return event
    return msgspec.structs.replace(event, **_mask_names(msgspec.structs.asdict(event), secrets))


def _mask_payload(subject: str, text: str, is_cut: bool, secrets: Secrets) -> str:
    """Return a masked payload; one that NATS defines keeps its names."""
    if subject.startswith(_PROTOCOL_SUBJECTS) and text.startswith("{"):
        return secrets.mask_names(text)
    return secrets.mask(text, is_cut=is_cut)


def _mask_report(report: Snap, secrets: Secrets) -> dict[str, Any]:
    """Return the masked values of those fields of a report that quote a client's message."""
    data = report.data
    if report.what in ("fault", "reply ignored") and "payload" in data:
        is_cut = len(data["payload"].encode()) >= _MAX_PAYLOAD
        return {"payload": _mask_payload(data.get("subject", ""), data["payload"], is_cut, secrets)}
    if report.what == "frame":
        line, newline, body = data["text"].partition("\r\n")
        is_cut = data["size"] > len(data["text"].encode()) + len(newline)
        return {"text": line + newline + secrets.mask(body, is_cut=is_cut)}
    return _mask_names(data, secrets) if report.what == "services" else {}


def _mask_header(name: str, value: str, secrets: Secrets) -> str:
    """Return a header's value, masked unless NATS defines its meaning."""
    is_protocol = name.lower().startswith(_PROTOCOL_HEADERS) and name.lower() != "nats-service-error"
    return value if is_protocol else secrets.mask(value)


def _mask_names(value: Any, secrets: Secrets) -> Any:
    """Return a copy of a nested value with `Secrets.mask_names` applied to its strings.

    A service's `last_error` is the program's own text, so every secret in it is masked.
    """
    if isinstance(value, str):
        return secrets.mask_names(value)
    if isinstance(value, dict):
        if isinstance(error := value.get("last_error"), str):
            value = value | {"last_error": secrets.mask(error)}
        return {_mask_names(key, secrets): _mask_names(item, secrets) for key, item in value.items()}
    if isinstance(value, list | tuple):
        items = [_mask_names(item, secrets) for item in value]
        return items if isinstance(value, list) else tuple(items)
    return value
