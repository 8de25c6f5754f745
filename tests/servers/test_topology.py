"""Topologies of multi-server labs: server names, links and generated configurations."""

from __future__ import annotations

from pathlib import Path

import pytest

from natslab.errors import LabError
from natslab.servers.config.server import Config, Passwords
from natslab.servers.config.topology import (
    LinkSpec,
    LinkType,
    Topology,
    cluster,
    leafnodes,
    single,
    supercluster,
)


def configs(topology: Topology) -> dict[str, Config]:
    """Return the configs. Ports encode 10000 + 100 * the dialling server's index + the target's index."""

    def dial(type: LinkType, a: str, b: str) -> int:
        return 10_000 + 100 * topology.names.index(a) + topology.names.index(b)

    return topology.configs(Passwords.generate(), Path("/nowhere"), None, dial)


def test_single_server_has_no_cluster_settings() -> None:
    topology = single()
    assert topology.links == ()
    text = configs(topology)["n1"].text()
    for word in ("cluster", "gateway", "leafnodes", "domain", "advertise"):
        assert word not in text


def test_cluster_names_links_and_routes() -> None:
    topology = cluster(3)
    assert topology.names == ("n1", "n2", "n3")
    assert topology.links == (LinkSpec("n1", "n2"), LinkSpec("n1", "n3"), LinkSpec("n2", "n3"))
    assert [topology.cluster_of(name) for name in topology.names] == ["C1"] * 3
    for at, (name, made) in enumerate(configs(topology).items()):
        assert made.cluster is not None
        others = [10_000 + 100 * at + other for other in range(3) if other != at]
        assert list(made.cluster.routes) == others, f"{name} must not dial itself"
        text = made.text()
        assert 'advertise: "127.0.0.1:1"' in text
        assert "no_advertise" not in text  # it would hide the other servers from clients
        assert "pool_size: -1" in text


def test_servers_connect_directly_without_a_proxy() -> None:
    topology = cluster(2, wires=False)
    assert topology.links == () and len(topology.pairs) == 1
    first, second = configs(topology).values()
    assert first.cluster is not None and second.cluster is not None
    assert first.cluster.routes == (10_001,) and second.cluster.port == 10_101
    assert "advertise" not in first.text()


def test_supercluster_names_links_and_gateways() -> None:
    topology = supercluster({"EAST": 2, "WEST": 1})
    assert topology.names == ("EAST-n1", "EAST-n2", "WEST-n1")
    assert topology.links == (
        LinkSpec("EAST-n1", "EAST-n2"),
        LinkSpec("EAST-n1", "WEST-n1", "gateway"),
        LinkSpec("EAST-n2", "WEST-n1", "gateway"),
    )
    made = configs(topology)
    gateway = made["WEST-n1"].gateway
    assert gateway is not None and gateway.remotes == {"EAST": (10_200, 10_201)}
    assert made["EAST-n1"].gateway is not None
    assert made["EAST-n1"].gateway.remotes == {"WEST": (10_002,)}
    assert 'advertise: "127.0.0.1:1"' in made["WEST-n1"].text().partition("gateway {")[2]


def test_leafnode_links_domains_and_users() -> None:
    topology = leafnodes("hub", ("edge1", "edge2"))
    assert topology.names == ("hub", "edge1", "edge2")
    assert topology.links == (LinkSpec("edge1", "hub", "leafnode"), LinkSpec("edge2", "hub", "leafnode"))
    made = configs(topology)
    assert made["hub"].leafs is not None and made["hub"].remote is None
    assert made["edge1"].remote is not None and made["edge1"].remote.ports == (10_100,)
    assert [one.domain for one in made.values()] == ["hub", "edge1", "edge2"]
    assert "compression: off" in made["edge1"].text() and "compression: off" in made["hub"].text()
    assert "cluster {" not in made["hub"].text()
    users = {name: [user.name for user in one.account("A").users] for name, one in made.items()}
    assert users == {"hub": ["app", "leaf"], "edge1": ["app"], "edge2": ["app"]}


