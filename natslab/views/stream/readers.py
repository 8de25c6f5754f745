"""A stream's consumers as the stream view shows them, read from the ledger."""

from __future__ import annotations

import msgspec

from natslab.tape.ledger.records import Cell, Consumer, Ledger

_HAND_STATES = {"flight": "out", "terminated": "term", "removed": "term"}


class Hand(msgspec.Struct, omit_defaults=True, array_like=True):
    """A delivery of a message to a consumer's client, and its ack state."""

    client: str
    state: str  # out | acked | nak | term | expired | exhausted
    t: float  # when it was delivered, or its ack wait was restarted
    attempt: int = 1
    held: bool = False  # the lab holds it, so that a command can ack it


class Reader(msgspec.Struct):
    """A consumer, shown as a cursor over the stream."""

    _ledger: Ledger
    _record: Consumer
    name: str
    delivered: int  # sequence in the stream
    floor: int  # everything up to here is settled
    began: int  # the sequence before its first; -1 if unknown
    out: int  # num_ack_pending
    pulls: int  # num_waiting
    ack: str
    wait: float
    filters: list[str]
    paused: bool
    exact: int  # event number of its latest report

    def __repr__(self) -> str:
        names = (name for name in (*self.__struct_fields__, "due", "hands") if name[0] != "_")
        return f"Reader({', '.join(f'{name}={getattr(self, name)!r}' for name in names)})"

    @property
    def due(self) -> int:
        """Its num_pending."""
        return self._ledger.count_undelivered(self._record)

    @property
    def hands(self) -> dict[int, Hand]:
        """Its deliveries by sequence, as far as they are tracked singly."""
        return {seq: _to_hand(cell) for seq, cell in self._record.cells.items()}

    def wants(self, subject: str) -> bool:
        """Return whether `subject` matches the consumer's filters; True if it has none."""
        return self._record.wants(subject)

    def settled(self, seq: int) -> bool:
        """Return whether the consumer is known to be done with a message; False if it is exhausted."""
        return self._record.has_settled(seq)


def build_reader(ledger: Ledger, consumer: Consumer) -> Reader:
    """Return a consumer of the ledger as a Reader, which is valid until the next event."""
    return Reader(
        ledger,
        consumer,
        name=consumer.name,
        delivered=consumer.delivered,
        floor=consumer.floor,
        began=consumer.first - 1,
        out=ledger.count_unacked(consumer),
        pulls=consumer.says.get("waiting", 0),
        ack=consumer.ack,
        wait=consumer.ack_wait,
        filters=consumer.filters,
        paused=consumer.paused,
        exact=consumer._report_n,
    )


def find_hand(reader: Reader, seq: int) -> Hand | None:
    """Return `reader.hands.get(seq)` without building the others."""
    cell = reader._record.cells.get(seq)
    return _to_hand(cell) if cell else None


def _to_hand(cell: Cell) -> Hand:
    state, last = _HAND_STATES.get(cell.state, cell.state), cell.last
    if last is None:
        return Hand("", state, cell.t, cell.attempt)
    return Hand(last.client, state, last.since, cell.attempt, last.held)
