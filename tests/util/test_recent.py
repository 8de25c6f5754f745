"""RecentDict forgets by age and by size."""

from types import SimpleNamespace

import pytest

from natslab._util import recent


@pytest.mark.parametrize(("per_second", "least", "most"), [(1, 50, 62), (20, 200, 403), (500, 750, 1_000)])
def test_size_follows_the_rate(monkeypatch, per_second, least, most):
    clock = SimpleNamespace(now=0, monotonic=lambda: clock.now)
    monkeypatch.setattr(recent, "time", clock)
    monkeypatch.setattr(recent, "MIN_ENTRIES", 50)
    table = recent.RecentDict(1_000, seconds=10)
    for n in range(1, 3_000):
        clock.now = n / per_second
        table.remember(n, n)
        assert min(n, least) <= len(table) <= most
        assert next(iter(table)) == n - len(table) + 1
