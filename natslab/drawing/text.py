"""Measure, sanitise, truncate and wrap text for pictures."""

from __future__ import annotations

import math
import re
import unicodedata
from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate, chain

from natslab._util.text import pluralize

Run = tuple[str, str]  # (text, classes)
SENTENCE, NOTE = 85, 105  # characters that always fit in a headline, and in the note below it
MAX_PAYLOAD_CHARS = 60
MAX_NAME_CHARS = 120  # of a name or subject that is shown whole
MONO_EM = 0.61
#: Widths in hundredths of an em in DejaVu Sans, the widest common face, by the characters that have them.
_WIDTHS = {
    28: "ijlI'J", 32: " ,.·’", 35: "-/\\:;|f", 40: "!()[]rt", 51: "`*_?s–\"", 59: "Fckvxyz", 61: "TYPaeo",
    64: "bdghnpquLES$ABCKRVXZ{}0123456789",
    78: "DGHNOQU&ÇÐÑÒÓÔÕÖØÙÚÛÜĞΗΘΝΟΠΦΨΩДИЙКЛНОПСЦЭЯдмъы", 84: "+<=>#~^×±≈→⇒w✓✕",
    92: "ΜωМФЪЫжфшщюљњ", 99: "mMW@%—…Ææ", 109: "ŒœЖШЩЮ",
}  # fmt: skip
_EM = {c: n / 100 for n, cs in _WIDTHS.items() for c in cs} | dict.fromkeys("ABCKRVXZ", 0.7)
SLACK, BOLD = 1.04, 1.16
OTHER, WIDE, EMOJI = 0.66, 1.03, 1.32  # ems of unlisted characters
#: Where a line may end, from the best place to the worst. Numbers keep their units, and letters accents.
_BREAKS = [
    re.compile(pattern)
    for pattern in (
        r"(?<= )(?<!\d (?=\d{3}\b|(?:[µm]?s|min|h|[KMG]i?B)\b|%))(?! )",
        r"(?<=\.)(?! )",
        r"(?<=[-_/:@,])(?! )|(?<=[a-z])(?=[A-Z][a-z])",
        r"(?<=.)(?![ \u0300-\u036f\u2069])",
    )
]
_MAX_WRAPPED = 2_000  # characters of a run; no more fit into any text's lines


@lru_cache(maxsize=512)
def font_size(classes: str) -> int:
    """Return the size in pixels of text with these classes."""
    return next((int(c[1:]) for c in classes.split() if re.fullmatch(r"t\d\d", c)), 13)


@lru_cache(maxsize=8192)
def text_width(text: str, classes: str) -> float:
    """Return the pixels to reserve for `text` in these classes; an upper bound for all common fonts."""
    names, size = classes.split(), font_size(classes)
    text = text.replace("\u2068", "").replace("\u2069", "")  # bidi isolates have no width
    # fsum, because sum() rounds differently since Python 3.12, which would move marks between versions.
    if "mono" in names:
        return size * math.fsum(MONO_EM * (2 if _is_double_width(c) else 1) for c in text)
    em = math.fsum(
        (EMOJI if c >= "\U0001f000" else WIDE) if _is_double_width(c) else _EM.get(c, OTHER) for c in text
    )
    return size * em * SLACK * (BOLD if "w6" in names else 1)


def runs_width(runs: Iterable[Run]) -> float:
    """Return the pixels to reserve for several (text, classes) runs on one line."""
    return math.fsum(text_width(text, classes) for text, classes in runs)


def _is_double_width(c: str) -> bool:
    """Return whether a character is twice as wide as usual, as East Asian ones are."""
    return c > "\u10ff" and (c == "�" or unicodedata.east_asian_width(c) in "WF")


def shorten(text: str, width: float, classes: str) -> str:
    """Return `text` cut with an ellipsis to fit `width` pixels; unchanged if it already fits.

    At least one character is kept, even if the result is then too wide.
    """
    if text_width(text, classes) <= width:
        return text
    kept = text[: max(1, int(width / text_width("i", classes)))]
    while len(kept) > 1 and text_width(kept + "…", classes) > width:
        kept = kept[:-1]
    return kept + "…"


