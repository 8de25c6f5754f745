"""Track which messages one stream holds, and account for each sequence that becomes vacant exactly once.

The ledger gets the stream's sequences in order, and the server's reports. A sequence is known to be vacant
from a tombstone, from a report, or because a limit, a rollup or a purge leaves no room for it. It then waits
until `Evidence` lists a single cause with a time, or until all evidence must have arrived.
"""

from __future__ import annotations

import heapq
import math
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any, NamedTuple

from msgspec.structs import replace

from natslab.sources.removal_causes import EXPIRIES, Evidence, Purge, Rules, Vacancy
from natslab.sources.stream_contents import MAX_RUNS, Contents, Run
from natslab.sources.stream_retention import Cause
from natslab.tape.event import ABSENT, LOST, SKIPPED

MAX_WAITING = 500  # vacancies that are examined again before their evidence is complete
MIN_GRACE = 0.05  # seconds for which even an impatient caller waits for evidence in transit
RACE = 0.5  # seconds in which the server can take an ack and a new message in either order
REPORT_WAIT = 5.0  # seconds for which a vacancy waits if no reports come


class Report(NamedTuple):
    """A stream's counters, as the server had them between two unix times."""

    first: int
    last: int
    messages: int
    requested: float
    received: float


class Removal(NamedTuple):
    """`number` sequences from `seq` to `last` that have become vacant; both are 0 if it is unknown which."""

    seq: int
    last: int
    number: int
    cause: Cause


