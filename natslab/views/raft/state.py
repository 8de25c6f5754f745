"""The state of the RAFT view: groups, their members, logs and elections, and the links between servers."""

from __future__ import annotations

import bisect

import msgspec

from natslab.views._contract import ViewState

META = "_meta_"
MAX_DETAILED = 24  # groups tracked in detail when the view has no filter
MAX_GROUPS = 400  # with more groups, only a report adds another
MAX_ENTRIES = 120  # entries tracked individually per group
MAX_RUNS = 40  # same-term ranges per log
MAX_ELECTIONS = 8  # per group
MAX_LINES = 14  # story lines per group
MAX_STOPS = 60  # story positions kept for stepping backwards
MAX_REUSED = 40  # reused indexes remembered per group
MAX_FLIGHTS = 40  # messages per group kept for drawing
MAX_PUBLISHES = 40  # publishes that are pending or failed
TIMEOUT_MIN, TIMEOUT_MAX = 4.0, 9.0  # range of the election timeout in seconds (nats-server 2.15)
REPORT_LAG = 1.0  # seconds by which a server's report may trail the observed messages


class Wire(msgspec.Struct, omit_defaults=True):
    """The link between the lab servers `a` and `b`."""

    a: str
    b: str
    state: str = "open"  # open | cut | held | delayed
    delay: float = 0.0  # seconds, each way
    since: float = 0.0  # tape time of the last state change
    connected: bool = False
    was_connected: bool = False  # it has been connected at least once

    @property
    def carries(self) -> bool:
        """Whether messages get through, assuming that both servers are up."""
        return self.state in ("open", "delayed") and (self.connected or not self.was_connected)


class Log(msgspec.Struct, omit_defaults=True):
    """The observed part of a server's log, stored as runs of entries with the same term."""

    first: int = 0  # first retained index; 0 if unknown
    last: int = 0
    runs: list[tuple[int, int]] = []  # (first index, term), in order; the last one ends at `last`

    def term(self, index: int) -> int:
        """Return the term of the entry at `index`; 0 if there is no such entry or its term is unknown."""
        if not 0 < index <= self.last:
            return 0
        i = bisect.bisect_right(self.runs, index, key=lambda run: run[0]) - 1
        return self.runs[i][1] if i >= 0 else 0

    def put(self, index: int, term: int) -> None:
        """Make (index, term) the last entry, dropping later ones; an index of 0 or less empties the log.

        Entries skipped before it have an unknown term, unless the terms on both sides are equal.
        """
        if index <= 0:
            self.last, self.runs = 0, []
            return
        if index <= self.last:
            self.cut(index - 1)
        # Terms never decrease, so all entries between two of the same term have that term.
        if not self.runs or self.runs[-1][1] != term:
            if self.runs and index > self.last + 1:
                self.runs.append((self.last + 1, 0))
            self.runs.append((index, term))
        self.last = index
        del self.runs[:-MAX_RUNS]

    def cut(self, last: int) -> None:
        """Drop all entries after the index `last`."""
        if last < self.last:
            self.last = max(0, last)
            while self.runs and self.runs[-1][0] > self.last:
                self.runs.pop()

    def copy_from(self, other: Log, last: int) -> None:
        """Replace this log with the entries of `other` up to the index `last`.

        Runs older than the first that `other` knows are kept.
        """
        kept = [run for run in other.runs if run[0] <= last]
        if kept and self.runs and kept[0][0] > self.runs[0][0]:
            kept = [run for run in self.runs if run[0] < kept[0][0]] + kept
        self.runs, self.last = kept[-MAX_RUNS:], last

    def agrees(self, other: Log) -> int:
        """Return the last index up to which both logs match; unknown terms count as matching."""
        last = min(self.last, other.last)
        for index in sorted({r[0] for r in (*self.runs, *other.runs) if r[0] <= last} | {last}):
            term, other_term = self.term(index), other.term(index)
            if term and other_term and term != other_term:
                return index - 1
        return last


