"""The state of the wire view: a sample of each kind of frame for each tapped connection."""

from __future__ import annotations

import msgspec

from natslab._util.text import command
from natslab.errors import CommandError
from natslab.tape.event import Event, Snap
from natslab.views._contract import ViewState, fold_common

MAX_CAPTURES, MAX_SHOWN = 50, 3  # connections kept, and drawn


class Row(msgspec.Struct):
    """The frames of one operation in one direction; `sent` is true if the client sent them."""

    op: str
    sent: bool
    tls: bool
    text: str
    count: int = 0
    size: int = 0


class Capture(msgspec.Struct):
    """One tapped connection; `full` means that the tap has stopped reporting its frames."""

    key: str
    client: str
    server: str
    rows: dict[str, Row] = {}
    secret: str = ""
    full: bool = False

    @property
    def readable(self) -> list[str]:
        """The names of the operations that were sent in plain text, in order of first appearance."""
        return list(dict.fromkeys(row.op for row in self.rows.values() if not row.tls))

    @property
    def tls(self) -> str:
        """When TLS began: "first", "after INFO", or "none"."""
        if not any(row.tls for row in self.rows.values()):
            return "none"
        return "after INFO" if self.readable else "first"

    @property
    def text(self) -> str:
        """The plain-text samples, one per operation and direction, joined by newlines."""
        return "\n".join(row.text for row in self.rows.values() if not row.tls)


class State(ViewState, kw_only=True):
    """The tapped connections by key, oldest first."""

    captures: dict[str, Capture] = {}

    @property
    def shown(self) -> list[Capture]:
        """The newest captures, which are the ones drawn, oldest first."""
        return list(self.captures.values())[-MAX_SHOWN:]

    def capture(self, client: str) -> Capture:
        """Return the newest capture of `client`; raise CommandError if there is none."""
        for capture in reversed(self.captures.values()):
            if capture.client == client:
                return capture
        raise CommandError(
            f"No connection from {client!r} has been tapped.",
            command("Tap the client before it connects: %natslab tap", client),
        )


def start(of: tuple[str, ...]) -> State:
    """Return an empty state limited to the clients or servers in `of`; () shows all."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Update `state` in place with one tape event, adding a tapped frame to its connection's capture.

    Only INFO or a TLS handshake starts a capture; the newest MAX_CAPTURES are kept. PING and PONG get no row.
    """
    fold_common(state, event)
    if not isinstance(event, Snap) or event.what != "frame":
        return
    frame = event.data
    if state.of and not {frame["client"], event.place} & set(state.of):
        return
    key, op = f"capture/{frame['connection']}", frame["op"]
    if key not in state.captures and op not in ("INFO", "handshake"):
        return  # a capture without its start would be misleading
    capture = state.captures.setdefault(key, Capture(key, frame["client"], event.place))
    if len(state.captures) > MAX_CAPTURES:
        del state.captures[next(iter(state.captures))]
    capture.secret = capture.secret or frame["secret"]
    capture.full |= frame["last"]
    if op in ("PING", "PONG"):
        return
    name = f"{op}/{'sent' if frame['sent'] else 'received'}"
    row = capture.rows.setdefault(name, Row(op, frame["sent"], frame["tls"], frame["text"]))
    row.count += 1
    row.size += frame["size"]
    if op != "handshake":  # for the handshake, keep the first frame (the hello)
        row.text = frame["text"]
