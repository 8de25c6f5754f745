"""A parser for nats-server's configuration format that accepts and reads what the server does.

The format has oddities, which are reproduced on purpose: `[1]` lacks its bracket, `a{` is a key, and a
lone `/` after a value is skipped. The exception is text in which the server silently drops or misplaces a
value (`{a: }`, `1kbb`, a file that ends inside quotes): that is refused.
Errors never quote a value, because any value may be a password.
"""

from __future__ import annotations

import codecs
import math
import os
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any, NoReturn

from natslab._util import files
from natslab._util.expansion import MAX_NESTING, Budget
from natslab.errors import LabError

MAX_TEXT = 4 * 1024 * 1024  # characters, with all includes and environment variables
MAX_SOURCES = 2_000  # included files and environment variables
MAX_VALUES = 100_000  # as written

_SPACE = r"\t-\r \x85\xa0\u1680\u2000-\u200a\u2028\u2029\u202f\u205f\u3000"
_COMMENT = r"(?:#|//)[^\r\n]*+"
_GAP = re.compile(rf"(?:[{_SPACE}]++|{_COMMENT})*+")
_SPACES = re.compile(rf"[{_SPACE}]*+")
_BLANKS = re.compile(r"[ \t]*+")
_REST_OF_KEY = re.compile(rf"[^{_SPACE}:=]*+")
_AFTER_INCLUDE = re.compile(rf"[{_SPACE}]")
_END_OF_TOP_VALUE = re.compile(rf"(?:[ \t]++|/(?!/))*+(?:{_COMMENT}|(?P<separator>[\r\n;,])|(?=\}})|\Z)")
_END_OF_MAP_VALUE = re.compile(rf"[ \t]*+(?:{_COMMENT})?+(?:[\r\n;,/]|(?=\}})|\Z)")
_END_OF_LIST_VALUE = re.compile(rf"[ \t]*+(?:{_COMMENT})?+(?:[\r\n,/]|(?=\])|\Z)")
_END_OF_INNER_BRACES = re.compile(rf"(?:[ \t\r\n]++|/(?!/))*+(?:{_COMMENT}|[;,]|(?=\}}))")
_INCLUDED_NAME = re.compile(r""""([^"]*+)"|'([^']*+)'|(?![\[{(\d\\\r\n"'-])([^ \t\r\n;}']*+)'?""")
_DOUBLE_QUOTED = re.compile(r'"((?:[^"\\]++|\\.)*+)"', re.DOTALL)
_SINGLE_QUOTED = re.compile(r"'([^']*+)'")
_TEXT_BLOCK = re.compile(r"\((?:(.*?\n)\)(?=\n)|(.*\n\))\Z)", re.DOTALL)
_WORD = re.compile(r"((?:[^ \t\r\n;,\]}'\\]++|\\.?)*+)('?)", re.DOTALL)
_VALID_ESCAPES = re.compile(r'(?:[^\\]++|\\(?:[tnr"\\]|x[0-9a-fA-F]{2}))*+')
_NUMBER = re.compile(r"(-?\d++)(?:(\.\d++)(\.[\d.:-]*+)?|([kmgtpeKMGTPE][bBiI]*+))?")
_END_OF_INTEGER = re.compile(r"[ \t\r\n;,}]|\Z")
_DATE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ", re.ASCII)
_PUNCTUATION_IN_KEY = re.compile(r"""[{\["'\ufeff]|^[,;]""")
_SECRET_KEY = re.compile(r"""(?:pass|pwd|token|secret|key|seed)\w*["'\s:=]*\Z""", re.IGNORECASE)
VARIABLE_NAME = re.compile(r"[A-Z][A-Z0-9_]*")  # by convention
UNITS = {"": 1} | {
    letter + ending: (1024 if ending else 1000) ** power
    for power, letter in enumerate("kmgtpe", 1)
    for ending in ("", "b", "i", "ib")
}
_BOOLEANS = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}
_CURLY_QUOTES = "“”‘’„"
_LIMIT_HINT = "natslab cannot read a configuration beyond this limit, so reduce it."
_QUOTE_HINT = "If it is a string, put it in quotation marks."


