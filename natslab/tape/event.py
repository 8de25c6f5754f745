"""The classes of the events on a tape. `natslab.events` exports them, and describes their conventions."""

from __future__ import annotations

import zlib
from typing import Any, Literal, TypeAlias

import msgspec

#: The server's reasons for terminating a delivery whose message has left the stream.
REMOVAL_REASONS = ("Unacknowledged message was deleted", "Message deleted by stream limits")
#: The characters that the tape keeps of an ack's body, or of a reason in the Snap "announced".
MAX_ACK_BODY = 256

#: Pseudo-sids in the "traffic" Snap: the messages that a connection sent, and those to all its inboxes.
SENT, INBOXES = 0, -1
#: `Conn.why` of a connection that already existed when natslab first polled it.
FOUND = "was there"

#: `Conn.why` of a program's connection that its server has closed. The program may then open another.
HUNG_UP = "the server closed the connection"

#: `Drop.why` of a stream's newest messages that a crash has lost. Later messages reuse their sequences.
LOST = "lost"
#: `Drop.why` of sequences that never had a message, and of those of which that is unknown.
SKIPPED, ABSENT = "skipped", "absent"

#: `Ack.client` of the nak with which `explore` skips a consumer's ack wait.
SKIPPED_WAIT = "skipped wait"

#: The prefixes of the consumers through which the server feeds a source or a mirror.
COPYING_CONSUMERS = ("JS_SRC_", "JS_MIRROR_")

#: The Snap "leafz" lists so many subjects of a connection at most.
MAX_LEAF_SUBJECTS = 100

#: `Many.first` names so many subjects at most.
MAX_BATCH_SAMPLES = 3

#: Few programs wait fewer seconds for a reply. The protocol does not show their timeouts.
SHORTEST_TIMEOUT = 0.2

How: TypeAlias = Literal["observed", "inferred"]


class Base(msgspec.Struct, kw_only=True, omit_defaults=True, tag_field="kind", gc=False):
    """The fields of every event.

    Attributes
    ----------
    n: its number on the tape, from 1, in the order of arrival: `t` may go backwards.
    t: seconds since the tape began; the server's timestamp if it gave one (same machine, same clock).
    source: the name of the event source that appended it.
    place: the server or client at which it happened.
    how: "observed", or "inferred" from other evidence.
    """

    n: int = 0
    t: float = 0.0
    source: str = ""
    place: str = ""
    how: How = "observed"


class Server(Base, tag="server", kw_only=True, omit_defaults=True):
    """A server changed state.

    Attributes
    ----------
    name: the server's name.
    state: its new state.
    version: its nats-server version, if known.
    why: the reason for the change, such as "killed".
    cluster: the name of its cluster; "" for a standalone server.
    domain: its JetStream domain; "" if it has none.
    jetstream: whether it has JetStream, and so a vote in its meta group; None if unknown.
    supercluster: the first of the clusters that gateways join with its own; "" if unknown or standalone.
    """

    name: str
    state: Literal["starting", "up", "down", "frozen", "lame duck", "removed"]
    version: str = ""
    why: str = ""
    cluster: str = ""
    domain: str = ""
    jetstream: bool | None = None
    supercluster: str = ""


class Link(Base, tag="link", kw_only=True, omit_defaults=True):
    """A link between two servers was created, changed or removed. Each pair has one link.

    Attributes
    ----------
    a: one server: the earlier in the lab's order for a route or gateway, the leaf for a leafnode link.
    b: the other server; the hub of a leafnode link.
    type: the kind of connection that it carries.
    state: "open", the fault applied to it, or "removed".
    delay: the added seconds in each direction, while it is delayed.
    connected: whether the two servers are connected through it now.
    why: why they are not, such as "n2 is down".
    """

    a: str
    b: str
    type: Literal["route", "gateway", "leafnode"] = "route"
    state: Literal["open", "cut", "held", "delayed", "removed"] = "open"
    delay: float = 0.0
    connected: bool = False
    why: str = ""


