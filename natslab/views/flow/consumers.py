"""Choose the consumers and messages that a stream's row shows."""

from __future__ import annotations

import heapq
from itertools import chain, islice, zip_longest

from natslab._util.text import pluralize
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views._consumer_rows import Status, find_status, list_consumers
from natslab.views._families import group_by_family
from natslab.views.flow.model import MIN_FAMILY, ConsumerRow
from natslab.views.flow.state import Channel, State

_MAX_SCANNED = 300  # sequences that are searched for stored messages


def find_consumers(state: State, channel: Channel) -> dict[str, Consumer | None]:
    """Return a stream's consumers by name, followed by None for each deleted one that has delivered."""
    chosen = channel.selected_consumers
    live = {
        each.name: each
        for each in list_consumers(state, channel.name)
        if chosen is None or each.name in chosen
    }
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


def list_consumer_rows(state: State, channel: Channel, limit: int) -> list[ConsumerRow]:
    """Return at most `limit` rows for a stream's consumers; a family, or all the rest, may share one."""
    by_name, stream = find_consumers(state, channel), channel.name
    groups = {name: [name] for name in by_name}
    if len(groups) > limit:
        singled = [name for name, each in by_name.items() if name in state.of or (each and each.repeats)]
        groups = {name: [name] for name in singled}
        groups |= group_by_family((name for name in by_name if name not in groups), MIN_FAMILY)

    def rank(label: str) -> tuple[int, ...]:
        consumers = [each for name in groups[label] if (each := by_name[name])]
        behind = sum(map(state.ledger.count_undelivered, consumers)).bit_length() // 3  # coarse, so rows stay
        activity = (
            any(each.repeats for each in consumers),
            len(consumers),
            behind,
            any(c.dseq for c in consumers),
        )
        return label in state.of, *activity  # among equals, the newest wins

    shown = sorted(groups, key=rank)[len(groups) - limit + 1 :] if len(groups) > limit else list(groups)
    rows = [(label, names) for label, names in groups.items() if label in shown]
    if rest := [name for label, names in groups.items() if label not in shown for name in names]:
        rows.append((pluralize(len(rest), "more consumer" if rows else "consumer"), rest))
    return [
        ConsumerRow(
            f"consumers/{stream}" if names is rest else f"consumer{'s' * (len(names) > 1)}/{stream}/{label}",
            label,
            names,
            [each for name in names if (each := by_name[name])],
        )
        for label, names in rows
    ]


def list_settings(consumer: Consumer) -> list[str]:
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


def choose_sequences(
    stream: Stream, consumers: list[Consumer], room: int, topic: int
) -> tuple[list[int], int]:
    """Return the sequences to draw, with `topic` unless it is 0, and how many newer ones are left out."""
    rankings = [_rank_sequences(stream, each, room) for each in consumers]
    # If filters leave room, the stream's newest messages fill it.
    candidates = chain(
        [topic * (stream.surely_holds(topic) or (topic <= stream.last and not stream.holds(topic)))],
        *zip_longest(*rankings),
        _rank_sequences(stream, None, room),
    )
    ranked = [*dict.fromkeys(filter(None, candidates))][:room]
    if len(ranked) == room and stream.within(max(ranked) + 1, stream.last):
        ranked.pop()  # the count of the newer ones takes its place
    return sorted(ranked), stream.within(max(ranked) + 1, stream.last) if ranked else stream.messages