class LimitError(LabError):
    """A configuration exceeds a size or depth limit, so the tolerant parser is not tried."""


class Map(dict[str, Any]):
    """A parsed map. `variables` holds those of its keys that a `$key` refers to."""

    def __init__(self) -> None:
        super().__init__()
        self.variables: set[str] = set()


@dataclass(frozen=True)
class Environment:
    """The variables and files that a configuration can use; by default those of this process.

    `locate` maps a path in the configuration to a file on this machine, to the file's text, or to None.
    """

    variables: Mapping[str, str] = field(default_factory=lambda: os.environ, repr=False)
    locate: Callable[[Path], Path | str | None] = lambda path: path
    description: str = "the environment"  # where the variables come from, for errors
    budget: Budget = field(default_factory=Budget)  # shared with the other files of a deployment


class Reader:
    """Reads one configuration with its includes and environment variables, within shared limits.

    `warnings` collects sentences about text that nats-server does not read as its author meant it. `typo` is
    an error for the first text that parses but is probably a mistake, such as the key `accounts{`.
    """

    def __init__(self, parser: type[Parser] | None = None, environment: Environment | None = None) -> None:
        self.parser = parser or Parser
        self.environment = environment or Environment()
        self.warnings: list[str] = []
        self.typo: LabError | None = None
        self.text_size = self.sources = self.values = 0
        self.open_sources: list[str] = []
        self.parsed_variables: dict[str, Any] = {}

    def read_text(self, text: str, folder: Path | None = None) -> Map:
        """Parse `text`. Includes are in `folder`; without one, any path may be included. Raises LabError."""
        return self.parser(self, text.removeprefix("\ufeff"), folder, "the configuration", 0).parse_document()

    def read_file(self, path: Path) -> Map:
        """Parse the file at `path` and return its Map; add the path to `open_sources`. Raises LabError."""
        text = self.load(path)
        if text is None:
            raise LabError(
                f"{str(path)!r} is not a readable text file.", "Specify a nats-server configuration file."
            )
        self.open_sources.append(os.path.realpath(path))
        return self.parser(self, text, path.parent, "the configuration", 0).parse_document()

    def load(self, path: Path) -> str | None:
        """Return the text of a regular file, or None if it cannot be read. Raises LimitError above 4 MiB.

        A file with a byte order mark is decoded accordingly, and adds to `warnings`. Raises LabError if it
        is not text.
        """
        source = self.environment.locate(path)
        if not isinstance(source, Path):
            return source
        try:
            if not source.is_file():
                return None
            with source.open("rb") as file:
                content = file.read(MAX_TEXT + 1)
            if len(content) > MAX_TEXT:
                raise LimitError(f"{path.name!r} is larger than 4 MiB.", _LIMIT_HINT)
            if not content.startswith(codecs.BOM_UTF8) and not files.is_utf16(content):
                return files.decode_text(content, "surrogateescape")  # the server reads any bytes
            self.warnings.append(
                f"nats-server cannot read {path.name!r} in its current encoding. Save it as UTF-8 without "
                "a byte order mark."
            )
            return files.decode_text(content)
        except files.EncodingError as e:
            raise LabError(*e.explain(repr(str(path)))) from None
        except (OSError, ValueError):
            return None