class Conn(Base, tag="conn", kw_only=True, omit_defaults=True):
    """A client connected to the server `place`, lost its connection, or closed it.

    Attributes
    ----------
    client: the client's label.
    no: its number in the lab; 0 for an external client.
    cid: the server's connection id; 0 if unknown.
    account: the name of its account.
    state: the connection's new state.
    why: the reason for the change, if known.
    program: the label of its program, if its own label is not that with or without +2, +3 and so on.
    alias: for a snippet's connection that has a name, its numbered name, such as snippet2 or snippet2+2.
    """

    client: str
    no: int = 0
    cid: int = 0
    account: str = ""
    state: Literal["open", "lost", "closed"] = "open"
    why: str = ""
    program: str = ""
    alias: str = ""


class Sub(Base, tag="sub", kw_only=True, omit_defaults=True):
    """A subscription began or ended. `client` and `sid` identify it.

    Attributes
    ----------
    client: the subscriber's label.
    sid: the subscription id on that connection.
    subject: the subject or wildcard pattern.
    queue: the queue group, or "".
    state: whether it began ("open") or ended ("closed").
    limit: the number of messages after which it ends by itself; 0 for no limit.
    """

    client: str
    sid: int
    subject: str
    queue: str = ""
    state: Literal["open", "closed"] = "open"
    limit: int = 0


class Pub(Base, tag="pub", kw_only=True, omit_defaults=True):
    """One of the lab's clients published a message.

    Attributes
    ----------
    id: the message's id, which later events about it repeat.
    client: the publisher's label.
    subject: the subject as published.
    reply: the reply subject, or "".
    size: the payload's size in bytes.
    payload: its first 256 bytes at most; 4096 in a run of `explore`.
    headers: the headers as (name, value) pairs.
    traced: whether the server reports its route, as `Hop` events.
    timeout: the seconds that the requester waits for a reply; 0 if this is not a request, and -1 for a
        program's request, whose timeout the protocol does not reveal.
    dry: whether it is only traced, and neither delivered nor stored.
    """

    id: str
    client: str
    subject: str
    reply: str = ""
    size: int = 0
    payload: bytes = b""
    headers: list[tuple[str, str]] = []
    traced: bool = False
    timeout: float = 0.0
    dry: bool = False


class Recv(Base, tag="recv", kw_only=True, omit_defaults=True):
    """One of the lab's clients received a message.

    Attributes
    ----------
    id: the message's id; "" if it carried none.
    client: the subscriber's label.
    sid: the id of the subscription that received it.
    subject: the message's subject.
    pattern: the subscription's subject or wildcard pattern.
    queue: the subscription's queue group, or "".
    reply: the reply subject, or "".
    size: the payload's size in bytes.
    status: the code of a status message, such as "503", or "".
    """

    id: str
    client: str
    sid: int
    subject: str
    pattern: str = ""
    queue: str = ""
    reply: str = ""
    size: int = 0
    status: str = ""


class Many(Base, tag="many", kw_only=True, omit_defaults=True):
    """Exact totals of a client's messages in a time window, in place of `Pub` or `Recv` events at high rates.

    Attributes
    ----------
    client: the client's label.
    way: whether it published ("pub") or received ("recv") them.
    subject: the subject as published; for "recv" the subscription's pattern.
    sid: the subscription's id, for "recv".
    queue: the subscription's queue group, for "recv".
    count: the number of messages.
    bytes: their total size.
    since: the start of the window in tape seconds; it ends at `t`.
    first: the subjects of the first few messages.
    """

    client: str
    way: Literal["pub", "recv"]
    subject: str
    sid: int = 0
    queue: str = ""
    count: int = 0
    bytes: int = 0
    since: float = 0.0
    first: list[str] = []


