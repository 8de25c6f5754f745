"""Only servers with JetStream count towards a majority, in the topology view and in commands."""

import itertools

import pytest

from natslab import Lab, NatslabError
from natslab.servers.cluster.reachability import best_connected
from natslab.servers.cluster.rescue import find_casualties
from natslab.tape.event import Link, Server, Snap
from natslab.views import topology
from tests.kit.waiting import wait_until
from tests.views.replay import Replay

NAMES = ["core1", "core2", "js1", "js2", "js3"]


def system(*of, cut=(), gateways=True, **clusters):
    """Return a replay of these clusters, in which the servers in `cut` are cut off from the others."""
    run = Replay(topology, *of, servers=())
    home = {name: cluster for cluster, names in clusters.items() for name in names}
    for name, cluster in home.items():
        fields = {"jetstream": "js" in name, "domain": "hub" * ("js" in name), "cluster": cluster}
        run.add(Server(name=name, state="up", supercluster="A" if gateways else cluster, **fields))
    for a, b in itertools.combinations(home, 2):
        kind, is_open = "route" if home[a] == home[b] else "gateway", (a in cut) == (b in cut)
        if gateways or kind == "route":
            run.add(Link(a=a, b=b, type=kind, state="open" if is_open else "cut", connected=is_open))
    return run


def test_smaller_side_can_have_the_majority():
    system(A=NAMES, cut=["js1", "js2"]).check("2 of 3")


def test_split_cluster_is_not_judged_without_the_votes_of_other_clusters():
    run = system(A=["js4", "js5"], B=NAMES[2:]).add(Link(a="js4", b="js5", type="route", state="cut"))
    headline, note = topology.describe(run.state)
    assert "js4" in headline and "JetStream" not in note


def test_cluster_without_jetstream_has_no_votes():
    system(A=NAMES[:2], B=NAMES[2:], cut=NAMES[:2]).check("3 of 3")


@pytest.mark.parametrize("cut", [[], ["core1"]])
def test_system_without_jetstream_has_no_majority(cut):
    run = system(A=["core1", "core2", "core3"], cut=cut).server("core3", "down")
    assert "JetStream" not in " ".join(topology.describe(run.state))


@pytest.mark.parametrize(("gateways", "votes"), [(True, "4 of 5"), (False, "1 of 2")])
def test_other_clusters_vote_only_over_gateways_and_even_if_filtered_out(gateways, votes):
    run = system("A", gateways=gateways, A=["js4", "js5"], B=NAMES[2:]).server("js4", "down")
    assert votes in topology.describe(run.state)[1]


def test_removed_peer_has_no_vote_until_the_leader_lists_it_again():
    run = system(A=["js1", "js2", "js3", "js4"]).server("js3", "down").server("js4", "down")
    for role, known, size, votes in [
        ("LEADER", 4, 4, "2 of 4"),
        ("FOLLOWER", 2, 4, "2 of 4"),
        ("FOLLOWER", 3, 3, "2 of 3"),
        ("FOLLOWER", 4, 4, "2 of 3"),
        ("LEADER", 4, 4, "2 of 4"),
    ]:
        peers = {f"js{n}": {} for n in range(2, known + 1)}
        run.add(
            Snap(
                what="raft",
                place="js1",
                data={"group": "_meta_", "state": role, "peers": peers, "size": size},
            )
        )
        assert votes in topology.describe(run.state)[1]


@pytest.mark.slow
def test_peer_remove_shrinks_the_majority():
    with Lab.start(3) as lab:
        wait_until(lambda: all(node.meta_peers for node in lab.view("topology").state.nodes.values()))
        leader = topology.leader_of(lab.view("topology").state, "")
        removed, other = sorted(lab.fleet.servers.keys() - {leader})
        lab.server(removed).kill()
        lab.run(f"server cluster peer-remove {removed} -f")
        wait_until(lambda: "2 of 2" in lab.view("topology").describe(), pause=0.1)
        assert "1 of 2" in lab.run(f"natslab kill {other}").text()


@pytest.mark.slow
def test_core_servers_do_not_make_up_for_lost_jetstream_servers(tmp_path):
    routes = ", ".join(f"nats://{name}:6222" for name in NAMES)
    for name in NAMES:
        cluster = f"cluster {{name: C, port: 6222, routes: [{routes}]}}"
        (tmp_path / f"{name}.conf").write_text(
            f"server_name: {name}\n{cluster}\n" + "jetstream {}" * ("js" in name)
        )
    with Lab.start(files=sorted(tmp_path.glob("*.conf"))) as lab:
        lab.run("stream add EARLY --subjects early --defaults --on core1")
        lab.run("natslab user add ann")  # which reloads every server
        assert lab.run("stream info EARLY --on core1").name == "EARLY"
        for a, b in itertools.product(NAMES[:3], NAMES[3:]):
            lab.cut(a, b)
        assert best_connected(lab.fleet) == "js2"
        lab.server("js2").kill()
        assert "1 of 3" in lab.run("natslab kill js3").text()
        assert "leader" not in lab.run("natslab cut --isolate core2").text()
        lab.heal()
        assert "1 of 3" in lab.view("topology").describe()
        assert find_casualties(lab.fleet) == (["js2", "js3"], ["js1"])
        with pytest.raises(NatslabError, match="2 of its 3"):
            lab.run("stream add S --subjects s --replicas 3 --defaults --on core1 --timeout 300ms")
