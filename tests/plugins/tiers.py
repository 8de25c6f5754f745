"""Keep the tests that start no process apart from the others, which are marked `live`.

The marker is added for the fixtures, folders and other markers below. A test without it fails if it starts a
process, even if the code under test catches the error.
"""

import sys
from pathlib import Path

import pytest

from natslab.servers.process.supervisor import Supervisor

LIVE_FIXTURES = {"lab", "shared", "fleet", "deployment", "nats_lab"}
LIVE_FOLDERS = tuple(Path(__file__).parents[1] / name for name in ("benchmarks", "browser", "notebooks"))
LIVE_MARKERS = {"soak", "alone"}
PROCESS_EVENTS = {"subprocess.Popen", "os.fork", "os.forkpty", "os.posix_spawn", "os.system"}
#: These take longest. If they started last, the other workers would be idle until they end.
SLOWEST = (
    "tests/programs/", "tests/released/", "tests/challenges/", "tests/lab/test_secrets.py", "tests/test_",
    "tests/attached/", "tests/notebooks/test_workshop.py", "tests/browser/workbench/", "tests/browser/test_",
    "tests/views/",
)  # fmt: skip

#: The commands that the running test has tried to start; None while that is allowed.
_attempts = None


def _refuse(command):
    if _attempts is not None:
        _attempts.append(str(command)[:200])
        raise RuntimeError("only a test marked `live` may start a process")


def pytest_configure():
    def audit(event, arguments):
        if event in PROCESS_EVENTS:
            _refuse(arguments[:2])

    # A supervisor that an earlier test has left running starts servers without any event in this process.
    def guarded_start(self, argv, *arguments, start=Supervisor.start, **options):
        _refuse(argv)
        return start(self, argv, *arguments, **options)

    sys.addaudithook(audit)
    Supervisor.start = guarded_start


def pytest_itemcollected(item):
    if (
        LIVE_FIXTURES.intersection(getattr(item, "fixturenames", ()))
        or LIVE_MARKERS.intersection(mark.name for mark in item.iter_markers())
        or str(item.path).startswith(tuple(f"{folder}/" for folder in LIVE_FOLDERS))
    ):
        item.add_marker("live")


def pytest_collection_modifyitems(config, items):
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: [not item.nodeid.startswith(prefix) for prefix in SLOWEST])


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    global _attempts
    attempts = _attempts = None if item.get_closest_marker("live") else []
    try:
        return (yield)
    finally:
        _attempts = None
        if attempts:
            pytest.fail(f"Add @pytest.mark.live, because this test starts {attempts[0]}", pytrace=False)


# Not the teardown, which may end a fixture that a live test of the same file has started.
pytest_runtest_setup = pytest_runtest_call
