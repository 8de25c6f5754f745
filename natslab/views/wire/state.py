"""What the wire view knows: of each tapped connection, a sample of each kind of frame."""

from __future__ import annotations

import msgspec

from natslab._util.text import command
from natslab.errors import CommandError
from natslab.tape.event import Event, Snap
from natslab.views._contract import ViewState, fold_common

KEPT, SHOWN = 50, 3  # connections


class Row(msgspec.Struct):
    """The frames of one kind that went one way; `sent`: by the client."""

    op: str
    sent: bool
    tls: bool
    text: str
    count: int = 0
    size: int = 0


class Capture(msgspec.Struct):
    """One connection through a tap; `full`: the tap no longer tells all of it."""

    key: str
    client: str
    server: str
    rows: dict[str, Row] = {}
    secret: str = ""
    full: bool = False

    @property
    def readable(self) -> list[str]:
        """The operations that passed in plain text."""
        return list(dict.fromkeys(row.op for row in self.rows.values() if not row.tls))

    @property
    def tls(self) -> str:
        """When TLS began: "first", "after INFO", or "none"."""
        if not any(row.tls for row in self.rows.values()):
            return "none"
        return "after INFO" if self.readable else "first"

    @property
    def text(self) -> str:
        """The samples of plain text."""
        return "\n".join(row.text for row in self.rows.values() if not row.tls)


class State(ViewState, kw_only=True):
    """The captures by key, oldest first."""

    captures: dict[str, Capture] = {}

    @property
    def shown(self) -> list[Capture]:
        """The newest."""
        return list(self.captures.values())[-SHOWN:]

    def capture(self, client: str) -> Capture:
        """The newest of that client. Raises CommandError when there is none."""
        for one in reversed(self.captures.values()):
            if one.client == client:
                return one
        raise CommandError(
            f"No tap has seen {client!r}.", command("Before it connects: %natslab tap", client)
        )


def start(of: tuple[str, ...]) -> State:
    """Nothing seen; `of`: only these clients or servers."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Take one event into account."""
    fold_common(state, event)
    if not isinstance(event, Snap) or event.what != "frame":
        return
    frame = event.data
    if state.of and not {frame["client"], event.place} & set(state.of):
        return
    key, op = f"capture/{frame['connection']}", frame["op"]
    if key not in state.captures and op not in ("INFO", "handshake"):
        return  # without its beginning nothing true can be said of it
    one = state.captures.setdefault(key, Capture(key, frame["client"], event.place))
    if len(state.captures) > KEPT:
        del state.captures[next(iter(state.captures))]
    one.secret = one.secret or frame["secret"]
    one.full |= frame["last"]
    if op in ("PING", "PONG"):
        return
    name = f"{op}/{'sent' if frame['sent'] else 'received'}"
    row = one.rows.setdefault(name, Row(op, frame["sent"], frame["tls"], frame["text"]))
    row.count += 1
    row.size += frame["size"]
    if op != "handshake":  # of that, the hello
        row.text = frame["text"]