class Hop(Base, tag="hop", kw_only=True, omit_defaults=True):
    """One step of a traced message inside the server `place` (ADR-41, message tracing).

    Attributes
    ----------
    id: the message's id.
    step: ingress ("in"), subject mapping, account export or import, storing, or egress.
    via: the kind of connection: client, route, gateway, leafnode, system, jetstream or account.
    cid: the server's id of that connection.
    client: the sender or receiver; a server's name if `via` is a link between servers.
    account: the account that the server names for this step.
    subject: the subject as it arrived, or as it left this step.
    sub: for egress, the pattern of the subscription that matched.
    queue: for egress, that subscription's queue group.
    to: for map, export and import, the new subject; "" if a mapping dropped the message.
    stream: for store, the stream's name.
    error: the server's error text, or "".
    hop: the id that links one server's part of the trace to the next.
    """

    id: str
    step: Literal["in", "map", "export", "import", "store", "egress"]
    via: str = "client"
    cid: int = 0
    client: str = ""
    account: str = ""
    subject: str = ""
    sub: str = ""
    queue: str = ""
    to: str = ""
    stream: str = ""
    error: str = ""
    hop: str = ""


class End(Base, tag="end", kw_only=True, omit_defaults=True):
    """A message's trace is complete, or a request has its outcome.

    The `Pub` of a JetStream publish is not a request; it has a request's `End` only if no stream replied.

    Attributes
    ----------
    of: whether a trace or a request ended.
    id: the message's id.
    client: the label of the publisher or requester.
    outcome: the result; "nobody" means that no subscriber received the message.
    count: the receivers that a trace reached, or the replies that a request got.
    took: the duration in seconds.
    error: the responder's error text, if the reply reports a service error (ADR-32).
    """

    of: Literal["trace", "request"]
    id: str
    client: str = ""
    outcome: Literal["delivered", "nobody", "refused", "answered", "error", "no responders", "timeout"]
    count: int = 0
    took: float = 0.0
    error: str = ""


class Store(Base, tag="store", kw_only=True, omit_defaults=True):
    """A stream stored a message, or refused it.

    With `client` set, this is the PubAck that the client got; otherwise it was read from the stream. Both may
    report the same message, which (`stream`, `seq`) identifies. No Store covers a sequence that the stream
    may have skipped, and a message that left before natslab could read it may have only a `Drop`.

    Attributes
    ----------
    stream: the stream's name.
    id: the message's id, if known.
    client: the publisher's label, or "".
    subject: the message's subject, without the prefix of a JetStream domain or an imported API.
    seq: its stream sequence.
    count: the number of messages; at high rates one event covers all from `seq - count + 1` to `seq`.
    size: the payload bytes of all `count` messages.
    payload: the first 256 bytes at most; 4096 as for `Pub`, and of an object's metadata record from a file.
    headers: the headers as (name, value) pairs.
    duplicate: whether the stream discarded it as a duplicate.
    code: JetStream's error code if the stream refused it, else 0.
    error: the text of that error.
    """

    stream: str
    id: str = ""
    client: str = ""
    subject: str = ""
    seq: int = 0
    count: int = 1
    size: int = 0
    payload: bytes = b""
    headers: list[tuple[str, str]] = []
    duplicate: bool = False
    code: int = 0
    error: str = ""


