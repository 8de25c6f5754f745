"""Event source for the JetStream advisories that servers publish on $JS.EVENT.>."""

from __future__ import annotations

import asyncio
import contextlib
import re
import time
from datetime import datetime
from typing import Any

from nats.aio.msg import Msg

from natslab._util.files import load_json
from natslab._util.jetstream_protocol import is_read_only
from natslab._util.listeners import Listeners
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.tenancy import split_watched
from natslab.sources.acks import AckSource, Verb
from natslab.sources.api_responses import ResponseReports, find_changed_stream
from natslab.sources.cluster_subscription import ClusterSubscription
from natslab.sources.monitor import Monitor
from natslab.sources.stream_events import removal_stream
from natslab.tape.event import Ack, Snap
from natslab.tape.tape import Tape

BATCH_DELAY = 0.01  # seconds for which advisories are batched before they are emitted
MAX_PER_SECOND = 200  # advisories of one type, except for those that views count
MAX_REQUEST_LENGTH = 2_000  # characters

_AUDITED_STREAM = re.compile(r"\.API\.(?:STREAM|CONSUMER)\.(?:(?:MSG|LEADER|PEER|DURABLE)\.)?[A-Z]+\.([^.]+)")
#: The types of advisory, and the subjects of audited requests, that the events view counts.
_COUNTED = re.compile(
    r"^advisory\.v1\.(?:stream|consumer|snapshot|restore|server|api_limit)_|\.(?:LEADER\.STEPDOWN|PEER\.REMOVE)"
)
_TYPE_PREFIX = "io.nats.jetstream."


