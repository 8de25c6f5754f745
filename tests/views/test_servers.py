"""The servers view, with a real lab and with many synthetic servers."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from natslab import Lab
from natslab.tape.event import Server, Snap
from natslab.tape.measurements import MAX_READINGS, Reading
from natslab.views import servers
from tests.kit.streams import go
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted


@pytest.mark.live_pictures
def test_history_loads_on_demand_and_survives_restart(wait_for: Any) -> None:
    with Lab.up() as lab:
        lab.look()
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
