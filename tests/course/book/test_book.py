"""The folder notebooks/ is the book that the lessons' sources give, and it stands alone."""

import re
import shutil

import pytest

from natslab.course.authoring.workshop import prepare_folder
from natslab.course.book.files import build_book, write_book
from natslab.course.lessons import lessons, notebook_file
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.notebook_file import source_of
from natslab.errors import CommandError
from tests.kit.checkout import ROOT

BOOK = ROOT / "notebooks"
NAME = "04-queue-groups.ipynb"
MACHINERY = re.compile(r"%%natslab (predict|answer|check|proves)|<!--|(BEGIN|END) SOLUTION|# (hint|result):")


def test_the_book_is_up_to_date():
    files = build_book(lessons.shipped(), BOOK)
    stale = [path for path, text in files.items() if not path.exists() or path.read_bytes() != text.encode()]
    assert not stale, "run `make book`"
    assert {*BOOK.glob("[0-9][0-9]-*.ipynb"), *BOOK.glob("support/*.*")} <= files.keys(), "delete the others"


@pytest.mark.parametrize("name", lessons.catalogue())
def test_a_chapter_has_no_machinery_and_links_only_to_files_that_exist(name):
    cells = notebook_file.read(BOOK / name)["cells"]
    assert len({cell["id"] for cell in cells}) == len(cells)
    for cell in cells:
        assert cell["cell_type"] != "raw" and not MACHINERY.search(source_of(cell)), cell["id"]
        links = re.findall(r"\]\((?!https?:)([^)#]+)", source_of(cell)) * (cell["cell_type"] == "markdown")
        assert all((BOOK / link).exists() for link in links), cell["id"]
    code = "\n".join(source_of(cell) for cell in cells if cell["cell_type"] == "code")
    assert re.search(r"(?m)^assert |%natslab challenge check", code), "it tests nothing"
    assert f"({name})" in (BOOK / "README.md").read_text(encoding="utf-8")


def test_newly_stored_pictures_move_into_the_book(tmp_path):
    sources, book = tmp_path / "sources", tmp_path / "book"
    sources.mkdir()
    shutil.copy(lessons.shipped() / "sanitize.cfg", sources)
    text = (lessons.shipped() / NAME).read_text(encoding="utf-8")
    stored = re.sub(
        r'("text/plain": \[\s+"\[queue\])', r'"image/svg+xml": "<svg>new</svg>", \1', text, count=1
    )
    (sources / NAME).write_text(stored, encoding="utf-8")
    assert {sources / NAME, book / NAME} <= set(write_book(sources, book))
    assert (sources / NAME).read_text(encoding="utf-8") == text
    assert write_book(sources, book) == [] and "<svg>new</svg>" in (book / NAME).read_text(encoding="utf-8")


def test_commands_find_the_source_of_a_chapter_unless_it_was_edited(tmp_path):
    assert lessons.find_notebook(BOOK / NAME) == lessons.shipped() / NAME
    prepare_folder(tmp_path / "class", ["00"], None, [BOOK / NAME], [], [])
    assert "%%natslab predict" in (tmp_path / "class" / NAME).read_text(encoding="utf-8")
    edited = (BOOK / NAME).read_text(encoding="utf-8").replace("--count 12", "--count 13")
    (path := tmp_path / NAME).write_text(edited, encoding="utf-8")
    assert lessons.find_notebook(path) == path


def test_learners_copies_never_replace_the_book_and_a_plan_takes_no_chapter(tmp_path):
    shutil.copy(BOOK / "00-meet-the-lab.ipynb", tmp_path)
    for folder, plan, add in (tmp_path, None, []), (tmp_path / "class", "90-minutes", [BOOK / NAME]):
        with pytest.raises(CommandError):
            prepare_folder(folder, [], plan, add, [], [])
    assert [path.name for path in tmp_path.iterdir()] == ["00-meet-the-lab.ipynb"]


def test_a_chapter_runs_like_any_notebook():
    assert LessonCopy(lessons.shipped() / NAME).is_lesson and not LessonCopy(BOOK / NAME).is_lesson
