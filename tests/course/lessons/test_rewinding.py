"""When a lesson's cell needs a rewind, and which cells lead to it."""

import json

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.course.lessons.destinations import list_destinations
from natslab.course.lessons.editions import learner_edition
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.rewinding import History, Run, plan_start


def code(name, source="pass", **metadata):
    return new_code_cell(source, id=f"70-{name}", metadata=metadata)


def heading(name, **metadata):
    return new_markdown_cell(f"## {name}", id=f"70-{name}", metadata=metadata)


def write_lesson(folder, change=lambda copy: None):
    cells = [
        heading("title"),
        code("up", "%natslab up"),
        heading("aside", tags=["skippable"]),
        code("kill"),
        code("restart"),
        heading("main"),
        code("add"),
        code("publish"),
        code("picture", "%natslab picture stream"),
        code("proof", "%%natslab proves It works.\nassert True"),
        code("grade", "%natslab challenge check a -- b"),
        heading("task", natslab={"needs": ["70-up"]}),
        code("setup"),
        code("gap", "### BEGIN SOLUTION\nsecret = 1\n### END SOLUTION"),
        code("measure", tags=["check"]),
        heading("end"),
        code("more"),
        code("down", "%natslab down"),
    ]
    copy = learner_edition(new_notebook(cells=cells))
    copy["metadata"]["natslab"]["lesson"] = "70-a.ipynb"
    change(copy)
    (folder / "70-a.ipynb").write_text(json.dumps(copy))
    return LessonCopy(folder / "70-a.ipynb")


def plan(lesson, ran, target, only_reads=False, **fields):
    """Return the reason and the cells of the plan after these runs; "*" marks an edit, and "!" a failure."""
    history = History(**fields)
    for name in ran.split():
        cell = lesson.cells[f"70-{name.rstrip('*!')}"]
        history.record(lesson, cell, Run("x = 1", name.endswith("*"), name.endswith("!")))
    cell = lesson.cells[f"70-{target}"]
    edits = {
        name: run.source
        for name, run in history.runs.items()
        if run.is_edited and lesson.section_of(name) == cell.section
    }
    result = plan_start(lesson, history, cell, edits, only_reads=only_reads)
    return result and f"{result.reason}: {' '.join(cell.id[3:] for cell in result.cells)}"


@pytest.mark.parametrize(
    ("ran", "target", "expected"),
    [
        ("up", "add", None),
        ("up kill restart", "add", None),
        ("up add* publish", "proof", None),
        ("up add publish proof", "setup", None),
        ("up add publish proof setup gap measure gap", "measure", None),
        ("up setup", "gap", None),
        ("up setup gap measure", "gap", "repeated: up setup"),
        ("up setup", "picture", None),
        ("up add*", "down", None),
        ("up add publish proof grade", "grade", None),
        ("up add", "add", "repeated: up"),
        ("up add publish proof", "add", "repeated: up"),
        ("up add publish proof", "proof", "repeated: up add publish picture"),
        ("up setup gap measure more", "gap", "repeated: up setup"),
        ("up add* publish proof", "setup", "changed earlier: up"),
        ("up add!", "publish", "disturbed: up add"),
        ("", "publish", "skipped: up add"),
        ("up kill", "add", "skipped: restart"),
        ("up setup gap measure", "more", "disturbed: up add publish picture proof grade setup gap measure"),
    ],
)
def test_plans(tmp_path, ran, target, expected):
    assert plan(write_lesson(tmp_path), ran, target) == expected


def test_clicks_and_added_cells_count_where_they_would_mislead(tmp_path):
    lesson = write_lesson(tmp_path)
    main = lesson.cells["70-add"].section
    assert plan(lesson, "up add", "publish", click="natslab kill n1") == "disturbed: up add"
    assert plan(lesson, "up add", "add", only_reads=True, click="natslab kill n1") is None
    assert plan(lesson, "up add publish", "publish", only_reads=True) == "repeated: up add"
    assert plan(lesson, "up setup", "gap", click="natslab kill n1") is None
    assert plan(lesson, "up setup", "gap", is_broken=True) == "disturbed: up setup"
    assert plan(lesson, "up add", "publish", added={main}) is None
    assert plan(lesson, "up add publish proof", "setup", added={main}) == "changed earlier: up"


@pytest.mark.parametrize(
    ("previous", "click", "is_rewound"),
    [
        ("# your code here", "", False),
        ("%js stream info A", "", False),
        ("%%writefile a.py\nprint(1)", "", False),
        ("# your code here", "natslab term A b 3", True),
        ("%natslab term A b 3", "", True),
    ],
)
def test_a_solution_is_rewound_only_after_an_attempt_that_changed_the_lab(
    tmp_path, previous, click, is_rewound
):
    lesson, history = write_lesson(tmp_path), History(click=click)
    for name in "up", "setup", "gap":
        history.record(lesson, lesson.cells[f"70-{name}"], Run(previous))
    assert bool(plan_start(lesson, history, lesson.cells["70-gap"], {})) == is_rewound


def edit(copy):
    copy["cells"][6]["source"] = "edited"
    copy["cells"].insert(7, new_code_cell("mine", id="3f2a"))


def test_a_copy_knows_its_originals_but_no_solution_or_added_cell(tmp_path):
    lesson = write_lesson(tmp_path, edit)
    assert (lesson.cells["70-add"].source, lesson.cells["70-add"].original) == ("edited", "pass")
    assert "3f2a" not in lesson.cells and "secret" not in lesson.path.read_text()
    assert lesson.is_lesson and not lesson.is_authors


def test_a_copy_from_an_earlier_release_is_taken_as_it_is_found(tmp_path):
    def age(copy):
        del copy["metadata"]["natslab"]["originals"]

    lesson = write_lesson(tmp_path, age)
    write_lesson(tmp_path, lambda copy: (age(copy), edit(copy)))
    lesson.refresh()
    assert (lesson.cells["70-add"].source, lesson.cells["70-add"].original) == ("edited", "pass")
    assert "3f2a" not in lesson.cells


def test_a_half_written_file_changes_nothing(tmp_path):
    lesson = write_lesson(tmp_path)
    cells = lesson.cells
    lesson.path.write_text('{"cells": [')
    lesson.refresh()
    assert lesson.cells == cells


def test_a_numbered_notebook_of_another_project_is_no_lesson(tmp_path):
    assert not write_lesson(tmp_path, lambda copy: copy["metadata"].clear()).is_lesson


@pytest.mark.parametrize(
    ("source", "is_elsewhere"),
    [
        ("await nats.connect()", True),
        ("await nats.connect(\n    MY_URL, name='a')", True),
        ("%nats pub a b -s localhost:4222", True),
        ("%natslab up --store data", True),
        ("%natslab attach shop", True),
        ("await nats.connect('nats://nats.lab.example.invalid')", True),
        ("%natslab up --store=lab.data", True),
        ("%natslab attach lab.example.invalid", True),
        ("%%writefile a.py\nawait nats.connect('nats://example.invalid')", True),
        ("url = lab.url\nawait nats.connect(url)", False),
        ("await nats.connect(servers=[lab.url])\n%natslab attach {=lab.url}", False),
        ("await nats.connect(f'nats://{lab.address}')", False),
        ("await nats.connect(lab.url, name='a')", False),
        ("await lab.connect('a')  # not nats://example.com", False),
        ("store = await js.object_store('A')\n%js stream restore a --server-b x", False),
        ("%%writefile a.py\nawait nats.connect(url)", False),
    ],
)
def test_destinations_outside_the_lab(source, is_elsewhere):
    assert bool(list_destinations([source])) == is_elsewhere
