"""The worker that lesson 53 builds. `make docs` copies it into the later lessons, which must run alone."""

import ast
import functools
import re

import nbformat

from natslab.course.lessons import editions
from natslab.course.lessons.lessons import shipped

SAVES_WORKER = re.compile(r"%%writefile lesson-\d\d/worker\.py\n")
LABEL = "Save worker.py from lesson 53"


@functools.cache
def build_service():
    """Return `service.py` after all stages of lesson 53, applied by the lesson's own rule."""
    source = ""
    for cell in nbformat.read(next(shipped().glob("53-*.ipynb")), as_version=4).cells:
        head, _, body = cell.source.partition("\n")
        if head == "%%writefile lesson-53/service.py":
            source = f"{body}\n"
        elif head == "%%revise" and cell.cell_type == "code":
            for node in ast.parse(body).body:
                existing = {old.name: old for old in ast.parse(source).body if hasattr(old, "name")}
                old = ast.get_source_segment(source, existing.get(node.name, existing["serve"]))
                new = ast.get_source_segment(body, node)
                source = source.replace(old, new if node.name in existing else f"{new}\n\n\n{old}")
    return source


def build_worker():
    """Return `worker.py`: the part of the finished service that knows nothing about billing."""
    return build_service().partition("\n\n# The billing service")[0]


def copy_into(notebook):
    """Fill the notebook's cells that save the worker, and return whether one has changed."""
    cells = [cell for cell in notebook.cells if editions.label_of(cell) == LABEL]
    before = [cell.source for cell in cells]
    for cell in cells:
        cell.source = SAVES_WORKER.match(cell.source)[0] + build_worker().rstrip("\n")
    return before != [cell.source for cell in cells]


if __name__ == "__main__":
    for path in shipped().glob("*.ipynb"):
        if copy_into(lesson := nbformat.read(path, as_version=4)):
            nbformat.write(lesson, path)
