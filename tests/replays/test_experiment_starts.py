"""A replay begins with its own experiment, whichever front end runs the lesson."""

import json

import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook

from natslab.course.authoring.front_end import open_copy
from natslab.course.authoring.outputs import run_cells
from natslab.course.lessons import editions
from natslab.course.lessons.experiment_starts import find_experiment_starts
from tests.kit.waiting import TIMEOUT

PRINT_SUBJECTS = """import natslab
natslab.current().settle()
player = natslab.current().view("sequence").player
print(*sorted({subject for each in player.story(player.tape.head).observations for subject in each.subjects}))
"""


def create_lesson():
    cells = [
        new_code_cell("%load_ext natslab\n%natslab up", id="70-up"),
        new_code_cell("%nats pub earlier x -q", id="70-earlier"),
        new_markdown_cell("### Next"),
        new_code_cell("%nats pub cause x -q", id="70-cause"),
        new_markdown_cell("```\n# a comment\n```"),
        new_code_cell(f"%nats pub effect x -q\n{PRINT_SUBJECTS}", id="70-effect"),
    ]
    return new_notebook(cells=cells)


def test_an_experiment_starts_at_the_first_visible_cell_after_a_heading_or_a_proof():
    lesson = create_lesson()
    lesson.cells += map(
        new_code_cell, ["%%natslab proves It works.\npass", "%natslab picture flow", "a", "b"]
    )
    assert find_experiment_starts(lesson) == {3, 8}


@pytest.mark.slow
def test_start_is_the_same_after_skipping_and_after_an_edit(tmp_path):
    path, copy = tmp_path / "70-shop.ipynb", editions.learner_edition(create_lesson())
    copy["metadata"]["natslab"]["lesson"] = path.name
    path.write_text(json.dumps(copy))
    with open_copy(path, TIMEOUT * 2) as front_end:
        cells = front_end.lesson.cells
        front_end.run("70-up", cells["70-up"].original)
        for subject in "effect", "edited":
            reply = front_end.run("70-effect", cells["70-effect"].original.replace("effect", subject))
            assert f"cause {subject}\n" in "".join(reply.texts)


@pytest.mark.slow
def test_stored_outputs_follow_the_headings():
    run_cells("lesson", lesson := create_lesson(), TIMEOUT * 2)
    assert lesson.cells[-1].outputs[-1].text == "cause effect\n"
