"""The state of the requests view, and how events update it."""

from __future__ import annotations

from collections import Counter

import msgspec

from natslab.tape.event import Conn, End, Event, Hop, Many, Pub, Recv, Snap, Sub
from natslab.tape.reports import StreamReport, decode_report
from natslab.tape.subject import matches
from natslab.views._accounts import client_account, find_arrivals, stream_account
from natslab.views._contract import ViewState, fold_common
from natslab.views._traffic.state import Traffic
from natslab.views._unobserved import Unobserved

MAX_REQUESTS = 50  # requests stored individually
MAX_REPLIES = 50  # replies stored individually per request
MAX_OPEN = 5_000  # older requests whose outcome is still awaited
MAX_KINDS = 60  # (outcome, subject) pairs of older requests counted separately

#: Prefixes of internal subjects, shown only if the view's filters name them.
INTERNAL_PREFIXES = ("_NATSLAB.", "$JS.", "$SYS.", "$NRG.")


class Leg(msgspec.Struct, omit_defaults=True):
    """The delivery of a request from the server to one client, `client`."""

    client: str
    queue: str = ""
    out: float = 0.0  # when the server sent it
    received_at: float = 0.0  # when the client received it


class Reply(msgspec.Struct, omit_defaults=True):
    """A reply to a request's inbox, sent by the client `by`."""

    id: str
    by: str = ""
    sent: float = 0.0
    server: float = 0.0  # when it reached the server
    received_at: float = 0.0  # when the requester received it
    is_from_server: bool = False  # no client can have sent it


class Request(msgspec.Struct, omit_defaults=True):
    """One request. Timestamps are in tape seconds, and 0 where nothing was observed."""

    id: str
    n: int
    subject: str
    requester: str
    inbox: str
    t: float
    deadline: float  # its timeout in seconds; 0 for a program's request
    server: float = 0.0  # when it reached the server
    place: str = ""  # that server's name
    subscribers: dict[str, str] = {}  # subscribers at that time: client -> queue group or ""
    legs: dict[str, Leg] = {}
    replies: list[Reply] = []
    more: int = 0  # replies that are only counted
    refused: float = 0.0  # when the server's 503 arrived
    ended: float = 0.0
    outcome: str = "waiting"
    is_cancelled: bool = False  # it was abandoned while its connection stayed open
    error: str = ""  # the responder's error text
    took: float = 0.0
    count: int = 0  # replies that the requester reported as accepted
    others: list[str] = []  # subjects of other messages that its receivers sent with its trace header
    captured_by: str = ""  # the stream that listens on its subject and sends PubAcks
    has_untraced_reply: bool = False  # a client has sent a reply that its receipt cannot identify

    @property
    def responders(self) -> list[str]:
        """Labels of the clients that the server sent it to."""
        return list(self.legs)

    @property
    def fates(self) -> list[str]:
        """What became of each reply, in order: "answer", "late", "discarded", or "" while in transit."""
        came = sorted((r.received_at, i) for i, r in enumerate(self.replies) if r.received_at)
        taken = {i for _, i in came[: self.count if self.ended else len(came)]}
        rest = {"timeout": "late", "waiting": ""}.get(self.outcome, "discarded")
        return ["answer" if i in taken else rest for i in range(len(self.replies))]

    @property
    def answers(self) -> int:
        """The number of replies that the requester accepted."""
        return self.count if self.ended else self.fates.count("answer")

    @property
    def late(self) -> int:
        """The number of replies that came after the request had timed out."""
        return self._ignored if self.outcome == "timeout" else 0

    @property
    def discarded(self) -> int:
        """The number of replies that came after the requester already had enough, or had given up."""
        return 0 if self.outcome in ("timeout", "waiting") else self._ignored

    @property
    def _ignored(self) -> int:
        if self.more:
            return max(0, len(self.replies) + self.more - self.answers)
        return len(self.replies) - self.fates.count("answer")

    @property
    def by(self) -> str:
        """The label of the client whose reply was accepted first; "" if there is none or it is unknown."""
        taken = [
            (r.received_at, r.by)
            for r, fate in zip(self.replies, self.fates, strict=True)
            if fate == "answer"
        ]
        return min(taken)[1] if taken else ""

    @property
    def is_answered_by_server(self) -> bool:
        """Whether the first reply that the requester accepted came from the server or a stream."""
        first = min((r for r in self.replies if r.received_at), key=lambda r: r.received_at, default=None)
        return bool(self.answers and first and first.is_from_server)


