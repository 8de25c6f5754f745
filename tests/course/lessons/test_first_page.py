"""A new folder opens on the playground; a teacher's, or one with progress, opens on the course."""

import json
import shutil

import pytest

from natslab.course.lessons import course, progress
from natslab.course.lessons.lessons import lay_out, opens_on_course, shipped

LESSON = "00-meet-the-lab.ipynb"


@pytest.fixture
def folder(tmp_path):
    for name in LESSON, "course.toml":
        shutil.copy(shipped() / name, tmp_path)
    lay_out(tmp_path, tmp_path / "copies")
    return tmp_path / "copies"


def save_lesson(folder, **metadata):
    notebook = json.loads((folder / LESSON).read_bytes())
    notebook["metadata"]["natslab"].update(metadata)
    (folder / LESSON).write_text(json.dumps(notebook))


def add_lesson(folder):
    (folder / course.ADDED_FOLDER).mkdir()
    shutil.copy(shipped() / LESSON, folder / course.ADDED_FOLDER / "90-ours.ipynb")


CHANGES = {
    "a cell has run": lambda folder: save_lesson(folder, ran=["00-02"]),
    "a bet": lambda folder: progress.append_record(
        folder, progress.Record("00", "bet", "first", right=False)
    ),
    "selected lessons": lambda folder: course.write_selection(folder, [LESSON]),
    "an added lesson": add_lesson,
    "a damaged selection": lambda folder: (folder / course.FILE).write_text("{"),
}


def test_looking_around_is_no_progress(folder):
    course.write_selection(folder, None)  # as on Binder
    save_lesson(folder)
    (folder / "shop.ipynb").write_text("{}")
    assert not opens_on_course(folder)


@pytest.mark.parametrize("change", CHANGES)
def test_a_used_folder_opens_on_the_course(folder, change):
    CHANGES[change](folder)
    assert opens_on_course(folder)
