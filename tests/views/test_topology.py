"""The topology view: servers, their links and clients, and partitions."""

from __future__ import annotations

from collections.abc import Callable

import pytest
from hypothesis import given
from hypothesis import strategies as st

from natslab.drawing.scene import Path, Text, walk
from natslab.drawing.svg import to_svg
from natslab.tape.event import Conn, Event, Hop, Leader, Link, Server, Snap, Store
from natslab.views import topology
from natslab.views.topology.sides import filter_topology, group_nodes
from natslab.views.topology.state import MAX_SAMPLES, MAX_STEPS
from tests.kit.seeded import seeded
from tests.kit.wording import mentions
from tests.views.pictures import check, keyed, snapshotted
from tests.views.topologies import (
    Story,
    accounts,
    alone,
    bridge_cut,
    busy,
    cluster,
    crowd,
    delayed,
    frozen,
    isolated,
    killed,
    leafs,
    long_names,
    one_wire,
    partition,
    scattered,
    strangers,
    supercluster,
    texts,
    traced,
)

PICTURES: dict[str, Callable[[], Story]] = {
    "empty": Story,
    "alone": alone,
    "alone, nobody": lambda: alone(0),
    "alone, many": lambda: alone(31),
    "two": lambda: cluster(2),
    "three": busy,
    "five": lambda: busy(5),
    "seven": lambda: busy(7),
    "isolated": isolated,
    "held": lambda: busy().isolate("n2", "held"),
    "partition": partition,
    "scattered": scattered,
    "frozen": frozen,
    "killed": killed,
    "one wire": one_wire,
    "delayed": delayed,
    "supercluster": supercluster,
    "supercluster, leaf": lambda: supercluster(leaf=True),
    "three clusters": lambda: supercluster(clusters=("EAST", "NORTH", "WEST"), n=2),
    "bridge cut": bridge_cut,
    "one leaf": lambda: leafs(1),
    "leafs": lambda: leafs(2),
    "leaf cut": lambda: leafs(2, cut="edge1"),
    "three leafs": lambda: leafs(3, cut="edge3"),
    "hub cluster": lambda: leafs(2, hub=3),
    "crowd": crowd,
    "long names": long_names,
    "traced": traced,
    "accounts": accounts,
    "strangers": strangers,
}


@pytest.mark.parametrize("name", PICTURES)
def test_picture_is_valid(name: str) -> None:
    story = PICTURES[name]()
    for later in (0, 3):
        story.state.now += later
        scene = check(topology, story.state)
        assert scene.sentence
        assert len(to_svg(scene)) < 200_000
    topology.dot(story.state)


# --- summary and picture ----------------------------------------------------------------------


def test_single_server_has_a_line_to_each_client() -> None:
    story = alone()
    scene = check(topology, story.state)
    assert {"audit", "billing", "shop", "n1", "version 2.15.1"} <= set(texts(scene))
    assert sum(m.key.startswith("stem/") for m in scene.marks) == 3
    assert mentions(snapshotted(topology.describe(story.state)), "n1", 3)
    assert mentions(snapshotted(topology.describe(alone(0).state)[1]), "%nats sub 'orders.>' --as billing")
    story.server("n1", state="down")
    assert mentions(snapshotted(topology.describe(story.state)), "%natslab restart n1")


def test_a_cluster_is_a_mesh_and_its_meta_leader_has_a_second_ring() -> None:
    story = busy()
    scene = check(topology, story.state)
    marks = keyed(scene)
    assert [k for k in marks if k.endswith("/leads")] == ["srv/n2/leads"]
    assert mentions(texts(scene), 863, 98, 15, "C1", 3)
    widths = {k: m.width for k, m in marks.items() if isinstance(m, Path) and k.endswith("/line")}
    assert widths == {"wire/n1>n2/line": 2.94, "wire/n1>n3/line": 1.18, "wire/n2>n3/line": 1.99}
    assert mentions(snapshotted(topology.describe(story.state)[0]), 3, 5)
    assert topology.leader_of(story.state, "") == "n2"


