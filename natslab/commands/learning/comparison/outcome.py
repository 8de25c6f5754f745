"""The outcome of an experiment as its tape shows it, and how two outcomes differ."""

from __future__ import annotations

import dataclasses
import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from natslab._util.text import format_int, natural_key
from natslab.commands.learning.comparison.difference import ABSENT, Difference
from natslab.drawing.text import sanitize_text
from natslab.playback.recording import Recording
from natslab.tape.event import COPYING_CONSUMERS, Ack, Conn, Deliver, Event, Many, Pub, Snap, Store, Sub
from natslab.tape.observations import Observation, Story, merge_similar, observe
from natslab.tape.observations.observation import is_user
from natslab.tape.observations.texts.kinds import FAULT, ROUTINE, SURPRISE
from natslab.tape.tape import Tape

MAX_INCIDENTS = 50
MIN_PACED = 10  # tenths of a second with a publish, from which counts may depend on the run's duration
MIN_DELAY = 1.0  # seconds
LEAD_TIME = 3.0  # seconds before a run that count towards MIN_PACED
#: A kind of observation -> the row that counts it. A redelivery or a late ack counts in two rows.
_ROWS = {
    "subscribed": "subscriptions",
    "published": "messages published",
    "requested": "requests",
    "received": "messages received",
    "not delivered": "messages that nobody got",
    "dropped": "messages dropped by a client",
    "unhandled": "messages discarded unhandled",
    "replied": "replies",
    "late reply": "late replies",
    "timeout": "timeouts",
    "no responders": "“no responders” errors",
    "denied": "permission violations",
    "login refused": "logins refused",
    "stored": "messages stored",
    "copied": "messages copied",
    "written": "keys written",
    "rejected": "messages rejected",
    "duplicate": "duplicates not stored",
    "removed": "messages removed",
    "lost": "messages lost",
    "delivered": "deliveries",
    "redelivered": "redeliveries",
    "empty fetch": "empty fetches",
    "acked": "acks",
    "late ack": "acks after the ack wait",
    "acked again": "acks of a message that was done",
    "nak": "naks",
    "terminated": "messages terminated",
    "max_deliver reached": "messages at max_deliver",
}
_ALWAYS_COUNTED = frozenset(("subscribed", "published", "received", "stored"))
_ALSO = {
    **dict.fromkeys(("redelivered", "repeated"), "delivered"),
    **dict.fromkeys(("late ack", "acked again"), "acked"),
    "late reply": "replied",
}


@dataclass(frozen=True)
class Incident:
    """The kind, significance and texts of an observation."""

    kind: str
    significance: int
    sentence: str
    cause: str = ""

    @property
    def text(self) -> str:
        """The sentence and its cause."""
        return f"{self.sentence} {self.cause}".strip()


@dataclass(frozen=True)
class Outcome:
    """The counts of one run by kind of observation, and its incidents, the most significant first."""

    counts: Counter[str] = field(default_factory=Counter)
    incidents: tuple[Incident, ...] = ()
    is_partial: bool = False  # some messages came too fast to be followed singly
    has_unobserved: bool = False  # a client was connected whose messages are not on the tape
    is_paced: bool = False  # messages were sent throughout, as by a background publisher
    receivers: Counter[str] = field(default_factory=Counter)  # messages by client
    connections: Counter[str] = field(default_factory=Counter)  # new ones by server
    seconds: float = 0.0

    def is_exact(self, kind: str) -> bool:
        """Return whether a count is complete, and not just a lower bound."""
        return not self.is_partial or kind in _list_exact_kinds(self.counts)

    def format(self, kind: str) -> str:
        """Return a count, marked if the real number may be higher."""
        return "at least " * (not self.is_exact(kind)) + format_int(self.counts[kind])


def _list_exact_kinds(counts: Counter[str]) -> frozenset[str]:
    """Return the kinds that are counted at any rate. Totals do not tell a request from a publish."""
    return _ALWAYS_COUNTED - {"published"} if counts["requested"] else _ALWAYS_COUNTED


@dataclass(frozen=True)
class OriginalRun:
    """An unedited run of an experiment, which ends at event `last` of its tape."""

    outcome: Outcome
    tape: Tape
    last: int
    pictured: int = 0  # the event at which its first picture was taken, if any

    def open(self) -> Recording:
        """Return the tape up to the end of the run, with its views."""
        part = self.tape.part(0, self.last)
        part.pictures.extend(n for n in tuple(self.tape.pictures) if n <= self.last)
        return Recording(part)


