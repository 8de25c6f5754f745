"""The servers view, with a real lab and with many synthetic servers."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from natslab import Lab
from natslab.clients.activity import IDLE_PAUSE
from natslab.drawing.scene import Path, walk
from natslab.sources.monitor import IDLE_INTERVAL
from natslab.tape.event import Server, Snap
from natslab.tape.measurements import MAX_READINGS, Reading
from natslab.views import servers
from tests.kit.streams import go
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted


@pytest.mark.slow
@pytest.mark.live_pictures
def test_history_loads_on_demand_and_survives_restart(wait_for: Any) -> None:
    with Lab.up() as lab:
        lab.refresh()
        go("bench pub a --msgs 5000")
        assert not [event for event in lab.tape.between(0, lab.tape.head) if event.source == "load"]
        view = lab.view("servers")
        first, *_, last = view.state.series["n1"]
        assert first.in_msgs < 5000 <= last.in_msgs <= lab.server("n1").report("varz")["in_msgs"]
        wait_for(lambda: len(view.state.series["n1"]) > 2)
        lab.server("n1").restart()
        wait_for(lambda: view.state.restarts("n1"))
        assert min(rate for _, rate in view.state.points("n1", "in_msgs")) >= 0
        check(servers, view.state)
        snapshotted(lab.view("servers", "n9").describe())


@pytest.mark.parametrize(("silence", "lines"), [(IDLE_INTERVAL + IDLE_PAUSE, 1), (10, 2)])
def test_line_breaks_at_an_outage_but_not_in_an_idle_lab(silence: float, lines: int) -> None:
    state = servers.start(())
    past = [Reading(t, "id", 1, 2**20, 1, 0, 0, 0) for t in (0, 1, 2, 3, 3 + silence)]
    servers.fold(state, Server(name="n1", state="up"))
    servers.fold(state, Snap(place="n1", what="load", data={"readings": msgspec.to_builtins(past)}))
    paths = [mark for mark in walk(servers.draw(state).marks) if isinstance(mark, Path)]
    assert [path.d.count("M") for path in paths if path.key.endswith("mem/line")] == [lines]


def test_server_with_a_problem_is_shown_among_many() -> None:
    state = servers.start(())
    for n in range(20):
        name = f"{n}<b>{'W' * 60}"
        past = [
            Reading(t, "id", 1600, 2**36, 65_000, t * n * 10**6, t, int(n == 1 and t > 190))
            for t in range(200)
        ]
        servers.fold(state, Server(name=name, state="up"))
        servers.fold(state, Snap(place=name, what="load", data={"readings": msgspec.to_builtins(past)}))
    assert [name.partition("<")[0] for name in state.shown] == ["1", "15", "16", "17", "18", "19"]
    assert [rate for _, rate in state.points(name, "in_msgs")] == [19e6] * (MAX_READINGS - 1)
    assert mentions(snapshotted(servers.describe(state)[0]), 1)
    check(servers, state)
