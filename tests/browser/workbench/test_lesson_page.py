"""A learner's lesson: labels, predictions without a kernel, and one Shift+Enter for each experiment."""

import shutil

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_notebook
from playwright.sync_api import expect

from natslab.authoring.outputs import KERNEL_METADATA
from natslab.learning import editions, progress
from tests.browser.workbench.test_access import AXE, serious_violations

CONTENT = "window.jupyterapp.shell.currentWidget.content"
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


def test_reader_predicts_first_and_runs_each_experiment_with_one_key(folder, notebook):
    lesson = notebook(f"{folder.name}/00-page.ipynb")
    page, cell = lesson.page, lesson.cell

    def wait_until_selected(index):
        page.wait_for_function(f"i => document.activeElement === {CONTENT}.widgets[i].node", arg=index)

    def has_run(index):
        return page.evaluate(f"i => {CONTENT}.widgets[i].model.executionCount !== null", index)

    expect(page.locator(".natslab-label:visible")).to_have_count(6)
    expect(page.locator(".jp-InputPlaceholder:visible")).to_have_count(0)
    expect(cell(1).locator("code")).to_have_text("<b>")
    expect(cell(4)).not_to_contain_text("Spoiler")
    cell(4).locator(".natslab-source").press("Enter")
    expect(cell(4)).to_contain_text("Spoiler")

    five = cell(1).locator(".natslab-prediction [data-say='5']")
    five.click()  # natslab is not loaded yet
    expect(five).to_have_attribute("aria-pressed", "true")
    page.add_script_tag(path=str(AXE))
    assert serious_violations(page, ".natslab-label") == []
    lesson.run(0)
    cell(2).locator(".cm-content").click()
    page.keyboard.press("Shift+Enter")
    expect(cell(4)).to_contain_text("✓")
    expect(five).to_be_disabled()
    expect(cell(2).locator(".cm-content")).to_be_in_viewport()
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
    expect(cell(7).locator(".nl-right")).to_be_visible()
    assert [(r.id, r.said) for r in progress.read_records(folder)] == [("copies", "5"), ("typed", "42")]
    page.keyboard.type("1/0")
    page.keyboard.press("Shift+Enter")
    expect(cell(8)).to_contain_text("ZeroDivisionError")
    wait_until_selected(8)

    lesson.run(1)  # asks again
    expect(five).to_have_attribute("aria-pressed", "false")
    assert not has_run(9)
    assert lesson.faults == []
