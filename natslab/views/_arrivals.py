"""How fast streams store messages. Above a few a second, a chart replaces their newest dots."""

from __future__ import annotations

from itertools import pairwise
from typing import TypeAlias

from natslab._util.text import format_int
from natslab.drawing import boxes
from natslab.drawing.boxes import Element
from natslab.views import _parts as parts
from natslab.views._contract import ViewState

MAX_SECONDS = 30
MIN_RATE, MIN_SECONDS = 6, 3  # a shorter burst is still drawn as dots

#: stream -> a whole tape second in which it stored messages -> its last sequence by the end of that second
Arrivals: TypeAlias = dict[str, dict[int, int]]


def record_arrivals(state: ViewState, arrivals: Arrivals) -> None:
    """Update `arrivals` from the ledger's latest changes. A mirror's sequences do not count its messages."""
    for entry in state.ledger.entries:
        stream = state.ledger.streams.get(entry.stream)
        if entry.kind == "gone":
            arrivals.pop(entry.stream, None)
        elif entry.kind == "stored" and stream and not stream.is_mirror:
            seconds = arrivals.setdefault(entry.stream, {})
            seconds[int(state.now)] = stream.last
            if len(seconds) > MAX_SECONDS:
                del seconds[next(iter(seconds))]


def draw_rate(state: ViewState, arrivals: Arrivals, stream: str) -> Element | None:
    """Return a stream's rate with a chart of its recent whole seconds; None unless it is busy."""
    seconds, now = arrivals.get(stream, {}), int(state.now)
    if any(now - ago not in seconds for ago in range(1, MIN_SECONDS + 2)):
        return None
    counts = {second: seconds[second] - seconds[before] for before, second in pairwise(seconds)}
    points = [(t, counts.get(t, 0)) for t in range(max(min(counts), now - MAX_SECONDS), now)]
    if min(count for _, count in points[-MIN_SECONDS:]) < MIN_RATE:
        return None
    text = boxes.text(f"rate/{stream}", f"{format_int(points[-1][1])} a second", "t13 num")
    return boxes.row((text, 120), (parts.sparkline(f"rate/{stream}/chart", points, "stored"), None))