def sanitize_text(text: str) -> str:
    """Return untrusted text with unprintable characters replaced by �, and at most two accents per letter."""
    if text.isascii() and text.isprintable():
        return text  # the common case
    out: list[str] = []
    accents = 0
    for c in text:
        accents = accents + 1 if unicodedata.category(c) in ("Mn", "Me") else 0
        if accents <= 2:
            out.append(c if c.isprintable() else "�")
    return "".join(out)


def preview_payload(payload: bytes, size: int) -> str:
    """Return up to 60 characters of a payload as one sanitised line, or e.g. "12 bytes" if it is binary.

    `size` is the full size in bytes, of which `payload` may be only the beginning.
    """
    raw = payload[: 4 * MAX_PAYLOAD_CHARS]
    text = raw.decode("utf-8", "ignore" if len(payload) > len(raw) or size > len(payload) else "replace")
    if "\ufffd" in text or not text.isprintable():
        unprintable = sum(c == "\ufffd" or (not c.isprintable() and c not in "\n\r\t") for c in text)
        if unprintable * 5 > len(text):
            return pluralize(size, "byte")
    text = sanitize_text(" ".join(text.split()))
    return (
        text if len(text) <= MAX_PAYLOAD_CHARS and size <= len(raw) else text[: MAX_PAYLOAD_CHARS - 1] + "…"
    )


def isolate(text: str) -> str:
    """Return `text` in bidi isolates if it has right-to-left characters, so it cannot reorder other text."""
    if not text.isascii() and any(unicodedata.bidirectional(c) in ("R", "AL", "AN") for c in text):
        return f"\u2068{text}\u2069"
    return text


def short_name(text: str, max_chars: int = MAX_NAME_CHARS) -> str:
    """Return untrusted text sanitised, and cut with an ellipsis to at most `max_chars` characters.

    Right-to-left text is then wrapped in bidi isolates.
    """
    clean = sanitize_text(text)
    return isolate(clean if len(clean) <= max_chars else clean[: max_chars - 1] + "…")


