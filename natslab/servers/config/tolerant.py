"""A looser grammar for configurations that nats-server would refuse although their meaning is plain.

Notebooks rely on it: `accounts{`, `[1]`, `cert_file: ./a.pem`, `include a.conf,`, a no-break space.
"""

from __future__ import annotations

import re
from functools import cached_property
from pathlib import Path
from typing import Any

from natslab.servers.config.parser import UNITS, Map, Parser

_GAP = re.compile(r"(?:[\s,;\ufeff]++|(?:#|//)[^\r\n]*+)*+")
_KEY = re.compile(r"""(?:"([^"\n]*+)"|'([^'\n]*+)'|([^\s:={}\[\]"']++))\s*+[:=]?\s*+""")
_WORD = re.compile(r"""[^\s,;\]}"'“”‘’„][^\s,;\]}]*+|(?<==)\Z""")  # or an empty environment variable
_TEXT_BLOCK = re.compile(r"\(.*?\n\)(?=\n|\Z)", re.DOTALL)
_END_OF_VALUE = re.compile(r"[^\S\r\n]*+(?=[\r\n,;\]}#]|//|\Z)")
_INTEGER = re.compile(r"(-?[0-9]{1,19})([a-z]{0,3})")
_FLOAT = re.compile(r"-?[0-9]{1,100}\.[0-9]+")


class TolerantParser(Parser):
    """Ends a key at a bracket, takes any whitespace as a space, and any unquoted word as text."""

    gap = _GAP
    item_separators = ""

    def parse_document(self) -> Map:
        """Parse the whole text, which may be inside braces as in JSON, and return its top-level map."""
        self._check_text()
        self._consume(_GAP)
        if self._skip("{"):
            opened = self._pos
            while not self._skip_closing("}", opened):
                self._parse_entry(top=True)
        while self._consume(_GAP) and self._pos < len(self._text):
            self._parse_entry(top=True)
        return self._scopes[0]

    def _parse_entry(self, *, top: bool) -> bool:
        """Parse a key and its value, or an include, into the current map. Always returns True."""
        if not (match := self._consume(_KEY)):
            self._fail(f"has {self._text[self._pos]} where a key is expected", "Use the form key: value.")
        value = self._parse_value()
        self._expect_value_end(_END_OF_VALUE)
        if match[0].strip().lower() == "include":
            self._merge_file(str(value), (self._folder or Path()) / str(value))
        else:
            self._assign(match[match.lastindex or 1], value)
        return True

    def _expect_value_end(self, pattern: re.Pattern[str]) -> re.Match[str]:
        """Check for the end of a value with the tolerant pattern, ignoring `pattern`; return the match."""
        return super()._expect_value_end(_END_OF_VALUE)

    def _parse_scalar(self) -> Any:
        """Consume and return a quoted string, text block, number or bare word."""
        if self._text.startswith(("'", '"'), self._pos):
            return super()._parse_scalar()
        if self._pos < self._end_of_last_block and (block := self._consume(_TEXT_BLOCK)):
            return block[0][1:-1]
        if not (match := self._consume(_WORD)):
            self._fail("is missing a value or has curly quotation marks", 'Use the form key: "value".')
        word = match[0]
        if (number := _INTEGER.fullmatch(word.lower())) and number[2] in UNITS:
            return int(number[1]) * UNITS[number[2]]
        return float(word) if _FLOAT.fullmatch(word) else self._resolve_word(word)

    @cached_property
    def _end_of_last_block(self) -> int:
        """The position where the last text block ends, or -1. After it, a `(` begins a plain word.

        This avoids searching the rest of the text for each `(`.
        """
        return f"{self._text}\n".rfind("\n)\n")
