"""Snippets in a browser: the scratch notebook's pane, Replay in a cell, and Why? on a message."""

import pytest
from playwright.sync_api import expect

from tests.browser.reader import PANE

SLOW = 60_000  # milliseconds, for what starts a kernel or a program
NAK = """%%natslab snippet --wait 60s
await js.add_stream(name="JOBS", subjects=["jobs"])
await js.publish("jobs", b"<b>one</b>")
jobs = await js.pull_subscribe("jobs", "worker")
for _ in 1, 2: await (await jobs.fetch())[0].nak()"""


def test_the_scratch_notebooks_pane_follows_the_last_cell(notebook):
    opened = notebook("before-scratch.ipynb", [""])
    page, stage = opened.page, opened.page.locator(f"{PANE} .nl")
    opened.command("natslab:new-lab")
    cells = page.locator(".jp-NotebookPanel", has_text="Paste any").locator(".jp-Cell")
    expect(stage).to_have_attribute("data-view", "flow", timeout=SLOW)
    page.keyboard.press("Shift+Enter")
    expect(cells.nth(1).locator(".natslab-strip p")).to_have_text("Flow", timeout=SLOW)
    expect(cells.nth(1).locator(".nl-answer")).to_contain_text("orders.new")
    page.keyboard.press("Shift+Enter")
    stream = stage.locator("[data-key='stream/JOBS/name']")
    stream.click()
    expect(stage).to_have_attribute("data-view", "stream")
    page.locator(PANE).get_by_role("button", name="Back").click()
    expect(stage).to_have_attribute("data-view", "flow")
    stream.click()
    expect(stage).to_have_attribute("data-view", "stream")

    stage.locator("[aria-label^='Message 1']").first.click()
    stage.get_by_role("menuitem", name="Why?").click()
    expect(stage.locator(".nl-fate")).to_contain_text("hello")

    cells.nth(1).get_by_role("button", name="Show this step").click()
    expect(stage).to_have_attribute("data-view", "routing")
    expect(stage).to_have_attribute("data-mode", "paused")
    expect(stage).to_contain_text("dropped")

    cells.nth(3).locator(".cm-content").fill("%js consumer add JOBS c --pull --defaults")
    page.keyboard.press("Shift+Enter")
    expect(stage).to_have_attribute("data-view", "flow")
    expect(stage).to_have_attribute("data-mode", "live")
    page.evaluate("() => jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    page.evaluate("() => jupyterapp.shell.currentWidget.dispose()")


@pytest.mark.gate
def test_a_snippets_view_replays_its_own_run_and_tells_why(notebook):
    opened = notebook("snippet.ipynb", ["%load_ext natslab", NAK, "%nats pub jobs later -J"])
    for index in range(3):
        opened.run(index)
    stage = opened.cell(1).locator(".nl-in-cell")
    stage.locator("[data-key^='col/JOBS/2']").first.click()
    stage.get_by_role("dialog").get_by_role("button", name="Why?").click()
    expect(stage.locator(".nl-fate")).to_contain_text("later")
    opened.page.keyboard.press("Escape")

    stage.get_by_role("button", name="Replay").click()
    stage.get_by_role("list", name="Steps").get_by_role("button").last.click()
    expect(stage).to_contain_text("1 message stored")
    stage.locator("[data-key^='col/JOBS/1']").first.click()
    stage.get_by_role("button", name="Why?").click()  # also while it is paused
    steps = stage.locator(".nl-fate li")
    expect(steps.first).to_contain_text("<b>one</b>")
    steps.filter(has_text="stored").get_by_role("button").click()
    expect(stage.locator(".nl-picture")).not_to_contain_text("worker")
    expect(stage.get_by_role("list", name="Steps")).to_be_hidden()


def test_a_subscriber_in_the_background_shows_what_another_cell_sends(notebook):
    listener = "%%natslab snippet\nnats sub news --count 1"
    opened = notebook("background.ipynb", ["%load_ext natslab", listener, "%nats pub news hello"])
    for index in range(3):
        opened.run(index)
    expect(opened.cell(1).locator("pre", has_text="hello")).to_be_visible(timeout=SLOW)
    expect(opened.cell(1)).to_contain_text("code 0")


def test_a_snippet_without_remarks_shows_the_flow_view_whose_parts_dock(notebook):
    snippet = '%%natslab snippet --wait 60s\nfor name in "AB": await js.add_stream(name=name)'
    opened = notebook("parts.ipynb", ["%load_ext natslab", snippet, "%natslab view flow --dock right"])
    for index in range(3):
        opened.run(index)
    for host, name in (opened.page.locator(".natslab-docked"), "A"), (opened.cell(1), "B"):
        host.locator(".nl[data-view=flow] .nl-picture text", has_text=f"stream {name}").click()
        expect(opened.page.get_by_role("tab", name=f"{name} · parts")).to_be_visible()
        expect(host.get_by_role("dialog")).to_have_count(0)


def test_a_click_on_a_dot_in_a_recording_tells_why(notebook):
    record = "%load_ext natslab\n%natslab up\n%nats sub a.*\n%nats pub a.b.c lost\n%natslab save why.tape"
    opened = notebook("recorded.ipynb", [record, "%natslab down\n%natslab open why.tape"])
    for index in range(2):
        opened.run(index)
    stage = opened.cell(1).locator(".nl").first
    expect(dot := stage.locator(".nl-flights circle").first).to_be_visible()
    dot.click(force=True)
    expect(stage.locator(".nl-fate")).to_contain_text("a.*")
