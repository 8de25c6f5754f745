"""Reading configurations, Compose files and Kubernetes manifests, without starting their servers."""

import base64
import random
import subprocess

import pytest
import yaml

from natslab import Lab
from natslab.errors import LabError
from natslab.operations.deployment.importing.definition import NOT_IN_LAB
from natslab.operations.deployment.importing.flags import parse_flags
from natslab.servers.process import binary

SECRET = "hunter2"


def compose(write, **services):
    return write("compose.yaml", yaml.safe_dump({"services": services}, sort_keys=False))


def settings_of(topology):
    return {name: server.settings for name, server in topology.definitions.items()}


@pytest.mark.slow
def test_compose_commands_in_every_spelling_give_one_cluster(write, read):
    routes = "nats://a:6222,nats://second:6222,nats://10.5.0.7:6222"
    file = compose(
        write,
        a={
            "image": "nats:2",
            "command": f"-js -n a --cluster_name shop --cluster nats://0.0.0.0:6222 --routes {routes}",
        },
        b={
            "image": "docker.example/library/nats@sha256:0",
            "hostname": "second",
            "command": ["--name=two", "--jetstream=true", "-cluster=nats://:6222", "-cluster_name=shop"],
        },
        c={
            "build": ".",
            "entrypoint": ["sh", "-c", "exec nats-server -n $$WHO -js=false --cluster nats://0.0.0.0:6222"],
            "environment": ["WHO=three"],
            "networks": {"inside": {"ipv4_address": "10.5.0.7"}},
        },
        box={"image": "natsio/nats-box", "command": "nats sub x"},
        reloader={"image": "natsio/nats-server-config-reloader"},
        optional={"image": "nats", "profiles": ["debug"]},
    )
    topology = read(file)
    assert topology.clusters == {"shop": ("a", "two", "three")}
    assert topology.meta_members == ("a", "two")


@pytest.mark.slow
def test_compose_mounts_variables_and_flags_combine(write, read, monkeypatch):
    write(
        "etc/main.conf",
        "max_payload: $PAYLOAD\nserver_name: file\njetstream { domain: $DOMAIN }\ninclude inner/auth.conf",
    )
    write("auth.conf", "authorization { user: $LOGIN, password: $PASS }")
    write(".env", "SIZE=1KB\nFOLDER=etc\nEMPTY=\n")
    write("nats.env", "LOGIN=ann\nDOMAIN=overridden\n")
    monkeypatch.setenv("SIZE", "2KB")
    service = {
        "image": "nats:${TAG}",
        "command": "-c /etc/nats/main.conf -js --name ${EMPTY:-${UNSET-flag}}${SIZE:+s}",
        "env_file": "nats.env",
        "environment": {"PAYLOAD": "$SIZE", "DOMAIN": "edge", "PASS": "'a$$b'", "UNUSED": "${UNSET:?}"},
        "volumes": [
            "./${FOLDER}:/etc/nats/:ro",
            {"type": "bind", "source": "auth.conf", "target": "/etc/nats/inner/auth.conf"},
        ],
    }
    assert settings_of(read(compose(write, nats=service))) == {
        "flags": {
            "max_payload": 2048,
            "server_name": "flags",
            "jetstream": {"domain": "edge"},
            "authorization": {"user": "ann", "password": "a$b"},
        }
    }


def test_container_does_not_see_this_process_or_machine(write, read, monkeypatch, tmp_path):
    monkeypatch.setenv("ONLY_HERE", "1")
    write("outside.conf", "debug: true")
    for content in ("max_payload: $$ONLY_HERE", f"include {tmp_path}/outside.conf"):
        document = {
            "services": {"nats": {"image": "nats", "command": "-c /main", "configs": ["main"]}},
            "configs": {"main": {"content": content}},
        }
        with pytest.raises(LabError, match=r"ONLY_HERE|outside\.conf"):
            read(write("compose.yaml", yaml.safe_dump(document)))


@pytest.mark.slow
def test_service_without_command_reads_the_mounted_default_file(write, read):
    write("nats.conf", "max_connections: 77")
    file = compose(
        write, nats={"image": "nats:alpine", "volumes": ["./nats.conf:/etc/nats/nats-server.conf"]}
    )
    assert settings_of(read(file)) == {"nats": {"max_connections": 77}}


