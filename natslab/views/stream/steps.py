"""The steps of a replay of the stream view: what changed last, in a few words and as a sentence."""

from __future__ import annotations

from natslab.drawing.text import short_name
from natslab.views.stream.state import State

#: kind of change -> (its step, its sentence); without a sentence, the usual headline describes it
_TEXTS = {
    "created": ("stream created", "Stream {owner} is created."),
    "edited": ("configuration changed", "The configuration of {owner} changes."),
    "ended": ("stream is gone", ""),
    "stored": ("messages stored", "{owner} stores {messages}."),
    "removed": ("messages removed", "{owner} removes {messages}."),
    "turnover": ("stored and removed", ""),
    "refused": ("message rejected", "{owner} rejects a message."),
    "duplicate": ("duplicate not stored", "{owner} does not store a duplicate of {messages}."),
    "consumer": ("consumer created", "Consumer {owner} is created."),
    "consumer deleted": ("consumer deleted", "Consumer {owner} is deleted."),
    "delivered": ("messages delivered", "Consumer {owner} delivers {messages}."),
    "ack": ("messages acked", "A worker of {owner} acks {messages}."),
    "term": ("messages terminated", "A worker of {owner} terminates {messages}."),
    "exhausted": ("max_deliver reached", "{owner} stops delivering {messages}: max_deliver is reached."),
    "working": ("delivered and acked", "Messages are delivered and acked in turn."),
}
#: Changes that would alternate are one change: (earlier kind, new kind) -> their common kind
_LOOPS = {
    ("removed", "stored"): "turnover",
    ("ack", "delivered"): "working",
    **{("turnover", kind): "turnover" for kind in ("stored", "removed")},
    **{("working", kind): "working" for kind in ("delivered", "ack")},
}


def record_change(state: State, kind: str, owner: str, seq: int = 0, messages: int = 1) -> None:
    """Record in `state.change` that the `messages` up to `seq`, or their `owner`, just changed visibly."""
    change = state.change
    if change.is_recent(state.now, change.kind):
        kind = _LOOPS.get((change.kind, kind), kind)
    change.record(kind, owner, state.now, seq, messages)


def step(state: State) -> str:
    """Return a few words for the latest visible change, such as "messages stored"; "" before the first."""
    return _TEXTS[state.change.kind][0] if state.change.kind else ""


def describe_step(state: State) -> str:
    """Return the sentence for the latest visible change, or "" if the usual headline describes it."""
    change = state.change
    if change.kind in ("stored", "removed") and change.count > 1 and len(state.shown) > 1:
        return f"Messages are {change.kind}."  # perhaps in several streams
    template = _TEXTS[change.kind][1] if change.kind else ""
    messages = change.messages if change.last else "messages"
    return template.format(owner=short_name(change.owner), messages=messages)
