"""Measure one JupyterHub user's memory and CPU time for the benchmarks: python -m tests.browser.hub_usage"""

import contextlib
import json
import threading
import time

import psutil
from playwright.sync_api import sync_playwright

from natslab.course.lessons import lessons
from natslab.course.lessons.sections import cut_sections
from tests.browser.hub import running_hub
from tests.browser.jupyter import FLAGS, next_notebook
from tests.kit.workshop import CUTS
from tests.plugins.missing_programs import require

IDLE_SECONDS = 20
CELLS = "() => [...jupyterapp.shell.currentWidget.model.cells].map(cell => cell.type)"
ERRORS = """() => jupyterapp.shell.currentWidget.model.toJSON().cells
  .filter(cell => cell.outputs?.some(output => output.output_type === 'error'))
  .filter(cell => !cell.metadata.tags?.includes('raises-exception')).map(cell => cell.id)"""


class Meter(threading.Thread):
    """Samples a user's processes twice a second. A process that has ended keeps its last CPU time."""

    def __init__(self, hub, name):
        super().__init__(daemon=True)
        self.hub, self.user, self.cpu_times, self.peak = hub, name, {}, 0
        self.stopping = threading.Event()

    def run(self):
        while not self.stopping.wait(0.5):
            pss = 0
            for process in self.hub.processes_of(self.user):
                with contextlib.suppress(psutil.Error):
                    self.cpu_times = {**self.cpu_times, process: sum(process.cpu_times()[:2])}
                    pss += process.memory_full_info().pss
            self.peak = max(self.peak, pss)

    def report(self, label):
        """Print the CPU time so far, and the highest PSS since the last report."""
        time.sleep(1)
        print(
            f"{label}: {sum(self.cpu_times.values()):.1f} CPU seconds, {self.peak / 1e6:.0f} MB", flush=True
        )
        self.peak = 0


def main():
    with running_hub(["seat1"]) as hub, sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=require("chromium"), args=FLAGS)
        meter = Meter(hub, "seat1")
        meter.start()
        tab = hub.log_in(browser, "seat1")
        meter.report("playground, then course page")
        for name, cuts in CUTS.items():
            solved = cut_sections(lessons.read_author_edition(name), cuts)
            (hub.root / "seat1/home/workshop" / name).write_text(json.dumps(solved))
            tab = next_notebook(tab, f"workshop/{name}")
            for index, kind in enumerate(tab.page.evaluate(CELLS)):
                if kind == "code":
                    tab.run(index)
            meter.report(f"{name}, failed cells {tab.page.evaluate(ERRORS)}")
        time.sleep(IDLE_SECONDS)
        meter.report(f"{IDLE_SECONDS} s idle")
        meter.stopping.set()
        meter.join()
        browser.close()


if __name__ == "__main__":
    main()
