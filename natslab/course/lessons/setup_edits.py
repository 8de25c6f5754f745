"""Decide whether an edit changes a lesson's set-up, and so outlives its section.

This reads the code without running it. An edit that it does not recognise ends with its section.
"""

from __future__ import annotations

import ast
import functools
import re
from dataclasses import dataclass

from natslab.course.lessons.lesson_cells import LessonCell
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.variables import list_bound, list_inputs, parse_statements

#: Code that configures the servers, writes a file or sets the environment. Any later cell may depend on it.
_CONFIGURES = re.compile(
    r"%natslab (up|leaf|super|conf|instrument)\b|%env "
    r"|\.(configure|write_text|write_bytes)\(|\benviron\[[^]]*] = "
)
_FILE_MAGIC = re.compile(r"\s*%%(?!(nats|js|natslab)\b)")  # `%%writefile`, or a lesson's own variant
_DECLARES = re.compile(
    r"%(nats|js|natslab) \w+ (add|create)\b|\.(add_(stream|consumer)|create_(key_value|object_store))\("
)
_STORES = re.compile(
    r"%js pub\b|%(nats|js) \w+ put\b|%nats pub\b.* (-J|--jetstream)\b"
    r"|\b(js|jetstream\(\))\.publish\(|\bawait \w+\.(put|create|update)\([^,]+,"
)
_KEEPS_RUNNING = re.compile(r"(cb|handler)=|\bcreate_task\(")
_ACTS = re.compile(r"\bawait |= ['\"][%!]")
_CONDITION = re.compile(r"\A\s*%%natslab needs.*")
_VERDICT = re.compile(r"\s*%%natslab (proves|answer|check)\b")


@dataclass(frozen=True)
class _Statement:
    """A top-level statement. A definition binds a function, a class or a value, without acting on the lab."""

    code: str
    reads: frozenset[str]
    binds: frozenset[str] = frozenset()
    is_definition: bool = False


@functools.lru_cache(maxsize=512)
def _split(source: str) -> tuple[_Statement, ...]:
    """Return a cell's statements. A cell that is not Python is a single one."""
    statements = []
    for node in parse_statements(_CONDITION.sub("", source)):
        code = ast.unparse(node)
        is_value = isinstance(node, ast.Assign | ast.AnnAssign) and not _ACTS.search(code)
        is_definition = is_value or isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef)
        reads, binds = frozenset(list_inputs([code])), frozenset(list_bound(node))
        statements.append(_Statement(code, reads, binds, is_definition))
    return tuple(statements) or (_Statement(source, frozenset(list_inputs([source]))),)


def reaches(lesson: LessonCopy, cell: LessonCell, source: str, target: LessonCell) -> bool:
    """Return whether `source`, an edit of `cell`, is set-up for `target`, which is in a later section."""
    way = lesson.find_needed(target)
    if cell not in way or _belongs_to_task(lesson, target):
        return False
    changed = set(_split(source)) ^ set(_split(cell.original))
    if _FILE_MAGIC.match(cell.original) or any(_CONFIGURES.search(each.code) for each in changed):
        return True
    # Elsewhere, a stream's settings and messages are what the section's own experiment is about.
    is_lasting = any(_DECLARES.search(each.code) or _STORES.search(each.code) for each in changed)
    if is_lasting and not _list_verdicts(lesson, cell.section):
        return True
    rest = [c for c in lesson.cells.values() if c.section == target.section and c.index >= target.index]
    return _is_used_later(cell, source, changed, [*way[way.index(cell) :], *rest])


def _is_used_later(edited: LessonCell, source: str, changed: set[_Statement], way: list[LessonCell]) -> bool:
    """Return whether a changed definition acts beyond its section, also through another definition."""
    names = {name for each in changed if each.is_definition for name in each.binds}
    for cell in way:
        for statement in _split(source if cell == edited else cell.original):
            if names.isdisjoint(statement.reads):
                if cell != edited:
                    names -= statement.binds
            elif cell.section != edited.section or _has_lasting_effect(statement):
                return True
            elif statement.is_definition:
                names |= statement.binds
    return False


def _has_lasting_effect(statement: _Statement) -> bool:
    """Return whether a statement configures the lab, or starts a callback or a task."""
    return bool(_CONFIGURES.search(statement.code) or _KEEPS_RUNNING.search(statement.code))


def _list_verdicts(lesson: LessonCopy, section: int, start: int = 0) -> list[str]:
    """Return "proves", "answer" or "check" for each such cell of a section, from the index `start` on."""
    cells = (cell for cell in lesson.cells.values() if cell.section == section and cell.index >= start)
    return [match[1] for cell in cells if (match := _VERDICT.match(cell.original))]


def _belongs_to_task(lesson: LessonCopy, cell: LessonCell) -> bool:
    """Return whether a cell leads to a task's check, whose verdict holds only for the lesson's own set-up."""
    return cell.role == "solution" or _list_verdicts(lesson, cell.section, cell.index)[:1] == ["check"]
