"""The nsc commands of lesson 33 and of the error catalogue work, and nsc and natslab share their stores."""

import base64
import json
import os
import re
import shlex
import subprocess
import time
from pathlib import Path

import pytest

from natslab import Lab
from natslab.auth import keys
from natslab.auth.claims import sign
from natslab.auth.store import Operator, load_seed
from natslab.errors import ClientError, CommandError
from natslab.servers.process.ports import free_port
from tests.kit.checkout import ROOT
from tests.kit.standalone import Standalone
from tests.kit.streams import go
from tests.kit.waiting import TIMEOUT
from tests.plugins.missing_programs import require
from tests.real_cli.setting import decode_jwt, home_variables
from tests.real_tools.lessons import find_commented, find_quoted

pytestmark = pytest.mark.soak
TABLE = "33-43"


@pytest.fixture(autouse=True)
def home(tmp_path, monkeypatch):
    for name, value in home_variables(tmp_path).items():
        monkeypatch.setenv(name, value)
    monkeypatch.chdir(tmp_path)


def nsc(line, succeeds=True):
    """Run a line that begins with "nsc", and return its output."""
    command = [require("nsc"), *shlex.split(line)[1:]]
    result = subprocess.run(command, input="", capture_output=True, encoding="utf-8", timeout=TIMEOUT)
    output = result.stdout + result.stderr
    assert (result.returncode == 0) == succeeds, f"{line}: {output}"
    return output


def is_accepted(credentials, subject="hello", server=""):
    """Return whether a user may log in and publish. Raises ClientError for any other failure."""
    try:
        go(f"pub {subject} hi --creds {shlex.quote(credentials)} {server and f'--server {server}'}")
    except ClientError as error:
        if re.search("(?i)authorization violation|publish to", error.what):
            return False
        raise
    return True


def read_claims(path):
    return decode_jwt(Path(path).read_text())


def start_server(port):
    """Return a server with the configuration that nsc has written."""
    return Standalone(Path.cwd(), "include server.conf", port)


def create_till(port):
    """Run the lesson's table up to the first credentials, without its push. Return the lines left out."""
    lines = [line.replace("localhost:4222", f"127.0.0.1:{port}") for line in find_quoted(TABLE, "nsc")]
    end = next(number for number, line in enumerate(lines, 1) if "till.creds" in line)
    (push,) = (line for line in lines[:end] if " push " in line)
    for line in lines[:end]:
        if line != push:
            nsc(line)
    return push, lines[end - 1], *lines[end:]


def test_table_of_the_lesson_creates_restricts_and_revokes_a_user():
    port = free_port()
    push, generate_credentials, restrict, revoke = create_till(port)
    with start_server(port) as server:
        assert not is_accepted("till.creds", server=server.address)
        nsc(push)
        assert is_accepted("till.creds", server=server.address)
        assert Operator.all()[0].account("SHOP").nats["limits"]["conn"] == 100

        Path("till.creds").rename("unrestricted.creds")
        nsc(restrict)
        nsc(generate_credentials)
        assert read_claims("till.creds")["nats"]["times"] == [{"start": "08:00:00", "end": "18:00:00"}]

        nsc(revoke)
        assert is_accepted("unrestricted.creds", server=server.address)
        nsc(push)
        assert not is_accepted("unrestricted.creds", server=server.address)


def test_comments_of_the_lesson_work_on_the_store_of_a_lab(tmp_path):
    def run_cell(identifier, **placeholders):
        lines = find_commented(identifier, "nsc")
        assert lines
        for line in lines:
            output = nsc(" ".join(placeholders.get(word, word) for word in line.split(" ")))
            if "--sk generate" in line:
                (placeholders["KEY"],) = re.findall(r"\bA[A-Z2-7]{55}\b", output)

    def add_user(name):
        go(f"auth user add {name} SHOP --credential {name}.creds")
        assert is_accepted(f"{name}.creds")

    with Lab.up(auth="jwt", store=tmp_path / "store") as lab:
        default_folder = Path(os.environ["XDG_DATA_HOME"], "nats", "nsc")
        assert not default_folder.exists()
        default_folder.parent.mkdir(parents=True)
        default_folder.symlink_to(tmp_path / "store" / ".natslab.nsc")
        nsc(f"nsc edit operator --account-jwt-server-url {lab.url}")

        run_cell("33-04")
        assert not is_accepted("till.creds")
        run_cell("33-09")
        assert is_accepted("till.creds")

        run_cell("33-16")
        run_cell("33-09")
        go("auth user credential fridge.creds fridge SHOP")
        assert is_accepted("fridge.creds", "telemetry.fridge.celsius")
        assert not is_accepted("fridge.creds", "telemetry.oven.celsius")

        add_user("temp")
        add_user("web")
        run_cell("33-26")
        run_cell("33-29")
        run_cell("33-09")
        assert is_accepted("temp.creds") and not is_accepted("web.creds")
        run_cell("33-31c", PUBLIC_KEY=read_claims("temp.creds")["sub"])
        run_cell("33-09")
        assert not is_accepted("temp.creds")

        go("auth user add guest SHOP")
        started = int(time.time())
        run_cell("33-34")
        assert started <= read_claims("guest.creds")["exp"] - 60 <= time.time()

        run_cell("33-37")
        go("auth user credential till-new.creds till SHOP")
        assert is_accepted("till.creds") and not is_accepted("till-new.creds")


