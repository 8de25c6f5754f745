"""List every simple command that bash would run in a script, including those in substitutions.

Syntax that is not understood becomes a command with a computed name, so that nobody takes it for harmless.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field

#: Stands in a word for a part that is computed, such as `$NAME`.
HOLE = "\0"
MAX_DEPTH = 40  # of substitutions and subshells

_KEYWORDS = ("if", "then", "elif", "else", "fi", "while", "until", "do", "done", "!", "{", "}", "time")
_ASSIGNMENT = re.compile(r"[A-Za-z_]\w*\+?=")
_SPACE = re.compile(r"(?:[ \t]|\\\n)++|#.*")
_ARITHMETIC = r"\(\((?:[\w\s+*/%<>=!?:;,&|^$#-]|(?<!\$)\([\w\s+*/%$-]*+\))*+\)\)"
_CALCULATION = re.compile(_ARITHMETIC)
_FUNCTION = re.compile(r"(?:function +)?([\w-]++) *\(\)")
_DOCUMENT = re.compile(r"""<<(-?)[ \t]*+(?:'([\w-]+)'|"([\w-]+)"|\\([\w-]+)|([\w-]+))(?![^\s;&|<>)])""")
_REDIRECTION = re.compile(r"\d*+(?:[<>]&(?:\d+|-)(?![^\s;&|)])|(&>>?|>[>|&]?|<>|<<<|<(?!<))(?!\()[ \t]*+)")
#: An expansion that runs nothing.
_VARIABLE = re.compile(
    rf"""\$(?:\w+|[@*#?$!-]|{_ARITHMETIC}|\{{#?\w+(?:\[[\w@*]+\])?(?:[:#%/^,=+?-](?:[^{{}}()`'"\\$]|\$\w)*+)?\}})"""
)
_QUOTED = re.compile(r"'([^']*+)'|\$'((?:[^'\\]|\\.)*+)'")
_ARRAY = re.compile(r"""(?<==)\((?:[\w\s.,:/=-]|"[^"`$\\]*+"|'[^']*+')*+\)""")


@dataclass
class SimpleCommand:
    """A command that begins on the line with this `index`. HOLE stands for the computed parts of its words.

    Attributes
    ----------
    assignments: the words such as A=1 before the program's name.
    outputs: the files to which it is redirected.
    inputs: the files from which it is.
    function: the name of the function whose definition it begins.
    """

    index: int
    words: list[str] = field(default_factory=list)
    assignments: list[str] = field(default_factory=list)
    outputs: list[str] = field(default_factory=list)
    inputs: list[str] = field(default_factory=list)
    function: str = ""


def list_commands(lines: list[str]) -> list[SimpleCommand]:
    """Return the simple commands in a script, in the order in which they begin."""
    reader = _Reader("\n".join(lines))
    reader.read_commands("", 0)
    return [each for each in reader.commands if each != SimpleCommand(each.index)]


class _Reader:
    def __init__(self, code: str) -> None:
        self.commands: list[SimpleCommand] = []
        self._code, self._position, self._end = code, 0, len(code)
        self._counted = self._index = 0  # a position, and the index of its line

    def _peek(self) -> str:
        return self._code[self._position] if self._position < self._end else ""

    def _take(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        if match := pattern.match(self._code, self._position, self._end):
            self._position = match.end()
        return match

    def _begin_command(self) -> SimpleCommand:
        self._index += self._code.count("\n", self._counted, self._position)
        self._counted = max(self._counted, self._position)
        self.commands.append(SimpleCommand(self._index))
        return self.commands[-1]

    def _give_up(self) -> str:
        self._begin_command().words.append(HOLE)
        return HOLE

    def read_commands(self, closer: str, depth: int) -> None:
        """Read up to the end of the code, or past the `closer` of a substitution or a subshell."""
        command, documents = self._begin_command(), list[re.Match[str]]()
        while (character := self._peek()) not in ("", closer):
            if self._take(_SPACE) or (command.words in ([], ["for"]) and self._take(_CALCULATION)):
                continue
            if not command.words and (function := self._take(_FUNCTION)):
                command.function = function[1]
            elif document := self._take(_DOCUMENT):
                documents.append(document)
            elif redirection := self._take(_REDIRECTION):
                if operator := redirection[1]:
                    target = self._read_word(closer, depth)
                    if operator != "<<<":
                        (command.inputs if operator == "<" else command.outputs).append(target)
            elif character in "\n;&|":
                self._position += 1
                while character == "\n" and documents:
                    self._read_document(documents.pop(0), depth)
                command = self._begin_command()
            else:
                self._add_word(command, closer, depth)
        if character != closer or (closer and documents):
            self._give_up()
        self._position += len(character)

    def _add_word(self, command: SimpleCommand, closer: str, depth: int) -> None:
        start = self._position
        if self._peek() == "(" and not command.words:
            self._read_nested(1, ")", depth)
            return
        word = self._read_word(closer, depth)
        if self._position == start:  # a stray bracket, or an unusual here-document
            self._give_up()
            self._position += 1
        elif not command.words and _ASSIGNMENT.match(self._code, start):
            command.assignments.append(word)
        elif command.words or self._code[start : self._position] not in _KEYWORDS:
            command.words.append(word)

    def _read_nested(self, width: int, closer: str, depth: int) -> str:
        self._position += width
        if depth >= MAX_DEPTH:
            return self._give_up()
        self.read_commands(closer, depth + 1)
        return HOLE

    def _read_document(self, opening: re.Match[str], depth: int) -> None:
        margin, delimiter = "\t*" * bool(opening[1]), opening[opening.lastindex or 0]
        closing = re.compile(f"(?m)^{margin}{delimiter}$").search(self._code, self._position, self._end)
        if closing is None:
            self._give_up()
            return
        end, self._end = self._end, closing.start()
        while opening[5] and self._peek():  # unless its delimiter is quoted, it is expanded
            self._read_character(depth)
        self._position, self._end = closing.end(), end

    def _read_word(self, closer: str, depth: int) -> str:
        parts, in_quotes = list[str](), False
        while character := self._peek():
            if character == '"':
                in_quotes, self._position = not in_quotes, self._position + 1
            elif in_quotes:
                parts.append(self._read_character(depth))
            elif quoted := self._take(_QUOTED):
                parts.append(HOLE if quoted[1] is None else quoted[1])
            elif array := self._take(_ARRAY):
                parts.append(array[0])
            elif self._code.startswith(("<(", ">("), self._position):
                parts.append(self._read_nested(2, ")", depth))
            elif character in f" \t\n;&|<>(){closer}":
                break
            else:
                text = self._read_character(depth)
                parts.append(self._give_up() if character == "'" else text)
        return "".join(parts) + (self._give_up() if in_quotes else "")

    def _read_character(self, depth: int) -> str:
        """Read a character or an expansion, and return its text."""
        pair = self._code[self._position : self._position + 2]
        if self._take(_VARIABLE):
            return HOLE
        if pair == "$(":
            return self._read_nested(2, ")", depth)
        if pair[0] == "`":
            # Between backticks, a backslash can hide a further substitution.
            if "\\" in self._code[self._position : self._code.find("`", self._position + 1)]:
                self._give_up()
            return self._read_nested(1, "`", depth)
        self._position += len(pair) if pair[0] == "\\" else 1
        if pair in ("${", "$["):
            return self._give_up()
        return pair[1:].strip("\n") if pair[0] == "\\" else pair[0]
