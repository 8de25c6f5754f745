"""Disaster recovery: drills, offline streams, and when a rescue is refused. Lesson 28 runs a rescue."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from natslab.drill import Drill, compare, stored, until
from natslab.errors import ClientError
from natslab.lab import Lab
from tests.kit.streams import go, refusal


@pytest.fixture
def three() -> Iterator[Lab]:
    with Lab.up(3) as lab:
        yield lab


def test_a_drill_counts_what_is_lost_although_its_numbers_are_used_again(three: Lab) -> None:
    go("js stream add ORDERS --subjects orders --defaults")
    home = three.leader("ORDERS")
    other = next(name for name in three.servers if name != home)
    go(f"server cluster step-down --host {other}")
    drill = Drill("none", "orders", on=other)
    drill.publish(3)
    with pytest.raises(ClientError, match="no figures yet"):
        compare(drill)
    with drill.outage():
        three.server(home).kill()
        refusal(f"js stream rm ORDERS --timeout 200ms --on {other}")
        assert "did not answer" in repr(go(f"js stream rm ORDERS -f --timeout 2s --on {other}"))
        three.server(home).start()
        until(lambda: go(f"js stream add NEW --subjects orders --defaults --on {other}"))
        drill.publish(3)
    assert (drill.acked, drill.lost, stored("NEW", "C1")) == (3, 3, 4)
    assert "3 of 3" in repr(compare(drill))
    with pytest.raises(ClientError, match="No stream served nowhere"):
        Drill("none", "nowhere", on=other, within=0).publish(1)


def test_a_rescue_is_the_last_resort(three: Lab) -> None:
    three.server("n1").kill()
    assert "nothing to rescue" in refusal("natslab rescue -f").what
    three.cut("n2", "n3")
    assert "two leaders" in refusal("natslab rescue -f").what
    three.server("n2").kill()
    assert "would remove n1 and n2 for good" in refusal("natslab rescue").what
    assert len(three.servers) == 3
