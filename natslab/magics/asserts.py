"""Messages for failed bare `assert` statements in cells, with the values that were compared.

The operands are evaluated again for this, but only after a failure and only if they have no side effects.
Generated code calls `why` and `found` by name.
"""

from __future__ import annotations

import ast
from collections.abc import Callable
from typing import Any, Literal

from natslab._util.missing_packages import suggest_installation

_MAX_LENGTH = 200  # characters of the expression, and of each value
_PURE_BUILTINS = set("abs all any dict len list max min repr round set sorted str sum tuple type".split())


class AssertExplainer(ast.NodeTransformer):
    """An AST transformer that adds a message to each `assert` that has none."""

    def visit_Assert(self, node: ast.Assert) -> ast.Assert:
        """Give the node a message that is computed on failure, unless it has one, and return the node."""
        if node.msg is None:
            node.msg = message_call(node, "why")
        return node


def message_call(node: ast.Assert, function: Literal["why", "found"]) -> ast.expr:
    """Return the AST of a call to `function`, `why` or `found`, that builds an assert's message."""
    module = ast.Call(
        ast.Name("__import__", ast.Load()),
        [ast.Constant(__name__)],
        [ast.keyword("fromlist", ast.List([ast.Constant(function)], ast.Load()))],
    )
    operands = [
        ast.Tuple([ast.Constant(ast.unparse(operand)), _as_lambda(operand)], ast.Load())
        for operand in _operands(node.test)
    ]
    keywords = [] if node.msg is None else [ast.keyword("assert_message", node.msg)]
    call = ast.Call(
        ast.Attribute(module, function, ast.Load()),
        [ast.Constant(ast.unparse(node.test)), *operands],
        keywords,
    )
    return ast.fix_missing_locations(ast.copy_location(call, node.test))


def why(test: str, *operands: tuple[str, Callable[[], Any]]) -> str:
    """Return a failed assert's message from `found`, followed by advice to install or to restart."""
    message = found(test, *operands)
    if advice := suggest_installation(message):
        return f"{message} {advice}"
    return f"{message} If an earlier cell was run twice or skipped, restart the kernel and run all cells."


def found(test: str, *operands: tuple[str, Callable[[], Any]], assert_message: object = "") -> str:
    """Return a sentence with the failed expression `test` and the values of its operands.

    Each operand is its source and a function that evaluates it; one that raises is left out.
    `assert_message` is the assert's own message.
    """
    values = []
    for text, value in operands:
        try:
            values.append(f"{_truncate(text)} is {_truncate(repr(value()))}")
        except Exception:
            continue
    remark = f" ({assert_message})" if assert_message else ""
    if not values:
        return f"This assertion failed: {_truncate(test)}{remark}."
    return f"Expected {_truncate(test)}{remark}, but {' and '.join(values)}."


def _truncate(text: str) -> str:
    """Return `text` cut to _MAX_LENGTH characters, ending in an ellipsis if it was longer."""
    return text if len(text) <= _MAX_LENGTH else text[: _MAX_LENGTH - 1] + "…"


def _as_lambda(node: ast.expr) -> ast.Lambda:
    """Return the AST of `lambda: <node>`."""
    no_arguments = ast.arguments(posonlyargs=[], args=[], kwonlyargs=[], kw_defaults=[], defaults=[])
    return ast.Lambda(no_arguments, node)


def _operands(test: ast.expr) -> list[ast.expr]:
    """Return the operands of the comparisons in `test`, except constants and those with side effects.

    Only a comparison, or an `and` or `or` of comparisons, has any; other tests give [].
    """
    if isinstance(test, ast.BoolOp):
        return [operand for part in test.values for operand in _operands(part)]
    if not isinstance(test, ast.Compare):
        return []
    return [
        operand
        for operand in (test.left, *test.comparators)
        if any(isinstance(n, ast.Name) for n in ast.walk(operand)) and all(map(_is_pure, ast.walk(operand)))
    ]


def _is_pure(node: ast.AST) -> bool:
    """Return whether an AST node itself is safe to evaluate again: no await, yield, `:=` or unknown call."""
    if isinstance(node, ast.Call):
        return isinstance(node.func, ast.Name) and node.func.id in _PURE_BUILTINS
    return not isinstance(node, (ast.Await, ast.NamedExpr, ast.Yield, ast.YieldFrom))
