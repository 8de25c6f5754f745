"""The state of the slow consumers view: a lane for each buffer in which messages have queued up."""

from __future__ import annotations

from typing import Literal, NamedTuple

import msgspec

from natslab.views._contract import ViewState

MAX_SHOWN = 5  # lanes in a picture


class Sample(NamedTuple):
    """One reading of a buffer's level at tape time `t`."""

    t: float
    waiting: int
    size: int = 0  # bytes, for a client library's buffer
    dropped: int = 0  # since the previous reading
    held: bool = False  # inferred: no change was reported, so the old level held


class Lane(msgspec.Struct, kw_only=True):
    """One buffer: a subscription's in the client library, a connection's in the server, or a stream.

    `reader` is the client or consumer; `cut` is the server's reason for a slow consumer disconnect, or "".
    """

    key: str
    where: Literal["library", "server", "stream"]
    reader: str
    reads: str = ""  # subjects, or the stream
    place: str = ""
    samples: list[Sample] = []
    limit: int = 0  # limit of `waiting`; 0 if none is known
    size_limit: int = 0  # library: bytes
    peak: int = 0
    peak_size: int = 0  # library: bytes
    is_peak_exact: bool = True  # False if an earlier lane of this buffer may have been evicted
    sent: int = 0  # messages sent towards the reader
    dropped: int = 0
    unacked: int = 0  # stream
    stalls: int = 0  # server: how often a publisher was stalled for this reader
    cut: str = ""
    ended: bool = False

    @property
    def waiting(self) -> int:
        """The buffer's latest level: messages, or bytes for a server's buffer."""
        return self.samples[-1].waiting

    @property
    def taken(self) -> int:
        """The number of messages that the client library passed to the handler."""
        return max(0, self.sent - self.dropped - self.waiting)

    @property
    def lost(self) -> int:
        """The number of messages that the library dropped or still held when the subscription ended."""
        return self.dropped + (self.waiting if self.ended and self.where == "library" else 0)

    @property
    def urgency(self) -> tuple[bool, bool, int]:
        """A sort key, largest for the most urgent: lanes with losses, then a backlog, then the fullest."""
        # coarse, so that the selection is stable
        quarters = 4 * self.waiting // self.limit if self.limit else 0
        return bool(self.cut or self.lost), bool(self.waiting) and not self.ended, quarters


class State(ViewState, kw_only=True):
    """The lanes by key, in the order in which they began, and the limits that apply to them."""

    lanes: dict[str, Lane] = {}
    has_dropped_lanes: bool = False  # there were more than it keeps
    max_pending: dict[str, int] = {}  # by server
    max_msgs: dict[str, int] = {}  # by stream
    starts: dict[str, int] = {}  # times each server has stopped; connection ids then restart at 1
    #: Server or consumer -> time of its last report, and the keys of the buffers that were empty then.
    empty: dict[str, tuple[float, dict[str, bool]]] = {}

    def lane(self, reader: str) -> Lane:
        """Return the newest lane of a client or consumer; raise KeyError if it has none."""
        return {lane.reader: lane for lane in self.lanes.values()}[reader]


def start(of: tuple[str, ...]) -> State:
    """Return an empty state filtered by client, consumer, stream, server or subject; () shows all."""
    return State(of=of)


def select_lanes(state: State) -> list[Lane]:
    """Return the most urgent lanes, preferring newer ones on ties, in the order in which they began."""
    keys = {lane.key for lane in sorted(state.lanes.values(), key=lambda lane: lane.urgency)[-MAX_SHOWN:]}
    return [lane for lane in state.lanes.values() if lane.key in keys]
