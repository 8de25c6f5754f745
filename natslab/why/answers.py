"""Choose the findings that answer a question about a tape."""

from __future__ import annotations

import re
from dataclasses import dataclass, replace

from natslab._util.subjects import overlaps
from natslab._util.text import available_hint, inflect, join_names
from natslab.drawing.text import sanitize_text
from natslab.errors import CommandError
from natslab.explain.matching import find_entries
from natslab.tape.event import Conn, Deliver, Many, Pub, Snap, Store
from natslab.tape.observations import Observation, merge_similar
from natslab.tape.observations.observation import clip
from natslab.tape.observations.texts.kinds import DETAIL, NOTABLE, ROUTINE, SURPRISE
from natslab.tape.tape import Tape
from natslab.why import pulls, settings
from natslab.why.hindsight import find_in_hindsight, find_waits
from natslab.why.history import BUCKETS, INBOXES, Finding, History
from natslab.why.libraries import Library, describe_options, list_libraries
from natslab.why.misses import explain_miss
from natslab.why.output import add_reports
from natslab.why.remedies import REMEDIES, Remedy, build_remedy
from natslab.why.repeats import explain_repeat, unite_repeats
from natslab.why.verdicts import Verdicts

MAX_MISSES = 200  # the latest messages without a receiver that are examined singly
MAX_EXIT_DELAY = 2.0  # seconds from an error to the exit that it causes

_UNKNOWN = "The tape does not show why."
_MISSES = ("not delivered", "no responders")
_ABSENCES = ("late subscriber", "ended", "limit")
_NEED_A_CAUSE = (
    *_MISSES,
    "redelivered",
    "repeated",
    "removed",
    "timeout",
    "empty fetch",
    "lost",
    "acked again",
)
#: Ordinary observations that deserve an answer: by kind, and by reason.
_NOTABLE_KINDS = ("removed", "at limit", "position kept", "late ack", "void ack", "pinned")
_NOTABLE_REASONS = ("captured", "no deliver group", "inactive", "ack all", "unwanted", "all held")
_FATES = (
    "published", "requested", "received", "replied", "stored", "copied", "written", "delivered", "acked",
    "nak", "in progress", "ack wait expired",
)  # fmt: skip


@dataclass(frozen=True)
class Answer:
    """An event and its cause, as sanitised text.

    Attributes
    ----------
    topic: names the kind of cause.
    cause: "" if the tape does not show it.
    remedy: None for an ordinary step of a message. It has advice only for a loss, a repeat, a refusal or a
        stall, whose rank is at least SURPRISE.
    step: its position on the tape; 0 if it has none.
    stream: the stream concerned, or "".
    """

    topic: str
    sentence: str
    cause: str
    remedy: Remedy | None
    step: int
    rank: int
    stream: str = ""

    @property
    def text(self) -> str:
        """The sentence and the cause, or an admission that the cause is unknown."""
        unknown = _UNKNOWN if self.topic in _NEED_A_CAUSE else ""
        return f"{self.sentence} {self.cause or unknown}".strip()


@dataclass(frozen=True)
class Answers:
    """The answers to one question, the most surprising first, and what the tape cannot tell."""

    items: list[Answer]
    caveats: list[str]
    are_steps: bool = False  # of one message, in order
    failure: str = ""  # a sentence on the latest program that ended with an error


def ask(tape: Tape, name: str = "", seq: int = 0, since: int = 0, at: int = 0) -> Answers:
    """Explain what happened after the position `since`, to all messages or those of `name`.

    `name` is a stream, consumer, client, subject or an id. For an id, or a stream with `seq`, the answers
    are that message's steps in order; of several streams with that name, it takes the one at position
    `at`, or the last. Raises CommandError if the tape does not know the name or the message.
    """
    if tape.foreign:
        return Answers([], ["The tape of an attached NATS has no single messages. Use %natslab doctor."])
    history = History(tape, since)
    caveats = _list_caveats(history, tape)
    if seq and 0 < at < history.recreated.get(name, 0):
        history = History(tape, since, until=_find_end(history, name, at))
        caveats.append("Another stream has replaced this one since.")
    name = _resolve_bucket(history, name, seq)
    message = _find_stored(history, name, seq) if seq else history.published.get(name)
    are_steps = bool(seq or message)
    findings = _follow(history, message, name, seq) if are_steps else _survey(history, name)
    crashes = [
        sanitize_text(f"{o.sentence} {o.cause}") for o in history.observations if o.reason == "crashed"
    ]
    libraries = list_libraries(history)
    return Answers([_answer(each, libraries) for each in findings], caveats, are_steps, "".join(crashes[-1:]))


