"""`%natslab wait` returns only once the servers report the state, and otherwise names what is missing."""

import pytest

from natslab.errors import LabError, Timeout
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(servers=3, fresh=True)


def assert_gives_up(lab, state, *facts):
    with pytest.raises(LabError) as caught:
        lab.run(f"natslab wait {state} --timeout 1ms")
    assert mentions(caught.value, *facts), caught.value


@pytest.mark.slow
def test_waits_for_a_leader_with_a_quorum_and_for_replicas(lab):
    lab.run("stream add ORDERS --subjects orders --replicas 3 --defaults")
    old = lab.leader("ORDERS")
    lab.isolate(old)  # it still claims to lead
    new = lab.run("natslab wait leader ORDERS").json()["leader"]
    assert new != old
    lab.run(f"pub orders x --count 3 -J --on {new}")
    assert_gives_up(lab, "replicas ORDERS", old, "%natslab heal")

    lab.heal()
    lab.run("natslab wait replicas ORDERS")
    assert [info["state"]["messages"] for info in lab.run_coroutine(lab.fleet.streams(old))] == [3]

    lab.isolate(old)
    lab.heal()  # too soon for the leader to notice
    lab.run("natslab wait replicas ORDERS")
    assert lab.server(old).report("routez")["num_routes"] >= 2
    lab.run("stream add MORE --subjects more --replicas 3 --defaults")

    for name in ("n2", "n3"):
        lab.server(name).kill()
    assert_gives_up(lab, "leader ORDERS", "n2", "n3", "%natslab restart")


@pytest.mark.slow
def test_an_elected_leader_counts_once_it_accepts_messages(lab):
    lab.run("stream add PAY --subjects pay --replicas 2 --defaults")
    leader, [follower] = lab.leader("PAY"), lab.followers("PAY")
    lab.server(follower).kill()
    with pytest.raises(Timeout):  # the next leader has to commit this entry before it subscribes
        lab.run(f"pub pay first -J --on {leader} --timeout 500ms")
    lab.server(leader).kill()
    for name in (leader, follower):
        lab.run(f"natslab restart {name}")
    leader = lab.run("natslab wait leader PAY").json()["leader"]
    assert lab.run(f"pub pay second -J --on {leader}")


@pytest.mark.lab(fresh=True)
def test_waits_for_messages_and_for_a_consumer(lab):
    lab.run("stream add ORDERS --subjects orders --defaults")
    lab.run("consumer add ORDERS billing --pull --wait 30m --defaults")
    lab.run("pub orders x --count 3 -J")
    assert lab.run("natslab wait replicas ORDERS").json()["replicas"] == 1
    assert_gives_up(lab, "leader ODRERS", "ODRERS", "ORDERS")
    assert_gives_up(lab, "consumed ORDERS nobody", "nobody")
    assert_gives_up(lab, "messages ORDERS 4", 3, 4)
    lab.run("stream add COPY --mirror ORDERS --defaults")
    assert lab.run("natslab wait messages COPY 3").json()["messages"] == 3

    assert_gives_up(lab, "consumed ORDERS billing", 3)
    lab.run("consumer next ORDERS billing --count 3 --hold")
    assert_gives_up(lab, "consumed ORDERS billing", 3)
    for seq in (1, 2, 3):
        lab.run(f"natslab nak ORDERS billing {seq} --delay 300ms")
    lab.run("consumer sub ORDERS billing")
    lab.run("natslab wait consumed ORDERS billing")
    assert lab.run("consumer info ORDERS billing").ack_floor.stream_seq == 3
