"""Parse a raw header block, and handle natslab's trace header. The client proxy uses this without nats-py."""

from __future__ import annotations

import re

TRACE = "Nats-Trace-Dest"  # names the subject for a message's traces (ADR-41)
TRACE_PREFIX = "_NATSLAB."
TRACE_DISABLED = "trace disabled"  # the server's replacement value in a stored or imported message
#: How many traced messages a connection keeps, and the largest in bytes. A server that may not publish a
#: trace drops the message with it (ADR-41), so they may have to be sent again without the header.
MAX_RECENT, MAX_RECENT_SIZE = 64, 16 * 1024

_REFUSED_TRACE = re.compile(r'publish to "_natslab\.\d+\.(\d{1,18})"', re.IGNORECASE)
_OMITTED_SIZE = re.compile(rb"\r\nNats-Msg-Size: (\d{1,18})\r\n\r\n$")
_MARKERS = ("KV-Operation", "Nats-Marker-Reason")


def find_refused_trace(error: str) -> int | None:
    """Return the number of the message whose trace a server's error refuses; None for any other error."""
    refused = _REFUSED_TRACE.search(error)
    return int(refused[1]) if refused else None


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


def parse_marker(block: bytes | None) -> tuple[tuple[str, str], ...]:
    """Return the headers that make a message a marker, and those that a stream acts on; () if it is none."""
    if not block or not any(name.encode() in block for name in _MARKERS):
        return ()
    headers = parse_header_lines(block)
    names = (*_MARKERS, "Nats-TTL", "Nats-Rollup") if headers.keys() & _MARKERS else ()
    return tuple((name, headers[name][:100]) for name in names if name in headers)


def parse_omitted_size(block: bytes | None) -> int:
    """Return the bytes of payload that a consumer with headers_only has left out of a delivery; else 0."""
    if not block or b"Nats-Last-Sequence" in block:  # a republish of headers only has that size too
        return 0
    return int(size[1]) if (size := _OMITTED_SIZE.search(block)) else 0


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
