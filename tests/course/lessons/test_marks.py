"""Nothing that nbgrader would hide reaches a learner, and nbgrader gets valid metadata."""

from __future__ import annotations

import copy
import json
import random
import re
from typing import Any

import pytest

from natslab.course.lessons import editions, marks
from natslab.course.lessons.sections import with_minutes
from natslab.errors import CommandError

KINDS = ["SOLUTION", "HIDDEN TESTS", "MARK SCHEME"]
SOLVED = "# BEGIN SOLUTION\nx = 1\n# END SOLUTION"


def cell(source: str, cell_type: str = "code", **nbgrader: Any) -> dict[str, Any]:
    return {"cell_type": cell_type, "source": source, "metadata": {"nbgrader": nbgrader} if nbgrader else {}}


def learners(*cells: dict[str, Any]) -> list[dict[str, Any]]:
    return editions.learner_edition({"cells": list(cells)}, with_minutes)["cells"]


def test_regions_are_hidden_in_any_spelling_and_cell_type() -> None:
    rng = random.Random(1)
    spellings = ["### {}", "#{}", "{}", "\t// {} here", "=== {} ===", "<!-- {} -->", "secret()  # {}"]
    for _ in range(300):
        lines, visible = [], []
        for number in range(rng.randint(1, 4)):
            kind = rng.choice(KINDS)
            begin, end = (rng.choice(spellings).format(f"{word} {kind}") for word in ("BEGIN", "END"))
            visible.append(f"visible{number}")
            lines += [visible[-1], begin, "# secret", end]
        source = rng.choice(["\n", "\r\n"]).join(lines)
        (result,) = learners(cell(source, rng.choice(["code", "markdown", "raw"])))
        assert re.findall(r"visible\d|secret|BEGIN|END|About", result["source"]) == visible


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize(
    "source",
    [
        "BEGIN {0}\nx",
        "x\nEND {0}",
        "BEGIN {0}\nBEGIN {0}\nx\nEND {0}",
        "END {0}\nx\nBEGIN {0}",
        "BEGIN {0} x END {0}",
        "# begin {0}\nx\n# end {0}",
        "# BEGIN_{0}\nx\n# END_{0}",
    ],
)
def test_bad_markers_are_refused_with_their_cell_number(source: str, kind: str) -> None:
    with pytest.raises(CommandError, match="Cell 2 "):
        learners(cell("1"), cell(source.format(kind), "markdown"))


def test_metadata_alone_makes_the_whole_cell_a_solution() -> None:
    cells = [cell("x = 1", solution=True), cell("42", "markdown", solution=True), cell("y", solution=False)]
    assert [c["source"] for c in learners(*cells)] == [marks.GAP, marks.TEXT_GAP, "y"]
    assert editions.find_solution({"cells": [*cells, cell("%%natslab check t")]}, "t") == "x = 1"


def test_attachments_and_widget_state_of_solutions_are_removed() -> None:
    text = cell("![](attachment:a%20b.png)\nBEGIN SOLUTION\n![](attachment:a)\nEND SOLUTION", "markdown")
    text["attachments"] = {"a b.png": {"image/png": "question"}, "a": {"image/png": "secret"}}
    result = json.dumps(
        editions.learner_edition({"cells": [text], "metadata": {"widgets": {"state": "secret"}}})
    )
    assert "question" in result and "secret" not in result


def test_marker_is_not_taken_as_a_task_heading() -> None:
    text = cell("## Your turn\n### BEGIN SOLUTION\n# secret\n### END SOLUTION", "markdown")
    assert editions.find_exercises({"cells": [text, cell("%%natslab check t")]})[0].about == "Your turn"


def test_nbgrader_metadata_is_valid_and_stable() -> None:
    cells = [
        cell(SOLVED),
        cell(SOLVED),
        cell("%%natslab check é"),
        cell(SOLVED, "markdown", grade_id="mine", points=5),
        cell(SOLVED, grade_id="mine"),
        cell("# BEGIN HIDDEN TESTS\n# END HIDDEN TESTS", grade_id="_-solution"),
        cell("BEGIN MARK SCHEME\nEND MARK SCHEME", "markdown"),
    ]
    editions.add_tool_metadata({"cells": cells})
    metadata = [c["metadata"]["nbgrader"] for c in cells]
    assert len({m["grade_id"] for m in metadata}) == len(cells)
    assert all(re.fullmatch(r"[\w-]+", m["grade_id"], re.ASCII) for m in metadata)
    roles = [" ".join(role for role in ("solution", "grade", "task") if m[role]) for m in metadata]
    assert roles == ["solution", "solution", "grade", "solution grade", "solution", "grade", "task"]
    assert (metadata[3]["grade_id"], metadata[3]["points"]) == ("mine", 5)
    before = copy.deepcopy(cells)
    editions.add_tool_metadata({"cells": cells})
    assert cells == before


def test_prose_may_quote_the_markers() -> None:
    sentence = cell("Write between `### BEGIN SOLUTION` and `### END SOLUTION`.", "markdown")
    assert learners(sentence)[0]["source"] == sentence["source"] and not marks.is_solution(sentence)
    region = cell("From `BEGIN SOLUTION`\nsecret\nto `END SOLUTION`", "markdown")
    assert "secret" not in learners(region)[0]["source"]
    for unpaired in ("`### BEGIN SOLUTION`\nsecret", "See `x`. BEGIN SOLUTION\nsecret"):
        with pytest.raises(CommandError):
            learners(cell(unpaired, "markdown"))
