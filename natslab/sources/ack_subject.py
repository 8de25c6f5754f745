"""Parse the reply subject of a JetStream delivery, which identifies the delivery attempt.

It has nine tokens: $JS.ACK.<stream>.<consumer>.<attempt>.<stream seq>.<consumer seq>.<ns>.<pending>. With a
domain and an account hash before the stream it has eleven, or twelve with a random last one (ADR-15;
nats-server 2.15 sends nine, unless its feature flag js_ack_fc_v2 is set).
"""

from __future__ import annotations

import re
from typing import NamedTuple

PREFIX = "$JS.ACK."
_FIELDS = r"([^.]*)\.([^.]*)" + r"\.([0-9]+)" * 5
_SHORT = re.compile(re.escape(PREFIX) + _FIELDS)
_LONG = re.compile(rf"{re.escape(PREFIX)}[^.]*\.[^.]*\.{_FIELDS}(?:\.[^.]*)?")


class Attempt(NamedTuple):
    """One delivery of one message by one consumer."""

    stream: str
    consumer: str
    attempt: int
    seq: int  # in the stream
    cseq: int  # in the consumer
    at: float  # when the message was stored, unix seconds
    pending: int  # messages that the consumer had not delivered yet


def parse(reply: str) -> Attempt | None:
    """Return the delivery attempt encoded in a $JS.ACK reply subject, or None for any other subject."""
    match = _SHORT.fullmatch(reply) or _LONG.fullmatch(reply)
    if match is None:
        return None
    stream, consumer, attempt, seq, cseq, ns, pending = match.groups()
    fields = (stream, consumer, int(attempt), int(seq), int(cseq), int(ns) / 1e9, int(pending))
    return tuple.__new__(Attempt, fields)  # twice as fast as the constructor, and it runs for every message


def list_patterns(stream: str, consumer: str) -> list[str]:
    """Return the patterns of a consumer's short and long ack subjects. No subject matches both."""
    return [f"{PREFIX}{stream}.{consumer}.*.*.*.*.*", f"{PREFIX}*.*.{stream}.{consumer}.*.*.*.*.>"]
