"""The story of the acks view: the observations that concern it, and its latest visible change."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.tape.ledger.records import Entry
from natslab.tape.observations import Observation
from natslab.views._contract import describe_staleness
from natslab.views._stories import concerns_streams
from natslab.views.acks.state import State

MAX_NAMED = 4  # replies in one burst that are a step each

NARRATED = True

#: kind of change -> its words
_TEXTS = {
    "created": "consumer created",
    "deleted": "consumer deleted",
    "reset": "consumer reset",
    "stored": "messages stored",
    "removed": "messages removed",
    "delivered": "messages delivered",
    "redelivered": "messages redelivered",
    "working": "delivered and acked",
    "ack": "more acks",
    "nak": "more naks",
    "term": "more terms",
    "wpi": "still in progress",
    "expired": "ack wait expires",
    "exhausted": "max_deliver reached",
}


def record_change(state: State, entry: Entry, t: float) -> None:
    """Record a visible change in `state.change`. A worker's loop of fetches and acks is one change."""
    change, kind, seq = state.change, entry.kind, entry.seq
    if kind == "evicted" and not change.is_recent(t, "stored", "working"):
        kind = "removed"
    if kind not in _TEXTS:
        return
    if kind == "expired" and change.is_recent(t, "redelivered") and seq != change.last:
        return  # the messages of a batch expire and are redelivered in turn
    if kind == "stored" and change.is_recent(t, "working"):
        return  # a publisher keeps the worker busy
    if (kind == "delivered" and change.is_recent(t, "ack")) or (
        kind in ("delivered", "ack") and change.is_recent(t, "working")
    ):
        kind = "working"
    change.record(kind, entry.consumer or entry.stream, t, seq)


def step(state: State) -> str:
    """Return a few words for the latest visible change, such as "ack 3"; "" before the first."""
    change = state.change
    if change.kind in ("ack", "nak", "term") and change.count <= MAX_NAMED:
        return f"{change.kind} {format_int(change.last)}"
    return _TEXTS[change.kind] if change.kind else ""


def concerns(state: State, observation: Observation) -> bool:
    """Return whether an observation is about the view's streams and consumers, or a fault."""
    return concerns_streams(state, observation, lambda name: state.ledger.covers(name, observation.consumer))


def keeps_headline(state: State) -> bool:
    """Return whether the view must say that its state is outdated."""
    return bool(describe_staleness(state, [c.place for c in state.consumers.values()], state.consumers))
