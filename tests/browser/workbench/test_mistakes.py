"""A learner can go on after a skipped cell, a click, a repeated or changed experiment, or a reset."""

import random

import pytest
from playwright.sync_api import expect

from natslab._util.cell_titles import remove_title
from natslab.course.commands.interference import UNKNOWN_CAUSE
from natslab.course.lessons import progress
from natslab.course.lessons.lesson_copy import LessonCopy
from tests.browser.jupyter import READY, running
from tests.browser.reader import ACTIVE, CARD, ERRORS, FINISHED, PANE, TESTED, reading
from tests.kit.front_end import change_a_number, list_steps

SLOW = 60_000  # milliseconds, for what starts a kernel
INDEX = "id => lesson.content.widgets.findIndex(({ model }) => model.id === id)"
MODEL = "id => lesson.content.widgets.find(({ model }) => model.id === id).model.sharedModel"


class Learner:
    """Acts on an open lesson, whose cells it finds by id."""

    def __init__(self, lesson):
        self.lesson, self.page = lesson, lesson.page
        self.bar = self.page.locator(".natslab-resume")

    def cell(self, cell_id):
        return self.lesson.cell(self.page.evaluate(INDEX, cell_id))

    def source(self, cell_id):
        return self.page.evaluate(f"id => ({MODEL})(id).getSource()", cell_id)

    def outputs(self, cell_id):
        """Return a cell's outputs as JSON. JupyterLab draws their text only in a later frame."""
        return self.page.evaluate(f"id => JSON.stringify(({MODEL})(id).getOutputs())", cell_id)

    def step(self, *cell_ids):
        """Press Shift+Enter on each cell, and wait for the cells that this runs."""
        for cell_id in cell_ids:
            self.cell(cell_id).focus()
            self.wait_until_at(cell_id)
            self.page.keyboard.press("Shift+Enter")
            self.page.wait_for_function(FINISHED, polling=100, timeout=SLOW)

    def edit(self, cell_id, source):
        self.page.evaluate(f"([id, text]) => ({MODEL})(id).setSource(text)", [cell_id, source])

    def reload(self):
        """Save the lesson, and load the page again. The kernel keeps running."""
        self.page.evaluate("() => lesson.context.save()")
        self.page.reload()
        self.page.wait_for_function("() => !!window.jupyterapp?.shell?.currentWidget?.sessionContext")
        self.page.evaluate(READY)
        self.page.evaluate("() => { window.lesson = jupyterapp.shell.currentWidget }")

    def wait_until_at(self, cell_id):
        self.page.wait_for_function(
            f"id => ({ACTIVE})().id === id && document.activeElement === lesson.content.activeCell.node",
            arg=cell_id,
            timeout=SLOW,
        )

    def go_back(self, button, cell_id):
        """Press a button that resumes, and expect to be at `cell_id` on a page without errors."""
        button.press("Enter")
        self.wait_until_at(cell_id)
        expect(self.bar).to_be_hidden()
        assert self.page.evaluate(ERRORS) == []


@pytest.fixture
def learner(request, browser, jupyter):
    records = jupyter.docs / "reader" / progress.FILE
    records.unlink(missing_ok=True)
    with reading(browser, jupyter, getattr(request, "param", "15-acknowledgement.ipynb")) as lesson:
        yield Learner(lesson)
        assert lesson.faults == []
    records.unlink(missing_ok=True)


@pytest.mark.gate
def test_cells_can_be_skipped_and_repeated_even_in_a_new_kernel(learner):
    for _ in range(2):
        learner.step("15-09")
        expect(learner.cell("15-09").locator(TESTED)).to_be_visible()
        expect(learner.cell("15-09").locator(f"{CARD} .natslab-note")).to_be_visible()
        assert learner.page.evaluate(ERRORS) == []
    expect(learner.bar).to_be_hidden()
    pane = learner.page.locator(PANE)
    expect(learner.cell("15-09").get_by_role("button", name="Replay")).to_be_visible()
    expect(pane.get_by_role("button", name="Replay")).to_be_hidden()
    pane.focus()
    expect(pane.get_by_role("button", name="Replay")).to_be_visible()


