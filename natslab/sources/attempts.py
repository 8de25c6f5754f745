"""Track one consumer's unacknowledged delivery attempts, and compute when each one expires.

The server does not report that ack_wait has passed, so expiry is derived from the delivery time and the
configuration. An attempt waits ack_wait, or the n-th attempt backoff[n-1] (the last value applies to all
later ones), and +WPI restarts the wait. Measured with nats-server 2.15.1: backoff overrides ack_wait; a
frozen server expires attempts when it resumes; a restarted server knows only when the message was stored, and
counts from then.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from natslab._util.recent import RecentDict

MAX_REMEMBERED = 20_000  # deliveries
ACKED_FOR = 30.0  # seconds in which an ack can turn out to be lost, in a busy consumer


@dataclass(slots=True)
class PendingAttempt:
    """One delivery that has not been acknowledged yet; times are in tape seconds."""

    seq: int
    cseq: int
    attempt: int
    at: float
    client: str
    due: float = math.inf  # ack deadline
    expired: bool = False  # expired, and not redelivered yet


class AttemptTracker:
    """The unacknowledged deliveries of one consumer (`open`, by stream sequence) and their deadlines."""

    def __init__(self) -> None:
        self.open: dict[int, PendingAttempt] = {}
        self._seen_through = 0  # every consumer sequence up to here was recorded
        self._seen: dict[int, None] = {}  # the others
        self._acked: RecentDict[int, PendingAttempt] = RecentDict(MAX_REMEMBERED, ACKED_FOR)
        self._heap: list[tuple[float, int]] = []
        self._waits: list[float] | None = None
        self._early_ack = 0  # the highest sequence that was acked before the ack policy was known

    def configure(self, config: dict[str, Any]) -> None:
        """Apply the consumer's config (the server's JSON); recompute ack deadlines if the waits changed.

        With ack policy "all", also closes the attempts covered by acks that came before the policy was known.
        """
        early, self._early_ack = self._early_ack, 0
        if config.get("ack_policy") == "all":
            self._close_through(early)
        if config.get("ack_policy") == "none":
            waits = [math.inf]
        else:
            waits = [int(ns) / 1e9 for ns in config.get("backoff") or [config.get("ack_wait") or 0]]
            waits = [wait or math.inf for wait in waits]
        if waits != self._waits:
            self._waits = waits
            for attempt in self.open.values():
                self._set_deadline(attempt, attempt.at)

    def has_seen(self, cseq: int) -> bool:
        """Return whether the delivery with this consumer sequence has been recorded."""
        return 0 < cseq <= self._seen_through or cseq in self._seen

    def add_delivery(self, seq: int, cseq: int, attempt: int, at: float, client: str) -> None:
        """Record a delivery at tape time `at` with its deadline, unless it or a later one is open.

        A nonzero `cseq` is remembered for `has_seen` in either case.
        """
        previous = self.open.get(seq)
        if cseq > self._seen_through:
            self._seen[cseq] = None
            while self._seen_through + 1 in self._seen:
                self._seen_through += 1
                del self._seen[self._seen_through]
            if len(self._seen) > MAX_REMEMBERED:
                del self._seen[next(iter(self._seen))]
        if previous is not None and previous.attempt >= attempt:
            return  # already reported by another source
        pending = self.open[seq] = PendingAttempt(seq, cseq, attempt, at, client)
        self._acked.pop(seq, None)
        self._set_deadline(pending, at)

    def apply_ack(self, seq: int, verb: str, at: float, *, below: bool = False) -> None:
        """Apply an Ack verb to the open attempt for `seq`, if there is one.

        wpi restarts its wait, nak and expired clear its deadline, and any other verb closes it. With `below`,
        an ack or term also closes all earlier sequences. "expired" also marks it as expired. An ack or term
        before `configure` is remembered for that call.
        """
        if verb in ("ack", "term"):
            if below:
                self._close_through(seq)
                return
            if self._waits is None:
                self._early_ack = max(self._early_ack, seq)
        attempt = self.open.get(seq)
        if attempt is None:
            return
        if verb == "wpi":
            attempt.expired = False
            self._set_deadline(attempt, at)
        elif verb == "nak":
            attempt.due = math.inf
        elif verb == "expired":
            attempt.expired, attempt.due = True, math.inf
        else:
            self._close(seq)

    def reopen_lost(self, pending: Iterable[int]) -> list[int]:
        """Reopen acked attempts that are still in the server's `pending`, and return their sequences."""
        lost = [seq for seq in pending if seq in self._acked]
        for seq in lost:
            attempt = self.open[seq] = self._acked.pop(seq)
            self._set_deadline(attempt, attempt.at)
        return lost

    def discard_before(self, before: float) -> None:
        """Drop the open attempts delivered before tape time `before`."""
        for seq in [seq for seq, attempt in self.open.items() if attempt.at < before]:
            del self.open[seq]

    def reschedule_after_restart(self, now: float, stored: dict[int, float]) -> None:
        """Recompute deadlines from the `stored` times (by sequence), as a restarted server does.

        No deadline is set earlier than `now`. Attempts made since then, and those without a deadline or a
        stored time, are unchanged.
        """
        for seq, attempt in self.open.items():
            if attempt.due < math.inf and seq in stored and attempt.at < now:
                self._set_deadline(attempt, stored[seq], now)

    def pop_due(self, now: float) -> list[PendingAttempt]:
        """Return the open attempts whose deadline has passed at `now`; each is returned only once.

        They leave the deadline heap, but stay in `open` and are not marked as expired.
        """
        overdue: list[PendingAttempt] = []
        while self._heap and self._heap[0][0] <= now:
            at, seq = heapq.heappop(self._heap)
            attempt = self.open.get(seq)
            if (
                attempt is not None
                and attempt.due == at
                and not attempt.expired
                and not (overdue and overdue[-1] is attempt)
            ):
                overdue.append(attempt)
        return overdue

    def _close_through(self, last: int) -> None:
        """Close every open attempt with a stream sequence up to and including `last`."""
        for seq in [seq for seq in self.open if seq <= last]:
            self._close(seq)

    def _close(self, seq: int) -> None:
        """Move the attempt for `seq` from `open` to the bounded history of acked attempts."""
        self._acked.remember(seq, self.open.pop(seq))

    def _set_deadline(self, attempt: PendingAttempt, since: float, earliest: float = 0.0) -> None:
        """Set an attempt's deadline to `since` plus its ack wait, but not before `earliest`.

        A finite deadline is queued for `pop_due`. Does nothing until the consumer's config is known.
        """
        waits = self._waits
        if waits is None:
            return
        attempt.due = max(earliest, since + waits[min(max(attempt.attempt, 1), len(waits)) - 1])
        if attempt.due < math.inf:
            heapq.heappush(self._heap, (attempt.due, attempt.seq))
