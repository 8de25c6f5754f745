"""Under `make coverage`: record which test ran each branch, and measure natslab's isolated child processes.

Kernels and other child processes start coverage.py through COVERAGE_PROCESS_START. They inherit
PYTEST_CURRENT_TEST, which `pyproject.toml` makes their context.
"""

import os

import coverage
import pytest

#: The supervisor, the proxy and the benchmark workers run with `python -S`, which skips coverage.py's .pth
#: file. The last two end by SIGKILL, so they must save their data while they run.
START = "import site; site.main()\n"
SAVE_PERIODICALLY = """\
import coverage, threading, time
def save_periodically():
    while True:
        time.sleep(0.3)
        coverage.Coverage.current().save()
threading.Thread(target=save_periodically, daemon=True).start()
"""
#: Benchmark workers fork, which is unsafe beside a thread. They report with sendall, and their leader writes.
SAVE_BEFORE_REPORTING = """\
import contextlib, coverage, os, socket
def save_before(write):
    def save_and_write(target, data):
        if data[:2] == b'{"' and data[:8] != b'{"count"':
            with contextlib.suppress(Exception):  # a test may have limited the size of files
                coverage.Coverage.current().save()
        return write(target, data)
    return save_and_write
os.write, socket.socket.sendall = save_before(os.write), save_before(socket.socket.sendall)
"""


def pytest_configure():
    if "COVERAGE_PROCESS_START" not in os.environ:
        return
    from natslab._system import python
    from natslab.tools.bench import processes

    # The supervisor forks, which is unsafe beside a thread, and it exits normally.
    saving = f"if 'supervisor' not in sys.argv[1]: exec({SAVE_PERIODICALLY!r})\n"
    python._CALL_MAIN = START + saving + python._CALL_MAIN
    processes._LEADER_CODE = START + SAVE_BEFORE_REPORTING + processes._LEADER_CODE


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    if measurement := coverage.Coverage.current():
        measurement.switch_context(item.nodeid)
