"""List the causes that can have removed a message from its stream.

A cause is named only if it is the only one in that list. So the list must lack no cause that is possible,
and it gets short through evidence: the configuration, requests, acks, and the consumers' counters.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any, NamedTuple

from natslab._util.subjects import matches
from natslab.sources.stream_contents import Run
from natslab.sources.stream_retention import Cause, Retention
from natslab.tape.event import SKIPPED

MAX_REQUESTS = 10_000  # deletions, purges and rollups that are remembered, of each kind
AUDIT_DELAY = 0.25  # seconds by which an audit can be dated after its request took effect
TIMER_DELAY = 1.0  # seconds for which an expired message can still be there
MIN_TTL = 1.0  # seconds; the server refuses a shorter one
EXPIRIES = ("max_age", "ttl", "marker")
LIMITS = ("max_msgs_per_subject", "max_msgs", "max_bytes")  # in the order in which the server enforces them


class Rules(NamedTuple):
    """The parts of a stream's configuration by which it removes messages. A limit of 0 removes none."""

    max_msgs_per_subject: int
    max_msgs: int
    max_bytes: int
    max_age: float  # seconds
    retention: str
    subjects: list[str]  # all that it can store
    allows_ttl: bool
    allows_rollup: bool
    allows_schedules: bool
    marker_ttl: float  # seconds; 0 if it leaves no delete markers
    is_mirror: bool

    @classmethod
    def from_config(cls, config: dict[str, Any]) -> Rules:
        """Return the rules of a configuration in the server's JSON."""
        per_subject, max_msgs, max_bytes = (max(0, int(config.get(name) or 0)) for name in LIMITS)
        if config.get("discard") == "new":  # a subject at its own limit still replaces its oldest (measured)
            per_subject, max_msgs, max_bytes = (
                0 if config.get("discard_new_per_subject") else per_subject,
                0,
                0,
            )
        has_other_subjects = config.get("subject_transform") or config.get("sources")
        return cls(
            per_subject,
            max_msgs,
            max_bytes,
            int(config.get("max_age") or 0) / 1e9,
            config.get("retention", "limits"),
            [">"] if has_other_subjects else config.get("subjects") or [">"],
            bool(config.get("allow_msg_ttl")),
            bool(config.get("allow_rollup_hdrs")),
            bool(config.get("allow_msg_schedules")),
            int(config.get("subject_delete_marker_ttl") or 0) / 1e9,
            bool(config.get("mirror")),
        )

    @property
    def has_limit(self) -> bool:
        """Whether a new message can displace an older one."""
        return bool(self.max_msgs_per_subject or self.max_msgs or self.max_bytes)


@dataclass(slots=True)
class Purge:
    """An audited purge; an empty `subject`, or a `below` or `keep` of 0, means no such restriction."""

    at: float  # unix seconds
    remaining: int  # of the messages that its reply counts, those that no removal has accounted for
    subject: str = ""
    below: int = 0
    keep: int = 0
    is_known: bool = True  # False if the audit lacks the request's body
    is_applied: bool = False  # the ledger has taken out all the messages that it can have removed

    def may_cover(self, run: Run) -> bool:
        """Return whether it can have removed the first message of a run."""
        return (
            run.since < self.at
            and (not self.below or run.first < self.below)
            and (not self.subject or not run.subject or matches(self.subject, run.subject))
        )

    def covers(self, run: Run) -> bool:
        """Return whether it has removed a run that it may cover, provided that this was still there."""
        return (
            self.is_known and not self.keep and run.until < self.at and bool(run.subject or not self.subject)
        )


class Vacancy(NamedTuple):
    """A run that has no messages any more, or never had any."""

    run: Run
    noticed: float  # unix seconds by which it had left
    last: int  # the stream's last sequence at that time
    hint: Cause | None = None  # what has removed it, unless something else came first


