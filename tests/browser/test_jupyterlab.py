"""Views in a real JupyterLab with a real server: animation, rewinding, inspection and page reloads."""

from __future__ import annotations

import contextlib
import re
from collections.abc import Callable
from typing import Any

import nbformat
import pytest
from playwright.sync_api import Page, expect

from natslab.drawing.scene import PICTURE_WIDTH
from tests.browser.jupyter import READY

pytestmark = pytest.mark.browser

SETUP = """
import asyncio, natslab
lab = natslab.Lab.up()

async def listen(name, subject, queue=""):
    client = await lab.client(name)
    async def heard(msg): pass
    await client.subscribe(subject, queue=queue, cb=heard)
    await client.sync()

async def publish(subject, *payloads, pause=0.0, headers=None):
    client = await lab.client("shop")
    for payload in payloads:
        await client.publish(subject, payload, headers=headers)
        await asyncio.sleep(pause)
    await client.sync()

lab.run_coroutine(listen("billing", "orders.>"))
lab.run_coroutine(listen("audit", "orders.*"))
"""
VIEW = "lab.view('routing')"
STAGE = ".natslab.nl"


@pytest.fixture
def routing(notebook: Callable[..., Any]) -> Any:
    """A notebook with a live routing view in its second cell, and a publish in each of the others."""
    nb = notebook(
        "live.ipynb",
        [
            SETUP,
            VIEW,
            "lab.run_coroutine(publish('orders.new', b'one'))",
            "lab.run_coroutine(publish('orders.new', *[b'x'] * 20, pause=0.05))",
            "lab.run_coroutine(publish('nobody.here', b'gone'))",
            "lab.tape.head",
            "lab.down()",
        ],
    )
    nb.run(0)
    nb.run_in_detail(1)
    expect(nb.page.locator(STAGE)).to_be_visible()
    expect(nb.page.locator(f"{STAGE} [data-key='sentence']")).to_be_visible()
    return nb


def sentence(page: Page) -> Any:
    return page.locator(f"{STAGE} [data-key='sentence']")


def test_published_message_is_animated(routing: Any) -> None:
    page = routing.page
    page.evaluate(
        """() => {
          window.seen = [];
          const look = () => {
            for (const dot of document.querySelectorAll('.natslab .nl-flights circle')) {
              const box = dot.getBoundingClientRect();
              window.seen.push(`${Math.round(box.x)},${Math.round(box.y)}`);
            }
            if (new Set(window.seen).size <= 20) requestAnimationFrame(look);
          };
          look();
        }"""
    )
    routing.run(3)
    page.wait_for_function("() => new Set(window.seen).size > 20")


@pytest.mark.gate
def test_timeline_rewinds_and_returns_to_live(routing: Any) -> None:
    page, stage = routing.page, routing.page.locator(STAGE)
    routing.run(2)
    expect(sentence(page)).to_contain_text("orders.new")
    routing.run(4)
    expect(sentence(page)).to_contain_text("nobody.here")
    stage.focus()
    page.keyboard.press("Space")
    expect(stage).to_have_attribute("data-mode", "paused")
    slider = stage.get_by_role("slider")
    for _ in range(20):
        before = slider.get_attribute("aria-valuenow")
        page.keyboard.press("ArrowLeft")
        with contextlib.suppress(AssertionError):  # a busy kernel may end its search without moving
            expect(slider).not_to_have_attribute("aria-valuenow", before, timeout=5_000)
        if "orders.new" in sentence(page).text_content():
            break
    expect(sentence(page)).to_contain_text("orders.new")
    expect(stage).to_contain_text("ago")
    page.keyboard.press("l")
    expect(stage).to_have_attribute("data-mode", "live")
    expect(sentence(page)).to_contain_text("nobody.here")


