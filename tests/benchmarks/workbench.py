"""Benchmark the workbench's cost to a JupyterLab page: download size, and main-thread time during loading."""

from __future__ import annotations

import gzip
import tempfile
from pathlib import Path
from typing import Any

from tests.benchmarks.measure import Row, at_most, middle
from tests.benchmarks.release_build import BUILT, build_release, serve_release

LOADS = 5


def _size() -> float:
    """Return the gzipped size of the built scripts, which include the styles, in kilobytes."""
    return sum(len(gzip.compress(p.read_bytes(), 6)) for p in BUILT.glob("*.js")) / 1000


def _ours(profile: dict[str, Any]) -> float:
    """Return the milliseconds of the CPU profile during which natslab's code was on the stack."""
    nodes = {node["id"]: node for node in profile["nodes"]}
    parent = {child: node["id"] for node in nodes.values() for child in node.get("children", ())}
    mine: dict[int, bool] = {}

    def is_mine(number: int) -> bool:
        if number not in mine:
            here = "/extensions/natslab/" in nodes[number]["callFrame"]["url"]
            mine[number] = here or (number in parent and is_mine(parent[number]))
        return mine[number]

    pairs = zip(profile["samples"], profile["timeDeltas"], strict=True)
    return sum(delta for number, delta in pairs if is_mine(number)) / 1000


def _loads() -> list[float]:
    from playwright.sync_api import sync_playwright

    from natslab.commands.doctor import find_chromium
    from tests.browser.jupyter import FLAGS, running

    program = find_chromium()
    if program is None:
        return []
    found = []
    with (
        serve_release(),
        tempfile.TemporaryDirectory() as folder,
        running(Path(folder), lessons=None) as jupyter,
        sync_playwright() as playwright,
    ):
        browser = playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS)
        for _ in range(LOADS):
            page = browser.new_page()
            session = page.context.new_cdp_session(page)
            session.send("Profiler.enable")
            session.send("Profiler.setSamplingInterval", {"interval": 100})
            session.send("Profiler.start")
            page.goto(f"{jupyter.url}/lab?reset&token={jupyter.token}")
            page.wait_for_function(
                "() => window.jupyterapp?.commands?.hasCommand('natslab:open')", timeout=60_000
            )
            page.evaluate("() => window.jupyterapp.restored.then(() => null)")
            page.wait_for_timeout(1000)
            found.append(_ours(session.send("Profiler.stop")["profile"]))
            page.close()
        browser.close()
    return found


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    size = "workbench, gzipped"
    load = "workbench, main thread while JupyterLab loads"
    trouble = build_release()
    if trouble:
        return [
            Row(what, None, aim, None, note=trouble)
            for what, aim in ((size, "<= 150 kB"), (load, "<= 50 ms"))
        ]
    rows = [at_most(size, _size(), 150, "kB", note=f"{len(list(BUILT.glob('*.js')))} files")]
    times = _loads()
    if times:
        rows.append(at_most(load, middle(times), 50, "ms", samples={"ms": times}))
    else:
        rows.append(Row(load, None, "<= 50 ms", None, note="no Chromium"))
    return rows
