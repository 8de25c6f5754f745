"""What only the client library knows: messages that wait for a handler, and the counters of services.

Both are read from nats-py's objects, from natslab's thread: no message is sent for it, no code of the
learner runs, and a client whose loop stands still is read too. The fields are listed at `Snap`.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from nats.aio.subscription import Subscription

from natslab.clients.connection import Connection

BRIEF = 0.05  # seconds for which messages wait in any burst: that is no backlog
MOST = 32  # subscriptions that are followed; those that drop messages always are


class Reading(NamedTuple):
    """What was read of a client at `at` (time.time())."""

    at: float
    client: Connection
    data: dict[str, Any]


@dataclass
class _Backlog:
    client: Connection
    first: Reading | None = None  # when it began; told once it is a backlog
    dropped: int = 0
    full: Reading | None = None  # at the first drop since the last reading, which may find it empty again
    told: dict[str, Any] = field(default_factory=dict)


class Backlogs:
    """Pending messages of subscriptions whose handler is behind."""

    def __init__(self) -> None:
        self._followed: dict[Subscription, _Backlog] = {}

    def waits(self, client: Connection, sub: Subscription) -> None:
        """A message arrives while others wait. In an inbox they wait to be fetched."""
        if sub not in self._followed and len(self._followed) < MOST and not sub.subject.startswith("_INBOX."):
            one = _Backlog(client)
            one.first = _backlog(sub, one)
            self._followed[sub] = one

    def dropped(self, client: Connection, sub: Subscription) -> None:
        """The library had no room for a message."""
        one = self._followed.get(sub) or self._followed.setdefault(sub, _Backlog(client))
        one.dropped += 1
        one.full = one.full or _backlog(sub, one)

    def read(self, *, exact: bool) -> Iterator[Reading]:
        """Those whose backlog changed; `exact`: also those that only received more."""
        for sub, one in self._followed.copy().items():
            full, one.full = one.full, None
            now = _backlog(sub, one)
            waiting, gone = now.data["pending_msgs"], now.data["gone"]
            behind = one.told or one.dropped or (waiting and one.first and now.at - one.first.at >= BRIEF)
            known = one.told if exact else one.told | {"received": now.data["received"]}
            if behind and now.data != known:
                yield from filter(None, (one.first, full, now))
                one.first, one.told = None, now.data
            spare = not one.told or len(self._followed) >= MOST
            if gone or (spare and not waiting and not one.dropped):
                del self._followed[sub]


def _over(client: Connection, sub: Subscription) -> bool:
    return sub._closed or client._phase == "closed"


def _backlog(sub: Subscription, one: _Backlog) -> Reading:
    data = {
        "gone": _over(one.client, sub),  # first: then the counts are final
        "name": f"{one.client.no}.{sub._id}",
        "client": one.client.label,
        "subject": sub.subject,
        "pending_msgs": sub.pending_msgs,
        "pending_bytes": sub.pending_bytes,
        "pending_msgs_limit": sub._pending_queue.maxsize,
        "pending_bytes_limit": sub._pending_bytes_limit,
        "dropped": one.dropped,
        "received": sub.delivered,
    }
    return Reading(time.time(), one.client, data)


@dataclass
class _Instance:
    client: Connection
    endpoints: dict[Subscription, Any] = field(default_factory=dict)  # a service that stops forgets its own
    told: dict[str, Any] = field(default_factory=dict)


class Services:
    """Instances of `nats.micro` on the lab's clients, with what they would answer to $SRV.STATS."""

    def __init__(self) -> None:
        self._instances: dict[Any, _Instance] = {}
        #: Whether an endpoint came since the last reading.
        self.fresh = False

    def subscribed(self, client: Connection, sub: Subscription) -> None:
        """Take note of a subscription, if it is the endpoint of a service."""
        micro = sys.modules.get("nats.micro.service")  # who has a service has loaded it
        owner: Any = getattr(sub._cb, "__self__", None)
        if micro is not None and isinstance(owner, micro.Endpoint):
            self._instances.setdefault(owner._service, _Instance(client, {sub: owner})).endpoints[sub] = owner
            self.fresh = True

    def read(self) -> Iterator[Reading]:
        """The instances whose counters changed."""
        self.fresh = False
        for service, one in self._instances.copy().items():
            endpoints = one.endpoints.copy()
            gone = all(_over(one.client, sub) for sub in endpoints)
            # Not service.stats(): that calls the learner's stats_handler.
            stats = {
                "name": service._name,
                "id": service.id,
                "version": service._version,
                "endpoints": [_endpoint(sub, endpoint) for sub, endpoint in endpoints.items()],
            }
            data = {"name": service.id, "instances": [stats], "gone": gone}
            if data != one.told:
                one.told = data
                yield Reading(time.time(), one.client, data)
            if gone:
                del self._instances[service]


def _endpoint(sub: Subscription, endpoint: Any) -> dict[str, Any]:
    return {
        "sid": sub._id,
        "subject": sub.subject,
        "queue_group": sub.queue,
        "num_requests": endpoint._num_requests,
        "num_errors": endpoint._num_errors,
        "processing_time": endpoint._processing_time,
    }
