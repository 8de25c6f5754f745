"""Read `.env` and `env_file` files as Docker Compose does. No message quotes any part of a line."""

from __future__ import annotations

import re
from collections import ChainMap
from collections.abc import Iterator
from pathlib import Path

from natslab._util.expansion import Budget
from natslab._util.files import describe_lines, is_utf16
from natslab.operations.deployment.importing.interpolation import Interpolation
from natslab.operations.deployment.importing.reading import about, decode_content, read_content

_SPACES = r"[ \t\v\f\r\x85\xa0]*+"
_STATEMENT = re.compile(
    rf"""(?:\s++|\#.*+)*+
    (?P<statement>
        (?:export[ \t]++)?+ (?P<name>[\w.\[\]\t-]*+) {_SPACES}
        (?: $ | [=:] {_SPACES} (?: "(?P<double>(?s:[^"\\]++|\\.)*+)"
                                 | '(?P<single>(?s:[^'\\]++|\\.)*+)'
                                 | (?!["'])(?P<bare>.*+) ) )
        | (?P<invalid>.++)
    )""",
    re.VERBOSE | re.MULTILINE,
)
_ESCAPE = re.compile(r'\\([abfnrtv$"\\]|0[0-9]{0,3})')
_ESCAPED = dict(zip('abfnrtv"\\', '\a\b\f\n\r\t\v"\\', strict=True)) | {"$": "$$"}
_INVALID = (
    "Compose would refuse {}. Write NAME=VALUE, close quotation marks and braces, and set what :? needs."
)
_UNSET = "A variable in {} is not set, so it is empty. For a literal $, put the value in single quotes."


class EnvFiles:
    """Collects the `variables` of several env files, and `warnings` about them. A later value wins.

    A reference in a value is looked up in `outer` first, and then in the earlier lines and files.
    """

    def __init__(self, outer: dict[str, str], budget: Budget) -> None:
        self._outer, self._budget = outer, budget
        self.variables: dict[str, str] = {}
        self.warnings: list[str] = []

    def read(self, path: Path, *, raw: bool = False) -> None:
        """Add a file's variables; with `raw`, quotes and $ are plain text. Raises LabError."""
        content = read_content(path)
        text = decode_content(path, content)
        if is_utf16(content):
            self.warnings.append(f"Compose would refuse {path}. Save the file as UTF-8.")
        if "\n" not in text and "\r" in text.rstrip():
            text = text.replace("\r", "\n")
            self.warnings.append(f"Compose would read {path} as one line. End its lines with LF or CRLF.")
        lines: dict[str, list[int]] = {}
        with about(str(path)):
            self._budget.charge(len(text), text.count("\n") + 1)
            for problem, line in self._add_raw(text) if raw else self._add(text):
                lines.setdefault(problem, []).append(line)
        self.warnings += [problem.format(f"{describe_lines(lines[problem])} of {path}") for problem in lines]

    def _add(self, text: str) -> Iterator[tuple[str, int]]:
        """Set the variables in a text of the default format, and yield (problem, line number)."""
        visible = ChainMap(self._outer, self.variables)
        line, position = 1, 0
        for match in _STATEMENT.finditer(text):
            self._budget.charge()
            line += text.count("\n", position, match.start("statement"))
            position = match.start("statement")
            name = (match["name"] or "").rstrip()
            if match["invalid"]:
                yield _INVALID, line
            elif match["single"] is not None:
                self.variables[name] = match["single"].replace("\\'", "'")
            elif (template := _template(match)) is not None:
                value = Interpolation(template, visible, self._budget)
                if not value.required:
                    self.variables[name] = value.text
                if value.required or value.is_malformed:
                    yield _INVALID, line
                elif value.unset:
                    yield _UNSET, line
            elif name in self._outer:
                self.variables[name] = self._outer[name]

    def _add_raw(self, text: str) -> Iterator[tuple[str, int]]:
        """Set the variables in a text of the raw format, and yield (problem, line number)."""
        for number, line in enumerate(text.split("\n"), 1):
            name, equals, value = line.removesuffix("\r").lstrip().partition("=")
            if name.startswith("#") or not (name or equals):
                continue
            if not name or " " in name or "\t" in name:
                yield _INVALID, number
            elif equals or name in self._outer:
                self.variables[name] = value if equals else self._outer[name]


def _template(statement: re.Match[str]) -> str | None:
    """Return an unquoted or double-quoted value, ready for interpolation; None if there is no value."""
    if statement["double"] is not None:
        return _ESCAPE.sub(_unescape, statement["double"])
    return statement["bare"] and statement["bare"].partition(" #")[0].rstrip()


def _unescape(escape: re.Match[str]) -> str:
    """Return what a backslash escape stands for. An invalid octal one only loses its zero."""
    if re.fullmatch("0[0-3][0-7]{2}", escape[1]):
        return chr(int(escape[1], 8))
    return _ESCAPED.get(escape[1], f"\\{escape[1][1:]}")
