"""Choose the lanes and rows of the diagram, for both the picture and the text."""

from __future__ import annotations

from itertools import pairwise
from typing import NamedTuple

from natslab._util.text import format_elapsed, natural_key, pluralize
from natslab.views.sequence.comparison import find_difference
from natslab.views.sequence.observed import add_notes, keeps_headline
from natslab.views.sequence.state import State, Step, find_program
from natslab.views.sequence.story import Story, find_ids, find_story

MAX_ROWS, SIMPLE_ROWS = 44, 16  # steps; the simple level also counts gaps
PAGE_ROWS = 24  # steps that fit a page: of a failed run at the simple level, or else before earlier ones go
IDLE = 0.25  # seconds without a step that are shown as a gap
OTHERS = "others…"  # the lane of the clients that have no room for their own

_MAX_FAULT_STEPS = 6  # a fault has up to two: the arrow that it stopped, and a note
_AFTERMATH_WEIGHT = 4  # how many times as many steps are shown after a fault's end as beside other key steps
_DELAY_TOLERANCE = 0.05  # seconds by which the report of a fault may lag behind its start


class Row(NamedTuple):
    """A step, or without one a gap that `text` explains. `difference` is the kind of the first difference.

    `ids` are those of the verdict that the step's label must show whole.
    """

    key: str
    step: Step | None
    text: str = ""
    difference: str = ""
    ids: tuple[str, ...] = ()
    is_marked: bool = False  # the headline is about it


def select_rows(state: State, *, idle: bool = True, is_picture: bool = False) -> list[Row]:
    """Return the rows to show, with a gap for each run of steps that is left out.

    They are the story of the message that the verdict names, with the faults and their ends. Without one,
    they are all steps of a short run, else those around the faults and the first difference, else the latest.
    `idle` adds a gap wherever nothing happened for a while. The simple level leaves out the steps of earlier
    experiments; so does the detailed one if it `is_picture` and would be taller than a page.
    """
    (steps, marked), difference, story = add_notes(state), find_difference(state), find_story(state)
    faults = [index for index, step in enumerate(steps) if step.fault][:_MAX_FAULT_STEPS]
    evidence = [difference.position] if difference else []
    if story:
        # A missing step has no index of its own, and the step at its position may be unrelated.
        evidence = [] if difference and difference.kind == "missing" else evidence
        shown = _select_story(steps, story, faults, evidence, MAX_ROWS if state.detail else PAGE_ROWS)
    else:
        limit = (
            MAX_ROWS if state.detail else PAGE_ROWS if keeps_headline(state) else _count_fitting_steps(steps)
        )
        shown = _select_steps(steps, faults if state.other_name else [], evidence, limit)
        if marked and marked[0] not in shown:
            shown = _select_steps(
                steps, [], [*marked, len(steps) - 1], min(limit - 2, 10) if not state.detail else limit
            )
        is_tall = is_picture and len(shown) > PAGE_ROWS
        if state.observed and (is_tall or not state.detail) and not keeps_headline(state):
            shown = {index for index in shown if steps[index].n > state.observed.since} or shown
    rows: list[Row] = []
    omitted = 0
    for index in range(len(steps) + 1):
        kind = difference.kind if difference and difference.position == index else ""
        is_shown = index in shown
        omitted += steps[index].forgotten if index < len(steps) else 0
        if is_shown or kind or index == len(steps):
            if omitted:
                rows.append(Row(f"omitted/{index}", None, f"{pluralize(omitted, 'step')} not shown"))
            elif idle and is_shown and index and (gap := steps[index].t - steps[index - 1].t) >= IDLE:
                rows.append(Row(f"idle/{steps[index].n}", None, f"{format_elapsed(gap)} later"))
            omitted = 0
        if difference and kind == "missing":
            rows.append(
                Row("missing", difference.step, difference=kind, ids=find_ids(story, difference.step))
            )
        if is_shown:
            ids = story.ids.get(index, ()) if story else ()
            rows.append(
                Row(
                    steps[index].key,
                    steps[index],
                    "",
                    "" if kind == "missing" else kind,
                    ids,
                    index in marked,
                )
            )
        else:
            omitted += 1
    return rows


