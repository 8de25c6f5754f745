"""Compile a regular expression as Go reads it, because the nats CLI's flags take those.

Python reads some of them differently without an error, such as `[[:digit:]]`, `\\w` and `$`. So each part is
rewritten in a form that means only one thing. What Go refuses and Python accepts, such as a lookahead, keeps
Python's meaning.
"""

from __future__ import annotations

import contextvars
import functools
import re

#: Each class as the first and last characters of its ranges, in ascending order.
_POSIX_CLASSES = {
    "alnum": "09AZaz", "alpha": "AZaz", "ascii": "\0\x7f", "blank": "\t\t  ", "cntrl": "\0\x1f\x7f\x7f",
    "digit": "09", "graph": "!~", "lower": "az", "print": " ~", "punct": "!/:@[`{~", "space": "\t\r  ",
    "upper": "AZ", "word": "09AZ__az", "xdigit": "09AFaf",
}  # fmt: skip
_PERL_CLASSES = {"d": _POSIX_CLASSES["digit"], "s": "\t\n\f\r  ", "w": _POSIX_CLASSES["word"]}

_ESCAPE = r"\\(?:x\{[\da-fA-F]+\}|x\w\w|u\w{4}|U\w{8}|N\{[^}]*\}|0[0-7]{0,2}|[1-7][0-7]{1,2}|\d+|.)"
_POSIX_CLASS = r"\[:(?P<negated>\^?)(?P<name>.*?):\]"
_CLASS_PART = re.compile(
    rf"{_POSIX_CLASS}|\\(?P<perl>[dswDSW])|(?P<first>{_ESCAPE}|.)(?:-(?P<last>{_ESCAPE}|[^\]]))?", re.DOTALL
)
_PART = re.compile(
    r"\\Q(?P<quoted>.*?)(?:\\E|\Z)"
    r"|\(\?(?P<on>[imsUaux]*)(?:-(?P<off>[imsUx]+))?(?P<scope>[:)])"
    r"|(?P<reference>\(\?P=\w+\))|(?P<comment>\(\?#[^)]*\))"
    r"|(?P<group>\((?:\?(?:P?<\w+>|<?[=!]|>|\(\w+\))?)?)"
    r"|(?P<repeat>[*+?]|\{(?:[0-9]+|[0-9]*,[0-9]*)\})"
    rf"|{_ESCAPE}|.",
    re.DOTALL,
)
_VERBOSE_SPACE = re.compile(r"(?:[ \t-\r]|#.*)*")

#: While this is true, groups and repetition are refused: Python's matching can then take for ever, and
#: holds the GIL meanwhile.
IS_UNTRUSTED = contextvars.ContextVar("is_untrusted", default=False)


def compile_go_regex(text: str, *, ignore_case: bool = False) -> re.Pattern[str]:
    """Return a pattern that finds a match in the same texts as Go's `regexp` does.

    Raises ValueError, with the reason, if the expression is invalid or cannot be translated.
    """
    if IS_UNTRUSTED.get() and any(part[0][0] in "(*+?{" for part in _PART.finditer(text)):
        raise ValueError("( * + ? and {n} are available here only as plain characters, after a backslash")
    return _compile(text, ignore_case)


@functools.lru_cache(maxsize=64)
def _compile(text: str, ignore_case: bool) -> re.Pattern[str]:
    try:
        return re.compile(_translate(text, {"i"} if ignore_case else set()))
    except re.error as e:
        raise ValueError(e.msg) from None  # its position is one in the translation
    except (OverflowError, RecursionError):
        raise ValueError("it is too large") from None