class Member(msgspec.Struct, omit_defaults=True):
    """One server's role, term and log in a RAFT group."""

    name: str
    role: str = ""  # leader | candidate | follower; "" while unknown
    term: int = 0
    voted: str = ""  # the server it voted for in that term
    last_append_at: float = -1.0  # tape time of the last append it received; -1 if none was seen
    commit: int = 0  # its commit index
    log: Log = msgspec.field(default_factory=Log)
    seen: float = -1.0  # tape time of its last message or report; -1 if none
    moved: float = -1.0  # tape time of the last observed change to its log
    shorter: bool = False  # a report since `moved` showed a shorter log, and awaits confirmation
    thawed: float = -1.0  # tape time when it was last thawed
    reported_index: int = 0  # the last index of its log in its latest report


class Answer(msgspec.Struct, omit_defaults=True):
    """One vote request and its reply."""

    requested_at: float = -1.0  # tape time when the request reached the voter; -1 if it did not
    lost: bool = False  # the request was sent but did not arrive
    ok: bool | None = None  # whether the vote was granted; None if no reply was seen
    arrives_at: float = -1.0  # tape time when the reply reaches the candidate; -1 if it does not
    why: str = ""  # the reason for a refusal, if known
    rpc: str = ""  # id of the request


class Election(msgspec.Struct, omit_defaults=True):
    """The candidacy of the server `candidate` in one term; `answers` holds each voter's request and reply."""

    term: int
    candidate: str
    n: int  # event number of the first request
    t: float
    silence: float = -1.0  # seconds since the candidate's last append; -1 if unknown
    before: str = ""  # the previous leader
    answers: dict[str, Answer] = {}
    won: bool = False
    is_over: bool = False
    end: int = 0  # number of the event that ended it
    settled: int = 0  # number of the event that acked the new leader's first entry

    def list_received_votes(self, now: float) -> list[str]:
        """Return the voters whose grants have reached the candidate by `now`, the candidate first."""
        return [self.candidate, *(v for v, a in self.answers.items() if a.ok and 0 <= a.arrives_at <= now)]

    def granted(self) -> list[str]:
        """Return the voters that granted their vote, delivered or not, the candidate first."""
        return [self.candidate, *(v for v, a in self.answers.items() if a.ok)]


class Entry(msgspec.Struct, omit_defaults=True):
    """The log entry that one append wrote at one index; it may batch several operations."""

    index: int
    term: int
    by: str  # the leader that created it
    t: float = 0.0
    count: int = 1  # operations in it
    ops: list[str] = []
    messages: int = 0  # how many of those are published messages
    matched_publishes: int = 0  # how many of the messages are matched to a tracked publish
    is_inferred: bool = False  # inferred from the leader's report; never seen on a link
    late: bool = False  # the story already reports it as uncommitted
    seqs: list[int] = []  # stream sequence numbers from the publish acks seen
    done: float = -1.0  # tape time when it was first seen committed; -1 if not yet


class Message(msgspec.Struct, omit_defaults=True):
    """A RAFT message of kind `what` from server `a` to server `b`, kept for drawing."""

    n: int
    t: float
    what: str
    a: str
    b: str
    term: int
    index: int = 0
    entries: int = 0
    ok: bool = False
    count: int = 1
    arrives_at: float = -1.0  # tape time of arrival; -1 if it does not arrive
    lost: str = ""
    answered: bool = False
    to: int = 0  # for a reply, the event number of its request
    is_inferred: bool = False  # its sender or receiver was inferred

    @property
    def is_request(self) -> bool:
        """Whether the message is a request rather than a reply."""
        return self.what not in ("voted", "appended")


class Lost(msgspec.Struct, omit_defaults=True):
    """Counts of the messages lost in one direction of a link since its last state change."""

    heartbeats: int = 0
    appends: int = 0
    votes: int = 0
    answers: int = 0
    others: int = 0

    @property
    def total(self) -> int:
        """The number of lost messages of all kinds."""
        return self.heartbeats + self.appends + self.votes + self.answers + self.others


class Line(msgspec.Struct, omit_defaults=True):
    """One sentence of a group's story, its log of recent events."""

    id: int  # serial number within the group
    n: int  # number of the last event it covers
    t: float
    text: str
    until: float = 0.0  # tape time of the last event it covers
    what: str = ""  # kind; consecutive lines of one kind may be merged
    of: list[str] = []  # arguments: server names, link keys or numbers
    term: int = 0  # term of the entries it mentions