@pytest.mark.slow
def test_built_service_is_read_from_its_dockerfile(write, read, tmp_path):
    write("nats/main.conf", "server_name: $WHO\nmax_payload: $PAYLOAD\ninclude limits.conf")
    write("nats/limits.conf", "max_connections: 50")
    write("nats/more/limits.conf", "max_connections: 60")
    write("mounted/main.conf", "server_name: mounted")
    dockerfile = """\
        ARG BASE=nats:2-alpine
        FROM --platform=linux/amd64 ${BASE} AS base
        ARG SIZE=1
        WORKDIR /srv
        env WHO=image \\
            # a comment inside an instruction
            PAYLOAD="$SIZE"
        COPY --chown=1 *.conf .
        COPY ["more", "/srv"]
        CMD nats-server -c main.conf
        RUN <<END
        touch ran
        CMD other
        END
        FROM base AS plain
        COPY limits.conf /etc/nats/nats-server.conf
        ENTRYPOINT ["nats-server"]
        FROM base AS wrapped
        ENTRYPOINT ["/wrapper.sh"]
        FROM python
        """
    write("nats/Dockerfile", dockerfile.replace("\n", "\r\n"))
    build = {"context": "nats", "target": "base", "args": ["SIZE=2048"]}
    file = compose(
        write,
        a={"build": build},
        b={"build": build, "environment": {"WHO": "second"}, "command": "-js -c main.conf"},
        c={"build": build, "volumes": ["./mounted:/srv"]},
        d={"build": build | {"target": "plain"}},
        e={"build": build | {"target": "wrapped"}, "command": "nats-server -js"},
        app={"build": "nats"},
    )
    topology = read(file)
    settings = settings_of(topology)
    assert topology.names == ("image", "second", "mounted", "d", "e")
    assert (settings["image"]["max_payload"], settings["image"]["max_connections"]) == (2048, 60)
    assert settings["second"]["jetstream"]
    assert settings["d"] == {}, "an ENTRYPOINT discards the command that names the default file"
    assert all(keyword in " ".join(topology.warnings) for keyword in ("RUN", "ENTRYPOINT"))
    assert not list(tmp_path.rglob("ran"))


def manifests(release, replicas, config):
    labels = {"app": release}
    secret = {"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "logins", "key": "ann"}}}
    container = {
        "image": "nats:2-alpine",
        "args": ["--config", "/etc/config/nats.conf"],
        "env": [
            {"name": "POD", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}},
            {"name": "NAME", "value": "eu-$(POD)"},
            secret,
        ],
        "volumeMounts": [{"name": "config", "mountPath": "/etc/config"}],
    }
    pod = {
        "containers": [{"image": "exporter"}, container],
        "volumes": [{"name": "config", "configMap": {"name": release}}],
    }
    resources = {
        "ConfigMap": {
            "data": {
                "nats.conf": f"server_name: $NAME\ninclude more.conf\n{config}",
                "more.conf": "authorization { user: ann, password: $PASSWORD }",
            }
        },
        "Service": {"spec": {"selector": labels}},
        "StatefulSet": {
            "spec": {"replicas": replicas, "template": {"metadata": {"labels": labels}, "spec": pod}}
        },
    }
    return yaml.safe_dump_all(
        {"apiVersion": "v1", "kind": kind, "metadata": {"name": release}, **body}
        for kind, body in resources.items()
    )


@pytest.mark.slow
def test_kubernetes_pods_find_their_files_secrets_and_services(write, read, monkeypatch):
    routes = '["nats://hub-0.hub-headless:6222", "nats://hub-1.hub-headless.prod.svc:6222"]'
    hub = write(
        "hub.txt",
        manifests(
            "hub",
            2,
            f"cluster {{ name: eu, port: 6222, routes: {routes} }}\n"
            "leafnodes { port: 7422, no_advertise: true }",
        ),
    )
    edge = write(
        "edge.yml", manifests("edge", 1, 'leafnodes { remotes: [{url: "nats://ann:x@hub.prod.svc"}] }')
    )
    with pytest.raises(LabError, match="PASSWORD"):
        read(edge, hub)
    monkeypatch.setenv("PASSWORD", "mine")
    assert settings_of(read(hub))["eu-hub-1"]["authorization"]["password"] == "mine"
    data = {"ann": base64.b64encode(b"theirs").decode()}
    secret = write(
        "secret.yaml", yaml.safe_dump({"kind": "Secret", "metadata": {"name": "logins"}, "data": data})
    )
    topology = read(edge, hub, secret)
    assert topology.names == ("eu-hub-0", "eu-hub-1", "eu-edge-0")
    assert topology.clusters == {"eu": ("eu-hub-0", "eu-hub-1")}
    assert topology.hubs == {"eu-edge-0": ("eu-hub-0", "eu-hub-1")}
    assert settings_of(topology)["eu-hub-1"]["authorization"]["password"] == "theirs"
    assert not [change for change in topology.changes if "hub.prod" in change.effect], "no guess was needed"


