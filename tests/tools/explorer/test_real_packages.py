"""The explorer finds known bugs in real packages, and raises no alarm once they are fixed."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

import natslab
from tests.kit.wording import mentions

pytestmark = [pytest.mark.soak, pytest.mark.timeout(900)]

PROGRAMS = Path(__file__).parents[2] / "data" / "real-packages"
TASKIQ_PACKAGES = ["taskiq==0.13.0", "taskiq-nats==0.7.0"]
NESTJS_PACKAGES = [
    "@nestjs/common@11.2.6", "@nestjs/core@11.2.6", "@nestjs/microservices@11.2.6",
    "nats@2.29.3", "reflect-metadata@0.2.2", "rxjs@7.8.2",
]  # fmt: skip


def install(*argv):
    """Run an installation command; if it fails, fail the test with its output."""
    done = subprocess.run(argv, capture_output=True, text=True, timeout=600)
    assert done.returncode == 0, done.stdout + done.stderr


def explore_taskiq(folder, nats_py_version):
    """Install taskiq-nats and that version of nats-py in `folder`, and explore a worker."""
    python = folder / "venv" / "bin" / "python"
    install(sys.executable, "-m", "venv", "--without-pip", folder / "venv")
    packages = [*TASKIQ_PACKAGES, f"nats-py=={nats_py_version}"]
    install(sys.executable, "-m", "pip", "--python", python, "install", "-q", "--no-compile", *packages)
    shutil.copy(PROGRAMS / "taskiq" / "tasks.py", folder)
    argv = [python, "-m", "taskiq", "worker", "tasks:broker", "--app-dir", folder, "--workers", "1"]
    return natslab.explore(PROGRAMS / "taskiq" / "scenario.py", argv, timeout=60)


@pytest.fixture(scope="module")
def nestjs_service(tmp_path_factory):
    """Return the command that starts the service in a folder where NestJS is installed."""
    if not shutil.which("npm"):
        pytest.skip("npm is missing: install Node.js")
    folder = tmp_path_factory.mktemp("nestjs")
    install("npm", "install", "--prefix", folder, "--no-audit", "--ignore-scripts", *NESTJS_PACKAGES)
    return ["node", shutil.copy(PROGRAMS / "nestjs" / "service.js", folder)]


@pytest.mark.usefixtures("plain_children")  # taskiq imports aiohttp
def test_taskiq_stalls_after_a_server_restart_with_old_nats_py(tmp_path):
    result = explore_taskiq(tmp_path, "2.15.0")
    assert result.verdict == "broken", result.report()
    failure = result.failures[0]
    assert failure.schedule.startswith("restart "), result.report()
    # The reason describes the consumer's backlog: it is a stall, and not the scenario's invariant.
    assert mentions(failure.reason, "consumer", "worker", "undelivered"), result.report()


@pytest.mark.usefixtures("plain_children")
def test_taskiq_survives_a_server_restart_with_new_nats_py(tmp_path):
    result = explore_taskiq(tmp_path, "2.17.0")
    # Three restarts, at two deliveries and while idle, and the seven schedules of an upgrade.
    assert (result.verdict, result.held) == ("held", 10), result.report()


def test_nestjs_loses_a_request_on_sigterm_by_default(nestjs_service):
    result = natslab.explore(PROGRAMS / "nestjs" / "scenario.py", nestjs_service, timeout=60)
    assert result.verdict == "broken", result.report()
    failure = result.failures[0]
    assert failure.schedule == "sigterm delivery price 1"
    assert mentions(failure.reason, "the price is unknown", "TimeoutError"), result.report()


def test_nestjs_replies_on_sigterm_with_graceful_shutdown(nestjs_service):
    result = natslab.explore(PROGRAMS / "nestjs" / "scenario.py", [*nestjs_service, "--graceful"], timeout=60)
    assert (result.verdict, result.held) == ("held", 1), result.report()
