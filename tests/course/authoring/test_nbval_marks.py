"""`store` and `test` obey the same markers, and continue after a damaged notebook."""

from __future__ import annotations

from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook

from tests.kit.terminal import Typed

pytestmark = pytest.mark.slow


def test_store_and_test_obey_the_same_markers(typed: Typed) -> None:
    tags = ["nbval-skip", "skip-execution", "nbval-raises-exception", "raises-exception"]
    cells = [new_code_cell("1 / 0", metadata={"tags": [tag]}) for tag in tags]
    cells += [new_code_cell(f"{comment}\n1 / 0") for comment in ("#NBVAL_SKIP", "## NBVAL_RAISES_EXCEPTION ")]
    cells += [
        new_code_cell("%load_ext natslab"),
        new_code_cell("def f():\n    # BEGIN SOLUTION\n    return 1\n    # END SOLUTION"),
        new_code_cell("%%natslab check one\nassert f() == 1, 'f is wrong'"),
    ]
    nbformat.write(new_notebook(cells=cells), "60-a.ipynb")
    Path("bad.ipynb").write_text("[" * 100_000)
    assert "100 levels" in typed("natslab store bad.ipynb 60-a.ipynb", 1)
    stored = nbformat.read("60-a.ipynb", as_version=4).cells[:6]
    assert [bool(cell.outputs) for cell in stored] == [False, False, True, True, False, True]
    assert [cell.metadata for cell in stored] == [cell.metadata for cell in cells[:6]]
    output = typed("natslab test bad.ipynb 60-a.ipynb --junit all.xml", 1)
    assert "task one, solution: [x]" in output
    assert Path("all.xml").read_text().count("<failure") == 1  # of bad.ipynb


def test_store_and_test_both_hide_a_value_before_a_semicolon(typed: Typed) -> None:
    sources = ["import asyncio", "await asyncio.sleep(0, 'hidden');", "1 + 1;  # hidden", "1 + 2"]
    nbformat.write(new_notebook(cells=[new_code_cell(source) for source in sources]), "60-a.ipynb")
    typed("natslab store 60-a.ipynb")
    stored = nbformat.read("60-a.ipynb", as_version=4).cells
    assert [bool(cell.outputs) for cell in stored] == [False, False, False, True]
    typed("natslab test 60-a.ipynb")


def test_kernel_of_a_test_has_the_users_encoding(typed: Typed, monkeypatch) -> None:
    monkeypatch.delenv("PYTHONIOENCODING", raising=False)
    cell = new_code_cell("import os\nassert 'PYTHONIOENCODING' not in os.environ")
    nbformat.write(new_notebook(cells=[cell]), "60-a.ipynb")
    typed("natslab test 60-a.ipynb")
