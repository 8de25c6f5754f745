"""Kubernetes' rules for namespaces, DNS names, variables and mounts."""

import pytest
import yaml

from natslab.errors import LabError

pytestmark = pytest.mark.slow


def resource(kind, namespace, name="nats", **body):
    return {"kind": kind, "metadata": {"name": name, "namespace": namespace}, **body}


def release(namespace, config, *, replicas=1, service=(), workload=(), **container):
    """Return a StatefulSet, its Service and its ConfigMap, all called nats."""
    pod = {
        "containers": [
            {"image": "nats:alpine", "volumeMounts": [{"name": "v", "mountPath": "/etc/nats"}], **container}
        ],
        "volumes": [{"name": "v", "configMap": {"name": "nats"}}],
    }
    template = {"metadata": {"labels": {"app": "nats"}}, "spec": pod}
    spec = {"replicas": replicas, "serviceName": "nats", "template": template, **dict(workload)}
    return [
        resource("StatefulSet", namespace, spec=spec),
        resource("Service", namespace, spec={"selector": {"app": "nats"}, **dict(service)}),
        resource(
            "ConfigMap", namespace, data=config if isinstance(config, dict) else {"nats-server.conf": config}
        ),
    ]


def leaf(namespace, host):
    return release(namespace, f'server_name: leaf\nleafnodes {{ remotes: [{{url: "nats://{host}"}}] }}')


@pytest.fixture
def apply(write, read):
    return lambda *resources: read(write("all.yaml", yaml.safe_dump_all(resources)))


@pytest.mark.parametrize(
    "source",
    [
        {"envFrom": [{"secretRef": {"name": "nats"}}]},
        {"env": [{"name": "WHO", "valueFrom": {"secretKeyRef": {"name": "nats", "key": "WHO"}}}]},
    ],
)
def test_pod_uses_only_the_resources_of_its_namespace(apply, source):
    sizes = {"east": 4096, "west": 8192}
    pods = [
        item
        for name in sizes
        for item in release(name, f"server_name: $WHO\nmax_payload: {sizes[name]}", **source)
    ]
    east, west, anywhere = (
        resource("Secret", name, stringData={"WHO": name or "any"}) for name in (*sizes, None)
    )
    servers = apply(*pods, east, west).definitions
    assert {name: server.settings["max_payload"] for name, server in servers.items()} == sizes
    assert apply(*pods, anywhere, east).names == ("east", "any")
    assert apply(*release(None, "server_name: $WHO", **source), west).names == ("west",)
    with pytest.raises(LabError, match="WHO"):
        apply(*pods, east)


@pytest.mark.parametrize("host", ["nats", "nats-0.nats", "nats.{}", "nats-0.nats.{}.svc.cluster.local."])
def test_same_release_in_two_namespaces_gives_two_clusters(apply, host):
    config = 'cluster {{ name: {}, port: 6222, routes: ["nats://{}:6222"] }}'
    east, west = (
        release(name, config.format(name, host.format(name)), replicas=2) for name in ("east", "west")
    )
    topology = apply(*east, *west)
    assert topology.clusters == {name: (f"nats-0-{name}", f"nats-1-{name}") for name in ("east", "west")}
    assert ":6222" not in str(topology.changes), "no guess was needed"


def test_leafnode_reaches_only_the_namespace_in_its_url(apply):
    east, west, default = (
        release(name, f"server_name: {name}\nleafnodes {{ port: 7422 }}")
        for name in ("east", "west", "default")
    )
    assert apply(*east, *west, *leaf("edge", "nats.west.svc")).hubs == {"leaf": ("west",)}
    for host in ("nats.west.svc", "nats"):
        with pytest.raises(LabError, match="--ignore-external"):
            apply(*east, *leaf("edge", host))
    assert "nats.west.svc" in str(apply(*default, *leaf("edge", "nats.west.svc")).changes)


