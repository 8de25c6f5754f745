"""The catalogue recognises what a real server prints about itself, and finds no problem in healthy logs."""

from __future__ import annotations

import base64
import binascii
import contextlib
import json
import shutil
import signal
import socket
import subprocess
import urllib.error
import urllib.request

import pytest

from natslab._system.signals import Signal
from natslab.explain.catalogue import load_entries
from natslab.explain.log_summary import LogSummary
from natslab.explain.matching import find_entries
from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.ports import closed_port
from tests.kit.waiting import TIMEOUT, wait_until

pytestmark = pytest.mark.slow

LISTEN = 'listen: "127.0.0.1:-1"\n'
JETSTREAM = "jetstream {store_dir: store}\n"


def summarise(*logs):
    """Return the summary of some servers' logs."""
    summary = LogSummary()
    for number, log in enumerate(logs):
        summary.add(log.splitlines(), source=f"log{number}")
    return summary


def find_levels(log):
    """Return the level of each entry that a log reports, also as another entry's reason."""
    return {entry.name: group.level for group in summarise(log).groups[::-1] for entry in group.entries}


def assert_healthy(*servers):
    """Fail if the servers' logs have a problem, or a warning that is not recognised."""
    summary = summarise(*(server.log for server in servers))
    assert summary.server_lines
    assert [group.example for group in summary.groups if group.level == "problem"] == []
    assert [group.example for group in summary.unrecognised] == []


class Server:
    """A nats-server in a folder of its own, whose log continues across restarts."""

    def __init__(self, folder, config):
        self.folder, self.port, self.http_port = folder, free_port(), free_port()
        folder.mkdir()
        (folder / "log").touch()
        self.configure(config)

    def configure(self, config):
        ports = f'listen: "127.0.0.1:{self.port}"\nhttp: "127.0.0.1:{self.http_port}"\n'
        (self.folder / "nats.conf").write_text(ports + config)

    def start(self):
        starts = self.log.count("Server is ready")
        self.process = subprocess.Popen([binary.find(), "-c", "nats.conf", "-l", "log"], cwd=self.folder)
        wait_until(lambda: self.log.count("Server is ready") > starts, explain=lambda: self.log)

    def stop(self, how=signal.SIGINT):
        self.process.send_signal(how)
        self.process.wait(TIMEOUT)

    def reload(self, config):
        self.configure(config)
        self.process.send_signal(signal.SIGHUP)

    @property
    def log(self):
        return (self.folder / "log").read_text(errors="replace")

    def wait_for(self, name, level=None):
        """Wait until the log reports an entry, at `level` if that is given."""
        wait_until(
            lambda: find_levels(self.log)[name] == level or level is None,
            pause=0.05,
            explain=lambda: self.log,
        )

    def get(self, path):
        """Return a monitoring report, whatever its status."""
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        try:
            response = opener.open(f"http://127.0.0.1:{self.http_port}/{path}", timeout=TIMEOUT)
        except urllib.error.HTTPError as error:
            response = error
        with response:
            return json.load(response)

    def find_health_entries(self, query=""):
        """Return the name of the first entry in each reason for a failed health check."""
        errors = self.get(f"healthz?details=true&{query}").get("errors", [])
        return [find_entries(error["error"], is_about_nats=True)[0].entry.name for error in errors]

    def request(self, subject, body=None, timeout=TIMEOUT):
        """Send a JSON request on a new connection, and return the reply; None if there is none in time."""
        payload = json.dumps(body) if body else ""
        lines = f'CONNECT {{"verbose":false}}\r\nSUB r 1\r\nPUB {subject} r {len(payload)}\r\n{payload}\r\n'
        with socket.create_connection(("127.0.0.1", self.port), TIMEOUT) as client:
            client.sendall(lines.encode())
            client.settimeout(timeout)
            with client.makefile("rb") as replies, contextlib.suppress(TimeoutError):
                for line in replies:
                    if line.startswith(b"MSG "):
                        return json.loads(next(replies))
        return None

    def add_stream(self, messages=1, **config):
        """Create the stream S, publish to it, and return its directory."""
        assert "error" not in self.request("$JS.API.STREAM.CREATE.S", {"name": "S", **config})
        for _ in range(messages):
            assert self.request("S", "x" * 1000)["seq"]
        return self.folder / "store/jetstream/$G/streams/S"


