"""A line becomes words, split as a POSIX shell splits them; nothing else of a shell happens.

`shlex` is close but not it: in double quotes it leaves the backslash of `\\$`, which documented lines
write, and its comments begin inside words. What text programs and web pages make of blanks and quotes
counts as these.
"""

from __future__ import annotations

import ast
import contextlib
import json
import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Any

from natslab.errors import CommandError
from natslab.session import current_session

LONGEST = 200  # characters of a value in the record of a line
_BLANKS = " \t\r\n\N{NO-BREAK SPACE}"
#: Quotes as text programs write them, by the one that opens; a word ends behind the one that closes.
_CURLY = {
    **dict.fromkeys("“”„‟", re.compile(r"[“”‟\"](?=\s|$)")),
    **dict.fromkeys("‘’‚‛", re.compile(r"[‘’‛'](?=\s|$)")),
}
_FLAG = re.compile(r"--?[\w-]+=")
_SENTENCE = re.compile(r"\s*%{0,2}natslab\s+proves\s+([^\s-].*?)\s*", re.DOTALL)
_SHELL = re.compile(r"\||\|\||&|&&|;|\d?>>?|<<?|\d?>&\d|\d?>>?[\w./~-]+")


def split(line: str) -> list[str]:
    """The words of one line; a word that begins with `#` ends it.

    Raises CommandError for a quote that is not closed.
    """
    if (said := sentence(line)) is not None:
        return ["natslab", "proves", said]
    return [word for words in _commands(line, newline=False) for word in words[1]]


def sentence(line: str) -> str | None:
    """What a line `natslab proves …` says: a sentence as it stands, with its apostrophes; None for others."""
    found = _SENTENCE.fullmatch(line)
    return found[1] if found else None


def script(text: str) -> list[tuple[int, str]]:
    """The commands of several lines, each with the number of its first line, from 1.

    As in a shell, quotes may span lines and a backslash at the end of a line joins it with the next.
    Raises CommandError for a quote that is not closed.
    """
    return [(number, source) for number, _, source in _commands(text, newline=True)]


def _commands(text: str, *, newline: bool) -> Iterator[tuple[int, list[str], str]]:
    words: list[str] = []
    word: list[str] | None = None
    number, begun, start, i = 1, 1, 0, 0
    while i < len(text):
        c = text[i]
        i += 1
        if c == "\n":
            number += 1
        if c == "\n" and newline:
            if word is not None:
                words.append("".join(word))
            if words:
                yield begun, words, text[start : i - 1]
            words, word, start = [], None, i
            continue
        if c in _BLANKS:
            if word is not None:
                words.append("".join(word))
                word = None
            continue
        if c == "#" and word is None:
            end = text.find("\n", i)
            if newline and end >= 0:
                i = end
                continue
            break
        if word is None:
            word = []
            if not words:
                begun = number
        if c == "\\":
            if i == len(text):
                raise CommandError("The line ends in a backslash.", "Take it away, or write two to mean one.")
            if text.startswith("\r\n", i):
                i += 1
            if text[i] == "\n":
                number += 1
                if not word:
                    word = None
            else:
                word.append(text[i])
            i += 1
        elif c == "'":
            end = text.find("'", i)
            if end < 0:
                raise _unclosed("'", text[i:])
            word.append(text[i:end])
            number += text.count("\n", i, end)
            i = end + 1
        elif c == "{" and text[i : i + 1] == "=" and (end := _python(text, i + 1)):
            word.append(text[i - 1 : end])  # its quotes and blanks are Python's
            number += text.count("\n", i, end)
            i = end
        elif c in _CURLY and _begins(word) and (closing := _CURLY[c].search(text, i)) is not None:
            word.append(text[i : closing.start()])
            number += text.count("\n", i, closing.start())
            i = closing.end()
        elif c == '"':
            opened = i
            while i < len(text) and text[i] != '"':
                if text[i] == "\\" and i + 1 < len(text) and text[i + 1] in '$`"\\\n':
                    i += 1
                    if text[i] == "\n":
                        number += 1
                        i += 1
                        continue
                number += text[i] == "\n"
                word.append(text[i])
                i += 1
            if i >= len(text):
                raise _unclosed('"', text[opened:])
            i += 1
        else:
            word.append(c)
    if word is not None:
        words.append("".join(word))
    if words:
        yield begun, words, text[start:]


def _python(text: str, start: int) -> int:
    """The end of the expression of `{=expr}` that begins there; 0 when it is none."""
    try:
        return _expression(text, start)[1]
    except CommandError:
        return 0


def _begins(word: list[str]) -> bool:
    """Whether a text begins here: at the beginning of a word, or behind `--flag=`."""
    return not word or _FLAG.fullmatch("".join(word)) is not None


def unfinished(line: str) -> tuple[str, bool]:
    """The line without the semicolon that ends it, and whether there was one: then its output is hidden."""
    bare = line.rstrip()
    ends = re.search(r"(?<!\\)(?:\\\\)*;$", bare) is not None
    return (bare[:-1], True) if ends else (line, False)


def _unclosed(quote: str, rest: str) -> CommandError:
    name = "single" if quote == "'" else "double"
    return CommandError(
        f"A {name} quote is opened before {_short(rest)} and never closed.",
        f"Close it with {quote}, put double quotes around an apostrophe, or put the text in the cell body: "
        "%%nats pub SUBJECT",
    )


def _short(text: str) -> str:
    text = " ".join(text.split())
    return repr(text if len(text) <= 30 else text[:29] + "…") if text else "the end of the line"