def test_rates_come_from_successive_counts_and_expire() -> None:
    story = cluster(2)
    wire = story.state.wires["n1>n2"]
    story.wire("n1", "n2", 500, 20)
    assert wire.rates(story.t) == (500, 20)
    for _ in range(4):  # frequent reports are averaged over a window, not compared pairwise
        story.t += 0.25
        story.tell(Snap(what="wire", data={"a": "n1", "b": "n2", "ab_msgs": 500, "ba_msgs": 20}), 0)
    assert wire.rates(story.t) == (0, 0)
    assert wire.rates(story.t + 10) is None
    story.tell(Snap(what="wire", data={"a": "n1", "b": "n2", "ab_msgs": 3, "ba_msgs": 0}), 0)
    assert wire.rates(story.t) is None  # a new connection restarts its counters


def test_isolated_server_is_drawn_behind_a_wall() -> None:
    story = isolated()
    scene = check(topology, story.state)
    marks = keyed(scene)
    assert [k for k in marks if k.startswith("wall/") and k.count("/") == 1] == ["wall/n2|n3"]
    assert {"cut", "4.2 s ago"} <= set(texts(scene))
    assert {k for k in marks if k.endswith("/cross")} == {"wire/n1>n3/cross", "wire/n2>n3/cross"}
    assert topology.sides(story.state) == [["n1", "n2"], ["n3"]]
    assert mentions(snapshotted(topology.describe(story.state)), "n3", "n1", "n2", 1, 2)
    assert next(i.count for i in scene.legend if i.word == "cut") == 2


def test_partition_without_a_majority_is_reported() -> None:
    story = cluster(4).split(("n1", "n2"), ("n3", "n4"))
    assert mentions(snapshotted(topology.describe(story.state)), "n3", "n4", "n1", "n2", 4)
    parts = cluster(3).mesh(()).split(("n1",), ("n2", "n3")).link("n2", "n3", "cut")
    assert mentions(snapshotted(topology.describe(parts.state)[0]), "C1", 3, "n1", "n2", "n3")


def test_wall_has_gaps_for_intact_links() -> None:
    story = scattered()
    marks = {m.key for m in walk(check(topology, story.state).marks)}
    assert {"wall/n1|n2", "wall/n3|n4", "wall/n4|n5"} <= marks
    assert {"wire/n1>n4/gate0", "wire/n1>n4/gate1", "wire/n2>n5/gate0"} <= marks
    assert not any(k.endswith("/cross") for k in marks)  # held: nothing is lost


def test_one_cut_link_is_not_a_partition() -> None:
    story = one_wire()
    assert topology.sides(story.state) == [["n1", "n2", "n3"]]
    assert mentions(snapshotted(topology.describe(story.state)), "n1", "n2")


def test_killed_server_keeps_position_and_clients_move() -> None:
    before = {b.key: (b.x, b.y) for b in topology.draw(busy().state).marks if b.key.startswith("srv/")}
    story = killed()
    scene = check(topology, story.state)
    assert {b.key: (b.x, b.y) for b in scene.marks if b.key.startswith("srv/")} == before
    assert mentions(snapshotted(topology.describe(story.state)), "n2", 1, 2, 3)
    story.conn("billing", "n3")
    assert story.state.connected == {"n1": ["shop", "w1", "w2"], "n2": [], "n3": ["audit", "billing"]}
    story.server("n1", state="down")
    assert mentions(snapshotted(topology.describe(story.state)[1]), 1, 3)


def test_a_removed_server_leaves_its_place_empty() -> None:
    story = cluster(4)
    places = {m.key: m.x for m in topology.draw(story.state).marks if m.key.startswith("srv/")}
    story.server("n2", state="removed")
    for other in ("n1", "n3", "n4"):
        story.tell(Link(a=min("n2", other), b=max("n2", other), state="removed"))
    scene = check(topology, story.state)
    assert {m.key: m.x for m in scene.marks if m.key.startswith("srv/")} == places
    assert "n2" not in [name for name, _ in scene.servers]
    story.server("n4", state="removed")
    assert "srv/n4" not in {m.key for m in check(topology, story.state).marks}