def test_leafnode_links_to_every_server_of_a_hub_cluster() -> None:
    topology = leafnodes("main", ("edge1",), servers=3)
    assert topology.names == ("n1", "n2", "n3", "edge1")
    assert topology.links[3:] == tuple(LinkSpec("edge1", hub, "leafnode") for hub in ("n1", "n2", "n3"))
    assert topology.default_servers == ("n1", "n2", "n3")
    made = configs(topology)
    assert made["edge1"].remote is not None and len(made["edge1"].remote.ports) == 3
    assert {name: one.domain for name, one in made.items()} == {
        "n1": "main", "n2": "main", "n3": "main", "edge1": "edge1",
    }  # fmt: skip


def test_home_lists_the_default_servers_for_clients() -> None:
    assert single().default_servers == ("n1",)
    assert cluster(2).default_servers == ("n1", "n2")
    assert supercluster({"EAST": 2, "WEST": 1}).default_servers == ("EAST-n1", "EAST-n2")
    assert leafnodes("hub", ("edge1",)).default_servers == ("hub",)


def test_adding_and_removing_a_server() -> None:
    assert cluster(2).with_server("n3", "C1") == cluster(3)
    assert cluster(3).without_server("n3") == cluster(2)
    assert leafnodes().with_server("edge2") == leafnodes("hub", ("edge1", "edge2"))
    assert leafnodes("hub", ("edge1", "edge2")).without_server("edge2") == leafnodes()
    grown = leafnodes("main", ("e",), servers=2).with_server("n3", "main")
    assert grown.hubs == {"e": ("n1", "n2", "n3")}


def test_shared_options_apply_to_every_server() -> None:
    topology = cluster(2, port=4999, max_payload=2048, mappings={"a": "b"}, http=True)
    first, second = configs(topology).values()
    assert first.port == 4999 and second.port == -1
    assert {one.max_payload for one in (first, second)} == {2048}
    assert {one.account("A").mappings["a"][0].subject for one in (first, second)} == {"b"}


def test_one_server_cluster_has_a_dummy_route() -> None:
    """Without any route JetStream would not start."""
    text = configs(cluster(1))["n1"].text()
    assert '@127.0.0.1:1"]' in text


def test_topologies_compare_by_value() -> None:
    assert cluster(3) == cluster(3)
    assert cluster(3) != cluster(3, wires=False)
    assert supercluster({"A": 1, "B": 1}) != supercluster({"B": 1, "A": 1})
    assert leafnodes() == leafnodes("hub", ("edge1",))


@pytest.mark.parametrize(
    "make",
    [
        lambda: cluster(0),
        lambda: cluster(10),
        lambda: supercluster({"EAST": 3}),
        lambda: supercluster({"EAST": 0, "WEST": 3}),
        lambda: supercluster({"EAST": 9, "WEST": 9}),
        lambda: supercluster({"a b": 1, "WEST": 1}),
        lambda: supercluster({"": 1, "WEST": 1}),
        lambda: leafnodes("hub", ()),
        lambda: leafnodes("hub", ("hub",)),
        lambda: leafnodes("hub", ("e", "e")),
        lambda: leafnodes("hub", ("n2",), servers=3),
        lambda: leafnodes("hub", ("e",), servers=9),
        lambda: leafnodes("../hub", ("e",)),
    ],
)
def test_invalid_topology_raises_with_a_hint(make: object) -> None:
    with pytest.raises(LabError) as refused:
        make()  # type: ignore[operator]
    assert refused.value.what.endswith(".") and refused.value.hint


def test_route_and_leafnode_passwords_are_masked() -> None:
    from natslab.servers.config import server as server_config

    for topology in (cluster(2), supercluster({"A": 1, "B": 1}), leafnodes()):
        for one in configs(topology).values():
            text = one.text()
            masked, hidden = server_config.mask_passwords(text)
            passwords = {user.password for account in one.accounts for user in account.users}
            assert not [password for password in passwords if password in masked]
            assert one.cluster is None or one.cluster.password not in masked
            assert server_config.unmask_passwords(masked, hidden) == text
