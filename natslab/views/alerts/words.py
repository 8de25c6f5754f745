"""The alert board in words. They leave out times and what is pending, which differ from run to run."""

from __future__ import annotations

from natslab._util.text import amount, listed
from natslab.drawing.text import short_name
from natslab.tape.alerts import Reading
from natslab.views._contract import Table, unheard
from natslab.views.alerts.state import Row, State


def measure(reading: Reading, value: float) -> str:
    """A value of that rule with its unit."""
    return f"{round(value, 1):g} {reading.unit}" if reading.unit else amount(round(value))


def verdict(row: Row) -> str:
    """One word."""
    return "firing" if row.reading.firing else "cleared" if row.alerts else "quiet"


def whom(row: Row) -> str:
    """For whom it fires."""
    return ", ".join(row.reading.firing)


def describe(state: State) -> tuple[str, str]:
    """The sentence and its note."""
    if not state.rows:
        return unheard(state) or "No rules are evaluated.", "Start them: %natslab metrics"
    cleared = [name for name in state.fired if name not in state.firing]
    note = f"Fired and cleared: {listed(cleared)}." if cleared else ""
    if state.firing:
        return f"{listed(state.firing)} {'is' if len(state.firing) == 1 else 'are'} firing.", note
    if state.troubles:  # the rules see only exported metrics, and wait for minutes
        sentence = f"No alert is firing, but the doctor reports {short_name(state.troubles[0], 24)}."
        return sentence, note or "See: %natslab view overview"
    return "All is clear again." if cleared else "No alert has fired.", note


def table(state: State) -> Table:
    """A row for each rule."""
    rows = [
        [name, measure(row.reading, row.reading.threshold), verdict(row), whom(row)]
        for name, row in state.rows.items()
    ]
    return Table(["rule", "above", "state", "for whom"], rows, [f"rule/{name}" for name in state.rows])
