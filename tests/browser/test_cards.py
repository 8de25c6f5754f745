"""Prediction and check cards in JupyterLab: mouse and keyboard input, and the answer that is shown."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from playwright.sync_api import expect

from natslab.course.lessons import progress
from natslab.course.lessons.progress import Record
from tests.browser.jupyter import READY, Jupyter, Notebook

PREDICTION = "%%natslab predict copies\nHow many copies leave the server?\n- 1\n- 5"
ANSWER = "%%natslab answer copies 5\nThe server sent {}.\n1: The publisher sends one."
CHECK = "%%natslab check n\nassert n == 1, 'n is not 1'\n# hint: type n = 1"
PROOF = "%%natslab proves One is one.\nassert 1 == 1"


@pytest.mark.gate
def test_prediction_check_hint_and_proof_cards_work(notebook: Callable[..., Notebook]) -> None:
    cells = ["%load_ext natslab", PREDICTION, "n = 2", ANSWER, CHECK, "n = 1", CHECK, PROOF]
    opened = notebook("cards.ipynb", cells)
    cards = opened.page.locator(".nl-card")
    opened.run(0)
    opened.run(1)
    five = cards.first.get_by_role("button", name="5", exact=True)
    five.click()
    expect(five).to_have_attribute("aria-pressed", "true")
    cards.first.press("1")
    expect(five).to_have_attribute("aria-pressed", "false")
    opened.run(2)
    opened.run(3)
    expect(cards.nth(1).locator(".nl-wrong")).to_be_visible()
    expect(cards.nth(1).locator(".nl-missed")).to_have_text("1")
    expect(cards.nth(1)).to_contain_text("The publisher sends one.")
    expect(cards.filter(has_text="How many copies")).to_have_count(1)

    opened.run(4)
    expect(cards.nth(2)).to_contain_text("Not yet: n is not 1")
    cards.nth(2).get_by_role("button", name="First hint").click()
    expect(cards.nth(2)).to_contain_text("Hint 1 of 1: type n = 1")
    expect(cards.nth(2).locator(".nl-reset")).to_be_hidden()  # this notebook is not a lesson
    opened.run(5)
    opened.run(6)
    expect(cards.nth(3)).to_contain_text("Done")

    opened.run(7)
    expect(opened.cell(7)).to_contain_text("✓ One is one.")
    assert opened.faults == []


@pytest.mark.gate
def test_recall_card_reveals_and_skips_by_keyboard(
    notebook: Callable[..., Notebook], jupyter: Jupyter
) -> None:
    folder = jupyter.docs / "learner"
    folder.mkdir()
    for name, seen in (("copies", "5"), ("late", "1")):
        progress.append_record(folder, Record("01", "bet", name, False, values=[seen]))
    opened = notebook("learner/02-next.ipynb", ["%load_ext natslab", "%natslab recall"])
    card = opened.page.locator(".nl-card:visible")
    opened.run(0)
    opened.run(1)
    expect(card).to_contain_text("1 of 2")
    card.press("s")
    expect(card).to_contain_text("The server sent")
    card.get_by_role("button", name="Next question").click()
    expect(card).to_contain_text("2 of 2")
    card.press("Escape")
    expect(card).to_contain_text("the last question")
    assert opened.faults == []


def test_keys_typed_before_the_prediction_card_renders_count(notebook: Callable[..., Notebook]) -> None:
    typed = "%%natslab predict n\nHow many?"
    opened = notebook("early.ipynb", ["%load_ext natslab", PREDICTION, typed, "1 + 1"])
    opened.run(0)
    page, cards = opened.page, opened.page.locator(".nl-card:visible")
    opened.cell(1).locator(".jp-InputPrompt").click()
    page.keyboard.press("Shift+Enter")
    page.keyboard.press("5")
    expect(cards.first.get_by_role("button", name="5", exact=True)).to_have_attribute("aria-pressed", "true")
    page.keyboard.press("Shift+Enter")
    page.keyboard.press("4")
    page.keyboard.press("2")
    expect(cards.nth(1).locator("input")).to_have_value("42")
    assert page.evaluate("() => window.jupyterapp.shell.currentWidget.model.cells.get(2).type") == "code"
    assert opened.faults == []


HERE = "() => window.jupyterapp.shell.currentWidget.content.activeCellIndex"


def test_prediction_keeps_keyboard_flow_and_survives_reopening(notebook: Callable[..., Notebook]) -> None:
    cells = [
        "%load_ext natslab\n%natslab up\nimport natslab\nrouting = natslab.current().view('routing')",
        PREDICTION,
        "%nats pub a b",
        "%%natslab answer copies {=len(routing.state.last.receivers)}\nIt sent {}.",
        "%natslab view routing",
    ]
    opened = notebook("hand.ipynb", cells)
    page, cards = opened.page, opened.page.locator(".nl-card:visible")
    opened.run(0)
    opened.run(1)
    # A click selects the next cell. A digit typed there changes the prediction instead of making a heading.
    five = cards.first.get_by_role("button", name="5", exact=True)
    five.click()
    page.wait_for_function(f"() => ({HERE})() === 2")
    page.keyboard.press("1")
    expect(cards.first.get_by_role("button", name="1", exact=True)).to_have_attribute("aria-pressed", "true")
    assert (
        page.evaluate("() => window.jupyterapp.shell.currentWidget.content.activeCell.model.type") == "code"
    )
    opened.run(1)  # rerunning the cell keeps the choice
    expect(cards.first.get_by_role("button", name="1", exact=True)).to_have_attribute("aria-pressed", "true")
    opened.run(2)
    opened.run(3)
    cards.nth(1).locator("button[data-say$='picture']").click()
    expect(cards.nth(1).locator("svg[data-view=routing]")).to_be_visible()
    cards.nth(1).get_by_role("button", name="Close the picture").click()
    # If a live view is open, it seeks to that moment and scrolls into view.
    opened.run(4)
    page.evaluate("() => document.querySelector('.jp-WindowedPanel-outer').scrollTo(0, 0)")
    cards.nth(1).locator("button[data-say$='picture']").click()
    stage = opened.cell(4).locator(".nl[data-mode=paused]")
    expect(stage).to_be_in_viewport(ratio=0.9)
    expect(stage.locator(".nl-ring, .nl-rings > *").first).to_be_visible()

    # Reopened without its kernel, the card has the same text and no buttons.
    opened.command("docmanager:save")
    page.evaluate("() => window.jupyterapp.shell.currentWidget.sessionContext.shutdown()")
    page.reload()
    page.wait_for_function("() => window.jupyterapp?.shell?.currentWidget?.sessionContext")
    page.evaluate(READY)
    expect(cards.nth(1)).to_contain_text("1. It sent 0.")
    expect(page.locator(".jp-Notebook")).not_to_contain_text("model not found")
    expect(page.locator(".nl-card:visible .nl-row:visible")).to_have_count(0)
    assert opened.faults == []
