"""`%natslab audit`: each check finds its fault, and only that."""

from __future__ import annotations

from pathlib import Path

import pytest

from natslab import Lab
from tests.kit.streams import go, refusal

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
def test_a_fault_is_found(good: str, bad: str, check: str, who: str) -> None:
    assert failing(body=HARD.replace(good, bad)) == {check: [who]}


def test_a_running_lab_passes_when_the_advice_is_followed() -> None:
    with Lab.up(tls=True, auth="callout", http=True) as lab:
        assert failing() == {"connections": ["A"], "storage": ["A"]}
        lab.configure("accounts {A {limits {max_connections: 100}, jetstream {max_file: 100MB}}}")
        assert failing("n1") == {}


def test_a_file_needs_no_lab(tmp_path: Path) -> None:
    file = tmp_path / "nats.conf"
    assert "no text file" in refusal(f"%natslab audit -c {file}").what
    file.write_text("port: 4222")
    assert failing(f"-c {file}") == {"login": ["clients"], "tls": ["clients"]}
    assert "shape" in refusal("%natslab audit", "authorization {users: [5]}").what
