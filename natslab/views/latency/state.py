"""What the latency view knows: the newest runs."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Event, Snap
from natslab.tape.measurements import Benchmark
from natslab.views._contract import ViewState, fold_common

SHOWN = 8


class State(ViewState, kw_only=True):
    """The runs by number; `total` counts those that are not shown too."""

    runs: dict[int, Benchmark] = {}
    total: int = 0

    @property
    def last(self) -> Benchmark | None:
        """The newest."""
        return next(reversed(self.runs.values()), None)


def start(of: tuple[str, ...]) -> State:
    """Nothing was measured yet."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take in one event."""
    fold_common(state, event)
    if not isinstance(event, Snap) or event.what != "bench":
        return
    run = msgspec.convert(event.data, Benchmark)
    state.total += 1
    names = {str(state.total), *(word for word in " ".join(run.words).split() if not word.isdigit())}
    if not state.of or names & set(state.of):
        state.runs[state.total] = run
        if len(state.runs) > SHOWN:
            del state.runs[min(state.runs)]
