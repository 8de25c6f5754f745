"""List or blank the literals of a snippet's code."""

from __future__ import annotations

import re

from natslab._util.code_tokens import TOKENS, Script, Span
from natslab._util.code_tokens import split_program as split_program


def blank_literals(code: str, language: str) -> str:
    """Return code of the same length and lines, with spaces for comments and for the contents of strings."""

    def blank(match: re.Match[str]) -> str:
        if match["name"] or match["mark"]:
            return match[0]
        spaces = re.sub(".", " ", match[0])
        return spaces if match["comment"] else f'"{spaces[1:-1]}"'

    return re.sub(TOKENS[language], blank, code, flags=re.DOTALL)


def list_literals(code: str, language: str) -> list[Span]:
    """Return the places of the strings, numbers and comments in some code, and of all words in a script."""
    if language == "shell":
        script = Script(code)
        texts = [*script.passages, *(word for words in script.commands for word in words)]
        return sorted((text.spans[0][0], text.spans[-1][1]) for text in texts if text.spans)
    tokens = re.finditer(TOKENS[language.replace("typescript", "javascript")], code, re.DOTALL)
    return [token.span() for token in tokens if token[0][0].isdigit() or not (token["name"] or token["mark"])]