class Episode(msgspec.Struct):
    """A change of the server `name` and its consequences, which a replay shows as one step."""

    name: str
    text: str  # that of its story line
    t: float
    until: float  # tape time after which a change is no part of it
    leader: str  # the group's, before it
    last: int  # the stream's newest sequence before it
    is_planned: bool  # it follows from lame duck mode
    version: str = ""  # the server's, before it


class Group(msgspec.Struct, omit_defaults=True):
    """One RAFT group: the servers that replicate a stream, a consumer or the JetStream metadata."""

    name: str
    type: str = ""  # meta | stream | consumer
    stream: str = ""
    consumer: str = ""
    by: str = ""  # how its messages are observed: wire | system account | monitoring
    unsupported_version: str = ""  # of a server whose RAFT messages cannot be decoded
    peers: list[str] = []  # those of the latest report, and any that have joined in since
    reported_peers: list[str] = []
    former_peers: list[str] = []  # a report has shown them leave; their last messages are ignored
    members: dict[str, Member] = {}
    needed: int = 0  # quorum size as the servers report it; 0 if not reported
    leader: str = ""  # winner of the newest term that has a leader; "" if none is known
    term: int = 0  # that leader's term
    since: float = 0.0  # tape time when it was first seen leading
    lost: bool = False  # a server reported quorum loss
    transferred_at: float = -1.0  # tape time of the last leader transfer entry
    acked_indexes: dict[str, int] = {}  # follower -> last index it has acked to the leader
    acks_in_flight: list[tuple[float, str, int]] = []  # acks in flight: (arrival time, follower, index)
    elections: list[Election] = []
    entries: dict[str, Entry] = {}  # by "index/term"
    narrated_commit: int = -1  # the commit index that the story has reported; -1 initially
    recent_messages: list[Message] = []
    gone: dict[str, Lost] = {}  # "n1>n2" -> counts of lost messages
    reused_indexes: list[int] = []  # indexes used by entries of two different terms
    story: list[Line] = []  # in chronological order
    episode: Episode | None = None
    lines: int = 0  # story lines created so far
    stops: list[tuple[int, int, bool]] = []  # (event number, line id, whether it is a turning point)
    active: float = 0.0  # tape time of the last event about it

    @property
    def quorum(self) -> int:
        """The number of members needed to elect a leader and to commit."""
        return self.needed or len(self.peers) // 2 + 1

    @property
    def commit(self) -> int:
        """The highest index that any member knows to be committed."""
        return max((m.commit for m in self.members.values()), default=0)

    @property
    def last(self) -> int:
        """The highest index in any log."""
        return max((m.log.last for m in self.members.values()), default=0)

    @property
    def title(self) -> str:
        """The group's display name: "ORDERS", "ORDERS > billing" or "Meta group"."""
        if self.type == "consumer" and self.consumer:
            return f"{self.stream} > {self.consumer}"
        return self.stream or ("Meta group" if self.type == "meta" else self.name)


class Stream(msgspec.Struct, omit_defaults=True):
    """The parts of a stream's configuration that the RAFT view needs."""

    name: str
    replicas: int = 1
    subjects: list[str] = []
    place: str = ""  # its server, if it has a single replica
    no_ack: bool = False  # it sends no PubAck


class Stored(msgspec.Struct, omit_defaults=True):
    """The messages in one server's replica of a stream."""

    messages: int
    first: int  # stream sequence numbers
    last: int
    t: float  # tape time at which the server first reported this `last`


class Ask(msgspec.Struct, omit_defaults=True):
    """A JetStream publish that waits for its ack, or that failed."""

    id: str
    client: str
    place: str  # the server that its client is connected to
    subject: str
    t: float
    timeout: float  # seconds; 0 if unknown
    outcome: str = ""  # timeout | refused | stored (entry not matched yet); "" while pending
    seq: int = 0  # stream sequence number, once stored
    ended: float = 0.0
    why: str = ""
    index: int = 0  # index of its log entry; 0 if none is matched
    term: int = 0
    group: str = ""  # the RAFT group of its stream


