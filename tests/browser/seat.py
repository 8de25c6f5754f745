"""A participant of a workshop, with a JupyterLab of their own, who takes lessons with Shift+Enter."""

import json

from playwright.sync_api import expect

from natslab.course.lessons import editions, lessons, predictions
from tests.browser.jupyter import next_notebook, open_notebook
from tests.browser.reader import ACTIVE, CARD, CELL_TIMEOUT, ERRORS, FINISHED, LAPTOP

FOLDER = "workshop"
_SELECT = """([id, source]) => {
  const { content } = lesson, index = content.widgets.findIndex(cell => cell.model.id === id);
  content.activeCellIndex = index;
  if (source) content.activeCell.model.sharedModel.setSource(source);
  return content.scrollToItem(index);
}"""
_REVEAL = """id => {
  const cell = lesson.content.widgets.find(cell => cell.model.id === id);
  cell.node.dataset.cellId = id;
  return lesson.content.scrollToItem(lesson.content.widgets.indexOf(cell));
}"""
_CLOSE = """async () => {
  await lesson.context.save();
  await lesson.sessionContext.shutdown();
  lesson.dispose();
}"""
_IS_LAST = "() => lesson.content.activeCellIndex === lesson.content.widgets.length - 1"


class Seat:
    """Runs `command` in a scratch notebook, and chooses the option `choice` in every prediction.

    `guesses` has those options by lesson number and prediction.
    """

    def __init__(self, browser, jupyter, command, choice):
        self.folder, self.choice, self.guesses = jupyter.docs / FOLDER, choice, {}
        jupyter.put(f"{FOLDER}/scratch.ipynb", [f"%load_ext natslab\n{command}"])
        self.notebook = open_notebook(
            browser, jupyter, f"{FOLDER}/scratch.ipynb", LAPTOP[0], height=LAPTOP[1]
        )
        self.notebook.run(0)
        self.page = self.notebook.page
        self.class_card = self.page.locator(".nl-card:has(.nl-what strong:text-is('Class'))")

    def open(self, name):
        self.name, self._authors = name, lessons.read_author_edition(name)["cells"]
        self.cells = json.loads((self.folder / name).read_bytes())["cells"]
        self.notebook = next_notebook(self.notebook, f"{FOLDER}/{name}")
        self.page.evaluate("() => { window.lesson = jupyterapp.shell.currentWidget }")

    def close(self):
        """Save the lesson, stop its kernel, and return to the scratch notebook."""
        self.page.evaluate(_CLOSE)
        self.notebook = next_notebook(self.notebook, f"{FOLDER}/scratch.ipynb")

    def cell(self, cell_id):
        """Scroll to a cell, and return its locator."""
        self.page.evaluate(_REVEAL, cell_id)
        return self.page.locator(f"[data-cell-id='{cell_id}']")

    def press(self, cell_id, source=None):
        """Press Shift+Enter on a cell, after replacing its code with any `source`."""
        self.page.evaluate(_SELECT, [cell_id, source])
        self.page.evaluate("() => lesson.content.activeCell.node.focus({ preventScroll: true })")
        self.page.keyboard.press("Shift+Enter")

    def wait(self):
        """Wait until no cell runs, and check that none has failed."""
        self.page.wait_for_function(FINISHED, polling=100, timeout=CELL_TIMEOUT)
        assert self.page.evaluate(ERRORS) == []

    def read(self, until=None):
        """Guess, run and solve, until the cell with the id `until` is selected, or else the last."""
        while (cell := self.page.evaluate(ACTIVE))["id"] != until and not self.page.evaluate(_IS_LAST):
            if "%%natslab predict" in cell["source"]:
                self._guess(cell)
            elif editions.GAP in cell["source"]:
                self.attempt(cell["id"], is_right=True)
            else:
                self.press(cell["id"])
                if cell["type"] == "code":
                    self.wait()
        assert until in (None, cell["id"])

    def _guess(self, cell):
        header, _, body = cell["source"].partition("%%natslab predict")[2].partition("\n")
        options = predictions.parse_prediction("bet", body).options
        card = self.cell(cell["id"]).locator(".natslab-prediction")
        guess = options[self.choice % len(options)] if options else str(self.choice)
        if options:
            card.locator("button").nth(options.index(guess)).click()
        else:
            card.locator("input").fill(guess)
            card.locator("input").press("Enter")
        self.guesses[self.name[:2], header.strip()] = guess
        self.wait()
        if self.page.evaluate(ACTIVE)["id"] == cell["id"]:
            self.press(cell["id"])

    def attempt(self, gap_id, is_right):
        """Run the author's solution or first wrong one in a task's gap, and wait for the check's verdict."""
        task = self._authors[[cell["id"] for cell in self._authors].index(gap_id) :]
        written = task[0] if is_right else next(c for c in task if editions.WRONG in editions.tags_of(c))
        lines = editions.source_of(written).splitlines()
        self.press(gap_id, "\n".join(x for x in lines if x.strip() not in (editions.BEGIN, editions.END)))
        self.wait()
        check = next(c for c in task if editions.source_of(c).startswith("%%natslab check"))
        expect(self.cell(check["id"])).to_contain_text("Done" if is_right else "Not yet")

    def ask_what_if(self, experiment_id):
        """Press an experiment's first what-if button, then restore the original. The selection stays."""
        selected = self.page.evaluate(ACTIVE)["id"]
        card = self.cell(experiment_id).locator(CARD)
        card.locator(".natslab-what-if > button").first.click()
        expect(self.cell(experiment_id).locator(f"{CARD}.natslab-edited")).to_be_visible(timeout=CELL_TIMEOUT)
        self.wait()
        card.get_by_role("button", name="Restore the original").click()
        expect(card.locator(".natslab-tested")).to_be_visible(timeout=CELL_TIMEOUT)
        self.wait()
        self.page.evaluate(_SELECT, [selected, None])
