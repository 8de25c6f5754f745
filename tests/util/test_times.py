"""Durations and timestamps are read as nats-server and the nats CLI write them."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab._util.text import format_ns
from natslab._util.times import GO_UNITS, parse_duration, unix_time
from natslab.servers.config import callout


@pytest.mark.parametrize(
    ("text", "go", "cli"),
    [
        ("500us", 0.0005, 0.0005), ("500μs", 0.0005, 0.0005), ("1m2.5s", 62.5, 62.5), (".5h", 1800, 1800),
        ("2d", None, 172800), ("1.5", None, 1.5), ("1m30", None, None), ("", None, None), ("-1s", None, None),
        ("1..5h", None, None), ("1x", None, None), ("s", None, None), ("1s ", None, None), ("٣s", None, None),
    ],
)  # fmt: skip
def test_parse_duration(text, go, cli):
    assert (parse_duration(text, GO_UNITS), parse_duration(text)) == pytest.approx((go, cli))


@given(st.integers(0, 10**17))
def test_formatted_duration_round_trips(nanoseconds):
    assert parse_duration(format_ns(nanoseconds)) == pytest.approx(nanoseconds / 1e9)


@given(st.text("0123456789.nuµmshd -+e", max_size=12))
def test_parse_duration_accepts_arbitrary_text(text):
    assert (parse_duration(text) or 0) >= 0


@pytest.mark.parametrize(("value", "seconds"), [("500us", 0.0005), ("1m30s", 90), (1.5, 1.5), (None, 2)])
def test_callout_timeout(value, seconds):
    settings = {"authorization": {} if value is None else {"timeout": value}}
    assert callout.get_timeout(settings) == pytest.approx(seconds)


@pytest.mark.parametrize(
    ("value", "seconds"),
    [
        ("1970-01-01T00:00:01.500000999Z", 1.5), ("1970-01-01T02:00:01+02:00", 1),
        ("0001-01-01T00:00:00Z", 0), ("0001-01-01T00:00:00", 0), ("soon", 0), (None, 0),
    ],
)  # fmt: skip
def test_unix_time(value, seconds):
    assert unix_time(value) == seconds
