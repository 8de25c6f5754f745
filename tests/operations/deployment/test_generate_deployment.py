"""`%natslab generate`: the files pass the real checkers, and start a lab like the one they came from."""

from __future__ import annotations

import http.client
import json
import os
import re
import subprocess
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import ExitStack, closing, contextmanager, suppress
from pathlib import Path
from typing import Any

import jsonschema
import pytest
import yaml

from natslab.auth import keys
from natslab.commands.deploy.nack_fields import CONNECTION, CONTROL, KINDS
from natslab.errors import CommandError
from natslab.runtime.lab import Lab
from natslab.servers.config import syntax
from natslab.servers.config.server import WATCHED
from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.nack import EVERY_FIELD
from tests.kit.refusals import refused
from tests.kit.wording import mentions
from tests.plugins.missing_programs import require

pytestmark = pytest.mark.slow

CHART, CRDS = os.environ.get("NATSLAB_NATS_CHART"), os.environ.get("NATSLAB_NACK_CRDS")
INTERNALS = (
    r"LAB|watcher|natslab-|advertise|pool_size|compression|lame_duck|\$JS\.(ACK|EVENT)|NRG|allow_trace"
)
USERS_OWN = """
max_connections: 500
accounts {
  BANK { users: [{user: bob, password: "7 {own} secret", permissions: {subscribe: {deny: ["$x.>"]}}}] }
  PAY { users: [{user: sys, password: other-secret}] }
}
"""


def generate(lab: Lab, format: str, folder: Path) -> Any:
    """Export the lab, and assert that no file has an internal setting, a secret or a path of the lab."""
    result = lab.run(f"natslab generate {format} {folder}")
    text = "".join(path.read_text() for path in result.files)
    settings = "".join(path.read_text() for path in result.files if path.name != "README.md")
    settings = re.sub(r"\b[A-Z2-7]{56}\b", "", settings)  # a random nkey may spell LAB or NRG
    assert not re.search(INTERNALS if format != "nack" else "LAB", settings)
    passwords = [
        login["password"] for login in lab.fleet.accounts.credentials.logins.values() if "password" in login
    ]
    assert not [word for word in (*passwords, str(lab.fleet.folder), "{own}", "other-secret") if word in text]
    return result


