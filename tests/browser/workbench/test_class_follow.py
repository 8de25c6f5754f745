"""A live class in JupyterLab on a laptop: where a learner sees the teacher's view, and the teacher's card."""

import contextlib

import pytest
from playwright.sync_api import expect

from natslab.course.commands.class_cards import NAME_PLACEHOLDER
from tests.browser.jupyter import PANE_KEY, close_notebook, open_notebook
from tests.browser.reader import LAPTOP, PANE
from tests.kit.external_nats import go
from tests.kit.waiting import TIMEOUT

pytestmark = pytest.mark.browser

FOLLOW = "%natslab class follow"
CELL_PICTURE = ".nl-card svg[data-view]"
IS_FULL_SIZE = "selector => document.querySelector(selector)?.getScreenCTM().a >= 0.99"
COUNT_LINES = """(element, text) => {
  const nodes = document.createTreeWalker(element, NodeFilter.SHOW_TEXT), range = new Range();
  while (!nodes.nextNode().data.includes(text));
  const start = nodes.currentNode.data.indexOf(text);
  range.setStart(nodes.currentNode, start);
  range.setEnd(nodes.currentNode, start + text.length);
  return new Set([...range.getClientRects()].map(({ top }) => top)).size;
}"""


@pytest.fixture
def laptop(browser, jupyter, request):
    """Open a notebook with these cells in a folder of its own, because a class is joined for a folder."""
    with contextlib.ExitStack() as stack:

        def open_cells(*cells, width=LAPTOP[0]):
            (jupyter.docs / request.node.name).mkdir()
            jupyter.put(path := f"{request.node.name}/class.ipynb", list(cells))
            notebook = open_notebook(browser, jupyter, path, width, height=LAPTOP[1])
            stack.callback(close_notebook, notebook)
            notebook.page.set_default_timeout(TIMEOUT * 1000)
            notebook.page.evaluate(f"{PANE_KEY} = ''")
            return notebook

        yield open_cells


@pytest.fixture
def join(tmp_path, monkeypatch):
    """Open a class in this process, share the topology of three servers, and return a cell that joins."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path))
    with contextlib.ExitStack() as stack:
        card = go("natslab class open")
        stack.callback(go, "natslab class close")
        go("natslab up --servers 3")
        stack.callback(go, "natslab down")
        go("natslab class show topology")
        yield f"%load_ext natslab\n{card.line.replace(NAME_PLACEHOLDER, 'Ann')}"


def test_pane_shows_the_teachers_view_until_either_side_stops(laptop, join):
    learner = laptop(join, "%natslab up", FOLLOW, "%nats pub orders.new 1")
    page, pane = learner.page, learner.page.locator(PANE)
    stage, way_back = pane.locator(".nl"), pane.locator(".natslab-pane-shared button")

    def expect_teachers(view):
        expect(stage).to_have_attribute("data-view", view)
        expect(stage).to_contain_text("n3")
        page.wait_for_function(IS_FULL_SIZE, arg=f"{PANE} .nl-picture")
        expect(way_back).to_be_visible()
        expect(pane.get_by_role("combobox")).to_be_hidden()
        expect(page.locator(CELL_PICTURE)).to_have_count(0)

    def expect_own():
        expect(stage).to_have_attribute("data-view", "flow")
        expect(stage).not_to_contain_text("n3")
        expect(way_back).to_be_hidden()
        expect(page.locator(CELL_PICTURE)).to_have_count(0)

    learner.run(0)
    learner.run(1)
    expect_own()
    learner.run(2)
    expect_teachers("topology")
    expect(page.locator(".nl-card", has_text="never your code")).to_have_count(1)
    learner.run(3)
    go("js stream add ORDERS --subjects orders.* --replicas 3 --defaults")
    go("natslab class show raft")
    expect(stage).to_contain_text("ORDERS")
    expect_teachers("raft")  # this one is taller than the pane
    expect(pane.locator(".natslab-pane-shared")).to_contain_text("RAFT")

    way_back.click()
    expect_own()
    learner.cell(2).locator(".nl-card button").click()
    expect_teachers("raft")
    go("natslab class show off")
    expect_own()
    go("natslab class show topology")
    expect_teachers("topology")
    go("natslab kill n2")
    expect(pane.locator("[data-key=sentence]")).to_contain_text("n2")
    go("natslab class close")
    expect_own()
    assert learner.faults == []


def test_command_that_answers_in_the_pane_ends_following(laptop, join):
    learner = laptop(join, "%nats pub orders.new 1", FOLLOW, "%natslab why")
    pane = learner.page.locator(PANE)
    for index in range(3):
        learner.run(index)
    expect(pane.locator(".nl")).to_have_attribute("data-view", "topology")
    learner.run(3)
    expect(pane.locator(".nl")).to_contain_text("orders.new")
    expect(pane.locator(".natslab-pane-shared")).to_be_hidden()


def test_following_opens_the_pane_without_a_lab_and_the_cell_stands_in_for_it(laptop, join):
    learner = laptop(join, FOLLOW, "%natslab class leave")
    page, pane, picture = learner.page, learner.page.locator(PANE), learner.page.locator(CELL_PICTURE)
    learner.run(0)
    learner.run(1)
    expect(pane.locator(".nl")).to_have_attribute("data-view", "topology")
    expect(picture).to_have_count(0)

    page.locator(".lm-TabBar-tab[data-id='natslab-pane'] .lm-TabBar-tabCloseIcon").click()
    expect(picture).to_be_visible()
    learner.command("natslab:pane")
    expect(pane.locator(".nl")).to_have_attribute("data-view", "topology")
    expect(picture).to_have_count(0)

    learner.run(2)
    expect(pane.locator(".natslab-docked-sorry")).to_be_visible()
    expect(pane.locator(".nl, .natslab-pane-shared:visible")).to_have_count(0)
    assert learner.faults == []


def test_narrow_window_shows_the_teachers_view_once_and_unshrunk_in_the_cell(laptop, join):
    learner = laptop(join, FOLLOW, width=1000)
    learner.run(0)
    learner.run(1)
    expect(learner.cell(1).locator(CELL_PICTURE)).to_be_visible()
    expect(learner.page.locator(f"{PANE}, {CELL_PICTURE}")).to_have_count(1)
    learner.page.wait_for_function(IS_FULL_SIZE, arg=CELL_PICTURE)


def test_class_code_stays_on_one_line_at_any_width(laptop):
    teacher = laptop("%load_ext natslab\n%natslab class open", "%natslab class close")
    teacher.run(0)
    command = teacher.page.locator(".nl-join")
    code = command.inner_text().split()[4]
    for width in range(250, 700, 30):
        command.evaluate("(element, width) => (element.style.width = `${width}px`)", width)
        assert command.evaluate(COUNT_LINES, code) == 1
    teacher.run(1)
