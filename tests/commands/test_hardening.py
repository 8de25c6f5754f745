"""`%natslab audit`: each check detects its own misconfiguration and no other."""

from __future__ import annotations

import re
import socket
import subprocess
from pathlib import Path

import pytest

from natslab import Lab
from natslab.errors import CommandError, LabError
from natslab.servers.process import binary
from tests.kit.external_nats import until
from tests.kit.refusals import refused
from tests.kit.streams import go

pytestmark = pytest.mark.slow

HARD = """
tls {cert_file: c, key_file: k}
http: "127.0.0.1:8222"
jetstream {max_file_store: 1G}
websocket {port: 443, same_origin: true, tls {cert_file: w}}
cluster {port: 6222, tls {cert_file: r}, authorization {user: r, password: p}}
authorization {auth_callout {account: AUTH, auth_users: [service]}}
accounts {SHOP {
  limits {max_conn: 5}, jetstream {max_disk: 1M}, exports: [{stream: a, accounts: [B]}]
  default_permissions {pub: orders, sub {deny: ">"}}
  users: [{user: till, pass: "$2a$11$x"}]
}}
trace: false
"""


def failing(line: str = "", body: str | None = None) -> dict[str, list[str]]:
    result = go(f"%natslab audit {line}", body)
    return {one["check"]: one["failing"] for one in result if one["failing"]}


@pytest.mark.parametrize(
    ("good", "bad", "check", "who"),
    [
        (", authorization {user: r, password: p}", "", "login", "cluster"),
        ("port: 443", "port: 443, no_auth_user: till", "login", "websocket"),
        ("tls {cert_file: w}", "no_tls: true", "tls", "websocket"),
        ('http: "127.0.0.1:8222"', "HTTP_PORT: 8222", "monitoring", "http"),
        ("$2a$11$x", "tea", "passwords", "till"),
        ("pub: orders", 'pub: ">"', "permissions", "till"),
        ("account: AUTH", "account: SHOP", "callout", "till"),
        ("same_origin: true", "same_origin: false", "origins", "websocket"),
        (", accounts: [B]", "", "exports", "SHOP"),
        ("max_conn: 5", "max_conn: -1", "connections", "SHOP"),
        ("{max_disk: 1M}", "enabled", "storage", "SHOP"),
        ("trace: false", "trace: true", "trace", "the server"),
    ],
)
def test_each_fault_fails_exactly_one_check(good: str, bad: str, check: str, who: str) -> None:
    assert failing(body=HARD.replace(good, bad)) == {check: [who]}


def test_a_running_lab_passes_when_the_advice_is_followed() -> None:
    with Lab.up(tls=True, auth="callout", http=True) as lab:
        assert failing() == {"connections": ["A"], "storage": ["A"]}
        lab.configure("accounts {A {limits {max_connections: 100}, jetstream {max_file: 100MB}}}")
        assert failing("n1") == {}


def test_users_named_like_lab_users_are_checked() -> None:
    with Lab.up(auth="nkeys") as lab:
        lab.configure("accounts { B { users: [{user: sys, password: p}, {user: leaf, password: p}] } }")
        assert failing()["passwords"] == ["sys", "leaf"]


def test_auditing_a_file_needs_no_lab(tmp_path: Path, snapshot) -> None:
    file = tmp_path / "nats.conf"
    refused(f"%natslab audit -c {file}", LabError, "nats.conf")
    file.write_text("port: 4222")
    assert failing(f"-c {file}") == {"login": ["clients"], "tls": ["clients"]}
    assert refused("%natslab audit", CommandError, body="authorization {users: [x]}") == snapshot
    assert refused(f"%natslab audit n1 -c {file}", CommandError, "--config") == snapshot


SYSTEM = "accounts { SYS { users: [{user: sys, password: p}] } }"


