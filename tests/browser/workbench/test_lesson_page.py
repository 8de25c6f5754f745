"""A learner's lesson: labels, predictions without a kernel, and one Shift+Enter for each experiment."""

import json
import shutil

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook
from playwright.sync_api import expect

from natslab.course.authoring.outputs import KERNEL_METADATA
from natslab.course.lessons import editions, progress
from tests.browser import without_pane
from tests.browser.reader import CARD, TESTED
from tests.browser.workbench.test_access import AXE, serious_violations

CONTENT = "window.jupyterapp.shell.currentWidget.content"
RECORD_REQUESTS = """() => {
  window.traffic = '';
  jupyterapp.shell.currentWidget.sessionContext.session.kernel.anyMessage.connect((_, { msg }) => {
    traffic += { execute_request: '>', execute_reply: '<' }[msg.header.msg_type] ?? '';
  });
}"""
CELLS = [
    "%load_ext natslab\nimport os, time",
    "%%natslab predict copies\nHow many `<b>` copies?\n- 1\n- 5",
    "print('line\\n' * 80)",
    "%%natslab answer copies 5\nIt was {}.",
    "%%natslab proves Spoiler.\nassert True",
    "%%natslab predict typed\nHow many?",
    "while not os.path.exists('go'): time.sleep(0.05)",
    "%%natslab answer typed 42\nIt was {}.",
    "",
    "%%natslab proves Unreached.\nassert True",
    "1",
]


@pytest.fixture
def folder(jupyter):
    path = jupyter.docs / "learner-page"
    path.mkdir()
    cells = [new_code_cell(source, id=f"00-{i}") for i, source in enumerate(CELLS)]
    edition = editions.learner_edition(new_notebook(cells=cells, metadata=KERNEL_METADATA))
    nbformat.write(edition, path / "00-page.ipynb")
    yield path
    shutil.rmtree(path)


@pytest.mark.gate
def test_reader_predicts_first_and_runs_each_experiment_with_one_key(folder, notebook):
    lesson = notebook(f"{folder.name}/00-page.ipynb")
    page, cell = lesson.page, lesson.cell

    def wait_until_selected(index):
        page.wait_for_function(f"i => document.activeElement === {CONTENT}.widgets[i].node", arg=index)

    def has_run(index):
        return page.evaluate(f"i => {CONTENT}.widgets[i].model.executionCount !== null", index)

    expect(page.locator(".natslab-label:visible")).to_have_count(2)
    expect(page.locator(".jp-InputPlaceholder:visible")).to_have_count(0)
    expect(cell(1).locator("code")).to_have_text("<b>")
    assert [cell(i).bounding_box()["height"] for i in (3, 4)] == [0, 0]
    lesson.command("natslab:show-hidden-code")
    expect(cell(4)).not_to_contain_text("Spoiler")
    cell(4).locator(".natslab-source").press("Enter")
    expect(cell(4).get_by_text("Spoiler")).to_be_visible()
    lesson.command("natslab:show-hidden-code")

    five = cell(1).locator(".natslab-prediction [data-say='5']")
    five.click()  # natslab is not loaded yet
    expect(five).to_have_attribute("aria-pressed", "true")
    page.add_script_tag(path=str(AXE))
    assert serious_violations(page, ".natslab-label") == []
    lesson.run(0)
    cell(2).locator(".cm-content").click()
    page.keyboard.press("Shift+Enter")
    expect(cell(2).locator(TESTED)).to_be_in_viewport()
    expect(five).to_be_disabled()
    assert serious_violations(page, CARD) == []
    wait_until_selected(5)
    assert not has_run(5)

    # A changed guess reaches the kernel's card.
    page.keyboard.type("7\n")
    wait_until_selected(6)
    kernel_field = cell(5).locator(".jp-OutputArea .nl-card:not([inert]) input")
    expect(kernel_field).to_have_value("7")
    cell(5).locator(".natslab-prediction input").fill("42")
    page.keyboard.press("Enter")
    expect(kernel_field).to_have_value("42")

    # The result does not interrupt a learner who is already typing in the next cell.
    page.keyboard.press("Shift+Enter")
    cell(8).locator(".cm-content").click()
    (folder / "go").touch()
    expect(cell(6).locator(".nl-right")).to_be_visible()
    assert [(r.id, r.choice) for r in progress.read_records(folder)] == [("copies", "5"), ("typed", "42")]
    page.keyboard.type("1/0")
    page.keyboard.press("Shift+Enter")
    expect(cell(8)).to_contain_text("ZeroDivisionError")
    wait_until_selected(8)

    lesson.run(1)  # asks again
    expect(five).to_have_attribute("aria-pressed", "false")
    assert not has_run(9)
    assert lesson.faults == []


def open_copy(folder, notebook, sources):
    cells = [new_code_cell(source, id=f"00-{i}") for i, source in enumerate(sources)]
    edition = editions.learner_edition(new_notebook(cells=cells, metadata=KERNEL_METADATA))
    edition["metadata"]["natslab"]["lesson"] = "00-copy.ipynb"
    nbformat.write(edition, folder / "00-copy.ipynb")
    return notebook(f"{folder.name}/00-copy.ipynb")


