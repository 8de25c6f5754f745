"""nats-py imports aiohttp only for a WebSocket connection, and nothing else notices."""

from __future__ import annotations

import subprocess
import sys

import pytest

from natslab import Lab

pytestmark = [pytest.mark.lab(websocket=True), pytest.mark.usefixtures("plain_children")]

FROM_THREADS = """
import asyncio, sys, threading, types
from concurrent.futures import ThreadPoolExecutor
from natslab._patches import lazy_aiohttp

lazy_aiohttp.install()
import nats

assert not {"aiohttp", "multidict"} & sys.modules.keys()
url, user, password = sys.argv[1:]
together = threading.Barrier(6)

async def echo():
    client = await nats.connect(url, user=user, password=password, connect_timeout=60)
    sub = await client.subscribe(client.new_inbox())
    await client.publish(sub.subject, b"hello")
    assert (await sub.next_msg(60)).data == b"hello"
    await client.close()

def use(number):
    together.wait()
    if number % 2:
        asyncio.run(echo())
    else:
        import aiohttp
        assert type(aiohttp) is types.ModuleType and aiohttp.ClientSession

list(ThreadPoolExecutor(6).map(use, range(6)))
"""

WITHOUT_AIOHTTP = """
import sys
sys.modules["aiohttp"] = None
from natslab._patches import lazy_aiohttp

lazy_aiohttp.install()
import nats.aio.transport

try:
    nats.aio.transport.WebSocketTransport()
except ImportError as e:
    print(e)
"""


def run_python(code: str, *arguments: str) -> str:
    ran = subprocess.run(
        [sys.executable, "-c", code, *arguments], capture_output=True, text=True, timeout=120, check=False
    )
    assert ran.returncode == 0, ran.stderr
    return ran.stdout


@pytest.mark.slow
def test_websocket_and_own_import_work_from_several_threads(lab: Lab) -> None:
    run_python(FROM_THREADS, lab.websocket.url, lab.login["user"], lab.login["password"])


@pytest.mark.slow
def test_nats_py_still_explains_a_missing_aiohttp() -> None:
    assert "pip install aiohttp" in run_python(WITHOUT_AIOHTTP)
