"""Collect the advisories of a consumer that is too fast for an event per attempt."""

from __future__ import annotations

from typing import Any

from natslab._util.times import unix_time


class Announcements:
    """The terms that are not on the tape yet, and whether the consumer can have redelivered a message.

    With both, the ledger can tell from the server's counters how many messages were acked.
    """

    def __init__(self) -> None:
        self.terms: list[tuple[int, int, str]] = []  # sequence, deliveries, reason
        self.may_redeliver = False
        self._emitted: bool | None = None  # `may_redeliver` as it is on the tape
        self._idle_at = 0.0  # the latest unix time at which no ack was pending
        self._deliveries = 0

    def apply_report(self, info: dict[str, Any], requested: float, now: float) -> None:
        """Check by a consumer's report, requested at that unix time, whether an ack wait can have ended."""
        config, pending = info.get("config") or {}, info.get("num_ack_pending", 0)
        deliveries = (info.get("delivered") or {}).get("consumer_seq", 0)
        wait = min(config.get("backoff") or [config.get("ack_wait", 0)]) / 1e9
        idle_at = self._idle_at or unix_time(info.get("created", ""))
        is_overdue = (pending or deliveries != self._deliveries) and now - idle_at >= wait
        # A push consumer repeats without notice what it has sent to a subscriber that had just left.
        if is_overdue or info.get("num_redelivered") or config.get("deliver_subject"):
            self.may_redeliver = True
        self._deliveries = deliveries
        if not pending:
            self._idle_at = min(requested, now)

    def take_news(self, are_acks_missed: bool) -> dict[str, Any] | None:
        """Return the new fields for a Snap "announced", and count them as emitted; None if there are none."""
        is_needed = self._emitted is not None or (are_acks_missed and self._deliveries > 0)
        if not self.terms and not (is_needed and self._emitted != self.may_redeliver):
            return None
        terms, self.terms, self._emitted = self.terms, [], self.may_redeliver
        return {"terms": [list(term) for term in terms], "may_redeliver": self.may_redeliver}
