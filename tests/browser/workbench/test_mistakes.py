"""A learner can go on after a skipped cell, a click in the pane, a repeated experiment or a reset."""

import pytest
from playwright.sync_api import expect

from natslab.learning import progress
from tests.browser.reader import ACTIVE, ERRORS, FINISHED, PANE, reading

SLOW = 60_000  # milliseconds, for what starts a kernel
INDEX = "id => lesson.content.widgets.findIndex(({ model }) => model.id === id)"


class Learner:
    """Acts on an open lesson, whose cells it finds by id."""

    def __init__(self, lesson):
        self.lesson, self.page = lesson, lesson.page
        self.bar = self.page.locator(".natslab-resume")

    def cell(self, cell_id):
        return self.lesson.cell(self.page.evaluate(INDEX, cell_id))

    def step(self, *cell_ids):
        """Press Shift+Enter on each cell, and wait for the cells that this runs."""
        for cell_id in cell_ids:
            self.cell(cell_id).focus()
            self.wait_until_at(cell_id)
            self.page.keyboard.press("Shift+Enter")
            self.page.wait_for_function(FINISHED, polling=100, timeout=SLOW)

    def wait_until_at(self, cell_id):
        self.page.wait_for_function(
            f"id => ({ACTIVE})().id === id && document.activeElement === lesson.content.activeCell.node",
            arg=cell_id,
            timeout=SLOW,
        )

    def go_back(self, button, cell_id):
        """Press a button that resumes, and expect to be at `cell_id` on a page without errors."""
        button.press("Enter")
        expect(self.bar).to_be_visible()
        expect(self.bar).to_be_hidden(timeout=SLOW)
        self.wait_until_at(cell_id)
        assert self.page.evaluate(ERRORS) == []

    def resume(self, cell_id):
        self.go_back(self.bar.get_by_role("button", name="Resume here"), cell_id)


@pytest.fixture
def learner(request, browser, jupyter):
    records = jupyter.docs / "reader" / progress.FILE
    records.unlink(missing_ok=True)
    with reading(browser, jupyter, getattr(request, "param", "15-acknowledgement.ipynb")) as lesson:
        yield Learner(lesson)
        assert lesson.faults == []
    records.unlink(missing_ok=True)


def test_skipped_and_repeated_cells_lead_to_a_way_back(learner):
    learner.step("15-01", "15-09")
    expect(learner.bar).to_contain_text("stream add ORDERS")
    learner.bar.get_by_role("button", name="Go to").press("Enter")
    learner.wait_until_at("15-02")
    learner.resume("15-02")

    learner.step("15-02", "15-09")
    expect(learner.bar).to_be_hidden()
    learner.step("15-09")
    learner.resume("15-09")
    learner.step("15-09")
    expect(learner.cell("15-11")).to_contain_text("✓")


def test_click_before_an_experiment_does_not_make_the_prediction_wrong(learner, jupyter):
    learner.step("15-01", "15-02")
    learner.cell("15-08a").locator(".natslab-prediction [data-say='0']").click()
    learner.page.locator(PANE).get_by_role("button", name="ack message 1").click()
    expect(learner.page.locator(PANE)).to_contain_text("ack ORDERS billing 1")
    learner.step("15-09")
    result = learner.cell("15-10a")
    expect(result).to_contain_text("ack ORDERS billing 1")
    assert progress.read_records(jupyter.docs / "reader") == []

    learner.go_back(result.get_by_role("button", name="Reset"), "15-09")
    learner.step("15-09")
    expect(result.locator(".nl-right")).to_be_visible()
    assert [(r.said, r.right) for r in progress.read_records(jupyter.docs / "reader")] == [("0", True)]


@pytest.mark.parametrize("learner", ["04-queue-groups.ipynb"], indirect=True)
def test_later_sections_work_after_a_task_was_reset(learner):
    learner.step("04-01", "04-05", "04-try1", "04-try3")
    learner.go_back(learner.cell("04-try4").get_by_role("button", name="Reset this task"), "04-try3")
    learner.step("04-25")  # needs the workers of the first section
    expect(learner.cell("04-27")).to_contain_text("✓")
