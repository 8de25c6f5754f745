"""IPython's completion of `%nats`, `%js` and `%natslab`."""

from __future__ import annotations

import re
from typing import Any

from natslab.commands.completion import Candidate, complete, split_last_word

_LINE = re.compile(r"^\s*(?:[\w.,\s()\[\]]+=\s*)?%{1,2}(nats|natslab|js)(?:\s+(.*))?$", re.DOTALL)
_SCRIPT = re.compile(r"^\s*%%nats\s+script\b")


def ipython_matcher(context: Any) -> dict[str, Any]:
    """Return IPython's matcher result for the word at the cursor: a dict with "completions" and "suppress".

    Outside a natslab command there are no completions.
    """
    from IPython.core.completer import SimpleCompletion

    line = context.line_with_cursor[: context.cursor_position]
    magic, text = split_magic(line, context.full_text, context.cursor_line)
    if not magic:
        return {"completions": [], "suppress": False}
    candidates, exclusive = _complete_token(magic, text, context.token)
    completions = [SimpleCompletion(text=word, type=kind) for word, kind in candidates]
    return {"completions": completions, "suppress": exclusive or bool(completions), "ordered": True}


def legacy_matcher(line: str, token: str) -> list[str]:
    """Return the replacements for `token`, with which `line` ends, as IPython before 8.6 expects them."""
    magic, text = split_magic(line, line, 0)
    return [word for word, _ in _complete_token(magic, text, token)[0]] if magic else []


def _complete_token(magic: str, text: str, token: str) -> tuple[list[Candidate], bool]:
    """Return the result of `complete` with each word cut to replace `token`, IPython's idea of a word."""
    candidates, exclusive = complete(magic, text)
    typed = split_last_word(text)[1]
    skip = len(typed) - len(token) if typed.endswith(token) else 0
    return [
        (word[skip:], kind)
        for word, kind in candidates
        if word.isprintable() and "{=" not in word  # a command would evaluate that as Python
    ], exclusive


def split_magic(line: str, cell: str, number: int) -> tuple[str, str]:
    """Return the magic's name and the command text of `line`, or ("", "") if it is not a natslab command.

    `line` ends at the cursor and is line `number` of `cell`, which may be a `%%nats script`.
    """
    match = _LINE.match(line)
    if match is not None:
        if match[2] is None and not line[-1:].isspace():
            return "", ""
        return match[1], match[2] or ""
    if number > 0 and _SCRIPT.match(cell):
        text = line.lstrip()
        for name in ("natslab", "nats", "js"):
            if text.startswith(f"{name} "):
                return name, text[len(name) + 1 :]
        return "nats", text
    return "", ""
