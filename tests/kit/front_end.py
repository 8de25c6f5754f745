"""Go through a learner's copy of a lesson in a kernel that gets the cells' ids, as from JupyterLab."""

import re

from natslab.course.authoring.front_end import open_as_learner
from natslab.course.lessons import editions, lessons, marks, notebook_file

TIMEOUT = 300  # seconds for a cell and its rewind


def open_lesson(name):
    return open_as_learner(notebook_file.read(lessons.shipped() / name), name, TIMEOUT)


def list_solutions(name):
    """Return the author's solutions by cell id, as a learner would type them."""
    cells = notebook_file.read(lessons.shipped() / name)["cells"]
    lines = {c["id"]: editions.source_of(c).splitlines() for c in cells if marks.is_solution(c)}
    marked = editions.BEGIN, editions.END
    return {
        name: "\n".join(line for line in each if line.strip() not in marked) for name, each in lines.items()
    }


def list_steps(lesson):
    """Return the cells in the groups that Shift+Enter runs: a visible cell, and the hidden ones after it."""
    steps = []
    for cell in lesson.cells.values():
        if cell.role in ("experiment", "solution", "outside") or cell.source.startswith("%%natslab predict"):
            steps.append([])
        steps[-1].append(cell)
    return steps


def change_a_number(source, r):
    """Return a cell's source with another count of messages or iterations, if it has one."""
    if not (numbers := list(re.finditer(r"(?<=--count )\d+|(?<=range\()\d+", source))):
        return source
    match = r.choice(numbers)
    return f"{source[: match.start()]}{int(match[0]) + r.choice([-1, 1, 3])}{source[match.end() :]}"


def find_faults(cell, reply, *, is_changed=False):
    """Return what is wrong with a cell's reply; a proof and a result must hold unless the run is changed."""
    text = "\n".join(reply.texts)
    if reply.error and not cell.may_fail:
        return [f"{cell.id}: {reply.error}"]
    is_unproved = cell.role == "proof" and "✓" not in text
    is_unscored = cell.source.startswith("%%natslab answer") and "not scored" in text.lower()
    return [f"{cell.id}: {text}"] * ((is_unproved or is_unscored) and not is_changed)
