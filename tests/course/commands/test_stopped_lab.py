"""Checks, proofs and predictions do not judge a lab that has been stopped or replaced."""

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.course.commands import stopped_lab
from natslab.course.lessons import editions, lessons
from natslab.errors import LabError
from natslab.runtime.session import current_session
from tests.kit.shell import ipython

pytestmark = pytest.mark.slow

SETUP = """%natslab up
import natslab
lab = natslab.current()
view, server = lab.view("routing"), lab.server("n1")
client = lab.run_coroutine(lab.client("you"))
job = %nats sub news
jobs = [job]"""
DOWN = "%natslab down"
PROOF = "%%natslab proves Nothing was published.\nstatus = %natslab jobs\nassert view.state.published == 0"
PROOF_OF_STOP = "%%natslab proves The server stops.\nassert server.state == 'down'"


@pytest.fixture
def run():
    shell = ipython()

    def run(cell):
        ran = shell.run_cell(cell, store_history=True)
        ran.raise_error()
        return ran.result

    run("%load_ext natslab")
    run(SETUP)
    yield run
    current_session().close()
    run("%unload_ext natslab")
    InteractiveShell.clear_instance()


def test_check_needs_variables_of_the_running_lab(run):
    def verdicts():
        names = ("lab", "view", "server", "client", "job", "jobs")
        return {run(f"%%natslab check x\nassert {name}").verdict.state for name in names}

    run(DOWN)
    assert verdicts() == {"no lab"}
    run("%natslab up")
    assert verdicts() == {"no lab"}
    assert run("%%natslab check x\nlab = natslab.current()\nassert lab").verdict.state == "done"
    run(SETUP)
    assert verdicts() == {"done"}


def test_proofs_and_answers_are_not_repeated_on_the_old_lab(run):
    run("%%natslab predict n\nHow many?\n- 0\n- 1")
    steps = [
        ("pass", PROOF),
        ("pass", "%%natslab answer n {=job.count}\nIt got {}."),
        ("count = job.count", "%%natslab answer n {=count}\nIt got {}."),
    ]
    for cell in (*sum(steps, ()), DOWN, PROOF_OF_STOP, "%natslab up"):
        run(cell)
    for before, cell in steps:
        run(before)
        with pytest.raises(LabError):
            run(cell)
    for cell in (SETUP, *sum(steps, ())):
        run(cell)


def test_only_proofs_below_a_lessons_own_stop_may_read_the_old_lab(run, monkeypatch):
    lesson = {"cells": [{"source": source} for source in (SETUP, PROOF, DOWN, PROOF_OF_STOP)]}
    monkeypatch.setattr(stopped_lab, "find_edition_with_cell", lambda source: lesson)
    run(DOWN)
    run(PROOF_OF_STOP)
    with pytest.raises(LabError):
        run(PROOF)
    run(SETUP)
    current_session().close()  # as the panel's button does
    with pytest.raises(LabError):
        run(PROOF)


@pytest.mark.parametrize("is_named", [True, False])
def test_lessons_prediction_is_not_resolved_from_a_replaced_lab(run, monkeypatch, tmp_path, is_named):
    name = "01-publish-subscribe.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / name) if is_named else "")
    cells = lessons.read_author_edition(name)["cells"]
    code = [editions.source_of(cell) for cell in cells if cell["cell_type"] == "code"]
    end = next(index for index, source in enumerate(code) if source.startswith("%%natslab answer copies"))
    experiment = [source for source in code[1:end] if not source.startswith("%natslab picture")]
    for cell in (DOWN, "%natslab up", *experiment, DOWN, "%natslab up"):
        run(cell)
    with pytest.raises(LabError) as raised:
        run(code[end])
    assert "routing" not in str(raised.value)  # only a collapsed cell has it
    for cell in experiment:
        run(cell)
    assert run(code[end]).json()["seen"] == ["5"]


@pytest.mark.parametrize("value", ["count", "job.count"])
def test_only_the_lesson_may_carry_a_result_into_another_lab(run, monkeypatch, value):
    restart, measure = f"{DOWN}\n%natslab up", "job = %nats sub news\ncount = job.count"
    predict, answer = "%%natslab predict n\nHow many?\n- 0\n- 1", f"%%natslab answer n {{={value}}}"
    answer += "\nIt got {}."

    def use_lesson(*sources):
        lesson = {"cells": [{"source": source} for source in sources]}
        monkeypatch.setattr(stopped_lab, "find_edition_with_cell", lambda source: lesson)

    for cell in (predict, measure, restart, "pass"):
        run(cell)
    use_lesson(predict, measure, restart, "pass", answer)
    run(answer)
    use_lesson(restart, predict, measure, "pass", answer)
    with pytest.raises(LabError):
        run(answer)
    for cell in (measure, "pass", answer):
        run(cell)
