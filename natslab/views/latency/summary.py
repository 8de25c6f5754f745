"""The text of the latency view: its headline, the note below it, and the table."""

from __future__ import annotations

from natslab._util.text import format_int, format_wait
from natslab.drawing.text import SENTENCE, first_fitting, short_name
from natslab.tape.measurements import Benchmark
from natslab.tape.observations import Observation
from natslab.views._contract import Table, describe_outage
from natslab.views._faults import is_fault
from natslab.views.latency.state import State

PERCENTILES = ("p50", "p90", "p99", "max")
DESCRIBES_STATE = False

_MODES = {
    "js pub sync": " Each publish awaits its ack.",
    "js pub async": " A batch awaits its acks together.",
}
_LOOPS = {"open loop": ": it keeps sending in a stall", "closed loop": ": it stops sending in a stall"}


def format_rate(run: Benchmark) -> str:
    """Return a run's messages per second to three significant digits (two below 10); "-" if it is 0."""
    rounded = float(f"{run.rate:.3g}")
    return format_int(round(rounded)) if rounded >= 10 else f"{rounded:.2g}" if rounded else "-"


def describe(state: State) -> tuple[str, str]:
    """Return a headline on the runs' p99 latency, or else the best throughput, and a caveat as the note.

    Without runs, say so and give a hint.
    """
    runs = state.runs
    if not runs and state.total:
        return "No run matches that number or label.", "To show all runs: %natslab view latency"
    if not runs:
        hint = "" if state.is_attached else "To run a benchmark: %nats bench js pub sync foo --create"
        return describe_outage(state) or "No benchmarks have been run.", hint
    tails = sorted((run.percentiles["p99"], number) for number, run in runs.items() if run.percentiles)
    among = f" of the last {len(runs)}" * state.has_forgotten
    note = "Results vary between machines and from run to run."
    if any(runs[number].loop == "closed loop" for _, number in tails):
        note = (
            "A closed loop sends nothing while it waits, so a stall shows only in the messages that "
            "were already in flight."
        )
    if len(tails) > 1:
        (low, best), (high, worst) = tails[0], tails[-1]
        return (
            f"p99{among and f'{among} runs'} ranges from {format_wait(low)} in run {best} to "
            f"{format_wait(high)} in run {worst}.",
            note,
        )
    if tails:
        tail, number = tails[0]
        median = format_wait(runs[number].percentiles["p50"])
        return f"In run {number}, p50 is {median} and p99 is {format_wait(tail)}.", note
    number = max(runs, key=lambda number: runs[number].rate)
    if not runs[number].rate:
        return (
            "There were too few messages to measure a rate.",
            "Increase --msgs and run the benchmark again.",
        )
    return (
        f"Run {number} {f'was the fastest{among}, at' if len(runs) > 1 else 'reached'} "
        f"{format_rate(runs[number])} messages per second.",
        note,
    )


def describe_latest(state: State) -> tuple[str, str]:
    """Return the caption of a replay's step: the latest run's command, and its results."""
    if (run := state.last) is None:
        return describe(state)
    results = [f"{format_rate(run)} messages per second"] * bool(run.rate)
    results += [f"{name} {format_wait(run.percentiles[name])}" for name in PERCENTILES if run.percentiles]
    headline = short_name(f"Run {max(state.runs)}: {' '.join(run.words)}", SENTENCE - 1)
    is_compared = len({each.loop for each in state.runs.values() if each.percentiles}) > 1
    loop = f" ({run.loop}{_LOOPS.get(run.loop, '') * is_compared})" * bool(run.percentiles)
    mode = _MODES.get(run.words[0], "") if run.words else ""
    note = f"{', '.join(results) or 'It was too short to measure'}{loop}."
    return first_fitting(f"{headline}.{mode}", f"{headline}."), note


def step(state: State) -> str:
    """Return the name of the latest run; "" before the first."""
    return f"run {max(state.runs)}" if state.runs else ""


def concerns(_: State, observation: Observation) -> bool:
    """Return whether an observation is a step of the replay: a fault, or a stream with several replicas."""
    is_replicated = observation.kind == "created" and "num_replicas" in observation.evidence
    return is_fault(observation) or (is_replicated and not observation.consumer)


def table(state: State) -> Table:
    """Return a table with a row per run: label, message count, rate, percentiles and loop type."""
    rows = [
        [
            str(number),
            " ".join(run.words),
            format_int(run.count),
            format_rate(run),
            *(format_wait(run.percentiles[name]) if run.percentiles else "-" for name in PERCENTILES),
            run.loop if run.percentiles else "-",
        ]
        for number, run in state.runs.items()
    ]
    columns = ["run", "command", "messages", "per second", *PERCENTILES, "loop"]
    return Table(columns, rows, [f"run/{number}" for number in state.runs])
