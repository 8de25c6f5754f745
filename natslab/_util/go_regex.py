"""Compile a regular expression as Go reads it, because the nats CLI's flags take those.

RE2 has Go's syntax, and matches in linear time. It has no build for Pyodide, so in a browser the expressions
without groups or repetition are translated for Python's `re`, and the others are refused.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable
from dataclasses import dataclass

_SURROGATE = re.compile("[\ud800-\udfff]")
_CLASSES = {
    "alnum": "0-9A-Za-z", "alpha": "A-Za-z", "ascii": r"\0-\x7f", "blank": r"\t ", "cntrl": r"\0-\x1f\x7f",
    "digit": "0-9", "graph": "!-~", "lower": "a-z", "print": " -~", "punct": r"!-/:-@\[-`{-~",
    "space": r"\t-\r ", "upper": "A-Z", "word": "0-9A-Z_a-z", "xdigit": "0-9A-Fa-f",
}  # fmt: skip
_ESCAPED_CLASSES = {"d": _CLASSES["digit"], "s": r"\t\n\f\r ", "w": _CLASSES["word"]}
_OPERATORS = {
    "|": "|",
    ".": ".",
    "^": "^",
    "$": r"\Z",
    r"\z": r"\Z",
    r"\b": r"(?a:\b)",
    r"\B": r"(?a:(?!\b))",
}
_CHARACTER = r"\\x\{[0-9a-fA-F]{1,6}\}|\\x..|\\[0-7]{1,3}|\\.|."
_MEMBER = re.compile(
    r"\[:(?P<negated>\^?)(?P<name>.*?):\]|\\(?P<letter>[dswDSW])"
    rf"|(?P<first>{_CHARACTER})(?:-(?!\]|$)(?P<last>{_CHARACTER}))?",
    re.DOTALL,
)
_PART = re.compile(
    r"\\Q(?P<quoted>.*?)(?:\\E|\Z)|\[(?P<negated>\^?+)(?P<members>(?:\[:.*?:\]|\\.|.)(?:\[:.*?:\]|\\.|[^\]])*+)\]"
    rf"|(?P<refused>[(*+?]|\{{[0-9]+,?[0-9]*\}})|{_CHARACTER}",
    re.DOTALL,
)


@dataclass(frozen=True)
class GoRegex:
    """A compiled regular expression."""

    _search: Callable[[str], object]

    def search(self, text: str) -> bool:
        """Return whether `text` contains a match. As in Go, a byte that is not UTF-8 counts as U+FFFD."""
        return self._search(_SURROGATE.sub("\ufffd", text)) is not None


def compile_go_regex(text: str, *, ignore_case: bool = False) -> GoRegex:
    """Compile a regular expression in Go's syntax. Raises ValueError, with the reason, if it is invalid."""
    try:
        import re2
    except ModuleNotFoundError:
        return _compile_plain(text, ignore_case)
    options = re2.Options()
    options.case_sensitive, options.log_errors = not ignore_case, False
    try:
        return GoRegex(re2.compile(text, options).search)
    except re2.error as e:
        raise ValueError(e.args[0].decode(errors="replace")) from None


@functools.lru_cache(maxsize=64)
def _compile_plain(text: str, ignore_case: bool) -> GoRegex:
    """Compile an expression without RE2. Raises ValueError for a group or repetition, which could hang."""
    try:
        return GoRegex(re.compile(_PART.sub(_translate_part, text), re.IGNORECASE * ignore_case).search)
    except re.error as e:
        raise ValueError(e.msg) from None  # its position is one in the translation


def _translate_part(part: re.Match[str]) -> str:
    if part["refused"]:
        raise ValueError("( * + ? and {n} are available here only as plain characters, after a backslash")
    if part["quoted"] is not None:
        return re.escape(part["quoted"])
    if part["members"]:
        members = "|".join(map(_translate_member, _MEMBER.finditer(part["members"])))
        return f"(?{'!' if part['negated'] else '='}{members})(?s:.)"
    if part[0] in ("[", ")"):
        raise ValueError(f"{part[0]} has no partner")
    return _OPERATORS.get(part[0]) or (
        part[0] if part[0] == r"\A" else _MEMBER.sub(_translate_member, part[0])
    )


def _translate_member(member: re.Match[str]) -> str:
    """Translate a character, a range or a named class into a class. Raises ValueError."""
    if member["first"]:
        return f"[{'-'.join(map(_translate_character, filter(None, member.group('first', 'last'))))}]"
    letter = member["letter"] or ""
    if not (ranges := _ESCAPED_CLASSES.get(letter.lower()) or _CLASSES.get(member["name"])):
        raise ValueError(f"{member[0]} is not a class")
    return f"[{'^' if member['negated'] or letter.isupper() else ''}{ranges}]"


def _translate_character(text: str) -> str:
    if text == "\\":
        raise ValueError("it ends with a backslash")
    if text.startswith(r"\x{") and text.endswith("}"):
        return rf"\U{text[3:-1]:0>8}"
    return text if text[0] == "\\" else re.escape(text)
