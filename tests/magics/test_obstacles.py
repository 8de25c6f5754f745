"""An ordinary cell with pasted NATS code gets one hint, and otherwise behaves as it does without natslab."""

import contextlib
import importlib.util
import json
import os
import sys
from dataclasses import dataclass, field

import pytest
from jupyter_client.manager import KernelManager

from natslab import Lab
from natslab.course.authoring.kernels import kernel_config
from tests.kit.ports import ISOLATED, closed_port, has_namespaces
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow

SNIPPET, INSTRUMENT = "%%natslab snippet", "%natslab instrument"
LOAD = "%load_ext natslab"
SET_UP = """
import asyncio, nats, natslab
%natslab up
lab = natslab.current()
bare = "localhost:" + lab.url.rpartition(":")[2]
async def ignore(error): pass
quickly = dict(max_reconnect_attempts=2, reconnect_time_wait=0.01)
"""
SCRIPT = "import asyncio, nats\nasync def main(): pass\nasyncio.run(main())"
UNOBSERVED = "await (await nats.connect(lab.url)).close()"


@dataclass
class Output:
    hints: list = field(default_factory=list)
    printed: str = ""
    error: str = ""


class Kernel:
    """A kernel whose cells allow stdin, as those of JupyterLab do."""

    def __init__(self, manager):
        self.manager, self.client = manager, manager.blocking_client()
        self.hint_count = 0  # in all cells, including those that have ended

    def run(self, code, *, until_hint=False, is_interactive=True):
        """Return a cell's output when the cell has ended, or with `until_hint` at its first hint."""
        request = self.client.execute(code, allow_stdin=is_interactive, stop_on_error=False)
        return self.read(request, until_hint)

    def read(self, request, until_hint=False):
        self.request, output = request, Output()
        while not (until_hint and output.hints):
            message = self.client.get_iopub_msg(timeout=TIMEOUT)
            kind, content = message["msg_type"], message["content"]
            is_hint = kind == "display_data" and SNIPPET in content["data"].get("text/plain", "")
            self.hint_count += is_hint
            if message["parent_header"].get("msg_id") != request:
                continue
            if is_hint:
                output.hints.append(content["data"]["text/plain"])
            elif kind == "stream":
                output.printed += content["text"]
            elif kind == "error":
                output.error = content["ename"]
            elif content.get("execution_state") == "idle" and not until_hint:
                break
        return output

    def succeed(self, code):
        """Run a cell that must not fail, and return its hints."""
        output = self.run(code)
        assert not output.error, output
        return output.hints


@contextlib.contextmanager
def start_kernel(*cells, prefix=(), **env):
    manager = KernelManager(kernel_name="python3", config=kernel_config())
    manager.kernel_spec.argv[:1] = [*prefix, sys.executable]
    manager.start_kernel(env=os.environ | env)
    kernel = Kernel(manager)
    try:
        kernel.client.start_channels()
        kernel.client.wait_for_ready(TIMEOUT)
        for cell in cells:
            assert kernel.succeed(cell) == []
        yield kernel
    finally:
        kernel.client.stop_channels()
        manager.shutdown_kernel()


@pytest.fixture(scope="module")
def shared_kernel():
    with start_kernel(LOAD, SET_UP) as kernel:
        yield kernel


@pytest.fixture
def kernel(shared_kernel):
    yield shared_kernel
    shared_kernel.succeed(f"{INSTRUMENT} --off")


@pytest.fixture
def port():
    with closed_port() as number:
        yield number


def retry(port, options=""):
    return f"await nats.connect('nats://ann:hunter2@localhost:{port}', **quickly, {options})"


def test_retrying_cell_gets_one_hint_before_it_ends(port):
    with start_kernel() as kernel:
        connect = f"nats.connect('nats://ann:hunter2@localhost:{port}', max_reconnect_attempts=-1)"
        (hint,) = kernel.run(f"{LOAD}\nimport nats\nawait {connect}", until_hint=True).hints
        assert mentions(hint, port) and "hunter2" not in hint
        kernel.manager.interrupt_kernel()
        assert kernel.read(kernel.request).hints == []


