"""The importer warns of servers that start, but do not form a working system."""

import pytest

from tests.kit.wording import mentions

pytestmark = pytest.mark.slow


def member(write, name, *routes, cluster="C", conf="jetstream {}"):
    urls = ", ".join(f'"nats://{route}:6222"' for route in routes)
    text = f"server_name: {name}\ncluster {{name: {cluster}, port: 6222, routes: [{urls}]}}\n{conf}"
    return write(f"{name}.conf", text)


def test_jetstream_server_with_a_route_only_to_itself(write, read):
    (warning,) = read(member(write, "a", "a")).warnings
    assert mentions(warning, "JetStream", 2, 1)
    assert not read(member(write, "a", "a", conf="")).warnings


@pytest.mark.parametrize(("with_jetstream", "warned"), [("ab", "a and b"), ("abc", "")])
def test_only_jetstream_servers_count_towards_the_meta_quorum(write, read, with_jetstream, warned):
    files = [member(write, n, *"abcde", conf="jetstream {}" * (n in with_jetstream)) for n in "abcde"]
    assert "".join(warning.partition(":")[0] for warning in read(*files).warnings) == warned


def test_dropped_links_are_assumed_to_work(write, read):
    assert not read(member(write, "a", "a", "x.example.com"), ignore_external=True).warnings
    leaf = 'leafnodes {remotes: [{url: "nats://hub.example.com"}]}'
    assert not read(write("a.conf", leaf), write("b.conf", leaf), ignore_external=True).warnings


@pytest.mark.parametrize(
    ("second_hub", "gateways", "is_warned"),
    [("west", True, True), ("east", True, False), ("west", False, False)],
)
def test_leafnode_cluster_on_two_clusters_of_a_supercluster(write, read, second_hub, gateways, is_warned):
    remotes = (
        '[{name: EAST, url: "nats://east:7222"}, {name: WEST, url: "nats://west:7222"}]' if gateways else "[]"
    )
    files = [
        write(
            f"{hub}.conf",
            "accounts { SYS {} }\nsystem_account: SYS\n"
            f"leafnodes {{port: 7422}}\ngateway {{name: {hub.upper()}, port: 7222, gateways: {remotes}}}",
        )
        for hub in ("east", "west")
    ]
    for name, hub in (("a", "east"), ("b", second_hub)):
        leaf = f'leafnodes {{remotes: [{{url: "nats://{hub}:7422"}}]}}'
        files.append(member(write, name, "a", "b", cluster="FACTORY", conf=leaf))
    warnings = read(*files).warnings
    assert [bool(mentions(warning, "FACTORY", "EAST", "WEST")) for warning in warnings] == [True] * is_warned


def test_servers_that_are_not_linked(write, read):
    cluster = [member(write, name, "a", "b") for name in "ab"]
    (warning,) = read(*cluster, write("c.conf", "")).warnings
    assert mentions(warning, "a, b; c")
    assert not read(*cluster).warnings