@lru_cache(maxsize=4096)
def fit(text: str, max_width: float, classes: str, tail: int = 0) -> str:
    """Return untrusted text sanitised, and cut with an ellipsis to `max_width` pixels.

    The last `tail` characters are kept after the ellipsis, if both ends fit. Right-to-left text is wrapped in
    bidi isolates.
    """
    text = sanitize_text(text)
    if text_width(text, classes) > max_width:
        size = max(2, int(max_width / text_width("i", classes)) - 1)
        tail = min(tail, size // 2)
        end = text[len(text) - tail :] if tail else ""
        kept = text[: size - tail]
        while len(kept) > 1 and text_width(f"{kept}…{end}", classes) > max_width:
            kept = kept[:-1]
        if tail and text_width(f"{kept}…{end}", classes) > max_width:
            return fit(text, max_width, classes)  # both ends do not fit
        cut = f"{kept}…{end}"
        if text_width(cut, classes) < text_width(text, classes):  # "w2" is narrower than "w…"
            text = cut
    return isolate(text)


def first_fitting(*sentences: str) -> str:
    """Return the first sentence whose measured width fits the headline, or else the last one."""
    return next((s for s in sentences if text_width(s, "t16 w5") <= 850), sentences[-1])


def first_short(*sentences: str) -> str:
    """Return the first sentence of at most SENTENCE characters, or else the last one."""
    return next((s for s in sentences if len(s) <= SENTENCE), sentences[-1])


def join_note(pieces: Iterable[str]) -> str:
    """Return the sentences that fit in NOTE characters, joined; the first non-empty one is always kept."""
    note = ""
    for piece in filter(None, pieces):
        if not note or len(note) + 1 + len(piece) <= NOTE:
            note = f"{note} {piece}".strip()
    return note


def ago(seconds: float) -> str:
    """Format an age as e.g. "6.3 s ago", or from two minutes on as "3 min ago"."""
    return f"{max(0.0, seconds):.1f} s ago" if seconds < 120 else f"{seconds / 60:.0f} min ago"


def wrap_runs(runs: Sequence[Run], width: float, max_lines: int) -> list[list[Run]]:
    """Return the runs as at most `max_lines` lines of `width` pixels; overflow becomes an ellipsis.

    Lines end after a space. A word that is wider than a line wraps after a dot, or else after other
    punctuation, or else into parts of even width. Each line is a list of runs; no text gives one empty line.
    """
    if sum(len(text) for text, _ in runs) * 3 < width and runs_width(runs) <= width:
        return [[run for run in runs if run[0]]]
    lines: list[list[Run]] = [[]]
    remaining = width
    for piece in _split_to_fit(runs, width, 0):
        if lines[-1] and _visible_width(piece) > remaining:
            if len(lines) == max_lines:
                lines[-1] = _truncate_line([*lines[-1], *piece], width)
                break
            lines.append([])
            remaining = width
        remaining -= runs_width(piece)
        for text, classes in piece:
            is_same = lines[-1] and lines[-1][-1][1] == classes
            lines[-1].append((lines[-1].pop()[0] + text if is_same else text, classes))
    return lines


@lru_cache(maxsize=4096)
def measure_longest_word(text: str, classes: str) -> float:
    """Return the pixels in which untrusted text wraps only at spaces, punctuation and capitals."""
    words = [sanitize_text(text)]
    for pattern in _BREAKS[:-1]:
        words = [part for word in words for part in pattern.split(word)]
    return max(text_width(word.rstrip(" "), classes) for word in words)


def _split_to_fit(runs: Sequence[Run], width: float, level: int) -> Iterator[list[Run]]:
    """Yield the pieces between which lines may end, using the later `_BREAKS` only for those too wide."""
    pieces: list[list[Run]] = [[]]
    for text, classes in runs:
        for i, part in enumerate(_BREAKS[level].split(text[:_MAX_WRAPPED])):
            if i:
                pieces.append([])
            if part:
                pieces[-1].append((part, classes))
    if level == len(_BREAKS) - 1:
        yield from _join_evenly([letter for letter in pieces if letter], width)
        return
    for piece in filter(None, pieces):
        yield from _split_to_fit(piece, width, level + 1) if _visible_width(piece) > width else [piece]


def _join_evenly(letters: list[list[Run]], width: float) -> Iterator[list[Run]]:
    """Yield a word's letters in as few parts as fit `width`, and evenly, so that no letter is left alone."""
    offsets = list(accumulate((round(_visible_width(each) * 1e4) for each in letters), initial=0))

    def fill_line(start: int) -> int:
        return max(start + 1, bisect_right(offsets, offsets[start] + width * 1e4) - 1)

    start = 0
    while start < len(letters):
        lines, end = 0, start
        while end < len(letters):
            lines, end = lines + 1, fill_line(end)
        even = bisect_left(offsets, offsets[start] + (offsets[-1] - offsets[start]) / lines)
        end = min(fill_line(start), max(start + 1, even))
        yield list(chain.from_iterable(letters[start:end]))
        start = end


def _visible_width(piece: list[Run]) -> float:
    """Return the width of runs without a trailing space, which may hang over the end of a line."""
    text, classes = piece[-1]
    return runs_width([*piece[:-1], (text.rstrip(" "), classes)])


def _truncate_line(line: list[Run], width: float) -> list[Run]:
    """Return a line of runs shortened to `width` pixels and ending in an ellipsis. Modifies `line`."""
    while len(line) > 1 or len(line[0][0]) > 1:
        text, c = line.pop()
        tried = [*line, (f"{text}…", c)]
        if text and runs_width(tried) <= width:
            return tried
        if text[:-1]:
            line.append((text[:-1], c))
    return [("…", line[0][1])]
