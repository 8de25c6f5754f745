"""A kept copy of an earlier edition is reported, and is not mixed with the current edition."""

import json
import shlex
import shutil
from pathlib import Path

import nbformat
import pytest
from click.testing import CliRunner
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.cli import main
from natslab.commands import parse
from natslab.course.authoring.handout import hand_out
from natslab.course.commands import prediction, task
from natslab.course.lessons import lessons, progress
from natslab.runtime.session import current_session
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions

RELEASED = Path(__file__).parents[2] / "data" / "released"
NAME = "70-prices.ipynb"
SOLUTION = "total = price * 2"
CELLS = {
    "title": "# Prices",
    "setup": "price = 5",
    "unrelated": "colour = 'red'",
    "prediction": "%%natslab predict cost\nHow much?\n- 1\n- 5",
    "gap": f"### BEGIN SOLUTION\n{SOLUTION}\n### END SOLUTION\nprint(total)",
    "check": "%%natslab check double\nassert total == 10, 'too little'\n# hint: Multiply.",
}
QUESTION = "**What if** it is 6?\n```diff\n- price = 5\n+ price = 6\n```\n<!--assert price\n# result: 6\n-->"


@pytest.fixture
def folder(tmp_path, monkeypatch):
    (tmp_path / "shipped").mkdir()
    monkeypatch.setattr(lessons, "shipped", lambda: tmp_path / "shipped")
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / "my lessons" / NAME))
    current_session().state(prediction.PredictionCards).clear()
    current_session().state(task.TaskCards).clear()
    return tmp_path / "my lessons"


def publish(**changes):
    """Write an edition of the lesson, in which `changes` replace, add or (with None) remove cells."""
    cells = [
        (new_markdown_cell if key in ("title", "question") else new_code_cell)(
            source, id=f"70-{key}", metadata={"tags": ["what-if"] * (key == "question")}
        )
        for key, source in (CELLS | changes).items()
        if source is not None
    ]
    nbformat.write(new_notebook(cells=cells), lessons.shipped() / NAME)


def work_in_copy(folder, without=(), **changes):
    """Hand out an edition, and work in the copy. `without` names metadata that earlier releases lack."""
    publish(**changes)
    lessons.lay_out(lessons.shipped(), folder)
    copy = nbformat.read(folder / NAME, 4)
    cells = {cell.id: cell for cell in copy.cells}
    cells["70-title"].source += "\nMy note."
    cells["70-unrelated"].source = "colour = 'blue'"
    cells["70-gap"].source = "total = price\nprint(total)"
    cells["70-gap"].outputs = [nbformat.v4.new_output("stream", text="5")]
    copy.cells.append(new_code_cell("%natslab down"))
    for key in without:
        del copy.metadata.natslab[key]
    nbformat.write(copy, folder / NAME)


every_release = pytest.mark.parametrize("without", [(), ("edition",), ("edition", "originals")])


@every_release
def test_own_work_does_not_make_a_copy_outdated(folder, without):
    work_in_copy(folder, without)
    assert lessons.lay_out(lessons.shipped(), folder) == [NAME]
    assert lessons.list_outdated(folder) == []


@every_release
@pytest.mark.parametrize(
    "changes",
    [{"question": QUESTION}, {"prediction": None}, {"check": "%%natslab check double\nassert total == 12"}],
    ids=["new question", "dropped prediction", "other check"],
)
def test_copy_of_an_earlier_edition_is_outdated(folder, without, changes):
    work_in_copy(folder, without)
    publish(**changes)
    assert lessons.list_outdated(folder) == [NAME]


@pytest.mark.parametrize(("without", "changes"), [((), {"title": "# Costs"}), (("edition",), {"setup": "a"})])
def test_metadata_reveals_changes_to_cells_that_learners_edit(folder, without, changes):
    work_in_copy(folder, without)
    publish(**changes)
    assert lessons.list_outdated(folder) == [NAME]


def test_lesson_that_its_author_began_as_a_copy_is_not_outdated(folder):
    work_in_copy(folder, ["lesson"])
    publish(title="# Costs")
    assert lessons.list_outdated(folder) == []


@pytest.mark.parametrize("release", ["5f1054a", "40e101f"])
def test_released_copy_is_outdated(tmp_path, release):
    shutil.copytree(RELEASED / release / "course", tmp_path, dirs_exist_ok=True)
    assert lessons.list_outdated(tmp_path) == ["01-publish-subscribe.ipynb"]


def test_suggested_command_gets_the_newer_edition_and_keeps_the_copy(folder):
    work_in_copy(folder)
    work, before = (folder / NAME).read_bytes(), hand_out(folder, [], [], [])
    publish(question=QUESTION)
    notice, remedy = (line for line in hand_out(folder, [], [], []) if line not in before)
    assert mentions(notice, NAME) and (folder / NAME).read_bytes() == work
    assert CliRunner().invoke(main, shlex.split(remedy.rpartition("natslab ")[2])).exit_code == 0
    assert (folder / f"mine-1-{NAME}").read_bytes() == work
    assert lessons.list_outdated(folder) == []


def ask_for_solution():
    parse("natslab check double", CELLS["check"].partition("\n")[2], names={"total": 5}).run()
    go("natslab hint double")
    return "natslab solution double"


@every_release
@pytest.mark.parametrize(
    "changes",
    [
        {"check": "%%natslab check double\nassert total == 12"},
        {"check": None},
        {"setup": "price = 2\nfactor = 5", "gap": CELLS["gap"].replace("2", "factor")},
        {"gap": f"{CELLS['gap']}\ntotal += 1"},
    ],
    ids=["other check", "dropped task", "other variables", "other code around the gap"],
)
def test_solution_of_a_changed_task_is_refused(folder, without, changes):
    work_in_copy(folder, without)
    publish(prediction=None, **changes)
    error = refusal(ask_for_solution())
    assert mentions(error, "double", "--start-over")
    card = parse("natslab check double", "assert True").run()
    assert not card.solution and progress.read_records(folder)[-1].seen == ""


@every_release
def test_solution_of_a_reworded_task_is_shown(folder, without):
    work_in_copy(folder, without)
    publish(unrelated="size = 1", check=CELLS["check"].replace("little", "low").replace("Multiply", "Add"))
    assert lessons.list_outdated(folder) == [NAME]
    assert repr(go(ask_for_solution())) == SOLUTION


def test_saved_copy_points_to_the_newer_edition_beside_it(folder, monkeypatch):
    work_in_copy(folder)
    publish(check=None)
    monkeypatch.setenv("JPY_SESSION_NAME", str(lessons.reset_lesson(folder / NAME)))
    assert mentions(refusal(ask_for_solution()), NAME)


def test_counts_are_those_of_the_copy(folder):
    work_in_copy(folder)
    publish(
        prediction2=CELLS["prediction"].replace("cost", "other"),
        check2="%%natslab check triple\nassert total",
    )
    assert mentions(go("natslab lesson"), "1 prediction", "1 task", "--start-over")
    assert [entry["id"] for entry in go("natslab progress").json()] == ["cost", "double"]
    assert mentions(go("natslab predict cost", "How much?").place, "1 of 1")


def test_damaged_copy_or_prediction_does_not_break_the_counts(folder):
    work_in_copy(folder)
    copy = json.loads((folder / NAME).read_text())
    copy["cells"].append({"cell_type": "code", "source": "%%natslab predict mine"})
    for content in (json.dumps(copy), "{"):
        (folder / NAME).write_text(content)
        assert mentions(go("natslab lesson"), "1 prediction", "1 task")
        assert lessons.list_outdated(folder) == []
