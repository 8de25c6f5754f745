"""Formatting of durations and lists for messages."""

import pytest

from natslab._util.text import available_hint, format_elapsed, format_ns
from tests.kit.wording import mentions


@pytest.mark.parametrize(
    ("seconds", "hours", "expected"),
    [
        (-1, False, "0.0 s"),
        (9.94, False, "9.9 s"),
        (119, False, "119 s"),
        (7199, True, "120 min"),
        (7200, True, "2 h"),
        (7200, False, "120 min"),
    ],
)
def test_elapsed_time_uses_the_largest_useful_unit(seconds, hours, expected):
    assert format_elapsed(seconds, hours=hours) == expected


def test_a_negative_duration_stays_a_number():
    assert format_ns(-1) == "-1"


def test_long_name_list_is_truncated_with_a_count():
    hint = available_hint([f"n{number}" for number in range(1, 21)])
    assert mentions(hint, "n8", 12) and not mentions(hint, "n9")
