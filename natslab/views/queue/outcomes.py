"""The outcomes of each member's messages, in the words and colours of the other views."""

from __future__ import annotations

from collections import Counter

from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.outcomes import count_outcomes
from natslab.tape.ledger.records import Consumer
from natslab.views import _consumer_rows as consumer_rows
from natslab.views._consumer_rows import Status, find_status
from natslab.views._paces import Pace, list_slow, measure_paces
from natslab.views.queue.state import Brick, Group, Lane, State

RECEIVED, IN_FLIGHT, LOST = "received", "in flight", "lost"
REDELIVERED, UNKNOWN = "redelivered", "outcome unknown"
#: The colour of each outcome, in the order in which a bar shows them.
COLOURS = {RECEIVED: "flight", "acked": "done", **consumer_rows.COLOURS, REDELIVERED: "retry"}
COLOURS |= {UNKNOWN: "stored", IN_FLIGHT: "flight later", LOST: "dead"}
CORE_OUTCOMES = {"here": RECEIVED, "way": IN_FLIGHT, "lost": LOST}


def find_record(state: State, group: Group) -> Consumer | None:
    """Return the ledger's record of a group's consumer; None for a core group, or after its deletion."""
    consumer = state.consumers.by_key.get(group.consumer)
    return state.ledger.consumers.get(group.consumer) if consumer and consumer.life == group.life else None


class Outcomes:
    """The outcomes of one group's deliveries. `counts` has their numbers for each member's label."""

    def __init__(self, state: State, group: Group) -> None:
        self.state, self.is_core, self.record = state, not group.consumer, find_record(state, group)
        self.counts = {label: Counter({LOST: lane.lost}) for label, lane in group.lanes.items()}
        self.rest, doubts = RECEIVED, 0  # the outcome of the other deliveries, except so many of them
        if self.record and self.record.ack == "none":
            self.rest, self.record = "delivered", None
        elif group.consumer:
            self.rest, doubts = "acked", self._read_ledger(group, self.record) if self.record else group.total
        for label, lane in group.lanes.items():
            counts = self.counts[label]
            counts[IN_FLIGHT] = sum(b.state == "way" for b in lane.bricks) + lane.unlisted * (not lane.gone)
            others = max(0, lane.count - counts.total())
            counts.update({UNKNOWN: min(others, doubts), self.rest: max(0, others - doubts)})

    def _read_ledger(self, group: Group, record: Consumer) -> int:
        """Count the deliveries that the ledger lists, and return how many of the others may lack an ack."""
        clients = Counter(lane.client for lane in group.lanes.values())
        totals = count_outcomes(self.state.ledger, record)
        doubts = totals.deliveries - totals.acked
        for cell in record.cells.values():
            for attempt in cell.attempts:
                lane = group.lanes.get(attempt.client) if clients[attempt.client] == 1 else None
                if lane is not None and (status := self._find_listed(lane, cell.seq, attempt.n, attempt.t)):
                    self.counts[lane.label][status.words] += 1
                    doubts -= status.words != "acked"
        # The totals begin again with a reset, and count a delivery to several subscribers once.
        return group.total if record.resumes or group.fanned_out else max(0, doubts)

    def _find_listed(self, lane: Lane, seq: int, n: int, t: float) -> Status | None:
        """Return the outcome of a message's `n`th delivery, at tape time `t`; None if the ledger lacks it."""
        cell = self.record.cells.get(seq) if self.record else None
        attempt = cell.find(n) if cell else None
        if not (self.record and cell and attempt) or attempt.client != lane.client or attempt.t > t:
            return None
        if n < cell.attempt or (cell.state == "acked" and not cell.guessed):
            return Status(REDELIVERED if n < cell.attempt else "acked")
        return find_status(self.state, self.record, seq, bool(lane.gone))

    def find(self, lane: Lane, brick: Brick) -> Status:
        """Return the outcome of one delivery, with the wait that is running for it."""
        if self.is_core:
            return Status(CORE_OUTCOMES[brick.state])
        status = self._find_listed(lane, brick.n, brick.attempt, brick.sent)
        return status or Status(UNKNOWN if self.counts[lane.label][UNKNOWN] else self.rest)


@per_render
def find_paces(state: State, group: Group) -> dict[str, Pace]:
    """Return the pace of each of a group's workers, by its label; {} for a core group."""
    record = find_record(state, group)
    return {
        label: pace
        for label, pace in (measure_paces(record) if record else {}).items()
        if label in group.lanes
    }


def find_slow(state: State, group: Group) -> list[Lane]:
    """Return a group's slow workers."""
    return [group.lanes[label] for label in list_slow(find_paces(state, group))]
