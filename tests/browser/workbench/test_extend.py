"""A view that a lesson's cell adds, in the live pane."""

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook
from playwright.sync_api import expect

from natslab.course.authoring.outputs import KERNEL_METADATA
from tests.browser.reader import PANE
from tests.extend.examples import VIEW

pytestmark = [pytest.mark.browser, pytest.mark.usefixtures("own_page")]

ADDED = VIEW.replace('"subjects"', '"top-subjects"')
CELLS = [
    "%load_ext natslab\n%natslab up",
    ADDED,
    "%nats pub '<b>orders</b>' hello --count 2",
    "%natslab picture top-subjects",
    ADDED.replace("Busiest subjects", "Renamed").replace("+ messages", "+ 10 * messages"),
]


def test_pane_shows_lists_replays_and_redefines_an_added_view(notebook, jupyter):
    cells = [new_code_cell(source) for source in CELLS]
    nbformat.write(new_notebook(cells=cells, metadata=KERNEL_METADATA), jupyter.docs / "71-added.ipynb")
    lesson = notebook("71-added.ipynb")
    pane = lesson.page.locator(PANE)
    row, option = pane.locator("[data-key^='row/']").first, pane.locator("option[value=top-subjects]")
    lesson.run(0)
    expect(pane).to_contain_text("'top-subjects'")  # it is not defined yet
    lesson.run(1)
    expect(pane.locator(".nl")).to_have_attribute("data-view", "top-subjects")
    expect(option).to_have_text("Busiest subjects")
    lesson.run(2)
    expect(row).to_contain_text("<b>orders</b>2,")
    lesson.run(3)
    lesson.cell(3).get_by_role("button", name="Replay").click()
    expect(pane).to_contain_text("Step 1 of")
    lesson.run(4)
    expect(row).to_contain_text("<b>orders</b>20,")
    expect(option).to_have_text("Renamed")
    assert lesson.faults == []


def test_a_command_is_no_longer_underlined_once_a_cell_has_added_it(notebook):
    definition = "from natslab import extend\nextend.command('greet')(lambda context: 'Hello.')"
    lesson = notebook("added-command.ipynb", ["%load_ext natslab", definition, "%natslab greet"])
    lesson.run(0)
    expect(lesson.cell(2).locator(".cm-nats-wrong")).to_have_text("greet")
    lesson.run(1)
    expect(lesson.cell(2).locator(".cm-nats-wrong")).to_have_count(0)