def test_all_views_of_a_lab_rewind_together(notebook: Callable[..., Any]) -> None:
    nb = notebook(
        "two.ipynb",
        [SETUP, "lab.view('routing')", "lab.view('queue')", "lab.run_coroutine(publish('orders.new', b'x'))"],
    )
    for i in range(4):
        nb.run(i)
    stages = nb.page.locator(STAGE)
    expect(stages).to_have_count(2)
    stages.nth(0).focus()
    nb.page.keyboard.press("Space")
    for i in range(2):
        expect(stages.nth(i)).to_have_attribute("data-mode", "paused")
    nb.page.keyboard.press("l")
    for i in range(2):
        expect(stages.nth(i)).to_have_attribute("data-mode", "live")


def test_hover_shows_tooltip_and_enter_opens_inspector(routing: Any) -> None:
    page, stage = routing.page, routing.page.locator(STAGE)
    routing.run(2)
    row = stage.locator("[data-key^='sub/billing/']").first
    row.hover()
    expect(stage.locator(".nl-bubble")).to_contain_text("billing")
    stage.focus()
    page.keyboard.press("ArrowDown")
    page.keyboard.press("Enter")
    inspector = stage.get_by_role("dialog", name="Inspector")
    expect(inspector).to_be_visible()
    assert (inspector.text_content() or "").strip()
    page.keyboard.press("Escape")
    expect(inspector).to_be_hidden()


def test_table_lists_the_subscriptions(routing: Any) -> None:
    page, stage = routing.page, routing.page.locator(STAGE)
    routing.run(2)
    stage.focus()
    page.keyboard.press("t")
    table = stage.locator("table")
    expect(table).to_be_visible()
    expect(table).to_contain_text("billing")
    expect(table).to_contain_text("orders.>")
    page.keyboard.press("t")
    expect(table).to_be_hidden()


@pytest.mark.gate
def test_view_follows_the_jupyterlab_theme(routing: Any) -> None:
    stage = routing.page.locator(STAGE)

    def ground() -> str:
        return str(
            stage.evaluate("e => getComputedStyle(e).getPropertyValue('--ground').trim().toUpperCase()")
        )

    routing.theme("JupyterLab Dark")
    expect(stage).to_have_class(re.compile(r"\bdark\b"))
    assert ground() == "#111111"
    routing.theme("JupyterLab Light")
    expect(stage).to_have_class(re.compile(r"\blight\b"))
    assert ground() == "#FFFFFF"


def test_view_stays_live_after_a_page_reload(routing: Any) -> None:
    page = routing.page
    routing.run(2)
    routing.command("docmanager:save")
    page.wait_for_function("() => !window.jupyterapp.shell.currentWidget.context.model.dirty")
    page.reload()
    expect(page.locator(STAGE)).to_be_visible(timeout=60_000)
    page.wait_for_function("() => window.jupyterapp?.shell?.currentWidget?.sessionContext?.session?.kernel")
    page.evaluate(READY)
    routing.run(4)
    expect(sentence(page)).to_contain_text("nobody.here")


def test_view_shows_ended_after_the_lab_stops(routing: Any) -> None:
    pill = routing.page.locator(f"{STAGE} .nl-pill")
    expect(pill).to_have_text("LIVE")
    routing.run(6)
    expect(pill).to_have_text("ENDED")


NASTY = "<img src=x onerror=window.hacked=1><script>window.hacked=2</script>\"'&"


@pytest.mark.gate
def test_views_escape_untrusted_text(notebook: Callable[..., Any]) -> None:
    subject = NASTY.replace(" ", "-")
    nb = notebook(
        "nasty.ipynb",
        [
            SETUP,
            f"nasty, subject = {NASTY!r}, {subject!r}",
            "lab.run_coroutine(listen(nasty, subject))\nlab.run_coroutine(listen('a', '>'))",
            "lab.view('routing')",
            "lab.view('queue')",
            "lab.view('requests')",
            "lab.run_coroutine(publish(subject, nasty.encode(), headers={'X': nasty}))",
            "lab.view('routing').picture()",
            "lab.view('routing').table()",
            "from IPython.display import HTML, SVG\nHTML(lab.view('routing').table().html('routing'))",
            "HTML(lab.view('routing').svg())",
        ],
    )
    for i in range(11):
        nb.run(i)
    page = nb.page
    expect(page.locator(f"{STAGE}[data-view='routing'] [data-key^='msg/']").first).to_contain_text("<img")
    for stage in page.locator(STAGE).all():
        stage.focus()
        page.keyboard.press("t")
    expect(page.locator(f"{STAGE} table").first).to_contain_text("<img")
    page.wait_for_timeout(300)
    assert page.evaluate("window.hacked") is None
    assert page.locator(f"{STAGE} img, {STAGE} script").count() == 0
    assert page.locator(".jp-OutputArea-output img[src='x']").count() == 0


