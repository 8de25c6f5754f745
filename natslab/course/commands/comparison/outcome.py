"""The outcome of an experiment as its tape shows it."""

from __future__ import annotations

import dataclasses
import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from natslab._util.text import format_int
from natslab.drawing.text import sanitize_text
from natslab.playback.recording import Recording
from natslab.tape.event import COPYING_CONSUMERS, Ack, Conn, Deliver, Event, Many, Pub, Snap, Store, Sub
from natslab.tape.observations import Observation, Story, merge_similar, observe
from natslab.tape.observations.texts.kinds import ROUTINE
from natslab.tape.tape import Tape

MAX_INCIDENTS = 50
MIN_PACED = 10  # tenths of a second with a publish, from which counts may depend on the run's duration
LEAD_TIME = 3.0  # seconds before a run that count towards MIN_PACED
#: A kind of observation -> the row that counts it. A redelivery or a late ack counts in two rows.
COUNT_LABELS = {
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
    **dict.fromkeys(("redelivered", "repeated", "also delivered"), "delivered"),
    **dict.fromkeys(("late ack", "acked again", "void ack"), "acked"),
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
    has_queue_group: bool = False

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
        if is_copy or _is_sampled(event):
            continue
        is_counted = isinstance(event, Many) or (isinstance(event, Store) and event.count > 1)
        since = event.since if isinstance(event, Many) else event.t  # totals can be reported after the period
        for name, (start, end) in latest_first if observations or is_counted else ():
            if start <= event.t and since < end:
                found[name] += observations
                fast |= {name} if is_counted else set()
                break
    has_queue_group = any(isinstance(event, Sub) and event.queue for event in events)
    visits = _list_unobserved_visits(events)
    return {
        name: dataclasses.replace(
            _summarize(found[name], name in fast),
            has_unobserved=any(a < end and start <= b for a, b in visits),
            has_queue_group=has_queue_group,
            is_paced=_is_paced(sent, start, end),
        )
        for name, (start, end) in periods.items()
    }


def _is_sampled(event: Event) -> bool:
    """Return whether a poll finds only the longer-lived events of this kind, so runs differ by chance."""
    if isinstance(event, Snap):
        return event.what == "backlog" and not event.data.get("has_handler", True)
    return isinstance(event, Sub) and event.source == "monitor"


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
        for kind in {each.kind, _ALSO.get(each.kind, "")} & COUNT_LABELS.keys():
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
    return (
        ROUTINE if observation.kind == "created" else observation.significance
    ), observation.kind in COUNT_LABELS
