"""Measure and encode message headers, and refuse a message that is too large."""

from __future__ import annotations

import re
from typing import Any

import nats.errors

from natslab.errors import ClientError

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
