"""The suite's wait helpers tolerate a temporarily missing field, and do not hide errors."""

import asyncio

import pytest

from tests.kit.waiting import until, wait_until

pytestmark = pytest.mark.parametrize(
    "wait",
    [wait_until, lambda condition, timeout: asyncio.run(until(condition, timeout))],
    ids=["blocking", "async"],
)


def test_a_missing_field_is_waited_for(wait):
    reports = [{}, {"leader": ""}, {"leader": "n1"}, {"leader": "n2"}]
    wait(lambda: reports.pop(0)["leader"], 30)
    assert reports == [{"leader": "n2"}]


@pytest.mark.parametrize(
    ("condition", "timeout", "error"),
    [
        (lambda: {}["leader"], 0.02, KeyError),
        (lambda: False, 0.02, AssertionError),
        (lambda: 1 / 0, 999, ZeroDivisionError),
    ],
    ids=["stays missing", "stays false", "other error"],
)
def test_a_condition_that_never_holds_fails(wait, condition, timeout, error):
    with pytest.raises(error):
        wait(condition, timeout)