def test_server_order_does_not_depend_on_event_order() -> None:
    names = [f"n{i}" for i in (10, 2, 1)]
    mixed = Story().server(*names, cluster="C1").mesh(sorted(names, key=lambda n: int(n[1:])))
    assert [m.key for m in topology.draw(mixed.state).marks if m.key.startswith("srv/")] == [
        "srv/n1",
        "srv/n2",
        "srv/n10",
    ]


def test_cut_off_leafnode_shows_affected_subjects() -> None:
    story = leafs(2, cut="edge1")
    scene = check(topology, story.state)
    assert mentions(snapshotted(topology.describe(story.state)), "edge1", "hub", "alarms", "sensors.1.>", 31)
    assert {"31 stored", "edge1", "EDGE1 domain"} <= set(texts(scene))
    assert ("sensors.1.>", "mono") in scene.sentence
    struck = [t for m in walk(scene.marks) if isinstance(m, Text) for t, c in m.runs if "strike" in c]
    assert struck == ["alarms, sensors.1.>", "orders.eu.*"]
    story.link("edge1", "hub", kind="leafnode")
    assert mentions(snapshotted(topology.describe(story.state)[0]), "edge1", "edge2", "hub", 6)


def test_late_report_of_store_before_cut_is_not_counted() -> None:
    story = leafs(1)
    before = story.t
    story.link("edge1", "hub", "cut", "leafnode")

    def store(seq: int, t: float) -> None:
        story.t = max(story.t, t)
        topology.fold(story.state, Store(stream="S", seq=seq, place="edge1", t=t))

    store(101, before)
    for seq in range(102, 107):
        store(seq, story.t + 0.01)
    story.tell(Snap(what="jsz", place="edge1", data={"streams": [{"name": "S", "last_seq": 106}]}))
    assert mentions(snapshotted(topology.describe(story.state)[1]), 5)
    check(topology, story.state)
    story.link("edge1", "hub", "open", "leafnode").link("edge1", "hub", "held", "leafnode")
    snapshotted(topology.describe(story.state)[1])


def test_leafnode_link_shows_hub_and_subjects_that_fit() -> None:
    story = leafs(1)
    scene = check(topology, story.state)
    told = texts(scene)
    assert mentions(told, "hub", "alarms", "sensors.1.>", "orders.eu.*")
    assert mentions(keyed(scene)["wire/edge1>hub"].title, "edge1", "hub")
    subjects = [f"meters.{i}.>" for i in range(9)]
    data = {"links": [{"to": "hub", "type": "leafnode", "subjects": subjects, "account": "A"}]}
    story.tell(Snap(what="leafz", place="edge1", data=data))
    lines = [t for t in texts(check(topology, story.state)) if t.startswith("meters.")]
    assert len(lines) == 2 and lines[1].endswith("+7 →")
    assert "orders.eu.* ←" in texts(topology.draw(story.state))


def test_server_with_wrong_cluster_name_is_drawn_apart() -> None:
    story = cluster()
    for name in ("n1", "n2", "n3"):
        says = "CI" if name == "n3" else "C1"
        story.tell(Snap(what="varz", place=name, data={"cluster": {"name": says}}))
    assert [g.name for g in group_nodes(*filter_topology(story.state))] == ["C1"], (
        "its routes are still there"
    )
    for other in ("n1", "n2"):
        story.link(other, "n3", connected=False)
    assert mentions(snapshotted(topology.describe(story.state)), "n3", "CI", "C1", "%natslab conf n3")
    scene = check(topology, story.state)
    assert mentions(texts(scene), "n3", "CI")
    boxes = {k: m for k, m in keyed(scene).items() if k in ("group/C1/box", "group/CI/box")}
    x = keyed(scene)["srv/n3"].x
    assert boxes["group/CI/box"].x < x < boxes["group/CI/box"].x + boxes["group/CI/box"].w
    assert x > boxes["group/C1/box"].x + boxes["group/C1/box"].w
    story.tell(Snap(what="varz", place="n3", data={"cluster": {"name": "C1"}}))
    assert [g.name for g in group_nodes(*filter_topology(story.state))] == ["C1"]


