"""The name of a file is never looked up as a host."""

import socket

import pytest

from natslab.clients.address import parse_addresses
from natslab.commands.lab.attach import _target_flag
from natslab.errors import ClientError
from tests.kit.external_nats import go
from tests.kit.systems import posix_only


@pytest.fixture(autouse=True)
def files(tmp_path, monkeypatch):
    """Work among files and folders with host-like names, and intercept name resolution."""
    lookups = []

    def refuse(host, *args, **kwargs):
        lookups.append(host)
        raise socket.gaierror

    monkeypatch.setattr(socket, "getaddrinfo", refuse)
    monkeypatch.chdir(tmp_path)
    for name in ("nats", "localhost", "nats.invalid"):
        (tmp_path / name).mkdir()
    for name in ("audit.zip", "dump", "prod.out", "a,b.out", "me@prod.creds", "varz.json", "program"):
        (tmp_path / name).write_text('{"server_id": "N"}')
    (tmp_path / "program").chmod(0o755)
    yield
    assert lookups == []


@pytest.mark.parametrize(
    "command",
    [
        "natslab attach audit.zip",
        "natslab metrics audit.zip",
        "natslab attach nats.invalid --system audit.zip",
        "server list -s audit.zip",
        "bench pub x -s audit.zip",
        "rtt -s nats.invalid,audit.zip",
        "rtt -s nats.invalid --socks-proxy audit.zip",
    ],
)
def test_commands_name_the_command_that_reads_the_file(command):
    with pytest.raises(ClientError) as error:
        go(command)
    assert error.value.hint.endswith("doctor audit.zip")


@pytest.mark.parametrize(
    "name",
    [
        "dump",
        "prod.out",
        "a,b.out",
        "me@prod.creds",
        "varz.json",
        "adit.zip",
        "out/audit.1",
        "./nats",
        "nats/",
        ".",
    ],
)
def test_files_and_mistyped_paths_are_refused(name):
    for function in (parse_addresses, _target_flag):
        with pytest.raises(ClientError) as error:
            function(name)
        assert name in error.value.message


@pytest.mark.parametrize(
    ("text", "host"),
    [
        *((name, name) for name in ("nats", "localhost", "nats.invalid")),
        pytest.param("program", "program", marks=posix_only),
        *((text, "audit.zip") for text in ("nats://audit.zip", "audit.zip:4222", "token@audit.zip")),
        ("ws://a/nats,b/nats", "b"),
    ],
)
def test_hosts_stay_hosts(text, host):
    assert parse_addresses(text)[-1].host == host
