"""The background event loop: waiting for results, interrupts and cleanup."""

from __future__ import annotations

import asyncio
import os
import subprocess
import sys
import threading

import pytest

from natslab.errors import CommandError
from natslab.loop import loop, run
from tests.kit.waiting import TIMEOUT


def test_run_returns_the_result_or_raises() -> None:
    async def three() -> int:
        await asyncio.sleep(0)
        return 3

    async def wrong() -> None:
        raise CommandError("No.", "Do.")

    assert run(three()) == 3
    with pytest.raises(CommandError):
        run(wrong())


INTERRUPTED = """
import asyncio, os, signal, threading
from natslab.errors import Cancelled
from natslab.loop import run

cleaned, started = threading.Event(), threading.Event()

async def long():
    started.set()
    try:
        await asyncio.sleep(60)
    finally:
        cleaned.set()

def interrupt():
    started.wait(5)
    os.kill(os.getpid(), signal.SIGINT)

before = signal.getsignal(signal.SIGINT)
threading.Thread(target=interrupt).start()
try:
    run(long())
except Cancelled:
    print("cancelled")

async def still_there():
    return "still there"

print(cleaned.wait(2), signal.getsignal(signal.SIGINT) == before, run(still_there()))
"""


@pytest.mark.slow
def test_interrupt_cancels_only_the_running_coroutine() -> None:
    # Use a subprocess, so that the signal does not interrupt the pytest worker.
    done = subprocess.run([sys.executable, "-c", INTERRUPTED], capture_output=True, text=True, timeout=30)
    assert done.stdout.split("\n")[:2] == ["cancelled", "True True still there"], done.stderr


@pytest.mark.slow
def test_interrupt_also_ends_a_blocked_progress_callback() -> None:
    waiting = "run(long(), waiting=lambda _: (signal.raise_signal(signal.SIGINT), threading.Event().wait()))"
    program = INTERRUPTED.replace(
        "threading.Thread(target=interrupt).start()", "from natslab.loop import loop"
    )
    program = program.replace("run(long())", f"loop().{waiting}")
    done = subprocess.run([sys.executable, "-c", program], capture_output=True, text=True, timeout=30)
    assert done.stdout.startswith("cancelled\n"), done.stderr


def test_run_from_the_loop_thread_is_refused() -> None:
    async def inner() -> None:
        run(asyncio.sleep(0))

    with pytest.raises(RuntimeError, match="own thread"):
        run(inner())


def test_coroutine_does_not_inherit_the_callers_context() -> None:
    import contextvars

    where: contextvars.ContextVar[str] = contextvars.ContextVar("where", default="nowhere")
    where.set("cell")

    async def read() -> str:
        return where.get()

    assert run(read()) == "nowhere"


def test_post_calls_on_the_loop() -> None:
    done = threading.Event()
    inside: list[bool] = []
    loop().post(lambda: (inside.append(loop().inside()), done.set()))
    assert done.wait(TIMEOUT)
    assert inside == [True]


@pytest.mark.slow
def test_run_in_a_forked_child_is_refused() -> None:
    run(asyncio.sleep(0))
    heard, tell = os.pipe()
    if (child := os.fork()) == 0:
        try:
            run(asyncio.sleep(0))
        except BaseException as e:
            os.write(tell, str(e).encode())
        os._exit(0)
    os.close(tell)
    message = os.read(heard, 1_000)
    assert b"parent process" in message and b"forked" in message and b"lab.login" in message
    os.waitpid(child, 0)
    os.close(heard)
