"""A folder's plan cuts the learners' copies, and a plan that cannot be taught is refused."""

from __future__ import annotations

import json
from pathlib import Path

import nbformat
import pytest

from natslab.course.commands.lessons import current_edition
from natslab.course.lessons import course, editions, lessons, notebook_file, outline, progress
from natslab.course.lessons.sections import cut_sections, sections
from tests.kit.terminal import Typed
from tests.kit.wording import mentions
from tests.manual import ROOT, blocks

FIRST = Path("w/00-meet-the-lab.ipynb")
CRASH = "When the server crashes"


def write_plan(typed: Typed, text: str, code: int = 0, flags: str = "") -> str:
    Path("plan.toml").write_text(text, encoding="utf-8")
    return typed(f"natslab lessons w --plan plan.toml {flags}", code)


def list_titles(path: Path) -> list[str]:
    return [part.title for part in sections(notebook_file.read(path))]


def read_minutes() -> list[int]:
    first = json.loads(Path("w", outline.FILE).read_bytes())["lessons"][0]
    stored = notebook_file.read(FIRST)["metadata"]["natslab"]["sections"]
    return [first["minutes"], first["core_minutes"], sum(part["minutes"] for part in stored)]


def test_cuts_outlast_updates_and_resets_until_a_new_selection(typed: Typed, monkeypatch) -> None:
    write_plan(typed, f'lessons = [0]\n[skip]\n00 = ["{CRASH}"]')
    cut = list_titles(FIRST)
    assert CRASH not in cut and "Two subscribers" in cut
    typed("natslab lessons w")
    lessons.lay_out(lessons.shipped(), Path("w"))
    FIRST.write_bytes(FIRST.read_bytes().replace(editions.GAP.encode(), b"mine = 1"))
    assert not lessons.list_outdated(Path("w"))
    lessons.reset_lesson(FIRST)
    assert list_titles(FIRST) == cut
    monkeypatch.setenv("JPY_SESSION_NAME", str(FIRST))
    assert [part.title for part in sections(current_edition())] == cut
    typed("natslab lessons w --only 00")
    assert CRASH in list_titles(FIRST) and course.read_plan(Path("w")) is None


@pytest.mark.parametrize(
    ("form", "old", "new"),
    [("\n```toml\n{}\n```\n", "", ""), ("{}", "\n", "\r"), ("~~~\n{}\n~~~", " ", "\N{NO-BREAK SPACE}")],
)
def test_a_pasted_plan_is_read_and_its_errors_keep_their_line(typed: Typed, form, old, new) -> None:
    write_plan(typed, form.format(f'lessons = [0]\n[skip]\n00 = ["{CRASH}"]').replace(old, new))
    assert CRASH not in list_titles(FIRST)
    broken = form.format("lessons = [0]\ntitle = ?")
    assert f"line {broken[: broken.index('?')].count(chr(10)) + 1}," in write_plan(
        typed, broken.replace(old, new), 1
    )


def test_a_changed_copy_is_kept_and_offered_the_new_cuts(typed: Typed) -> None:
    typed("natslab lessons w --only 00")
    FIRST.write_bytes(work := FIRST.read_bytes().replace(editions.GAP.encode(), b"mine = 1"))
    assert "--reset 00" in write_plan(typed, f'lessons = ["00"]\n[skip]\n00 = ["{CRASH}"]')
    assert FIRST.read_bytes() == work


def test_a_plan_has_one_figure_that_includes_what_if(typed: Typed) -> None:
    typed("natslab lessons w --only 00")
    whole, core, _ = read_minutes()
    output = write_plan(typed, 'lessons = ["00"]\nplayground = 7')
    (planned,) = set(read_minutes())
    assert core < whole < planned and mentions(output, planned, planned + 7)


def test_a_plan_with_the_playground_opens_there_until_there_is_progress(typed: Typed) -> None:
    write_plan(typed, 'lessons = ["00"]')
    assert lessons.opens_on_course(Path("w"))
    write_plan(typed, 'lessons = ["00"]\nplayground = 5')
    assert not lessons.opens_on_course(Path("w"))
    progress.append_record(Path("w"), progress.Record("00", "bet", "first", right=False))
    assert lessons.opens_on_course(Path("w"))


def test_documented_plan_and_one_with_an_added_lesson_work(typed: Typed) -> None:
    write_plan(typed, *blocks(ROOT / "docs" / "teaching.md", "toml"))
    typed("natslab new 80-mine")
    (_, task, *_) = list_titles(Path("80-mine.ipynb"))
    write_plan(typed, f'lessons = ["80"]\n[skip]\n80 = ["{task}"]', flags="--add 80-mine.ipynb")
    (copy,) = Path("w").glob("*.ipynb")
    assert task not in list_titles(copy)


def test_a_cut_divides_cells_at_their_headings_and_keeps_the_next_link() -> None:
    text, code = nbformat.v4.new_markdown_cell, nbformat.v4.new_code_cell
    link = "**Next:** [02 B](02-b.ipynb)"
    cells = [
        text("# A\n\na\n\n## B\n\nb", metadata={"tags": ["skippable"]}),
        code("b"),
        text("b\n\n## C\n\nc"),
    ]
    cut = cut_sections({"cells": [*cells, code("c"), text("## D"), text(f"d\n\n{link}")]}, ["B", "D"])
    assert [cell["source"] for cell in cut["cells"]] == ["# A\n\na", "## C\n\nc", "c", link]
    assert not any(part.skippable for part in sections(cut))


@pytest.mark.parametrize(
    ("text", "facts"),
    [
        ('lessons = ["00"', ["plan.toml"]),
        ("lessons = []", ["lessons"]),
        ('lessons = ["00"]\nplaygrond = 5', ["playgrond"]),
        ('lessons = ["00"]\nplayground = -1', ["playground"]),
        ('lessons = ["99"]', ["99"]),
        ('lessons = ["00"]\n[skip]\n03 = []', ["03"]),
        ('lessons = ["15"]\n[skip]\n15 = []', ["15-silence"]),
        ('lessons = ["00"]\n[skip]\n00 = ["Two subscriber"]', ["Two subscribers"]),
        ('lessons = ["00"]\n[skip]\n00 = ["Meet the lab"]', ["Meet the lab"]),
        ('lessons = ["00"]\n[skip]\n00 = ["Subscribing"]', ["Subscribing", "Two subscribers"]),
        ('lessons = ["03"]\n[skip]\n03 = ["No responders"]', ["No responders", "Timeouts"]),
        ('lessons = ["23"]\n[skip]\n23 = ["Your turn: dinner is ready"]', ["dinner"]),  # it heals a link
    ],
)
def test_a_bad_plan_writes_nothing(typed: Typed, text: str, facts: list[str]) -> None:
    error = write_plan(typed, text, 1)
    assert all(fact in error for fact in facts) and not Path("w").exists()


def test_a_plan_must_exist_and_excludes_only(typed: Typed) -> None:
    assert "90-minutes" in typed("natslab lessons w --plan 60-minutes", 1)
    assert "--only" in typed("natslab lessons w --plan 90-minutes --only 00", 1)
