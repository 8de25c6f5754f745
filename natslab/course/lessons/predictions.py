"""Predictions: the learner chooses an outcome, then the broker decides. The notebook holds no answer."""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from typing import Literal

from natslab._util.text import join_names
from natslab.errors import CommandError

Kind = Literal["one", "several", "order", "number"]

_OPTION = re.compile(r"\s*(?:(?P<tick>[-*] \[ ?\])|(?P<dash>[-*])|(?P<number>\d+[.)]))\s+(?P<text>.*\S)\s*")
_KINDS: dict[str, Kind] = {"tick": "several", "dash": "one", "number": "order"}
_FORMAT_HINT = "Write the question first, then one option per line, each starting with a dash."
_MAX_REASONS = 2  # explanations shown for a wrong guess


@dataclass
class Prediction:
    """A question about the next run, its options, and the learner's `guess`.

    `question` is the last sentence of the text, and `setting` what precedes it.
    """

    id: str
    question: str
    setting: str = ""
    kind: Kind = "one"
    options: list[str] = field(default_factory=list)
    guess: list[str] = field(default_factory=list)

    def carry_over(self, previous: Prediction) -> None:
        """Copy the guess from `previous` if it asked the same question, as when a cell is run twice."""
        if (previous.text, previous.kind, previous.options) == (self.text, self.kind, self.options):
            self.guess = previous.guess

    @property
    def text(self) -> str:
        """The setting and the question together, understandable without the lesson."""
        return f"{self.setting} {self.question}".strip()

    def replace_guess(self, choices: list[str]) -> None:
        """Discard the guess, then choose each of `choices` in turn."""
        self.guess = []
        for choice in choices:
            self.choose(choice)

    def choose(self, choice: str) -> None:
        """Add an option to the guess, or remove it if already chosen; an unknown option is ignored.

        It replaces the previous guess if only one option, or a typed number, is expected. For a number, ""
        clears the guess.
        """
        if self.options and choice not in self.options:
            return
        if self.options and choice in self.guess:
            self.guess.remove(choice)
        elif self.kind in ("several", "order"):
            self.guess.append(choice)
        else:
            self.guess = [choice] if choice else []


@dataclass
class Answer:
    """A prediction with the observed result (`seen`), for comparing the two."""

    prediction: Prediction
    seen: list[str]
    sentence: str = ""  # describes the result, which replaces any {} in it
    reasons: dict[str, str] = field(default_factory=dict)  # an explanation for each option
    band: tuple[float, float] | None = None  # the accepted range of a random result

    @property
    def right(self) -> bool:
        """Whether the guess matches the result, or is within `band`; False without a guess."""
        guess = self.prediction.guess
        if self.band is not None:
            return len(guess) == 1 and self._is_in_band(guess[0])
        if self.prediction.kind == "several":
            return bool(guess) and set(guess) == set(self.seen)
        return bool(guess) and [normalize_answer(s) for s in guess] == [
            normalize_answer(s) for s in self.seen
        ]

    @property
    def is_outside_band(self) -> bool:
        """Whether the prediction has a `band`, and the result is not within it."""
        return self.band is not None and not all(map(self._is_in_band, self.seen))

    @property
    def actual_choices(self) -> list[str]:
        """The options that the result confirms: those within the same `band`, or else the result itself."""
        in_band = [] if self.is_outside_band else list(filter(self._is_in_band, self.prediction.options))
        return in_band or self.seen

    @property
    def template(self) -> str:
        """The sentence about the result, with {} in place of the value."""
        return self.sentence or "It was {}."

    def _is_in_band(self, value: str) -> bool:
        """Return whether a result or an option, such as "250" or "about 250", is within `band`."""
        number = _parse_number(value.removeprefix("about "))
        return self.band is not None and self.band[0] <= number <= self.band[1]

    def describe_result(self) -> str:
        """Return a sentence with the observed result."""
        return self.template.replace("{}", join_names(self.seen) or "nothing")

    def describe_band(self) -> str:
        """Return a sentence that compares the result with `band`; "" without a band."""
        if self.band is None:
            return ""
        low, high = self.band
        place = "outside" if self.is_outside_band else "within"
        return (
            f"This run measured {join_names(self.seen)}, {place} the expected range of {low:g} to {high:g}."
        )

    def describe_guess(self) -> str:
        """Return a sentence with the learner's guess; "" without one."""
        guess = join_names(
            [
                f'"{choice}"' if " " in choice and "`" not in choice else choice
                for choice in self.prediction.guess
            ]
        )
        return f"You predicted {guess}." if guess else ""

    def verdict(self) -> str:
        """Return the guess, if any, and the result: "You predicted 1. The server sent 5."."""
        return f"{self.describe_guess()} {self.describe_result()}".lstrip()

    def explanations(self) -> list[str]:
        """Return up to two explanations: of the wrong choices or, without any, of the actual result.

        A result that the author has not foreseen gets none of those that were written for other results.
        """
        foreseen = set(map(normalize_answer, [*self.prediction.options, *self.reasons]))
        is_listed = foreseen.issuperset(map(normalize_answer, self.seen))
        if self.is_outside_band or (self.prediction.kind == "one" and self.band is None and not is_listed):
            return []
        if self.prediction.kind == "several" and self.prediction.guess and not self.right:
            wrong = [o for o in self.prediction.options if (o in self.prediction.guess) != (o in self.seen)]
            reasons = [f"{o}: {self.reasons[o]}" for o in wrong if o in self.reasons]
        else:
            choices = (
                self.prediction.guess if self.prediction.guess and not self.right else self.actual_choices
            )
            reasons = [self.reasons[choice] for choice in choices if choice in self.reasons]
        return reasons[:_MAX_REASONS]


