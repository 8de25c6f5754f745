"""One thing that happened, or several similar ones, and its text."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterator
from typing import Any

import msgspec

from natslab._util.text import format_int, format_interval, inflect, join_names, pluralize
from natslab.tape.observations.context import Context
from natslab.tape.observations.texts import CAUSES, KINDS
from natslab.tape.observations.texts.meanings import find_meaning

MAX_ACTORS, MAX_RANGES, MAX_SAMPLES = 50, 32, 4
MAX_LISTED = 3  # names, subjects or ranges in a sentence
MAX_QUOTED = 90  # characters of the payloads in a sentence
MIN_PACE = 0.005  # seconds from a delivery to its ack that are worth a mention

_OPTIONAL, _FIELD = re.compile(r"\[([^]|]*)\|?([^]]*)\]"), re.compile(r"\{(\w+)\}")
_REPEATABLE = ("duplicate", "nak", "read", "stale read")  # of one message, whose payload is quoted once
_UNMERGED = frozenset(("created", "found", "deleted", "gone", "backed up", "restored", "reset"))


class Observation(msgspec.Struct, omit_defaults=True, gc=False):
    """Something that happened `count` times, or to `count` messages.

    Attributes
    ----------
    kind, reason: keys of KINDS and of CAUSES; the reason is "" if the tape does not show it.
    actors: the clients, servers or links concerned, each with its share of `count`.
    seqs: sorted (first, last) ranges of stream sequences; empty unless all are known.
    subjects, payloads: the first few; of more messages, the first few that differ.
    final: the last of several payloads.
    held: for acks, the total seconds since their deliveries; negative if any is unknown.
    others: the clients that the cause names.
    detail, evidence: a value for the sentence, and one for the cause.
    attempt: the highest delivery count.
    qualified: whether the text must name the consumer (1), or its stream as well (2), to be unambiguous.
    first, n, t: the positions of its first and last event, and the tape seconds of the last.
    """

    kind: str
    stream: str = ""
    consumer: str = ""
    actors: dict[str, int] = {}
    seqs: list[tuple[int, int]] = []
    count: int = 1
    subjects: tuple[str, ...] = ()
    payloads: tuple[str, ...] = ()
    detail: str = ""
    reason: str = ""
    evidence: str = ""
    others: tuple[str, ...] = ()
    attempt: int = 0
    qualified: int = 0
    significance: int = -1
    first: int = 0
    n: int = 0
    t: float = 0.0
    final: str = ""
    held: float = -math.inf
    is_sampled: bool = False  # it may have happened more than `count` times
    is_continued: bool = False  # `count` adds to that of an earlier step of the replay

    @property
    def key(self) -> tuple[object, ...]:
        """The fields that observations must share for one sentence to describe them."""
        if self.kind in _UNMERGED:
            return self.kind, self.first
        consumer = "" if self.stream.startswith("KV_") else self.consumer  # a watcher's is not named
        values = (self.detail, self.evidence)
        key = self.kind, self.stream, consumer, self.reason, any(values) if self._is_retry else values
        return (
            key,
            self.significance,
            self.kind == "read" and not self.seqs,
            bool(self.actors) and self.kind not in ("stored", "written"),
        )

    @property
    def _is_retry(self) -> bool:
        """Whether its detail or evidence is a delay that may differ between attempts."""
        return self.kind == "nak" or self.reason in ("nak", "backoff")

    @property
    def sentence(self) -> str:
        """The sentence that describes the observation, without its cause."""
        return self._fill(KINDS[self.kind].sentence)

    @property
    def cause(self) -> str:
        """Why it happened, or what it means; "" if the tape does not show that."""
        return self._fill(CAUSES[self.reason])

    @property
    def meaning(self) -> str:
        """A general rule of NATS that helps to understand it; "" if there is none."""
        return find_meaning(self.kind, self.evidence if self.reason else "", self.sentence)

    def copy(self) -> Observation:
        """Return a copy that `absorb` can change on its own."""
        return msgspec.structs.replace(self, actors=dict(self.actors))

    def absorb(self, later: Observation) -> None:
        """Add a later observation with the same key to this one."""
        for name, count in later.actors.items():
            if name in self.actors or len(self.actors) < MAX_ACTORS:
                self.actors[name] = self.actors.get(name, 0) + count
        if len(self.seqs) == len(later.seqs) == 1 and self.seqs[0][1] + 1 == later.seqs[0][0]:  # usually
            self.seqs = [(self.seqs[0][0], later.seqs[0][1])]
        else:
            self.seqs = merge_ranges(self.seqs + later.seqs) if self.seqs and later.seqs else []
        if later.subjects or later.others:
            self.subjects = _unite(self.subjects, later.subjects)
            self.others = _unite(self.others, later.others)
        if payloads := self.payloads + later.payloads:
            is_few = self.count + later.count <= MAX_SAMPLES
            self.payloads = (payloads if is_few else tuple(dict.fromkeys(payloads)))[:MAX_SAMPLES]
        self.final = later.final if later.count > 1 else "".join(later.payloads)
        if self._is_retry:
            self.detail = _join_delays(self.detail, later.detail)
            self.evidence = _join_delays(self.evidence, later.evidence)
        self.count, self.attempt = self.count + later.count, max(self.attempt, later.attempt)
        self.held += later.held
        self.is_sampled |= later.is_sampled
        self.n, self.t, self.qualified = later.n, later.t, later.qualified

    def _fill(self, template: str) -> str:
        """Return a template from `texts` with this observation's values."""
        fields = self._name_actors() | self._name_assets() | self._name_messages()
        chosen = _OPTIONAL.sub(lambda m: m[1 if all(map(fields.get, _FIELD.findall(m[1]))) else 2], template)
        fields["who"] = fields["who"] or "a client"
        fields["messages"] = fields["messages"] or fields["amount"]
        return chosen.format_map(fields)

    def _name_actors(self) -> dict[str, str]:
        """Return the fields about clients, servers and links."""
        is_known = self.kind not in ("stored", "written") or sum(self.actors.values()) == self.count
        names = tuple(self.actors) if is_known else ()
        who = shares = _list_clients(names)
        if len(names) > MAX_LISTED + 1:
            who = shares = f"{clip(names[0])} and {len(names) - 1}{'+' * (len(names) == MAX_ACTORS)} others"
        is_split = self.count > len(names) or (self.kind == "delivered" and len({*sum(self.seqs, ())}) > 1)
        if 1 < len(names) <= MAX_LISTED + 1 and is_split and "hold" not in names:
            shares = join_names(f"{clip(name)} ({format_int(n)})" for name, n in self.actors.items())
        return {
            "who": who,
            "Who": _begin(who) or "A client",
            "named": "" if who == "you" else who,
            "shares": shares,
            "Shares": _begin(shares) or "A client",
            "others": _list_clients(self.others),
            "Others": _begin(_list_clients(self.others)),
            "everyone": _list_clients(self.others + names),
            "was": "were" if len(names) > 1 or who == "you" else "was",
            "Servers": f"{inflect(len(names), 'Server')} {who}",
            "links": f"{inflect(len(names), 'link')} {who}",
        }

    def _name_assets(self) -> dict[str, str]:
        """Return the fields about the stream and the consumer."""
        is_bucket, stream = self.stream.startswith("KV_"), clip(self.stream.removeprefix("KV_"))
        consumer = clip(self.consumer) + f" of {stream}" * (self.qualified > 1)
        asset = f"consumer {consumer}" if self.consumer else f"{'bucket' if is_bucket else 'stream'} {stream}"
        if is_bucket and self.consumer:
            asset = f"a reader of {stream}"
        return {
            "stream": stream,
            "Owner": stream or "JetStream",
            "consumer": consumer,
            "Consumer": stream if is_bucket else f"Consumer {consumer}",
            "scope": consumer if self.qualified and self.consumer else "",
            "asset": asset,
            "Asset": _capitalize(asset),
            "detail": self.detail,
            "evidence": self.evidence,
        }

    def _format_amount(self) -> str:
        """Return the number of messages, such as "at least 40 messages"; "" if there are none."""
        distinct = sum(b - a + 1 for a, b in self.seqs)
        # Their `count` includes every time that it has happened to the same message.
        may_repeat = self.kind in ("nak", "ack wait expired", "in progress") or self.attempt > 2
        if self.is_sampled and self.kind != "empty fetch":
            is_known = distinct or not may_repeat
            return f"at least {pluralize(distinct or self.count, 'message')}" if is_known else "many messages"
        bound = "up to " if may_repeat and self.count > 1 and not distinct else ""
        return bound + pluralize(self.count, "message") if self.count else ""

    def _name_messages(self) -> dict[str, str]:
        """Return the fields about the messages."""
        noun = "revision" if self.stream.startswith("KV_") else "message"
        is_one = (sum(b - a + 1 for a, b in self.seqs) or self.count) == 1
        amount, payloads = self._format_amount(), self._quote_payloads()
        messages = "" if self.is_sampled else format_seqs(self.seqs, noun)
        subjects = tuple(s.split(".", 2)[-1] if s.startswith("$KV.") else s for s in self.subjects)
        listed = _list_names(subjects) if all(subjects) and len(subjects) <= MAX_LISTED else ""
        if self.kind == "stored" and all(subjects) and len(set(subjects)) == len(subjects) > MAX_LISTED:
            listed = f"{clip(subjects[0])} and other subjects"
        has_final = self.final and self.payloads and not payloads and len(subjects) == 1
        attempts = f"{self.attempt} deliveries"
        if not is_one:
            attempts = f"{'up to ' * (self.attempt > 2)}{attempts} each"
        requests = "a request" if self.count == 1 else pluralize(self.count, "request")
        unit = "more time" if self.is_continued else "time"
        times = ("at least " if self.is_sampled else "") + pluralize(self.count, unit)
        has_pace = self.count > MAX_SAMPLES and len(self.actors) == 1 and self.held / self.count > MIN_PACE
        return {
            "pace": format_interval(float(f"{self.held / self.count:.2g}")) if has_pace else "",
            "messages": messages,
            "Messages": _capitalize(messages) or "Many messages",
            "amount": amount,
            "payloads": payloads,
            "content": payloads or ("a message" if self.count == 1 else amount),
            "subjects": listed or ("several subjects" if subjects and all(subjects) else ""),
            "keys": f"{inflect(len(subjects), 'key')} {listed}" if listed else "keys",
            "requests": requests,
            "Requests": _capitalize(requests),
            "duplicates": "a duplicate" if self.count == 1 else pluralize(self.count, "duplicate"),
            "times": times if self.count > 1 else "",
            "repeats": pluralize(self.count, "time") if self.count > 1 and is_one else "",
            "final": f"“{self.final}”" if has_final else "",
            "attempts": attempts * (self.attempt > 1),
            "it": "it" if is_one else "them",
            "they": "it" if is_one else "they",
            "They": "It" if is_one else "They",
            "were": "was" if is_one else "were",
        }

    def _quote_payloads(self) -> str:
        """Return the payloads in quotation marks, if all are known and short; else ""."""
        is_whole = len(self.payloads) == self.count and all(self.payloads)
        text = ", ".join(f"“{payload}”" for payload in self.payloads)
        if self.kind in _REPEATABLE:
            is_whole = all(self.payloads) and (is_whole or len(self.payloads) < MAX_SAMPLES)
        if self.kind in _REPEATABLE or (self.kind == "received" and self.count == len(self.actors)):
            text = ", ".join(f"“{payload}”" for payload in dict.fromkeys(self.payloads))
        elif self.count > 2 and len(set(self.payloads)) == 1:
            text = f"{self.count} × “{self.payloads[0]}”"
        return text if is_whole and len(text) <= MAX_QUOTED + 2 else ""


