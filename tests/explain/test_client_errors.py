"""The catalogue recognises the errors that a real server and real clients produce."""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import socket
import ssl
import subprocess
import traceback
from datetime import UTC, datetime, timedelta

import nats
import pytest

from natslab.clients.jserrors import explain
from natslab.commands.common.client_errors import translate_error
from natslab.explain.catalogue import load_entries
from natslab.explain.log_summary import LogSummary
from natslab.explain.matching import find_entries
from natslab.servers.process.ports import free_port
from natslab.servers.tls.signing import Authority
from natslab.tools.peers import catalogue
from tests.kit.ports import closed_port
from tests.kit.standalone import Standalone
from tests.kit.waiting import TIMEOUT, wait_until
from tests.plugins.missing_programs import require

CONFIG = """
debug: true
max_payload: 2048
max_subscription_tokens: 10
no_auth_user: app
authorization {timeout: 60}
accounts {
    APP {
        jetstream: {max_mem: 1M, max_file: 1M}
        users: [
            {user: app, password: app}
            {user: guest, password: guest, permissions: {publish: a, subscribe: a}}
        ]
    }
    SMALL {limits: {max_subscriptions: 1, max_connections: 1}, users: [{user: small, password: small}]}
    PLAIN {users: [{user: plain, password: plain}]}
}
"""


def recognise(text):
    """Return the names of the entries in the lines of a text."""
    return [match.entry.name for line in text.splitlines() for match in find_entries(line)]


def wait_for_entry(server, name, start=0):
    """Wait until the server's log, from the character `start` on, reports the entry `name`."""

    def is_logged():
        summary = LogSummary()
        summary.add(server.log[start:].splitlines())
        return any(entry.name == name for group in summary.groups for entry in group.entries)

    wait_until(is_logged)


def login(user="app", **options):
    """Return a CONNECT line for a user whose password is its name."""
    return (
        f"CONNECT {json.dumps({'user': user, 'pass': user, 'verbose': False, 'headers': True} | options)}\r\n"
    )


@contextlib.contextmanager
def raw_client(port, text=""):
    """Connect, read INFO and send `text`. Yield a function that returns the next line with a given start."""
    with socket.create_connection(("127.0.0.1", port), TIMEOUT) as client, client.makefile("rb") as lines:

        def read(start):
            return next(line for line in map(bytes.decode, lines) if line.startswith(start))

        read("INFO")
        client.sendall(text.encode())
        yield read


def call(server, action, user="app"):
    """Run `action(nc, js)` on a new nats-py connection, and return its result."""

    async def main():
        nc = await nats.connect(server.address, user=user, password=user, connect_timeout=TIMEOUT)
        try:
            return await action(nc, nc.jetstream(timeout=TIMEOUT))
        finally:
            await nc.close()

    return asyncio.run(main())


def last_line(error):
    """Return the line with which Python's traceback of an exception ends."""
    return traceback.format_exception_only(error)[-1]


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    """A server with a full work queue JOBS, its consumers, and a bucket."""
    folder = tmp_path_factory.mktemp("server")

    async def prepare(nc, js):
        await js.add_stream(
            name="JOBS",
            subjects=["jobs.*"],
            retention="workqueue",
            max_msgs=1,
            discard="new",
            max_msg_size=200,
        )
        await js.publish("jobs.full", b"x" * 100)
        await js.add_consumer("JOBS", durable_name="full", filter_subject="jobs.full")
        await js.add_consumer("JOBS", durable_name="push", filter_subject="jobs.push", deliver_subject="out")
        for name in ("idle", "single", "doomed"):
            await js.add_consumer("JOBS", durable_name=name, filter_subject=f"jobs.{name}", max_waiting=1)
        await (await js.create_key_value(bucket="B")).put("taken", b"1")

    with Standalone(folder, f'{CONFIG}jetstream {{store_dir: "{folder}"}}') as running:
        call(running, prepare)
        yield running


