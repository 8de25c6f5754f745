"""Queries on a consumer's state: stuck messages, limits, next deadline and counter mismatches."""

from __future__ import annotations

from natslab.tape.ledger.cache import per_render
from natslab.tape.ledger.records import Cell, Consumer
from natslab.views.acks.state import IDLE_AFTER, State, Totals, compute_totals, unsettled_cells

RETRYING = 3  # the `severity` from which something has gone wrong

#: The server counters that the cells must match when idle, with their labels.
COUNTERS = {"pending": "ack pending", "redelivered": "redelivered", "stored": "pending"}


@per_render
def exhausted_seqs(consumer: Consumer) -> list[int]:
    """Return the sorted sequences of the consumer's messages that reached max_deliver."""
    return sorted(c.seq for c in unsettled_cells(consumer) if c.state == "exhausted")


@per_render
def blocking_seqs(consumer: Consumer) -> list[int]:
    """Return the sorted sequences of exhausted messages above the ack floor, which cannot pass them."""
    return [s for s in exhausted_seqs(consumer) if s > consumer.floor]


@per_render
def count_acked_ahead(consumer: Consumer) -> int:
    """Return the number of messages above the ack floor that are already acked."""
    return sum(
        1 for s, c in consumer.cells.items() if s > consumer.floor and consumer.certain_state(c) == "acked"
    )


@per_render
def overdue_cells(state: State, consumer: Consumer) -> list[Cell]:
    """Return the cells due for redelivery, by sequence: their ack wait or nak delay has passed."""
    now = state.now
    cells = []
    for cell in unsettled_cells(consumer):
        status = consumer.shown(cell, now)
        due = consumer.due(cell)
        if status == "expired" or (status == "nak" and due is not None and due < now - 0.05):
            cells.append(cell)
    return sorted(cells, key=lambda c: c.seq)


@per_render
def stuck_cells(state: State, consumer: Consumer) -> list[Cell]:
    """Return the cells due for redelivery while no pull is waiting; [] for push or paused consumers."""
    if consumer.push or consumer.paused or consumer.reported.get("waiting", 0) > 0:
        return []
    return overdue_cells(state, consumer)


def is_full(consumer: Consumer) -> bool:
    """Return whether the consumer has reached max_ack_pending, so that nothing new is delivered."""
    return 0 < consumer.limit <= consumer.pending


@per_render
def next_deadline(state: State, consumer: Consumer) -> tuple[float, Cell] | None:
    """Return (tape time, cell) of the consumer's earliest ack deadline that has not passed, or None."""
    ends = [
        (end, cell.seq) for cell in unsettled_cells(consumer) if (end := consumer.deadline(cell)) is not None
    ]
    ends = [e for e in ends if e[0] >= state.now - 0.05]
    return (min(ends)[0], consumer.cells[min(ends)[1]]) if ends else None


@per_render
def find_mismatches(state: State, consumer: Consumer) -> dict[str, tuple[int, int]]:
    """Return {counter: (server's value, cells' value)} for the counters on which the two differ.

    Return {} unless the consumer is idle, has been reported, and no fault may have outdated that report.
    """
    stream = state.streams[consumer.stream]
    quiet = (
        state.now - max(consumer.changed, consumer.file_read_at) > IDLE_AFTER
        and state.now - stream.active > IDLE_AFTER
    )
    reach = state.ledger.reach
    # A consumer with replicas also stops reporting when it loses its quorum.
    is_alone = consumer.key not in reach.groups and consumer.place in state.servers
    statuses = [state.servers[consumer.place]] if is_alone else state.servers.values()
    has_fault = (reach.blocked and not is_alone) or any(each not in ("up", "removed") for each in statuses)
    if not quiet or consumer.reported_at < 0 or has_fault:
        return {}
    cells = as_counters(compute_totals(state, consumer))
    return {k: (consumer.reported[k], cells[k]) for k in COUNTERS if consumer.reported[k] != cells[k]}


def as_counters(totals: Totals) -> dict[str, int]:
    """Return the "pending", "redelivered" and "stored" totals, keyed like `Consumer.reported`."""
    return {"pending": totals.ack_pending, "redelivered": totals.redelivered, "stored": totals.stored}


@per_render
def severity(state: State, consumer: Consumer) -> int:
    """Return how much attention a consumer needs, from 0 (all is well) to 7 (its ack floor is blocked)."""
    if blocking_seqs(consumer):
        return 7
    if find_mismatches(state, consumer):
        return 6
    if stuck_cells(state, consumer):
        return 5
    if is_full(consumer):
        return 4
    if overdue_cells(state, consumer) or any(c.state == "nak" for c in unsettled_cells(consumer)):
        return RETRYING
    return 2 if consumer.pending else 1 if exhausted_seqs(consumer) else 0


@per_render
def focused_stream(state: State) -> str:
    """Return the name of the stream to draw, or "" if there is none.

    That is the selected stream, else the one with the most severe consumer, else the last active one.
    """
    names = list(state.streams)
    selection = parse_selection(state)
    if selection is not None:
        return selection[0]
    return max(
        names,
        key=lambda n: (
            max((severity(state, c) for c in state.of_stream(n)), default=-1),
            state.streams[n].active,
        ),
        default="",
    )


@per_render
def parse_selection(state: State) -> tuple[str, int, str] | None:
    """Return the selected cell as (stream, sequence, consumer name), or None if no message is selected.

    The consumer name is "" if only the message is selected or the consumer is unknown. A message of an
    unknown stream gives None.
    """
    parts = state.selection.split("/", 2)
    if len(parts) != 3 or parts[0] != "msg" or parts[1] not in state.streams:
        return None
    number, _, rest = parts[2].partition("@")
    if not number.isdigit():
        return None
    names = sorted((c.name for c in state.of_stream(parts[1])), key=len, reverse=True)
    name = next((n for n in names if rest == n or rest.startswith(f"{n}/")), "")
    return parts[1], int(number), name