class AdvisorySource:
    """Event source that appends JetStream advisories to the tape as the Snap "advisory".

    The Snap has the advisory's fields without `id` and `timestamp`. API audits are kept only for requests
    that change something, with `client` (a label) and the decoded `request`, which is None for an external
    client in a cluster. A max_deliver advisory also becomes an Ack "exhausted". Nak, term and ack advisories
    go to the AckSource, which emits a nak or term only if it missed the original.

    Outside the default account, `stream` is NAME@ACCOUNT, and an audit has `account`.
    """

    def __init__(
        self, fleet: Fleet, registry: ClientRegistry, tape: Tape, acks: AckSource, monitor: Monitor
    ) -> None:
        self._fleet = fleet
        self._registry = registry
        self._tape = tape
        self._acks = acks
        self._monitor = monitor
        self._subscriber = ClusterSubscription(fleet, fleet.watcher_client)
        self._buffer: list[Msg] = []
        self._timer: asyncio.TimerHandle | None = None
        self._rates: dict[str, tuple[float, int]] = {}
        #: Notified of every term that a server announces, also above the rate at which the tape gets them.
        self.terminated: Listeners[[Ack]] = Listeners()
        self._responses = ResponseReports(tape, monitor)
        monitor.add_listener(lambda report: self.flush())  # so that the newest report is also the last
        monitor.add_listener(self._responses.on_report)

    async def start(self) -> None:
        """Subscribe to advisories on every server. Raises ServerError if no server responds."""
        await self._subscriber.subscribe("*.$JS.EVENT.>", self._on_advisory)

    async def stop(self) -> None:
        """Unsubscribe, and append the buffered advisories to the tape."""
        await self._subscriber.stop()
        self.flush()

    async def sync(self) -> None:
        """Wait until the advisories that the servers have already sent are received.

        Raises ServerError or a nats error if no server responds.
        """
        await self._subscriber.flush()

    async def _on_advisory(self, msg: Msg) -> None:
        """Pass an ack latency sample to the AckSource; buffer any other advisory and schedule a flush.

        Stream advisories and consumer deletions are flushed immediately.
        """
        if ".METRIC.CONSUMER.ACK." in msg.subject:
            with contextlib.suppress(ValueError, KeyError, TypeError, OverflowError):
                metric = load_json(msg.data)
                seconds = int(metric["ack_time"]) / 1e9
                stream = self._fleet.topology.stream_label(split_watched(msg.subject)[0], metric["stream"])
                self._acks.record_latency(stream, metric["consumer"], int(metric["consumer_seq"]), seconds)
            return
        self._buffer.append(msg)
        if ".ADVISORY.STREAM." in msg.subject or ".CONSUMER.DELETED." in msg.subject:
            # Flush now: later events may concern a new stream or consumer with the same name.
            self.flush()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(BATCH_DELAY, self.flush)

    def flush(self) -> None:
        """Append the buffered advisories to the tape, after pending acks and client reports.

        Cancels the flush timer and drops malformed advisories. With none buffered, nothing else is flushed.
        """
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if not self._buffer:
            return
        messages, self._buffer = self._buffer, []
        self._acks.flush()
        self._registry.flush()
        for msg in messages:
            try:
                self._emit(load_json(msg.data), split_watched(msg.subject)[0])
            except (ValueError, KeyError, TypeError, AttributeError, OverflowError):
                continue  # any client can publish here, so ignore malformed messages

    def _emit(self, advisory: dict[str, Any], account: str) -> None:
        """Append one advisory of `account` to the tape as a Snap, within the rate limit.

        Naks and terms go to the AckSource instead, and audits of read-only or failed requests are dropped.
        Other audits wake the monitor. A max_deliver advisory also appends an Ack "exhausted".
        """
        kind = str(advisory["type"]).removeprefix(_TYPE_PREFIX)
        topology = self._fleet.topology
        if "stream" in advisory:
            label = topology.stream_label(account, advisory["stream"])
            advisory["stream"] = self._acks.domains.qualify(label, advisory.get("domain", ""))
        t = datetime.fromisoformat(advisory["timestamp"]).timestamp() - self._tape.started
        if kind == "advisory.v1.max_deliver":
            self._emit_exhausted(t, advisory)
        elif kind in ("advisory.v1.nak", "advisory.v1.terminated"):
            stream, consumer, seq = (
                str(advisory["stream"]),
                str(advisory["consumer"]),
                int(advisory["stream_seq"]),
            )
            cseq, tries, reason = (
                int(advisory["consumer_seq"]),
                int(advisory["deliveries"]),
                str(advisory.get("reason", "")),
            )
            verb: Verb = "nak" if kind.endswith("nak") else "term"
            self._acks.handle_advisory(t, stream, consumer, seq, cseq, tries, verb, reason)
            if verb == "term":
                self.terminated.notify(
                    Ack(t=t, stream=stream, consumer=consumer, seq=seq, verb=verb, reason=reason)
                )
            return
        data = {key: value for key, value in advisory.items() if key not in ("id", "timestamp", "type")}
        if kind == "advisory.v1.api_audit":
            audited = self._summarize_audit(data)
            if audited is None:
                return
            data = audited | ({} if account == topology.default_account else {"account": account})
            data |= self._find_audited_domain(advisory, account)
            self._monitor.wake()
            self._report_response(advisory, account, t)
        place = str(advisory.get("server") or advisory.get("leader") or self._infer_server(advisory))
        snap = Snap(
            t=t,
            source="advisories",
            place=place,
            what="advisory",
            data={"type": str(advisory["type"]), **data},
        )
        is_counted = _COUNTED.search(data["subject"] if kind == "advisory.v1.api_audit" else kind)
        # Without its request, a removal would be put down to another cause.
        if is_counted or removal_stream(snap) or self._count_within_limit(kind):
            self._tape.append(snap)
        if data.get("action") == "delete":
            self._responses.end(tuple(str(data[key]) for key in ("stream", "consumer") if key in data), t)

    def _find_audited_domain(self, audit: dict[str, Any], account: str) -> dict[str, str]:
        """Return {"domain": name} if an audit concerns a stream whose name needs its domain."""
        if (match := _AUDITED_STREAM.search(str(audit["subject"]))) is None:
            return {}
        label, domain = self._fleet.topology.stream_label(account, match[1]), str(audit.get("domain", ""))
        return {} if self._acks.domains.qualify(label, domain) == label else {"domain": domain}

    def _report_response(self, audit: dict[str, Any], account: str, t: float) -> None:
        """Report the stream or consumer that an audited request has created, changed or deleted, if any."""
        response = load_json(audit.get("response") or "{}")
        if name := str(audit["subject"]).partition(".API.STREAM.DELETE.")[2]:
            label = self._fleet.topology.stream_label(account, name)
            self._responses.end_audited(self._acks.domains.qualify(label, audit.get("domain", "")), t)
        elif name := find_changed_stream(str(audit["subject"]), response):
            label = self._fleet.topology.stream_label(account, name)
            # A stream whose name another domain has taken is left to the polls, which name it.
            server, domain_of = str(audit["server"]), self._fleet.topology.domain_of
            if domain_of(self._monitor.leader((label,)) or server) == domain_of(server):
                self._responses.add(label, server, response, t)

    def _infer_server(self, advisory: dict[str, Any]) -> str:
        """Return the server that presumably sent an advisory: the only server, or the asset's leader.

        Returns "" if that is unknown or ambiguous.
        """
        if len(self._fleet.servers) == 1:
            return next(iter(self._fleet.servers))
        asset = tuple(str(advisory[key]) for key in ("stream", "consumer") if advisory.get(key))
        leader = self._monitor.leader(asset)
        # A server that lost quorum counts itself as current (measured), and may be a partitioned old leader.
        current = [
            str(replica["name"]) for replica in advisory.get("replicas") or () if replica.get("current")
        ]
        if not current or leader in current:
            return leader
        return current[0] if len(current) == 1 else ""

    def _count_within_limit(self, kind: str) -> bool:
        """Count one advisory of this type; return whether it is within MAX_PER_SECOND."""
        now = time.monotonic()
        since, count = self._rates.get(kind, (now, 0))
        if now - since >= 1.0:
            since, count = now, 0
        self._rates[kind] = since, count + 1
        return count < MAX_PER_SECOND

    def _summarize_audit(self, data: dict[str, Any]) -> dict[str, Any] | None:
        """Return {subject, request, client, and purged if any} for an API audit advisory.

        Returns None if the request was read-only or failed. In a cluster, a missing request body is popped
        from the registry's recorded API requests. `request` is a dict, truncated text, or None if unknown.
        """
        subject = str(data["subject"])
        if is_read_only(subject):
            return None
        client = data.get("client") or {}
        server = str(client.get("server") or data.get("server", ""))
        label = self._registry.get_label(server, int(client["id"]), str(client.get("name", "")))
        body: str | None = str(data.get("request") or "")
        if body and body.startswith("NATS/1.0"):  # in a cluster, with the headers that name host and user
            body = body.partition("\r\n\r\n")[2]
        if not body and len(self._fleet.servers) > 1:
            recorded = self._registry.pop_api_request(subject, label)
            body = recorded.decode(errors="replace") if recorded is not None else None
        response: dict[str, Any] = {}
        with contextlib.suppress(ValueError):
            response = load_json(data.get("response") or "{}")
        if "error" in response:
            return None
        request: Any = body[:MAX_REQUEST_LENGTH] if body is not None else None
        with contextlib.suppress(ValueError):
            decoded = load_json(body) if body and len(body) <= MAX_REQUEST_LENGTH else None
            if isinstance(decoded, dict):  # the server ignores the case of JSON keys
                request = {key.lower(): value for key, value in decoded.items()}
        audited = {"subject": subject, "request": request, "client": label}
        return audited | ({"purged": response["purged"]} if "purged" in response else {})

    def _emit_exhausted(self, t: float, advisory: dict[str, Any]) -> None:
        """Append an Ack "exhausted" at tape time `t` for a max_deliver advisory."""
        self._tape.append(
            Ack(
                t=t,
                source="advisories",
                place=self._infer_server(advisory),
                stream=str(advisory["stream"]),
                consumer=str(advisory["consumer"]),
                seq=int(advisory["stream_seq"]),
                verb="exhausted",
                attempt=int(advisory["deliveries"]),
            )
        )
