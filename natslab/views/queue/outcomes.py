"""What has become of the messages that each member got, in the words and colours of the other views."""

from __future__ import annotations

from collections import Counter

from natslab.tape.ledger.outcomes import count_outcomes
from natslab.tape.ledger.records import Consumer, Entry
from natslab.views import _consumer_rows as consumer_rows
from natslab.views._consumer_rows import find_status
from natslab.views.queue.state import Brick, Group, Lane, State

RECEIVED, IN_FLIGHT, LOST, REDELIVERED, UNKNOWN = (
    "received",
    "in flight",
    "lost",
    "redelivered",
    "outcome unknown",
)
#: The colour of each outcome, in the order in which a bar shows them.
COLOURS = {RECEIVED: "flight", "acked": "done", **consumer_rows.COLOURS, REDELIVERED: "retry"}
COLOURS |= {UNKNOWN: "stored", IN_FLIGHT: "flight later", LOST: "dead"}
CORE_OUTCOMES = {"here": RECEIVED, "way": IN_FLIGHT, "lost": LOST}
_ENDINGS = {"acked": "acked", "terminated": "terminated", "exhausted": "reached max_deliver"}
ENDING_KINDS = frozenset(("ack", "covered", "term", "exhausted", "redelivered"))  # of the ledger's entries


def find_record(state: State, group: Group) -> Consumer | None:
    """Return the ledger's record of a group's consumer; None for a core group, or after its deletion."""
    consumer = state.consumers.by_key.get(group.consumer)
    return state.ledger.consumers.get(group.consumer) if consumer and consumer.life == group.life else None


def record_ending(state: State, entry: Entry) -> None:
    """Count the delivery that a ledger's entry ends for its member, because the ledger soon forgets it."""
    group = state.groups.get(state.consumer_groups.get(f"{entry.stream}/{entry.consumer}", ""))
    record = find_record(state, group) if group else None
    if group is None or record is None or (cell := record.cells.get(entry.seq)) is None:
        return
    if entry.kind == "redelivered":
        attempt, outcome = cell.find(cell.attempt - 1), REDELIVERED
    else:
        attempt, outcome = cell.last, "" if cell.guessed else _ENDINGS.get(cell.state, "")
    if not outcome or attempt is None or (lane := group.lanes.get(attempt.client)) is None:
        return
    brick = next((b for b in reversed(lane.bricks) if b.n == entry.seq and b.attempt == attempt.n), None)
    if brick is not None:
        if brick.outcome:
            lane.outcomes[brick.outcome] -= 1
        brick.outcome = outcome
    lane.outcomes[outcome] = lane.outcomes.get(outcome, 0) + 1
    if entry.kind == "ack" and attempt.by == lane.client and 0 <= attempt.t <= attempt.ended:
        lane.timed_acks += 1
        lane.ack_seconds += attempt.ended - attempt.t


class Outcomes:
    """The outcomes of one group's deliveries. `counts` has their numbers for each member's label."""

    def __init__(self, state: State, group: Group) -> None:
        self.is_core, self.rest = not group.consumer, UNKNOWN if group.consumer else RECEIVED
        self.open: dict[tuple[str, int, int], consumer_rows.Status] = {}  # by client, sequence and attempt
        self.counts = {label: _count_endings(lane) for label, lane in group.lanes.items()}
        if record := find_record(state, group):
            self._read_ledger(state, group, record)
        for label, counts in self.counts.items():
            counts[self.rest] += max(0, group.lanes[label].count - counts.total())

    def _read_ledger(self, state: State, group: Group, record: Consumer) -> None:
        """Count the deliveries that have not been seen to end, and decide what the uncounted ones are."""
        if record.ack == "none":
            self.rest = "delivered"
            return
        for cell in record.cells.values():
            last = cell.last if cell.waits or cell.guessed or cell.state == "removed" else None
            is_counted = cell.acked_attempt and last and last.end == "acked"  # despite an outdated report
            if last is not None and not is_counted and (lane := group.lanes.get(last.client)):
                status = find_status(state, record, cell.seq, bool(lane.gone))
                self.open[lane.client, cell.seq, cell.attempt] = status
                self.counts[lane.label][status.words] += 1
        totals = count_outcomes(state.ledger, record)
        unacked = sum(
            n for each in self.counts.values() for word, n in each.items() if COLOURS[word] != "done"
        )
        if totals.is_exact and not record.resumes and totals.deliveries - totals.acked == unacked:
            self.rest = "acked"  # every delivery that ended otherwise is accounted for

    def find(self, lane: Lane, brick: Brick) -> consumer_rows.Status:
        """Return the outcome of one delivery, with the wait that is running for it."""
        outcome = CORE_OUTCOMES[brick.state] if self.is_core else brick.outcome
        status = None if outcome else self.open.get((lane.client, brick.n, brick.attempt))
        return status or consumer_rows.Status(outcome or self.rest)


def _count_endings(lane: Lane) -> Counter[str]:
    """Return the numbers of a lane's messages by outcome, as far as the lane itself records them."""
    in_flight = sum(brick.state == "way" for brick in lane.bricks) + lane.unlisted * (not lane.gone)
    return Counter({**lane.outcomes, IN_FLIGHT: in_flight, LOST: lane.lost})
