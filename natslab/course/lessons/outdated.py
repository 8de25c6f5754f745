"""Compare a learner's copy of a lesson with the current edition, ignoring the learner's own work."""

from __future__ import annotations

import ast
import contextlib
import hashlib
import json
import re
from typing import Any

from natslab.course.lessons import editions, marks, what_if
from natslab.course.lessons.editions import Exercise
from natslab.course.lessons.lesson_cells import ORIGINALS_KEY, list_originals, role_of
from natslab.course.lessons.notebook_file import source_of, tags_of
from natslab.course.lessons.variables import list_bound, list_inputs, parse_statements
from natslab.errors import CommandError

EDITION_KEY = "edition"  # in a copy's metadata `natslab`: the result of `digest_edition`

_CHECK = re.compile(r"\s*%%natslab check[ \t]+(?:--\S+[ \t]+)*([\w-]+)")
_WRITEFILE = re.compile(r"\s*%%writefile +(?:-a +)?(?:\S*/)?(\w+)")


def digest_edition(lesson: dict[str, Any]) -> str:
    """Return a hex digest of all that learners read in an author's edition. Raises CommandError."""
    cells = [
        [cell["cell_type"], marks.learner_source(cell)]
        for cell in lesson["cells"]
        if editions.AUTHOR_TAGS.isdisjoint(tags_of(cell))
    ]
    return hashlib.sha256(json.dumps(cells).encode()).hexdigest()[:16]


def is_outdated(copy: dict[str, Any], lesson: dict[str, Any]) -> bool:
    """Return whether a copy was made from another edition than the author's edition `lesson`.

    A copy without a digest of its edition is judged by the cells that learners do not edit, and by any
    originals that it has. Returns False if `lesson` is malformed.
    """
    metadata = copy["metadata"].get("natslab", {})
    if "lesson" not in metadata:  # an author may have begun the notebook as a copy
        metadata = {}
    try:
        if isinstance(digest := metadata.get(EDITION_KEY), str):
            return digest != digest_edition(lesson)
        fresh = editions.learner_edition(lesson)
    except CommandError:
        return False
    if not _list_fixed(fresh) <= _list_fixed(copy):
        return True
    if isinstance(originals := metadata.get(ORIGINALS_KEY), dict) and originals != list_originals(fresh):
        return True
    # The copy may also have exercises that the lesson has dropped.
    keys = [{(item.kind, item.id) for item in list_exercises(each)} for each in (as_copied(copy), fresh)]
    return keys[0] != keys[1]


def _list_fixed(notebook: dict[str, Any]) -> set[str]:
    """Return the text of the predictions, checks, proofs, measurements and what-if questions, unwrapped."""
    return {
        " ".join(_without_solutions(cell).split())
        for cell in notebook["cells"]
        if what_if.TAG in tags_of(cell) or (cell["cell_type"] == "code" and _is_fixed(cell))
    }


def _is_fixed(cell: dict[str, Any]) -> bool:
    """Return whether a code cell is a prediction, its answer, a check, a proof or a measurement."""
    is_exercise = source_of(cell).lstrip().startswith("%%natslab")
    return role_of(cell) in (("proof", "measure", "passive") if is_exercise else ("measure",))


def _without_solutions(cell: dict[str, Any]) -> str:
    """Return a cell's source without any solution or hidden test, which a copy of an author's file has."""
    with contextlib.suppress(CommandError):
        return marks.without_regions(source_of(cell))
    return source_of(cell)


def as_copied(copy: dict[str, Any]) -> dict[str, Any]:
    """Return a copy without the cells that the learner added, and without edits if it has the originals.

    A lesson's cells have ids that begin with its number. If none has, all cells are kept.
    """
    stored = copy["metadata"].get("natslab", {}).get(ORIGINALS_KEY)
    originals = stored if isinstance(stored, dict) else {}
    cells = [cell for cell in copy["cells"] if re.match(r"\d\d-", cell.get("id", ""))] or copy["cells"]
    restored = [
        {**cell, "source": source} if isinstance(source := originals.get(cell.get("id")), str) else cell
        for cell in cells
    ]
    return {**copy, "cells": restored}


def list_exercises(copy: dict[str, Any]) -> list[Exercise]:
    """Return a copy's predictions and tasks in order, each once, without those the learner made invalid."""
    cells = []
    for cell in copy["cells"]:
        with contextlib.suppress(CommandError):
            editions.find_exercises({"cells": [cell]})
            cells.append(cell)
    exercises: dict[tuple[str, str], Exercise] = {}
    for item in editions.find_exercises({"cells": cells}):
        exercises.setdefault((item.kind, item.id), item)
    return list(exercises.values())


def has_same_task(copy: dict[str, Any], lesson: dict[str, Any], name: str) -> bool:
    """Return whether the solution of a task in the author's edition `lesson` also fits a copy's task.

    That needs the same conditions in the check, the same code around the gap and up to the check, and the
    same definitions of the variables and files that those use. Wording and comments may differ.
    """
    old, new = _list_code_up_to(as_copied(copy), name), _list_code_up_to(lesson, name)
    if not old or not new or _list_steps(source_of(old[-1])) != _list_steps(source_of(new[-1])):
        return False
    start = max((i for i, cell in enumerate(new) if marks.is_solution(cell)), default=len(new) - 1)
    lines = {line.strip() for cell in old for line in source_of(cell).splitlines()}
    for cell in new[start:-1]:
        given = map(str.strip, marks.learner_source(cell).splitlines())
        if not all(line in lines for line in given if line and not line.startswith("#")):
            return False
    steps = {step for cell in old for step in _list_steps(source_of(cell))}
    return _find_dependencies(new[:start], [source_of(cell) for cell in new[start:]]) <= steps


def _list_code_up_to(notebook: dict[str, Any], name: str) -> list[dict[str, Any]]:
    """Return the code cells up to and including the check of the task `name`; [] if there is none."""
    cells = [cell for cell in notebook["cells"] if cell["cell_type"] == "code"]
    for index, cell in enumerate(cells):
        if (match := _CHECK.match(source_of(cell))) and match[1] == name:
            return cells[: index + 1]
    return []


def _list_steps(source: str) -> list[str]:
    """Return a cell's statements in a form that can be compared; its whole text if it is not Python."""
    statements = parse_statements(_without_solutions({"source": source}))
    return [_normalize(node) for node in statements] or [source.strip()]


def _normalize(statement: ast.stmt) -> str:
    """Return a statement's code without comments, and without the messages of asserts, which it removes."""
    for node in ast.walk(statement):
        if isinstance(node, ast.Assert):
            node.msg = None
    return ast.unparse(statement)


def _find_dependencies(cells: list[dict[str, Any]], sources: list[str]) -> set[str]:
    """Return the last steps in `cells` that set the variables and write the files that `sources` use.

    Solutions are left out, because a copy has the learner's.
    """
    variables: dict[str, str] = {}
    files: dict[str, str] = {}  # by name, without the extension
    for cell in cells:
        if marks.is_solution(cell) or role_of(cell) == "passive":
            continue
        source = marks.learner_source(cell)
        if match := _WRITEFILE.match(source):
            files[match[1]] = source.strip()
        for node in parse_statements(source):
            variables |= dict.fromkeys(list_bound(node), _normalize(node))
    text = "\n".join(sources)
    return {variables[name] for name in list_inputs(sources) if name in variables} | {
        step
        for name, step in files.items()
        if re.search(rf"\b(import {name}|from {name}|{name}\.\w+)\b", text)
    }