def test_first_meta_election_is_not_an_alarm() -> None:
    story = Story().server("n1", "n2", "n3", cluster="C1").mesh(("n1", "n2", "n3"))
    story.tell(Snap(what="raft", place="n1", data={"group": "_meta_", "term": 0, "leader": ""}))
    snapshotted(topology.describe(story.state))
    electing = check(topology, story.state).legend
    story.leader("n2")
    assert len(check(topology, story.state).legend) == len(electing) + 1
    story.tell(Leader(group="_meta_", leader="", term=2))
    snapshotted(topology.describe(story.state)[0])
    alone = Story().server("n1", cluster="C1")
    alone.tell(Snap(what="raft", place="n1", data={"group": "_meta_", "term": 0, "leader": ""}))
    assert mentions(snapshotted(topology.describe(alone.state)), "%natslab add")
    check(topology, alone.state)


def test_link_rates_are_noted_to_include_system_traffic() -> None:
    check(topology, busy().state)


def test_clusters_that_are_cut_off_from_each_other() -> None:
    story = supercluster()
    assert {"1239 →", "← 309"} <= set(texts(check(topology, story.state)))
    story.link("EAST-n1", "WEST-n1", "cut", "gateway")
    assert mentions(snapshotted(topology.describe(story.state)[0]), 1, 9, "EAST", "WEST")
    story = bridge_cut()
    assert mentions(snapshotted(topology.describe(story.state)), "EAST", "WEST", 6)


def test_two_of_three_clusters_are_a_majority_together() -> None:
    story = supercluster(clusters=("EAST", "NORTH", "WEST"))
    east, north, west = ([f"{c}-n{i}" for i in (1, 2, 3)] for c in ("EAST", "NORTH", "WEST"))
    story.split(east, west)
    snapshotted(topology.describe(story.state)[1])
    story.split(east, north)
    assert mentions(snapshotted(topology.describe(story.state)), "EAST", "NORTH", "WEST", 6, 9)
    check(topology, story.state)


def test_stale_leader_of_an_older_term_is_ignored() -> None:
    story = cluster()
    for name, term, leader in (("n1", 2, "n1"), ("n2", 1, "n2"), ("n3", 2, "n1")):
        data = {"group": "_meta_", "term": term, "leader": leader}
        story.tell(Snap(what="raft", place=name, data=data))
    assert topology.leader_of(story.state, "") == "n1"
    story.tell(Leader(group="_meta_", leader="", term=3))
    snapshotted(topology.describe(story.state)[0])
    check(topology, story.state)


def test_routes_come_from_routez_without_proxied_links() -> None:
    story = Story().server("n1", "n2", "n3", cluster="C1")
    for name, others in (("n1", "23"), ("n2", "13"), ("n3", "12")):
        links = [{"to": f"n{i}", "type": "route", "in_msgs": 5, "out_msgs": 7} for i in others]
        story.tell(Snap(what="routez", place=name, data={"links": links}))
    assert story.state.routes == {"n1": ["n2", "n3"], "n2": ["n1", "n3"], "n3": ["n1", "n2"]}
    assert [w.there for w in story.state.wires.values()] == [True] * 3
    scene = check(topology, story.state)
    assert not any(m.actions for m in scene.marks if m.key.startswith("wire/"))
    story.server("n3", state="down")
    for name, other in (("n1", "n2"), ("n2", "n1")):
        story.tell(Snap(what="routez", place=name, data={"links": [{"to": other}]}))
    assert {k: w.there for k, w in story.state.wires.items()} == {
        "n1>n2": True,
        "n1>n3": False,
        "n2>n3": False,
    }


def test_filter_by_server_or_cluster() -> None:
    for of, servers, wires in (
        ("EAST", 3, {"wire/EAST-n1>EAST-n2", "wire/EAST-n1>EAST-n3", "wire/EAST-n2>EAST-n3"}),
        ("n2", 3, {"wire/n1>n2", "wire/n2>n3"}),
    ):
        story = supercluster() if of == "EAST" else cluster()
        story.state.of = (of,)
        marks = [m.key for m in check(topology, story.state).marks]
        assert sum(k.startswith("srv/") for k in marks) == servers
        assert {k for k in marks if k.startswith("wire/")} == wires
    story.state.of = ("nowhere",)
    assert mentions(snapshotted(topology.describe(story.state)), "nowhere", "C1")


