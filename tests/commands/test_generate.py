"""Configurations that natslab writes for other servers: a real server reads names and paths unchanged."""

from __future__ import annotations

import json
import shlex
import subprocess
from pathlib import Path

import pytest

from natslab.commands.auth.common import find_operator
from natslab.commands.run import parse
from natslab.servers.config import syntax
from natslab.servers.process import binary
from natslab.tape.permissions import Permissions, Rules
from tests.kit.external_nats import until

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def empty_store(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    for variable in ("XDG_CONFIG_HOME", "XDG_DATA_HOME"):
        monkeypatch.setenv(variable, str(tmp_path / variable))
    monkeypatch.chdir(tmp_path)


def generate_and_start(name: str) -> None:
    """Generate a configuration, and run the suggested command until its server is ready."""
    output = str(parse(f"nats server generate {shlex.quote(name)}").run())
    _, *arguments = shlex.split(output[output.index("nats-server -c") :])
    log = Path("server.log")
    with subprocess.Popen([binary.find(), *arguments, "-p", "-1", "-l", log]) as server:
        try:
            until(lambda: server.poll() is not None or (log.exists() and b"is ready" in log.read_bytes()))
            assert server.poll() is None
        finally:
            server.kill()


@pytest.mark.parametrize("name", ["my server", "a\"b'c", "$HOME \\n", "}, debug: true #", "Größe ☃", "1k"])
def test_any_folder_name_gives_a_server_that_starts(name: str) -> None:
    parse("nats auth operator add ACME").run()
    generate_and_start(name)
    assert sorted(path.name for path in Path(name).iterdir()) == ["accounts", "jetstream", "server.conf"]


def test_an_operator_without_a_system_account() -> None:
    parse("nats auth operator add ACME").run()
    operator = find_operator("ACME")
    del operator.nats["system_account"]
    operator.save()
    generate_and_start("srv")
    assert "system_account" not in syntax.load(Path("srv/server.conf")).settings


def test_suggested_permissions_are_valid_configuration() -> None:
    subjects = ('a"b', "c\\d", "e\x01\x08", "$JS.é")
    file = Path("users.conf")
    user = f"{{user: u, {Permissions(Rules(allow=subjects)).config()}}}"
    file.write_text(f"authorization {{ users: [{user}] }}", encoding="utf-8")
    subprocess.run([binary.find(), "-t", "-c", file], check=True)
    assert json.dumps(subjects) in json.dumps(syntax.load(file).settings)
