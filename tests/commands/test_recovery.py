"""Disaster recovery: drills, offline streams, and when a rescue is refused. Lesson 28 runs a rescue."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab.errors import ClientError, CommandError, LabError
from natslab.runtime.lab import Lab
from natslab.testing.drill import Drill, compare, stored, until
from tests.kit.refusals import refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions, stable

pytestmark = pytest.mark.slow


@pytest.fixture
def three() -> Iterator[Lab]:
    with Lab.up(3) as lab:
        yield lab


def test_drill_counts_losses_despite_reused_sequences(three: Lab, snapshot) -> None:
    go("js stream add ORDERS --subjects orders --defaults")
    home = three.leader("ORDERS")
    other = next(name for name in three.servers if name != home)
    go(f"server cluster step-down --host {other}")
    drill = Drill("none", "orders", on=other)
    drill.publish(3)
    with pytest.raises(ClientError):
        compare(drill)
    with drill.outage():
        three.server(home).kill()
        refusal(f"js stream rm ORDERS --timeout 200ms --on {other}")
        assert stable(repr(go(f"js stream rm ORDERS -f --timeout 2s --on {other}")), home) == snapshot
        three.server(home).start()
        until(lambda: stored("ORDERS", home) == 0)  # until it has caught up, it acks for the deleted stream
        until(lambda: go(f"js stream add NEW --subjects orders --defaults --on {other}"))
        drill.publish(3)
    assert (drill.acked, drill.lost, stored("NEW", "C1")) == (3, 3, 4)
    assert "3 of 3" in repr(compare(drill))
    with pytest.raises(ClientError, match="nowhere"):
        Drill("none", "nowhere", on=other, within=0).publish(1)


def test_drill_outlasts_a_stream_that_is_deleted_after_its_ack():
    with Lab.up():
        go("js stream add OLD --subjects orders --defaults")
        drill = Drill("replaced", "orders", on="n1", within=10)
        drill.publish(2)
        read_ids = drill._stored_ids

        async def replace_before_reading(js, stream):
            if stream == "OLD":
                await js.delete_stream("OLD")
                await js.add_stream(name="NEW", subjects=["orders"])
            return await read_ids(js, stream)

        drill._stored_ids = replace_before_reading
        with drill.outage():
            pass
        assert (drill.acked, drill.lost, stored("NEW", "n1")) == (2, 2, 1)


def test_rescue_is_refused_unless_it_is_the_last_resort(three: Lab, snapshot) -> None:
    three.server("n1").kill()
    assert refused("natslab rescue -f", LabError) == snapshot(name="majority")
    assert go("server cluster rescue -f").json() == {"quorum": 2}
    three.cut("n2", "n3")
    assert refused("natslab rescue -f", LabError) == snapshot(name="partition")
    three.server("n2").kill()
    assert refused("natslab rescue", CommandError, "n1", "n2", "-f") == snapshot(name="no force")
    refused("server cluster rescue", CommandError, "n3", "-f")
    assert len(three.servers) == 3
    three.server("n3").kill()
    refused("natslab rescue -f", LabError, "%natslab restart n1")
    assert len(three.servers) == 3


def test_a_single_server_has_no_meta_group_and_no_rescue():
    with Lab.up() as lab:
        refused("natslab rescue -f", LabError, "--servers")
        refused("server cluster rescue -f", CommandError, "--servers")
        with pytest.raises(LabError) as caught:
            lab.leader()
        assert mentions(caught.value, "--servers")


@pytest.mark.soak
@pytest.mark.timeout(300)
def test_cluster_rescue_lets_the_survivor_remove_the_lost_servers(three: Lab) -> None:
    leader = three.leader()
    survivor, other = sorted({*three.servers} - {leader})
    for name in (leader, other):
        three.server(name).kill()
    assert go("server cluster rescue -f").json() == {"quorum": 1}
    go(f"server cluster peer-remove {leader} -f")
    assert go(f"server cluster peer-remove {other} -f").json()["peers"] == [survivor]
    assert go("stream add NEW --subjects new").cluster.leader == survivor