def test_click_before_an_experiment_does_not_make_the_prediction_wrong(learner, jupyter):
    learner.step("15-01", "15-02")
    learner.cell("15-08a").locator(".natslab-prediction [data-say='0']").click()
    learner.page.locator(PANE).get_by_role("button", name="natslab ack ORDERS billing 1").click()
    expect(learner.page.locator(PANE)).to_contain_text("ack ORDERS billing 1")
    learner.step("15-09")
    expect(learner.cell("15-09").locator(f"{CARD} .natslab-note")).to_contain_text("ack ORDERS billing 1")
    expect(learner.cell("15-09").locator(".nl-right")).to_be_visible()
    assert [(r.choice, r.right) for r in progress.read_records(jupyter.docs / "reader")] == [("0", True)]


@pytest.mark.parametrize("learner", ["04-queue-groups.ipynb"], indirect=True)
def test_later_sections_work_after_a_task_was_reset(learner):
    learner.step("04-01", "04-05", "04-try1", "04-try3")
    learner.go_back(learner.cell("04-try4").get_by_role("button", name="Reset this task"), "04-try3")
    learner.step("04-25")  # needs the workers of the first section
    expect(learner.cell("04-25").locator(TESTED)).to_be_visible()


@pytest.mark.parametrize("learner", ["04-queue-groups.ipynb"], indirect=True)
@pytest.mark.gate
def test_a_question_changes_the_code_and_compares_the_runs(learner):
    experiment, pane = learner.cell("04-05"), learner.page.locator(PANE)
    original = learner.source("04-05")
    learner.step("04-01", "04-05")
    question = learner.cell("04-05").get_by_role("button", name="fifth")
    question.press("Enter")
    expect(experiment.get_by_role("row", name="subscriptions")).to_have_text("subscriptions45")
    expect(question).to_have_attribute("aria-pressed", "true")
    expect(experiment.locator(".cm-nats-changed").first).to_contain_text("w5")
    expect(pane).to_contain_text("w5")
    pane.get_by_role("button", name="Original").click()
    expect(pane).not_to_contain_text("w5")
    expect(pane).to_contain_text("w4")
    expect(experiment.locator(".natslab-edited")).to_be_visible()

    question.press("Enter")
    expect(learner.cell("04-05").locator(TESTED)).to_be_visible()
    expect(pane.get_by_role("button", name="Original")).to_be_hidden()
    assert learner.source("04-05") == original and learner.page.evaluate(ERRORS) == []


@pytest.mark.parametrize("learner", ["04-queue-groups.ipynb"], indirect=True)
@pytest.mark.gate
def test_a_stepper_keeps_an_edit_and_restoring_can_be_undone(learner):
    experiment, original = learner.cell("04-05"), learner.source("04-05")
    edited = original.replace("--as w1", "--as ann")
    learner.edit("04-05", edited)
    learner.cell("04-05").get_by_role("button", name="Increase").press("Space")
    expect(experiment.get_by_role("row", name="published")).to_contain_text("100")
    assert learner.source("04-05") == edited.replace("--count 12", "--count 100")

    experiment.get_by_role("button", name="Restore the original").press("Enter")
    expect(learner.cell("04-05").locator(TESTED)).to_be_visible()
    assert learner.source("04-05") == original
    learner.page.keyboard.press("Enter")  # the focus has moved to the button that undoes it
    expect(experiment.get_by_role("row", name="published")).to_contain_text("100")
    assert "--as ann" in learner.source("04-05")


