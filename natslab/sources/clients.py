"""Event source for the lab's own clients: connections, subscriptions, publishes, deliveries, outcomes."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import time
from collections.abc import Callable, Iterable, Mapping
from typing import TypedDict

from natslab._util.jetstream_protocol import strip_api_prefix
from natslab.clients import records
from natslab.clients.readings import Reading
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.cluster.user_accounts import find_user_accounts
from natslab.servers.config.tenancy import may_trace
from natslab.sources.ack_domains import DomainResolver
from natslab.sources.ack_subject import Attempt, parse
from natslab.sources.tap.dissector import parse_frame
from natslab.tape import event
from natslab.tape.tape import Tape

POLL_INTERVAL = 0.05  # seconds between polls of the client registry
COUNTERS_EVERY = 10  # every n-th poll also reads the counters that change with each message
NAK_WAIT = 0.015  # seconds for which a redelivery is held back, so that the nak that caused it comes first


class _Common(TypedDict):
    """The fields shared by all client events."""

    t: float
    source: str
    place: str
    client: str


class ClientSource:
    """Event source that appends the reports of the lab's clients to the tape, 20 times a second.

    Each event's `place` is the server that the client is, or was last, connected to.
    """

    def __init__(self, fleet: Fleet, registry: ClientRegistry, tape: Tape) -> None:
        self._fleet = fleet
        self._registry = registry
        self._tape = tape
        #: Callbacks run before a delivery is appended, so that they can append its causes first.
        self.delivery_hooks: tuple[Callable[[Attempt, records.Delivered], None], ...] = ()
        #: Callbacks run after deliveries or PubAcks were appended, and before a live view can draw them.
        self.before_frame: tuple[Callable[[], None], ...] = ()
        #: Tells apart the streams of one name in several JetStream domains.
        self.domains: DomainResolver | None = None
        self._deferred: list[records.Report] = []
        self._servers: dict[str, str] = {}
        self._accounts: dict[str, str] = {}
        self._observed_accounts: set[str] = set()  # the accounts whose streams are on the tape
        self._task: asyncio.Task[None] | None = None

    async def start(self) -> None:
        """Start polling the client registry, and let clients with lab credentials request traces.

        Sets `registry.flush` to this source's `flush`, and registers the users again when accounts change.
        """
        self._register_users()
        self._fleet.accounts.listeners.add(self._register_users)
        self._registry.flush = self.flush
        self._registry.find_user_accounts = lambda: find_user_accounts(self._fleet)
        self._task = asyncio.create_task(self._run())

    async def stop(self) -> None:
        """Stop polling, and append everything reported so far to the tape.

        Resets `registry.flush` to a no-op.
        """
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task
            self._task = None
            self.flush_with_counters()
        self._registry.flush = _noop

    def flush(self) -> None:
        """Append all pending client reports to the tape, including unfinished bulk counts."""
        self._drain_reports(force=True)

    def flush_with_counters(self) -> None:
        """Append all pending client reports to the tape, then the current backlogs and service counters."""
        self._registry.flush_pulls()
        self.flush()
        self._emit_readings(counters=True)

    def _register_users(self) -> None:
        """Register each lab user's credentials, account, trace permission and payload limit.

        If the lab has an auth callout, also sets the registry's `find_grant` to look up its grants.
        """
        if self._fleet.callout:
            self._registry.find_grant = self._fleet.callout.admitted
        accounts = self._fleet.accounts
        self._observed_accounts = set(accounts.application_accounts)
        for account in accounts.application_accounts.values():
            for user in account.users:
                self._registry.register_login(
                    accounts.login(user.name),
                    account.name,
                    traced=may_trace(user),
                    payload=account.limits.payload,
                )

    async def _run(self) -> None:
        """Append client reports and backlog readings to the tape every POLL_INTERVAL, until cancelled.

        Every COUNTERS_EVERY-th poll also appends the service counters. An idle lab is polled less often.
        """
        activity = self._registry.activity
        for i in itertools.count():
            await asyncio.sleep(POLL_INTERVAL)
            await activity.pause_if_idle()
            self._drain_reports(force=False)
            self._emit_readings(counters=i % COUNTERS_EVERY == 0 or activity.is_idle)
            if self._registry.backlogs.has_pending:  # nothing reports when a handler takes the next one
                activity.record()

    def _emit_readings(self, counters: bool) -> None:
        """Append "backlog" Snaps; with `counters`, use exact counts and also append "services" Snaps."""
        self._emit_snaps("backlog", self._registry.backlogs.read(exact=counters))
        if counters:
            self._emit_snaps("services", self._registry.services.read())

    def _emit_snaps(self, kind: str, readings: Iterable[Reading]) -> None:
        """Append one Snap of type `kind` to the tape for each reading."""
        for at, client, data in readings:
            t = at - self._tape.started
            self._tape.append(event.Snap(t=t, source="clients", place=client.server, what=kind, data=data))

    def _drain_reports(self, force: bool) -> None:
        """Append the registry's pending reports to the tape as events.

        Unless `force`, stop at a redelivery younger than NAK_WAIT, and defer it and the rest to the next
        call. A JetStream delivery also runs the `delivery_hooks` and appends a Deliver; a new service
        endpoint appends "services" Snaps. Records each client's server and account, and omits Store and
        Deliver events in accounts whose streams the lab does not observe.
        """
        deferred, self._deferred = self._deferred, []
        reports = [*deferred, *self._registry.drain_reports(force=force)]
        if reports:  # a fast client only counts its messages, and records no activity itself
            self._registry.activity.record()
        if self._task is not None and any(map(_is_jetstream_result, reports)):
            for callback in self.before_frame:  # now, because the first append schedules the frame
                self._task.get_loop().call_soon(callback)
        for report in (drained := iter(reports)):
            if isinstance(report, records.Connection) and report.server:
                self._servers[report.client] = report.server
                self._accounts[report.client] = report.account
            account = self._accounts.get(report.client, "")
            is_observed = not account or account in self._observed_accounts
            if not is_observed and isinstance(report, records.Stored):
                continue
            if attempt := _parse_attempt(report) if is_observed else None:
                attempt = attempt._replace(
                    stream=self._stream_label(report, attempt.stream, attempt.consumer)
                )
            if (
                attempt is not None
                and attempt.attempt > 1
                and not force
                and report.at > time.time() - NAK_WAIT
            ):
                # The nak that caused it arrives on another connection; wait for it unless forced.
                self._deferred = [report, *drained]
                return
            self._tape.append(self._make_event(report))
            if self._registry.services.has_new_endpoint:  # an endpoint is known before its first request
                self._emit_snaps("services", self._registry.services.read(only_new=True))
            if isinstance(report, records.Delivered) and attempt is not None:
                for hook in self.delivery_hooks:
                    hook(attempt, report)
                self._tape.append(self._make_deliver_event(report, attempt))

    def _stream_label(self, report: records.Report, stream: str, consumer: str = "") -> str:
        """Return the name on the tape of the stream that a client's report names; "" stays ""."""
        account = self._accounts.get(report.client, "")
        if isinstance(report, records.Stored | records.Delivered):
            subject = report.subject if isinstance(report, records.Stored) else report.reply
            account = self._registry.find_stream_account(account, stream, subject)
        elif isinstance(report, records.Note) and report.kind == "work":
            account = self._registry.find_stream_account(account, stream, report.data["reply"])
        label = stream and self._fleet.topology.stream_label(account, stream)
        if isinstance(report, records.Stored) and report.domain:
            return self._registry.stream_label(report.domain, label)
        if not consumer or self.domains is None:
            return label
        reader = report.client, self._servers.get(report.client, ""), label, consumer
        if isinstance(report, records.Note) and report.kind == "first pull":
            self.domains.record_pull(*reader, report.data.get("domain", ""))
        return self.domains.resolve_client(
            *reader, report.reply if isinstance(report, records.Delivered) else ""
        )

    def _make_deliver_event(self, report: records.Delivered, attempt: Attempt) -> event.Deliver:
        """Return the Deliver event for a JetStream message that a client received."""
        return event.Deliver(
            t=report.at - self._tape.started,
            source="clients",
            place=self._servers.get(report.client, ""),
            stream=attempt.stream,
            consumer=attempt.consumer,
            seq=attempt.seq,
            cseq=attempt.cseq,
            attempt=attempt.attempt,
            client=report.client,
            sid=report.sid,
            subject=report.subject,
            reply=report.reply,
            pending=attempt.pending,
            size=report.size,
            held=report.held,
        )

    def _make_event(self, report: records.Report) -> event.Event:
        """Return the tape event that corresponds to a client report."""
        common: _Common = {
            "t": report.at - self._tape.started,
            "source": "clients",
            "place": self._servers.get(report.client, ""),
            "client": report.client,
        }
        match report:
            case records.Published():
                return event.Pub(
                    **common,
                    id=report.id,
                    subject=report.subject,
                    reply=report.reply,
                    size=report.size,
                    payload=report.payload,
                    headers=list(report.headers),
                    traced=report.traced,
                    timeout=report.timeout,
                    dry=report.dry,
                )
            case records.Delivered():
                return event.Recv(
                    **common,
                    id=report.id,
                    sid=report.sid,
                    subject=report.subject,
                    pattern=report.pattern,
                    queue=report.queue,
                    reply=report.reply,
                    size=report.size,
                    status=report.status,
                )
            case records.Bulk():
                if report.way == "drop":
                    return event.Drop(
                        **common,
                        why=f"slow consumer: the handler of {report.subject} is too slow",
                        count=report.count,
                    )
                return event.Many(
                    **common,
                    way=report.way,
                    subject=report.subject,
                    sid=report.sid,
                    queue=report.queue,
                    count=report.count,
                    bytes=report.bytes,
                    since=report.since - self._tape.started,
                    first=list(report.first),
                )
            case records.Connection():
                return event.Conn(
                    **common,
                    no=report.no,
                    cid=report.cid,
                    account=report.account,
                    state=report.state,
                    why=report.why,
                    program=report.program,
                    alias=report.alias,
                )
            case records.Subscription():
                return event.Sub(
                    **common,
                    sid=report.sid,
                    subject=report.subject,
                    queue=report.queue,
                    state=report.state,
                    limit=report.limit,
                )
            case records.Outcome():
                return event.End(
                    **common,
                    of="request",
                    id=report.id,
                    outcome=report.outcome,
                    count=report.count,
                    took=report.took,
                    error=report.error,
                )
            case records.Captured():
                frame = parse_frame(report.data)._replace(size=report.size)
                fields = {"connection": report.connection, "sent": report.sent, "last": report.last}
                return _make_snap(common, "frame", fields | frame._asdict())
            case records.Note(
                kind="empty fetch"
                | "api error"
                | "settings differ"
                | "kv read"
                | "kv value"
                | "pulls"
                | "first pull"
            ):
                stream = self._stream_label(report, report.data["stream"], report.data.get("consumer", ""))
                return _make_snap(common, report.kind, report.data | {"stream": stream})
            case records.Note(kind="work"):
                work = {name: value for name, value in report.data.items() if name != "reply" and value != ""}
                if attempt := parse(report.data.get("reply", "")):
                    stream = self._stream_label(report, attempt.stream, attempt.consumer)
                    work |= {"stream": stream, "seq": attempt.seq}
                return _make_snap(common, report.kind, work)
            case records.Note():
                return _make_snap(common, report.kind, report.data)
            case records.Stored():
                # Other streams store a subject such as audit.$KV.B.k as it is. A refusal may name no stream.
                is_bucket = not report.stream or report.stream.startswith("KV_")
                return event.Store(
                    **common,
                    stream=self._stream_label(report, report.stream),
                    id=report.id,
                    subject=strip_api_prefix(report.subject) if is_bucket else report.subject,
                    seq=report.seq,
                    count=report.count,
                    size=report.size,
                    payload=report.payload,
                    headers=list(report.headers),
                    duplicate=report.duplicate,
                    code=report.code,
                    error=report.error,
                )


def _make_snap(common: _Common, kind: str, data: Mapping[str, object]) -> event.Snap:
    """Return a Snap of this `kind` whose data is `data` and the client's label."""
    fields = {"client": common["client"], **data}
    return event.Snap(t=common["t"], source=common["source"], place=common["place"], what=kind, data=fields)


def _is_jetstream_result(report: records.Report) -> bool:
    """Return whether a report is of a single PubAck or of a consumer's delivery."""
    if isinstance(report, records.Stored):
        return report.count == 1
    return isinstance(report, records.Delivered) and report.reply.startswith("$JS.ACK.")


def _parse_attempt(report: records.Report) -> Attempt | None:
    """Return the JetStream delivery attempt in a client report; None for other or overheard messages."""
    return parse(report.reply) if isinstance(report, records.Delivered) and not report.overheard else None


def _noop() -> None:
    pass