class Drop(Base, tag="drop", kw_only=True, omit_defaults=True):
    """Messages were lost, or sequences of a stream have become vacant.

    Each sequence is in at most one Drop. At rest, a stream's messages and the counts of its Drops add up to
    the sequences that it has assigned since the tape began. A reason is given only if no other is possible.

    Attributes
    ----------
    why: the reason; "" if unknown. For a stream one of: max_age, max_msgs, max_bytes, max_msgs_per_subject,
        ttl, rollup, acked, terminated, no interest, consumer deleted (the last consumer that still needed
        it), deleted, purged, marker (one that has expired), new max_msgs, new max_bytes,
        new max_msgs_per_subject (a limit that was lowered), lost (in a crash; later messages reuse their
        sequences), filter changed (so that no consumer needed it), skipped (there never was a message: a
        mirror's gap, or what a purge past the end jumps over), absent (it is unknown whether there ever was
        one).
    id: the message's id, if known.
    client: the label of the client concerned, or "".
    stream: the stream that they left, or "".
    seq: the first stream sequence; 0 if unknown.
    count: the number of messages or sequences; for "lost", of the messages that were still held.
    last: the last stream sequence if there are several; none from `seq` to `last` remains.
    by: the sequence of the message whose storing removed them, through a limit or a rollup; else 0.
    """

    why: str
    id: str = ""
    client: str = ""
    stream: str = ""
    seq: int = 0
    count: int = 1
    last: int = 0
    by: int = 0


class Deliver(Base, tag="deliver", kw_only=True, omit_defaults=True):
    """A consumer delivered a message: one attempt.

    `how` is "inferred" if only the consumer's counters showed it; then `client` is unknown.

    Attributes
    ----------
    stream: the stream's name.
    consumer: the consumer's name.
    seq: the stream sequence.
    cseq: the consumer sequence, which counts the attempts of all messages.
    attempt: this message's delivery count, from 1.
    client: the receiver's label.
    sid: the id of the subscription that received it.
    subject: the message's subject.
    reply: the ack subject: $JS.ACK.<stream>.<consumer>.<attempt>.<seq>.<cseq>.<ns>.<pending>.
    pending: the messages that the consumer had not delivered yet.
    size: the payload's size in bytes.
    held: whether the lab holds it until `%natslab ack`, `nak`, `wpi` or `term`.
    """

    stream: str
    consumer: str
    seq: int
    cseq: int = 0
    attempt: int = 1
    client: str = ""
    sid: int = 0
    subject: str = ""
    reply: str = ""
    pending: int = 0
    size: int = 0
    held: bool = False


class Ack(Base, tag="ack", kw_only=True, omit_defaults=True):
    """The outcome of one delivery attempt.

    Attributes
    ----------
    stream: the stream's name.
    consumer: the consumer's name.
    seq: the stream sequence.
    verb: "ack" (also for +NXT), "nak", "term" or "wpi" from a client; "expired" if ack_wait passed, which the
        server does not report, so it is always inferred; "exhausted" for the advisory that max_deliver is
        reached. The server itself sends "term" if the pending message leaves its stream.
    cseq: the consumer sequence of the attempt.
    attempt: the message's delivery count, from 1.
    client: the sender's label, if it is one of the lab's clients.
    delay: for "nak", the seconds until the next attempt is allowed.
    reason: for "term", the reason given.
    took: the seconds since the delivery, if the server measured them.
    wire: the body as sent, such as -NAK {"delay":1000000000}; 256 characters at most.
    ignored: whether the server discards it: with ack policy "all", a later delivery is acked already.
    """

    stream: str
    consumer: str
    seq: int
    verb: Literal["ack", "nak", "term", "wpi", "expired", "exhausted"]
    cseq: int = 0
    attempt: int = 1
    client: str = ""
    delay: float = 0.0
    reason: str = ""
    took: float = 0.0
    wire: str = ""
    ignored: bool = False

    @property
    def removed(self) -> bool:
        """Whether this is the server's own "term" for a message that left its stream (2.15.1's text)."""
        return self.verb == "term" and not self.client and not self.wire and self.reason in REMOVAL_REASONS