class State(ViewState, kw_only=True):
    """The RAFT groups of a lab; `of` selects one: (stream,), (stream, consumer) or ("meta",)."""

    HAS_LEDGER = False

    groups: dict[str, Group] = {}
    wires: dict[str, Wire] = {}  # by link_key()
    streams: dict[str, Stream] = {}
    places: dict[str, str] = {}  # client -> the server it is connected to
    asks: dict[str, Ask] = {}  # by id
    stored: dict[str, dict[str, Stored]] = {}  # server -> stream -> its replica, as last reported

    def group(self, stream: str = "", consumer: str = "") -> Group:
        """Return the group of a stream or consumer, or by default the meta group; KeyError if missing."""
        for group in self.groups.values():
            if group.stream == stream and group.consumer == consumer and group.type:
                return group
        raise KeyError(f"{stream} {consumer}".strip() or META)


def link_key(a: str, b: str) -> str:
    """Return the key of the link between two servers, e.g. "n1|n2", regardless of their order."""
    return f"{min(a, b)}|{max(a, b)}"


def find_islands(peers: list[str], broken: set[str]) -> list[list[str]]:
    """Return the connected parts of `peers` without the `broken` link keys, smallest first.

    The largest part is left out, so an intact group gives [].
    """
    parts: list[list[str]] = []
    remaining = list(peers)
    while remaining:
        part, grown = [remaining.pop(0)], True
        while grown:
            near = [p for p in remaining if any(link_key(p, q) not in broken for q in part)]
            grown = bool(near)
            part += near
            remaining = [p for p in remaining if p not in near]
        parts.append(sorted(part, key=peers.index))
    return sorted(parts, key=len)[:-1]


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state for the group named by `of`: (stream,), (stream, consumer) or ("meta",).

    Without a filter the view shows the only replicated stream or the meta group with the other groups below
    it, or a list of all groups.
    """
    return State(of=of)


def is_up(state: State, name: str) -> bool:
    """Return whether a server is up or in lame duck mode; unknown servers count as up."""
    return state.servers.get(name, "up") in ("up", "lame duck")


def find_wire(state: State, a: str, b: str) -> Wire | None:
    """Return the lab's link between two servers, or None if there is none."""
    return state.wires.get(link_key(a, b))


def can_talk(state: State, a: str, b: str) -> bool:
    """Return whether both servers are up and messages get through between them."""
    link = find_wire(state, a, b)
    return is_up(state, a) and is_up(state, b) and (link is None or link.carries)


def reachable_peers(state: State, group: Group, name: str) -> list[str]:
    """Return the members that server `name` can reach, including itself; [] if it is not up."""
    if not is_up(state, name):
        return []
    return [p for p in group.peers if p == name or can_talk(state, name, p)]


def claimed_leaders(state: State, group: Group) -> list[Member]:
    """Return the running members that claim to be leader, highest term first."""
    claimants = [m for m in group.members.values() if m.role == "leader" and is_up(state, m.name)]
    return sorted(claimants, key=lambda m: -m.term)


def leader_of(state: State, group: Group) -> Member | None:
    """Return the running member that leads in the group's newest term, or None."""
    claimants = claimed_leaders(state, group)
    return claimants[0] if claimants and claimants[0].term >= group.term else None


def match_index(group: Group, name: str, now: float) -> int:
    """Return the last index that follower `name` has acked to the leader by `now`; 0 if none."""
    arrived = (index for t, follower, index in group.acks_in_flight if follower == name and t <= now)
    return max(group.acked_indexes.get(name, 0), *arrived, 0)


def open_election(group: Group) -> Election | None:
    """Return the newest election if it is not over and its candidate is still a peer, else None."""
    last = group.elections[-1] if group.elections else None
    return last if last is not None and not last.is_over and last.candidate in group.peers else None


def is_tracked(state: State, group: Group) -> bool:
    """Return whether a group is tracked in detail.

    With a view filter: if it matches or its type is still unknown. Without one: if it is the meta group or
    there are at most MAX_DETAILED groups.
    """
    if not state.of:
        return group.type == "meta" or len(state.groups) <= MAX_DETAILED
    return not group.type or matches_filter(state.of, group)


def matches_filter(of: tuple[str, ...], group: Group) -> bool:
    """Return whether the view filter `of` (stream, optional consumer, or "meta") names `group`."""
    if of[:1] == ("meta",) and group.type == "meta":
        return True
    return group.stream == of[0] and group.consumer == (of[1] if len(of) > 1 else "")
