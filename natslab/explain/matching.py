"""Find the catalogue's entries in one line of text."""

from __future__ import annotations

import functools
import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Generic, NamedTuple, TypeVar

from natslab.explain.catalogue import Entry, find_code, load_entries

T = TypeVar("T")
Span = tuple[int, int]

MAX_MATCHES = 3  # in one line: what failed, why, and that reason's own cause
_MIN_SHARE = 0.6  # of a line that does not mention NATS, which a common text must cover

#: Lowers ASCII letters only, because `str.lower` can change a text's length.
_LOWER = bytes(range(256)).lower()
_WORDS_ONLY = bytes(byte if chr(byte).isalnum() and byte < 128 else 32 for byte in _LOWER)
_ABOUT_NATS = re.compile(rb"(?<![a-z0-9])(?:nats|natserror|jetstream|faststream|4222)(?![a-z0-9])")
#: A JetStream error code as the clients, the nats CLI and the server write it.
_CODE = re.compile(
    rb"(?:err_?code|errorcode|api_error|jetstream error|\bcode|\berror)"
    rb"[\"'\\ :=]{1,6}(?P<named>10[0-2]\d\d)\b"
    rb"|[(\[](?P<bare>10[0-2]\d\d)[)\]]"
)
#: Windows numbers its socket errors in the same range.
_WINSOCK = re.compile(rb"\b(?:winerror|errno|os error|socket|socketexception|winsock)\b")
#: The level of an application's line, such as "INFO nats consumer deleted", that reports no error.
_INFORMATION = re.compile(r"\b(?:INFO|DEBUG)\b(?<!\.INFO)|level\W{1,4}(?:info|debug)\b")
_CONTEXT_WORDS = (
    "info debug nats natserror jetstream faststream 4222 err code errcode errorcode api error "
    "winerror errno os socket socketexception winsock"
)


class Match(NamedTuple):
    """An entry, and the part of the line from which it was recognised."""

    entry: Entry
    start: int
    end: int


class Patterns(Generic[T]):
    """Texts in which `*` stands for anything, each with a value. Case is ignored, and words must be whole."""

    def __init__(self, patterns: Iterable[tuple[str, T]]) -> None:
        parsed = [(_encode(text).translate(_LOWER), value) for text, value in patterns]
        frequency = Counter(word for text, _ in parsed for word in _split_words(text))
        # Each is listed under its rarest word, so that a line is compared with only a few.
        self._by_word: dict[bytes, list[tuple[frozenset[bytes], list[bytes], T]]] = {}
        for text, value in parsed:
            words = _split_words(text)
            rarest = min(words, key=lambda word: (frequency[word], -len(word), word))
            parts = [part.strip() for part in text.split(b"*") if part.strip()]
            self._by_word.setdefault(rarest, []).append((words, parts, value))

    def search(self, line: bytes, words: frozenset[bytes]) -> Iterator[tuple[T, list[Span]]]:
        """Yield the value and the spans of the literal parts of each text in a lower-case line."""
        for word in self._by_word.keys() & words:
            for needed, parts, value in self._by_word[word]:
                if needed <= words and (spans := _find_parts(parts, line)):
                    yield value, spans


def find_entries(line: str, *, is_about_nats: bool = False) -> list[Match]:
    """Return the entries that a line reports, in the line's order; [] if it reports none.

    Of overlapping texts the longest counts. A text that other software also prints counts only if the line
    `is_about_nats`, mentions it and is not merely information, or has little else.
    """
    lowered = _encode(line).translate(_LOWER)
    is_about_nats = is_about_nats or bool(_ABOUT_NATS.search(lowered) and not _INFORMATION.search(line))
    coded = [
        Match(entry, *match.span())
        for match in (_CODE.finditer(lowered) if b"10" in lowered else ())
        if (entry := find_code(int(match["named"] or match["bare"])))
    ]
    found = sorted(
        _load_texts().search(lowered, _split_words(lowered)),
        key=lambda item: (item[0][0].fallback, -_count_characters(item[1]), item[1], item[0][0].name),
    )
    matches: list[Match] = []
    taken: list[Span] = []
    for (entry, is_common), spans in found:
        is_vague = (
            is_common and not is_about_nats and _count_characters(spans) < _MIN_SHARE * len(line.strip())
        )
        is_contradicted = entry.code and coded and all(entry.code != other.entry.code for other in coded)
        overlaps = any(start < right and left < end for start, end in spans for left, right in taken)
        if not (is_vague or is_contradicted or overlaps or (entry.fallback and (matches or coded))):
            taken += spans
            matches.append(Match(entry, spans[0][0], spans[-1][1]))
    if is_about_nats and not _WINSOCK.search(lowered):
        matches += coded
    elif not matches:
        matches = [match for match in coded if lowered[match.start : match.end].startswith(b"err_code")]
    refined = {name for match in matches for name in (str(match.entry.refines), *match.entry.narrows)}
    by_name: dict[str, Match] = {}
    for match in sorted(matches, key=lambda match: match.start):
        if match.entry.name not in refined:
            first = by_name.get(match.entry.name, match)
            by_name[match.entry.name] = first._replace(end=max(first.end, match.end))
    return list(by_name.values())[:MAX_MATCHES]


