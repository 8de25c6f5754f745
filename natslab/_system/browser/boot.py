"""Start a program under Pyodide: replace the parts of the standard library that it lacks, then run it."""

from __future__ import annotations

import gc
import importlib
import json
import os
import queue
import socket
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from natslab._system.browser import network, processes, threads
from natslab._system.browser.host import Buffer, set_host


class _PyodideHost:
    """A `Host` that converts values for the worker's JavaScript object."""

    def __init__(self, worker: Any) -> None:
        ffi = importlib.import_module("pyodide.ffi")
        self._worker, self._to_js, self._run_sync = worker, ffi.to_js, ffi.run_sync
        self._create_proxy, self._park, self._send = ffi.create_proxy, worker.park, worker.send
        self.server_version: str = worker.serverVersion
        self.unpark, self.kill_server = worker.unpark, worker.killServer

    def spawn(self, function: Callable[[], None]) -> None:
        self._worker.spawn(self._create_proxy(function))

    def park(self, thread: int, seconds: float) -> None:
        self._run_sync(self._park(thread, 1000 * seconds).promise)

    def start_server(
        self, pid: int, argv: list[str], output: str, on_message: Callable[[str, int, Buffer | int], None]
    ) -> None:
        self._worker.startServer(pid, self._to_js(argv), output, self._create_proxy(on_message))

    def send(self, pid: int, op: str, number: int, value: bytes | int) -> None:
        self._send(pid, op, number, value if isinstance(value, int) else self._to_js(value))


def _replace_standard_library() -> None:
    """Put this package's threads and sockets in place. Pyodide's sockets would be real WebSockets."""
    vars(threading).update(
        Thread=threads.Thread,
        Lock=threads.Lock,
        _allocate_lock=threads.Lock,  # of a Condition's waiter
        RLock=threads.RLock,
        current_thread=threads.current_thread,
        main_thread=lambda: threads.MAIN,
        get_ident=threads.get_ident,
    )
    # These are the standard library's own versions in Python, which use the names above.
    vars(threading).update(local=importlib.import_module("_threading_local").local)
    vars(queue).update(SimpleQueue=vars(queue)["_PySimpleQueue"])
    vars(time).update(sleep=threads.sleep, thread_time=time.monotonic, process_time=time.monotonic)
    vars(socket).update(socket=network.Socket, socketpair=network.make_pair, getaddrinfo=network.resolve)
    for name in ("AF_UNIX", "SO_REUSEADDR", "SO_LINGER", "TCP_NODELAY"):  # their values do not matter
        vars(socket).setdefault(name, 1)


def _install_server() -> None:
    """Put a file for nats-server on the PATH. Starting it starts a worker."""
    server = Path(processes.SERVER)
    server.parent.mkdir(parents=True, exist_ok=True)
    server.touch(0o755)
    os.environ["PATH"] = str(server.parent)


def boot(worker: Any, module: str) -> Callable[[str], None]:
    """Run a module's `serve(receive, send)` in a thread, and return the function that passes it a message.

    Messages are JSON for the page, and dictionaries for `serve`.
    """
    set_host(_PyodideHost(worker))
    _replace_standard_library()
    _install_server()
    inbox: queue.SimpleQueue[str] = queue.SimpleQueue()

    def run() -> None:
        try:
            gc.disable()  # importing makes many objects, and little garbage
            serve = importlib.import_module(module).serve
            gc.freeze()
            gc.enable()
            serve(lambda: json.loads(inbox.get()), lambda message: worker.post(json.dumps(message)))
        except Exception as error:
            worker.fail(f"{type(error).__name__}: {error}")
            raise

    threads.Thread(target=run, name=module).start()
    return inbox.put
