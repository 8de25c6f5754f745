"""The rows of dots of a stream and its consumers, which the stream and acks views share."""

from __future__ import annotations

import math
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import Any

from natslab._util.text import join_names
from natslab.drawing import boxes
from natslab.drawing.boxes import Element, Frame
from natslab.drawing.pen import label, rect
from natslab.drawing.scene import MARGIN, Mark
from natslab.drawing.text import short_name
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views import _parts as parts
from natslab.views._columns import Column, align
from natslab.views._consumer_rows import COLOURS, Status, find_status, is_abandoned, is_excluded
from natslab.views._contract import ViewState
from natslab.views._counts import Count

PADDING = 12.0  # between a stream's card and its rows
EXCLUDED, UNKNOWN = "not for this consumer", "unknown"
MAX_EXAMINED = 40  # messages of a range whose states are looked up singly

#: The ledger's reasons for which a message is due again.
_CAUSES = {"nak": "nak", "expired": "ack wait expired", "flight": "its worker has gone"}


def measure_row(state: ViewState) -> float:
    """Return the pixels that a row of dots has inside a stream's card."""
    return state.width - 2 * (MARGIN + PADDING)


def draw_card(key: str, *bands: Element | None) -> Element:
    """Return a stream's card, with a rule between any two of its bands."""
    rows: list[Element] = []
    for i, band in enumerate(filter(None, bands)):
        rows += [parts.rule(f"{key}/rule/{i}")] * bool(i) + [boxes.pad(band, PADDING, 0, PADDING)]
    return boxes.panel(key, boxes.stack(*rows, gap=9), parts.PLAIN, padding=(0, 10))


def draw_range(
    key: str, column: Column, colours: Sequence[str], *, is_uniform: bool, **fields: Any
) -> Element:
    """Return several messages as one stretched dot. Unless it `is_uniform`, a stripe shows their colours."""

    def draw(at: Frame) -> Iterator[Mark]:
        colour, width = colours[0] if is_uniform else "", at.right - at.left
        outlines = {"stored": "edge stored base-panel2", "ghost": "ghost", "": parts.PLAIN}
        ink = {"stored": "w6", "ghost": "ink3", "": "ink2"}.get(colour, f"w6 on {colour}")
        paint = outlines.get(colour, f"fill {colour}")
        yield rect(f"{key}/o", at.left, at.top, width, at.bottom - at.top, paint, parts.DOT_RADIUS)
        stripes = [] if is_uniform else [each for each in colours if each != "ghost"]
        yield label(f"{key}/n", at.x, at.y + 4 - 2 * bool(stripes), column.span, f"t12 {ink} middle")
        for i, each in enumerate(stripes):
            step = (width - 24) / len(stripes)
            yield rect(
                f"{key}/{each}", at.left + 12 + i * step, at.bottom - 8, step - 1, 4, f"fill {each}", 2
            )

    return boxes.group(key, boxes.figure(2 * parts.DOT_RADIUS, draw, width=column.width), **fields)


def count_stored(stream: Stream, column: Column) -> Count:
    """Return how many messages of a column are stored. Any may be among removals that were only counted."""
    held = stream.within(column.first, column.last)
    if column.first <= stream.first and column.last >= stream.last:
        return Count(stream.messages)
    missing = 0 if 0 < stream.doubted < column.first else min(held, stream.unlocated)
    return Count(held - missing, not missing)


def describe_partial(stream: Stream, column: Column) -> str:
    """Return a caption for a column that is neither known to be full nor to be empty; otherwise ""."""
    stored = count_stored(stream, column)
    if stored.is_exact and stored.n in (0, column.last - column.first + 1):
        return ""
    return f"{stored.format()} stored" if stored.n else "may be removed"


def name_stored_range(stream: Stream, column: Column) -> str:
    """Return the key of a range in a stream's row."""
    return f"{'gap' if count_stored(stream, column) == Count(0) else 'rest'}/{stream.name}/{column.first}"


def draw_stored_range(stream: Stream, column: Column, vacancy: str = "") -> Element:
    """Return a range in a stream's row. `vacancy` is the tooltip for one without any message."""
    stored, details = count_stored(stream, column), {"first": column.first, "last": column.last}
    key = name_stored_range(stream, column)
    if stored == Count(0):
        title = vacancy or f"The stream has no message from {column.span}."
        return draw_range(key, column, ["ghost"], is_uniform=True, title=title, state=details)
    partial = describe_partial(stream, column)
    title = f"Sequences {column.span}: {partial or 'all stored'}."
    return draw_range(key, column, ["stored"], is_uniform=not partial, title=title, state=details)


def find_known_status(state: ViewState, consumer: Consumer, seq: int) -> Status:
    """Return a message's state at a consumer, with the words EXCLUDED or UNKNOWN if it has none."""
    status = find_status(state, consumer, seq, is_abandoned(state, consumer, seq))
    if consumer.unlisted and consumer.horizon < seq <= consumer.delivered and seq not in consumer.cells:
        return Status(UNKNOWN)  # only the number of these pending messages is known
    if status.words:
        return status
    if not state.ledger.streams[consumer.stream].holds(seq):
        return Status("")
    return Status(EXCLUDED if is_excluded(state, consumer, seq) else UNKNOWN)