@pytest.mark.parametrize("learner", ["24-raft-and-replicas.ipynb"], indirect=True)
def test_a_stepper_runs_its_new_value_although_the_previous_one_fails(learner):
    learner.step("24-01", "24-count0")
    experiment = learner.cell("24-count0")
    experiment.get_by_role("button", name="Decrease").press("Space")  # two replicas, of which one is killed
    experiment.get_by_role("button", name="Increase").press("Space")
    expect(learner.cell("24-count0").locator(TESTED)).to_be_visible(timeout=SLOW)
    expect(experiment).not_to_contain_text("quorum")

    experiment.get_by_role("button", name="Decrease").press("Space")
    expect(experiment).to_contain_text("quorum", timeout=SLOW)
    expect(experiment.locator(TESTED)).to_be_hidden()


@pytest.mark.parametrize("learner", ["04-queue-groups.ipynb"], indirect=True)
def test_the_originals_result_does_not_stay_below_a_failed_edit(learner):
    learner.step("04-01", "04-05")
    result = learner.page.locator(CARD, has_text="distributed at random")
    expect(result).to_have_count(1)
    learner.edit("04-05", "%js stream info NOPE")
    learner.step("04-05")
    expect(learner.cell("04-05")).to_contain_text("10059")
    expect(result).to_have_count(0)


@pytest.mark.parametrize("learner", ["00-meet-the-lab.ipynb"], indirect=True)
def test_questions_that_end_a_notebook_stay_folded(learner):
    end = learner.page.evaluate(INDEX, "00-09-what-if") + 1
    learner.page.evaluate("i => lesson.model.sharedModel.deleteCellRange(i, lesson.model.cells.length)", end)
    learner.step("00-01", "00-07")
    expect(learner.cell("00-07").locator(TESTED)).to_be_in_viewport()
    assert learner.cell("00-09-what-if").bounding_box()["height"] == 0


@pytest.mark.parametrize("learner", ["00-meet-the-lab.ipynb"], indirect=True)
def test_a_failed_proof_does_not_repeat_why_the_result_is_not_scored(learner):
    learner.step("00-01")
    execute = "code => lesson.sessionContext.session.kernel.requestExecute({ code }).done"
    learner.page.evaluate(execute, "%natslab rewind off")
    learner.step("00-12", "00-07")  # the later section's subscriber receives the message
    card = learner.cell("00-07").locator(CARD)
    expect(card).to_contain_text(UNKNOWN_CAUSE)
    expect(card).to_contain_text("message.outcome")
    learner.wait_until_at("00-07")
    assert card.inner_text().count(UNKNOWN_CAUSE) == 1
    assert learner.cell("00-10").bounding_box()["height"] == 0


def test_a_later_card_restores_the_edit_that_changed_it(learner):
    original, later = learner.source("15-09"), learner.cell("15-13")
    learner.step("15-01", "15-09", "15-13")
    learner.edit("15-09", original.replace("billing 5", "billing 4"))
    learner.step("15-09", "15-13")
    expect(learner.page.locator(PANE).get_by_role("button", name="Original")).to_be_visible()
    later.get_by_role("button", name="Restore the original").click()
    expect(later.locator(TESTED)).to_be_in_viewport()
    expect(learner.page.locator(".natslab-edited")).to_have_count(0)
    assert learner.source("15-09") == original


def test_a_question_works_in_notebook_7(browser, tmp_path):
    pytest.importorskip("notebook")
    with (
        running(tmp_path, "notebook") as jupyter,
        reading(browser, jupyter, "04-queue-groups.ipynb") as lesson,
    ):
        learner = Learner(lesson)
        learner.step("04-01", "04-05")
        learner.cell("04-05").get_by_role("button", name="fifth").press("Enter")
        expect(learner.cell("04-05").get_by_role("row", name="subscriptions")).to_have_text("subscriptions45")
        learner.cell("04-05").get_by_role("button", name="Restore the original").press("Enter")
        expect(learner.cell("04-05").locator(TESTED)).to_be_visible()
        assert lesson.faults == []


