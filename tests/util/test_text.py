"""Formatting of durations and lists for messages."""

import itertools

import pytest

from natslab._util.text import available_hint, edit_distance, format_elapsed, format_ns, is_typo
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


def test_edit_distance_agrees_with_the_textbook_algorithm_up_to_its_limit():
    def textbook(a, b):
        d = {}
        for i, j in itertools.product(range(len(a) + 1), range(len(b) + 1)):
            options = (
                [d[i - 1, j] + 1, d[i, j - 1] + 1, d[i - 1, j - 1] + (a[i - 1] != b[j - 1])]
                if i and j
                else []
            )
            if i > 1 and j > 1 and a[i - 2 : i] == b[j - 2 : j][::-1]:
                options.append(d[i - 2, j - 2] + 1)
            d[i, j] = min(options, default=i + j)
        return d[len(a), len(b)]

    words = ["".join(letters) for length in range(5) for letters in itertools.product("abc", repeat=length)]
    for a, b in itertools.product(words, repeat=2):
        distance = textbook(a, b)
        assert (edit_distance(a, b, 1), edit_distance(a, b, 2)) == (min(distance, 2), min(distance, 3)), (
            a,
            b,
        )


def test_a_typo_is_one_slip_in_a_word_and_not_another_number():
    assert all(is_typo("workers", other) for other in ("worker", "WORKERS", "wrokers", "workerz"))
    assert not any(is_typo("web1", other) for other in ("web1", "web2", "web", "web12", "api1"))
    assert not is_typo("eu", "us")
