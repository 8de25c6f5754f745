"""The timer of a fault ends only the fault that started it."""

import pytest

from natslab import Lab
from tests.kit.waiting import wait_until

pytestmark = pytest.mark.alone


def test_timer_of_a_freeze_does_not_thaw_a_later_one():
    with Lab.start(2) as lab:
        for line in ("freeze n1 --for 2s", "thaw n1", "freeze n1", "freeze n2 --for 2.1s -f"):
            lab.run(f"natslab {line}")
        wait_until(lambda: lab.server("n2").state == "up")  # so the first timer is due as well
        assert lab.server("n1").state == "frozen"


def test_timer_of_a_programs_freeze_does_not_thaw_a_later_one(nats_lab):
    a, b = (nats_lab.program(name, "sleep 600", wait=False) for name in "ab")
    for line in ("freeze a --for 2s", "thaw a", "freeze a", "freeze b --for 2.1s"):
        nats_lab.run(f"natslab {line}")
    wait_until(lambda: b.state == "running")
    assert a.state == "frozen"
