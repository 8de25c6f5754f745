"""Compute the layout of the mirrors picture: one block per origin, each with its own sequence scale."""

from __future__ import annotations

import math
from typing import NamedTuple

import msgspec

from natslab.drawing.text import text_width
from natslab.views.mirrors.state import Link, State, Stream, iter_links, reached, urgency_key

NAMES = 24.0  # the margin
SLOT, GAP = 22.0, 4.25
MAX_BLOCKS, MAX_COPIES = 5, 5  # drawn individually
SIMPLE_BLOCKS = 2


class Places(NamedTuple):
    """The x positions of the columns in a mirrors picture."""

    trunk: float  # the vertical part of the pipes
    grid: float  # start of the names and of the sequence scale
    end: float

    @property
    def room(self) -> float:
        """The width available for the sequence scale."""
        return self.end - self.grid


def column_positions(state: State) -> Places:
    """Return the column positions for the picture's width."""
    return Places(NAMES + 5, NAMES + 38, state.width - NAMES)


class Block(msgspec.Struct):
    """One origin and its copies on a shared sequence scale; `links` are drawn, `rest` only counted."""

    at: Places
    origin: str
    links: list[Link]
    rest: list[Link]
    low: int  # the first sequence of the scale
    high: int
    slots: bool  # messages are drawn as individual slots, not as a bar
    slot: float = SLOT  # width of a slot

    def x(self, seq: float) -> float:
        """Return the left x of the message with sequence `seq`."""
        if self.slots:
            return round(self.at.grid + (seq - self.low) * (self.slot + GAP), 2)
        return round(self.at.grid + self.at.room * (seq - self.low) / max(1, self.high + 1 - self.low), 2)


def stream_of(state: State, name: str) -> Stream:
    """Return the stream called `name`, or an empty placeholder that is not added to the state."""
    return state.streams.get(name) or Stream(name=name)


def build_blocks(state: State) -> tuple[list[Block], list[Block]]:
    """Return the origins' blocks as (drawn, only counted); the most urgent ones are drawn.

    Both lists are ordered by depth in the chain of copies, then by name.
    """
    groups: dict[str, list[Link]] = {}
    for link in iter_links(state):
        groups.setdefault(link.origin, []).append(link)
    order = sorted(groups, key=lambda o: (_chain_depth(state, o), o))
    # The section of a stream with several sources lists its origins too.
    limit = MAX_BLOCKS if state.detail else 1 if multi_source_streams(state) else SIMPLE_BLOCKS
    worst = sorted(order, key=lambda o: min(urgency_key(state, li) for li in groups[o]))[:limit]
    by_origin = {name: _build_block(state, name, groups[name]) for name in order}
    return [by_origin[o] for o in order if o in worst], [by_origin[o] for o in order if o not in worst]


def _chain_depth(state: State, name: str) -> int:
    """Return how many streams lie upstream of `name` along its first active links, stopping at a loop."""
    seen, current, depth = {name}, name, 0
    while True:
        origins = [li.origin for li in stream_of(state, current).links if li.cut == math.inf]
        if not origins or origins[0] in seen:
            return depth
        current, depth = origins[0], depth + 1
        seen.add(current)


def _build_block(state: State, name: str, links: list[Link]) -> Block:
    """Return the block of origin `name`: the copies to draw, the sequence range, and slots or bars."""
    origin = stream_of(state, name)
    # Copies with problems come first, so that they are never hidden.
    worst = sorted(links, key=lambda li: (urgency_key(state, li), li.copy, li.index))
    chosen = {(li.copy, li.index) for li in worst[:MAX_COPIES]}
    shown = sorted((li for li in links if (li.copy, li.index) in chosen), key=lambda li: (li.copy, li.index))
    rest = [li for li in links if (li.copy, li.index) not in chosen]
    firsts = [origin.first] if origin.last else []
    lasts = [origin.last]
    for link in shown:
        copy = stream_of(state, link.copy)
        if link.mirror and copy.last:
            firsts.append(copy.first)
            lasts.append(min(copy.last, origin.last or copy.last) if link.cut < math.inf else copy.last)
        elif link.pairs:
            firsts.append(min(a for a, _ in link.pairs))
        lasts.append(min(reached(state, link), max(lasts)) if link.cut < math.inf else reached(state, link))
    low, high = max(1, min(firsts or [1])), max([*lasts, 1])
    copy_seqs = [b for li in shown for _, b in li.pairs]
    slot = width_for_numbers([high, *copy_seqs])
    dims = column_positions(state)
    return Block(dims, name, shown, rest, low, high, high - low + 1 <= max_slots(dims, slot), slot)


def width_for_numbers(numbers: list[int]) -> float:
    """Return the slot width in pixels that fits the largest of these sequence numbers."""
    return max(SLOT, round(text_width(str(max(numbers, default=0)), "t12") + 7, 2))


def max_slots(dims: Places, slot: float) -> int:
    """Return how many slots of width `slot` fit on the sequence scale."""
    return int(dims.room / (slot + GAP))


def multi_source_streams(state: State) -> list[Stream]:
    """Return the first few shown streams that have more than one active source, sorted by name."""
    copies = {li.copy for li in iter_links(state)}
    return [
        s
        for name, s in sorted(state.streams.items())
        if name in copies and sum(not li.mirror and li.cut == math.inf for li in s.links) > 1
    ][:MAX_BLOCKS]
