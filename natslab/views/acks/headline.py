"""The headline and the note of the acks view's picture, which are shorter than its summary."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.drawing.text import short_name
from natslab.tape.ledger.records import Consumer
from natslab.tape.ledger.stream import Stream
from natslab.views._contract import describe_outage, describe_staleness
from natslab.views.acks import analysis
from natslab.views.acks.phrases import format_messages
from natslab.views.acks.state import State, compute_totals
from natslab.views.acks.summary import describe, describe_reset


def write_headline(state: State, stream: Stream | None, focus: Consumer | None) -> tuple[str, str]:
    """Return the headline and the note about a stream, and about the consumer `focus` if there is one."""
    if stream is None:
        note = "Its messages will appear here, and below them what a consumer has done with each."
        name = f" {short_name(state.of[0])}" if state.of else ""
        return describe(state) if describe_outage(state) else (f"There is no stream{name} yet.", note)
    consumers = state.of_stream(stream.name)
    if focus is not None and analysis.find_mismatches(state, focus):
        return describe(state)
    if focus is not None:
        sentence, note = _describe_consumer(state, focus, named=len(consumers) > 1)
    elif consumers or describe_outage(state):
        sentence, note = describe(state)
    else:
        sentence = f"Stream {short_name(stream.name)} has {pluralize(stream.messages, 'message')}."
        name = f"Consumer {short_name(state.of[1])}" if len(state.of) > 1 else "A consumer"
        note = f"{name} will appear below it, once it is created."
    names = [stream.name, *(c.key for c in consumers)]
    return sentence, describe_staleness(state, [c.place for c in consumers], names) or note


def _describe_consumer(state: State, consumer: Consumer, *, named: bool) -> tuple[str, str]:
    """Return the headline and the note on a consumer's ack floor, and on what the consumer waits for."""
    name, totals = short_name(consumer.name), compute_totals(state, consumer)
    floor = f"The ack floor{f' of {name}' if named else ''} is {format_int(consumer.floor)}."
    pending = f"{pluralize(totals.stored, 'message is', 'messages are')} pending: not delivered yet."
    if reset := describe_reset(state, consumer):
        return reset
    if not consumer.dseq and totals.stored:
        return f"{name} has not delivered any message yet.", "A message is pending until it is delivered."
    if not consumer.pending and totals.stored and not totals.exhausted:
        return (
            f"{name} has {pluralize(totals.stored, 'message')} still to deliver.",
            f"{floor} No ack is pending.",
        )
    if consumer.floor + 1 in analysis.blocking_seqs(consumer)[:1]:
        floor += f" Message {format_int(consumer.floor + 1)} holds it back, but is not ack pending."
    if not consumer.pending:
        return describe(state)[0], f"{floor} {pending}" if totals.stored else floor
    if analysis.blocking_seqs(consumer) or analysis.stuck_cells(state, consumer):
        return describe(state)[0], floor
    if analysis.is_full(consumer):
        limit = f"{name} has reached max_ack_pending, which is {format_int(consumer.limit)}."
        return limit, f"New deliveries wait until fewer messages are ack pending. {floor}"
    waiting = sorted(seq for seq, cell in consumer.cells.items() if cell.waits)
    retried = [seq for seq in waiting if not consumer.last_chance(consumer.cells[seq])]
    note = "A message is redelivered if its timer runs out before an ack." if retried else ""
    if naks := [seq for seq in retried if consumer.cells[seq].state == "nak"]:
        note = f"{format_messages(naks)} will be delivered again, because of a nak."
    if waiting and (totals.acked or totals.terminated):
        return f"{floor} Message {format_int(waiting[0])} holds it back.", note
    acks = "ack" if consumer.pending == 1 else "acks"
    return f"{name} is waiting for the {acks} of {pluralize(consumer.pending, 'delivered message')}.", note