class State(ViewState, kw_only=True):
    """The state of the requests view: the lab's requests, or those whose subject or sender `of` names."""

    traffic: Traffic = msgspec.field(default_factory=Traffic)  # of an attached NATS
    requests_by_id: dict[str, Request] = {}  # the newest, by id
    of_inbox: dict[str, str] = {}  # inbox, or id of a reply -> id of the request
    subs: dict[str, dict[int, str]] = {}  # client -> sid -> the key of its entry in `interests`
    #: A subject, or "" for all patterns with wildcards -> "client/sid" -> client, pattern, queue
    interests: dict[str, dict[str, tuple[str, str, str]]] = {}
    streams: dict[str, list[str]] = {}  # the subjects of those that send PubAcks
    total: int = 0
    evicted_counts: dict[
        str, int
    ] = {}  # outcome and subject, joined by a newline -> number of evicted requests
    evicted_open: dict[str, tuple[str, str]] = {}  # id of one that is waiting -> its requester and subject
    evicted_answers: int = 0
    evicted_late: int = 0
    evicted_discarded: int = 0
    requesters: dict[str, bool] = {}  # the clients that have sent a request
    is_partial_count: bool = False  # one of them has published too fast to report its requests
    has_external_clients: bool = False  # external clients have connected; their requests are not seen
    has_program: bool = False  # a program has sent a request, whose timeout is unknown
    unobserved: Unobserved = msgspec.field(default_factory=Unobserved)

    @property
    def requests(self) -> list[Request]:
        """The newest requests, oldest first."""
        return list(self.requests_by_id.values())

    @property
    def outcomes(self) -> dict[str, int]:
        """The number of requests per outcome, including those that are no longer stored."""
        counts: Counter[str] = Counter()
        for kind, n in self.evicted_counts.items():
            counts[kind.partition("\n")[0]] += n
        counts.update(r.outcome for r in self.requests_by_id.values())
        return {outcome: counts[outcome] for outcome in OUTCOMES if counts[outcome]}

    def name_outcome(self, outcome: str) -> str:
        """Return the words for an outcome. A program may have stopped waiting at any time."""
        return (_PROGRAM_OUTCOMES.get(outcome) if self.has_program else None) or OUTCOMES[outcome]


#: The outcomes in reporting order, with their labels.
OUTCOMES = {
    "answered": "succeeded",
    "error": "got an error reply",
    "no responders": "had no responders",
    "timeout": "timed out",
    "abandoned": "abandoned",
    "waiting": "still waiting",
    "unknown": "had an unknown outcome",
}
_PROGRAM_OUTCOMES = {"answered": "got a reply", "waiting": "got no reply so far"}


def start(of: tuple[str, ...] = ()) -> State:
    """Return an empty state. `of` names the subjects, patterns or requesters to show; empty means all."""
    return State(of=of)


def fold(state: State, event: Event) -> None:
    """Apply one event to the shared fields, requests, replies and subscriptions in `state`.

    A closed connection abandons its client's waiting requests. For an attached NATS, update only the shared
    fields and `state.traffic`.
    """
    fold_common(state, event)
    if not state.is_attached:
        state.unobserved.fold(event)
        state.has_external_clients = bool(state.unobserved)
    if state.is_attached:
        state.traffic.fold(event)
    elif isinstance(event, Pub):
        _on_pub(state, event)
    elif isinstance(event, Recv):
        _on_recv(state, event)
    elif isinstance(event, Hop):
        _on_hop(state, event)
    elif isinstance(event, End):
        _on_end(state, event)
    elif isinstance(event, Sub):
        _on_sub(state, event)
    elif isinstance(event, Many):
        state.is_partial_count |= event.way == "pub" and _may_have_requests(state, event)
    elif isinstance(event, Snap) and event.what == "cancelled":
        _abandon(state, str(event.data.get("id")), event.t, is_cancelled=True)
    elif isinstance(event, Snap) and isinstance(report := decode_report(event), StreamReport):
        state.streams.pop(report.name, None)
        if report.config.subjects and not report.config.no_ack:
            state.streams[report.name] = report.config.subjects
    elif isinstance(event, Conn) and event.state == "closed":
        for sid in list(state.subs.get(event.client, ())):
            _remove_sub(state, event.client, sid)
        ids = [id for id, request in state.requests_by_id.items() if request.requester == event.client]
        for id in (*ids, *(id for id, (client, _) in state.evicted_open.items() if client == event.client)):
            _abandon(state, id, event.t)
        state.requesters.pop(event.client, None)


