"""A bare assert in a cell reports the expression and the values that failed."""

from __future__ import annotations

import ast

import pytest

from natslab.magics.asserts import AssertExplainer
from tests.kit.wording import mentions


def failure_message(cell: str) -> str:
    tree = AssertExplainer().visit(ast.parse(cell))
    with pytest.raises(AssertionError) as e:
        exec(compile(tree, "cell", "exec"), {})
    return str(e.value).partition(" If a cell above")[0]


@pytest.mark.parametrize(
    ("cell", "facts"),
    [
        pytest.param("x = 4\nassert x == 3", ["x == 3", 4], id="variable"),
        pytest.param("x = [2]\nassert len(x) > 1 and x", ["len(x) > 1 and x"], id="call"),
        pytest.param("def f(y):\n  assert y > 3\nf(2)", ["y > 3", 2], id="local variable"),
        pytest.param("assert False", ["False"], id="constant"),
        pytest.param("x = 1\nassert x == 2, 'why'", ["why"], id="own message"),
    ],
)
def test_failed_assert_shows_its_values(cell: str, facts: list[object], snapshot) -> None:
    assert mentions(failure_message(cell), *facts)
    assert failure_message(cell) == snapshot


def test_expression_with_side_effects_is_not_reevaluated() -> None:
    message = failure_message("x = iter([1, 2])\nassert next(x) == 3")
    assert mentions(message, "next(x) == 3") and not mentions(message, 1) and not mentions(message, 2)