def test_a_card_hides_no_proof_that_was_skipped_or_is_false(folder, notebook):
    skip = "import unittest\nraise unittest.SkipTest('Not here.')\nassert True"
    proofs = [f"%%natslab proves It is so.\n{body}" for body in ("assert True", skip, "assert 1 == 2")]
    lesson = open_copy(folder, notebook, ["%load_ext natslab", *proofs, "1"])
    lesson.run(0)  # as with Ctrl+Enter
    held, skipped, false = (lesson.cell(i).locator(".jp-OutputArea pre") for i in (1, 2, 3))
    expect(false).to_be_visible()
    expect(skipped).to_be_visible()
    expect(lesson.page.locator(CARD)).to_contain_text("It is so.")
    expect(held).to_be_hidden()
    expect(held).not_to_have_css("color", skipped.evaluate("element => getComputedStyle(element).color"))
    expect(lesson.page.locator(TESTED)).to_be_hidden()


def test_one_key_takes_two_round_trips_and_the_run_button_completes_the_card_too(folder, notebook):
    lesson = open_copy(folder, notebook, [*CELLS[:2], "n = 5", *CELLS[3:5], CELLS[4], "1"])
    page, experiment = lesson.page, lesson.cell(2)
    lesson.run(0)
    page.evaluate(RECORD_REQUESTS)
    experiment.locator(".cm-content").click()
    page.keyboard.press("Shift+Enter")
    expect(page.locator(TESTED)).to_be_visible()
    assert page.evaluate("traffic").count("><") == 2

    experiment.locator(".cm-content").fill("n = 6")
    lesson.command("notebook:run-cell-and-select-next")
    expect(experiment.locator(".natslab-edited")).to_be_visible()
    expect(page.locator(CARD)).not_to_contain_text("5")
    page.wait_for_function(f"{CONTENT}.activeCellIndex === 6")


def test_ctrl_enter_keeps_a_guess_and_no_card_outlives_its_code(folder, notebook):
    lesson = open_copy(folder, notebook, [*CELLS[:2], "n = 5", *CELLS[3:5], "n = 7", CELLS[4]])
    page, code = lesson.page, lesson.cell(2).locator(".cm-content")
    lesson.cell(1).locator("[data-say='5']").click()  # natslab is not loaded yet
    lesson.run(0)
    lesson.run(2)
    expect(page.locator(f"{CARD} .nl-right")).to_be_visible()

    code.fill("n = 6")
    lesson.run(2)
    expect(page.locator(".natslab-edited")).to_be_visible()
    code.fill("n = 5")
    expect(page.locator(".natslab-edited")).to_have_count(0)

    page.evaluate(f"{CONTENT}.model.sharedModel.deleteCell(5)")
    expect(page.locator(".natslab-label").last).to_be_visible()


def test_the_proof_of_a_deleted_experiment_does_not_run_with_the_previous_one(folder, notebook):
    lesson = open_copy(folder, notebook, [CELLS[0], "n = 5", CELLS[4], "n = 7", CELLS[4], "n"])
    page = lesson.page

    def step_from_first():
        lesson.cell(1).focus()
        page.keyboard.press("Shift+Enter")

    def has_run(index):
        return page.evaluate(f"i => {CONTENT}.widgets[i].model.executionCount !== null", index)

    lesson.run(0)
    page.evaluate(f"{CONTENT}.model.sharedModel.deleteCell(3)")
    step_from_first()
    expect(lesson.cell(1).locator(TESTED)).to_be_visible()
    page.wait_for_function(f"() => {CONTENT}.activeCellIndex === 4")
    lesson.run(4)  # the kernel has had every earlier request
    assert has_run(2) and not has_run(3)


def test_pictures_have_their_own_buttons_only_without_the_pane(folder, own_page, notebook):
    (folder / without_pane.NAME).write_text(json.dumps(without_pane.build_lesson()))
    lesson = notebook(f"{folder.name}/{without_pane.NAME}")
    page, picture = lesson.page, lesson.cell(3)
    replay, buttons = lesson.cell(2).locator(".natslab-replay"), picture.locator(".nl-picture-buttons")
    count_outputs = f"() => {CONTENT}.widgets[3].model.outputs.length"
    lesson.run(0)
    expect(page.locator("#natslab-pane .nl")).to_be_visible()
    lesson.run(3)
    expect(replay).to_be_visible()
    assert page.evaluate(count_outputs) == 1

    page.evaluate("() => [...jupyterapp.shell.widgets('main')].find(widget => widget.lesson).close()")
    lesson.run(3)
    expect(buttons).to_be_visible()
    expect(replay).to_be_hidden()
    lesson.command("natslab:pane")
    expect(replay).to_be_visible()
    expect(buttons).to_be_hidden()


def test_a_title_is_not_an_edit_and_survives_restoring(folder, notebook):
    (folder / without_pane.NAME).write_text(json.dumps(without_pane.build_lesson()))
    lesson = notebook(f"{folder.name}/{without_pane.NAME}")
    page, labelled, text = lesson.page, lesson.cell(7), f"{CONTENT}.widgets[7].model.sharedModel"
    original = page.evaluate(f"{text}.getSource()")
    labelled.locator(".natslab-source").click()
    restore = labelled.locator(".natslab-link").first
    expect(labelled.locator(".cm-line").first).to_be_visible()
    expect(restore).to_be_hidden()
    page.evaluate(f"source => {text}.setSource(source)", original.replace("content", "mine"))
    expect(labelled.locator(".cm-nats-changed")).to_have_text("mine")
    restore.click()
    expect(restore).to_be_hidden()
    assert page.evaluate(f"{text}.getSource()") == original