@pytest.mark.slow
def test_addresses_that_no_file_claims_are_matched_only_if_they_fit(write, read):
    def member(name, *hosts):
        routes = ", ".join(f'"nats://10.0.0.{host}:6222"' for host in hosts)
        return write(f"{name}/nats.conf", f"cluster {{ name: shop, port: 6222, routes: [{routes}] }}")

    files = [member("a", 2, 3), member("b", 1, 3), member("c", 1, 2)]
    assert read(*files).clusters == {"shop": ("a", "b", "c")}
    with pytest.raises(LabError, match=r"10\.0\.0\.2"):
        read(*files[:2])
    assert read(files[0], ignore_external=True).clusters == {}


@pytest.mark.slow
def test_ignore_external_drops_links_instead_of_guessing_another_server(write, read):
    member = 'cluster { name: c, port: 6222, routes: ["nats://a:6222", "nats://b:6222"] }'
    files = [write("a.conf", "port: 1"), write("b.conf", member), write("c.conf", member)]
    remotes = '{url: "tls://cloud.example", credentials: u.creds}, {url: "nats://a"}'
    files += [
        write("hub.conf", "leaf { port: 7422 }"),
        write("leaf.conf", f"leaf {{ remotes: [{remotes}] }}"),
    ]
    topology = read(*files, ignore_external=True)
    assert (topology.clusters, topology.hubs) == ({"c": ("b", "c")}, {})
    dropped = {c.effect.split()[0]: c.servers for c in topology.changes if c.effect.endswith(NOT_IN_LAB)}
    assert dropped == {"a:6222": ("b", "c"), "a:7422": ("leaf",), "cloud.example:7422": ("leaf",)}


@pytest.mark.slow
def test_ignore_external_drops_a_mistyped_url_that_nats_server_accepts(write, read):
    urls = f'["nats://u@{SECRET}:hub:7422", "nats://hub:7422"]'
    files = (
        write("hub.conf", f"leafnodes {{ port: 7422 }}\ncluster {{ port: 6222, routes: {urls} }}"),
        write("edge.conf", f"leafnodes {{ remotes: [{{urls: {urls}}}] }}"),
    )
    with pytest.raises(LabError, match="--ignore-external"):
        read(*files)
    topology = read(*files, ignore_external=True)
    dropped = {change.setting for change in topology.changes if change.effect.endswith(NOT_IN_LAB)}
    assert dropped == {"cluster.routes", "leafnodes.remotes"} and SECRET not in str(topology.changes)
    assert topology.hubs


@pytest.mark.slow
def test_changes_name_each_link_setting_once(write, read):
    seed = write("a.conf", "cluster { port: 6222 }\nleafnodes { port: 7422 }")
    other = write("b.conf", 'cluster { port: 6222, routes: ["nats://a"] }')
    alone = write("c.conf", "server_name: c\ncluster { name: edge, port: 6222 }\nmqtt { port: 1883 }")
    topology = read(seed, other, alone)
    changed = {name: {c.setting for c in topology.changes if name in c.servers} for name in "ac"}
    assert changed["a"] >= {"cluster", "cluster.listen", "leafnodes"}
    assert changed["c"] >= {"cluster", "mqtt"} and "mqtt.listen" not in changed["c"]
    assert not topology.mqtt


@pytest.mark.slow
def test_service_that_only_names_the_host_nats_server_is_not_a_server(write, read):
    services = {
        "nats-server": {"image": "mine", "command": "/usr/bin/nats-server -js"},
        "wait": {"image": "busybox", "command": "sh -c 'until nc -z nats-server 4222; do sleep 1; done'"},
        "setup": {"image": "box", "command": ["nats", "--server", "nats://nats-server", "stream", "ls"]},
    }
    assert read(compose(write, **services)).names == ("nats-server",)


