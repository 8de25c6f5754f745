"""Turn the RAFT messages between a lab's servers into events in causal order.

A request is emitted before its responses, which carry the same `rpc`. A response does not name its group: its
subject is the inbox that the request named. Responses arrive in the order of the requests, but some requests
get none (those that a server ignores while it catches up).

An idle group sends one heartbeat a second to each follower. These are emitted singly, because their absence
is what leads to an election; with more than MANY_GROUPS groups they are merged, except the meta group's.
Under load (more than RATE appends in WINDOW between two servers in one group) everything but votes is merged,
with exact counts.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from math import inf
from typing import Literal, TypeAlias

from natslab.servers.proxy.sampling import MAX_PER_WINDOW, WINDOW
from natslab.sources.raft.codec import PREFIX, Append, Appended, Message, Proposal, Vote, Voted, decode, plain
from natslab.tape.event import How, Leader, Quorum, Raft

META = "_meta_"
MANY = 20  # above this, heartbeats are merged
LULL = 5.0  # seconds in which the heartbeats of many groups are merged
PATIENCE = 0.05  # seconds that a response waits for its request, if they arrive on two connections
FRESH = 3.0  # seconds; heartbeats come every second
OPEN = 4_096  # unanswered requests between two servers in one group
INBOXES = 8_192

What: TypeAlias = Literal["vote", "voted", "append", "appended", "catchup", "propose"]
_Key = tuple[str, str, str, str, str, bool]  # group, what, a, b, lost, has entries


@dataclass
class Group:
    """The tracked state of one RAFT group; `leader` and `term` are those last emitted."""

    name: str
    leader: str = ""
    term: int = 0
    commit: int = 0
    needed: int = 0  # servers for a quorum; 0: not known
    peers: frozenset[str] = frozenset()  # names of servers; none: not known
    heard: float = -1e9  # time of the last append in this term
    claimed: float = -1e9  # when a server last reported leading in this term
    before: tuple[str, int] = ("", 0)  # leader and term before the last vote request
    asked: float = -1e9  # time of that vote request
    granted: set[str] = field(default_factory=set)  # candidates granted a vote in this term
    # follower -> time of its last successful append
    answered: dict[str, float] = field(default_factory=dict)
    lost: bool = False  # the quorum is lost
    lost_at: float = 0.0

    def quorum(self, since: float) -> bool:
        """Return whether the group has a leader, and enough followers responded to it after `since`."""
        needed = self.needed or len(self.peers) // 2 + 1
        alive = sum(t > since for name, t in self.answered.items() if name != self.leader)
        return bool(self.leader) and needed > 1 and alive + 1 >= needed


@dataclass(slots=True)
class _Pace:
    """The rate of appends between two servers in one group."""

    since: float = 0.0
    count: int = 0  # appends since then
    fast: bool = False

    def quick(self, t: float, appends: int) -> bool:
        """Count `appends` at time `t`; return whether the rate is too high to emit them singly."""
        if not 0 <= t - self.since < WINDOW:
            self.fast = self.count > MAX_PER_WINDOW and t - self.since < 2 * WINDOW
            self.since, self.count = t, 0
        self.count += appends
        return self.fast or self.count > MAX_PER_WINDOW


@dataclass(slots=True)
class _Way:
    """One server's unanswered requests to another in one group, oldest first."""

    pace: _Pace  # of both directions
    # (rpc, index before the append, index after it)
    appends: deque[tuple[str, int, int]] = field(default_factory=lambda: deque(maxlen=OPEN))
    votes: deque[tuple[str, int]] = field(default_factory=lambda: deque(maxlen=8))  # rpc, term
    said: tuple[int, int] = (0, 0)  # term and commit of the last append
    stored: int = 0  # the index in the last response


@dataclass(slots=True)
class _Heard:
    """A decoded RAFT message, with its sender, receiver and how it was observed."""

    src: str
    dst: str
    subject: str
    reply: str
    message: Message
    t: float
    how: How
    lost: str
    sure: bool
    count: int  # how many similar messages it represents; it is the last of them


