"""Choose the lanes and rows of the diagram, for both the picture and the text."""

from __future__ import annotations

from typing import NamedTuple

from natslab._util.text import format_elapsed, natural_key, pluralize
from natslab.views.sequence.comparison import find_difference
from natslab.views.sequence.state import State, Step

MAX_ROWS = 44  # steps
IDLE = 0.25  # seconds without a step that are shown as a gap
OTHERS = "others…"  # the lane of the clients that have no room for their own


class Row(NamedTuple):
    """A step, or without one a gap that `text` explains. `difference` is the kind of the first difference."""

    key: str
    step: Step | None
    text: str = ""
    difference: str = ""


def select_rows(state: State, *, idle: bool = True) -> list[Row]:
    """Return the rows to show: all of a short run, else the steps around faults and the first difference.

    With neither, they are the latest steps. `idle` adds a gap wherever nothing happened for a while.
    """
    steps, difference = state.steps, find_difference(state)
    anchors = [index for index, step in enumerate(steps) if step.fault][:3] if state.other_name else []
    anchors += [difference.position] if difference else []
    if len(steps) <= MAX_ROWS or not anchors:
        shown = set(range(len(steps))[-MAX_ROWS:])
    else:
        by_distance = sorted(range(len(steps)), key=lambda i: min(abs(i - anchor) for anchor in anchors))
        shown = set(by_distance[:MAX_ROWS])
    rows: list[Row] = []
    omitted = state.forgotten
    for index in range(len(steps) + 1):
        if index < len(steps) and index not in shown:
            omitted += 1
            continue
        if omitted:
            rows.append(Row(f"omitted/{index}", None, f"{pluralize(omitted, 'step')} not shown"))
        elif idle and 0 < index < len(steps) and (gap := steps[index].t - steps[index - 1].t) >= IDLE:
            rows.append(Row(f"idle/{steps[index].n}", None, f"{format_elapsed(gap)} later"))
        omitted, kind = 0, difference.kind if difference and difference.position == index else ""
        if difference and kind == "missing":
            rows.append(Row("missing", difference.step, difference=kind))
        if index < len(steps):
            rows.append(Row(steps[index].key, steps[index], difference="" if kind == "missing" else kind))
    return rows


def select_lanes(state: State, rows: list[Row], limit: int) -> tuple[list[str], list[str]]:
    """Return the lanes to the left and to the right of the server's, at most `limit` on each side.

    Programs are on the right. Without any, the clients whose first step is to receive are.
    """
    first: dict[str, Step] = {}
    for row in rows:
        if row.step and row.step.client:
            first.setdefault(row.step.client, row.step)
    right = [client for client in first if client.partition("+")[0] in state.programs]
    right = right or [client for client, step in first.items() if step.direction == "received"]
    sides = [client for client in first if client not in right], sorted(right, key=natural_key)
    left, right = (side if len(side) <= limit else [*side[: limit - 1], OTHERS] for side in sides)
    return left, right


def server_name(state: State) -> str:
    """Return the heading of the server's lane."""
    return next(iter(state.servers)) if len(state.servers) == 1 else "NATS"


def format_step(step: Step) -> str:
    """Return a step's label with the beginning of its payload."""
    if not step.detail:
        return step.label
    label, bracket, fate = step.label.partition(" (") if step.lost else (step.label, "", "")
    return f'{label} "{step.detail}"{bracket}{fate}'
