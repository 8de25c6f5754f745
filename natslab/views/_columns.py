"""The columns that a stream's row of dots shares with the rows of its consumers.

They cover every sequence that the stream has assigned. The messages that matter most get a column each, and
the sequences between them share one, so that a row of any length fits on one line.
"""

from __future__ import annotations

import functools
import math
from collections.abc import Iterable, Iterator, Sequence
from itertools import islice, pairwise
from typing import NamedTuple, TypeAlias

from natslab._util.text import format_int
from natslab.drawing.boxes import Block, Element, Sheet
from natslab.drawing.text import text_width
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.tape.observations import Observation
from natslab.views import _parts as parts
from natslab.views._contract import ViewState

GAP = parts.DOT_PITCH - 2 * parts.DOT_RADIUS
ROOMY = 40.0  # width of a column when there are few
MAX_WISHES = 80
SHORT_STREAM = 30  # sequences

#: The sequences after which a column should end. A wish is granted whole or not at all.
Wish: TypeAlias = tuple[int, ...]


class Column(NamedTuple):
    """The sequences `first` to `last`, whose column starts `left` pixels from the start of the row."""

    first: int
    last: int
    left: float = 0.0
    width: float = 0.0

    @property
    def is_single(self) -> bool:
        """Whether it has only one sequence."""
        return self.first == self.last

    @property
    def span(self) -> str:
        """Its sequences as text, such as "4 to 9" or "4"."""
        return str(self.first) if self.is_single else f"{format_int(self.first)} to {format_int(self.last)}"


def single_out(seqs: Iterable[int]) -> Iterator[Wish]:
    """Yield the wish for a column of its own for each sequence."""
    return ((seq - 1, seq) for seq in seqs)


def list_headline_events(state: ViewState) -> list[Observation]:
    """Return the observations that the player may put in the headline. A replay shows the latest one."""
    if state.observed is None:
        return []
    latest = state.observed.observations[-1:] if state.mode != "live" else []
    return [each for each in (state.observed.find_headline(), *latest) if each]


def wish_for_headline(state: ViewState, events: list[Observation], stream: str) -> Iterator[Wish]:
    """Yield the wishes that show the selected message, and the messages that these observations are about."""
    number = state.selection.removeprefix(f"msg/{stream}/").partition("@")[0]
    yield from single_out([int(number)] if number.isdecimal() else [])
    for event in events:
        for first, last in event.seqs[:3] if event.stream == stream else ():
            yield first - 1, last


def wish_for_progress(consumers: Sequence[Consumer]) -> Iterator[Wish]:
    """Yield the wishes that show how far the consumers have come, and the oldest messages they wait for."""
    for consumer in consumers:
        yield from ((consumer.floor,), (consumer.delivered,))
    for consumer in consumers:
        waiting = (seq for seq, cell in consumer.cells.items() if cell.waits or cell.state == "exhausted")
        yield from single_out(islice(waiting, 4))


@functools.lru_cache(maxsize=4096)
def _measure(first: int, last: int) -> float:
    text = Column(first, last).span
    return parts.dot_width(text) if first == last else text_width(text, "t12 w6") + 16


def _divide(cuts: set[int]) -> list[tuple[int, int]]:
    """Return the (first, last) between the cuts. Two dots are hardly wider than a range of two."""
    spans = []
    for before, last in pairwise(sorted(cuts)):
        spans += [(before + 1, before + 1), (last, last)] if last - before == 2 else [(before + 1, last)]
    return spans


def choose_columns(
    stream: Stream, last: int, width: float, wishes: Iterable[Wish], preferred_width: float = ROOMY
) -> list[Column]:
    """Return columns up to the sequence `last` that fit `width` pixels, granting the earliest wishes first.

    Columns grow to `preferred_width` as far as there is room.
    """
    start = stream.start - 1

    def fits(cuts: set[int]) -> bool:
        return sum(_measure(*span) + GAP for span in _divide(cuts)) <= width + GAP

    if last <= start:
        return []
    if last - start > width / parts.DOT_PITCH + 1 or not fits(cuts := set(range(start, last + 1))):
        cuts = {start, last}
        for wish in islice(wishes, MAX_WISHES):
            more = cuts | {cut for cut in wish if start < cut < last}
            cuts = more if len(more) > len(cuts) and fits(more) else cuts
    spans = _divide(cuts)
    widths = [_measure(*span) for span in spans]
    spare = width + GAP - sum(widths) - GAP * len(spans)
    widths = [max(each, min(preferred_width, each + spare // len(spans))) for each in widths]
    # Ranges take the rest, and a longer one takes more.
    spare, weights = width + GAP - sum(widths) - GAP * len(spans), [math.log(b - a + 1) for a, b in spans]
    columns, left = [], 0.0
    for span, least, weight in zip(spans, widths, weights, strict=True):
        columns.append(Column(*span, left, least + (spare * weight // sum(weights) if weight else 0)))
        left += columns[-1].width + GAP
    return columns


def find_column(columns: list[Column], seq: int) -> Column | None:
    """Return the column that covers a sequence, if there is one."""
    return next((each for each in columns if each.first <= seq <= each.last), None)


def count_fillers(stream: Stream) -> int:
    """Return how many ordinary messages deserve a column. Of a long stream, a few are enough."""
    return SHORT_STREAM if stream.last - stream.start < SHORT_STREAM else 4


def align(cells: Iterable[tuple[Column, Element | None]], min_height: float = 0) -> Element:
    """Return a row with each element centred in its column. A text may use a little of the gaps."""
    present = [(column, element) for column, element in cells if element]

    def measure(available: float) -> Block:
        blocks = [(column, element(column.width + 3)) for column, element in present]

        def paint(sheet: Sheet, x: float, y: float, _: float) -> None:
            for column, block in blocks:
                block.paint(sheet, x + column.left + (column.width - block.width) / 2, y, block.height)

        return Block(available, max([min_height, *(block.height for _, block in blocks)]), paint)

    return measure
