"""Each goal is reached on real servers by doing what its hint says."""

import re

import pytest

from natslab.errors import LabError
from tests.course.playground.playing import (
    RECOVERY,
    get_counts,
    install_witnesses,
    playing,
    run_together,
    use,
    wait,
)

pytestmark = pytest.mark.slow


def reach(playground, index):
    wait(playground, lambda: playground.goals[index].met)


def kill_while_packing(playground, witness):
    """Kill and restart packer-1 during an order that it has taken from now on; return that order."""
    for _ in range(10):
        playground.lab.run_coroutine(playground.lab.hub.sync())  # it may be between an ack and its work
        earlier = set(witness.in_hand)
        [number] = wait(
            playground,
            lambda old=earlier: [n for name, n in set(witness.in_hand) - old if name == "packer-1"],
        )
        use(playground, "kill/packer-1", "restart/packer-1")
        if number in witness.interrupted:  # unless it has finished just in time
            return number
    raise AssertionError("no kill has ended its work")


def play_deliver(playground, _):
    wait(playground, lambda: get_counts(playground)["lost"])
    for index, step in enumerate(["filter/billing=orders.*", "add", "disconnect/billing"]):
        assert not playground.goals[index].met
        use(playground, step)
        reach(playground, index)
    dropped = f"c/{playground.lab.hub.clients['shop'].no}/2"
    assert "mismatch" in [answer.topic for answer in playground.lab.run(f"natslab why {dropped}")]


def play_share(playground, witness):
    use(playground, "add", "add", "add", "rate=3")
    reach(playground, 0)
    use(playground, "time/packer-2=6 s")
    reach(playground, 1)
    number = kill_while_packing(playground, witness)
    reach(playground, 2)
    message = f"c/{playground.lab.hub.clients['shop'].no}/{number}"
    assert "unfinished" in [answer.topic for answer in playground.lab.run(f"natslab why {message}")]
    assert number not in witness.handled


def play_acknowledge(playground, witness):
    use(playground, "rate=5")
    reach(playground, 0)
    use(playground, "rate=1")
    lost = kill_while_packing(playground, witness)
    reach(playground, 1)
    use(playground, "ack=after the work")
    rescued = kill_while_packing(playground, witness)
    reach(playground, 2)
    use(playground, "ack-wait=0.5 s")
    reach(playground, 3)
    wait(playground, lambda: rescued in witness.handled)
    assert lost not in witness.handled
    assert "acked early" in [answer.topic for answer in playground.lab.run("natslab why")]


def play_replicate(playground, witness):
    def find_roles():
        try:
            return playground.lab.leader("ORDERS"), *playground.lab.followers("ORDERS")
        except LabError:
            return None

    def wait_for_orders(count):
        assert playground.lab.tape.now() < 2 * RECOVERY, playground.goals
        last = len(witness.taken) + count
        wait(playground, lambda: last in witness.taken and not witness.unconfirmed)

    # A stall can cause a retry or an election at the wrong moment, so a hint may have to be repeated.
    use(playground, "rate=3")
    while not playground.goals[0].met:
        follower = wait(playground, find_roles)[-1]
        use(playground, f"kill/{follower}")
        wait_for_orders(5)
        use(playground, f"restart/{follower}")
    for index, ids in ((3, "off"), (4, "on")):
        use(playground, f"ids={ids}")
        while not (playground.goals[index].met and playground.goals[2].met):
            followers = wait(playground, find_roles)[1:]
            use(playground, *(f"kill/{name}" for name in followers))
            wait(playground, lambda: len(witness.retried & witness.unconfirmed) > 1)
            use(playground, *(f"restart/{name}" for name in followers))
            wait_for_orders(2)
    use(playground, f"kill/{wait(playground, find_roles)[0]}")
    reach(playground, 1)
    assert get_counts(playground)["lost"] == 0


def test_every_goal_is_reached_by_its_hint(monkeypatch):
    find_witness = install_witnesses(monkeypatch)

    def play(level):
        with playing(level) as playground:
            script = (play_deliver, play_share, play_acknowledge, play_replicate)[level - 1]
            script(playground, find_witness(playground))
            assert all(re.search(r"[Oo]rders? \d|elected n\d", goal.reason) for goal in playground.goals)
            assert [key for key, _, is_done in playground.build_panel().levels if is_done] == [level]

    run_together(play, (1, 2, 3, 4))