@pytest.fixture
def start(tmp_path):
    """Return a function that starts a server with a configuration."""
    servers = []

    def start(config=""):
        servers.append(Server(tmp_path / f"server{len(servers)}", config))
        servers[-1].start()
        return servers[-1]

    yield start
    for server in servers:
        server.stop(signal.SIGKILL)


def fail_to_start(folder, config, *flags):
    """Return the names of the problems in the output of a server that refuses to start."""
    (folder / "nats.conf").write_text(LISTEN + config)
    result = subprocess.run(
        [binary.find(), "-c", "nats.conf", *flags],
        cwd=folder,
        capture_output=True,
        text=True,
        timeout=TIMEOUT,
    )
    groups = summarise(result.stderr + result.stdout).groups
    # Go reports an unknown flag in a line that could be any program's, which may make it only a note.
    groups = [group for group in groups if group.level == "problem" or not group.is_from_nats]
    names = [entry.name for group in groups for entry in group.entries]
    assert names, result.stderr
    return names


def cluster_block(port, *routes):
    urls = ", ".join(f'"nats://127.0.0.1:{route}"' for route in routes)
    return f'cluster {{name: C, listen: "127.0.0.1:{port}", routes: [{urls}]}}\n'


def leafnode_block(*ports, options=""):
    remotes = ", ".join(f'{{url: "nats://127.0.0.1:{port}", {options}}}' for port in ports)
    return f"leafnodes {{remotes: [{remotes}]}}\n"


def gateway_block(name, port, remote, remote_port):
    gateways = f'[{{name: {remote}, url: "nats://127.0.0.1:{remote_port}"}}]'
    return f'gateway {{name: {name}, listen: "127.0.0.1:{port}", gateways: {gateways}}}\n'


def start_cluster(start, extra=""):
    """Start three servers with JetStream, and return them once they are healthy."""
    ports = [free_port() for _ in range(3)]
    servers = [
        start(f"server_name: n{port}\n{JETSTREAM}{cluster_block(port, *ports)}{extra}") for port in ports
    ]
    wait_until_healthy(servers)
    return servers


def wait_until_healthy(servers):
    """Wait for the health checks, with few enough requests that their logged failures resemble a probe's."""
    for server in servers:
        server.get("healthz")
    wait_until(lambda: all(server.get("jsz")["meta_cluster"]["leader"] for server in servers), pause=0.1)
    wait_until(lambda: all(server.get("healthz")["status"] == "ok" for server in servers), pause=1)


