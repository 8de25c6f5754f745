"""Which steps a long sequence diagram shows, and how a comparison names its recordings."""

import inspect
from pathlib import Path
from types import SimpleNamespace

import pytest

from natslab.commands.lab.explore import diff
from natslab.tape.event import Pub, Recv, Server
from natslab.tape.observations import Story
from natslab.tape.tape import Tape
from natslab.tools.explorer.diagram import compare
from natslab.views import sequence
from natslab.views.sequence.rows import MAX_ROWS, select_rows
from natslab.views.sequence.state import MAX_STEPS
from tests.views.pictures import keyed
from tests.views.test_sequence import Run


def add_traffic(run, subject, count):
    for n in range(count):
        run.add(Pub(id=f"{subject}/{n}", client="shop", subject=subject))


@pytest.mark.parametrize("action", ["freeze", "late", "kill after", "kill leader"])
def test_long_run_shows_the_fault_its_end_and_what_follows(action):
    run = Run()
    add_traffic(run, "before", 30)
    run.fault(action, "answer", "price", server="n1")
    fault = run.state.steps[-1]
    if action == "kill leader":
        run.add(Server(name="n1", state="down"))
    add_traffic(run, "during", 60)
    if action == "late":
        run.snap("unrelated", {}, after=1.5).add(Recv(id="", client="worker", sid=1, subject="_INBOX.1"))
    elif action == "kill leader":
        run.add(Server(name="n1", state="up"))
    else:
        run.program("thawed" if action == "freeze" else "started", 1.5)
    end = len(run.state.steps) - 1
    add_traffic(run, "after", 60)
    difference = run.compare(Run())
    shown = [row.step for row in select_rows(run.state) if row.step]
    steps = run.state.steps
    assert all(step in shown for step in (fault, difference.step, *steps[end : end + 12], steps[-1]))
    assert len(shown) == MAX_ROWS


@pytest.mark.parametrize(
    ("first", "second", "name"),
    [
        ("a/run.tape", "b/run.tape", "a/run.tape"),
        ("/long/old/out/run.tape", "/long/new/out/run.tape", "old/out/run.tape"),
        ("a/old.tape", "b/new.tape", "old.tape"),
        ("a/run.tape", "a/run.tape", "run.tape"),
    ],
)
def test_diff_names_a_recording_by_the_part_of_its_path_that_differs(monkeypatch, first, second, name):
    tape = Tape("lab", 0.0)
    monkeypatch.setattr("natslab.commands.lab.explore.open_tape", lambda _: SimpleNamespace(tape=tape))
    function = inspect.unwrap(getattr(diff, "callback", diff))
    assert f" {Path(name)}" in function(None, Path(first), Path(second), ()).text
    tape.close()


@pytest.mark.parametrize(("steps", "name"), [(MAX_STEPS, "baseline"), (MAX_STEPS + 1, "")])
def test_run_whose_beginning_is_forgotten_is_not_compared(steps, name):
    other = Run()
    add_traffic(other, "orders", steps)
    assert compare(Tape(), other.state, "baseline").view("sequence").state.other_name == name


def test_a_tall_picture_leaves_earlier_experiments_to_the_table():
    run = Run()
    add_traffic(run, "earlier", 16)
    run.state.observed = Story(since=run.state.steps[-1].n)
    add_traffic(run, "latest", 24)
    marks, table = keyed(sequence.draw(run.state)), sequence.table(run.state)
    assert [step.subject for step in run.state.steps if step.key in marks] == ["latest"] * 24
    assert len(table.rows) == 40 and set(table.keys) <= marks.keys()
