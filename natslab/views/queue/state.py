"""The state of the queue view: groups, their members, and the messages that each received."""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator

import msgspec

from natslab._util.subjects import covers
from natslab.tape.ledger.records import Ledger
from natslab.tape.subject import matches, overlaps
from natslab.views._accounts import client_account, reaches
from natslab.views._change import Change
from natslab.views._consumers import Consumers
from natslab.views._contract import ViewState
from natslab.views._fates import find_fate
from natslab.views._traffic.state import Traffic
from natslab.views._unobserved import Unobserved

# Limits on what is stored individually; counts are unbounded.
MAX_BRICKS, MAX_MESSAGES, MAX_LANES, MAX_CLIENTS, MAX_PLACES = 2_000, 1_000, 200, 2_000, 2_000
MAX_GROUPS = 100  # above this, a new group replaces the oldest one without members
MIN_EXPECTED = 5.0  # messages that a member must expect before fairness is tested
P_UNFAIR = 0.001  # a p-value below this is called unfair
P_UNEVEN = 0.05


class Brick(msgspec.Struct, array_like=True):
    """One message in one lane."""

    id: str
    n: int  # its number in order of publishing; 0 = not known
    state: str  # way: sent to the member | here: received | lost
    sent: float
    t: float  # tape seconds of its latest update
    attempt: int = 1  # a consumer's delivery count


class Lane(msgspec.Struct, omit_defaults=True):
    """The messages that one group member or plain subscriber received.

    `mean` and `var` describe its expected message count under fair random distribution. `joined_after` and
    `left_after` are the group's message count when it joined and left; `opened` and `closed` are the tape
    times of that.
    """

    label: str
    client: str
    subs: dict[int, str] = {}  # open subscriptions: sid -> pattern
    patterns: list[str] = []  # every pattern it ever had
    count: int = 0  # messages sent to it, lost ones included
    lost: int = 0
    numbers: list[int] = []  # numbers of the last 20 lost messages
    mean: float = 0.0
    var: float = 0.0
    bricks: list[Brick] = []
    unlisted: int = 0  # messages sent to it that it has not reported, and whose bricks were evicted
    has_copy: bool = False  # plain subscriber: it got one of a group's messages
    bulk: int = 0  # how many of `count` were only counted in batches
    gone: str = ""  # left: unsubscribed | closed | lost: its connection
    joined_after: int = 0  # number of group messages before it joined
    left_after: int = 0
    opened: float = 0.0
    closed: float = math.inf
    is_external: bool = False  # an external client, known only through the server
    traced_count: int = 0  # external: messages seen in traces
    served: dict[int, int] = {}  # external: sid -> messages that the server counted
    closed_count: int = 0  # external: the server's counts of closed subscriptions
    slow: bool = False  # it dropped messages because its handler was too slow
    ended: list[int] = []  # sids of its last closed subscriptions, which may still be draining
    batch_at: float = 0.0  # tape seconds of its latest batch
    before: int = 0  # its `count` when the latest round began

    @property
    def alive(self) -> bool:
        """Whether it is still subscribed, so that the server can choose it."""
        return not self.gone and (bool(self.subs) or self.is_external)

    @property
    def sigma(self) -> float:
        """The standard deviation of its message count under fair random distribution."""
        return math.sqrt(max(0.0, self.var))


