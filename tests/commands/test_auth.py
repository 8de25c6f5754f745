"""`nats auth`: a real server accepts or refuses the operators, accounts and users that it signs."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import bcrypt
import pytest

from natslab._system.files import read_mode
from natslab.auth import claims, keys, store
from natslab.auth.logins.refusal import LoginRefused
from natslab.auth.store import Operator
from natslab.commands import parse
from natslab.commands.auth.common import find_operator
from natslab.errors import ClientError, CommandError
from natslab.servers.process import binary
from natslab.servers.process.ports import free_port
from tests.kit.external_nats import until
from tests.kit.refusals import all_refused, refused
from tests.kit.streams import go, refusal
from tests.kit.wording import stable


@pytest.fixture(scope="module", autouse=True)
def home(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    """The user's data and config folder, with an operator LAB and its accounts TEAM and OTHER."""
    folder = tmp_path_factory.mktemp("home")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_DATA_HOME", str(folder))
        patch.setenv("XDG_CONFIG_HOME", str(folder))
        patch.chdir(folder)
        go("auth operator add LAB")
        go("auth account add TEAM --jetstream")
        go("auth account add OTHER")
        yield folder


@pytest.fixture(scope="module")
def server(home: Path) -> Iterator[str]:
    """The flags for connecting to a server that trusts LAB."""
    go("auth user add admin SYSTEM --credential admin.creds")
    port = free_port()
    go(f"server generate srv --port {port}")
    program = subprocess.Popen([binary.find(), "-c", "srv/server.conf", "-l", "srv/log"], cwd=home)
    try:
        log = home / "srv" / "log"
        until(lambda: program.poll() is not None or (log.exists() and "Server is ready" in log.read_text()))
        assert program.poll() is None, log.read_text()
        yield f"--server nats://127.0.0.1:{port}"
    finally:
        program.kill()
        program.wait()


def push_account(server: str, account: str = "TEAM") -> None:
    """Push the account's JWT to the server and assert that it was updated."""
    result = go(f"auth account push {account} {server} --creds admin.creds")
    assert [state for _, state in result.rows] == ["updated"]


def test_server_enforces_user_permissions(server: str) -> None:
    go("auth user add eve TEAM --pub-allow 'orders.>' --sub-allow '_INBOX.>' --credential eve.creds")
    assert go(f"rtt 1 {server} --creds eve.creds").times
    assert go(f"pub orders.new hi {server} --creds eve.creds").count == 1
    refused(f"pub bills.new hi {server} --creds eve.creds", ClientError, "publish", "bills.new")


def test_server_enforces_role_permissions(server: str) -> None:
    go("auth account keys add TEAM sensor --pub-allow 'telemetry.{{name()}}.>'")
    push_account(server)
    go("auth user add s1 TEAM --key sensor --credential s1.creds")
    go(f"pub telemetry.s1.heat 20 {server} --creds s1.creds")
    refused(
        f"pub telemetry.s2.heat 20 {server} --creds s1.creds", ClientError, "publish", "telemetry.s2.heat"
    )
    assert "sensor" in repr(go("auth user info s1 TEAM"))


@pytest.mark.slow
def test_expired_and_revoked_users_are_rejected(server: str, wait_for: Callable[..., float]) -> None:
    go("auth user add old TEAM --credential old.creds")
    go(f"rtt {server} --creds old.creds")
    go("auth user credential short.creds old TEAM --expire 1s")
    wait_for(lambda: _refused(f"rtt {server} --creds short.creds"))
    go("auth user rm old TEAM --revoke -f")
    push_account(server)
    assert _refused(f"rtt {server} --creds old.creds")


def test_removed_user_can_be_revoked_by_its_public_key(server: str) -> None:
    go("auth user add gone TEAM --credential gone.creds")
    key = go("auth user info gone TEAM").json()["sub"]
    go("auth user rm gone TEAM -f")
    go(f"rtt {server} --creds gone.creds")
    refused(f"auth user rm {key} TEAM --revoke", CommandError, key, "-f")
    go(f"auth user rm {key} TEAM --revoke -f")
    push_account(server)
    assert _refused(f"rtt {server} --creds gone.creds")


