"""`natslab lessons`: the chosen lessons, and nobody's work lost."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import nbformat
import pytest

from natslab.commands import parse
from natslab.learning import course, lessons, progress
from natslab.learning.editions import GAP
from tests.authoring.conftest import Typed
from tests.manual import ROOT

REPLY = Path("w/03-request-reply.ipynb")


def numbers(folder: str) -> list[str]:
    return sorted(path.name[:2] for path in Path(folder).glob("[0-9]*.ipynb"))


def work_in(path: Path) -> bytes:
    path.write_bytes(path.read_bytes().replace(GAP.encode(), b"mine = 1"))
    return path.read_bytes()


def test_the_lines_of_the_teachers_page(typed: Typed) -> None:
    page = (ROOT / "docs" / "teaching.md").read_text(encoding="utf-8")
    section = page.partition("## Handing out")[2].partition("\n## ")[0]
    typed("natslab new 30-parking-garage")
    for line in re.findall(r"(?:^|`)(natslab lessons [^`\n]+)", section, re.MULTILINE):
        typed(line)
    lessons.lay_out(lessons.shipped(), Path("workshop"))  # as `natslab lab` does
    assert numbers("workshop") == ["00", "01", "03", "30"]
    assert "](02-" not in Path("workshop/01-publish-subscribe.ipynb").read_text(encoding="utf-8")
    assert "**Next:** [30 parking garage](30-" in Path("workshop", REPLY.name).read_text(encoding="utf-8")
    assert lessons.named("30", Path("workshop")) == "30-parking-garage.ipynb"


def test_another_choice_takes_away_only_what_is_untouched(typed: Typed) -> None:
    typed("natslab lessons w --only 0,3,15")
    work = work_in(REPLY)
    assert "Took away 3 untouched" in typed("natslab lessons w --only 01")
    assert numbers("w") == ["01", "03"] and REPLY.read_bytes() == work
    typed("natslab lessons w --only all --reset 3")
    assert len(numbers("w")) == len(lessons.catalogue())
    assert REPLY.read_bytes() != work == Path(f"w/mine-1-{REPLY.name}").read_bytes()


@pytest.mark.parametrize("name", ["my notes.ipynb", "07-mine.ipynb"])
def test_a_renamed_lesson_stays_that_lesson(typed: Typed, name: str, monkeypatch: pytest.MonkeyPatch) -> None:
    typed("natslab lessons w --only 03")
    renamed = REPLY.rename(REPLY.with_name(name))
    work = work_in(renamed)
    monkeypatch.setenv("JPY_SESSION_NAME", str(renamed))
    assert progress.current_lesson() == REPLY
    assert typed("natslab lessons w") == "w has 1 lesson.\n" and renamed.read_bytes() == work
    assert "Lesson 03 is as it was" in str(parse("natslab lesson --start-over").run())
    assert renamed.read_bytes() == REPLY.read_bytes()
    assert f"Reset: {name}" in typed(f"natslab lessons w --reset '{name}'")


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("lessons new --only 00,99", "There is no lesson 99"),
        ("lessons new --only ''", "There is no lesson"),
        ("lessons new --reset 15", "More than one"),
        ("lessons new --add nope.ipynb", "cannot be read"),
        ("lessons new --add my.ipynb", "no name for a lesson"),
        ("lessons new --add 60-a.ipynb --add w/60-a.ipynb", "Two lessons are called"),
        ("lessons new --add 60-a.ipynb --add 60-b.ipynb", "both a bet called a-bet"),
        ("lessons new --add w/60-a.ipynb", "a learner's copy"),
        ("lessons . --add 60-a.ipynb", "another folder"),
        ("lessons my.ipynb/new", "cannot be copied"),
        ("new 60-a", "there already"),
        ("new 30-authentication", "has a lesson"),
        ("new garage", "two digits"),
        ("new nowhere/60-c", "cannot be written"),
        ("store nope.ipynb", "cannot be read"),
    ],
)
def test_wrong_input_changes_nothing(typed: Typed, line: str, said: str) -> None:
    def files() -> dict[Path, object]:
        return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}

    typed("natslab new 60-a")
    typed("natslab lessons w --only 60 --add 60-a.ipynb")
    for name in ("60-b.ipynb", "my.ipynb"):
        shutil.copy("60-a.ipynb", name)
    before = files()
    assert said in typed(f"natslab {line}", 1)
    assert files() == before


@pytest.mark.parametrize(("text", "said"), [("{", "cannot be read"), ('{"format": 2}', "newer natslab")])
def test_a_choice_that_cannot_be_read(typed: Typed, text: str, said: str) -> None:
    Path(course.FILE).write_text(text)
    assert said in typed("natslab lessons .", 1)


def test_solutions_with_unknown_marks_are_named(typed: Typed) -> None:
    code = nbformat.v4.new_code_cell
    cells = [
        code("### begin solution (2 points)\nx = 1\n### end solution (2 points)"),
        code("# START SOLUTION\nx = 1\n# STOP SOLUTION"),
        code("x = 1  # SOLUTION"),
        code("x = 1", metadata={"tags": ["solution"]}),
        code("### BEGIN SOLUTION\nx = 1  # SOLUTION\n### END SOLUTION", metadata={"tags": ["solution"]}),
        code("# try your solution"),
    ]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), "60-a.ipynb")
    output = typed("natslab lessons w --only 00 --add 60-a.ipynb")
    assert re.findall(r"cell (\d)", output) == ["1", "2", "3", "4"]
