"""A judge that hangs, or waits for a program that hangs, ends its stage and leaves nothing running."""

import signal
import textwrap
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psutil
import pytest

from natslab.course.challenges import definition, time_limit
from natslab.course.challenges.grader import check_challenge
from natslab.tools.explorer.explorer import TIMEOUT as RUN_TIMEOUT
from tests.kit.waiting import wait_until

JUDGE = """\
import asyncio, os, signal, threading, time
from pathlib import Path
from natslab import Lab

async def spin():
    while True:
        time.sleep(0.01)

def judge_greeting(attempt):
    lab = Lab.up()
    program = attempt.start_program(lab, "greeter", wait=False)
    Path("pids").write_text(f"{program.pid} {lab.server('n1').pid}")
"""
# It ignores SIGTERM, and never connects.
HANGING_PROGRAM = ["sh", "-c", "trap '' TERM; while :; do sleep 1; done"]


@pytest.fixture
def write_judge(doubler, monkeypatch):
    """Return a function that appends lines to a judge that has started a lab and the program."""
    monkeypatch.setattr(time_limit, "REPEAT_INTERVAL", 0.5)
    find_frames = time_limit._find_frames

    def find_frames_once_started(module):  # a busy machine may reach the limit before the judge hangs
        wait_until(lambda: Path("pids").exists() and Path("pids").read_text())
        return find_frames(module)

    monkeypatch.setattr(time_limit, "_find_frames", find_frames_once_started)

    def write(lines, timeout):
        (doubler / "judge.py").write_text(JUDGE + textwrap.indent(lines, "    "))
        with (doubler / "challenge.toml").open("a") as manifest:
            manifest.write(f"timeout = {timeout}\n")

    return write


def check():
    return check_challenge("doubler", HANGING_PROGRAM, stage="greets")


def survivors():
    return [pid for pid in map(int, Path("pids").read_text().split()) if psutil.pid_exists(pid)]


def test_judges_have_a_longer_default_than_runs(doubler):
    timeouts = [stage.timeout for stage in definition.read_challenge(doubler).stages]
    assert timeouts == [RUN_TIMEOUT, RUN_TIMEOUT, definition.JUDGE_TIMEOUT]


@pytest.mark.slow
@pytest.mark.parametrize(
    "lines",
    [
        pytest.param("program.wait(3600)", id="waits for the program"),
        pytest.param("lab.run_coroutine(spin())", id="blocks the loop"),
        pytest.param(
            "attempt.cleanup.callback(threading.Event().wait)\n"
            "while True:\n    try: time.sleep(3600)\n    except Exception: pass",
            id="sleeps, and hangs again while cleaning up",
        ),
    ],
)
def test_hanging_judge_is_stopped_with_its_processes(write_judge, lines):
    write_judge(lines, timeout=3)
    handler = signal.getsignal(signal.SIGURG)
    grade = check()
    assert grade.exit_code == 2 and "3 s" in grade.text() and "judge.py" in grade.text()
    assert not survivors() and signal.getsignal(signal.SIGURG) == handler


@pytest.mark.slow
def test_judge_is_stopped_on_another_thread(write_judge):
    write_judge("while True: time.sleep(0.01)", timeout=3)
    with ThreadPoolExecutor() as pool:
        assert "3 s" in pool.submit(check).result().results[0].reason
    assert not survivors()


@pytest.mark.slow
def test_ctrl_c_interrupts_a_judge_before_its_limit(write_judge):
    write_judge("os.kill(os.getpid(), signal.SIGINT)\ntime.sleep(3600)", timeout=3600)
    with pytest.raises(KeyboardInterrupt):
        check()
    assert not survivors()
