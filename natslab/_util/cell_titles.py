"""The comment that begins a collapsed cell in a learner's copy of a lesson, and says what the cell is for.

JupyterLab shows the first line of a collapsed cell. Colab shows the text after `# @title` in place of
the code. The title is no part of the cell's code; labextension/src/lesson/title.ts has the same rule.
"""

from __future__ import annotations

import re

PICTURE = "Picture: shows what the experiment did"
DETAILED_PICTURE = "Picture in detail: shows what the experiment did"

#: The beginnings of the collapsed cells that state how an experiment has ended.
CONCLUSIONS = ("%%natslab answer", "%%natslab proves", "%%natslab check")

_TITLE = re.compile(r"# @title ([^\r\n]*)\r?\n")


def add_title(source: str, title: str) -> str:
    """Return a cell's source below a line with this title; unchanged if the title is blank."""
    text = " ".join(title.split())
    return f"# @title {text}\n{source}" if text else source


def find_title(source: str) -> str:
    """Return the title in the first line of a cell's source; "" if there is none."""
    match = _TITLE.match(source)
    return match[1] if match else ""


def remove_title(source: str) -> str:
    """Return a cell's source without the line of its title, if it has one."""
    match = _TITLE.match(source)
    return source[match.end() :] if match else source