#: entry: (what the client sends, whether the server's log reports it too)
PROTOCOL_ERRORS = {
    "authorization-violation": (login("nobody"), True),
    "publish-denied": (login("guest") + "PUB b 0\r\n\r\n", True),
    "subscribe-denied": (login("guest") + "SUB b 1\r\n", True),
    "too-many-tokens": (login() + f"SUB {'a.' * 10}a 1\r\n", True),
    "max-payload": (login() + "PUB a 5000\r\n", True),
    "max-control-line": (login() + f"SUB {'a' * 4100} 1\r\n", True),
    "parser-error": (login() + "GET / HTTP/1.1\r\n", True),
    "protocol-violation": (login(protocol=9), True),
    "invalid-subject": (login() + "SUB a..b 1\r\n", False),
}


@pytest.mark.parametrize("name", PROTOCOL_ERRORS)
def test_protocol_error_and_its_log_line_share_an_entry(server, name):
    text, is_logged = PROTOCOL_ERRORS[name]
    start = len(server.log)
    with raw_client(server.port, text) as read:
        assert recognise(read("-ERR")) == [name]
    if is_logged:
        wait_for_entry(server, name, start)


def test_limits_of_an_account(server):
    with raw_client(server.port, login("small") + "SUB a 1\r\nSUB b 2\r\n") as read:
        assert recognise(read("-ERR")) == ["max-subscriptions"]
        with raw_client(server.port, login("small")) as read_second:
            assert recognise(read_second("-ERR")) == ["max-account-connections"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "config", "text"),
    [
        ("authentication-timeout", "authorization {token: t, timeout: 0.05}", ""),
        ("stale-connection", 'ping_interval: "50ms"\nping_max: 1', "CONNECT {}\r\n"),
    ],
)
def test_connection_that_the_server_ends(tmp_path, name, config, text):
    with (
        Standalone(tmp_path, f"debug: true\n{config}") as server,
        raw_client(server.port, text) as read,
    ):
        assert recognise(read("-ERR")) == [name]
        wait_for_entry(server, name)


@pytest.mark.slow
def test_connection_limit_of_a_server(tmp_path):
    with Standalone(tmp_path, "max_connections: 1") as server, raw_client(server.port, "PING\r\n") as read:
        read("PONG")
        with raw_client(server.port) as read_second:
            assert recognise(read_second("-ERR")) == ["max-connections"]


@pytest.mark.slow
def test_client_on_the_leafnode_port(tmp_path):
    port = free_port()
    with (
        Standalone(tmp_path, f'leafnodes {{listen: "127.0.0.1:{port}"}}'),
        raw_client(port, login(lang="go")) as read,
    ):
        assert recognise(read("-ERR")) == ["wrong-port"]


@pytest.mark.slow
def test_subscriber_that_does_not_read(tmp_path):
    async def flood(nc, js):
        while "Slow Consumer" not in server.log:
            await nc.publish("a", bytes(500_000))
            await nc.flush(TIMEOUT)

    with (
        Standalone(tmp_path, "max_pending: 1MB") as server,
        raw_client(server.port, login() + "SUB a 1\r\nPING\r\n") as read,
    ):
        read("PONG")
        call(server, flood)
        wait_for_entry(server, "slow-consumer")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "second"), [("cluster-name-conflict", ("b", "WEST")), ("duplicate-server-name", ("a", "EAST"))]
)
def test_refused_route(tmp_path, name, second):
    port = free_port()
    template = (
        'server_name: {}\ncluster {{name: {}, listen: "127.0.0.1:{}", routes: ["nats://127.0.0.1:{}"]}}'
    )
    with (
        Standalone(tmp_path, template.format("a", "EAST", port, port)) as server,
        Standalone(tmp_path, template.format(*second, -1, port)),
    ):
        wait_for_entry(server, name)


def pull(consumer, **request):
    """Return the protocol lines of a pull request."""
    return publish(f"$JS.API.CONSUMER.MSG.NEXT.JOBS.{consumer}", json.dumps({"batch": 1} | request))


def publish(subject, body=""):
    """Return the protocol lines of a request whose reply goes to `inbox`."""
    return f"PUB {subject} inbox {len(body)}\r\n{body}\r\n"


