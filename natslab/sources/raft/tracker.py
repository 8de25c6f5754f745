"""Turn the RAFT messages between a lab's servers into events in causal order.

A request is emitted before its responses, which carry the same `rpc`. A response does not name its group: its
subject is the inbox that the request named. Responses arrive in the order of the requests, but some requests
get none (those that a server ignores while it catches up).

An idle group sends one heartbeat a second to each follower. These are emitted singly, because their absence
is what leads to an election; with more than MANY_GROUPS groups they are merged, except the meta group's.
Under load (more than MAX_PER_WINDOW appends in WINDOW between two servers in one group) everything but
votes is merged, with exact counts.
"""

from __future__ import annotations

from collections import OrderedDict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from math import inf
from typing import Literal, TypeAlias

from natslab.servers.proxy.sampling import MAX_PER_WINDOW, WINDOW
from natslab.sources.raft.codec import (
    PREFIX,
    Append,
    AppendResponse,
    Message,
    Proposal,
    VoteRequest,
    VoteResponse,
    decode,
    strip_gateway_prefix,
)
from natslab.tape.event import How, Leader, Quorum, Raft

META = "_meta_"
MANY_GROUPS = 20  # above this, heartbeats are merged
HEARTBEAT_WINDOW = 5.0  # seconds in which the heartbeats of many groups are merged
REORDER_WAIT = 0.05  # seconds that a response waits for its request, if they arrive on two connections
FRESH = 3.0  # seconds; heartbeats come every second
MAX_OPEN_REQUESTS = 4_096  # unanswered requests between two servers in one group
MAX_INBOXES = 8_192

MessageKind: TypeAlias = Literal["vote", "voted", "append", "appended", "catchup", "propose"]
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
    appended_at: float = -1e9  # time of the last append in this term
    claimed_at: float = -1e9  # when a server last reported leading in this term
    previous: tuple[str, int] = ("", 0)  # leader and term before the last vote request
    vote_at: float = -1e9  # time of that vote request
    granted: set[str] = field(default_factory=set)  # candidates granted a vote in this term
    vote_terms: dict[str, int] = field(default_factory=dict)  # by server, of its latest vote request
    # follower -> time of its last successful append
    responded_at: dict[str, float] = field(default_factory=dict)
    lost: bool = False  # the quorum is lost
    changed_at: float = -1e9  # when the quorum was last lost or regained

    def can_keep_leader(self) -> bool:
        """Return whether the leader and a quorum have heard of no later term."""
        needed = self.needed or len(self.peers) // 2 + 1
        size = len(self.peers) or 2 * needed - 1
        ahead = {name for name, term in self.vote_terms.items() if term > self.term}
        return bool(self.leader) and self.leader not in ahead and size - len(ahead) >= needed

    def has_quorum(self, since: float) -> bool:
        """Return whether the group has a leader, and enough followers responded to it after `since`.

        False if the quorum size is 1 or unknown.
        """
        needed = self.needed or len(self.peers) // 2 + 1
        alive = sum(t > since for name, t in self.responded_at.items() if name != self.leader)
        return bool(self.leader) and needed > 1 and alive + 1 >= needed


@dataclass(slots=True)
class _AppendRate:
    """The rate of appends between two servers in one group."""

    since: float = 0.0
    count: int = 0  # appends since then
    fast: bool = False

    def count_appends(self, t: float, appends: int) -> bool:
        """Count `appends` at time `t`; return whether the rate is too high to emit them singly.

        It is too high above MAX_PER_WINDOW in this window or the one just before.
        """
        if not 0 <= t - self.since < WINDOW:
            self.fast = self.count > MAX_PER_WINDOW and t - self.since < 2 * WINDOW
            self.since, self.count = t, 0
        self.count += appends
        return self.fast or self.count > MAX_PER_WINDOW


@dataclass(slots=True)
class _Channel:
    """One server's unanswered requests to another in one group, oldest first."""

    rate: _AppendRate  # of both directions
    # (rpc, index before the append, index after it)
    appends: deque[tuple[str, int, int]] = field(default_factory=lambda: deque(maxlen=MAX_OPEN_REQUESTS))
    votes: deque[tuple[str, int]] = field(default_factory=lambda: deque(maxlen=8))  # rpc, term
    last_append: tuple[int, int] = (0, 0)  # term and commit of the last append
    stored: int = 0  # the index in the last response