class OriginalRuns(dict[str, OriginalRun]):
    """A session's unedited runs that a rewind has ended, by the id of their cell."""


def measure_outcomes(tape: Tape, periods: Mapping[str, tuple[float, float]]) -> dict[str, Outcome]:
    """Return an Outcome for each named period, which is given in tape seconds."""
    context, found = Story().context, {name: list[Observation]() for name in periods}
    fast, latest_first = set(), sorted(periods.items(), key=lambda item: item[1], reverse=True)
    events = tape.order.between(tape.first, tape.head)
    sent: dict[str, set[float]] = defaultdict(set)
    for event in events:
        if isinstance(event, Pub | Store):
            sent[event.subject].add(round(event.t, 1))
        observations = [each for each in observe(context, event) if each.kind != "actor"]
        is_copy = isinstance(event, Deliver | Ack) and event.consumer.startswith(COPYING_CONSUMERS)
        if is_copy or (isinstance(event, Sub) and event.source == "monitor"):
            continue  # a poll finds only some of the short-lived ones, so two runs would differ by chance
        is_counted = isinstance(event, Many) or (isinstance(event, Store) and event.count > 1)
        since = event.since if isinstance(event, Many) else event.t  # totals can be reported after the period
        for name, (start, end) in latest_first if observations or is_counted else ():
            if start <= event.t and since < end:
                found[name] += observations
                fast |= {name} if is_counted else set()
                break
    visits = _list_unobserved_visits(events)
    opened = [event for event in events if isinstance(event, Conn) and event.state == "open" and event.no]
    return {
        name: dataclasses.replace(
            _summarize(found[name], name in fast),
            has_unobserved=any(a < end and start <= b for a, b in visits),
            seconds=end - start,
            is_paced=_is_paced(sent, start, end),
            connections=Counter(
                each.place for each in opened if start <= each.t < end and not is_user(each.client)
            ),
        )
        for name, (start, end) in periods.items()
    }


def _list_unobserved_visits(events: Iterable[Event]) -> list[tuple[float, float]]:
    """Return from when until when each external client was connected, in tape seconds."""
    visits, connected = [], {}
    for event in events:
        if isinstance(event, Snap) and event.what == "disconnect":
            visits.append((float(event.data.get("since", 0)), event.t))
        elif isinstance(event, Conn) and not event.no:
            if event.state == "open":
                connected[event.place, event.cid] = event.t
            elif (since := connected.pop((event.place, event.cid), None)) is not None:
                visits.append((since, event.t))
    return visits + [(since, math.inf) for since in connected.values()]


def _summarize(observations: list[Observation], is_partial: bool) -> Outcome:
    counts: Counter[str] = Counter()
    has_requests = any(each.kind == "requested" for each in observations)
    if has_requests and is_partial:  # a total has no payloads
        observations = [each for each in observations if each.kind != "published" or each.payloads]
    for each in observations:
        for kind in {each.kind, _ALSO.get(each.kind, "")} & _ROWS.keys():
            counts[kind] += each.count
    merged = [each for each in merge_similar(observations) if each.significance and each.kind != "left"]
    complete = _list_exact_kinds(counts) - ({"received"} if has_requests else set())  # no text has requests
    certain = [each for each in merged if not is_partial or each.kind in complete]
    ranked = sorted(certain, key=_rank)[::-1]
    incidents = (
        Incident(each.kind, each.significance, sanitize_text(each.sentence), sanitize_text(each.cause))
        for each in ranked[:MAX_INCIDENTS]
    )
    receivers = sum(
        (Counter(each.actors) for each in observations if each.kind == "received"), Counter[str]()
    )
    return Outcome(counts, tuple(incidents), is_partial, receivers=receivers)


def _is_paced(sent: Mapping[str, set[float]], start: float, end: float) -> bool:
    """Return whether a subject had steady traffic in a period. `sent` has the times, by subject."""
    recent = ([t for t in times if start - LEAD_TIME <= t <= end] for times in sent.values())
    return any(len(times) >= MIN_PACED and max(times) > (start + end) / 2 for times in recent)


def _rank(observation: Observation) -> tuple[int, bool]:
    """Return a sort key by significance. What happened to messages outranks the set-up before it."""
    return (ROUTINE if observation.kind == "created" else observation.significance), observation.kind in _ROWS


