"""Replicas leave a running server with their data, and a stream's move can be cancelled."""

import pytest

from natslab.errors import CommandError
from tests.kit.external_nats import until
from tests.kit.refusals import refused
from tests.kit.streams import go

pytestmark = pytest.mark.lab(servers=3)


def cluster_of(asset):
    return go(asset).json()["cluster"]


@pytest.mark.parametrize("command", ["stream cluster evacuate ONE", "server cluster evacuate"])
def test_only_replica_moves_with_its_messages(lab, command):
    go("stream add ONE --subjects one --storage memory")
    go("pub one hello -J --count 3")
    holder = cluster_of("stream info ONE")["leader"]
    refused(f"{command} n9", CommandError, holder)
    refused(f"{command} {holder}", CommandError, "-f")
    go(f"{command} {holder} -f")
    assert cluster_of("stream info ONE")["leader"] != holder
    assert go("stream state ONE").messages == 3


def test_consumer_moves_with_its_position(lab):
    go("stream add THREE --subjects three --replicas 3")
    go("pub three hello -J --count 3")
    go("consumer add THREE worker --pull --replicas 1")
    go("consumer next THREE worker")
    holder = cluster_of("consumer info THREE worker")["leader"]
    go(f"consumer cluster evacuate THREE worker {holder} -f")
    assert cluster_of("consumer info THREE worker")["leader"] != holder
    assert go("consumer info THREE worker").num_pending == 2


@pytest.mark.soak
@pytest.mark.lab(servers=3, fresh=True)
def test_stalled_move_is_cancelled(lab):
    go("stream add PAIR --subjects pair --replicas 2")
    go("pub pair hello -J")
    refused("stream cluster cancel-move PAIR", CommandError, "PAIR")
    before = cluster_of("stream info PAIR")
    leader, follower = before["leader"], before["replicas"][0]["name"]
    until(lambda: go(f"server raft step-down --host {leader}").json()["leader"] == leader)
    go(f"natslab freeze {follower}")  # without a quorum, the move cannot finish
    go(
        f"pub '$JS.API.STREAM.UPDATE.PAIR' --reply unread --on {leader}",
        '{"name": "PAIR", "num_replicas": 3}',
    )
    info = f"stream info PAIR --on {leader}"
    until(lambda: "desired" in cluster_of(info))
    go(f"stream cluster cancel-move PAIR --on {leader}")
    go(f"natslab thaw {follower}")
    until(lambda: "desired" not in cluster_of(info))
    assert go(info).config.num_replicas == 2
