"""Run a scenario, and judge the views whenever it reads them."""

import time
from collections import Counter
from dataclasses import dataclass, field

import pytest

from tests.witness.client import TIMEOUT
from tests.witness.facts import Facts
from tests.witness.reading import check_texts, read_all
from tests.witness.runner import Inconclusive, Runner
from tests.witness.scenarios import format_script

#: A view may lag behind the servers. A statement is false if it outlasts these pauses, in seconds.
PATIENCE = (0.5, 1.5, 3)


@dataclass
class Outcome:
    steps: list
    falsehoods: list = field(default_factory=list)
    corrected: list = field(default_factory=list)  # false statements that a later reading no longer had
    checked: Counter = field(default_factory=Counter)
    unchecked: Counter = field(default_factory=Counter)
    removed: int = 0  # messages, if all clients were observed
    explained: int = 0  # those of them for which the stream view gives a true cause
    problem: str = ""  # why the scenario is inconclusive
    texts: list = field(default_factory=list)  # of the last reading


def observe(runner):
    """Return all that the servers and the clients report of a system at rest."""
    runner.collect_logs()
    records = runner.records
    consumers = [consumer for stream in records.streams.values() for consumer in stream.all_consumers]
    logged = [(len(each.deliveries), sum(map(len, each.answers.values()))) for each in consumers]
    return runner.poll().summarize(), records.received.total(), logged


def read_at_rest(runner):
    """Return the views' texts and the verdict on them, from a reading during which nothing changed."""
    deadline = time.monotonic() + 4 * TIMEOUT
    while time.monotonic() < deadline:
        before = observe(runner)
        time.sleep(0.02)
        if observe(runner) == before:
            texts = read_all(runner.lab, runner.records)
            runner.read_contents()
            if observe(runner) == before:
                return texts, check_texts(texts, runner.records)
    raise Inconclusive("the system did not come to rest")


def judge(runner, outcome, patience):
    outcome.texts, verdict = read_at_rest(runner)
    first = verdict
    for pause in patience:
        if verdict.falsehoods:
            time.sleep(pause)
            outcome.texts, verdict = read_at_rest(runner)
    outcome.falsehoods = verdict.falsehoods
    outcome.corrected += first.falsehoods if not verdict.falsehoods else []
    outcome.checked, outcome.unchecked = verdict.checked, verdict.unchecked
    if (records := runner.records).is_observed:
        removed = {name: Facts(records, {}, name).removed() for name in records.report.streams}
        outcome.removed = sum(removed.values())
        outcome.explained = sum(min(count, verdict.explained[name]) for name, count in removed.items())


def run_scenario(steps, patience=PATIENCE):
    """Perform the steps in a new lab until a reading has a false statement, and return the `Outcome`."""
    outcome = Outcome(steps)
    try:
        with Runner() as runner:
            for step in steps:
                if step.action != "read":
                    runner.perform(step)
                    continue
                judge(runner, outcome, patience)
                if step.arguments["rest"] and not outcome.falsehoods:
                    time.sleep(step.arguments["rest"])  # natslab draws some conclusions only after a while
                    judge(runner, outcome, patience)
                if outcome.falsehoods:
                    break
    except Inconclusive as error:
        outcome.problem = str(error)
    return outcome


def assert_true(steps, *, may_stall=False):
    """Run a scenario as a test, with time for a busy machine, and return its `Outcome`."""
    outcome = run_scenario(steps, (*PATIENCE, 10))
    if may_stall and outcome.problem.endswith("an election"):
        pytest.skip("the servers elected no leader")
    report = "\n".join([outcome.problem, *map(str, outcome.falsehoods), format_script(steps)])
    assert outcome.checked and not outcome.falsehoods and not outcome.problem, report
    return outcome


def shrink(outcome):
    """Return the outcome of a shorter scenario with the same kind of false statement, if there is one."""
    kind = (outcome.falsehoods[0].text.view, outcome.falsehoods[0].fact)
    for index in reversed(range(1, len(outcome.steps) - 1)):
        shorter = run_scenario(outcome.steps[:index] + outcome.steps[index + 1 :], PATIENCE[1:2])
        if any((each.text.view, each.fact) == kind for each in shorter.falsehoods):
            outcome = shorter
    return outcome