class Group(msgspec.Struct, omit_defaults=True):
    """One queue group: its members and the messages that they shared."""

    name: str
    account: str = ""  # "" for the learner's account
    lanes: dict[str, Lane] = {}
    issued: int = 0  # messages published for it while it had members
    total: int = 0  # messages that a member was chosen for
    bulk: int = 0
    missed: int = 0  # messages published while it had no member
    had_external_member: bool = False  # counts then have two sources, so fairness is not tested
    last: float = 0.0  # tape seconds of the newest arrival
    #: Some members are behind leafnodes. The server that has the message prefers its own members, and the
    #: choice among the others is uneven (measured), so fairness is not tested.
    spans_leafnodes: bool = False
    queue: str = ""  # the name that its members subscribe with; `name` is unique in the view
    shrunk: bool = False  # a subscription has ended since the last publish, so it may have fallen apart
    unserved: int = 0  # messages for which the server knew no member, although a client had subscribed
    consumer: str = ""  # "STREAM/name", if the members are that consumer's clients; `queue` is then ""
    life: int = 0  # of that consumer
    is_replaced: bool = False  # another consumer has taken that one's name
    evicted: int = 0  # departed members that no longer have a lane
    evicted_count: int = 0  # their messages, which `total` includes
    evicted_lost: int = 0
    redelivered: int = 0  # how many of `total` the consumer had delivered before
    evicted_seqs: list[tuple[int, int]] = []  # sorted ranges of its delivered messages that were evicted
    has_lost_stream: bool = False  # that consumer's stream was deleted
    has_twin: bool = False  # another consumer has delivered one of its messages too
    fanned_out: bool = False  # one delivery reached several of its subscribers
    recent: dict[int, int] = {}  # whole tape second -> arrivals

    @property
    def members(self) -> dict[str, int]:
        """The number of messages sent to each member, including lost messages and departed members."""
        return {lane.label: lane.count for lane in self.lanes.values()}

    @property
    def alive(self) -> list[str]:
        """The labels of the members that are still subscribed."""
        return [lane.label for lane in self.lanes.values() if lane.alive]

    @property
    def expected(self) -> dict[str, tuple[float, float]]:
        """The (mean, sigma) of each member's fair share, over the time for which it was a member."""
        return {lane.label: (lane.mean, lane.sigma) for lane in self.lanes.values()}

    @property
    def lost(self) -> list[int]:
        """The sorted numbers of messages sent to a member that never arrived; at most 20 per member."""
        return sorted(n for lane in self.lanes.values() for n in lane.numbers)

    @property
    def stream(self) -> str:
        """The stream of its consumer; "" for a core queue group."""
        return self.consumer.rpartition("/")[0]

    @property
    def losses(self) -> int:
        """The total count of lost messages, including those without a number."""
        return self.evicted_lost + sum(lane.lost for lane in self.lanes.values())

    @property
    def seen(self) -> int:
        """The number of messages known for the group: published or delivered, whichever is greater."""
        return max(self.issued, self.total)

    def _testable_lanes(self) -> list[Lane]:
        """Return the members that expect enough messages for a chi-squared test; [] if fewer than two."""
        lanes = [lane for lane in self.lanes.values() if lane.mean >= MIN_EXPECTED and lane.var > 0]
        return lanes if len(lanes) > 1 else []

    @property
    def chi2(self) -> float:
        """Pearson's chi-squared over the members that expect five or more messages; 0 if under two do."""
        return sum((lane.count - lane.mean) ** 2 / lane.mean for lane in self._testable_lanes())

    @property
    def p(self) -> float | None:
        """The p-value: the probability that a fair draw is at least this uneven.

        None if there are too few messages, or a member is external, behind a leafnode or evicted. The
        degrees of freedom are the mean of `chi2` in fair draws, the sum of var/mean: k - 1 if all k members
        were always present. Uses the Wilson-Hilferty approximation.
        """
        lanes = self._testable_lanes()
        if self.had_external_member or self.spans_leafnodes or self.evicted or not lanes:
            return None
        dof = sum(lane.var / lane.mean for lane in lanes)
        spread = 2 / (9 * dof)
        z = ((self.chi2 / dof) ** (1 / 3) - (1 - spread)) / math.sqrt(spread)
        return 0.5 * math.erfc(z / math.sqrt(2))

    @property
    def fair(self) -> bool | None:
        """Whether randomness explains the shares (p >= 0.001); None if `p` is None."""
        p = self.p
        return None if p is None else p >= P_UNFAIR


class Due(msgspec.Struct, array_like=True):
    """One message's pending delivery to one group; `n` is its number within that group."""

    n: int
    candidates: list[str]  # candidate members, once per matching subscription
    to: str = ""  # the member that was chosen


class Message(msgspec.Struct, array_like=True):
    """A published message that at least one group should get."""

    id: str
    client: str
    subject: str
    t: float
    due: dict[str, Due]


class Publisher(msgspec.Struct):
    """A client that publishes to the groups' subjects."""

    client: str
    subjects: list[str]  # the newest last
    count: int = 0
    is_stream: bool = False  # it stands for the stream from which consumers deliver
    before: int = 0  # its `count` when the latest round began
    place: str = ""  # the server to which it last published


