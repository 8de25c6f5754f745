"""`make pictures`: run the lessons, store their outputs, and regenerate the book and the docs' images.

Pictures differ from run to run and fill the repository's history, so a lesson is written only if an output
that the tests compare has changed, or if an argument names it (`24`) or a view that it shows (`raft`).
A picture that is not named is kept, unless the code up to its cell differs from the last commit.
A view's name also selects its images in docs/views.md, and `views` selects all of those.
"""

from __future__ import annotations

import copy
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import nbformat
from nbval.plugin import coalesce_streams
from playwright.sync_api import Browser, sync_playwright

from natslab.commands.doctor import find_chromium
from natslab.course.authoring.masks import Masks, open_masks
from natslab.course.authoring.outputs import run_lesson, write_notebook
from natslab.course.book.files import read_illustrated, write_book
from natslab.course.lessons.lessons import shipped
from tests import manual
from tests.browser.animation import animation
from tests.browser.jupyter import FLAGS, LESSONS, PANE_KEY, close_notebook, open_notebook, running
from tests.browser.playground.tab import SLOW, visit
from tests.kit.checkout import ROOT
from tests.kit.sample_programs import documented_exploration

BOOK = ROOT / "notebooks"
IMAGES = manual.VIEWS.parent / "images"


def store(path: Path, wanted: list[str]) -> bool:
    """Run a lesson; if it has changed, or is `wanted` by name or view, write it and return True."""
    stored = read_stored(path)
    with open_masks() as masks:
        notebook = run_lesson(path, env=masks.environment)
        cells = zip(notebook.cells, stored.cells, strict=True)
        if (
            not wanted
            and notebook.metadata == stored.metadata
            and len(pictures(notebook.cells)) == len(pictures(stored.cells))
            and all(is_same(*pair, masks) for pair in cells)
        ):
            return False
    if not path.name.startswith(tuple(wanted)):
        keep_pictures(notebook, stored, read_committed(path), redrawn=wanted)
    write_notebook(path, notebook)
    return True


def read_stored(path: Path):
    """Return a lesson with the pictures that the book has for it."""
    return nbformat.reads(json.dumps(read_illustrated(path, BOOK)), 4)


def read_committed(path: Path):
    """Return the lesson as of the last commit, or an empty one. Its file does not show what was edited."""
    shown = subprocess.run(["git", "show", f"HEAD:./{path.name}"], cwd=path.parent, capture_output=True)
    return nbformat.v4.new_notebook() if shown.returncode else nbformat.reads(shown.stdout.decode(), 4)


def keep_pictures(notebook, stored, committed, redrawn: list[str]) -> None:
    """Put the stored pictures into `notebook`, up to its first edited code cell, except `redrawn` views."""
    code = ([c for c in book.cells if c.cell_type == "code"] for book in (notebook, stored, committed))
    for cell, stored_cell, committed_cell in zip(*code, strict=False):
        if cell.source != committed_cell.source:
            return
        for new, old in zip(pictures([cell]), pictures([stored_cell]), strict=False):
            if view_of(new) == view_of(old) and view_of(new) not in redrawn:
                new.update({mime: old[mime] for mime in ("text/plain", "image/svg+xml")})


def pictures(cells) -> list[dict[str, str]]:
    """Return the MIME bundles of the cells' outputs that are pictures of views."""
    bundles = (output.get("data", {}) for cell in cells for output in cell.get("outputs", []))
    return [data for data in bundles if f'data-view="{view_of(data)}"' in data.get("image/svg+xml", "")]


def view_of(picture: dict[str, str]) -> str:
    return picture.get("text/plain", "").partition("]")[0][1:]


def is_same(cell, stored, masks: Masks) -> bool:
    """Return whether two cells have the same id and metadata, and outputs that are equal for nbval."""
    if (cell.id, cell.metadata) != (stored.id, stored.metadata):
        return False
    if (cell.get("execution_count") is None) != (stored.get("execution_count") is None):
        return False  # nbval compares nothing in a cell that has never run
    new, old = (coalesce_streams(copy.deepcopy(c.get("outputs", []))) for c in (cell, stored))
    if "nbval-ignore-output" in cell.metadata.get("tags", []) or "NBVAL_IGNORE" in cell.source:
        return bool(new) == bool(old)
    new, old = map(comparable, masks.mask_outputs(cell, new, old))
    return new == old


