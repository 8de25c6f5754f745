"""Words on a picture: measured, made harmless, and cut to their room."""

from __future__ import annotations

import math
import re
import unicodedata
from collections.abc import Iterable, Sequence
from functools import lru_cache

from natslab._util.text import count_of

Run = tuple[str, str]  # some text, and its classes
SENTENCE, NOTE = 85, 105  # characters of a headline, and of the note under it, that surely fit
VALUE = 60  # characters of a payload
MONO_EM = 0.61
#: Widths in hundredths of an em in DejaVu Sans, the widest common face, by the characters that have them.
_WIDTHS = {
    28: "ijlI'J", 32: " ,.·’", 35: "-/\\:;|f", 40: "!()[]rt", 51: "`*_?s–\"", 59: "Fckvxyz", 61: "TYPaeo",
    64: "bdghnpquLES$ABCKRVXZ{}0123456789", 78: "DGHNOQU&", 84: "+<=>#~^×±≈→⇒w", 99: "mMW@%—…",
}  # fmt: skip
_EM = {c: n / 100 for n, cs in _WIDTHS.items() for c in cs} | dict.fromkeys("ABCKRVXZ", 0.7)
SLACK, BOLD, OTHER = 1.04, 1.16, 0.66


@lru_cache(maxsize=8192)
def text_width(text: str, classes: str) -> float:
    """Room to reserve for `text` in pixels, never too little in any common font."""
    names = classes.split()
    size = next((int(c[1:]) for c in names if re.fullmatch(r"t\d\d", c)), 13)
    text = text.replace("\u2068", "").replace("\u2069", "")  # marks of direction: nothing is drawn
    # fsum, because sum() rounds differently since Python 3.12, which would move marks between versions.
    if "mono" in names:
        return size * math.fsum(MONO_EM * (2 if _double(c) else 1) for c in text)
    em = math.fsum(2 * OTHER if _double(c) else _EM.get(c, OTHER) for c in text)
    return size * em * SLACK * (BOLD if "w6" in names else 1)


def runs_width(runs: Iterable[Run]) -> float:
    """The same for several runs on one line."""
    return math.fsum(text_width(text, classes) for text, classes in runs)


def _double(c: str) -> bool:
    """Whether a character is as wide as two."""
    return c > "\u10ff" and (c == "�" or unicodedata.east_asian_width(c) in "WF")


def shorten(text: str, width: float, classes: str) -> str:
    """`text`, cut to fit `width` pixels with an ellipsis."""
    if text_width(text, classes) <= width:
        return text
    kept = text[: max(1, int(width / text_width("i", classes)))]
    while len(kept) > 1 and text_width(kept + "…", classes) > width:
        kept = kept[:-1]
    return kept + "…"


def plain(text: str) -> str:
    """Foreign text for a picture: one line, nothing invisible, at most two accents on a letter."""
    if text.isascii() and text.isprintable():
        return text  # nearly all is
    out: list[str] = []
    accents = 0
    for c in text:
        accents = accents + 1 if unicodedata.category(c) in ("Mn", "Me") else 0
        if accents <= 2:
            out.append(c if c.isprintable() else "�")
    return "".join(out)


def text_of(payload: bytes, size: int) -> str:
    """The beginning of a payload as text; what is no text becomes its length."""
    raw = payload[: 4 * VALUE]
    text = raw.decode("utf-8", "ignore" if len(payload) > len(raw) or size > len(payload) else "replace")
    odd = sum(c == "\ufffd" or (not c.isprintable() and c not in "\n\r\t") for c in text)
    if odd * 5 > len(text):
        return count_of(size, "byte")
    text = plain(re.sub(r"\s+", " ", text.strip()))
    return text if len(text) <= VALUE and size <= len(raw) else text[: VALUE - 1] + "…"


def isolate(text: str) -> str:
    """`text` with marks around it if it runs from right to left, so that it turns nothing else round."""
    if not text.isascii() and any(unicodedata.bidirectional(c) in ("R", "AL", "AN") for c in text):
        return f"\u2068{text}\u2069"
    return text


def short_name(text: str, most: int = 18) -> str:
    """Foreign text as a name of at most `most` characters on one line."""
    clean = plain(text)
    return isolate(clean if len(clean) <= most else clean[: most - 1] + "…")


def fit(text: str, room: float, classes: str, tail: int = 0) -> str:
    """Foreign text made plain and cut to `room` pixels with an ellipsis.

    Its last `tail` characters stay, where there is room for both ends.
    """
    text = plain(text)
    if text_width(text, classes) > room:
        size = max(2, int(room / text_width("i", classes)) - 1)
        tail = min(tail, size // 2)
        end = text[len(text) - tail :] if tail else ""
        kept = text[: size - tail]
        while len(kept) > 1 and text_width(f"{kept}…{end}", classes) > room:
            kept = kept[:-1]
        if tail and text_width(f"{kept}…{end}", classes) > room:
            return fit(text, room, classes)  # no room for both ends
        cut = f"{kept}…{end}"
        if text_width(cut, classes) < text_width(text, classes):  # "w2" is narrower than "w…"
            text = cut
    return isolate(text)


def fitting(*sentences: str) -> str:
    """The first of these that fits the headline as it is measured, else the last."""
    return next((s for s in sentences if text_width(s, "t16 w5") <= 850), sentences[-1])


def brief(*sentences: str) -> str:
    """The first of these that has no more letters than surely fit the headline, else the last."""
    return next((s for s in sentences if len(s) <= SENTENCE), sentences[-1])


def note_of(pieces: Iterable[str]) -> str:
    """A note of as many of these sentences as fit; the first is there in any case."""
    note = ""
    for piece in filter(None, pieces):
        if not note or len(note) + 1 + len(piece) <= NOTE:
            note = f"{note} {piece}".strip()
    return note


def ago(seconds: float) -> str:
    """How long since, e.g. "6.3 s ago"."""
    return f"{max(0.0, seconds):.1f} s ago" if seconds < 120 else f"{seconds / 60:.0f} min ago"


def wrapped(runs: Sequence[Run], width: float, most: int) -> list[list[Run]]:
    """Runs of text on at most so many lines; what does not fit ends with an ellipsis."""
    words = [(word, c) for text, c in runs for word in re.findall(r"\s*\S+|\s+$", text)]
    lines: list[list[Run]] = [[]]
    room = width
    for i, (word, c) in enumerate(words):
        wide = text_width(word, c)
        if wide > room and lines[-1] and word[:1].isspace() and len(lines) < most:
            text, own = lines[-1][-1]
            lines[-1][-1] = (text + " ", own)
            lines.append([])
            word = word.lstrip()
            room, wide = width, text_width(word, c)
        if wide > room:
            rest = word + "".join(w for w, _ in words[i + 1 :])
            lines[-1] = _cut([*lines[-1], (shorten(rest, width, c).removesuffix("…"), c)], width)
            break
        room -= wide
        if lines[-1] and lines[-1][-1][1] == c:
            word = lines[-1].pop()[0] + word
        lines[-1].append((word, c))
    return lines


def _cut(line: list[Run], width: float) -> list[Run]:
    """A line that is too long, with an ellipsis at its end."""
    while len(line) > 1 or len(line[0][0]) > 1:
        text, c = line.pop()
        tried = [*line, (f"{text}…", c)]
        if text and runs_width(tried) <= width:
            return tried
        if text[:-1]:
            line.append((text[:-1], c))
    return [("…", line[0][1])]