@dataclass(slots=True)
class _Told:
    """The fields of a future Raft event, and the received message that it stems from."""

    heard: _Heard
    group: str
    what: What
    a: str
    b: str
    term: int
    rpc: str
    index: int
    last_term: int = 0
    commit: int = 0
    entries: int = 0
    ops: tuple[str, ...] = ()
    ok: bool = False


@dataclass(slots=True)
class _Merged:
    """Messages of one kind from one server to another that will be emitted as one event."""

    due: float
    count: int
    last: _Told


class Talk:
    """Turns RAFT messages into Raft, Leader and Quorum events. Times are tape seconds, nearly monotonic.

    Parameters
    ----------
    emit: called with each event, in order.
    name: returns a server's name for its RAFT id, or the id if it is unknown.
    reorder_wait: seconds that a message waits for its cause: a response for its request, a leader's first
        append for the votes. 0 if one connection carries both.
    """

    def __init__(
        self,
        emit: Callable[[Raft | Leader | Quorum], None],
        name: Callable[[str], str],
        reorder_wait: float = 0.0,
    ) -> None:
        self.groups: dict[str, Group] = {}
        self.patience = reorder_wait
        self.told = 0  # messages that became events, singly or merged
        self.unknown = 0  # messages that were unreadable or of an unknown group
        self._tell = emit
        self._name = name
        self._inboxes: OrderedDict[str, tuple[str, str]] = OrderedDict()  # inbox -> (group, owner)
        self._ways: dict[tuple[str, str, str], _Way] = {}  # group, from, to
        self._merged: dict[_Key, _Merged] = {}  # in order of their first message
        self._early: deque[tuple[float, _Heard]] = deque()
        self._numbers = 0

    # --- input --------------------------------------------------------------------------------

    def hear(
        self,
        src: str,
        dst: str,
        subject: str,
        reply: str,
        payload: bytes | memoryview,
        t: float,
        how: How = "observed",
        lost: str = "",
        sure: bool = True,
        count: int = 1,
    ) -> None:
        """Decode a message from `src` ("" if unknown) to `dst`, and emit, merge or defer its events.

        `routed` means that it came over a route, so `dst` wanted it. Over other links a server also gets
        messages for its neighbours, and only those for its own groups are emitted. The message is the last of
        `count` similar ones. Undecodable messages are dropped.
        """
        subject, reply = plain(subject), plain(reply) if reply else reply
        message = decode(subject, payload)
        if message is None:
            self.unknown += subject.startswith(PREFIX)
            return
        received = _Heard(src, dst, subject, reply, message, t, how, lost, sure, count)
        if not self._take(received) and self.patience:
            self._early.append((t + self.patience, received))

    @property
    def waiting(self) -> bool:
        """Whether merged or deferred messages are waiting for a call to `flush`."""
        return bool(self._merged or self._early)

    def flush(self, t: float = inf, *, merged: bool = False) -> None:
        """Emit the deferred and merged messages due at `t` (default: all); with `merged`, all merged ones."""
        while self._early and self._early[0][0] <= t:
            self._take(self._early.popleft()[1], last=True)
        for group, pair in {
            (key[0], frozenset(key[2:4])): None
            for key, batch in self._merged.items()
            if merged or batch.due <= t
        }:
            self._flush(group, pair)

    def forget(self, group: str) -> None:
        """Emit a deleted group's merged messages, and drop its state."""
        self._flush(group)
        self.groups.pop(group, None)
        for key in [key for key in self._ways if key[0] == group]:
            del self._ways[key]

    def parted(self, a: str, b: str = "") -> None:
        """Forget the unanswered requests between servers `a` and `b`; without `b`, all to or from `a`."""
        for (_, src, dst), channel in self._ways.items():
            if a in (src, dst) and (not b or b in (src, dst)):
                channel.appends.clear()
                channel.votes.clear()

    def group(self, name: str) -> Group:
        """Return the state of the named group, creating it if it is new."""
        state = self.groups.get(name)
        if state is None:
            state = self.groups[name] = Group(name)
        return state

    # --- reports and advisories ---------------------------------------------------------------

    def claimed(self, group: str, leader: str, term: int, t: float, how: How = "inferred") -> None:
        """Record that `leader` reports leading the group in `term`; emit a Leader event if that is news."""
        state = self.group(group)
        if term >= state.term:
            state.claimed = t
        elif t - max(state.heard, state.asked, state.claimed) > 4 * FRESH:
            state.term = 0  # the later term has been silent for longer than an election takes
        self._leads(state, leader, term, t, how)

    def leaderless(self, group: str, term: int, t: float) -> None:
        """Record that no responding server knows a leader; emit Leader "" unless an append was just seen."""
        state = self.group(group)
        if state.leader and term >= state.term and t - state.heard > FRESH / 2:
            self._leads(state, "", term, t, "inferred")

    def quorum(self, group: str, lost: bool, t: float, how: How, place: str = "") -> None:
        """Emit a Quorum event if the group's quorum changes to `lost`, or back.

        A loss is ignored while enough followers respond to the leader: a partitioned old leader reports only
        on its own side.
        """
        state = self.group(group)
        if lost == state.lost or (lost and state.quorum(t - FRESH)):
            return
        state.lost, state.lost_at = lost, t
        self._flush(group)
        self._tell(Quorum(t=t, source="raft", place=place, how=how, group=group, lost=lost))

    # --- message handlers ---------------------------------------------------------------------

    def _take(self, received: _Heard, last: bool = False) -> bool:
        """Handle a message by its type; return False if its cause may still arrive, so it must be retried.

        With `final`, it is handled as far as possible without waiting.
        """
        message = received.message
        if isinstance(message, Vote):
            self._vote(received, message)
        elif isinstance(message, Append):
            return self._append(received, message, last)
        elif isinstance(message, Proposal):
            self._propose(received, message)
        else:
            return self._answer(received, message, last)
        return True

    def _vote(self, received: _Heard, vote: Vote) -> None:
        """Emit a "vote" event; for a later term, also advance the group's term and clear its leader."""
        name, candidate = received.subject.split(".", 2)[2], self._name(vote.candidate)
        group = self.group(name)
        self._inbox(received.reply, name, candidate)
        if not _gets(group, candidate, received):
            return
        rpc, dst = self._number(), received.dst
        self._way(name, candidate, dst).votes.append((rpc, vote.term))
        self._flush(name)
        self._one(
            _Told(received, name, "vote", candidate, dst, vote.term, rpc, vote.last_index, vote.last_term)
        )
        if not received.lost and vote.term > group.term:
            group.asked = received.t
            group.granted.clear()
            if group.leader:
                group.before = (group.leader, group.term)
                self._leads(group, "", vote.term, received.t, received.how)
            group.term = vote.term
        self._retry(received.reply)

    def _append(self, received: _Heard, append: Append, final: bool) -> bool:
        """Emit or merge an "append" or "catchup" event, and update the group's peers and leader.

        Returns False if the message must wait for its catch-up inbox or for the sender's votes, else True.
        """
        leader = self._name(append.leader)
        kind: What = "append"
        if received.subject.startswith(PREFIX + "CR."):
            inbox = self._inboxes.get(received.subject)
            if inbox is None:
                self.unknown += final or not self.patience
                return False
            (name, follower), kind = inbox, "catchup"
            if follower != received.dst:
                return True
        else:
            name = received.subject.split(".", 2)[2]
        group = self.group(name)
        if kind == "catchup":
            leader = received.src or group.leader or leader  # a catch-up names the entry's original leader
        self._inbox(received.reply, name, leader)
        if len(append.peers) > 1 and not received.lost and append.term >= group.term and kind == "append":
            group.peers = frozenset(self._name(peer) for peer in append.peers)
        if not _gets(group, leader, received):
            return True
        electing = append.term == group.term and not group.leader and received.t - group.asked < FRESH
        if electing and leader not in group.granted and self.patience and not final:
            return False  # it leads, so it won a vote that we have yet to receive
        rpc, channel = self._number(), self._way(name, leader, received.dst)
        channel.appends.append((rpc, append.prev_index, append.last))
        progress = (append.term, append.commit)
        idle = not append.entries and channel.said == progress
        channel.said = progress
        _, term, commit, last_term, index, entries, ops, _ = append
        record = _Told(
            received, name, kind, leader, received.dst, term, rpc, index, last_term, commit, entries, ops
        )
        self._put(record, channel.pace, idle)
        if not received.lost:
            self._led(group, leader, append, received)
        self._retry(received.reply)
        return True

    def _led(self, group: Group, leader: str, append: Append, received: _Heard) -> None:
        """Update a group's leader, term and commit from an append; emit any Leader or Quorum change."""
        same_leader = not group.leader and (leader, append.term) == group.before
        if same_leader and received.t - group.asked > FRESH - 1:
            group.term = append.term  # the election came to nothing
        if append.term < group.term:
            return
        group.heard = max(group.heard, received.t)
        self._leads(group, leader, append.term, received.t, received.how)
        if append.commit > group.commit:
            group.commit = append.commit
            if group.lost and received.t > group.lost_at:
                self.quorum(group.name, False, received.t, received.how, leader)

    def _answer(self, received: _Heard, message: Voted | Appended, final: bool) -> bool:
        """Match a vote or append response to its request, emit its event, and update the group.

        Returns False if its inbox is unknown or its request may still arrive, else True.
        """
        inbox = self._inboxes.get(received.subject)
        if inbox is None:
            self.unknown += final or not self.patience
            return False
        name, requester = inbox
        if requester != received.dst:
            return True
        a = self._name(message.voter if isinstance(message, Voted) else message.peer)
        channel = self._way(name, requester, a)
        rpc = _voted(channel, message) if isinstance(message, Voted) else _appended(channel, message)
        if not rpc and not final and self.patience:
            return False
        if isinstance(message, Voted):
            self._flush(name)
            self._one(_Told(received, name, "voted", a, requester, message.term, rpc, 0, ok=message.granted))
            if message.granted and message.term == self.group(name).term:
                self.group(name).granted.add(requester)
                self._retry(f"{PREFIX}AE.{name}")
            return True
        if received.reply.startswith(PREFIX + "CR."):
            self._inbox(received.reply, name, a)  # the follower's inbox for catch-up entries
        idle = message.ok and channel.stored == message.last
        channel.stored = message.last
        record = _Told(
            received, name, "appended", a, requester, message.term, rpc, message.last, ok=message.ok
        )
        self._put(record, channel.pace, idle)
        group = self.group(name)
        if message.ok and requester == group.leader and not received.lost:
            group.answered[a] = received.t
            if group.lost and group.quorum(group.lost_at + WINDOW):
                self.quorum(name, False, received.t, "inferred", requester)
        return True

    def _propose(self, received: _Heard, proposal: Proposal) -> None:
        """Emit or merge a "propose" event, if the sender is known and the receiver may be the leader."""
        name = received.subject.split(".", 2)[2]
        group = self.group(name)
        if received.src and received.dst == (group.leader or received.dst):
            record = _Told(
                received, name, "propose", received.src, received.dst, 0, "", 0, ops=(proposal.op,)
            )
            self._put(record, self._way(name, received.dst, received.src).pace, False)

    def _leads(self, group: Group, leader: str, term: int, t: float, how: How) -> None:
        """Set a group's leader ("" for none) and term, and emit a Leader event, unless outdated or known."""
        settled = bool(group.leader) if leader else not group.leader
        if term < group.term or (settled and (term == group.term or not leader)):
            return
        group.leader, group.term = leader, term
        group.answered.clear()
        self._flush(group.name)
        self._tell(
            Leader(t=t, source="raft", place=leader, how=how, group=group.name, leader=leader, term=term)
        )

    def _retry(self, subject: str) -> None:
        """Handle the deferred messages on `subject` again; those that must still wait stay deferred."""
        if not self._early:
            return
        waiting = [item for item in self._early if item[1].subject == subject]
        if waiting:
            self._early = deque(item for item in self._early if item[1].subject != subject)
            for item in waiting:
                if not self._take(item[1]):
                    self._early.append(item)

    # --- inboxes and channels -----------------------------------------------------------------

    def _inbox(self, inbox: str, group: str, owner: str) -> None:
        """Remember which group and server a $NRG reply inbox belongs to; other subjects are ignored."""
        if not inbox.startswith(PREFIX):
            return
        self._inboxes[inbox] = (group, owner)
        self._inboxes.move_to_end(inbox)
        if len(self._inboxes) > INBOXES:
            self._inboxes.popitem(last=False)

    def _way(self, group: str, a: str, b: str) -> _Way:
        """Return the channel for requests from `a` to `b` in a group, creating it if it is new."""
        channel = self._ways.get((group, a, b))
        if channel is None:
            reverse = self._ways.get((group, b, a))
            channel = self._ways[group, a, b] = _Way(reverse.pace if reverse else _Pace())
        return channel

    def _number(self) -> str:
        """Return a new rpc id: the next integer, as a string."""
        self._numbers += 1
        return str(self._numbers)

    # --- output -------------------------------------------------------------------------------

    def _put(self, record: _Told, rate: _Pace, idle: bool) -> None:
        """Emit a record now, or merge it for later if the rate is high or it is `idle` among many groups.

        `idle` means that the message carries nothing new.
        """
        t, count = record.heard.t, record.heard.count
        fast = rate.quick(t, count if record.what in ("append", "catchup") else 0) or count > 1
        if fast or (idle and len(self.groups) > MANY and record.group != META):
            self.told += count
            key = (record.group, record.what, record.a, record.b, record.heard.lost, record.entries > 0)
            due = t + (WINDOW if fast else LULL)
            merged = self._merged.get(key)
            if merged is None:
                self._merged[key] = _Merged(due, count, record)
            else:
                merged.due = min(merged.due, due)
                merged.count += count
                merged.last = record
            return
        if self._merged:
            self._flush(record.group, frozenset((record.a, record.b)))
        self._one(record)

    def _flush(self, group: str, pair: frozenset[str] | None = None) -> None:
        """Emit the merged messages of a group, or of one pair of its servers: requests, then responses."""
        keys = [k for k in self._merged if k[0] == group and (pair is None or {k[2], k[3]} == pair)]
        for key in sorted(keys, key=lambda k: (k[1] == "appended", self._merged[k].last.heard.t)):
            merged = self._merged.pop(key)
            self._tell(_event(merged.last, merged.count))

    def _one(self, record: _Told) -> None:
        """Emit one record as a Raft event, and count it."""
        self.told += 1
        self._tell(_event(record, 1))