def comparable(outputs) -> list:
    """Return the contents of the outputs, with the streams last, because their position varies."""
    ordered = sorted(outputs, key=lambda output: output.get("name", ""))
    return [[output.get(key) for key in ("name", "text", "data", "ename", "evalue")] for output in ordered]


SCREENSHOT = [
    "%load_ext natslab\n%natslab up\n"
    "%nats sub orders.eu.* --queue workers --as w1 -q\n%nats sub orders.eu.* --queue workers --as w2 -q\n"
    "%nats sub orders.> --as audit -q\n%nats sub orders.us.* --as us-desk -q",
    "%natslab view routing",
    "%nats pub orders.eu.new 'order 7' --as shop",
]


def screenshot(browser: Browser, target: Path) -> None:
    """Save a screenshot of the routing view in JupyterLab to `target`."""
    with tempfile.TemporaryDirectory() as folder, running(Path(folder), lessons=None) as jupyter:
        jupyter.put("orders.ipynb", SCREENSHOT)
        notebook = open_notebook(browser, jupyter, "orders.ipynb", width=1240, height=1600, scale=1.5)
        notebook.run(0)
        notebook.run_in_detail(1)
        notebook.run(2)
        stage = notebook.page.locator(".natslab.nl")
        stage.wait_for()
        stage.scroll_into_view_if_needed()
        notebook.page.wait_for_function(
            "() => document.querySelector(\".natslab [data-key='sentence']\")?.textContent.includes('eu.new')"
        )
        notebook.page.wait_for_timeout(1500)  # let the animation finish
        target.parent.mkdir(exist_ok=True)
        stage.screenshot(path=target)
        close_notebook(notebook)


WORKBENCH = [
    "%load_ext natslab\n%natslab up --servers 3",
    "%js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults -q\n"
    "%js consumer add ORDERS billing --pull --ack explicit --defaults -q\n"
    "%js kv add CONFIG --replicas 3 -q\n%nats sub 'orders.eu.>' --as audit -q",
    "%natslab view raft ORDERS --dock right",
    '%nats pub orders.eu.new "order {{Count}}" -J --count 12 --as shop -q',
    "%natslab cut --isolate leader(ORDERS)",
]


def workbench(browser: Browser, target: Path) -> None:
    """Save a screenshot of JupyterLab with the panel and a docked view to `target`."""
    with tempfile.TemporaryDirectory() as folder, running(Path(folder), lessons=None) as jupyter:
        jupyter.put("cluster.ipynb", WORKBENCH)
        notebook = open_notebook(browser, jupyter, "cluster.ipynb", width=1560, scale=1.25)
        notebook.page.set_viewport_size({"width": 1560, "height": 1060})
        notebook.command("natslab:open")
        for i in range(len(WORKBENCH)):
            notebook.run(i)
        view = notebook.page.locator(".natslab-docked")
        view.get_by_text("stale leader").first.wait_for()
        notebook.page.keyboard.press("l")  # go live, to skip the slow-motion replay
        notebook.page.wait_for_timeout(2500)  # let the animation finish
        target.parent.mkdir(exist_ok=True)
        notebook.page.screenshot(path=target)
        close_notebook(notebook)


def playground(browser: Browser, target: Path) -> None:
    """Save a screenshot of the playground's level 3, after a packer was killed, to `target`."""
    with (
        tempfile.TemporaryDirectory() as folder,
        running(Path(folder)) as jupyter,
        visit(browser, jupyter, "lab?reset&natslab-playground=3", (1200, 740)) as tab,
    ):
        page = tab.page
        page.get_by_role("button", name="after the work").click(timeout=SLOW)
        page.wait_for_timeout(8300)  # the stream fills, and packer-2 is in the middle of an order
        page.get_by_role("button", name="Kill packer-2").click()
        page.locator(".pg-goal[data-met]", has_text="Kill").wait_for()
        tab.root.screenshot(path=target)