def _translate(text: str, flags: set[str]) -> str:
    """Return the expression in Python's syntax, with its flags applied to each part. Raises ValueError."""
    parts: list[str] = []
    outer_flags: list[set[str]] = []
    position, follows_flags = 0, False
    while True:
        if "x" in flags and (space := _VERBOSE_SPACE.match(text, position)):
            position = space.end()
        if not (match := _PART.match(text, position)):
            return "".join(parts)
        part, position = match[0], match.end()
        if match["scope"]:
            if match["scope"] == ":":
                outer_flags.append(flags)
                parts.append("(?:")
            flags = (flags | {*match["on"]}) - {*(match["off"] or "")}  # U changes only a match's length
        elif match["group"]:
            outer_flags.append(flags)
            parts.append(re.sub(r"^\(\?<(?=\w)", "(?P<", part))
        elif part == ")":
            flags = outer_flags.pop() if outer_flags else flags
            parts.append(part)
        elif match["repeat"]:
            if follows_flags:
                raise ValueError(f"{part} has nothing to repeat")
            if re.search(r"\{,|[{,]0[0-9]", part):
                raise ValueError(f"{part} is plain text in Go; write a repetition such as {{0,3}}, or \\{{")
            parts.append(part)
        elif match["quoted"] is not None:
            parts += (_apply_case(re.escape(character), flags) for character in match["quoted"])
        elif part == "[":
            part, position = _translate_class(text, position, flags)
            parts.append(_apply_case(part, flags))
        elif not match["comment"]:
            parts.append(_translate_atom(part, flags))
        follows_flags = match["scope"] == ")" or match["quoted"] == ""


def _apply_case(part: str, flags: set[str]) -> str:
    return f"(?i:{part})" if "i" in flags else part


def _translate_atom(part: str, flags: set[str]) -> str:
    """Translate an anchor, a `|`, or what matches one character or repeats a group's text."""
    if re.fullmatch(r"\\[dswDSW]", part):
        return _apply_case(_translate_class(f"{part}]", 0, flags)[0], flags)
    boundary = r"\b" if "u" in flags else r"(?a:\b)"
    fixed = {
        "|": "|",
        ".": "(?s:.)" if "s" in flags else ".",
        "^": "(?m:^)" if "m" in flags else r"(?:\A)",
        "$": "(?m:$)" if "m" in flags else r"(?:\Z)",
        r"\z": r"(?:\Z)",
        r"\b": boundary,
        r"\B": f"(?!{boundary})",
    }
    return fixed.get(part) or _apply_case(part if part[0] == "(" else _translate_character(part), flags)


def _translate_character(part: str) -> str:
    """Translate a character or an escape sequence. Raises ValueError."""
    if part in (r"\p", r"\P"):
        raise ValueError(r"natslab has no Unicode classes such as \pL; list the characters in brackets")
    if part == "\\":
        raise ValueError("it ends with a backslash")
    if part.startswith(r"\x{"):
        return rf"\U{min(int(part[3:-1], 16), 0xFFFFFFFF):08x}"
    if re.fullmatch(r"\\(?:0|[0-7]{2,3})", part):  # octal; in Python, two digits refer to a group
        return rf"\u{int(part[1:], 8):04x}"
    return part if part[0] == "\\" else re.escape(part)


def _translate_class(text: str, position: int, flags: set[str]) -> tuple[str, int]:
    """Translate the class whose contents begin at `position`; also return its end. Raises ValueError."""
    is_negated = text.startswith("^", position)
    start = position = position + is_negated
    members, complements = "", []
    while position == start or not text.startswith("]", position):
        if not (match := _CLASS_PART.match(text, position)):
            raise ValueError("a [ has no ]")
        position = match.end()
        if match["first"]:
            members += "-".join(_translate_character(end) for end in match.group("first", "last") if end)
        elif match["perl"] and "u" in flags:
            members += match[0]
        else:
            ends = (
                _PERL_CLASSES[match["perl"].lower()] if match["perl"] else _POSIX_CLASSES.get(match["name"])
            )
            if ends is None:
                raise ValueError(f"{match[0]} is not a class")
            ranges = "".join(
                f"{re.escape(a)}-{re.escape(b)}" for a, b in zip(ends[::2], ends[1::2], strict=True)
            )
            if match["negated"] or (match["perl"] or "").isupper():
                complements.append(f"[^{ranges}]")  # as ranges, it would have K by the Kelvin sign's case
            else:
                members += ranges
    if not complements:
        return f"[{'^' * is_negated}{members}]", position + 1
    options = "|".join([*complements, *[f"[{members}]"] * bool(members)])
    return f"(?:(?{'!' if is_negated else '='}{options})(?s:.))", position + 1
