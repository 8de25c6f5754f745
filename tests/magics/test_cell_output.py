"""A replay ends with what the experiment's cell printed, returned or raised."""

import sys

import pytest
from IPython.core.interactiveshell import InteractiveShell

import natslab
from natslab.playback.steps import find_steps
from tests.kit.shell import ipython

pytestmark = pytest.mark.slow


@pytest.fixture(scope="module")
def ip():
    shell = ipython()
    shell.run_cell("%load_ext natslab")
    shell.run_cell("import natslab\n%natslab up\nlab = natslab.current()").raise_error()
    yield shell
    shell.run_cell("%natslab down")
    shell.run_cell("%unload_ext natslab")
    InteractiveShell.clear_instance()


def closing_text(ip, code, before=(), after=()):
    """Run an experiment, with more cells before and after its picture; return the text of its output step."""
    write = sys.stdout.write
    for cell in (f"%nats pub a b -q\n{code}", *before, "%natslab picture sequence", *after):
        ip.run_cell(cell)
    assert sys.stdout.write == write
    lab = natslab.current()
    steps = find_steps(lab.view("sequence").player, lab.tape.head)
    assert steps[-2].n < steps[-1].n
    return " ".join(steps[-1].n.sentences) if steps[-1].summary == "output" else ""


@pytest.mark.parametrize(
    ("code", "parts"),
    [
        ("print('lost:', 3)\nprint('kept:', 4)", ["lost: 3", "kept: 4"]),
        ("total = {'euros': 35}\ntotal", ["total", "{'euros': 35}"]),
        ("print('x ' * 500)\n0", ["0"]),
        ("print('half')\nraise KeyError", ["half", "KeyError"]),
    ],
)
def test_short_output_is_the_last_step(ip, code, parts):
    text = closing_text(ip, code, ["%%natslab proves Proved.\nassert True"], ["print('unrelated')"])
    assert all(part in text for part in parts), text


@pytest.mark.parametrize(
    "code", ["", "print('wide ' * 70)", "object()", "a = []\na.append(a)\na", "print(lab.url)", "[lab.url]"]
)
def test_long_secret_or_earlier_output_is_no_step(ip, code):
    ip.run_cell("print('earlier')")
    assert closing_text(ip, code) == ""


def test_output_is_not_saved(ip, tmp_path):
    assert "private" in closing_text(ip, "print('private')")
    assert "private" not in natslab.current().tape.save(tmp_path / "a.tape").read_text()


@pytest.mark.parametrize("code", ["print('nats://a:hunter22@x')", "['nats://a:hunter22@x']"])
def test_secret_that_would_fit_is_no_step(ip, code):
    assert "nats://x" in closing_text(ip, code.replace("a:hunter22@", ""))
    assert closing_text(ip, code) == ""


def test_a_cell_that_ends_with_a_picture_keeps_its_output(ip):
    ip.run_cell("%nats pub a b -q\nprint('mine')\n%natslab picture sequence")
    tape = natslab.current().tape
    n, (sentence,) = tape.outputs[-1]
    assert n == tape.pictures[-1] and "mine" in sentence


def test_a_proof_ends_an_experiment_although_the_notebook_is_unknown(ip):
    for cell in "%nats pub old x", "%%natslab proves Sent.\nassert True", "%nats pub new x", "lab.settle()":
        ip.run_cell(cell).raise_error()
    lab = natslab.current()
    story = lab.view("sequence").player.story(lab.tape.head)
    assert {each.subjects for each in story.observations} == {("new",)}
