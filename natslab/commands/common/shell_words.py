r"""Split a command line into words as a POSIX shell does, and evaluate `{=expr}` in them.

There are no other shell features. `shlex` is close, but it keeps the backslash of `\$` in double quotes,
which documented commands use, and it starts comments inside words. The curly quotes and no-break spaces of
word processors and web pages count as plain quotes and spaces. On Windows, a path keeps its backslashes.
"""

from __future__ import annotations

import ast
import contextlib
import json
import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Any

from natslab._system.commands import is_path_separator
from natslab._util.secret_detection import find_in_line
from natslab.errors import CommandError
from natslab.runtime.session import current_session

MAX_WORD_LENGTH = 200  # characters of a value in a recorded command
_WHITESPACE = " \t\r\n\N{NO-BREAK SPACE}"
#: For each curly opening quote, the pattern of its closing quote, which must end a word.
_CLOSING_QUOTES = {
    **dict.fromkeys("“”„‟", re.compile(r"[“”‟\"](?=\s|$)")),
    **dict.fromkeys("‘’‚‛", re.compile(r"[‘’‛'](?=\s|$)")),
}
_FLAG_PREFIX = re.compile(r"--?[\w-]+=")
_PROVES = re.compile(r"\s*%{0,2}natslab\s+proves\s+([^\s-].*?)\s*", re.DOTALL)
#: In Python code, a string literal or a brace.
_EXPRESSION_TOKEN = re.compile(r"""("{3}|'{3}|"|')(?:\\.|(?!\1)[^\\])*+\1|\{=?|\}""", re.DOTALL)
_SHELL_OPERATOR = re.compile(r"\||\|\||&|&&|;|\d?>>?|<<?|\d?>&\d|\d?>>?[\w./~-]+")


def split(line: str) -> list[str]:
    """Split a command line into words, removing quotes. A word that starts with `#` begins a comment.

    Raises CommandError for an unclosed quote or a trailing backslash. After `natslab proves`, the rest of the
    line is one word, verbatim.
    """
    if (claim := proves_claim(line)) is not None:
        return ["natslab", "proves", claim]
    return [word for command in _tokenize(line, newline=False) for word in command[1]]


def proves_claim(line: str) -> str | None:
    """Return the text after `natslab proves` verbatim, with its apostrophes; None for other commands."""
    match = _PROVES.fullmatch(line)
    return match[1] if match else None


def split_script(text: str) -> list[tuple[int, str]]:
    """Split a script into commands, and return (first line number, source text) for each, counting from 1.

    As in a shell, quotes may span lines, and a trailing backslash joins two lines. Raises CommandError for an
    unclosed quote.
    """
    return [(number, source) for number, _, source in _tokenize(text, newline=True)]


def _tokenize(text: str, *, newline: bool) -> Iterator[tuple[int, list[str], str]]:
    """Yield (first line number, words, source text) for each non-empty command in `text`.

    With `newline`, a line break ends a command; otherwise it is whitespace. Raises CommandError for an
    unclosed quote or a trailing backslash.
    """
    words: list[str] = []
    word: list[str] | None = None
    lineno, first_line, start, i = 1, 1, 0, 0
    while i < len(text):
        c = text[i]
        i += 1
        if c == "\n":
            lineno += 1
        if c == "\n" and newline:
            if word is not None:
                words.append("".join(word))
            if words:
                yield first_line, words, text[start : i - 1]
            words, word, start = [], None, i
            continue
        if c in _WHITESPACE:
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
                first_line = lineno
        if c == "\\" and is_path_separator("".join(word[-260:]), text[i : i + 260]):
            word.append(c)
        elif c == "\\":
            if i == len(text):
                raise CommandError(
                    "The command ends with a backslash.",
                    "Remove the backslash, or write two for a literal backslash.",
                )
            if text.startswith("\r\n", i):
                i += 1
            if text[i] == "\n":
                lineno += 1
                if not word:
                    word = None
            else:
                word.append(text[i])
            i += 1
        elif c == "'":
            end = text.find("'", i)
            if end < 0:
                raise _unclosed_quote_error(text, i)
            word.append(text[i:end])
            lineno += text.count("\n", i, end)
            i = end + 1
        elif c == "{" and text[i : i + 1] == "=" and (end := _expression_end(text, i + 1)):
            word.append(text[i - 1 : end])  # its quotes and spaces belong to Python
            lineno += text.count("\n", i, end)
            i = end
        elif (
            c in _CLOSING_QUOTES
            and _at_value_start(word)
            and (closing := _CLOSING_QUOTES[c].search(text, i)) is not None
        ):
            word.append(text[i : closing.start()])
            lineno += text.count("\n", i, closing.start())
            i = closing.end()
        elif c == '"':
            opened = i
            if text.startswith("\\\\", i) and is_path_separator("", text[i + 1 : i + 260]):  # \\server\share
                word.append(text[i])
                i += 1
            while i < len(text) and text[i] != '"':
                if text[i] == "\\" and i + 1 < len(text) and text[i + 1] in '$`"\\\n':
                    i += 1
                    if text[i] == "\n":
                        lineno += 1
                        i += 1
                        continue
                lineno += text[i] == "\n"
                word.append(text[i])
                i += 1
            if i >= len(text):
                raise _unclosed_quote_error(text, opened)
            i += 1
        else:
            word.append(c)
    if word is not None:
        words.append("".join(word))
    if words:
        yield first_line, words, text[start:]


