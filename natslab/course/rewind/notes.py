"""The quiet lines with which a lesson says that it has rewound the lab, or left something unchecked."""

from __future__ import annotations

import itertools
import re
import time
from collections.abc import Collection, Iterable
from dataclasses import dataclass, field
from typing import Any

from natslab._util.escaping import escape_line
from natslab._util.redaction import redact
from natslab._util.text import join_names, pluralize
from natslab.commands.common.card import inline_markdown
from natslab.commands.common.context import mask_credentials
from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.rewinding import History, Plan
from natslab.course.rewind.lesson_files import FileReport

PROGRESS_DELAY = 1.0  # seconds

_display_ids = itertools.count(1)


class Note:
    """One output that can be replaced. It is made before anything is muted, and bypasses that."""

    def __init__(self, ip: Any, kind: str = "") -> None:
        self._publisher, self._classes = ip.display_pub, f"natslab-note {kind}".strip()
        self._id, self._is_shown = f"natslab-note-{next(_display_ids)}", False
        self._created = time.monotonic()

    def show(self, text: str, edited_cells: Collection[str] = ()) -> None:
        """Show `text`, which may have Markdown's inline code, in place of the previous one.

        The workbench offers to restore the cells whose ids are `edited_cells`.
        """
        text = escape_line(redact(text))
        page = f'<p class="{self._classes}" style="opacity:.72">{inline_markdown(text)}</p>'
        data = {"text/plain": text, "text/html": page}
        metadata = {"natslab": {"edited_cells": [*edited_cells]}} if edited_cells else {}
        self._publisher.publish(data, metadata, transient={"display_id": self._id}, update=self._is_shown)
        self._is_shown = True

    def show_progress(self, done: int, total: int) -> None:
        """Show how far a rewind has come, once it has taken PROGRESS_DELAY."""
        if time.monotonic() - self._created > PROGRESS_DELAY:
            self.show(f"Preparing the lab for this cell: step {done + 1} of {total}…")


@dataclass
class Report:
    """The cells that a rewind ran, and the things that it removed or kept, for its note.

    Attributes
    ----------
    cause: a sentence on why catching up became a rewind.
    experiments: the experiments that it ran, each as from `quote`.
    solutions: the learner's solutions that it ran, each as from `name_work`.
    dropped: the edits on the page that it did not apply, each as from `name_work`.
    removed: phrases for the streams and programs that no cell of the lesson had added.
    remarks: sentences about what it left out.
    """

    cause: str = ""
    experiments: list[str] = field(default_factory=list)
    solutions: list[str] = field(default_factory=list)
    dropped: list[str] = field(default_factory=list)
    removed: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)
    files: FileReport = field(default_factory=FileReport)


def quote(source: str, original: str = "") -> str:
    """Return, as inline code, the start of a cell's first command; if possible, one that `original` lacks."""
    known = set(original.splitlines())
    lines = [
        line for line in redact(source).splitlines() if re.match(r"\s*(?!import |from |#|%load_ext)\S", line)
    ]
    if source.lstrip().startswith("%%"):
        lines = lines[:1]
    lines = [line for line in lines if line not in known] or lines or [source.strip().partition("\n")[0]]
    line = next((line for line in lines if re.match(r"(\w+ = )?%", line)), lines[0])
    line = _hide_values(line.strip()).replace("`", "'")
    return f"`{line}`" if len(line) <= 50 else f"`{line[:49]}…`"


def _hide_values(line: str) -> str:
    """Return a line without anything that could be a secret. natslab knows that only of its own commands."""
    if re.match(r"(\w+ = )?%%?(nats|js|natslab|writefile) ", line):
        return mask_credentials(line)
    if command := re.match(r"(\w+ = )?[%!]+\s*[\w./-]*", line):
        return line if command[0] == line else f"{command[0]} …"
    return re.sub(r"""['"#].*""", "…", line)


def name_work(cell: LessonCell, source: str) -> str:
    """Return a phrase by which a learner can recognise their edit or solution."""
    if cell.role == "solution":
        return f"your solution {quote(source)}"
    code = {line for line in source.splitlines() if line.strip() and not line.lstrip().startswith("#")}
    if code.issubset(cell.original.splitlines()):  # lines were only removed, commented out or moved
        return f"your edit of {quote(cell.original, source)}"
    line = quote(source, cell.original)
    return f"your edit {line}" if re.search(r"\w", line) else f"your edit of {quote(cell.original)}"


def describe_rewind(plan: Plan, before: History, report: Report) -> str:
    """Return what a rewind has run and dropped; "" if only hidden cells had to catch up.

    `before` is the history that it ended.
    """
    experiments, ran = report.experiments, report.solutions
    if plan.reason == "skipped":
        cells = experiments if len(experiments) < 2 else [pluralize(len(experiments), "earlier cell")]
        sentences = [_list_after("First ran", [*cells, *ran])]
    else:
        undone = [_name_faults(before.pushed)] if before.pushed else []
        if before.click:
            undone.append(f"your click `%{before.click}`")
        if before.added:
            undone.append("the changes made by your own cells")
        sentences = [
            report.cause,
            "Lab rewound.",
            _list_after("Ran", ran),
            _list_after("Undid", undone),
            _list_after("Removed", report.removed),
        ]
    dropped = _list_after("This part runs", [f"without {edit}" for edit in report.dropped])
    return " ".join(filter(None, [*sentences, dropped]))


def _name_faults(commands: list[str]) -> str:
    """Return a phrase for the commands that a teacher has pushed."""
    if len(commands) == 1:
        return f"your teacher's fault `%{commands[0]}`"
    return f"your teacher's {len(commands)} faults, the last of which was `%{commands[-1]}`"


def _list_after(start: str, phrases: list[str]) -> str:
    """Return a sentence that ends with a list; "" if that is empty."""
    return f"{start} {join_names(phrases)}." if phrases else ""


def describe_refusals(subject: str, refusals: list[str]) -> list[str]:
    """Return a sentence about what the fence has kept a cell from, if anything."""
    return [f"natslab cut short {subject}: it would have {', and '.join(refusals)}."] if refusals else []


def describe_files(files: FileReport) -> list[str]:
    """Return sentences about the files that were kept or saved."""
    sentences = []
    if files.kept:
        verb = "differs" if len(files.kept) == 1 else "differ"
        sentences.append(f"Kept {_list_paths(files.kept)}, which {verb} from what the lesson writes.")
    if files.backups:
        sentences.append(f"Replaced files were saved as {_list_paths(files.backups)}.")
    return sentences


def _list_paths(paths: Iterable[object]) -> str:
    return join_names(sorted(f"`{path}`" for path in paths))
