"""The state of the latency view: the newest benchmark runs."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Event, Snap
from natslab.tape.measurements import Benchmark
from natslab.views._contract import ViewState, fold_common

MAX_RUNS = 8


class State(ViewState, kw_only=True):
    """The shown benchmark runs by number; `total` also counts evicted and filtered ones."""

    runs: dict[int, Benchmark] = {}
    total: int = 0
    has_forgotten: bool = False  # an older run that passed the filter was evicted

    @property
    def last(self) -> Benchmark | None:
        """The newest shown run, or None."""
        return next(reversed(self.runs.values()), None)


def start(of: tuple[str, ...]) -> State:
    """Return an empty state filtered to the run numbers or label words in `of`; () shows all runs."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` with one tape event: count each benchmark run, keep the newest that pass the filter."""
    fold_common(state, event)
    if not isinstance(event, Snap) or event.what != "bench":
        return
    run = msgspec.convert(event.data, Benchmark)
    state.total += 1
    names = {str(state.total), *(word for word in " ".join(run.words).split() if not word.isdigit())}
    if not state.of or names & set(state.of):
        state.runs[state.total] = run
        if len(state.runs) > MAX_RUNS:
            del state.runs[min(state.runs)]
            state.has_forgotten = True