def _count_fitting_steps(steps: list[Step]) -> int:
    """Return how many of the latest steps fit in SIMPLE_ROWS rows, together with the gaps between them."""
    latest = steps[-SIMPLE_ROWS:]
    while len(latest) + sum(b.t - a.t >= IDLE for a, b in pairwise(latest)) > SIMPLE_ROWS:
        del latest[0]
    return len(latest)


def _select_story(
    steps: list[Step], story: Story, faults: list[int], evidence: list[int], limit: int
) -> set[int]:
    """Return the indexes of at most `limit` steps of a story, its faults and their ends.

    If they do not fit, those nearest to the evidence, the faults, and the story's first and last ID are kept.
    """
    ends = [end for fault in faults if (end := _find_fault_end(steps, fault)) is not None]
    named = [*story.ids] or story.indexes
    anchors = [*evidence, named[0], *faults, *ends, named[-1]]
    # Notes such as "restarted" and "n1 is down" concern every message.
    notes = [index for index, step in enumerate(steps) if step.direction == "note" and not step.refers]
    places = {index: place for place, index in enumerate(sorted({*story.indexes, *anchors, *notes}))}

    def distance(index: int) -> tuple[int, int]:
        return min((abs(places[index] - places[anchor]), rank) for rank, anchor in enumerate(anchors))

    return set(sorted(places, key=distance)[:limit])


def _select_steps(steps: list[Step], faults: list[int], evidence: list[int], limit: int) -> set[int]:
    """Return the indexes of at most `limit` steps to show, given those of the faults and other evidence.

    They are the steps nearest to the evidence, to each fault and its end, and to the end of a run with
    faults. The steps after a fault's end get the most room, because that is where the damage is done.
    """
    ends = [end for fault in faults if (end := _find_fault_end(steps, fault)) is not None]
    anchors = [*faults, *ends, len(steps) - 1] if faults else []
    anchors += evidence
    if len(steps) <= limit or not anchors:
        return set(range(len(steps))[-limit:])

    def distance(index: int) -> float:
        after_ends = [(index - end) / _AFTERMATH_WEIGHT for end in ends if index > end]
        return min([*after_ends, *(abs(index - anchor) for anchor in anchors)])

    return set(sorted(range(len(steps)), key=distance)[:limit])


def _find_fault_end(steps: list[Step], start: int) -> int | None:
    """Return the index of the step that ends the fault at `start`; None if no step does.

    That is the arrival of a delayed message, a thaw, a restart, a reconnect, or a server's return.
    """
    fault = steps[start]
    for index, step in enumerate(steps[start + 1 :], start + 1):
        if fault.delay:
            is_due = step.t >= fault.t + fault.delay - _DELAY_TOLERANCE
            is_end = is_due and step.client == fault.client and step.direction == "received"
        elif fault.condition:
            is_end = step.condition == "up" and step.client == fault.client.partition("+")[0]
        else:
            is_recovery = step.direction == "note" and step.label.endswith(("reconnected", " is up"))
            is_end = is_recovery and fault.direction == "note" and step.client == fault.client
        if is_end:
            return index
    return None


def select_lanes(state: State, rows: list[Row], limit: int) -> tuple[list[str], list[str]]:
    """Return the lanes to the left and to the right of the server's, at most `limit` on each side.

    Programs are on the right, except a workload. Without any, the clients that begin by receiving are.
    """
    first: dict[str, Step] = {}
    for row in rows:
        if row.step and row.step.client:
            first.setdefault(row.step.client, row.step)
    if not state.detail:  # a lane keeps its side when its first step scrolls out of the picture
        first |= {step.client: step for step in reversed(state.steps) if step.client in first}
    right = [
        client for client in first if find_program(state, client) in state.programs.keys() - {"workload"}
    ]
    right = right or [client for client, step in first.items() if step.direction == "received"]
    sides = [client for client in first if client not in right], sorted(right, key=natural_key)
    left, right = (side if len(side) <= limit else [*side[: limit - 1], OTHERS] for side in sides)
    return left, right


def server_name(state: State) -> str:
    """Return the heading of the server's lane."""
    return next(iter(state.servers)) if len(state.servers) == 1 else "NATS"
