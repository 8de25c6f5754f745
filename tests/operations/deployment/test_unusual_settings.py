"""Rare settings and mistakes in imported files are kept, reported or refused."""

import pytest
import yaml

from natslab.errors import LabError
from natslab.operations.deployment.importing.flags import apply_flags, parse_flags
from natslab.servers.config import syntax
from tests.kit.refusals import raises
from tests.kit.wording import mentions
from tests.operations.deployment.test_files import compose, settings_of


def member(write, name, peer, more=""):
    """Write the configuration of a server of the cluster C, with a route to `peer`."""
    cluster = f'cluster {{name: C, port: 6222, routes: ["nats://{peer}:6222"]}}'
    return write(f"{name}.conf", f"server_name: {name}\n{cluster}\n{more}")


@pytest.mark.parametrize("text", ["/ a comment", "port: 1\0", "include \n"], ids=repr)
def test_malformed_configuration_is_explained(text, snapshot):
    with raises(LabError, snapshot):
        syntax.parse(text)


def test_includes_count_towards_the_size_limit(write, read):
    write("large.conf", "#" * 900_000 + "\ndebug: true")
    with pytest.raises(LabError, match="4 MiB"):
        read(write("a.conf", "include large.conf\n" * 5))


@pytest.mark.slow
def test_cluster_with_two_domains_is_refused(write, read, snapshot):
    files = [member(write, name, peer, f"jetstream {{domain: d{name}}}") for name, peer in ("ab", "ba")]
    with raises(LabError, snapshot, "da", "db"):
        read(*files)


@pytest.mark.slow
def test_unconnected_clusters_with_one_name_are_refused(write, read, snapshot):
    with raises(LabError, snapshot, "a", "c", "C"):
        read(*(member(write, name, peer) for name, peer in ("ab", "ba", "cd", "dc")))


@pytest.mark.slow
def test_unused_listeners_are_dropped(write, read):
    topology = read(write("a.conf", "gateway {name: G, port: 7222}\nwebsocket {no_tls: true}"))
    assert not topology.clusters and "websocket" not in topology.plans["a"].settings


@pytest.mark.slow
def test_default_domain_moves_with_the_global_account(write, read):
    topology = read(write("a.conf", 'default_js_domain {"$G": hub}'))
    assert topology.plans["a"].settings["default_js_domain"] == {topology.default_account: "hub"}


@pytest.mark.slow
def test_handshake_first_is_kept_if_every_server_has_it(write, start):
    lab = start(write("a.conf", "tls {cert_file: a.crt, key_file: a.key, handshake_first: true}"))
    assert lab.fleet.server("a").settings["tls"]["handshake_first"] and lab.login["tls_handshake_first"]


@pytest.mark.slow
def test_added_server_is_a_leafnode_like_the_rest_of_its_cluster(write, read):
    remote = 'leafnodes {remotes: [{url: "nats://hub:7422"}]}'
    leafs = (member(write, name, peer, remote) for name, peer in ("ab", "ba"))
    topology = read(write("hub.conf", "leafnodes {port: 7422}"), *leafs)
    assert topology.with_server("c", "C").hubs["c"] == ("hub",)
    with pytest.raises(LabError, match="--cluster"):
        topology.with_server("c")


def test_tls_flags_keep_the_mapping_of_certificates_to_users():
    settings = {"tls": {"verify_and_map": True}}
    list(apply_flags(settings, parse_flags(["--tlsverify", "--tlscert=a.crt", "--tlskey=a.key"])))
    assert settings["tls"]["verify_and_map"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("service", "fact"),
    [
        ({"image": "nats", "command": "--user a)b --pass c"}, "parenthesis"),
        ({"image": "bitnami/nats"}, "NATS_"),
        ({"image": "nats", "env_file": "required.env"}, "required.env"),
        ({"build": "."}, "COPY"),
    ],
)
def test_part_of_a_service_that_is_not_imported_is_reported(write, read, service, fact):
    write("required.env", "A=${NOT_SET_ANYWHERE:?}")
    write("Dockerfile", "FROM nats\nCOPY --from=build /out /etc/nats")
    assert mentions("\n".join(read(compose(write, a=service)).warnings), fact)


def test_unclosed_quotation_mark_in_a_command_is_refused(write, read):
    with pytest.raises(LabError, match="quotation"):
        read(compose(write, a={"image": "nats", "command": "--user 'ann --pass b"}))


@pytest.mark.slow
def test_compose_secret_is_read_from_its_file(write, read):
    service = {"image": "nats", "command": "-c /run/secrets/main", "secrets": ["main"]}
    document = {
        "services": {"a": service},
        "secrets": {"main": {"file": write("a.conf", "max_payload: 2048")}},
    }
    assert settings_of(read(write("compose.yaml", yaml.safe_dump(document)))) == {"a": {"max_payload": 2048}}


@pytest.mark.slow
def test_folders_copied_to_one_place_are_merged(write, read):
    write("base/main.conf", "include limits.conf")
    write("more/limits.conf", "max_payload: 2048")
    write("Dockerfile", 'FROM nats\nCOPY base /conf\nCOPY more /conf\nCMD ["-c", "/conf/main.conf"]')
    assert settings_of(read(compose(write, a={"build": "."}))) == {"a": {"max_payload": 2048}}
