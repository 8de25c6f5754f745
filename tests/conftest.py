"""Shared fixtures: a real lab, a command runner for it, and helpers for waiting."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings
from hypothesis.internal.conjecture import providers

from natslab import Lab  # as people do: it says what a click does
from natslab._patches import lazy_imports
from natslab.commands.common.flags import ENVIRONMENT
from natslab.course.authoring.kernels import pytest_configure  # noqa: F401  kernels use Unix sockets
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import single
from tests.kit.labs import left_as_found
from tests.kit.streams import Bench
from tests.kit.waiting import TIMEOUT, wait_until

lazy_imports.skip_iri_validation()  # before any test imports nbformat

collect_ignore = ["data"]  # it has a project with tests of its own
pytest_plugins = [
    "tests.plugins.tiers",  # before missing_programs imports it
    "tests.plugins.coverage_contexts",
    "tests.plugins.default_port",
    "tests.plugins.failed_labs",
    "tests.plugins.forked_kernels",
    "tests.plugins.leaks",
    "tests.plugins.missing_programs",
    "tests.plugins.picture_snapshots",
    "tests.plugins.quick_children",
    "tests.plugins.shared_rewriting",
    "tests.plugins.short_gc_pauses",
    "tests.plugins.utf8_files",
    "tests.soak_parts",
]

# By default Hypothesis fails a test when one example takes 200 ms, as any may on a busy machine.
# It would also draw other examples in each run, except in CI.
settings.register_profile(
    "repeatable", deadline=None, derandomize=True, suppress_health_check=[HealthCheck.too_slow]
)
settings.load_profile("repeatable")
if not os.environ.get("NATSLAB_SOAK"):
    # It also draws constants from the imported modules. Parsing them takes seconds, and makes
    # a test's examples change with any edit of natslab. There is no setting for this.
    providers.is_local_module_file = lambda path: False
    providers.constants_from_imports = lambda modules: providers.Constants()  # since Hypothesis pins them


@pytest.fixture(scope="session", autouse=True)
def own_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Use temporary config and data directories, so that tests never touch the user's credentials."""
    with pytest.MonkeyPatch.context() as patch:
        for variable in ("XDG_CONFIG_HOME", "XDG_DATA_HOME", "IPYTHONDIR"):
            patch.setenv(variable, str(tmp_path_factory.mktemp(variable.lower())))
        for variable in (*ENVIRONMENT.values(), "NATS_CONTEXT", "NKEYS_PATH", "NSC_HOME"):
            patch.delenv(variable, raising=False)  # they would point tests at the developer's servers
        yield


@pytest.fixture(scope="session", autouse=True)
def interruptible_children() -> None:
    """A background job ignores SIGINT, and so would the programs that tests start and then interrupt."""
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


@pytest.fixture(scope="session", autouse=True)
def patient_completion() -> Iterator[None]:
    """Raise the completion time limit: its default of 0.1 s is too short on a busy machine."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("natslab.commands.completion._BUDGET", 30)
        yield


@pytest.fixture(scope="module")
def shared(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """The lab that a file's tests share. Use it in module-scoped setup; tests request `lab`."""
    with started(request) as up:
        yield up


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A real lab, by default with one server. A file's tests share it, and each leaves it as it found it.

    `pytestmark = pytest.mark.lab(servers=3)` passes options to `Lab.up`; `start=Lab.leafnodes` calls that
    instead, and `fresh=True` gives each test a new lab.
    """
    mark = request.node.get_closest_marker("lab")
    if mark and mark.kwargs.get("fresh"):
        with started(request) as up:
            yield up
    else:
        up = request.getfixturevalue("shared")
        with left_as_found(up):
            yield up


def started(request: pytest.FixtureRequest) -> Lab:
    """Start and return a lab with the options of the `lab` marker and the fixture's parameter."""
    mark = request.node.get_closest_marker("lab")
    options = {**(mark.kwargs if mark else {}), **getattr(request, "param", {})}
    options.pop("fresh", None)
    up: Lab = options.pop("start", Lab.up)(**options)
    return up


@pytest.fixture
def go(lab: Lab) -> Bench:
    """`go(line, body=None)` runs a command on the lab. {S} expands to a stream name unique to the test."""
    return Bench(lab)


@pytest.fixture
def fleet() -> Iterator[Fleet]:
    """One real server, n1. It runs on natslab's event loop, so call its coroutines with `run(...)`."""
    started = run(Fleet.start(single()))
    yield started
    run(started.stop())


@pytest.fixture
def wait_for() -> Callable[..., float]:
    """`wait_for(condition, timeout=30)` polls until the condition is true; returns the elapsed seconds."""

    def wait(condition: Callable[[], object], timeout: float = TIMEOUT) -> float:
        began = time.monotonic()
        wait_until(condition, timeout)
        return time.monotonic() - began

    return wait


@pytest.fixture
def alive() -> Callable[[int], bool]:
    """`alive(pid)` returns whether the process is running. A zombie does not count."""

    def runs(pid: int) -> bool:
        stat = Path(f"/proc/{pid}/stat")
        if Path("/proc/self/stat").exists():
            try:
                return stat.read_text().rpartition(")")[2].split()[0] not in "ZX"
            except OSError:
                return False
        try:
            os.kill(pid, 0)
        except ProcessLookupError:
            return False
        return True

    return runs
