"""`pytest --nbval` with the installed plugin and no other setup."""

import shutil
import subprocess
import sys
import tomllib
from importlib.metadata import entry_points
from xml.etree import ElementTree

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook
from packaging.requirements import Requirement

from natslab.course.authoring import outputs
from natslab.course.lessons.lessons import shipped
from tests.kit.checkout import ROOT

pytestmark = pytest.mark.slow

TRANSPORT = "__import__('ipykernel').get_connection_info(unpack=True)['transport']"
PASSING = [
    "%load_ext natslab\nimport os, natslab\nlab = natslab.Lab.up()\nn = os.getpid()",
    f"assert {TRANSPORT} == 'ipc' and len(In) > 1",
    "%js stream add S --subjects 's.*' --defaults -q\n%nats pub s.{=n} x -J -q\n%natslab picture routing",
    "print(lab.view('routing').text())",
    "bench = %nats bench pub b --msgs 100\nprint(bench)\nbench",
    "print('masked by the user', n)",
    "import nats\nawait (await nats.connect(lab.url, name='gone')).close()\nlab.settle()",
    "%nats server report connections --state closed",
]
FAILING = [
    "print('[routing] started', n)",
    "display({'text/plain': f'[worker] {n}'}, raw=True)",
    "print('measured:', n)",
    "print(f'n2, the leader of X, has {n}')",
    "print('mine  Client Closed')",
    "%js stream view S",
]


def run_nbval(folder, *arguments):
    """Return the failed cells' names."""
    command = [sys.executable, "-m", "pytest", "--nbval", "--junitxml=out.xml", *arguments]
    assert subprocess.run(command, cwd=folder).returncode in (0, 1)
    results = ElementTree.parse(folder / "out.xml")
    return [case.get("name") for kind in ("failure", "error") for case in results.findall(f".//{kind}/..")]


def test_only_natslab_notebooks_are_adapted_and_only_natslab_outputs_masked(tmp_path):
    path = tmp_path / "a.ipynb"
    notebook = new_notebook(cells=[new_code_cell(source) for source in PASSING + FAILING])
    outputs.run_cells(path.name, notebook, 60)
    notebook.cells.append(new_code_cell("1 / 0", metadata={"tags": ["skip-execution"]}))
    notebook.cells.append(new_code_cell("assert os.path.exists('rules.cfg')"))
    text = nbformat.writes(notebook).replace("Client Closed", "Read Error")
    path.write_text(text.replace("Read Error')", "Client Closed')"), encoding="utf-8")
    other = new_code_cell(f"assert {TRANSPORT} == 'tcp' and len(In) == 1")
    nbformat.write(new_notebook(cells=[other]), tmp_path / "b.ipynb")
    (tmp_path / "rules.cfg").write_text("regex: user \\d+\nreplace: user\n")

    failed = run_nbval(tmp_path, "--nbval-sanitize-with", "rules.cfg")
    assert failed == [f"Cell {len(PASSING) + i}" for i in range(len(FAILING))]


def test_a_shipped_lesson_ignores_the_files_of_an_earlier_run(tmp_path):
    shutil.copy(shipped() / "54-test-your-application.ipynb", tmp_path)
    (folder := tmp_path / "lesson-54").mkdir()
    (folder / "test_left.py").write_text("1 / 0")
    (tmp_path / "conftest.py").write_text("def pytest_collection_modifyitems(items): del items[2:]")
    assert run_nbval(tmp_path) == []  # the second cell writes lesson-54/worker.py
    assert [path.name for path in folder.iterdir()] == ["test_left.py"]


@pytest.mark.parametrize("place", ["clone", "binder"])
def test_a_lesson_passes_with_the_projects_settings_and_only_the_plugins_of_the_course(place, tmp_path):
    shutil.copy(ROOT / "pyproject.toml", tmp_path)
    extras = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]["optional-dependencies"]
    installed = {Requirement(line).name for line in extras["lab"] + extras["ci"]}
    absent = [plugin.name for plugin in entry_points(group="pytest11") if plugin.dist.name not in installed]
    if place == "binder":  # as binder/postBuild does
        subprocess.run([sys.executable, "-m", "natslab", "lessons", "notebooks"], cwd=tmp_path, check=True)
    else:
        shutil.copytree(ROOT / "notebooks", tmp_path / "notebooks")
    options = [f"-pno:{name}" for name in absent]
    assert run_nbval(tmp_path, *options, "notebooks/00-meet-the-lab.ipynb") == []
