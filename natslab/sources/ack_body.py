"""Parse the body of a JetStream ack."""

from __future__ import annotations

import contextlib
from typing import Any

from natslab._util.files import load_json
from natslab._util.jetstream_protocol import ack_verb
from natslab._util.times import GO_UNITS, parse_duration


def parse_ack_body(body: bytes) -> dict[str, Any] | None:
    """Return the Ack fields (verb, and delay or reason) in an ack body; None if the server ignores it."""
    verb = ack_verb(body)
    if verb == "nak":
        return {"verb": verb, "delay": _parse_delay(body[4:].decode(errors="replace").strip())}
    if verb == "term":
        return {"verb": verb, "reason": body[5:].decode(errors="replace").strip()}
    return {"verb": verb} if verb else None


def _parse_delay(text: str) -> float:
    """Return the seconds in a nak delay, `{"delay": <ns>}` or a Go duration like 1.5s; 0 if invalid."""
    if text.startswith("{"):
        with contextlib.suppress(ValueError, TypeError, AttributeError):
            return max(0.0, float(load_json(text).get("delay", 0)) / 1e9)
        return 0.0
    return parse_duration(text, GO_UNITS) or 0.0
