"""Build a notebook from sections of text and code."""

from __future__ import annotations

import dataclasses
import inspect
import re
from collections.abc import Iterable, Sequence
from types import ModuleType
from typing import Any

from natslab._util.text import quoted
from natslab.commands.common import shell_words

#: A cell with a view would keep JupyterLab's pane closed, and the last cell would scroll it out of sight.
SENDING = (
    "## Send orders\n\nIf no view has opened beside the notebook, run `%natslab view flow` first. Run the "
    "last cell again for more orders. `%natslab why` explains what has become of them, and `%natslab down` "
    "stops the lab."
)


def assemble_notebook(sections: Iterable[Sequence[str]]) -> dict[str, Any]:
    """Return a notebook in nbformat 4.5, without outputs.

    Each section is Markdown, which may be "", followed by code cells. One with an empty cell is left out.
    """
    cells: list[dict[str, Any]] = []
    for text, *sources in sections:
        if all(sources):
            cells += [{"cell_type": "markdown", "source": text}] * bool(text)
            cells += [
                {"cell_type": "code", "source": s, "execution_count": None, "outputs": []} for s in sources
            ]
    return {
        "cells": [{"id": f"cell-{n}", "metadata": {}, **cell} for n, cell in enumerate(cells, 1)],
        "metadata": {"kernelspec": {"display_name": "Python 3", "language": "python", "name": "python3"}},
        "nbformat": 4,
        "nbformat_minor": 5,
    }


def split_command(line: str) -> list[str]:
    """Return the words of a command that begins with its program."""
    return shell_words.split(shell_words.strip_semicolon(line)[0])


def format_magic(words: Sequence[str]) -> str:
    """Return the line magic for a command's words, in which no word can become Python."""
    return "%" + " ".join(map(quoted, words))


def read_source(*definitions: Any) -> str:
    """Return the source of these classes and functions."""
    return "\n\n".join(map(inspect.getsource, definitions)).strip()


def select_imports(module: ModuleType, code: str) -> str:
    """Return those imports of a module that `code` uses."""
    lines = []
    for start, names, gap in re.findall(
        r"^((?:from \S+ )?import) (.+)(\n\n)?", inspect.getsource(module), re.M
    ):
        if used := [name for name in names.split(", ") if re.search(rf"\b{re.escape(name)}\b", code)]:
            lines.append(f"{start} {', '.join(used)}")
        lines += [""] * bool(gap)
    return "\n".join(lines).strip()


def format_settings(settings: Any) -> str:
    """Return the call that creates a dataclass of settings, without those that are off."""
    values = {each.name: getattr(settings, each.name) for each in dataclasses.fields(settings) if each.init}
    arguments = ", ".join(f"{name}={value!r}" for name, value in values.items() if value)
    return f"{type(settings).__name__}({arguments})"
