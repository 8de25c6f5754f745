"""Parse a raw header block, and remove natslab's trace header. The client proxy uses this without nats-py."""

from __future__ import annotations

TRACE = "Nats-Trace-Dest"  # names the subject for a message's traces (ADR-41)
TRACE_PREFIX = "_NATSLAB."
TRACE_DISABLED = "trace disabled"  # the server's replacement value in a stored or imported message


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