def test_nsc_continues_in_a_store_that_natslab_created():
    port = free_port()
    go("auth operator add ACME")
    go("auth account add TEAM --jetstream")
    go("auth user add joe TEAM")
    nsc("nsc validate -A")
    nsc("nsc add user ann -a TEAM")
    nsc("nsc generate config --nats-resolver --config-file server.conf")
    with start_server(port) as server:
        nsc(f"nsc push -A -u nats://{server.address}")
        for user in "joe", "ann":
            nsc(f"nsc generate creds -a TEAM -n {user} -o {user}.creds")
            assert is_accepted(f"{user}.creds", server=server.address)


@pytest.mark.parametrize("moved_by", ["nothing", "nsc.json and NKEYS_PATH", "query"])
def test_nsc_url_finds_the_user_that_nsc_created(moved_by, tmp_path, monkeypatch):
    port, url = free_port(), "nsc://ACME/SHOP/till"
    if moved_by != "nothing":
        monkeypatch.setenv("NKEYS_PATH", str(tmp_path / "keys"))
        (tmp_path / "stores").mkdir()
        nsc(f"nsc env --store {tmp_path / 'stores'}")
    push, *_ = create_till(port)
    nsc(f"nsc edit operator --service-url nats://127.0.0.1:{port}")
    with start_server(port) as server:
        nsc(push)
        if moved_by == "query":
            monkeypatch.delenv("NKEYS_PATH")
            monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "empty"))
            url += f"?store={tmp_path / 'stores'}&keystore={tmp_path / 'keys'}"
        profile = json.loads(nsc(f"nsc generate profile '{url}'"))
        assert profile["operator"]["service"] == [f"nats://{server.address}"]
        assert is_accepted(url, server=server.address)
        context = Path(os.environ["XDG_CONFIG_HOME"], "nats", "context", "old.json")
        context.parent.mkdir(parents=True)
        context.write_text(json.dumps({"nsc": url}))
        go("pub hello hi --context old")


def downgrade(entity):
    """Store an account or user as a version 1 JWT, whose signature covers only the payload."""

    def encode(data):
        return base64.urlsafe_b64encode(data).decode().rstrip("=")

    claims = read_claims(entity.path)
    claims["type"] = claims["nats"].pop("type")
    del claims["nats"]["version"]
    header, payload = (
        encode(json.dumps(part).encode()) for part in ({"typ": "jwt", "alg": "ed25519"}, claims)
    )
    signature = encode(keys.sign(load_seed(claims["iss"]), payload.encode()))
    entity.path.write_text(f"{header}.{payload}.{signature}")


def test_version_1_account_and_user_are_converted_by_an_edit_and_not_by_the_upgrade():
    for line in "add operator ACME", "add account SHOP", "add user till":
        nsc(f"nsc {line}")
    account = Operator.all()[0].account("SHOP")
    downgrade(account.user("till"))
    downgrade(account)
    nsc("nsc upgrade-jwt")
    for kind, name in ("account", "SHOP"), ("user", "till"):
        with pytest.raises(CommandError, match="version 1"):
            go(f"auth {kind} info {name}")
        nsc(f"nsc edit {kind} {name} --tag v2")
        go(f"auth {kind} info {name}")


def test_remedies_of_the_error_catalogue_work():
    catalogue = (ROOT / "natslab" / "explain" / "entries" / "server.toml").read_text(encoding="utf-8")

    def remedy(line):
        assert line in catalogue
        return line

    port = free_port()
    for line in "add operator ACME", "add account SYS", "add user sys", "add account SHOP", "add user till":
        nsc(f"nsc {line}")
    nsc(remedy("nsc edit operator --system-account SYS"))
    nsc(f"nsc edit operator --account-jwt-server-url nats://127.0.0.1:{port}")
    Path("server.conf").write_text(nsc(remedy("nsc generate config --nats-resolver")))
    with start_server(port) as server:
        nsc(remedy("nsc push -A"))
        assert is_accepted("nsc://ACME/SHOP/till", server=server.address)

    validate = remedy("nsc validate -A")
    assert "expired" not in nsc(validate)
    nsc("nsc edit account SHOP --expiry 2020-01-01")
    assert "expired" in nsc(validate, succeeds=False)

    assert "activation" not in nsc(validate, succeeds=False)
    account = Operator.all()[0].account("SHOP")
    invalid = {"subject": "a", "type": "stream", "account": account.subject, "token": "none"}
    account.nats["imports"] = [invalid]
    account.path.write_text(sign(account.claims, load_seed(account.issuer())))
    assert "activation" in nsc(validate, succeeds=False)