def _abandon(state: State, id: str, t: float, *, is_cancelled: bool = False) -> None:
    """Record that the client of a request stopped waiting at time `t`, unless it has an outcome already."""
    request = state.requests_by_id.get(id)
    if request is None:
        _settle_evicted(state, id, "abandoned")
    elif request.outcome == "waiting":
        request.outcome, request.ended, request.is_cancelled = "abandoned", t, is_cancelled


def _may_have_requests(state: State, event: Many) -> bool:
    """Return whether a published batch may have requests, which it does not tell from other messages."""
    is_reply = all(subject.startswith(("_INBOX.", "_R_.")) for subject in event.first or [event.subject])
    return event.client in state.requesters and not is_reply and _is_wanted(state, event)


def _on_sub(state: State, event: Sub) -> None:
    """Add an opened subscription to `state.subs`, or remove a closed one.

    Inboxes and natslab's own subjects are not added.
    """
    _remove_sub(state, event.client, event.sid)
    if event.state != "closed" and not event.subject.startswith(("_INBOX.", "_NATSLAB.")):
        key = "" if "*" in event.subject or ">" in event.subject else event.subject
        state.subs.setdefault(event.client, {})[event.sid] = key
        interest = event.client, event.subject, event.queue
        state.interests.setdefault(key, {})[f"{event.client}/{event.sid}"] = interest


def _remove_sub(state: State, client: str, sid: int) -> None:
    """Remove a subscription from `state.subs` and `state.interests`, if it is there."""
    if (key := state.subs.get(client, {}).pop(sid, None)) is None:
        return
    del state.interests[key][f"{client}/{sid}"]
    if not state.interests[key]:
        del state.interests[key]
    if not state.subs[client]:
        del state.subs[client]


def _is_wanted(state: State, event: Pub | Many) -> bool:
    """Return whether a publish matches the filters; without filters, whether its subject is not internal."""
    if state.of:
        return any(o == event.client or matches(o, event.subject) for o in state.of)
    return not event.subject.startswith(INTERNAL_PREFIXES)


def _on_pub(state: State, event: Pub) -> None:
    """Record a publish as a reply to a known request, and as a new request if it has an inbox and timeout.

    Both are indexed in `of_inbox`; replies beyond MAX_REPLIES are only counted. A new request raises `total`
    and evicts the oldest beyond MAX_REQUESTS. Dry runs and requests outside the filters are ignored.
    """
    request = state.requests_by_id.get(state.of_inbox.get(event.subject, ""))
    if request is not None:
        request.has_untraced_reply |= not event.traced
        if len(request.replies) < MAX_REPLIES:
            request.replies.append(Reply(id=event.id, by=event.client, sent=event.t))
            state.of_inbox[event.id] = request.id
        else:
            request.more += 1
    if not event.timeout or not event.reply or event.dry or not _is_wanted(state, event):
        return
    among = {
        client: queue
        for account, subject in find_arrivals(state, event.client, event.subject)
        for key in (subject, "")
        for client, pattern, queue in state.interests.get(key, {}).values()
        if matches(pattern, subject) and client_account(state, client) == account
    }
    streams = (
        name
        for account, subject in find_arrivals(state, event.client, event.subject)
        for name, patterns in state.streams.items()
        if stream_account(state, name) == account and any(matches(p, subject) for p in patterns)
    )
    state.total += 1
    state.requesters[event.client] = True
    state.has_program |= event.timeout < 0
    state.requests_by_id[event.id] = Request(
        id=event.id,
        n=state.total,
        subject=event.subject,
        requester=event.client,
        inbox=event.reply,
        t=event.t,
        deadline=max(0.0, event.timeout),
        subscribers=among,
        captured_by=next(streams, ""),
    )
    state.of_inbox[event.reply] = event.id
    if len(state.requests_by_id) > MAX_REQUESTS:
        _evict(state, next(iter(state.requests_by_id.values())))


def _evict(state: State, request: Request) -> None:
    """Remove a request from `requests_by_id` and `of_inbox`, and keep only its counts."""
    del state.requests_by_id[request.id]
    for name in [request.inbox, *(reply.id for reply in request.replies)]:
        state.of_inbox.pop(name, None)
    _count_evicted(state, request.outcome, request.subject, 1)
    if request.outcome == "waiting":
        state.evicted_open[request.id] = request.requester, request.subject
        if len(state.evicted_open) > MAX_OPEN:
            _settle_evicted(state, next(iter(state.evicted_open)), "unknown")
    else:
        state.evicted_answers += request.answers
        state.evicted_late += request.late
        state.evicted_discarded += request.discarded


