"""Measure, encode and parse message headers, and remove natslab's trace header."""

from __future__ import annotations

import re
from typing import Any

import nats.errors

from natslab.errors import ClientError

TRACE = "Nats-Trace-Dest"  # names the subject for a message's traces (ADR-41)
TRACE_PREFIX = "_NATSLAB."
TRACE_DISABLED = "trace disabled"  # the server's replacement value in a stored or imported message
EMPTY_BLOCK_SIZE = 12  # bytes: NATS/1.0 and two line ends

_HEADER_NAME = re.compile(r"[!#$%&'*+\-.^_`|~0-9A-Za-z]+")  # as nats-py requires it
_LINE_ENDS = str.maketrans({"\r": " ", "\n": " "})


class TooLarge(ClientError, nats.errors.MaxPayloadError):
    """A message is larger than the server's max_payload."""


def too_large_error(payload: int, block: int, limit: int) -> TooLarge:
    """Return the TooLarge error for these payload and header block sizes in bytes; `limit` is max_payload."""
    problem = f"The payload is {payload} bytes"
    if block:
        problem = f"The payload ({payload} bytes) and headers ({block} bytes) total {payload + block} bytes"
    return TooLarge(
        f"{problem}, but the server accepts at most {limit} bytes per message (max_payload).",
        "Send a smaller message, split it into parts, or raise max_payload for the server or the account.",
    )


def header_size(headers: dict[str, Any]) -> int:
    """Return the size in bytes of the header block that nats-py will send; -1 if it will refuse them."""
    size = EMPTY_BLOCK_SIZE
    try:
        for k, v in headers.items():
            key = k.strip()
            if key:
                if not _HEADER_NAME.fullmatch(key):
                    return -1
                size += len(key) + len(v.strip().encode()) + 4
    except (AttributeError, TypeError, UnicodeError):
        return -1
    return size


def encode_headers(headers: dict[str, str]) -> bytes:
    """Return the headers as a NATS/1.0 header block. Raises ClientError for an invalid name.

    Line breaks in values become spaces.
    """
    lines = ["NATS/1.0"]
    for k, v in headers.items():
        if not _HEADER_NAME.fullmatch(k.strip()):
            raise ClientError(
                f"{k!r} is not a valid header name.", "Use letters, digits and hyphens, as in Nats-Msg-Id."
            )
        lines.append(f"{k.strip()}: {v.strip().translate(_LINE_ENDS)}")
    return ("\r\n".join(lines) + "\r\n\r\n").encode()


def parse_header_lines(raw: bytes) -> dict[str, str]:
    """Parse the lines of a header block into a dict, as nats-py does but five times faster.

    Malformed lines are skipped, and the last value of a repeated name wins.
    """
    headers: dict[str, str] = {}
    for line in raw.split(b"\r\n"):
        name, colon, value = line.partition(b":")
        if not colon or not name.isascii():
            continue
        key = name.strip().decode()
        if not key or key.split() == [key]:  # a name with whitespace in it is invalid
            headers[key] = value.strip().decode("utf-8", "replace")
    return headers


def strip_trace(block: bytes) -> tuple[bytes, str]:
    """Return (the header block without natslab's trace headers, the message's ID or "")."""
    if b"Nats-Trace-" not in block:
        return block, ""
    lines = block.split(b"\r\n")
    stripped, message_id = False, ""
    kept = []
    for line in lines:
        name, _, value = line.partition(b":")
        if name.strip() == TRACE.encode():
            text = value.strip().decode(errors="replace")
            if text.startswith(TRACE_PREFIX):
                stripped, message_id = True, "c/" + text.removeprefix(TRACE_PREFIX).replace(".", "/")
                continue
            if text == TRACE_DISABLED:
                stripped = True
                continue
        kept.append(line)
    if not stripped:
        return block, ""
    kept = [line for line in kept if not line.startswith(b"Nats-Trace-Hop:")]
    return b"\r\n".join(kept), message_id