def _expression_end(text: str, start: int) -> int:
    """Return the index after the `}` of the `{=expr}` whose code begins at `start`; 0 if it is invalid."""
    try:
        return _parse_expression(text, start)[1]
    except CommandError:
        return 0


def _at_value_start(word: list[str]) -> bool:
    """Return whether the characters read so far are none or just `--flag=`, so that a value starts here."""
    return not word or _FLAG_PREFIX.fullmatch("".join(word)) is not None


def strip_semicolon(line: str) -> tuple[str, bool]:
    """Return the line without a trailing unescaped `;`, and whether it had one, which hides the output."""
    stripped = line.rstrip()
    has_semicolon = re.search(r"(?<!\\)(?:\\\\)*;$", stripped) is not None
    return (stripped[:-1], True) if has_semicolon else (line, False)


def _unclosed_quote_error(text: str, start: int) -> CommandError:
    """Return the error for a quote that is opened just before `text[start]` and never closed."""
    quote, secret = text[start - 1], re.search(r"--env\b|://", text) or any(find_in_line(text))
    place = f"at character {start}" if secret else f"before {_excerpt(text[start:])}"
    name = "single" if quote == "'" else "double"
    return CommandError(
        f"The {name} quote {place} is never closed.",
        f"Add the closing quote ({quote}). If the text contains an apostrophe, wrap it in double quotes, "
        "or put it in the cell body of %%nats pub SUBJECT",
    )


def _excerpt(text: str) -> str:
    """Return the repr of the text cut to 30 characters, or "the end of the line" if it is blank."""
    text = " ".join(text.split())
    return repr(text if len(text) <= 30 else text[:29] + "…") if text else "the end of the line"


def find_shell_operator(words: list[str]) -> str:
    """Return the first word that is a shell operator, such as a pipe or a redirection, or ""."""
    return next((w for w in words if _SHELL_OPERATOR.fullmatch(w)), "")


def shell_operator_hint(operator: str) -> str:
    """Return a hint that a magic has no shell; for a redirection, also how to write to a file."""
    if ">" in operator:
        return (
            "Magics do not run in a shell, so redirection is not supported. To save the output, "
            "assign it with x = %nats … and write str(x) to a file."
        )
    return (
        "Magics do not run in a shell, so pipes, redirection and && are not supported. Write one "
        "command per line."
    )


def interpolate(word: str, names: Mapping[str, Any] | None = None) -> str:
    """Return the word with each `{=expr}` evaluated with `names`, by default the notebook's variables.

    Bytes are preserved, dicts and lists become JSON, and anything else becomes `str(value)`. Raises
    CommandError if there is no notebook or an expression fails.
    """
    start = word.find("{=")
    if start < 0:
        return word
    if names is None:
        if (namespace := current_session().namespace) is None:
            raise CommandError(
                f"{_excerpt(word[start:])} is a Python expression, which can only be evaluated in a "
                "notebook.",
                "Replace the expression with its value. The {=expr} syntax works only in a notebook cell.",
            )
        names = namespace()
    literals, expressions = _split_expressions(word)
    values = [*(_to_text(_evaluate(code, names)) for code in expressions), ""]
    return "".join(text + value for text, value in zip(literals, values, strict=True))


def find_expressions(line: str) -> list[str]:
    """Return the Python source of each `{=expr}` in a command line.

    Raises CommandError for an invalid expression.
    """
    return _split_expressions(line)[1]


def attribute_owners(line: str, attribute: str) -> Iterator[Any]:
    """Yield each object whose `attribute` a `{=expr}` in the line reads.

    For "state" and `{=routing.state.last}`, that is the value of `routing`. Only plain names and `….view(…)`
    calls are evaluated again, because they have no side effects. One whose evaluation fails is skipped.
    """
    for code in find_expressions(line):
        for node in ast.walk(ast.parse(code, mode="eval")):
            if not isinstance(node, ast.Attribute) or node.attr != attribute:
                continue
            owner = node.value
            if isinstance(owner, ast.Name) or (
                isinstance(owner, ast.Call)
                and isinstance(owner.func, ast.Attribute)
                and owner.func.attr == "view"
            ):
                with contextlib.suppress(CommandError):  # a variable local to the expression
                    yield _evaluate(ast.unparse(owner), current_session().variables())


