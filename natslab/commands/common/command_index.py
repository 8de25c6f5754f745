"""Read `index.json`, which lists for each command group which module declares which names.

`make docs` regenerates the file. Nothing here imports a command.
"""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path

INDEX_FILE = Path(__file__).parents[1] / "index.json"


def list_declaring_modules(group_path: str, name: str = "") -> list[str]:
    """Return the dotted names of the modules that declare a command or alias; without a name, all."""
    modules = _read_index().get(group_path, {})
    return [f"natslab.{module}" for module, names in modules.items() if not name or name in names.split()]


def list_builtin_names(group_path: str) -> list[str]:
    """Return the names and aliases of the built-in commands of a group, such as "nats stream"."""
    return [name for names in _read_index().get(group_path, {}).values() for name in names.split()]


@cache
def _read_index() -> dict[str, dict[str, str]]:
    """Return the contents of `index.json`: group path -> module -> space-separated command names."""
    index: dict[str, dict[str, str]] = json.loads(INDEX_FILE.read_bytes())
    return index
