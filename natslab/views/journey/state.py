"""What the journey view knows: all that routing does, and what explains a loss that no trace names."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Conn, Event, Link, Pub, Snap, Store, Sub
from natslab.tape.permissions import Violation
from natslab.views import routing

KEPT = 200  # changes of wires, and subscriptions that ended


class Left(msgspec.Struct):
    """A subscription that ended."""

    n: int
    client: str
    subject: str
    how: str


class Untraced(msgspec.Struct):
    """A message without a trace, and what its publisher was told."""

    pub: Pub
    refusal: str = ""
    ack: Store | None = None


class State(routing.State, kw_only=True):
    """What the journey view knows; `of` narrows it to subjects, as in routing."""

    wires: list[Link] = []
    left: list[Left] = []
    refusals: dict[str, str] = {}  # key of a subscription -> the words with which it was refused
    violations: list[Violation] = []
    untraced: Untraced | None = None  # the newest


def start(of: tuple[str, ...] = ()) -> State:
    """The state before anything happened."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take one event into the state."""
    if isinstance(event, Pub):
        if not event.traced and state.wants(event.subject):
            state.untraced = Untraced(event)
    elif isinstance(event, Store):
        if state.untraced is not None and event.id == state.untraced.pub.id:
            state.untraced.ack = event
    elif isinstance(event, Conn):
        _conn(state, event)
    elif isinstance(event, Sub) and event.state == "closed":
        _leave(state, event, event.subject, "had unsubscribed")
    elif isinstance(event, Sub):
        state.refusals.pop(f"sub/{event.client}/{event.sid}", None)
    elif isinstance(event, Link):
        state.wires = [*state.wires[-KEPT:], event]
    elif isinstance(event, Snap) and event.what == "violation":
        state.violations = [*state.violations[-KEPT:], msgspec.convert(event.data, Violation)]
    routing.fold(state, event)


def _conn(state: State, event: Conn) -> None:
    if event.state != "open":
        for sub in state.subs.values():
            if sub.client == event.client and sub.open:
                _leave(state, event, sub.subject, "was disconnected")
    elif event.client not in state.places:
        # Another program of the same name: what the one before listened to says nothing of it.
        state.left = [one for one in state.left if one.client != event.client]
    said, last = event.why.lower(), state.untraced  # nats-py hands on the server's words in lower case
    if "permissions violation" not in said:
        return
    if last and last.pub.client == event.client and f'publish to "{last.pub.subject.lower()}"' in said:
        last.refusal = event.why
    state.refusals = {key: words for key, words in state.refusals.items() if key in state.subs}
    for sub in state.subs.values():
        if sub.client == event.client and f'subscription to "{sub.subject.lower()}"' in said:
            state.refusals[sub.key] = event.why


def _leave(state: State, event: Conn | Sub, subject: str, how: str) -> None:
    if not state.hides(subject):
        state.left = [*state.left[-KEPT:], Left(event.n, event.client, subject, how)]