def _split_expressions(word: str) -> tuple[list[str], list[str]]:
    """Split a word into (literal texts, `{=expr}` sources); there is one more literal than expressions.

    Raises CommandError for an invalid expression.
    """
    literals, expressions = [], []
    while (start := word.find("{=")) >= 0:
        code, end = _parse_expression(word, start + 2)
        literals.append(word[:start])
        expressions.append(code)
        word = word[end:]
    return [*literals, word], expressions


#: Other interpolation syntaxes: {order}, and IPython's $order. $KV and the like are subjects.
_BARE_VARIABLE = re.compile(r"(?<!\{)\{([A-Za-z]\w*)\}(?!\})|\$([a-z]\w*)")
_EXPRESSION_START = re.compile(r"\{=\s*([A-Za-z]\w*)")


def bare_variable_notes(words: list[str], names: Mapping[str, Any]) -> list[str]:
    """Return a note for each `{name}` or `$name` that was taken literally although `names` defines it."""
    texts = [text for word in words for text in _split_expressions(word)[0]]
    references = {m[0]: m[1] or m[2] for text in texts for m in _BARE_VARIABLE.finditer(text)}
    return [
        f"{typed} was used literally. To insert the value of {name}, write {{={name}}}."
        for typed, name in references.items()
        if name in names
    ]


def body_expression_notes(body: str, names: Mapping[str, Any]) -> list[str]:
    """Return, in a list, a note that a cell body is literal if it has `{=name}` for a variable; else []."""
    if any(name in names for name in _EXPRESSION_START.findall(body)):
        return [
            "a cell body is used literally, including any {=…}. Expressions are only evaluated on the "
            "command line."
        ]
    return []


def _parse_expression(word: str, start: int) -> tuple[str, int]:
    """Return the source of the `{=expr}` whose code begins at `start`, and the index after its `}`.

    Raises CommandError if it is not a Python expression.
    """
    depth = 1
    for token in _EXPRESSION_TOKEN.finditer(word, start):
        depth += {"{": 1, "}": -1}.get(token[0], 0)
        if token[0] == "{=":  # never Python; stopping here keeps a line of them from taking quadratic time
            break
        if depth == 0:
            code = word[start : token.start()].strip()
            with contextlib.suppress(SyntaxError, ValueError, RecursionError, MemoryError):
                ast.parse(code, mode="eval")
                return code, token.end()
            break
    raise CommandError(
        f"{_excerpt(word[start - 2 :])} does not contain a valid Python expression between {{= and }}.",
        "For example: {=lab.url}",
    )


def _evaluate(code: str, names: Mapping[str, Any]) -> Any:
    """Evaluate a Python expression with the variables `names` and return its value. Raises CommandError."""
    try:
        return eval(compile(code, "<{=expr}>", "eval"), dict(names))
    except Exception as e:
        missing = isinstance(e, NameError)
        raise CommandError(
            f"The expression {{={code}}} raised {type(e).__name__}: {e}.",
            "First run the cell that defines this variable."
            if missing
            else "To debug the expression, run it in a separate cell.",
        ) from None


def _to_text(value: Any) -> str:
    """Return a value as command text: bytes losslessly, dicts and lists as JSON, the rest by `str`."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return bytes(value).decode("utf-8", "surrogateescape")
    if isinstance(value, (dict, list)):
        try:
            return json.dumps(value)
        except (TypeError, ValueError):
            pass
    return str(value)


def shell_quote(word: str) -> str:
    """Return the word shell-quoted and cut to 200 characters; a leading `--flag=` stays unquoted."""
    word = word.encode(errors="replace").decode()
    flag = match[0] if (match := _FLAG_PREFIX.match(word)) is not None else ""
    word = word.removeprefix(flag)
    return flag + shlex.quote(word if len(word) <= MAX_WORD_LENGTH else f"{word[: MAX_WORD_LENGTH - 1]}…")


def encode_payload(text: str) -> bytes:
    """Encode a payload as UTF-8, restoring interpolated bytes. Raises CommandError for a lone surrogate."""
    try:
        return text.encode("utf-8", "surrogateescape")
    except UnicodeEncodeError:
        raise CommandError(
            "The text contains an incomplete Unicode character (a lone surrogate), which cannot be encoded.",
            "To send raw bytes, pass them from a Python variable, for example: {=some_bytes}",
        ) from None