@pytest.mark.parametrize(
    ("name", "text"),
    [
        ("no-responders", publish("nobody")),
        ("pull-no-messages", pull("idle", no_wait=True)),
        ("pull-no-messages", pull("idle", expires=10**6)),
        ("pull-max-waiting", pull("single") * 2),
        ("pull-max-bytes", pull("full", max_bytes=10)),
        ("pull-bad-request", pull("idle", expires=10**9, idle_heartbeat=10**9)),
        ("wrong-consumer-kind", pull("push")),
    ],
)
def test_status_message(server, name, text):
    with raw_client(server.port, login(no_responders=True) + "SUB inbox 1\r\n" + text) as read:
        assert recognise(read("NATS/1.0")) == [name]


def test_consumer_deleted_during_a_pull(server):
    text = login() + "SUB inbox 1\r\n" + pull("doomed", expires=600 * 10**9, idle_heartbeat=10**8)
    with raw_client(server.port, text) as read:
        assert recognise(read("NATS/1.0")) == ["consumer-heartbeat"]
        call(server, lambda nc, js: js.delete_consumer("JOBS", "doomed"))
        assert recognise(read("NATS/1.0 4")) == ["consumer-deleted"]


async def then(first, action):
    """Await `first`, and then what `action` makes of its result."""
    return await action(await first)


async def request_unanswered(nc, js):
    await nc.subscribe("silent")
    await nc.request("silent", timeout=0.01)


async def reply_to_publish(nc, js):
    subscription = await nc.subscribe("news")
    await nc.publish("news")
    await (await subscription.next_msg(TIMEOUT)).ack()


NATS_PY_ERRORS = {
    "no-responders": lambda nc, js: nc.request("nobody", timeout=TIMEOUT),
    "timeout": request_unanswered,
    "max-payload": lambda nc, js: nc.publish("a", bytes(5000)),
    "invalid-subject": lambda nc, js: nc.subscribe(""),
    "invalid-timeout": lambda nc, js: nc.flush(0),
    "callback-not-async": lambda nc, js: nc.subscribe("a", cb=print),
    "connection-closed": lambda nc, js: then(nc.close(), lambda _: nc.publish("a")),
    "no-reply-subject": reply_to_publish,
    "wrong-subscription-style": lambda nc, js: then(
        nc.subscribe("a", cb=asyncio.sleep), lambda s: s.next_msg()
    ),
    "no-stream-response": lambda nc, js: js.publish("nowhere"),
    "invalid-name": lambda nc, js: js.add_stream(name="a.b"),
    "bucket-not-found": lambda nc, js: js.key_value("missing"),
    "key-not-found": lambda nc, js: then(js.key_value("B"), lambda kv: kv.get("missing")),
    "invalid-key": lambda nc, js: then(js.key_value("B"), lambda kv: kv.put("a b", b"")),
    "stream-full": lambda nc, js: js.publish("jobs.more"),
    "stream-setting-fixed": lambda nc, js: js.update_stream(name="JOBS", subjects=["jobs.*"]),
    "stream-captures-api": lambda nc, js: js.add_stream(name="ALL", subjects=["*.>"]),
    "duplicate-window-too-long": lambda nc, js: js.add_stream(name="S", max_age=1, duplicate_window=2),
    "too-many-replicas": lambda nc, js: js.add_stream(name="S", num_replicas=7),
    "consumer-setting-fixed": lambda nc, js: js.add_consumer(
        "JOBS", durable_name="idle", filter_subject="jobs.idle", max_waiting=2
    ),
    "10014": lambda nc, js: js.consumer_info("JOBS", "missing"),
    "10054": lambda nc, js: js.publish("jobs.large", bytes(500)),
    "10058": lambda nc, js: js.add_stream(name="JOBS"),
    "10071": lambda nc, js: then(js.key_value("B"), lambda kv: kv.create("taken", b"")),
}


@pytest.mark.parametrize("name", NATS_PY_ERRORS)
def test_nats_py_error(server, name):
    with pytest.raises((nats.errors.Error, ValueError)) as caught:
        call(server, NATS_PY_ERRORS[name])
    assert recognise(last_line(caught.value)) == [name]


async def publish_unacknowledged(nc, js):
    await nc.subscribe("silent")
    await js.publish("silent", timeout=0.01)


async def call_silent_api(nc, js):
    await nc.subscribe("silent.>")
    await nc.jetstream(prefix="silent", timeout=0.01).stream_info("JOBS")


