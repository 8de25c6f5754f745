"""The 90-minute workshop in docs/teaching.md has correct timings, and learners can complete it."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import pytest

from natslab.course.authoring.workshop import prepare_folder
from natslab.course.lessons import notebook_file, outline, what_if
from natslab.course.lessons.sections import WHAT_IF_TIME
from tests.kit import workshop


def test_documented_timetable_is_the_plan_and_adds_up(tmp_path: Path) -> None:
    prepare_folder(tmp_path, [], "90-minutes", [], [], [])
    rows = re.findall(r"^\| (\d):(\d\d) \| (\d+) \| (.+?) \| ?(\d*) \|$", workshop.TEXT, re.MULTILINE)
    clock, documented = 0, []
    for hour, minute, minutes, part, questions in rows:
        assert 60 * int(hour) + int(minute) == clock, part
        clock += int(minutes)
        if link := re.search(r"\((?:\.\./notebooks/)?([\w-]+\.\w+)\)", part):
            documented.append((link[1], int(minutes), int(questions or 0)))
    planned = [("playground.md", workshop.PLAN.playground, 0)]
    for lesson in json.loads((tmp_path / outline.FILE).read_bytes())["lessons"]:
        count = len(what_if.find_questions(notebook_file.read(tmp_path / lesson["file"])))
        planned.append((lesson["file"], lesson["minutes"], count))
    assert (clock, documented) == (90, planned)
    assert f" {round(sum(row[2] for row in planned) * WHAT_IF_TIME / 60)} minutes." in workshop.TEXT


@pytest.mark.slow
@pytest.mark.timeout(600)
def test_two_learners_who_make_mistakes_finish_the_workshop(tmp_path: Path) -> None:
    """One corrects each mistake and one does not. `tests/test_package.py` has a class of six, in soak."""
    workshop.hold(tmp_path, Path(sys.executable), ["seat5", "seat6"])
