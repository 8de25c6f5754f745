"""Messages fetched with `--hold`, and their ack, nak, wpi and term, on a real server."""

from __future__ import annotations

import time
from collections.abc import Callable

import pytest

from natslab.commands.completion import complete
from natslab.errors import ClientError, CommandError
from natslab.tape.event import Ack, Deliver, Mark
from tests.kit.refusals import assert_message, raises
from tests.kit.streams import Bench
from tests.kit.wording import mentions


@pytest.fixture(autouse=True)
def orders(go: Bench) -> None:
    """The stream of the test."""
    go.make()


def pending(go: Bench, consumer: str = "c") -> int:
    return int(go.info(consumer)["num_ack_pending"])


def test_held_messages_are_acked_individually(go: Bench, snapshot) -> None:
    go.fill_with(4)
    go("con add {S} c")
    got = go("con next {S} c --count 4 --hold")
    assert got.seqs == [1, 2, 3, 4]
    assert_message(repr(got).splitlines()[0], snapshot, "%natslab ack", "nak", "wpi", "term")
    assert go.lab.hub.clients["hold"].holds is True
    assert sorted(go.lab.held) == [(go.stream, "c", n) for n in (1, 2, 3, 4)]
    assert [row[2] for row in go("natslab held").rows] == ["1", "2", "3", "4"]
    assert pending(go) == 4

    assert_message(go("natslab ack {S} c 2"), snapshot, go.stream, 2, "c")
    assert pending(go) == 3
    assert go.info("c")["ack_floor"]["stream_seq"] == 0
    go("natslab ack {S} c 1")
    assert go.info("c")["ack_floor"]["stream_seq"] == 2
    assert_message(repr(go("natslab wpi {S} c 3")), snapshot, go.stream, 3, "c")
    assert (go.stream, "c", 3) in go.lab.held
    assert pending(go) == 2
    ended = go("natslab term {S} c 3 --reason 'bad order'")
    assert_message(repr(ended), snapshot, go.stream, 3)
    assert ended.facts["wire"] == "+TERM bad order"
    assert pending(go) == 1
    go("natslab nak {S} c 4")
    assert go.lab.held == {}
    assert_message(repr(go("natslab held")), snapshot)
    again = go("con next {S} c --hold")
    assert (again.seqs, again[0].attempt) == ([4], 2)
    assert go.lab.held[(go.stream, "c", 4)].attempt == 2


def test_second_ack_reports_the_first(go: Bench) -> None:
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    go("natslab term {S} c 1")
    go.lab.settle()
    with pytest.raises(CommandError) as error:
        go("natslab ack {S} c 1")
    assert mentions(error.value.what, "terminated")


@pytest.mark.slow
def test_delayed_nak_postpones_redelivery(go: Bench, snapshot) -> None:
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    said = go("natslab nak {S} c 1 --delay 1h")
    assert_message(repr(said), snapshot, go.stream, 1, "1h")
    assert said.facts["wire"] == '-NAK {"delay": 3600000000000}'
    nothing = go("con next {S} c --wait 50ms")
    assert len(nothing) == 0
    assert_message(nothing.why, snapshot, 408)


@pytest.mark.slow
def test_delayed_nak_redelivers_after_the_delay(go: Bench) -> None:
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    go("natslab nak {S} c 1 --delay 50ms")
    assert go("con next {S} c --wait 5s")[0].attempt == 2


def test_nak_of_the_last_delivery_promises_no_other(go: Bench) -> None:
    go.fill_with(2)
    go("con add {S} c --max-deliver 1")
    go("con next {S} c --hold")
    outputs = repr(go("natslab nak {S} c 1")), repr(go("con next {S} c --nak"))
    assert all("max_deliver" in text and "will be redelivered" not in text for text in outputs)


def test_term_reason_reaches_the_advisory(go: Bench) -> None:
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    heard = go("events --js-advisory --no-srv-advisory --filter 'no such customer' --count 1")
    go("natslab term {S} c 1 --reason 'no such customer'")
    heard.wait()
    assert "no such customer" in str(heard.json())


