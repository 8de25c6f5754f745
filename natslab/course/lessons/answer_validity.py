"""Decide whether the answer to a prediction, which was written for the original, also fits an edited run."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterable, Sequence

from natslab.course.lessons.variables import list_bound, parse_statements

#: A choice or a calculation, such as `"lost" if n == 3 else "kept"`, foresees only the original's cases.
_INTERPRETING = ast.If, ast.IfExp, ast.Try, ast.Match, ast.BoolOp, ast.BinOp, ast.AugAssign, ast.Dict
_PLURAL = re.compile(r"(\{\} (?:\w+ed )?\w\w+[^\Ws])s\b")  # as in "{} acknowledged messages"
_PLURAL_VERB = re.compile(r"^(\{\} (?:\w+ ){0,2})(were|are)\b")


def fill_sentence(template: str, value: str) -> str:
    """Return an answer's sentence with a value in place of {}; "" if its plural cannot be made to fit."""
    if value == "1":
        template, has_verb = _PLURAL_VERB.subn(lambda m: m[1] + ("is" if m[2] == "are" else "was"), template)
        if _PLURAL.match(template) and not has_verb:
            return ""
        template = _PLURAL.sub(lambda m: re.sub("ie$", "y", m[1]), template)
    return template.replace("{}", value)


def fits_edits(
    expressions: Sequence[str], sentence: str, hidden_code: str, changes: Iterable[tuple[str, str]]
) -> bool:
    """Return whether an answer is still true after these changes, each a cell's old and new source.

    The answer puts the values of `expressions` into `sentence`, and may rely on the Python in `hidden_code`.
    It must only read or count, and use no name or text that a change has removed. Its sentence must not name
    what a change has added either, as "the worker in WEST" does once there are two. After a change that adds
    a step, the answer may be about another step.
    """
    if (code := _trace(expressions, hidden_code)) is None:
        return False
    nodes = [node for tree in code for node in ast.walk(tree)]
    texts = (node.value for node in nodes if isinstance(node, ast.Constant) and isinstance(node.value, str))
    in_code, in_sentence = _list_words(" ".join(texts)), _list_words(sentence)
    variables = {node.id for node in nodes if isinstance(node, ast.Name)}
    for old, new in changes:
        before, after = _list_lines(old), _list_lines(new)
        if len(after) > len(before) or variables & (_list_set(old) - _list_set(new)):
            return False
        removed = _list_words(" ".join(set(before) - set(after)))
        added = _list_words(" ".join(set(after) - set(before)))
        if in_code & (removed - added) or in_sentence & (removed ^ added):
            return False
    return True


def _trace(expressions: Sequence[str], hidden_code: str) -> list[ast.AST] | None:
    """Return the expressions and the hidden statements that they rely on; None if any of them interprets."""
    try:
        code: list[ast.AST] = [ast.parse(each.strip(), mode="eval").body for each in expressions]
        statements = ast.parse(hidden_code).body
    except SyntaxError:
        return None
    for tree in code:  # it grows
        if any(map(_interprets, ast.walk(tree))):
            return None
        names = {node.id for node in ast.walk(tree) if isinstance(node, ast.Name)}
        for statement in [each for each in statements if not names.isdisjoint(list_bound(each))]:
            statements.remove(statement)
            code.append(statement)
    return code or None


def _interprets(node: ast.AST) -> bool:
    """Return whether a node chooses, calculates, or supplies a value of its own."""
    if isinstance(node, ast.Subscript):
        return isinstance(node.value, ast.List | ast.Tuple)
    if isinstance(node, ast.Compare):
        return any(
            isinstance(each, ast.Constant) and not isinstance(each.value, str) for each in node.comparators
        )
    if isinstance(node, ast.Assign):
        return isinstance(node.value, ast.Constant | ast.List)
    return isinstance(node, _INTERPRETING)


def _list_set(source: str) -> set[str]:
    """Return the variables that a cell sets. Without one of them, an earlier cell's value would be read."""
    return {name for statement in parse_statements(source) for name in list_bound(statement)}


def _list_lines(source: str) -> list[str]:
    """Return a cell's lines of code, without comments."""
    lines = (re.sub(r"(^\s*|  )#.*", "", line) for line in source.splitlines())
    return [line for line in lines if line.strip()]


def _list_words(text: str) -> set[str]:
    return set(re.findall(r"\d+|[^\W\d]\w*", text.lower()))
