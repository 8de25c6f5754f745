"""URLs, contexts and variables of the nats CLI, tried on servers that check what they receive."""

from __future__ import annotations

import base64
import json
import random
import socket
from pathlib import Path
from urllib.parse import quote

import nats.errors
import pytest
import trustme
from cryptography.hazmat.primitives import serialization

import natslab
from natslab.auth import keys
from natslab.auth.store import Operator
from natslab.cli import nats_command
from natslab.clients.address import parse_addresses, without_credentials
from natslab.clients.connection import BaseClient
from natslab.commands.run import parse
from natslab.errors import ClientError
from natslab.loop import run
from natslab.runtime.session import current_session
from natslab.servers.config.trust import Trust
from natslab.servers.process.ports import free_port
from tests.commands.test_socks import proxy  # noqa: F401
from tests.kit.external_nats import quiet, until
from tests.kit.ports import closed_port
from tests.kit.standalone import Standalone
from tests.kit.streams import go, refusal
from tests.kit.waiting import wait_until
from tests.kit.wording import mentions, stable

PASSWORD = "p@ss/w:rd,%41"
SEED = keys.generate_seed("user")
USERS = f"""authorization {{users: [{{user: ann, password: "{PASSWORD}"}}, {{user: bob, password: pw}},
    {{user: guest}}, {{nkey: {keys.public_key(SEED)}}}]}}"""


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for variable in ("HOME", "USERPROFILE", "XDG_CONFIG_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("sys.stdin", None)
    Path("user.nk").write_text(SEED)
    yield
    go("natslab detach")


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with Standalone(tmp_path_factory.mktemp("users"), USERS) as running:
        yield running


@pytest.fixture
def tls(tmp_path):
    """The tls block of a server; its CA is in ca.pem."""
    authority = trustme.CA()
    authority.cert_pem.write_to_path("ca.pem")
    authority.issue_cert("127.0.0.1").private_key_and_cert_chain_pem.write_to_path("server.pem")
    return f'tls {{cert_file: "{tmp_path}/server.pem", key_file: "{tmp_path}/server.pem", timeout: 20}}'


@pytest.fixture
def refusing_address():
    with closed_port() as port:
        yield f"127.0.0.1:{port}"


def write_context(name="shop", **fields):
    path = Path("nats/context", f"{name}.json")
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(json.dumps(fields))


def user_seen(flags):
    """The user that the server has authenticated."""
    return json.loads(go(f"request '$SYS.REQ.USER.INFO' '' {flags}").data)["data"]["user"]


@pytest.mark.parametrize(
    ("urls", "expected"),
    [
        ("host", ["nats://host:4222"]),
        (" NATS://host: ,, other:1/ ", ["nats://host:4222", "nats://other:1"]),
        (":4333", ["nats://127.0.0.1:4333"]),
        ("tok@[::1],tcp://[fe80::1%25eth0]:5", ["nats://[::1]:4222", "nats://[fe80::1%eth0]:5"]),
        ("nats://a,tls://b,c", ["tls://a:4222", "tls://b:4222", "tls://c:4222"]),
        ("ws://a/nats,b,wss://c", ["wss://a:80/nats", "wss://b:80", "wss://c:443"]),
    ],
)
def test_url_forms(urls, expected):
    assert [address.url for address in parse_addresses(urls)] == expected


@pytest.mark.parametrize("urls", [",", "nats://", "a:99999", "::1", "ssl://a", "ws://a,nats://b", "a b"])
def test_malformed_urls_are_refused(urls):
    with pytest.raises(ClientError):
        parse_addresses(urls)


def test_passwords_survive_encoding_and_never_show():
    rng = random.Random(1)
    for _ in range(1000):
        password = "QQ" + "".join(rng.choices("@:/?#,%[] 1é", k=rng.randrange(5))) + "ZZ"
        (address,) = parse_addresses(f"nats://ann:{quote(password, safe='')}@host")
        assert (address.userinfo, address.host) == (("ann", password), "host")
        raw = f"nats://ann:{password}@host"
        shown = without_credentials(raw)
        try:
            shown += repr(parse_addresses(raw))
        except ClientError as error:
            shown += str(error)
        assert "QQ" not in shown and "ZZ" not in shown, raw


@pytest.mark.parametrize(
    ("context", "variables", "flags", "user"),
    [
        ({}, {}, f"-s ann:{quote(PASSWORD, safe='')}@ADDRESS", "ann"),
        ({}, {}, "-s bob:pw@ADDRESS --user ann --password wrong", "bob"),
        ({"user": "ann"}, {"NATS_PASSWORD": PASSWORD}, "", "ann"),
        ({"user": "bob"}, {}, "--password pw", "bob"),
        ({"user": "bob", "password": "pw"}, {}, "--user bob", "bob"),
        ({"user": "bob", "password": "pw"}, {}, "--token extra", "bob"),
        ({"user": "bob", "password": "pw"}, {}, "--nkey user.nk", "NKEY"),
        ({"user": "bob", "password": "pw", "nkey": "user.nk", "creds": "gone"}, {}, "", "bob"),
        ({"user": "guest"}, {}, "", "guest"),
        ({"USER": "bob", "Password": "ENV://SECRET", "token": None}, {"SECRET": "pw\n"}, "", "bob"),
        ({"user": "bob", "password": "data:text/plain;base64,cHc="}, {}, "", "bob"),
        ({"nkey": "~/user.nk"}, {}, "", "NKEY"),
        ({"nkey": "file://${HOME}/$NAME.nk"}, {"NAME": "user"}, "", "NKEY"),
        ({}, {"NATS_NKEY": "env://KEY", "KEY": SEED}, "", "NKEY"),
        pytest.param(  # the seed is random, and all workers have to collect the same ids
            {}, {}, f"--nkey 'data:;base64,{base64.b64encode(SEED.encode()).decode()}'", "NKEY", id="data-url"
        ),
    ],
)
def test_precedence_and_locations(server, monkeypatch, capsys, context, variables, flags, user):
    write_context(url=server.address, **context)
    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    flags, user = flags.replace("ADDRESS", server.address), user.replace("NKEY", keys.public_key(SEED))
    assert user_seen(f"--context shop {flags}") == user
    monkeypatch.setenv("NATS_CONTEXT", "nats/context/shop.json")
    assert (
        nats_command.run_words(
            ["request", "$SYS.REQ.USER.INFO", "", "--raw", *flags.replace("'", "").split()]
        )
        == 0
    )
    assert json.loads(capsys.readouterr().out)["data"]["user"] == user


@pytest.mark.parametrize("flags", ["--user ann --password env://SECRET", "--nkey user.nk"])
@pytest.mark.parametrize("default", ["context", "NATS_URL", "NATS_USER"])
def test_typed_credentials_replace_inherited_ones(server, monkeypatch, capsys, default, flags):
    write_context(url=f"bob:pw@{server.address}")
    variables = {
        "context": {"NATS_CONTEXT": "shop"},
        "NATS_URL": {"NATS_URL": f"bob:pw@{server.address}"},
        "NATS_USER": {"NATS_URL": server.address, "NATS_USER": "bob", "NATS_PASSWORD": "pw"},
    }[default]
    for name, value in {**variables, "SECRET": PASSWORD}.items():
        monkeypatch.setenv(name, value)
    expected = {"user": "ann"} if "ann" in flags else {"nkey": keys.public_key(SEED)}
    assert nats_command.run_words(["request", "$SYS.REQ.USER.INFO", "", "--raw", *flags.split()]) == 0
    assert json.loads(capsys.readouterr().out)["data"]["user"] in expected.values()
    go(f"natslab attach {flags}")
    assert current_session().attached.survey.observers[0].client.identity == expected


def test_a_user_replaces_the_one_in_the_url_of_the_lab(lab):
    login = lab.fleet.login("sys")
    assert user_seen(f"-s {lab.url}") == "app"
    assert user_seen(f"-s {lab.url} --user sys --password {login['password']}") == "sys"


@pytest.mark.slow
def test_variables_apply_only_to_their_server_and_user(tmp_path, monkeypatch):
    with Standalone(tmp_path, 'trace: true\nauthorization {token: "t"}') as other:
        write_context("open", url=other.address)
        write_context("named", url=other.address, user="ann")
        monkeypatch.setenv("NATS_USER", "bob")
        monkeypatch.setenv("NATS_PASSWORD", "pw")
        assert go("context validate --connect").exit_status == 1
        refusal("rtt --context named")
        monkeypatch.setenv("NATS_URL", f"localhost:{other.port + 1}")  # a named context never dials it
        refusal("rtt --context open")
        refusal("natslab attach open")
        assert other.log.count("[CONNECT") == 5 and '"pass"' not in other.log
        monkeypatch.setenv("NATS_URL", f"nats://{other.address}")
        refusal("rtt --context open")
        assert '"pass"' in other.log


@pytest.mark.slow
def test_attach_and_bench_read_the_same_credentials(server, refusing_address, monkeypatch):
    write_context(url=f"{refusing_address},{server.address}", user="ann")
    monkeypatch.setenv("NATS_PASSWORD", PASSWORD)
    go("bench pub a --msgs 5 --context shop")
    go(f"bench pub a --msgs 5 -s ann:{quote(PASSWORD, safe='')}@{server.address} --user bob --password x")
    go(f"bench pub a --msgs 5 -s {server.address} --nkey file://user.nk")
    with natslab.attach("nats/context/shop.json") as attached:
        assert attached.survey.observers[0].client.identity == {"user": "ann"}


@pytest.mark.slow
def test_token_in_a_url(tmp_path):
    with Standalone(tmp_path, 'authorization {token: "a/b"}') as server:
        go(f"pub a b -s a%2Fb@{server.address}")
        go(f"pub a b -s {server.address} --user a/b")
        assert "lab" not in refusal(f"pub a b -s other@{server.address}").hint


def test_an_overridden_flag_is_reported(server):
    assert "--nkey" in repr(go(f"pub a b -s bob:pw@{server.address} --nkey user.nk"))
    assert "--nkey" in repr(go(f"natslab attach bob:pw@{server.address} --nkey user.nk"))
    for command in ("rtt -s", "natslab attach"):
        assert "--nkey" in refusal(f"{command} bob:wrong@{server.address} --nkey user.nk").hint


@pytest.mark.parametrize(
    "flags",
    [
        "-s SECRET@host",
        "--server=a:1,ann.b:SECRET@host",
        "-s 'nats://ann:x SECRET/y@host'",
        "--socks-proxy ann:SECRET@host",
        "--nkey SECRET",
        "--creds 'data:;base64,SECRET'",
    ],
)
def test_the_recorded_command_has_no_credentials(flags):
    line = parse(f"pub a ann@example.org {flags.replace('SECRET', SEED)} --count 2").line
    assert SEED not in line and line.startswith("nats pub a ann@example.org -") and line.endswith("--count 2")


def test_a_token_in_the_target_of_attach_is_not_recorded():
    assert "s3cret" not in parse("natslab attach s3cret@127.0.0.1:4222").line
    assert parse("pub metrics ann@example.org").line.endswith("ann@example.org")


def test_misplaced_secrets_are_not_printed(server, snapshot):
    assert SEED not in repr(go(f"context add shop -s {server.address} --nkey {SEED}"))
    error = refusal(f"rtt -s {server.address} --socks-proxy socks5://127.0.0.1:{server.port}/s3cret@host")
    assert "s3cret" not in str(error) and stable(error) == snapshot


def test_a_saved_path_keeps_its_variable(server, monkeypatch):
    Path("$SYS.nk").write_text(SEED)
    go(f"context add variable -s {server.address} --nkey '$HOME/user.nk'")
    go(f"context add literal -s {server.address} --nkey '$SYS.nk'")
    monkeypatch.chdir("nats")
    assert user_seen("--context variable") == user_seen("--context literal") == keys.public_key(SEED)


@pytest.mark.parametrize(
    ("fields", "named"),
    [
        ({"creds": "op://vault/item"}, "op://"),
        ({"nsc": "ACME/TEAM/joe"}, "nsc://ACME"),
        ({"windows_cert_store": "user"}, "Windows"),
        ({"ca": "$NOT_SET_ANYWHERE"}, "NOT_SET_ANYWHERE"),
        ({"ca": "env://HOME"}, "env:"),
        ({"token": "env://NOT_SET_ANYWHERE"}, "NOT_SET_ANYWHERE"),
        ({"nkey": "data:;base64,?"}, "--nkey is invalid"),
        (
            {"nkey": f"data:;base64,{base64.b64encode(keys.generate_seed('account').encode()).decode()}"},
            "account",
        ),
        ({"tls_first": "false"}, "tls_first"),
        ({"user_seed": SEED}, "--jwt"),
    ],
)
def test_unusable_contexts_are_refused_by_name(server, fields, named):
    write_context(url=server.address, **fields)
    assert named in refusal("rtt --context shop").what
    assert named in go("context validate shop").rows[0][1]


def test_damaged_context_does_not_affect_others(server):
    write_context(url=f"bob:pw@{server.address}")
    write_context("deep")
    go("context select deep")
    Path("nats/context/deep.json").write_text("[" * 100_000)
    listed = go("context ls")
    assert [row[0] for row in listed.rows] == ["shop"] and mentions(listed.notes[0], "deep.json")
    assert nats_command.run_words(["auth", "operator", "ls"]) == 0
    assert (
        nats_command.run_words(
            ["--context", "deep", "--no-context", "rtt", "1", "-s", f"bob:pw@{server.address}"]
        )
        == 0
    )
    go("context rm deep -f")
    assert not Path("nats/context/deep.json").exists()


@pytest.mark.slow
def test_jwt_forms_and_nsc_contexts(tmp_path, monkeypatch):
    port = free_port()
    go(f"auth operator add ACME --service nats://127.0.0.1:{port}")
    go("auth account add TEAM --bearer")
    joe = go("auth user add joe TEAM --bearer --credential joe.creds").facts["sub"]
    operator = Operator.all()[0]
    accounts = {account.subject: account.token for account in operator.accounts()}
    trust = Trust(operator.token, operator.nats["system_account"], accounts).to_lines(tmp_path / "jwt", "2m")
    with Standalone(tmp_path, "\n".join(trust), port) as server:
        token = operator.account("TEAM").user("joe").token
        for flags in (f"--jwt {token}", "--jwt file://joe.creds --seed file://joe.creds"):
            assert user_seen(f"-s {server.address} {flags}") == joe
            go(f"bench pub a --msgs 5 -s {server.address} {flags}")
        assert user_seen(f"-s someone:else@{server.address} --creds joe.creds") == "someone"  # both are sent
        write_context(nsc="nsc://acme/team/JOE")  # the address is the operator's service URL
        assert user_seen("--context shop") == joe
        Path("nats/nsc/keys").rename("keystore")
        Path("nats/nsc/stores").rename("elsewhere")
        Path("nats/nsc/nsc.json").write_text(json.dumps({"store_root": str(tmp_path / "elsewhere")}))
        monkeypatch.setenv("NKEYS_PATH", "~/keystore")
        assert user_seen(f"-s {server.address} --creds nsc://ACME/TEAM/joe") == joe


@pytest.mark.slow
@pytest.mark.parametrize("command", ["pub a b -s", "bench pub a --msgs 5 -s", "natslab attach"])
def test_requested_tls_never_falls_back_to_plain_text(tmp_path, tls, refusing_address, command):
    with Standalone(tmp_path, "trace: true") as plain:
        for target in (
            f"tls://{plain.address}",
            f"tls://{refusing_address},nats://{plain.address}",
            f"nats://{plain.address} --tlsca ca.pem",
            f"nats://{plain.address} --tlsfirst",
        ):
            assert "TLS" in refusal(f"{command} {target}").what
        assert "CONNECT" not in plain.log


@pytest.mark.slow
def test_a_reconnect_does_not_drop_tls(tmp_path, tls, monkeypatch):
    monkeypatch.setenv("SSL_CERT_FILE", str(tmp_path / "ca.pem"))
    with Standalone(tmp_path, tls) as secure:
        client = natslab.attach(f"nats://{secure.address}").survey.observers[0].client
    client.options["reconnect_time_wait"] = 0.05
    with Standalone(tmp_path, "trace: true\ndebug: true", secure.port) as plain:
        until(
            lambda: (
                "Client connection closed" in plain.log or (client.is_connected and "CONNECT" in plain.log)
            )
        )
        assert "CONNECT" not in plain.log


@pytest.mark.slow
def test_a_reconnect_goes_through_the_proxy(tmp_path, proxy):  # noqa: F811
    socks, port = proxy
    with Standalone(tmp_path) as first:
        attached = natslab.attach(f"inside:{first.port}", socks_proxy=f"127.0.0.1:{port}")
    client = attached.survey.observers[0].client
    client.options["reconnect_time_wait"] = 0.05
    until(lambda: not client.is_connected)
    with Standalone(tmp_path, port=first.port):
        until(lambda: client.is_connected)
        attached.detach()  # or it would reconnect while the proxy closes
    assert len(socks.asked) > 1 and set(socks.asked) == {("inside", first.port)}


def test_an_encrypted_key_is_named(server, tls):
    key = serialization.load_pem_private_key(Path("server.pem").read_bytes(), None)
    encryption = serialization.BestAvailableEncryption(b"sesame")
    pem = key.private_bytes(serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, encryption)
    Path("key.pem").write_bytes(pem)
    assert "encrypted" in refusal(f"rtt -s {server.address} --tlscert server.pem --tlskey key.pem").what


@pytest.mark.slow
@pytest.mark.parametrize("limited", ["server", "server with TLS", "account"])
def test_a_connection_limit_is_not_blamed_on_the_login(tmp_path, tls, limited):
    config = {
        "server": "max_connections: 1",
        "server with TLS": f"max_connections: 1\n{tls}\ndebug: true",
        "account": "accounts {A {users: [{user: a, password: b}], limits {max_connections: 1}}}",
    }[limited]
    flags = "--tlsca ca.pem" if "TLS" in limited else ""
    with (
        Standalone(tmp_path, config) as server,
        socket.create_connection(("127.0.0.1", server.port)) as held,
        held.makefile("rb") as lines,
    ):
        lines.readline()
        if "TLS" in limited:  # the server sends INFO before it counts the connection
            wait_until(lambda: "Starting TLS client connection handshake" in server.log)
        else:
            held.sendall(b'CONNECT {"user":"a","pass":"b"}\r\n')
            lines.readline()
        for command in ("pub a b -s", "natslab doctor --wait 0s", "bench pub a --msgs 5 -s") * 3:
            error = refusal(f"{command} a:b@{server.address} {flags}")
            assert "connections exceeded" in error.what and "login" not in str(error), command
            assert ("account" in error.what) == (limited == "account")


@pytest.mark.slow
def test_a_refusal_is_read_even_if_a_write_fails_first(tmp_path):
    async def attempt(address):
        client = BaseClient()
        with pytest.raises((OSError, nats.errors.Error)):
            await client.connect(address, allow_reconnect=False, error_cb=quiet)
        await client.close()
        return client.refusal and client.refusal.reason

    with (
        Standalone(tmp_path, "max_connections: 1") as server,
        socket.create_connection(("127.0.0.1", server.port)) as held,
        held.makefile("rb") as lines,
    ):
        held.sendall(b"CONNECT {}\r\nPING\r\n")
        assert b"PONG\r\n" in lines
        assert {run(attempt(server.address)) for _ in range(30)} == {"connection limit"}
