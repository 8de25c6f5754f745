"""Report the frames of one connection of a program, as the records that the lab's own clients produce."""

from __future__ import annotations

import itertools
import re
import time
from collections import deque
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from natslab.clients import records
from natslab.clients.header_block import (
    MAX_RECENT,
    MAX_RECENT_SIZE,
    TRACE,
    TRACE_PREFIX,
    parse_header_lines,
    parse_marker,
    parse_omitted_size,
    strip_trace,
)
from natslab.clients.js_responses import ResponseReporter, parse_read_error
from natslab.clients.meter import Meter, StoreMeter, Tally
from natslab.clients.pulls import PullCounter, convert_next
from natslab.servers.programs.conversation import Awaited, Meaning, load_object, parse_pub_ack, text
from natslab.servers.programs.frames import Frame, FrameSplitter
from natslab.servers.programs.messages import EXPLORED_PAYLOAD, Step, StreamSubjects

if TYPE_CHECKING:
    from natslab.servers.programs.endpoint import Endpoint

MAX_PAYLOAD = 256  # bytes of a payload that are reported
MAX_DRAINING = 100  # ended subscriptions that are remembered
MAX_CAPTURED, MAX_CAPTURED_SIZE = 200, 4000  # frames per direction for the wire view, and bytes of each

_EMPTY_BLOCK = b"NATS/1.0\r\n\r\n"
# With a custom prefix, an inbox is recognised by its NUID, and the wildcard or token for each request.
INBOX = re.compile(r"_INBOX|.+\.(?=[a-z]*[A-Z0-9])[A-Za-z0-9]{22}(?:\.\*|\.\w+)?$")
_STREAM_CHANGE = re.compile(r"\.API\.STREAM\.(?:CREATE|UPDATE)\.")
_SERVICE_ERROR = ("Nats-Service-Error-Code", "Nats-Service-Error")  # ADR-32


@dataclass(slots=True)
class _Subscription:
    """A subscription of the program. `sid` is numeric, although the protocol allows any word."""

    sid: int
    subject: str
    queue: str
    limit: int = 0
    parsed: int = 0  # its messages that the observer has seen
    tallied: int = 0  # those among them that were added to `tally`
    tally: Tally | None = None  # also has the messages that the splitter has counted

    @property
    def received(self) -> int:
        """The number of messages that it has received."""
        return self.parsed + (self.tally.count - self.tallied if self.tally else 0)


