"""Replies to the workbench editor: completions, help for a word, and errors in a cell's commands.

They come from the command declarations, so they agree with the kernel; no command is run. Columns are the
browser's: UTF-16 code units, from 0.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

import click

from natslab._util.cell_titles import find_title
from natslab._util.js_commands import is_own_js_command
from natslab.commands.catalogue import load_all
from natslab.commands.common import registry
from natslab.commands.common.registry import Group, Verb
from natslab.commands.common.shell_words import proves_claim
from natslab.commands.completion import complete as candidates
from natslab.commands.completion import find_option
from natslab.errors import CommandError, NatslabError
from natslab.magics.editor.complete import split_magic

MAX_LINES = 200  # lines of one cell that are checked
MAX_LINE_LENGTH = 10_000  # characters
_MAGIC = re.compile(r"^(\s*(?:[\w.,\s()\[\]]+=\s*)?)(%{1,2})(natslab|nats|js)(?=\s|$)")

Span = tuple[str, int, int]  # a word without its quotes, and its start and end index


def word_spans(text: str) -> list[Span]:
    """Split a command like `shell_words.split`, and return (word, start, end) for each word.

    The last quote may be open. It stops at a `#` comment.
    """
    words: list[Span] = []
    word: list[str] | None = None
    start, quote, i = 0, "", 0
    while i < len(text):
        c = text[i]
        if quote:
            if c == quote:
                quote = ""
            elif c == "\\" and quote == '"' and i + 1 < len(text) and text[i + 1] in '$`"\\':
                i += 1
                word = [*(word or []), text[i]]
            else:
                word = [*(word or []), c]
        elif c.isspace():
            if word is not None:
                words.append(("".join(word), start, i))
                word = None
        elif c == "#" and word is None:
            return words
        else:
            if word is None:
                word, start = [], i
            if c in "'\"":
                quote = c
            elif c == "\\" and i + 1 < len(text):
                i += 1
                word.append(text[i])
            else:
                word.append(c)
        i += 1
    if word is not None:
        words.append(("".join(word), start, len(text)))
    return words


def find_commands(cell: str) -> Iterator[tuple[int, int, str, str, str | None]]:
    """Yield (line number, start index, magic name, command text, cell body or None) for a cell's commands."""
    rows = cell.split("\n")
    first = next((i for i, row in enumerate(rows) if row.strip() and (i or not find_title(cell))), 0)
    match = _MAGIC.match(rows[first]) if rows else None
    if match is not None and match[2] == "%%" and not match[1].strip():
        text = rows[first][match.end() :]
        body = "\n".join(rows[first + 1 :])
        if match[3] == "js" and not is_own_js_command(text):
            return  # IPython's JavaScript
        if match[3] != "natslab" and text.split()[:1] == ["script"]:
            yield from _script_commands(rows, first + 1)
            return
        yield first, match.end(), match[3], text, body
        if proves_claim(f"{match[3]} {text}") is None and text.split()[:1] != ["needs"]:
            return  # only the bodies of `%%natslab proves` and `needs` are ordinary cell code
    for i, row in enumerate(rows[:MAX_LINES]):
        match = _MAGIC.match(row)
        if match is not None and match[2] == "%":
            yield i, match.end(), match[3], row[match.end() :], None


def _script_commands(rows: list[str], first: int) -> Iterator[tuple[int, int, str, str, str | None]]:
    """Yield the commands of a `%%nats script` body from row `first` on, as `find_commands` does.

    Blank rows, comments and rows that end in a backslash are skipped.
    """
    for i, row in enumerate(rows[first : first + MAX_LINES], first):
        text = row.lstrip()
        start = len(row) - len(text)
        if not text or text.startswith("#") or text.rstrip().endswith("\\"):
            continue
        magic = "nats"
        for name in ("natslab", "nats", "js"):
            if text.startswith(f"{name} "):
                magic, start, text = name, start + len(name), text[len(name) :]
                break
        yield i, start, magic, text, None


def check(cell: str) -> list[dict[str, Any]]:
    """Return the errors in a cell's commands as dicts of line, from, to, what and hint.

    Only an error that points at a word of its command is listed, so one that is merely unfinished has none.
    """
    load_all()
    errors = []
    for number, start, magic, text, body in find_commands(cell):
        if not text.strip() or len(text) > MAX_LINE_LENGTH:
            continue
        try:
            registry.parse_command(f"{magic} {text}", python=False, has_body=body is not None)
        except CommandError as e:
            span = _find_word(text, e.word)
            if span is None:
                continue
            row = cell.split("\n")[number]
            errors.append(
                {
                    "line": number,
                    "from": _column(row, start + span[0]),
                    "to": _column(row, start + span[1]),
                    "what": e.what,
                    "hint": e.hint,
                }
            )
        except NatslabError:
            continue
    return errors