TIMEOUTS = {
    "request-timeout": request_unanswered,
    "publish-timeout": publish_unacknowledged,
    "jetstream-timeout": call_silent_api,
    "wait-timeout": lambda nc, js: then(nc.subscribe("silent"), lambda s: s.next_msg(0.01)),
}


@pytest.mark.slow
@pytest.mark.parametrize("name", TIMEOUTS)
def test_nats_py_timeout_is_explained_by_its_call(server, name):
    with pytest.raises(nats.errors.TimeoutError) as caught:
        call(server, TIMEOUTS[name])
    text = "".join(traceback.format_exception(caught.value))
    for lines in text.splitlines(), [json.dumps({"exception": text[-3000:]})]:
        summary = LogSummary()
        summary.add(lines)
        assert [group.entries[0].name for group in summary.groups] == [name]


def test_account_without_jetstream(server):
    with pytest.raises(nats.errors.Error) as caught:
        call(server, lambda nc, js: js.add_stream(name="S"), user="plain")
    assert recognise(last_line(caught.value)) == ["10039"]


@pytest.mark.slow
def test_server_without_jetstream(tmp_path):
    with Standalone(tmp_path) as server, pytest.raises(nats.errors.Error) as caught:
        call(server, lambda nc, js: js.add_stream(name="S"))
    assert recognise(last_line(caught.value)) == ["10076"]


@pytest.mark.slow
def test_errors_that_nats_py_passes_to_its_callback(tmp_path):
    async def main(server, stack):
        errors = asyncio.Queue()
        options = {"reconnect_time_wait": 0.01, "max_reconnect_attempts": -1, "connect_timeout": TIMEOUT}
        nc = await nats.connect(server.address, error_cb=errors.put, **options)
        await nc.subscribe("a", pending_msgs_limit=1)
        for _ in range(2):
            await nc.publish("a")
        dropped = await errors.get()
        await nc.flush(TIMEOUT)
        stack.close()  # kills the server
        while not isinstance(refused := await errors.get(), ConnectionRefusedError):
            pass
        await nc.close()
        return [recognise(f"nats: {last_line(error)}") for error in (dropped, refused)]

    with contextlib.ExitStack() as stack:
        server = stack.enter_context(Standalone(tmp_path))
        assert asyncio.run(main(server, stack)) == [["client-slow-consumer"], ["connection-refused"]]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "changes"),
    [
        ("tls-unknown-ca", {"trusts": False}),
        ("tls-wrong-name", {"host": "other.example"}),
        ("tls-expired", {"days": -1}),
        ("tls-certificate-required", {"verify": "true"}),
    ],
)
def test_tls_error_on_both_sides(tmp_path, name, changes):
    case = {"trusts": True, "host": "localhost", "days": 1, "verify": "false"} | changes
    authority, now = Authority("ca"), datetime.now(UTC)
    certificate, key, _ = authority.sign(
        "n1", ["localhost"], now - timedelta(2), now + timedelta(case["days"])
    )
    (pem := tmp_path / "n1.pem").write_bytes(certificate + key)
    context = ssl.create_default_context(
        cadata=(authority if case["trusts"] else Authority("other")).pem.decode()
    )
    config = (
        f'debug: true\ntls {{cert_file: "{pem}", key_file: "{pem}", verify: {case["verify"]}, timeout: 60}}'
    )
    with Standalone(tmp_path, config) as server:
        with socket.create_connection(("127.0.0.1", server.port), TIMEOUT) as client:
            client.recv(4096)  # INFO
            with (
                pytest.raises(ssl.SSLError) as caught,
                context.wrap_socket(client, server_hostname=case["host"]) as tls,
            ):
                tls.recv(1)
        assert recognise(f"nats: {last_line(caught.value)}") == [name]
        assert translate_error(caught.value, action="Connecting").hint == load_entries()[name].do
        wait_for_entry(server, name if case["verify"] == "true" else "tls-certificate-rejected")


