"""The story of the stream view: the observations that concern it, and its latest visible change."""

from __future__ import annotations

from natslab.tape.observations import Observation
from natslab.views._contract import describe_staleness
from natslab.views._stories import concerns_streams
from natslab.views.stream.state import State

NARRATED = True

#: kind of change -> its words
_TEXTS = {
    "created": "stream created",
    "edited": "configuration changed",
    "ended": "stream is gone",
    "stored": "messages stored",
    "removed": "messages removed",
    "turnover": "stored and removed",
    "refused": "message rejected",
    "duplicate": "duplicate not stored",
    "consumer": "consumer created",
    "consumer deleted": "consumer deleted",
    "delivered": "messages delivered",
    "ack": "messages acked",
    "term": "messages terminated",
    "exhausted": "max_deliver reached",
    "working": "delivered and acked",
}
#: Changes that would alternate are one change: (earlier kind, new kind) -> their common kind
_LOOPS = {
    ("removed", "stored"): "turnover",
    ("ack", "delivered"): "working",
    **{("turnover", kind): "turnover" for kind in ("stored", "removed")},
    **{("working", kind): "working" for kind in ("delivered", "ack")},
}


def record_change(state: State, kind: str) -> None:
    """Record a visible change in `state.change`."""
    change = state.change
    if change.is_recent(state.now, change.kind):
        kind = _LOOPS.get((change.kind, kind), kind)
    change.record(kind, "", state.now)


def step(state: State) -> str:
    """Return a few words for the latest visible change, for tapes without a story; "" before the first."""
    return _TEXTS[state.change.kind] if state.change.kind else ""


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is about the view's streams or their consumers, or a fault."""
    return concerns_streams(state, observation, lambda name: not state.of or name in state.of)


def keeps_headline(state: State) -> bool:
    """Return whether the view must say that its state is outdated."""
    streams = [stream for stream in state.shown if stream.exists]
    return bool(describe_staleness(state, [s.place for s in streams], [s.name for s in streams]))
