"""A copy of a lesson is replaced only if nothing in it has changed, and the book is not taken for copies."""

import json
import shutil
from pathlib import Path

import pytest

from natslab.course.lessons import copy_digests, course, lessons, notebook_file
from natslab.errors import CommandError

FIRST, SECOND = "00-meet-the-lab.ipynb", "01-publish-subscribe.ipynb"
BOOK = Path(__file__).parents[3] / "notebooks"
EDITS = {
    "slides": lambda book, cell: cell["metadata"].update(slideshow={"slide_type": "slide"}),
    "tag": lambda book, cell: cell["metadata"].update(tags=["demo"]),
    "hidden": lambda book, cell: cell["metadata"].update(jupyter={"source_hidden": True}),
    "read-only": lambda book, cell: cell["metadata"].update(editable=False),
    "attachment": lambda book, cell: cell.update(attachments={"a.png": {"image/png": "AAAA"}}),
    "notebook": lambda book, cell: book["metadata"].update(rise={"theme": "sky"}),
    "tags removed": lambda book, cell: [each["metadata"].pop("tags", None) for each in book["cells"]],
}


def view(book, cell):
    """Change what JupyterLab does when a notebook is only read and saved."""
    book["metadata"]["kernelspec"]["display_name"] = "conda"
    cell["metadata"].update(editable=True, slideshow={"slide_type": ""}, tags=[], trusted=True)
    next(each for each in book["cells"] if "cellView" in each["metadata"])["metadata"]["jupyter"] = {}


def deselect_after(folder, edit, is_old):
    """Copy two lessons, edit the first and deselect it; return whether it is still there."""
    course.write_selection(folder, [FIRST, SECOND])
    lessons.lay_out(lessons.shipped(), folder)
    book = notebook_file.read(folder / FIRST)
    if is_old:
        (folder / lessons.MANIFEST).write_text(json.dumps({FIRST: copy_digests._digest_text(book)}))
    edit(book, book["cells"][0])
    (folder / FIRST).write_text(json.dumps(book))
    is_work = not lessons.is_untouched(folder, FIRST, (folder / FIRST).read_bytes())
    course.write_selection(folder, [SECOND])
    assert (FIRST in lessons.lay_out(lessons.shipped(), folder)) == is_work == (folder / FIRST).exists()
    return is_work


@pytest.mark.parametrize("is_old", [False, True], ids=["new manifest", "manifest of 0.6"])
@pytest.mark.parametrize("edit", [*EDITS, "only viewed"])
def test_copy_is_kept_after_any_edit(tmp_path, edit, is_old):
    assert deselect_after(tmp_path, EDITS.get(edit, view), is_old) == (edit in EDITS)


@pytest.mark.parametrize("names", [[FIRST, SECOND], [SECOND]])
def test_book_is_left_alone(tmp_path, names):
    for name in names:
        shutil.copy(BOOK / name, tmp_path)
    with pytest.raises(CommandError):
        lessons.lay_out(lessons.shipped(), tmp_path)
    with pytest.raises(CommandError):
        lessons.reset_lesson(tmp_path / SECOND)
    assert lessons.list_outdated(tmp_path) == []
    assert {p.name: p.read_bytes() for p in tmp_path.iterdir()} == {n: (BOOK / n).read_bytes() for n in names}


def test_one_chapter_does_not_make_a_learners_folder_the_book(tmp_path):
    course.write_selection(tmp_path, [FIRST, SECOND])
    lessons.lay_out(lessons.shipped(), tmp_path)
    shutil.copy(BOOK / SECOND, tmp_path)
    assert lessons.lay_out(lessons.shipped(), tmp_path) == [SECOND]
    assert lessons.reset_lesson(tmp_path / FIRST) is None
    with pytest.raises(CommandError):
        lessons.reset_lesson(tmp_path / SECOND)