def _refused(line: str) -> bool:
    try:
        go(line)
    except ClientError as error:
        return isinstance(error, LoginRefused) or "authorization violation" in error.what.lower()
    return False


def test_imported_subject_crosses_accounts(server: str) -> None:
    go("auth account exports add weather 'weather.>' TEAM --description 'what it is like'")
    go("auth account imports add w 'weather.>' OTHER --local 'w.>'")
    push_account(server)
    push_account(server, "OTHER")
    for name, account in (("a", "TEAM"), ("b", "OTHER")):
        go(f"auth user add {name} {account} --credential {name}.creds")
    heard = go(f"sub 'w.>' --count 1 {server} --creds b.creds")
    go(f"pub weather.rome sunny {server} --creds a.creds")
    heard.wait(count=1)
    assert (heard.messages[0].subject, heard.messages[0].text) == ("w.rome", "sunny")
    assert go("auth account imports ls OTHER").rows == [["w", "stream", "TEAM", "w.>", "weather.>"]]


def test_pushed_limits_and_mappings_reach_the_server(server: str, snapshot) -> None:
    go("auth account edit TEAM --connections 7 --js-streams 3 --tags Blue")
    go("auth account mappings add TEAM old.name new.name")
    assert go(f"auth account query TEAM {server} --creds admin.creds").notes == snapshot
    push_account(server)
    assert not go(f"auth account query TEAM team.jwt {server} --creds admin.creds").notes
    said = claims.read(Path("team.jwt").read_text())["nats"]
    assert (said["limits"]["conn"], said["limits"]["streams"], said["tags"]) == (7, 3, ["blue"])
    assert said["limits"]["subs"] == -1
    go("auth user add m TEAM --credential m.creds")
    heard = go(f"sub new.name --count 1 {server} --creds m.creds")
    go(f"pub old.name x {server} --creds m.creds")
    heard.wait(count=1)


def test_operator_backup_and_restore_round_trip(home: Path) -> None:
    go("auth operator add HOME --tags x")
    go("auth account add ONE --operator HOME")
    go("auth user add joe ONE --operator HOME")
    go("auth nkey gen curve --output me.xk")
    go("auth operator backup HOME plain.json")
    go("auth operator backup HOME sealed.txt --key me.xk")
    assert "SO" not in Path("sealed.txt").read_text()[:4]
    stored = home / "nats" / "nsc" / "stores" / "HOME"
    token = (stored / "accounts" / "ONE" / "users" / "joe.jwt").read_text()
    for file, key in (("plain.json", ""), ("sealed.txt", "--key me.xk")):
        stored.rename(home / f"gone{len(key)}")
        if key:
            refused(f"auth operator restore HOME {file}", CommandError, file, "--key")
        go(f"auth operator restore HOME {file} {key}")
        assert (stored / "accounts" / "ONE" / "users" / "joe.jwt").read_text() == token
    assert go("auth user ls ONE --operator HOME --names").facts == ["joe"]
    refused("auth account ls", CommandError, "HOME", "LAB", "auth operator select")
    go("auth operator select LAB")
    assert "TEAM" in go("auth account ls --names").facts


def test_seeds_are_not_shown_and_files_are_private(home: Path) -> None:
    shown = [
        go(line) for line in ("auth nkey gen user", "auth operator info LAB", "auth user add z TEAM --json")
    ]
    assert not any(re.search(r"\bS[OAUX][A-Z2-7]{56}\b", repr(one)) for one in shown)
    files = [path for path in home.rglob("*") if path.suffix in (".nk", ".jwt", ".creds", ".xk")]
    assert len(files) > 20
    assert {read_mode(path) & 0o077 for path in files} == {0}