def test_marks_offer_fault_commands() -> None:
    marks = {m.key: m for m in topology.draw(busy().state).marks}
    assert [a.line for a in marks["srv/n1"].actions] == [
        "natslab kill n1",
        "natslab freeze n1",
        "natslab restart n1",
        "natslab cut --isolate n1",
    ]
    assert [a.line for a in marks["wire/n1>n3"].actions] == [
        "natslab cut n1 n3",
        "natslab hold n1 n3",
        "natslab delay n1 n3 200ms",
    ]
    assert [m.key for m in marks.values() if any(a.cross for a in m.actions)] == [
        key for key in marks if key.startswith("wire/")
    ], "a line that is drawn across them cuts wires, and nothing else"
    assert [a.line for a in marks["client/shop"].actions] == ["natslab kill shop"]
    scene = topology.draw(isolated().state)
    marks = {m.key: m for m in scene.marks}
    assert [a.line for a in marks["wire/n1>n3"].actions] == ["natslab heal n1 n3"]
    assert [a.line for a in marks["wall/n2|n3"].actions] == ["natslab heal"]
    assert [a.line for a in scene.controls] == ["natslab add", "natslab heal"]
    marks = {m.key: m for m in topology.draw(frozen().state).marks}
    assert [a.line for a in marks["srv/n3"].actions] == ["natslab thaw n3", "natslab kill n3"]
    down = topology.draw(killed().state)
    assert down.controls[-1].line == "natslab restart n2"


def test_messages_are_animated_along_traced_hops() -> None:
    flights = topology.draw(traced().state).flights
    assert mentions(snapshotted([f.title for f in flights]), "shop", "n1", "n2", "billing")
    assert [f.delay for f in flights] == [0.0, 0.33, 0.67]
    later = traced().state
    later.now += 5
    assert not topology.draw(later).flights


def test_clients_are_names_then_dots_then_a_number() -> None:
    def keys(count: int) -> list[str]:
        story = cluster(5)
        for i in range(count):
            story.conn(f"many {i:02}", "n5")
        return [k.key for k in walk(check(topology, story.state).marks) if k.key.startswith("client/many")]

    assert sum(k.endswith("/name") for k in keys(4)) == 4
    assert (sum(k.endswith("/dot") for k in keys(16)), sum(k.endswith("/name") for k in keys(16))) == (16, 0)
    assert sum(k.endswith("/dot") for k in keys(30)) == 4


def test_connz_report_reconciles_the_client_list() -> None:
    story = Story().server("n1")
    rows = [{"client": "stranger", "cid": 7}, {"client": "shop", "cid": 8}]
    story.tell(Snap(what="connz", place="n1", data={"connections": rows}))
    story.conn("late", "n1")
    assert story.state.connected == {"n1": ["late", "shop", "stranger"]}
    story.tell(Snap(what="connz", place="n1", data={"connections": rows[1:]}))
    assert story.state.connected == {"n1": ["late", "shop"]}


def test_several_accounts_are_planes() -> None:
    scene = check(topology, accounts().state)
    assert mentions(texts(scene), "A", "AUDIT", "orders.>", "shop.orders.>")
    assert not any(m.key.startswith("acct/") for m in topology.draw(busy().state).marks)


def test_dot_has_clusters_and_cut_links() -> None:
    graph = topology.dot(isolated().state)
    assert '"n1" -- "n3" [label="cut", style=dashed];' in graph
    assert 'subgraph cluster_0 { label="C1";' in graph


def test_graph_has_only_the_leafnode_connection_that_exists() -> None:
    story = cluster().server("oslo")
    for hub in ("n1", "n2", "n3"):
        story.link("oslo", hub, kind="leafnode", connected=hub == "n2")
    edges = [
        line.split("[")[0].strip() for line in topology.dot(story.state).splitlines() if '"oslo" --' in line
    ]
    assert edges == ['"oslo" -- "n2"']


