"""A learner chooses the language of "In your application", and loses no edit."""

import pytest
from playwright.sync_api import expect

from natslab.course.commands.tape_check import list_checks
from natslab.course.lessons.languages import save_language
from tests.browser.reader import ACTIVE, CARD, ERRORS
from tests.browser.workbench.test_mistakes import INDEX, MODEL
from tests.browser.workbench.test_mistakes import learner as learner
from tests.plugins.missing_programs import require

HEADING, PYTHON, GO = "15-ack-app", "15-ack-app1", "go-15-ack-app"


@pytest.fixture(autouse=True)
def reset_language():
    yield
    save_language("python")


def choose(learner, language):
    learner.page.evaluate(f"id => lesson.content.scrollToItem(({INDEX})(id), 'start')", HEADING)
    learner.page.get_by_label("Programming language").select_option(language)
    wait_for(learner, language)


def wait_for(learner, language):
    below = PYTHON if language == "python" else f"{language}-{HEADING}"
    learner.page.wait_for_function(f"([a, b]) => ({INDEX})(a) + 1 === ({INDEX})(b)", arg=[HEADING, below])


def test_each_language_keeps_its_edit(learner):
    learner.edit(PYTHON, "# my Python")
    choose(learner, "go")
    expect(learner.cell(PYTHON).locator(".jp-InputArea")).to_be_hidden()
    assert "nats-py" not in learner.cell(HEADING).inner_text()
    learner.edit(GO, "// my Go")
    choose(learner, "rust")
    learner.reload()
    choose(learner, "go")
    assert learner.source(GO) == "// my Go"
    choose(learner, "python")
    expect(learner.cell(PYTHON).get_by_text("# my Python")).to_be_visible()


def test_only_an_unedited_program_is_updated(learner):
    choose(learner, "go")
    present = learner.source(GO)
    for saved, expected in ("// earlier", present), ("// my Go", "// my Go"):
        learner.page.evaluate(f"id => ({MODEL})(id).setMetadata('natslab-program', '// earlier')", GO)
        learner.edit(GO, saved)
        learner.reload()
        learner.page.wait_for_function("lesson.content.widgets.some(c => c.hasClass('natslab-translated'))")
        assert learner.source(GO) == expected


def test_run_of_a_program_counts_for_the_cells_that_it_replaces(learner):
    choose(learner, "go")
    learner.edit(GO, "pass")  # needs no compiler
    learner.step(GO)
    ran = learner.page.evaluate("lesson.model.getMetadata('natslab').ran")
    assert ran == [GO, PYTHON, f"{PYTHON}-picture"]


@pytest.mark.soak
@pytest.mark.timeout(300)
def test_program_runs_twice_and_the_lesson_goes_on(learner):
    require("nats.go")
    learner.step("15-01")
    learner.page.evaluate(
        "cell => { lesson.model.sharedModel.insertCell(1, cell) }",
        {"id": "own", "cell_type": "code", "source": "%natslab language go"},
    )
    learner.step("own")
    wait_for(learner, "go")
    for _ in range(2):
        learner.step(GO)
        expect(learner.cell(GO)).to_contain_text("balance: 75, ack pending: 1")
        expect(learner.cell(GO).locator(CARD)).to_contain_text(list_checks()[HEADING].claim)
        expect(learner.cell(GO).locator(".nl-card:visible")).to_have_count(1)
        assert not learner.page.evaluate(ACTIVE)["id"].startswith(HEADING)
    choose(learner, "python")
    learner.step(PYTHON)
    expect(learner.cell(PYTHON)).to_contain_text("balance: 75, ack pending: 1")
    assert learner.page.evaluate(ERRORS) == []
