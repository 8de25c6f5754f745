"""`%natslab recall`: a missed prediction is asked again in a later lesson, and a right answer recorded."""

from __future__ import annotations

import re
from concurrent.futures import Future
from pathlib import Path

import pytest

from natslab.commands import parse
from natslab.course.commands import own_run
from natslab.course.commands.recall import RecallCard, RecallQuestion
from natslab.course.lessons import editions, lessons, notebook_file, progress
from natslab.course.lessons.progress import Record
from natslab.errors import CommandError
from natslab.runtime.session import current_session
from tests.kit.refusals import assert_message, raises
from tests.kit.wording import mentions, stable


@pytest.fixture
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "02-subjects-and-wildcards.ipynb"))
    for name in ("copies", "late", "gone"):
        progress.append_record(
            tmp_path, Record("01", "bet", name, False, "?", choice="0", seen="x", values=["5"])
        )
    return tmp_path


@pytest.mark.slow
def test_recall_varies_the_question_and_records_progress(folder: Path, snapshot) -> None:
    card = parse("natslab recall").run()
    assert isinstance(card, RecallCard)
    assert [question.prediction.id for question in card.questions] == [
        "copies",
        "late",
    ]  # no lesson asks for `gone`
    assert_message(text_of(card), snapshot, 3)
    assert card.questions[0].run is not None and card.questions[0].run.result(30) == ["3"]
    card.say("3")
    assert text_of(card) == snapshot
    card.say("\tnext")
    card.say("\tskip")
    assert text_of(card) == snapshot
    standing = {key[2]: how for key, (how, _) in progress.standings(progress.read_records(folder)).items()}
    assert standing == {"copies": "sure", "late": "shaky", "gone": "shaky"}


@pytest.mark.parametrize("path", sorted(lessons.shipped().glob("*.ipynb")), ids=lambda path: path.stem)
def test_result_recorded_with_other_wording_is_read_from_the_lesson(path: Path) -> None:
    notebook = notebook_file.read(path)
    for exercise in editions.find_exercises(notebook):
        if exercise.kind == "bet":
            question = RecallQuestion(Record(path.name[:2], "bet", exercise.id, False, values=["reworded"]))
            options = question.original.prediction.options
            if options and not question.original.band and not all(map(str.isdecimal, options)):
                assert set(question.note.values) <= set(options), exercise.id


def test_each_recall_uses_different_numbers(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(own_run, "start_run", lambda cell: finished_future(["5"]))
    shown_predictions = []
    for _ in range(4):
        card = parse("natslab recall").run()
        assert isinstance(card, RecallCard)
        shown_predictions.append(
            next(question.prediction for question in card.questions if question.prediction.id == "copies")
        )
        card.say("1")
    assert [prediction.text.partition(" ")[0] for prediction in shown_predictions] == ["3", "4", "7", "3"]


def test_failed_run_falls_back_to_the_lessons_answer(
    folder: Path, monkeypatch: pytest.MonkeyPatch, snapshot
) -> None:
    monkeypatch.setattr(own_run, "start_run", lambda cell: finished_future(TimeoutError()))
    card = parse("natslab recall").run()
    assert isinstance(card, RecallCard)
    card.say("3")
    assert_message(text_of(card), snapshot, 5)
    assert len(progress.read_records(folder)) == 3  # no answer to that question was recorded


def finished_future(what: list[str] | Exception) -> Future[list[str]]:
    run: Future[list[str]] = Future()
    run.set_exception(what) if isinstance(what, Exception) else run.set_result(what)
    return run


def test_recall_asks_nothing_outside_a_notebook(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("JPY_SESSION_NAME")
    assert parse("natslab recall").run() is None


def test_unreadable_progress_file_does_not_raise(folder: Path, snapshot) -> None:
    (folder / progress.FILE).write_text('{"kind": "progress", "format": 99}\n')
    assert stable(parse("natslab recall").run()) == snapshot


def test_prediction_shows_its_position_in_the_lesson(
    folder: Path, monkeypatch: pytest.MonkeyPatch, snapshot
) -> None:
    def shown(name: str) -> str:
        return text_of(parse(f"natslab predict {name}", "How many?\n- 1\n- 2").run())

    assert_message(shown("patterns"), snapshot, 1, 4)
    assert not mentions(shown("mine"), 4)
    monkeypatch.delenv("JPY_SESSION_NAME")
    assert not mentions(shown("patterns"), 4)


def test_answer_needs_a_run_after_the_prediction(monkeypatch: pytest.MonkeyPatch, snapshot) -> None:
    cells = ["", "%%natslab predict n\nHow many?\n- 1\n- 2", "%%natslab answer n 2"]
    monkeypatch.setattr(current_session(), "cells", lambda: cells)
    parse("natslab predict n", "How many?\n- 1\n- 2").run()
    with raises(CommandError, snapshot):
        parse("natslab answer n 2").run()
    cells.insert(2, "%nats pub a")
    assert_message(str(parse("natslab answer n 2").run()), snapshot, 2)
    with raises(CommandError, snapshot):
        parse("natslab answer n").run()


def text_of(card):
    """The card without its markup."""
    return " ".join(re.sub(r"<style.*?</style>|<[^>]*>", " ", card.html(True), flags=re.DOTALL).split())
