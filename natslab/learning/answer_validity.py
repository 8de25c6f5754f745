"""Decide whether a prediction's question and answer, written for the original, also fit an edited run."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Sequence

from natslab._util.text import spell_number

_READERS = frozenset(("len", "sum", "min", "max", "round", "int", "list", "set", "sorted", "decode", "view"))
_INTERPRETING = ast.IfExp, ast.BoolOp, ast.BinOp, ast.Compare, ast.JoinedStr, ast.Dict, ast.List


def is_measurement(expressions: Sequence[str], hidden_code: str) -> bool:
    """Return whether expressions only read or count, also in the hidden Python that they rely on.

    A choice or a calculation, such as `"lost" if n == 3 else "kept"`, may assume the original's numbers.
    """
    try:
        pending = [ast.parse(code.strip(), mode="eval").body for code in expressions]
        statements = ast.parse(hidden_code).body
    except SyntaxError:
        return False
    calls = (node.func for tree in pending for node in ast.walk(tree) if isinstance(node, ast.Call))
    if any(ast.unparse(function).rpartition(".")[2] not in _READERS for function in calls):
        return False  # it may wait for a server
    for tree in pending:
        if isinstance(tree, ast.Constant) or any(isinstance(node, _INTERPRETING) for node in ast.walk(tree)):
            return False
        for statement in [s for s in statements if _list_names(s, ast.Store) & _list_names(tree, ast.Load)]:
            if not isinstance(statement, ast.Assign):
                return False
            statements.remove(statement)
            pending.append(statement.value)
    return bool(pending)


def _list_names(tree: ast.AST, use: type[ast.expr_context]) -> set[str]:
    return {node.id for node in ast.walk(tree) if isinstance(node, ast.Name) and isinstance(node.ctx, use)}


def is_outdated(question: str, changes: Iterable[tuple[str, str]]) -> bool:
    """Return whether a change (old source, new source) adds a step, or removes a word of a question."""
    removed: set[str] = set()
    for old, new in changes:
        before, after = set(old.splitlines()), set(new.splitlines())
        if len(new.strip().splitlines()) > len(old.strip().splitlines()):
            return True
        removed |= _list_words("\n".join(before - after)) - _list_words("\n".join(after - before))
    removed |= {spell_number(int(word)) for word in removed if word.isdecimal() and len(word) < 3}
    return not removed.isdisjoint(_list_words(question))


def _list_words(text: str) -> set[str]:
    return set(re.findall(r"\d+|[^\W\d]\w*", re.sub(r"  # .*", "", text).lower()))
