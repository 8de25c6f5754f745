"""Move a lesson's long supporting code into files beside the book, which one line loads."""

from __future__ import annotations

import ast
import re
from pathlib import PurePosixPath
from typing import NamedTuple

from natslab.course.lessons.book_mark import SUPPORT
from natslab.course.lessons.variables import parse_statements

MAX_LINES = 15  # of supporting code that stays in its chapter
_WRITEFILE = re.compile(r"%%writefile +(\S+)\n(.*)", re.DOTALL)
_ORIGIN = re.compile(r"from lesson (\d\d)")  # in a label; such a file is named after that lesson
_FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef)


class Moved(NamedTuple):
    """A support file, and the code that takes its cell's place."""

    path: str  # relative to the book
    content: str
    code: str


def move_code(name: str, label: str, code: str, has_outputs: bool, files: dict[str, str]) -> Moved | None:
    """Return the file for a supporting cell with the id `name`; None if the cell stays as it is.

    `files` has the contents of the book's files so far, by path. One with the same content is used again.
    """
    if code.count("\n") < MAX_LINES:
        return None
    if written := _WRITEFILE.fullmatch(code):
        target, content = PurePosixPath(written[1]), f"{written[2]}\n"
        number = origin[1] if (origin := _ORIGIN.search(label)) else name[:2]
        paths = (f"{SUPPORT}/{prefix}{target.name}" for prefix in (f"{number}-", f"{name}-"))
        path = next((path for path in files if files[path] == content), "")
        path = path or next(each for each in paths if each not in files)
        return Moved(path, content, f'shutil.copyfile("{path}", "{target}");')
    if code.startswith("%%") or not (statements := parse_statements(code)):
        return None
    content, rest = code, ""
    if has_outputs or _awaits(statements):  # %run can neither await nor show a cell's last value
        content, rest = _split_functions(code, statements)
        if content.count("\n") < MAX_LINES:
            return None
    path = f"{SUPPORT}/{name}.{'py' if _is_python(content) else 'ipy'}"
    return Moved(path, f"{content}\n", f"%run -i {path}\n{rest}".rstrip())


def _awaits(nodes: list[ast.stmt] | list[ast.AST]) -> bool:
    """Return whether code awaits outside of its functions."""
    kinds = (ast.Await, ast.AsyncFor, ast.AsyncWith)
    return any(
        isinstance(node, kinds) or getattr(node, "is_async", False) or _awaits([*ast.iter_child_nodes(node)])
        for node in nodes
        if not isinstance(node, _FUNCTIONS)
    )


def _split_functions(code: str, statements: list[ast.stmt]) -> tuple[str, str]:
    """Return the functions that can be defined before the rest of a cell runs, and that rest."""
    lines = code.strip().split("\n")
    functions: list[str] = []
    for node in reversed(statements):
        if not isinstance(node, _FUNCTIONS) or node.decorator_list:
            continue
        if not any(isinstance(each, ast.Name) for each in ast.walk(node.args)):  # defaults are read at once
            functions.insert(0, "\n".join(lines[node.lineno - 1 : node.end_lineno]))
            del lines[node.lineno - 1 : node.end_lineno]
    return "\n\n\n".join(functions), re.sub(r"\n{3,}", "\n\n", "\n".join(lines)).strip()


def _is_python(code: str) -> bool:
    """Return whether code has no magics."""
    try:
        ast.parse(code)
    except SyntaxError:
        return False
    return True
