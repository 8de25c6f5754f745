"""Recognise IDs: those that a verdict names, and random ones, which differ between any two runs."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable
from typing import NamedTuple

import msgspec

from natslab.views.sequence.state import Step

MAX_IDS = 5  # a verdict with more lists the whole workload
_MAX_VERDICT = 20_000  # characters that are searched
_MAX_LENGTH = 128  # characters of an ID
_LONG_NUMBER = 6  # digits; a shorter number is a count unless its context shows otherwise

_WORD = re.compile(r"\w(?:[\w-]*\w)?")
_ID_KEY = r"""(?:\b|_)(?:id|ID|key)|[a-z]Id"""
_AFTER_ID_KEY = re.compile(rf"""(?:{_ID_KEY})["']?(?:: ?|=)["']?$""")
_AFTER_NOUN = re.compile(r"([A-Za-z]{2,}) #?$")
_AFTER_NAME_KIND = re.compile(r"\b(?:consumer|stream|bucket) $")
_BEFORE_VALUE = re.compile(r"""["']:""")
_BEFORE_UNIT = re.compile(r" (?:m?s|bytes?|messages?|times|undelivered|unacknowledged)\b")
_LIST = re.compile(r"[\[{(][\d'\", ]+[\]})]")

_CUT_WORD = re.compile(r"(?<![\w-])[\w-]+…")
_RANDOM = re.compile(r"[0-9a-fA-F-]{8,}|.*(?:[0-9a-fA-F]{8}|[0-9A-Za-z]{16}).*")
_SHORT_HEX = re.compile(r"(.+[-_])([0-9a-f]{4,7})")


class Name(NamedTuple):
    """A `word` of a verdict that may be an ID. `is_in(step)` returns whether a step carries it."""

    word: str
    is_in: Callable[[Step], bool]


def _name_word(word: str, *, in_subject: bool = True) -> Name:
    """Return the Name of a word that is an ID wherever it appears; "order-2" is not in "order-20"."""
    pattern = re.compile(rf"(?<![^\W_]){re.escape(word)}(?![^\W_])")

    def is_in(step: Step) -> bool:
        texts = (step.payload or step.detail, step.headers, step.subject if in_subject else "")
        return any(word in text and pattern.search(text) for text in texts)

    return Name(word, is_in)


def _name_value(word: str, noun: str = "") -> Name:
    """Return the Name of a short word that is an ID only as a whole payload or as the value of an ID field.

    With `noun`, as in "order 17", the message must be about that, and a field of that name counts too.
    """
    keys = f"{_ID_KEY}|{noun}" if noun else _ID_KEY
    value = re.compile(rf"""(?:{keys})["']?(?:: ?|=)["']?{re.escape(word)}(?![\w.-])|^{re.escape(word)}$""")
    topic = re.compile(rf"(?<![a-z]){noun}s?(?![a-z])", re.IGNORECASE)

    def is_in(step: Step) -> bool:
        payload = step.payload or step.detail
        if noun and not topic.search(f"{step.subject} {payload}"):
            return False
        return bool(value.search(payload) or (noun and step.subject.endswith(f".{word}")))

    return Name(word, is_in)


def list_candidates(verdict: str, *, plain_lists: bool) -> list[list[Name]]:
    """Return the words of a verdict that may be IDs, in groups from the most to the least certain.

    With `plain_lists`, the odd one out in lists of small numbers counts too, such as 2 in [1, 2, 2, 3].
    """
    verdict = verdict[:_MAX_VERDICT]
    certain: dict[str, Name] = {}
    likely: dict[str, Name] = {}
    for match in _WORD.finditer(verdict):
        word, before = match[0], verdict[max(0, match.start() - 40) : match.start()]
        after = verdict[match.end() : match.end() + 20]
        if len(word) > _MAX_LENGTH:
            continue
        if _AFTER_NAME_KIND.search(before) or _BEFORE_VALUE.match(after) or _BEFORE_UNIT.match(after):
            continue
        has_digit = any(map(str.isdigit, word))
        if has_digit and len(word) >= (_LONG_NUMBER if word.isdigit() else 3):
            certain[word] = _name_word(word)
        elif _AFTER_ID_KEY.search(before):
            certain[word] = _name_value(word) if len(word) < 4 or word.isdigit() else _name_word(word)
        elif word.isdigit() and (noun := _AFTER_NOUN.search(before)):
            likely[word] = _name_value(word, noun[1].lower())
        elif not has_digit and "-" in word:  # in a subject, it is more likely a kind of message
            likely[word] = _name_word(word, in_subject=False)
    words = _WORD.findall(verdict)
    kinds: dict[str, list[str]] = {}
    for word in words:
        if word in certain:
            kinds.setdefault(word.rpartition("-")[0] if word.count("-") == 1 else "", []).append(word)
    chosen = [word for kind in kinds.values() for word in _find_odd_ones(kind) or dict.fromkeys(kind)]
    numbers = _WORD.findall(" ".join(_LIST.findall(verdict))) if plain_lists else []
    groups = (
        [certain[word] for word in chosen],
        [*likely.values()],
        [*map(_name_value, _find_odd_ones(numbers))],
    )
    return [group for group in groups if group]


def _find_odd_ones(words: list[str]) -> list[str]:
    """Return the words that occur more or less often than most do: what differs between two lists."""
    counts = Counter(words)
    if len(counts) < 3:
        return []
    usual, number = Counter(counts.values()).most_common(1)[0]
    return [word for word, count in counts.items() if count != usual] if 2 * number > len(counts) else []


def translate(name: Name, step: Step, counterpart: Step) -> Name | None:
    """Return the ID that `counterpart` has where `step` has `name`; None if the two are not built alike."""
    own, other = (_WORD.findall(_join_texts(step)) for step in (step, counterpart))
    for word, other_word in zip(own, other, strict=False):
        before, found, after = word.partition(name.word)
        if found and other_word.startswith(before) and other_word.endswith(after):
            other_id = other_word.removeprefix(before).removesuffix(after)
            return _name_word(other_id) if abs(len(other_id) - len(name.word)) <= 1 else None
    return None


def replace_id(step: Step, old: str, new: str) -> Step:
    """Return a copy of a step with one ID in place of another, also where that is cut off."""
    pattern = re.compile(
        "|".join([re.escape(old), *(f"{re.escape(old[:n])}(?=…)" for n in range(1, len(old)))])
    )
    texts = {
        field: pattern.sub(
            lambda match: new if match[0] == old else new[: len(match[0])], getattr(step, field)
        )
        for field in ("label", "detail", "subject", "payload", "headers")
    }
    return msgspec.structs.replace(step, **texts)


def _join_texts(step: Step) -> str:
    """Return a step's subject, payload and headers as one text."""
    return f"{step.subject} {step.payload or step.detail} {step.headers}"


def find_words(step: Step) -> set[str]:
    """Return the words with a digit in a step's subject, payload and headers, except short numbers."""
    words = _WORD.findall(_join_texts(step))
    return {w for w in words if len(w) >= (_LONG_NUMBER if w.isdigit() else 4) and not w.isalpha()}


def make_mask(own: Iterable[Step], others: Iterable[Step]) -> Callable[[str], str]:
    """Return a function that replaces the random IDs of two runs in a label or a payload with "*".

    An ID is random if it looks so and only one of the runs has it.
    """
    first, second = (
        {word for step in steps for word in _WORD.findall(f"{step.label} {step.subject} {step.detail}")}
        for steps in (own, others)
    )
    short = [match for word in first ^ second if (match := _SHORT_HEX.fullmatch(word))]
    # "job-1393" is random beside "job-65f9", but "order-1001" is not beside "order-1002".
    prefixes = {match[1] for match in short if not match[2].isdigit()}
    random = {match[0] for match in short if match[1] in prefixes}
    random |= {word for word in first ^ second if not word.isalpha() and _RANDOM.fullmatch(word)}

    def mask(text: str) -> str:
        return _WORD.sub(lambda match: "*" if match[0] in random else match[0], _CUT_WORD.sub("…", text))

    return mask
