"""Divide the tests into fast and slow ones; docs/tests.md says which make target runs which.

An unmarked test may use one server that a fixture of its file has started. Only a `slow` test may start
other processes, need an optional program, inject a fault, sleep or set a short timer. An unmarked test that
does so fails, even if the code under test catches the error.
"""

import functools
import sys
from dataclasses import dataclass, field
from pathlib import Path

import pytest

from natslab import Lab
from natslab._system.signals import Signal
from natslab.servers.process.supervisor import Supervisor
from tests.plugins import timers

TESTS = Path(__file__).parents[1]
LAB_FIXTURES = {"lab", "shared"}
SLOW_FIXTURES = {"fleet", "deployment", "nats_lab"}
SLOW_FOLDERS = (f"{TESTS}/benchmarks/", f"{TESTS}/browser/")
SLOW_MARKERS = {"slow", "soak", "alone"}
PROCESS_EVENTS = {"subprocess.Popen", "os.fork", "os.forkpty", "os.posix_spawn", "os.system"}
#: These take longest. If they started last, the other workers would be idle until they end.
SLOWEST = (
    "natslab/notebooks/", "notebooks/", "tests/notebooks/", "tests/tools/explorer/", "tests/testing/",
    "tests/servers/test_program_", "tests/util/test_user_secrets.py", "tests/playback/test_result_folder.py",
    "tests/released/", "tests/course/challenges/", "tests/course/rewind/", "tests/course/fence/",
    "tests/magics/", "tests/course/commands/test_stopped_lab.py", "tests/sources/", "tests/servers/",
    "tests/clients/", "tests/tools/peers/", "tests/tools/snippets/", "tests/why/", "tests/runtime/",
    "tests/tape/test_ledger_runs.py", "tests/views/test_consumer_model.py",
    "tests/playback/test_jetstream_scale.py", "tests/test_", "tests/cli/", "tests/util/", "tests/patches/",
    "tests/course/test_", "tests/commands/test_untrusted_names.py", "tests/operations/doctor/",
    "tests/operations/survey/", "tests/views/test_attached_", "tests/operations/metrics/", "tests/explain/",
    "tests/browser/test_reading.py", "tests/browser/workbench/", "tests/browser/test_", "tests/views/",
)  # fmt: skip


@dataclass
class Guard:
    """The state and tier violations of the running test, if it is not marked `slow`."""

    has_server: bool = False
    offences: list = field(default_factory=list)


_guard = None
#: The file and name of the module-scoped fixture that is being set up, and of those that started a server.
_shared_fixture = None
_server_fixtures = set()


def require_slow(action):
    """Fail the running test unless it is marked `slow`. `action` completes the sentence "This test ..."."""
    if _guard is not None:
        _guard.offences.append(f"Add @pytest.mark.slow, because this test {action[:200]}")
        raise RuntimeError(_guard.offences[-1])


def _check_start(command):
    """Allow only a shared fixture's first server, and the checks of its binary and configuration."""
    is_server = "--ports_file_dir" in command
    if is_server:
        _server_fixtures.add(_shared_fixture)
    # There is one supervisor for all tests, and the first that needs it starts it.
    if _guard is None or "supervisor_child" in command:
        return
    if not (_shared_fixture and "nats-server" in command) or (is_server and _guard.has_server):
        require_slow(f"starts {command}")
    _guard.has_server |= is_server


def _check_signal(pid, number):
    if number != Signal.SIGHUP:
        require_slow(f"sends {number.name} to a server")


def _check_before(owner, name, check):
    method = getattr(owner, name)

    @functools.wraps(method)
    def checked(self, *arguments, **options):
        check(*arguments)
        return method(self, *arguments, **options)

    setattr(owner, name, checked)


def pytest_configure():
    def audit(event, arguments):
        if event in PROCESS_EVENTS:
            _check_start(str(arguments[:2]))

    sys.addaudithook(audit)
    # The supervisor starts and signals servers without any event in this process.
    _check_before(Supervisor, "start", lambda argv, *_: _check_start(str(argv)))
    _check_before(Supervisor, "signal", _check_signal)
    _check_before(Lab, "kill_client", lambda *_: require_slow("kills a client"))


def _has_large_or_fresh_lab(item):
    mark = item.get_closest_marker("lab")
    return bool(mark and {"servers", "start", "fresh"}.intersection(mark.kwargs))


def pytest_itemcollected(item):
    fixtures = getattr(item, "fixturenames", ())
    has_lab = LAB_FIXTURES.intersection(fixtures)
    is_slow = (
        SLOW_FIXTURES.intersection(fixtures)
        or SLOW_MARKERS.intersection(mark.name for mark in item.iter_markers())
        or str(item.path).startswith(SLOW_FOLDERS)
        or (has_lab and _has_large_or_fresh_lab(item))
    )
    if is_slow:
        item.add_marker("slow")


def pytest_collection_modifyitems(config, items):
    if hasattr(config, "workerinput"):
        items.sort(key=lambda item: [not item.nodeid.startswith(prefix) for prefix in SLOWEST])


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef, request):
    global _shared_fixture
    before = _shared_fixture
    _shared_fixture = (request.path, fixturedef.argname) if fixturedef.scope == "module" else None
    try:
        return (yield)
    finally:
        _shared_fixture = before


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    global _guard
    if not isinstance(item, pytest.Function) or item.get_closest_marker("slow"):  # or a lesson's cell
        return (yield)
    guard = _guard = Guard()
    try:
        return (yield)
    finally:
        _guard = None
        if guard.offences:
            pytest.fail(guard.offences[0], pytrace=False)


# Not the teardown, which may end a fixture that a slow test of the same file has started.
pytest_runtest_setup = pytest_runtest_call


@pytest.hookimpl(tryfirst=True)
def pytest_pyfunc_call(pyfuncitem):
    if _guard is None:
        return
    test = pyfuncitem.path, pyfuncitem.originalname
    names = pyfuncitem.fixturenames
    has_server = any(name in LAB_FIXTURES or (pyfuncitem.path, name) in _server_fixtures for name in names)
    # Without a server, a duration is only data.
    if timer := timers.find_sleep(*test) or (has_server and timers.find_short_timer(*test)):
        require_slow(f"depends on the clock: {timer}")