class Snap(Base, tag="snap", kw_only=True, omit_defaults=True):
    """A snapshot: a source's raw report about the server `place`, with the server's own field names.

    `what` is the kind of report, and `data` its content. Beside the monitoring reports varz, connz, slow,
    subsz, accountz and jsz there are these kinds; gone=True reports that something no longer exists.

    stream: name, config, state (messages, bytes, first_seq, last_seq, num_subjects, num_deleted,
        consumer_count), mirror, sources, and `kept`: "file" if its messages are read from its store, or
        "events" if they are reconstructed. Or name and gone=True, and in a cluster the `raft_group` that it
        had ("" for none).
    consumer: stream, name, config, delivered and ack_floor (each with consumer_seq and stream_seq),
        num_ack_pending, num_redelivered, num_waiting, num_pending, paused, push_bound, and watched=False
        if the acks and advisories of its account are not observed. Or gone=True.
    pending: the consumer's state file: stream, consumer, floor and delivered (each [consumer seq, stream
        seq]), pending ([[seq, cseq of the first delivery, Unix time of storing], ...]) and redelivered
        ([[seq, deliveries - 1], ...]). Both lists are ordered by seq; if truncated, `left_out` and
        `left_out_again` count the rest. singly=False while the consumer is too fast for an event per attempt.
        A consumer in memory has only stream, consumer and singly.
    announced: the advisories of a `consumer` of `stream` that was too fast for an event per attempt: `terms`
        ([[seq, deliveries, reason], ...]) since the previous such Snap, and `may_redeliver`, which is False
        as long as it has had no nak, no change of leader, and no message pending for a whole ack wait.
    reset: a `consumer` of `stream` has discarded its delivery state, and resumes at the sequence `seq`. It is
        inferred, because the consumer counts its deliveries from 1 again.
    group: a RAFT group: group, type (meta, stream or consumer), stream, consumer ("" until known), peers
        (server names), and `by`, how its messages are observed: "wire" (on the links between the servers),
        "system account" (received at the servers) or "monitoring" (not at all, only reports). Or group and
        gone=True.
    raft: the server's raftz report of one group: group, state (LEADER, FOLLOWER or CANDIDATE), term,
        voted_for and leader (names, "" for none), committed, applied, pindex, pterm, first and last (of its
        log), quorum_needed, size, and peers: {name: {"index": last_replicated_index, "seen": seconds ago or
        None if never, "known": bool}}. Or group and gone=True if the server left it. A change of `seen` alone
        is reported only when it passes 2.5, 5 and 10 s.
    routez: the server's `links`, each with `to` (a server's name), `type`, in_msgs, out_msgs, in_bytes,
        out_bytes and rtt (seconds). Likewise gatewayz, and leafz, which adds `account` and `subjects`.
    wire: the totals of the lab's link between `a` and `b`: ab_msgs, ba_msgs, ab_bytes, ba_bytes.
    frame: a protocol frame that a tap saw on `connection` (a number) of `client`, `sent` by it or to it: op,
        size, text, tls and secret as in sources/tap/dissector.py. `last` marks the last frame reported in
        that direction.
    traffic: the counters of an attached NATS, whose connz lists only connections that fell behind. `grown` is
        a flat list of cid, sid, messages, cid, ... within `seconds` (0: since each began); `left_out` counts
        the subscriptions that are not tracked. partial=True if that poll did not get all connections.
    disconnect: an external client that has left: its `name`, `in_msgs`, `out_msgs`, and `since` when.
    connect failed: the `error` with which the first connect of `client` failed at a server, before any login.
    login: a login attempt whose outcome differs from that user's last, or its first success in an
        experiment: id, user, account, method, the server's
        `answer` ("" if accepted), and the `fault` that natslab diagnosed: label, why, fix.
        `callout` is the outcome of an auth callout that was asked.
    trust: the `users` that `server` would accept; in operator mode `operator` and `accounts`, with faults.
        An account may have `revoked`: user keys with their names ("" if unknown), pushed or not.
    token revoked: the lab's auth callout service has forgotten a token. It has no data.
    accounts: if a lab has several, each by name: `exports` ([type, subject], ...) and `imports` ([type,
        exporter, its subject, local subject], ...); except for the default account, also any `mappings`.
    permissions: the results of trying users on subjects; see `permissions.Matrix`.
    violation: an operation that a client was refused; see `permissions.Violation`.
    alerts: one evaluation of the alerting rules; see alerts.py.
    overview: the diagnosis of a whole NATS; see overview.py.
    scrape: with "stream counters" and "consumer counters", JetStream of an attached NATS; see counters.py.
    load: `readings` of a server's resource use; see measurements.py.
    bench: one run of a benchmark; see measurements.py.
    backlog: the messages that wait in the library of `client` for the handler of `subject`: pending_msgs and
        pending_bytes, each with its _limit, and the totals received and dropped. `name` identifies the
        subscription, and its last reading has gone=True.
    work: what the application of `client` does with the message `id`, or `seq` of `stream`. A receiver's
        `state` is "ready" (it reports its work, so what it has received and not started is in its buffer),
        "started" (for about `seconds`; 0 if unknown), "finished", "failed", or "dropped" by its full buffer.
        A publisher gives its own `number` for the message: "sending" precedes the `Pub` of each attempt, and
        the other states are "retrying", "sent" and "abandoned"; the last has no number if the message was
        never attempted. A receiver may repeat the number.
    cancelled: the application of `client` has stopped waiting for a reply to the request `id`.
    drain: `client` began to drain its connection while `pending_msgs` messages waited for its handlers.
    services: `instances`, all replies to $SRV.STATS; with `name` only that of the instance with this id. For
        one of the lab's clients also `client`, each endpoint's `sid`, and gone=True in its last reading.
    program: a change of the program `client`: `state` is added, started, frozen, thawed or exited (`code`,
        and as `error` the type of an exception in its output). A named snippet has an `alias`; see Conn.
    ack sent, kv get, kv value: a frame of the program `client` that no other event covers: the `verb` and the
        `reply` subject of an acknowledgement, or the `subject` and `revision` of a key. A value may also
        have its `stream`, and the `error` of a read that failed for another reason than a missing key.
    reply ignored: a message of `client` to the ack subject `reply` that is no acknowledgement: its `size`,
        and the beginning of its `payload`.
    empty fetch: a pull of `client` from a `consumer` of `stream` ended with the status `code` and its text
        `error`, `waited` seconds after the latest request; also its min_pending and min_ack_pending. With
        sampled=True, the following ones may be left out.
    first pull: a connection of `client` has sent its first pull request to a `consumer` of `stream`.
        `domain` is the JetStream domain, if the request names one.
    pulls: the exact `count` of pulls of `client` from a `consumer` of `stream` with the same batch, max_bytes
        and no_wait that ended alike, and the messages `received` by all. It is reported when the lab settles
        or the connection closes. `end` is "filled"; by the server's `status` "no_wait", "expired",
        "max_bytes", "refused" or "interrupted"; "abandoned" by the client; "unanswered" after its expiry; or
        unknown: "overlapped" with another pull during a delivery, or "untracked" among too many. The last
        of them had `expires` (nanoseconds), `waited` some seconds, and ended some seconds `ago`.
    api error: the `error` of a request of `client` to change a `stream` or `consumer`, and its `operation`,
        such as STREAM.UPDATE or BATCH. Of a long run of these or of empty fetches, ever fewer are reported.
    settings differ: the `settings` (name: [requested, actual or None]) that the server has changed or ignored
        when `client` created or updated a `stream` or `consumer`, and whether that `has_backoff`.
    settings named: the consumer `settings` ("name=value": value) in the code of the snippet `client`.
    run report: the `errors` in the output of the snippet `client`, the `pitfalls` in its code, and its exit
        `code`; see why/output.py. A later one replaces an earlier one of the same run.
    kv read: `client` got the `revision` (0 for none) of the key `subject` in `stream` after `waited` seconds.
        It may have an `error`. A client reports 50 of these kinds a second; the 50th has last=True.
    fault: what `explore` did to `client`: `action`, `seconds`, and the `kind`, `subject` and `count` of the
        frame. wait skipped: the `stream` and `seq` of a message whose ack wait it has cut short.
    comparison: the `steps` of the run called `name`, and this run's `verdict`.
    advisory: a message that a server published on $JS.EVENT.>, with `type`. API audits are kept only for
        requests that changed something: subject, request, client, and `purged`, the messages a purge removed.
        `account` and, for a request that removes something, `domain` complete the stream's name on the tape.
    """

    what: str
    data: dict[str, Any] = {}


