"""Finding and reporting streams and consumers by their replicas, on three servers."""

import pytest

from natslab.errors import Timeout
from tests.kit.clusters import attach
from tests.kit.refusals import by_role
from tests.kit.streams import refusal
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(servers=3)


def test_find_and_report_by_leader_and_cluster(go):
    cluster = go("stream add S --subjects s --replicas 3").cluster
    follower = cluster.replicas[0].name
    assert go(f"stream find --leader {cluster.leader} --cluster {cluster.name}").names == ["S"]
    assert go(f"stream find --leader {follower}").names == []
    assert go("stream find --replicas 1").names == []
    report = go("stream report --leaders")
    assert report.leads == [[cluster.leader, "1"]]
    assert repr(report).splitlines()[-1].split() == [cluster.leader, "1"]


def test_consumer_find_matches_at_most_the_given_replicas(go):
    go("stream add S --subjects s --replicas 3")
    go("consumer add S single --replicas 1")
    go("consumer add S triple --replicas 3")
    assert go("consumer find S --replicas 1").names == ["single"]
    assert go("consumer find S --replicas 3").names == ["single", "triple"]
    assert go("consumer find S --replicas 2 --invert").names == ["triple"]


def test_consumer_report_stars_the_leader_only_among_several_replicas(go):
    go("stream add S --subjects s --replicas 3")
    single = go("consumer add S single --replicas 1").cluster.leader
    triple = go("consumer add S triple").cluster.leader
    rows = go("consumer report S").rows
    assert rows[0][-1] == single
    assert mentions(rows[1][-1], f"{triple}*", "n1", "n2", "n3")


def test_find_by_server_includes_a_replica_that_is_behind(go, lab, wait_for):
    leader = go("stream add S --subjects s --replicas 3").cluster.leader
    behind = next(name for name in lab.servers if name not in (leader, lab.leader()))
    lab.server(behind).freeze()
    go(f"pub s x -J --on {leader}")
    wait_for(lambda: f"{behind}!" in go(f"stream report --on {leader} --timeout 15s").rows[0][-1])
    assert go(f"stream find --server-name {behind} --on {leader} --timeout 15s").names == ["S"]
    assert go(f"stream find --server-name n9 --on {leader} --timeout 15s").names == []


def test_trace_notes_a_server_that_does_not_report(go, lab, snapshot):
    go("sub far --on n2")
    assert go("trace far --on n1").notes == []
    lab.server("n2").freeze()
    assert go("trace far --on n1 --timeout 2s").notes == snapshot


def test_timeout_names_the_server_that_is_missing(go, lab, snapshot):
    leader = lab.leader()
    frozen = next(name for name in lab.servers if name != leader)
    go(f"sub silent.> --on {leader}")
    attach(lab, leader, "you")  # with --on, connecting would have to fit into the timeout too
    lab.server(frozen).freeze()
    error = refusal("stream ls --js-api-prefix silent --timeout 200ms")
    assert isinstance(error, Timeout) and mentions(error, f"%natslab thaw {frozen}")
    assert by_role(error, frozen=frozen) == snapshot
