"""What the servers view knows: a time series of each server."""

from __future__ import annotations

from itertools import pairwise

import msgspec

from natslab._util.text import natural
from natslab.tape.event import Event, Server, Snap
from natslab.tape.measurements import STEP, Reading, keep
from natslab.views._contract import ViewState, fold_common

SHOWN = 6  # servers
RATES = ("in_msgs", "out_msgs")


class State(ViewState, kw_only=True):
    """The readings by server."""

    series: dict[str, list[Reading]] = {}

    @property
    def shown(self) -> list[str]:
        """By name; of too many those in trouble, then the busiest."""

        def urgency(name: str) -> tuple[bool, int]:
            trouble = not self.answers(name) or self.slow(name) or self.restarts(name)
            return not trouble, self.series[name][0].in_msgs - self.series[name][-1].in_msgs

        return sorted(sorted(self.series, key=urgency)[:SHOWN], key=natural)

    def answers(self, name: str) -> bool:
        """Whether its newest reading is of now."""
        return self.servers.get(name, "up") == "up"

    def points(self, name: str, field: str) -> list[tuple[float, float]]:
        """A gauge as it was read; of a counter the rate, but never across a restart."""
        series = self.series[name]
        if field not in RATES:
            return [(one.t, getattr(one, field)) for one in series]
        rates = []
        for i, new in enumerate(series[1:], 1):
            # Over a few milliseconds the question itself would look like a flood.
            old = series[i - 1 if new.t - series[i - 1].t >= STEP else max(0, i - 2)]
            if old.server_id == new.server_id and new.t - old.t >= STEP / 4:
                rates.append((new.t, (getattr(new, field) - getattr(old, field)) / (new.t - old.t)))
        return rates

    def slow(self, name: str) -> list[tuple[float, int]]:
        """When its count of slow consumers had grown, and by how much."""
        grown = (
            (new.t, new.slow_consumers - (old.slow_consumers if old.server_id == new.server_id else 0))
            for old, new in pairwise(self.series[name])
        )
        return [(t, count) for t, count in grown if count > 0]

    def restarts(self, name: str) -> list[float]:
        """When it was first heard after each restart."""
        return [new.t for old, new in pairwise(self.series[name]) if old.server_id != new.server_id]


def start(of: tuple[str, ...]) -> State:
    """Nothing is known yet."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take in one event."""
    fold_common(state, event)
    if isinstance(event, Server) and event.state == "removed":
        state.series.pop(event.name, None)
    wanted = event.place in state.servers and (not state.of or event.place in state.of)
    if wanted and isinstance(event, Snap) and event.what == "load":
        for reading in msgspec.convert(event.data["readings"], list[Reading]):
            keep(state.series.setdefault(event.place, []), reading)
