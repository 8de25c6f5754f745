"""Benchmark ten users starting three-server clusters at once on one host: longest wait, memory per user."""

from __future__ import annotations

import contextlib
import time

import psutil
from jupyter_client.manager import start_new_kernel

from tests.benchmarks.measure import Row, at_most

PEOPLE = 10


def run() -> list[Row]:
    with contextlib.ExitStack() as stack:
        kernels = []
        for _ in range(PEOPLE):
            manager, client = start_new_kernel()
            stack.callback(manager.shutdown_kernel)
            stack.callback(client.stop_channels)
            kernels.append(client)

        def everybody(cell: str) -> float:
            began = time.perf_counter()
            for kernel, sent in [(kernel, kernel.execute(cell)) for kernel in kernels]:
                while (reply := kernel.get_shell_msg(timeout=120))["parent_header"]["msg_id"] != sent:
                    pass
                assert reply["content"]["status"] == "ok", reply["content"]
            return time.perf_counter() - began

        took = everybody("%load_ext natslab\n%natslab up --servers 3")
        everybody("%js stream add S --subjects s --replicas 3 --defaults\n%natslab picture raft")
        # Proportional set size counts shared memory only once.
        memory = sum(one.memory_full_info().pss for one in psutil.Process().children(recursive=True))
    return [
        at_most("ten clusters at once, the last", took, 7, "s"),
        Row("kernel and cluster of one person, MB", memory / PEOPLE / 1e6, "", None),
    ]
