"""The text of the servers view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab._util.text import format_int, format_size, pluralize
from natslab.drawing.text import short_name
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage
from natslab.views._faults import is_fault
from natslab.views.servers.state import MAX_SERVERS, State

DESCRIBES_STATE = False

#: The fields of VARZ that are shown, with their headings.
FIELDS = {
    "cpu": "CPU",
    "mem": "memory",
    "in_msgs": "msgs in/s",
    "out_msgs": "msgs out/s",
    "connections": "connections",
}
_RATES = "rates are reported"
_BUSY = 500  # messages per second that monitoring alone does not cause


def format_value(field: str, value: float) -> str:
    """Return a VARZ field's value as text: a percentage for cpu, a size for mem, else a whole number."""
    return (
        f"{value:.0f} %" if field == "cpu" else (format_size if field == "mem" else format_int)(round(value))
    )


def format_current(state: State, name: str, field: str) -> str:
    """Return a server's current value of a field as text; "-" if it is not up or has no current value."""
    points = state.points(name, field)
    is_current = points and state.answers(name) and points[-1][0] == state.series[name][-1].t
    return format_value(field, points[-1][1]) if is_current else "-"


def _count_slow(state: State, name: str) -> int:
    """Return how many new slow consumers a server counted during its series."""
    return sum(count for _, count in state.slow(name))


def describe(state: State) -> tuple[str, str]:
    """Return a headline on a server's problem, or else the peak message rate, and a note."""
    if not state.series:
        if state.of and state.servers and not state.servers.keys() & set(state.of):
            return "No server has that name.", "To show all servers: %natslab view servers"
        hint = "This data requires the system account: %natslab attach CONTEXT --system CONTEXT"
        return describe_outage(state) or "No server has reported its load.", hint if state.is_attached else ""
    note = (
        "The figures include traffic between servers and natslab's own connections and monitoring requests."
    )
    peaks = sorted((state.peak_rate(name), name) for name in state.shown)
    if step(state) == _RATES and peaks[1:] and peaks[-2][0] >= max(_BUSY, peaks[-1][0] / 2):
        note = (
            f"{short_name(peaks[-2][1])} received up to {format_int(peaks[-2][0])}. "
            "A message that crosses a route is counted by both servers, and monitoring counts too."
        )
    if len(state.series) > MAX_SERVERS:
        note = "Only servers with problems and the busiest are shown. For another: %natslab view servers NAME"
    return describe_outage(state) or _headline(state), note


def step(state: State) -> str:
    """Return a few words for the headline's topic; "" for an outage, which is an observation."""
    shown = state.shown
    if not shown or not all(map(state.answers, shown)):
        return ""
    if any(map(state.slow, shown)):
        return "slow consumers"
    return "counters are reset" if any(map(state.restarts, shown)) else _RATES


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault or a benchmark."""
    return observation.kind == "direct traffic" or is_fault(observation, observation.actors)


def _headline(state: State) -> str:
    """Return a sentence on the first that applies: server not up, slow consumers, restart, peak rate."""
    shown = state.shown
    for name in shown:
        if not state.answers(name):
            return f"{short_name(name)} is {state.servers[name]}, so its charts end at its last report."
    name = max(shown, key=lambda name: _count_slow(state, name))
    if count := _count_slow(state, name):
        return f"{short_name(name)} reported {pluralize(count, 'slow consumer')} in this period."
    for name in shown:
        if state.restarts(name):
            return f"{short_name(name)} restarted, which reset its counters."
    if not any(state.points(name, "in_msgs") for name in shown):
        return "Rates will appear after the next report."
    name = max(shown, key=state.peak_rate)
    qualifier = " was the busiest and" if len(shown) > 1 else ""
    return (
        f"{short_name(name)}{qualifier} received up to {pluralize(state.peak_rate(name), 'message')} "
        "per second."
    )


def table(state: State) -> Table:
    """Return a table with a row per shown server: current values, peak rate, slow consumers, restarts."""
    shown = state.shown
    rows = [
        [
            name,
            state.servers[name],
            *(format_current(state, name, field) for field in FIELDS),
            *map(format_int, (state.peak_rate(name), _count_slow(state, name), len(state.restarts(name)))),
        ]
        for name in shown
    ]
    columns = ["server", "state", *FIELDS.values(), "peak in/s", "new slow consumers", "restarts"]
    return Table(columns, rows, [f"srv/{name}" for name in shown])