#: The images of docs/quick-start.md: each one's first and last cell, its view, and its height in pixels.
QUICK_START = {
    "send": (0, 1, "flow", 430),
    "why": (2, 2, "routing", 360),
    "stream": (3, 4, "flow", 570),
    "kill": (5, 6, "raft", 560),
}


def quick_start(browser: Browser, target: Path) -> None:
    """Run the quick start with Shift+Enter, and save a screenshot of each step, named after `target`."""
    cells = [cell.strip() for cell in manual.blocks(ROOT / "docs/quick-start.md")]
    with tempfile.TemporaryDirectory() as folder, running(Path(folder)) as jupyter:
        jupyter.put("first.ipynb", [""])
        notebook = open_notebook(browser, jupyter, "first.ipynb", width=1240, height=700)
        page = notebook.page
        page.evaluate(f"{PANE_KEY} = ''")
        for name, (first, last, view, height) in QUICK_START.items():
            for i in range(first, last + 1):
                notebook.cell(i).locator(".cm-content").click()
                page.keyboard.insert_text(cells[i])
                page.keyboard.press("Shift+Enter")
                notebook.cell(i).locator(".jp-InputPrompt", has_text=f"[{i + 1}]").wait_for(timeout=SLOW)
            page.locator(f".natslab-pane .nl[data-view={view}]").wait_for(timeout=SLOW)
            page.wait_for_timeout(8000)  # let the animation finish
            notebook.cell(first).evaluate("cell => cell.scrollIntoView()")
            page.mouse.move(0, 0)
            page.wait_for_timeout(500)
            area = page.locator("#jp-main-dock-panel").bounding_box() | {"height": height}
            page.screenshot(path=target.with_name(target.name.replace("*", name)), clip=area)
        close_notebook(notebook)


def views(images: list[tuple[Path, list[str]]]) -> None:
    """Regenerate these images of docs/views.md from their cells."""
    with tempfile.TemporaryDirectory() as folder:
        for path, svg in manual.stills(images, Path(folder)).items():
            path.write_text(svg, encoding="utf-8")
            print(path.relative_to(manual.ROOT))


def fault_diagram() -> None:
    """Regenerate the sequence diagram of docs/test-your-application.md."""
    with tempfile.TemporaryDirectory() as folder:
        diagram = documented_exploration(Path(folder)).failures[0].recording.view("sequence")
        (IMAGES / "sequence-fault.svg").write_text(diagram.svg(patterns=False), "utf-8")


def take_screenshots(wanted: list[str]) -> int:
    """Regenerate the named images of JupyterLab, or all if `wanted` is empty. Return the exit code."""
    images = {
        screenshot: "routing.png",
        workbench: "workbench.png",
        animation: "playground.gif",
        playground: "playground.png",
        quick_start: "quick-start-*.png",
    }
    chosen = [take for take in images if not wanted or take.__name__ in wanted]
    if not chosen:
        return 0
    program = find_chromium()
    if program is None:
        print("The screenshots need Chromium. Install it, or set NATSLAB_CHROMIUM.", file=sys.stderr)
        return 1
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS)
        for take in chosen:
            take(browser, IMAGES / images[take])
            print(f"docs/images/{images[take]}")
        browser.close()
    return 0


def main() -> int:
    """Regenerate everything, or the lessons and images named in the arguments. Return the exit code."""
    wanted = sys.argv[1:]
    for path in sorted(LESSONS.glob("*.ipynb")):
        shown = set(map(view_of, pictures(read_stored(path).cells)))
        if not wanted or any(path.name.startswith(word) or word in shown for word in wanted):
            print(path.name, "written" if store(path, wanted) else "unchanged")
    write_book(shipped(), BOOK)
    if not wanted or "views" in wanted:
        views([*manual.pictures()])
        fault_diagram()
    elif images := [image for image in manual.pictures() if image[0].stem.partition("-")[0] in wanted]:
        views(images)
    return take_screenshots(wanted)


if __name__ == "__main__":
    sys.exit(main())
