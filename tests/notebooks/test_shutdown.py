"""The graceful-shutdown program of lesson 08. It is in a Markdown cell, so the lesson does not run it."""

from __future__ import annotations

import subprocess
import sys
from collections.abc import Callable

import nbformat
import pytest

from natslab.course.lessons.lessons import shipped
from tests.kit.streams import Bench

HANDLER = """async def handle(job):
    await asyncio.sleep(0.05)
    print((await client.request("price", timeout=2)).data.decode())"""


@pytest.mark.slow
def test_handlers_still_get_replies_after_sigterm(go: Bench, wait_for: Callable[..., float]) -> None:
    cells = nbformat.read(shipped() / "08-resilient-clients.ipynb", as_version=4).cells
    text = next(cell.source for cell in cells if "signal.signal(" in cell.source)
    code = text.partition("```python")[2].partition("```")[0]
    code = code.replace("async def handle(job): ...", HANDLER).replace("nats://…", go.lab.url)
    go("nats reply price 7")
    with subprocess.Popen([sys.executable, "-c", code], stdout=subprocess.PIPE, text=True) as program:
        try:
            wait_for(lambda: "'jobs'" in str(go.lab.server("n1").report("connz", subscriptions=True)))
            go("nats pub jobs x --count 10")
            program.terminate()
            assert program.communicate(timeout=30)[0].split() == ["7"] * 10
            assert program.returncode == 0
        finally:
            program.kill()
