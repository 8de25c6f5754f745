"""Install natslab outside the checkout, as a user would."""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from packaging.requirements import Requirement
from packaging.utils import canonicalize_name

from tests.kit.checkout import ROOT, copy_checkout
from tests.manual import blocks

CONSTRAINTS = ROOT / "constraints.txt"


def read_pins(environment=None):
    """Return {package: version} from constraints.txt for these values of markers, by default our own."""
    lines = CONSTRAINTS.read_text(encoding="utf-8").splitlines()
    pins = [Requirement(line) for line in lines if not line.startswith("#")]
    chosen = [pin for pin in pins if not pin.marker or pin.marker.evaluate(environment)]
    versions = {pin.name: str(pin.specifier).removeprefix("==") for pin in chosen}
    assert len(versions) == len(chosen), "a package has two pins"
    return versions


def find_unpinned(python):
    """Return {package: version} of what is installed for a Python, but not in that version in the pins."""
    command = [python, "-I", "-m", "pip", "list", "--format", "json", "--disable-pip-version-check"]
    installed = {
        canonicalize_name(row["name"]): row["version"] for row in json.loads(subprocess.check_output(command))
    }
    pins = read_pins()
    own = {"natslab", "pip", "setuptools"}  # the last two come with the environment
    return {
        name: version for name, version in installed.items() if name not in own and pins.get(name) != version
    }


def run(script, folder, env=None):
    subprocess.run(["sh", "-exc", script], cwd=folder, env=env, check=True)


@pytest.fixture(scope="module")
def repository(tmp_path_factory):
    folder = copy_checkout(tmp_path_factory.mktemp("repository"))
    run("git init -q; git add .; git -c user.name=test -c user.email= commit -qm test --no-gpg-sign", folder)
    return folder


@pytest.fixture(scope="module")
def wheel(repository):
    subprocess.run([sys.executable, "-m", "build"], cwd=repository, check=True)  # by way of the sdist
    return next(repository.glob("dist/*.whl")).as_uri()


@pytest.fixture(scope="module", params=["wheel", "git"])
def source(request, repository):
    if request.param == "git":
        return f"git+file://localhost{repository}"  # the pip of Python 3.11 requires a host
    return request.getfixturevalue("wheel")


@pytest.fixture(scope="module")
def programs(tmp_path_factory):
    """A folder with uv and python3."""
    folder = tmp_path_factory.mktemp("programs")
    subprocess.run([sys.executable, "-m", "pip", "install", "-q", "--target", folder, "uv"], check=True)
    (folder / "bin/python3").symlink_to(Path(sys.executable).resolve())
    return folder / "bin"


@contextlib.contextmanager
def new_user(folder, programs):
    """Yield the variables of a user who has not installed natslab, and remove their folder afterwards."""
    dropped = ("PYTHONPATH", "VIRTUAL_ENV", "NATSLAB_REQUIRE_PEERS")
    yield {name: value for name, value in os.environ.items() if name not in dropped} | {
        "PATH": f"{folder}/bin:{programs}:/usr/bin:/bin",
        "UV_TOOL_DIR": str(folder / "tools"),
        "UV_TOOL_BIN_DIR": str(folder / "bin"),
        "JUPYTER_CONFIG_DIR": str(folder / "config"),
        "JUPYTER_RUNTIME_DIR": str(folder / "runtime"),
        "BROWSER": "true",
    }
    shutil.rmtree(folder)  # hundreds of megabytes


@pytest.fixture
def env(tmp_path, programs):
    with new_user(tmp_path, programs) as variables:
        yield variables


def assert_colours_tracebacks(python, folder):
    command = [python, "-m", "IPython", "--colors=neutral", f"--ipython-dir={folder}", "-c", "'a'.name"]
    shown = subprocess.run(command, capture_output=True, text=True, check=False).stdout
    assert "AttributeError" in shown and "\x1b[" in shown and "^[" not in shown


def assert_runs_the_quick_start(folder, env):
    """Run the quick start's cells, and one that fails, in a kernel of the environment in `folder`."""
    cells = [text for text in blocks(ROOT / "docs/quick-start.md") if "%" in text]
    notebook = nbformat.v4.new_notebook(cells=list(map(nbformat.v4.new_code_cell, [*cells, "'a'.name"])))
    nbformat.write(notebook, folder / "start.ipynb")
    run("jupyter-execute --allow-errors --inplace --timeout 120 start.ipynb", folder, env)
    *done, failed = nbformat.read(folder / "start.ipynb", 4).cells
    outputs = [output for cell in done for output in cell.outputs]
    assert not [output for output in outputs if output.get("ename") or output.get("name") == "stderr"]
    assert re.search(r"order 4", str(done[-2].outputs)), "the order survived its leader"
    traceback = "\n".join(failed.outputs[0].traceback)
    assert "AttributeError" in traceback and "\x1b[" in traceback and "^[" not in traceback