class Parser:
    """A recursive-descent parser for one text: a cell, a file or an environment variable."""

    gap = _GAP  # skipped before a key or a list item
    item_separators = ",/"  # a list item cannot begin with one

    def __init__(self, reader: Reader, text: str, folder: Path | None, source: str, depth: int) -> None:
        self._reader, self._text, self._folder, self._source = reader, text, folder, source
        self._depth = depth
        self._pos = 0
        self._scopes = [Map()]

    def parse_document(self) -> Map:
        """Parse the whole text and return its top-level map. Top-level braces, as in JSON, are ignored."""
        self._check_text()
        braces = 0
        while self._consume(_GAP) and self._pos < len(self._text):
            if self._skip("{"):
                self._count_value()
                braces += 1
            elif braces and self._skip("}"):
                braces -= 1
                if braces and not self._consume(_END_OF_INNER_BRACES):
                    self._fail("has unexpected text after a closing brace", "Check that the braces match.")
            elif self._text[self._pos] == "/":
                self._fail("begins with a single slash", "A comment begins with # or //.")
            elif self._parse_entry(top=True):
                end = self._expect_value_end(_END_OF_TOP_VALUE)
                if braces and not end["separator"] and self._pos == len(self._text):
                    self._fail("ends inside a brace that is never closed", "Add the closing }.")
                if not braces and not end["separator"]:
                    self._skip("}")
        return self._scopes[0]

    def _check_text(self) -> None:
        """Add the text's size to the reader's total. Raises LabError if that is too large or it has a NUL."""
        self._reader.text_size += len(self._text)
        if self._reader.text_size > MAX_TEXT:
            raise self._make_error("brings the total size to more than 4 MiB", _LIMIT_HINT, LimitError)
        if "\0" in self._text:
            self._pos = self._text.index("\0")
            self._fail("contains a NUL character, so this is not a text file", "Save it as UTF-8.")

    def _parse_entry(self, *, top: bool) -> bool:
        """Parse a key and its value, or an include, into the current map, and return True.

        Returns False for a stray `}` that ends the text. An unquoted key that touches a bracket or quote is
        noted as the reader's `typo`.
        """
        quoted = self._text[self._pos] in "\"'"
        start = self._pos
        key = self._parse_key(top)
        if not quoted and key.lower() == "include" and _AFTER_INCLUDE.match(self._text, self._pos):
            self._parse_include()
            return True
        if not quoted and _PUNCTUATION_IN_KEY.search(key):
            self._note_typo(
                "has a key that is directly next to a bracket or other punctuation",
                "Put a space after the key: key { … }",
            )
        self._consume(_SPACES)
        if top and key == "}" and self._pos == len(self._text):
            return False
        separated = self._skip(":") or self._skip("=")
        self._consume(_BLANKS if top else _SPACES)
        following = self._text[self._pos : self._pos + 1]
        if (not following and not separated) or following in (("\r", "\n") if top else (",", "}")):
            self._pos = start
            self._fail(
                "has a key without a value", "Use the form key: value, and check that the braces match."
            )
        self._assign(key, self._parse_value())
        return True

    def _assign(self, key: str, value: Any) -> None:
        """Set `key` in the current map, and unmark it as a used variable."""
        self._scopes[-1][key] = value
        self._scopes[-1].variables.discard(key)

    def _parse_key(self, top: bool) -> str:
        """Consume a quoted or bare key, and return it without quotes."""
        first = self._text[self._pos]
        if first in ":=" or (first == "]" and not top):
            self._fail(f"has {first} where a key is expected", "Use the form key: value.")
        if first in "\"'":
            start, end = self._pos + 1, self._text.find(first, self._pos + 1)
            if end < 0:
                self._fail("has a quotation mark that is never closed", f"Add the closing {first}.")
            self._pos = end + 1
            return self._text[start:end]
        self._skip("/")
        start = self._pos
        self._pos = min(self._pos + 1, len(self._text))
        self._consume(_REST_OF_KEY)
        return self._text[start : self._pos]

    def _expect_value_end(self, pattern: re.Pattern[str]) -> re.Match[str]:
        """Consume the separator `pattern` after a value and return the match, or raise LabError."""
        end = self._consume(pattern)
        if end is None:
            self._fail_after_value()
        return end

    def _fail_after_value(self) -> NoReturn:
        """Raise LabError for unexpected text after a value."""
        line = self._text[self._text.rfind("\n", 0, self._pos) + 1 : self._pos]
        if re.search(f"[{_CURLY_QUOTES}]", line):
            self._fail("has curly quotation marks", 'Use straight quotation marks: key: "value".')
        self._fail(
            "has unexpected text after a value",
            "Separate settings with a comma, and quote strings that contain spaces as well as durations "
            'such as "1.5s".',
        )

    def _parse_value(self) -> Any:
        """Consume and return a map, list or scalar."""
        self._count_value()
        first = self._text[self._pos : self._pos + 1]
        if first in ("{", "["):
            self._descend()
            self._pos += 1
            value = self._parse_map() if first == "{" else self._parse_list()
            self._depth -= 1
            return value
        return self._parse_scalar()

    def _parse_scalar(self) -> Any:
        """Consume and return a quoted string, text block, number or bare word."""
        first = self._text[self._pos : self._pos + 1]
        if first in ('"', "'", "("):
            pattern = {'"': _DOUBLE_QUOTED, "'": _SINGLE_QUOTED, "(": _TEXT_BLOCK}[first]
            if not (match := self._consume(pattern)):
                self._fail(
                    f"has a {first} that is never closed",
                    "Add the closing character. A closing parenthesis must be on a line of its own.",
                )
            return self._unescape(match[1]) if first == '"' else match[match.lastindex or 1]
        if first in ("-", ".") or first.isdecimal():
            return self._parse_number()
        return self._parse_word()

    def _parse_map(self) -> Map:
        """Consume the rest of a map after its `{`, and return it."""
        opened = self._pos
        self._scopes.append(Map())
        while not self._skip_closing("}", opened):
            self._parse_entry(top=False)
            self._expect_value_end(_END_OF_MAP_VALUE)
        return self._scopes.pop()

    def _parse_list(self) -> list[Any]:
        """Consume the rest of a list after its `[`, and return it."""
        opened, items = self._pos, []
        while not self._skip_closing("]", opened):
            if self._text[self._pos] in self.item_separators:
                self._fail(f"has {self._text[self._pos]} where a value is expected", _QUOTE_HINT)
            items.append(self._parse_value())
            self._expect_value_end(_END_OF_LIST_VALUE)
        return items

    def _skip_closing(self, bracket: str, opened: int) -> bool:
        """Skip whitespace and comments, then consume `bracket` if it is next and return whether it was.

        At the end of the text, raise LabError at the position `opened`.
        """
        self._consume(self.gap)
        if self._pos == len(self._text):
            self._pos = opened
            if re.search(r"[\s,\[]\d++\]", self._text[opened - 1 : opened + 1000]):
                self._fail(
                    "has a list whose closing ] directly follows a number",
                    "nats-server needs a space before the ].",
                )
            self._fail("has a bracket that is never closed", f"Add the closing {bracket}.")
        return self._skip(bracket)

    def _parse_number(self) -> Any:
        """Consume and return a value that begins like a number: integer, float, date, address or word.

        A unit such as KB is multiplied out. A date is returned as a datetime, and noted as the reader's
        `typo`. Raises LabError for a malformed number.
        """
        if date := self._consume(_DATE):
            self._note_typo("has a date, which no setting accepts", _QUOTE_HINT)
            try:
                return datetime.fromisoformat(date[0])
            except ValueError:
                self._fail("has a date that does not exist", _QUOTE_HINT)
        match = _NUMBER.match(self._text, self._pos)
        if match is None:
            self._fail("has a value that starts like a number but is not one", _QUOTE_HINT)
        digits, fraction, address, unit = match.groups("")
        following = self._text[match.end() : match.end() + 1]
        if not (fraction or unit) and (following == "." or (following == "-" and digits[0] != "-")):
            self._fail("has a value that starts like a number but is not one", _QUOTE_HINT)
        if not fraction and (unit or digits[0] != "-") and not _END_OF_INTEGER.match(following):
            # After bare digits the server takes the next character as text, even the ] of a list.
            start, self._pos = self._pos, match.end() + (not unit)
            return self._parse_word(self._text[start : self._pos])
        self._pos = match.end()
        if address:
            return match[0]
        if unit.lower() not in UNITS:
            self._fail("has a number with an unknown unit", "Use K, M, G, KB, MB or GB.")
        if not match[0].isascii() or not math.isfinite(float(digits + fraction)):
            self._fail("has a number that nats-server cannot read", _QUOTE_HINT)
        if fraction:
            return float(match[0])
        number = int(digits.lstrip("-0") or 0) * (-1 if digits[0] == "-" else 1)
        if not -(2**63) <= number < 2**63:
            self._fail("has a number that is too large", _QUOTE_HINT)
        return (number * UNITS[unit.lower()] + 2**63) % 2**64 - 2**63  # the server's 64 bits wrap around

    def _parse_word(self, prefix: str = "") -> Any:
        """Consume an unquoted word and return its value. `prefix` is the part already consumed.

        A word such as `$name` or `true` is resolved to the variable's value or a boolean. An unusual space in
        it is noted as the reader's `typo`.
        """
        match = self._consume(_WORD)
        assert match is not None  # the pattern matches the empty string too
        word, apostrophe = match.groups()
        if any(map(str.isspace, prefix + word)):
            self._note_typo(
                "has an unusual whitespace character, such as a non-breaking space",
                "Replace it with a plain space.",
            )
        if prefix or apostrophe or "\\" in word:
            return prefix + self._unescape(word)
        return self._resolve_word(word)

    def _resolve_word(self, word: str) -> Any:
        """Return the value of an unquoted, non-numeric word: a variable's value, a boolean or the text.

        A leading curly quotation mark adds to the reader's `warnings`.
        """
        if word.startswith("$") and not word.startswith("$2a$"):  # that is a bcrypt hash
            return self._resolve_variable(word[1:])
        if word.startswith(tuple(_CURLY_QUOTES)):
            self._reader.warnings.append(
                f"A value in {self._source} has curly quotation marks, which nats-server treats as part of "
                "the value."
            )
        return _BOOLEANS.get(word.lower(), word)

    def _unescape(self, text: str) -> str:
        """Return `text` with its backslash escapes decoded. Raises LabError for an invalid escape."""
        if "\\" not in text:
            return text
        if not _VALID_ESCAPES.fullmatch(text):
            self._fail(
                "has an invalid backslash escape", "Double the backslash, or use single quotation marks."
            )
        try:
            content = text.encode(errors="surrogateescape").decode("unicode_escape").encode("latin-1")
        except UnicodeError:
            self._fail("has an incomplete Unicode character", "Remove or replace that character.")
        return content.decode(errors="surrogateescape")

    def _resolve_variable(self, name: str) -> Any:
        """Return the value of `$name` from the enclosing maps (marking it as used) or the environment.

        An environment variable is parsed as a value and cached in the reader. Each use counts against the
        expansion limits. Raises LabError if it is undefined.
        """
        for scope in reversed(self._scopes):
            if name in scope:
                scope.variables.add(name)
                return self._count_expansion(scope[name])
        variables, cache = self._reader.environment.variables, self._reader.parsed_variables
        if name not in cache:
            if name not in variables:
                self._fail_undefined(name)
            # The server parses the variable's text as the value of a key in a file of its own.
            cache[name] = self._parse_nested(f"pk={variables[name]}", Path(), f"${name}", f"${name}")["pk"]
        return self._count_expansion(cache[name])

    def _fail_undefined(self, name: str) -> NoReturn:
        """Raise LabError for the undefined variable `$name`."""
        if name.startswith("{"):
            self._fail("has a variable in braces, which nats-server does not support", "Use the form $NAME.")
        if re.match(r"2[bxy]\$", name):
            self._fail("has a bcrypt hash that would be parsed as a variable", "Put it in quotation marks.")
        # The "name" may be the rest of a password that begins with $.
        start = self._pos - len(name) - 1
        is_secret = self._source.startswith("$") or (
            _SECRET_KEY.search(self._text, max(0, start - 100), start) and not VARIABLE_NAME.fullmatch(name)
        )
        variable = "a variable" if is_secret else f"${name[:30]}"
        self._fail(
            f"uses {variable}, which is not defined earlier in the same file or in "
            + self._reader.environment.description,
            "Define the variable. If it is meant as a subject or a hash, put it in quotation marks.",
        )

    def _parse_include(self) -> None:
        """Consume the file name after `include`, and merge that file into the current map."""
        self._consume(_BLANKS)
        if not (match := self._consume(_INCLUDED_NAME)):
            self._fail("has an include without a file name", 'Use the form include "FILE".')
        name = match[match.lastindex or 1]
        # In a file, the server looks even for an absolute path below the file's folder.
        path = os.path.normpath(name if self._folder is None else f"{self._folder}/{name}")
        self._merge_file(name, Path(path))

    def _merge_file(self, name: str, path: Path) -> None:
        """Parse the file at `path` into the current map; `name` is for errors. Raises LabError."""
        text = self._reader.load(path)
        if text is None:
            self._fail(
                f"includes {name[:200]!r}, which is not a readable text file",
                "Specify the path relative to the file that includes it.",
            )
        included = self._parse_nested(text, path.parent, name, os.path.realpath(path))
        scope = self._scopes[-1]
        scope.update(included)
        scope.variables.difference_update(included)
        scope.variables.update(included.variables)

    def _parse_nested(self, text: str, folder: Path, source: str, identity: str) -> Map:
        """Parse an included file or environment variable and return its map; it sees no outer variables.

        `identity` is used to detect cycles, and `source` names it in errors. Counts against the limits on
        sources and depth. Raises LabError for a cycle.
        """
        reader = self._reader
        if identity in reader.open_sources:
            self._fail(f"has a circular reference to {source}", "Remove that reference.")
        reader.sources += 1
        if reader.sources > MAX_SOURCES:
            self._fail_limit(MAX_SOURCES, "includes and environment variables")
        self._descend()
        reader.open_sources.append(identity)
        parsed = reader.parser(reader, text, folder, source, self._depth).parse_document()
        reader.open_sources.pop()
        self._depth -= 1
        return parsed

    def _descend(self) -> None:
        """Increase the nesting depth by one. Raises LimitError beyond MAX_NESTING."""
        self._depth += 1
        if self._depth > MAX_NESTING:
            self._fail_depth()

    def _count_value(self) -> None:
        """Add one to the reader's value count. Raises LimitError beyond MAX_VALUES."""
        self._reader.values += 1
        if self._reader.values > MAX_VALUES:
            self._fail_limit(MAX_VALUES, "values")

    def _count_expansion(self, value: Any) -> Any:
        """Charge one more copy of a variable's value against the limits, and return the value."""
        level, depth = [value], self._depth
        while level:
            characters = 0
            below: list[Any] = []
            for item in level:
                if isinstance(item, str):
                    characters += len(item)
                elif isinstance(item, list):
                    below += item
                elif isinstance(item, dict):
                    characters += sum(map(len, item))
                    below += item.values()
            try:
                self._reader.environment.budget.charge(characters, len(level))
            except files.LimitError as error:
                problem = f"exceeds a limit: {error} copied from variables"
                raise self._make_error(problem, _LIMIT_HINT, LimitError) from None
            if depth > MAX_NESTING:
                self._fail_depth()
            level, depth = below, depth + 1
        return value

    def _consume(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        """Match `pattern` at the current position and advance past it; return the match, or None."""
        if match := pattern.match(self._text, self._pos):
            self._pos = match.end()
        return match

    def _skip(self, character: str) -> bool:
        """Advance past `character` if it is next, and return whether it was."""
        present = self._text.startswith(character, self._pos)
        self._pos += present
        return present

    def _fail_depth(self) -> NoReturn:
        """Raise LimitError for nesting deeper than MAX_NESTING."""
        raise self._make_error(f"is nested more than {MAX_NESTING} levels deep", _LIMIT_HINT, LimitError)

    def _fail_limit(self, limit: int, items: str) -> NoReturn:
        """Raise LimitError for more than `limit` of these `items`."""
        raise self._make_error(f"exceeds the limit of {limit:,} {items}", _LIMIT_HINT, LimitError)

    def _fail(self, problem: str, hint: str) -> NoReturn:
        """Raise LabError for `problem` at the current line."""
        raise self._make_error(problem, hint) from None

    def _note_typo(self, problem: str, hint: str) -> None:
        """Store an error for the current line as the reader's `typo`, unless it has one already."""
        self._reader.typo = self._reader.typo or self._make_error(problem, hint)

    def _make_error(self, problem: str, hint: str, kind: type[LabError] = LabError) -> LabError:
        """Return an error of class `kind` that reads "Line N of SOURCE `problem`." """
        before = self._text[: self._pos]
        line = before.count("\n") + before.count("\r") - before.count("\r\n") + 1
        return kind(f"Line {line} of {self._source} {problem}.", hint)