class Raft(Base, tag="raft", kw_only=True, omit_defaults=True):
    """A real RAFT protocol message between two servers: its header fields, without the entries' content.

    `how` is "inferred" if the two ends were not observed but follow from another message.

    Attributes
    ----------
    group: the RAFT group: _meta_, S-R3F-... or C-R3F-...; the "group" `Snap` names its stream or consumer.
    what: "vote" (a vote request) or "voted" (its reply); "append" (the leader's entries or heartbeat) or
        "appended" (its reply); "catchup" (entries for a lagging server); "propose" (to the leader).
    a: the sending server.
    b: the receiving server.
    term: the sender's term.
    rpc: an id shared by a request and its replies; "" if there is none.
    index: vote: the last log index. append: the index before these entries (pindex). appended: the last index
        stored.
    last_term: vote: the term of the last entry. append: that of the entry before these (pterm).
    commit: append: the highest committed index.
    entries: append: the number of entries; 0 is a heartbeat.
    ops: append: the kinds of up to 8 entries, such as message, delivered, ack, snapshot or peers.
    ok: voted: whether the vote was granted. appended: whether the entries were stored.
    count: at high rates, how many messages of this kind from `a` to `b` the event stands for; its fields are
        those of the last. Heartbeats and appends with entries are counted separately.
    lost: why it did not arrive, if that is known, such as "held".
    """

    group: str
    what: Literal["vote", "voted", "append", "appended", "catchup", "propose"]
    a: str
    b: str
    term: int = 0
    rpc: str = ""
    index: int = 0
    last_term: int = 0
    commit: int = 0
    entries: int = 0
    ops: list[str] = []
    ok: bool = False
    count: int = 1
    lost: str = ""


