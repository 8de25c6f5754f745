"""nats-server's configuration format: text to plain values, and back."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any, NoReturn, TypeAlias

from natslab.errors import LabError
from natslab.files import decoded
from natslab.servers.config.quoting import key, quote

Settings: TypeAlias = dict[str, Any]

_DEEPEST = 30  # maps, lists, includes and variables in each other
_LARGEST = 1024 * 1024  # bytes of an included file

_BETWEEN = re.compile(r"(?:[\s,;\ufeff]|(?:#|//).*)*")
_KEY = re.compile(r"""(?: "([^"\n]*)" | '([^'\n]*)' | ([^\s:={}\[\]"']+) ) \s* [:=]? \s*""", re.VERBOSE)
_QUOTED = re.compile(r"""  "((?:[^"\\]|\\.)*)" | '([^']*)' | \((.*?\n)\)(?=\n|\Z)""", re.VERBOSE | re.DOTALL)
_WORD = re.compile(r"""[^\s,;\]}"'“”‘’„][^\s,;\]}]*""")
_AFTER = re.compile(r"[^\S\n]*(?=[\n,;\]}#]|//|\Z)")
_NUMBER = re.compile(r"(-?[0-9]{1,19})(?:([kmgtpe])(b|ib?)?)?", re.IGNORECASE)
_ESCAPE = re.compile(rb"\\(x[0-9a-fA-F]{2}|.)", re.DOTALL)
_ESCAPED = {b"t": b"\t", b"n": b"\n", b"r": b"\r", b'"': b'"', b"\\": b"\\"}
_TRUTH = {"true": True, "yes": True, "on": True, "false": False, "no": False, "off": False}


def parse(text: str, folder: Path = Path()) -> Settings:
    """The settings in `text`, with variables and includes (from `folder`) resolved. Raises LabError."""
    return _Parser(text, folder, "the configuration", 0).file()


def dumps(settings: Settings) -> str:
    """The text that `parse` and nats-server read as `settings`. Raises LabError for what no text can say."""
    return "".join(f"{_key(name)}: {_value(value, '')}\n" for name, value in settings.items())


def _key(name: str) -> str:
    return name if re.fullmatch(r"[a-z_]+", name) else key(name)


def _value(value: Any, indent: str | None) -> str:
    """Without `indent` on one line, as each user, import and export is."""
    inner = None if indent is None else f"{indent}  "
    if isinstance(value, dict):
        ends, parts = "{}", [f"{_key(name)}: {_value(one, inner)}" for name, one in value.items()]
    elif isinstance(value, list):
        ends, parts = "[]", [_value(one, None) for one in value]
        inner = inner if any(isinstance(one, dict) for one in value) else None
    else:
        return quote(value) if isinstance(value, str) else str(value).lower()
    if inner is None or not parts:
        return ends[0] + ", ".join(parts) + ends[1]
    return "\n".join([ends[0], *(inner + part for part in parts), f"{indent}{ends[1]}"])


class _Parser:
    """Recursive descent over one text. Its errors quote no value: any may be a password."""

    def __init__(self, text: str, folder: Path, source: str, depth: int) -> None:
        self._text, self._folder, self._source, self._depth = text, folder, source, depth
        self._at = 0
        self._scopes: list[tuple[Settings, set[str]]] = []  # open maps, and their keys used as variables

    def file(self) -> Settings:
        self._take(_BETWEEN)
        if not self._skip("{"):
            return self._map("")
        whole = self._map("}")  # JSON
        return whole | self._map("")

    def value(self) -> Any:
        self._depth += 1
        if self._depth > _DEEPEST:
            self._fail(f"is nested more than {_DEEPEST} deep", "See whether something includes itself.")
        found: Any
        if self._skip("{"):
            found = self._map("}")
        elif self._skip("["):
            found, opened = [], self._at
            while not self._ends("]", opened):
                found.append(self.value())
        elif quoted := self._take(_QUOTED):
            found = self._unescaped(quoted[1]) if quoted[1] else quoted[2] or quoted[3] or ""
        elif word := self._take(_WORD):
            found = self._meaning(word[0])
        else:
            self._fail("lacks a value, or its quotation marks are open or curly", 'Write key: "value".')
        if not self._take(_AFTER):
            self._fail(
                "goes on after a value", "Put a comma between two settings, and quote text with blanks."
            )
        self._depth -= 1
        return found

    def _map(self, end: str) -> Settings:
        found: Settings = {}
        opened = self._at
        self._scopes.append((found, set()))
        while not self._ends(end, opened):
            said = self._take(_KEY)
            if said is None:
                self._fail(f"has {self._text[self._at]} where a key belongs", "Write key: value.")
            if said[0].strip().lower() == "include":
                found |= self._included(str(self.value()))
            else:
                found[said[1] or said[2] or said[3] or ""] = self.value()
        variables = self._scopes.pop()[1]
        return {name: value for name, value in found.items() if name not in variables}

    def _ends(self, end: str, opened: int) -> bool:
        self._take(_BETWEEN)
        if self._at < len(self._text):
            return bool(end) and self._skip(end)
        if end:
            self._at = opened
            self._fail("opens a bracket that is never closed", f"Add its {end}.")
        return True

    def _meaning(self, word: str) -> Any:
        if number := _NUMBER.fullmatch(word):
            power = "kmgtpe".index(number[2].lower()) + 1 if number[2] else 0
            return int(number[1]) * (1024 if number[3] else 1000) ** power
        if re.fullmatch(r"-?[0-9]+\.[0-9]+", word):
            return float(word)
        if word.startswith("$") and not word.startswith("$2a$"):  # that is bcrypt
            return self._variable(word[1:])
        return _TRUTH.get(word.lower(), word)

    def _variable(self, name: str) -> Any:
        for scope, used in reversed(self._scopes):
            if name in scope:
                used.add(name)
                return scope[name]
        if name not in os.environ:
            self._fail(
                f"uses ${name[:30]}, which is set neither above it nor in the environment",
                "Set it; or, if it is a subject or a hash, put it in quotation marks.",
            )
        return _Parser(os.environ[name].strip(), self._folder, f"${name}", self._depth).value()

    def _included(self, name: str) -> Settings:
        path = self._folder / name
        try:
            if not path.is_file() or path.stat().st_size > _LARGEST:
                raise ValueError
            text = decoded(path.read_bytes())
        except (OSError, ValueError):
            self._fail(f"includes {name!r}, which is no text file up to 1 MB", "Give its path from here.")
        return _Parser(text, path.parent, name, self._depth + 1).file()

    def _unescaped(self, text: str) -> str:
        try:
            return _ESCAPE.sub(
                lambda one: _ESCAPED.get(one[1]) or bytes([int(one[1][1:], 16)]), text.encode()
            ).decode()
        except ValueError:
            self._fail("has a backslash that escapes nothing", "Double it, or use single quotation marks.")

    def _take(self, pattern: re.Pattern[str]) -> re.Match[str] | None:
        if found := pattern.match(self._text, self._at):
            self._at = found.end()
        return found

    def _skip(self, sign: str) -> bool:
        found = self._text.startswith(sign, self._at)
        self._at += found
        return found

    def _fail(self, what: str, hint: str) -> NoReturn:
        line = self._text.count("\n", 0, self._at) + 1
        raise LabError(f"Line {line} of {self._source} {what}.", hint) from None