@pytest.mark.slow
def test_environment_replaces_a_missing_env_file(write, read, monkeypatch):
    write("a.conf", "server_name: $WHO")
    monkeypatch.setenv("WHO", "edge")
    mounted = {"image": "nats", "command": "-c /a.conf", "volumes": ["./a.conf:/a.conf"]}
    topology = read(compose(write, nats=mounted | {"env_file": "absent.env"}))
    assert topology.names == ("edge",) and "absent.env" in topology.warnings[0]
    with pytest.raises(LabError, match="container"):
        read(compose(write, nats=mounted | {"env_file": [{"path": "absent.env", "required": False}]}))


@pytest.mark.slow
def test_seed_server_on_localhost_is_found_by_its_port(write, read):
    seed = write("seed.conf", "cluster { listen: 127.0.0.1:4248 }")
    other = write("other.conf", 'cluster { listen: 127.0.0.1:5248, routes: ["nats://localhost:4248"] }')
    alone = write("alone.conf", "cluster { listen: 127.0.0.1:6248 }")
    assert list(read(seed, other, alone).clusters.values()) == [("seed", "other")]


@pytest.mark.slow
def test_problems_that_the_lab_would_hide_are_reported(write, read):
    login = f"authorization {{ user: route, password: {SECRET} }}"
    seed = write("a.conf", f"server_name: a\njetstream {{}}\ncluster {{ name: c, port: 6222, {login} }}")
    other = 'server_name: b\njetstream {}\ncluster { name: c, port: 6222, routes: ["nats://route:%s@a"] }'
    tls = write("c.conf", "tls { cert_file: absent.pem, key_file: c.conf }")
    (no_routes,) = read(seed, write("b.conf", other % SECRET)).warnings
    assert "cluster.routes" in no_routes
    _, _, wrong_login, no_file = read(seed, write("b.conf", other % "wrong"), tls).warnings
    assert "a:6222" in wrong_login and SECRET not in wrong_login
    assert "absent.pem" in no_file and "c.conf" not in no_file


def service(command, **more):
    return yaml.safe_dump({"services": {"nats": {"image": "nats", "command": command, **more}}})


