"""`make pictures`: run the lessons, store their outputs with PNG images, and regenerate the docs' images.

Code hosts show a notebook without a kernel, and not all of them render SVG, so each SVG also gets a PNG.
Pictures differ from run to run and fill the repository's history, so a lesson is written only if an output
that the tests compare has changed, or if an argument names it (`24`) or a view that it shows (`raft`).
A view's name also selects its images in docs/views.md, and `views` selects all of those.
"""

from __future__ import annotations

import base64
import io
import re
import sys
import tempfile
from collections import defaultdict
from pathlib import Path

import nbformat
from PIL import Image
from playwright.sync_api import Browser, sync_playwright

from natslab.authoring.outputs import run_lesson
from natslab.commands.doctor import find_chromium
from tests import manual
from tests.browser.jupyter import FLAGS, LESSONS, close_notebook, open_notebook, running
from tests.browser.reader import read, reading
from tests.programs.samples import documented_exploration

IMAGES = manual.VIEWS.parent / "images"
SANITIZE_RULES = re.findall(r"(?m)^regex: (.*)\nreplace: (.*)", (LESSONS / "sanitize.cfg").read_text("utf-8"))
SCALE = 1.5  # PNG pixels per SVG pixel


def still(browser: Browser, svg: str) -> str:
    """Render the SVG and return it as a base64-encoded PNG."""
    page = browser.new_page(viewport={"width": 900, "height": 600}, device_scale_factor=SCALE)
    page.set_content(f"<body style='margin:0'>{svg}</body>")
    data = page.locator("svg").first.screenshot(type="png")
    page.close()
    return base64.b64encode(data).decode()


def store(browser: Browser, path: Path, always: bool) -> bool:
    """Run one lesson; if it has changed, or `always`, write it back with PNGs and return True."""
    stored, notebook = nbformat.read(path, 4), run_lesson(path)
    pngs = {data["image/svg+xml"]: data.get("image/png") for data in pictures(stored)}
    if not always and all(pngs.values()) and comparable(notebook) == comparable(stored):
        return False
    for data in pictures(notebook):
        data["image/png"] = pngs.get(data["image/svg+xml"]) or still(browser, data["image/svg+xml"])
    nbformat.write(notebook, path)
    return True


def pictures(notebook) -> list[dict[str, str]]:
    """Return the MIME bundles of the outputs that have an SVG."""
    bundles = (output.get("data", {}) for cell in notebook.cells for output in cell.get("outputs", []))
    return [data for data in bundles if "image/svg+xml" in data]


def comparable(notebook) -> list:
    """Return the notebook's metadata and cells, with only what nbval compares of their outputs."""
    cells = []
    for cell in notebook.cells:
        texts = defaultdict(str)  # a stream arrives in arbitrary pieces
        ignored = "nbval-ignore-output" in cell.metadata.get("tags", []) or "NBVAL_IGNORE" in cell.source
        for number, output in enumerate(o for o in cell.get("outputs", []) if o.output_type != "stream"):
            data = output.get("data") or {"error": f"{output.get('ename')}: {output.get('evalue')}"}
            texts.update({(number, kind): str(text) for kind, text in data.items() if kind != "image/png"})
        for output in cell.get("outputs", []):
            if output.output_type == "stream":
                texts[output.name] += output.text
        for key in texts:
            for pattern, replacement in SANITIZE_RULES:
                texts[key] = re.sub(pattern, replacement, texts[key])
        cells.append((cell.id, cell.metadata, bool(texts) if ignored else texts))
    return [notebook.metadata, *cells]


SCREENSHOT = [
    "%load_ext natslab\n%natslab up\n"
    "%nats sub orders.eu.* --queue workers --as w1 -q\n%nats sub orders.eu.* --queue workers --as w2 -q\n"
    "%nats sub orders.eu.* --queue workers --as w3 -q\n%nats sub orders.> --as audit -q\n"
    "%nats sub orders.*.new --as billing -q\n%nats sub orders.us.* --as us-desk -q\n"
    "%nats sub orders.eu.paid --as eu-desk -q\n"
    "%nats pub orders.us.paid 'order 1' --as web -q",
    "%natslab view routing",
    "%nats pub orders.eu.new 'order 7' --as shop",
]


