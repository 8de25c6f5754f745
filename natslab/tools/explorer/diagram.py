"""Build the recording in which the sequence view compares one run with another."""

from __future__ import annotations

import copy
import math

import msgspec

from natslab.playback.recording import Recording
from natslab.tape.event import Event, Server, Snap
from natslab.tape.tape import Tape
from natslab.views import sequence
from natslab.views.sequence.rows import select_rows
from natslab.views.sequence.state import MAX_STEPS
from natslab.views.sequence.story import find_story


def _playback_events(tape: Tape) -> list[Event]:
    """Return the events of a recording, and those before its start that name its servers and programs."""
    return [
        event
        for event in tape.order.between(0, tape.head)
        if event.n > tape.first
        or isinstance(event, Server)
        or (isinstance(event, Snap) and event.what == "program" and event.data.get("state") != "exited")
    ]


def fold_steps(tape: Tape, of: tuple[str, ...] = ()) -> sequence.State:
    """Return the sequence view's state at the end of a tape, with the filters `of`."""
    state = sequence.start(of)
    for event in _playback_events(tape):
        sequence.fold(state, event)
    return state


def _pin_story(events: list[Event], verdict: str) -> list[Event]:
    """Return the events; in a long run, after a report that keeps the view from forgetting the story."""
    state = sequence.start()
    for n, event in enumerate(
        events if verdict and len(events) > MAX_STEPS // 2 else (), 2
    ):  # 1 is the report
        sequence.fold(state, msgspec.structs.replace(event, n=n), math.inf)
    state.verdict = verdict
    if len(state.steps) <= MAX_STEPS or not find_story(state):
        return events
    pinned = [row.step.n for row in select_rows(state) if row.step]
    return [Snap(t=0.0, source="lab", what="story", data={"events": pinned}), *events]


def compare(tape: Tape, other: sequence.State | None, other_name: str, verdict: str = "") -> Recording:
    """Return a recording of `tape` that ends with the steps of the `other` run, if any, and a verdict."""
    result = Tape(tape.lab, tape.started)
    events = _pin_story(_playback_events(tape), verdict)
    for event in events:
        result.append(copy.copy(event))
    if other is not None and other.forgotten:  # only its end is known
        other = None
    steps = msgspec.to_builtins(other.messages if other else [])
    data = {"name": other_name if other else "", "steps": steps, "verdict": verdict}
    result.append(Snap(t=max((e.t for e in events), default=0.0), source="lab", what="comparison", data=data))
    result.show(("sequence",))
    finished = result.part(0, result.head)
    result.close()
    return Recording(finished)
