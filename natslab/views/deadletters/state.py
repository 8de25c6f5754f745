"""The state of the dead letters view, and each dead letter's trail through the streams."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

import msgspec

from natslab.tape.ledger.records import Ledger
from natslab.views._contract import ViewState

MAX_ROWS = 8  # dead letters shown
COMPARED_BYTES = 256  # of a payload; the tape has no more
UNSURE = "?"  # messages were removed from its stream, but it is not known which

Status: TypeAlias = Literal["stored", "parked", "redriven", "done", "dead again", "gone", "not known"]


class Message(msgspec.Struct, array_like=True):
    """A message in a stream, or a publish that the stream rejected as a duplicate."""

    stream: str
    seq: int
    t: float = 0.0
    subject: str = ""
    text: str = ""
    digest: str = ""  # size and checksum of the payload's start; "" if it cannot be matched
    duplicate: bool = False
    gone: str = ""  # why it left the stream, or UNSURE
    answers: dict[str, dict[int, str]] = {}  # consumer -> attempt -> ack, nak, term or expired
    is_long: bool = False  # `digest` does not cover its whole payload

    def acked(self, consumer: str) -> bool:
        """Return whether any delivery of the message by `consumer` was acked."""
        return "ack" in self.answers.get(consumer, {}).values()


class Letter(msgspec.Struct):
    """A message that its consumer no longer delivers, because of a term or max_deliver."""

    stream: str
    consumer: str
    seq: int
    t: float
    attempts: int
    terminated: bool
    reason: str = ""  # the reason sent with the term


class Trail(NamedTuple):
    """A dead letter with its status, its original message, and its inferred copy and redrive."""

    key: str
    letter: Letter
    status: Status
    original: Message
    copy: Message | None  # in another stream
    redrive: Message | None  # republished to its own stream
    followed: bool  # whether its payload is unique enough to match copies

    @property
    def is_doubtful(self) -> bool:
        """Whether it has a copy or redrive of which only the size and the start could be compared."""
        return self.original.is_long and bool(self.copy or self.redrive)


def message_key(stream: str, seq: int, consumer: str = "") -> str:
    """Return the mark key that all views use for a message: "msg/<stream>/<seq>[@<consumer>]"."""
    return f"msg/{stream}/{seq}@{consumer}" if consumer else f"msg/{stream}/{seq}"


class State(ViewState, kw_only=True):
    """The dead letters of all streams; `of` is a stream name optionally followed by consumer names."""

    letters: dict[str, Letter] = {}  # the newest
    messages: dict[str, Message] = {}  # the newest of all streams, and those on a trail
    earlier: dict[str, dict[str, int]] = {}  # stream -> consumer -> dead letters evicted from `letters`
    uncounted: dict[str, bool] = {}  # streams with evicted dead letters that may have been delivered again
    mirrors: dict[str, bool] = {}
    fast: list[str] = []  # streams with a consumer too fast for all its acks to be seen

    def shows(self, stream: str, consumer: str) -> bool:
        """Return whether this stream and consumer pass the view's filter."""
        return self.of[:1] in ((), (stream,)) and consumer in (self.of[1:] or [consumer])

    @property
    def total(self) -> int:
        """The number of dead letters seen, including those no longer tracked."""
        return len(self.letters) + sum(sum(counts.values()) for counts in self.earlier.values())

    def trails(self) -> list[Trail]:
        """Return the trail of each tracked dead letter, oldest first.

        Messages are matched by timestamp, because sources report simultaneous events in any order.
        """
        by_digest: dict[str, list[Message]] = {}
        for message in self.messages.values() if self.letters else ():
            if message.digest and message.stream not in self.mirrors:
                by_digest.setdefault(message.digest, []).append(message)
        return [self._build_trail(key, letter, by_digest) for key, letter in self.letters.items()]

    def _dead_since(self, message: Message, consumer: str) -> float:
        """Return the tape time when `message` became a dead letter of `consumer`; infinity if it did not."""
        letter = self.letters.get(message_key(message.stream, message.seq, consumer))
        return letter.t if letter else float("inf")

    def _build_trail(self, key: str, letter: Letter, by_digest: dict[str, list[Message]]) -> Trail:
        """Return a dead letter's trail; its copy and redrive are later messages with the same payload."""
        original = self.messages[message_key(letter.stream, letter.seq)]
        same = by_digest.get(original.digest, [])
        # An equal payload is ambiguous unless it is an earlier round of the same dead letter.
        followed = bool(same) and not any(
            m.stream == letter.stream
            and m is not original
            and not m.duplicate
            and m.t <= letter.t
            and self._dead_since(m, letter.consumer) > original.t
            for m in same
        )
        later = (
            sorted((m for m in same if m.t > original.t), key=lambda m: (m.duplicate, m.t))
            if followed
            else []
        )
        home = letter.stream, original.subject
        redrive = next((m for m in later if (m.stream, m.subject) == home and m.t > letter.t), None)
        resent = redrive if redrive and not redrive.duplicate else None
        copies = (m for m in later if m.stream != letter.stream and not m.duplicate)
        copy = next((m for m in copies if not resent or m.t < resent.t), None)
        if original.is_long and (copy or resent):  # they may be other messages, so they decide nothing
            status = self._classify(letter, original, None, None)
            status = "not known" if status == "gone" else status
        else:
            status = self._classify(letter, original, copy, resent)
        return Trail(key, letter, status, original, copy, redrive, followed)

    def _classify(
        self, letter: Letter, original: Message, copy: Message | None, resent: Message | None
    ) -> Status:
        """Return a dead letter's status, e.g. "parked" or "done", from its original, copy and redrive."""
        if original.acked(letter.consumer) or (resent and resent.acked(letter.consumer)):
            return "done"
        if resent and message_key(resent.stream, resent.seq, letter.consumer) in self.letters:
            return "dead again"
        if resent and resent.gone in ("", UNSURE, "acked"):
            return "redriven"
        if copy and not copy.gone:
            return "parked"
        if not original.gone:
            return "stored"
        return "not known" if UNSURE in (original.gone, copy and copy.gone) else "gone"


def select_trails(trails: list[Trail], limit: int = MAX_ROWS) -> list[Trail]:
    """Return the newest `limit` trails, preferring unresolved ones, sorted by stream, consumer and seq."""
    chosen = sorted(trails, key=lambda trail: trail.status not in ("done", "dead again"))[-limit:]
    return sorted(chosen, key=lambda trail: (trail.letter.stream, trail.letter.consumer, trail.letter.seq))


def start(of: tuple[str, ...]) -> State:
    """Return an empty state; `of` is a stream name optionally followed by consumers, or () for all."""
    return State(of=of, ledger=Ledger(of))
