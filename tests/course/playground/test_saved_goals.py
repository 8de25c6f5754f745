"""The playground's goals in the learner's progress file."""

import pytest

from natslab.course.lessons import progress
from natslab.course.lessons.work_files import COURSE_MARKERS
from natslab.course.playground.levels import LEVELS
from natslab.course.playground.saved_goals import SavedGoals, find_progress_folder

FIRST, SALE = LEVELS[0], LEVELS[4]


@pytest.fixture(autouse=True)
def own_data_folder(tmp_path_factory, monkeypatch):
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path_factory.mktemp("data")))


def load(folder):
    saved = SavedGoals()
    saved.attach(lambda: folder)
    return saved


def list_reasons(saved, level):
    return [goal.reason for goal in saved.list_goals(level)]


def test_goals_and_their_first_reasons_outlast_the_kernel(tmp_path):
    saved = SavedGoals()
    saved.add(FIRST, FIRST.rules[0], "before a page was open")
    saved.attach(lambda: tmp_path / "new")
    for reason in ("first", "second"):
        saved.add(FIRST, FIRST.rules[2], reason)
    later = load(tmp_path / "new")
    assert list_reasons(later, FIRST) == ["before a page was open", "", "first"]
    assert not later.is_complete(FIRST) and not later.warning
    later.add(FIRST, FIRST.rules[1], "last")
    assert [level for level in LEVELS if load(tmp_path / "new").is_complete(level)] == [FIRST]


def test_the_best_sale_is_kept(tmp_path):
    for wait in (3.9, 2.9, 3.5):
        load(tmp_path).add(SALE, SALE.rules[0], f"{wait} s", wait)
    assert list_reasons(load(tmp_path), SALE) == ["2.9 s"]


def test_lessons_and_the_playground_do_not_see_each_others_records(tmp_path):
    task = progress.Record("01", "task", "1/fan-out", True, "A task", "")
    progress.append_record(tmp_path, task)
    load(tmp_path).add(FIRST, FIRST.rules[0], "met")
    assert [record.id for record in progress.read_records(tmp_path)] == [task.id]
    assert list_reasons(load(tmp_path), FIRST) == ["met", "", ""]


def test_a_file_that_cannot_be_used_is_reported_and_the_game_goes_on(tmp_path):
    (tmp_path / progress.FILE).mkdir()
    saved = load(tmp_path)
    saved.add(FIRST, FIRST.rules[0], "met")
    assert progress.FILE in saved.warning and saved.list_goals(FIRST)[0].met


def test_progress_goes_to_the_only_course_nearby_and_otherwise_out_of_sight(tmp_path, monkeypatch):
    def add_course(name):
        (tmp_path / name / "inside").mkdir(parents=True)
        (tmp_path / name / next(iter(COURSE_MARKERS))).touch()

    monkeypatch.chdir(tmp_path)
    elsewhere = find_progress_folder()
    assert not elsewhere.is_relative_to(tmp_path)
    load(elsewhere).add(FIRST, FIRST.rules[0], "before the lessons")
    add_course("a")
    assert load(tmp_path / "a").list_goals(FIRST)[0].met
    assert find_progress_folder() == tmp_path / "a"
    add_course("b")
    assert find_progress_folder() == elsewhere
    monkeypatch.chdir(tmp_path / "b" / "inside")
    assert find_progress_folder() == tmp_path / "b"
