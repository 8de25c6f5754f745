"""A lesson goes on after a broken connection or a mistyped value, and loses none of the learner's edits."""

import shutil

import nbformat
import pytest
from nbformat.v4 import new_code_cell, new_markdown_cell, new_notebook
from playwright.sync_api import expect

from natslab.course.authoring.outputs import KERNEL_METADATA
from natslab.course.lessons import editions

PANEL = "[...jupyterapp.shell.widgets('main')].find(widget => widget.context)"
KERNEL = f"{PANEL}.sessionContext.session.kernel"
QUESTION = "**What if** the word is `one`, `two` or any other?\n\n```diff\n- # one\n+ # ___\n```"
EXPERIMENT = "print('experiment')  # one"
SLOW = """import asyncio, os
print("started")
while not os.path.exists("go"): await asyncio.sleep(0.05)
print("ended")"""


@pytest.fixture
def folder(jupyter):
    path = jupyter.docs / "recovery"
    path.mkdir()
    yield path
    shutil.rmtree(path)


@pytest.fixture
def lesson(folder, notebook):
    cells = [
        new_code_cell("%load_ext natslab\n%natslab rewind off", id="00-load"),
        new_code_cell(EXPERIMENT, id="00-experiment"),
        new_code_cell("%%natslab proves It ran.\nassert True", id="00-proof"),
        new_markdown_cell(QUESTION, id="00-question", metadata={"tags": ["what-if"]}),
        new_code_cell(SLOW, id="00-slow"),
        new_markdown_cell("The end.", id="00-end"),
    ]
    edition = editions.learner_edition(new_notebook(cells=cells, metadata=KERNEL_METADATA))
    nbformat.write(edition, folder / "00-recovery.ipynb")
    opened = notebook(f"{folder.name}/00-recovery.ipynb")
    opened.run(0)
    return opened


def step(lesson, index):
    lesson.cell(index).locator(".cm-content").click()
    lesson.page.keyboard.press("Shift+Enter")


def enter_value(lesson, value):
    field = lesson.cell(1).locator(".natslab-what-if input")
    field.fill(value)
    field.press("Enter")


def drop_requests(page):
    page.wait_for_function(
        f"() => {KERNEL}.connectionStatus === 'connected' && !{KERNEL}._pendingMessages.length"
    )
    page.evaluate(f"() => {{ {KERNEL}._ws.send = () => undefined }}")


def break_connection(page, then=""):
    """Close the kernel's WebSocket, and run the script `then` as soon as JupyterLab has noticed."""
    page.evaluate(f"""async () => {{
      const socket = {KERNEL}._ws;
      await new Promise(resolve => {{ socket.addEventListener('close', resolve); socket.close(4000); }});
      {then}
    }}""")


@pytest.mark.gate
def test_lesson_goes_on_after_a_lost_connection(lesson, folder):
    page, notes = lesson.page, lesson.page.locator(".natslab-connection")
    experiment, proof, slow = (lesson.cell(i).locator(".jp-OutputArea") for i in (1, 2, 4))

    # A lost request takes its proof along, but not a step that was requested later.
    drop_requests(page)
    step(lesson, 1)
    expect(lesson.cell(1).locator(".jp-InputPrompt")).to_contain_text("*")
    break_connection(
        page, f"{PANEL}.content.activeCellIndex = 4; jupyterapp.commands.execute('natslab:run-step')"
    )
    expect(slow).to_contain_text("started")
    expect(lesson.cell(1).locator(".natslab-connection")).to_be_visible()
    expect(lesson.cell(1).locator(".jp-InputPrompt")).not_to_contain_text("*")
    expect(proof).to_be_empty()

    # A cell that the kernel is still running keeps its output, even if JupyterLab gives up reconnecting.
    page.evaluate(f"{KERNEL}._reconnectAttempt = {KERNEL}._reconnectLimit")
    break_connection(page)
    page.wait_for_function(f"() => {KERNEL}.connectionStatus === 'connected'")
    (folder / "go").touch()
    expect(slow).to_contain_text("ended")
    expect(notes).to_have_count(1)

    step(lesson, 1)
    expect(proof).to_contain_text("✓")
    expect(notes).to_have_count(0)

    # The controls of what-if questions recover too.
    page.wait_for_function(f"() => {PANEL}.content.widgets[2].model.executionCount")
    drop_requests(page)
    enter_value(lesson, "two")
    break_connection(page)
    enter_value(lesson, "one")
    expect(experiment).to_contain_text("experiment")
    expect(notes).to_have_count(0)
    assert lesson.faults == []


@pytest.mark.gate
def test_field_replaces_its_whole_value_and_every_edit_comes_back(lesson):
    code = lesson.cell(1).locator(".cm-content")
    step(lesson, 1)
    for value in ("orders eu", "a,b)", "two"):
        enter_value(lesson, value)
        expect(code).to_have_text(EXPERIMENT.replace("one", value))
        expect(lesson.cell(1).locator("input")).to_have_value(value)

    restore, bring_back = lesson.cell(1).locator(".natslab-link").all()
    for edit in "1", "2", "3":
        code.fill(edit)
        restore.click()
        expect(code).to_have_text(EXPERIMENT)
    for edit in "3", "2", "1", "3":
        bring_back.click()
        expect(code).to_have_text(edit)
    assert lesson.faults == []
