"""A lab's clients: nats-py connections that report what they do to their registry.

A client runs on the loop that connected it, the learner's or natslab's; the registry is read from natslab's.
Above 2,000 messages a second a client counts messages instead of reporting each (see meter.py).

A single publish carries the header `Nats-Trace-Dest: _NATSLAB.<client no>.<n>`, so that the server reports
how it routed the message (ADR-41) and the receiving client can identify it. The receiving client removes the
header. The first 256 bytes of a payload are reported.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import re
import time
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Iterable
from typing import TYPE_CHECKING, Any, cast

import nats.errors
from nats.aio.client import Client as NatsClient
from nats.aio.msg import Msg
from nats.aio.subscription import Subscription as NatsSubscription

from natslab._util import fence_hooks
from natslab._util.files import load_json
from natslab._util.jetstream_protocol import ack_verb, is_read_only, strip_domain
from natslab._util.subjects import matches
from natslab.clients import js_publish, records
from natslab.clients.batch import encode_chunks
from natslab.clients.connection import LabConnection
from natslab.clients.header_block import (
    MAX_RECENT,
    MAX_RECENT_SIZE,
    TRACE,
    TRACE_PREFIX,
    find_refused_trace,
    parse_marker,
    parse_omitted_size,
    strip_trace,
)
from natslab.clients.headers import (
    EMPTY_BLOCK_SIZE,
    TooLarge,
    header_size,
    too_large_error,
)
from natslab.clients.in_flight import PendingRequest, current_request, current_sending, is_untraced, untraced
from natslab.clients.js_publish import PubAck
from natslab.clients.js_responses import ResponseReporter
from natslab.clients.meter import Meter, StoreMeter
from natslab.clients.pulls import PullCounter, convert_next
from natslab.clients.subject import check_subject
from natslab.errors import ClientError, NoResponders, Timeout

if TYPE_CHECKING:
    import nats.js

    from natslab.clients.registry import ClientRegistry

__all__ = ["TRACE", "TRACE_PREFIX", "Client", "TooLarge", "untraced"]

MAX_REPORTED_PAYLOAD = 256  # bytes of a payload that are reported
MAX_API_BODY = 4_000  # bytes of a JetStream API request that are remembered
MAX_MUTED = 8192  # remembered reply subjects of JetStream requests, whose replies are not reported
MAX_EXPLAINED = 20  # permissions violations explained per second
STALL_TIMEOUT = 5.0  # seconds without progress after which publish_many gives up
MESSAGE_ID = "_natslab_id"  # the attribute in which a received message keeps the ID from its trace header

# An ack subject as the server generates it, which needs no further validation.
_ACK = re.compile(r"\$JS\.ACK\.[!-~]+")
_STREAM_CHANGE = re.compile(r"\$JS(?:\.[^.]+)?\.API\.STREAM\.(?:CREATE|UPDATE|RESTORE)\.[^.]+")


class Client(LabConnection):
    """A nats-py client whose activity appears on the lab's tape; get one from `lab.connect`.

    All of nats-py's API works as usual, and the client reconnects forever. It adds `publish_many`, `gather`,
    `store`, `sync`, `push` and `sever`.

    Attributes
    ----------
    label: its unique name in views: the connection name, with "#2" etc. if that is in use.
    no: its number in the lab, from 1.
    account: the name of its account; "" if that is not known.
    server: the name of the server that it last connected to.
    trace: whether its publishes may request a message trace.
    refusal: a LoginRefused error that explains why its last login was refused or ended, or None.
    mishaps: its last 20 asynchronous errors, newest last.

    Internal
    --------
    It is a subclass rather than a wrapper, because nats-py's subscriptions, messages and JetStream context
    call back into it. `hub` is the lab's ClientRegistry.

    Examples
    --------
    >>> client = await lab.connect("till")
    >>> orders = await client.subscribe("orders.>")
    >>> await client.publish("orders.new", b"tea")
    >>> (await orders.next_msg()).data
    b'tea'
    """

    def __init__(self, hub: ClientRegistry, label: str, traceable: bool, account: str) -> None:
        super().__init__(hub, label, account)
        #: Whether this client may request traces. Its user must be allowed to publish to _NATSLAB.>, or the
        #: server drops the message itself (ADR-41).
        self.trace = traceable
        #: Whether it holds consumer deliveries until the user acknowledges them.
        self.holds = False
        self._reports_work = False  # see work.py
        self._incoming_id = ""  # of the message that nats-py is about to build
        self._message_ids = itertools.count(1)
        # The last traced messages, in case the server refuses them because of their trace header.
        self._recent: deque[tuple[int, str, str, bytes, dict[str, Any] | None]] = deque(maxlen=MAX_RECENT)
        self._pub_meter = Meter(label, "pub")
        self._recv_meter = Meter(label, "recv")
        self._drop_meter = Meter(label, "drop")
        self._store_meter = StoreMeter(label)
        # The reply subjects of JetStream requests, newest last.
        self._muted: dict[bytes, None] = {}
        self._pull_inboxes: dict[str, str] = {}  # the reply subject of the last pull from each consumer
        self._js_responses = ResponseReporter(label, hub.add_report)
        self._pulls = PullCounter(label, hub.add_report)
        # The two lookups of the hot path.
        self._fast_pub = self._pub_meter.fast
        self._fast_recv = self._recv_meter.fast
        self._done_future: asyncio.Future[None] = self.loop.create_future()
        self._done_future.set_result(None)
        # The last permissions violations: time, the server's message, and our explanation.
        self._violations: deque[tuple[float, str, str]] = deque(maxlen=MAX_EXPLAINED)
        self.refused.add(self._explain_violation)

    def _explain_violation(self, _: object, message: str) -> None:
        """Have the registry explain a permissions violation, and remember it; at most 20 a second.

        The explanation is appended to `_violations`. Exceptions are ignored.
        """
        now, violations = time.monotonic(), self._violations
        if len(violations) < MAX_EXPLAINED or now - violations[0][0] > 1:
            with contextlib.suppress(Exception):  # an exception would end nats-py's read loop
                violations.append(
                    (
                        now,
                        message,
                        self.hub.explain_violation(self, message, "error_cb" not in self._user_callbacks),
                    )
                )

    async def _on_error(self, e: Exception) -> None:
        """Add the explanation to a permissions violation as a note, then handle the error as usual.

        The note is added only if `e` is the last violation that was explained.
        """
        if self._violations and self._violations[-1][1].lower() in str(e):
            e.add_note(self._violations[-1][2])
        await super()._on_error(e)

    def _note_violation(self, timeout: Exception, subject: str, since: float) -> None:
        """Add a note to a request's `timeout` error if a violation blocked its subject or the reply inbox.

        `since` is the time.monotonic() at which the request began.
        """
        inbox = f'"{(self._resp_sub_prefix or b"").decode()}*"'
        for at, message, explanation in reversed(self._violations):
            if inbox in message or (at >= since and f'Publish to "{subject}"' in message):
                timeout.add_note(explanation)
                return

    def _register(self) -> None:
        """Register this client on its first connect, with any account that an auth callout granted.

        A grant sets `account` and `trace`.
        """
        if granted := self.hub.find_grant(self._server_info["server_id"], self._client_id or 0):
            self.trace, self.account = granted
        self.hub.register(self)

    def _report_state(self, state: Any, reason: str = "") -> None:
        """Report the connection's state; if it is closed, its pulls first. They can outlive a reconnect."""
        if state == "closed":
            self._pulls.abandon()
            self._pulls.report()
        super()._report_state(state, reason)

    def _on_slow_consumer(self, e: nats.errors.SlowConsumerError) -> None:
        """Count a message that nats-py dropped, in the drop meter and the subscription's backlog."""
        self._drop_meter.add(e.sid, e.subject, 0, pattern=e.sub._subject, sid=e.sid, queue=e.sub._queue or "")
        self.hub.backlogs.record_drop(self, e.sub)
        if self._reports_work and self._incoming_id:
            self._report_work("dropped", id=self._incoming_id)

    def _report_work(self, state: str, **fields: object) -> None:
        """Report a step of the application's work; see `tape.client_reports.WorkReport`."""
        data = {"state": state, **fields}
        self.hub.add_report(records.Note(at=time.time(), client=self.label, kind="work", data=data))

    async def _on_server_error(self, reason: str) -> None:
        """Handle a non-fatal error: resend messages whose trace header was refused, or else report it."""
        refused = find_refused_trace(reason)
        if refused is not None:
            await self._resend_untraced(refused)
        else:
            self._report_state("open", reason)

    async def _resend_untraced(self, first: int) -> None:
        """Turn tracing off, and republish without a trace header the recent messages from number `first` on.

        After a reload with new permissions the server refuses the trace, and drops the message with it
        (ADR-41). Does nothing if tracing is already off. Clears the recent messages, and removes the resent
        ones from the registry's pending traces. They are not reported again.
        """
        if not self.trace:
            return  # one refusal follows for each message
        self.trace = False
        refused = [entry for entry in self._recent if entry[0] >= first]
        self._recent.clear()
        for n, subject, reply, payload, headers in refused:
            self.hub.pending_traces.pop(f"c/{self.no}/{n}", None)
            with contextlib.suppress(nats.errors.Error):
                await super()._send_publish(subject, reply, payload, len(payload), headers)

    # --- subscribing ------------------------------------------------------------------------

    async def _send_subscribe(self, sub: NatsSubscription) -> None:
        """Record and report a new subscription, then send SUB.

        It is recorded in `usage`, and passed to the registry's service tracker.
        """
        self.hub.services.track(self, sub)
        self.usage.record_subscription(sub._subject, sub._queue or "", self.inbox_prefix)
        self._report_subscription(sub, limit=sub._max_msgs)
        await super()._send_subscribe(sub)

    async def _send_unsubscribe(self, sid: int, limit: int = 0) -> None:
        """Send UNSUB, first reporting the subscription's new message `limit` if there is one."""
        sub = self._subs.get(sid)
        if limit > 0 and sub is not None:
            self._report_subscription(sub, limit=limit)
        await super()._send_unsubscribe(sid, limit)

    def _remove_sub(self, sid: int, max_msgs: int = 0) -> None:
        """Report a subscription as closed, and remove it."""
        sub = self._subs.get(sid)
        if sub is not None:
            self._report_subscription(sub, "closed")
        super()._remove_sub(sid, max_msgs)

    def _report_subscription(self, sub: NatsSubscription, state: Any = "open", limit: int = 0) -> None:
        """Report a subscription's state and limit to the registry, after any pending counts."""
        self.hub.flush_counts()
        if state == "closed":
            self._pulls.abandon(sub._subject)
        self.hub.add_report(
            records.Subscription(
                at=time.time(),
                client=self.label,
                sid=sub._id,
                subject=sub._subject,
                queue=sub._queue or "",
                state=state,
                limit=limit,
            )
        )

    async def drain(self) -> None:
        """Drain and close as nats-py does, and report to the lab how many messages wait for a handler."""
        pending = sum(sub.pending_msgs for sub in self._subs.values() if sub._cb is not None)
        if self._status == NatsClient.CONNECTED:
            self.hub.flush_counts()
            data = {"pending_msgs": pending}
            self.hub.add_report(records.Note(at=time.time(), client=self.label, kind="drain", data=data))
        await super().drain()

    # --- receiving --------------------------------------------------------------------------

    # Not a coroutine, which saves a stack frame per message.
    def _process_msg(  # type: ignore[override]
        self, sid: int, subject: bytes, reply: bytes, data: bytes, headers: bytes | None
    ) -> Awaitable[None]:
        """Count or report an incoming message and pass it to its subscription; return an awaitable.

        A message without headers for a busy subscription is counted and queued directly.
        """
        if reply and self._pulls.open:
            self._pulls.add_delivery(reply)
        tally = self._fast_recv.get(sid)
        if tally is not None and headers is None and subject not in self._muted:
            sub = self._subs.get(sid)
            size = len(data)
            if (
                sub is not None
                and sub._jsi is None
                and sub._future is None
                # The last message of a limited subscription must take the slow path.
                and (sub._max_msgs <= 0 or sub._received + 1 < sub._max_msgs)
                and not sub._pending_queue.full()
                and (sub._pending_size + size < sub._pending_bytes_limit or sub._pending_bytes_limit <= 0)
            ):
                # Fast path: a message without headers, for a plain subscription, only has to be queued.
                # Skipping the rest of nats-py offsets the cost of counting.
                try:
                    message = NatsClient._build_message(self, sid, subject, reply, data, None)
                except UnicodeDecodeError:
                    return self._deliver(sid, subject, reply, data, headers)
                tally.count += 1
                tally.bytes += size
                stats = self.stats
                stats["in_msgs"] += 1
                stats["in_bytes"] += size
                sub._received += 1
                sub._pending_size += size
                sub._pending_queue.put_nowait(message)
                return self._done_future
        return self._deliver(sid, subject, reply, data, headers)

    def _deliver(
        self, sid: int, subject: bytes, reply: bytes, data: bytes, headers: bytes | None
    ) -> Coroutine[Any, Any, None]:
        """Strip a message's trace header, report or count it, and return nats-py's delivery coroutine.

        Muted replies and messages for unknown subscriptions are not reported. Also records a reply subject in
        `usage`, tracks the subscription's backlog, and reports a limited subscription as closed at its last
        message.
        """
        message_id = status = ""
        if reply and not reply.startswith(b"$JS."):
            self.usage.record_request(reply.decode(errors="replace"))
        if headers is not None:
            status = headers[9:12].decode("ascii", "replace") if headers[8:9] == b" " else ""
            headers, message_id = strip_trace(headers)
        sub = self._subs.get(sid)
        if subject in self._muted:
            self._js_responses.check_response(subject, headers, data)
            if status and headers:
                self._pulls.add_status(subject, headers)
        elif sub is not None:
            now = time.time()
            if not sub._pending_queue.empty():
                self.hub.backlogs.track(self, sub)
            is_last = sub._max_msgs > 0 and sub._received + 1 >= sub._max_msgs
            text = subject.decode(errors="replace")
            if "\ufffd" in text:
                # A mapping that splits a multi-byte character produces invalid UTF-8, which would end
                # nats-py's read loop (measured).
                subject = text.encode()
            if not (message_id or reply) and len(data) <= MAX_REPORTED_PAYLOAD and self.hub.numbered:
                message_id = self.hub.numbered.get((text, bytes(data))) or ""
            # A message with an ID is always reported individually: its trace names its receivers too, and
            # could not be matched to a message that was only counted.
            if self._recv_meter.should_report(now) or message_id:
                self.hub.add_report(
                    records.Delivered(
                        at=now,
                        client=self.label,
                        id=message_id,
                        sid=sid,
                        subject=text,
                        pattern=sub._subject,
                        queue=sub._queue or "",
                        reply=reply.decode(errors="replace"),
                        size=len(data),
                        status=status,
                        held=self.holds and reply.startswith(b"$JS.ACK."),
                        overheard=reply.startswith(b"$JS.ACK.") and self._is_observer(sub._subject),
                        marker=() if data else parse_marker(headers),
                        omitted_size=0 if data else parse_omitted_size(headers),
                    )
                )
            else:
                self._recv_meter.add(
                    sid, text, len(data), pattern=sub._subject, sid=sid, queue=sub._queue or ""
                )
            if is_last:
                self._report_subscription(sub, "closed", sub._max_msgs)
        self._incoming_id = message_id
        return super()._process_msg(sid, subject, reply, data, cast(bytes, headers))

    def _build_message(
        self, sid: int, subject: bytes, reply: bytes, data: bytes, headers: dict[str, str] | None
    ) -> Msg:
        """Return nats-py's message, with its ID if it has one, by which work on it is reported."""
        message: Msg = super()._build_message(sid, subject, reply, data, headers)
        if self._incoming_id:
            setattr(message, MESSAGE_ID, self._incoming_id)
        return message

    # --- publishing -------------------------------------------------------------------------

    async def publish(
        self, subject: str, payload: bytes = b"", reply: str = "", headers: dict[str, str] | None = None
    ) -> None:
        """Publish a message as nats-py does, and report it to the lab.

        It gets a trace header if tracing applies. Raises TooLarge, which states both sizes, if it exceeds the
        server's max_payload. Acks and JetStream API requests are not reported, and a fast publisher's
        messages are only counted.
        """
        fence_hooks.active.check_client(self)
        tally = self._fast_pub.get(subject)
        if (
            (tally is not None or (_ACK.fullmatch(subject) and ack_verb(bytes(payload))))
            and not reply
            and headers is None
            and self._status == NatsClient.CONNECTED
            and len(payload) <= self._max_payload
        ):
            # Fast path: a counted subject was validated earlier, so only the frame has to be built, which
            # offsets the cost of counting. Acks take this path too; they are recorded instead of counted.
            size = len(payload)
            frame = b"PUB %b  %d\r\n%b\r\n" % (subject.encode(), size, payload)
            if tally is not None:
                tally.count += 1
                tally.bytes += size
            else:
                self.hub.record_ack(subject, self.label)
                self.usage.record_ack(subject)
            stats = self.stats
            stats["out_msgs"] += 1
            stats["out_bytes"] += size
            self._pending.append(frame)
            self._pending_data_size += len(frame)
            if self._pending_data_size > self._max_pending_size > 0:
                await self._flush_pending(force_flush=True)
            if self._flush_queue is not None and self._flush_queue.empty():
                await self._flush_pending()
            return
        try:
            await super().publish(subject, payload, reply, headers)
        except TooLarge:
            raise
        except nats.errors.MaxPayloadError:
            raise too_large_error(len(payload), 0, self._max_payload) from None

    async def _send_publish(
        self, subject: str, reply: str, payload: bytes, payload_size: int, headers: dict[str, Any] | None
    ) -> None:
        """Record the subject's use, report or count the message, and send it, possibly with a trace header.

        Acks and JetStream API requests are not reported; acks and requests that change something are recorded
        in the registry. Replies to them and to stream publishes are muted. A reply subject is stored in
        `last_reply`. Raises TooLarge if payload and headers exceed max_payload.
        """
        header_bytes = 0
        if headers is not None:
            header_bytes = header_size(headers)
            if header_bytes < 0:  # nats-py raises the error for invalid headers
                await super()._send_publish(subject, reply, payload, payload_size, headers)
                header_bytes = EMPTY_BLOCK_SIZE
            elif payload_size + header_bytes > self._max_payload:
                # The server counts the headers too, and would close the connection (measured).
                raise too_large_error(payload_size, header_bytes, self._max_payload)
        self.usage.record_publish(subject)
        if reply:
            self.usage.last_request, self.last_reply = subject, reply
            if ".CONSUMER.MSG.NEXT." in subject:
                self._pull_inboxes[subject] = reply
        if subject.startswith("$JS.") and strip_domain(subject).startswith("$JS."):
            self.hub.activity.record()
            if subject.startswith("$JS.ACK."):
                self._record_ack(subject, bytes(payload))
            if reply:
                self._mute(reply)
                api, body = convert_next(subject, payload) or (subject, payload)
                if ".API." in api:
                    self._js_responses.record_request(api, reply.encode(), body)
                if ".API.CONSUMER.MSG.NEXT." in api:
                    self._pulls.add_request(api, reply.encode(), body)
            if ".API." in subject and not is_read_only(subject):
                self.hub.record_api_request(subject, self.label, bytes(payload[:MAX_API_BODY]))
            # Acks and API requests are not reported: a source observes the acks, and the rest is clutter.
            await super()._send_publish(subject, reply, payload, payload_size, headers)
            return
        memoryview(payload)  # raises TypeError as nats-py would, before the message is counted
        now = time.time()
        request = current_request.get()
        if request is not None and request.reported:
            request = None
        if request is not None and request.stored and reply:
            self._mute(reply)
        if self._pub_meter.should_report(now):
            headers = self._report_publish(
                now, subject, reply, payload, payload_size, headers, header_bytes, request
            )
        else:
            self._pub_meter.add(subject, subject, payload_size)
        await super()._send_publish(subject, reply, payload, payload_size, headers)

    def _record_ack(self, subject: str, body: bytes) -> None:
        """Record this client as the sender of an acknowledgement, or report that `body` is none."""
        if ack_verb(body):
            self.hub.record_ack(subject, self.label)
        elif not self._recv_meter.counting:
            self.hub.add_report(records.make_ignored_reply_report(self.label, subject, body))

    def _is_observer(self, pattern: str) -> bool:
        """Return whether `pattern` has wildcards and matches none of this client's pull inboxes.

        Such a subscription only sees deliveries that consumers send to other clients.
        """
        if {"*", ">"}.isdisjoint(pattern.split(".")):
            return False
        return not any(matches(pattern, inbox) for inbox in reversed(self._pull_inboxes.values()))

    def _mute(self, reply: str) -> None:
        """Exclude messages to this reply subject (JetStream API replies, PubAcks) from the reports.

        Above 8,192 muted subjects, the older half is forgotten.
        """
        key = reply.encode()
        self._muted.pop(key, None)
        self._muted[key] = None
        if len(self._muted) > MAX_MUTED:
            for old in list(self._muted)[: MAX_MUTED // 2]:
                del self._muted[old]

    def _report_publish(
        self,
        now: float,
        subject: str,
        reply: str,
        payload: bytes,
        size: int,
        headers: dict[str, Any] | None,
        header_bytes: int,
        request: PendingRequest | None,
    ) -> dict[str, Any] | None:
        """Report one publish, and return the headers to send, with a trace header if tracing applies.

        `header_bytes` is the size of the header block. Stores the report in `request`, if there is one. A
        traced message of up to 16 KiB is kept for `_resend_untraced`.
        """
        n = next(self._message_ids)
        given = headers or {}
        target = f"{TRACE_PREFIX}{self.no}.{n}"
        has_trace = headers is not None and TRACE in headers
        traced = (
            self.trace
            and self.hub.trace
            and not has_trace
            and (request is None or not request.stored)
            and not is_untraced()
            and self.hub.is_traceable(subject)
            and size + (header_bytes or EMPTY_BLOCK_SIZE) + len(TRACE) + len(target) + 4 <= self._max_payload
        )
        if traced:
            if size <= MAX_RECENT_SIZE:
                self._recent.append((n, subject, reply, bytes(payload), headers))
            headers = {**given, TRACE: target}
        report = records.Published(
            at=now,
            client=self.label,
            id=f"c/{self.no}/{n}",
            subject=subject,
            reply=reply,
            size=size,
            payload=bytes(payload[: self.hub.max_reported_payload or MAX_REPORTED_PAYLOAD]),
            headers=tuple(given.items()),
            traced=traced,
            timeout=request.timeout if request is not None and not request.stored else 0.0,
            dry=str(given.get("Nats-Trace-Only", "")).lower() in ("true", "1", "on"),
        )
        sender, number = current_sending.get()
        if sender is self:
            data = {"state": "sending", "id": report.id, "number": number}
            self.hub.add_report(records.Note(at=now, client=self.label, kind="work", data=data))
        if not (traced or reply) and size <= MAX_REPORTED_PAYLOAD and (sender is self or self.hub.numbered):
            key = subject, bytes(payload)
            is_repeat = self.hub.numbered.get(key) is not None
            if is_repeat or sender is self:
                self.hub.numbered.remember(key, "" if is_repeat else report.id)
        if request is not None:
            request.reported, request.report, request.at = True, report, now
        self.hub.add_report(report)
        return headers

    async def publish_many(
        self,
        subject: str,
        payload: bytes | Iterable[bytes],
        count: int | None = None,
        reply: str = "",
        headers: dict[str, str] | None = None,
    ) -> int:
        """Publish many messages to one subject as fast as possible, and return how many were published.

        They carry no trace header, and are reported only as a count.

        Parameters
        ----------
        subject: the subject of all messages.
        payload: one payload for all messages, or an iterable with one for each.
        count: with one payload, the number of messages (default 1); with an iterable, the maximum to take.
        reply, headers: the reply subject and headers of each message.

        Raises CommandError for an invalid subject, TooLarge, ClientError if the connection is lost or closed,
        and Timeout if the server accepts no data for 5 s.
        """
        check_subject(subject)
        if reply:
            check_subject(reply)
        fence_hooks.active.check_client(self)
        sent = 0
        for chunk, messages, size in encode_chunks(
            subject, payload, count, reply, headers, self._max_payload
        ):
            if self._status != NatsClient.CONNECTED or self._transport is None:
                raise self._connection_lost_error(sent)
            self.push()  # earlier publishes go first
            self._pub_meter.add(subject, subject, size, count=messages, fast=False)
            self.hub.activity.record()
            self.usage.record_publish(subject, messages)
            self.stats["out_msgs"] += messages
            self.stats["out_bytes"] += size
            self._transport.write(chunk)
            sent += messages
            try:
                async with asyncio.timeout(STALL_TIMEOUT):
                    await self._transport.drain()  # type: ignore[no-untyped-call]
            except TimeoutError:
                raise Timeout(
                    f"The server has not accepted any data for {STALL_TIMEOUT:g} s, after {sent} messages "
                    "were sent.",
                    "If it is frozen, resume it with `%natslab thaw`.",
                ) from None
            except OSError:
                raise self._connection_lost_error(sent) from None
            await asyncio.sleep(0)  # let other tasks run
        return sent

    def _connection_lost_error(self, sent: int) -> ClientError:
        """Return the error that the connection was lost after `sent` messages."""
        return ClientError(
            f"{self.label} lost its connection after publishing {sent} message{'' if sent == 1 else 's'}.",
            "Publish the remaining messages once the client has reconnected.",
        )

    def push(self) -> None:
        """Write buffered commands to the socket now. Call it only on the thread of this client's loop.

        nats-py writes them when the loop next runs, which is too late for a cell that continues without an
        await. Does nothing while the client is not connected.
        """
        if self._pending and self._status == NatsClient.CONNECTED and self._transport is not None:
            self._transport.writelines(self._pending[:])
            self._pending = []
            self._pending_data_size = 0

    async def sync(self, timeout: float = 10.0) -> None:
        """Wait until the server has processed everything that this client has sent.

        One nats-py `flush` is not enough, because its PING overtakes buffered data, so this flushes
        twice. Raises nats-py's errors if there is no connection, or no PONG within `timeout` seconds.
        """
        self.push()
        for _ in range(2):
            await self.flush(cast(int, timeout))

    # --- requests ---------------------------------------------------------------------------

    async def request(
        self,
        subject: str,
        payload: bytes = b"",
        timeout: float = 0.5,
        old_style: bool = False,
        headers: dict[str, Any] | None = None,
    ) -> Msg:
        """Send a request and return the first reply as nats-py does, and report the outcome to the lab.

        `timeout` is in seconds. Raises nats-py's NoRespondersError or TimeoutError; the latter has a note if
        a permissions violation caused it. After a request that creates, updates or restores a stream, the
        registry gets that stream's subjects, so that they are not traced.
        """
        pending = current_request.get()
        if pending is not None and pending.stored and not pending.reported:
            pending.timeout = timeout  # a publish to a stream, which is a request
        else:
            pending = PendingRequest(timeout)
        token = current_request.set(pending)
        task = asyncio.current_task()
        cancelled = task.cancelling() if task is not None else 0
        began = time.monotonic()
        try:
            response = await super().request(subject, payload, timeout, old_style, headers)
        except nats.errors.NoRespondersError:
            self._report_outcome(pending, "no responders", 0)
            raise
        except nats.errors.TimeoutError as e:
            self._report_outcome(pending, "timeout", 0)
            self._note_violation(e, subject, began)
            raise
        except asyncio.CancelledError:
            if pending.id and not pending.stored:
                note = records.Note(
                    at=time.time(), client=self.label, kind="cancelled", data={"id": pending.id}
                )
                self.hub.add_report(note)
            raise
        finally:
            current_request.reset(token)
        self._report_outcome(pending, "answered", 1, response)
        if headers and "Nats-Batch-Id" in headers and not pending.stored:
            self._js_responses.check_batch_response(response.data)
        if task is not None and task.cancelling() > cancelled:
            # nats-py, and asyncio before Python 3.12, lose a cancellation that arrives with the reply, so a
            # loop of requests would continue.
            raise asyncio.CancelledError
        if _STREAM_CHANGE.fullmatch(subject):
            # Stored messages must not carry a trace header, and the next publish may precede any stream
            # report.
            self.hub.on_stream_subjects(_stream_subjects(response.data))
        return response

    async def gather(
        self,
        subject: str,
        payload: bytes = b"",
        headers: dict[str, str] | None = None,
        replies: int = 0,
        timeout: float = 2.0,
        stall: float = 0.0,
        heard: Callable[[], object] | None = None,
    ) -> list[Msg]:
        """Send one request and return its replies, in order of arrival.

        Parameters
        ----------
        subject, payload, headers: those of the request.
        replies: stop after this many; 0 collects all that arrive in time.
        timeout: the total time to wait, in seconds.
        stall: stop after this many seconds without a further reply; 0 waits for `timeout`.
        heard: called without arguments for each reply.

        On a timeout the list is shorter than `replies`, or empty. Raises NoResponders if `subject` has no
        subscriber. Uses a temporary inbox subscription, and reports the outcome to the lab.
        """
        pending = PendingRequest(timeout)
        responses: list[Msg] = []
        inbox = self.new_inbox()
        sub = await self.subscribe(inbox)
        token = current_request.set(pending)
        try:
            await self.publish(subject, payload, inbox, headers)
        finally:
            current_request.reset(token)
        deadline = time.monotonic() + timeout
        try:
            while not replies or len(responses) < replies:
                remaining = deadline - time.monotonic()
                if stall > 0 and responses:
                    remaining = min(remaining, stall)
                if remaining <= 0:
                    break
                response = await sub.next_msg(remaining)
                if not response.data and (response.headers or {}).get("Status") == "503":
                    self._report_outcome(pending, "no responders", 0)
                    raise NoResponders(
                        f"There are no responders on {subject}.",
                        "Start a responder, for example: %nats reply",
                    )
                responses.append(response)
                if heard is not None:
                    heard()
        except nats.errors.TimeoutError:
            pass
        finally:
            if not self.is_closed:
                with contextlib.suppress(nats.errors.Error):
                    await sub.unsubscribe()
        enough = len(responses) >= max(1, replies)
        sole = responses[0] if len(responses) == 1 else None
        self._report_outcome(pending, "answered" if enough else "timeout", len(responses), sole)
        return responses

    def _report_outcome(
        self, request: PendingRequest, outcome: Any, count: int, reply: Msg | None = None
    ) -> None:
        """Report how a request ended, with `count` replies; "error" if `reply` has service error headers.

        Reports nothing for a request that was only counted, or that a stream acknowledged.
        """
        if not request.id or (request.stored and outcome == "answered"):
            return  # only counted, or acknowledged by a stream, which is reported separately
        # A service reports a failure in these headers (ADR-32).
        headers = (reply.headers or {}) if reply is not None else {}
        error = " ".join(
            str(headers[name])
            for name in ("Nats-Service-Error-Code", "Nats-Service-Error")
            if name in headers
        )[:MAX_REPORTED_PAYLOAD]
        if error and outcome == "answered":
            outcome = "error"
        now = time.time()
        self.hub.add_report(
            records.Outcome(
                at=now,
                client=self.label,
                id=request.id,
                outcome=outcome,
                count=count,
                took=max(0.0, now - request.at),
                error=error,
            )
        )

    # --- storing ----------------------------------------------------------------------------

    def jetstream(self, **options: Any) -> nats.js.JetStreamContext:
        """Return a nats-py JetStream context whose publishes carry no trace header and report their PubAcks.

        `options` are those of nats-py's `jetstream`, such as `domain` and `timeout`.
        """
        from natslab.clients.js_context import (
            ReportingContext,  # nats.js is slow to import
        )

        return ReportingContext(self, self.tell_stored, self.tell_refused, **options)

    async def store(
        self, subject: str, payload: bytes = b"", headers: dict[str, str] | None = None, timeout: float = 5.0
    ) -> PubAck:
        """Publish a message to a stream, and return its PubAck, waiting at most `timeout` seconds.

        Raises NoResponders if no stream captures the subject, JetStreamError if the stream refuses the
        message, Timeout, and ClientError if something other than a stream replies. The ack or the refusal is
        reported to the lab.
        """
        return await js_publish.store(self, subject, payload, headers, timeout)

    def tell_stored(self, ask: PendingRequest, subject: str, size: int, ack: PubAck) -> None:
        """Report or count that a stream acknowledged the publish `ask`, whose payload had `size` bytes.

        It is counted if the publish itself was only counted.
        """
        published, stream = ask.report, self.hub.stream_label(ack.domain, ack.stream)
        if published is not None:
            if self._store_meter.has_news:  # those messages have lower sequences
                self.hub.flush_counts()
            self.hub.add_report(
                records.make_stored_report(published, stream, ack.seq, duplicate=ack.duplicate)
            )
        elif ack.duplicate:
            self._store_meter.add_unstored(stream, 0, "")
        else:
            self._store_meter.add(stream, subject, ack.seq, size)

    def tell_refused(self, ask: PendingRequest, stream: str, code: int, error: str) -> None:
        """Report or count that a stream refused the publish `ask`, with the server's code and text.

        It is counted if the publish itself was only counted.
        """
        published = ask.report
        if published is not None:
            self.hub.add_report(records.make_stored_report(published, stream, 0, code=code, error=error))
        else:
            self._store_meter.add_unstored(stream, code, error)


def _stream_subjects(reply: bytes) -> list[str]:
    """Return the stream's subjects from a JetStream API reply; [] if it has none or is malformed."""
    try:
        info = load_json(reply)
        return [str(subject) for subject in info["config"].get("subjects") or []]
    except (ValueError, TypeError, KeyError, AttributeError):
        return []
