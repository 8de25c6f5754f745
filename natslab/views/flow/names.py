"""Shorten the names of clients so that they can still be told apart."""

from __future__ import annotations

import re
from collections.abc import Iterable

from natslab.drawing.text import fit, sanitize_text, short_name, text_width

_WORD_START = re.compile(r"(?<=[-_. ])(?=[^\W\d_]{3})")
_FONTS = ("t14 w6", "t12 w6", "t11 w6", "t11")
_MAX_CHARS = 30  # in a sentence


def shorten_for_sentence(name: str) -> str:
    """Return a name with its middle left out if it is long, because names often differ at the end."""
    name, half = sanitize_text(name), _MAX_CHARS // 2
    return short_name(name if len(name) <= _MAX_CHARS else f"{name[: half - 1]}…{name[-half:]}", _MAX_CHARS)


def fit_name(name: str, others: Iterable[str], room: float) -> tuple[str, str]:
    """Return a name and its font for `room` pixels.

    A long one loses the first words that it shares with another, unless the rest could be another's too.
    """
    if text_width(name, _FONTS[-1]) > room:
        starts = [match.start() for match in _WORD_START.finditer(name[:200])]
        others = [each for each in others if each != name]
        shared = (i for i in starts if any(each.startswith(name[:i]) for each in others))
        cuts = [i for i in shared if not any(each.endswith(name[i:]) for each in others)]
        name = f"…{name[cuts[-1] :]}" if cuts else name
    font = next((each for each in _FONTS if text_width(name, each) <= room), "t11 w6")
    return fit(name, room, font, 6), font