def shell_sign(words: list[str]) -> str:
    """The first word that only a shell would understand (a pipe, a redirection, ...), or ""."""
    return next((w for w in words if _SHELL.fullmatch(w)), "")


def no_shell(sign: str) -> str:
    """What to do instead of what that sign does in a shell."""
    if ">" in sign:
        return "There is no shell behind the magic. Into a file: x = %nats …, and write str(x) there."
    return "There is no shell behind the magic: no pipes, redirections or &&; one command a line."


def fill(word: str, names: Mapping[str, Any] | None = None) -> str:
    """The word with every `{=expr}` replaced by its value in the person's notebook.

    Bytes stay the bytes they are, dicts and lists become JSON, the rest `str(value)`.
    Raises CommandError when there is no notebook or the expression fails.
    """
    at = word.find("{=")
    if at < 0:
        return word
    if names is None:
        if (namespace := current_session().namespace) is None:
            raise CommandError(
                f"{_short(word[at:])} is Python, and there is no notebook here to evaluate it in.",
                "Write the value itself; {=expr} works in a cell.",
            )
        names = namespace()
    around, expressions = _parted(word)
    values = [*(_text(_value(code, names)) for code in expressions), ""]
    return "".join(text + value for text, value in zip(around, values, strict=True))


def expressions(line: str) -> list[str]:
    """The Python of each `{=expr}` in a line."""
    return _parted(line)[1]


def owners(line: str, attribute: str) -> Iterator[Any]:
    """What each `{=expr}` of a line reads that attribute of: `routing` for `{=routing.state.last}`.

    Only names and `lab.view(…)` are looked up again, for that does nothing.
    """
    for code in expressions(line):
        for node in ast.walk(ast.parse(code, mode="eval")):
            if not isinstance(node, ast.Attribute) or node.attr != attribute:
                continue
            one = node.value
            if isinstance(one, ast.Name) or (
                isinstance(one, ast.Call) and isinstance(one.func, ast.Attribute) and one.func.attr == "view"
            ):
                with contextlib.suppress(CommandError):  # a name of the expression itself
                    yield _value(ast.unparse(one), current_session().variables())


def _parted(word: str) -> tuple[list[str], list[str]]:
    """The texts around the `{=expr}` of a word, and the expressions, which are one fewer."""
    around, expressions = [], []
    while (at := word.find("{=")) >= 0:
        code, end = _expression(word, at + 2)
        around.append(word[:at])
        expressions.append(code)
        word = word[end:]
    return [*around, word], expressions


#: What stands for a value elsewhere: {order}, and IPython's $order; $KV and its like are subjects.
_BARE = re.compile(r"(?<!\{)\{([A-Za-z]\w*)\}(?!\})|\$([a-z]\w*)")
_IN_BODY = re.compile(r"\{=\s*([A-Za-z]\w*)")


def without_sign(words: list[str], names: Mapping[str, Any]) -> list[str]:
    """A note for each `{name}` and `$name` that was taken as it is, where the notebook has that name."""
    texts = [text for word in words for text in _parted(word)[0]]
    found = {m[0]: m[1] or m[2] for text in texts for m in _BARE.finditer(text)}
    return [
        f"{typed} was taken as it is; the value of {name} is {{={name}}}."
        for typed, name in found.items()
        if name in names
    ]


def in_body(body: str, names: Mapping[str, Any]) -> list[str]:
    """A note when `{=name}` stands in a cell body, which is taken as it is."""
    if any(name in names for name in _IN_BODY.findall(body)):
        return ["a cell body is taken as it is, {=…} too; in the line it gives the value."]
    return []


def _expression(word: str, start: int) -> tuple[str, int]:
    # The expression ends at the first brace with which it is one: it may hold braces itself.
    end = word.find("}", start)
    while end >= 0:
        code = word[start:end].strip()
        try:
            ast.parse(code, mode="eval")
        except (SyntaxError, ValueError, RecursionError, MemoryError):
            end = word.find("}", end + 1)
        else:
            return code, end + 1
    raise CommandError(
        f"{_short(word[start - 2 :])} is not a Python expression between {{= and }}.",
        "Write for example {=lab.url}",
    )


def _value(code: str, names: Mapping[str, Any]) -> Any:
    try:
        return eval(compile(code, "<{=expr}>", "eval"), dict(names))
    except Exception as e:
        missing = isinstance(e, NameError)
        raise CommandError(
            f"{{={code}}} fails: {type(e).__name__}: {e}.",
            "Run the cell that makes it first."
            if missing
            else "Run the expression in a cell of its own first.",
        ) from None


def _text(value: Any) -> str:
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value).decode("utf-8", "surrogateescape")
    if isinstance(value, (dict, list)):
        try:
            return json.dumps(value)
        except (TypeError, ValueError):
            pass
    return str(value)


def quoted(word: str) -> str:
    """The word as one would type it, cut where it is long."""
    word = word.encode(errors="replace").decode()
    flag = found[0] if (found := _FLAG.match(word)) is not None else ""
    word = word.removeprefix(flag)
    return flag + shlex.quote(word if len(word) <= LONGEST else f"{word[: LONGEST - 1]}…")


def as_bytes(text: str) -> bytes:
    """The bytes of a payload. Raises CommandError for half a character (a lone surrogate)."""
    try:
        return text.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        raise CommandError(
            "The text holds half of a character (a lone surrogate), which has no bytes.",
            "Send bytes from Python: {=some_bytes}",
        ) from None
