"""The summary sheet: what lessons say under "At the terminal", on one page to print."""

from __future__ import annotations

import json
import re
from collections.abc import Sequence
from pathlib import Path

import mistune

from natslab.errors import CommandError
from natslab.files import decoded, rewriting
from natslab.learning.editions import source_of

_SECTION = re.compile(r"^## At the terminal\n.*?(?=^##? |\Z)", re.DOTALL | re.MULTILINE)
_TABLE = re.compile(r"(?:^\|.*\n)+", re.MULTILINE)
_HEAD = """<!doctype html>
<html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>NATS at the terminal</title>
<style>
:root { color-scheme: light dark; font: 13px/1.4 system-ui, sans-serif }
body { max-width: 70em; margin: 2em auto; padding: 0 1em }
h2 { font-size: 1.15em; margin: 1.5em 0 .2em; break-after: avoid }
table { width: 100%; border-collapse: collapse; table-layout: fixed; break-inside: avoid }
th, td { text-align: left; vertical-align: top; padding: .25em 1em .25em 0; border-bottom: 1px solid #8885 }
th { font-weight: normal; font-style: italic }
code { font: .92em ui-monospace, monospace; overflow-wrap: anywhere }
</style>
"""


def write(lessons: Sequence[Path], output: Path) -> int:
    """Write it as HTML or Markdown, by its suffix; how many lessons had a table. Raises CommandError."""
    if output.suffix.lower() not in (".html", ".md"):
        raise CommandError(f"{output} is neither HTML nor Markdown.", "Name another: -o summary.html")
    parts = [part for part in map(_part, lessons) if part]
    if not parts:
        raise CommandError(
            'No lesson here has a table under "## At the terminal".', "Name others, or none for all."
        )
    text = "\n".join(["# NATS at the terminal\n", *parts])
    if output.suffix.lower() == ".html":
        text = _HEAD + str(mistune.create_markdown(escape=True, plugins=["table"])(text)).replace("\\|", "|")
    try:
        with rewriting(output) as out:
            out.write(text.encode(errors="replace"))
    except OSError as e:
        raise CommandError(f"{output} cannot be written: {e.strerror}.", "Name another file.") from None
    return len(parts)


def _part(lesson: Path) -> str:
    try:
        cells = json.loads(decoded(lesson.read_bytes()))["cells"]
        text = "".join(f"{source_of(cell)}\n\n" for cell in cells if cell["cell_type"] == "markdown")
    except (OSError, ValueError, KeyError, TypeError):
        raise CommandError(f"{lesson} cannot be read as a notebook.", "Leave it out.") from None
    title = next(iter(re.findall(r"^# (.+)", text, re.MULTILINE)), lesson.stem)
    tables = [table for section in _SECTION.findall(text) for table in _TABLE.findall(section)]
    return "\n".join([f"## {title}\n", *tables]) if tables else ""