def test_state_stays_small() -> None:
    story = Story()
    for i in range(500):
        story.server(f"n{i % 64}", cluster="C1").link("n0", f"n{i % 64}")
        story.conn(f"c{i}", "n1")
        story.tell(Hop(id=f"c/1/{i}", step="in", client="c1", place="n1"))
        story.tell(Snap(what="wire", data={"a": "n0", "b": "n1", "ab_msgs": i, "ba_msgs": i}))
    state = story.state
    assert len(state.steps) <= MAX_STEPS and len(state.depths) <= MAX_STEPS
    assert len(state.wires["n0>n1"].samples) <= MAX_SAMPLES
    scene = check(topology, state)
    assert len(to_svg(scene)) < 200_000


NAMES = [
    "n1",
    "n2",
    "n3",
    "n10",
    "EAST-n1",
    "EAST-n2",
    "WEST-n1",
    "hub",
    "edge1",
    "edge2",
    "edge3",
    "長い名前のサーバー",
]
CLUSTERS = ["", "", "C1", "C1", "EAST", "WEST", "lorem ipsum dolor sit amet consectetur adipiscing elit"]


@st.composite
def events(draw: st.DrawFn) -> Event:
    a, b = draw(st.sampled_from(NAMES)), draw(st.sampled_from(NAMES))
    number = draw(st.integers(0, 9_999_999))
    match draw(st.integers(0, 9)):
        case 0 | 1:
            state = draw(
                st.sampled_from(["starting", "up", "up", "up", "down", "frozen", "lame duck", "removed"])
            )
            home = draw(st.sampled_from(CLUSTERS))
            return Server(name=a, state=state, cluster=home, domain=draw(st.sampled_from(["", "", "D1", a])))
        case 2 | 3:
            if a == b:
                b = "n1" if a != "n1" else "n2"
            kind = draw(st.sampled_from(["route", "route", "gateway", "leafnode"]))
            state = draw(st.sampled_from(["open", "open", "cut", "held", "delayed", "removed"]))
            return Link(
                a=a, b=b, type=kind, state=state, delay=number % 7000 / 1000, connected=bool(number % 2)
            )
        case 4 | 5:
            state = draw(st.sampled_from(["open", "open", "open", "lost", "closed"]))
            name = f"client {number % 40}" + "\u202eöß" * (number % 3)
            return Conn(
                client=name, place=a, state=state, account=draw(st.sampled_from(["A", "A", "B", "SYS"]))
            )
        case 6:
            links = [
                {
                    "to": b,
                    "out_msgs": number,
                    "in_msgs": 3,
                    "subjects": ["sensors.>", "$JS.x", "a.b.c"][: number % 4],
                }
            ]
            return Snap(
                what=draw(st.sampled_from(["routez", "gatewayz", "leafz"])), place=a, data={"links": links}
            )
        case 7:
            return Snap(
                what="wire", place=a, data={"a": a, "b": b, "ab_msgs": number, "ba_msgs": number // 9}
            )
        case 8:
            what, data = draw(st.sampled_from([
                ("raft", {"group": "_meta_", "term": number % 5, "leader": b, "state": "FOLLOWER"}),
                ("jsz", {"streams": [{"name": "S", "last_seq": number}]}),
                ("connz", {"connections": [{"client": f"client {number % 7}"}]}),
                ("varz", {"cluster": {"name": CLUSTERS[number % len(CLUSTERS)]}}),
                ("accountz", {"account_name": "AB"[number % 2], "imports": [
                    {"type": "service", "account": "A", "subject": "a.>", "local_subject": "b.>"}]}),
            ]))  # fmt: skip
            return Snap(what=what, place=a, data=data)
        case _:
            if number % 2:
                return Leader(group="_meta_", leader=draw(st.sampled_from(["", a])), term=number % 5, place=a)
            step, via = draw(st.sampled_from([("in", "client"), ("egress", "route"), ("egress", "client")]))
            return Hop(id=f"c/1/{number % 3}", step=step, via=via, client=b, place=a)


@seeded(60)
@given(st.lists(events(), max_size=60), st.sampled_from([(), (), ("n1",), ("EAST",)]))
def test_random_events_give_a_valid_picture(told: list[Event], of: tuple[str, ...]) -> None:
    story = Story(*of)
    for event in told:
        story.tell(event, 0.1)
    check(topology, story.state)
