"""A widget's message that is handled while one cell ends and the next begins does not mix the two up."""

import ipykernel
import pytest
from jupyter_client.manager import run_kernel

from natslab._patches.comms import keep_parent_current
from tests.kit.waiting import TIMEOUT

RENUMBER = "import ipykernel; ipykernel.version_info = (7, 99, 0); ipykernel.__version__ = '7.99.0'"
FIRST = """import asyncio
arrived, began, handled = asyncio.Event(), asyncio.Event(), asyncio.Event()
async def handle(*_):
    arrived.set()
    await began.wait()
    asyncio.get_running_loop().call_later(0.05, handled.set)
get_ipython().kernel.shell_handlers["comm_msg"] = handle
print(end="waiting\\n", flush=True)  # one write, which no flush can divide
await arrived.wait()"""
SECOND = "began.set()\nawait handled.wait()\nprint(end='second\\n')"


def read_until(client, key, value):
    """Return the id of the request to which the next output with this content belongs."""
    while (message := client.get_iopub_msg(timeout=TIMEOUT))["content"].get(key) != value:
        pass
    return message["parent_header"].get("msg_id")


@pytest.mark.slow
@pytest.mark.skipif(ipykernel.version_info < (7, 4), reason="a comm message waits for the cell there")
def test_the_second_cell_gets_its_output_and_its_end_whatever_the_version_number():
    with run_kernel() as client:
        client.execute_interactive(RENUMBER, timeout=TIMEOUT)
        client.execute_interactive("%load_ext natslab", timeout=TIMEOUT)
        client.execute(FIRST)
        read_until(client, "text", "waiting\n")
        second = client.execute(SECOND)
        client.shell_channel.send(client.session.msg("comm_msg", {"comm_id": "widget", "data": {}}))
        assert (
            read_until(client, "text", "second\n") == read_until(client, "execution_state", "idle") == second
        )


def test_a_kernel_that_restores_no_parent_is_left_alone():
    class Kernel:
        _shell_parent_ident = parent = None

        def set_parent(self, ident, parent, channel="shell"):
            self.parent = parent

        def shell_main(self, request):
            self.set_parent(None, request)

    kernel = Kernel()
    keep_parent_current(kernel)
    kernel.shell_main("new request")
    assert kernel.parent == "new request"
