"""What the slow view knows: a lane for each buffer in which messages have waited."""

from __future__ import annotations

from typing import Literal, NamedTuple

import msgspec

from natslab.views._contract import ViewState

SHOWN = 5  # lanes in a picture


class Sample(NamedTuple):
    """One reading of a buffer."""

    t: float
    waiting: int
    size: int = 0  # bytes in a library
    dropped: int = 0  # since the reading before
    held: bool = False  # inferred: nothing was told, so it was as before


class Lane(msgspec.Struct, kw_only=True):
    """One buffer: of a subscription in the library, of a connection in the server, or a consumer's stream."""

    key: str
    where: Literal["library", "server", "stream"]
    reader: str
    reads: str = ""  # subjects, or the stream
    place: str = ""
    samples: list[Sample] = []
    limit: int = 0  # of `waiting`; 0: none is known
    size_limit: int = 0  # library: bytes
    peak: int = 0
    sent: int = 0  # messages that were on their way to the reader
    dropped: int = 0
    unacked: int = 0  # stream
    stalls: int = 0  # server: how often it let a publisher wait for this reader
    cut: str = ""
    ended: bool = False

    @property
    def waiting(self) -> int:
        """What waits, or waited at its end: messages; in the server bytes."""
        return self.samples[-1].waiting

    @property
    def taken(self) -> int:
        """Messages that the library gave to the handler."""
        return max(0, self.sent - self.dropped - self.waiting)

    @property
    def lost(self) -> int:
        """Messages that the library had and the handler never got."""
        return self.dropped + (self.waiting if self.ended and self.where == "library" else 0)

    @property
    def urgency(self) -> tuple[bool, bool, int]:
        """What to show first: losses, then what still waits, the fuller the sooner."""
        quarters = 4 * self.waiting // self.limit if self.limit else 0  # coarse, so that lanes stay
        return bool(self.cut or self.lost), bool(self.waiting) and not self.ended, quarters


class State(ViewState, kw_only=True):
    """The lanes in the order in which they began."""

    lanes: dict[str, Lane] = {}
    max_pending: dict[str, int] = {}  # by server
    max_msgs: dict[str, int] = {}  # by stream
    starts: dict[str, int] = {}  # by server: after each it counts its connections from one
    #: Server or consumer -> when it was read last, and the keys of the buffers that were empty then.
    empty: dict[str, tuple[float, list[str]]] = {}

    def lane(self, reader: str) -> Lane:
        """The newest lane of that client or consumer. Raises KeyError."""
        return {lane.reader: lane for lane in self.lanes.values()}[reader]


def start(of: tuple[str, ...]) -> State:
    """`of`: names of clients, consumers, streams or servers, or subjects."""
    return State(of=of)


def shown(state: State) -> list[Lane]:
    """The most urgent lanes, of equal ones the newest, in the order in which they began."""
    keys = {lane.key for lane in sorted(state.lanes.values(), key=lambda lane: lane.urgency)[-SHOWN:]}
    return [lane for lane in state.lanes.values() if lane.key in keys]
