"""A stream's consumers as the stream view shows them, read from the ledger."""

from __future__ import annotations

import msgspec

from natslab._util.subjects import matches
from natslab.tape.ledger.records import Cell, Consumer, Ledger

_HAND_STATES = {"flight": "out", "terminated": "term"}


class Hand(msgspec.Struct, omit_defaults=True, array_like=True):
    """A delivery of a message to a consumer's client, and its ack state."""

    client: str
    state: str  # out | acked | nak | term | expired | exhausted | removed | settled (for an unknown reason)
    t: float  # when it was delivered, or its ack wait was restarted
    attempt: int = 1
    held: bool = False  # the lab holds it, so that a command can ack it


class Reader(msgspec.Struct, omit_defaults=True):
    """A consumer, shown as a cursor over the stream; `hands` holds its newest deliveries by sequence."""

    name: str
    delivered: int = 0  # sequence in the stream
    floor: int = 0  # everything up to here is settled
    began: int = -1  # the sequence before its first; -1 if unknown
    out: int = 0  # num_ack_pending
    due: int = 0  # num_pending
    pulls: int = 0  # num_waiting
    ack: str = "explicit"
    wait: float = 30.0
    filters: list[str] = []
    paused: bool = False
    exact: int = 0  # event number of its latest report
    hands: dict[int, Hand] = {}
    settled_to: int = 0

    def wants(self, subject: str) -> bool:
        """Return whether `subject` matches the consumer's filters; True if it has none."""
        return not self.filters or any(matches(f, subject) for f in self.filters)

    def find_state(self, seq: int, is_stored: bool) -> str:
        """Return the state of a message in `hands`. None is pending once it has left the stream."""
        state = self.hands[seq].state
        return "removed" if not is_stored and state in ("out", "nak", "expired") else state

    def settled(self, seq: int) -> bool:
        """Return whether the consumer is known to be done with a message; False if it is exhausted."""
        if hand := self.hands.get(seq):
            return hand.state not in ("out", "nak", "expired", "exhausted")
        return seq <= (self.delivered if self.ack == "none" else max(self.floor, self.settled_to))


def build_reader(ledger: Ledger, consumer: Consumer) -> Reader:
    """Return a consumer of the ledger as a Reader."""
    return Reader(
        name=consumer.name,
        delivered=consumer.delivered,
        floor=consumer.floor,
        began=consumer.first - 1,
        out=ledger.count_unacked(consumer),
        due=ledger.count_undelivered(consumer),
        pulls=consumer.reported.get("waiting", 0),
        ack=consumer.ack,
        wait=consumer.ack_wait,
        filters=consumer.filter_subjects,
        paused=consumer.paused,
        exact=consumer.report_n,
        hands={seq: _to_hand(cell, consumer.certain_state(cell)) for seq, cell in consumer.cells.items()},
        settled_to=consumer.settled_to,
    )


def _to_hand(cell: Cell, state: str) -> Hand:
    state, last = _HAND_STATES.get(state, state), cell.last
    if last is None:
        return Hand("", state, cell.t, cell.attempt)
    return Hand(last.client, state, last.since, cell.attempt, last.held)