def _list_range_states(state: ViewState, consumer: Consumer, column: Column) -> set[str]:
    """Return the words for the states that occur in a range, looking at one message of each kind."""
    first, last, stream = column.first, column.last, state.ledger.streams[consumer.stream]
    if last - first < MAX_EXAMINED:
        return {find_known_status(state, consumer, seq).words for seq in range(first, last + 1)}
    cells = [cell for seq, cell in consumer.cells.items() if first <= seq <= last]
    samples = {consumer.shown(cell, state.now): cell.seq for cell in cells}
    edges = (first, last, stream.first, consumer.first, consumer.floor, consumer.delivered, consumer.horizon)
    seqs = {*samples.values(), *(edge + step for edge in edges for step in (-1, 0, 1))}
    seqs |= {seq for a, b in consumer.runs[:MAX_EXAMINED] for seq in (a - 1, a, b + 1)}
    words = {find_known_status(state, consumer, seq).words for seq in seqs if first <= seq <= last}
    if len(cells) <= last - first and (consumer.filters or describe_partial(stream, column)):
        words.add(UNKNOWN)
    if last >= stream.last > consumer.delivered:
        room_before = max(0, first - max(consumer.delivered + 1, stream.first))
        words |= {"pending"} if state.ledger.count_undelivered(consumer) > room_before else set()
    return words


def draw_consumer_dots(
    state: ViewState,
    consumer: Consumer,
    columns: list[Column],
    describe: Callable[[int, Status], dict[str, Any]],
) -> tuple[Element, dict[Column, set[str]]]:
    """Return a consumer's row of dots, and the words for the states in each column.

    `describe` returns the `key` and the other fields of a message's dot.
    """
    cells: list[tuple[Column, Element | None]] = []
    states: dict[Column, set[str]] = {}
    for column in columns:
        if not column.is_single:
            states[column] = _list_range_states(state, consumer, column)
            cells.append((column, _draw_consumer_range(consumer, column, states[column])))
            if not states[column].isdisjoint(COLOURS):  # it has no sign for the others
                states[column] &= COLOURS.keys()
            continue
        status, key = find_known_status(state, consumer, column.first), f"at/{consumer.key}/{column.first}"
        states[column] = {status.words}
        if status.words in COLOURS:
            fields = describe(column.first, status)
            dot = parts.dot(text=column.span, colour=status.colour, span=status.span, **fields)
            cells.append((column, dot))
        elif status.words:
            cells.append((column, _draw_absence(key, column, is_known=status.words == EXCLUDED)))
    return align(cells), states


def _draw_consumer_range(consumer: Consumer, column: Column, states: set[str]) -> Element | None:
    key = f"at/{consumer.key}/{column.first}"
    if not (words := [each for each in COLOURS if each in states]):
        return _draw_absence(key, column, is_known=UNKNOWN not in states) if any(states) else None
    colours = list(dict.fromkeys(COLOURS[each] for each in words))
    is_uniform = len(colours) == 1 and len(words) == len(states)
    title = f"The states at {short_name(consumer.name)} from {column.span} include {join_names(words)}."
    return draw_range(f"{key}/range", column, colours, is_uniform=is_uniform, title=title)


def _draw_absence(key: str, column: Column, *, is_known: bool) -> Element:
    """Return a dash for messages that are not for a consumer, or "?" if that is not known."""
    noun = f"message{'s' * (not column.is_single)} {column.span}"
    name, sign, title = "unknown", "?", f"natslab does not know the state of {noun} at this consumer."
    if is_known:
        name, sign, title = "none", "–", f"This consumer's filter or start excludes {noun}."
    return boxes.figure(
        2 * parts.DOT_RADIUS,
        lambda at: [label(f"{key}/{name}", at.x, at.y + 4, sign, "t13 ink3 middle", title=title)],
    )


def draw_notes(consumer: Consumer, columns: list[Column], now: float | None = None) -> Element:
    """Return "×2" under each message that was delivered again. With `now`, add the time left on its timer."""
    notes = []
    for column in columns:
        if column.is_single and (cell := consumer.cells.get(column.first)):
            key, due = f"try/{consumer.stream}/{cell.seq}@{consumer.name}", consumer.due(cell)
            is_final = cell.state == "nak" and consumer.last_chance(cell)
            left = _format_timer(due - now) if now is not None and due and due > now and not is_final else ""
            times = boxes.text(f"{key}/times", f"×{cell.attempt}" * (cell.attempt > 1), "t12 w6", "middle")
            timer = boxes.text(f"{key}/left", left, "t12 ink3", "middle")
            notes.append((column, boxes.stack(times, timer, gap=-2)))
    return align(notes, 0 if now is None else 17)  # what lies below stays put when a timer starts


def _format_timer(seconds: float) -> str:
    """Return a remaining time that fits under a dot, such as "5s" or "30m"."""
    for unit, length, limit in (("d", 86_400, 99 * 3600), ("h", 3600, 99 * 60), ("m", 60, 99)):
        if seconds >= limit:
            return f"{seconds / length:.0f}{unit}"
    return f"{math.ceil(seconds)}s"


def list_causes(state: ViewState, consumer: Consumer, states: dict[Column, set[str]]) -> list[str]:
    """Return "due again" with each of its causes among a consumer's dots, as in "due again: nak"."""
    due = [column for column, words in states.items() if "due again" in words]
    cells = (consumer.cells[column.first] for column in due if column.is_single)
    causes = dict.fromkeys(f"due again: {_CAUSES[consumer.shown(cell, state.now)]}" for cell in cells)
    return list(causes) or ["due again"] * bool(due)


def draw_key(key: str, entries: Iterable[tuple[str, str]], words: set[str]) -> Element:
    """Return a `tally` of the entries, and the meaning of a dash or a question mark if `words` has them."""
    signs = [f"{sign} {each}" for sign, each in (("–", EXCLUDED), ("?", UNKNOWN)) if each in words]
    others = (boxes.text(f"{key}/sign/{i}", text, "t12 ink2") for i, text in enumerate(signs))
    return boxes.wrap(parts.tally(key, entries), *others, gap=16, line_gap=2)
