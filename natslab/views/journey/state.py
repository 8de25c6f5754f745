"""The state of the journey view: the routing view's state, plus evidence for losses that traces omit."""

from __future__ import annotations

import msgspec

from natslab.tape.event import Conn, Event, Link, Pub, Snap, Store, Sub
from natslab.tape.permissions import Violation
from natslab.views import routing

MAX_HISTORY = 200  # link changes and violations that are kept


class Untraced(msgspec.Struct):
    """A publish without a trace, and the permission error or stream ack that its publisher received."""

    pub: Pub
    refusal: str = ""
    ack: Store | None = None


class State(routing.State, kw_only=True):
    """The state of the journey view; `of` filters by subject, as in the routing view."""

    wires: list[Link] = []
    refusals: dict[str, str] = {}  # subscription key -> the error with which it was refused
    violations: list[Violation] = []
    untraced: Untraced | None = None  # the newest


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state filtered to the subjects in `of`; () shows all messages."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event."""
    if isinstance(event, Pub):
        if not event.traced and state.wants(event.subject):
            state.untraced = Untraced(event)
    elif isinstance(event, Store):
        if state.untraced is not None and event.id == state.untraced.pub.id:
            state.untraced.ack = event
    elif isinstance(event, Conn):
        _handle_connection(state, event)
    elif isinstance(event, Sub) and event.state == "open":
        state.refusals.pop(f"sub/{event.client}/{event.sid}", None)
    elif isinstance(event, Link):
        state.wires = [*state.wires[-MAX_HISTORY:], event]
    elif isinstance(event, Snap) and event.what == "violation":
        state.violations = [*state.violations[-MAX_HISTORY:], msgspec.convert(event.data, Violation)]
    routing.fold(state, event)


def _handle_connection(state: State, event: Conn) -> None:
    """Record the permission violation that a connection reports, if any.

    It goes to the untraced publish or to `state.refusals`, which drops unknown subscriptions.
    """
    error, last = event.why.lower(), state.untraced  # nats-py lowercases the server's error
    if "permissions violation" not in error:
        return
    if last and last.pub.client == event.client and f'publish to "{last.pub.subject.lower()}"' in error:
        last.refusal = event.why
    state.refusals = {key: refusal for key, refusal in state.refusals.items() if key in state.subs}
    for sub in state.subs.values():
        if sub.client == event.client and f'subscription to "{sub.subject.lower()}"' in error:
            state.refusals[sub.key] = event.why