class State(ViewState, kw_only=True):
    """The state of the queue view: all groups of the lab, or those that `of` names by group or subject."""

    traffic: Traffic = msgspec.field(default_factory=Traffic)  # counters of an attached NATS
    groups: dict[str, Group] = {}
    evicted_groups: int = 0  # groups without members that have made room for others
    consumers: Consumers = msgspec.field(default_factory=Consumers)
    unobserved: Unobserved = msgspec.field(default_factory=Unobserved)
    copies: dict[str, Lane] = {}  # plain subscribers
    publishers: dict[str, Publisher] = {}
    messages: dict[str, Message] = {}  # the newest, by id
    max_bricks: int = 160  # per lane; fewer if there are many lanes
    consumer_groups: dict[str, str] = {}  # key of a consumer -> the name of its current group
    newest: str = ""  # id of the newest message
    twice: int = 0
    external_clients: dict[str, bool] = {}  # open connections of external clients
    places: dict[str, str] = {}  # client -> the server that it is connected to
    clusters: dict[str, str] = {}  # server -> its cluster
    change: Change = msgspec.field(default_factory=Change)

    @property
    def shares(self) -> dict[str, dict[str, int]]:
        """The number of messages sent to each member, by group name and member label."""
        return {name: group.members for name, group in self.groups.items()}

    @property
    def plain(self) -> dict[str, int]:
        """The number of messages received by each plain subscriber that listens to the groups' subjects."""
        return {name: lane.count for name, lane in plain_lanes(self).items()}


def cluster_of(state: State, client: str) -> str:
    """Return the cluster of a client's server, or the server's name if unclustered; "" if unknown."""
    place = state.places.get(client, "")
    return state.clusters.get(place) or place


def was_killed(state: State, lane: Lane) -> bool:
    """Return whether a member has gone because its client or its program was killed."""
    return bool(lane.gone) and find_fate(state, lane.client) == "killed"


def member_clusters(state: State, group: Group) -> list[str]:
    """Return the sorted clusters (or unclustered servers) in which the group has live members."""
    return sorted({cluster_of(state, lane.client) for lane in group.lanes.values() if lane.alive} - {""})


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` names the queue groups or subjects to show; empty means all."""
    return State(of=of, ledger=Ledger(history=MAX_MESSAGES))


def iter_lanes(state: State) -> Iterator[tuple[Group | None, Lane]]:
    """Yield (group, lane) for every member, then (None, lane) for every plain subscriber."""
    for group in state.groups.values():
        for lane in group.lanes.values():
            yield group, lane
    for lane in state.copies.values():
        yield None, lane


def group_patterns(group: Group) -> set[str]:
    """Return every subject pattern that a current or former member subscribed to."""
    return {p for lane in group.lanes.values() for p in lane.patterns}


def plain_lanes(state: State) -> dict[str, Lane]:
    """Return, by label, the plain subscribers that got a shown group's messages, or could get them.

    Departed subscribers that received nothing are left out.
    """
    return {
        name: lane
        for name, lane in state.copies.items()
        if lane.has_copy or ((lane.alive or lane.count) and overlaps_group(state, lane.client, lane.patterns))
    }


def gets_all(state: State, lane: Lane) -> bool:
    """Return whether a plain subscriber's patterns, open or ended, cover all subjects of the groups."""
    patterns = {pattern for group in state.groups.values() for pattern in group_patterns(group)}
    return all(any(covers(own, pattern) for own in lane.patterns) for pattern in patterns)


def overlaps_group(state: State, client: str, patterns: list[str]) -> bool:
    """Return whether one of a client's `patterns` overlaps the subjects of a group in its account."""
    groups = (
        group for group in state.groups.values() if group.account == state.client_accounts.get(client, "")
    )
    return any(overlaps(p, q) for group in groups for q in group_patterns(group) for p in patterns)


def publishes_to(state: State, publisher: str, lanes: Iterable[Lane]) -> bool:
    """Return whether one of a publisher's recent subjects leads to one of these subscribers."""
    return any(
        reaches(state, publisher, subject, client_account(state, lane.client), lane.patterns)
        for lane in lanes
        for subject in state.publishers[publisher].subjects
    )


def is_for_group(group: Group, subject: str) -> bool:
    """Return whether `subject` matches a pattern of any current or former member of the group."""
    return any(matches(p, subject) for lane in group.lanes.values() for p in lane.patterns)
