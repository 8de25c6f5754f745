"""Expand the quotes and variables of one `sh -c` command or Dockerfile instruction, without running it."""

from __future__ import annotations

import fnmatch
import glob
import re
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from natslab._util.expansion import Budget, check_nesting
from natslab.operations.deployment.importing.reading import describe_variable

_TOKEN = re.compile(
    r"""(?P<space>[ \t\n]++) | \\(?P<escaped>.) | \$(?P<bare>[A-Za-z_]\w*+)
    | \$\{(?P<braced>[A-Za-z_]\w*+)(?P<operator>\}|:?[-+?]|\#\#?|%%?)
    | (?P<unsupported>\$[{($@*#?!\d-]|`) | [^ \t\n\\$`'"};&|<>()#]++ | .""",
    re.VERBOSE | re.DOTALL | re.ASCII,
)
_ONLY_COMMENTS = re.compile(r"(?:\s++|#.*+)*+")
_SPACES = re.compile(r"[ \t\n]+")


class UnsupportedSyntax(ValueError):
    """A text is malformed, or only running it would show what it expands to."""


class _Piece(NamedTuple):
    """A part of a word. Unless it is quoted, spaces in it separate words."""

    text: str
    is_quoted: bool


class ShellWords:
    """The `words` of a text. Raises UnsupportedSyntax, or LimitError if they exceed the `budget`.

    Unless `is_script`, the text is from a Dockerfile, which has no operators and keeps a value with spaces
    in one word. `unset` has a phrase such as "the variable TAG" for each one that is needed but not set.
    """

    def __init__(self, text: str, variables: Mapping[str, str], budget: Budget, *, is_script: bool) -> None:
        self._text, self._variables, self._budget, self._is_script = text, variables, budget, is_script
        self._position = self._skip_comments(0) if is_script else 0
        self.unset: list[str] = []
        words: list[list[str]] = [[]]
        for piece in self._read_until("", 0, is_quoted=False, is_used=True):
            first, *others = [piece.text] if piece.is_quoted else _SPACES.split(piece.text)
            budget.charge(values=len(others))
            words[-1] += [first] if first or piece.is_quoted else []
            words += ([word] if word else [] for word in others)
        self.words = [budget.join(word) for word in words if word]

    def _read_until(self, end: str, depth: int, *, is_quoted: bool, is_used: bool) -> Iterator[_Piece]:
        """Yield the pieces up to the character `end`, or the end of the command if that is ""."""
        check_nesting(depth)
        starts_word = True
        while token := _TOKEN.match(self._text, self._position):
            self._budget.charge()
            self._position = token.end()
            if token[0] == end or (self._is_script and not end and self._ends_command(token, starts_word)):
                return
            if token[0] == "\\\n":
                continue
            starts_word = bool(token["space"])
            if token["unsupported"] and (self._is_script or token[0] not in ("`", "$(")):
                raise UnsupportedSyntax
            if token["bare"] or token["braced"]:
                for piece in self._expand(token, depth, is_quoted=is_quoted, is_used=is_used):
                    yield _Piece(piece.text, piece.is_quoted or not self._is_script)
            elif token[0] == '"':
                yield _Piece("", True)
                yield from self._read_until('"', depth, is_quoted=True, is_used=is_used)
            elif token[0] == "'" and not is_quoted:
                self._position = self._text.find("'", token.end()) + 1
                if not self._position:
                    raise UnsupportedSyntax
                yield _Piece(self._text[token.end() : self._position - 1], True)
            elif token["escaped"] and (not is_quoted or token["escaped"] in f'$`"\\{end}'):
                yield _Piece(token["escaped"], True)
            else:
                yield _Piece(token[0], is_quoted)
        if end:
            raise UnsupportedSyntax

    def _ends_command(self, token: re.Match[str], starts_word: bool) -> bool:
        """Return whether an unquoted token ends the command. Raises UnsupportedSyntax if more follows."""
        if token[0] in ";&|<>()" or "\n" in (token["space"] or "") or (token[0] == "#" and starts_word):
            if self._skip_comments(token.start() + (token[0] == ";")) < len(self._text):
                raise UnsupportedSyntax
            return True
        return False

    def _skip_comments(self, start: int) -> int:
        """Return the position after the whitespace and comments at `start`."""
        match = _ONLY_COMMENTS.match(self._text, start)
        return match.end() if match else start

    def _expand(self, token: re.Match[str], depth: int, *, is_quoted: bool, is_used: bool) -> list[_Piece]:
        """Consume the rest of a reference to a variable, and return its value."""
        name, operator = token["bare"] or token["braced"], token["operator"] or "}"
        value, kind = self._variables.get(name, ""), operator[-1]
        is_set = bool(value) if operator[0] == ":" else name in self._variables
        takes_argument, trims = kind == ("+" if is_set else "-"), kind in "#%"
        argument: list[_Piece] = []
        if kind != "}":
            argument += self._read_until(
                "}",
                depth + 1,
                is_quoted=is_quoted and not trims,
                is_used=is_used and (takes_argument or trims),
            )
        self._budget.charge(len(value), len(argument))
        if takes_argument:
            return argument
        if is_used and not is_set and kind != "+":
            self.unset.append(describe_variable(name, self._text, token.start()))
        return [_Piece(self._trim(value, operator, argument) if trims else value, is_quoted)]

    def _trim(self, value: str, operator: str, argument: list[_Piece]) -> str:
        """Remove the shortest prefix (#) or suffix (%) that matches a pattern; doubled, the longest."""
        pattern = self._budget.join(glob.escape(text) if is_quoted else text for text, is_quoted in argument)
        # Compiling a pattern and trying it at every length take far longer than copying the text.
        self._budget.charge(len(value) ** 2 * len(pattern) // 100, len(value) + (len(pattern) + 5) ** 2)
        lengths = range(len(value) + 1)
        for length in reversed(lengths) if len(operator) == 2 else lengths:
            cut = length if operator[0] == "#" else len(value) - length
            removed, kept = (value[:cut], value[cut:]) if operator[0] == "#" else (value[cut:], value[:cut])
            if fnmatch.fnmatchcase(removed, pattern):
                return kept
        return value
