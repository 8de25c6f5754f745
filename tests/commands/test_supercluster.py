"""Multi-server commands in a supercluster of two clusters."""

from __future__ import annotations

from collections.abc import Callable, Iterator

import pytest

from natslab.clients.jsapi import JetStreamError
from natslab.commands.completion import complete
from natslab.errors import ClientError, LabError, NatslabError
from natslab.loop import run
from natslab.runtime.lab import Lab
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import go, refusal
from tests.kit.wording import mentions

pytestmark = pytest.mark.lab(start=Lab.supercluster, sizes={"EAST": 2, "WEST": 2})


def test_reports_cover_both_clusters(lab: Lab) -> None:
    names = ["EAST-n1", "EAST-n2", "WEST-n1", "WEST-n2"]
    assert [(r["name"], r["cluster"]) for r in go("server ls")] == [(n, n[:4]) for n in names]
    gates = go("server report gateways")
    assert gates.columns == ["Server", "Name", "Kind", "Connection"]
    other = {"EAST": "WEST", "WEST": "EAST"}
    outbound = [row for row in gates.rows if row[2] == "Outbound"]
    assert outbound == [[n, n[:4], "Outbound", other[n[:4]]] for n in names]
    for row in gates:
        if row["kind"] == "Outbound":
            own = run(lab.fleet.query(row["server"], "gatewayz"))["outbound_gateways"]
            assert list(own) == [row["cluster"]]
            assert row["to"] in names
    assert len(go("server report gateways --filter-name WEST --cluster EAST").rows) >= 2
    assert [row[0] for row in go("server report jetstream --cluster WEST").rows if row[0]] and all(
        row[1] == "WEST" for row in go("server report jetstream --cluster WEST").rows[:2]
    )
    routes = go("server report routes").rows
    assert [(r[0], r[2]) for r in routes] == [
        ("EAST-n1", "EAST-n2"), ("EAST-n2", "EAST-n1"), ("WEST-n1", "WEST-n2"), ("WEST-n2", "WEST-n1"),
    ]  # fmt: skip
    assert go("server request gateways --accounts")["EAST-n1"].data.outbound_gateways.WEST


def test_stream_placement_by_cluster(lab: Lab, snapshot) -> None:
    made = go("js stream add ORDERS --subjects 'orders.>' --replicas 2 --cluster WEST --defaults")
    assert made.cluster.name == "WEST"
    row = go("js stream report").rows[0]
    assert row[2] == "cluster: WEST"
    assert {n.rstrip("*") for n in row[-1].split(", ")} == {"WEST-n1", "WEST-n2"}
    assert go("js stream report --cluster EAST").rows == []
    table = {
        "--replicas 3 --cluster WEST": "WEST 2",
        "--replicas 3": "2",
        "--cluster NORTH": "NORTH EAST WEST",
    }
    assert all_refused(JetStreamError, table, "js stream add X --subjects x {} --defaults") == snapshot
    moved = go("js stream edit ORDERS --cluster EAST -f")
    assert "placement: {cluster: WEST} -> {cluster: EAST}" in repr(moved)


def test_meta_leader_steps_down_to_a_cluster(lab: Lab) -> None:
    for cluster in ("WEST", "EAST"):
        if not go("server report jetstream --full").rows:
            continue
        leader = next(r[0] for r in go("server report jetstream").rows if r[0].endswith("*"))
        if leader.startswith(cluster):
            continue
        assert go(f"server raft step-down --cluster {cluster}").leader.startswith(f"{cluster}-")


@pytest.fixture(autouse=True)
def whole(lab: Lab) -> Iterator[None]:
    yield
    if any(link.state != "open" for link in lab.fleet.links.values()):
        lab.heal()


def test_cut_and_heal_all_links_between_clusters(lab: Lab, wait_for: Callable[..., float], snapshot) -> None:
    """Links are selected by cluster name. Each cluster still serves its streams but cannot add one."""
    for cluster in ("EAST", "WEST"):
        go(f"js stream add {cluster} --subjects {cluster} --replicas 2 --cluster {cluster} --defaults")
    between = {pair for pair in lab.fleet.links if pair[0][:4] != pair[1][:4]}
    assert len(between) == 4
    said = go("natslab cut EAST WEST")
    assert mentions(repr(said), 3, 4, "%natslab heal EAST WEST") and repr(said) == snapshot
    states = {pair: link.state for pair, link in lab.fleet.links.items()}
    assert {pair for pair, state in states.items() if state == "cut"} == between
    for name in ("EAST-n1", "WEST-n2"):
        wait_for(lambda name=name: not run(lab.fleet.query(name, "gatewayz"))["outbound_gateways"])
        assert run(lab.fleet.query(name, "routez"))["num_routes"] == 1, "nothing else was cut"
        assert go(f"pub {name[:4]} x -J --on {name}").seq == 1
    error = refusal("pub EAST x -J --on WEST-n1")
    assert mentions(error, "EAST", 2, "%natslab heal", "--on EAST-n1") and error.what == snapshot
    refused(
        "js stream add NEW --subjects new --defaults --on EAST-n1 --timeout 1s", ClientError, 3, 4, "WEST-n1"
    )
    assert refused("natslab cut WEST EAST", LabError, "%natslab heal WEST EAST") == snapshot
    assert repr(go("natslab heal WEST EAST")) == snapshot
    assert {link.state for link in lab.fleet.links.values()} == {"open"}
    wait_for(lambda: "WEST" in run(lab.fleet.query("EAST-n1", "gatewayz"))["outbound_gateways"])


def test_link_faults_accept_cluster_and_server_names(lab: Lab, snapshot) -> None:
    texts = []
    for command, states in {
        "cut --isolate EAST": ["cut"] * 4,
        "heal WEST": ["open"] * 4,
        "hold EAST-n1 WEST": ["held"] * 2,
        "delay EAST WEST 20ms": ["delayed"] * 4,
        "heal": ["open"] * 4,
    }.items():
        result = go(f"natslab {command}")
        assert [link["state"] for link in result.facts["wires"]] == states
        texts.append(repr(result))
    assert texts == snapshot
    table = {"heal EAST WEST": "EAST WEST", "cut EAST NORTH": "NORTH WEST-n2", "cut EAST EAST": "EAST"}
    assert all_refused(NatslabError, table, "natslab {}") == snapshot


def test_gateway_actions_apply_to_all_its_links(lab: Lab, wait_for: Callable[..., float]) -> None:
    def lines() -> list[str]:
        lab.settle()
        marks = lab.view("topology").scene().marks
        return [a.line for m in marks if m.key == "gw/EAST>WEST" for a in m.actions]

    want = ["natslab cut EAST WEST", "natslab hold EAST WEST", "natslab delay EAST WEST 200ms"]
    wait_for(lambda: lines() == want)
    go(lines()[0])
    assert lines() == ["natslab heal EAST WEST"]
    go(lines()[0])
    assert lines() == want


def test_cut_completes_clusters_and_servers(lab: Lab) -> None:
    def words(text: str) -> list[str]:
        return [word for word, _ in complete("natslab", text)[0] if "(" not in word and word != "meta"]

    assert words("cut ") == ["EAST", "WEST", *lab.servers]
    assert words("cut EAST ") == ["WEST", "WEST-n1", "WEST-n2"]
    assert words("cut EAST-n1 ") == ["WEST", "EAST-n2", "WEST-n1", "WEST-n2"]
    assert words("cut --isolate W") == ["WEST", "WEST-n1", "WEST-n2"]
