"""The commands for predictions, checks, hints and progress, as a lesson's cells run them."""

import shutil

import pytest

from natslab.commands import parse
from natslab.course.authoring.masks import open_masks
from natslab.course.commands import prediction, task
from natslab.course.lessons import editions, lessons, progress
from natslab.errors import CommandError
from natslab.magics.register import run_action
from natslab.runtime.session import current_session
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable

LESSON = "01-publish-subscribe.ipynb"
PREDICTION = "How many?\n- 1\n- 5"
CHECK = "# hint: Count.\n# hint: Five.\nassert copies == 5, 'too few'"


@pytest.fixture(scope="module")
def handout(tmp_path_factory):
    folder = tmp_path_factory.mktemp("handout")
    lessons.lay_out(lessons.shipped(), folder)
    return folder


@pytest.fixture(autouse=True)
def lesson_folder(handout, tmp_path, monkeypatch):
    shutil.copytree(handout, tmp_path, dirs_exist_ok=True)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("JPY_SESSION_NAME", str(tmp_path / LESSON))
    current_session().state(prediction.PredictionCards).clear()
    current_session().state(task.TaskCards).clear()
    return tmp_path


def check(copies, body=CHECK, name="count"):
    return parse(f"natslab check {name}", body, names={"copies": copies}).run()


def test_wrong_prediction_is_recorded_and_listed_as_shaky(lesson_folder):
    card = go("natslab predict copies", PREDICTION)
    card.say("1")
    answer = go("natslab answer copies 5")
    assert answer.json() == {
        "question": "How many?", "options": ["1", "5"], "said": ["1"], "seen": ["5"], "right": False,
    }  # fmt: skip
    (note,) = progress.read_records(lesson_folder)
    assert (note.lesson, note.kind, note.id, note.right, note.choice) == ("01", "bet", "copies", False, "1")
    assert [(row[0], row[2]) for row in go("natslab progress").rows] == [("01", "prediction")]


def test_prediction_is_scored_only_if_the_experiment_gave_the_lessons_result(lesson_folder):
    question, explanations, _ = editions.find_prediction(lessons.read_author_edition(LESSON), "copies")
    go("natslab predict copies", question).say("1")
    assert go("natslab answer copies 6", explanations).json()["right"] is None
    assert progress.read_records(lesson_folder) == []
    assert go("natslab answer copies 5", explanations).json()["right"] is False


@pytest.mark.lab(fresh=True)  # the other tests expect no lab
def test_wrong_guess_without_a_stored_result_is_not_scored_after_a_click(lab):
    go("natslab predict copies", PREDICTION).say("1")
    run_action("nats server list")
    assert go("natslab answer copies 5").json()["right"] is False
    run_action("nats pub news extra")
    result = go("natslab answer copies 5")
    assert result.json()["right"] is None and mentions(result.text(), "pub news extra")
    assert go("natslab answer copies 1").json()["right"] is True


def test_unanswered_prediction_is_not_recorded(lesson_folder):
    go("natslab predict copies", PREDICTION)
    go("natslab answer copies 5")
    assert progress.read_records(lesson_folder) == []


def test_rerunning_a_prediction_keeps_the_choice_until_it_is_answered():
    go("natslab predict copies", PREDICTION).say("5")
    assert go("natslab predict copies", PREDICTION).prediction.guess == ["5"]
    go("natslab answer copies 5")
    assert go("natslab predict copies", PREDICTION).prediction.guess == []


@pytest.mark.parametrize(
    ("body", "choice", "values"),
    [
        pytest.param(PREDICTION, "1", "5", id="wrong"),
        pytest.param(PREDICTION, "5", "5", id="right"),
        pytest.param(PREDICTION, "", "5", id="no choice"),
        pytest.param("How many?", "4", "5", id="number"),
        pytest.param("How many?", "", "5", id="no number"),
        pytest.param("Order?\n1. b\n2. a", "a", "b a", id="order"),
        pytest.param("Who?\n- [ ] a\n- [ ] b", "a", "b", id="several"),
    ],
)
def test_prediction_card_before_and_after_its_answer(body, choice, values, snapshot):
    card = go("natslab predict copies", body)
    pages = [card.html(False), card.html(True)]
    if choice:
        card.say(choice)
        pages.append(card.html(True))
    answer = go(f"natslab answer copies {values}")
    card.say("1")
    assert card.prediction.guess == ([choice] if choice else [])
    assert card.prediction.question in answer.html(True) and card.prediction.question not in card.html(True)
    assert "\n".join([*pages, answer.html(True), answer.html(False)]) == snapshot