def test_asyncio_run_gets_a_hint_only_with_nats(kernel):
    for code in (SCRIPT, SCRIPT.replace("asyncio.run", "asyncio.get_event_loop().run_until_complete")):
        output = kernel.run(code)
        assert (len(output.hints), output.error) == (1, "RuntimeError")
    for code in (SCRIPT.replace(", nats", "  # import nats"), "import nats\nraise RuntimeError"):
        output = kernel.run(code)
        assert (output.hints, output.error) == ([], "RuntimeError")


def test_own_error_callback_receives_every_error(kernel, port):
    code = "errors = []\nasync def note(error): errors.append(error)\n" + retry(port, "error_cb=note")
    for _ in range(2):
        output = kernel.run(code)
        assert (len(output.hints), output.printed, output.error) == (1, "", "NoServersError")
        assert kernel.run("print(len(errors))").printed == "3\n"


def test_hint_also_replaces_an_error_during_the_handling_of_its_own(kernel, port):
    follow_up = (
        "import logging\nasync def close(error):\n"
        " reset = ConnectionResetError()\n reset.__context__ = error\n"
        " logging.getLogger('nats.aio.client').error('closing', exc_info=reset)\n"
    )
    output = kernel.run(follow_up + retry(port, "error_cb=close"))
    assert (len(output.hints), output.error) == (1, "NoServersError") and "closing" not in output.printed


def test_task_gets_its_hint_in_the_cell_that_started_it(kernel, port):
    kernel.succeed(
        f"go = asyncio.Event()\nasync def main():\n await go.wait()\n {retry(port, 'error_cb=ignore')}\n"
        "task = asyncio.create_task(main())"
    )
    first = kernel.request
    code = f"go.set()\nawait asyncio.wait([task])\ntask.exception()\n{retry(port)}"
    second = kernel.client.execute(code, allow_stdin=True, stop_on_error=False)
    assert mentions(kernel.read(first, until_hint=True).hints[0], port)
    assert len(kernel.read(second).hints) == 1


@pytest.mark.parametrize("before", ["", INSTRUMENT])
def test_refused_login_gets_a_hint(kernel, before):
    output = kernel.run(f"{before}\nawait nats.connect(bare, **quickly)")
    (hint,) = output.hints
    assert mentions(hint, "Authorization Violation") and output.error == "NoServersError"
    assert "Authorization Violation" not in output.printed
    assert len(kernel.run("await nats.connect(bare, allow_reconnect=False)").hints[0]) < len(hint)


def test_unobserved_connection_gets_a_hint_until_it_is_instrumented(kernel):
    (hint,) = kernel.succeed(f"{UNOBSERVED}\n{UNOBSERVED}")
    password = kernel.run("print(lab.login['password'])").printed.strip()
    assert INSTRUMENT in hint and password not in hint
    assert kernel.succeed(f"{INSTRUMENT}\n{UNOBSERVED}") == []


def test_users_own_nats_gets_no_hint(kernel, port):
    with Lab.start() as other:
        for servers in (other.url, [f"localhost:{port}", other.url]):
            code = f"await (await nats.connect({servers!r}, dont_randomize=True)).close()"
            assert kernel.succeed(code) == []
        output = kernel.run(f"await nats.connect({other.url.rpartition('@')[2]!r}, **quickly)")
        assert (output.hints, output.error) == ([], "NoServersError")


def test_natslabs_own_clients_get_no_hint(kernel, port):
    assert kernel.succeed("%nats pub a b\nawait (await lab.connect('till')).close()") == []
    assert kernel.succeed("lab.run_coroutine(lab.run_coroutine(nats.connect(lab.url)).close())") == []
    output = kernel.run(f"%natslab attach nats://localhost:{port}")
    assert output.error and output.hints == []