@pytest.mark.slow
def test_probe_of_a_tls_port_is_no_problem_but_a_plain_client_is(tmp_path):
    now = datetime.now(UTC)
    certificate, key, _ = Authority("ca").sign("n1", ["localhost"], now, now + timedelta(1))
    (pem := tmp_path / "n1.pem").write_bytes(certificate + key)
    with Standalone(
        tmp_path, f'debug: true\ntls {{cert_file: "{pem}", key_file: "{pem}", timeout: 60}}'
    ) as server:
        with raw_client(server.port):
            pass
        wait_for_entry(server, "tls-handshake")
        summary = LogSummary()
        summary.add(server.log.splitlines())
        assert "problem" not in {group.level for group in summary.groups}
        with raw_client(server.port, login()):
            wait_for_entry(server, "tls-to-plain")


NATS_JS = """
const { connect } = require("@nats-io/transport-node");
const { jetstream, jetstreamManager } = require("@nats-io/jetstream");
const [servers, closed] = process.argv.slice(1);
(async () => {
  const nc = await connect({ servers });
  const jsm = await jetstreamManager(nc, { timeout: 60000 });
  nc.subscribe("silent");
  for (const attempt of [
    () => connect({ servers: closed }),
    () => connect({ servers, user: "app", pass: "wrong" }),
    () => nc.request("nobody", "", { timeout: 60000 }),
    () => nc.request("silent", "", { timeout: 10 }),
    () => nc.publish("a", "x".repeat(5000)),
    () => jsm.streams.info("MISSING"),
    () => jsm.streams.info("a.b"),
    () => jetstream(nc, { timeout: 60000 }).publish("jobs.more"),
    () => nc.close().then(() => nc.publish("a")),
  ]) await Promise.resolve().then(attempt).catch((error) => console.log(String(error)));
})();
"""
NATS_GO = """package main

import ("fmt"; "os"; "time"; "github.com/nats-io/nats.go")

func show(_ any, err error) { fmt.Println(err) }

func main() {
    nc, _ := nats.Connect(os.Args[1], nats.Timeout(time.Minute))
    js, _ := nc.JetStream(nats.MaxWait(time.Minute))
    nc.SubscribeSync("silent")
    show(nats.Connect(os.Args[2]))
    show(nats.Connect(os.Args[1], nats.UserInfo("app", "wrong"), nats.Timeout(time.Minute)))
    show(nc.Request("nobody", nil, time.Minute))
    show(nc.Request("silent", nil, time.Millisecond))
    show(nil, nc.Publish("a", make([]byte, 5000)))
    show(js.StreamInfo("MISSING"))
    show(js.StreamInfo("a.b"))
    show(js.Publish("jobs.more", nil))
    show(js.Publish("nowhere", nil))
    nc.Close()
    show(nil, nc.Publish("a", nil))
}
"""
#: What both programs provoke after their first attempt.
COMMON_ERRORS = [
    "authorization-violation",
    "no-responders",
    "timeout",
    "max-payload",
    "10059",
    "invalid-name",
    "stream-full",
]


def run_client(peer, server, *argv):
    """Run a program with the server's address and a closed one, and return the entries in its output."""
    require(peer)
    environment = os.environ | catalogue.environment(peer)
    with closed_port() as port:
        output = subprocess.check_output(
            [*argv, server.address, f"127.0.0.1:{port}"], env=environment, text=True
        )
    return recognise(output)


@pytest.mark.slow
def test_nats_js_errors(server):
    found = run_client("nats.js", server, require("node"), "-e", NATS_JS)
    assert found == ["connection-refused", *COMMON_ERRORS, "connection-closed"]


@pytest.mark.slow
def test_nats_go_errors(server, tmp_path):
    (source := tmp_path / "main.go").write_text(NATS_GO)
    found = run_client("nats.go", server, require("go"), "run", source)
    assert found == ["no-servers", *COMMON_ERRORS, "no-stream-response", "connection-closed"]


def test_error_in_a_cell_has_the_entry_as_its_hint(server):
    with pytest.raises(nats.errors.Error) as caught:
        call(server, NATS_PY_ERRORS["no-stream-response"])
    advice = load_entries()["no-stream-response"].do
    assert advice and advice in translate_error(caught.value, action="publish").hint


def test_most_specific_placement_reason_decides_the_hint():
    description = "no suitable peers for placement, peer offline, insufficient storage, miscellaneous issue"
    _, hint = explain(10005, "STREAM.CREATE.S", {}, description)
    assert hint == load_entries()["placement-storage"].do