def test_unwritable_progress_file_is_a_warning(lesson_folder):
    (lesson_folder / progress.FILE).mkdir()
    go("natslab predict copies", PREDICTION).say("5")
    for card in (go("natslab answer copies 5"), check(5)):
        assert mentions(repr(card), progress.FILE)


def test_solution_unlocks_after_two_failed_attempts(lesson_folder, snapshot):
    name = next(
        item.id
        for item in editions.find_exercises(lessons.read_author_edition(LESSON))
        if item.kind == "task"
    )
    cards = [check(1, name=name).html(True)]
    assert mentions(refusal(f"natslab solution {name}"), 1, f"%natslab hint {name}")
    hints = [repr(go(f"natslab hint {name}")) for _ in range(3)]
    assert [hint.rpartition(" ")[2] for hint in hints] == ["Count.", "Five.", "Five."]
    cards.append(check(2, name=name).html(True))
    assert (
        repr(go(f"natslab solution {name}"))
        == editions.find_solution(lessons.read_author_edition(LESSON), name)
        != ""
    )
    cards.append(check(5, name=name).html(True))
    notes = [(note.right, note.seen) for note in progress.read_records(lesson_folder)]
    assert notes == [(False, ""), (False, ""), (True, "solution")]
    assert "\n".join(cards).replace(name, "TASK") == snapshot


def test_solution_unlocks_after_the_last_hint_without_an_attempt(lesson_folder):
    card = check(None, "# hint: Count.\n# hint: Five.\nassert copies.count", name="radio")
    for _ in range(2):
        assert mentions(refusal("natslab solution radio"), "%natslab hint radio")
        assert "%natslab solution radio" not in card.html(True)
        go("natslab hint radio")
    assert card.task.tries == 0 and "%natslab solution radio" in card.html(True)
    expected = editions.find_solution(lessons.read_author_edition(LESSON), "radio")
    assert repr(go("natslab solution radio")) == expected != ""
    check(5, name="radio")
    assert [(note.right, note.seen) for note in progress.read_records(lesson_folder)] == [(True, "solution")]


@pytest.mark.parametrize("is_named", [True, False])
@pytest.mark.parametrize("names", [{"your_code": None}, {}])
def test_verdict_names_no_hidden_variable(lesson_folder, monkeypatch, is_named, names):
    name = "53-production-worker.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(lesson_folder / name) if is_named else "")
    cells = map(editions.source_of, lessons.read_author_edition(name)["cells"])
    source = next(source for source in cells if source.startswith("%%natslab check progress"))
    monkeypatch.setattr(current_session(), "cells", lambda: [source])
    card = parse("natslab check progress", source.partition("\n")[2], names={"starts": 2, **names}).run()
    assert card.verdict.state == "nothing tried" and "your_code" not in card.text()


def test_verdict_names_a_variable_that_the_learner_has_to_set():
    assert mentions(parse("natslab check radio", "assert radio.count", names={}).run().text(), "radio")


def test_failed_attempts_still_count_in_a_new_kernel(lesson_folder):
    check(1)
    check(1, name="other")
    current_session().state(task.TaskCards).clear()
    assert check(1).task.tries == 2


def test_task_without_hints():
    check(1, "assert copies == 5")
    assert mentions(go("natslab hint count"), "count")


def test_unsolved_task_fails_its_cell_under_nbgrader(monkeypatch):
    monkeypatch.setenv("NBGRADER_EXECUTION", "autograde")
    assert check(5).json()["state"] == "done"
    with pytest.raises(CommandError, match="too few"):
        check(1)


def test_check_does_not_repeat_an_assignment_to_explain_a_failure():
    calls = []
    body = "assert (n := copies.append(1)) == 5, 'too few'"
    assert check(calls, body).verdict.state == "not yet"
    assert calls == [1]


