"""This test suite's own plugins detect what they should. Each case runs pytest on a small file."""

import ast
import os
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from natslab import lab

ROOT = Path(__file__).parents[1]
IMPORTS = "import os, signal, subprocess, sys, threading, time, pytest, natslab\n"
SLEEPER = "subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(60)'])"


def run_pytest(folder, files, plugins=("leaks", "missing_programs"), **environment):
    """Run files given as {name: source}; return each file's problems, "" if it passed, or "skipped"."""
    (folder / "conftest.py").write_text(
        f"pytest_plugins = {['tests.plugins.' + name for name in plugins]}\n"
        "def pytest_sessionstart():\n    import tests.plugins.leaks as leaks\n    leaks.GRACE = 0.3\n"
    )
    for name, source in files.items():
        (folder / f"test_{name}.py").write_text(IMPORTS + source + "\n")
    command = [sys.executable, "-m", "pytest", "-p", "no:nbval", "--junitxml=results.xml"]
    environment = {**os.environ, "PYTHONPATH": str(ROOT), "CI": "", **environment}
    subprocess.run(command, cwd=folder, env=environment, capture_output=True)
    problems = {}
    for case in ElementTree.parse(folder / "results.xml").iter("testcase"):
        name = case.get("classname").removeprefix("test_")
        reports = ["skipped" if report.tag == "skipped" else report.text for report in case]
        problems[name] = problems.get(name, "") + "".join(reports)
    return problems


@pytest.mark.live
def test_leaks_fail_only_the_file_that_caused_them(tmp_path, alive):
    problems = run_pytest(
        tmp_path,
        {
            "a_process": f"def test(): open('pid', 'w').write(str({SLEEPER}.pid))",
            "b_thread": "def test(): threading.Thread(None, time.sleep, 'T1', [60], daemon=True).start()",
            "c_lab": "def test(): natslab.Lab.up()",
            "d_variable": "def test(): os.environ['LEAKED'] = '1'",
            "e_directory": "def test(): os.chdir('..')",
            "f_handler": "def test(): signal.signal(signal.SIGTERM, print)",
            "g_session": f"@pytest.fixture(scope='session')\ndef child():\n    process = {SLEEPER}\n"
            "    yield\n    process.kill()\ndef test(child): pass",
            "h_clean": "def test(monkeypatch):\n    assert 'LEAKED' not in os.environ\n"
            "    assert os.path.exists('pid')\n    pytest.raises(natslab.LabError, natslab.current)\n"
            "    monkeypatch.setenv('KEPT', '1')\n    monkeypatch.chdir('..')\n"
            "    with natslab.Lab.up(): pass",
        },
    )
    expected = {
        "a_process": "time.sleep(60)", "b_thread": "T1", "c_lab": "nats-server", "d_variable": "LEAKED",
        "e_directory": "working directory", "f_handler": "SIGTERM",
    }  # fmt: skip
    assert {name for name, problem in problems.items() if problem} == set(expected)
    assert all(fact in problems[name] for name, fact in expected.items()), problems
    assert not alive(int((tmp_path / "pid").read_text()))


LAB_FIXTURE = "@pytest.fixture\ndef lab():\n    with natslab.Lab.start() as lab: yield lab\n"


@pytest.mark.live
def test_only_live_tests_may_start_a_process(tmp_path):
    files = {
        "a_fixture": f"{LAB_FIXTURE}def test(lab): pass",
        "b_marked": "@pytest.mark.live\ndef test(): subprocess.run(['true'])",
        "c_server": "def test(): natslab.Lab.start().down()",
        "d_caught": "def test():\n    try: os.system('touch ran')\n    except Exception: pass",
        "e_setup": "@pytest.fixture\ndef child(): subprocess.run(['true'])\ndef test(child): pass",
        "f_plain": "def test(): pass",
    }
    problems = run_pytest(tmp_path, files, ["tiers"])
    assert {name for name, problem in problems.items() if problem} == {"c_server", "d_caught", "e_setup"}
    assert not (tmp_path / "ran").exists()


FAILING_WITHOUT_A_LAB = """
from natslab.loop import run
from tests.kit.watching import watching
async def fail():
    async with watching() as watched:
        await (await watched.connect("shop")).publish("clue")
        await watched.settle()
        1 / 0
def test(): run(fail())
"""


@pytest.mark.live
def test_failed_test_keeps_the_tape_and_logs_of_its_servers(tmp_path):
    files = {
        "fixture": f"{LAB_FIXTURE}def test_bad(lab): lab.run('pub clue x'); 1 / 0\ndef test_good(lab): pass",
        "block": "def test():\n    with natslab.Lab.up() as lab: lab.run('pub clue x'); 1 / 0",
        "watching": FAILING_WITHOUT_A_LAB,
    }
    problems = run_pytest(tmp_path, files, ["failed_labs"], PYTEST_ADDOPTS="--natslab-artifacts kept")
    folders = list((tmp_path / "kept").iterdir())
    assert len(folders) == len(files)
    for name in files:
        (folder,) = (folder for folder in folders if str(folder) in problems[name])
        assert (folder / "server-n1.log").read_text() and "clue" in (folder / "lab.tape").read_text()


@pytest.mark.live
@pytest.mark.parametrize("ci", ["", "true"])
def test_missing_program_skips_locally_and_fails_in_ci(ci, tmp_path):
    files = {
        "program": "from tests.plugins.missing_programs import require\ndef test(): require('fish')",
        "package": "def test(): pytest.importorskip('no_such_package')",
        "platform": "@pytest.mark.skipif(True, reason='platform')\ndef test(): pass",
    }
    problems = run_pytest(tmp_path, files, CI=ci, PATH=str(tmp_path))
    assert problems["platform"] == "skipped"
    for name, fact in [("program", "apt install fish"), ("package", "no_such_package")]:
        assert fact in problems[name] if ci else problems[name] == "skipped"


@pytest.mark.live
def test_missing_programs_are_listed_with_their_installation(tmp_path):
    (tmp_path / "zsh").touch(0o755)
    environment = {**os.environ, "PATH": str(tmp_path), "NATSLAB_CHROMIUM": ""}
    command = [sys.executable, "-m", "tests.plugins.missing_programs"]
    listed = subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True
    ).stdout
    assert "apt install chromium" in listed and "apt install prometheus" in listed
    assert "zsh" not in listed


def test_at_most_ten_tests_are_retried_and_each_has_a_reason():
    sources = (path.read_bytes() for path in (ROOT / "tests").rglob("*.py"))
    trees = (ast.parse(source) for source in sources if b"flaky" in source)
    nodes = [node for tree in trees for node in ast.walk(tree)]
    marks = {node for node in nodes if isinstance(node, ast.Attribute) and node.attr == "flaky"}
    # On a class or in `pytestmark`, one mark would retry many tests.
    explained = {
        decorator.func
        for node in nodes
        if isinstance(node, ast.FunctionDef)
        for decorator in node.decorator_list
        if isinstance(decorator, ast.Call) and any(keyword.arg == "reason" for keyword in decorator.keywords)
    }
    assert len(marks) <= 10
    assert marks <= explained


def test_pytest_does_not_rewrite_natslabs_modules():
    assert "@pytest_ar" in globals() and "@pytest_ar" not in vars(lab)


def test_no_test_file_reaches_800_lines():
    assert [path for path in (ROOT / "tests").rglob("*.py") if path.read_bytes().count(b"\n") >= 800] == []
