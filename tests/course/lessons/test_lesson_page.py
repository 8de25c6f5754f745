"""The kernel tracks the code on the page of a lesson, and how far each edit reaches."""

import json
import operator
import os

import pytest
from nbformat.v4 import new_markdown_cell, new_notebook

from natslab.course.lessons.editions import learner_edition
from natslab.course.lessons.lesson_copy import LessonCopy
from natslab.course.lessons.lesson_page import LessonPage
from tests.course.lessons.test_rewinding import code, heading

TOOLS = """PRICE = 3
count = 4
def total():
    return PRICE * 2
async def serve(message):
    await message.respond(b"yes")
await nc.subscribe("ask", cb=serve)
%js stream add LOCAL --max-msgs 5
%nats pub a b --count {=count}"""
QUESTION = "**What if** it is empty?\n\n```diff\n- 10\n+ None\n```\n<!--\nassert 1\n# result: It fails.\n-->"


@pytest.fixture
def lesson(tmp_path):
    cells = [
        heading("title"),
        code("up", "%natslab up --max-payload 1k\n%js stream add ORDERS --max-age 1h\n%nats pub a hello"),
        heading("aside", tags=["skippable"]),
        code("conf", "%%natslab conf\ndebug: true"),
        heading("first"),
        code("file", "%%writefile stock.py\nLAMPS = 10"),
        code("tools", TOOLS),
        code("near"),
        code("proof", "%%natslab proves It works.\nassert True"),
        new_markdown_cell(QUESTION, metadata={"tags": ["what-if"]}),
        heading("second"),
        code("other", "count = 1\nprint(count)"),
        heading("third"),
        code("user", "print(total())"),
        heading("task"),
        code("prepare"),
        code("gap", "### BEGIN SOLUTION\npass\n### END SOLUTION"),
        code("check", "%%natslab check task\nassert total() == 6"),
    ]
    copy = learner_edition(new_notebook(cells=cells))
    copy["metadata"]["natslab"]["lesson"] = "70-a.ipynb"
    (tmp_path / "70-a.ipynb").write_text(json.dumps(copy))
    return LessonCopy(tmp_path / "70-a.ipynb")


@pytest.mark.parametrize(
    ("name", "old", "new", "reached"),
    [
        ("up", "1k", "2k", "near other user"),
        ("up", "1h", "2h", "near other user"),
        ("up", "hello", "bye", ""),
        ("up", "hello", "hello\n%natslab instrument", "near other user"),
        ("up", "pub", "pub -J", "near other user"),
        ("up", "hello", "hello\nawait js.publish('a')", "near other user"),
        ("tools", "pub a b", "pub a b -J", "near"),
        ("conf", "true", "false", ""),
        ("file", "10", "20", "near other user"),
        ("file", "10", "None", "near"),
        ("tools", "* 2", "* 3", "near user"),
        ("tools", "= 3", "= 9", "near user"),
        ("tools", "yes", "no", "near other user"),
        ("tools", "= 4", "= 9", "near"),
        ("tools", "msgs 5", "msgs 9", "near"),
    ],
)
def test_only_set_up_reaches_later_sections_and_never_a_task(lesson, name, old, new, reached):
    page = LessonPage(lesson, operator.eq)
    page.update({f"70-{name}": lesson.originals[f"70-{name}"].replace(old, new)}, {})
    targets = ["near", "other", "user", "prepare", "gap"]
    assert [each for each in targets if page.select_edits(lesson.cells[f"70-{each}"])] == reached.split()


def save(lesson, source):
    notebook, later = json.loads(lesson.path.read_text()), lesson.path.stat().st_mtime + 10
    notebook["cells"][1]["source"] = source
    lesson.path.write_text(json.dumps(notebook))
    os.utime(lesson.path, (later, later))


def test_the_latest_of_a_save_a_run_and_a_report_counts(lesson):
    page = LessonPage(lesson, operator.eq)
    save(lesson, "saved")
    page.update(None, {"70-up": "ran"})
    page.update("no report", {})
    assert page.list_edits() == {"70-up": "ran"}
    save(lesson, "saved")
    page.update(None, {})
    assert page.list_edits() == {"70-up": "saved"}
    save(lesson, "stale")
    page.update({"70-file": 7}, {})
    assert page.list_edits() == {}
