"""The learner's edition contains no solutions, and resetting a lesson keeps the learner's work."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from natslab.course.lessons import editions, lessons, predictions
from natslab.course.lessons.marks import solution_lines, without_regions
from natslab.course.lessons.notebook_file import title_of
from natslab.course.lessons.sections import sections
from natslab.errors import CommandError

SOLVED = "x = 1\n    ### BEGIN SOLUTION\n    %nats pub a b\n    ### END SOLUTION\ny = 2"


def notebook(*sources: str) -> dict[str, Any]:
    cells = [
        {"cell_type": "code", "source": s, "metadata": {}, "outputs": [1], "execution_count": 3}
        for s in sources
    ]
    return {"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}


def test_solution_is_replaced_by_a_placeholder() -> None:
    assert without_regions(SOLVED) == "x = 1\n    # your code here\ny = 2"
    assert solution_lines(SOLVED).strip() == "%nats pub a b"


@pytest.mark.parametrize("mark", [editions.BEGIN, editions.END])
def test_unpaired_solution_marker_is_refused(mark: str) -> None:
    with pytest.raises(CommandError, match="without"):
        without_regions(f"a\n{mark}\nb")


def test_learners_edition_drops_author_cells_and_outputs() -> None:
    book = notebook(SOLVED)
    for tag in ("wrong", "again", "book-only"):
        book["cells"].append({"cell_type": "raw", "source": "%nats pub a", "metadata": {"tags": [tag]}})
    made = editions.learner_edition(book)
    assert len(made["cells"]) == 1 and made["cells"][0]["outputs"] == []
    assert "pub" not in json.dumps(made)


def test_only_a_picture_without_other_code_is_collapsed() -> None:
    picture = "%natslab picture routing\n"
    book = notebook(picture, picture * 2, f"%nats pub a b\n{picture}", f"{picture}%nats pub a b")
    cells = editions.learner_edition(book)["cells"]
    assert ["jupyter" in cell["metadata"] for cell in cells] == [True, True, False, False]


def test_labelled_cell_is_collapsed_and_takes_no_reading_time() -> None:
    book = notebook("word " * 500, "word " * 500, "word " * 500)
    book["cells"][0]["cell_type"], book["cells"][0]["source"] = "markdown", "# Title"
    before = sections(book)[0].seconds
    for cell, label in zip(book["cells"][1:], ["Save the worker", 7], strict=True):
        cell["metadata"]["natslab"] = {"label": label}
    cells = editions.learner_edition(book)["cells"][1:]
    assert ["jupyter" in cell["metadata"] for cell in cells] == [True, False]
    assert before - sections(book)[0].seconds == pytest.approx(300)


def test_collapsed_proof_does_not_reveal_the_answer() -> None:
    proof = "%%natslab proves A late subscriber gets nothing.\nassert late.count == 0"
    (cell,) = editions.learner_edition(notebook(proof))["cells"]
    assert cell["metadata"]["jupyter"]["source_hidden"]
    title, _, code = cell["source"].partition("\n")
    assert "subscriber" not in title, "its first line is all that JupyterLab shows of it"
    assert code == proof


def test_exactly_the_collapsed_cells_of_every_lesson_have_a_title() -> None:
    for path in lessons.catalogue().values():
        has_loaded = False
        for cell in editions.learner_edition(json.loads(path.read_bytes()))["cells"]:
            is_collapsed = "jupyter" in cell["metadata"]
            assert bool(title_of(cell)) == is_collapsed == ("cellView" in cell["metadata"]), cell["id"]
            # Without natslab, IPython finds no cell magic below a comment.
            assert has_loaded or not (is_collapsed and editions.source_of(cell).startswith("%%")), cell["id"]
            has_loaded |= "%load_ext natslab" in editions.source_of(cell)


def test_title_is_the_label_or_the_authors_own_and_is_no_part_of_the_code() -> None:
    book = notebook("a = 1", "# @title Mine\n%natslab picture acks", f"# @title Task\n{SOLVED}")
    book["cells"][0] |= {"id": "70-a", "metadata": {"natslab": {"label": "Set\na"}}}
    copy = editions.learner_edition(book)
    assert list(map(title_of, copy["cells"])) == ["Set a", "Mine", "Task"]
    assert copy["metadata"]["natslab"]["originals"] == {"70-a": "a = 1"}
    assert editions.learner_edition(copy)["cells"] == copy["cells"]  # a lesson may begin as a copy


def test_task_solution_is_the_last_one_above_its_check() -> None:
    book = notebook(SOLVED, "%%natslab check one\nassert 1", "%%natslab check two\nassert 1")
    assert editions.find_solution(book, "one").strip() == "%nats pub a b"
    assert editions.find_solution(book, "three") == ""


def test_prediction_description_includes_its_setting() -> None:
    prediction = "%%natslab predict copies\nFive clients listen. How many copies leave the server?\n- 1\n- 5"
    assert [exercise.about for exercise in editions.find_exercises(notebook(prediction))] == [
        "Five clients listen. How many copies leave the server?"  # not a message
    ]


def test_start_over_resets_the_lesson_and_keeps_a_backup(tmp_path: Path) -> None:
    lessons.lay_out(lessons.shipped(), tmp_path)
    lesson = tmp_path / "01-publish-subscribe.ipynb"
    fresh = lesson.read_bytes()
    assert b"BEGIN SOLUTION" not in fresh
    assert lessons.reset_lesson(lesson) is None
    for number in (1, 2):
        lesson.write_bytes(b"what I wrote")
        kept = lessons.reset_lesson(lesson)
        assert kept is not None and kept.name == f"mine-{number}-{lesson.name}"
        assert (kept.read_bytes(), lesson.read_bytes()) == (b"what I wrote", fresh)
    assert lessons.lay_out(lessons.shipped(), tmp_path) == []
    with pytest.raises(CommandError, match="original lesson"):
        lessons.reset_lesson(lessons.shipped() / lesson.name)


def test_lesson_is_found_by_number_or_unique_prefix() -> None:
    assert (
        lessons.resolve_lesson("1")
        == lessons.resolve_lesson("01")
        == lessons.resolve_lesson("01-publish-subscribe.ipynb")
    )
    assert lessons.resolve_lesson("15-s") == "15-silence.ipynb"
    with pytest.raises(CommandError, match="More than one") as two:
        lessons.resolve_lesson("15")
    assert two.value.hint.endswith(": 15-acknowledgement or 15-silence")
    with pytest.raises(CommandError, match="no lesson 99"):
        lessons.resolve_lesson("99")


def test_a_prediction_is_found_with_its_answer() -> None:
    book = notebook(
        "%%natslab predict share\nHow many?\n- 1\n- 2", "%%natslab answer --band 1-2 share {=n}\nIt was {}."
    )
    assert editions.find_prediction(book, "share") == ("How many?\n- 1\n- 2", "It was {}.", "1-2")
    assert editions.find_prediction(book, "shares") == ("", "", "")


def test_lesson_with_predictions_gets_a_recall_cell() -> None:
    book = notebook("%load_ext natslab", "%%natslab predict a\nWho?\n- b\n- c")
    assert editions.source_of(editions.learner_edition(book)["cells"][1]) == editions.RECALL
    assert len(editions.learner_edition(notebook("%load_ext natslab"))["cells"]) == 1


def test_wrapping_a_question_does_not_change_it() -> None:
    for path in sorted(lessons.shipped().glob("*.ipynb")):
        book = lessons.read_author_edition(path.name) or {}
        short = editions.learner_edition(book)
        assert [(one.id, one.about) for one in editions.find_exercises(short)] == [
            (one.id, one.about) for one in editions.find_exercises(book)
        ]
        for cell in short["cells"]:
            source = editions.source_of(cell)
            if source.startswith("%%natslab predict"):
                assert max(map(len, predictions.split_options(source)[0])) <= editions.MAX_WIDTH, source
