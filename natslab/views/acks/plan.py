"""The scope of the acks view's summary and table: one stream, and some consumers and messages."""

from __future__ import annotations

from typing import NamedTuple

from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.records import Cell, Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views.acks import analysis
from natslab.views.acks.state import State, unsettled_cells

FEW_CONSUMERS, MAX_CONSUMERS = 4, 11
FEW_MESSAGES, MAX_MESSAGES = 22, 56


class Plan(NamedTuple):
    """A stream with the consumers that the table lists, the most important first, and `more` of them."""

    stream: Stream
    consumers: list[Consumer]
    more: list[Consumer]


@per_render
def build_plan(state: State) -> Plan | None:
    """Return the plan for the focused stream, or None if it has no consumer or never had a message."""
    stream = state.streams.get(analysis.focused_stream(state))
    consumers = state.of_stream(stream.name) if stream else []
    if stream is None or not consumers or not (stream.last or any(c.delivered for c in consumers)):
        return None
    selection = analysis.parse_selection(state)
    worst = max(consumers, key=lambda c: analysis.severity(state, c))
    first = next((c for c in consumers if selection and c.name == selection[2]), worst)
    others = [c for c in consumers if c is not first]
    if len(consumers) <= FEW_CONSUMERS:
        return Plan(stream, [first, *others[::-1]], [])
    ranked = [first, *sorted(others, key=lambda c: -analysis.severity(state, c))]
    return Plan(stream, ranked[:MAX_CONSUMERS], ranked[MAX_CONSUMERS:])


def list_cells(state: State, plan: Plan) -> dict[str, list[Cell]]:
    """Return the messages that get a table row, by consumer name.

    They are those above the ack floor, exhausted or pending. Long runs of acked ones are left out, and of
    very many only a few are listed.
    """
    notable = {plan.stream.last}
    for consumer in plan.consumers:
        edges = (consumer.floor, consumer.floor + 1, consumer.delivered, consumer.delivered + 1)
        notable.update(seq for seq in edges if plan.stream.first <= seq <= plan.stream.last)
        notable.update(cell.seq for cell in unsettled_cells(consumer))
        above = (cell for seq, cell in consumer.cells.items() if seq > consumer.floor)
        notable.update(cell.seq for cell in above if cell.state != "acked" or cell.attempt > 1)
    if (selection := analysis.parse_selection(state)) is not None:
        notable.add(selection[1])
    near = {seq + step for seq in notable for step in (-1, 0, 1)}
    near |= {seq + step for seq in near if seq + 2 in near or seq + 3 in near for step in (1, 2)}
    if len(near) > MAX_MESSAGES or any(c.runs or c.unlisted for c in plan.consumers):
        return {c.name: _list_urgent_cells(state, c) for c in plan.consumers}
    low, high = min(notable), max(notable)
    seqs = range(low, high + 1) if high - low < FEW_MESSAGES else sorted(near)
    return {
        c.name: [
            cell
            for cell in map(c.cells.get, seqs)
            if cell and (cell.seq > c.floor or cell.state == "exhausted" or cell.waits)
        ]
        for c in plan.consumers
    }


def _list_urgent_cells(state: State, consumer: Consumer) -> list[Cell]:
    """Return some exhausted and overdue cells, the one with the next deadline, and the selected one."""
    seqs = {*analysis.blocking_seqs(consumer)[:4], *analysis.exhausted_seqs(consumer)[:4]}
    seqs.update(cell.seq for cell in analysis.overdue_cells(state, consumer)[:4])
    if soonest := analysis.next_deadline(state, consumer):
        seqs.add(soonest[1].seq)
    if (selection := analysis.parse_selection(state)) and selection[2] == consumer.name:
        seqs.add(selection[1])
    return [consumer.cells[seq] for seq in sorted(seqs) if seq in consumer.cells]
