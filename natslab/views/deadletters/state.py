"""What is known of dead letters, and the trail that each has left in the streams."""

from __future__ import annotations

from typing import Literal, NamedTuple, TypeAlias

import msgspec

from natslab.views._contract import ViewState

ROWS = 8  # that are shown
UNSURE = "?"  # messages left its stream, and it is not known which

Status: TypeAlias = Literal["stored", "parked", "redriven", "done", "dead again", "gone", "not known"]


class Message(msgspec.Struct, array_like=True):
    """A message of a stream, or a publish that the stream took for a duplicate."""

    stream: str
    seq: int
    t: float = 0.0
    subject: str = ""
    text: str = ""
    digest: str = ""  # of its size and the beginning of its payload; "": nothing to know it by
    duplicate: bool = False
    gone: str = ""  # why it left the stream, or UNSURE
    answers: dict[str, dict[int, str]] = {}  # consumer -> attempt -> ack, nak, term or expired

    def acked(self, consumer: str) -> bool:
        """Whether that consumer got an ack for it."""
        return "ack" in self.answers.get(consumer, {}).values()


class Letter(msgspec.Struct):
    """A message that its consumer hands out no more, although it was not acked."""

    stream: str
    consumer: str
    seq: int
    t: float
    attempts: int
    terminated: bool
    reason: str = ""  # the worker's words


class Trail(NamedTuple):
    """What became of a dead letter."""

    key: str
    letter: Letter
    status: Status
    original: Message
    copy: Message | None  # in another stream
    redrive: Message | None  # in its own stream again
    followed: bool  # whether its payload tells it from the others


def key_of(stream: str, seq: int, consumer: str = "") -> str:
    """What a message is called in all views."""
    return f"msg/{stream}/{seq}@{consumer}" if consumer else f"msg/{stream}/{seq}"


class State(ViewState, kw_only=True):
    """The dead letters; `of` names a stream, and after it consumers."""

    letters: dict[str, Letter] = {}  # the newest
    messages: dict[str, Message] = {}  # the newest of all streams, and those on a trail
    earlier: dict[str, int] = {}  # stream -> dead letters that are only counted
    mirrors: list[str] = []
    fast: list[str] = []  # streams with a consumer whose answers were not all seen

    def shows(self, stream: str, consumer: str) -> bool:
        """Whether the view is of that consumer."""
        return self.of[:1] in ((), (stream,)) and consumer in (self.of[1:] or [consumer])

    @property
    def total(self) -> int:
        """How many dead letters were seen."""
        return len(self.letters) + sum(self.earlier.values())

    def trails(self) -> list[Trail]:
        """Of each letter, oldest first. Sources tell of one moment in any order, so this goes by times."""
        alike: dict[str, list[Message]] = {}
        for message in self.messages.values() if self.letters else ():
            if message.digest and message.stream not in self.mirrors:
                alike.setdefault(message.digest, []).append(message)
        return [self._trail(key, letter, alike) for key, letter in self.letters.items()]

    def _death(self, message: Message, consumer: str) -> float:
        letter = self.letters.get(key_of(message.stream, message.seq, consumer))
        return letter.t if letter else float("inf")

    def _trail(self, key: str, letter: Letter, alike: dict[str, list[Message]]) -> Trail:
        original = self.messages[key_of(letter.stream, letter.seq)]
        same = alike.get(original.digest, [])
        # An earlier round of the same letter is no twin.
        followed = bool(same) and not any(
            m.stream == letter.stream
            and m is not original
            and not m.duplicate
            and m.t <= letter.t
            and self._death(m, letter.consumer) > original.t
            for m in same
        )
        later = (
            sorted((m for m in same if m.t > original.t), key=lambda m: (m.duplicate, m.t))
            if followed
            else []
        )
        home = letter.stream, original.subject
        redrive = next((m for m in later if (m.stream, m.subject) == home and m.t > letter.t), None)
        back = redrive if redrive and not redrive.duplicate else None
        copies = (m for m in later if m.stream != letter.stream and not m.duplicate)
        copy = next((m for m in copies if not back or m.t < back.t), None)
        return Trail(
            key, letter, self._status(letter, original, copy, back), original, copy, redrive, followed
        )

    def _status(
        self, letter: Letter, original: Message, copy: Message | None, back: Message | None
    ) -> Status:
        if original.acked(letter.consumer) or (back and back.acked(letter.consumer)):
            return "done"
        if back and key_of(back.stream, back.seq, letter.consumer) in self.letters:
            return "dead again"
        if back and back.gone in ("", UNSURE, "acked"):
            return "redriven"
        if copy and not copy.gone:
            return "parked"
        if not original.gone:
            return "stored"
        return "not known" if UNSURE in (original.gone, copy and copy.gone) else "gone"


def shown(trails: list[Trail]) -> list[Trail]:
    """The newest, and of them rather those that still need somebody; by consumer."""
    chosen = sorted(trails, key=lambda trail: trail.status not in ("done", "dead again"))[-ROWS:]
    return sorted(chosen, key=lambda trail: (trail.letter.stream, trail.letter.consumer, trail.letter.seq))


def start(of: tuple[str, ...]) -> State:
    """Nothing is known yet."""
    return State(of=of)
