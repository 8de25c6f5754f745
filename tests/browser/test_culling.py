"""Jupyter culls a kernel whose browser has vanished, whatever the page was showing."""

import contextlib
import json
import urllib.request
from datetime import UTC, datetime

import psutil
import pytest
from playwright.sync_api import expect

from tests.browser.jupyter import FLAGS, open_notebook, running
from tests.kit.external_nats import until
from tests.plugins.missing_programs import require

CULLING = tuple(
    f"--MappingKernelManager.{option}"
    for option in ("cull_idle_timeout=20", "cull_interval=1", "cull_connected=True")
)
SETUP = """%load_ext natslab
from natslab.playback import presence
presence.PROBE_AFTER, presence.PROBE_TIMEOUT = 1, 3
%natslab up --servers 3 -q
%nats sub ticks -q
import natslab
client = await natslab.current().connect("clock")"""
CARD = """import asyncio, time
from natslab.commands.common.card import Card
class Clock(Card):
    def text(self): return "clock"
    def html(self, live): return f"<p>{time.time()}</p>"
async def tick():
    while True:
        card.again()
        await client.publish("ticks", b"x")
        await asyncio.sleep(0.3)
card, task = Clock(), asyncio.create_task(tick())
card"""


def seconds_idle(jupyter):
    """Return the time since the only kernel's last activity; None once it is culled."""
    with urllib.request.urlopen(f"{jupyter.url}/api/kernels?token={jupyter.token}") as response:
        for kernel in json.load(response):
            return (datetime.now(UTC) - datetime.fromisoformat(kernel["last_activity"])).total_seconds()
    return None


def apply(action, processes):
    for process in processes:
        with contextlib.suppress(psutil.NoSuchProcess):
            action(process)


@pytest.mark.soak
@pytest.mark.parametrize("workbench", [True, False])
def test_updates_pause_for_a_sleeping_browser_and_end_with_a_killed_one(browser, tmp_path, workbench):
    with running(tmp_path, without=() if workbench else ("natslab",), flags=CULLING) as jupyter:
        cells = [SETUP, "%natslab view raft --dock right", "%nats top n1"] if workbench else [SETUP]
        cells += ["%natslab view routing", CARD]
        jupyter.put("culled.ipynb", cells)
        before = set(psutil.Process().children(recursive=True))
        doomed = browser.browser_type.launch(executable_path=require("chromium"), args=FLAGS)
        started = set(psutil.Process().children(recursive=True)) - before
        # The outermost one, because a wrapper script may stay running beside the browser.
        (main,) = (
            p for p in started if p.parent() not in started and "--remote-debugging-pipe" in p.cmdline()
        )
        try:
            notebook = open_notebook(doomed, jupyter, "culled.ipynb")
            for index in range(len(cells)):
                notebook.run(index)
            assert notebook.page.locator(".jp-RenderedText[data-mime-type$=stderr]").all_inner_texts() == []
            view, card = (
                notebook.page.locator('.nl[data-view="routing"]'),
                notebook.page.locator(".natslab.nl-card"),
            )

            def expect_updates():
                for output in (view, card):
                    expect(output).not_to_have_text(output.text_content())

            expect_updates()
            processes = [main, *main.children(recursive=True)]
            apply(psutil.Process.suspend, processes)
            until(lambda: seconds_idle(jupyter) > 3)
            apply(psutil.Process.resume, processes)
            resumed = datetime.now(UTC).timestamp()
            # Longer than one probe's timeout, so the page must be answering.
            until(lambda: float(card.text_content()) > resumed + 5)
            expect_updates()
            assert notebook.faults == []
        finally:
            apply(psutil.Process.kill, [main, *main.children(recursive=True)])
        until(lambda: seconds_idle(jupyter) is None, 60)
