"""The summaries of the JetStream views, checked against a real server that is driven by commands."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

import pytest

from natslab.commands.run import parse
from natslab.runtime.lab import Lab
from natslab.views import _contract as views
from natslab.views._contract import list_views, load_view
from tests.kit.wording import mentions
from tests.views.pictures import check


class Desk:
    """Runs commands in a lab and reads the resulting view states and summaries."""

    def __init__(self, lab: Lab, wait_for: Callable[..., float]) -> None:
        self.lab = lab
        self.wait = wait_for

    def do(self, *lines: str) -> Any:
        for line in lines:
            result = parse(line).run()
        self.lab.settle()
        return result

    def state(self, view, *of):
        return self.lab.view(view, *of).state

    def until(self, condition, view, *of):
        """Wait until `condition` holds for the view's state; return its sentence and note, one per line."""
        state = None

        def holds():
            nonlocal state
            state = self.state(view, *of)
            with contextlib.suppress(LookupError):  # the stream or consumer is not reported yet
                return condition(state)

        try:
            self.wait(holds)
        except AssertionError:
            pytest.fail(load_view(view).table(state).text())
        check(load_view(view), state)
        return "\n".join(load_view(view).describe(state))

    def says(self, view, *of):
        return self.until(lambda state: True, view, *of)

    def stream_loses(self, name, reasons):
        """Wait until messages have left the stream for exactly these reasons; return sentence and table."""
        words = self.until(lambda state: state.streams[name].reasons == reasons, "stream", name)
        return [words, *(" | ".join(row) for row in self.lab.view("stream", name).table().rows)]


@pytest.fixture(scope="module")
def shared() -> Iterator[Lab]:
    with Lab.up() as lab:
        yield lab


@pytest.fixture
def desk(shared: Lab, wait_for: Callable[..., float]) -> Iterator[Desk]:
    """A desk on the shared lab. Streams are deleted after each test."""
    desk = Desk(shared, wait_for)
    yield desk
    for name, one in desk.lab.view("stream").state.streams.items():
        if one.exists:
            desk.do(f"js stream rm {name} -f")


def offered(text):
    """The command that a view suggests."""
    return text.partition("%")[2]


def totals(state):
    return state.totals("JOBS", "dd")


@pytest.mark.parametrize("view", ["acks", "stream"])
def test_suggested_command_creates_the_missing_stream(desk: Desk, view: str) -> None:
    line = offered(desk.says(view, "NEW"))
    desk.do(line)
    assert line not in desk.until(lambda state: state.streams["NEW"], view, "NEW")
    assert desk.do("js stream info NEW").config.subjects == ["new.>"]
    desk.do("js stream rm NEW -f")
    assert offered(desk.until(lambda state: not state.streams["NEW"].exists, "stream", "NEW")) == line


@pytest.mark.slow
def test_expired_marker_is_not_reported_as_missing(desk: Desk, snapshot) -> None:
    def marker_expired(state):
        entry = state.buckets["SESSIONS"].keys["sue"].entries[-1]
        return (entry.op, entry.rev, entry.why) == ("marker", 2, "expired")

    desk.do("js kv add SESSIONS --marker-ttl 1s", "js kv create SESSIONS sue in --ttl 1s")
    assert desk.until(marker_expired, "kv", "SESSIONS") == snapshot


def test_max_ack_pending_lowered_below_pending_count(desk: Desk, snapshot) -> None:
    desk.do(
        "js stream add JOBS --subjects jobs --defaults",
        "js consumer add JOBS dd --pull --wait 1h --defaults",
        "nats pub jobs x -J --count 4",
        "js consumer next JOBS dd --count 3 --hold",
        "js consumer edit JOBS dd --max-pending 2 -f",
    )
    words = desk.until(
        lambda s: s.consumer("JOBS", "dd").limit == 2 and totals(s).flight == 3, "acks", "JOBS"
    )
    assert words == snapshot
    desk.do("natslab ack JOBS dd 1")
    assert desk.until(lambda s: totals(s).flight == 2, "acks", "JOBS") == snapshot


def test_per_subject_limit_names_subject_and_sequences(desk: Desk, snapshot) -> None:
    desk.do("js stream add LOGS --subjects logs.> --max-msgs-per-subject 3 --defaults")
    desk.do("nats pub logs.b x -J", "nats pub logs.a x -J --count 4")
    words = desk.until(lambda s: s.streams["LOGS"].removed == {2: "max_msgs_per_subject"}, "stream", "LOGS")
    assert mentions(words, 3, 5, "logs.a", 2)
    assert words == snapshot


def test_a_filter_that_matches_nothing(desk: Desk, snapshot) -> None:
    desk.do(
        "js stream add JOBS --subjects jobs.> --defaults",
        "nats pub jobs.eu x -J",
        "js consumer add JOBS dd --filter jobs.us --pull --defaults",
    )
    words = desk.until(lambda s: s.consumer("JOBS", "dd").reported["stored"] == 0, "acks", "JOBS")
    assert mentions(words, "jobs.us") and not offered(words)
    assert words == snapshot
    desk.do("nats pub jobs.us x -J")
    assert offered(desk.until(lambda s: totals(s).stored == 1, "acks", "JOBS")) == "js consumer next JOBS dd"


def test_help_and_recording_repr_list_every_view(desk: Desk) -> None:
    said = str(desk.do("natslab view --help"))
    assert not [name for name in list_views() if name not in said]
    recorded = repr(desk.lab.record())
    assert not [name for name in list_views() if f".view({name!r})" not in recorded]


