"""The text of the alerts view. It omits times and pending alerts, which differ from run to run."""

from __future__ import annotations

from natslab._util.text import format_int, join_names
from natslab.drawing.text import short_name
from natslab.tape.alerts import Reading
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage
from natslab.views._faults import is_fault
from natslab.views.alerts.state import Row, State


def format_value(reading: Reading, value: float) -> str:
    """Return `value` with the unit of a rule's reading, or as a whole number if it has no unit."""
    return f"{round(value, 1):g} {reading.unit}" if reading.unit else format_int(round(value))


def format_status(row: Row) -> str:
    """Return a rule's status: "firing", "cleared" or "quiet" if it never fired."""
    return "firing" if row.reading.firing else "cleared" if row.alerts else "quiet"


def format_targets(row: Row) -> str:
    """Return the comma-separated names for which a rule is firing; "" if there are none."""
    return ", ".join(row.reading.firing)


def describe(state: State) -> tuple[str, str]:
    """Return a headline on which alerts are firing, and a note on those that have cleared."""
    if not state.rows:
        return describe_outage(
            state
        ) or "No alert rules are being evaluated.", "To start them: %natslab metrics"
    cleared = [name for name in state.fired if name not in state.firing]
    note = f"Fired and cleared: {join_names(cleared)}." if cleared else ""
    if state.firing:
        return f"{join_names(state.firing)} {'is' if len(state.firing) == 1 else 'are'} firing.", note
    if state.troubles:  # the rules see only exported metrics, and wait for minutes
        sentence = (
            f"No alert is firing, but the doctor reports a problem with {short_name(state.troubles[0], 24)}."
        )
        return sentence, note or "For details: %natslab view overview"
    return "All alerts have cleared." if cleared else "No alert has fired.", note


def table(state: State) -> Table:
    """Return a table with a row per rule: name, threshold, status and what it fires for."""
    rows = [
        [name, format_value(row.reading, row.reading.threshold), format_status(row), format_targets(row)]
        for name, row in state.rows.items()
    ]
    return Table(["rule", "threshold", "state", "firing for"], rows, [f"rule/{name}" for name in state.rows])


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault while rules are evaluated."""
    return bool(state.rows) and is_fault(observation, observation.actors)
