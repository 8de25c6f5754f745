"""Drive the playground's own tab in a real JupyterLab."""

import contextlib
import json
import urllib.request
from dataclasses import dataclass

import psutil
from playwright.sync_api import expect

from natslab.course.lessons import progress
from tests.browser.jupyter import Jupyter, Notebook, new_page
from tests.browser.reader import LAPTOP

TAB = ".natslab-playground"
ROOT = f"{TAB}[data-phase=live] .nl-playground[data-level]"
ORDER = f"{ROOT} .nl-flights circle"  # one that is moving
SLOW = 90_000  # milliseconds, for JupyterLab, a kernel and a cluster to start


def request(jupyter, path, method="GET"):
    """Return the reply of Jupyter's REST API."""
    url = f"{jupyter.url}/api/{path}?token={jupyter.token}"
    with urllib.request.urlopen(urllib.request.Request(url, method=method)) as response:
        return json.loads(response.read() or "null")


def list_kernels(jupyter):
    """Return the ids of the playgrounds' kernels."""
    return [s["kernel"]["id"] for s in request(jupyter, "sessions") if s["type"] == "natslab-playground"]


def forget_goals(jupyter):
    """Remove the goals that earlier tests have met from the progress files."""
    # Another test may have left a folder of lessons, which the playground then uses.
    for folder in (jupyter.docs, *jupyter.docs.glob("*/"), jupyter.docs.parent / "data/natslab/playground"):
        if (path := folder / progress.FILE).is_file():
            lines = path.read_text(encoding="utf-8").splitlines(keepends=True)
            path.write_text(
                "".join(x for x in lines if f'"{progress.PLAYGROUND}"' not in x), encoding="utf-8"
            )


@dataclass
class Tab(Notebook):
    """A page with the playground's tab."""

    jupyter: Jupyter

    @property
    def root(self):
        """The playground's page, while it is live."""
        return self.page.locator(ROOT)

    def wait_for_phase(self, phase):
        self.page.locator(f"{TAB}[data-phase={phase}]").wait_for(state="attached", timeout=SLOW)

    def expect_running(self, level):
        """Wait until orders move at this level."""
        expect(self.root).to_have_attribute("data-level", str(level), timeout=SLOW)
        picture = self.root.locator(".nl-world")
        expect(picture).not_to_have_text(picture.text_content())
        self.page.wait_for_function("css => !!document.querySelector(css)", arg=ORDER)

    def open_level(self, level):
        self.root.locator(".pg-levels button").nth(level - 1).click(timeout=SLOW)
        self.expect_running(level)

    def find_processes(self):
        """Return the kernel's process, and then its descendants."""
        (kernel_id,) = list_kernels(self.jupyter)
        for process in psutil.Process().children(recursive=True):
            with contextlib.suppress(psutil.NoSuchProcess):
                if kernel_id in " ".join(process.cmdline()):
                    return [process, *process.children(recursive=True)]
        return []


@contextlib.contextmanager
def visit(browser, jupyter, path, size=LAPTOP, **options):
    """Load a path with a query, in a new page with Playwright's `options`; afterwards, end its kernels."""
    page, console = new_page(browser, *size, **options)
    forget_goals(jupyter)
    others = {kernel["id"] for kernel in request(jupyter, "kernels")}
    try:
        page.goto(f"{jupyter.url}/{path}&token={jupyter.token}", timeout=SLOW)
        yield Tab(page, "", console, jupyter)
    finally:
        print(*(line for line in console if "error" in line), sep="\n")
        page.context.close()
        for kernel_id in {kernel["id"] for kernel in request(jupyter, "kernels")} - others:
            with contextlib.suppress(OSError):  # it was already shutting down
                request(jupyter, f"kernels/{kernel_id}", "DELETE")
