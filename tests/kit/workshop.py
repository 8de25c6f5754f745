"""The ninety-minute workshop from docs/teaching.md, and a simulated class that takes it."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from natslab.course.lessons import editions, lessons, planning, progress
from natslab.course.lessons.sections import cut_sections, sections
from tests.kit.learner import Learner

PAGE = (Path(__file__).parents[2] / "docs" / "teaching.md").read_text(encoding="utf-8")
TEXT = PAGE.partition("\n## Ninety minutes\n")[2].partition("\n## ")[0]

#: The file names of the workshop's lessons, and its plan.
LESSONS, PLAN = planning.load_plan("90-minutes", lessons.shipped(), {})
#: By the file name of each lesson: the titles of the sections that are skipped.
CUTS: dict[str, list[str]] = {name: PLAN.skip.get(name, []) for name in LESSONS}

#: Each learner's attempts at every task: one fixes a mistake, one leaves it and continues.
_TRIES = {**{f"seat{n}": ("right",) for n in range(1, 5)}, "seat5": ("wrong", "right"), "seat6": ("wrong",)}


def hold(room: Path, python: Path, seats: Sequence[str] = tuple(_TRIES)) -> None:
    """Distribute the lessons, play them and check the progress report, with this Python's natslab."""
    prepare, hand_out = map(
        shlex.split, re.findall(r"^natslab ((?:lessons|handout) .+)$", TEXT, re.MULTILINE)
    )

    def natslab(words: list[str], where: Path) -> str:
        done = subprocess.run([python.parent / "natslab", *words], cwd=where, capture_output=True, text=True)
        assert done.returncode == 0, done.stdout + done.stderr
        return done.stdout

    def attend(number: int, seat: str) -> Path:
        folder = shutil.copytree(room / hand_out[-1], room / seat / prepare[1])
        assert sorted(path.name for path in folder.glob("*.ipynb")) == list(CUTS)
        for name in CUTS:
            Learner(folder, _TRIES[seat], option=number, python=python).play(name, skip=())
        return folder

    room.mkdir(parents=True, exist_ok=True)
    natslab(prepare, room)
    rehearsal = progress.Record("00", "task", "kitchen", right=True)  # seat6 must not get the credit
    progress.append_record(room / prepare[1], rehearsal)
    natslab(hand_out, room)
    with ThreadPoolExecutor(len(seats)) as pool:
        folders = list(pool.map(attend, range(len(seats)), seats))

    report = natslab(["progress", *map(str, folders)], room)
    tables = re.split(r"^Lesson ", report, flags=re.MULTILINE)[1:]
    for name, table in zip(CUTS, tables, strict=True):
        for seat in seats:
            assert re.search(_row(name, seat), table), f"{seat} in lesson {table}"
    assert "(right)" in report.partition("divided the class")[2], report

    written = {path: path.read_bytes() for path in folders[0].glob("*.ipynb")}
    natslab(prepare, folders[0].parent)
    assert all(path.read_bytes() == content for path, content in written.items()), "handed out over work"


def _row(name: str, seat: str) -> str:
    """Return a regex for a learner's row in the report: everything that the plan keeps is done."""
    book = cut_sections(editions.learner_edition(lessons.read_author_edition(name) or {}), CUTS[name])
    code = sum(len(part.code) for part in sections(book))
    done = {"bet": "[+x]", "task": "[+]" if "right" in _TRIES[seat] else "x"}
    exercises = sorted(editions.find_exercises(book), key=lambda exercise: exercise.kind)
    signs = [done[exercise.kind] for exercise in exercises]
    return r"[ │|]+".join([seat, f"{code} of {code}", *signs, r"\d"])
