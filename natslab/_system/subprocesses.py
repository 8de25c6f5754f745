"""Subprocesses that a notebook's interrupt does not reach, and that `signals.signal_group` can kill."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
from collections.abc import Callable, Coroutine
from typing import Any, TypeVar

T = TypeVar("T")

if sys.platform == "win32":
    import _winapi
    import functools
    import threading

    from natslab._system.children_windows import GROUP_FLAGS, found_group
    from natslab._system.commands import check_arguments

    _jobs: set[asyncio.Task[int]] = set()

    def start_detached(argv: list[str], **options: Any) -> subprocess.Popen[bytes]:
        """Start a process that outlives this one, also if its terminal is closed."""
        return subprocess.Popen(argv, creationflags=subprocess.DETACHED_PROCESS, **options)

    async def start_group(*argv: str, **options: Any) -> asyncio.subprocess.Process:
        """Start a process as the leader of a new group. Use it only inside `with_subprocesses`."""
        check_arguments(argv)
        process = await asyncio.create_subprocess_exec(*argv, creationflags=GROUP_FLAGS, **options)
        job = found_group(process.pid)
        _jobs.add(task := asyncio.create_task(process.wait()))
        task.add_done_callback(lambda _: _winapi.CloseHandle(job))
        task.add_done_callback(_jobs.discard)
        return process

    async def with_subprocesses(coroutine: Coroutine[Any, Any, T]) -> T:
        """Await a coroutine that uses subprocesses. It runs in another thread, whose loop supports them."""
        return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(coroutine, _start_loop()))

    @functools.cache
    def _start_loop() -> asyncio.AbstractEventLoop:
        loop = asyncio.ProactorEventLoop()
        threading.Thread(target=loop.run_forever, name="natslab subprocesses", daemon=True).start()
        return loop

else:

    def start_detached(argv: list[str], **options: Any) -> subprocess.Popen[bytes]:
        """Start a process that outlives this one, also if its terminal is closed."""
        # Linux also divides CPU time by session, so the process gets its share however busy a cell is.
        return subprocess.Popen(argv, start_new_session=True, **options)

    async def start_group(*argv: str, **options: Any) -> asyncio.subprocess.Process:
        """Start a process as the leader of a new group. Use it only inside `with_subprocesses`."""
        return await asyncio.create_subprocess_exec(*argv, start_new_session=True, **options)

    async def with_subprocesses(coroutine: Coroutine[Any, Any, T]) -> T:
        """Await a coroutine that uses subprocesses."""
        return await coroutine


def start_piped(argv: list[str]) -> subprocess.Popen[bytes]:
    """Start the supervisor, detached and with unbuffered pipes for its standard input and output."""
    if sys.platform == "emscripten":
        from natslab._system.browser.processes import PipedProcess

        return PipedProcess(argv)
    pipe = subprocess.PIPE
    return start_detached(argv, stdin=pipe, stdout=pipe, stderr=subprocess.DEVNULL, bufsize=0)


def read_version(program: os.PathLike[str]) -> str:
    """Return what `nats-server --version` prints. Raises OSError and TimeoutExpired."""
    if sys.platform == "emscripten":  # starting a worker for this would delay a cluster by half a second
        from natslab._system.browser.host import get_host

        return f"nats-server: v{get_host().server_version}"
    return subprocess.run(
        [program, "--version"], capture_output=True, errors="replace", timeout=10, stdin=subprocess.DEVNULL
    ).stdout


def call_after_fork(function: Callable[[], None]) -> None:
    """Have a function called in every fork of this process."""
    if sys.platform != "win32":
        os.register_at_fork(after_in_child=function)
