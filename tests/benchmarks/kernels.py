"""Real Jupyter kernels on Unix sockets, for benchmarks."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Iterator, Sequence

from jupyter_client.blocking.client import BlockingKernelClient
from jupyter_client.manager import KernelManager

from natslab.course.authoring.kernels import kernel_config


@contextlib.contextmanager
def running_kernels(count: int) -> Iterator[list[BlockingKernelClient]]:
    """Start `count` kernels for a `with` block, and yield their clients once all of them are ready."""
    with contextlib.ExitStack() as stack:
        clients = []
        for _ in range(count):
            manager = KernelManager(config=kernel_config())
            manager.start_kernel()
            stack.callback(manager.shutdown_kernel)
            client = manager.blocking_client()
            client.start_channels()
            stack.callback(client.stop_channels)
            clients.append(client)
        for client in clients:
            client.wait_for_ready(timeout=120)
        yield clients


def run_everywhere(clients: Sequence[BlockingKernelClient], cell: str) -> float:
    """Run a cell in all kernels at once, and return the seconds until the last has finished."""
    began = time.perf_counter()
    for client, sent in [(client, client.execute(cell)) for client in clients]:
        while (reply := client.get_shell_msg(timeout=120))["parent_header"]["msg_id"] != sent:
            pass
        assert reply["content"]["status"] == "ok", reply["content"]
    return time.perf_counter() - began