def list_counts(original: Outcome | None, yours: Outcome) -> dict[str, list[str]]:
    """Return by label each count of the original, or "" without one, and of the edited run."""
    return {
        label: [original.format(kind) if original else "", yours.format(kind)]
        for kind, label in _ROWS.items()
        if yours.counts[kind] or (original and original.counts[kind])
    }


def compare_counts(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return the counts that are known to differ, the most significant first."""
    ranks = {each.kind: each.significance for each in (*original.incidents, *yours.incidents)}
    news = {each.kind: each.sentence for each in yours.incidents[::-1] if each not in original.incidents}
    differences, is_paced = [], original.is_paced or yours.is_paced
    for kind in sorted(_ROWS, key=lambda kind: (kind not in news, -ranks.get(kind, 0))):
        lower, higher = sorted((original, yours), key=lambda outcome: outcome.counts[kind])
        is_idling = kind == "empty fetch" and kind not in ranks
        if lower.counts[kind] < higher.counts[kind] and lower.is_exact(kind) and not is_idling:
            label, now = _ROWS[kind], yours.format(kind)
            sentence = news.get(kind, f"The number of {label} is now {now}.")
            varies = lower.counts[kind] > 0 and (kind == "empty fetch" or is_paced)
            differences.append(
                Difference(label, original.format(kind), now, "" if varies else sentence, varies=varies)
            )
    differences += _compare_shares("messages received by", original.receivers, yours.receivers, is_paced)
    differences += _compare_shares("new connections to", original.connections, yours.connections, is_paced)
    return sorted(differences, key=lambda each: each.varies)


def compare_durations(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return a difference if one run took much longer than the other."""
    shorter, longer = sorted((original.seconds, yours.seconds))
    if longer < 1.5 * shorter + MIN_DELAY:
        return []
    before, now = f"{original.seconds:.1f} s", f"{yours.seconds:.1f} s"
    return [
        Difference("duration", before, now, f"The cell took {now} this time.", is_quoted=True, varies=True)
    ]


def _compare_shares(label: str, before: Counter[str], now: Counter[str], varies: bool) -> list[Difference]:
    """Return the changed parts of a total that has several. Chance can divide the same total differently."""
    names = sorted({*before, *now}, key=natural_key)
    varies |= before.total() == now.total()
    return [
        Difference(f"{label} {name}", format_int(before[name]), format_int(now[name]), varies=varies)
        for name in names
        if before[name] != now[name] and len(names) > 1
    ]


def _list_unmatched(outcome: Outcome, other: Outcome, significance: int) -> list[Incident]:
    """Return the incidents from this significance on whose kind the `other` run is known not to have."""
    if other.is_partial or len(other.incidents) == MAX_INCIDENTS:
        return []
    kinds = {each.kind for each in other.incidents}
    return [
        each for each in outcome.incidents if each.significance >= significance and each.kind not in kinds
    ]


def list_words(text: str) -> frozenset[str]:
    """Return the names, subjects and values in code or in a sentence."""
    return frozenset(re.findall(r"[\w*>]+(?:[.-][\w*>]+)*", text))


def find_mention(original: Outcome, yours: Outcome, words: frozenset[str]) -> list[Difference]:
    """Return a difference for the first incident with one of these words that the original lacks."""
    words -= list_words(" ".join(each.text for each in original.incidents))
    texts = [each.text for each in yours.incidents if words & list_words(each.text)]
    return [Difference("event", ABSENT, text, text, is_quoted=True) for text in texts[:1]]


def find_surprise(original: Outcome, yours: Outcome) -> Incident | None:
    """Return the most significant refusal, loss or repetition of a kind that only the edited run has."""
    return next(iter(_list_unmatched(yours, original, SURPRISE)), None)


def compare_incidents(original: Outcome, yours: Outcome) -> list[Difference]:
    """Return one difference for the most significant fault or surprise that only one run has, if any."""
    gone = [each.sentence for each in _list_unmatched(original, yours, FAULT) if each.kind not in _ROWS]
    new = [each.sentence for each in _list_unmatched(yours, original, FAULT)]
    if not new:
        return [Difference("event", gone[0], ABSENT)] if gone else []
    return [Difference("event", gone[0] if gone else ABSENT, new[0], new[0], is_quoted=True)]
