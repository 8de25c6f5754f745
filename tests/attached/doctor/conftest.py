import pytest

from natslab.sources.diagnosis import (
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
from tests.views import pictures


@pytest.fixture(autouse=True)
def short_intervals(monkeypatch):
    for module in (backlog, consumers, coverage, error_counters, leaks, limits, links, replication, requests):
        monkeypatch.setattr(module, "LATELY", 1.0)
    monkeypatch.setattr(replication, "CATCH_UP", 0.5)
    monkeypatch.setattr(servers, "RESTART", 0.5)
    monkeypatch.setattr(pictures, "keep", lambda *_: None)  # real figures differ from run to run