def _count_evicted(state: State, outcome: str, subject: str, change: int) -> None:
    """Change an entry of `evicted_counts`. Beyond MAX_KINDS, a subject is counted under the outcome alone."""
    counts, kind = state.evicted_counts, f"{outcome}\n{subject}"
    if kind not in counts and (change < 0 or len(counts) >= MAX_KINDS):
        kind = f"{outcome}\n"
    counts[kind] = counts.get(kind, 0) + change
    if not counts[kind]:
        del counts[kind]


def _settle_evicted(state: State, id: str, outcome: str, answers: int = 0) -> None:
    """Count the outcome of a request that was still waiting when it was evicted; ignore other ids."""
    if id in state.evicted_open:
        _, subject = state.evicted_open.pop(id)
        _count_evicted(state, "waiting", subject, -1)
        _count_evicted(state, outcome, subject, 1)
        state.evicted_answers += answers


def _on_recv(state: State, event: Recv) -> None:
    """Record when a responder received a request, or when the requester received a reply or a 503.

    A Leg or Reply that is not known yet is added to the request. Other messages are ignored.
    """
    # A request that a stream stores is not traced, so only its inbox identifies it.
    incoming = state.requests_by_id.get(event.id or state.of_inbox.get(event.reply, ""))
    if (
        incoming
        and (event.id or incoming.captured_by)
        and event.subject not in (incoming.inbox, *incoming.others)
    ):
        leg = incoming.legs.setdefault(event.client, Leg(client=event.client, queue=event.queue))
        leg.received_at = leg.received_at or event.t
        leg.queue = leg.queue or event.queue
    request = state.requests_by_id.get(state.of_inbox.get(event.subject, ""))
    if request is None or event.client != request.requester:
        return
    if event.status == "503":
        request.refused = event.t
        return
    # An external responder may echo the request's own headers.
    id = event.id if event.id != request.id else ""
    reply = next((r for r in request.replies if r.id == id), None) if id else None
    if reply is None and len(request.replies) < MAX_REPLIES:
        # An external reply: if exactly one receiver has not replied yet, attribute it to that one.
        silent = [
            leg.client for leg in request.legs.values() if leg.client not in {r.by for r in request.replies}
        ]
        reply = Reply(id=id, by=silent[0] if len(silent) == 1 and not request.captured_by else "")
        reply.is_from_server = not (event.id or state.has_external_clients or request.has_untraced_reply)
        request.replies.append(reply)
    if reply is not None:
        reply.received_at = reply.received_at or event.t


def _on_hop(state: State, event: Hop) -> None:
    """Record from a trace step when a request or reply passed the server, and who got the request.

    If a client reused the request's trace header on another subject, that is added to `request.others`.
    """
    request = state.requests_by_id.get(event.id)
    if request is None:
        request = state.requests_by_id.get(state.of_inbox.get(event.id, ""))
        if request is not None and event.step == "in":
            for reply in request.replies:
                if reply.id == event.id:
                    reply.server = reply.server or event.t
    elif event.step == "in" and event.via == "client" and event.subject != request.subject:
        _on_forwarded(request, event)
    elif event.step == "in" and not request.server:
        request.server, request.place = event.t, event.place
    elif event.step == "egress" and event.via == "client" and not event.error:
        if event.subject in request.others:
            return
        client = event.client or f"cid {event.cid}"
        leg = request.legs.setdefault(client, Leg(client=client))
        leg.out, leg.queue = leg.out or event.t, event.queue or leg.queue


def _on_forwarded(request: Request, event: Hop) -> None:
    """Record a message in which an external receiver reused the request's trace header.

    Its subject is added to `request.others`; if it is a reply, that reply's sender and server time are set.
    """
    if event.subject not in request.others and len(request.others) < MAX_REPLIES:
        request.others.append(event.subject)
    if event.subject == request.inbox:
        reply = next(
            (r for r in request.replies if not (r.id or r.server) and r.by in ("", event.client)), None
        )
        if reply is not None:
            reply.by, reply.server = event.client, event.t


def _on_end(state: State, event: End) -> None:
    """Set a request's outcome, end time, error, reply count and duration; ignore other End events."""
    request = state.requests_by_id.get(event.id)
    if request is None and event.of == "request":
        _settle_evicted(state, event.id, event.outcome, event.count)
    elif request is not None and event.of == "request":
        request.outcome, request.ended = event.outcome, event.t
        request.error = event.error
        request.count, request.took = event.count, event.took or max(0.0, event.t - request.t)
