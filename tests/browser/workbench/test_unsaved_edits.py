"""The lab follows a lesson's page, although that is never saved."""

import pytest
from playwright.sync_api import expect

from tests.browser.reader import ERRORS
from tests.browser.workbench.test_mistakes import learner as learner

OUTPUTS = "id => JSON.stringify(lesson.content.widgets.find(({ model }) => model.id === id).model.outputs)"


@pytest.mark.gate
def test_an_edit_acts_only_after_its_run_and_until_it_is_undone(learner):
    original = learner.source("15-09")
    learner.step("15-01")
    learner.edit("15-09", original.replace("billing 5", "billing 4"))
    learner.step("15-13")
    expect(learner.cell("15-13")).to_contain_text("billing 4")
    assert len(learner.page.evaluate(ERRORS)) == 1

    learner.step("15-09")
    learner.edit("15-09", original)
    learner.step("15-13")
    assert learner.page.evaluate(ERRORS) == []
    assert "edited_cells" not in learner.page.evaluate(OUTPUTS, "15-13")
