"""The state of the acks view: a ledger, and the totals of its consumers."""

from __future__ import annotations

from collections import Counter

import msgspec

from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.records import MAX_TRACKED, SETTLED, Cell, Consumer, Ledger
from natslab.tape.ledger.stream import Stream
from natslab.views._change import Change
from natslab.views._contract import ViewState

IDLE_AFTER = 1.5  # seconds without events after which counters and cells must agree


class Totals(msgspec.Struct):
    """A consumer's message counts by state, computed from its cells to compare with the server's."""

    flight: int
    retry: int
    stored: int
    redelivered: int
    acked: int
    terminated: int
    exhausted: int
    removed: int = 0

    @property
    def ack_pending(self) -> int:
        """The server's num_ack_pending."""
        return self.flight + self.retry


class State(ViewState, kw_only=True):
    """The state of the acks view: all streams and consumers, or those that `of` names."""

    change: Change = msgspec.field(default_factory=Change)

    @property
    @per_render
    def streams(self) -> dict[str, Stream]:
        """The streams by name."""
        return {name: each for name, each in self.ledger.streams.items() if self.ledger.covers(name)}

    @property
    @per_render
    def consumers(self) -> dict[str, Consumer]:
        """The consumers by key, such as "ORDERS/billing"."""
        return {key: each for key, each in self.ledger.consumers.items() if each.is_covered}

    @property
    def deleted(self) -> dict[str, str]:
        """The most recently deleted consumer of each stream."""
        return self.ledger.deleted

    @property
    def gone(self) -> list[str]:
        """The keys of recently deleted consumers."""
        return [key for key in self.ledger.gone if self.ledger.covers(*key.rsplit("/", 1))]

    def consumer(self, stream: str, name: str) -> Consumer:
        """Return the named consumer of a stream; raise KeyError if it is unknown."""
        return self.consumers[f"{stream}/{name}"]

    def is_gone(self, stream: str, name: str) -> bool:
        """Return whether a consumer is known to be deleted."""
        return self.ledger.is_gone(stream, name)

    def of_stream(self, stream: str) -> list[Consumer]:
        """Return the consumers of a stream, in the order in which they were first seen."""
        return [each for each in self.consumers.values() if each.stream == stream]

    def status(self, consumer: Consumer, seq: int) -> str:
        """Return a message's status at a consumer: a cell state, "stored", "settled", or "" for none."""
        return self.ledger.status(consumer, seq)

    def stored(self, consumer: Consumer) -> int:
        """Return the number of messages that the consumer has not delivered yet: the server's num_pending."""
        return self.ledger.stored(consumer)

    def totals(self, stream: str, consumer: str) -> Totals:
        """Return the named consumer's message counts by state; when idle they match the server's counters."""
        return compute_totals(self, self.consumer(stream, consumer))


@per_render
def unsettled_cells(consumer: Consumer) -> list[Cell]:
    """Return the cells that are waiting for an ack or exhausted; usually few of thousands."""
    return [cell for cell in consumer.cells.values() if cell.state not in SETTLED]


@per_render
def compute_totals(state: State, consumer: Consumer) -> Totals:
    """Return a consumer's message counts by state at `state.now`, counting each message once."""
    count = Counter([cell.state for cell in consumer.cells.values() if cell.state in SETTLED])
    redelivered, given_up = consumer.untracked_redelivered, 0
    for cell in unsettled_cells(consumer):
        count[consumer.shown(cell, state.now)] += 1
        redelivered += cell.attempt > 1
        given_up += cell.attempt > 1 and cell.state == "exhausted" and cell.t <= consumer.reported_at
    # The server stops counting an exhausted message when a late ack reaches it. With ack policy "all" that
    # depends on how many others are pending, so only its counter can tell.
    redelivered -= min(given_up, max(0, redelivered - consumer.reported.get("redelivered", redelivered)))
    tracked = consumer.waiting
    return Totals(
        flight=count["flight"] + consumer.pending - tracked,
        retry=count["nak"] + count["expired"],
        stored=state.stored(consumer),
        redelivered=redelivered,
        acked=count["acked"] + count_untracked_settled(state, consumer),
        terminated=count["terminated"],
        exhausted=count["exhausted"],
        removed=count["removed"],
    )


@per_render
def count_untracked_settled(state: State, consumer: Consumer) -> int:
    """Return the number of messages that the consumer has settled and that have no cell."""
    stream = state.streams[consumer.stream]
    a, b = max(consumer.first, 1), consumer.delivered
    cells = sum(1 for s in consumer.cells if a <= s <= b)
    runs = consumer.pending - consumer.waiting
    has_gaps = consumer.newest or consumer.passed or not consumer.first
    if has_gaps or (consumer.filters and not _all_subjects_known(stream, a, b)):
        # Only the number of delivered messages is known, not their sequences.
        return max(0, consumer.dseq - consumer.repeats - len(consumer.cells) - runs)
    if consumer.filters:
        return sum(
            1
            for s, subject in stream.subjects.items()
            if a <= s <= b and s not in consumer.cells and consumer.wants(subject) and stream.holds(s)
        ) - (runs if runs else 0)
    present = stream.within(a, b) + (0 if stream.retention == "limits" else b - a + 1 - stream.within(a, b))
    lost = (
        0
        if stream.retention != "limits"
        else sum(1 for s in consumer.cells if a <= s <= b and not stream.holds(s))
    )
    return max(0, present + lost - cells - runs)


def _all_subjects_known(stream: Stream, a: int, b: int) -> bool:
    """Return whether the subject of every stored message from `a` to `b` is known.

    Always False unless the stream has limits retention.
    """
    if stream.retention != "limits" or sum(a <= s <= b for s in stream.subjects) < stream.within(a, b):
        return False
    return sum(1 for s in stream.subjects if a <= s <= b and stream.holds(s)) == stream.within(a, b)


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` is a stream name, then consumer names; empty means everything."""
    return State(of=of, ledger=Ledger(of, MAX_TRACKED, MAX_TRACKED))
