"""The text of the alerts view. It omits times and pending alerts, which differ from run to run."""

from __future__ import annotations

from natslab._util.text import format_int, join_names
from natslab.drawing.text import short_name
from natslab.tape.alerts import Reading
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage
from natslab.views._faults import is_fault
from natslab.views._notes import fill_note
from natslab.views.alerts.state import Row, State

DESCRIBES_STATE = False

#: What each rule's value measures.
MEASURES = {
    "server-silent": "Servers that do not respond",
    "route-missing": "Missing routes",
    "no-meta-leader": "Servers without a meta leader",
    "stream-leaderless": "Replicas without a leader",
    "replica-behind": "Messages that a replica lacks",
    "acks-stalled": "Unacked messages while the ack floor stands still",
    "unprocessed": "Undelivered messages (lag)",
    "redelivered": "Recent redeliveries",
    "slow-consumer": "Recent slow consumers",
    "reconnects": "Recent new connections",
    "storage": "Use of max_file_store",
    "connections": "Use of max_connections",
}
#: The observations that move those values.
_CAUSES = ("marked", "delivered", "redelivered", "acked", "terminated", "deleted", "rejected", "quorum lost")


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
    if not state.detail and (state.firing or not (cleared or state.problems)):
        note = _describe_values(state)
    if state.firing:
        return f"{join_names(state.firing)} {'is' if len(state.firing) == 1 else 'are'} firing.", note
    if state.problems:  # the rules see only exported metrics, and wait for minutes
        sentence = (
            f"No alert is firing, but the doctor reports a problem with {short_name(state.problems[0])}."
        )
        return sentence, note or "For details: %natslab view overview"
    return "All alerts have cleared." if cleared else "No alert has fired.", note


def _describe_values(state: State) -> str:
    """Return the note of the simple level: the values of the firing rules, then of other chosen ones."""
    names = dict.fromkeys([*state.firing, *(name for name in state.rows if name in state.of)])
    sentences = []
    for name in names:
        reading = state.rows[name].reading
        limit = f" (threshold {format_value(reading, reading.threshold)})" * (
            reading.value > reading.threshold
        )
        sentences.append(f"{MEASURES.get(name, name)}: {format_value(reading, reading.value)}{limit}.")
    return (
        fill_note(state, sentences)
        or "A rule fires once its value stays above its threshold for long enough."
    )


def table(state: State) -> Table:
    """Return a table with a row per rule: name, threshold, status and what it fires for."""
    rows = [
        [name, format_value(row.reading, row.reading.threshold), format_status(row), format_targets(row)]
        for name, row in state.rows.items()
    ]
    return Table(["rule", "threshold", "state", "firing for"], rows, [f"rule/{name}" for name in state.rows])


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a possible cause of an alert."""
    return bool(state.rows) and (observation.kind in _CAUSES or is_fault(observation, observation.actors))
