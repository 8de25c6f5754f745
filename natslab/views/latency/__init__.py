"""Latency: the runs of `%nats bench` and `%nats latency` side by side, with percentiles and throughput.

For lessons:

    state.runs                 by number, oldest first
    state.last                 the newest, or None; of each:
        .words                 e.g. ["js pub async", "orders", "--batch 100"]
        .count, .rate          messages, and messages a second
        .percentiles           p50, p90, p99 and max in nanoseconds; empty where nothing is answered
        .loop                  "open loop", "closed loop" or "one way"

Words that narrow the view are numbers of runs, or words of their labels, such as a subject.
"""

from natslab.views.latency.picture import SOURCES, TITLE, draw
from natslab.views.latency.state import State, fold, start
from natslab.views.latency.words import describe, table

__all__ = ["SOURCES", "TITLE", "State", "describe", "draw", "fold", "start", "table"]