def _find_end(history: History, stream: str, at: int) -> int:
    """Return the last position of the stream that had this name at position `at`."""
    ends = (
        each.n
        for each in history.observations
        if each.kind in ("deleted", "gone") and (each.stream, each.consumer) == (stream, "") and each.n > at
    )
    return next(ends, at + 1) - 1


def _resolve_bucket(history: History, name: str, seq: int) -> str:
    """Return the stream of the bucket `name`, or `name` itself if a stream or a subject is called so."""
    is_subject = not seq and any(name in each.subjects and not each.stream for each in history.observations)
    candidates = (name, *(prefix + name for prefix in BUCKETS if not is_subject))
    return next((each for each in candidates if each in history.context.streams), name)


def _find_stored(history: History, stream: str, seq: int) -> Pub | None:
    """Return the publish of a stored message, if it was seen. Raises CommandError if there is no message."""
    _check_message(history, stream, seq)
    stored = (e for e in history.list_all(Store) if (e.stream, e.seq) == (stream, seq) and not e.duplicate)
    ids = [event.id for event in stored if event.id and event.n > history.recreated.get(stream, 0)]
    return history.published.get(ids[-1]) if ids else None


def _follow(history: History, message: Pub | None, stream: str, seq: int) -> list[Finding]:
    """Return the steps of one message, which is given by its publish, its place in a stream, or both."""
    positions: set[int] = set()
    if message is not None:
        replies = {e.id for e in history.list_all(Pub) if e.subject == message.reply and e.n > message.n}
        if sum(event.reply == message.reply for event in history.list_all(Pub)) > 1:
            replies = set()  # they may belong to any of those requests
        own = [event for event in history.events if getattr(event, "id", "") in (message.id, *replies)]
        positions = {event.n for event in own}
        if not seq:
            stores = (e for e in own if isinstance(e, Store) and not e.duplicate)
            stream, seq = next(((event.stream, event.seq) for event in stores), ("", 0))

    start = history.recreated.get(stream, 0)
    if message is not None and message.n < start:
        stream = ""  # another stream has its name by now

    def is_stored_as(each: Observation | Finding) -> bool:
        return each.stream == stream and _covers(each.seqs, seq) and each.n > start

    observed = [each for each in history.observations if each.n in positions or is_stored_as(each)]
    later = [f for f in find_in_hindsight(history) if is_stored_as(f) or (message and message.id in f.ids)]
    findings = [
        *_explain_observations(history, observed, is_whole=True),
        *later,
        *find_waits(history, stream, seq),
    ]
    return sorted(map(Verdicts(history).judge, findings), key=lambda each: each.n)


def _survey(history: History, name: str) -> list[Finding]:
    """Return the findings about a stream, client or subject, or for "" all; the most surprising first."""
    observed = [each for each in history.observations if each.n > history.since]
    _promote_last_fetches(history, observed)
    _add_standbys(history, observed)
    if name:
        observed = [each for each in observed if _concerns(history, name, _convert(each, ""))]
    findings = _explain_observations(history, observed, is_whole=False)
    later = [each for each in find_in_hindsight(history) if _concerns(history, name, each)]
    # Failed fetches are observed as a sample. Their exact count replaces that, where the tape has it.
    counted = {each.stream for each in later if each.topic in ("fetch failed", "pull too small")}
    findings = [f for f in findings if f.topic != "fetch failed" or f.stream not in counted] + later
    findings = [each for each in add_reports(history, findings) if _concerns(history, name, each)]
    findings = list(map(Verdicts(history).judge, findings))
    if name:
        _check_name(history, name, is_known=bool(observed or findings))
        steps = merge_similar(each for each in observed if each.kind in _FATES and each.significance)
        findings += [_convert(each, "", DETAIL) for each in steps if not _find_topic(each)]
    return sorted(findings, key=lambda each: (-each.rank, each.n))


def _add_standbys(history: History, observed: list[Observation]) -> None:
    """Let a pin concern every client that has pulled from its consumer."""
    for pin in (each for each in observed if each.kind == "pinned"):
        pin.others = tuple(
            {p.client for p in pulls.decode(history, pin.stream) if p.consumer == pin.consumer}
        )


