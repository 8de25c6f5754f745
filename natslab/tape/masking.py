"""Keep the user's secrets off a tape, and so out of everything that is drawn or exported from it."""

from __future__ import annotations

import copy
from typing import Any

import msgspec

from natslab._util.user_secrets import Secrets
from natslab.tape.event import Ack, End, Event, Pub, Store
from natslab.tape.journal import encode_event

# Views parse these, and find names in them.
_PROTOCOL_HEADERS = ("nats-", "kv-")
_PROTOCOL_SUBJECTS = ("$JS.API.", "$JS.ACK.", "$O.")


def mask_event(event: Event, secrets: Secrets) -> Event:
    """Return the event with its secrets masked. The original is not changed."""
    if isinstance(event, Pub | Store):
        event = copy.copy(event)
        text = event.payload.decode(errors="surrogateescape")
        if event.subject.startswith(_PROTOCOL_SUBJECTS) and text.startswith("{"):
            text = secrets.mask_names(text)
        else:
            text = secrets.mask(text, is_cut=event.size > len(event.payload))
        event.payload = text.encode(errors="surrogateescape")
        event.headers = [(name, _mask_header(name, value, secrets)) for name, value in event.headers]
    elif isinstance(event, End) and event.error:
        event = msgspec.structs.replace(event, error=secrets.mask(event.error))
    elif isinstance(event, Ack) and event.reason and not event.removed:
        reason, wire = secrets.mask(event.reason), secrets.mask(event.wire)
        event = msgspec.structs.replace(event, reason=reason, wire=wire)
    line = encode_event(event).decode()  # much faster to search than each field
    if secrets.mask_names(line) == line:
        return event
    return msgspec.structs.replace(event, **_mask_names(msgspec.structs.asdict(event), secrets))


def _mask_header(name: str, value: str, secrets: Secrets) -> str:
    """Return a header's value, masked unless NATS defines its meaning."""
    is_protocol = name.lower().startswith(_PROTOCOL_HEADERS) and name.lower() != "nats-service-error"
    return value if is_protocol else secrets.mask(value)


def _mask_names(value: Any, secrets: Secrets) -> Any:
    """Return a copy of a nested value with `Secrets.mask_names` applied to its strings."""
    if isinstance(value, str):
        return secrets.mask_names(value)
    if isinstance(value, dict):
        return {_mask_names(key, secrets): _mask_names(item, secrets) for key, item in value.items()}
    if isinstance(value, list | tuple):
        items = [_mask_names(item, secrets) for item in value]
        return items if isinstance(value, list) else tuple(items)
    return value