def test_server_failure_gets_no_hint(kernel):
    kernel.succeed("back = asyncio.Event()\nasync def on_reconnect(): back.set()")
    connect = "nats.connect(lab.url, reconnected_cb=on_reconnect, error_cb=ignore, reconnect_time_wait=0.5)"
    kernel.run(f"client = await {connect}", is_interactive=False)  # its hint stays available
    before = kernel.hint_count
    output = kernel.run("%natslab kill n1\nawait nats.connect(lab.url, **quickly)")
    kernel.succeed("%natslab restart n1\nawait back.wait()\nawait client.close()")
    assert (kernel.hint_count, output.error) == (before, "NoServersError")


def test_no_hint_when_a_program_runs_the_notebook(kernel, port):
    for code in (SCRIPT, retry(port), UNOBSERVED):
        assert kernel.run(code, is_interactive=False).hints == []


@pytest.mark.parametrize(("metadata", "count"), [({"natslab": {"lesson": "01-x.ipynb"}}, 0), ({}, 1)])
def test_no_hint_in_a_lesson(tmp_path, port, metadata, count):
    path = tmp_path / "01-x.ipynb"
    path.write_text(json.dumps({"cells": [], "metadata": metadata, "nbformat": 4, "nbformat_minor": 5}))
    with start_kernel(LOAD, SET_UP, JPY_SESSION_NAME=str(path)) as kernel:
        assert [len(kernel.run(code).hints) for code in (SCRIPT, retry(port), UNOBSERVED)] == [count] * 3


def test_hint_replaces_the_logged_tracebacks_and_unloading_restores_the_client(port):
    code = f"await nats.connect('127.0.0.1:{port}', max_reconnect_attempts=1, reconnect_time_wait=0.01)"
    with start_kernel("import nats\nbefore = dict(vars(nats.NATS))") as kernel:
        plain = kernel.run(code)
        assert "ConnectionRefusedError" in plain.printed
        loaded = kernel.run(f"{LOAD}\n{code}")
        assert (len(loaded.hints), loaded.printed, loaded.error) == (1, "", plain.error)
        assert kernel.run(code, is_interactive=False) == plain
        other = "import logging\nlogging.getLogger('nats.aio.client').error('lost', exc_info=OSError())"
        assert kernel.run(other).printed == "lost\nOSError\n"
        kernel.succeed("%unload_ext natslab\nassert dict(vars(nats.NATS)) == before")
        assert kernel.run(code) == plain
        assert kernel.run(SCRIPT).hints == []


@pytest.mark.skipif(not importlib.util.find_spec("nats.client"), reason="nats-core needs Python 3.13")
def test_nats_core_gets_the_same_hints(kernel, port):
    kernel.succeed("from nats.client import connect\nlogin = {k: lab.login[k] for k in ('user', 'password')}")
    for code, fact, error in (
        (f"await connect('nats://localhost:{port}')", port, "ConnectionError"),
        ("await connect(url='nats://' + bare)", "Authorization Violation", "ConnectionError"),
        ("await (await connect(lab.url, **login)).close()", INSTRUMENT, ""),
    ):
        output = kernel.run(code)
        (hint,) = output.hints
        assert mentions(hint, fact) and output.error == error


def can_isolate():
    return (
        kernel_config().KernelManager.get("transport") == "ipc" and has_namespaces()
    )  # Unix sockets reach it


@pytest.mark.skipif("not can_isolate()", reason="needs a network namespace")
def test_default_address_without_and_with_a_lab():
    code = "import nats\nawait nats.connect(max_reconnect_attempts=1, reconnect_time_wait=0.01)"
    with start_kernel(LOAD, prefix=ISOLATED) as kernel:
        (closed,) = kernel.run(code).hints
        kernel.succeed("%natslab up --port 4222")
        (refused,) = kernel.run(code).hints
        assert mentions(closed, 4222) and mentions(refused, "Authorization Violation")
