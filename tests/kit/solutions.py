"""Further solutions to the lessons' tasks, each tried in a new kernel as after "Reset this task".

`tests/notebooks/solutions/LESSON.txt` holds them. Each replaces the whole cell that has the gap:

    # %% boxes wrong: raises the ack wait instead
    %js consumer edit BOXES packing --wait 1m -f
    # %% boxes right: sends in-progress acks
    ...
"""

import functools
import json
import re
from dataclasses import replace
from pathlib import Path

import nbformat

from natslab.course.authoring.attempts import Attempt, find_attempts
from natslab.course.lessons.editions import find_exercises
from natslab.course.lessons.lessons import shipped

FOLDER = Path(__file__).parents[1] / "notebooks" / "solutions"
#: Every attempt starts a kernel, so only these tasks get all of theirs outside `make soak`.
QUICK = {("15-acknowledgement", "reports"), ("31-authorization-and-inboxes", "stock")}
#: The path of the lesson and the id of each task.
TASKS = [
    (path, exercise.id)
    for path in sorted(shipped().glob("*.ipynb"))
    for exercise in find_exercises(json.loads(path.read_bytes()))
    if exercise.kind == "task" and not exercise.is_stage
]
_HEADER = re.compile(r"^# %% ([\w-]+) (right|wrong): (.+)\n", re.MULTILINE)


@functools.cache
def attempts_of(lesson):
    """The attempts that `natslab test` would run: each task's gap, `wrong` cells and solution."""
    return find_attempts(nbformat.read(lesson, as_version=4))


def solutions_of(lesson):
    """(title, attempt) for the author's solutions and those in the file, with earlier tasks left unsolved."""
    authors = [attempt for attempt in attempts_of(lesson) if attempt.kind == "solution"]
    solutions = [("right: the author's", replace(attempt, earlier_solved=False)) for attempt in authors]
    path = FOLDER / f"{lesson.stem}.txt"
    _, *parts = _HEADER.split(path.read_text(encoding="utf-8") if path.exists() else "")
    for task, label, title, source in zip(*[iter(parts)] * 4, strict=True):
        kind = "solution" if label == "right" else "wrong solution"
        attempt = Attempt(authors[0].notebook, task, kind, source.strip(), earlier_solved=False)
        solutions.append((f"{label}: {title}", attempt))
    return solutions