class Leader(Base, tag="leader", kw_only=True, omit_defaults=True):
    """A RAFT group has a new leader, or none.

    `how` is "observed" after an append of a new term or, for no leader, a vote request in a later term. It is
    "inferred" from the servers' reports, or from a message of which not both ends were observed.

    Attributes
    ----------
    group: the RAFT group's name.
    leader: the leading server; "" if there is none.
    term: the RAFT term; 0 if unknown.
    """

    group: str
    leader: str = ""
    term: int = 0


class Quorum(Base, tag="quorum", kw_only=True, omit_defaults=True):
    """A RAFT group lost or regained its quorum.

    `how` is "observed" after a QUORUM_LOST advisory or a commit, and "inferred" from how long the servers
    have had no contact.

    Attributes
    ----------
    group: the RAFT group's name.
    lost: True if the quorum was lost, False if it is back.
    """

    group: str
    lost: bool


class Mark(Base, tag="mark", kw_only=True, omit_defaults=True):
    """An action of the user.

    Attributes
    ----------
    what: its kind: a command that ran, a fault, a check or a prediction ("bet").
    text: the command, or a description.
    ok: whether it succeeded.
    """

    what: Literal["run", "fault", "check", "bet"]
    text: str = ""
    ok: bool = True


Event: TypeAlias = (
    Server
    | Link
    | Conn
    | Sub
    | Pub
    | Recv
    | Many
    | Hop
    | End
    | Store
    | Drop
    | Deliver
    | Ack
    | Raft
    | Leader
    | Quorum
    | Snap
    | Mark
)


def numeric_sid(sid: object) -> int:
    """Return the `Sub.sid` for a server's subscription id; a non-numeric one, as in MQTT, is its CRC-32."""
    text = str(sid)
    return int(text) if text.isdecimal() else zlib.crc32(text.encode())
