"""Benchmark the site's live playground: its download, its start against JupyterLab's, and level 4's load."""

from __future__ import annotations

import tempfile
import time
from pathlib import Path

from playwright.sync_api import sync_playwright

from natslab.commands.doctor import find_chromium
from tests.benchmarks.measure import Row, at_least, at_most, interleaved, middle, ratio
from tests.benchmarks.playground import FIRST_ORDER, FRAME_RATE
from tests.benchmarks.release_build import build_release, serve_release
from tests.browser.jupyter import FLAGS, running
from tests.browser.playground import tab as in_jupyter
from tests.browser.site import live
from tests.kit.waiting import wait_until
from website.live import tools

STARTS, WARM_UP, SECONDS = 5, 30, 30

#: From the start of the navigation to the frame with the first moving order.
RECORD_FIRST_ORDER = """window.firstOrder = new Promise(resolve => {
  const look = () => document.querySelector(%r)
    ? requestAnimationFrame(() => resolve(performance.now() / 1000)) : setTimeout(look, 10);
  if (location.protocol === 'http:') look();
})"""


def _measure_start(visitor: live.Visitor, tab: in_jupyter.Tab, level: int) -> Row:
    def open_page() -> float:
        visitor.go(f"level={level}")
        took = visitor.page.evaluate("firstOrder")
        visitor.page.goto("about:blank")
        time.sleep(1)  # for its workers to end
        return took

    def open_tab() -> float:
        took = tab.page.evaluate(FIRST_ORDER, [in_jupyter.ORDER, level])
        tab.command("application:close")
        wait_until(lambda: not in_jupyter.list_kernels(tab.jupyter), pause=0.1)
        return took

    open_tab()  # compiles the bytecode that an installed package has
    samples = interleaved(STARTS, site=open_page, jupyter=open_tab)
    ours, bare = (f"{middle(samples[name]):.2f} s" for name in ("site", "jupyter"))
    what = f"site, level {level}, cached files to the first order, against JupyterLab"
    return at_most(
        what, ratio(samples["site"], samples["jupyter"]), 2.5, ours=ours, bare=bare, samples=samples
    )


def _measure_load(visitor: live.Visitor) -> list[Row]:
    visitor.open("level=4").page.wait_for_timeout(1000 * WARM_UP)
    process = live.find_tab_process()
    began, before = time.monotonic(), sum(process.cpu_times()[:2])
    rate = visitor.page.evaluate(FRAME_RATE, SECONDS)
    cores = (sum(process.cpu_times()[:2]) - before) / (time.monotonic() - began)
    return [
        at_least("site, level 4, frame rate", rate, 50, "/s"),
        at_most("site, level 4, the tab's CPU use", cores, 0.4, "cores"),
        at_most("site, level 4, the tab's resident memory", process.memory_info().rss / 1e6, 450, "MB"),
    ]


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    program = find_chromium()
    if problem := ", ".join(tools.list_missing()) or (build_release() if program else "no Chromium"):
        return [Row("site", None, "", None, note=problem)]
    with tempfile.TemporaryDirectory() as site, tempfile.TemporaryDirectory() as folder:
        live.write_site(Path(site))
        with (
            live.serving(Path(site)) as host,
            serve_release(),
            running(Path(folder)) as jupyter,
            sync_playwright() as playwright,
            playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS) as browser,
        ):
            with (
                live.visiting(browser, host) as visitor,
                in_jupyter.visit(browser, jupyter, "lab?reset") as tab,
            ):
                tab.page.locator(".jp-Launcher").wait_for()
                visitor.page.add_init_script(RECORD_FIRST_ORDER % live.ORDER)
                visitor.open("").page.evaluate("firstOrder")
                size = sum(size for _, size in host.sent) / 1e6
                rows = [at_most("site, transferred until the first order", size, 15, "MB")]
                rows += [_measure_start(visitor, tab, level) for level in (1, 3, 4)]
            with live.visiting(browser, host) as visitor:
                return rows + _measure_load(visitor)