def test_a_lesson_runs_and_shows_its_pictures(notebook: Callable[..., Any], jupyter) -> None:
    (jupyter.docs / "run-all").mkdir()
    lesson = nbformat.read(jupyter.docs / "00-meet-the-lab.ipynb", as_version=4)
    first_picture = next(i for i, cell in enumerate(lesson.cells) if "%natslab picture" in cell.source)
    lesson.cells.insert(first_picture, nbformat.v4.new_code_cell("%natslab view routing"))
    nbformat.write(lesson, jupyter.docs / "run-all" / "00-meet-the-lab.ipynb")
    nb = notebook("run-all/00-meet-the-lab.ipynb")
    page = nb.page
    nb.command("notebook:run-all-cells")
    page.wait_for_function(
        """() => {
          const all = window.jupyterapp.shell.currentWidget.content.widgets;
          const cells = all.filter(c => c.model.type === 'code');
          return cells.every(c => c.model.executionCount) &&
            window.jupyterapp.shell.currentWidget.sessionContext.session.kernel.status === 'idle';
        }""",
        timeout=60_000,
    )
    problems = page.evaluate(
        """() => window.jupyterapp.shell.currentWidget.content.widgets
             .filter(c => c.model.type === 'code')
             .flatMap(c => c.model.outputs.toJSON())
             .filter(o => o.output_type === 'error').map(o => o.evalue)"""
    )
    assert problems == []
    # A live view is rendered when it scrolls into view.
    page.evaluate(
        """() => {
          const { content } = window.jupyterapp.shell.currentWidget;
          const shows = cell => cell.model.sharedModel.source.startsWith('%natslab view');
          return content.scrollToItem(content.widgets.findIndex(shows)).then(() => null);
        }"""
    )
    expect(page.locator(f".jp-Notebook {STAGE} [data-key='sentence']")).to_be_visible()
    expect(page.locator(".natslab-still").first).to_be_hidden()
    errors = [line for line in nb.console if line.startswith("pageerror")]
    # anywidget reports a slow page before natslab's code has loaded; test_slow_page.py covers the recovery.
    assert [line for line in errors if "[anywidget] Failed to initialize model" not in line] == []


def test_static_image_keeps_its_size_and_scrolls_in_a_narrow_notebook(notebook: Callable[..., Any]) -> None:
    nb = notebook("still.ipynb", [SETUP, "lab.view('routing').picture()"], width=900)
    nb.run(0)
    nb.run(1)
    output = nb.cell(1).locator(".jp-OutputArea-output")
    expect(output.locator("img")).to_have_js_property("width", PICTURE_WIDTH)
    assert output.evaluate("it => (it.scrollLeft = 1000, it.scrollLeft > 0)")
    nb.page.set_viewport_size({"width": 1100, "height": 768})
    nb.page.wait_for_function("it => it.scrollWidth <= it.clientWidth", arg=output.element_handle())


def test_dollar_signs_in_a_table_are_not_typeset_as_math(notebook: Callable[..., Any]) -> None:
    subjects = "$JS.API.>, $KV.orders.>"
    table = f"from natslab.commands.common.results import Rows\nRows('', ['Allowed'], [[{subjects!r}]], {{}})"
    nb = notebook("dollars.ipynb", [table, "%%html\n<p>$x$</p>"])
    nb.run(0)
    nb.run(1)
    expect(nb.cell(1).locator("mjx-container")).to_be_visible()  # MathJax has run
    expect(nb.cell(0).locator("td")).to_have_text(subjects)
