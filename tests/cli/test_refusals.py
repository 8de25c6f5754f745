"""Terminal commands for authors and teachers refuse unusable input and name the cause."""

import json
import shutil
from pathlib import Path

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook

from natslab.course.lessons import lessons, progress
from tests.kit.wording import mentions, stable

PREDICTION = "%%natslab predict twice\nHow many?\n- 1\n- 2"


def write(name, *sources):
    nbformat.write(new_notebook(cells=[new_code_cell(source) for source in sources]), name)


@pytest.mark.parametrize(
    "command",
    [
        "store empty.ipynb",
        "store conflict.ipynb",
        "store 60-twice.ipynb",
        "test plain.ipynb copy/plain.ipynb",
        "summary plain.ipynb",
        "summary empty.ipynb",
        "progress absent",
    ],
)
def test_unusable_input_is_refused(typed, command, snapshot):
    Path("empty.ipynb").write_text(" \n")
    Path("conflict.ipynb").write_text('<<<<<<< HEAD\n{"cells": []}\n=======\n{}\n>>>>>>> main\n')
    write("60-twice.ipynb", PREDICTION, PREDICTION)
    write("plain.ipynb", "1")
    Path("copy").mkdir()
    shutil.copy("plain.ipynb", "copy")
    before = {path: path.read_bytes() for path in Path().rglob("*.*")}
    assert stable(typed(f"natslab {command}", 1)) == snapshot
    assert {path: path.read_bytes() for path in Path().rglob("*.*")} == before


def test_lessons_do_not_overwrite_the_authors_editions(typed, tmp_path, monkeypatch):
    shipped = tmp_path / "shipped"
    shipped.mkdir()
    edition = Path(shutil.copy(lessons.shipped() / "01-publish-subscribe.ipynb", shipped))
    before = edition.read_bytes()
    monkeypatch.setattr(lessons, "shipped", lambda: shipped)
    assert mentions(typed("natslab lessons shipped", 1), "shipped")
    assert list(shipped.iterdir()) == [edition] and edition.read_bytes() == before


@pytest.mark.slow
def test_notebook_edited_during_its_run_is_not_overwritten(typed, tmp_path):
    path = tmp_path / "my.ipynb"
    write(path, f"open({str(path)!r}, 'a').write(' ')")
    before = path.read_text()
    assert mentions(typed("natslab store my.ipynb", 1), "my.ipynb")
    assert path.read_text() == before + " "


def test_progress_of_one_learner_is_named_after_the_folder(typed, snapshot):
    typed("natslab lessons ann --only 01")
    assert typed("natslab progress ann") == snapshot
    progress.append_record(Path("ann"), progress.Record("01", "bet", "copies", True, choice="5"))
    assert mentions(typed("natslab progress ann"), "ann")


@pytest.mark.parametrize(
    "damage", [{"metadata": {"natslab": 1}}, {"cells": [{"cell_type": 1}]}], ids=["metadata", "cell"]
)
def test_damaged_copy_is_named_in_the_progress_report(typed, damage):
    typed("natslab lessons ann --only 01")
    (path,) = Path("ann").glob("*.ipynb")
    path.write_text(json.dumps(json.loads(path.read_bytes()) | damage))
    assert mentions(typed("natslab progress ann", 1), path.name)


@pytest.mark.slow
def test_parallel_run_fails_if_one_notebook_fails(typed):
    write("good.ipynb", "pass")
    write("bad.ipynb", "1 / 0")
    output = typed("natslab test --jobs 2 good.ipynb bad.ipynb", 1)
    assert mentions(output, "good.ipynb", "1 passed", "bad.ipynb", "ZeroDivisionError")
