"""The doctor on real servers: the servers form one system, in a shape that NATS supports."""

import pytest

import natslab
from natslab.operations.doctor import servers
from tests.kit.external_nats import PASSWORD, until
from tests.kit.wording import mentions
from tests.operations.doctor.intervals import short_intervals  # noqa: F401
from tests.operations.doctor.kit import LOGINS, expect


def attach_to_all(deployment, names, system="watcher"):
    def urls(user):
        return ",".join(deployment.url(user, name) for name in names)

    return natslab.attach(urls("viewer"), system=system and urls(system))


@LOGINS
@pytest.mark.parametrize("conf", ["", "cluster {name: SAME}"], ids=["standalone", "same cluster name"])
def test_addresses_of_two_systems_are_reported(deployment, system, conf):
    for name in ("east", "west"):
        deployment.start(name, conf, jetstream=None)
    attached = attach_to_all(deployment, ["east", "west"], system)
    (finding,) = expect(attached, ("separate systems", "west", "trouble"))
    assert mentions(finding.evidence.text(), deployment.address("east"), deployment.address("west"))
    assert PASSWORD not in repr(finding) and "Violation" not in deployment.log("west")


@LOGINS
def test_addresses_linked_by_gateways_and_leafnodes_are_one_system(deployment, system):
    deployment.start("e1", deployment.gateway("e1", "w1") + deployment.hub("e1"), jetstream=None)
    deployment.start("w1", deployment.gateway("w1", "e1"), jetstream=None)
    deployment.start("edge", deployment.leaf("e1", [("app", "SHOP")]), jetstream=None)
    attached = attach_to_all(deployment, ["e1", "w1", "edge", "gone"], system)
    until(lambda: attached.refresh() and [e.linked for e in attached.survey.latest.endpoints] == [True] * 3)
    expect(attached)
    assert mentions(" ".join(attached.survey.overview.unchecked), deployment.address("gone"))


def test_system_login_at_another_system_is_reported(deployment):
    for name in ("east", "west"):
        deployment.start(name, jetstream=None)
    attached = natslab.attach(deployment.url("viewer", "east"), system=deployment.url("watcher", "west"))
    expect(attached, ("separate systems", "east", "trouble"))


@pytest.mark.parametrize(("hub", "expected"), [("w1", [("two hubs", "FACTORY", "trouble")]), ("e1", [])])
def test_leafnode_cluster_must_link_to_one_hub_cluster(deployment, hub, expected):
    for name, other in (("e1", "w1"), ("w1", "e1")):
        deployment.start(name, deployment.gateway(name, other) + deployment.hub(name), jetstream=None)
    for name, other, remote in (("f1", "f2", "e1"), ("f2", "f1", hub)):
        conf = deployment.cluster(name, other, cluster="FACTORY") + deployment.leaf(remote)
        deployment.start(name, conf, jetstream=None)
    attached = deployment.attach()
    until(lambda: attached.refresh() and sum(link.dials for link in attached.survey.latest.links) == 4)
    expect(attached, *expected)


@pytest.mark.parametrize(("name", "expected"), [("e2", [("duplicate name", "e2", "trouble")]), ("e3", [])])
def test_servers_of_a_cluster_need_names_of_their_own(deployment, name, expected):
    deployment.start("e1", deployment.cluster("e1"), jetstream=None)
    deployment.start("e2", deployment.cluster("e2", "e1"), jetstream=None)
    deployment.start("e3", f"server_name: {name}\n" + deployment.cluster("e3", "e1"), jetstream=None)
    expect(deployment.attach(), *expected)


def test_jetstream_with_a_route_only_to_itself_is_explained(deployment):
    deployment.start("e1", deployment.cluster("e1", "e1"))
    (finding,) = expect(deployment.attach(), ("no meta leader", "JetStream", "trouble"))
    assert mentions(finding.sentence, "e1", "itself")


def test_peer_that_is_down_is_not_blamed_on_the_configuration(deployment):
    deployment.start("e1", deployment.cluster("e1", "e1", "e2"))
    expected = ("no meta leader", "JetStream", "trouble"), ("route down", "e1", "trouble")
    assert "itself" not in expect(deployment.attach(), *expected)[0].sentence


def test_cluster_with_too_few_jetstream_servers_is_explained(deployment):
    deployment.start("e1", deployment.cluster("e1", "e1", "e2", "e3"))
    for name in ("e2", "e3"):
        deployment.start(name, deployment.cluster(name, "e1"), jetstream=None)
    (finding,) = expect(deployment.attach(), ("no meta leader", "JetStream", "trouble"))
    assert mentions(finding.sentence, "e2", "e3")


def test_leafnode_cluster_that_waits_for_its_hubs_leader_is_explained(deployment, monkeypatch):
    monkeypatch.setattr(servers, "ELECTION_GRACE", 0.5)
    deployment.start("hub", deployment.hub("hub"))
    for name, other in (("e1", "e2"), ("e2", "e1")):
        deployment.start(name, deployment.cluster(name, other) + deployment.leaf("hub"))
    attached = deployment.attach()
    until(lambda: attached.refresh() and len(attached.survey.latest.meta) == 2)
    (finding,) = expect(attached, ("no meta leader", "JetStream", "trouble"))
    assert "no_extend" in finding.advice and "Observer Mode on" in deployment.log()
