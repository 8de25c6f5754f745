"""Choose the proofs and measurements that the book shows, so that it uses no name before defining it."""

from __future__ import annotations

import ast
import re
from typing import Any

from natslab.course.lessons import marks
from natslab.course.lessons.lesson_cells import CHECK
from natslab.course.lessons.notebook_file import source_of, tags_of
from natslab.course.lessons.variables import list_bound, list_inputs, parse_statements

MAX_PROOF_LINES = 10  # with those of the measurements that it needs
LAB = "lab = natslab.current()"
_EXERCISE = re.compile(r"%%natslab (predict|answer|check|proves)\b")
#: Code that reads natslab's recording, which tells a reader nothing about NATS.
_MACHINERY = re.compile(r"\.tape\b|\.view\(|%natslab view\b|natslab\.events|\bSkipTest\b|\bfrom natslab\.")
_DEFINITIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)


def find_role(cell: dict[str, Any]) -> str:
    """Return the verb of a code cell's exercise magic, or else "measure" or "code"; "" for other cells."""
    if cell["cell_type"] != "code":
        return ""
    if magic := _EXERCISE.match(source_of(cell)):
        return magic[1]
    return "measure" if CHECK in tags_of(cell) and not marks.is_solution(cell) else "code"


def read_code(cell: dict[str, Any]) -> str:
    """Return a code cell's source without the first line of a proof, and without solution markers."""
    lines = source_of(cell).split("\n")[find_role(cell) == "proves" :]
    return "\n".join(line for line in lines if not re.search(f"(BEGIN|END) {marks.SOLUTION}", line))


def _read_choice(cell: dict[str, Any]) -> bool | None:
    """Return the author's decision whether the book shows a cell; None if there is none."""
    choice = cell["metadata"].get("natslab", {}).get("book")
    return choice if isinstance(choice, bool) else None


class Selection:
    """The code cells of a lesson that its chapter shows.

    Attributes
    ----------
    shown: their indexes. A hidden cell is among them if visible code needs it, or if it is a short proof.
    borrowed: for each of them, the imports and the `lab` that it takes from cells which are left out.
    """

    def __init__(self, cells: list[dict[str, Any]]) -> None:
        roles = {
            i: role
            for i, cell in enumerate(cells)
            if (role := find_role(cell)) in ("code", "measure", "proves")
        }
        self._code = {i: read_code(cells[i]) for i in roles}
        self._binders: dict[str, list[tuple[int, ast.stmt]]] = {}
        for i, code in self._code.items():
            for statement in parse_statements(code):
                for name in list_bound(statement):
                    self._binders.setdefault(name, []).append((i, statement))
        choices = {i: _read_choice(cells[i]) for i in roles}
        self.shown = {i for i in roles if choices[i] or (choices[i] is None and roles[i] == "code")}
        for i in sorted(self.shown):
            self.shown |= self._find_needed(i)
        for i in (i for i in roles if roles[i] == "proves" and choices[i] is None):
            needed = {i} | self._find_needed(i)
            code = "\n".join(self._code[each] for each in needed - self.shown)
            is_short = sum(bool(line.strip()) for line in code.split("\n")) <= MAX_PROOF_LINES
            if (
                is_short
                and not _MACHINERY.search(code)
                and all(choices[each] is not False for each in needed)
            ):
                self.shown |= needed
        self.borrowed = self._find_borrowed()

    def _resolve(self, index: int) -> list[tuple[str, int, ast.stmt]]:
        """Return the names that a cell reads, also in the functions that it calls, and where each was set."""
        pending, found = sorted(_list_inputs(self._code[index])), {}
        while pending:
            name = pending.pop()
            earlier = [each for each in self._binders.get(name, []) if each[0] < index]
            if earlier and name not in found:
                found[name] = (name, *earlier[-1])
                if isinstance(statement := earlier[-1][1], _DEFINITIONS) or _is_lab(statement):
                    pending += sorted(list_inputs([ast.unparse(statement)]))
        return list(found.values())

    def _find_needed(self, index: int) -> set[int]:
        """Return the hidden cells without which a cell cannot run."""
        binders = {i for _, i, statement in self._resolve(index) if not _can_move(statement)} - self.shown
        return binders.union(*map(self._find_needed, binders))

    def _find_borrowed(self) -> dict[int, list[str]]:
        borrowed: dict[int, list[str]] = {}
        taken: set[tuple[str, int]] = set()  # `lab` is set again for each new lab
        for index in sorted(self.shown):
            lines = []
            for name, i, statement in self._resolve(index):
                line = _format_import(name, statement) or LAB
                is_known = any(
                    j < index and j in self.shown and _format_import(name, other) == line
                    for j, other in self._binders[name]
                )
                if i not in self.shown and not is_known and (key := (line, i * (line == LAB))) not in taken:
                    taken.add(key)
                    lines.append(line)
            borrowed[index] = sorted(lines, key=lambda line: (line == LAB, line.startswith("from"), line))
        return borrowed


def _list_inputs(code: str) -> set[str]:
    """Return the names that a cell needs. One that it sets, and reads only in a magic, is its own."""
    nodes = [node for statement in parse_statements(code) for node in ast.walk(statement)]
    own = {node.id for node in nodes if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}
    own |= {node.arg for node in nodes if isinstance(node, ast.arg)}
    return (list_inputs([code]) - own) | list_inputs([code.replace("{=", "{")])


def _is_lab(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Assign) and ast.unparse(statement) == LAB


def _can_move(statement: ast.stmt) -> bool:
    return isinstance(statement, ast.Import | ast.ImportFrom) or _is_lab(statement)


def _format_import(name: str, statement: ast.stmt) -> str:
    """Return the part of an import that binds `name`; "" for any other statement."""
    if not isinstance(statement, ast.Import | ast.ImportFrom):
        return ""
    aliases = ", ".join(ast.unparse(each) for each in statement.names if name in list_bound(each))
    origin = f"from {statement.module} " if isinstance(statement, ast.ImportFrom) else ""
    return f"{origin}import {aliases}"
