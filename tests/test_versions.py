"""A plain install works with the oldest and newest nats-py and pytest, and each Python that it names."""

import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from tests.kit.checkout import ROOT, copy_checkout

PAGE = (ROOT / "docs/installation.md").read_text(encoding="utf-8")
OLDEST = dict(re.findall(r"\| (\S+) \| `>=([\d.]+)", PAGE))
PYTHONS = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text(encoding="utf-8"))
#: The versions before and after each change in nats-py that natslab allows for.
BETWEEN = ["2.8.0", "2.9.0", "2.12.0", "2.14.0", "2.15.0", "2.16.0"]


def run(*argv, **options):
    done = subprocess.run(argv, capture_output=True, text=True, timeout=800, **options)
    assert done.returncode == 0, done.stdout + done.stderr
    return done.stdout


def install(python, *packages):
    run(python, "-m", "pip", "install", "-q", "--no-compile", "--prefer-binary", *packages)


def run_project(python, folder):
    shutil.copytree(ROOT / "tests/data/own-project", folder / "project")
    output = run(python, "-m", "pytest", "--strict-markers", cwd=folder / "project")
    assert "never awaited" not in output, "an override is a coroutine, and nats-py's own method is not"


def create_environment(folder, python_version=""):
    """Create an environment with this version of Python, by default the newest, and return its program."""
    if python_version == "{}.{}".format(*sys.version_info):
        run(sys.executable, "-m", "venv", folder)
    elif micromamba := shutil.which("micromamba"):
        spec = f"python={python_version or '*'}"
        run(
            micromamba, "create", "-qy", "-p", folder, "--override-channels", "-c", "conda-forge", spec, "pip"
        )
    else:
        pytest.skip("micromamba is missing, which installs the other versions of Python")
    return folder / "bin/python"


@pytest.fixture(scope="module")
def wheel(tmp_path_factory):
    folder = copy_checkout(tmp_path_factory.mktemp("checkout"))
    run(sys.executable, "-m", "build", "--wheel", cwd=folder)
    return next(folder.glob("dist/*.whl"))


@pytest.fixture
def isolated(monkeypatch):
    """Keep this checkout from taking the place of the installed natslab."""
    monkeypatch.delenv("PYTHONPATH")


@pytest.fixture(scope="module")
def oldest_python(tmp_path_factory, wheel):
    python = create_environment(tmp_path_factory.mktemp("oldest") / "env", OLDEST["Python"])
    install(python, wheel, f"pytest=={OLDEST['pytest']}")
    return python


@pytest.mark.slow
def test_project_passes_with_the_installed_versions(tmp_path):
    run_project(Path(sys.executable), tmp_path)


@pytest.mark.soak
@pytest.mark.parametrize("nats_py", [OLDEST["nats-py"], *BETWEEN])
def test_project_keeps_an_older_nats_py(nats_py, oldest_python, wheel, isolated, tmp_path):
    install(oldest_python, f"nats-py=={nats_py}")
    before = run(oldest_python, "-m", "pip", "freeze")
    install(oldest_python, wheel)
    assert run(oldest_python, "-m", "pip", "freeze") == before
    run_project(oldest_python, tmp_path)


@pytest.mark.soak
@pytest.mark.parametrize("version", [*PYTHONS[1:], pytest.param("", id="newest")])
def test_project_and_lesson_pass_with_a_later_python(version, wheel, isolated, tmp_path):
    python = create_environment(tmp_path / "env", version)
    install(python, wheel, "pytest")
    run_project(python, tmp_path)
    install(python, f"{wheel}[ci]")
    run(python, "-m", "natslab", "test", "00-meet-the-lab.ipynb", cwd=tmp_path)