@pytest.mark.parametrize(
    "body",
    [
        "",
        f"system_account: SYS, {SYSTEM}",
        f"system: SYS, {SYSTEM}, mappings {{a: b}}",
        f"System_Account: SYS, {SYSTEM}",
        f"system_account: SYS, {SYSTEM}, authorization {{ timeout: 20 }}",
        f"system_account: SYS, no_system_account: true, {SYSTEM}",
        SYSTEM,
        SYSTEM.replace("SYS", "$SYS"),
        "system_account: SYS, accounts { SYS { users: [{user: sys, password: p}] }, B {} }",
        "system_account: SYS, accounts { SYS { users: [{user: sys, password: p}] }, T: {}, U: $T }",
        "accounts: [A, B]",
        "authorization { users: [] }",
        "authorization { password: p }",
        'authorization { token: "" }',
        "Authorization { Username: u, Pass: p }",
        "authorization { users: [{username: u, pass: p}] }, no_auth_user: u",
        "authorization { users: [{user: u, pass: p}] }, ws { no_auth_user: u, @ }",
        "ws { authentication { token: t }, @ }",
        "ws { authorization { timeout: 20 }, @ }",
        f"system_account: SYS, {SYSTEM}, websocket {{ @ }}",
        "leaf { listen: '127.0.0.1:-1', authorization { username: u, pass: p } }",
        "leaf { listen: '127.0.0.1:-1', authorization { account: B } }, accounts { B {} }",
        f"leaf {{ listen: '127.0.0.1:-1' }}, system_account: SYS, {SYSTEM}",
        f"leaf {{ listen: '127.0.0.1:-1' }}, {SYSTEM}",
    ],
)
def test_login_check_matches_anonymous_access(body: str, tmp_path: Path) -> None:
    file, log = tmp_path / "nats.conf", tmp_path / "log"
    file.write_text("listen: '127.0.0.1:-1'\n" + body.replace("@", "listen: '127.0.0.1:-1', no_tls: true"))
    with subprocess.Popen([binary.find(), "-c", file, "-l", log]) as server:
        try:
            until(lambda: log.exists() and "Server is ready" in log.read_text())
            ports = re.findall(r"Listening for (\w+) \w+ on \S+:(\d+)", log.read_text())
            admitting = {kind for kind, port in ports if admits_anonymous(kind, int(port))}
        finally:
            server.kill()
    names = {"client": "clients", "leafnode": "leafnodes", "websocket": "websocket"}
    assert set(failing(f"-c {file}").get("login", [])) == {names[kind] for kind in admitting}


def admits_anonymous(kind: str, port: int) -> bool:
    """Whether the listener answers a PING that follows a CONNECT without credentials."""
    request = b'CONNECT {"verbose": false, "name": "stranger"}\r\nPING\r\n'
    with socket.create_connection(("127.0.0.1", port), timeout=20) as connection:
        if kind == "websocket":
            connection.sendall(
                b"GET / HTTP/1.1\r\nHost: a\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"
                b"Sec-WebSocket-Key: MDEyMzQ1Njc4OWFiY2RlZg==\r\nSec-WebSocket-Version: 13\r\n\r\n"
            )
            request = bytes([0x82, 0x80 | len(request), 0, 0, 0, 0]) + request
        received = connection.recv(4096)
        connection.sendall(request)
        while b"PONG" not in received and b"-ERR" not in received and (more := connection.recv(4096)):
            received += more
    return b"PONG" in received


@pytest.mark.parametrize(
    ("body", "check", "who"),
    [
        ("authorization {username: shop, pass: tea}", "passwords", ["shop"]),
        ('authorization {user: shop, pass: "$2a$tea"}', "passwords", ["shop"]),
        ('authorization {user: shop, pass: "$2x$11$tea"}', "passwords", None),
        ("leaf {port: 1, authorization {users: [{user: e, pass: tea}]}}", "passwords", ["e of leafnodes"]),
        ("authorization {permissions {import: a, export: b}, users: [{user: u}]}", "permissions", None),
        ("authorization {permissions {pub: a, sub: b}, user: u}", "permissions", ["u"]),
        ('authorization {users: [{user: u, authorization {pub: a, sub: "> q"}}]}', "permissions", ["u"]),
        ("authorization {users: [{user: u, permission {allow_responses: {}, sub: a}}]}", "permissions", None),
        ("authorization {auth_hook {users: [u]}}", "callout", ["$G"]),
        ("tls {verify: true}", "login", None),
        ("tls {verify_and_map: true}", "login", None),
        ("tls {verify: optional}", "login", ["clients"]),
        ("tls {verify: true}, allow_non_tls: true", "login", ["clients"]),
        ("root: operator.jwt", "login", None),
        ("jetstream {store: /data}", "storage", ["the server"]),
        ("jetstream {enable: false}", "storage", None),
        ("net: 127.0.0.2, monitor_port: 8222", "monitoring", None),
        ("trace: true, trace_headers: true", "trace", None),
    ],
)
def test_checks_follow_the_servers_spellings_and_rules(body: str, check: str, who: list[str] | None) -> None:
    assert failing(body=body).get(check) == who


def test_server_warnings_are_shown_and_nothing_is_created(tmp_path: Path) -> None:
    body = f'ping_interval: 2m, max_paylod: 1, port: "1", resolver {{ type: full, dir: "{tmp_path}/jwt" }}'
    notes = " ".join(go("%natslab audit", body).notes)
    assert re.search("nats-server.*port.*max_paylod.*ping_interval", notes)
    assert not list(tmp_path.iterdir())