@pytest.mark.parametrize("which", [0, -1], ids=["experiment", "last hidden cell"])
def test_a_step_can_be_repeated_after_an_interrupt_that_left_it_without_a_reply(learner, jupyter, which):
    lesson = LessonCopy(jupyter.docs / learner.lesson.name)
    cell = next(step for step in list_steps(lesson) if step[0].id == "15-09")[which]
    interrupt_once = f"""
def interrupt(request, *args, kernel=get_ipython().kernel):
    if request["metadata"].get("cellId") == {cell.id!r}:
        del kernel.finish_metadata
        raise KeyboardInterrupt
    return type(kernel).finish_metadata(kernel, request, *args)
get_ipython().kernel.finish_metadata = interrupt"""
    learner.step("15-01")
    execute = "code => lesson.sessionContext.session.kernel.requestExecute({ code, silent: true }).done"
    learner.page.evaluate(execute, interrupt_once)
    learner.step("15-09")
    note = learner.cell(cell.id).locator(".natslab-connection")
    expect(note).to_be_visible()
    learner.step("15-09")
    expect(learner.cell("15-09").locator(TESTED)).to_be_visible()
    expect(note).to_have_count(0)


WALKED = ["04-queue-groups", "00-meet-the-lab", "15-acknowledgement", "15-silence", "24-raft-and-replicas"]
ACTIONS = ["run", "edit", "edit", "ask", "restore", "click", "interrupt", "reload"]


def act(learner, action, cell, r):
    """Do something with an experiment's cell, or beside it, as a curious learner would."""
    page, node = learner.page, learner.cell(cell.id)
    if action == "edit":
        learner.edit(cell.id, change_a_number(learner.source(cell.id), r))
    elif action == "interrupt":
        node.focus()
        page.keyboard.press("Shift+Enter")
        page.wait_for_timeout(r.uniform(50, 400))
        page.evaluate("() => lesson.sessionContext.session.kernel.interrupt()")
    elif action == "reload":
        learner.reload()
    elif action != "run":
        buttons = {
            "ask": page.locator(".natslab-what-if button"),
            "restore": page.get_by_role("button", name="Restore the original"),
            "click": page.locator(f"{PANE} button[data-act]:enabled"),
        }[action].filter(visible=True)
        if count := buttons.count():
            buttons.nth(r.randrange(count)).press("Enter")
    page.wait_for_function(FINISHED, polling=200, timeout=SLOW)


@pytest.mark.timeout(900)
@pytest.mark.parametrize(
    ("learner", "seed"),
    [pytest.param(f"{WALKED[s % 5]}.ipynb", s, marks=[pytest.mark.soak] * bool(s)) for s in range(10)],
    indirect=["learner"],
)
def test_a_random_walk_loses_no_edit_and_shows_no_wrong_verdict(learner, jupyter, seed):
    r, lesson = random.Random(seed), LessonCopy(jupyter.docs / learner.lesson.name)
    start, *steps, _ = (step for step in list_steps(lesson) if step[0].role == "experiment")
    position, log = 0, []
    learner.step(start[0].id)
    for action in r.sample(ACTIONS * 2, k=2 * len(ACTIONS)):
        position = r.choice([position, position + 1, r.randrange(len(steps))]) % len(steps)
        first, *hidden = steps[position]
        log.append((action, first.id))
        before = {step[0]: learner.source(step[0].id) for step in steps}
        act(learner, action, first, r)
        learner.step(first.id)
        sources = {cell: learner.source(cell.id) for cell in before}
        assert sources == before or action in ("edit", "ask", "restore"), log
        edited = [cell for cell, source in sources.items() if remove_title(source) != cell.original]
        is_changed = any(cell.section == first.section and cell.index <= first.index for cell in edited)
        is_changed |= bool(edited and learner.cell(first.id).get_by_role("button", name="Restore").count())
        failed = {error.partition(":")[0] for error in learner.page.evaluate(ERRORS)}
        assert not failed & {cell.id for cell in hidden + [first] * (not is_changed)}, log
        proof = next((cell for cell in hidden if cell.role == "proof"), None)
        if proof and first.id not in failed:
            assert ("✓" in learner.outputs(proof.id)) != is_changed, str(log)