def _find_word(text: str, word: str) -> tuple[int, int] | None:
    """Return the start and end index of `word` in a command; None if it is empty, absent or has `{=`."""
    if not word or "{=" in word:
        return None
    for token, start, end in word_spans(text):
        if token == word or (word.startswith("-") and token.partition("=")[0] == word):
            return start, end
    return None


def explain(cell: str, number: int, column: int) -> dict[str, Any] | None:
    """Return the help for the command or flag at a position in a cell; None for other text.

    The help is a dict of from, to, title, says, usage and example.
    """
    for line, start, magic, text, _ in find_commands(cell):
        if line != number:
            continue
        row = cell.split("\n")[number]
        index = _index(row, column)
        if index < start:
            begin = row.rfind("%", 0, start) + 1 if "%" in row[:start] else start
            return _command_help(row, root_group(magic), [], begin, start) if begin <= index else None
        command: Group | Verb = root_group(magic)
        path: list[Group] = []
        for word, first, last in word_spans(text):
            at_cursor = start + first <= index < start + last
            if word.startswith("-") and word != "-":
                option = find_option(command, path, word.partition("=")[0])
                if at_cursor:
                    return None if option is None else _flag_help(row, option, start + first, start + last)
            elif isinstance(command, Group):
                subcommand = command.find(word)
                if subcommand is None:
                    return None
                path.append(command)
                command = subcommand
                if at_cursor:
                    return _command_help(row, command, path, start + first, start + last)
            if start + first > index:
                return None
    return None


def root_group(magic: str) -> Group:
    """Return the root command group of a magic, with all commands loaded."""
    load_all()
    return registry.ROOTS[magic]


def _flag_help(row: str, option: click.Option, start: int, end: int) -> dict[str, Any]:
    """Return the editor's help for the option at the indexes `start` to `end` of `row`.

    It is a dict of from, to, title and says, with an empty usage and example.
    """
    metavar = "" if option.is_flag else f" {option.make_metavar(click.Context(click.Command('')))}"
    return {
        "from": _column(row, start),
        "to": _column(row, end),
        "title": ", ".join(option.opts) + metavar,
        "says": option.help or "",
        "usage": "",
        "example": "",
    }


def _command_help(row: str, command: Group | Verb, path: list[Group], start: int, end: int) -> dict[str, Any]:
    """Return the editor's help for the command or group at the indexes `start` to `end` of `row`.

    It is a dict of from, to, title, says, usage and example.
    """
    full_name = " ".join([*(group.name or "" for group in path), command.name or ""])
    usage, description = f"%{full_name} COMMAND …", command.help or ""
    if isinstance(command, Verb):
        ctx = click.Context(command, info_name=full_name)
        usage = f"%{full_name} {' '.join([*command.collect_usage_pieces(ctx)[1:], '[FLAGS]'])}"
    else:
        description = f"{description}\n\n{', '.join(command.list_all())}".strip()
    return {
        "from": _column(row, start),
        "to": _column(row, end),
        "title": " ".join(dict.fromkeys((command.name or "", *command.aliases))),
        "says": description,
        "usage": usage,
        "example": command.example,
    }


def complete(cell: str, number: int, column: int) -> dict[str, Any]:
    """Return the completions at a position in a cell: "items", and the column "from" which they replace.

    Each item has "text" and "says", its description. Outside a natslab command there are none.
    """
    rows = cell.split("\n")
    row = rows[number] if number < len(rows) else ""
    index = _index(row, column)
    magic, text = split_magic(row[:index], cell, number)
    if not magic:
        return {"items": [], "from": column}
    matches, _ = candidates(magic, text)
    return {
        "items": [{"text": word, "says": description.partition("\n")[0]} for word, description in matches],
        "from": _column(row, index - len(_partial_word(text))),
    }


def _partial_word(text: str) -> str:
    """Return the last word as typed so far, without its opening quote; "" after a space."""
    last = word_spans(text)[-1:]
    if not last or last[0][2] < len(text):
        return ""
    raw = text[last[0][1] :]
    return raw[1:] if raw[:1] in ("'", '"') else raw


def _column(row: str, index: int) -> int:
    """Convert a string index in `row` to the browser's column, in UTF-16 code units."""
    return len(row[:index].encode("utf-16-le", "surrogatepass")) // 2


def _index(row: str, column: int) -> int:
    """Convert the browser's column, in UTF-16 code units, to a string index in `row`."""
    return len(row.encode("utf-16-le", "surrogatepass")[: 2 * column].decode("utf-16-le", "ignore"))
