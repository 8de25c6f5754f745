"""This test suite's own plugins detect what they should. Each case runs pytest on a small file."""

import os
import re
import subprocess
import sys
from pathlib import Path
from xml.etree import ElementTree

import pytest

from natslab.runtime import lab
from tests.plugins import timers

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


@pytest.mark.slow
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


@pytest.mark.slow
def test_a_test_that_exceeds_its_tier_fails(tmp_path):
    shared = LAB_FIXTURE.replace("fixture", "fixture(scope='module')")
    other = shared.replace("def lab", "def other")
    allowed = {
        "plain": "def test(): dict(ack_wait=1)",
        "beside_a_server": f"{other}def test_first(other): pass\ndef test(): dict(ack_wait=1)",
        "shared": f"{shared}def test(lab): lab.run('pub a b --timeout 30s')",
        "fresh": f"{LAB_FIXTURE}@pytest.mark.lab(fresh=True)\ndef test(lab): pass",
        "marked": "@pytest.mark.slow\ndef test(): subprocess.run(['true']); time.sleep(0.01)",
        "alone": "@pytest.mark.alone\ndef test(): subprocess.run(['true'])",
    }
    too_slow = {
        "own_lab": f"{LAB_FIXTURE}def test(lab): pass",
        "own_server": "def test(): natslab.Lab.start().down()",
        "two_servers": f"{shared}{other}def test(lab, other): pass",
        "caught": "def test():\n    try: os.system('touch ran')\n    except Exception: pass",
        "setup": "@pytest.fixture(scope='module')\ndef child(): os.system('true')\ndef test(child): pass",
        "process": "def test(): subprocess.run(['true'])",
        "fault": f"{shared}def test(lab): lab.server('n1').freeze()",
        "killed_client": f"{shared}def test(lab): lab.run('sub a --as app'); lab.kill_client('app')",
        "program": "from tests.plugins.missing_programs import require\ndef test(): require('fish')",
        "sleep": "def test(): time.sleep(0.01)",
        "timer": f"{shared}def test(lab): lab.run('pub a b --timeout 1s')",
        "other_timer": f"{other}def test(other): other.run('pub a b --timeout 1s')",
    }
    problems = run_pytest(tmp_path, allowed | too_slow, ["tiers"])
    advice = {
        name: re.findall(r"Add @pytest.mark.(\w+)", text)[-1:] or text for name, text in problems.items()
    }
    assert advice == dict.fromkeys(allowed, "") | {name: ["slow"] for name in too_slow}
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize(
    ("body", "is_found"),
    [
        ("go('sub a --wait 2s')", True),
        ("go('sub a --wait 2500ms --count 1')", False),
        ("go('sub a --wait=500ms')", True),
        ("fetch(timeout=0.5)", True),
        ("fetch(timeout=20, max_age=0, ttl=2 * 60)", False),
        ("api({'ack_wait': 500_000_000})", True),
        ("api({'ack_wait': 30_000_000_000})", False),
        ("pause()", True),
        ("while waiting(): time.sleep(0.1)", False),
        ("time.sleep(0)", False),
    ],
)
def test_sleeps_and_short_timers_are_found_in_the_source(body, is_found, tmp_path):
    path = tmp_path / "test_sample.py"
    path.write_text(f"def pause(): time.sleep(5)\nclass TestAll:\n  def test(self):\n    {body}\n")
    assert bool(timers.find_sleep(path, "test") or timers.find_short_timer(path, "test")) == is_found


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


@pytest.mark.slow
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


@pytest.mark.slow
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


@pytest.mark.slow
def test_missing_programs_are_listed_with_their_installation(tmp_path):
    (tmp_path / "zsh").touch(0o755)
    environment = {**os.environ, "PATH": str(tmp_path), "NATSLAB_CHROMIUM": ""}
    command = [sys.executable, "-m", "tests.plugins.missing_programs"]
    listed = subprocess.run(
        command, cwd=ROOT, env=environment, capture_output=True, text=True, check=True
    ).stdout
    assert "apt install chromium" in listed and "apt install prometheus" in listed
    assert "zsh" not in listed


def test_no_test_is_retried():
    paths = [ROOT / "Makefile", ROOT / "pyproject.toml", *(ROOT / "tests").rglob("*.py")]
    assert [path for path in paths if re.search(rb"mark\.flaky|--re[r]uns", path.read_bytes())] == []


def test_pytest_does_not_rewrite_natslabs_modules():
    assert "@pytest_ar" in globals() and "@pytest_ar" not in vars(lab)


def test_no_test_file_reaches_800_lines():
    assert [path for path in (ROOT / "tests").rglob("*.py") if path.read_bytes().count(b"\n") >= 800] == []
