"""How nats-server reads JetStream's acknowledgements and prefixed subjects."""

from __future__ import annotations

import re
from typing import Literal

_DOMAIN = re.compile(r"\$JS\.(?!(?:ACK|API|FC)\.)[^.]+\.API\.(.+)")
# An account imports the API under any prefix, so only unmistakable operations are recognised after one.
_READ_ONLY = re.compile(r"(?:(?:STREAM|CONSUMER)\.(?:INFO|LIST|NAMES|MSG\.(?:GET|NEXT))|INFO|DIRECT\.GET)\b")
_IMPORTED = re.compile(
    r"(?!\$(?:KV|O|JS\.API)\.).+?\.("
    r"\$KV\.[^.]+\..+|CONSUMER\.MSG\.NEXT\.[^.]+\.[^.]+|(?:DIRECT\.GET|STREAM\.MSG\.GET|CONSUMER\.CREATE)\.KV_.+)"
)


def ack_verb(body: bytes) -> Literal["ack", "nak", "wpi", "term"] | None:
    """Return what a reply to a JetStream delivery means; None if the server ignores it.

    The rules are those of `processAck` in nats-server's consumer.go.
    """
    if body in (b"", b"+ACK", b"+OK") or body.startswith(b"+NXT"):
        return "ack"
    if body.startswith(b"-NAK"):
        return "nak"
    if body == b"+WPI":
        return "wpi"
    return "term" if body.startswith(b"+TERM") else None


def is_read_only(subject: str) -> bool:
    """Return whether a JetStream API request only reads or pulls, whatever its stream is called."""
    return _READ_ONLY.match(subject.partition(".API.")[2]) is not None


def strip_domain(subject: str) -> str:
    """Return the subject to which a JetStream domain maps `$JS.DOMAIN.API.…`; any other one unchanged."""
    match = _DOMAIN.fullmatch(subject)
    return _local_subject(match[1]) if match else subject


def strip_api_prefix(subject: str) -> str:
    """Return a subject as JetStream receives it, without the prefix of a domain or of an imported API.

    After an imported API's prefix, only pull requests and key-value operations are recognised.
    """
    if "$" not in subject and "CONSUMER." not in subject and ".KV_" not in subject:
        return subject  # almost every message; this test is much faster than the patterns
    match = _DOMAIN.fullmatch(subject) or _IMPORTED.fullmatch(subject)
    return _local_subject(match[1]) if match else subject


def _local_subject(operation: str) -> str:
    """Return the unprefixed subject of an operation such as STREAM.INFO.JOBS or $KV.STOCK.tea."""
    return operation if operation.startswith(("$KV.", "$OBJ.")) else f"$JS.API.{operation}"
