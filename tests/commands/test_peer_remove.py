"""Removing a server from JetStream's meta group."""

from __future__ import annotations

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.errors import CommandError
from natslab.loop import run
from natslab.runtime.lab import Lab
from tests.kit.external_nats import until
from tests.kit.refusals import by_role, refused
from tests.kit.streams import go
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(servers=3, fresh=True)


def test_running_server_is_removed_from_the_meta_group(lab: Lab, snapshot) -> None:
    go("js stream add ORDERS --subjects 'orders.>' --replicas 2 --defaults -q")
    leader = next(r[0] for r in go("server report jetstream").rows if r[0].endswith("*")).rstrip("*")
    gone = next(n for n in lab.servers if n != leader)
    made = go(f"server raft peer-remove {gone} -f")
    assert mentions(made.notes[0], 2) and by_role(repr(made), removed=gone) == snapshot
    left = sorted(set(lab.servers) - {gone})
    assert made.facts["peers"] == left
    meta = run(lab.fleet.query(leader, "jsz"))["meta_cluster"]
    assert (meta["cluster_size"], [r["name"] for r in meta["replicas"]]) == (
        2, [n for n in left if n != leader],
    )  # fmt: skip
    # The leader confirms the removal before the removed server has turned JetStream off.
    sick = until(lambda: [r for r in go("server report health").rows if "JetStream not enabled" in r[-1]])
    assert len(sick) == 1
    refused("js stream add THREE --subjects three --replicas 3 --defaults", JetStreamError, "2 servers")
    refused(f"server raft peer-remove {gone} -f", CommandError, gone, *left)


def test_a_removal_names_the_streams_that_lose_a_replica(lab: Lab) -> None:
    go("js stream add ORDERS --subjects orders --replicas 3 --defaults")
    result = go("natslab remove 'follower(ORDERS)' -f")
    assert result.facts["streams"] == ["ORDERS"] and mentions(result.notes[0], "ORDERS")
