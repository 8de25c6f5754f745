"""Read what only the client library knows: subscriptions' pending messages and services' counters.

Both are read from nats-py's objects on natslab's thread. This sends no message, runs none of the learner's
code, and works even if a client's loop is blocked. The fields are listed at `Snap`.
"""

from __future__ import annotations

import sys
import time
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from nats.aio.subscription import Subscription

from natslab.clients.connection import Connection

BRIEF = 0.05  # seconds; shorter waits occur in any burst and are not a backlog
MOST = 32  # subscriptions; those that drop messages are always tracked


class Reading(NamedTuple):
    """Values read from a client at the time `at` (time.time())."""

    at: float
    client: Connection
    data: dict[str, Any]


@dataclass
class _Backlog:
    """The tracking state of one subscription's backlog; `reported` is the data last yielded."""

    client: Connection
    first: Reading | None = None  # the reading at its start; reported once it counts as a backlog
    dropped: int = 0
    # taken at the first drop since the last reading, which may find the queue empty again
    full: Reading | None = None
    told: dict[str, Any] = field(default_factory=dict)


class Backlogs:
    """Tracks the pending messages of subscriptions whose handlers are behind."""

    def __init__(self) -> None:
        self._followed: dict[Subscription, _Backlog] = {}

    def waits(self, client: Connection, sub: Subscription) -> None:
        """Start tracking a subscription that got a message while others are pending, unless 32 are tracked.

        Inboxes are ignored, because their messages just wait to be fetched.
        """
        if sub not in self._followed and len(self._followed) < MOST and not sub.subject.startswith("_INBOX."):
            backlog = _Backlog(client)
            backlog.first = _backlog(sub, backlog)
            self._followed[sub] = backlog

    def dropped(self, client: Connection, sub: Subscription) -> None:
        """Count a message that nats-py dropped because the subscription's queue was full, and track it."""
        backlog = self._followed.get(sub) or self._followed.setdefault(sub, _Backlog(client))
        backlog.dropped += 1
        backlog.full = backlog.full or _backlog(sub, backlog)

    def read(self, *, exact: bool) -> Iterator[Reading]:
        """Yield readings of the backlogs that have changed, and stop tracking closed or idle subscriptions.

        With `exact`, a change in the received count alone counts too.
        """
        for sub, backlog in self._followed.copy().items():
            at_drop, backlog.full = backlog.full, None
            now = _backlog(sub, backlog)
            pending, closed = now.data["pending_msgs"], now.data["gone"]
            behind = (
                backlog.told
                or backlog.dropped
                or (pending and backlog.first and now.at - backlog.first.at >= BRIEF)
            )
            previous = backlog.told if exact else backlog.told | {"received": now.data["received"]}
            if behind and now.data != previous:
                yield from filter(None, (backlog.first, at_drop, now))
                backlog.first, backlog.told = None, now.data
            evictable = not backlog.told or len(self._followed) >= MOST
            if closed or (evictable and not pending and not backlog.dropped):
                del self._followed[sub]


def _over(client: Connection, sub: Subscription) -> bool:
    """Return whether the subscription or its client is closed."""
    return sub._closed or client._phase == "closed"


def _backlog(sub: Subscription, backlog: _Backlog) -> Reading:
    """Return a Reading of a subscription's pending, dropped and received counts and its limits."""
    data = {
        "gone": _over(backlog.client, sub),  # read first: if it is closed, the counts are final
        "name": f"{backlog.client.no}.{sub._id}",
        "client": backlog.client.label,
        "subject": sub.subject,
        "pending_msgs": sub.pending_msgs,
        "pending_bytes": sub.pending_bytes,
        "pending_msgs_limit": sub._pending_queue.maxsize,
        "pending_bytes_limit": sub._pending_bytes_limit,
        "dropped": backlog.dropped,
        "received": sub.delivered,
    }
    return Reading(time.time(), backlog.client, data)


@dataclass
class _Instance:
    """A tracked service instance; `reported` is the data last yielded."""

    client: Connection
    # a stopped service forgets its own
    endpoints: dict[Subscription, Any] = field(default_factory=dict)
    told: dict[str, Any] = field(default_factory=dict)


class Services:
    """Tracks the `nats.micro` services on the lab's clients, and what they would reply to $SRV.STATS."""

    def __init__(self) -> None:
        self._instances: dict[Any, _Instance] = {}
        #: Whether an endpoint was added since the last reading.
        self.fresh = False

    def subscribed(self, client: Connection, sub: Subscription) -> None:
        """Start tracking a subscription if it is a service's endpoint."""
        micro = sys.modules.get("nats.micro.service")  # already imported if any service exists
        owner: Any = getattr(sub._cb, "__self__", None)
        if micro is not None and isinstance(owner, micro.Endpoint):
            self._instances.setdefault(owner._service, _Instance(client, {sub: owner})).endpoints[sub] = owner
            self.fresh = True

    def read(self) -> Iterator[Reading]:
        """Yield a reading for each service instance whose counters have changed, and forget stopped ones."""
        self.fresh = False
        for service, instance in self._instances.copy().items():
            endpoints = instance.endpoints.copy()
            stopped = all(_over(instance.client, sub) for sub in endpoints)
            # Not service.stats(): that calls the learner's stats_handler.
            stats = {
                "name": service._name,
                "id": service.id,
                "version": service._version,
                "endpoints": [_endpoint(sub, endpoint) for sub, endpoint in endpoints.items()],
            }
            data = {"name": service.id, "instances": [stats], "gone": stopped}
            if data != instance.told:
                instance.told = data
                yield Reading(time.time(), instance.client, data)
            if stopped:
                del self._instances[service]


def _endpoint(sub: Subscription, endpoint: Any) -> dict[str, Any]:
    """Return an endpoint's subscription ID, subject, queue group and request counters."""
    return {
        "sid": sub._id,
        "subject": sub.subject,
        "queue_group": sub.queue,
        "num_requests": endpoint._num_requests,
        "num_errors": endpoint._num_errors,
        "processing_time": endpoint._processing_time,
    }
