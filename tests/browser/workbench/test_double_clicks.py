"""The second click of a double click does nothing, whichever button is under the pointer by then."""

import pytest
from playwright.sync_api import expect

from tests.browser.reader import CARD, FINISHED
from tests.browser.test_cards import ANSWER, PREDICTION
from tests.browser.workbench.conftest import START
from tests.browser.workbench.test_mistakes import SLOW
from tests.browser.workbench.test_mistakes import learner as learner


def click_again(button):
    """Give a button only the second click of a double click."""
    button.click(trial=True)  # waits until it can be clicked
    button.hover()
    button.page.mouse.down(click_count=2)
    button.page.mouse.up(click_count=2)


@pytest.mark.gate
def test_a_card_keeps_the_guess_of_the_first_click(notebook):
    opened = notebook("double-card.ipynb", ["%load_ext natslab", PREDICTION, "n = 2", ANSWER])
    opened.run(0)
    opened.run(1)
    one, five = (opened.cell(1).get_by_role("button", name=name, exact=True) for name in "15")
    one.click()
    expect(one).to_have_attribute("aria-pressed", "true")
    click_again(five)
    opened.run(2)
    opened.run(3)
    expect(opened.cell(3).locator(".nl-missed")).to_have_text("1")


@pytest.mark.gate
def test_the_panel_does_not_thaw_the_server_that_the_first_click_froze(bench):
    opened = bench("double-panel.ipynb", [START])
    opened.nb.run(0)
    opened.button("Freeze n1").click()
    click_again(opened.button("Thaw n1"))
    opened.button("Kill n1").click()
    expect(opened.done.locator("code")).to_have_text("%natslab kill n1")
    expect(opened.button("1 earlier")).to_be_visible()


@pytest.mark.parametrize("learner", ["04-queue-groups.ipynb"], indirect=True)
def test_a_what_if_is_not_taken_back(learner):
    learner.step("04-01", "04-05")
    original, card = learner.source("04-05"), learner.cell("04-05").locator(CARD)
    question = card.get_by_role("button", name="fifth")
    question.click()
    expect(learner.cell("04-05").locator(f"{CARD}.natslab-edited")).to_be_visible(timeout=SLOW)
    learner.page.wait_for_function(FINISHED, polling=100, timeout=SLOW)
    for button in question, card.get_by_role("button", name="Restore the original"):
        click_again(button)
        assert learner.source("04-05") != original
