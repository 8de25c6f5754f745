"""Find the variables that a notebook's cells read and set, without running them."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from typing import Any

from natslab.course.lessons.editions import CHECK, label_of, source_of, tags_of

_MAGIC = re.compile(r"^([ \t]*(?:[\w*,. ()\[\]]+ = )?(?:await )?)([%!](?![ =]).*)$", re.MULTILINE)
_NOT_PYTHON = re.compile(r"\s*%%(?!natslab (check|proves)\b)")
_EXPRESSION = re.compile(r"\{=([^}]*)")
_NAME = re.compile(r"(?<![\w.'\"])[A-Za-z_]\w*")
_CODE_IN_TEXT = re.compile(r"`+[^`]+`+")
_SCOPES = (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef, ast.Lambda, ast.comprehension)


def parse_statements(source: str) -> list[ast.stmt]:
    """Return a cell's top-level statements, with each magic as a string; [] if the cell is not Python."""
    if _NOT_PYTHON.match(source):
        return []
    for code in (source, _MAGIC.sub(lambda match: f"{match[1]}{match[2]!r}", source)):
        try:
            return ast.parse(code.strip()).body
        except (SyntaxError, ValueError, RecursionError):
            continue
    return []


def list_bound(node: ast.AST) -> Iterator[str]:
    """Yield the notebook's variables that a statement assigns, defines or imports."""
    if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store):
        yield node.id
    elif isinstance(node, ast.alias):
        yield node.asname or node.name.partition(".")[0]
    elif isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
        yield node.name
    if not isinstance(node, _SCOPES):
        for child in ast.iter_child_nodes(node):
            yield from list_bound(child)


def list_inputs(sources: list[str]) -> set[str]:
    """Return the variables that consecutive cells read before they set them, also in a magic's `{=…}`."""
    inputs: set[str] = set()
    bound: set[str] = set()
    for source in sources:
        for expression in _EXPRESSION.findall(source):
            inputs |= set(_NAME.findall(expression)) - bound
        for statement in parse_statements(source):
            names = [node for node in ast.walk(statement) if isinstance(node, ast.Name)]
            local = {name.id for name in names if isinstance(name.ctx, ast.Store)}
            local |= {node.arg for node in ast.walk(statement) if isinstance(node, ast.arg)}
            inputs |= {name.id for name in names} - local - bound
            bound.update(list_bound(statement))
    return inputs


def binds(source: str, name: str) -> bool:
    """Return whether a cell assigns, defines or imports the variable `name` outside of any function."""
    return name in source and any(name in list_bound(node) for node in parse_statements(source))


def is_hidden_variable(lesson: dict[str, Any], name: str) -> bool:
    """Return whether a lesson's collapsed cells set a variable, and none of its visible code mentions it."""
    word, is_set = re.compile(rf"\b{re.escape(name)}\b"), False
    for cell in lesson["cells"]:
        source = source_of(cell)
        if cell["cell_type"] == "raw" or not word.search(source):
            continue
        if cell["cell_type"] == "markdown":
            if any(map(word.search, _CODE_IN_TEXT.findall(source))):
                return False
        elif CHECK in tags_of(cell) or label_of(cell) or source.lstrip().startswith("%%natslab"):
            nodes = (node for statement in parse_statements(source) for node in ast.walk(statement))
            is_global = any(isinstance(node, ast.Global) and name in node.names for node in nodes)
            is_set = is_set or is_global or binds(source, name)
        else:
            return False
    return is_set
