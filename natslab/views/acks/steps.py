"""The steps of a replay of the acks view: what changed last, in a few words and as a sentence."""

from __future__ import annotations

from natslab._util.text import format_int
from natslab.drawing.text import short_name
from natslab.views.acks.state import State

MAX_NAMED = 4  # replies in one burst that are a step each

#: kind of change -> (its step, its sentence)
_TEXTS = {
    "created": ("consumer created", "Consumer {owner} is created."),
    "deleted": ("consumer deleted", "Consumer {owner} is deleted."),
    "reset": ("consumer reset", "Consumer {owner} is reset, and resumes at {messages}."),
    "stored": ("messages stored", "{owner} stores {messages}."),
    "removed": ("messages removed", "{owner} removes {messages}."),
    "delivered": ("messages delivered", "{owner} delivers {messages}."),
    "redelivered": ("messages redelivered", "{owner} delivers {messages} again."),
    "working": ("delivered and acked", "Messages are delivered and acked in turn."),
    "ack": ("more acks", "A worker acks {messages}."),
    "nak": ("more naks", "A worker naks {messages}, to ask for a redelivery."),
    "term": ("more terms", "A worker terminates {messages}."),
    "wpi": ("still in progress", "A worker restarts the ack wait of {messages}."),
    "expired": ("ack wait expires", "The ack wait of {messages} expires."),
    "exhausted": ("max_deliver reached", "{owner} stops delivering {messages}: max_deliver is reached."),
}


def record_change(state: State, kind: str, owner: str, t: float, seq: int = 0, messages: int = 1) -> None:
    """Record a visible change in `state.change`. A worker's loop of fetches and acks is one change."""
    change = state.change
    if kind == "expired" and change.is_recent(t, "redelivered") and seq != change.last:
        return  # the messages of a batch expire and are redelivered in turn
    if kind == "stored" and change.is_recent(t, "working"):
        return  # a publisher keeps the worker busy
    if (kind == "delivered" and change.is_recent(t, "ack")) or (
        kind in ("delivered", "ack") and change.is_recent(t, "working")
    ):
        kind = "working"
    change.record(kind, owner, t, seq, messages)
    if _is_named(state):
        change.first = seq


def _is_named(state: State) -> bool:
    """Return whether the latest change is a reply that is a step of its own."""
    return state.change.kind in ("ack", "nak", "term") and state.change.count <= MAX_NAMED


def step(state: State) -> str:
    """Return a few words for the latest visible change, such as "ack 3"; "" before the first."""
    change = state.change
    if _is_named(state):
        return f"{change.kind} {format_int(change.last)}"
    return _TEXTS[change.kind][0] if change.kind else ""


def describe_step(state: State) -> str:
    """Return the sentence for the latest visible change; "" before the first."""
    change = state.change
    template = _TEXTS[change.kind][1] if change.kind else ""
    return template.format(owner=short_name(change.owner), messages=change.messages)
