"""The wire view in words; without sizes, which differ from run to run."""

from __future__ import annotations

from natslab.drawing.text import short_name
from natslab.views._contract import Table, unheard
from natslab.views.wire.state import SHOWN, Capture, State


def verdict(one: Capture) -> str:
    """What the tap could read of a connection."""
    if one.tls == "first":
        return "nothing of NATS"
    if one.readable == ["INFO"]:
        return "only the server's INFO"
    return f"everything, the {one.secret} too" if one.secret else "everything"


def describe(state: State) -> tuple[str, str]:
    """The sentence, about the newest of the connections that gave most away, and its note."""
    if state.foreign:
        return "Only clients of a lab can be tapped.", ""
    if not state.shown:
        return unheard(state) or "No tap has seen a connection.", "Before ann connects: %natslab tap ann"
    one = max(reversed(state.shown), key=lambda one: (bool(one.secret), one.tls == "none"))
    if one.secret:
        note = f"The **** is natslab's: on the wire stood the {one.secret} itself."
    elif one.tls == "none":
        note = "This connection has no TLS."
    else:
        note = "It still sees who talks to whom, when, and how much."
    if len(state.captures) > SHOWN:
        note += " Older ones: %natslab view wire NAME"
    return f"Of {short_name(one.client)} the tap could read {verdict(one)}.", note


def table(state: State) -> Table:
    """A row for each connection."""
    rows = [
        [one.client, one.server, one.tls, " ".join(one.readable) or "-", one.secret or "-"]
        for one in state.shown
    ]
    return Table(["client", "server", "TLS", "readable", "secret"], rows, [one.key for one in state.shown])
