"""`make gate` leaves out no test but the long versions, and those of browsers, Windows and benchmarks."""

import argparse
import itertools
import re
import shlex
import subprocess
import tomllib
from pathlib import Path

import pytest

from tests import soak_parts
from tests.kit.checkout import ROOT

pytestmark = pytest.mark.slow
OTHER_FOLDERS = {"benchmarks", "browser", "data", "windows"}


@pytest.fixture(scope="module")
def runs():
    """The arguments of each of the gate's pytest commands. An option that is not known here is an error."""
    parser = argparse.ArgumentParser(allow_abbrev=False)
    parser.add_argument("paths", nargs="+")
    parser.add_argument("--ignore", action="append", default=[])
    parser.add_argument("-m", dest="expression", default="True")
    for option in ("-n", "-p", "--dist", "--junitxml"):
        parser.add_argument(option, action="append")
    for flag in ("-q", "--nbval", "--no-loadscope-reorder", "--snapshot-disable-unused"):
        parser.add_argument(flag, action="store_true")
    (targets,) = re.findall(r"^GATE := (.+)", (ROOT / "Makefile").read_text(), re.MULTILINE)
    script = subprocess.check_output(["make", "--dry-run", "T=", *targets.split()], cwd=ROOT, text=True)
    lines = re.findall(r"\bpytest (.+)", script.replace("\\\n", ""))
    return [parser.parse_intermixed_args(shlex.split(line)) for line in lines]


def collects(run, path):
    return any(map(path.is_relative_to, run.paths)) and not any(map(path.is_relative_to, run.ignore))


def test_each_test_runs_once_whatever_its_markers(runs):
    settings = tomllib.loads((ROOT / "pyproject.toml").read_text())["tool"]["pytest"]["ini_options"]
    names = [line.partition(":")[0] for line in settings["markers"]]
    for file in (ROOT / "tests").rglob("test_*.py"):
        path = file.relative_to(ROOT)
        if path.parts[1] in OTHER_FOLDERS:
            continue
        expressions = [compile(run.expression, "-m", "eval") for run in runs if collects(run, path)]
        has_alone = re.search(r"mark\.alone", file.read_text())
        for values in itertools.product([False, True], repeat=len(names)):
            marks = dict(zip(names, values, strict=True))
            if not marks["soak"] and (not marks["alone"] or (has_alone and marks["slow"])):
                assert sum(eval(expression, {}, marks) for expression in expressions) == 1, (path, marks)


def test_every_lesson_runs_with_its_replays(runs):
    (run,) = (run for run in runs if "tests.replays.under_nbval" in (run.p or ()))
    assert run.nbval and run.expression == "True"
    assert all(collects(run, path.relative_to(ROOT)) for path in ROOT.glob("natslab/notebooks/*.ipynb"))


def test_the_book_runs(runs):
    (run,) = (run for run in runs if collects(run, Path("notebooks/00-meet-the-lab.ipynb")))
    assert run.nbval and run.expression == "True"


@pytest.mark.parametrize(
    ("failing", "has_tested"), [("ruff", False), ("mypy", False), ("node", False), ("pytest", True)]
)
def test_only_a_failed_linter_stops_the_gate(failing, has_tested, tmp_path):
    (tmp_path / "bin").mkdir()
    for name in ("pip", "ruff", "mypy", "node", "pytest", "python"):
        program = tmp_path / "bin" / name
        program.write_text(f'#!/bin/sh\necho "$@" >> {tmp_path}/{name}.log\nexit {int(name == failing)}\n')
        program.chmod(0o755)
    (tmp_path / ".installed").touch()
    command = ["make", "gate", f"VENV={tmp_path}", "LINT_MODULES=", "NODE_MODULES=", "INSTALL_INPUTS="]
    assert subprocess.run(command, cwd=ROOT, capture_output=True).returncode != 0
    assert (tmp_path / "pytest.log").exists() == has_tested
    assert has_tested == any("tests/browser" in log.read_text() for log in tmp_path.glob("python.log"))


def test_the_parts_of_the_soak_have_every_test_once():
    files = [
        file for file in (ROOT / "tests").rglob("test_*.py") if file.parts[len(ROOT.parts) + 1] != "data"
    ]
    parts = soak_parts.PARTS | soak_parts.OWN_TARGETS
    tests, used = list(range(12)), set()
    for file in files:
        used.update(names := soak_parts.find_parts(file))
        assert sorted(test for name in names for test in tests[parts[name].share]) == tests, file
    assert used == set(parts)
