"""Task checks return a one-sentence verdict for any state of the learner's work, and never raise."""

from __future__ import annotations

from concurrent.futures import Future
from itertools import pairwise
from types import SimpleNamespace
from typing import Any

import pytest

from natslab.commands import parse
from natslab.course.commands.task import TaskCard, _judge_when_settled
from natslab.course.lessons import tasks
from natslab.course.lessons.editions import GAP
from natslab.errors import CommandError, LabError

CHECK = "assert radio.count == 1, 'the radio is silent'\n# done: it speaks\n# hint: one\n# hint: two"


class Radio:
    def __init__(self, count: int) -> None:
        self.count = count


def run_check(*ran: str, **names: Any) -> tuple[str, str, str]:
    found = tasks.run_check(tasks.parse_task("radio", CHECK), names, ran)
    return found.state, found.sentence, found.detail


def test_each_state_has_a_verdict() -> None:
    assert run_check(radio=Radio(1)) == ("done", "it speaks", "")
    assert run_check(radio=Radio(0)) == ("not yet", "the radio is silent", "expected 1, found 0")
    assert run_check()[0] == "nothing tried" and run_check()[1].startswith("radio ")
    assert run_check(radio=None)[:2] == ("nothing tried", "radio is still empty")
    assert run_check(radio=5)[0] == "not yet"


def test_unedited_placeholder_counts_as_nothing_tried() -> None:
    check = f"%%natslab check radio\n{CHECK}"
    for gap in (GAP, "# your lines here"):  # copies from 0.1.0 have the second
        assert run_check("", gap, check, radio=Radio(1))[0] == "nothing tried"
    assert run_check("", f"{GAP}\n%nats pub a b", check, radio=Radio(1))[0] == "done"


def test_check_without_a_lab_suggests_starting_one() -> None:
    def look() -> None:
        raise LabError("There is no lab.", "Start one: %natslab up")  # not a message

    found = tasks.run_check(tasks.parse_task("x", "assert look()"), {"look": look})
    assert (found.state, found.detail) == ("no lab", "Start one: %natslab up")


def test_check_does_not_modify_the_namespace() -> None:
    names = {"a": 1}
    assert tasks.run_check(tasks.parse_task("x", "a = 2\nassert a == 2"), names).state == "done"
    assert names == {"a": 1}


def test_hints_and_success_text_are_read_from_comments() -> None:
    task = tasks.parse_task("radio", CHECK)
    assert (task.done, task.hints) == ("it speaks", ["one", "two"])


@pytest.mark.parametrize("body", ["assert (", "x = 1", ""])
def test_invalid_check_is_refused(body: str) -> None:
    with pytest.raises(CommandError):
        tasks.parse_task("x", body)


def test_a_cell_that_ran_twice_is_named_as_a_cause() -> None:
    pub = "%nats pub a b"
    book = {"cells": [{"source": pub}, {"source": [pub]}]}
    assert tasks.rerun_warning(["", pub, "x = 1", "x = 1"], {}) == ""
    for cell in (pub, f"import x\n{pub}"):
        assert "ran twice: `%nats pub a b`" in tasks.rerun_warning(["", cell, "x = 1", cell], {})
    assert tasks.rerun_warning(["", pub, pub], book) == "", "it stands there twice"
    assert "ran twice" in tasks.rerun_warning(["", pub, pub, pub], book)
    assert tasks.rerun_warning(["", pub, pub, "%natslab down\n%natslab up", pub], {}) == ""
    assert tasks.rerun_warning(["", *["%%natslab proves That.\n%js stream ls"] * 2], {}) == ""
    card = TaskCard(
        tasks.parse_task("n", "assert n"), tasks.Verdict("not yet", "no n", warning="A cell ran twice.")
    )
    assert "A cell ran twice." in card.html(True) and "A cell ran twice." in card.text()


def test_rerun_of_a_cell_is_blamed_only_if_it_may_concern_the_checked_stream() -> None:
    twice = ["%js stream add PARCELS --defaults"] * 2
    assert tasks.rerun_warning([*twice, '%%natslab check a\nassert info("ORDERS")'], {}) == ""
    for check in ('assert info("PARCELS")', "assert worker.count"):
        assert "PARCELS" in tasks.rerun_warning([*twice, f"%%natslab check a\n{check}"], {})


def test_check_reads_the_given_namespace() -> None:
    card = parse("natslab check n", "assert n == 1\n# done: yes", names={"n": 1}).run()
    assert "done: yes" in str(card)


def test_failing_check_is_repeated_less_and_less_often(lab, monkeypatch):
    pauses, attempts = [], []
    clock = SimpleNamespace(
        monotonic=lambda: sum(pauses), sleep=lambda seconds: pauses.append(seconds + 1e-6)
    )
    monkeypatch.setattr("natslab.course.commands.task.time", clock)
    task = tasks.parse_task("late", "assert arrived(), 'nothing has arrived'")
    verdict = _judge_when_settled(task, {"arrived": lambda: attempts.append(sum(pauses))})
    gaps = [round(later - earlier, 2) for earlier, later in pairwise(sorted(set(attempts)))]
    assert verdict.state == "not yet" and gaps == [0.05, 0.1, 0.2, 0.4, 0.5, 0.5, 0.5, 0.5, 0.25]


def test_task_with_a_click_is_judged_although_its_cell_is_empty() -> None:
    task = tasks.parse_task("floor", "assert acks\nassert acks == [3]\n# click: Click a message")
    states = [tasks.run_check(task, {"acks": acks}, [GAP, "check"]).state for acks in ([], [5], [3])]
    assert states == ["nothing tried", "not yet", "done"]
    assert tasks.run_check(task, {"acks": []}, ["x = 1", "check"]).state == "not yet"
    rerun = [GAP, "%%natslab check floor", "%natslab picture acks", "%%natslab check floor"]
    assert tasks.run_check(task, {"acks": []}, rerun).state == "nothing tried"


def test_only_a_task_is_advised_to_reset() -> None:
    twice = ["%nats pub a b"] * 2
    assert "reset" in tasks.rerun_warning([*twice, "%%natslab check a\nassert a"], {})
    assert "reset" not in tasks.describe_rerun([*twice, "%%natslab proves A.\nassert a"], {})


def test_timeout_names_the_condition_but_not_the_message_for_a_wrong_value() -> None:
    task = tasks.parse_task("reply", "assert reply.result(0) == 1, 'too many'")
    verdict = tasks.run_check(task, {"reply": Future()})
    assert verdict.state == "not yet"
    assert "reply.result(0)" in verdict.sentence and "too many" not in verdict.sentence
