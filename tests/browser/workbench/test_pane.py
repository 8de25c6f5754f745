"""The live pane beside a lesson, and its replay."""

import json
import shutil

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook, new_output
from playwright.sync_api import expect

from natslab.course.authoring.outputs import KERNEL_METADATA
from tests.browser.jupyter import next_notebook
from tests.browser.reader import PANE
from tests.browser.workbench.test_access import AXE, STILL, serious_violations

pytestmark = [pytest.mark.browser, pytest.mark.usefixtures("own_page")]

CELLS = [
    new_markdown_cell("# Prices"),
    new_code_cell("%load_ext natslab\n%natslab up"),
    new_code_cell("%nats reply price 2\n%nats request price a\n%nats request price b"),
    new_code_cell("%natslab picture requests"),
    new_markdown_cell("## Servers"),
    new_code_cell("%natslab picture topology"),
    new_code_cell("%natslab down"),
]


@pytest.fixture
def path(jupyter, request):
    folder = jupyter.docs / request.node.name
    folder.mkdir()
    nbformat.write(new_notebook(cells=CELLS, metadata=KERNEL_METADATA), folder / "70-prices.ipynb")
    return f"{folder.name}/70-prices.ipynb"


@pytest.mark.gate
def test_pane_follows_the_lesson_and_replays_its_pictures(notebook, path, jupyter):
    lesson = notebook(path)
    page, pane = lesson.page, lesson.page.locator(PANE)
    stage, requests = pane.locator(".nl"), pane.locator("[data-key^='req/'][data-key$='/word']")
    image, replay = lesson.cell(3).locator("img"), lesson.cell(3).get_by_role("button", name="Replay")
    expect(pane).to_contain_text("%natslab up")
    lesson.run(1)
    expect(stage).to_have_attribute("data-view", "requests")
    lesson.run(2)
    expect(pane.locator("[data-key=sentence]")).to_contain_text("Both requests")
    expect(requests).to_have_count(1)
    pane.get_by_role("button", name="More detail").click()
    expect(requests).to_have_count(2)

    lesson.run(3)
    expect(replay).to_be_visible()
    expect(image).to_be_hidden()
    lesson.command("docmanager:save")
    (saved,) = json.loads((jupyter.docs / path).read_text())["cells"][3]["outputs"]
    assert set(saved["data"]) == {"text/plain", "image/svg+xml"}

    replay.press("Enter")
    expect(pane).to_contain_text("Step 1 of")
    expect(requests).to_have_count(1)
    page.add_script_tag(path=str(AXE))
    page.evaluate(STILL)
    assert serious_violations(page, PANE, ".natslab-strip") == []
    lesson.run(3)
    expect(stage).to_have_attribute("data-mode", "live")
    pane.get_by_role("button", name="Request price").click()
    expect(pane.locator(".nl-notice.nl-done")).to_contain_text("nats request price")

    pane.get_by_role("combobox").select_option("events")
    page.keyboard.press("Shift+Enter")
    page.wait_for_function("() => jupyterapp.shell.currentWidget.sessionContext")
    lesson.run(5)
    expect(stage).to_have_attribute("data-view", "events")
    pane.get_by_role("combobox").select_option("")
    expect(stage).to_have_attribute("data-view", "topology")

    lesson.run(6)
    replay.click()
    expect(pane).to_contain_text("Step 1 of")
    for _ in range(8):
        page.keyboard.press("ArrowRight")
    expect(pane.locator(".nl-steps li").last).to_have_attribute("aria-current", "step")
    expect(requests).to_have_count(2)  # the level is remembered, and the third request came later
    lesson.cell(3).get_by_role("button", name="Show here").click()
    expect(image).to_be_visible()
    assert "jp-mod-active" in lesson.cell(6).get_attribute("class")
    assert lesson.faults == []


def test_pictures_stay_inline_in_a_narrow_window_and_after_the_pane_was_closed(notebook, path):
    lesson = notebook(path, width=900)
    page, pane, image = lesson.page, lesson.page.locator(PANE), lesson.cell(3).locator("img")
    lesson.run(1)
    page.get_by_text("msg/s").first.wait_for(state="attached")  # the workbench has connected
    lesson.run(3)
    expect(image).to_be_visible()
    expect(pane).to_have_count(0)

    page.set_viewport_size({"width": 1400, "height": 1000})
    lesson.command("natslab:pane")
    expect(image).to_be_hidden()
    page.locator(".lm-TabBar-tab[data-id='natslab-pane'] .lm-TabBar-tabCloseIcon").click()
    expect(image).to_be_visible()
    notebook("01-publish-subscribe.ipynb")
    expect(pane).to_have_count(0)


def test_untrusted_notebook_shows_natslabs_pictures_but_no_other_svg(notebook, jupyter):
    script = '<script>top.ran = 1</script><image href="x" onerror="top.ran = 1"/>'
    foreign = f'<svg xmlns="http://www.w3.org/2000/svg" width="40" height="20">{script}</svg>'
    outputs = [
        new_output("display_data", {"image/svg+xml": svg, "text/plain": text})
        for svg, text in [(foreign.replace("<svg", '<svg class="natslab"'), "ours"), (foreign, "theirs")]
    ]
    cells = [new_code_cell("", outputs=[output]) for output in outputs]
    nbformat.write(new_notebook(cells=cells, metadata=KERNEL_METADATA), jupyter.docs / "restored.ipynb")
    restored = notebook("restored.ipynb")
    expect(restored.cell(0).locator("img")).to_have_js_property("naturalWidth", 40)
    expect(restored.cell(0)).not_to_contain_text("ours")
    expect(restored.cell(1)).to_contain_text("theirs")
    expect(restored.cell(1).locator("img")).to_have_count(0)
    assert restored.page.evaluate("window.ran") is None


def test_lesson_that_is_opened_after_a_click_in_the_pane_does_not_cover_it(notebook, path, jupyter):
    first = notebook(path)
    page, pane, other = first.page, first.page.locator(PANE), path.replace("70-", "71-")
    shutil.copy(jupyter.docs / path, jupyter.docs / other)
    pane.click(position={"x": 15, "y": 120})
    page.wait_for_function("() => jupyterapp.shell.currentWidget.id === 'natslab-pane'")
    next_notebook(first, other)
    expect(page.locator(".lm-TabBar-tab.lm-mod-current[data-id='natslab-pane']")).to_contain_text("71-prices")
    right = page.evaluate("() => jupyterapp.shell.currentWidget.node.getBoundingClientRect().right")
    assert right <= pane.bounding_box()["x"]
    assert first.faults == []
