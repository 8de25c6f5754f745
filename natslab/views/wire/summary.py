"""The text of the wire view. It omits sizes, which differ from run to run."""

from __future__ import annotations

from natslab.drawing.text import short_name
from natslab.views._contract import Table, describe_outage
from natslab.views.wire.state import MAX_SHOWN, Capture, State


def describe_readable(capture: Capture) -> str:
    """Return what the tap could read of a connection, e.g. "everything" or "only the server's INFO"."""
    if capture.tls == "first":
        return "none of the NATS protocol"
    if capture.readable == ["INFO"]:
        return "only the server's INFO"
    return f"everything, including the {capture.secret}" if capture.secret else "everything"


def describe(state: State) -> tuple[str, str]:
    """Return the headline and note for the shown connection that exposed the most, the newest on ties.

    Without captures, or for an attached NATS, say why there is none.
    """
    if state.is_attached:
        return "Only clients in a lab can be tapped.", ""
    if not state.shown:
        return (
            describe_outage(state) or "No connections have been tapped.",
            "Tap a client before it connects, for example: %natslab tap ann",
        )
    capture = max(reversed(state.shown), key=lambda capture: (bool(capture.secret), capture.tls == "none"))
    if capture.secret:
        operations = ", ".join(short_name(name) for name in capture.readable[:5])
        note = f"No TLS: {operations} and the {capture.secret} (masked here) were plain text."
    elif capture.tls == "none":
        is_greeting = capture.readable == ["INFO"]  # TLS may follow it
        note = "The client has not responded yet." if is_greeting else "This connection does not use TLS."
    else:
        when = "before" if capture.tls == "first" else "after"
        note = f"TLS began {when} INFO. The tap still sees hosts, times and sizes."
    if len(state.captures) > MAX_SHOWN:
        note += " For older connections: %natslab view wire NAME"
    return (
        f"On {short_name(capture.client)}'s connection, the tap could read {describe_readable(capture)}.",
        note,
    )


def table(state: State) -> Table:
    """Return a table with a row per shown connection: its TLS mode, readable operations and secret."""
    rows = [
        [
            capture.client,
            capture.server,
            capture.tls,
            " ".join(capture.readable) or "-",
            capture.secret or "-",
        ]
        for capture in state.shown
    ]
    return Table(
        ["client", "server", "TLS", "readable", "secret"], rows, [capture.key for capture in state.shown]
    )
