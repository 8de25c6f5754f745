"""A configuration with the flags applied to it behaves as the real nats-server does with both."""

import json
import re
import shlex
import socket
import subprocess

import pytest

from natslab.errors import LabError
from natslab.operations.deployment.importing.flags import apply_flags, parse_flags
from natslab.operations.deployment.importing.reading import WOULD_NOT_START
from natslab.servers.config import syntax
from natslab.servers.process import binary

LOGINS = [
    {},
    {"auth_token": "t"},
    *({"user": user, "pass": word} for user in ("ann", "ben") for word in "ab"),
]
USER = "authorization { user: ann, password: a }"
USERS = "authorization { users: [{user: ann, password: a}] }"
CLUSTER = 'cluster { name: c, listen: "127.0.0.1:-1" }'


def observe(folder, config, arguments=()):
    """Run a server, and return what its clients and its log show; None if it does not start."""
    (folder / "run.conf").write_text(config)
    command = [binary.find(), "-a", "127.0.0.1", "-p", "-1", "-c", "run.conf", *arguments]
    options = {"cwd": folder, "env": {"TMPDIR": str(folder)}, "text": True}
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, **options) as server:
        try:
            log = ""
            while not (port := re.search(r"client connections on \S+:(\d+)", log)):
                if not (line := server.stdout.readline()):
                    return None
                log += line
            admitted = []
            for login in LOGINS:
                with (
                    socket.create_connection(("127.0.0.1", int(port[1])), 30) as client,
                    client.makefile() as replies,
                ):
                    info = json.loads(replies.readline().removeprefix("INFO"))
                    client.sendall(f"CONNECT {json.dumps(login)}\r\nPING\r\n".encode())
                    admitted.append(not replies.readline().startswith("-ERR"))
            return admitted, info.get("jetstream"), info.get("domain"), info.get("cluster"), "[DBG]" in log
        finally:
            server.kill()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("config", "command"),
    [
        *(("", flags) for flags in ("-js=no", "-js=", "-js=tRUE", "-js=T --", "-- -js", "---js", "-js true")),
        *(("", f"--max_traced_msg_len {number}") for number in ("0x10", "+1_0", "08", "1.0")),
        ("", "-DV=false -D"),
        ("", "--routes nats://127.0.0.1:1"),
        ("", "--cluster nats://ann@127.0.0.1:-1"),
        ("", "--tlsverify"),
        ("", "--tlsverify --tls=false"),
        ("", "--user ann --pass a --auth t"),
        ("", "--pass a"),
        ("jetstream { enable: false, domain: d }", "-js"),
        ("jetstream {}", "-js -js=0"),
        ("store_dir: a", "-sd b"),
        (USERS, "--user ben --pass b"),
        (USER, "--pass b"),
        (USER, "--auth t"),
        (USER, "--user ''"),
        ("authorization { token: t }", "--user ben --pass b"),
        ("accounts { X { users: [{user: ann, password: a}] } }", "--user ben --pass b"),
        (CLUSTER, "--cluster ''"),
        (CLUSTER, "--cluster_name other"),
    ],
)
def test_flags_have_the_effect_that_they_have_on_the_real_server(tmp_path, config, command):
    arguments, settings = shlex.split(command), syntax.load(config).settings
    try:
        starts = WOULD_NOT_START not in " ".join(apply_flags(settings, parse_flags(arguments)))
    except LabError:
        starts = False
    imported = observe(tmp_path, syntax.dumps(settings)) if starts else None
    assert imported == observe(tmp_path, config, arguments)


def test_tls_flags_replace_the_tls_block():
    settings = {"tls": {"cert_file": "old", "verify": True, "timeout": 5}}
    assert not apply_flags(settings, parse_flags(["--tlscert=c", "--tlskey=k"]))
    assert settings == {"tls": {"cert_file": "c", "key_file": "k", "timeout": 5}}


@pytest.mark.slow
def test_routes_without_a_port_are_reported(write, read):
    (warning,) = read(write("a.conf", 'cluster { routes: ["nats://b:6222"] }')).warnings
    assert "routes" in warning


def test_login_flags_beside_a_list_of_users_are_reported():
    user, token = apply_flags(syntax.load(USERS).settings, parse_flags(["--user=ben", "--auth=t"]))
    assert "--user" in user and "--auth" in token