def test_purged_messages_do_not_count_as_acked(desk: Desk, snapshot) -> None:
    desk.do(
        "js stream add JOBS --subjects jobs --defaults",
        "js consumer add JOBS dd --pull --defaults",
        "nats pub jobs x -J --count 6",
        "js consumer next JOBS dd --count 4 --hold",
        "natslab ack JOBS dd 2",
        "js stream rmm JOBS 3 -f",
    )

    def counts(expected):
        def holds(state):
            counted = totals(state)
            return (counted.acked, counted.removed, counted.terminated, counted.flight) == expected

        return desk.until(holds, "acks", "JOBS")

    assert counts((1, 1, 0, 2)) == snapshot
    desk.do("js stream purge JOBS -f")
    assert counts((1, 3, 0, 0)) == snapshot
    assert str(desk.do("natslab ack JOBS dd 1")) == snapshot
    desk.do("nats pub jobs x -J", "js consumer next JOBS dd --ack")
    counts((2, 3, 0, 0))


def test_messages_evicted_by_limit_do_not_count_as_acked(desk: Desk) -> None:
    desk.do(
        "js stream add JOBS --subjects jobs --max-msgs 3 --defaults",
        "js consumer add JOBS dd --pull --defaults",
        "nats pub jobs x -J --count 3",
        "js consumer next JOBS dd --count 2 --hold",
        "nats pub jobs x -J --count 2",
    )
    desk.until(lambda s: (totals(s).removed, totals(s).acked) == (2, 0), "acks", "JOBS")


def test_removal_by_consumer_delete_is_not_an_ack(desk: Desk, snapshot) -> None:
    desk.do(
        "js stream add EV --subjects ev --retention interest --defaults",
        "js consumer add EV a --pull --defaults",
        "js consumer add EV b --pull --defaults",
        "nats pub ev x -J --count 4",
        "js consumer next EV a --count 2 --ack",
    )
    desk.until(lambda s: s.streams["EV"].readers["a"].settled(2), "stream", "EV")
    assert desk.stream_loses("EV", {}) == snapshot
    desk.do("js consumer rm EV b -f")
    assert desk.stream_loses("EV", {"consumer deleted": 2}) == snapshot
    desk.do("js consumer next EV a --ack", "js consumer rm EV a -f")
    assert desk.stream_loses("EV", {"consumer deleted": 3, "acked": 1}) == snapshot
    desk.do("nats pub ev x -J")
    assert desk.stream_loses("EV", {"consumer deleted": 3, "acked": 1, "no interest": 1}) == snapshot


@pytest.mark.parametrize("retention", ["work", "interest"])
def test_term_does_not_count_as_an_ack(desk: Desk, retention: str, snapshot) -> None:
    desk.do(
        f"js stream add JOBS --subjects jobs --retention {retention} --defaults",
        "js consumer add JOBS dd --pull --defaults",
        "nats pub jobs x -J --count 3",
        "js consumer next JOBS dd --count 2 --hold",
        "natslab term JOBS dd 1",
    )
    assert desk.stream_loses("JOBS", {"terminated": 1})[0] == snapshot
    desk.do("natslab ack JOBS dd 2")
    assert desk.stream_loses("JOBS", {"terminated": 1, "acked": 1})[0] == snapshot


def test_lowered_limit_has_its_own_removal_reason(desk: Desk, snapshot) -> None:
    desk.do(
        "js stream add LOGS --subjects logs.> --defaults",
        "nats pub logs.a x -J --count 8",
    )
    desk.until(lambda s: len(s.streams["LOGS"].kept) == 8, "stream", "LOGS")
    desk.do("js stream edit LOGS --max-msgs 3 -f")
    reasons = {"new max_msgs": 5}
    assert desk.stream_loses("LOGS", reasons) == snapshot
    desk.do("nats pub logs.a x -J")
    reasons["max_msgs"] = 1
    assert desk.stream_loses("LOGS", reasons) == snapshot
    desk.do("js stream edit LOGS --max-msgs-per-subject 1 -f")
    reasons["new max_msgs_per_subject"] = 2
    assert desk.stream_loses("LOGS", reasons) == snapshot


@pytest.mark.slow
@pytest.mark.live_pictures
def test_views_note_a_frozen_or_down_server(wait_for: Callable[..., float], snapshot) -> None:
    with Lab.up() as lab:
        desk = Desk(lab, wait_for)
        desk.do(
            "js stream add JOBS --subjects jobs --defaults",
            "js consumer add JOBS dd --pull --wait 1s --defaults",
            "js stream add COPY --mirror JOBS --defaults",
            "js kv add CFG",
            "js kv put CFG color blue",
            "nats pub jobs x -J --count 4",
            "js consumer next JOBS dd --count 2 --hold",
        )
        desk.until(lambda s: totals(s).ack_pending == 2, "acks", "JOBS")
        desk.until(lambda s: s.streams["COPY"].messages == 4, "mirrors")
        for fault, state in (("freeze", "frozen"), ("kill", "down")):
            desk.do(f"natslab {fault} n1")
            for view in ("acks", "kv", "mirrors"):
                words = desk.says(view)
                assert mentions(words.split("\n")[1], "n1", state)
                assert words == snapshot(name=f"{view} {state}")


@pytest.mark.parametrize("name", [name for name in list_views() if name != "routing"])
def test_empty_view_reports_a_frozen_server(name: str, snapshot) -> None:
    view = views.load_view(name)
    state = view.start(())
    state.servers = {"n1": "frozen"}
    assert mentions(view.describe(state)[0], "n1", "frozen")
    state.servers = {"n1": "down"}
    assert view.describe(state)[0] == snapshot