def screenshot(browser: Browser, target: Path) -> None:
    """Save a screenshot of the routing view in JupyterLab to `target`."""
    with tempfile.TemporaryDirectory() as folder, running(Path(folder), lessons=None) as jupyter:
        jupyter.put("orders.ipynb", SCREENSHOT)
        notebook = open_notebook(browser, jupyter, "orders.ipynb", width=1240, scale=1.5)
        for i in range(len(SCREENSHOT)):
            notebook.run(i)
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
        view.locator("[data-key='sentence']", has_text="Two servers claim").wait_for()
        notebook.page.keyboard.press("l")  # go live, to skip the slow-motion replay
        notebook.page.wait_for_timeout(2500)  # let the animation finish
        target.parent.mkdir(exist_ok=True)
        notebook.page.screenshot(path=target)
        close_notebook(notebook)


def animation(browser: Browser, target: Path) -> None:
    """Save a GIF of the RAFT lesson, in whose pane a failover is replayed."""
    frames: list[tuple[Image.Image, int]] = []  # each with its milliseconds

    def capture(milliseconds: int) -> None:
        frames.append((Image.open(io.BytesIO(page.screenshot())).convert("RGB"), milliseconds))

    with (
        tempfile.TemporaryDirectory() as folder,
        running(Path(folder)) as jupyter,
        reading(browser, jupyter, "24-raft-and-replicas.ipynb", (1200, 700)) as lesson,
    ):
        page = lesson.page
        next(cell for cell in read(page) if "%natslab kill" in cell["source"])
        page.locator(".natslab-strip-replay:visible").last.click()
        page.get_by_text("Step 1 of").wait_for()
        for step in page.locator(".nl-steps li button").all():
            step.dispatch_event("click")
            for _ in range(5):
                capture(100)
            page.wait_for_timeout(1000)  # let the animation finish
            capture(1700)
    palette = frames[len(frames) // 2][0].quantize(128, Image.Quantize.FASTOCTREE)
    first, *later = (frame.quantize(palette=palette, dither=Image.Dither.NONE) for frame, _ in frames[5:])
    first.save(target, save_all=True, append_images=later, duration=[ms for _, ms in frames[5:]], loop=0)


def views(images: list[tuple[Path, list[str]]]) -> None:
    """Regenerate these images of docs/views.md from their cells."""
    with tempfile.TemporaryDirectory() as folder:
        for path, svg in manual.stills(images, Path(folder)).items():
            path.write_text(svg, encoding="utf-8")
            print(path.relative_to(manual.ROOT))


def fault_diagram() -> None:
    """Regenerate the README's sequence diagram."""
    with tempfile.TemporaryDirectory() as folder:
        diagram = documented_exploration(Path(folder)).failures[0].recording.view("sequence")
        (IMAGES / "sequence-fault.svg").write_text(diagram.svg(patterns=False), "utf-8")


def main() -> int:
    """Regenerate everything, or the lessons and images named in the arguments. Return the exit code."""
    program = find_chromium()
    if program is None:
        print("Install Chromium, or set NATSLAB_CHROMIUM.", file=sys.stderr)
        return 1
    wanted = sys.argv[1:]
    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=program, headless=True, args=FLAGS)
        for path in sorted(LESSONS.glob("*.ipynb")):
            shown = {data["text/plain"].partition("]")[0][1:] for data in pictures(nbformat.read(path, 4))}
            named = any(path.name.startswith(word) or word in shown for word in wanted)
            if named or not wanted:
                print(path.name, "written" if store(browser, path, always=named) else "unchanged")
        if not wanted or "screenshot" in wanted:
            screenshot(browser, IMAGES / "routing.png")
            print("docs/images/routing.png")
        if not wanted or "workbench" in wanted:
            workbench(browser, IMAGES / "workbench.png")
            print("docs/images/workbench.png")
        if not wanted or "animation" in wanted:
            animation(browser, IMAGES / "lesson.gif")
            print("docs/images/lesson.gif")
        browser.close()
    if not wanted or "views" in wanted:
        views([*manual.pictures()])
        fault_diagram()
    elif images := [image for image in manual.pictures() if image[0].stem.partition("-")[0] in wanted]:
        views(images)
    return 0


if __name__ == "__main__":
    sys.exit(main())
