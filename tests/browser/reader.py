"""Go through the learner's edition of a lesson in JupyterLab with Shift+Enter, as a reader does."""

import contextlib
import json

from playwright.sync_api import expect

from natslab.course.lessons.editions import learner_edition
from tests.browser.jupyter import LESSONS, close_notebook, open_notebook

LAPTOP, MONITOR = (1366, 768), (1920, 1080)
PANE = "#natslab-pane"
CARD = ".natslab-result-card"
TESTED = f"{CARD} .natslab-tested"
CELL_TIMEOUT = 600_000  # ms; some cells explore a program

ACTIVE = """() => {
  const { activeCell: { model }, activeCellIndex: index } = lesson.content;
  return { index, id: model.id, type: model.type, source: model.sharedModel.getSource() };
}"""
HAS_RUN = "index => lesson.content.widgets[index].model.executionCount"
ERRORS = """() => lesson.content.widgets.flatMap(({ model }) => {
  const mayFail = model.metadata.nbgrader?.solution || model.metadata.tags?.includes('raises-exception');
  const outputs = mayFail ? [] : (model.outputs?.toJSON() ?? []);
  return outputs.filter(output => output.ename).map(({ evalue }) => `${model.id}: ${evalue}`);
})"""
# One key press may run several cells in turn, so the notebook has to be idle twice in a row.
FINISHED = """() => {
  const idle = lesson.content.widgets.every(cell => cell.model.executionState !== 'running');
  const before = window.wasIdle;
  window.wasIdle = idle && !before;
  return idle && before;
}"""


@contextlib.contextmanager
def reading(browser, jupyter, name, size=LAPTOP):
    """Open a learner's copy of the lesson in a window of this size; the page's `lesson` is its panel.

    It lacks the explorations, which take many minutes and have tests/notebooks/test_explorations.py.
    """
    folder = jupyter.docs / "reader"
    folder.mkdir(exist_ok=True)
    copy = learner_edition(json.loads((LESSONS / name).read_text()))
    copy["cells"] = [cell for cell in copy["cells"] if "exploration" not in cell["metadata"].get("tags", ())]
    (folder / name).write_text(json.dumps(copy))
    notebook = open_notebook(browser, jupyter, f"reader/{name}", size[0], height=size[1])
    try:
        notebook.page.evaluate("() => { window.lesson = jupyterapp.shell.currentWidget }")
        if jupyter.pages.startswith("lab"):  # Notebook 7 has no pane
            expect(notebook.page.locator(PANE)).to_be_visible()
        yield notebook
    finally:
        notebook.page.evaluate("() => lesson.sessionContext.shutdown()")
        close_notebook(notebook)


def read(page):
    """Press Shift+Enter up to the last cell, and yield each code cell that a press has run."""
    last = page.evaluate("lesson.content.widgets.length") - 1
    while (cell := page.evaluate(ACTIVE))["index"] < last:
        page.evaluate("() => lesson.content.activeCell.node.focus({ preventScroll: true })")
        page.keyboard.press("Shift+Enter")
        if cell["type"] == "code":
            page.wait_for_function(HAS_RUN, arg=cell["index"], polling=50, timeout=CELL_TIMEOUT)
            page.wait_for_function(FINISHED, polling=50, timeout=CELL_TIMEOUT)
            assert page.evaluate(ERRORS) == []
            yield cell