def _promote_last_fetches(history: History, observed: list[Observation]) -> None:
    """Rank an empty fetch as a surprise if it is the last thing that a program did before it crashed."""
    latest: dict[str, Observation] = {}
    for each in observed:
        for program in (history.find_names(client, each.n).program for client in each.actors):
            if each.reason == "crashed" and (last := latest.pop(program, None)):
                if last.kind == "empty fetch" and each.t - last.t < MAX_EXIT_DELAY:
                    last.significance = SURPRISE
            elif each.kind not in ("unsubscribed", "left", "closed", "disconnected"):
                latest[program] = each


def _explain_observations(history: History, observed: list[Observation], *, is_whole: bool) -> list[Finding]:
    """Return the findings for the observations that need explaining; with `is_whole`, for all."""
    causes: dict[int, tuple[str, str] | None] = {}
    for miss in [each for each in observed if each.kind in _MISSES and each.reason != "outage"][-MAX_MISSES:]:
        causes[miss.first] = explain_miss(history, miss)

    def identify(each: Observation) -> object:
        topic, cause = causes.get(each.first) or ("", "")
        is_distinct = topic != "late subscriber" and (each.first in causes or each.kind not in _MISSES)
        return each.key, topic, cause * is_distinct, each.subjects * (each.kind in _MISSES and is_distinct)

    deleted = {
        (each.stream, each.consumer): each.n for each in history.observations if each.kind == "deleted"
    }

    def is_beside_the_point(each: Observation) -> bool:
        ends = deleted.get((each.stream, ""), 0), deleted.get((each.stream, each.consumer), 0)
        if each.kind != "position kept":
            return False
        key = each.stream, each.consumer
        goes_on = any((e.stream, e.consumer) == key and e.n > each.n for e in history.list_all(Deliver))
        is_used = key in history.configs and settings.was_reused(history, *key)
        return max(ends) > each.n or goes_on or not is_used

    chosen = [each for each in observed if is_whole or (_find_topic(each) and not is_beside_the_point(each))]
    findings = []
    for each in chosen if is_whole else unite_repeats(merge_similar(chosen, key=identify)):
        topic, cause = causes.get(each.first) or (_find_topic(each), each.cause)
        lowest = NOTABLE if topic else ROUTINE
        finding = _convert(each, topic, max(each.significance, lowest), cause)
        if each.kind == "no responders" and topic in _ABSENCES:  # a stream would answer a request itself
            finding = replace(finding, remedy=REMEDIES["absent responder"])
        findings.append(explain_repeat(history, each, finding))
    return findings


def _find_topic(observation: Observation) -> str:
    """Return the topic of an observation that needs explaining; else ""."""
    kind, reason = observation.kind, observation.reason
    is_housekeeping = observation.stream.startswith(BUCKETS) and kind in ("removed", "deleted")
    if observation.significance == DETAIL or (is_housekeeping and reason not in ("ttl", "bucket ttl")):
        return ""
    if (kind, reason) == ("empty fetch", "error"):
        return "fetch failed"
    is_surprise = observation.significance >= SURPRISE
    if is_surprise or kind in _NOTABLE_KINDS or reason in _NOTABLE_REASONS:
        return reason if reason in REMEDIES else kind if kind in REMEDIES or is_surprise else ""
    return ""


def _convert(observation: Observation, topic: str, rank: int = NOTABLE, cause: str | None = None) -> Finding:
    clients = (*observation.actors, *observation.others)
    return Finding(
        topic, observation.sentence, observation.cause if cause is None else cause, observation.n, rank,
        observation.subjects, clients, observation.stream, tuple(observation.seqs),
        consumer=observation.consumer, reason=observation.reason,
    )  # fmt: skip


