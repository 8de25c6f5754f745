"""Choose the consumers and messages that a stream's row shows, and describe each consumer's progress."""

from __future__ import annotations

import heapq
import math
from itertools import chain, islice, zip_longest
from typing import NamedTuple

from natslab._util.text import format_int
from natslab.drawing.text import text_width
from natslab.tape.event import COPYING_CONSUMERS
from natslab.tape.ledger.records import Consumer, Stream
from natslab.views import _dots
from natslab.views.flow.layout import SMALL_LINE, Box, ConsumerRow, Row
from natslab.views.flow.state import Channel, State

LEGEND_SIGN, LEGEND_GAP = 13.0, 9.0  # the room for a legend entry's colour, and between two entries
_WORDS = {
    "stored": "pending", "flight": "ack pending", "nak": "due again", "expired": "due again",
    "acked": "acked", "settled": "delivered", "terminated": "terminated", "exhausted": "reached max_deliver",
}  # fmt: skip
COLOURS = {words: _dots.COLOURS[status] for status, words in _WORDS.items()}
_MAX_SCANNED = 300  # sequences that are searched for stored messages


class Status(NamedTuple):
    """A stored message's delivery status at one consumer. `words` is "" if it is not known to be for it."""

    words: str
    span: tuple[float, float] | None = None  # the wait before it can be delivered again, in tape seconds
    ack: str = ""  # the trip that has settled it


def list_consumers(state: State, stream: str) -> list[Consumer]:
    """Return a stream's consumers, except those through which the server feeds a mirror or source."""
    return [each for each in state._ledger.of_stream(stream) if not each.name.startswith(COPYING_CONSUMERS)]


def find_consumers(state: State, channel: Channel) -> dict[str, Consumer | None]:
    """Return a stream's consumers by name, followed by None for each deleted one that has delivered."""
    live = {each.name: each for each in list_consumers(state, channel.name)}
    used = (name for edge in channel.receivers.values() for name, count in edge._consumers.items() if count)
    return {**live, **{name: None for name in used if name not in live}}


def choose_consumer(state: State, stream: str) -> Consumer | None:
    """Return the consumer whose backlog can become the headline: the newest, preferably with deliveries."""
    return max(reversed(list_consumers(state, stream)), key=lambda each: bool(each.dseq), default=None)


def find_status(state: State, consumer: Consumer, seq: int) -> Status:
    """Return a stored message's status at a consumer."""
    cell = consumer.cells.get(seq)
    if cell is None:
        return Status(_WORDS.get(state._ledger.status(consumer, seq), ""))
    words, last, due = _WORDS.get(consumer.shown(cell, state.now), ""), cell.last, consumer.due(cell)
    if words == "acked" and consumer.ack == "none":
        return Status("delivered")
    if words == "due again" and consumer.last_chance(cell):
        return Status("reached max_deliver")
    if last is None or due is None or due <= state.now:
        return Status(words, ack=f"ack/{consumer.key}/{seq}/{cell._acked}" if cell._acked else "")
    holder = state.clients.get(last.client)
    if holder and holder.left >= last.t and not consumer.last_chance(cell):
        words = "due again"
    return Status(words, (last.ended if cell.state == "nak" else last.since, due))


def is_excluded(stream: Stream, consumer: Consumer, seq: int) -> bool:
    """Return whether a message is known not to be for a consumer, because of its filter or its start."""
    is_filtered = seq in stream.subjects and not consumer.wants(stream.subjects[seq])
    return is_filtered or seq < consumer.first or seq <= consumer._passed


def count_progress(state: State, consumers: list[Consumer]) -> dict[str, str]:
    """Return the totals of num_ack_pending and num_pending as text, with "≈" before an estimate."""
    ledger, exact = state._ledger, [state._ledger.find_undelivered(each) for each in consumers]
    pending = sum(
        ledger.count_undelivered(each) if count is None else count
        for each, count in zip(consumers, exact, strict=True)
    )
    return {
        "ack pending": format_int(sum(map(ledger.count_unacked, consumers))),
        "pending": "≈" * (None in exact) + format_int(pending),
    }


def add_consumers(state: State, row: Row, limit: int, spare_lines: int = 0) -> None:
    """Choose a stream's dots, and extend its row by at most `limit` rows of consumers.

    The legend below a consumer's dots has room for `spare_lines` further lines, so that its height is steady.
    """
    name = row.channel.name
    if (stream := state._ledger.streams.get(name)) is None:
        return
    by_name = find_consumers(state, row.channel)
    shown = _choose_names(state, by_name, limit if len(by_name) <= limit else limit - 1)
    if row.has_belt:
        drawn = [consumer for each in shown if (consumer := by_name[each])]
        row.sequences, row.newer = _choose_sequences(stream, drawn, row.slots)
    groups = [[each] for each in shown] + [[each for each in by_name if each not in shown]]
    for names in filter(None, groups):
        consumer = by_name[names[0]] if len(names) == 1 else None
        key = f"consumer/{name}/{names[0]}" if len(names) == 1 else f"consumers/{name}"
        entry = ConsumerRow(key, names, consumer, Box(row.box.x, row.box.bottom - 3, row.box.w, 0))
        _size_row(state, row, entry, [each for n in names if (each := by_name[n])], spare_lines)
        row.consumers.append(entry)
        row.box.h += entry.box.h


