"""Reads the commands of other programs from the lessons, so that the tests run what a learner sees."""

import json
import re

from tests.kit.checkout import ROOT


def read_cell(identifier: str) -> str:
    """Return the source of the cell with this id, which begins with its lesson's number."""
    (path,) = (ROOT / "natslab/notebooks").glob(f"{identifier[:2]}-*.ipynb")
    (cell,) = (cell for cell in json.loads(path.read_bytes())["cells"] if cell["id"] == identifier)
    return "".join(cell["source"])


def find_quoted(identifier: str, program: str) -> list[str]:
    """Return the program's command lines that a Markdown cell has in backticks."""
    return re.findall(rf"`({program} [^`]+)`", read_cell(identifier))


def find_commented(identifier: str, program: str) -> list[str]:
    """Return the program's command lines in a code cell's comments, without remarks in parentheses."""
    comments = re.findall(rf"(?m)^ *# ({program} [^\n]+?)(?: +\(\w[^\n]*\))?$", read_cell(identifier))
    return [line for comment in comments for line in comment.split("; ")]
