"""Choose the consumers and messages that a stream's row shows, and describe each consumer's progress."""

from __future__ import annotations

import heapq
from itertools import chain, islice, zip_longest

from natslab._util.text import format_interval
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views._consumer_rows import (
    COLOURS,
    LEGEND_LINE,
    Status,
    count_progress,
    find_status,
    list_consumers,
    list_exceptions,
    wrap_legend,
)
from natslab.views.flow.layout import SMALL_LINE, Box, ConsumerRow, Row
from natslab.views.flow.state import Channel, Options, State

_MAX_SCANNED = 300  # sequences that are searched for stored messages
_MIN_SHARED_LINE = 220  # width in which a consumer's name and its ack wait fit side by side


def find_consumers(state: State, channel: Channel) -> dict[str, Consumer | None]:
    """Return a stream's consumers by name, followed by None for each deleted one that has delivered."""
    live = {each.name: each for each in list_consumers(state, channel.name)}
    used = (name for edge in channel.receivers.values() for name, count in edge.consumers.items() if count)
    return {**live, **{name: None for name in used if name not in live}}


def choose_consumer(state: State, stream: str) -> Consumer | None:
    """Return the consumer whose backlog can become the headline: the newest, preferably with deliveries."""
    return max(reversed(list_consumers(state, stream)), key=lambda each: bool(each.dseq), default=None)


def find_drawn_status(state: State, consumer: Consumer, seq: int) -> Status:
    """Return a stored message's status at a consumer, given the clients that this view saw leave."""
    last = cell.last if (cell := consumer.cells.get(seq)) else None
    holder = state.clients.get(last.client) if last else None
    return find_status(state, consumer, seq, bool(last and holder and holder.left >= last.t))


def add_consumers(state: State, row: Row, limit: int, options: Options, spare_lines: int = 0) -> None:
    """Choose a stream's dots, and extend its row by at most `limit` rows of consumers.

    The legend below a consumer's dots has room for `spare_lines` further lines, so that its height is steady.
    """
    name = row.channel.name
    if (stream := state.ledger.streams.get(name)) is None:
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
        if options.shows_ack_wait and consumer and consumer.ack != "none" and consumer.reported_at >= 0:
            entry.aside = f"ack wait {format_interval(consumer.ack_wait)}"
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
    if entry.aside and width < _MIN_SHARED_LINE:
        entry.remarks, entry.aside = [*entry.remarks, entry.aside], ""
    counts = count_progress(state, consumers) if consumers else {}
    if consumer and consumer.ack == "none":
        del counts["ack pending"]
    entries = [(COLOURS[words], f"{count} {words}") for words, count in counts.items()]
    if consumer and entry.has_dots:
        statuses = [find_drawn_status(state, consumer, seq) for seq in row.sequences]
        drawn = {each.words for each in statuses}
        if "due again" in drawn and "ack pending" not in drawn:  # the count includes those dots
            entries = [("retry" if colour == "flight" else colour, text) for colour, text in entries]
        entries.insert(
            0, ("done", "delivered" if consumer.ack == "none" else "done" if "done" in drawn else "acked")
        )
        steady = len(wrap_legend(entries, width))
        entry.legend = wrap_legend(entries + list_exceptions(statuses, state.now), width)
        box.port = 40 + SMALL_LINE * len(entry.remarks)
        box.h = box.port + 24 + LEGEND_LINE * max(len(entry.legend), steady + spare_lines)
    else:
        entry.legend = wrap_legend(entries, width)
        box.h = 25 + SMALL_LINE * len(entry.remarks) + LEGEND_LINE * len(entry.legend)
        box.port = box.h / 2


def _list_remarks(consumer: Consumer) -> list[str]:
    """Return the lines about the settings that change what a consumer delivers."""
    settings = ["paused"] * consumer.paused + ["push"] * consumer.push
    settings += [f"ack {consumer.ack}"] * (consumer.ack in ("none", "all"))
    filters = f"filter {', '.join(consumer.filters[:9])}" if consumer.filters else ""
    return list(filter(None, [filters, ", ".join(settings)]))


def _rank_sequences(stream: Stream, consumer: Consumer | None, room: int) -> list[int]:
    """Return a consumer's most telling messages: the unacked ones, then those around its position."""
    cells = consumer.cells.values() if consumer and consumer.waiting else ()
    unacked = heapq.nsmallest(room - 1, filter(stream.surely_holds, (c.seq for c in cells if c.waits)))
    front = max(stream.first - 1, consumer.delivered if consumer and consumer.dseq else stream.last)

    def is_wanted(seq: int) -> bool:
        if not (consumer and consumer.filters and seq in stream.subjects):
            return stream.surely_holds(seq)
        return stream.surely_holds(seq) and consumer.wants(stream.subjects[seq])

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
    return sorted(ranked), stream.within(max(ranked) + 1, stream.last) if ranked else stream.messages
