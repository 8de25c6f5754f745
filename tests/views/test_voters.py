"""Only servers with JetStream count towards a majority, in the topology view and in commands."""

import itertools

import pytest

from natslab import Lab, NatslabError
from natslab.servers.cluster.reachability import best_connected
from natslab.servers.cluster.rescue import find_casualties
from natslab.tape.event import Link, Server
from natslab.views import topology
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


def test_core_servers_do_not_make_up_for_lost_jetstream_servers(tmp_path):
    routes = ", ".join(f"nats://{name}:6222" for name in NAMES)
    for name in NAMES:
        cluster = f"cluster {{name: C, port: 6222, routes: [{routes}]}}"
        (tmp_path / f"{name}.conf").write_text(
            f"server_name: {name}\n{cluster}\n" + "jetstream {}" * ("js" in name)
        )
    with Lab.start(files=sorted(tmp_path.glob("*.conf"))) as lab:
        for a, b in itertools.product(NAMES[:3], NAMES[3:]):
            lab.cut(a, b)
        assert best_connected(lab.fleet) == "js2"
        for name in NAMES[3:]:
            lab.server(name).kill()
        lab.heal()
        assert "1 of 3" in lab.view("topology").describe()
        assert find_casualties(lab.fleet) == (["js2", "js3"], ["js1"])
        with pytest.raises(NatslabError, match="2 of its 3"):
            lab.run("stream add S --subjects s --replicas 3 --defaults --on core1 --timeout 300ms")