@pytest.mark.parametrize("target", [7422, "leaf"])
def test_service_forwards_its_port_to_the_pod_that_it_selects(apply, target):
    service = {
        "selector": {"statefulset.kubernetes.io/pod-name": "nats-1"},
        "ports": [{"port": 443, "targetPort": target}],
    }
    hub = release(
        "hub",
        "leafnodes { port: 7422 }",
        replicas=2,
        service=service,
        ports=[{"name": "leaf", "containerPort": 7422}],
    )
    assert apply(*hub, *leaf("edge", "nats.hub:443")).hubs == {"leaf": ("nats-1",)}


def test_each_pod_mounts_its_own_file(apply):
    index = {"fieldRef": {"fieldPath": "metadata.labels['apps.kubernetes.io/pod-index']"}}
    resources = release(
        "shop",
        {"5.conf": "server_name: five", "6.conf": "server_name: six"},
        replicas=2,
        workload={"ordinals": {"start": 5}},
        env=[{"name": "pod.index", "valueFrom": index}],
        volumeMounts=[
            {"name": "v", "mountPath": "/etc/nats/nats-server.conf", "subPathExpr": "$(pod.index).conf"}
        ],
    )
    assert apply(*resources).names == ("five", "six")


def test_differences_from_kubernetes_are_reported(apply):
    workload, *_ = release(
        "shop", "", args=["-n", "$(HOSTNAME)"], envFrom=[{"secretRef": {"name": "logins"}}]
    )
    topology = apply(workload | {"kind": "DaemonSet"}, resource("Secret", "other", "logins"))
    nodes, secret, hostname = topology.warnings
    assert topology.names == ("nats-0",)
    assert "DaemonSet" in nodes and "logins" in secret and "HOSTNAME" in hostname


def test_public_name_of_a_hub_is_not_taken_for_a_namespace(apply, write, read):
    advertising = release("east", 'leafnodes { port: 7422, advertise: "nats.corp:7422" }')
    assert apply(*advertising, *leaf("edge", "nats.corp")).hubs == {"leaf": ("nats-0",)}
    hub = write("hub.yaml", yaml.safe_dump_all(release("east", "leafnodes { port: 7422 }")))
    remote = 'leafnodes {{ remotes: [{{url: "nats://{}"}}] }}'
    topology = read(hub, write("shop.conf", remote.format("nats.corp")))
    assert topology.hubs == {"shop": ("nats-0",)} and "nats.corp" in str(topology.changes)
    with pytest.raises(LabError, match="--ignore-external"):
        read(hub, write("shop.conf", remote.format("nats.west.svc")))


@pytest.mark.parametrize(("pod", "config"), [(None, "east"), ("east", None), (None, "default")])
def test_assumed_namespace_is_reported(apply, pod, config):
    warnings = apply(release(pod, "")[0], release(config, "")[2]).warnings
    assert ["east" in warning for warning in warnings] == ([] if config == "default" else [True])


@pytest.mark.parametrize(
    "source",
    [
        {"envFrom": [{"secretRef": {"name": "absent"}}]},
        {"env": [{"name": "SHOP_TOKEN", "valueFrom": {"secretKeyRef": {"name": "absent", "key": "k"}}}]},
    ],
)
def test_reference_to_a_missing_secret_is_reported(apply, monkeypatch, source):
    workload, *_ = release("shop", "", args=["--auth", "$(SHOP_TOKEN)$(hunter2)"], **source)
    (warning,) = apply(workload).warnings
    assert "SHOP_TOKEN" in warning
    monkeypatch.setenv("SHOP_TOKEN", "tea")
    assert not apply(workload).warnings


def test_reference_ends_at_the_first_closing_parenthesis(apply):
    text = "$(A) $$(A) $$$(A) $(B) $(x$(A)) $(a$$b) $(A$$"
    workload, *_ = release("shop", "", args=["--auth", text], env=[{"name": "A", "value": "1"}])
    topology = apply(workload)
    token = topology.definitions["nats-0"].block("authorization")["token"]
    assert token == "1 $(A) $1 $(B) $(x$(A)) $(a$$b) $(A$" and not topology.warnings
