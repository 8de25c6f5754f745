"""The state of the mirrors view: streams, their mirror and source links, and each copy's progress."""

from __future__ import annotations

import math
from collections.abc import Iterator

import msgspec

from natslab.tape.subject import matches
from natslab.views._contract import ViewState
from natslab.views._counts import Count, StreamLabels

# Limits on how many of each are tracked individually; the counters are unbounded.
MAX_MISSING, MAX_RECENT, MAX_BOUNCES = 500, 64, 20


class Link(msgspec.Struct, omit_defaults=True):
    """A mirror or source relationship: the stream `copy` reads from the stream `origin`."""

    copy: str
    origin: str
    mirror: bool = False  # a mirror keeps the origin's sequence numbers; a source assigns new ones
    index: int = 0  # position among the copy's sources
    filter: str = ""
    transforms: list[tuple[str, str]] = []  # (source subject, destination subject)
    late: bool = False  # it starts at a configured sequence or time
    external: str = ""  # the API prefix of another domain or account
    imported: bool = False  # that prefix leads through a service import to the account of `origin`
    lag: int = 0  # messages not copied yet, as the server reports
    peak: int = 0  # the highest lag seen
    behind_since: float = math.inf  # tape time of the first of the reports in a row that show a lag
    error: str = ""  # the server's error description
    reported_at: float = 0.0  # tape time of the server's last report on it
    moved: float = -math.inf  # tape time of the last copied message
    reached: int = 0  # last origin sequence copied, from the messages' source headers
    carried: int = 0  # number of messages seen being copied
    pairs: list[tuple[int, int]] = []  # the newest of those: (origin sequence, copy sequence)
    cut: float = math.inf  # tape time when the mirror was promoted or the source removed
    skips: int = 0  # a mirror's last sequence when its origin was recreated: it continues after that

    @property
    def patterns(self) -> list[str]:
        """The subject filters of the link; empty if it copies everything."""
        return [self.filter] if self.filter else [a for a, _ in self.transforms]

    @property
    def name(self) -> str:
        """The link's suffix in mark keys: the copy's name, plus "/<index>" after its first source."""
        return f"{self.copy}/{self.index}" if self.index else self.copy

    def takes(self, subject: str) -> bool:
        """Return whether a message on `subject` passes the link's filters."""
        return not self.patterns or any(matches(p, subject) for p in self.patterns)


class Stream(StreamLabels, omit_defaults=True):
    """A stream as an origin or a copy; `gone` is the tape time of its deletion, or infinite."""

    place: str = ""  # the reporting server: its leader
    is_reported: bool = False  # a server has reported it
    subjects: list[str] = []
    reported_last: int = 0  # its last sequence at its latest report
    missing: dict[int, str] = {}  # removed sequence -> reason
    recent: dict[int, str] = {}  # subjects of the newest messages
    last_tracked: int = 0  # the newest sequence that was reported individually
    published_directly: int = 0  # messages published directly, not copied
    links: list[Link] = []  # its mirror or its sources
    carried: int = 0  # the sum of their `carried`
    early: list[tuple[str, int, float]] = []  # seen before its config: (source header, sequence, time)
    gone: float = math.inf

    @property
    def messages(self) -> int:
        """The number of stored messages; 0 once it is deleted."""
        return self.record.messages if self.gone == math.inf else 0

    @property
    def first(self) -> int:
        """The sequence of its oldest message; 0 if it has never had one."""
        return self.record.first if self.last else 0

    @property
    def last(self) -> int:
        """The highest sequence that it has assigned."""
        return self.record.last

    @property
    def untracked(self) -> int:
        """The number of messages that it has stored of which natslab has not seen where they came from."""
        if self.record.is_mirror:
            return 0
        return max(0, self.record.received - self.published_directly - self.carried)

    def count_carried(self, link: Link) -> Count:
        """Return the number of messages that have come from one of its sources."""
        return Count(link.carried, not self.untracked)

    @property
    def mirror(self) -> bool:
        """Whether the stream is currently a mirror."""
        return any(li.mirror and li.cut == math.inf for li in self.links)

    def has(self, seq: int) -> bool:
        """Return whether the stream holds the message with sequence `seq`, as far as is known."""
        return self.gone == math.inf and self.record.holds(seq)

    def may_lack(self, seq: int) -> bool:
        """Return whether a message that it `has` may be among removals that were only counted."""
        return self.has(seq) and not self.record.surely_holds(seq)


class Wire(msgspec.Struct, omit_defaults=True):
    """A network link between two lab servers."""

    a: str
    b: str
    type: str = "route"  # route | gateway | leafnode
    state: str = "open"  # open | cut | held | delayed

    @property
    def blocked(self) -> bool:
        """Whether the link is cut or held."""
        return self.state in ("cut", "held")


