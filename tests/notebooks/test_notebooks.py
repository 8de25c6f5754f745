"""The structure of every lesson; `make lessons` runs them."""

from __future__ import annotations

import re
import subprocess
import sys
from collections import Counter
from functools import cache
from itertools import pairwise
from pathlib import Path

import nbformat
import pytest

from natslab.course.lessons import editions, outline
from natslab.course.lessons.lessons import catalogue
from natslab.course.lessons.marks import solution_lines
from natslab.course.lessons.sections import sections
from tests.kit.checkout import ROOT

LESSONS = sorted((Path(__file__).parents[2] / "natslab/notebooks").glob("*.ipynb"))
#: A capstone has stages instead of predictions, proofs and pictures; see tests/course/challenges.
GUIDED = [path for path in LESSONS if "-capstone-" not in path.name]


@cache
def read(path: Path) -> nbformat.NotebookNode:
    return nbformat.read(path, as_version=4)


def outputs(notebook: nbformat.NotebookNode, but: str = "") -> list[nbformat.NotebookNode]:
    """Return the outputs of all code cells, except those of cells tagged `but`."""
    cells = (c for c in notebook.cells if c.cell_type == "code" and but not in c.metadata.get("tags", []))
    return [output for cell in cells for output in cell.outputs]


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_a_lesson_is_stored_without_errors(path: Path) -> None:
    # `natslab test` compares each run with these outputs.
    for output in outputs(read(path), but="raises-exception"):
        assert output.output_type != "error", output.ename
        if output.output_type == "stream" and output.name == "stderr":
            assert "UsageError" not in output.text, output.text
            assert "Traceback" not in output.text, output.text


@pytest.mark.parametrize("path", GUIDED, ids=lambda p: p.stem)
def test_a_lesson_is_stored_with_its_pictures(path: Path) -> None:
    notebook = nbformat.read(ROOT / "notebooks" / path.name, as_version=4)
    pictures = [o for o in outputs(notebook) if "image/svg+xml" in o.get("data", {})]
    asked = sum(
        line.startswith(("%natslab picture", "metrics.dashboard()"))
        for cell in notebook.cells
        if cell.cell_type == "code"
        for line in cell.source.splitlines()
    )
    asked += sum(
        bool(re.search(r"explore[( ]", c.source))
        and any("image/svg+xml" in o.get("data", {}) for o in c.get("outputs", []))
        for c in notebook.cells
    )
    assert len(pictures) == asked > 0
    for picture in pictures:
        assert picture.data["image/svg+xml"].startswith('<svg class="natslab')
        assert picture.data["text/plain"].startswith("[")
        assert len(picture.data["image/svg+xml"]) <= 60_000
        assert "image/png" not in picture.data, "a PNG copy makes the lesson five times as large"
    widgets = [
        o for o in outputs(notebook) if "application/vnd.jupyter.widget-view+json" in o.get("data", {})
    ]
    assert widgets == [], "a stored widget is blank without its kernel"


@pytest.mark.parametrize("path", GUIDED, ids=lambda p: p.stem)
def test_lesson_has_predictions_and_checks(path: Path) -> None:
    notebook = read(path)
    text = "\n".join(c.source for c in notebook.cells if c.cell_type == "markdown")
    assert text.count("<details>") == text.count("</details>")
    assert text.count("Before you run it") + sum("%%natslab predict" in c.source for c in notebook.cells) >= 1
    checks = [c for c in notebook.cells if "check" in c.metadata.get("tags", [])]
    assert sum("assert " in c.source for c in checks) >= 4
    for cell, following in pairwise(notebook.cells):
        if cell in checks and "assert " not in cell.source:  # it prepares a result
            assert following in checks or following.source.startswith(
                ("%%natslab answer", "%natslab picture")
            ), cell.id
    for cell in notebook.cells:
        if cell.source.startswith("%%natslab proves "):
            assert cell in checks, f"{cell.id} needs the tag check"
            assert re.fullmatch(r"%%natslab proves [A-Z0-9`].*[^ ]\.", cell.source.splitlines()[0]), cell.id
    assert len({c.id for c in notebook.cells}) == len(notebook.cells)
    # The panel uses this prefix to distinguish the lesson's cells from those that a learner adds.
    assert all(c.id.startswith(f"{path.name[:2]}-") for c in notebook.cells)


def test_every_lesson_links_to_the_next() -> None:
    for this, then in pairwise(catalogue().values()):
        link = f"[{then.name[:2]} {outline.title_of(then.name, read(then))}]({then.name})"
        assert any(link in cell.source for cell in read(this).cells), f"{this.name} has no link {link}"


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_lesson_ends_with_key_terms_and_official_links(path: Path) -> None:
    (lesson,) = outline.build_outline(path.parent, {path.name: read(path)}).lessons
    assert lesson.sections[-1] == "Key terms" and len(lesson.terms) >= 4
    assert any("](https://docs.nats.io/" in cell.source for cell in read(path).cells[-3:])


@pytest.mark.parametrize("path", [p for p in LESSONS if p.name < "23"], ids=lambda p: p.stem)
def test_core_and_jetstream_lessons_teach_client_code(path: Path) -> None:
    cells = read(path).cells
    (section,) = (part for part in sections(read(path)) if part.title == "In your application")
    code = "\n".join(cells[i].source for i in section.code if "check" not in editions.tags_of(cells[i]))
    assert "nats.connect(" in code and not re.search(r"%nats(?!lab picture)|%js|\blab\.(?!url\b)", code)
    assert any("await " in solution_lines(cell.source) for cell in cells)


def test_prediction_and_task_ids_are_unique_per_lesson_number() -> None:
    # Progress is stored by lesson number, and two lessons may have the same number.
    keys = [
        (path.name[:2], exercise.kind, exercise.id)
        for path in LESSONS
        for exercise in editions.find_exercises(read(path))
    ]
    assert [key for key, count in Counter(keys).items() if count > 1] == []


@pytest.mark.parametrize("path", LESSONS, ids=lambda p: p.stem)
def test_no_answer_renders_as_a_nested_list(path: Path) -> None:
    for cell in read(path).cells:
        assert not re.search(r"^> \d+\. \d+\.$", cell.source, re.MULTILINE), cell.id


@pytest.mark.slow
def test_natslab_test_passes_a_shipped_lesson(tmp_path: Path) -> None:
    command = [sys.executable, "-m", "natslab", "test", "03-request-reply.ipynb"]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout


@pytest.mark.slow
@pytest.mark.parametrize(("failures", "code"), [(1, 0), (2, 1)])
def test_retry_tolerates_one_failure(failures: int, code: int, tmp_path: Path) -> None:
    cell = f"with open({str(tmp_path / 'runs')!r}, 'a') as f: assert f.tell() + f.write('x') > {failures}"
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell)]), tmp_path / "my.ipynb")
    done = subprocess.run([sys.executable, "-m", "natslab", "test", "--retry", "my.ipynb"], cwd=tmp_path)
    assert (done.returncode, (tmp_path / "runs").read_text()) == (code, "xx")


@pytest.mark.slow
def test_killed_run_fails_beside_one_that_passes(tmp_path: Path) -> None:
    cells = {"passes.ipynb": "pass", "killed.ipynb": "import os; os.kill(os.getppid(), 9); os._exit(0)"}
    for name, cell in cells.items():
        nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(cell)]), tmp_path / name)
    done = subprocess.run([sys.executable, "-m", "natslab", "test", "--jobs", "2", *cells], cwd=tmp_path)
    assert done.returncode == 1
