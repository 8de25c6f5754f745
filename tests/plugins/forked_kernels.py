"""Start kernels without their imports, which are most of the work of a kernel that tries one task."""

import contextlib
import json
import os
import subprocess
import sys
import threading
from pathlib import Path

import psutil
import pytest


class ForkedKernel(psutil.Process):
    """The part of `Popen` that jupyter_client uses. The exit status is unknown, and given as 0."""

    stdin = stdout = stderr = None

    def poll(self):
        with contextlib.suppress(psutil.NoSuchProcess):
            if self.is_running() and self.status() != psutil.STATUS_ZOMBIE:
                return None
        return 0

    def wait(self):
        return 0  # it is called only after `poll` has seen the end

    def send_signal(self, number):
        with contextlib.suppress(psutil.NoSuchProcess):
            super().send_signal(number)


@pytest.fixture(scope="module")
def forked_kernels():
    """On Linux, make each kernel that a file's tests start a fork of one process that has imported natslab.

    It is still a new process with a new shell. Do not use this to test imports or the start of a kernel.
    """
    if sys.platform != "linux" or "COVERAGE_PROCESS_START" in os.environ:
        yield
        return
    lock = threading.Lock()

    def launch(command, *, env, cwd=None, **_):
        assert command[1:3] == ["-m", "ipykernel_launcher"], command
        with lock:
            print(json.dumps([command[3:], os.path.abspath(cwd or "."), env]), file=server.stdin, flush=True)
            return ForkedKernel(int(server.stdout.readline()))

    program = [sys.executable, Path(__file__).with_name("fork_server.py")]
    with (
        subprocess.Popen(program, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as server,
        pytest.MonkeyPatch.context() as patch,
    ):
        patch.setattr("jupyter_client.provisioning.local_provisioner.launch_kernel", launch)
        yield