@pytest.mark.parametrize(
    ("name", "config"),
    [
        ("config-syntax", "authorization {user: a, password: 12.3a}"),
        ("config-syntax", "jetstream {\n"),
        ("config-unknown-field", "store_directory: data"),
        ("config-unknown-field", "tls {certificate: a}"),
        ("config-variable", "system_account: $NO_SUCH_VARIABLE"),
        ("config-wrong-type", 'max_payload: "2MB"'),
        ("config-wrong-type", "authorization {user: a, password: 12345}"),
        ("config-size", 'jetstream {max_file_store: "10GB"}'),
        ("config-size", "jetstream {max_file_store: 1.5}"),
        ("config-file-missing", "include missing.conf"),
        ("config-invalid", "cluster: 5"),
        ("config-auth-conflict", "authorization {token: t, users: [{user: a, password: b}]}"),
        ("config-duplicate-user", "accounts {A {users: [{user: a}]}, B {users: [{user: a}]}}"),
        ("config-no-auth-user", "no_auth_user: guest"),
        ("config-import", "accounts {A {}, B {imports: [{service: {account: A, subject: q}}]}}"),
        ("config-import", "accounts {B {imports: [{stream: {account: A, subject: q}}]}}"),
        ("config-max-payload", "max_payload: 100MB"),
        ("config-lame-duck", 'lame_duck_duration: "5s"'),
        ("config-name", 'server_name: "my server"'),
        ("config-name", 'jetstream {domain: "a.b"}'),
        ("config-certificate", "tls {cert_file: a.pem, key_file: a.key}"),
        ("config-jetstream-names", JETSTREAM + cluster_block(-1)),
        ("config-jetstream-routes", "server_name: n1\n" + JETSTREAM + cluster_block(-1)),
        ("config-jetstream-system-account", JETSTREAM + "accounts {S {jetstream: true}}\nsystem_account: S"),
        ("config-gateway", 'gateway {name: D, listen: "127.0.0.1:-1"}\n' + cluster_block(-1)),
        ("config-leafnode-account", leafnode_block(1, options="account: HUB")),
        ("config-operator-jwt", "operator: missing.jwt"),
        ("system-account-missing", "system_account: SYS"),
        ("config-callout", "authorization {auth_callout {issuer: nobody, auth_users: [a]}}"),
        ("config-websocket-tls", 'websocket {listen: "127.0.0.1:-1"}'),
        ("config-mqtt", 'mqtt {listen: "127.0.0.1:-1"}'),
        ("resolver-directory", "resolver {type: full}"),
        ("server-file-unwritable", "pid_file: missing/nats.pid"),
        ("server-file-unwritable", "log_file: missing/nats.log"),
        ("store-directory", "jetstream {store_dir: nats.conf}"),
        (
            "jetstream-start-failed",
            "jetstream {store_dir: store, max_file_store: 1MB}\naccounts {A {jetstream {max_file: 1GB}}}",
        ),
    ],
)
def test_configuration_that_stops_the_server(tmp_path, name, config):
    assert fail_to_start(tmp_path, config)[0] == name
    # The server checks some settings only when it starts, and -t calls such a file valid.
    if "-t" in load_entries()[name].next.split():
        assert fail_to_start(tmp_path, config, "-t")[0] == name


@pytest.mark.parametrize(
    ("name", "flags"),
    [
        ("unknown-flag", ["--max_payload", "1"]),
        ("config-file-missing", ["-c", "missing.conf"]),
        ("config-routes-without-cluster", ["--routes", "nats://127.0.0.1:1"]),
    ],
)
def test_flags_that_stop_the_server(tmp_path, name, flags):
    assert fail_to_start(tmp_path, "", *flags) == [name]


@pytest.mark.parametrize(
    "setting", ["listen: {}", "http: {}", "cluster {{listen: {}}}", "leafnodes {{listen: {}}}"]
)
def test_port_in_use(tmp_path, setting):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        config = setting.format(f'"127.0.0.1:{taken.getsockname()[1]}"')
        assert fail_to_start(tmp_path, config)[0] == "port-unavailable"