def _event(record: _Told, count: int) -> Raft:
    """Return the Raft event for a record that represents `count` messages."""
    received = record.heard
    return Raft(
        t=received.t,
        source="raft",
        place=record.a,
        how=received.how,
        group=record.group,
        what=record.what,
        a=record.a,
        b=record.b,
        term=record.term,
        rpc=record.rpc,
        index=record.index,
        last_term=record.last_term,
        commit=record.commit,
        entries=record.entries,
        ops=list(record.ops),
        ok=record.ok,
        count=count,
        lost=received.lost,
    )


def _gets(group: Group, sender: str, received: _Heard) -> bool:
    """Return whether a request from `sender` to the group is meant for the server that received it."""
    peers, dst = group.peers, received.dst
    unsure = peers and not received.sure and group.name != META  # every server is in the meta group
    return dst != sender and (not unsure or dst in peers or sender not in peers)


def _voted(channel: _Way, message: Voted) -> str:
    """Remove the open vote request with the response's term, else the newest; return its rpc, or ""."""
    for i, (rpc, term) in enumerate(channel.votes):
        if term == message.term:
            del channel.votes[i]
            return rpc
    return channel.votes.pop()[0] if channel.votes else ""


def _appended(channel: _Way, message: Appended) -> str:
    """Remove the open append that a response answers, and all older ones; return its rpc, or ""."""
    pending = channel.appends
    if not message.ok:
        return pending.popleft()[0] if pending else ""
    for i, (_, prev, last) in enumerate(pending):
        # An entry that the follower already has is confirmed with the previous index.
        if message.last == last or (message.last == prev and i == 0):
            for _ in range(i):
                pending.popleft()
            return pending.popleft()[0]
    return ""
