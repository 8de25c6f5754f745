"""Leave out the imports of nats.js's examples that work only on the page, or in that repository."""

from __future__ import annotations

import re
from pathlib import Path

_NAMES, _MODULE = r"(\{[\w\s,]*\}|\w+)", r"""["']([^"'\n]+)["']"""
_IMPORT = re.compile(rf"(?m)^[ \t]*import +(?:type |\* as )?{_NAMES}\s*from\s*{_MODULE};?")
_REQUIRE = re.compile(rf"(?m)^[ \t]*const +{_NAMES}\s*=\s*require\({_MODULE}\);?")
_CLIENT_SOURCE = re.compile(r"(?:\.\./)+(?:src|nats-base-client)/[\w/]+\.ts")


def omit_documentation_imports(code: str, home: Path) -> tuple[str, list[str]]:
    """Return code with the same line numbers, and a note on each omission. Imports start at `home`."""
    imported = {match.groups() for match in _IMPORT.finditer(code)}
    notes = []

    def omit(statement: re.Match[str], reason: str) -> str:
        line = statement.string.count("\n", 0, statement.start()) + 1
        notes.append(f"Line {line} was not run, because {reason}.")
        return "\n" * statement[0].count("\n")

    def omit_missing(statement: re.Match[str]) -> str:
        is_missing = _CLIENT_SOURCE.fullmatch(statement[2]) and not (home / statement[2]).exists()
        return omit(statement, f"there is no file {statement[2]}") if is_missing else statement[0]

    def omit_repeated(statement: re.Match[str]) -> str:
        return omit(statement, "it repeats an import") if statement.groups() in imported else statement[0]

    return _REQUIRE.sub(omit_repeated, _IMPORT.sub(omit_missing, code)), notes
