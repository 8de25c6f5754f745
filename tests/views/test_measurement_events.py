"""The latency, servers and wire views, drawn from stored measurements."""

import pytest

from natslab.errors import CommandError
from natslab.tape.measurements import Benchmark, Reading
from natslab.views import latency, servers, wire
from natslab.views.latency.state import MAX_RUNS
from natslab.views.wire.state import MAX_CAPTURES
from tests.views.pictures import numbers, simple_marks
from tests.views.replay import Replay


def timed_run(p99, loop="open loop"):
    percentiles = {"p50": 100_000, "p90": 150_000, "p99": p99, "max": 9_000_000}
    return Benchmark(["js pub sync", "orders"], 200, 1234.5, loop, percentiles, [(50, 180), (69, 20)])


def test_latency_compares_rates_until_a_run_has_percentiles():
    replay = Replay(latency)
    replay.check("%nats bench")
    marks = replay.snap("bench", Benchmark(["pub", "a"], 1, 0, "one way")).check("--msgs")
    assert "run/1/bar" not in marks and not replay.scene.legend
    replay.snap("bench", Benchmark(["pub", "b"], 9000, 45_678, "one way")).check(2, "45 700")
    assert "run/3/histogram" in replay.snap("bench", timed_run(2_000_000)).check(3, "p50", "p99")
    replay.snap("bench", timed_run(8_000_000, "closed loop")).check("p99", 3, 4, "closed loop")


def test_latency_keeps_the_newest_runs_that_match():
    every, second, none = Replay(latency), Replay(latency, "2"), Replay(latency, "nothing")
    for _ in range(MAX_RUNS + 1):
        for replay in (every, second, none):
            replay.snap("bench", timed_run(2_000_000))
    assert (list(every.state.runs), list(second.state.runs)) == (list(range(2, MAX_RUNS + 2)), [2])
    none.check("%natslab view latency")


def load(replay, name, *counts, server_id="first", slow=0):
    """Report one reading a second for each count of messages."""
    for count in counts:
        reading = Reading(replay.t + 1, server_id, 3.0, 2**24, 4, count, count, slow)
        replay.snap("load", {"readings": [reading]}, place=name, after=1)
    return replay


def test_servers_summary_reports_the_most_urgent_change():
    replay = Replay(servers, servers=("n1", "n2"))
    replay.check()
    load(replay, "n1", 0).check()
    load(load(replay, "n1", 10), "n2", 0, 500).check("n2", 500)
    assert "srv/n1/cpu/restarts" in load(replay, "n1", 0, 5, server_id="second").check("n1")
    assert [rate for _, rate in replay.state.points("n1", "in_msgs")] == [10, 5]
    load(replay, "n2", 510, slow=2).check("n2", 2)
    replay.server("n1", "frozen").check("n1", "frozen")
    assert replay.rows[0][2:7] == ["-"] * 5
    assert list(replay.server("n1", "removed").state.series) == ["n2"]


def test_servers_view_explains_missing_reports():
    load(Replay(servers, "n9"), "n1", 0).check("%natslab view servers")
    Replay(servers, is_attached=True).check("--system")


def frames(replay, client, connection, *ops, tls=False, secret="", last=False):
    """Report frames, each given as its text; the first word is the operation."""
    for text in ops:
        op = text.split()[0]
        frame = {"client": client, "connection": connection, "op": op, "text": text, "size": len(text)}
        replay.snap("frame", {**frame, "sent": op != "INFO", "tls": tls, "secret": secret, "last": last})
    return replay


def test_wire_shows_what_each_tls_mode_exposes():
    replay = Replay(wire)
    replay.check("%natslab tap")
    handshakes = "handshake " + "16 03 01 " * 30, "handshake 14 03"
    frames(replay, "first", 1, *handshakes, "encrypted 17 03", tls=True).check("first")
    assert replay.state.capture("first").rows["handshake/sent"].text == handshakes[0]
    frames(frames(replay, "later", 2, "INFO {}"), "later", 2, *handshakes, tls=True).check("later", "INFO")
    frames(replay, "plain", 3, "INFO {}", "PING", "PUB a 1\r\n\x00", "PUB b " + "x" * 400).check(
        "plain", "TLS"
    )
    assert replay.column(2) == ["first", "after INFO", "none"]
    assert replay.state.capture("plain").readable == ["INFO", "PUB"]
    connect = 'CONNECT {"name":"' + "n" * 120 + '","pass":"****"}'
    marks = frames(replay, "ann", 4, "INFO {}", connect, secret="password", last=True).check(
        "ann", "password"
    )
    assert "capture/4/full" in marks and '"pass":"****"' in dict(marks["capture/4/CONNECT/sent/0"].runs)
    assert replay.column(0) == ["later", "plain", "ann"]


def test_wire_keeps_only_whole_recent_captures_of_the_chosen_clients():
    replay = frames(frames(Replay(wire, "ann"), "ben", 0, "INFO {}"), "ann", 1, "PUB a 0")
    with pytest.raises(CommandError, match="%natslab tap ann"):
        replay.state.capture("ann")
    assert not replay.state.captures
    for connection in range(MAX_CAPTURES + 1):
        frames(replay, "ann", connection, "INFO {}")
    assert (
        len(replay.state.captures) == MAX_CAPTURES
        and replay.state.capture("ann").key == f"capture/{MAX_CAPTURES}"
    )
    assert Replay(wire, is_attached=True).check() == {}


def test_servers_charts_have_time_ticks():
    marks = load(Replay(servers), "n1", *range(21)).check()
    for field in ("cpu", "connections"):
        chart, ticks = marks[f"srv/n1/{field}/ground"], [marks[f"axis/{field}/tick{i}"] for i in range(3)]
        assert [tick.x for tick in ticks] == pytest.approx(
            [chart.x + chart.w * i / 2 for i in range(3)], abs=0.1
        )
        assert [numbers(tick.runs[0][0]) for tick in ticks] == [{"20"}, {"10"}, set()]


def test_latency_legend_explains_the_line_to_the_maximum():
    replay = Replay(latency).snap("bench", timed_run(2_000_000))
    assert replay.check()["run/1/tail"].classes in [entry.classes for entry in replay.scene.legend]


def test_latency_explains_an_empty_row_beside_a_timed_run():
    replay = Replay(latency).snap("bench", Benchmark(["pub", "a"], 9000, 45_678, "one way"))
    assert "run/1/untimed" not in replay.check()
    marks = replay.snap("bench", timed_run(2_000_000)).check()
    assert "run/1/untimed" in marks and "run/2/untimed" not in marks


def test_simple_latency_keeps_the_latest_runs_and_each_run_is_a_step():
    replay = Replay(latency)
    assert len({latency.step(replay.snap("bench", timed_run(2_000_000)).state) for _ in range(6)}) == 6
    marks = simple_marks(latency, replay.state)
    assert {"run/2/p99", "run/6/p99", "omission"} <= marks.keys() and "run/1" not in marks
