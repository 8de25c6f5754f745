"""Follow docs/your-own-lesson.md, from `natslab new` to a learner who requests the solution."""

from __future__ import annotations

from pathlib import Path
from xml.etree import ElementTree

import nbformat
import pytest

from natslab.course.authoring import execute, outputs
from natslab.course.lessons import again, progress
from tests.kit.terminal import Typed
from tests.kit.wording import mentions
from tests.manual import ROOT, blocks, run

pytestmark = pytest.mark.slow

PAGE = ROOT / "docs" / "your-own-lesson.md"


def test_documented_example_lesson_works_end_to_end(typed: Typed, monkeypatch: pytest.MonkeyPatch) -> None:
    new, *sources, store_and_test, hand_out, _review, _peers = (block.strip() for block in blocks(PAGE))
    assert mentions(typed(new), "30-authentication.ipynb")
    path = Path("30-parking-garage.ipynb")
    book = execute.read_notebook(path)
    sources.insert(4, *blocks(PAGE, "markdown"))
    for cell, source in zip(book.cells[2:-1], sources, strict=True):
        cell.source = source
    book.cells[5] = nbformat.v4.new_code_cell(book.cells[5].source)  # as Jupyter adds one
    outputs.write_notebook(path, book)
    _, tested = map(typed, store_and_test.splitlines())
    assert "wrong solution: [/] not yet: the guard also receives" in tested
    proof = execute.read_notebook(path).cells[5]
    assert proof.id.startswith("30-") and proof.metadata.tags == ["check"] and proof.outputs
    typed(hand_out)

    path.unlink()
    copy = Path("workshop").rename("laptop").absolute() / path.name
    assert "garage.north.*" not in copy.read_text(encoding="utf-8")
    monkeypatch.setenv("JPY_SESSION_NAME", str(copy))
    mine = execute.read_notebook(copy)
    mine.cells[-3].source = sources[5]
    asks = ["hint guard", "solution guard", "progress", "lesson 30 --start-over"]
    mine.cells += [nbformat.v4.new_code_cell(f"%natslab {ask}") for ask in asks]
    outputs.run_cells(copy.name, mine, 60)
    hint, solution, counted, over = (str(cell.outputs) for cell in mine.cells[-4:])
    assert "Which token" in hint and "garage.north.*" in solution
    assert mentions(counted, "3 lessons", 1) and mentions(over, 30) and "ename" not in over
    assert [note.about for note in progress.read_records(copy.parent)] == ["Your turn: the guard"]


def test_documented_review_question_gets_its_answer_from_the_server(tmp_path: Path) -> None:
    _, predict, _, answer, *_, review, _peers = (block.strip() for block in blocks(PAGE))
    cells = [
        nbformat.v4.new_code_cell(predict),
        nbformat.v4.new_code_cell(answer),
        nbformat.v4.new_raw_cell(review, metadata={"tags": ["again"]}),
    ]
    _, variant, *_ = again.questions({"cells": cells}, "sign")
    done = run(
        ["%load_ext natslab\n%natslab up\nimport natslab\nlab = natslab.current()", variant.cell], tmp_path
    )
    assert done.cells[-1].outputs[-1].data["text/plain"] == variant.prediction.options[1] == "3"


def test_jetstream_task_is_tried_afresh_and_review_questions_run(typed: Typed) -> None:
    code, raw = nbformat.v4.new_code_cell, nbformat.v4.new_raw_cell
    add = "%js stream add CARS --subjects cars --defaults"
    cells = [
        code("%load_ext natslab\n%natslab up"),
        code(f"### BEGIN SOLUTION\n{add} --max-msgs 2\n### END SOLUTION"),
        raw(f"{add}\n1 / 0", metadata={"tags": ["wrong"]}),
        code(
            "%%natslab check cars\nname = 'CARS'\ninfo = %js stream info {=name}\n"
            "assert info.json()['config']['max_msgs'] == 2, 'no limit'"
        ),
    ]
    for name, answer in {"good": "open('x', 'w').close()\nn / 1", "typo": "misspelt", "other": "9"}.items():
        cells.append(code(f"%%natslab predict {name}\nHow many?\n- 1\n- 2"))
        source = f"{name}: for n in 3,\nHow many?\n- 1\n- {{n}}\n---\n{answer}"
        cells.append(raw(source, metadata={"tags": ["again"]}))
    cells.append(raw("unknown: for n in 3, 4", metadata={"tags": ["again"]}))
    nbformat.write(nbformat.v4.new_notebook(cells=cells), "70-cars.ipynb")
    output = typed("natslab test 70-cars.ipynb --junit out.xml", 1)
    failed = [case.get("name").split()[-1] for case in ElementTree.parse("out.xml").findall(".//failure/..")]
    assert failed == ["typo", "other", "unknown"], output
    assert mentions(output, "no limit", "ZeroDivisionError", "[x]", "NameError", "misspelt")
    assert not Path("x").exists()


@pytest.mark.soak
def test_skeleton_fails_if_check_accepts_a_wrong_solution(typed: Typed) -> None:
    typed("natslab new 60-a")
    typed("natslab test 60-a.ipynb")
    path = Path("60-a.ipynb")
    path.write_bytes(path.read_bytes().replace(b"fan.count > 0", b"fan.count >= 0"))
    assert "accepts the wrong solution" in typed("natslab test 60-a.ipynb --junit out.xml", 1)
    assert "<failure" in Path("out.xml").read_text(encoding="utf-8")


def test_a_lesson_that_fails_is_not_stored(typed: Typed) -> None:
    path = Path("60-a.ipynb")
    outputs.write_notebook(path, nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell("1/0")]))
    before = path.read_bytes()
    assert "the cell `1/0` failed: ZeroDivisionError" in typed(f"natslab store {path}", 1)
    assert path.read_bytes() == before