class Bounce(msgspec.Struct, omit_defaults=True):
    """A publish that a mirror or sourcing stream refused."""

    stream: str
    code: int
    error: str = ""
    client: str = ""
    subject: str = ""
    t: float = 0.0


class State(ViewState, kw_only=True):
    """The lab's streams; `of` limits the view to links from or to the named streams."""

    streams: dict[str, Stream] = {}
    #: An origin's name without its account or domain -> a copy -> the positions of its links to such origins
    copies: dict[str, dict[str, list[int]]] = {}
    bounces: list[Bounce] = []
    bounced: int = 0
    wires: dict[str, Wire] = {}  # "a>b"
    domains: dict[str, str] = {}  # server -> its JetStream domain

    def __post_init__(self) -> None:
        for stream in self.streams.values():
            stream.ledger = self.ledger

    @property
    def links(self) -> list[Link]:
        """All mirror and source links that pass the filter, including removed ones."""
        return list(iter_links(self))

    def behind(self, link: Link) -> int:
        """Return how many of the origin's messages the link's copy currently lacks; 0 for a removed link."""
        return behind(self, link)


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state limited to links from or to the streams in `of`; () shows all links."""
    return State(of=of)


def iter_links(state: State) -> Iterator[Link]:
    """Yield every mirror or source link that passes the view's filter, including removed ones."""
    for stream in state.streams.values():
        for link in stream.links:
            if not state.of or link.copy in state.of or link.origin in state.of:
                yield link


def parse_domain(external: str) -> str:
    """Return the domain of an API prefix `$JS.<domain>.API`; "" for any other prefix."""
    parts = external.split(".")
    return parts[1] if len(parts) == 3 and (parts[0], parts[2]) == ("$JS", "API") else ""


def origin_of(state: State, link: Link) -> Stream | None:
    """Return a link's origin stream, or None if it is not tracked.

    It must be in the copy's JetStream domain, or in the domain or account that its API prefix leads to.
    """
    origin = state.streams.get(link.origin)
    if link.imported or origin is None:
        return origin
    if not link.external:
        return None if find_foreign_domain(state, link) is not None else origin
    domain = parse_domain(link.external)
    return origin if domain and state.domains.get(origin.place, "") == domain else None


def find_foreign_domain(state: State, link: Link) -> str | None:
    """Return the JetStream domain of a link's origin, if the link needs an API prefix for it and has none."""
    origin, copy = state.streams.get(link.origin), state.streams.get(link.copy)
    if link.external or not (origin and origin.place and copy and copy.place):
        return None
    domain = state.domains.get(origin.place, "")
    return None if domain == state.domains.get(copy.place, "") else domain


def can_compute_lag(state: State, link: Link) -> bool:
    """Return whether `behind` can derive the lag from both streams' contents instead of the report."""
    origin, copy = origin_of(state, link), state.streams.get(link.copy)
    if link.cut < math.inf or origin is None or copy is None or not origin.is_reported or link.patterns:
        return False
    if link.mirror:
        return True
    if not link.reached:  # it has copied nothing, if the other sources account for every message
        alike = (copy.links[i] for i in state.copies[link.origin.partition("@")[0]][link.copy])
        return copy.last in (0, copy.carried - sum(li.carried for li in alike if li.origin == link.origin))
    return copy.last_tracked == copy.last


def behind(state: State, link: Link) -> int:
    """Return how many of the origin's messages the copy currently lacks; 0 for a removed link.

    The server updates its lag only when a message arrives, so it is stale while the origin is unreachable.
    For an unfiltered copy the lag is therefore computed from the sequence numbers.
    """
    if link.cut < math.inf:
        return 0
    if not can_compute_lag(state, link):
        return link.lag
    origin, copy = state.streams[link.origin], state.streams[link.copy]
    copied = copy.last if link.mirror else link.reached
    if not copied and link.late:
        return link.lag
    missing = max(0, origin.record.within(copied + 1, origin.last) - origin.record.unlocated)
    if doubted := origin.record.doubted:  # the removals that were only counted lie before that
        missing = max(missing, origin.record.within(max(copied, doubted) + 1, origin.last))
    is_exact = link.mirror and (copied < origin.first or not origin.record.unlocated)
    return missing if is_exact else max(link.lag, missing)


def unreachable_reason(state: State, link: Link) -> str:
    """Return which stopped server or blocked link separates the copy from its origin; "" if none does."""
    origin, copy = origin_of(state, link), state.streams.get(link.copy)
    if link.cut < math.inf or origin is None or copy is None or not origin.place or not copy.place:
        return ""
    if origin.place == copy.place:
        return ""
    for server in (origin.place, copy.place):
        if (status := state.servers.get(server, "up")) in ("down", "frozen"):
            return f"{server} is {status}"
    if not (blocked := [w for w in state.wires.values() if w.blocked]):
        return ""
    reachable, ends = _reachable_from(state, copy.place), {origin.place, copy.place}
    direct = [w for w in blocked if {w.a, w.b} == ends]
    # Routes do not relay, so a blocked direct route cannot be bypassed.
    if origin.place in reachable and not any(w.type == "route" for w in direct):
        return ""
    blocked = direct or [w for w in blocked if (w.a in reachable) != (w.b in reachable)]
    if not blocked:
        return ""
    fault = "held" if all(w.state == "held" for w in blocked) else "cut"
    if len(blocked) > 1:
        return f"{len(blocked)} links between {copy.place} and {origin.place} are {fault}"
    return f"the link between {blocked[0].a} and {blocked[0].b} is {fault}"


