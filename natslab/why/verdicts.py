"""Decide which findings are a loss, a repeat, a refusal or a stall, from how the run has ended.

Those have the rank SURPRISE or higher. Most have it from the start; the others here are harmless or not,
depending on what else has happened.
"""

from __future__ import annotations

import math
from dataclasses import replace

from natslab.tape.event import Deliver
from natslab.tape.observations.texts.kinds import NOTABLE, SURPRISE
from natslab.why.history import BUCKETS, Finding, History
from natslab.why.output import RunReport, list_reports

#: They do no harm alone, but can lead to any other problem.
RISKS = ("blocked", "one at a time", "inactive")
#: A request whose reply is late or missing. Only its program knows whether it has timed out.
WAITS = ("slow reply", "timeout")

#: A replay ranks these lower, so that they are no headline.
_PROBLEMS = ("no stream", "captured", "no deliver group")
#: The reasons for a removal that does not wait until a message was read.
_EVICTIONS = (
    "max_msgs", "max_bytes", "max_age", "max_msgs_per_subject", "ttl", "no interest", "filter changed",
    "consumer deleted",
)  # fmt: skip
#: They keep messages from a consumer's readers, which is usually intended.
_WITHHOLDING = ("filter", "deliver policy", "unwanted", "position kept", "pull too small", "copy skipped")
#: They stop a consumer that has a backlog.
_STOPS = ("paused", "max_ack_pending", "at limit")
#: They explain a timeout, and nothing else.
_DELAYS = (*RISKS, "core reader", "all held", "pinned", "bucket ttl")


class Verdicts:
    """Judges the findings of one history."""

    def __init__(self, history: History) -> None:
        self._history, self._reports = history, list_reports(history)
        #: The position of each consumer's latest delivery, by stream and name.
        self._served = {(e.stream, e.consumer): e.n for e in history.list_all(Deliver)}
        #: For each consumer, where the run of its latest reader began.
        self._waits: dict[tuple[str, str], float] = {}
        self._failed: set[tuple[str, str]] = set()  # the consumers from which a pull has failed
        for event in sorted(
            history.list_snaps("pulls") + history.list_snaps("empty fetch"), key=lambda e: e.n
        ):
            key = str(event.data.get("stream")), str(event.data.get("consumer"))
            start, _ = history.find_run(str(event.data.get("client")), event.n)
            self._waits[key] = max(start, history.since)
            if event.data.get("end") in ("refused", "interrupted"):
                self._failed.add(key)
        subscribers = {s.opened.subject: s.opened for s in history.subscriptions if s.closed > history.since}
        for key, configs in history.configs.items():
            if sub := subscribers.get(configs[-1][1].get("deliver_subject", "")):
                self._waits[key] = max(history.find_run(sub.client, sub.n)[0], history.since)
            elif (record := history.context.ledger.find(*key)) and record.reported.get("waiting"):
                self._waits.setdefault(key, history.since)

    def judge(self, finding: Finding) -> Finding:
        """Return a finding with a rank below SURPRISE unless it has turned out to be a problem."""
        if finding.topic == "fetch failed" and self._is_teardown(finding):
            return replace(finding, rank=NOTABLE)
        is_raised = finding.rank < SURPRISE and self._is_problem(finding)
        return replace(finding, rank=SURPRISE) if is_raised else finding

    def _is_problem(self, finding: Finding) -> bool:
        topic = finding.topic
        if topic in _PROBLEMS:
            return True
        if finding.reason in _EVICTIONS and not finding.stream.startswith(BUCKETS):
            return not self._were_delivered(finding)
        if topic in _STOPS:
            return self._is_stopped(finding) or (topic == "at limit" and self._has_cut_batch(finding))
        if topic == "inactive" and (finding.stream, finding.consumer) in self._failed:
            return True
        if topic in _WITHHOLDING and any(map(self._is_starved, self._list_consumers(finding))):
            return True
        reports = [each for each in self._reports if self._is_about(each, finding)]
        if topic in WAITS:
            return any(each.has_timeout for each in reports)
        is_delay = topic in _WITHHOLDING or (topic in _DELAYS and finding.rank >= NOTABLE)
        return is_delay and any(each.has_timed_out for each in reports)

    def _is_teardown(self, finding: Finding) -> bool:
        """Return whether a fetch was cut short because its own program deleted the consumer or the stream."""
        deleters = {
            self._history.find_names(client, each.n).program
            for each in self._history.observations
            if (each.kind, each.stream) == ("deleted", finding.stream)
            and each.consumer in ("", finding.consumer)
            for client in each.actors
        }
        return (
            "Consumer Deleted" in finding.cause
            and self._history.find_names(finding.clients[0], finding.n).program in deleters
        )

    def _were_delivered(self, finding: Finding) -> bool:
        """Return whether a consumer has delivered each of a finding's messages."""
        start = self._history.recreated.get(finding.stream, 0)
        own = (e for e in self._history.list_all(Deliver) if e.stream == finding.stream)
        delivered = {event.seq for event in own if event.n > start or finding.n < start}
        return bool(finding.seqs) and all(s in delivered for a, b in finding.seqs for s in range(a, b + 1))

    def _list_consumers(self, finding: Finding) -> list[tuple[str, str]]:
        """Return the consumers with a reader that a finding concerns, by stream and name."""
        stream = finding.clients[0] if finding.topic == "copy skipped" else finding.stream
        return [key for key in self._waits if key[0] == stream and finding.consumer in ("", key[1])]

    def _is_starved(self, key: tuple[str, str]) -> bool:
        """Return whether a consumer has delivered nothing during the run of its latest reader."""
        record = self._history.context.ledger.find(*key)
        return self._served.get(key, 0) <= self._waits[key] and not (record and record.is_fast)

    def _is_stopped(self, finding: Finding) -> bool:
        """Return whether a consumer with a reader ends with a backlog that it may not deliver."""
        ledger, key = self._history.context.ledger, (finding.stream, finding.consumer)
        if (record := ledger.find(*key)) is None or key not in self._waits:
            return False
        is_full = 0 < record.limit <= ledger.count_unacked(record)
        return (record.paused or is_full) and ledger.count_undelivered(record) > 0

    def _has_cut_batch(self, finding: Finding) -> bool:
        """Return whether a pull timed out short, although the consumer at its limit had more to deliver."""
        key = finding.stream, finding.consumer
        own = [
            e for e in self._history.list_all(Deliver) if (e.stream, e.consumer) == key and e.n >= finding.n
        ]
        caught_up = next((event.n for event in own if not event.pending), math.inf)
        return any(
            (pull.data.get("stream"), pull.data.get("consumer"), pull.data.get("end")) == (*key, "expired")
            and pull.data.get("received")
            and finding.n < pull.n < caught_up
            for pull in self._history.list_snaps("pulls")
        )

    def _is_about(self, report: RunReport, finding: Finding) -> bool:
        """Return whether a finding concerns the run of a report, or a consumer that was read during it."""
        start, _ = self._history.find_run(report.client, report.n)
        if any(self._waits[key] == max(start, self._history.since) for key in self._list_consumers(finding)):
            return True
        return report.covers(self._history, finding)
