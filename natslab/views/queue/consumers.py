"""The text of the queue view for JetStream consumers, each of which is shown as a group of its clients."""

from __future__ import annotations

from collections.abc import Iterator

from natslab._util.text import format_int, inflect, join_names, pluralize
from natslab.drawing.text import first_short, short_name
from natslab.views._counts import Count
from natslab.views.queue.outcomes import find_record
from natslab.views.queue.state import Group, State


def describe_consumer(state: State, group: Group) -> str:
    """Return the headline for a consumer: how many messages it delivered to each client."""
    name, unattributed = short_name(group.consumer.rpartition("/")[2]), count_unattributed(state, group)
    if not group.total:
        return f"Consumer {name} has {pluralize(len(group.alive), 'subscriber')}; no delivery was observed."
    total = group.total + unattributed
    lead = f"Consumer {name} delivered {pluralize(total, 'message')}"
    if may_have_redelivered(state, group):
        lead = f"Consumer {name} made {pluralize(total, 'delivery', 'deliveries')}"
    shares = [f"{format_int(n)} to {short_name(label)}" for label, n in group.members.items()]
    others = {"earlier clients": group.evicted_count, "unknown clients": unattributed}
    shares += [f"{format_int(n)} to {who}" for who, n in others.items() if n]
    if len(shares) == 1:
        return f"{lead} to {short_name(next(iter(group.lanes)))}."
    return first_short(f"{lead}: {join_names(shares)}.", f"{lead} to its clients.")


def may_have_redelivered(state: State, group: Group) -> bool:
    """Return whether a consumer's deliveries may be more than its messages."""
    record = find_record(state, group)
    if record is None:
        return bool(group.redelivered or group.bulk)
    return bool(group.redelivered or record.repeats or record.resumes or record.dseq > record.delivered)


def format_redelivered(group: Group) -> str:
    """Return a consumer's number of redeliveries, which batches of deliveries do not show."""
    return Count(group.redelivered, not group.bulk).format()


def count_unattributed(state: State, group: Group) -> int:
    """Return the number of a consumer's deliveries whose client is unknown; 0 for a core queue group."""
    consumer = state.consumers.by_key.get(group.consumer)
    return consumer.unattributed if consumer and consumer.life == group.life else 0


def explain_consumers(state: State, groups: list[Group]) -> Iterator[str]:
    """Yield sentences on why the clients of these consumers got the same messages, or different ones."""
    if replaced := next((group for group in groups if group.is_replaced), None):
        name = short_name(replaced.consumer.rpartition("/")[2])
        yield f"Consumer {name} was deleted and created again, so the new one has a position of its own."
    if any(group.has_twin for group in groups):
        yield "Each consumer gets its own copy of a message. To share the work, use the same consumer."
    for group in groups:
        if group.fanned_out:
            yield "Without a deliver group, each subscriber of a push consumer gets its own copy."
        if group.redelivered:
            amount = f"{format_redelivered(group)} {inflect(group.redelivered, 'redelivery', 'redeliveries')}"
            yield f"{short_name(group.name)} made {amount}; the acks view shows why."
        if count := count_unattributed(state, group):
            yield f"It was not observed who got {format_int(count)} more from {short_name(group.name)}."
    if len(groups) == 1 and (consumer := state.consumers.by_key.get(groups[0].consumer)):
        stream = short_name(consumer.stream)
        if consumer.deliver_group:
            yield f"It pushes each message of {stream} to one member of {short_name(consumer.deliver_group)}."
        elif not consumer.deliver_subject:
            yield f"A message of {stream} goes to one of the clients that fetch; idle ones are not shown."