REFUSED = {
    "variable": ({"a.conf": "max_payload: $NOT_SET"}, "NOT_SET"),
    "include": ({"a.conf": "include users.conf"}, "users.conf"),
    "unknown key": ({"a.conf": "max_paylod: 1"}, "max_paylod"),
    "remote": (
        {"a.conf": f'leafnodes {{ remotes: [{{url: "tls://u:{SECRET}@far.example"}}] }}'},
        "far.example:7422",
    ),
    "gateway": (
        {"a.conf": 'gateway { name: A, port: 7222, gateways: [{name: FAR, url: "nats://x"}] }'},
        "FAR",
    ),
    "no gateway port": (
        {
            "a.conf": 'gateway { name: A, port: 7222, gateways: [{name: B, url: "nats://b:7222"}] }',
            "b.conf": "cluster { name: B, port: 6222 }",
        },
        "b.conf",
    ),
    "bad url": ({"a.conf": f'cluster {{ port: 1, routes: ["nats://u:{SECRET}@h:x"] }}'}, "a.conf"),
    "slash in password": ({"a.conf": f'leaf {{ remotes: [{{url: "tls://u:{SECRET}/x@h"}}] }}'}, "percent"),
    "digits in password": ({"a.conf": f'leaf {{ remotes: [{{url: "tls://{SECRET}:1/x@h"}}] }}'}, "valid URL"),
    "bad seed": ({"a.conf": f'leaf {{ remotes: [{{url: "nats://h", nkey: {SECRET}}}] }}'}, "seed"),
    "quoted size": ({"a.conf": 'max_payload: "8MB"'}, "<< 8MB >>"),
    "wrong type": ({"a.conf": "debug: [1]"}, "a list"),
    "no config map": (
        {
            "k.yaml": "{kind: Pod, metadata: {name: p}, spec: {volumes: [{name: v, configMap: {name: own}}],"
            " containers: [{image: 'nats:alpine', volumeMounts: [{name: v, mountPath: /etc/nats}]}]}}"
        },
        "configmap own",
    ),
    "accounts and operator": ({"a.conf": "operator: op.jwt\naccounts { SHOP {} }"}, "operator"),
    "namesake": ({"nats.conf": 'leaf { remotes: [{url: "tls://nats.example"}] }'}, "another --from"),
    "wrong port": (
        {"a.conf": 'cluster { port: 1, routes: ["nats://b:6223"] }', "b.conf": "cluster { port: 6222 }"},
        "6222",
    ),
    "cluster names": (
        {
            "a.conf": 'cluster { name: one, port: 1, routes: ["nats://b:1"] }',
            "b.conf": "cluster { name: two, port: 1 }",
        },
        "one and two",
    ),
    "same name": ({"a.conf": "server_name: twin", "b.conf": "server_name: twin"}, "b.conf"),
    "path as name": ({"a.conf": 'server_name: "../up"'}, "../up"),
    "reserved": ({"a.conf": "accounts { LAB {} }"}, "LAB"),
    "no system account": ({"a.conf": "system_account: OPS"}, "OPS"),
    "ten files": ({f"s{n}.conf": "port: 1" for n in range(10)}, "10"),
    "many pods": ({"k.yaml": manifests("big", 10**9, "")}, "1000000000"),
    "flag": ({"c.yaml": service(f"--pass {SECRET} --jetstrem")}, "jetstream"),
    "joined flag": ({"c.yaml": service([f"--pass {SECRET}"])}, "--pass"),
    "stray value": ({"c.yaml": service(f"-js {SECRET}")}, "c.yaml"),
    "script": ({"c.yaml": service(["sh", "-c", "touch ran; nats-server"])}, "--from"),
    "built script": (
        {"c.yaml": service(None, image=None, build={"dockerfile_inline": 'FROM nats\nCMD ["/start.sh"]'})},
        "script",
    ),
    "copied file": (
        {
            "c.yaml": service(
                "-c /a.conf", image=None, build={"dockerfile_inline": "FROM nats\nCOPY gone.conf /a.conf"}
            )
        },
        "gone.conf",
    ),
    "compose variable": ({"c.yaml": service("--pass ${NOT_SET}")}, "NOT_SET"),
    "not mounted": ({"c.yaml": service("-c /a.conf", volumes=["./gone.conf:/a.conf"])}, "gone.conf"),
    "unknown service": ({"c.yaml": service("--cluster nats://:1 --routes nats://typo:1")}, "typo:1"),
    "extends": ({"c.yaml": service("", extends="base")}, "compose config"),
    "extends a server": ({"c.yaml": "services: {hub: {image: nats}, edge: {extends: hub}}"}, "extends"),
    "no replicas": ({"c.yaml": service("", deploy={"replicas": 0})}, "deploy.replicas"),
    "no pods": ({"k.yaml": manifests("idle", 0, "")}, "spec.replicas"),
    "switch": ({"c.yaml": service(f"-js={SECRET}")}, "--js"),
    "password joined to its flag": ({"c.yaml": service(f"--pass{SECRET}")}, "argument 1"),
    "password with a space": ({"c.yaml": service("--pass two -words")}, "argument 3"),
    "password as a name": ({"c.yaml": service(f"--name ${{NOT_SET}} --pass={SECRET}")}, "server_name"),
    "password as a path": ({"c.yaml": service(["-c", f"/a.conf --pass {SECRET}"])}, "/a.conf"),
    "password as a port": ({"c.yaml": service(f"--cluster nats://u:{SECRET}/x@h:1")}, "--cluster"),
    "password as a variable": ({"c.yaml": service(["--pass", f"${SECRET}"])}, ".env"),
    "unquoted password": ({"a.conf": f"authorization {{ password: ${SECRET} }}"}, "Line 1"),
    "password as a size": ({"a.conf": f"jetstream {{ max_mem: {SECRET}x }}"}, "max_mem"),
    "proxy password": (
        {"a.conf": f'leaf {{ remotes: [{{url: "ws://h", proxy {{url: "http://u:{SECRET}/@h"}}}}] }}'},
        "proxy",
    ),
    "misplaced password": ({"a.conf": f"authorization {{ users: [{SECRET}] }}"}, "user"),
    **{
        f"variable as {setting}": (
            {
                "c.yaml": yaml.safe_dump(
                    yaml.safe_load(service("-c /main", configs=["main"], environment={"KEY": value}))
                    | {"configs": {"main": {"content": f"{setting}: $$KEY"}}}
                )
            },
            named,
        )
        for setting, value, named in [
            ("listen", SECRET, "listen"),
            ("port", f"$${SECRET}", "$KEY"),
            ("server_name", f"{SECRET}!", "server_name"),
            ("max_payload", "${NOT_SET}", "NOT_SET"),
        ]
    },
    "no server": ({"c.yaml": "services: {db: {image: postgres}}"}, "c.yaml"),
    "values": ({"v.yaml": "config: {cluster: {enabled: true}}"}, "helm template"),
    "bad yaml": ({"c.yaml": f"services:\n  a: b\n   pass: {SECRET}: x"}, "line 3"),
    "nack": ({"n.yaml": "apiVersion: x\nkind: Stream"}, "js apply"),
}


