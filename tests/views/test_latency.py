"""The latency view, with real benchmark runs."""

from __future__ import annotations

from pathlib import Path

import pytest

import natslab
from natslab.views import latency
from tests.kit.streams import go
from tests.views.pictures import check


@pytest.mark.slow
@pytest.mark.live_pictures
def test_view_matches_measured_runs(tmp_path: Path) -> None:
    with natslab.Lab.up() as lab:
        view = lab.view("latency")
        check(latency, view.state)
        go(f"bench pub '<b>{'W' * 90}' --msgs 100 --size 2 -H Key:hidden")
        check(latency, view.state)
        measured = go("bench js pub async a --create --msgs 200 --batch 20").json()["answers"]
        check(latency, view.state)
        go("bench js pub sync a --msgs 20 --throughput 1000")
        go("latency --server-b n1 --duration 50ms")
        check(latency, view.state)
        plain, *timed = view.state.runs.values()
        assert not plain.percentiles and "hidden" not in repr(plain)
        assert timed[0].words == ["js pub async", "a", "--batch 20"]
        assert all(ns / 1e9 == measured[name] for name, ns in timed[0].percentiles.items())
        counted = {run.loop: sum(count for _, count in run.histogram) for run in timed}
        assert counted == {"closed loop": 200, "open loop": 20, "one way": 50}
        assert list(lab.view("latency", "2", "sync").state.runs) == [2, 3]
        assert natslab.open(lab.save(tmp_path / "tape")).view("latency").state.runs == view.state.runs