def is_common_text(entry: Entry, line: str) -> bool:
    """Return whether a line has only those texts of an entry that other software prints too."""
    lowered = _encode(line).translate(_LOWER)
    found = _load_texts().search(lowered, _split_words(lowered))
    return all(is_common for (each, is_common), _ in found if each.name == entry.name)


def find_calls(frames: str) -> frozenset[str]:
    """Return the names of the entries whose `calls` appear in some frames of a traceback."""
    lowered = _encode(frames).translate(_LOWER)
    return frozenset(name for name, _ in _load_calls().search(lowered, _split_words(lowered)))


def narrow_by_calls(matches: list[Match], calls: frozenset[str]) -> list[Match]:
    """Return `matches`, with each general entry replaced by the catalogue's first one for any of `calls`."""
    specific = [entry for entry in load_entries().values() if entry.name in calls] if calls else []
    narrowed = (
        match._replace(entry=next((e for e in specific if match.entry.name in e.narrows), match.entry))
        for match in matches
    )
    return list({match.entry.name: match for match in narrowed}.values())


def find_ended(line: str) -> list[str]:
    """Return the names of the entries whose problem is over when a server logs this line."""
    lowered = _encode(line).translate(_LOWER)
    return [name for name, _ in _load_endings().search(lowered, _split_words(lowered))]


def make_skeleton(line: str) -> tuple[bytes | None, ...]:
    """Return a line's words, with None for each that cannot affect its entries: a key for caching them."""
    return tuple(map(_load_vocabulary().get, line.encode("ascii", "replace").translate(_WORDS_ONLY).split()))


def mentions_nats(text: str) -> bool:
    """Return whether a text names NATS, JetStream or the default port."""
    return _ABOUT_NATS.search(_encode(text).translate(_LOWER)) is not None


@functools.cache
def _load_texts() -> Patterns[tuple[Entry, bool]]:
    """Return every entry's texts, each with its entry and whether other software prints it too."""
    return Patterns(
        (text, (entry, is_common))
        for entry in load_entries().values()
        for is_common, texts in ((False, entry.texts), (True, entry.common_texts))
        for text in _add_json_forms(texts)
    )


def _add_json_forms(texts: Iterable[str]) -> Iterator[str]:
    """Yield the texts, and for an error of nats.js also the forms that it has when it is logged as JSON."""
    for text in texts:
        yield text
        if match := re.fullmatch(r"NatsError: (\w+)", text):
            yield f'NatsError * "code" * "{match[1]}"'
            yield f'"code" * "{match[1]}" * NatsError'


@functools.cache
def _load_calls() -> Patterns[str]:
    """Return the frames that identify a call, each with its entry's name."""
    return Patterns((text, entry.name) for entry in load_entries().values() for text in entry.calls)


@functools.cache
def _load_endings() -> Patterns[str]:
    """Return the texts that end a problem, each with its entry's name."""
    return Patterns((text, entry.name) for entry in load_entries().values() for text in entry.ended_by)


@functools.cache
def _load_vocabulary() -> dict[bytes, bytes]:
    """Return every word on which a match can depend, mapped to itself."""
    texts = [_CONTEXT_WORDS]
    for entry in load_entries().values():
        texts += [str(entry.code or ""), *entry.texts, *entry.common_texts, *entry.ended_by]
    return {word: word for word in _split_words(_encode(" ".join(texts)))}


def _encode(text: str) -> bytes:
    """Return one byte for each character, so that positions stay the same."""
    return text.encode("ascii", "replace")


def _split_words(text: bytes) -> frozenset[bytes]:
    """Return a text's distinct runs of letters and digits, in lower case."""
    return frozenset(text.translate(_WORDS_ONLY).split())


def _count_characters(spans: list[Span]) -> int:
    """Return the total length of the spans."""
    return sum(end - start for start, end in spans)


def _find_parts(parts: list[bytes], line: bytes) -> list[Span]:
    """Return where the parts occur in a line, one after the other and as whole words; [] if they do not."""
    spans, position = [], 0
    for part in parts:
        while (start := line.find(part, position)) >= 0:
            if not (_is_inside_word(line, start) or _is_inside_word(line, start + len(part))):
                break
            position = start + 1
        else:
            return []
        position = start + len(part)
        spans.append((start, position))
    return spans


def _is_inside_word(line: bytes, position: int) -> bool:
    """Return whether there is a letter or digit on both sides of a position."""
    return 0 < position < len(line) and line[position - 1 : position + 1].isalnum()