def test_advice_at_the_start_is_no_problem(start, tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    server = start(
        "jetstream: true\nmax_payload: 16MB\nauthorization {user: a, password: b}\n"
        'websocket {listen: "127.0.0.1:-1", no_tls: true}'
    )
    server.get("healthz?js-enabled=true")
    advice = "temporary-store large-max-payload plaintext-passwords websocket-without-tls deprecated-setting"
    assert set(advice.split()) <= set(find_levels(server.log))
    assert_healthy(server)


@pytest.mark.parametrize(
    ("name", "config"), [("reload-unsupported", "server_name: b"), ("reload-failed", "a: b")]
)
def test_failed_reload_is_a_problem_until_one_succeeds(start, name, config):
    server = start("server_name: a")
    server.reload(config)
    server.wait_for(name, "problem")
    server.reload("server_name: a\nmax_connections: 5")
    server.wait_for(name, "note")
    assert_healthy(server)


def test_callout_without_a_service(start):
    key = bytes(33)  # an account's prefix, then any public key
    issuer = base64.b32encode(key + binascii.crc_hqx(key, 0).to_bytes(2, "little")).decode()
    callout = f"auth_callout {{issuer: {issuer}, auth_users: [service]}}"
    server = start(f"debug: true\nauthorization {{timeout: 0.2, users: [{{user: service}}], {callout}}}")

    def log_in():
        # On a busy machine, the timeout can expire before the server has read the login.
        client = socket.create_connection(("127.0.0.1", server.port), TIMEOUT)
        with client, contextlib.suppress(ConnectionError):
            client.sendall(b'CONNECT {"user":"guest"}\r\nPING\r\n')
            while client.recv(1000):
                pass
        return "callout-no-reply" in find_levels(server.log)

    wait_until(log_in, explain=lambda: server.log)


def test_other_software_beside_a_healthy_server(start):
    others = [
        "db  | 2026-01-01 10:00:01 [7] LOG:  could not receive data from client: Connection reset by peer",
        "web | 2026/01/01 10:00:02 [error] 7#7: *1 connect() failed (111: Connection refused) to upstream",
        "api | INFO applying stream transform uppercase to the uploaded file",
        "api | INFO loaded source transform plugin for the bundler",
        "api | INFO the camera's stream is offline, showing the placeholder",
        "api | jwt.exceptions.InvalidSubjectError: sub is an int",
        "api | ERROR no heartbeat received from worker 3, restarting it",
        "api | ERROR the mail server refused it: message size exceeds maximum allowed",
        "api | ERROR billing: account fetch failed for customer 7",
        "api | ERROR GET /cart returned 401, user JWT not valid",
    ]
    log = "".join(f"nats | {line}\n" for line in start().log.splitlines()) + "\n".join(others)
    assert find_levels(log) == {"server-started": "routine"}


def test_restart_loop(start):
    server = start()
    starts = 1
    while find_levels(server.log)["server-started"] != "problem" and starts < 20:
        assert_healthy(server)
        server.stop(signal.SIGKILL)
        server.start()
        starts += 1
    assert 10 <= starts < 20  # more than ten only if the count began again with a new hour


def test_stack_trace(tmp_path):
    (tmp_path / "nats.conf").write_text(LISTEN)
    command = [binary.find(), "-c", "nats.conf"]
    with subprocess.Popen(command, cwd=tmp_path, stderr=subprocess.PIPE, text=True) as process:
        next(line for line in process.stderr if "Server is ready" in line)
        process.send_signal(signal.SIGABRT)
        assert find_levels(process.stderr.read())["server-panic"] == "problem"


def test_links_that_cannot_be_connected(start):
    with closed_port() as port:
        server = start(
            f"server_name: n1\naccounts {{S {{}}}}\nsystem_account: S\n{JETSTREAM}{cluster_block(-1, port)}"
            + gateway_block("C", -1, "D", port)
            + leafnode_block(port, options="credentials: missing.creds")
        )
        for name in ("leafnode-unreachable", "gateway-unreachable", "leafnode-credentials-file"):
            server.wait_for(name, "problem")
        server.wait_for("route-unreachable")
        server.wait_for("waiting-for-routing")
        assert server.find_health_entries() in (["no-meta-leader"], ["meta-not-current"])


def test_leafnodes_that_connect_to_each_other(start):
    ports = [free_port(), free_port()]
    servers = [
        start(f'leafnodes {{listen: "127.0.0.1:{own}", remotes: [{{url: "nats://127.0.0.1:{other}"}}]}}')
        for own, other in (ports, ports[::-1])
    ]
    wait_until(lambda: find_levels(servers[0].log + servers[1].log)["leafnode-loop"] == "problem", pause=0.05)


def send(port, data):
    """Send bytes on a new connection, and wait for the server's first response."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as client:
        client.sendall(data)
        client.recv(1000)


def mqtt_connect(version=4):
    return b"\x10\x0d\x00\x04MQTT" + bytes([version]) + b"\x02\x00\x3c\x00\x01a"


def test_mqtt_clients(start):
    port = free_port()
    server = start(f'{JETSTREAM}mqtt {{listen: "127.0.0.1:{port}"}}')
    send(port, mqtt_connect(version=5))
    server.wait_for("mqtt-version", "problem")
    send(port, b"\xc0\x00")
    server.wait_for("mqtt-wrong-port")


def test_mqtt_account_without_room_for_its_streams(start):
    port = free_port()
    account = "accounts {A {jetstream {max_streams: 1}, users: [{user: a}]}}\nno_auth_user: a\n"
    server = start(f'{JETSTREAM}{account}mqtt {{listen: "127.0.0.1:{port}"}}')
    send(port, mqtt_connect())
    server.wait_for("mqtt-storage", "problem")


@pytest.mark.parametrize(
    ("name", "config"),
    [
        ("server-storage-limit", "jetstream {store_dir: store, max_file_store: 2KB}"),
        (
            "account-storage-limit",
            JETSTREAM + "accounts {A {jetstream {max_file: 2KB}, users: [{user: a}]}}\nno_auth_user: a",
        ),
    ],
)
def test_storage_limit(start, name, config):
    server = start(config)
    server.add_stream()
    wait_until(lambda: "error" in server.request("S", "x" * 1000))
    server.wait_for(name, "problem")


def test_requests_that_the_server_logs(start):
    server = start(JETSTREAM)
    server.request("$JS.API.STREAM.CREATE.S", {"name": "S", "colour": "red"})
    server.wait_for("invalid-api-request", "problem")
    assert "config-unknown-field" not in find_levels(server.log)
    server.request("$JS.API.STREAM.CREATE.M", {"name": "M", "mirror": {"name": "S"}})
    server.wait_for("source-consumer-failed")
    assert server.find_health_entries("account=$G&stream=S") == ["health-check-target-missing"]


def test_stream_whose_files_are_deleted(start):
    server = start(JETSTREAM)
    shutil.rmtree(server.add_stream(messages=0, max_bytes=100_000) / "msgs")

    def publish():
        server.request("S", "x" * 20_000, timeout=0.5)  # the write that fails gets no reply
        return server.find_health_entries()

    wait_until(publish)
    server.wait_for("write-error", "problem")
    assert server.find_health_entries() == ["write-error"]


def test_index_after_a_crash(start):
    server = start(JETSTREAM)
    server.add_stream()
    server.stop()
    server.start()
    assert server.request("S", "x")["seq"] == 2
    server.stop(signal.SIGKILL)
    server.start()
    server.wait_for("index-rebuilt", "note")


@pytest.mark.parametrize(
    ("name", "file"), [("metafile-damaged", "meta.sum"), ("store-files-missing", "msgs/1.blk")]
)
def test_file_lost_between_two_runs(start, name, file):
    server = start(JETSTREAM)
    stream = server.add_stream()
    server.stop()
    (stream / file).unlink()
    server.start()
    server.wait_for(name, "problem")


def test_changed_encryption_key(start):
    server = start("jetstream {store_dir: store, key: one}")
    server.add_stream()
    server.stop()
    server.configure("jetstream {store_dir: store, key: two}")
    server.start()
    server.wait_for("encryption-key", "problem")
    assert server.find_health_entries() == ["stream-not-recovered"]


def test_streams_of_a_removed_account(start):
    accounts = "accounts {%s {jetstream: true, users: [{user: a}]}}\nno_auth_user: a"
    server = start(JETSTREAM + accounts % "A")
    server.add_stream()
    server.stop()
    server.configure(JETSTREAM + accounts % "B")
    server.start()
    assert server.find_health_entries() == ["jetstream-account-missing"]


@pytest.mark.parametrize("debug", ["false", "true"])
def test_healthy_leafnode_with_probes_and_a_reload(start, debug):
    port = free_port()
    config = f'debug: {debug}\n{JETSTREAM}leafnodes {{listen: "127.0.0.1:{port}"}}'
    leaf = start(f"debug: {debug}\njetstream {{store_dir: store, domain: edge}}\n{leafnode_block(port)}")
    leaf.wait_for("leafnode-unreachable", "problem")
    hub = start(config)
    leaf.wait_for("leafnode-unreachable", "note")
    hub.add_stream()
    for probed in (hub.port, hub.http_port, port) * 20:
        socket.create_connection(("127.0.0.1", probed), TIMEOUT).close()
    hub.reload(config + "\nmax_connections: 100")
    wait_until(lambda: "Reloaded server configuration" in hub.log)
    leaf.stop()
    hub.stop()
    assert_healthy(hub, leaf)


def test_healthy_gateways(start):
    ports = free_port(), free_port()
    east = start("debug: true\n" + gateway_block("EAST", ports[0], "WEST", ports[1]))
    east.wait_for("gateway-unreachable", "problem")
    west = start("debug: true\n" + gateway_block("WEST", ports[1], "EAST", ports[0]))
    east.wait_for("gateway-unreachable", "note")
    assert_healthy(east, west)


def test_healthy_cluster_start(start):
    assert_healthy(*start_cluster(start, "debug: true"))


@pytest.mark.soak
@pytest.mark.parametrize("how", [Signal.SIGUSR2, Signal.SIGINT], ids=["lame duck", "shutdown"])
def test_healthy_rolling_restarts(start, how):
    servers = start_cluster(start, 'debug: true\nlame_duck_grace_period: "1s"')
    wait_until(
        lambda: "error" not in servers[0].request("$JS.API.STREAM.CREATE.S", {"name": "S", "num_replicas": 3})
    )
    consumer = {"stream_name": "S", "config": {"durable_name": "C", "ack_policy": "explicit"}}
    assert "error" not in servers[0].request("$JS.API.CONSUMER.CREATE.S.C", consumer)
    for server in servers * 2:
        server.stop(how)
        other = servers[servers.index(server) - 1]
        wait_until(lambda other=other: other.request("S", "x", timeout=1))
        server.start()
        wait_until_healthy(servers)
    # An incoming route does not name its server, so only the next attempt, a second later, shows the end.
    wait_until(lambda: all(find_levels(s.log).get("route-unreachable") != "problem" for s in servers))
    assert_healthy(*servers)


@pytest.mark.soak
def test_lost_quorum(start):
    survivor, *others = start_cluster(start)
    wait_until(
        lambda: "error" not in survivor.request("$JS.API.STREAM.CREATE.S", {"name": "S", "num_replicas": 3})
    )
    for server in others:
        server.stop(signal.SIGKILL)
    wait_until(lambda: find_levels(survivor.log)["no-quorum"] == "problem", timeout=3 * TIMEOUT, pause=0.2)
    wait_until(lambda: survivor.find_health_entries() == ["no-meta-leader"], pause=0.2)


@pytest.mark.soak
def test_standalone_server_that_joins_a_cluster(start):
    first = start("server_name: first\n" + JETSTREAM)
    first.add_stream()
    first.stop()
    ports = [free_port(), free_port()]
    first.configure(f"server_name: first\n{JETSTREAM}{cluster_block(ports[0], *ports)}")
    first.start()
    start(f"server_name: second\n{JETSTREAM}{cluster_block(ports[1], *ports)}")
    wait_until(lambda: find_levels(first.log)["orphaned-stream"] == "problem", timeout=3 * TIMEOUT, pause=0.2)
