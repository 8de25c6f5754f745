"""A blank notebook is a workbench: its first magic loads natslab, starts a server and opens the pane."""

import subprocess
import sys

import pytest
from playwright.sync_api import expect

from tests import manual
from tests.browser.jupyter import PANE_KEY
from tests.browser.reader import PANE
from tests.kit.waiting import wait_until

FIRST_CELLS = [
    "%nats sub 'orders.>' --as billing",
    "%nats pub orders.eu.new hello",
    "%%js stream\nname: ORDERS\nsubjects: [orders.>]",
    '%nats pub orders.us.new "<b>hello</b> again"',
]
SNIPPET = """%%natslab snippet --wait 60s
news = await nc.subscribe("news")
await nc.publish("news")
await news.next_msg(30)"""
SOURCES = "jupyterapp.shell.currentWidget.content.widgets.map(cell => cell.model.sharedModel.source)"
ENTER = """source => {
  const { content } = jupyterapp.shell.currentWidget;
  content.activeCellIndex = content.widgets.length - 1;
  (window.entered = content.activeCell.model).sharedModel.setSource(source);
  content.mode = 'edit';
  content.activate();
}"""
IN_CELL = ".jp-Notebook .nl[data-view=flow]"
CLOSE_PANE = "[...jupyterapp.shell.widgets('main')].find(widget => widget.lesson).close()"
IS_WHOLE = """stage => {
  const inner = stage.getBoundingClientRect();
  const outer = stage.closest('.jp-WindowedPanel-outer').getBoundingClientRect();
  return inner.top >= outer.top && inner.bottom <= outer.bottom;
}"""


@pytest.fixture
def blank(notebook, request):
    opened = notebook(getattr(request, "param", f"{request.node.originalname}.ipynb"), [""])
    opened.page.set_viewport_size({"width": 1366, "height": 768})
    opened.page.evaluate(f"{PANE_KEY} = ''")
    return opened


def enter(notebook, *sources):
    """Put each source into the last cell, press Shift+Enter, and wait until it has run."""
    for source in sources:
        notebook.page.evaluate(ENTER, source)
        expect(notebook.page.locator(".jp-Notebook .cm-content").last).to_be_focused()
        notebook.page.keyboard.press("Shift+Enter")
        notebook.page.wait_for_function("() => entered.executionCount", timeout=60_000)


def save(notebook, jupyter):
    notebook.command("docmanager:save")
    return jupyter.docs / notebook.name


@pytest.mark.gate
@pytest.mark.parametrize("blank", ["01-my-notes.ipynb"], indirect=True)  # its number makes it no lesson
def test_the_first_cells_work_and_pass_under_nbval(blank, jupyter):
    page, card, pane = (
        blank.page,
        blank.page.locator(".jp-Notebook .nl-card", has_text="billing").first,
        blank.page.locator(f"{PANE} .nl"),
    )
    enter(blank, *FIRST_CELLS[:2])
    expect(pane).to_contain_text("orders.eu.new")
    expect(page.locator(IN_CELL)).to_have_count(0)
    enter(blank, *FIRST_CELLS[2:])
    expect(pane).to_have_attribute("data-view", "flow")
    expect(pane).to_contain_text("ORDERS")
    expect(card).to_contain_text("<b>hello</b> again")
    expect(card).to_contain_text("2 messages")
    assert page.evaluate(SOURCES) == ["%load_ext natslab", *FIRST_CELLS, ""]
    enter(blank, SNIPPET)  # beside the pane, it shows a picture instead of a live view
    command = [sys.executable, "-m", "pytest", "--nbval", save(blank, jupyter)]
    done = subprocess.run(command, capture_output=True, text=True, cwd=jupyter.docs)
    assert done.returncode == 0 and "7 passed" in done.stdout, done.stdout[-3000:]

    page.evaluate(CLOSE_PANE)
    page.evaluate("jupyterapp.shell.currentWidget.sessionContext.restartKernel()")
    expect(card.get_by_role("button", name="Stop")).to_be_hidden()
    blank.run(1)
    blank.run(2)
    expect(card).to_contain_text("1 message")
    assert page.evaluate(SOURCES).count("%load_ext natslab") == 1
    expect(page.locator(".jp-StatusBar-Widget")).to_contain_text("1 server up")
    expect(page.locator(PANE)).to_have_count(0)
    expect(page.locator(IN_CELL)).to_have_count(1)
    assert blank.faults == []


@pytest.mark.gate
def test_without_the_pane_the_first_cell_has_the_view_and_passes_under_nbval(blank, jupyter):
    blank.page.set_viewport_size({"width": 1000, "height": 768})
    enter(blank, *FIRST_CELLS[:2])
    expect(blank.page.locator(IN_CELL)).to_contain_text("orders.eu.new")
    expect(blank.page.locator(PANE)).to_have_count(0)
    command = [sys.executable, "-m", "pytest", "--nbval", save(blank, jupyter)]
    done = subprocess.run(command, capture_output=True, text=True, cwd=jupyter.docs)
    assert done.returncode == 0, done.stdout[-3000:]


