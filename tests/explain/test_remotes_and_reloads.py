"""Logs of a leafnode with several remotes, and of reloads that concern JetStream."""

import pytest

from natslab.explain.log_summary import LogSummary
from tests.explain.test_episodes import LEAF


def find_levels(*lines):
    summary = LogSummary()
    summary.add(f"[1] 2026/12/30 00:42:{second:09.6f} [{line[:3]}]{line[3:]}" for second, line in lines)
    return [group.level for group in summary.groups]


@pytest.mark.parametrize(
    ("second_failure", "connections", "is_problem"),
    [(1.001, 1, True), (1.001, 2, False), (2.2, 1, False)],
    ids=["two remotes", "both reach the same hub", "one remote with two URLs"],
)
def test_connection_of_another_remote_excuses_nothing(second_failure, connections, is_problem):
    created = "INF 10.0.0.3:7422 - lid:5 - Leafnode connection created"
    failures = (1, LEAF), (second_failure, LEAF.replace("10.0.0.2", "10.0.0.3"))
    levels = find_levels(*failures, *((5 + n, created) for n in range(connections)))
    assert ("problem" in levels) == is_problem


@pytest.mark.parametrize(
    ("ending", "level"), [("", "note"), (" limits", "routine"), (" max_mem_store = 1.00 GB", "routine")]
)
def test_reload_that_switches_jetstream_is_a_note(ending, level):
    assert find_levels((1, f"INF Reloaded: JetStream{ending}")) == [level]
