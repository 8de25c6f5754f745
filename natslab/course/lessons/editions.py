"""The two editions of a lesson: the author's has the solutions and is the test, the learner's has gaps."""

from __future__ import annotations

import contextlib
import copy
import re
import textwrap
from collections.abc import Callable
from dataclasses import dataclass
from typing import Any, Literal

from natslab._util import cell_titles
from natslab.course.lessons import grading, marks, what_if
from natslab.course.lessons.lesson_cells import CHECK as CHECK
from natslab.course.lessons.lesson_cells import ORIGINALS_KEY, list_originals
from natslab.course.lessons.notebook_file import source_of as source_of
from natslab.course.lessons.notebook_file import tags_of as tags_of
from natslab.course.lessons.notebook_file import title_of
from natslab.errors import CommandError

#: nbgrader's marks, which teachers and their tools know.
BEGIN, END = "### BEGIN SOLUTION", "### END SOLUTION"
GAP = marks.GAP
MAX_WIDTH = 66  # characters of a line in JupyterLab at 1000 pixels
RECALL = "%natslab recall  # review questions that you got wrong in other lessons"
WRONG = "wrong"  # the tag of a raw cell that holds a typical wrong solution
AGAIN = "again"  # the tag of a raw cell that holds a prediction with other numbers
BOOK_ONLY = "book-only"  # the tag of a raw cell with Markdown that only the book prints
AUTHOR_TAGS = {WRONG, AGAIN, BOOK_ONLY}  # learners do not get these
PREDICTION_KEY = "natslab-prediction"  # where the workbench keeps the guess in a `predict` cell's metadata
KIND_NAMES = {"bet": "prediction", "task": "task"}  # as users read them

_EXERCISE = re.compile(r"%%natslab (predict|check)[ \t]+(?:--\S+[ \t]+)*([\w-]+)")
_STAGE = re.compile(r"%natslab challenge check \S+ --stage ([\w-]+)")

# cells whose source repeats or reveals what their output shows
_COLLAPSED = re.compile(
    r"%%natslab (predict|answer|check|proves)\b|(%natslab (picture|recall)\b.*(\n\s*|\Z))+\Z"
)
_TITLES = {
    "predict": "Prediction: run this cell to see the question",
    "answer": "Result: run this cell after the experiment",
    "check": "Check: tests your solution, and offers hints",
    "proves": "Proof: verifies what the server did",
    "picture": cell_titles.PICTURE,
    "recall": "Review: repeats questions that you missed in other lessons",
}
_MEASUREMENT_TITLE = "Measurement: the cells below need its values"


@dataclass(frozen=True)
class Exercise:
    """A prediction or a task of a lesson."""

    kind: Literal["bet", "task"]
    id: str
    cell: int  # its index among all cells
    about: str  # the question, or the heading above the task
    is_stage: bool = False  # a task that is a stage of a challenge, and has no gap of its own


def learner_edition(
    notebook: dict[str, Any], annotate: Callable[[dict[str, Any]], dict[str, Any]] | None = None
) -> dict[str, Any]:
    """Return a copy of the lesson with gaps for its solutions, without outputs and author-only cells.

    `annotate` may add to it once the solutions are gone. Raises CommandError for a bad mark. It also inserts
    the recall cell, wraps the questions, and collapses the cells whose output replaces their source,
    each below a title. The metadata gets the visible cells' originals, and the what-if questions' controls.
    """
    edition = copy.deepcopy(notebook)
    edition.get("metadata", {}).pop("widgets", None)  # saved widget state holds outputs
    for number, cell in enumerate(edition["cells"], 1):
        try:
            if AUTHOR_TAGS.isdisjoint(tags_of(cell)):
                marks.hide(cell)
        except CommandError as e:
            raise CommandError(e.what.replace("A cell", f"Cell {number}", 1), e.hint) from None
    edition["cells"] = [cell for cell in edition["cells"] if AUTHOR_TAGS.isdisjoint(tags_of(cell))]
    if annotate is not None:
        edition = annotate(edition)
    _insert_recall(edition["cells"])
    for cell in edition["cells"]:
        if cell["cell_type"] != "code":
            cell.pop("outputs", None)  # left by a tool that changed the cell's type
            continue
        cell["outputs"], cell["execution_count"] = [], None
        cell["metadata"].pop(PREDICTION_KEY, None)
        title = _choose_title(cell)
        cell["source"] = cell_titles.add_title(_wrap_question(source_of(cell)), title_of(cell) or title)
        if title:
            cell["metadata"]["jupyter"] = {**cell["metadata"].get("jupyter", {}), "source_hidden": True}
            cell["metadata"]["cellView"] = "form"  # Colab's way to collapse a cell
    what_if.add_controls(edition)
    edition.setdefault("metadata", {}).setdefault("natslab", {})[ORIGINALS_KEY] = list_originals(edition)
    return edition


