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

from natslab.clients import nats_py
from natslab.clients.connection import LabConnection

MIN_BACKLOG_TIME = 0.05  # seconds; shorter waits occur in any burst and are not a backlog
MAX_TRACKED = 32  # subscriptions; those that drop messages are always tracked

_UNUSED = {"num_requests": 0, "num_errors": 0, "processing_time": 0}


class Reading(NamedTuple):
    """Values read from a client at the time `at` (time.time())."""

    at: float
    client: LabConnection
    data: dict[str, Any]


@dataclass
class _Backlog:
    """The tracking state of one subscription's backlog; `reported` is the data last yielded."""

    client: LabConnection
    first: Reading | None = None  # the reading at its start; reported once it counts as a backlog
    dropped: int = 0
    # taken at the latest drop, because the next reading may find the queue empty again
    at_drop: Reading | None = None
    reported: dict[str, Any] = field(default_factory=dict)


class Backlogs:
    """Tracks the pending messages of subscriptions whose handlers are behind."""

    def __init__(self) -> None:
        self._tracked: dict[Subscription, _Backlog] = {}

    @property
    def has_pending(self) -> bool:
        """Whether a tracked subscription has messages that its handler has not taken yet."""
        return any(sub.pending_msgs for sub in self._tracked.copy())

    def track(self, client: LabConnection, sub: Subscription) -> None:
        """Start tracking a subscription that got a message while others are pending, unless 32 are tracked.

        Inboxes are ignored, because their messages just wait to be fetched.
        """
        if (
            sub not in self._tracked
            and len(self._tracked) < MAX_TRACKED
            and not sub.subject.startswith("_INBOX.")
        ):
            backlog = _Backlog(client)
            backlog.first = _read_backlog(sub, backlog)
            self._tracked[sub] = backlog

    def record_drop(self, client: LabConnection, sub: Subscription) -> None:
        """Count a message that nats-py dropped because the subscription's queue was full, and track it."""
        backlog = self._tracked.get(sub) or self._tracked.setdefault(sub, _Backlog(client))
        backlog.dropped += 1
        backlog.at_drop = _read_backlog(sub, backlog)

    def read(self, *, exact: bool) -> Iterator[Reading]:
        """Yield readings of the backlogs that have changed, and stop tracking closed or idle subscriptions.

        A backlog counts once it has dropped a message, lasted 50 ms or outlived its handler. Its readings at
        the start and at a drop, if not yet yielded, precede the current one. With `exact`, a change in the
        received count alone counts too.
        """
        for sub, backlog in self._tracked.copy().items():
            at_drop, backlog.at_drop = backlog.at_drop, None
            now = _read_backlog(sub, backlog)
            pending, closed = now.data["pending_msgs"], now.data["gone"]
            behind = (
                backlog.reported
                or backlog.dropped
                or (pending and closed and now.data["has_handler"])
                or (pending and backlog.first and now.at - backlog.first.at >= MIN_BACKLOG_TIME)
            )
            previous = backlog.reported if exact else backlog.reported | {"received": now.data["received"]}
            if behind and now.data != previous:
                yield from filter(None, (backlog.first, at_drop, now))
                backlog.first, backlog.reported = None, now.data
            evictable = not backlog.reported or len(self._tracked) >= MAX_TRACKED
            if closed or (evictable and not pending and not backlog.dropped):
                del self._tracked[sub]


def _is_closed(client: LabConnection, sub: Subscription) -> bool:
    """Return whether the subscription or its client is closed."""
    return sub._closed or client._phase == "closed"


def _read_backlog(sub: Subscription, backlog: _Backlog) -> Reading:
    """Return a Reading of a subscription's pending, dropped and received counts and its limits."""
    data = {
        "gone": _is_closed(backlog.client, sub),  # read first: if it is closed, the counts are final
        "name": f"{backlog.client.no}.{sub._id}",
        "client": backlog.client.label,
        "subject": sub.subject,
        "pending_msgs": sub.pending_msgs,
        "pending_bytes": sub.pending_bytes,
        "pending_msgs_limit": sub._pending_queue.maxsize,
        "pending_bytes_limit": sub._pending_bytes_limit,
        "dropped": backlog.dropped,
        "received": sub.delivered,
        "has_handler": sub._cb is not None,
    }
    return Reading(time.time(), backlog.client, data)


@dataclass
class _ServiceInstance:
    """A tracked service instance; `reported` is the data last yielded."""

    client: LabConnection
    # Kept here, because a stopped service forgets its endpoints.
    endpoints: dict[Subscription, Any] = field(default_factory=dict)
    reported: dict[str, Any] = field(default_factory=dict)


class Services:
    """Tracks the `nats.micro` services on the lab's clients, and what they would reply to $SRV.STATS."""

    def __init__(self) -> None:
        self._instances: dict[Any, _ServiceInstance] = {}
        #: Whether an endpoint was added since the last reading.
        self.has_new_endpoint = False

    def track(self, client: LabConnection, sub: Subscription) -> None:
        """If a subscription is a service's endpoint, start tracking it and set `has_new_endpoint`."""
        micro = sys.modules.get("nats.micro.service")  # already imported if any service exists
        owner: Any = getattr(sub._cb, "__self__", None)
        if micro is not None and not nats_py.SERVICES.problem and isinstance(owner, micro.Endpoint):
            self._instances.setdefault(owner._service, _ServiceInstance(client, {sub: owner})).endpoints[
                sub
            ] = owner
            self.has_new_endpoint = True

    def read(self, *, only_new: bool = False) -> Iterator[Reading]:
        """Yield a reading for each service instance whose counters have changed, and forget stopped ones.

        Each is remembered as reported, and `has_new_endpoint` is cleared. `only_new` adds new endpoints as
        they began and leaves the counters alone, for a reading that precedes requests on the tape.
        """
        self.has_new_endpoint = False
        for service, instance in self._instances.copy().items():
            endpoints = instance.endpoints.copy()
            stopped = not only_new and all(_is_closed(instance.client, sub) for sub in endpoints)
            counters = [_endpoint_stats(sub, endpoint) for sub, endpoint in endpoints.items()]
            if only_new:
                known = instance.reported["instances"][0]["endpoints"] if instance.reported else []
                counters = known + [each | _UNUSED for each in counters[len(known) :]]
            # Not service.stats(): that calls the learner's stats_handler.
            stats = {
                "name": service._name,
                "id": service.id,
                "version": service._version,
                "endpoints": counters,
            }
            data = {
                "name": service.id,
                "client": instance.client.label,
                "instances": [stats],
                "gone": stopped,
            }
            if data != instance.reported:
                instance.reported = data
                yield Reading(time.time(), instance.client, data)
            if stopped:
                del self._instances[service]


def _endpoint_stats(sub: Subscription, endpoint: Any) -> dict[str, Any]:
    """Return an endpoint's subscription ID, subject, queue group and request counters."""
    return {
        "sid": sub._id,
        "subject": sub.subject,
        "queue_group": sub.queue,
        "num_requests": endpoint._num_requests,
        "num_errors": endpoint._num_errors,
        "processing_time": endpoint._processing_time,
    }
