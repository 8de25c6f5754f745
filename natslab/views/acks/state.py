"""The state of the acks view: a ledger, and the totals of its consumers."""

from __future__ import annotations

from collections import Counter

import msgspec

from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.outcomes import count_outcomes
from natslab.tape.ledger.records import MAX_TRACKED, SETTLED, Cell, Consumer, Ledger
from natslab.tape.ledger.stream import Stream
from natslab.views._arrivals import Arrivals
from natslab.views._change import Change
from natslab.views._contract import ViewState

IDLE_AFTER = 1.5  # seconds without events after which counters and cells must agree


class Totals(msgspec.Struct):
    """A consumer's message counts by state. The outcomes are those since its creation or latest reset.

    `unknown` counts the delivered messages that are no longer pending for an unknown reason. It is an upper
    bound unless `is_exact`.
    """

    flight: int
    retry: int
    stored: int
    redelivered: int
    acked: int
    terminated: int
    exhausted: int
    removed: int = 0
    unknown: int = 0
    is_exact: bool = True

    @property
    def ack_pending(self) -> int:
        """The server's num_ack_pending."""
        return self.flight + self.retry


class State(ViewState, kw_only=True):
    """The state of the acks view: all streams and consumers, or those that `of` names."""

    change: Change = msgspec.field(default_factory=Change)
    arrivals: Arrivals = {}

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
        """Return a message's status at a consumer: a cell state, "stored", "settled", or "" for none.

        A "settled" message is no longer pending, but its own outcome is unknown.
        """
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
    count, outcomes = Counter[str](), count_outcomes(state.ledger, consumer)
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
        acked=outcomes.acked,
        terminated=outcomes.terminated,
        exhausted=outcomes.exhausted,
        removed=outcomes.removed,
        unknown=outcomes.unknown,
        is_exact=outcomes.is_exact,
    )


@per_render
def list_retried(consumer: Consumer) -> list[Cell]:
    """Return the cells of the messages that were delivered more than once, oldest first."""
    return [cell for cell in consumer.cells.values() if cell.attempt > 1]


def is_certainly_stored(stream: Stream, seq: int) -> bool:
    """Return whether a stream holds a message, and has lost none of which only the number is known."""
    return stream.holds(seq) and not stream.unlocated


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` is a stream name, then consumer names; empty means everything."""
    return State(of=of, ledger=Ledger(of, MAX_TRACKED, MAX_TRACKED))