def test_check_finds_a_subscription_by_its_name(lab):
    old = go("sub news --as reader")
    old.stop()
    go("sub sport --as reader")
    for names in ({}, {"reader": old}):
        card = parse("natslab check count", "assert reader.subject == 'sport'", names=names).run()
        assert card.verdict.state == "done"


def test_lesson_command_counts_predictions_and_tasks_and_changes_nothing(lesson_folder):
    (lesson_folder / LESSON).write_text(work := (lesson_folder / LESSON).read_text().replace("news", "mine"))
    kinds = [item.kind for item in editions.find_exercises(lessons.read_author_edition(LESSON))]
    assert mentions(go("natslab lesson"), LESSON, f"{kinds.count('bet')} predictions", kinds.count("task"))
    assert (lesson_folder / LESSON).read_text() == work
    assert mentions(go("natslab lesson 15-silence"), "15-silence.ipynb")


@pytest.mark.parametrize(
    "command", ["lesson", "check count", "predict copies", "answer nope 1", "hint nope", "solution nope"]
)
def test_command_without_its_context_is_refused(command, monkeypatch, snapshot):
    monkeypatch.delenv("JPY_SESSION_NAME")
    error = refusal(f"natslab {command}")
    assert isinstance(error, CommandError)
    assert stable(error) == snapshot


@pytest.mark.parametrize(("value", "right"), [("268", True), ("39", None)])
def test_card_with_a_band_shows_the_measured_value(value, right):
    go("natslab predict busiest", "How many?\n- about 270\n- 500").say("about 270")
    card = go(f"natslab answer busiest {value} --band 251-305", "It got {}.\nabout 270: Chance.")
    assert card.json()["right"] is right
    for shown in (card.text(), card.html(True), card.html(False)):
        assert value in shown and ("Chance" in shown) == bool(right)


def test_only_a_result_within_its_band_matches_the_stored_one(monkeypatch):
    def passes(value, stored):
        go("natslab predict busiest", "How many?")
        fresh = repr(go(f"natslab answer busiest {value} --band 251-305", "It got {}."))
        return len(set(masks.mask_text(fresh, stored))) == 1

    with open_masks() as masks:
        monkeypatch.setenv(*masks.environment.popitem())
        for stored in ("It got 270.", "It got 251 to 305."):  # earlier releases stored the band
            assert passes(268, stored) and not passes(39, stored)
        assert not passes(268, "It lost 270.")


def test_unforeseen_result_gets_no_explanation():
    go("natslab predict copies", PREDICTION).say("1")
    assert "Fan-out" in go("natslab answer copies 5", "1: Fan-out.").text()
    assert "Fan-out" not in go("natslab answer copies 0", "1: Fan-out.").text()


def test_shipped_lesson_is_recognised_without_its_name(monkeypatch):
    monkeypatch.delenv("JPY_SESSION_NAME")
    question, explanations, _ = editions.find_prediction(lessons.read_author_edition(LESSON), "copies")
    go("natslab predict copies", question)
    assert go("natslab answer copies 1", explanations).json()["right"] is None


def test_only_the_expected_error_gives_a_result(lesson_folder, monkeypatch):
    name = "11-your-first-stream.ipynb"
    monkeypatch.setenv("JPY_SESSION_NAME", str(lesson_folder / name))
    cells = {cell["id"]: editions.source_of(cell) for cell in lessons.read_author_edition(name)["cells"]}
    original, prediction_name, ran, errors = cells["11-36"], cells["11-36b"].split()[2], [], {}
    monkeypatch.setattr(current_session(), "cells", lambda: ran)
    monkeypatch.setattr(current_session(), "cell_errors", errors)

    def judge(source, error):
        ran.append(source)
        errors[source] = error
        go(f"natslab predict {prediction_name}", PREDICTION).prediction.replace_guess(["5"])
        return go(f"natslab answer {prediction_name} 5").json()["right"]

    for error in ("CommandError: a typo", "JetStreamError: in use (error 10058)"):
        with pytest.raises(CommandError):
            judge(original.replace("EUROPE", "ORDERS"), error)
    assert judge(original.replace("orders.eu", "eu"), "") is None
    assert judge(original, "JetStreamError: overlap (error 10065)") is True
    assert judge("unrelated()", "NameError: ") is True
