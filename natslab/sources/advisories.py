"""Event source for the JetStream advisories that servers publish on $JS.EVENT.>."""

from __future__ import annotations

import asyncio
import contextlib
import time
from datetime import datetime
from typing import Any

from nats.aio.msg import Msg

from natslab._util.files import load_json
from natslab.clients.registry import ClientRegistry
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.server import LEARNER
from natslab.sources.acks import Acks
from natslab.sources.cluster_subscription import ClusterSubscription
from natslab.sources.monitor import Monitor
from natslab.tape.event import Ack, Snap
from natslab.tape.tape import Tape

DELAY = 0.01  # seconds for which advisories are batched before they are emitted
MOST = 200  # advisories of one type
LONG = 2_000  # characters

_DULL = ("INFO", "LIST", "NAMES", "MSG.GET", "MSG.NEXT", "DIRECT.GET")  # API requests
_FAMILY = "io.nats.jetstream."


class Advisories:
    """Event source that appends JetStream advisories to the tape as the Snap "advisory".

    The Snap has the advisory's fields without `id` and `timestamp`. API audits are kept only for requests
    that change something, with `client` (a label) and the decoded `request`, which is None for an external
    client in a cluster. A max_deliver advisory also becomes an Ack "exhausted". Nak, term and ack advisories
    go to the AckSource, which emits a nak or term only if it missed the original.
    """

    def __init__(
        self, fleet: Fleet, registry: ClientRegistry, tape: Tape, acks: Acks, monitor: Monitor
    ) -> None:
        self._fleet = fleet
        self._hub = registry
        self._tape = tape
        self._acks = acks
        self._monitor = monitor
        self._ears = ClusterSubscription(fleet, fleet.watcher_client)
        self._heard: list[Msg] = []
        self._timer: asyncio.TimerHandle | None = None
        self._rates: dict[str, tuple[float, int]] = {}

    async def start(self) -> None:
        """Subscribe to advisories on every server. Raises ServerError if no server responds."""
        await self._ears.listen(f"{LEARNER}.$JS.EVENT.>", self._hear)

    async def stop(self) -> None:
        """Unsubscribe, and append the buffered advisories to the tape."""
        await self._ears.stop()
        self.flush()

    async def heard(self) -> None:
        """Wait until the advisories that the servers have already sent are received.

        Raises ServerError or a nats error if no server responds.
        """
        await self._ears.flush()

    async def _hear(self, msg: Msg) -> None:
        """Pass an ack latency sample to the AckSource; buffer any other advisory and schedule a flush.

        Stream advisories and consumer deletions are flushed immediately.
        """
        if ".METRIC.CONSUMER.ACK." in msg.subject:
            with contextlib.suppress(ValueError, KeyError, TypeError, OverflowError):
                metric = load_json(msg.data)
                seconds = int(metric["ack_time"]) / 1e9
                self._acks.measured(
                    metric["stream"], metric["consumer"], int(metric["consumer_seq"]), seconds
                )
            return
        self._heard.append(msg)
        if ".ADVISORY.STREAM." in msg.subject or ".CONSUMER.DELETED." in msg.subject:
            # Flush now: later events may concern a new stream or consumer with the same name.
            self.flush()
        elif self._timer is None:
            self._timer = asyncio.get_running_loop().call_later(DELAY, self.flush)

    def flush(self) -> None:
        """Append the buffered advisories to the tape, after pending acks and client reports."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if not self._heard:
            return
        messages, self._heard = self._heard, []
        self._acks.flush()
        self._hub.flush()
        for msg in messages:
            try:
                advisory = load_json(msg.data)
                self._tell(advisory)
            except (ValueError, KeyError, TypeError, AttributeError, OverflowError):
                continue  # any client can publish here, so ignore malformed messages

    def _tell(self, said: dict[str, Any]) -> None:
        """Append one advisory to the tape as a Snap, within the rate limit.

        Naks and terms go to the AckSource instead, and audits of read-only or failed requests are dropped.
        """
        kind = str(said["type"]).removeprefix(_FAMILY)
        t = datetime.fromisoformat(said["timestamp"]).timestamp() - self._tape.started
        if kind == "advisory.v1.max_deliver":
            self._exhausted(t, said)
        elif kind in ("advisory.v1.nak", "advisory.v1.terminated"):
            self._acks.confirmed(
                t,
                str(said["stream"]),
                str(said["consumer"]),
                int(said["stream_seq"]),
                int(said["consumer_seq"]),
                int(said["deliveries"]),
                "nak" if kind.endswith("nak") else "term",
                str(said.get("reason", "")),
            )
            return
        data = {key: value for key, value in said.items() if key not in ("id", "timestamp", "type")}
        if kind == "advisory.v1.api_audit":
            audited = self._audit(data)
            if audited is None:
                return
            data = audited
            self._monitor.wake()
        if self._allowed(kind):
            self._tape.append(
                Snap(
                    t=t,
                    source="advisories",
                    place=str(said.get("server") or said.get("leader") or self._place(said)),
                    what="advisory",
                    data={"type": str(said["type"]), **data},
                )
            )

    def _place(self, said: dict[str, Any]) -> str:
        """Return the server that presumably sent an advisory: the only server, or the asset's leader.

        Returns "" if that is unknown or ambiguous.
        """
        if len(self._fleet.servers) == 1:
            return next(iter(self._fleet.servers))
        asset = tuple(str(said[key]) for key in ("stream", "consumer") if said.get(key))
        leader = self._monitor.leader(asset)
        # A server that lost quorum counts itself as current (measured), and may be a partitioned old leader.
        current = [str(replica["name"]) for replica in said.get("replicas") or () if replica.get("current")]
        if not current or leader in current:
            return leader
        return current[0] if len(current) == 1 else ""

    def _allowed(self, kind: str) -> bool:
        """Count one advisory of this type; return whether it is within MAX_PER_SECOND."""
        now = time.monotonic()
        since, count = self._rates.get(kind, (now, 0))
        if now - since >= 1.0:
            since, count = now, 0
        self._rates[kind] = since, count + 1
        return count < MOST

    def _audit(self, data: dict[str, Any]) -> dict[str, Any] | None:
        """Return {subject, request, client, and purged if any} for an API audit advisory.

        Returns None if the request was read-only or failed.
        """
        subject = str(data["subject"])
        if any(f".{verb}." in f"{subject}." for verb in _DULL):
            return None
        client = data.get("client") or {}
        server = str(client.get("server") or data.get("server", ""))
        label = self._hub.get_label(server, int(client["id"]), str(client.get("name", "")))
        body: str | None = str(data.get("request") or "")
        if body and body.startswith("NATS/1.0"):  # in a cluster, with the headers that name host and user
            body = body.partition("\r\n\r\n")[2]
        if not body and len(self._fleet.servers) > 1:
            recorded = self._hub.pop_api_request(subject, label)
            body = recorded.decode(errors="replace") if recorded is not None else None
        response: dict[str, Any] = {}
        with contextlib.suppress(ValueError):
            response = load_json(data.get("response") or "{}")
        if "error" in response:
            return None
        request: Any = body[:LONG] if body is not None else None
        with contextlib.suppress(ValueError):
            decoded = load_json(body) if body and len(body) <= LONG else None
            request = decoded if isinstance(decoded, dict) else request
        audited = {"subject": subject, "request": request, "client": label}
        return audited | ({"purged": response["purged"]} if "purged" in response else {})

    def _exhausted(self, t: float, advisory: dict[str, Any]) -> None:
        """Append an Ack "exhausted" at tape time `t` for a max_deliver advisory."""
        self._tape.append(
            Ack(
                t=t,
                source="advisories",
                place=self._place(advisory),
                stream=str(advisory["stream"]),
                consumer=str(advisory["consumer"]),
                seq=int(advisory["stream_seq"]),
                verb="exhausted",
                attempt=int(advisory["deliveries"]),
            )
        )
