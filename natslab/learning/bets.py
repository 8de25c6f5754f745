"""A bet: the learner says what will happen, and then the broker does. No answer stands in the notebook."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Literal

from natslab._util.text import listed
from natslab.errors import CommandError

Kind = Literal["one", "several", "order", "number"]

_ITEM = re.compile(r"\s*(?:(?P<tick>[-*] \[ ?\])|(?P<dash>[-*])|(?P<number>\d+[.)]))\s+(?P<text>.*\S)\s*")
_KINDS: dict[str, Kind] = {"tick": "several", "dash": "one", "number": "order"}
_SHAPE = "Write the question, then what can be said: a line each, beginning with a dash."
_REASONS = 2  # sentences for what was said wrongly


@dataclass
class Bet:
    """A question about a run that comes, what can be said to it, and what was said and seen."""

    id: str
    question: str
    setting: str = ""
    kind: Kind = "one"
    options: list[str] = field(default_factory=list)
    said: list[str] = field(default_factory=list)

    def goes_on(self, before: Bet) -> None:
        """Take over what was said to the same question, asked a moment ago: a cell soon runs twice."""
        if (before.text, before.kind, before.options) == (self.text, self.kind, self.options):
            self.said = before.said

    @property
    def text(self) -> str:
        """All that was asked, which can be understood without the lesson."""
        return f"{self.setting} {self.question}".strip()

    def say(self, what: str) -> None:
        """Choose that, or take it back when it was chosen; a number that is typed is simply that."""
        if self.options and what not in self.options:
            return
        if self.options and what in self.said:
            self.said.remove(what)
        elif self.kind in ("several", "order"):
            self.said.append(what)
        else:
            self.said = [what] if what else []


@dataclass
class Answer:
    """What the run showed, held beside what was said."""

    bet: Bet
    seen: list[str]
    sentence: str = ""  # about what was seen; {} in it stands for that
    reasons: dict[str, str] = field(default_factory=dict)  # a sentence for what people say
    band: tuple[float, float] | None = None  # where chance leaves it

    @property
    def right(self) -> bool:
        """Whether what was said is what was seen; False when nothing was said."""
        said = self.bet.said
        if self.band is not None:
            low, high = self.band
            return len(said) == 1 and low <= _number(said[0]) <= high
        if self.bet.kind == "several":
            return bool(said) and set(said) == set(self.seen)
        return bool(said) and [plain(s) for s in said] == [plain(s) for s in self.seen]

    def facts(self) -> str:
        """What was seen, as a sentence that every run writes the same."""
        seen = f"{self.band[0]:g} to {self.band[1]:g}" if self.band else listed(self.seen) or "nothing"
        if "{}" in self.sentence:
            return self.sentence.replace("{}", seen)
        return self.sentence or f"It was {seen}."

    def verdict(self) -> str:
        """Both in one line: "You said 1. The server sent 5."; without a bet only what was seen."""
        said = listed([f'"{one}"' if " " in one and "`" not in one else one for one in self.bet.said])
        return f"You said {said}. {self.facts()}" if said else self.facts()

    def why(self) -> list[str]:
        """The sentences for what was said wrongly; else the one for what is right."""
        if self.bet.kind == "several" and self.bet.said and not self.right:
            wrong = [o for o in self.bet.options if (o in self.bet.said) != (o in self.seen)]
            found = [f"{o}: {self.reasons[o]}" for o in wrong if o in self.reasons]
        else:
            about = self.bet.said if self.bet.said and not self.right else self.seen
            found = [self.reasons[one] for one in about if one in self.reasons]
        return found[:_REASONS]


def read(name: str, body: str) -> Bet:
    """The bet that a cell describes: a question and, a line each, what can be said.

    `- 5` is one to choose, `- [ ] billing` one to tick, `1. sent` one to put in its place; without any, a
    number is typed. Raises CommandError for a body that is no question.
    """
    words: list[str] = []
    options: list[str] = []
    kinds: set[Kind] = set()
    for line in body.splitlines():
        if found := _ITEM.fullmatch(line):
            kinds.add(next(kind for group, kind in _KINDS.items() if found[group]))
            options.append(found["text"])
        elif line.strip():
            if options:
                raise CommandError(f"Behind the options stands {line.strip()!r}.", _SHAPE)
            words.append(line.strip())
    if not words:
        raise CommandError(f"The bet {name} has no question.", _SHAPE)
    if len(kinds) > 1:
        raise CommandError(
            "Some options are to be chosen, and some to be ticked or ordered.",
            "Begin each alike: `- 5` to choose, `- [ ] billing` to tick, `1. sent` to order.",
        )
    if len(options) == 1 or len(set(options)) < len(options):
        raise CommandError(f"The bet {name} has fewer than two different options.", _SHAPE)
    setting, question = _parted(" ".join(words))
    return Bet(name, question, setting, kinds.pop() if kinds else "number", options)


def parted(body: str) -> tuple[list[str], list[str]]:
    """The lines of the question, and those from the first option on."""
    lines = body.splitlines()
    at = next((i for i, line in enumerate(lines) if _ITEM.fullmatch(line)), len(lines))
    return lines[:at], lines[at:]


def answer(bet: Bet, seen: list[str], body: str, band: str = "") -> Answer:
    """The answer that a cell describes: a sentence with {} in it, and a line `1: why` for what people say."""
    reasons, words = {}, []
    for line in body.splitlines():
        option, colon, text = line.strip().partition(": ")
        if colon and (option in bet.options or option in seen or re.fullmatch(r"[\d.]+", option)):
            reasons[option] = text.strip()
        elif line.strip():
            words.append(line.strip())
    return Answer(bet, seen, " ".join(words), reasons, _band(band) if band else None)


def _parted(text: str) -> tuple[str, str]:
    """What stands before the last sentence, and that one."""
    sentences = re.split(r"(?<=[.?!:])\s+", text)
    return " ".join(sentences[:-1]), sentences[-1]


def _band(text: str) -> tuple[float, float]:
    found = re.fullmatch(r"(\d+(?:\.\d+)?)(?:-|\.\.|–)(\d+(?:\.\d+)?)", text.strip())
    if found is None or float(found[1]) > float(found[2]):
        raise CommandError(f"{text} is no band of numbers.", "Write from and to: --band 40-60")
    return float(found[1]), float(found[2])


def plain(text: str) -> str:
    """A number however it was typed."""
    number = _number(text)
    return f"{number:g}" if number == number else text.strip()


def _number(text: str) -> float:
    try:
        return float(text.replace(" ", "").replace(",", ""))
    except ValueError:
        return float("nan")
