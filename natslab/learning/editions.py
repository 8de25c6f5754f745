"""Two editions of one lesson: the author's has the solutions and is the test, the learner's has gaps."""

from __future__ import annotations

import contextlib
import copy
import re
import textwrap
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

from natslab.errors import CommandError
from natslab.learning import grading, marks
from natslab.learning.notebook_file import source_of as source_of
from natslab.learning.notebook_file import tags_of as tags_of

#: The marks of nbgrader, which teachers and its tools know.
BEGIN, END = "### BEGIN SOLUTION", "### END SOLUTION"
GAP = marks.GAP
SHORT = 66  # characters of a line in JupyterLab at 1000 pixels
RECALL = "%natslab recall  # asks again what you missed in other lessons"
WRONG = "wrong"  # the tag of a raw cell that holds a typical wrong solution
AGAIN = "again"  # the tag of a raw cell that holds a bet with other numbers
CHECK = "check"  # the tag of a cell whose asserts test NATS and not the learner

_AUTHORS = {WRONG, AGAIN}  # learners do not get these
_ASKED = re.compile(r"%%natslab (predict|check)[ \t]+(?:--\S+[ \t]+)*([\w-]+)")

_TELLS = re.compile(r"%%natslab (answer|check|proves)\b")  # what is in it is told when it runs


@dataclass(frozen=True)
class Asked:
    """A bet or a task of a lesson."""

    kind: Literal["bet", "task"]
    id: str
    cell: int  # its place among all cells
    about: str  # the question, or the heading above the task


def learners(
    notebook: dict[str, Any], annotate: Callable[[dict[str, Any]], dict[str, Any]] | None = None
) -> dict[str, Any]:
    """Return the lesson with gaps for its solutions, without outputs and what only its author needs.

    `annotate` may add to it once the solutions are gone. Raises CommandError for a bad mark.
    """
    made = copy.deepcopy(notebook)
    made.get("metadata", {}).pop("widgets", None)  # saved widget state holds outputs
    for number, cell in enumerate(made["cells"], 1):
        try:
            if _AUTHORS.isdisjoint(tags_of(cell)):
                marks.hide(cell)
        except CommandError as e:
            raise CommandError(e.what.replace("A cell", f"Cell {number}", 1), e.hint) from None
    made["cells"] = [cell for cell in made["cells"] if _AUTHORS.isdisjoint(tags_of(cell))]
    if annotate is not None:
        made = annotate(made)
    _ask_again(made["cells"])
    for cell in made["cells"]:
        if cell["cell_type"] != "code":
            cell.pop("outputs", None)  # left by a tool that changed the cell's type
            continue
        cell["outputs"], cell["execution_count"] = [], None
        cell["source"] = _in_short_lines(source_of(cell))
        if CHECK in tags_of(cell) or _TELLS.match(cell["source"]):
            cell["metadata"]["jupyter"] = {**cell["metadata"].get("jupyter", {}), "source_hidden": True}
            if cell["source"].startswith("%%natslab proves"):
                # A folded cell shows its first line: there it would answer the bet that stands above it.
                cell["source"] = f"\n{cell['source']}"
    return made


def _in_short_lines(source: str) -> str:
    """The question of a bet as a small window shows it whole; everything else as it is."""
    from natslab.learning import bets

    line, _, body = source.partition("\n")
    if not line.startswith("%%natslab predict"):
        return source
    question, options = bets.parted(body)
    for width in range(SHORT, SHORT - 20, -1):
        short = textwrap.wrap(" ".join(question), width, break_long_words=False, break_on_hyphens=False)
        made = "\n".join([*short, *options])
        if bets.parted(made)[1] == options:  # no line begins as an option does: "5. How many"
            return f"{line}\n{made}"
    return source


def _ask_again(cells: list[dict[str, Any]]) -> None:
    """Let a lesson that asks begin with what was missed in others, once natslab is there."""
    first = next((i for i, cell in enumerate(cells) if "%load_ext natslab" in source_of(cell)), None)
    if first is None:
        return
    number = str(cells[first].get("id", ""))[:2]
    if number != "00" and any(_ASKED.match(source_of(cell)) for cell in cells):  # nothing comes before 00
        cell = {"cell_type": "code", "id": f"{number}-recall", "metadata": {}, "source": RECALL}
        cells.insert(first + 1, cell)


def without_solution(source: str) -> str:
    """The code with a gap in place of each solution. Raises CommandError when the marks do not pair."""
    return marks.without_regions(source)


def solution_in(source: str) -> str:
    """The lines between the marks; "" where there are none."""
    return marks.solution_lines(source)


def bet_of(notebook: dict[str, Any], name: str) -> tuple[str, str, str]:
    """What the cells of a bet say: the question, the answer, and the band of what chance decides."""
    question = answer = band = ""
    for cell in notebook["cells"]:
        line, _, body = source_of(cell).partition("\n")
        if re.match(rf"%%natslab predict\s+{re.escape(name)}\s*$", line):
            question = body
        elif re.match(rf"%%natslab answer\s.*?\b{re.escape(name)}\b", line):
            found = re.search(r"--band[ =](\S+)", line)
            answer, band = body, found[1] if found else ""
    return question, answer, band


def solution_of(notebook: dict[str, Any], task: str) -> str:
    """The author's solution of a task: the last one above its check."""
    above = ""
    for cell in notebook["cells"]:
        source = source_of(cell)
        if cell["cell_type"] == "code":
            asked = _ASKED.match(source)
            if asked and asked[1] == "check" and asked[2] == task:
                return above
            if marks.is_solution(cell):
                above = source if marks.is_whole_solution(cell) else solution_in(source)
    return ""


def asked(notebook: dict[str, Any]) -> list[Asked]:
    """The bets and tasks of a lesson, in order."""
    from natslab.learning import bets

    found, heading = [], ""
    for number, cell in enumerate(notebook["cells"]):
        source = source_of(cell)
        if cell["cell_type"] == "markdown":
            with contextlib.suppress(CommandError):  # `learners` reports it
                source = marks.learner_source(cell)  # a mark looks like a heading
            heading = next(iter(re.findall(r"^#+ (.+)$", source, re.MULTILINE)[-1:]), heading)
        elif one := _ASKED.match(source):
            bet = one[1] == "predict"
            about = bets.read(one[2], source.partition("\n")[2]).text if bet else heading
            found.append(Asked("bet" if bet else "task", one[2], number, about))
    return found


def mark_for_others(notebook: dict[str, Any]) -> None:
    """Say in the metadata of cells what other tools ask: nbgrader, which hold a solution and which check one;
    pages and code hosts, that what only the author needs is nothing to show.
    """
    for cell in notebook["cells"]:
        if not _AUTHORS.isdisjoint(tags_of(cell)):
            cell["metadata"]["raw_mimetype"] = "text/x-python"
    checks = {one.cell: one.id for one in asked(notebook) if one.kind == "task"}
    grading.add_metadata(notebook["cells"], checks)