class StreamLedger:
    """The messages that one stream holds. `settle` returns those that have left.

    Parameters
    ----------
    config: the stream's configuration, as the server's JSON.
    last: the sequence before the first one to account for.
    is_audited: whether the advisories and acks of the stream's account are observed.
    """

    def __init__(self, config: dict[str, Any], last: int = 0, *, is_audited: bool = True) -> None:
        self.evidence = Evidence(config, is_audited=is_audited)
        self.contents = Contents()
        self.last = last
        self.reports: deque[Report] = deque(maxlen=50)
        #: Returns ranges of sequences whose files are gone. None if the stream's files are not read.
        self.list_removed: Callable[[], list[range]] | None = None
        #: Runs that may include skipped sequences, until `take_confirmed` knows.
        self.unconfirmed: list[Run] = []
        self._waiting: list[Vacancy] = []
        self._noticed: list[Vacancy] = []  # not examined yet
        self._due: list[tuple[float, int, int]] = []  # a heap: from this unix time, these may have left
        self._unapplied: deque[Purge] = deque()
        self._updates: deque[tuple[float, Rules]] = deque()
        self._updated_at = 0.0
        self._applied: Report | None = None
        self._counted: Report | None = None
        self._is_suspended = False  # a waiting vacancy may stand for a purge whose audit is in transit
        self._uncounted: set[str] = set()  # the causes of doubtful vacancies that no report has counted yet

    # --- evidence ----------------------------------------------------------------------------

    def note_config(self, config: dict[str, Any], at: float) -> None:
        """Record that the stream has had this configuration since unix time `at`, or earlier."""
        rules = Rules.from_config(config)
        if at > self._updated_at and rules != (
            self._updates[-1][1] if self._updates else self.evidence.rules
        ):
            self._updates.append((at, rules))
        self._updated_at = max(self._updated_at, at)

    def note_purge(self, purge: Purge) -> None:
        """Record an audited purge. It is applied once the messages before it are known."""
        self.evidence.note_purge(purge)
        if purge.is_known and purge.remaining:
            self._unapplied.append(purge)

    def note_deletion(self, seq: int, at: float) -> None:
        """Record that a request deleted a message at unix time `at`; `seq` is 0 if it is unknown which."""
        if not seq:
            self.evidence.deleted_until = max(self.evidence.deleted_until, at)
            return
        self.evidence.note_deletion(seq, at)
        self.contents.update(seq, seq, is_doubtful=False)
        heapq.heappush(self._due, (at, seq, seq))

    def note_release(self, first: int, last: int, at: float) -> None:
        """Record that a consumer has not needed these messages since unix time `at`, so they may be gone."""
        if self.list_removed is None and self.evidence.rules.has_limit:
            heapq.heappush(self._due, (at, first, min(last, self.last)))

    # --- additions and vacancies -------------------------------------------------------------

    def add(self, run: Run, *, is_gone: bool = False, hint: Cause | None = None) -> None:
        """Add the next messages, and take out those that they displace.

        `is_gone` means that the stream's files no longer have them; the caller vacates them afterwards.
        """
        evidence = self.evidence
        self._apply_updates(run.until)
        self._apply_purges(run.since)
        rules = evidence.rules
        if 0 < (run.ttl or 0) < rules.marker_ttl and rules.max_msgs_per_subject != 1 and not rules.is_mirror:
            run = replace(run, ttl=rules.marker_ttl)  # the server raises a TTL to that of its markers
        self.contents.append(run)
        self.last = run.last
        if run.ttl is None:
            evidence.unread = run.last
        if hint is not None:
            self.vacate(run.first, run.last, run.until, hint)
        elif evidence.rules.has_limit:
            may_leave = evidence.rules.retention != "limits" or run.ttl
            if may_leave and (is_gone or self.list_removed is None):
                heapq.heappush(self._due, (0.0, run.first, run.last))
            is_racing = self._apply_due(run.until) > run.until - RACE
            is_unseen = run.ttl is None and not run.subject
            if is_racing or (run.count > 1 and evidence.rules.retention != "limits"):
                evidence.unenforced = run.last  # it is unknown when consumers made room
            if is_unseen and (is_gone or run.is_assumed or evidence.rules.is_mirror):
                evidence.unenforced = run.last
            else:
                self._enforce_limits(run.subject, Cause("", run.until, run.last))
        self.contents.shrink()

    def would_discard(self, run: Run) -> bool:
        """Return whether `add` would take a run out at once, because no known consumer wants it."""
        rules = self.evidence.rules
        if rules.retention != "interest" or not rules.has_limit:
            return False
        causes, _ = self.evidence.retention.list_causes(run, rules.subjects, is_interest=True)
        return any(cause.at and cause.why == "no interest" for cause in causes)

    def roll_up(self, subject: str, cause: Cause) -> None:
        """Take out what the newest message replaces on a subject, or on all if that is ""."""
        self.evidence.note_rollup(subject, cause)
        seqs = [seq for seq in self.contents.subjects.get(subject, ()) if seq < cause.by]
        for first, last in [(seq, seq) for seq in seqs] if subject else [(0, cause.by - 1)]:
            self.vacate(first, last, cause.at, cause)

    def vacate(self, first: int, last: int, noticed: float, hint: Cause | None = None) -> None:
        """Record that the sequences from `first` to `last` had no messages by unix time `noticed`."""
        self._noticed += [Vacancy(run, noticed, self.last, hint) for run in self.contents.take(first, last)]

    def truncate(self, first: int, at: float) -> Removal:
        """Take back the sequences from `first` on, which a crash at unix time `at` has lost."""
        contents, before, last = self.contents, self.contents.messages, self.last
        contents.take(first, last)
        contents.messages = min(contents.messages, contents.sequences)
        self.last, self._applied, self._counted = first - 1, None, None
        self.reports.clear()
        self._due.clear()
        self._unapplied.clear()
        self.unconfirmed.clear()
        self.evidence.forget_from(first)
        return Removal(first, last, before - contents.messages, Cause(LOST, at))

    def _apply_updates(self, until: float) -> None:
        """Apply the changes of the configuration before a unix time, and enforce their limits."""
        while self._updates and self._updates[0][0] < until:
            at, rules = self._updates.popleft()
            self._apply_purges(at)
            self._apply_due(at)
            self.evidence.configure(rules, at)
            if rules.has_limit:
                for subject in [*(self.contents.subjects if rules.max_msgs_per_subject else ()), ""]:
                    self._enforce_limits(subject, Cause("new ", at), in_total=not subject)

    def _apply_purges(self, until: float) -> None:
        """Take out the messages that the purges before a unix time cannot have left."""
        while self._unapplied and self._unapplied[0].at < until:
            purge = self._unapplied.popleft()
            # A purge takes the oldest messages in its scope, so that many of the ledger's oldest are gone.
            taken = (
                each.run for each in self._waiting + self._noticed if not each.hint or each.noticed > purge.at
            )
            count = purge.remaining - sum(run.count for run in taken if purge.may_cover(run))
            purge.is_applied = True
            for run in self.contents.list_within(0, purge.below - 1 if purge.below else self.last):
                if count > 0 and purge.may_cover(run):
                    if (run.subject or not purge.subject) and not run.is_assumed:
                        self.vacate(run.first, min(run.last, run.first + count - 1), purge.at)
                    elif purge.subject:
                        purge.is_applied = False
                    count -= run.count

    def _apply_due(self, until: float) -> float:
        """Take out what acks and the like have removed by a unix time, and return when they last did."""
        latest = 0.0
        while self._due and self._due[0][0] <= until:
            _, first, last = heapq.heappop(self._due)
            for run, at in self._list_departures(first, last, math.inf):
                if at > until:
                    heapq.heappush(self._due, (at, run.first, run.last))
                    continue
                self.vacate(run.first, run.last, until)
                latest = max(latest, at if at < until else 0.0)
        return latest

    def _list_departures(self, first: int, last: int, until: float) -> list[tuple[Run, float]]:
        """Return the held runs in a range that must have left by unix time `until`, each with its time."""
        departures = []
        for run in self.contents.list_within(first, last):
            for part in self.evidence.split(Vacancy(run, until, self.last)):
                causes = self.evidence.list_causes(part, oldest=0)
                if causes and 0 < causes[0].at <= until and causes[0].why not in ("purged", "max_age"):
                    departures.append((part.run, causes[0].at))
        return departures

    def _enforce_limits(self, subject: str, cause: Cause, *, in_total: bool = True) -> None:
        """Take out the oldest messages that exceed a limit, if it is certain that they are gone.

        The limit's name is appended to `cause.why`. A removal at the front that the ledger has missed does no
        harm here, but after one elsewhere there may have been room.
        """
        evidence, contents, rules = self.evidence, self.contents, self.evidence.rules
        per_subject, max_msgs, max_bytes = rules.max_msgs_per_subject, rules.max_msgs, rules.max_bytes
        is_uncertain = evidence.may_hide_removals(cause.at, has_tombstones=self.list_removed is not None)
        has_gaps = contents.doubtful or (per_subject and contents.unindexed)
        if is_uncertain or has_gaps or (max_bytes and contents.unmeasured):
            evidence.unenforced = self.last
        if is_uncertain:
            return

        def displace(first: int, count: int, limit: str) -> None:
            self.vacate(first, first + count - 1, cause.at, Cause(cause.why + limit, cause.at, cause.by))

        while 0 < per_subject < len(seqs := contents.subjects.get(subject, {})):
            displace(next(iter(seqs)), 1, "max_msgs_per_subject")
        while in_total and not has_gaps and contents.runs:
            run = contents.runs[0]
            if 0 < max_msgs < contents.messages:
                displace(run.first, min(run.count, contents.messages - max_msgs), "max_msgs")
            elif 0 < max_bytes < contents.bytes:
                count = math.ceil((contents.bytes - max_bytes) / run.length) if run.length else run.count
                displace(run.first, min(run.count, count), "max_bytes")
            else:
                break

    # --- reports and removals ----------------------------------------------------------------

    @property
    def surplus(self) -> int:
        """By how many messages the ledger exceeds the latest report; 0 if that has another last sequence."""
        report = self.reports[-1] if self.reports else None
        return self.contents.messages - report.messages if report and report.last == self.last else 0

    @property
    def is_settled(self) -> bool:
        """Whether `settle` has returned every removal that the latest report counts."""
        if self._waiting or self._noticed or self.unconfirmed:
            return False
        report = self.reports[-1] if self.reports else None
        return not report or (report.last <= self.last and self._count_excess(report) <= 0)

    def _count_excess(self, report: Report) -> int:
        """Return how many removals a report counts that the ledger has not noticed, at least."""
        return self.contents.count_until(report.last) - report.messages

    def _find_mature_report(self, now: float, grace: float) -> Report | None:
        """Return the latest report that a later poll has followed, and that is `grace` seconds old."""
        end = min(self.reports[-1].requested, now - max(grace, MIN_GRACE)) if self.reports else 0.0
        return next((report for report in reversed(self.reports) if report.received <= end), None)

    def settle(self, now: float, grace: float = 0.0, *, is_final: bool = False) -> list[Removal]:
        """Return the vacancies that have waited long enough at unix time `now`, each only once.

        Evidence can take `grace` seconds to arrive. With `is_final`, nothing is left waiting.
        """
        applied = self._applied.received if self._applied else 0.0
        for report in [each for each in self.reports if each.received > applied and each.last <= self.last]:
            self._apply_report(report)
        if self.list_removed is not None or is_final:
            self._apply_updates(now)
        else:
            for seq in self.evidence.deletions:
                self.vacate(seq, seq, now)
        mature = self._find_mature_report(now, grace)
        if mature is self._counted or (mature and mature.last > self.last):
            mature = None
        elif mature is not None:
            self._apply_report(mature)
        removals = self._resolve(now, grace, mature, math.inf if is_final else now - REPORT_WAIT)
        self.contents.shrink()
        if len(self._due) > 4 * MAX_RUNS:
            self._due = sorted(each for each in self._due if self.contents.list_within(*each[1:]))
        return merge_removals(removals)

    def take_confirmed(self) -> list[Run]:
        """Return the parts of `unconfirmed` that a report has shown to be messages, and forget the rest."""
        confirmed = []
        while self.unconfirmed and self._counted and self.unconfirmed[0].last <= self._counted.last:
            run = self.unconfirmed.pop(0)
            confirmed += [
                each for each in self.contents.list_within(run.first, run.last) if not each.is_doubtful
            ]
            self.contents.update(run.first, run.last, is_assumed=False)
        return confirmed

    def _apply_report(self, report: Report) -> None:
        """Take out the messages that a report shows to be gone, as far as it is known which they are."""
        self._applied = max(report, self._applied or report, key=lambda each: each.received)
        self._apply_updates(report.requested)
        self._apply_purges(report.requested)
        noticed = len(self._noticed)
        self.vacate(0, report.first - 1 if report.messages else report.last, report.received)
        if self._count_excess(report) > 0:
            self._apply_due(report.requested - RACE)
        if self.list_removed is not None and self._count_excess(report) > 0:
            for span in self.list_removed():
                self.vacate(span.start, min(report.last, span.stop - 1), report.received)
        if (excess := self._count_excess(report)) > 0:
            departures = self._list_departures(report.first + 1, report.last, report.received)
            for run, _ in sorted(departures, key=lambda each: each[1]):
                if run.count <= excess:
                    self.vacate(run.first, run.last, report.received)
                    excess -= run.count
        self._noticed[noticed:] = [each._replace(last=report.last) for each in self._noticed[noticed:]]

    def _resolve(self, now: float, grace: float, mature: Report | None, overdue: float) -> list[Removal]:
        """Return the vacancies that have a certain cause, or that `mature` covers, or that are overdue."""
        evidence, end = self.evidence, max(overdue, mature.received if mature else 0.0)
        oldest = self._applied.first if self._applied and self._applied.messages else math.inf
        vacancies, self._noticed = self._noticed, []
        if len(self._waiting) <= MAX_WAITING or self._waiting[0].noticed <= end or mature:
            vacancies, self._waiting, self._is_suspended = self._waiting + vacancies, [], False
        removals: list[Removal] = []
        contested: list[tuple[Run, set[str]]] = []
        for vacancy in (part for whole in vacancies for part in evidence.split(whole)):
            run, is_mature = vacancy.run, vacancy.noticed <= end
            causes = evidence.list_causes(vacancy, oldest if is_mature and not vacancy.hint else math.inf)
            cause = causes[0] if len(causes) == 1 else Cause("")
            if not is_mature:
                # After a purge, the files have a tombstone only of the last message.
                self._is_suspended |= run.last == vacancy.last and not any(each.at for each in causes)
                is_early = cause.why in ("no interest", SKIPPED) and now - vacancy.noticed < grace
                is_certain = cause.at or cause.why == "purged"
                if not is_certain or is_early or run.is_doubtful or (self._is_suspended and vacancy.hint):
                    self._waiting.append(vacancy)
                    continue
            whys = {each.why for each in causes} or {""}
            if run.is_doubtful:
                self._uncounted |= whys
            elif "purged" in whys and len(whys) > 1:
                if (
                    mature
                    and vacancy.noticed > overdue
                    and any(p.remaining and p.at > mature.requested for p in evidence.purges)
                ):
                    self._waiting.append(vacancy)  # not all that the purge has removed is known yet
                else:
                    contested.append((run, whys))
            elif cause.why == "purged":
                removals += self._charge_purges(run)
            else:
                removals.append(Removal(run.first, run.last, run.count, _date(cause, vacancy, whys)))
        removals += self._count(contested, mature)
        return sorted(removals)

    def _charge_purges(self, run: Run) -> list[Removal]:
        """Return the removals of a run that only purges can explain, as far as their replies count it."""
        removals, first = [], run.first
        for purge in self.evidence.purges:
            if (count := min(purge.remaining, run.last - first + 1)) and purge.may_cover(run):
                purge.remaining -= count
                at = purge.at if run.until < purge.at else 0.0
                removals.append(Removal(first, first + count - 1, count, Cause("purged", at)))
                first += count
        if first <= run.last:
            removals.append(Removal(first, run.last, run.last - first + 1, Cause("")))
        return removals

    def _count(self, contested: list[tuple[Run, set[str]]], report: Report | None) -> list[Removal]:
        """Return the removals that only counts can explain: those of the purges' replies, and the report's.

        `contested` are vacant runs that a purge or something else has removed, with those causes.
        """
        evidence, contents = self.evidence, self.contents
        groups = [(run.first, run.last, run.count, whys) for run, whys in contested]
        if report is not None:
            self._counted = report
            is_waiting = any(each.run.is_doubtful for each in self._waiting)
            if (excess := self._count_excess(report)) > 0:
                groups += self._locate(excess, report, is_waiting)
            if contents.messages <= contents.sequences and not is_waiting:
                self._uncounted = set()
        removals = [Removal(*each[:3], _name(each[3])) for each in groups if "purged" not in each[3]]
        groups = [each for each in groups if "purged" in each[3]]
        total = sum(count for _, _, count, _ in groups)
        purged = 0
        for purge in evidence.purges if total else ():
            count = min(purge.remaining, total - purged) if not report or purge.at < report.received else 0
            purge.remaining, purged = purge.remaining - count, purged + count
        if 0 < purged < total:
            others = set[str]().union(*(whys for *_, whys in groups)) - {"purged"}
            removals += [Removal(0, 0, purged, Cause("purged")), Removal(0, 0, total - purged, _name(others))]
        else:
            removals += (
                Removal(*each[:3], Cause("purged") if purged else _name(each[3] - {"purged"}))
                for each in groups
            )
        if (
            report
            and not self._count_excess(report)
            and all(w.run.first > report.last for w in self._waiting)
        ):
            self._check(report)
        return removals

    def _locate(self, excess: int, report: Report, is_waiting: bool) -> list[tuple[int, int, int, set[str]]]:
        """Account for `excess` removals that only a report's count shows.

        Returns (first, last, count, possible causes) for them. Unless it is known which messages they were,
        `first` and `last` are 0, and all that they can have been become doubtful.
        """
        contents, whys = self.contents, set(self._uncounted)
        if contents.messages - excess < contents.sequences:  # not all are among the doubtful vacancies
            suspects = []
            for run in contents.list_within(report.first + 1, report.last):
                for part in self.evidence.split(Vacancy(run, report.received, report.last)):
                    if causes := {cause.why for cause in self.evidence.list_causes(part, report.first)}:
                        suspects.append((part.run, causes))
            count = sum(run.count for run, _ in suspects)
            if count == excess and not contents.doubtful and not whys and not is_waiting:
                for run, _ in suspects:
                    contents.take(run.first, run.last)
                return [(run.first, run.last, run.count, causes) for run, causes in suspects]
            if count < excess and not whys and not is_waiting:
                suspects += [(Run(report.first + 1, report.last, 0.0, 0.0), {""})]
            for run, causes in suspects:
                contents.update(run.first, run.last, is_doubtful=True)
                whys |= causes
        for vacancy in self._waiting if is_waiting else ():
            if vacancy.run.is_doubtful:
                whys.update(cause.why for cause in self.evidence.list_causes(vacancy))
        contents.messages -= excess
        return [(0, 0, excess, whys)]

    def _check(self, report: Report) -> None:
        """Forget the evidence and the doubts that a matching report has made obsolete."""
        contents = self.contents
        if contents.doubtful and contents.messages == contents.sequences:
            contents.update(0, self.last, is_doubtful=False)
        self.evidence.check(report.requested, report.first, report.last)


def _name(whys: set[str]) -> Cause:
    """Return the cause if only one is possible, and otherwise say whether there were messages at all."""
    return Cause(next(iter(whys)) if len(whys) == 1 else ABSENT if SKIPPED in whys else "")


def _date(cause: Cause, vacancy: Vacancy, whys: set[str]) -> Cause:
    """Return a vacancy's cause as its Drop needs it: with the time of a request or ack, or else without."""
    if len(whys) > 1:
        return _name(whys)
    if cause.why in EXPIRIES:  # the server's timer can be late, so the moment is unknown
        return cause._replace(at=vacancy.hint.at - 1e-5 if vacancy.hint and not cause.by else 0.0)
    return cause._replace(at=0.0) if cause.by or cause.why in ("no interest", SKIPPED) else cause


def merge_removals(removals: Iterable[Removal]) -> list[Removal]:
    """Return the removals with adjacent ranges of the same cause combined."""
    merged: list[Removal] = []
    for removal in removals:
        if (
            merged
            and merged[-1].seq
            and merged[-1].last + 1 == removal.seq
            and merged[-1].cause == removal.cause
        ):
            merged[-1] = merged[-1]._replace(last=removal.last, number=merged[-1].number + removal.number)
        else:
            merged.append(removal)
    return merged