def _reachable_from(state: State, server: str) -> set[str]:
    """Return the servers reachable from `server` over unblocked links, including itself."""
    seen, todo = {server}, [server]
    while todo:
        current = todo.pop()
        for wire in state.wires.values():
            if current in (wire.a, wire.b) and not wire.blocked:
                peer = wire.b if current == wire.a else wire.a
                if peer not in seen and state.servers.get(peer, "up") not in ("down", "frozen"):
                    seen.add(peer)
                    todo.append(peer)
    return seen


def reached(state: State, link: Link) -> int:
    """Return the last sequence of the origin that the copy has stored or skipped."""
    origin, copy = state.streams.get(link.origin), state.streams.get(link.copy)
    if link.mirror and copy is not None and not link.patterns:
        return copy.last
    if origin is None:
        return link.reached
    if unreachable_reason(state, link) and not can_compute_lag(state, link):
        only_input = (
            copy is not None
            and not copy.published_directly
            and sum(li.cut == math.inf for li in copy.links) == 1
        )
        return max(link.reached, min(origin.last, copy.last) if only_input and copy is not None else 0)
    return max(link.reached, origin.last - behind(state, link))


def spared(state: State, link: Link) -> int:
    """Return how many messages the copy is known to hold although the origin has removed them."""
    return count_spared(state, link).n


def count_spared(state: State, link: Link) -> Count:
    """Return how many messages the copy still holds although the origin has removed them.

    It is 0 for a removed link or an unknown origin. Of a source, only the messages in `link.pairs` count.
    """
    origin, copy = origin_of(state, link), state.streams.get(link.copy)
    if origin is None or copy is None or not origin.is_reported or link.cut < math.inf:
        return Count(0)
    source, own = origin.record, copy.record
    if link.mirror:
        count = sum(own.within(a, b) for a, b in [[0, source.first - 1], *source.gaps]) - own.unlocated
        surplus = own.within(0, source.last) - own.unlocated - source.messages
        return Count(max(0, count, surplus), not (own.unlocated or source.unlocated))
    count = sum(a <= source.last and not source.holds(a) and own.holds(b) for a, b in link.pairs)
    is_exact = link.carried == len(link.pairs) and not (copy.untracked or own.unlocated or source.unlocated)
    return Count(max(0, count - own.unlocated), is_exact)


def find_loops(state: State) -> set[tuple[str, str]]:
    """Return the (copy, origin) pairs of the active links that are part of a cycle."""
    reads: dict[str, set[str]] = {}
    for link in iter_links(state):
        if link.cut == math.inf:
            reads.setdefault(link.copy, set()).add(link.origin)

    def reaches(start: str, goal: str) -> bool:
        """Return whether `goal` is `start` or one of its direct or indirect origins."""
        seen, todo = set(), [start]
        while todo:
            current = todo.pop()
            if current == goal:
                return True
            if current not in seen:
                seen.add(current)
                todo += reads.get(current, ())
        return False

    return {(copy, origin) for copy, origins in reads.items() for origin in origins if reaches(origin, copy)}


def is_ahead(state: State, link: Link) -> bool:
    """Return whether a mirror skips new messages because its recreated origin is below its sequence."""
    origin = origin_of(state, link)
    return origin is not None and origin.is_reported and origin.last < link.skips


def link_problem(state: State, link: Link) -> str:
    """Return why a link cannot copy (origin deleted, server error, unreachable, ...).

    Return "" if it can, or if it was removed.
    """
    if link.cut < math.inf:
        return ""
    origin = state.streams.get(link.origin) or Stream(name=link.origin)
    if origin.gone < math.inf:
        return "the origin was deleted"
    if is_ahead(state, link):
        return "the origin was recreated"
    if (domain := find_foreign_domain(state, link)) is not None:
        return f"the origin is in the domain {domain}" if domain else "the origin is outside its domain"
    if link.error:
        return link.error
    is_absent = link.origin not in state.ledger.streams and not link.external
    if is_absent and link.reported_at and state.now - link.reported_at > 1:
        return "the origin is missing"
    return unreachable_reason(state, link)


def urgency_key(state: State, link: Link) -> tuple[bool, int, int]:
    """Return a sort key that puts links with problems first, then by lag, then by spared messages."""
    return not link_problem(state, link), -behind(state, link), -spared(state, link)