@pytest.mark.slow
@pytest.mark.parametrize(("files", "named"), REFUSED.values(), ids=REFUSED)
def test_refusal_names_the_cause_and_no_secret(write, read, files, named):
    with pytest.raises(LabError) as error:
        read(*(write(name, text) for name, text in files.items()))
    assert named in str(error.value) and SECRET not in str(error.value)


def test_missing_file_folder_and_conflicting_option_are_refused(write):
    write("a.conf", "port: 1")
    for options, named in [
        ({"files": "b.conf"}, "b.conf"),
        ({"files": "."}, "--from"),
        ({"files": []}, "--from"),
        ({"files": "a.conf", "tls": True}, "tls"),
        ({"files": "a.conf", "servers": 3}, "servers"),
    ]:
        with pytest.raises(LabError, match=named):
            Lab.start(**options).down()


@pytest.mark.slow
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16"])
def test_files_saved_on_windows_are_read(write, read, tmp_path, encoding):
    text = service("--name ${WHO}").replace("\n", "\r\n")
    (tmp_path / "compose.yaml").write_text(text, encoding, newline="")
    (tmp_path / ".env").write_text("WHO=edge\r\n", encoding, newline="")
    assert read("compose.yaml").names == ("edge",)


@pytest.mark.slow
def test_every_flag_in_the_servers_usage_is_known():
    usage = subprocess.run([binary.find(), "--help"], capture_output=True, text=True).stdout
    rows = [row.split("  ")[0] for row in map(str.strip, usage.splitlines()) if row.startswith("-")]
    flags = {
        word.strip(",") for row in rows for word in row.replace(",-", ", -").split() if word.startswith("-")
    }
    flags -= {
        "-h",
        "--help",
        "--help_tls",
        "-v",
        "--version",
        "-t",
        "--test_reload",
        "-sl",
        "--signal",
    }  # these start no server
    assert len(flags) > 50
    assert all(parse_flags([f"{flag}=1"]) for flag in flags)


@pytest.mark.slow
def test_damaged_documents_never_cause_another_exception(write, read):
    rng = random.Random(31)
    healthy = (
        [
            *yaml.safe_load_all(manifests("hub", 1, "")),
            {"kind": "Secret", "metadata": {"name": "logins"}, "data": {"ann": "YQ=="}},
        ],
        [
            yaml.safe_load(
                service(
                    "-js",
                    volumes=["./a:/a"],
                    ports=["1:2"],
                    configs=["c"],
                    environment={"A": "b"},
                    networks={"n": {"aliases": ["x"]}},
                    env_file=["e"],
                    build={"context": ".", "dockerfile_inline": "FROM nats\nCOPY * /", "args": ["A"]},
                )
            )
        ],
    )

    def damage(value):
        if rng.random() < 0.04:
            return rng.choice([None, 0, True, "", "\0", "${", [], {}, [[]], {"a": None}, "~nobody/x"])
        if isinstance(value, dict):
            return {key: damage(item) for key, item in value.items()}
        return [damage(item) for item in value] if isinstance(value, list) else value

    outcomes = set()
    for _ in range(150):
        try:
            outcomes.add(
                len(read(write("f.yaml", yaml.safe_dump_all(map(damage, rng.choice(healthy))))).names)
            )
        except LabError:
            outcomes.add("refused")
    assert outcomes == {1, "refused"}


def test_overlong_configuration_path_is_refused(tmp_path):
    compose = tmp_path / "compose.yaml"
    service = {"image": "nats", "volumes": [".:/a"], "command": f"-c /a/{'x' * 300}"}
    compose.write_text(yaml.safe_dump({"services": {"n1": service}}))
    with pytest.raises(LabError):
        Lab.start(files=[compose])


@pytest.mark.slow
@pytest.mark.parametrize(
    "text",
    [
        "max_payload: 2048",
        "services: {a: {image: nats, env_file: absent.env}}",
        "apiVersion: v1\nkind: Pod\nspec: {containers: [{image: nats, envFrom: [{secretRef: {name: s}}]}]}",
    ],
)
def test_unrelated_variable_neither_changes_a_topology_nor_appears_in_it(write, read, monkeypatch, text):
    before = read(write("shop", text))
    monkeypatch.setenv("UNRELATED", "hunter2")
    after = read("shop")
    assert before == after and "hunter2" not in repr((after, after.definitions))
