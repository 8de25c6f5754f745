"""Benchmark the playground's tab: its start, the response to input, its frame rate and its CPU use."""

from __future__ import annotations

import statistics
import tempfile
import time
from pathlib import Path

from playwright.sync_api import sync_playwright

from natslab.commands.doctor import find_chromium
from natslab.course.playground.levels import get_level
from tests.benchmarks.measure import Row, at_least, at_most, interleaved, middle
from tests.benchmarks.release_build import build_release, serve_release
from tests.browser.jupyter import FLAGS, running
from tests.browser.playground.tab import ORDER, Tab, list_kernels, visit
from tests.kit.waiting import wait_until

STARTS, CLICKS, SECONDS = 7, 40, 10

EMPTY_KERNEL = """async () => {
  const began = performance.now();
  const options = { path: 'empty', name: 'empty', type: 'console', kernel: { name: 'python3' } };
  const session = await jupyterapp.serviceManager.sessions.startNew(options);
  await session.kernel.requestExecute({ code: '' }).done;
  const took = performance.now() - began;
  await session.shutdown();
  return took / 1000;
}"""
FIRST_ORDER = """async ([order, level]) => {
  const began = performance.now();
  jupyterapp.commands.execute('natslab:open-playground', { level });
  while (!document.querySelector(order)) {
    if (performance.now() - began > 60000) throw new Error('No order has moved.');
    await new Promise(resolve => setTimeout(resolve, 10));
  }
  await new Promise(requestAnimationFrame);
  return (performance.now() - began) / 1000;
}"""
#: From the input event to the end of the frames that show the control as busy, and as confirmed.
TIME_NEXT_CLICK = """() => { window.timed = new Promise(resolve => {
  let began;
  addEventListener('pointerup', event => { began = event.timeStamp }, { capture: true, once: true });
  const painted = () => new Promise(done =>
    requestAnimationFrame(() => setTimeout(() => done(performance.now() - began))));
  const times = [];
  new MutationObserver((_, observer) => {
    if (times.push(painted()) === 2) { observer.disconnect(); resolve(Promise.all(times)); }
  }).observe(document.querySelector('.pg-board'), { subtree: true, attributeFilter: ['aria-busy'] });
  setTimeout(resolve, 30000);
}) }"""
#: From the key press to the end of the frame that shows the result.
TIME_NEXT_COMMAND = """line => { window.timed = new Promise(resolve => {
  let began;
  addEventListener('keydown', event => { began = event.timeStamp }, { capture: true, once: true });
  const strip = document.querySelector('.pg-strip');
  new MutationObserver((_, observer) => {
    if (strip.dataset.state === 'done' && strip.querySelector('code').textContent === line) {
      observer.disconnect();
      requestAnimationFrame(() => setTimeout(() => resolve(performance.now() - began)));
    }
  }).observe(strip, { subtree: true, attributes: true, childList: true, characterData: true });
  setTimeout(resolve, 30000);
}) }"""
QUICK_COMMANDS = (
    "nats pub hello world",
    "nats stream ls",
    "nats stream info ORDERS",
    "nats consumer report ORDERS",
)
FRAME_RATE = """async seconds => {
  const began = await new Promise(requestAnimationFrame);
  let frames = 0;
  while (await new Promise(requestAnimationFrame) - began < 1000 * seconds) frames++;
  return frames / seconds;
}"""


def _measure_start(tab: Tab) -> Row:
    def open_tab() -> float:
        took = tab.page.evaluate(FIRST_ORDER, [ORDER, 1])
        tab.command("application:close")
        wait_until(lambda: not list_kernels(tab.jupyter), pause=0.1)
        return took

    open_tab()  # compiles the bytecode that an installed package has
    samples = interleaved(STARTS, natslab=open_tab, empty=lambda: tab.page.evaluate(EMPTY_KERNEL))
    ours, bare = middle(samples["natslab"]), middle(samples["empty"])
    what = "playground, first moving order, beyond an empty kernel"
    return at_most(what, ours - bare, 1.5, "s", ours=f"{ours:.2f} s", bare=f"{bare:.2f} s", samples=samples)


def _measure_load(tab: Tab, level: int) -> list[Row]:
    processes = tab.find_processes()
    began, before = time.monotonic(), [sum(p.cpu_times()[:2]) for p in processes]
    rate = tab.page.evaluate(FRAME_RATE, SECONDS)
    took = time.monotonic() - began
    cores = [(sum(p.cpu_times()[:2]) - used) / took for p, used in zip(processes, before, strict=True)]
    return [
        at_least(f"playground level {level}, frame rate", rate, 50, "/s"),
        at_most(
            f"playground level {level}, kernel and servers",
            sum(cores),
            0.25,
            "cores",
            note=f"kernel {cores[0]:.2f}",
        ),
    ]


def _measure_clicks(tab: Tab, level: int) -> list[Row]:
    """Click the first part's button, such as Kill or Restart, and the level's switch, in turn."""
    targets = [
        tab.root.locator(css).first for css in (".pg-slot > button", ".pg-choice [aria-pressed=false]")
    ]
    targets = [target for target in targets if target.count()]
    times = []
    for index in range(CLICKS):
        tab.page.evaluate(TIME_NEXT_CLICK)
        targets[index % len(targets)].click()
        times.append(tab.page.evaluate("timed"))
        tab.page.wait_for_timeout(300)
    return [
        at_most(
            f"playground level {level}, click to {name}, p95",
            statistics.quantiles(samples, n=20)[-1],
            100,
            "ms",
            note=f"median {middle(list(samples)):.0f} ms",
            samples={"ms": list(samples)},
        )
        for name, samples in zip(
            ("the page's response", "the kernel's confirmation"), zip(*times, strict=True), strict=True
        )
    ]


def _measure_commands(tab: Tab, level: int) -> Row:
    field, times = tab.root.get_by_role("combobox", name="Command line"), []
    for index in range(CLICKS):
        field.fill(line := QUICK_COMMANDS[index % len(QUICK_COMMANDS)])
        tab.page.evaluate(TIME_NEXT_COMMAND, line)
        field.press("Enter")
        times.append(tab.page.evaluate("timed"))
        tab.page.wait_for_timeout(300)
    field.press("Escape")
    what, p95 = (
        f"playground level {level}, Enter to a command's result, p95",
        statistics.quantiles(times, n=20)[-1],
    )
    return at_most(what, p95, 100, "ms", note=f"median {middle(times):.0f} ms", samples={"ms": times})


def run() -> list[Row]:
    """Run the benchmark and return its result rows."""
    program = find_chromium()
    if problem := build_release() if program else "no Chromium":
        return [Row("playground", None, "", None, note=problem)]
    with (
        serve_release(),
        tempfile.TemporaryDirectory() as folder,
        running(Path(folder)) as jupyter,
        sync_playwright() as playwright,
        playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS) as browser,
        visit(browser, jupyter, "lab?reset") as tab,
    ):
        tab.page.locator(".jp-Launcher").wait_for()
        rows = [_measure_start(tab)]
        tab.command("natslab:open-playground")
        for level in 1, 2, 3, 4:
            tab.open_level(level)
            rows += _measure_load(tab, level)
            if get_level(level).kind == "stream":
                rows.append(_measure_commands(tab, level))
            rows += _measure_clicks(tab, level)
        return rows