def _choose_names(state: State, by_name: dict[str, Consumer | None], count: int) -> list[str]:
    """Return the consumers that get a row each, in their order: preferably those that have redelivered."""

    def rank(name: str) -> tuple[bool, ...]:
        consumer = by_name[name]
        activity = (consumer.repeats > 0, consumer.dseq > 0) if consumer else ()
        return name in state.of, *activity  # among equals, the newest wins

    chosen = set(sorted(by_name, key=rank)[max(0, len(by_name) - count) :])
    return [name for name in by_name if name in chosen]


def _size_row(
    state: State, row: Row, entry: ConsumerRow, consumers: list[Consumer], spare_lines: int
) -> None:
    """Give a consumer's row its texts and its height."""
    box, consumer, width = entry.box, entry.consumer, row.text_width
    # A live row keeps the room for dots while its stream is empty, so that it does not jump.
    entry.has_dots = bool(consumer and row.has_belt and (row.sequences or state.mode == "live"))
    entry.remarks = _list_remarks(consumer) if consumer else ["deleted"] * (not consumers)
    counts = count_progress(state, consumers) if consumers else {}
    if consumer and consumer.ack == "none":
        del counts["ack pending"]
    entries = [(COLOURS[words], f"{count} {words}") for words, count in counts.items()]
    if consumer and entry.has_dots:
        statuses = [find_status(state, consumer, seq) for seq in row.sequences]
        # Without an ack on the tape, a message below the ack floor may also have been terminated.
        is_unsure = consumer.ack == "none" or any(each.words == "delivered" for each in statuses)
        entries.insert(
            0, ("done", "delivered" if consumer.ack == "none" else "done" if is_unsure else "acked")
        )
        steady = len(_wrap(entries, width))
        entry.legend = _wrap(entries + _list_exceptions(state, statuses), width)
        box.port = 40 + SMALL_LINE * len(entry.remarks)
        box.h = box.port + 24 + SMALL_LINE * max(len(entry.legend), steady + spare_lines)
    else:
        entry.legend = _wrap(entries, width)
        box.h = 25 + SMALL_LINE * (len(entry.remarks) + len(entry.legend))
        box.port = box.h / 2


def _list_remarks(consumer: Consumer) -> list[str]:
    """Return the lines about the settings that change what a consumer delivers."""
    settings = ["paused"] * consumer.paused + ["push"] * consumer.push
    settings += [f"ack {consumer.ack}"] * (consumer.ack in ("none", "all"))
    filters = f"filter {', '.join(consumer.filters[:9])}" if consumer.filters else ""
    return list(filter(None, [filters, ", ".join(settings)]))


def _list_exceptions(state: State, statuses: list[Status]) -> list[tuple[str, str]]:
    """Return the legend's entries for the rarer states among these dots, with the earliest redelivery."""
    entries = []
    if due := [each.span[1] if each.span else 0 for each in statuses if each.words == "due again"]:
        wait = f" in {format_int(math.ceil(min(due) - state.now))} s" if min(due) else ""
        entries.append(("retry", f"due again{wait}"))
    ended = dict.fromkeys(each.words for each in statuses if COLOURS.get(each.words) == "dead")
    return entries + [("dead", words) for words in ended]


def measure_entry(text: str) -> float:
    """Return the width of a legend's entry. It depends only on the number of digits, so that none jitters."""
    return LEGEND_SIGN + text_width("".join("0" if c.isdigit() else c for c in text), "t11")


def _wrap(entries: list[tuple[str, str]], width: float) -> list[list[tuple[str, str]]]:
    """Break a legend's entries into lines of at most `width` pixels."""
    lines: list[list[tuple[str, str]]] = []
    used = math.inf
    for entry in entries:
        if (used := used + LEGEND_GAP + measure_entry(entry[1])) > width:
            lines.append([])
            used = measure_entry(entry[1])
        lines[-1].append(entry)
    return lines


def _rank_sequences(stream: Stream, consumer: Consumer | None, room: int) -> list[int]:
    """Return a consumer's most telling messages: the unacked ones, then those around its position."""
    cells = consumer.cells.values() if consumer and consumer.waiting else ()
    unacked = heapq.nsmallest(room - 1, (cell.seq for cell in cells if cell.waits and stream.holds(cell.seq)))
    front = max(stream.first - 1, consumer.delivered if consumer and consumer.dseq else stream.last)

    def is_wanted(seq: int) -> bool:
        if not (consumer and consumer.filters and seq in stream.subjects):
            return stream.holds(seq)
        return stream.holds(seq) and consumer.wants(stream.subjects[seq])

    ahead = filter(is_wanted, range(front + 1, min(stream.last, front + _MAX_SCANNED) + 1))
    earlier = range(front, max(stream.first - 1, front - _MAX_SCANNED), -1)
    behind = (seq for seq in earlier if is_wanted(seq) and seq not in unacked)
    return [*islice(chain(unacked, islice(ahead, 1), islice(behind, 1), ahead, behind), room)]


def _choose_sequences(stream: Stream, consumers: list[Consumer], room: int) -> tuple[list[int], int]:
    """Return the sequences to draw, oldest first, and how many newer ones are left out."""
    rankings = [_rank_sequences(stream, each, room) for each in consumers]
    # If filters leave room, the stream's newest messages fill it.
    candidates = chain(*zip_longest(*rankings), _rank_sequences(stream, None, room))
    ranked = [*dict.fromkeys(filter(None, candidates))][:room]
    if len(ranked) == room and stream.within(max(ranked) + 1, stream.last):
        ranked.pop()  # the count of the newer ones takes its place
    return sorted(ranked), stream.within(max(ranked, default=0) + 1, stream.last)
