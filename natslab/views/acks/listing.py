"""The rows of the acks view's table, and the streams that it lists beside the one in focus."""

from __future__ import annotations

from natslab._util.text import format_int, pluralize
from natslab.tape.ledger.cache import with_render_scope
from natslab.tape.ledger.records import Consumer
from natslab.views._contract import (
    Table,
)
from natslab.views._counts import Count
from natslab.views.acks.phrases import format_attempt, format_counts, label_cell
from natslab.views.acks.plan import Plan, build_plan, list_cells
from natslab.views.acks.state import State

MAX_LISTED_CLIENTS = 50


@with_render_scope
def build_table(state: State) -> Table:
    """Return the table: a row per consumer, per notable message of it, and per stream not drawn."""
    columns = ["consumer", "message", "state", "attempt", "client", "subject"]
    rows: list[list[str]] = []
    keys: list[str] = []
    plan = build_plan(state)
    if plan is not None:
        cells = list_cells(state, plan)
        for consumer in plan.consumers:
            counts = format_counts(state, consumer, for_table=True)
            rows.append([consumer.name, "", counts, "", _list_clients(consumer), ""])
            keys.append(f"lane/{consumer.key}")
            for cell in cells[consumer.name]:
                last = cell.last
                rows.append(
                    [
                        consumer.name,
                        str(cell.seq),
                        label_cell(consumer, cell, state.now),
                        format_attempt(consumer, cell.attempt),
                        last.client if last else "",
                        plan.stream.subjects.get(cell.seq, ""),
                    ]
                )
                keys.append(f"msg/{consumer.stream}/{cell.seq}@{consumer.name}")
        if plan.more:
            rows.append([f"{len(plan.more)} more", "", _format_overflow(plan), "", "", ""])
            keys.append("more")
    for stream in other_streams(state, plan.stream.name) if plan is not None else idle_streams(state):
        held = pluralize(state.streams[stream].messages, "message")
        rows.append([stream, "", f"{held}, {format_stream_counts(state, stream)}", "", "", ""])
        keys.append(f"stream/{stream}")
    return Table(columns, rows, keys)


def _list_clients(consumer: Consumer) -> str:
    """Return the names of a consumer's first clients, and the number of the others."""
    names, more = list(consumer.clients)[:MAX_LISTED_CLIENTS], len(consumer.clients) - MAX_LISTED_CLIENTS
    rest = f" and {Count(more, not consumer.has_more_clients).format()} more" if more > 0 else ""
    return ", ".join(names) + rest


def _format_overflow(plan: Plan) -> str:
    """Return a summary of the consumers that are not drawn, e.g. "3 more consumers: 7 ack pending"."""
    pending = sum(c.pending for c in plan.more)
    return f"{pluralize(len(plan.more), 'more consumer')}: {format_int(pending)} ack pending"


def other_streams(state: State, focused: str) -> list[str]:
    """Return the names of up to six streams other than `focused`."""
    return [n for n in state.streams if n != focused][:6]


def idle_streams(state: State) -> list[str]:
    """Return up to eight stream names to list when there are no lanes; [] if no known server is up.

    If no server is known at all, the names are returned.
    """
    return list(state.streams)[:8] if not state.servers or "up" in state.servers.values() else []


def format_stream_counts(state: State, stream: str) -> str:
    """Return a summary of a stream's consumers, e.g. "2 consumers, 5 ack pending"."""
    consumers = state.of_stream(stream)
    pending = sum(c.pending for c in consumers)
    return f"{pluralize(len(consumers), 'consumer')}, {format_int(pending)} ack pending"