def parse_prediction(name: str, body: str) -> Prediction:
    """Return the prediction in a cell body: a question, then one option per line.

    `- 5` is an option to choose, `- [ ] billing` one to tick, and `1. sent` one to put in order; without
    options a number is typed. Raises CommandError for a malformed body.
    """
    lines: list[str] = []
    options: list[str] = []
    kinds: set[Kind] = set()
    for line in body.splitlines():
        if match := _OPTION.fullmatch(line):
            kinds.add(next(kind for group, kind in _KINDS.items() if match[group]))
            options.append(match["text"])
        elif line.strip():
            if options:
                raise CommandError(
                    f"The line {line.strip()!r} comes after the prediction's options, but is not an option "
                    "itself.",
                    _FORMAT_HINT,
                )
            lines.append(line.strip())
    if not lines:
        raise CommandError(f"The prediction {name} has no question.", _FORMAT_HINT)
    if len(kinds) > 1:
        raise CommandError(
            "The prediction's options mix different styles (single choice, multiple choice or ordering).",
            "Use one style for all: `- 5` for a single choice, `- [ ] billing` for multiple choice, or "
            "`1. sent` for ordering.",
        )
    if len(options) == 1 or len(set(options)) < len(options):
        raise CommandError(
            f"The prediction {name} needs at least two options, with no duplicates.", _FORMAT_HINT
        )
    setting, question = _split_last_sentence(" ".join(lines))
    return Prediction(name, question, setting, kinds.pop() if kinds else "number", options)


def split_options(body: str) -> tuple[list[str], list[str]]:
    """Split a prediction's body into the lines of the question and the lines from the first option on."""
    lines = body.splitlines()
    index = next((i for i, line in enumerate(lines) if _OPTION.fullmatch(line)), len(lines))
    return lines[:index], lines[index:]


def parse_answer(prediction: Prediction, seen: list[str], body: str, band: str = "") -> Answer:
    """Return the `Answer` for a cell body: a sentence with {} for the result, and `option: why` lines.

    `band` is an accepted range such as "40-60". Raises CommandError if that is malformed.
    """
    reasons, lines = {}, []
    for line in body.splitlines():
        option, colon, text = line.strip().partition(": ")
        if colon and (option in prediction.options or option in seen or re.fullmatch(r"[\d.]+", option)):
            reasons[option] = text.strip()
        elif line.strip():
            lines.append(line.strip())
    return Answer(prediction, seen, " ".join(lines), reasons, _parse_band(band) if band else None)


def _split_last_sentence(text: str) -> tuple[str, str]:
    """Return the text before the last sentence, and the last sentence."""
    sentences = re.split(r"(?<=[.?!:])\s+", text)
    return " ".join(sentences[:-1]), sentences[-1]


def _parse_band(text: str) -> tuple[float, float]:
    """Return the bounds of a range such as "40-60" or "40..60". Raises CommandError if it is malformed."""
    match = re.fullmatch(r"(\d+(?:\.\d+)?)(?:-|\.\.|–)(\d+(?:\.\d+)?)", text.strip())
    if match is None or float(match[1]) > float(match[2]):
        raise CommandError(
            f"{text} is not a valid range of numbers.",
            "Specify a lower and an upper bound, for example --band 40-60.",
        )
    return float(match[1]), float(match[2])


def normalize_answer(text: str) -> str:
    """Return a number in canonical form ("1,000" gives "1000"), and any other text stripped."""
    number = _parse_number(text)
    if number != number:
        return text.strip()
    return f"{number:.15g}" if number.is_integer() else f"{number:g}"


def _parse_number(text: str) -> float:
    """Return `text` as a float, ignoring spaces and commas; NaN if it is not a number."""
    try:
        return float(text.replace(" ", "").replace(",", ""))
    except ValueError:
        return float("nan")