def test_the_pane_shows_an_election_that_a_cell_asks_for(blank):
    pane = blank.page.locator(f"{PANE} .nl")
    enter(blank, "%natslab up --servers 3", "%%js stream\nname: S\nsubjects: [s]\nnum_replicas: 3")
    expect(pane).to_have_attribute("data-view", "flow")
    enter(blank, "%nats stream cluster step-down S")
    expect(pane).to_have_attribute("data-view", "raft")


def test_a_closed_pane_stays_closed_after_a_lesson(blank, notebook):
    page = blank.page
    enter(blank, "%nats pub a b")
    expect(page.locator(PANE)).to_be_visible()
    page.evaluate(CLOSE_PANE)
    page.wait_for_function(f"() => {PANE_KEY}")
    notebook("01-publish-subscribe.ipynb")
    expect(page.locator(PANE)).to_be_visible()
    page.evaluate("jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    page.evaluate("jupyterapp.shell.currentWidget.dispose()")
    expect(page.locator(PANE)).to_have_count(0)
    assert page.evaluate(PANE_KEY)


def test_the_pane_survives_a_reload_beside_a_view_in_a_cell(blank, jupyter):
    enter(blank, FIRST_CELLS[0])
    expect(blank.page.locator(PANE)).to_contain_text("billing")
    enter(blank, "%natslab view routing")
    save(blank, jupyter)
    url = f"{jupyter.url}/lab/api/workspaces?token={jupyter.token}"
    wait_until(
        lambda: f'"restore":true,"path":"{blank.name}"' in blank.page.request.get(url).text().replace(" ", "")
    )
    blank.page.reload()
    expect(blank.page.locator(PANE)).to_contain_text("billing", timeout=60_000)


def test_other_notebooks_are_untouched(blank):
    sources = [
        "get_ipython().register_magic_function(print, 'line', 'js')",
        "%js alert(1)",
        "%%js\nwindow.ranScript = true",
        "text = '''\n%nats pub a b\n'''",
        "%%writefile a.txt\n%nats pub a b",
    ]
    enter(blank, *sources, "import sys; 'natslab' in sys.modules")
    expect(blank.cell(5).locator(".jp-OutputArea-output")).to_have_text("False")
    assert blank.page.evaluate(SOURCES)[:5] == sources and blank.page.evaluate("window.ranScript")


def test_a_subscribers_cell_counts_a_flood_and_is_replaced_or_stopped(blank, jupyter):
    card = blank.page.locator(".jp-Notebook .nl-card")
    enter(blank, "%nats sub flood --as sink")
    blank.run(1)
    enter(blank, "%nats pub flood 'm {{Count}}' --count 100000", "jobs = %natslab jobs\nlen(jobs)")
    expect(card).to_contain_text("100,000 messages")
    expect(card).to_contain_text("m 100000")
    expect(blank.cell(3).locator(".jp-OutputArea-output")).to_have_text("1")
    assert save(blank, jupyter).stat().st_size < 10_000
    card.get_by_role("button", name="Stop").click(delay=300)
    expect(card.get_by_role("button")).to_have_count(0)
    blank.run(3)
    expect(blank.cell(3).locator(".jp-OutputArea-output")).to_have_text("0")


def test_a_cell_that_no_longer_shows_its_job_says_how_to_stop_it(blank):
    enter(blank, "%nats sub a --as sink")
    blank.page.evaluate("entered.sharedModel.setSource('%nats pub a b')")
    blank.run(1)
    expect(blank.cell(1)).to_contain_text("%natslab stop 1")


@pytest.mark.gate
def test_a_view_is_whole_on_screen_after_shift_enter(blank):
    set_up = """%natslab up --servers 3
%js stream add ORDERS --subjects 'orders.>' --replicas 3 --defaults -q
%js consumer add ORDERS billing --pull --defaults -q
for _ in range(3):
    %nats sub 'orders.>' --queue packers
%nats pub orders.new x --count 9 -J -q
%js consumer next ORDERS billing --count 3 --hold -q"""
    enter(blank, set_up)
    for name in "routing", "queue", "acks", "raft":
        enter(blank, f"%natslab view {name}")
        stage = blank.page.locator(f".jp-Notebook .nl[data-view={name}]")
        expect(stage.get_by_role("button", name="Replay")).to_be_visible()
        wait_until(lambda stage=stage: stage.evaluate(IS_WHOLE))


def test_the_manuals_slider_runs_a_command_beside_its_view(blank):
    enter(blank, next(block for block in manual.blocks(manual.ROOT / "docs/python.md") if "HBox" in block))
    box = blank.page.locator(".widget-hbox")
    wait_until(lambda: box.locator(".nl:has([data-key=sentence])").evaluate(IS_WHOLE))
    box.locator(".noUi-handle").press("ArrowUp")
    expect(box.locator("[data-key=sentence]")).to_contain_text("2 messages")
    assert box.locator(".nl").bounding_box()["width"] > 0.7 * box.bounding_box()["width"]
    expect(blank.page.locator(PANE)).to_have_count(0)