class Evidence:
    """What is known about the causes of a stream's removals since the last check.

    A check is a report by which every earlier removal was accounted for.
    """

    def __init__(self, config: dict[str, Any], *, is_audited: bool = True) -> None:
        self.rules = Rules.from_config(config)
        self.retention = Retention()
        self.purges: list[Purge] = []
        self.deletions: dict[int, float] = {}  # sequence -> unix seconds
        #: Requests, acks or advisories can have gone unobserved until this unix time.
        self.blind_until = 0.0 if is_audited else math.inf
        #: The unix time of the latest deletion whose audit lacks the sequence; 0 if there is none.
        self.deleted_until = 0.0
        #: A message that arrived by this sequence can have displaced others that the ledger could not name.
        self.unenforced = 0
        #: The last sequence whose headers are unknown.
        self.unread = 0
        self.max_length = math.inf  # bytes of the largest message that the stream can get
        self._history = [(0.0, self.rules)]  # each with the unix time since which it applies
        self._rollups: dict[str, list[Cause]] = {}  # by subject, or "" for all; the latest few
        self._checked = 0  # the last sequence at the last check

    def configure(self, rules: Rules, at: float) -> None:
        """Record that the stream has had these rules since the unix time `at`."""
        if rules.retention != self.rules.retention:
            self.note_blind(at)
        self.rules, self._history = rules, [*self._history[-20:], (at, rules)]

    def note_blind(self, at: float) -> None:
        """Record that messages can have left by unix time `at` for a cause that leaves no evidence."""
        self.blind_until = max(self.blind_until, at)

    def note_purge(self, purge: Purge) -> None:
        """Record an audited purge."""
        self.purges.append(purge)
        if len(self.purges) > MAX_REQUESTS:
            self.note_blind(self.purges.pop(0).at)

    def note_deletion(self, seq: int, at: float) -> None:
        """Record that message `seq` was deleted at unix time `at`."""
        self.deletions[seq] = at
        if len(self.deletions) > MAX_REQUESTS:
            self.note_blind(self.deletions.pop(next(iter(self.deletions))))

    def note_rollup(self, subject: str, cause: Cause) -> None:
        """Record that message `cause.by` replaces the earlier ones on a subject, or on all with ""."""
        self._rollups[subject] = [*self._rollups.pop(subject, [])[-3:], cause]
        if len(self._rollups) > MAX_REQUESTS:
            self.unread = max(self.unread, self._rollups.pop(next(iter(self._rollups)))[-1].by)

    def check(self, at: float, first: int, last: int) -> None:
        """Forget what is spent: a report of unix time `at`, with these sequences, has matched the ledger."""
        self._checked = last
        self.unenforced, self.unread = (0 if seq <= last else seq for seq in (self.unenforced, self.unread))
        self.blind_until = 0.0 if self.blind_until < at else self.blind_until
        self.deleted_until = 0.0 if self.deleted_until < at else self.deleted_until
        self.purges = [purge for purge in self.purges if purge.at > at]
        self.deletions = {seq: when for seq, when in self.deletions.items() if when > at}
        if self._rollups and max(causes[-1].by for causes in self._rollups.values()) <= last:
            self._rollups = {}
        while len(self._history) > 1 and self._history[1][0] < at:
            del self._history[0]
        self.retention.check(at, first)

    def forget_from(self, first: int) -> None:
        """Forget the evidence about the sequences from `first` on, because the stream will use them again."""
        self._checked, self._rollups = min(self._checked, first - 1), {}
        self.unenforced, self.unread = min(self.unenforced, first - 1), min(self.unread, first - 1)
        self.deletions = {seq: at for seq, at in self.deletions.items() if seq < first}
        for consumer in self.retention:
            consumer.start_over()

    def may_hide_removals(self, at: float, *, has_tombstones: bool) -> bool:
        """Return whether messages other than the oldest can have left unnoticed by unix time `at`."""
        rules = self.rules
        if self.blind_until or (self.deleted_until and not has_tombstones):
            return True
        if any(p.remaining and p.at < at and not p.is_applied for p in self.purges):
            return True
        if has_tombstones:
            return False
        if self.unread and (rules.allows_rollup or rules.allows_schedules or rules.retention == "interest"):
            return True
        return bool(self.unread and rules.allows_ttl) or any(each.may_ack_unseen for each in self.retention)

    def find_jump(self, run: Run) -> Purge | None:
        """Return a purge that can have jumped past the stream's end, over an assumed run's first sequence."""
        for purge in self.purges if run.is_assumed else ():
            may_jump = not purge.is_known or (run.first < purge.below and purge.subject in ("", ">"))
            if may_jump and run.since < purge.at < run.until + AUDIT_DELAY:
                return purge
        return None

    def may_skip(self, run: Run) -> bool:
        """Return whether a run may include sequences that never had a message."""
        return run.is_assumed and (self.rules.is_mirror or self.find_jump(run) is not None)

    def split(self, vacancy: Vacancy) -> Iterator[Vacancy]:
        """Yield a vacancy in parts, in each of which all messages have the same possible causes."""
        run = vacancy.run
        if run.count == 1:
            yield vacancy
            return
        starts = [self._checked + 1, self.unenforced, self.unread, *(purge.below for purge in self.purges)]
        starts += (start for seq in self.deletions for start in (seq, seq + 1))
        for _, rules in self._history:
            starts += (vacancy.last + 1 - limit for limit in (rules.max_msgs, rules.max_msgs_per_subject))
        starts += self.retention.list_boundaries(run)
        for part in run.split(starts):
            yield vacancy._replace(run=part)

    def list_causes(self, vacancy: Vacancy, oldest: float = math.inf) -> list[Cause]:
        """Return the causes that are possible for a part from `split`; "" stands for one without evidence.

        Of the causes that have a time, only the earliest is listed. `oldest` is the lowest sequence that
        the stream still held when the vacancy was noticed.
        """
        run, hint = vacancy.run, vacancy.hint
        if run.first in self.deletions:
            return [Cause("deleted", self.deletions[run.first])]
        if hint and self._is_uneventful():
            return [hint]
        unseen = {
            why for why, at in (("", self.blind_until), ("deleted", self.deleted_until)) if run.since < at
        }
        if hint and hint.why in ("no interest", SKIPPED) and not unseen:
            return [hint]
        by_consumers, may_be_acked = self._list_by_consumers(run)
        causes = [
            *([hint] if hint else []),
            *by_consumers,
            *self._list_expiries(vacancy, oldest),
            *self._list_replacements(run),
            *self._list_limits(vacancy, oldest),
        ]
        purges = [
            purge
            for purge in self.purges
            if purge.remaining and purge.at < vacancy.noticed + AUDIT_DELAY and purge.may_cover(run)
        ]
        causes += (Cause("purged", purge.at) for purge in purges if purge.covers(run))
        earliest = min((cause for cause in causes if cause.at), key=lambda cause: cause.at, default=None)
        possible = {cause.why for cause in causes if not cause.at}
        if earliest and earliest.why in ("acked", "terminated", "no interest"):
            possible = set()  # the server sends a term of its own if a pending message leaves
        elif earliest and earliest.why in EXPIRIES and self.rules.marker_ttl:
            possible -= {"rollup", *LIMITS}  # by its own marker
        end = earliest.at + TIMER_DELAY * (earliest.why in EXPIRIES) if earliest else math.inf
        if any(purge.at < end for purge in purges):
            possible.add("purged")
        if self.may_skip(run):
            possible.add(SKIPPED)
        if not (earliest and earliest.why in ("acked", "terminated")):
            possible |= unseen
        if earliest:
            return [earliest, *map(Cause, possible - {earliest.why})]
        return [Cause(why) for why in possible or ["acked"] * may_be_acked]

    def _is_uneventful(self) -> bool:
        """Return whether nothing but the limits that the ledger enforces can have removed messages."""
        rules = self.rules
        has_evidence = self.purges or self._rollups or self.blind_until or self.deleted_until
        has_rules = rules.retention != "limits" or rules.max_age or rules.allows_ttl or len(self._history) > 1
        return not (has_evidence or has_rules or self.unenforced or self.unread)

    def _list_by_consumers(self, run: Run) -> tuple[list[Cause], bool]:
        """Return what `Retention.list_causes` does, or nothing for a stream with limits retention."""
        if self.rules.retention == "limits":
            return [], False
        is_interest = self.rules.retention == "interest"
        causes, may_be_acked = self.retention.list_causes(run, self.rules.subjects, is_interest)
        if run.first <= self._checked:
            causes = [cause for cause in causes if cause.why != "no interest"]
        return causes, may_be_acked

    def _list_expiries(self, vacancy: Vacancy, oldest: float) -> Iterator[Cause]:
        """Yield the expiries that can have been due."""
        run, noticed = vacancy.run, vacancy.noticed
        for since, rules in self._history:
            ttl = run.ttl if rules.allows_ttl else 0.0
            if ttl is None and run.since + MIN_TTL <= noticed:
                yield Cause("ttl")
            lifetimes = {"ttl": ttl or 0.0}
            if (ttl is None or ttl >= 0) and (rules.allows_ttl or run.first < oldest):
                lifetimes["max_age"] = rules.max_age
            for why, seconds in lifetimes.items():
                if seconds > 0 and max(since, run.since + seconds) <= noticed:
                    at = max(since, run.until + seconds)
                    is_due = at <= noticed and rules is self.rules and (why == "ttl" or ttl is not None)
                    marker = next(
                        (each.by for each in self._rollups.get(run.subject, ()) if each.at >= at), 0
                    )
                    by = marker if run.subject and rules.marker_ttl else 0
                    yield Cause("marker" if run.is_marker else why, at if is_due else 0.0, by)

    def _list_replacements(self, run: Run) -> Iterator[Cause]:
        """Yield the rollups and ends of schedules by which a later message can have removed a run."""
        if self._rollups:
            for subject in {"", run.subject}:
                yield from (cause for cause in self._rollups.get(subject, ()) if cause.by > run.first)
            if not run.subject and (latest := next(reversed(self._rollups.values()))[-1]).by > run.first:
                yield Cause(latest.why)
        if run.first < self.unread:
            if self.rules.allows_rollup:
                yield Cause("rollup")
            if self.rules.allows_schedules:
                yield Cause("deleted")

    def _list_limits(self, vacancy: Vacancy, oldest: float) -> Iterator[Cause]:
        """Yield the limits that can have displaced a run without the ledger's knowledge."""
        run = vacancy.run
        if run.first >= self.unenforced:
            return
        count = vacancy.last - run.first + 1  # the most that the stream has held from this one on
        for name in LIMITS:
            previous, why = None, ""
            for since, rules in self._history:
                limit = getattr(rules, name)
                held = min(count, rules.max_msgs or count) * self.max_length if name == "max_bytes" else count
                is_in_reach = name == "max_msgs_per_subject" or run.first < oldest
                if 0 < limit < held and is_in_reach and since <= vacancy.noticed:
                    is_new = not why and previous is not None and vacancy.last <= self._checked
                    why = f"new {name}" if is_new else name
                previous = limit
            if why:
                yield Cause(why)
