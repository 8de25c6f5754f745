"""A value of a configuration, which knows how it was written."""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from natslab.errors import CommandError


@dataclass(frozen=True, slots=True)
class Scalar:
    """A number, a switch or a time, with its text: the version 2026.10 is not 2026.1."""

    value: Any
    text: str

    def __repr__(self) -> str:
        return repr(self.value)


def whole(text: str) -> str:
    """The text with a letter for each two escapes that stand for one. Raises CommandError for half of one."""
    if text.isascii():
        return text
    try:
        return text.encode("utf-16", "surrogatepass").decode("utf-16")
    except UnicodeDecodeError:
        raise CommandError(
            f"{text[:40]!a} holds half of a character.", r"An emoji has two escapes: \ud83d\ude80"
        ) from None