@pytest.mark.parametrize("kind", keys.KINDS)
def test_keys_sign_or_seal_by_kind(kind: str) -> None:
    seed = keys.generate_seed(kind)
    assert keys.kind_of(seed) == keys.kind_of(keys.public_key(seed)) == kind
    if kind == "curve":
        other = keys.generate_seed("curve")
        sealed = keys.seal(seed, b"hello", keys.public_key(other))
        assert keys.unseal(other, sealed, keys.public_key(seed)) == b"hello"
        with pytest.raises(CommandError):
            keys.unseal(other, sealed, keys.public_key(other))
    else:
        signature = keys.sign(seed, b"hello")
        assert keys.verify(keys.public_key(seed), b"hello", signature)
        assert not keys.verify(keys.public_key(seed), b"hallo", signature)


def test_nkey_verify_detects_a_changed_file(home: Path, snapshot) -> None:
    Path("order.txt").write_text("7 hats")
    go("auth nkey gen account --output a.nk")
    Path("order.sig").write_text(repr(go("auth nkey sign order.txt a.nk")))
    assert repr(go("auth nkey verify order.txt order.sig a.nk")) == "Verified OK"
    Path("order.txt").write_text("8 hats")
    assert refused("auth nkey verify order.txt order.sig a.nk", CommandError, "order.txt") == snapshot


def test_a_changed_token_is_refused(home: Path, snapshot) -> None:
    path = Operator.all()[0].path
    head, body, signature = path.read_text().split(".")
    with pytest.raises(CommandError) as caught:
        claims.read(f"{head}.{body[:-2]}AA.{signature}")
    assert stable(caught.value) == snapshot


def test_server_passwd_hashes_and_validates(snapshot) -> None:
    hashed = repr(go("server passwd -p 's3cret-s3cret' --cost 4"))
    assert re.fullmatch(r"\$2a\$04\$.{53}", hashed)
    generated = repr(go("server passwd --generate --cost 4")).splitlines()
    assert bcrypt.checkpw(*(line.split()[-1].encode() for line in generated))
    table = {"-p short": "5 10", "": "--pass --generate", f"-p {'é' * 37}": "72"}
    assert all_refused(CommandError, table, "server passwd {}") == snapshot


def test_invalid_auth_commands_are_refused(snapshot) -> None:
    table = {
        "operator add LAB": "LAB",
        "operator info NIX": "NIX",
        "account add TEAM --operator LAB": "TEAM",
        "account add ../x --operator LAB": "../x",
        "user add u NIX --operator LAB": "LAB NIX",
        "user add u OTHER --operator LAB --key nix": "OTHER nix",
        "user rm nobody OTHER --operator LAB": "OTHER nobody",
        "account mappings add TEAM a b 101 --operator LAB": "101 100",
        "operator import nix.jwt": "nix.jwt",
        "nkey show srv.txt": "srv.txt",
    }
    texts = all_refused(CommandError, table, "auth {}")
    # The hints list what other tests of this file have added.
    assert {command: text.splitlines()[0] for command, text in texts.items()} == snapshot


@pytest.mark.slow
def test_push_without_operator_mode_suggests_auth_jwt(home: Path) -> None:
    parse("natslab up").run()
    try:
        refused("auth account push TEAM --operator LAB", CommandError, "--auth jwt")
    finally:
        parse("natslab down").run()


def test_a_push_that_a_server_refuses_fails(server: str) -> None:
    go("auth account add INVALID --operator LAB")
    account = find_operator("LAB").account("INVALID")
    account.nats["cluster_traffic"] = "nonsense"
    account.path.write_text(claims.sign(account.claims, store.load_seed(account.issuer())))
    result = go(f"auth account push INVALID --operator LAB --show {server} --creds admin.creds")
    assert result.exit_status == 1 and result.rows[0][1] != "updated"
    assert result.notes == [account.token]
    error = refusal(f"auth account push TEAM --operator LAB {server} --user nobody --password x")
    assert isinstance(error, ClientError) and "--auth jwt" not in error.hint
