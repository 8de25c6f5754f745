"""The state of the servers view: a time series of VARZ readings for each server."""

from __future__ import annotations

from itertools import pairwise

import msgspec

from natslab._util.text import natural_key
from natslab.tape.event import Event, Server, Snap
from natslab.tape.measurements import MIN_INTERVAL, Reading, append_reading
from natslab.views._contract import ViewState, fold_common

MAX_SERVERS = 6  # servers that are drawn
RATES = ("in_msgs", "out_msgs")


class State(ViewState, kw_only=True):
    """The load readings of each server, oldest first."""

    series: dict[str, list[Reading]] = {}

    @property
    def shown(self) -> list[str]:
        """The sorted names of the servers to draw; if too many, those with problems, then the busiest."""

        def urgency_key(name: str) -> tuple[bool, int]:
            problem = not self.answers(name) or self.slow(name) or self.restarts(name)
            return not problem, -self.peak_rate(name)

        return sorted(sorted(self.series, key=urgency_key)[:MAX_SERVERS], key=natural_key)

    def answers(self, name: str) -> bool:
        """Return whether a server is up, so that its newest reading is current; unknown ones count as up."""
        return self.servers.get(name, "up") == "up"

    def points(self, name: str, field: str) -> list[tuple[float, float]]:
        """Return a server's (tape time, value) points for a field: gauges as read, counters as rates.

        Rates are per second and never span a restart.
        """
        series = self.series[name]
        if field not in RATES:
            return [(reading.t, getattr(reading, field)) for reading in series]
        rates = []
        for i, new in enumerate(series[1:], 1):
            # Over a few milliseconds, the monitoring request itself would look like a burst of traffic.
            old = series[i - 1 if new.t - series[i - 1].t >= MIN_INTERVAL else max(0, i - 2)]
            if old.server_id == new.server_id and new.t - old.t >= MIN_INTERVAL / 4:
                rates.append((new.t, (getattr(new, field) - getattr(old, field)) / (new.t - old.t)))
        return rates

    def peak_rate(self, name: str) -> int:
        """Return a server's highest rate of incoming messages per second, rounded; 0 if none is known."""
        return round(max((rate for _, rate in self.points(name, "in_msgs")), default=0))

    def slow(self, name: str) -> list[tuple[float, int]]:
        """Return (tape time, increase) for each reading in which a server's slow consumer count grew."""
        increases = (
            (new.t, new.slow_consumers - (old.slow_consumers if old.server_id == new.server_id else 0))
            for old, new in pairwise(self.series[name])
        )
        return [(t, count) for t, count in increases if count > 0]

    def restarts(self, name: str) -> list[float]:
        """Return the tape time of a server's first reading after each restart."""
        return [new.t for old, new in pairwise(self.series[name]) if old.server_id != new.server_id]


def start(of: tuple[str, ...]) -> State:
    """Return an empty state limited to the servers in `of`; () shows all."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event: add load readings, or drop a removed server."""
    fold_common(state, event)
    if isinstance(event, Server) and event.state == "removed":
        state.series.pop(event.name, None)
    wanted = event.place in state.servers and (not state.of or event.place in state.of)
    if wanted and isinstance(event, Snap) and event.what == "load":
        for reading in msgspec.convert(event.data["readings"], list[Reading]):
            append_reading(state.series.setdefault(event.place, []), reading)
