"""Fail when tests leave processes, threads or changed global state behind, which would affect later tests.

The environment and the working directory are checked after each test. Everything else is checked after each
file, because its tests may share a lab. A leak is undone where possible, so that only its cause fails.
"""

import contextlib
import os
import re
import signal
import sys
import threading
import time

import psutil
import pytest

from natslab import frontend
from natslab.commands.jobs import job
from natslab.course.commands import attendance
from natslab.runtime.session import current_session

GRACE = 10.0  # seconds for a process or thread that is already ending
#: natslab's event loop, its supervisor and the thread pools of asyncio last as long as the process.
#: So does the thread of aiodns, which aiohttp uses if it is installed (JupyterHub depends on it).
PERMANENT_THREADS = re.compile(r"natslab|asyncio_\d+|pytest_timeout .*|.*\(_run_safe_shutdown_loop\)")
PERMANENT_PROCESS = "supervisor_child"

#: Processes and threads that fixtures of the whole session started, such as the browser.
_session_owned = set()


def running():
    """The live descendants and threads of this process, each with a description."""
    threads = (thread for thread in threading.enumerate() if not PERMANENT_THREADS.fullmatch(thread.name))
    alive = {thread: f"thread {thread.name}" for thread in threads}
    for process in psutil.Process().children(recursive=True):
        with contextlib.suppress(psutil.Error):
            command = " ".join(process.cmdline())
            ignored = process.status() == psutil.STATUS_ZOMBIE or PERMANENT_PROCESS in command
            if not ignored and _session_owned.isdisjoint(process.parents()):
                alive[process] = f"process {process.pid}: {command[:200]}"
    return {key: description for key, description in alive.items() if key not in _session_owned}


def global_state():
    """The process-wide state that changes how a later command behaves."""
    member = current_session().state(attendance.Attendance).member
    return {
        "the current lab": current_session().lab,
        "the attached NATS": current_session().attached,
        "the opened recording": current_session().recording,
        "the frontend": frontend._active,
        "the notebook's namespace": current_session().namespace,
        "jobs without a lab": set(current_session().state(job._Jobs).without_target),
        "the class membership": None if member is None or member.over else member,
        "the SIGINT handler": _custom_handler(signal.SIGINT),
        "the SIGTERM handler": _custom_handler(signal.SIGTERM),
        "sys.path": list(sys.path),
    }


def _custom_handler(number):
    # nbclient "restores" Python's default handler, whichever was there before.
    handler = signal.getsignal(number)
    return None if handler in (signal.SIG_DFL, signal.SIG_IGN, signal.default_int_handler) else handler


def _environment():
    return {name: value for name, value in os.environ.items() if name != "PYTEST_CURRENT_TEST"}


@pytest.hookimpl(wrapper=True)
def pytest_fixture_setup(fixturedef):
    if fixturedef.scope != "session":
        return (yield)
    before = running()
    value = yield
    _session_owned.update(running().keys() - before.keys())
    return value


@pytest.fixture(autouse=True)
def unchanged_environment():
    environment, directory = _environment(), os.getcwd()
    yield
    changed = {name for name, _ in environment.items() ^ _environment().items()}
    for name in changed:
        os.environ.pop(name, None)
    os.environ.update(environment)
    if not os.path.exists(os.curdir) or not os.path.samefile(os.curdir, directory):
        os.chdir(directory)
        changed.add("the working directory")
    assert not changed, f"The test changed {', '.join(sorted(changed))}; use monkeypatch."


@pytest.fixture(scope="module", autouse=True)
def nothing_leaked(request):
    state, before = global_state(), running()
    yield
    leaks = [f"{name}: {value!r}" for name, value in global_state().items() if value != state[name]]
    deadline = time.monotonic() + GRACE
    while (left := {k: v for k, v in running().items() if k not in before}) and time.monotonic() < deadline:
        time.sleep(0.02)
    current_session().close()
    for process in left:
        if isinstance(process, psutil.Process):
            with contextlib.suppress(psutil.Error):
                process.kill()
    leaks += left.values()
    if leaks:
        pytest.fail("\n  ".join([f"The tests of {request.path.name} left behind:", *leaks]), pytrace=False)
