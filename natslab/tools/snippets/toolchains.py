"""The interface of the packages in `languages`, which are loaded on first use."""

from __future__ import annotations

import importlib
from collections.abc import Sequence
from pathlib import Path
from typing import Protocol, cast

from natslab.tools.snippets.plan import Plan
from natslab.tools.snippets.source import Language, Source

_SHARED = {"javascript": "node", "typescript": "node"}


class Toolchain(Protocol):
    """The functions of a language's module. Each raises CommandError if it cannot do its work."""

    def check(self, source: Source) -> None:
        """Refuse a snippet quickly if a tool is missing, or if it could reach another NATS."""

    def plan(self, source: Source, env: dict[str, str], folder: Path, arguments: Sequence[str]) -> Plan:
        """Build a snippet, and return how to run it. `folder` lasts as long as this run."""

    def download(self) -> str:
        """Download and prepare the pinned client, and return its name and version."""


def load_toolchain(language: Language) -> Toolchain:
    """Return the module for a language other than Python and shell."""
    return cast(
        Toolchain, importlib.import_module(f"{__package__}.languages.{_SHARED.get(language, language)}")
    )
