"""Recognise the English around code, even where it begins with a program's name, as "make sure" does."""

from __future__ import annotations

import re

from natslab.tools.snippets.pasting.languages import BY_LABEL, MAX_LINE_LENGTH

#: Frequent in sentences, and unlikely as a command's arguments.
_FUNCTION_WORDS = frozenset(
    "I after an and are be because before but can can't does doesn't don't has have here how i'm is isn't it "
    "it's me my not of our should that the then there these this those to was we what when which why will "
    "with won't would you your".split()
)
_LEADING_WORDS = re.compile(r"(?:\w[\w’-]*+(?:'\w+)?[,.:?!]*(?: +|$))*")
_CAPTION = re.compile(
    r"(?i)\W*(?:[\w/-]+\.(?:py|sh|go|[cm]?[jt]s)|\w* ?copy(?: ?code| ?edit| to clipboard)?|edit|thanks)\W*"
)


def count_function_words(line: str) -> int:
    """Return how many words such as "the" a line has before its first quote, flag or operator."""
    words = _LEADING_WORDS.findall(line.strip()[:MAX_LINE_LENGTH])[0].replace("’", "'").split()
    return sum(word.rstrip(",.:?!") in _FUNCTION_WORDS for word in words[1:])


def is_caption(line: str) -> bool:
    """Return whether a line is what web pages put beside code: a language, a file's name or a button."""
    text = line.strip()[:MAX_LINE_LENGTH]
    return text.lower() in BY_LABEL or bool(
        _CAPTION.fullmatch(text) and not re.search(r"^[./~]|[(){};=&]", text)
    )
