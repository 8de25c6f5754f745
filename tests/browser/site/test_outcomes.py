"""The playground's own tests of goals, sales and counts, run inside the page on its WebAssembly servers."""

import contextlib
import os
import subprocess
import sys

import psutil
import pytest

from tests.course.playground.selling import DESIGNS

pytestmark = [pytest.mark.browser, pytest.mark.timeout(1500)]

_CALL = """
import logging, pytest, types
from tests.course.playground import test_hints, test_sale, test_sequences
logged = types.SimpleNamespace(records=[])
logging.getLogger("asyncio").addFilter(lambda record: logged.records.append(record) or True)
with pytest.MonkeyPatch.context() as monkeypatch:
    {}
"""


def run_in_page(visitor, statement):
    visitor.open("level=sandbox").install_tests()
    visitor.run_python(_CALL.format(statement), timeout=1200)


@contextlib.contextmanager
def one_busy_core():
    """Confine the browser to one core, which it has to share with a process that never waits."""
    cores = sorted(os.sched_getaffinity(0))

    def confine(allowed):
        for process in psutil.Process().children(recursive=True):
            with contextlib.suppress(psutil.Error, OSError):
                for thread in process.threads():
                    os.sched_setaffinity(thread.id, allowed)

    code = "import time\nend = time.monotonic() + 1500\nwhile time.monotonic() < end: pass"
    with subprocess.Popen([sys.executable, "-c", code]) as rival:
        try:
            confine({cores[-1]})
            yield
        finally:
            rival.kill()
            confine(cores)


def test_every_goal_is_reached_by_its_hint(visitor):
    run_in_page(visitor, "test_hints.test_every_goal_is_reached_by_its_hint(monkeypatch)")


@pytest.mark.parametrize(
    "first", [pytest.param(n, marks=[pytest.mark.soak] * bool(n)) for n in range(0, len(DESIGNS), 3)]
)
def test_designs_get_their_native_verdicts(visitor, first):
    run_in_page(visitor, f"test_sale.check_designs({list(DESIGNS)[first : first + 3]}, monkeypatch)")


@pytest.mark.soak
@pytest.mark.parametrize("first", range(0, 25, 5))
def test_sequences_agree_with_a_witness(visitor, first):
    run_in_page(visitor, f"test_sequences.check(range({first}, {first + 5}), 20, monkeypatch, logged)")


@pytest.mark.soak
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux confines threads to a core")
@pytest.mark.parametrize("first", range(25, 50, 5))
def test_sequences_agree_with_a_witness_on_one_busy_core(visitor, first):
    with one_busy_core():
        run_in_page(visitor, f"test_sequences.check(range({first}, {first + 5}), 20, monkeypatch, logged)")
