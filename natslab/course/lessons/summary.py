"""The summary sheet: the lessons' "At the terminal" tables on one printable page."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import mistune

from natslab._util.generated import add_checksum, write_output
from natslab.course.lessons import marks, notebook_file
from natslab.errors import CommandError

_SECTION = re.compile(r"^## At the terminal\n.*?(?=^##? |\Z)", re.DOTALL | re.MULTILINE)
_TABLE = re.compile(r"(?:^\|.*\n)+", re.MULTILINE)
_HTML_HEAD = """<!doctype html>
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


def write_summary(
    lessons: Sequence[Path], output: Path, problems: list[str] | None = None, force: bool = False
) -> int:
    """Write the lessons' terminal tables to `output`, an .html or .md file; return how many lessons had one.

    Damaged notebooks are skipped and described in `problems`. Raises CommandError if there is no table, or if
    the file cannot be written. `force` is as in `may_replace`.
    """
    if output.suffix.lower() not in (".html", ".md"):
        raise CommandError(
            f"The output file {output} must be an HTML or Markdown file.",
            "Choose a name that ends in .html or .md, for example with -o summary.html.",
        )
    parts, failures = [], []
    for lesson in lessons:
        try:
            if part := _terminal_tables(lesson):
                parts.append(part)
        except CommandError as e:
            failures.append(e)
    if failures and not parts:
        raise failures[0]
    if problems is not None:
        problems += [failure.what for failure in failures]
    if not parts:
        raise CommandError(
            'None of these lessons has a table under "## At the terminal".',
            "Specify other lessons, or omit the argument to include all of them.",
        )
    text = "\n".join(["# NATS at the terminal\n", *parts])
    if output.suffix.lower() == ".html":
        text = _HTML_HEAD + str(mistune.create_markdown(escape=True, plugins=["table"])(text)).replace(
            "\\|", "|"
        )
    try:
        write_output(output, add_checksum(text.encode(errors="replace")), force=force)
    except OSError as e:
        raise CommandError(
            f"{output} cannot be written: {e.strerror}.", "Choose another output file."
        ) from None
    return len(parts)


def _terminal_tables(lesson: Path) -> str:
    """Return a lesson's title and terminal tables as Markdown; "" if it has none. Raises CommandError."""
    try:
        cells = notebook_file.read(lesson)["cells"]
        text = "".join(
            f"{marks.learner_source(cell)}\n\n" for cell in cells if cell["cell_type"] == "markdown"
        )
    except (OSError, ValueError, CommandError):
        raise CommandError(
            f"{lesson} cannot be read as a notebook.", "Repair the file, or omit it from the command."
        ) from None
    title = next(iter(re.findall(r"^# (.+)", text, re.MULTILINE)), lesson.stem)
    tables = [table for section in _SECTION.findall(text) for table in _TABLE.findall(section)]
    return "\n".join([f"## {title}\n", *tables]) if tables else ""
