"""Splitting the client protocol into frames, and naming protocol points."""

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st

from natslab.clients.meter import Tally
from natslab.errors import CommandError
from natslab.servers.programs.frames import MAX_LINE, Frame, FrameSplitter
from natslab.servers.programs.injector import Injector, stable_subject
from natslab.servers.programs.messages import Step
from natslab.tools.explorer.schedules import derive_faults, format_schedule, parse_schedule

PAYLOADS = st.lists(st.sampled_from([b"a", b"\r\n", b"PUB a 1\r\n", b"\xff", b" "]), max_size=5).map(b"".join)


def split(splitter, data, cuts):
    edges = [0, *sorted(cut % (len(data) + 1) for cut in cuts), len(data)]
    return [item for a, b in zip(edges, edges[1:], strict=False) for item in splitter.feed(data[a:b])]  # noqa: RUF007


def joined(items):
    return b"".join(item if isinstance(item, bytes) else item.raw for item in items)


@seed(1)
@settings(max_examples=200)
@given(st.lists(PAYLOADS, max_size=8), st.lists(st.integers(0, 500), max_size=6))
def test_messages_are_parsed_or_counted_exactly_however_they_arrive(payloads, cuts):
    data = b"".join(b"pub a %d\r\n%b\r\nPING\r\n" % (len(payload), payload) for payload in payloads)
    splitter, tally = FrameSplitter(), Tally("a", "a", 0, "")
    splitter.count_from_now_on(Frame(b"pub a 2\r\n", b"xx\r\n"), tally)
    items = split(splitter, data, cuts)
    parsed = [item.payload for item in items if isinstance(item, Frame) and item.op == b"PUB"]
    assert joined(items) == data
    assert parsed == [payload for payload in payloads if len(payload) != 2]
    assert (tally.count, tally.bytes) == (len(payloads) - len(parsed), 2 * tally.count)


@seed(2)
@settings(max_examples=300)
@given(st.lists(st.sampled_from([b"HPUB ", b"MSG ", b"a ", b"2", b"0 ", b"-1", b"\r\n", b"\n", b"\t"])))
def test_malformed_input_passes_unchanged(parts):
    data = b"".join(parts)
    assert data.startswith(joined(FrameSplitter().feed(data)))


def test_endless_line_is_not_buffered():
    splitter, data = FrameSplitter(), b"x" * (MAX_LINE + 1)
    assert joined(splitter.feed(data)) + joined(splitter.feed(b"y")) == data + b"y"


def test_headers_can_be_added_and_removed():
    frame, block = Frame(b"MSG a 7 inbox 2\r\n", b"hi\r\n"), b"NATS/1.0 503\r\n\r\n"
    (changed,) = FrameSplitter().feed(frame.with_headers(block))
    assert (changed.subject, changed.sid, changed.reply) == (b"a", b"7", b"inbox")
    assert (changed.headers, changed.payload, changed.status) == (block, b"hi", "503")
    assert changed.with_headers(b"") == frame.raw


@pytest.mark.parametrize(
    ("subject", "stable"),
    [
        ("orders.eu.17", "orders.eu.17"),
        ("orders.3f2b8c1e-9d4a-4c6b-8a1f-0e5d7c9b2a41.paid", "orders.*.paid"),
        ("jobs.Xk3PqT9vLm2Rw8ZcYb5NdA", "jobs.*"),
        ("ticks.1798291875123", "ticks.*"),
        ("internationalizationxx", "internationalizationxx"),
    ],
)
def test_random_tokens_do_not_distinguish_points(subject, stable):
    assert stable_subject(subject) == stable


def test_fault_strikes_once_at_its_count_and_ignored_subjects_are_not_counted():
    injector = Injector()
    injector.arm(parse_schedule("drop publish b 2, kill before publish 4"), 1.0, ["beat.>"])
    steps = [Step(0, "w", 1, "publish", subject) for subject in ("a", "b", "beat.1", "b", "a", "b")]
    struck = [fault and fault.action for fault in map(injector.count, steps)]
    assert struck == [None, None, None, "drop", "kill before", None]
    assert [step.count for step in steps] == [1, 1, 0, 2, 2, 3]


def test_derived_schedules_are_the_declared_ones_and_survive_being_printed():
    points = [Step(1.0, "w", 1, "delivery", "a,b", 1), Step(1.008, "w", 1, "ack", "", 1)]
    faults = derive_faults(points, ["kill", "freeze", "lose"])
    assert [format_schedule((fault,)) for fault in faults] == [
        "kill before ack 1",
        "kill after ack 1",
        "freeze delivery a,b 1",
        *(f"kill {ms}ms after delivery a,b 1" for ms in (4, 2, 6)),
    ]
    assert parse_schedule(format_schedule(tuple(faults))) == tuple(faults)


@pytest.mark.parametrize("text", ["", "kill ack 1", "lose ack 1", "drop ack 0", "drop ack", "burn ack 1"])
def test_invalid_schedule_is_refused(text):
    with pytest.raises(CommandError):
        parse_schedule(text)
