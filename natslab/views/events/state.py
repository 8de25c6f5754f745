"""The state of the events view: its entries, and the context needed to describe the next event."""

from __future__ import annotations

import msgspec

from natslab.views._contract import ViewState
from natslab.views._counts import Count

MAX_ENTRIES = 300  # the newest are kept
MAX_ITEMS = 12  # names stored per entry; all are counted
MAX_UNLISTED = 5_000  # further names that a growing entry remembers, to tell repeats from new ones
MERGE_DEPTH, MERGE_WINDOW = 4, 1.5  # similar events merge within this many entries and seconds
REORDER_DEPTH = 12  # a late event is inserted at most this many entries back
MAX_CLIENTS, MAX_WIRES, MAX_GROUPS, MAX_LIVES = 2_000, 400, 500, 200

#: Each kind of entry -> its plural label.
KINDS = {
    "server": "servers",
    "wire": "wires",
    "client": "clients",
    "stream": "streams",
    "consumer": "consumers",
    "leader": "leaders",
    "message": "messages",
    "health": "health",
    "fault": "faults",
    "check": "checks",
}


class Entry(msgspec.Struct, omit_defaults=True):
    """One line of the events view: an event, or several similar ones at about the same time."""

    n: int  # number of the first event
    t: float  # tape time of the first event
    last: float  # tape time of the newest event
    kind: str
    verb: str  # what happened, e.g. "down" or "created"
    items: list[str] = []  # the affected names, at most 12
    count: int = 1  # how many events it stands for; several may concern one name
    more: int = 0  # the affected names beyond `items`
    unlisted: dict[str, bool] = {}  # those names, while further events can merge into it
    is_more_exact: bool = True
    is_count_exact: bool = True  # False if similar events may be missing from the tape
    places: list[str] = []  # the servers where it happened
    about: str = ""  # shared context, e.g. stream and consumer
    note: str = ""  # a reason or detail, as its source reported it
    is_inferred: bool = False  # inferred, not observed

    @property
    def affected(self) -> Count:
        """The number of different names that its events concern."""
        return Count(len(self.items) + self.more, self.is_more_exact and self.is_count_exact)

    def add_item(self, item: str) -> None:
        """List or count the name that a further event concerns, unless an earlier one did."""
        if item in self.items or item in self.unlisted:
            return
        if len(self.items) < MAX_ITEMS:
            self.items.append(item)
        elif len(self.unlisted) == self.more < MAX_UNLISTED:
            self.unlisted[item] = True
            self.more += 1
        else:
            self.is_more_exact = False


class Life(msgspec.Struct, array_like=True):
    """A change of server `name` to `state` at event number `n`."""

    n: int
    name: str
    state: str


class State(ViewState, kw_only=True):
    """The log of all events, or of those that match the kinds or names in `of`.

    For assertions in a notebook:

    `entries`     the newest 300, oldest first: `.kind .verb .items .count .places .note .t`
    `total`       the number of events
    `counts`      the number of events per kind
    """

    entries: list[Entry] = []
    total: int = 0
    counts: dict[str, int] = {}
    lacks_messages: bool = False  # `total` and the count of the kind "message" are lower bounds
    server_states: dict[str, str] = {}  # server -> its state
    clusters: dict[str, str] = {}  # server -> its cluster
    lives: list[Life] = []
    wires: dict[str, tuple[str, bool]] = {}  # "a>b" -> (state, connected)
    clients: dict[str, tuple[str, str]] = {}  # label -> server, state
    groups: dict[str, str] = {}  # RAFT group id -> its title, e.g. "stream ORDERS"
    leaders: dict[str, str] = {}  # group title -> its leader
    unsafe: dict[str, bool] = {}  # group title -> whether it lost its quorum
    health: dict[str, dict[str, int]] = {}  # server -> its counters

    def count(self, kind: str = "") -> Count:
        """Return the number of events of one kind, or of all kinds."""
        is_exact = not (self.lacks_messages and kind in ("", "message"))
        return Count(self.counts.get(kind, 0) if kind else self.total, is_exact)

    def of_kind(self, kind: str) -> list[Entry]:
        """Return the entries of one kind, oldest first."""
        return [e for e in self.entries if e.kind == kind]


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state filtered by `of`; () shows everything.

    `of` holds kinds (server, wires, ...) or names of servers, clients, streams or consumers.
    """
    return State(of=of)


def passes_filter(state: State, kind: str, names: tuple[str, ...]) -> bool:
    """Return whether an event of this kind, concerning these names, passes the view's filter."""
    return not state.of or any(o in (kind, KINDS[kind]) or o in names for o in state.of)