@dataclass(slots=True)
class _Received:
    """A decoded RAFT message, with its sender, receiver and how it was observed."""

    src: str
    dst: str
    subject: str
    reply: str
    message: Message
    t: float
    how: How
    lost: str
    routed: bool
    count: int  # how many similar messages it represents; it is the last of them


@dataclass(slots=True)
class _Record:
    """The fields of a future Raft event, and the received message that it stems from."""

    received: _Received
    group: str
    what: MessageKind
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
    last: _Record


class RaftTracker:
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
        self.reorder_wait = reorder_wait
        self.emitted = 0  # messages that became events, singly or merged
        self.unknown = 0  # messages that were unreadable or of an unknown group
        self._emit = emit
        self._name = name
        self._inboxes: OrderedDict[str, tuple[str, str]] = OrderedDict()  # inbox -> (group, owner)
        self._channels: dict[tuple[str, str, str], _Channel] = {}  # group, from, to
        self._merged: dict[_Key, _Merged] = {}  # in order of their first message
        self._deferred: deque[tuple[float, _Received]] = deque()
        self._last_rpc = 0

    # --- input --------------------------------------------------------------------------------

    def receive(
        self,
        src: str,
        dst: str,
        subject: str,
        reply: str,
        payload: bytes | memoryview,
        t: float,
        how: How = "observed",
        lost: str = "",
        routed: bool = True,
        count: int = 1,
    ) -> None:
        """Decode a message from `src` ("" if unknown) to `dst`, and emit, merge or defer its events.

        `routed` means that it came over a route, so `dst` wanted it. Over other links a server also gets
        messages for its neighbours, and only those for its own groups are emitted. The message is the last of
        `count` similar ones. Undecodable messages are dropped; those on $NRG are counted in `unknown`.
        """
        subject, reply = strip_gateway_prefix(subject), strip_gateway_prefix(reply) if reply else reply
        message = decode(subject, payload)
        if message is None:
            self.unknown += subject.startswith(PREFIX)
            return
        received = _Received(src, dst, subject, reply, message, t, how, lost, routed, count)
        if not self._dispatch(received) and self.reorder_wait:
            self._deferred.append((t + self.reorder_wait, received))

    @property
    def waiting(self) -> bool:
        """Whether merged or deferred messages are waiting for a call to `flush`."""
        return bool(self._merged or self._deferred)

    def flush(self, t: float = inf, *, merged: bool = False) -> None:
        """Emit the deferred and merged messages due at `t` (default: all); with `merged`, all merged ones."""
        while self._deferred and self._deferred[0][0] <= t:
            self._dispatch(self._deferred.popleft()[1], final=True)
        for group, pair in {
            (key[0], frozenset(key[2:4])): None
            for key, batch in self._merged.items()
            if merged or batch.due <= t
        }:
            self._flush_merged(group, pair)

    def forget(self, group: str) -> None:
        """Emit a deleted group's merged messages, and drop its state."""
        self._flush_merged(group)
        self.groups.pop(group, None)
        for key in [key for key in self._channels if key[0] == group]:
            del self._channels[key]

    def drop_requests(self, a: str, b: str = "") -> None:
        """Forget the unanswered requests between servers `a` and `b`; without `b`, all to or from `a`."""
        for (_, src, dst), channel in self._channels.items():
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

    def report_leader(self, group: str, leader: str, term: int, t: float, how: How = "inferred") -> None:
        """Record that `leader` reports leading the group in `term`; emit a Leader event if that is news.

        An older term is accepted only after the later one has been silent for longer than an election takes.
        """
        state = self.group(group)
        if term >= state.term:
            state.claimed_at = t
        elif t - max(state.appended_at, state.vote_at, state.claimed_at) > 4 * FRESH:
            state.term = 0  # the later term has been silent for longer than an election takes
            state.vote_terms.clear()
        self._set_leader(state, leader, term, t, how)

    def report_leaderless(self, group: str, term: int, t: float) -> None:
        """Record that no responding server knows a leader; emit Leader "" unless an append was just seen.

        Nothing is emitted either if the group already has no leader, or `term` is outdated.
        """
        state = self.group(group)
        if state.leader and term >= state.term and t - state.appended_at > FRESH / 2:
            self._set_leader(state, "", term, t, "inferred")

    def report_quorum(self, group: str, lost: bool, t: float, how: How, place: str = "") -> None:
        """Emit a Quorum event if the group's quorum changes to `lost`, or back.

        A loss is ignored while enough followers respond to the leader: a partitioned old leader reports only
        on its own side. It is also ignored just after a recovery: a leader that steps down for a returning
        follower's election still reports the old loss. A change emits the group's merged messages first.
        """
        state = self.group(group)
        if lost == state.lost or (lost and (state.has_quorum(t - FRESH) or t - state.changed_at < FRESH)):
            return
        state.lost, state.changed_at = lost, t
        self._flush_merged(group)
        self._emit(Quorum(t=t, source="raft", place=place, how=how, group=group, lost=lost))

    # --- message handlers ---------------------------------------------------------------------

    def _dispatch(self, received: _Received, final: bool = False) -> bool:
        """Handle a message by its type; return False if its cause may still arrive, so it must be retried.

        With `final`, it is handled as far as possible without waiting.
        """
        message = received.message
        if isinstance(message, VoteRequest):
            self._handle_vote_request(received, message)
        elif isinstance(message, Append):
            return self._handle_append(received, message, final)
        elif isinstance(message, Proposal):
            self._handle_proposal(received, message)
        else:
            return self._handle_response(received, message, final)
        return True

    def _handle_vote_request(self, received: _Received, vote: VoteRequest) -> None:
        """Emit a "vote" event; if its term deposes the leader, also advance the group's term.

        Registers the reply inbox, and stops there if the receiver is not an addressee. Otherwise it also
        records the open request, emits merged messages first, and retries deferred responses.
        """
        name, candidate = received.subject.split(".", 2)[2], self._name(vote.candidate)
        group = self.group(name)
        self._register_inbox(received.reply, name, candidate)
        if not _is_addressee(group, candidate, received):
            return
        rpc, dst = self._next_rpc(), received.dst
        self._channel(name, candidate, dst).votes.append((rpc, vote.term))
        self._flush_merged(name)
        self._emit_single(
            _Record(received, name, "vote", candidate, dst, vote.term, rpc, vote.last_index, vote.last_term)
        )
        if not received.lost:
            group.vote_terms.update({candidate: vote.term, dst: vote.term})
        if not received.lost and vote.term > group.term and not group.can_keep_leader():
            group.vote_at = received.t
            group.granted.clear()
            if group.leader:
                group.previous = (group.leader, group.term)
                self._set_leader(group, "", vote.term, received.t, received.how)
            group.term = vote.term
        self._retry(received.reply)

    def _handle_append(self, received: _Received, append: Append, final: bool) -> bool:
        """Emit or merge an "append" or "catchup" event, and update the group's peers and leader.

        Returns False if the message must wait for its catch-up inbox or for the sender's votes, else True.
        Also registers the reply inbox, records the open request and retries deferred responses. Nothing is
        emitted for a message that is meant for another server.
        """
        leader = self._name(append.leader)
        kind: MessageKind = "append"
        if received.subject.startswith(PREFIX + "CR."):
            inbox = self._inboxes.get(received.subject)
            if inbox is None:
                self.unknown += final or not self.reorder_wait
                return False
            (name, follower), kind = inbox, "catchup"
            if follower != received.dst:
                return True
        else:
            name = received.subject.split(".", 2)[2]
        group = self.group(name)
        if kind == "catchup":
            leader = received.src or group.leader or leader  # a catch-up names the entry's original leader
        self._register_inbox(received.reply, name, leader)
        if len(append.peers) > 1 and not received.lost and append.term >= group.term and kind == "append":
            group.peers = frozenset(self._name(peer) for peer in append.peers)
        if not _is_addressee(group, leader, received):
            return True
        electing = append.term == group.term and not group.leader and received.t - group.vote_at < FRESH
        if electing and leader not in group.granted and self.reorder_wait and not final:
            return False  # it leads, so it won a vote that we have yet to receive
        rpc, channel = self._next_rpc(), self._channel(name, leader, received.dst)
        channel.appends.append((rpc, append.prev_index, append.last))
        progress = (append.term, append.commit)
        idle = not append.entries and channel.last_append == progress
        channel.last_append = progress
        _, term, commit, last_term, index, entries, ops, _ = append
        record = _Record(
            received, name, kind, leader, received.dst, term, rpc, index, last_term, commit, entries, ops
        )
        self._emit_or_merge(record, channel.rate, idle)
        if not received.lost:
            self._apply_append(group, leader, append, received)
        self._retry(received.reply)
        return True

    def _apply_append(self, group: Group, leader: str, append: Append, received: _Received) -> None:
        """Update a group's leader, term and commit from an append; emit any Leader or Quorum change.

        An append of an earlier term is ignored, unless it is the previous leader's after a failed election.
        """
        same_leader = not group.leader and (leader, append.term) == group.previous
        if same_leader and received.t - group.vote_at > FRESH - 1:
            group.term = append.term  # the election came to nothing
        if append.term < group.term:
            return
        group.appended_at = max(group.appended_at, received.t)
        self._set_leader(group, leader, append.term, received.t, received.how)
        if append.commit > group.commit:
            group.commit = append.commit
            if group.lost and received.t > group.changed_at:
                self.report_quorum(group.name, False, received.t, received.how, leader)

    def _handle_response(
        self, received: _Received, message: VoteResponse | AppendResponse, final: bool
    ) -> bool:
        """Match a vote or append response to its request, emit its event, and update the group.

        Returns False if its inbox is unknown or its request may still arrive, else True. The request is
        removed from the open ones. A granted vote retries deferred appends, and a successful append may emit
        a regained Quorum. A response meant for another server is ignored.
        """
        inbox = self._inboxes.get(received.subject)
        if inbox is None:
            self.unknown += final or not self.reorder_wait
            return False
        name, requester = inbox
        if requester != received.dst:
            return True
        a = self._name(message.voter if isinstance(message, VoteResponse) else message.peer)
        channel = self._channel(name, requester, a)
        rpc = (
            _pop_vote_request(channel, message)
            if isinstance(message, VoteResponse)
            else _pop_append_request(channel, message)
        )
        if not rpc and not final and self.reorder_wait:
            return False
        if isinstance(message, VoteResponse):
            self._flush_merged(name)
            self._emit_single(
                _Record(received, name, "voted", a, requester, message.term, rpc, 0, ok=message.granted)
            )
            if message.granted and message.term == self.group(name).term:
                self.group(name).granted.add(requester)
                self._retry(f"{PREFIX}AE.{name}")
            return True
        if received.reply.startswith(PREFIX + "CR."):
            self._register_inbox(received.reply, name, a)  # the follower's inbox for catch-up entries
        idle = message.ok and channel.stored == message.last
        channel.stored = message.last
        record = _Record(
            received, name, "appended", a, requester, message.term, rpc, message.last, ok=message.ok
        )
        self._emit_or_merge(record, channel.rate, idle)
        group = self.group(name)
        if message.ok and requester == group.leader and not received.lost:
            group.responded_at[a] = received.t
            if group.lost and group.has_quorum(group.changed_at + WINDOW):
                self.report_quorum(name, False, received.t, "inferred", requester)
        return True

    def _handle_proposal(self, received: _Received, proposal: Proposal) -> None:
        """Emit or merge a "propose" event, if the sender is known and the receiver may be the leader."""
        name = received.subject.split(".", 2)[2]
        group = self.group(name)
        if received.src and received.dst == (group.leader or received.dst):
            record = _Record(
                received, name, "propose", received.src, received.dst, 0, "", 0, ops=(proposal.op,)
            )
            self._emit_or_merge(record, self._channel(name, received.dst, received.src).rate, False)

    def _set_leader(self, group: Group, leader: str, term: int, t: float, how: How) -> None:
        """Set a group's leader ("" for none) and term, and emit a Leader event, unless outdated or known.

        A change also clears `responded_at`, and emits the group's merged messages first.
        """
        settled = bool(group.leader) if leader else not group.leader
        if term < group.term or (settled and (term == group.term or not leader)):
            return
        group.leader, group.term = leader, term
        group.responded_at.clear()
        self._flush_merged(group.name)
        self._emit(
            Leader(t=t, source="raft", place=leader, how=how, group=group.name, leader=leader, term=term)
        )

    def _retry(self, subject: str) -> None:
        """Handle the deferred messages on `subject` again; those that must still wait stay deferred."""
        if not self._deferred:
            return
        waiting = [item for item in self._deferred if item[1].subject == subject]
        if waiting:
            self._deferred = deque(item for item in self._deferred if item[1].subject != subject)
            for item in waiting:
                if not self._dispatch(item[1]):
                    self._deferred.append(item)

    # --- inboxes and channels -----------------------------------------------------------------

    def _register_inbox(self, inbox: str, group: str, owner: str) -> None:
        """Remember which group and server a $NRG reply inbox belongs to; other subjects are ignored.

        Only the latest MAX_INBOXES are kept.
        """
        if not inbox.startswith(PREFIX):
            return
        self._inboxes[inbox] = (group, owner)
        self._inboxes.move_to_end(inbox)
        if len(self._inboxes) > MAX_INBOXES:
            self._inboxes.popitem(last=False)

    def _channel(self, group: str, a: str, b: str) -> _Channel:
        """Return the channel for requests from `a` to `b` in a group, creating it if it is new."""
        channel = self._channels.get((group, a, b))
        if channel is None:
            reverse = self._channels.get((group, b, a))
            channel = self._channels[group, a, b] = _Channel(reverse.rate if reverse else _AppendRate())
        return channel

    def _next_rpc(self) -> str:
        """Return a new rpc id: the next integer, as a string."""
        self._last_rpc += 1
        return str(self._last_rpc)

    # --- output -------------------------------------------------------------------------------

    def _emit_or_merge(self, record: _Record, rate: _AppendRate, idle: bool) -> None:
        """Emit a record now, or merge it for later if the rate is high or it is `idle` among many groups.

        `idle` means that the message carries nothing new. Every record counts towards `emitted`, but only
        appends and catch-ups towards `rate`. One that represents several messages is always merged. An
        unmerged one is emitted after the pair's merged messages.
        """
        t, count = record.received.t, record.received.count
        fast = rate.count_appends(t, count if record.what in ("append", "catchup") else 0) or count > 1
        if fast or (idle and len(self.groups) > MANY_GROUPS and record.group != META):
            self.emitted += count
            key = (record.group, record.what, record.a, record.b, record.received.lost, record.entries > 0)
            due = t + (WINDOW if fast else HEARTBEAT_WINDOW)
            merged = self._merged.get(key)
            if merged is None:
                self._merged[key] = _Merged(due, count, record)
            else:
                merged.due = min(merged.due, due)
                merged.count += count
                merged.last = record
            return
        if self._merged:
            self._flush_merged(record.group, frozenset((record.a, record.b)))
        self._emit_single(record)

    def _flush_merged(self, group: str, pair: frozenset[str] | None = None) -> None:
        """Emit the merged messages of a group, or of one pair of its servers: requests, then responses."""
        keys = [k for k in self._merged if k[0] == group and (pair is None or {k[2], k[3]} == pair)]
        for key in sorted(keys, key=lambda k: (k[1] == "appended", self._merged[k].last.received.t)):
            merged = self._merged.pop(key)
            self._emit(_make_event(merged.last, merged.count))

    def _emit_single(self, record: _Record) -> None:
        """Emit one record as a Raft event, and count it."""
        self.emitted += 1
        self._emit(_make_event(record, 1))


def _make_event(record: _Record, count: int) -> Raft:
    """Return the Raft event for a record that represents `count` messages."""
    received = record.received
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


def _is_addressee(group: Group, sender: str, received: _Received) -> bool:
    """Return whether a request from `sender` to the group is meant for the server that received it."""
    peers, dst = group.peers, received.dst
    unsure = peers and not received.routed and group.name != META  # every server is in the meta group
    return dst != sender and (not unsure or dst in peers or sender not in peers)


def _pop_vote_request(channel: _Channel, message: VoteResponse) -> str:
    """Remove the open vote request with the response's term, else the newest; return its rpc, or ""."""
    for i, (rpc, term) in enumerate(channel.votes):
        if term == message.term:
            del channel.votes[i]
            return rpc
    return channel.votes.pop()[0] if channel.votes else ""


def _pop_append_request(channel: _Channel, message: AppendResponse) -> str:
    """Remove the open append that a response answers, and all older ones; return its rpc, or "".

    A failed response answers the oldest one.
    """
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
