"""Seeded runs of all kinds of operations, after which each has the one outcome that its client got."""

import json
import os
import shlex
import shutil
from collections import defaultdict

import pytest

from natslab.loop import run
from natslab.runtime.lab import Lab
from natslab.why.accounting import Accounting
from natslab.why.answers import ask
from natslab.why.history import History
from tests.kit import operations
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.slow

SEEDS = [0, 29, 52]  # with silent drops, failed reads, and +NXT from either kind of client
if os.environ.get("NATSLAB_SOAK"):
    SEEDS += [pytest.param(seed, marks=pytest.mark.soak) for seed in range(500) if seed not in SEEDS]
#: What the script got -> the outcomes that fit, where either side knows more than the other
FITTING = {
    "no key": ("never", "not yet"),
    "timeout": ("timeout", "unanswered"),
    "dropped silently": ("rejected", "unexplained"),
}


async def perform(lab, seed):
    return await operations.Script(await lab.client("app"), seed).run()


def list_differences(lab, witnessed):
    """Return each target whose outcomes differ from the script's, in their number, order or names."""
    lab.settle()
    expected, actual = defaultdict(list), defaultdict(list)
    for operation, target, outcome in witnessed:
        expected[operation, target].append(outcome)
    for each in Accounting(History(lab.tape)).outcomes:
        names = {"copy": f"{each.actor} {each.seq}", "delivery": f"{each.target} {each.seq}"}
        actual[each.operation, names.get(each.operation, each.target)] += [each.name] * each.total
    for outcomes in expected, actual:
        outcomes["pull", "c"].sort()  # the tape has only their totals
    return [
        (key, expected[key], actual[key])
        for key in sorted({*expected, *actual})
        if len(expected[key]) != len(actual[key])
        or any(b not in FITTING.get(a, [a]) for a, b in zip(expected[key], actual[key], strict=True))
    ]


@pytest.mark.parametrize("seed", SEEDS)
def test_each_operation_has_the_outcome_that_its_client_got(seed, tmp_path):
    with Lab.start() as lab:
        if seed % 2:  # a program is observed by other code than the lab's own clients
            script, notes = shutil.copy(operations.__file__, tmp_path), tmp_path / "notes.json"
            result = lab.run(f"natslab snippet --wait 90s {shlex.join([script, str(seed), str(notes)])}")
            assert result.exit_code == 0
            witnessed = json.loads(notes.read_text(encoding="utf-8"))
        else:
            witnessed = run(perform(lab, seed))
        wait_until(
            lambda: not list_differences(lab, witnessed),
            pause=0.1,
            explain=lambda: str(list_differences(lab, witnessed)),
        )
        has_gap = any(each.name == "unexplained" for each in Accounting(History(lab.tape)).outcomes)
        assert any(answer.topic == "unexplained" for answer in ask(lab.tape).items) == has_gap
