"""Encode many messages into a few large chunks, which is what makes `publish_many` fast."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator

from natslab.clients.headers import encode_headers, too_large_error

CHUNK_SIZE = 128 * 1024  # bytes written at once


def encode_chunks(
    subject: str,
    payload: bytes | Iterable[bytes],
    count: int | None,
    reply: str,
    headers: dict[str, str] | None,
    limit: int,
) -> Iterator[tuple[bytes, int, int]]:
    """Yield (PUB or HPUB frames as bytes, message count, payload bytes) in chunks of about 128 KiB.

    Parameters
    ----------
    payload: one payload for all messages, or an iterable with one for each.
    count: with one payload, the number of messages (None: 1); with an iterable, the maximum to take.
    limit: the server's max_payload, in bytes. A larger message raises TooLarge.
    """
    block = encode_headers(headers) if headers is not None else b""
    verb = "HPUB" if headers is not None else "PUB"
    prefix = f"{verb} {subject} {reply} " if reply else f"{verb} {subject} "

    def encode(body: bytes) -> bytes:
        """Return the protocol frame for one payload. Raises TooLarge."""
        if len(body) + len(block) > limit:
            raise too_large_error(len(body), len(block), limit)
        sizes = f"{len(block)} {len(block) + len(body)}" if headers is not None else f"{len(body)}"
        return b"".join((f"{prefix}{sizes}\r\n".encode(), block, body, b"\r\n"))

    if isinstance(payload, bytes | bytearray | memoryview):
        body = bytes(payload)
        encoded = encode(body)
        remaining = 1 if count is None else count
        per_chunk = max(1, CHUNK_SIZE // len(encoded))
        chunk = encoded * min(per_chunk, max(remaining, 0))
        while remaining > 0:
            n = min(per_chunk, remaining)
            yield (chunk if n == per_chunk else encoded * n), n, n * len(body)
            remaining -= n
        return
    parts: list[bytes] = []
    size = buffered = 0
    for body in itertools.islice(payload, count):
        encoded = encode(body)
        parts.append(encoded)
        buffered += len(encoded)
        size += len(body)
        if buffered >= CHUNK_SIZE:
            yield b"".join(parts), len(parts), size
            parts, size, buffered = [], 0, 0
    if parts:
        yield b"".join(parts), len(parts), size