class Observer:
    """Turns one connection's frames into reports, and adds and removes the trace header.

    `label` is the connection's name in views, and `number` its client number. Above 2,000 messages a second
    it counts messages, and lets the splitters `sent_frames` and `received_frames` do that where they can.
    """

    def __init__(self, endpoint: Endpoint, label: str, number: int) -> None:
        self.label, self.number = label, number
        self.sent_frames, self.received_frames = FrameSplitter(), FrameSplitter()
        self.server, self.cid, self.account = "", 0, ""
        self.name = ""  # in its CONNECT
        self.trace_limit = 0  # the largest message that may carry a trace header; 0 turns tracing off
        self._endpoint, self._shared = endpoint, endpoint.shared
        self._send = endpoint.shared.send
        self._subscriptions: dict[bytes, _Subscription] = {}
        self._draining: dict[bytes, _Subscription] = {}  # messages may still arrive after their UNSUB
        self._push_subjects: set[str] = set()  # the delivery subjects of push consumers that it looked up
        self._message_ids = itertools.count(1)
        self._substitute_sids = itertools.count(10**9)  # for those that are not small numbers
        self._recent: deque[tuple[int, bytes]] = deque(maxlen=MAX_RECENT)
        self._captured = {True: 0, False: 0}
        self._published, self._received = Meter(label, "pub"), Meter(label, "recv")
        self._stored = StoreMeter(label)
        self._js_responses = ResponseReporter(label, self._send)
        self.pulls = PullCounter(label, self._send)

    def _common(self) -> dict[str, Any]:
        """Return the fields that every report has."""
        return {"at": time.time(), "client": self.label}

    def note(self, kind: str, /, **data: object) -> None:
        """Report a fact for which the lab's own clients have no record."""
        self._send(records.Note(**self._common(), kind=kind, data=data))

    def report_connection(self, state: Any, why: str = "") -> None:
        """Report that the connection is "open" or "closed", after any pending counts."""
        self.report_counts(force=True)
        if state == "closed":
            self.pulls.abandon()
            self.pulls.report()
        place: dict[str, Any] = {"server": self.server, "cid": self.cid, "account": self.account}
        fields = self._common() | place
        self._send(records.Connection(**fields, no=self.number, state=state, why=why, name=self.name))

    def report_counts(self, *, force: bool = False) -> None:
        """Report the messages that were only counted; unless `force`, at most once per window."""
        now = time.time()
        for meter in (self._published, self._received, self._stored):
            for report in meter.collect(now, force=force) if meter.used else ():
                self._send(report)
        self.sent_frames.counted.clear()
        self.received_frames.counted.clear()

    def capture(self, frame: Frame, *, sent: bool) -> None:
        """Report one of the first frames in a direction for the wire view."""
        if self._captured[sent] < MAX_CAPTURED and not self._shared.injector.exploring:
            self._captured[sent] += 1
            data, size = frame.line + frame.body[:MAX_CAPTURED_SIZE], len(frame.line) + len(frame.body)
            last = self._captured[sent] == MAX_CAPTURED
            self._send(
                records.Captured(
                    **self._common(), connection=self.number, sent=sent, data=data, size=size, last=last
                )
            )

    def report_step(self, kind: str, subject: str = "", reference: str = "") -> None:
        """While exploring, report a step that is no protocol point."""
        if self._endpoint.is_explored:
            self._send(Step(time.time(), self._endpoint.label, self.number, kind, subject, 0, reference))

    # subscriptions

    def repeat_subscriptions(self) -> bytes:
        """Return the frames that restore the open subscriptions on a new connection to a server."""
        lines = []
        for sid, subscription in self._subscriptions.items():
            lines.append(b"SUB %b %b\r\n" % (f"{subscription.subject} {subscription.queue}".encode(), sid))
            if subscription.limit:
                lines.append(b"UNSUB %b %d\r\n" % (sid, subscription.limit - subscription.received))
        return b"".join(lines)

    def subscribe(self, args: list[bytes]) -> None:
        """Record and report a SUB with these arguments: subject, optional queue group, sid."""
        if len(args) not in (2, 3):
            return
        sid = args[-1]
        number = int(sid) if sid.isdigit() and len(sid) < 10 else next(self._substitute_sids)
        subscription = _Subscription(number, text(args[0]), text(args[1]) if len(args) == 3 else "")
        self._subscriptions[sid] = subscription
        self._report_subscription(subscription, "open")
        if not INBOX.match(subscription.subject) or subscription.subject in self._push_subjects:
            self._endpoint.mark_listening()

    def unsubscribe(self, args: list[bytes]) -> None:
        """Record and report an UNSUB with these arguments: sid, optional message limit."""
        if not args or (subscription := self._subscriptions.get(args[0])) is None:
            return
        subscription.limit = int(args[1][:18]) if args[1:] and args[1].isdigit() else 0
        if subscription.limit > subscription.received:
            self._report_subscription(subscription, "open")
        else:
            self._report_subscription(self._subscriptions.pop(args[0]), "closed")
            self._draining[args[0]] = subscription
            if len(self._draining) > MAX_DRAINING:
                del self._draining[next(iter(self._draining))]

    def _report_subscription(self, subscription: _Subscription, state: Any) -> None:
        """Report a subscription's state and limit, after any pending counts."""
        self.report_counts(force=True)
        if state == "closed":
            self.pulls.abandon(subscription.subject)
        kind = "subscribe" if state == "open" else "unsubscribe"
        self.report_step(kind, subscription.subject, str(subscription.sid))
        self._send(
            records.Subscription(
                **self._common(),
                sid=subscription.sid,
                subject=subscription.subject,
                queue=subscription.queue,
                state=state,
                limit=subscription.limit,
            )
        )

    # messages from the program

    def report_sent(self, frame: Frame, meaning: Meaning) -> bytes:
        """Report or count a message from the program, and return the frame to pass on to the server."""
        if meaning.kind in ("publish", "reply"):
            return self._report_publish(frame, meaning.awaited)
        if meaning.kind in ("pull", "api") and meaning.awaited:
            self._js_responses.record_request(meaning.awaited.subject, frame.reply, frame.payload)
        elif frame.reply and (pull := convert_next(meaning.reference, frame.payload)):
            self._js_responses.record_request(pull[0], frame.reply, pull[1])
            if not self._shared.injector.exploring:
                self.pulls.add_request(pull[0], frame.reply, pull[1])
        if meaning.kind == "pull":
            self._endpoint.mark_listening(again=False)
            if meaning.awaited and not self._shared.injector.exploring:  # its faults withhold frames
                self.pulls.add_request(frame.subject.decode(errors="replace"), frame.reply, frame.payload)
        elif meaning.kind == "ignored":
            if not self._received.counting:
                self._send(records.make_ignored_reply_report(self.label, meaning.reference, frame.payload))
        elif meaning.kind != "api":
            if not self._received.counting:
                self.note("ack sent", verb=meaning.kind, reply=meaning.reference)
        elif meaning.awaited and meaning.awaited.kind == "read" and not self._received.counting:
            self.note("kv get", subject=meaning.awaited.subject)
        return frame.raw

    def _report_publish(self, frame: Frame, awaited: Awaited | None) -> bytes:
        """Report or count a publish, and return its frame, with a trace header if tracing applies."""
        subject, size = text(frame.subject), len(frame.payload)
        self._endpoint.mark_published()
        if not self._published.should_report(time.time()):
            self._published.add(subject, subject, size)
            self._count_from_now_on(self.sent_frames, frame, self._published, subject)
            return frame.raw
        n = next(self._message_ids)
        headers = parse_header_lines(frame.headers.partition(b"\r\n")[2])
        line = f"{TRACE}: {TRACE_PREFIX}{self.number}.{n}\r\n\r\n".encode()
        block = (frame.headers or _EMPTY_BLOCK)[:-2] + line
        traced = (
            len(block) + size <= self.trace_limit
            and (frame.headers or _EMPTY_BLOCK).endswith(b"\r\n\r\n")
            and TRACE not in headers
            and self._shared.is_traceable(subject)
        )
        report = records.Published(
            **self._common(),
            id=f"c/{self.number}/{n}",
            subject=subject,
            reply=text(frame.reply),
            size=size,
            payload=frame.payload[: EXPLORED_PAYLOAD if self._shared.injector.exploring else MAX_PAYLOAD],
            headers=tuple(headers.items()),
            traced=traced,
            timeout=records.UNKNOWN_TIMEOUT if awaited and awaited.kind == "request" else 0.0,
            dry=headers.get("Nats-Trace-Only", "").lower() in ("true", "1", "on"),
        )
        self._send(report)
        if awaited:
            awaited.report = report
        if traced and size <= MAX_RECENT_SIZE:
            self._recent.append((n, frame.raw))
        return frame.with_headers(block) if traced else frame.raw

    def stop_tracing(self, first: int) -> bytes:
        """Turn tracing off, and return the recent messages from number `first` on without their header.

        A server that may not publish a trace drops the message with it (ADR-41), so they must be resent.
        """
        self.trace_limit = 0
        refused = b"".join(raw for n, raw in self._recent if n >= first)
        self._recent.clear()
        return refused

    def _count_from_now_on(self, splitter: FrameSplitter, frame: Frame, meter: Meter, key: object) -> None:
        """Let the splitter count messages like this one, unless they need more than counting."""
        tally = meter.fast.get(key)
        if tally and not (frame.reply or frame.headers or self._shared.injector.exploring):
            splitter.count_from_now_on(frame, tally)

    # messages for the program

    def report_received(self, frame: Frame, meaning: Meaning) -> bytes:
        """Report or count a message for the program, and return its frame without the trace header."""
        block, message_id = strip_trace(frame.headers)
        subscription, awaited = self._subscriptions.get(frame.sid), meaning.awaited
        if frame.reply and self.pulls.open:
            self.pulls.add_delivery(frame.reply)
        elif awaited is not None and awaited.kind in ("pull", "ack"):
            self.pulls.add_status(frame.subject, frame.headers)
        if awaited is not None and awaited.kind == "store":
            if not self._report_pub_ack(frame, awaited) and subscription is not None:
                self._report_delivery(frame, subscription, message_id)  # a subscriber has replied too
        elif awaited is not None and awaited.kind != "request":
            self._js_responses.check_response(frame.subject, frame.headers, frame.payload)
            self._report_jetstream_response(frame, awaited)
        elif subscription is not None:
            self._report_delivery(frame, subscription, message_id)
            if awaited is not None and (not awaited.responses or "*" not in subscription.subject):
                self._report_outcome(frame, awaited)  # a shared inbox accepts only the first reply
        elif awaited is None and frame.sid in self._draining:
            self._report_delivery(frame, self._draining[frame.sid], message_id)
        if subscription is not None:
            subscription.parsed += 1
            if subscription.received == subscription.limit:
                self._report_subscription(self._subscriptions.pop(frame.sid), "closed")
        if block is frame.headers:
            return frame.raw
        return frame.with_headers(b"" if block == _EMPTY_BLOCK else block)

    def _report_delivery(self, frame: Frame, subscription: _Subscription, message_id: str) -> None:
        """Report or count a message for a subscription. One with an ID is always reported."""
        sid, subject, size = subscription.sid, text(frame.subject), len(frame.payload)
        fields: dict[str, Any] = {"sid": sid, "pattern": subscription.subject, "queue": subscription.queue}
        if self._received.should_report(time.time()) or message_id:
            fields |= {"subject": subject, "reply": text(frame.reply), "size": size, "status": frame.status}
            if not size:
                fields |= {
                    "marker": parse_marker(frame.headers),
                    "omitted_size": parse_omitted_size(frame.headers),
                }
            self._send(records.Delivered(**self._common(), **fields, id=message_id))
            return
        self._received.add(sid, subject, size, **fields)
        subscription.tallied += 1
        subscription.tally = self._received.fast.get(sid, subscription.tally)
        if not subscription.limit:
            self._count_from_now_on(self.received_frames, frame, self._received, sid)

    def _report_outcome(self, frame: Frame, request: Awaited) -> None:
        """Report that a request has got this reply, or the status that it has no responders."""
        request.responses += frame.status != "503"
        if request.report is None:
            return
        headers = parse_header_lines(frame.headers)
        error = " ".join(headers[name] for name in _SERVICE_ERROR if name in headers)[:MAX_PAYLOAD]
        self._send(
            records.Outcome(
                **self._common(),
                id=request.report.id,
                outcome="no responders" if frame.status == "503" else "error" if error else "answered",
                count=request.responses,
                took=max(0.0, time.time() - request.report.at),
                error=error,
            )
        )

    def _report_jetstream_response(self, frame: Frame, request: Awaited) -> None:
        """Report the result of a key-value get, and learn from the responses of the API."""
        if request.kind == "read":
            if self._received.should_report(time.time()):
                is_direct = b"Nats-Sequence" in frame.headers
                message = {} if is_direct else load_object(frame.payload).get("message")
                stored = message.get("seq", "") if isinstance(message, dict) else ""
                revision = parse_header_lines(frame.headers).get("Nats-Sequence", stored)
                error = "" if revision else parse_read_error(frame.headers, frame.payload)
                names = {"stream": request.stream, "subject": request.subject}
                self.note("kv value", **names, revision=str(revision), error=error)
        elif ".API.CONSUMER." in request.subject or _STREAM_CHANGE.search(request.subject):
            self._learn_configuration(load_object(frame.payload))

    def _learn_configuration(self, info: dict[str, Any]) -> None:
        """Note the subjects of a stream, or the delivery subject of a push consumer, from the API's reply."""
        config = info.get("config")
        if not isinstance(config, dict):
            return
        if isinstance(subjects := config.get("subjects"), list):
            self._shared.add_stored(map(str, subjects), [] if config.get("no_ack") else [self.account])
            self._send(StreamSubjects([*map(str, subjects)]))
        if isinstance(subject := config.get("deliver_subject"), str):
            self._push_subjects.add(subject)
            self.report_step("bind", subject, f"{info.get('stream_name')}.{info.get('name')}")
            if any(subscription.subject == subject for subscription in self._subscriptions.values()):
                self._endpoint.mark_listening()

    def _report_pub_ack(self, frame: Frame, request: Awaited) -> bool:
        """Report or count a stream's response to a publish, or a 503. Return False for any other reply."""
        ack = parse_pub_ack(frame.payload)
        if frame.status == "503":
            self._report_outcome(frame, request)
        elif ack is None:
            return False
        elif request.report is not None:
            if self._stored.has_news:  # those messages have lower sequences
                self.report_counts(force=True)
            self._send(records.make_stored_report(request.report, **ack))
        elif ack["duplicate"] or ack["code"]:
            self._stored.add_unstored(ack["stream"], ack["code"], ack["error"])
        else:
            self._stored.add(ack["stream"], request.subject, ack["seq"], request.size)
        return True
