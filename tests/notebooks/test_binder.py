"""The course works in an environment that is made only from `binder/`, by the steps of repo2docker."""

import os
import shutil
import subprocess
import sys
from dataclasses import dataclass
from pathlib import Path

import nbformat
import pytest

from natslab.course.lessons import lessons, progress
from tests.kit import workshop
from tests.kit.checkout import copy_checkout
from tests.kit.installing import find_unpinned

pytestmark = [
    pytest.mark.soak,
    pytest.mark.timeout(1800),
    pytest.mark.skipif(sys.platform != "linux", reason="Binder's image is Linux"),
]

ROOT = Path(__file__).parents[2]
LESSONS = sorted(path.name for path in (ROOT / "natslab/notebooks").glob("*.ipynb"))
#: The programs that stand for repo2docker's base image, and for the packages in apt.txt.
BASE_PROGRAMS = (
    "bash cat chmod cp curl cut diff env find git grep head ls mkdir "
    "mv node npm rm sed sh sleep sort tail tar tr uname wc"
)
APT_PROGRAMS = {"graphviz": ["dot", "neato"], "redis-server": ["redis-server", "redis-cli"]}


@dataclass
class Image:
    """A home folder that holds the repository, and the variables of a session in it."""

    home: Path
    env: dict[str, str]

    def run(self, *command, **variables):
        done = subprocess.run(
            command, cwd=self.home, env=self.env | variables, capture_output=True, text=True
        )
        assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(scope="module")
def image(tmp_path_factory):
    root = tmp_path_factory.mktemp("binder")
    home, programs = root / "home", root / "bin"
    copy_checkout(home)
    programs.mkdir()
    packages = (home / "binder/apt.txt").read_text().split()
    for name in (*BASE_PROGRAMS.split(), *(name for package in packages for name in APT_PROGRAMS[package])):
        if path := shutil.which(name):
            (programs / name).symlink_to(path)
    python = (home / "binder/runtime.txt").read_text().strip().replace("-", "")
    subprocess.run([shutil.which(python) or sys.executable, "-m", "venv", root / "env"], check=True)
    variables = {"HOME": str(home), "REPO_DIR": str(home), "NB_USER": "jovyan", "LANG": "C.UTF-8"}
    image = Image(home, variables | {"PATH": f"{root / 'env/bin'}:{programs}"})
    # Only the build gets the settings with which this machine reaches package registries.
    network = {
        "PIP_CONFIG_FILE": str(Path.home() / ".config/pip/pip.conf"),
        "NPM_CONFIG_USERCONFIG": str(Path.home() / ".npmrc"),
    } | {
        name: value
        for name, value in os.environ.items()
        if name.upper().startswith(("PIP_", "NPM_", "SSL_", "NODE_EXTRA_")) or name.upper().endswith("_PROXY")
    }
    image.run("pip", "install", "--quiet", "--no-cache-dir", "-r", "binder/requirements.txt", **network)
    image.run("bash", "binder/postBuild", **network)
    return image


def test_the_image_has_the_pinned_versions(image):
    assert find_unpinned(image.home.parent / "env/bin/python") == {}


def test_the_image_keeps_no_npm_files(image):
    assert not (image.home / "labextension/node_modules").exists()
    assert not (image.home / ".npm").exists()


@pytest.mark.parametrize("name", LESSONS)
def test_lesson_runs(image, name, tmp_path):
    notebook = nbformat.read(ROOT / "natslab/notebooks" / name, as_version=4)
    for cell in notebook.cells:
        if cell.source.startswith("%%natslab needs"):  # it prints a note if the image lacks the program
            cell.metadata["tags"] = sorted({*cell.metadata.get("tags", []), "nbval-ignore-output"})
    nbformat.write(notebook, tmp_path / name)
    image.run("natslab", "test", tmp_path / name)


@pytest.mark.parametrize("name", list(workshop.CUTS))
def test_workshop_lesson_runs_on_one_core(image, name):
    core = str(min(os.sched_getaffinity(0)))
    image.run(shutil.which("taskset"), "-c", core, "natslab", "test", ROOT / "natslab/notebooks" / name)


def test_nbgitpuller_brings_an_added_lesson_and_keeps_the_learners_work(image):
    page = (ROOT / "docs" / "hosting.md").read_text(encoding="utf-8")
    publish = page.partition("## nbgitpuller")[2].split("```")[1].removeprefix("sh")
    identity = {
        f"GIT_{role}_{field}": "teacher" for role in ("AUTHOR", "COMMITTER") for field in ("NAME", "EMAIL")
    }

    def publish_and_pull(preparation):
        pull = 'gitpuller "file://$HOME/class.git" main learner'
        image.run("bash", "-ec", f"{preparation}\n{publish}\n{pull}", **identity)

    publish_and_pull(
        "git init --bare --initial-branch main class.git; git clone class.git handout\n"
        "natslab new 80-mine; natslab lessons workshop --plan 90-minutes --add 80-mine.ipynb"
    )
    folder = image.home / "learner"
    begun, original = folder / "80-mine.ipynb", image.home / "80-mine.ipynb"
    nbformat.write(nbformat.read(begun, as_version=4), begun)  # as Jupyter saves it
    progress.append_record(folder, progress.Record("23", "bet", "mesh", right=True))
    work = begun.read_bytes(), progress.read_records(folder)
    revised = nbformat.read(original, as_version=4)
    revised.cells.insert(1, nbformat.v4.new_markdown_cell("A new paragraph."))  # git could merge this
    nbformat.write(revised, original)
    publish_and_pull("natslab new 81-more; natslab lessons workshop --add 80-mine.ipynb --add 81-more.ipynb")
    assert b"A new paragraph." in (image.home / "handout" / begun.name).read_bytes()
    assert (begun.read_bytes(), progress.read_records(folder)) == work
    assert "81-more.ipynb" in lessons.lesson_names(folder) and (folder / "81-more.ipynb").exists()
