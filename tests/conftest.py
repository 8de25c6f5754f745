"""What many tests need: a real lab, lines that run on it, and waiting for a condition."""

from __future__ import annotations

import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

import natslab.notebook  # noqa: F401  before any test imports nbformat, which is slow without it
from natslab import Lab  # as people do: it says what a click does
from natslab.commands.cli.flags import ENVIRONMENT
from natslab.loop import run
from natslab.servers.cluster.fleet import Fleet
from natslab.servers.config.topology import single
from tests.kit.labs import left_as_found
from tests.kit.streams import Bench
from tests.views import references


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addoption("--references", action="store_true", help="store what the views draw as it is now")
    parser.addoption("--draw", metavar="DIR", help="write every picture that the tests of views draw there")


def pytest_unconfigure(config: pytest.Config) -> None:
    if config.getoption("--references") and not hasattr(config, "workerinput"):
        lines = references.STORED.read_text(encoding="utf-8").splitlines(keepends=True)
        newest = {line.partition("\t")[0]: line for line in lines}  # of tests that did not run, the old one
        references.STORED.write_text("".join(sorted(newest.values())), encoding="utf-8")


@pytest.fixture(scope="session", autouse=True)
def own_home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    """Logins and keys are kept in folders of the person: tests have their own."""
    with pytest.MonkeyPatch.context() as patch:
        for variable in ("XDG_CONFIG_HOME", "XDG_DATA_HOME"):
            patch.setenv(variable, str(tmp_path_factory.mktemp(variable.lower())))
        for variable in (*ENVIRONMENT.values(), "NATS_CONTEXT", "NKEYS_PATH", "NSC_HOME"):
            patch.delenv(variable, raising=False)  # they would lead tests to the developer's own servers
        yield


@pytest.fixture(autouse=True)
def reference_pictures(request: pytest.FixtureRequest) -> Iterator[None]:
    """What a test draws is what it drew before."""
    yield from references.compare(request)


@pytest.fixture(scope="module")
def shared(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """The lab of a file, for what prepares it once for all its tests; they themselves ask for `lab`."""
    with started(request) as up:
        yield up


@pytest.fixture
def lab(request: pytest.FixtureRequest) -> Iterator[Lab]:
    """A real lab of one server: the tests of a file share it, and each leaves it as it was.

    `pytestmark = pytest.mark.lab(servers=3)` says what `Lab.up` is told; `start=Lab.leafnodes` calls that
    instead, and with `fresh=True` each test of the file has a new lab.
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
    """The lab that the file asks for."""
    mark = request.node.get_closest_marker("lab")
    options = {**(mark.kwargs if mark else {}), **getattr(request, "param", {})}
    options.pop("fresh", None)
    up: Lab = options.pop("start", Lab.up)(**options)
    return up


@pytest.fixture
def go(lab: Lab) -> Bench:
    """`go(line, body=None)`: run it on the lab; {S} in it is a name for a stream of the test's own."""
    return Bench(lab)


@pytest.fixture
def fleet() -> Iterator[Fleet]:
    """One real server, n1; it lives on natslab's loop: `run(fleet....)`."""
    started = run(Fleet.start(single()))
    yield started
    run(started.stop())


@pytest.fixture
def wait_for() -> Callable[..., float]:
    """`wait_for(condition, timeout=5.0)`: poll until it is true; returns the seconds it took."""

    def wait(condition: Callable[[], object], timeout: float = 5.0) -> float:
        began = time.monotonic()
        while not condition():
            assert time.monotonic() - began < timeout, f"not within {timeout} s"
            time.sleep(0.005)
        return time.monotonic() - began

    return wait


@pytest.fixture
def alive() -> Callable[[int], bool]:
    """`alive(pid)`: whether that process runs; one that is dead and not yet reaped does not."""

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
