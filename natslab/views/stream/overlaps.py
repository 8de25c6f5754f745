"""Count a message once if it is in a batch of PubAcks and also in a batch that the stream reported.

The stream's batches have no subject. Those of two publishers may overlap although their messages differ.
"""

from __future__ import annotations

from collections.abc import Iterator

from natslab.views.stream.state import Range, Stream


def find_uncounted(stream: Stream, first: int, last: int) -> Iterator[tuple[int, int]]:
    """Yield (first, last) for each part of these sequences that lies in none of the stream's ranges."""
    for start, end in sorted((r.first, r.last) for r in stream.ranges if r.first <= last):
        if first < start:
            yield first, start - 1
        first = max(first, end + 1)
    if first <= last:
        yield first, last


def remove_unnamed(stream: Stream, first: int, last: int) -> int:
    """Take these sequences out of the ranges that have no subject; return how many messages that was."""
    removed = 0
    for block in [
        r for r in stream.ranges if r.first <= last and first <= r.last and list(r.subjects) == [""]
    ]:
        stream.ranges.remove(block)
        rest = block.count
        for start, end in ((block.first, first - 1), (last + 1, block.last)):
            count = min(rest, end - start + 1 - sum(start <= seq <= end for seq in stream.slots))
            if count > 0:
                stream.ranges.append(Range(start, end, {"": count}, block.t))
                rest -= count
        removed += rest
    return removed