def run(*command: object, env: dict[str, str] | None = None, cwd: Path | None = None) -> str:
    """Run a checker, assert that it succeeds, and return its output."""
    done = subprocess.run(
        list(map(str, command)),
        env=os.environ | (env or {}),
        cwd=cwd,
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return done.stdout


def fill_in(example: Path, values: dict[str, str]) -> None:
    """Copy an example env file as its comment says, with these values."""
    text = re.sub(r"(?m)^(\w+)=$", lambda match: f"{match[1]}={values[match[1]]}", example.read_text())
    example.with_suffix("").write_text(text)


def check_configs(folder: Path) -> None:
    """Run `nats-server -t` on each configuration, with the variables that a shell reads from nats.env."""
    for file in folder.glob("*.conf"):
        run("sh", "-ac", '. ./nats.env && "$0" -t --config "$1"', binary.find(), file, cwd=folder)


def shape(lab: Lab) -> dict[str, Any]:
    """Return a lab's links, and the limits, accounts and permissions that each of its servers reports."""
    servers = {}
    for name, server in lab.fleet.servers.items():
        varz = lab.run_coroutine(lab.fleet.query(name, "varz"))
        limits = varz["jetstream"]["config"]
        accounts = {
            account: {
                "jetstream": settings.get("jetstream"),
                "limits": settings.get("limits"),
                "users": {
                    user["user"]: re.findall(
                        r"[a-z$]+\.>", json.dumps(user.get("permissions"), sort_keys=True)
                    )
                    for user in settings["users"]
                    if not user["user"].startswith("natslab-")
                },
                "exports": [e["stream"] for e in settings.get("exports", []) if e["stream"] not in WATCHED],
                "imports": [(i["stream"], i.get("to")) for i in settings.get("imports", [])],
            }
            for account, settings in server.settings["accounts"].items()
            if account not in ("LAB", "SYS")
        }
        sizes = [varz["max_connections"], varz["max_payload"], limits["max_memory"], limits["max_storage"]]
        servers[name] = (lab.fleet.topology.cluster_of(name), limits.get("domain"), sizes, accounts)
    return {"servers": servers, "links": {(p.a, p.b, p.type) for p in lab.fleet.topology.pairs}}


@pytest.fixture(scope="class")
def shop() -> Iterator[Lab]:
    """A hub of two servers with a leafnode, and accounts from commands and from a configuration cell."""
    with Lab.leafnodes("hub", ["edge"], servers=2, max_payload=2**19) as lab:
        for line in (
            "account add SHOP --connections 7",
            "user add ann --account SHOP --pub-allow orders.> --sub-deny audit.>",
            "account export SHOP orders.> --to A",
            "account import A orders.> --from SHOP --prefix shop",
        ):
            lab.run(f"natslab {line}")
        lab.configure(USERS_OWN)
        yield lab


def assert_imports_as(
    lab: Lab, files: list[Path], env: dict[str, str], monkeypatch: pytest.MonkeyPatch
) -> None:
    """Start a lab from the files, and assert that it has the shape of `lab` and accepts a user."""
    for name, value in env.items():
        monkeypatch.setenv(name, value)
    with Lab.start(files=files) as copy:
        assert shape(copy) == shape(lab)
        copy.run("pub orders.new 1 --user ann")


class TestShop:
    """These tests share one lab, which occupies the default session until they end."""

    def test_conf_round_trip(self, shop: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        result = generate(shop, "conf", tmp_path)
        unfilled = subprocess.run(
            ["sh", "-c", ". ./nats.env.example"], cwd=tmp_path, capture_output=True, check=False
        )
        assert unfilled.returncode != 0
        env = result.environment()
        fill_in(tmp_path / "nats.env.example", env)
        check_configs(tmp_path)
        assert_imports_as(shop, [path for path in result.files if path.suffix == ".conf"], env, monkeypatch)

    def test_compose_round_trip(self, shop: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        env = generate(shop, "compose", tmp_path).environment()
        fill_in(tmp_path / ".env.example", env)
        resolved = json.loads(run(require("docker-compose"), "config", "--format", "json", cwd=tmp_path))
        for name, service in resolved["services"].items():
            assert service["environment"].items() <= env.items()
            assert service["stop_grace_period"] == "2m30s"  # lame duck mode takes two minutes by default
            [data] = [volume["target"] for volume in service["volumes"] if volume["type"] == "volume"]
            assert f'store_dir: "{data}"' in (tmp_path / f"{name}.conf").read_text()
            run(binary.find(), "-t", "--config", tmp_path / f"{name}.conf", env=service["environment"])
        assert len({service["ports"][0]["published"] for service in resolved["services"].values()}) == 3
        assert_imports_as(shop, [tmp_path / "compose.yaml"], {}, monkeypatch)

    def test_systemd_units_pass_verification(self, shop: Lab, tmp_path: Path) -> None:
        env = generate(shop, "systemd", tmp_path).environment()
        fill_in(tmp_path / "nats.env.example", env)
        check_configs(tmp_path)
        units = sorted(tmp_path.glob("*.service"))
        assert len(units) == 3
        run(require("systemd-analyze"), "verify", "--recursive-errors=no", *units)

    def test_nack_resources_name_their_domain(self, shop: Lab, tmp_path: Path) -> None:
        for domain in ("hub", "edge"):
            shop.run(f"js stream add S --subjects {domain} --js-domain {domain}")
        generate(shop, "nack", tmp_path)
        for domain in ("hub", "edge"):
            _, stream = yaml.safe_load_all((tmp_path / f"{domain}-a.yaml").read_text())
            assert (stream["spec"]["jsDomain"], stream["spec"]["subjects"]) == (domain, [domain])

    def test_helm_values_define_every_variable_before_its_use(self, shop: Lab, tmp_path: Path) -> None:
        generate(shop, "helm", tmp_path)
        for release, replicas in (("hub", 2), ("edge", None)):
            text = (tmp_path / f"{release}.values.yaml").read_text()
            values = yaml.safe_load(text)
            assert values["config"].get("cluster", {}).get("replicas") == replicas
            env = values["container"]["env"]
            assert {*re.findall(r"<< \$(\w+) >>", text), *re.findall(r"\$\((\w+)\)", text)} == env.keys()
            assert all(used < name for name in env for used in re.findall(r"\$\((\w+)\)", str(env[name])))

    @pytest.mark.soak
    @pytest.mark.skipif(not CHART, reason="NATSLAB_NATS_CHART does not name the folder of the official chart")
    def test_helm_round_trip(self, shop: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
        result = generate(shop, "helm", tmp_path)
        env = result.environment()
        for name in result.secrets:
            monkeypatch.setenv(name, env[name])
        files = [tmp_path / "hub.yaml", tmp_path / "edge.yaml"]
        for file in files:
            values = file.with_suffix(".values.yaml")
            file.write_text(run(require("helm"), "template", file.stem, CHART, "--values", values))
            [config] = [d for d in yaml.safe_load_all(file.read_text()) if d and d["kind"] == "ConfigMap"]
            (tmp_path / "nats.conf").write_text(config["data"]["nats.conf"])
            run(binary.find(), "-t", "--config", tmp_path / "nats.conf", env=env | {"SERVER_NAME": "pod"})
        with Lab.start(files=files) as copy:
            assert list(shape(copy)["servers"].values()) == list(shape(shop)["servers"].values())
            assert sorted(pair.type for pair in copy.fleet.topology.pairs) == [
                "leafnode",
                "leafnode",
                "route",
            ]


@contextmanager
def plain_servers(result: Any, folder: Path) -> Iterator[Callable[[str, str], Any]]:
    """Run exported configurations with only their hosts and ports changed, to free ones on loopback.

    An import would replace the addresses and logins of links. Yields a function that returns a server's
    reply on a monitoring endpoint, or {} while that fails.
    """
    fill_in(folder / "nats.env.example", result.environment())
    names = [path.stem for path in result.files if path.suffix == ".conf"]
    ports: dict[tuple[str, str], int] = defaultdict(free_port)
    for file in [*folder.glob("*.conf"), folder / "nats.env"]:
        text = re.sub(r"\bport: (\d+)", rf'listen: "/{file.stem}:\1"', file.read_text())
        text = text.replace("127.0.0.1:8222", f"/{file.stem}:8222")
        text = re.sub(r"(?<=[@/])([\w-]+):(\d{4})\b", lambda m: f"127.0.0.1:{ports[m[1], m[2]]}", text)
        text = text.replace('"/127', '"127')
        hosts = re.findall(r"""(?:://(?:\S+@)?|\b(?:listen|https?): ")([^\s:"']+)""", text)
        assert set(hosts) <= {"127.0.0.1"}, "a server would listen or connect outside this test"
        file.write_text(text)

    def monitor(name: str, endpoint: str) -> Any:
        connection = http.client.HTTPConnection("127.0.0.1", ports[name, "8222"], timeout=5)  # never a proxy
        with suppress(OSError), closing(connection):
            connection.request("GET", f"/{endpoint}")
            with connection.getresponse() as reply:
                return json.load(reply) if reply.status == 200 else {}
        return {}

    with ExitStack() as stack:
        for name in names:
            script = ["sh", "-ac", '. ./nats.env && exec "$0" --config "$1"', binary.find(), f"{name}.conf"]
            server = stack.enter_context(subprocess.Popen(script, cwd=folder))
            stack.callback(server.kill)
        yield monitor


def test_an_exported_supercluster_starts(tmp_path: Path, wait_for: Callable[..., float]) -> None:
    with Lab.supercluster({"EAST": 2, "WEST": 1}) as lab:
        result = generate(lab, "conf", tmp_path)
    with plain_servers(result, tmp_path) as monitor:
        wait_for(lambda: monitor("EAST-n1", "routez").get("routes"))
        # Only an inbound gateway has logged in. An outbound one is listed before it can be refused.
        wait_for(lambda: len(monitor("WEST-n1", "gatewayz").get("inbound_gateways", {}).get("EAST", ())) == 2)
        wait_for(lambda: any(monitor(f"EAST-n{n}", "gatewayz").get("inbound_gateways") for n in (1, 2)))


@pytest.mark.soak
def test_an_exported_hub_cluster_becomes_healthy(tmp_path: Path, wait_for: Callable[..., float]) -> None:
    with Lab.leafnodes("hub", ["edge"], servers=3, mqtt=True, websocket=True) as lab:
        result, names = generate(lab, "conf", tmp_path), list(lab.fleet.servers)
    with plain_servers(result, tmp_path) as monitor:
        wait_for(lambda: monitor("edge", "leafz").get("leafs"))
        wait_for(lambda: all(monitor(name, "healthz") for name in names), timeout=60)  # needs a meta leader


def test_links_of_an_imported_lab_keep_their_users_and_transport(
    tmp_path: Path, wait_for: Callable[..., float]
) -> None:
    texts = {
        name: f"""gateway {{ name: {name}, port: 7000, authorization {{ user: "{name}$", password: x }}
            gateways: [{{name: {other}, url: "nats://{other}%24:x@{other}:7000"}}] }}
            accounts {{ SYS {{}} }}, system_account: SYS\n"""
        for name, other in (("east", "west"), ("west", "east"))
    }
    texts["east"] += "leafnodes { port: 7001 }\nwebsocket { port: 80, no_tls: true }\nhttp_base_path: /m"
    texts["shop"] = 'leafnodes { remotes: [{url: "tls://far.invalid:9"}, {url: "ws://east:80"}] }'
    for name, text in texts.items():
        (tmp_path / f"{name}.conf").write_text(text)
    with Lab.start(files=sorted(tmp_path.glob("*.conf")), ignore_external=True) as lab:
        result = generate(lab, "conf", tmp_path / "out")
    assert re.search(r"ws://\S+@east:8080", (tmp_path / "out" / "nats.env.example").read_text())
    with plain_servers(result, tmp_path / "out") as monitor:
        wait_for(lambda: monitor("east", "leafz").get("leafs"))
        wait_for(lambda: all(monitor(name, "gatewayz").get("inbound_gateways") for name in ("east", "west")))


@pytest.mark.parametrize("auth", ["users", "nkeys", "callout", "jwt"])
def test_credentials_of_every_auth_mode_become_variables(auth: str, tmp_path: Path) -> None:
    with Lab.start(auth=auth, tls=True, mqtt=auth == "users") as lab:
        result = generate(lab, "conf", tmp_path)
        assert not re.findall(r"\b[UAO][A-Z2-7]{55}\b|eyJ|\$2a", (tmp_path / "n1.conf").read_text())
        settings = lab.fleet.server("n1").settings
        for path, key in zip(result.to_supply, ("cert_file", "key_file", "ca_file"), strict=True):
            (tmp_path / path).parent.mkdir(parents=True, exist_ok=True)
            (tmp_path / path).write_bytes(Path(settings["tls"][key]).read_bytes())
    values = {name: keys.public_key(keys.generate_seed("user")) for name in result.secrets if "NKEY" in name}
    values["NATS_CALLOUT_ISSUER"] = keys.public_key(keys.generate_seed("account"))
    if auth == "jwt":
        system = values["NATS_SYSTEM_ACCOUNT"] = settings["system_account"]
        values["NATS_OPERATOR_JWT"] = settings["operator"]
        values["NATS_SYSTEM_ACCOUNT_JWT"] = settings["resolver_preload"][system]
    assert bool(result.notes) == (auth in ("callout", "jwt"))
    fill_in(tmp_path / "nats.env.example", result.environment(**values))
    check_configs(tmp_path)


def test_links_get_tls_and_similar_users_get_their_own_variables(tmp_path: Path) -> None:
    with Lab.leafnodes("hub", ["edge"], tls=True) as lab:
        lab.configure("accounts { B { users: [{user: a.b, password: one}, {user: a_b, password: two}] } }")
        result = generate(lab, "conf", tmp_path)
    assert {"NATS_A_B_PASSWORD", "NATS_A_B_PASSWORD_2"} <= set(result.secrets)
    assert {"secrets/hub/leafnodes.key", "secrets/edge/remote-ca.crt"} <= set(result.to_supply)


def test_an_imported_lab_keeps_the_users_settings(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    source = tmp_path / "mine.conf"
    source.write_text("port: 4333\nwrite_deadline: 3s\njetstream { store_dir: /srv/nats, key: other-secret }")
    with Lab.start(files=[source]) as lab:
        lab.run("natslab account add SHOP")
        result = generate(lab, "conf", tmp_path / "out")
    for name, value in result.environment().items():
        monkeypatch.setenv(name, value)
    run(binary.find(), "-t", "--config", result.files[0])
    settings = syntax.load(result.files[0]).settings
    assert (settings["port"], settings["write_deadline"]) == (4222, "3s")
    assert settings["jetstream"]["key"] == os.environ["NATS_ENCRYPTION_KEY"]
    assert "SHOP" in settings["accounts"]


@pytest.mark.parametrize(
    "logins",
    [
        "",
        "authorization { token: other-secret }",
        """no_auth_user: guest
        accounts { APP {
          default_permissions { publish: a }
          users: [{user: guest, password: other-secret, permissions: {}}, {user: bob, password: other-secret}]
          exports: [{stream: "$JS.EVENT.>", accounts: [APP]}]
        } }""",
    ],
    ids=["anonymous", "token", "accounts"],
)
def test_logins_of_an_imported_lab_survive(
    logins: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    hub, leaf = tmp_path / "hub.conf", tmp_path / "leaf.conf"
    hub.write_text(f"leafnodes {{ port: 7000 }}\n{logins}")
    leaf.write_text('leafnodes { remotes: [{url: "nats://hub:7000"}] }')
    with Lab.start(files=[hub, leaf]) as lab:
        result = lab.run(f"natslab generate conf {tmp_path / 'out'}")
    assert not re.findall("natslab|LAB|other-secret", "".join(path.read_text() for path in result.files[:2]))
    for name, value in result.environment().items():
        monkeypatch.setenv(name, value)
    original, exported = (syntax.load(path).settings for path in (hub, result.files[0]))
    assert exported.get("authorization") != {}
    if "accounts" in original:
        for user in (*original["accounts"]["APP"]["users"], *exported["accounts"]["APP"]["users"]):
            user.pop("password")
        exported["accounts"]["APP"]["users"][2:] = []  # the leafnode's user
        assert (exported["accounts"]["APP"], exported["no_auth_user"]) == (
            original["accounts"]["APP"],
            "guest",
        )
    with Lab.start(files=result.files[:2]) as copy:
        copy.run("pub a 1 --user " + ("bob" if "accounts" in original else "app"))


def test_existing_files_are_replaced_only_with_force(tmp_path: Path) -> None:
    (tmp_path / "README.md").write_text("mine")
    with Lab.up():
        refused(f"natslab generate conf {tmp_path}", CommandError, "README.md", "--force")
        assert [path.read_text() for path in tmp_path.iterdir()] == ["mine"]
        refused(f"natslab generate conf {tmp_path / 'README.md'} --force", CommandError, "README.md")
        refused(f"natslab generate nack {tmp_path} --force", CommandError, "stream")


def test_helm_refuses_servers_that_differ(tmp_path: Path) -> None:
    with Lab.start(2) as lab:
        lab.configure("server_tags: [ssd]", "n1")
        assert mentions(generate(lab, "helm", tmp_path).notes[0], "server_tags")
        lab.configure("max_connections: 99", "n1")
        with pytest.raises(CommandError, match="max_connections"):
            lab.run(f"natslab generate helm {tmp_path} --force")


def jetstream_configs(lab: Lab) -> dict[Any, Any]:
    """Return the configuration of every stream and durable consumer in all accounts, without pauses."""
    configs = {}
    report = lab.run_coroutine(
        lab.fleet.query("n1", "jsz", accounts=True, streams=True, consumer=True, config=True)
    )
    for account in report["account_details"]:
        for stream in account.get("stream_detail") or []:
            configs[account["name"], stream["name"]] = stream["config"]
            for consumer in (c for c in stream.get("consumer_detail") or [] if "durable_name" in c["config"]):
                config = configs[account["name"], stream["name"], consumer["name"]] = consumer["config"]
                config.pop("pause_until", None)
                config["metadata"] = {k: v for k, v in config.get("metadata", {}).items() if k[0] != "_"}
                if config["ack_policy"] == "none":
                    config.pop("ack_wait", None)
    return configs


def add_shop(lab: Lab) -> None:
    lab.run("natslab account add SHOP")
    lab.run("natslab user add ann --account SHOP")


def export_streams(folder: Path) -> dict[Any, Any]:
    """Export a lab with streams in two accounts to `folder`, and return their configurations."""
    source = folder / "source.yml"
    source.write_text(EVERY_FIELD)
    with Lab.start() as lab:
        add_shop(lab)
        lab.run(f"js apply {source}")
        for line in (
            "stream add y --subjects 1e3",  # Go's YAML parser would read these as a boolean and a number
            "stream add Y --subjects other",
            "stream add KV_fake --subjects fake",
            "consumer add y pull --pull",
            "consumer add y push --target out",
            "consumer add y --pull --ephemeral",
            "kv add prices",
            "object add files",
        ):
            lab.run(f"js {line} --user ann")
        assert generate(lab, "nack", folder).notes == []
        assert {step["action"] for step in lab.run(f"js apply {folder / 'a.yaml'}")} == {
            "unchanged",
            "ignored",
        }
        return jetstream_configs(lab)


def test_nack_round_trip(tmp_path: Path) -> None:
    configs = export_streams(tmp_path)
    documents = list(yaml.safe_load_all((tmp_path / "shop.yaml").read_text()))
    assert len({(d["kind"], d["metadata"]["name"]) for d in documents}) == len(documents)
    kinds = [document["kind"] for document in documents]
    assert (kinds.count("Stream"), kinds.count("KeyValue"), kinds.count("ObjectStore")) == (3, 1, 1)
    for document in documents[1:]:
        assert "storage" in document["spec"] or {"ackPolicy", "ackWait"} <= document["spec"].keys()
    with Lab.start() as lab:
        add_shop(lab)
        lab.run(f"js apply {tmp_path / 'a.yaml'}")
        lab.run(f"js apply {tmp_path / 'shop.yaml'} --user ann")
        assert jetstream_configs(lab) == configs


@pytest.mark.soak
@pytest.mark.skipif(not CRDS, reason="NATSLAB_NACK_CRDS does not name NACK's crds.yml")
def test_resources_and_defaults_match_the_definitions_of_nack(tmp_path: Path) -> None:
    schemas = {
        crd["spec"]["names"]["kind"]: version["schema"]["openAPIV3Schema"]["properties"]["spec"]
        for crd in filter(None, yaml.safe_load_all(Path(str(CRDS)).read_text()))
        for version in crd["spec"]["versions"]
        if version["name"] == "v1beta2"
    }

    def compare(table: Any, schema: dict[str, Any]) -> None:
        """Assert that a table of fields has the names, defaults and choices of a schema."""
        assert table.keys() == schema["properties"].keys()
        for name, field in table.items():
            defined = schema["properties"][name]
            assert (field.default or None) == (defined.get("default") or None), name
            assert "enum" not in defined or set(field.kind) == set(defined["enum"])
            kind = field.kind[0] if isinstance(field.kind, list) else field.kind
            if isinstance(kind, dict):
                compare(kind, defined.get("items", defined))

    for kind, table in KINDS.items():
        compare({**table, **CONTROL, **CONNECTION}, schemas[kind])
    export_streams(tmp_path)
    for file in tmp_path.glob("*.yaml"):
        for document in yaml.safe_load_all(file.read_text()):
            jsonschema.validate(document["spec"], schemas[document["kind"]] | {"additionalProperties": False})


def test_helm_values_have_tls_the_resolver_and_the_files(tmp_path):
    with Lab.start(auth="jwt", tls=True) as lab:
        result = generate(lab, "helm", tmp_path)
    [values] = (yaml.safe_load(path.read_text()) for path in tmp_path.glob("*.values.yaml"))
    config, [mount] = values["config"], values["container"]["patch"]
    assert config["resolver"]["enabled"] and not config["merge"].keys() & {"resolver", "tls"}
    assert config["nats"]["tls"]["merge"]["cert_file"].startswith(mount["value"]["mountPath"])
    assert values["podTemplate"]["patch"][0]["value"]["name"] == mount["value"]["name"]
    with pytest.raises(CommandError, match="NATS_OPERATOR_JWT"):
        result.environment()


def test_helm_values_keep_imported_settings_unless_the_chart_would_evaluate_them(tmp_path):
    (tmp_path / "a.conf").write_text(
        'https_port: 8443, lame_duck_duration: "5m", tls {cert_file: a.crt, key_file: a.key, timeout: 7}'
    )
    with Lab.start(files=[tmp_path / "a.conf"]) as lab:
        lab.run(f"natslab generate helm {tmp_path}")
        lab.configure('server_tags: ["<< disk >>"]')
        with pytest.raises(CommandError, match="disk"):
            lab.run(f"natslab generate helm {tmp_path} --force")
    [values] = (yaml.safe_load(path.read_text()) for path in tmp_path.glob("*.values.yaml"))
    assert values["podTemplate"]["merge"]["spec"]["terminationGracePeriodSeconds"] > 300
    assert values["config"]["nats"]["tls"]["merge"]["timeout"] == 7
    assert values["config"]["monitor"]["tls"]["enabled"]


def test_nack_account_has_tls_and_omitted_settings_are_noted(tmp_path):
    with Lab.start(mutual=True) as lab:
        lab.run("stream add S --subjects s", 'republish: {src: ">", dest: "again.>", headers_only: true}')
        lab.run("stream add $INTERNAL --subjects internal")
        [note] = generate(lab, "nack", tmp_path).notes
    account, stream = yaml.safe_load_all((tmp_path / "a.yaml").read_text())
    assert account["spec"]["tls"].keys() == {"secret", "ca", "cert", "key"}
    assert stream["spec"]["name"] == "S" and mentions(note, "S", "republish")


def test_own_exports_and_tls_settings_are_kept(tmp_path, monkeypatch):
    with Lab.start(tls=True) as lab:
        lab.configure("tls {timeout: 7}\naccounts {B {exports: [{service: price, allow_trace: true}]}}")
        result = lab.run(f"natslab generate conf {tmp_path}")
    for name, value in result.environment().items():
        monkeypatch.setenv(name, value)
    settings = syntax.load(tmp_path / "n1.conf").settings
    assert settings["accounts"]["B"]["exports"] == [{"service": "price", "allow_trace": True}]
    assert settings["tls"]["timeout"] == 7 and settings["tls"]["cert_file"]


def test_imported_callout_exempts_only_exported_users(tmp_path):
    issuer = keys.public_key(keys.generate_seed("account"))
    (tmp_path / "a.conf").write_text(
        "accounts {AUTH {users: [{user: auth, password: other-secret}]}}\n"
        f"authorization {{auth_callout {{issuer: {issuer}, account: AUTH, auth_users: [auth]}}}}"
    )
    with Lab.start(files=[tmp_path / "a.conf"]) as lab:
        result = generate(lab, "conf", tmp_path / "out")
    assert re.search(r'auth_users: \[\s*"?auth\b', result.files[0].read_text())


def test_names_that_collide_in_an_export_are_refused(tmp_path):
    with Lab.leafnodes("hub", ["shop_1", "shop-1"]) as lab, pytest.raises(CommandError, match="shop_1"):
        lab.run(f"natslab generate helm {tmp_path}")
    assert not list(tmp_path.iterdir())
