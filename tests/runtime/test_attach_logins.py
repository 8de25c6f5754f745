"""Attaching with every authentication method, and the errors when it fails."""

import asyncio
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import nacl.signing
import nkeys
import pytest
import trustme

import natslab
from natslab import ClientError, Lab
from natslab.auth import claims
from natslab.auth.logins.refusal import LoginRefused
from natslab.commands.common import login_files, stored_context
from natslab.commands.lab import own_context
from natslab.operations.survey.observer import Observer
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import PASSWORD, ExternalNats, go, until
from tests.kit.streams import refusal
from tests.kit.wording import mentions

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))


def attached_accounts(url, **flags):
    with natslab.attach(url, **flags) as attached:
        go("stream ls")
        overview = attached.refresh()
        assert overview.complete and "streams" in overview.counts
        assert PASSWORD not in repr(attached.events) + repr(go("natslab status"))
        return [account for account, _ in overview.logins]


def test_attach_with_a_token(tmp_path):
    shop = ExternalNats(tmp_path)
    conf = tmp_path / "e1.conf"
    conf.write_text(conf.read_text().partition("system_account")[0] + f"authorization {{token: {PASSWORD}}}")
    with shop:
        assert attached_accounts(shop.url(""), token=PASSWORD) == ["$G"]


def test_attach_with_an_nkey(tmp_path):
    seed = nkeys.encode_seed(nacl.signing.SigningKey.generate().encode(), nkeys.PREFIX_BYTE_USER)
    (tmp_path / "me.nk").write_bytes(seed)
    with ExternalNats(tmp_path, users=f"{{nkey: {nkeys.from_seed(seed).public_key.decode()}}}") as shop:
        assert attached_accounts(shop.url(""), nkey="me.nk") == ["SHOP"]


@pytest.mark.parametrize("name", ["127.0.0.1", "another.example"])
def test_attach_with_mutual_tls_checks_the_host_name(tmp_path, name):
    authority = trustme.CA()
    authority.cert_pem.write_to_path("ca.pem")
    authority.issue_cert(name).private_key_and_cert_chain_pem.write_to_path("both.pem")
    flags = {"tlsca": "ca.pem", "tlscert": "both.pem", "system_user": "watcher", "system_password": PASSWORD}
    conf = "tls {cert_file: both.pem, key_file: both.pem, ca_file: ca.pem, verify: true}"
    with ExternalNats(tmp_path, conf=conf) as shop:
        if name == "127.0.0.1":
            assert attached_accounts(shop.url("viewer"), **flags) == ["SYS", "SHOP"]
        else:
            with pytest.raises(ClientError) as caught:
                attached_accounts(shop.url("viewer"), **flags)
            assert mentions(caught.value, "TLS", "'127.0.0.1'", "SAN")


@pytest.mark.usefixtures("plain_children")
def test_attach_over_websocket(tmp_path):
    port = free_port()
    with ExternalNats(tmp_path, conf=f'websocket {{listen: "127.0.0.1:{port}", no_tls: true}}'):
        url = f"ws://viewer:{PASSWORD}@127.0.0.1:{port}"
        assert attached_accounts(url) == ["SHOP"]
        subprocess.run([sys.executable, "-m", "natslab", "nats", "-s", url, "rtt"], check=True)


def test_attach_with_a_creds_file_until_it_expires():
    with Lab.up(auth="jwt") as lab:
        go("auth user add joe A --credential joe.creds")
        system = lab.fleet.login("sys")["user_credentials"]
        assert attached_accounts(lab.url, creds="joe.creds", system_creds=system) == ["SYS", "A"]
        go("auth user credential old.creds joe A --expire 1ms")
        expiry = claims.read(login_files.read_jwt(Path("old.creds")))["exp"]
        until(lambda: time.time() > expiry + 1)
        assert refusal(f"natslab attach {lab.url} --creds old.creds").reason == "expired"


def test_attach_with_a_jetstream_domain():
    with Lab.leafnodes() as lab:
        go("--js-domain edge1 stream add FAR --subjects far --max-msgs 1 --discard new --defaults")
        go("pub far x -J --on edge1")
        with natslab.attach(lab.url, js_domain="edge1") as attached:
            (finding,) = attached.refresh().findings
            assert go(finding.line).state.messages == 1


def test_revoked_credentials_are_not_retried_forever(shop, snapshot):
    attached = shop.attach(system=None)
    shop.kill("e1")
    conf = shop.folder / "e1.conf"
    conf.write_text(conf.read_text().replace(PASSWORD, "another"))
    shop.start("e1")
    until(lambda: attached.survey.observers[0].client.is_closed)
    assert attached.refresh().gaps == snapshot


def test_attach_fails_over_from_a_lame_duck_server(tmp_path):
    with ExternalNats(tmp_path, 2, conf="lame_duck_grace_period: 1ms", jetstream=False) as shop:
        attached = natslab.attach(",".join(shop.url("watcher", name) for name in shop.ports))
        until(lambda: len(attached.refresh().servers) == 2)
        shop.processes["e1"].send_signal(signal.SIGUSR2)
        overview = until(
            lambda: (overview := attached.refresh()).complete and not overview.servers[0].up and overview
        )
        assert [node.up for node in overview.servers] == [False, True] and not overview.findings


def test_lab_context_is_removed_when_the_lab_stops():
    go("context add natslab --server nats://127.0.0.1:1")  # the user's own context
    stored_context.path_of("natslab-2").write_text(own_context._serialize({stored_context.LAB_FIELD: "gone"}))
    go("natslab up")
    try:
        go("stream add S --subjects s --defaults")
        assert go("stream info S --context natslab-2").config.name == "S"
        assert stored_context.path_of("natslab-2").stat().st_mode & 0o777 == 0o600
    finally:
        go("natslab down")
    assert stored_context.list_names() == ["natslab"]


def test_lab_context_is_removed_when_the_kernel_is_killed():
    program = "from natslab.commands import parse; parse('natslab up').run(); input()"
    with subprocess.Popen([sys.executable, "-c", program], stdin=subprocess.PIPE) as kernel:
        until(stored_context.list_names)
        os.kill(kernel.pid, signal.SIGKILL)
    until(lambda: not stored_context.list_names())


def test_credentials_expiring_during_attach_are_reported(monkeypatch):
    async def start_late(observer):
        while not observer.client.refusal:
            await asyncio.sleep(0.01)
        raise TimeoutError  # like an unanswered PING on the closed connection

    with Lab.up(auth="jwt", watch=False) as lab:
        go("auth user add joe A")
        go("auth user credential brief.creds joe A --expire 2s")
        monkeypatch.setattr(Observer, "start", start_late)
        with pytest.raises(LoginRefused) as caught:
            natslab.attach(lab.url, creds="brief.creds")
        assert caught.value.reason == "expired"
