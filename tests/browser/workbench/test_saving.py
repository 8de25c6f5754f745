"""A learner's work reaches the file without autosave, and the lesson continues where they left it."""

import json

import pytest
from playwright.sync_api import expect

from natslab.course.lessons import editions, notebook_file, progress
from tests.browser.reader import ACTIVE, ERRORS, FINISHED, PANE, TESTED
from tests.browser.workbench.test_mistakes import SLOW
from tests.browser.workbench.test_mistakes import learner as learner
from tests.kit.waiting import wait_until

REPLIES = "%natslab ack PARCELS post 1\n%natslab nak PARCELS post 2 --delay {}\n%natslab term PARCELS post 3"


def read_saved(learner, jupyter):
    """Return the saved sources by cell id, and the ids of the cells that the file records as run."""
    try:
        notebook = json.loads((jupyter.docs / learner.lesson.name).read_bytes())
    except (OSError, ValueError):  # Jupyter is writing it
        return {}, []
    sources = {cell["id"]: editions.source_of(cell) for cell in notebook["cells"]}
    return sources, notebook_file.cells_run(notebook)


@pytest.mark.gate
def test_each_attempt_is_saved_and_a_corrected_one_passes(learner, jupyter):
    learner.step("15-01")
    for delay, verdict in ("1m", "Not yet"), ("1h", "Done"):
        learner.edit("15-31b", solution := REPLIES.format(delay))
        learner.step("15-31b")
        expect(learner.page.locator(".nl-card .nl-main", has_text=verdict)).to_be_visible(timeout=SLOW)
        assert learner.page.evaluate(ERRORS) == []
        wait_until(lambda solution=solution: read_saved(learner, jupyter)[0].get("15-31b") == solution)


@pytest.mark.parametrize("learner", ["00-meet-the-lab.ipynb"], indirect=True)
def test_the_end_of_a_lesson_and_shutting_down_save_it(learner, jupyter):
    *earlier, last = learner.page.evaluate(
        "() => [...lesson.model.cells].filter(({ type }) => type === 'code').map(({ id }) => id)"
    )
    learner.page.evaluate(
        "ran => lesson.model.setMetadata('natslab', { ...lesson.model.getMetadata('natslab'), ran })", earlier
    )
    learner.step("00-01", last)
    wait_until(lambda: last in read_saved(learner, jupyter)[1])

    learner.edit("00-28b", "unfinished")
    learner.page.evaluate("() => void jupyterapp.commands.execute('filemenu:shutdown')")
    wait_until(lambda: read_saved(learner, jupyter)[0].get("00-28b") == "unfinished")
    learner.page.get_by_role("button", name="Cancel").click()


def test_a_double_click_acks_one_message_and_an_empty_fetch_says_why(learner):
    pane = learner.page.locator(PANE)
    learner.step("15-01", "15-02")
    pane.get_by_role("button", name="natslab ack ORDERS billing 1").dblclick(delay=200)
    for seq in 6, 7, 8:
        pane.get_by_role("button", name="Fetch a message").click()
        expect(pane).to_contain_text(f"{seq - 1} ack pending")
    pane.get_by_role("button", name="Fetch a message").click()
    expect(pane.locator(".nl-notice:not(.nl-done)")).to_contain_text("No message")


def test_a_guess_is_recorded_once_although_a_what_if_repeats_its_experiment(learner, jupyter):
    learner.step("15-01", "15-02")
    learner.cell("15-08a").locator(".natslab-prediction [data-say='5']").click()
    learner.step("15-09")
    learner.step("15-09")
    expect(learner.cell("15-09").locator(TESTED)).to_be_visible()
    assert [(r.choice, r.right) for r in progress.read_records(jupyter.docs / "reader")] == [("5", False)]


@pytest.mark.parametrize("learner", ["00-meet-the-lab.ipynb"], indirect=True)
def test_resuming_skips_the_hidden_what_if_questions(learner):
    ids = learner.page.evaluate("() => [...lesson.model.cells].map(({ id }) => id)")
    index = ids.index("00-09-what-if")
    learner.page.evaluate(
        "ran => lesson.model.setMetadata('natslab', { ...lesson.model.getMetadata('natslab'), ran })",
        ids[:index],
    )
    learner.page.wait_for_function("() => jupyterapp.commands.isEnabled('natslab:resume')")
    learner.lesson.command("natslab:resume")
    learner.page.wait_for_function(f"() => ({ACTIVE})().index > 1", timeout=SLOW)
    learner.page.wait_for_function(FINISHED)
    assert learner.page.evaluate(ACTIVE)["id"] == ids[index + 1]