def _answer(finding: Finding, libraries: list[Library]) -> Answer:
    remedy, is_problem = finding.remedy or REMEDIES.get(finding.topic), finding.rank >= SURPRISE
    if remedy and finding.topic in ("request failed", "rejected"):
        for match in find_entries(finding.cause, is_about_nats=True)[:1]:
            found = build_remedy(match.entry)
            remedy = Remedy(remedy.view, found.lesson or remedy.lesson, f"{match.entry.means} {found.advice}")
    elif remedy and finding.topic in _NEED_A_CAUSE and not finding.cause:
        remedy = remedy._replace(advice="", lesson="")  # either would imply a cause
    elif remedy and finding.topic in _MISSES and all(s.startswith(INBOXES) for s in finding.subjects):
        remedy = remedy._replace(view="")  # the views take a message to an inbox for a reply
    if remedy and not is_problem:
        remedy = remedy._replace(advice="")
    elif remedy and remedy.advice and not finding.remedy:
        remedy = remedy._replace(advice=" ".join([remedy.advice, *describe_options(finding, libraries)]))
    sentence = _name_subject(finding) if is_problem else finding.sentence
    texts = sanitize_text(sentence), sanitize_text(finding.cause)
    return Answer(finding.topic, *texts, remedy, int(finding.n), finding.rank, finding.stream)


def _name_subject(finding: Finding) -> str:
    """Return a finding's sentence, with its stream and its subjects if it names none of them.

    A consumer's name is not enough, because a library often makes it up.
    """
    stream, is_bucket = finding.stream.removeprefix("KV_"), finding.stream.startswith(BUCKETS)
    subjects = sorted(each for each in set(finding.subjects) if each)
    words = {*re.split(r"[\s,()“”]+|[.:](?=\s|$)", f"{finding.sentence} {finding.cause}")}
    names = [name for name in (stream, *subjects) if name]
    if not names or any({clip(name), clip(name, 60)} & words for name in names):
        return finding.sentence
    places = [f"{'bucket' if finding.stream.startswith('KV_') else 'stream'} {clip(stream)}"] * bool(stream)
    if subjects and not is_bucket:
        listed = join_names([*(clip(each, 60) for each in subjects[:3]), *["others"] * bool(subjects[3:])])
        places.append(f"{inflect(len(subjects), 'subject')} {listed}")
    text = finding.sentence.removesuffix(".")
    opening = f"{text[:-1]}; " if text.endswith(")") else f"{text} ("
    return f"{opening}{', '.join(places)})."


def _covers(ranges: list[tuple[int, int]] | tuple[tuple[int, int], ...], seq: int) -> bool:
    return any(first <= seq <= last for first, last in ranges)


def _concerns(history: History, name: str, finding: Finding) -> bool:
    """Return whether a finding is about the stream, consumer, client, subject or Nats-Msg-Id `name`.

    That is always so for "".
    """
    if name in ("", finding.stream, finding.consumer):
        return True
    if any(history.find_names(client, finding.n).is_called(name) for client in finding.clients):
        return True
    if any(overlaps(name, subject) for subject in finding.subjects if subject):
        return True
    stored = history.stored.get(finding.stream, {})
    seqs = (seq for first, last in finding.seqs for seq in range(first, min(last, first + 100) + 1))
    messages = (stored[seq] for seq in seqs if seq in stored and stored[seq].subject)
    return any(overlaps(name, each.subject) or ("Nats-Msg-Id", name) in each.headers for each in messages)


def _check_name(history: History, name: str, *, is_known: bool) -> None:
    if not is_known:
        subjects = (s for each in history.observations for s in each.subjects if s and s[0] not in "$_")
        names = [*history.context.streams, *(e.client for e in history.list_all(Conn) if e.no), *subjects]
        raise CommandError(
            f"The tape has no subject, stream, consumer or client called {name[:60]!r}.",
            available_hint(dict.fromkeys(names)) if names else "Nothing has been observed yet.",
        )


def _check_message(history: History, name: str, seq: int) -> None:
    if name not in history.context.streams:
        raise CommandError(
            f"The tape has no stream called {name[:60]!r}.", available_hint(history.context.streams)
        )
    start = history.recreated.get(name, 0)
    if not any(
        each.stream == name and _covers(each.seqs, seq) and each.n > start for each in history.observations
    ):
        raise CommandError(
            f"The tape does not show message {seq} of {name}.",
            f"The last message that it shows is {history.context.streams[name].last}.",
        )


def _list_caveats(history: History, tape: Tape) -> list[str]:
    """Return a sentence for each reason why the answers may be incomplete."""
    has_left = any(event.what == "disconnect" for event in history.list_new(Snap))
    reasons = {
        "A client connected directly to a server, and natslab did not see its messages.": has_left
        or any(not event.no for event in history.list_new(Conn)),
        "Some messages came too fast to be followed singly.": bool(history.list_new(Many)),
        "The oldest events are no longer on the tape.": tape.first > history.since,
    }
    return [text for text, applies in reasons.items() if applies]
