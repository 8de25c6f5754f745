"""`natslab lessons` copies the selected lessons and never loses a learner's work."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import nbformat
import pytest

from natslab.commands import parse
from natslab.course.lessons import course, lessons, progress
from natslab.course.lessons.editions import GAP
from tests.kit.systems import posix_only
from tests.kit.terminal import Typed
from tests.kit.wording import mentions, stable
from tests.manual import ROOT

REPLY = Path("w/03-request-reply.ipynb")


def numbers(folder: str) -> list[str]:
    return sorted(path.name[:2] for path in Path(folder).glob("[0-9]*.ipynb"))


def edit_as_learner(path: Path) -> bytes:
    path.write_bytes(path.read_bytes().replace(GAP.encode(), b"mine = 1"))
    return path.read_bytes()


@pytest.mark.slow
def test_documented_handout_commands_work(typed: Typed) -> None:
    page = (ROOT / "docs" / "teaching.md").read_text(encoding="utf-8")
    section = page.partition("## Distributing lessons")[2].partition("\n## ")[0]
    typed("natslab new 30-parking-garage")
    for line in re.findall(r"(?:^|`)(natslab lessons [^`\n]+)", section, re.MULTILINE):
        typed(line)
    lessons.lay_out(lessons.shipped(), Path("workshop"))  # as `natslab lab` does
    assert numbers("workshop") == ["00", "01", "03", "30"]
    assert "](02-" not in Path("workshop/01-publish-subscribe.ipynb").read_text(encoding="utf-8")
    assert "**Next:** [30 Parking garage](30-" in Path("workshop", REPLY.name).read_text(encoding="utf-8")
    assert lessons.resolve_lesson("30", Path("workshop")) == "30-parking-garage.ipynb"


@pytest.mark.slow
def test_new_selection_removes_only_unedited_lessons(typed: Typed) -> None:
    typed("natslab lessons w --only 0,3,15")
    work = edit_as_learner(REPLY)
    assert "Removed 3 unchanged" in typed("natslab lessons w --only 01")
    assert numbers("w") == ["01", "03"] and REPLY.read_bytes() == work
    typed("natslab lessons w --only all --reset 3")
    assert len(numbers("w")) == len(lessons.catalogue())
    assert REPLY.read_bytes() != work == Path(f"w/mine-1-{REPLY.name}").read_bytes()


@pytest.mark.parametrize("name", ["my notes.ipynb", "07-mine.ipynb"])
def test_renamed_lesson_keeps_its_identity(
    typed: Typed, name: str, monkeypatch: pytest.MonkeyPatch, snapshot
) -> None:
    typed("natslab lessons w --only 03")
    renamed = REPLY.rename(REPLY.with_name(name))
    work = edit_as_learner(renamed)
    monkeypatch.setenv("JPY_SESSION_NAME", str(renamed))
    assert progress.current_lesson() == REPLY
    assert mentions(typed("natslab lessons w"), "w", 1) and renamed.read_bytes() == work
    assert stable(parse("natslab lesson --start-over").run()) == snapshot
    assert renamed.read_bytes() == REPLY.read_bytes()
    assert f"Reset: {name}" in typed(f"natslab lessons w --reset '{name}'")


@pytest.mark.parametrize(
    ("line", "facts"),
    [
        ("lessons new --only 00,99", ["99"]),
        ("lessons new --only ''", []),
        ("lessons new --reset 15", ["15"]),
        ("lessons new --add nope.ipynb", ["nope.ipynb"]),
        ("lessons new --add my.ipynb", ["my.ipynb"]),
        ("lessons new --add 60-a.ipynb --add w/60-a.ipynb", ["60-a.ipynb"]),
        ("lessons new --add 60-a.ipynb --add 60-b.ipynb", ["a-bet"]),
        pytest.param("lessons new --add w/60-a.ipynb", ["60-a.ipynb"], marks=posix_only),
        ("lessons . --add 60-a.ipynb", ["60-a.ipynb"]),
        pytest.param("lessons my.ipynb/new", ["my.ipynb/new"], marks=posix_only),
        ("new 60-a", ["60-a.ipynb"]),
        ("new 30-authentication", ["30-authentication"]),
        ("new garage", ["garage"]),
        pytest.param("new nowhere/60-c", ["nowhere/60-c.ipynb"], marks=posix_only),
        ("store nope.ipynb", ["nope.ipynb"]),
    ],
)
def test_wrong_input_changes_nothing(typed: Typed, line: str, facts: list[str], snapshot) -> None:
    def files() -> dict[Path, object]:
        return {path: path.is_file() and path.read_bytes() for path in Path().rglob("*")}

    typed("natslab new 60-a")
    typed("natslab lessons w --only 60 --add 60-a.ipynb")
    for name in ("60-b.ipynb", "my.ipynb"):
        shutil.copy("60-a.ipynb", name)
    before = files()
    error = typed(f"natslab {line}", 1)
    assert mentions(error, *facts)
    assert stable(error, r"00, 01, .*\d") == snapshot  # without the list of all lessons
    assert files() == before


@pytest.mark.parametrize(("text", "said"), [("{", "damaged or unreadable"), ('{"format": 2}', "format 2")])
def test_unreadable_course_file_is_reported(typed: Typed, text: str, said: str) -> None:
    Path(course.FILE).write_text(text)
    assert said in typed("natslab lessons .", 1)


def test_unrecognised_solution_markers_are_reported(typed: Typed) -> None:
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
