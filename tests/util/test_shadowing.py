"""A learner's file with the name of a module breaks nothing, or is named; natslab never runs it."""

import subprocess
import sys

import nbformat
import pytest

from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.slow

SCRIPT = "open('ran', 'w').close()"


def run(folder, *arguments):
    done = subprocess.run([sys.executable, *arguments], cwd=folder, capture_output=True, timeout=4 * TIMEOUT)
    return done.returncode, (done.stdout + done.stderr).decode(errors="replace")


@pytest.mark.parametrize(
    "arguments",
    [("-m", "IPython", "-c", "%load_ext natslab"), ("-c", "import natslab; natslab.Lab")],
    ids=["magics", "Python"],
)
def test_a_file_that_hides_the_client_is_named(tmp_path, arguments):
    (tmp_path / "nats.py").write_text(SCRIPT)
    (tmp_path / "worker.py").write_text(SCRIPT)
    _, output = run(tmp_path, *arguments)
    assert "my_nats.py" in output and "worker" not in output and not (tmp_path / "ran").exists()


def test_a_package_that_hides_the_client_is_named(tmp_path):
    for name in "nats", "shop":
        (tmp_path / name).mkdir()
        (tmp_path / name / "__init__.py").write_text(SCRIPT)
    code, output = run(tmp_path, "-c", "import natslab; natslab.Lab")
    assert code and "my_nats" in output and "shop" not in output and not (tmp_path / "ran").exists()


def test_a_file_that_hides_another_package_is_named_when_a_command_fails(tmp_path):
    (tmp_path / "yaml.py").touch()
    cell = "%load_ext natslab\n%nats pub a b\nget_ipython().run_cell_magic('js', 'stream', 'name: A')"
    _, output = run(tmp_path, "-m", "IPython", "-c", cell)
    assert "Started" in output and "my_yaml.py" in output


def test_a_program_imports_its_neighbours_but_not_in_place_of_libraries(lab, tmp_path):
    for name in "queue", "email", "nats":
        (tmp_path / f"{name}.py").write_text(SCRIPT)
    (tmp_path / "mine.py").write_text("SUBJECT = 'work'")
    source = (
        "import asyncio, mine, nats, os, queue\n"
        "await (await nats.connect(os.environ['NATS_URL'])).subscribe(mine.SUBJECT)\n"
        "await asyncio.Event().wait()"
    )
    lab.program("worker", source=source, cwd=tmp_path).remove()
    assert not (tmp_path / "ran").exists()


def test_a_notebook_is_tested_beside_such_files(tmp_path):
    for name in "queue", "email":
        (tmp_path / f"{name}.py").write_text(SCRIPT)
    nbformat.write(nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell("a = 1")]), tmp_path / "a.ipynb")
    code, output = run(tmp_path, "-P", "-m", "natslab", "test", "a.ipynb")
    assert code == 0 and not (tmp_path / "ran").exists(), output


def test_a_file_that_one_tested_notebook_writes_does_not_break_the_next(tmp_path):
    # Notebooks with and without stored outputs get a run of pytest each, in one folder.
    output = nbformat.v4.new_output("stream", text="Writing queue.py\n")
    writer = nbformat.v4.new_code_cell("%%writefile queue.py\n1 / 0", outputs=[output], execution_count=1)
    for name, cell in {"a.ipynb": writer, "b.ipynb": nbformat.v4.new_code_cell("a = 1")}.items():
        nbformat.write(nbformat.v4.new_notebook(cells=[cell]), tmp_path / name)
    code, text = run(tmp_path, "-m", "natslab", "test", "a.ipynb", "b.ipynb")
    assert code == 0, text
