"""The topology view on real servers: it draws what they report."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from nats.js import JetStreamContext

from natslab.runtime.lab import Lab
from natslab.views import topology
from natslab.views.topology.state import State
from tests.kit.streams import Bench
from tests.kit.wording import mentions
from tests.views.pictures import check, snapshotted

pytestmark = [pytest.mark.slow, pytest.mark.live_pictures]


def checked_state(lab: Lab) -> State:
    """Check the lab's topology view and return its state."""
    state: State = lab.view("topology").state
    check(topology, state)
    return state


def peers(lab: Lab, server: str) -> list[str]:
    """Query a server and return the names of the servers it has routes to."""
    routes = lab.server(server).report("routez").get("routes") or []
    return sorted({str(r["remote_name"]) for r in routes})


def drawn_peers(state: State, server: str, kind: str = "route") -> list[str]:
    """Return the servers that the view shows as connected to `server` by links of this kind."""
    there = [w for w in state.wires.values() if w.there and w.type == kind and server in (w.a, w.b)]
    return sorted(w.b if w.a == server else w.a for w in there)


def client_names(lab: Lab, server: str) -> list[str]:
    """Query a server and return the names of its clients in the learner's account."""
    report = lab.server(server).report("connz", acc="A", auth=True)
    return sorted(str(c.get("name", "")) for c in report.get("connections") or [])


def test_a_real_cluster_is_drawn_as_its_servers_report_it(wait_for: Callable[..., float]) -> None:
    with Lab.up(servers=3) as lab:
        names = list(lab.servers)
        for i in range(6):
            lab.run_coroutine(lab.client(f"client{i}"))

        def agrees() -> bool:
            state = checked_state(lab)
            up = [n for n in names if lab.server(n).state == "up"]
            return all(
                drawn_peers(state, n) == peers(lab, n) and state.connected[n] == client_names(lab, n)
                for n in up
            ) and not any(c.lost for c in state.clients.values())

        wait_for(lambda: agrees() and topology.leader_of(checked_state(lab), ""))
        state = checked_state(lab)
        assert sum(len(c) for c in state.connected.values()) == 6
        assert topology.leader_of(state, "") in names
        assert mentions(snapshotted(topology.describe(state)[0]), 3, 6)
        lab.isolate("n3")
        wait_for(agrees)
        state = checked_state(lab)
        assert topology.sides(state) == [["n1", "n2"], ["n3"]]
        assert mentions(topology.describe(state)[0], "n3", "n1", "n2")
        lab.heal()
        wait_for(lambda: agrees() and drawn_peers(checked_state(lab), "n3") == ["n1", "n2"])
        lab.hold("n1", "n2")
        assert mentions(topology.describe(checked_state(lab))[0], "n1", "n2", "held")
        lab.heal()
        lab.server("n2").kill()
        wait_for(agrees)
        state = checked_state(lab)
        assert state.connected["n2"] == [] and sum(len(c) for c in state.connected.values()) == 6
        assert state.servers["n2"] == "down" and mentions(topology.describe(state)[0], "n2")
        assert mentions(topology.describe(state)[1], 2, 3)
        lab.server("n2").start()
        wait_for(lambda: agrees() and drawn_peers(checked_state(lab), "n2") == ["n1", "n3"])


def test_real_leafnodes_reach_their_hub_until_they_are_cut_off(wait_for: Callable[..., float]) -> None:
    with Lab.leafnodes(edges=("edge1", "edge2")) as lab:
        wait_for(lambda: drawn_peers(checked_state(lab), "hub", "leafnode") == ["edge1", "edge2"])
        assert mentions(snapshotted(topology.describe(checked_state(lab))[0]), "edge1", "edge2", "hub")
        leafs = lab.server("hub").report("leafz").get("leafs") or []
        assert sorted(leaf["name"] for leaf in leafs) == ["edge1", "edge2"]
        lab.cut("edge2", "hub")
        wait_for(lambda: drawn_peers(checked_state(lab), "hub", "leafnode") == ["edge1"])
        assert mentions(snapshotted(topology.describe(checked_state(lab))[0]), "edge2", "hub")
        lab.heal()
        wait_for(lambda: drawn_peers(checked_state(lab), "hub", "leafnode") == ["edge1", "edge2"])


def test_real_server_with_wrong_cluster_name_is_flagged(
    wait_for: Callable[..., float],
) -> None:
    with Lab.up(servers=3) as lab:
        wait_for(lambda: drawn_peers(checked_state(lab), "n3") == ["n1", "n2"])
        n3 = lab.server("n3")
        right = n3.conf()
        n3.reload(right.replace('name: "C1"', 'name: "CI"'))
        n3.restart()
        wait_for(lambda: checked_state(lab).nodes["n3"].says == "CI")
        assert mentions(topology.describe(checked_state(lab))[0], "n3", "CI", "C1")
        names = {s: lab.server(s).report("varz")["cluster"]["name"] for s in lab.servers}
        assert {n: node.says for n, node in checked_state(lab).nodes.items()} == names
        n3.reload(right)
        wait_for(
            lambda: (
                checked_state(lab).nodes["n3"].says == "C1"
                and drawn_peers(checked_state(lab), "n3") == ["n1", "n2"]
            )
        )


def test_real_leafnode_counts_only_stores_after_the_cut(wait_for: Callable[..., float]) -> None:
    with Lab.leafnodes(edges=("edge1",)) as lab:

        async def sensor() -> JetStreamContext:
            return (await lab.connect("sensor", servers=[lab.server("edge1").url])).jetstream()

        js = lab.run_coroutine(sensor())
        lab.run_coroutine(js.add_stream(name="EDGE", subjects=["sensors.>"]))
        wait_for(lambda: "EDGE" in checked_state(lab).kept.get("edge1", {}))
        lab.run_coroutine(js.publish("sensors.a", b"just before"))
        lab.cut("edge1", "hub")
        for i in range(5):
            lab.run_coroutine(js.publish("sensors.a", b"%d" % i))

        def counted() -> bool:
            lab.settle()
            return checked_state(lab).kept["edge1"] == {"EDGE": 6}

        wait_for(counted)
        assert mentions(snapshotted(topology.describe(checked_state(lab))[1]), 5)


def test_clients_of_user_defined_accounts_are_drawn(lab: Lab, go: Bench) -> None:
    more = "accounts {\n  SHOP: { users: [ {user: till, password: till} ] }"
    go("%%natslab reload n1", repr(go("natslab conf n1")).replace("accounts {", more, 1))
    go("sub orders --as till --user till --password till")
    view = lab.view("topology")
    view.picture()
    state = view.state
    assert (state.clients["till"].account, state.clients["till"].place) == ("SHOP", "n1")
    check(topology, state)
    assert "till" in lab.view("routing").table().text()
