"""Shorten the periods that the doctor's rules observe, in every test of a file that imports the fixture."""

import pytest

from natslab.operations.doctor import (
    backlog,
    consumers,
    coverage,
    error_counters,
    leaks,
    limits,
    links,
    replication,
    requests,
    servers,
)


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch, request):
    for module in (backlog, consumers, coverage, error_counters, leaks, limits, links, replication, requests):
        monkeypatch.setattr(module, "MIN_SPAN", 1.0)
    monkeypatch.setattr(replication, "CATCH_UP", 0.5)
    monkeypatch.setattr(servers, "RESTART_GRACE", 0.5)
    request.node.add_marker("live_pictures")  # real figures differ from run to run