def label_of(cell: dict[str, Any]) -> str:
    """Return the label that learners see in place of a supporting cell's source; "" for other cells."""
    metadata = cell["metadata"].get("natslab")
    label = metadata.get("label") if isinstance(metadata, dict) else None
    return label if isinstance(label, str) else ""


def _choose_title(cell: dict[str, Any]) -> str:
    """Return the title of a code cell that learners see collapsed; "" for a visible one.

    It never quotes the cell, which could give away an answer.
    """
    if match := _COLLAPSED.match(source_of(cell)):
        is_detailed = match[3] == "picture" and "more-detail" in tags_of(cell)
        return cell_titles.DETAILED_PICTURE if is_detailed else _TITLES[match[1] or match[3]]
    return label_of(cell) or (_MEASUREMENT_TITLE if CHECK in tags_of(cell) else "")


def _wrap_question(source: str) -> str:
    """Return a `predict` cell's source with its question wrapped to MAX_WIDTH; other source unchanged."""
    from natslab.course.lessons import predictions

    line, _, body = source.partition("\n")
    if not line.startswith("%%natslab predict"):
        return source
    question, options = predictions.split_options(body)
    for width in range(MAX_WIDTH, MAX_WIDTH - 20, -1):
        lines = textwrap.wrap(" ".join(question), width, break_long_words=False, break_on_hyphens=False)
        wrapped = "\n".join([*lines, *options])
        if (
            predictions.split_options(wrapped)[1] == options
        ):  # no wrapped line may look like an option: "5. How many"
            return f"{line}\n{wrapped}"
    return source


def _insert_recall(cells: list[dict[str, Any]]) -> None:
    """Insert a `%natslab recall` cell after `%load_ext`, in a lesson with predictions or tasks, except 00.

    It changes `cells` in place, and does nothing if there is no `%load_ext natslab`.
    """
    first = next((i for i, cell in enumerate(cells) if "%load_ext natslab" in source_of(cell)), None)
    if first is None:
        return
    number = str(cells[first].get("id", ""))[:2]
    if number != "00" and any(_EXERCISE.match(source_of(cell)) for cell in cells):  # nothing comes before 00
        cell = {"cell_type": "code", "id": f"{number}-recall", "metadata": {}, "source": RECALL}
        cells.insert(first + 1, cell)


def find_prediction(notebook: dict[str, Any], name: str) -> tuple[str, str, str]:
    """Return the question body, answer body and `--band` of the prediction `name`; each "" if missing."""
    question = answer = band = ""
    for cell in notebook["cells"]:
        line, _, body = source_of(cell).partition("\n")
        if re.match(rf"%%natslab predict\s+{re.escape(name)}\s*$", line):
            question = body
        elif re.match(rf"%%natslab answer\s.*?\b{re.escape(name)}\b", line):
            match = re.search(r"--band[ =](\S+)", line)
            answer, band = body, match[1] if match else ""
    return question, answer, band


def find_solution(notebook: dict[str, Any], task: str) -> str:
    """Return the author's solution of a task, which is the last one above its check; "" if there is none."""
    solution = ""
    for cell in notebook["cells"]:
        source = source_of(cell)
        if cell["cell_type"] == "code":
            match = _EXERCISE.match(source)
            if match and match[1] == "check" and match[2] == task:
                return solution
            if marks.is_solution(cell):
                solution = source if marks.is_whole_solution(cell) else marks.solution_lines(source)
    return ""


def find_exercises(notebook: dict[str, Any]) -> list[Exercise]:
    """Return the predictions and tasks of a lesson, in order."""
    from natslab.course.lessons import predictions

    exercises, heading = [], ""
    for number, cell in enumerate(notebook["cells"]):
        source = source_of(cell)
        if cell["cell_type"] == "markdown":
            with contextlib.suppress(CommandError):  # `learner_edition` reports it
                source = marks.learner_source(cell)  # a mark looks like a heading
            heading = next(iter(re.findall(r"^#+ (.+)$", source, re.MULTILINE)[-1:]), heading)
        elif match := _EXERCISE.match(source):
            is_prediction = match[1] == "predict"
            about = (
                predictions.parse_prediction(match[2], source.partition("\n")[2]).text
                if is_prediction
                else heading
            )
            exercises.append(Exercise("bet" if is_prediction else "task", match[2], number, about))
        elif match := _STAGE.match(source):
            exercises.append(Exercise("task", match[1], number, heading, is_stage=True))
    return exercises


def add_tool_metadata(notebook: dict[str, Any]) -> None:
    """Add cell metadata for other tools, in place.

    nbgrader gets the roles of solutions and checks. Author-only raw cells get a MIME type that exported pages
    and code hosts do not show.
    """
    for cell in notebook["cells"]:
        if not AUTHOR_TAGS.isdisjoint(tags_of(cell)):
            cell["metadata"]["raw_mimetype"] = "text/x-python"
    checks = {exercise.cell: exercise.id for exercise in find_exercises(notebook) if exercise.kind == "task"}
    grading.add_metadata(notebook["cells"], checks)