def test_ack_all_releases_earlier_messages(go: Bench, snapshot) -> None:
    go.fill_with(3)
    go("con add {S} c --ack all")
    go("con next {S} c --count 3 --hold")
    said = go("natslab ack {S} c 2")
    assert_message(said.notes, snapshot, 2)
    assert sorted(go.lab.held) == [(go.stream, "c", 3)]
    assert go.info("c")["ack_floor"]["stream_seq"] == 2


def test_ack_none_consumer_holds_nothing(go: Bench, snapshot) -> None:
    go.fill_with(1)
    go("con add {S} c --ack none")
    got = go("con next {S} c --hold")
    assert (got.seqs, go.lab.held) == ([1], {})
    assert_message(repr(got).splitlines()[0], snapshot)


def test_acking_a_message_that_is_not_held_is_refused(go: Bench, snapshot) -> None:
    with pytest.raises(CommandError) as caught:
        go("natslab ack {S} c 7")
    assert_message(caught.value, snapshot, go.stream, 7)
    assert mentions(caught.value.hint, go.stream, "--hold")
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    for verb in ("ack", "nak", "wpi", "term"):
        with pytest.raises(CommandError) as caught:
            go(f"natslab {verb} {{S}} c 7")
        assert_message(caught.value, snapshot, go.stream, 1)
    for line in ("natslab ack {S} c", "natslab ack {S} c x", "natslab term {S} c", "natslab term --reason x"):
        with pytest.raises(CommandError):
            go(line)


@pytest.mark.slow
def test_ack_after_another_client_acked_is_reported(go: Bench, snapshot) -> None:
    go.fill_with(2)
    go("con add {S} c --wait 50ms")
    go("con next {S} c --hold")
    other = go("con next {S} c --wait 5s --as bob")
    assert (other.seqs, other[0].attempt) in (([2], 1), ([1], 2))
    while other.seqs != [1]:
        other = go("con next {S} c --wait 5s --as bob")
    said = go("natslab ack {S} c 1")
    assert_message(said.words, snapshot, go.stream, 1)
    assert_message(said.notes[0], snapshot, 1)
    assert go.lab.held == {}


@pytest.mark.slow
def test_ack_after_max_deliver_is_reported(go: Bench, snapshot) -> None:
    go.fill_with(1)
    go("con add {S} c --wait 50ms --max-deliver 1")
    go("con next {S} c --hold")
    later = go("con next {S} c --wait 200ms")
    assert_message(later.why, snapshot, 408)
    assert pending(go) == 0
    assert_message(repr(go("natslab ack {S} c 1")), snapshot, go.stream, 1, "c", "ack")
    # the ack floor does not advance past it (measured)
    assert go.info("c")["ack_floor"]["stream_seq"] == 0


def test_term_is_recorded_as_a_run_mark(go: Bench) -> None:
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    go("natslab term {S} c 1")
    go.lab.settle()
    marks = [e for e in go.lab.tape.between(0, go.lab.tape.head) if isinstance(e, Mark)]
    assert [m.what for m in marks if m.text == f"natslab term {go.stream} c 1"] == ["run"]


def test_completing_a_held_sequence(go: Bench) -> None:
    go.fill_with(2)
    go("con add {S} c")
    go("con next {S} c --count 2 --hold")
    assert [word for word, _ in complete("natslab", f"ack {go.stream} c ")[0]] == ["1", "2"]
    assert [word for word, _ in complete("natslab", f"ack {go.stream} ")[0]] == ["c"]


@pytest.mark.slow
def test_late_ack_is_accepted_with_a_note(go: Bench, wait_for: Callable[..., float], snapshot) -> None:
    go.fill_with(1)
    go("con add {S} c --wait 50ms")
    go("con next {S} c --hold")
    other = go("con next {S} c --wait 5s --no-ack --as bob")
    assert other[0].attempt == 2
    # natslab times the ack wait from the message's arrival, which is a little later than the server does.
    wait_for(lambda: time.time() - go.lab.held[go.stream, "c", 1].at > 0.05)
    said = go("natslab ack {S} c 1")
    assert_message(said.notes, snapshot, "50ms")
    assert pending(go) == 0


