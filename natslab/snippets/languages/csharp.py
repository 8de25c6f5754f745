"""Refuse C#, whose connections natslab cannot redirect."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NoReturn

from natslab.errors import CommandError
from natslab.snippets.pasting.extraction import refuse_language
from natslab.snippets.pasting.languages import Finding
from natslab.snippets.source import Source


def check(source: Source, arguments: Sequence[str]) -> NoReturn:
    """Raise CommandError, with another way to run the code."""
    error = refuse_language(Finding("C#", 0))
    raise CommandError(f"Nothing was run, because {source.path or 'the cell'} {error.reason}.", error.hint)
