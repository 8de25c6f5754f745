"""Checks, proofs and predictions do not judge a lab that has been stopped or replaced."""

import pytest
from IPython.core.interactiveshell import InteractiveShell

from natslab.commands.learning import stopped_lab
from natslab.errors import LabError
from natslab.session import current_session
from tests.kit.shell import ipython

pytestmark = pytest.mark.slow

SETUP = """%natslab up
import natslab
lab = natslab.current()
view, server = lab.view("routing"), lab.server("n1")
client = lab.do(lab.client("you"))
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
    monkeypatch.setattr(stopped_lab, "current_author_edition", lambda: lesson)
    run(DOWN)
    run(PROOF_OF_STOP)
    with pytest.raises(LabError):
        run(PROOF)
    run(SETUP)
    current_session().close()  # as the panel's button does
    with pytest.raises(LabError):
        run(PROOF)