def test_ack_after_consumer_deletion_raises(go: Bench, snapshot) -> None:
    go.fill_with(2)
    go("con add {S} c")
    go("con next {S} c --count 2 --hold")
    go("con rm {S} c -f")
    with pytest.raises(ClientError) as caught:
        go("natslab ack {S} c 1")
    assert_message(caught.value, snapshot)
    assert go.lab.held == {}


def test_ack_after_consumer_reset_raises(go: Bench, snapshot) -> None:
    go.fill_with(1)
    go("con add {S} c")
    go("con next {S} c --hold")
    go("con reset {S} c -f")
    with raises(ClientError, snapshot):
        go("natslab ack {S} c 1")
    assert go.lab.held == {}


@pytest.mark.slow
def test_ack_after_the_holder_was_killed_raises(go: Bench, snapshot) -> None:
    go.fill_with(1)
    go("con add {S} c --wait 50ms")
    go("con next {S} c --hold")
    go("natslab kill hold")
    with raises(ClientError, snapshot):
        go("natslab ack {S} c 1")
    assert go("con next {S} c --wait 5s --hold")[0].attempt == 2
    go("natslab ack {S} c 1")
    assert pending(go) == 0


def test_another_client_may_hold(go: Bench) -> None:
    go.fill_with(2)
    go("con add {S} c")
    go("con next {S} c --hold --as alice")
    assert go.lab.hub.clients["alice"].holds is False  # true only during the fetch
    go("natslab ack {S} c 1")
    assert pending(go) == 0


@pytest.mark.slow
def test_term_with_a_server_name_stops_the_server(go: Bench, snapshot) -> None:
    assert_message(repr(go("natslab term n1")), snapshot, "n1")
    go("natslab restart n1")
    assert go("con ls {S}").names == []


def test_tape_records_deliveries_and_acks(go: Bench) -> None:
    go.fill_with(2)
    go("con add {S} c")
    go("con next {S} c --hold")
    go("con next {S} c --as bob")
    go("natslab nak {S} c 1 --delay 1h")
    go.lab.settle(timeout=3.0)
    events = [
        e
        for e in go.lab.tape.between(0, go.lab.tape.head)
        if isinstance(e, (Ack, Deliver)) and e.stream == go.stream
    ]
    given = [(e.seq, e.client, e.held) for e in events if isinstance(e, Deliver)]
    assert given == [(1, "hold", True), (2, "bob", False)]
    said = [(e.seq, e.verb, e.client, e.delay) for e in events if isinstance(e, Ack)]
    assert said == [(2, "ack", "bob", 0.0), (1, "nak", "hold", 3600.0)]


@pytest.mark.parametrize("verb", ["ack", "nak", "term"])
def test_ack_all_ignores_acks_of_an_older_delivery(go, verb, snapshot):
    go.fill_with(3)
    go("con add {S} c --ack all --wait 1h")
    go("con next {S} c --count 3 --hold")
    go("natslab nak {S} c 1")
    assert go("con next {S} c --ack").seqs == [1]  # the floor's consumer sequence is now 4
    result = go(f"natslab {verb} {{S}} c 3")
    assert (pending(go), go.info("c")["ack_floor"]["stream_seq"]) == (2, 1)
    assert sorted(go.lab.held) == [(go.stream, "c", 2)]
    assert_message(repr(result), snapshot, verb, 3, 4)


def test_term_settles_earlier_messages_with_ack_all(go, snapshot):
    go.fill_with(3)
    go("con add {S} c --ack all")
    go("con next {S} c --count 3 --hold")
    result = go("natslab term {S} c 2")
    assert (pending(go), sorted(go.lab.held)) == (1, [(go.stream, "c", 3)])
    assert_message(repr(result), snapshot, 2)