def is_user(client: str) -> bool:
    """Return whether a client is one of those that run the user's commands."""
    return client.partition("#")[0] in ("you", "hold")


def clip(text: str, max_chars: int = 120) -> str:
    """Return a name with at most `max_chars` characters."""
    return text if len(text) <= max_chars else f"{text[: max_chars - 1]}…"


def quote(payload: bytes) -> str:
    """Return a payload as text for `Observation.payloads`; "" if it is long or binary."""
    text = payload.decode(errors="replace").strip() if len(payload) <= MAX_QUOTED else ""
    return text if text.isprintable() and "\ufffd" not in text else ""


def merge_ranges(ranges: list[tuple[int, int]]) -> list[tuple[int, int]]:
    """Return (first, last) ranges sorted and joined; [] if more than MAX_RANGES remain."""
    merged: list[tuple[int, int]] = []
    for first, last in sorted(ranges):
        if merged and first <= merged[-1][1] + 1:
            merged[-1] = merged[-1][0], max(last, merged[-1][1])
        else:
            merged.append((first, last))
    return merged if len(merged) <= MAX_RANGES else []


def format_seqs(ranges: list[tuple[int, int]], noun: str = "message") -> str:
    """Return ranges as "message 3", "messages 1, 2 and 5 to 9" or "40 messages"; "" if there are none."""
    parts: list[str] = []
    for a, b in ranges:
        parts += [f"{format_int(a)} to {format_int(b)}"] if b > a + 1 else map(format_int, range(a, b + 1))
    count = sum(b - a + 1 for a, b in ranges)
    if len(parts) > MAX_LISTED + 1:
        return pluralize(count, noun)
    return f"{inflect(count, noun)} {join_names(parts)}" if parts else ""


def _join_delays(earlier: str, later: str) -> str:
    """Return the first delay and, if it differs, the latest."""
    first, last = earlier.partition(", later ")[0], later.rpartition(", later ")[2]
    return earlier if first == last else f"{first}, later {last}"


def _unite(a: tuple[str, ...], b: tuple[str, ...]) -> tuple[str, ...]:
    return a if a == b else tuple(dict.fromkeys(a + b))[: MAX_SAMPLES + 1]


def _list_names(names: tuple[str, ...]) -> str:
    shown = [clip(name) for name in names[: MAX_LISTED + 1]]
    return join_names(shown if len(shown) == len(names) else [*shown[:2], "others"])


def _list_clients(names: tuple[str, ...]) -> str:
    return _list_names(tuple(dict.fromkeys("you" if is_user(name) else name for name in names if name)))


def _capitalize(text: str) -> str:
    return text[:1].upper() + text[1:]


def _begin(clients: str) -> str:
    """Return a list of clients for the beginning of a sentence, where names keep their spelling."""
    return re.sub(r"^you(?=$|,| )", "You", clients)


#: The functions that observe events, by the type of an event or the `what` of a Snap.
Handlers = dict[object, Callable[[Context, Any], Iterator[Observation]]]
