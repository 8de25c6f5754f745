"""The signs by which a program that cannot be confined might reach another NATS."""

import socket
import zlib

import pytest

from natslab.servers.programs.confinement import children, greetings
from natslab.servers.programs.confinement.other_nats import connects_by_itself, find_other_nats


def find(folder, arguments=(), env=None, own_ports=(), default_port=0):
    argv = ["worker", *arguments]
    return find_other_nats(argv, env or {}, str(folder), own_ports=own_ports, default_port=default_port)


@pytest.mark.parametrize(
    "setting",
    [
        "BROKER=nats://ann:s3cret@far.invalid",
        "QUEUES=nats://localhost:4222,nats://far.invalid:5000",
        "BUS=far.invalid:4222",
        "NATS_HOST=far.invalid",
        "NATS_SERVERS=tls://ann:s3cret@far.invalid:5000",
        "--nats=far.invalid:5000",
        "nats.url = wss://far.invalid",
    ],
)
def test_an_address_is_found_in_each_kind_of_setting_and_its_login_is_not_quoted(tmp_path, setting):
    name, _, value = setting.partition("=")
    reasons = [find(tmp_path, [setting]), find(tmp_path, env={name: value})]
    (tmp_path / "own.cfg").write_text(setting)
    reasons.append(find(tmp_path, ["--config=own.cfg"]))
    assert not find(tmp_path)
    (tmp_path / "own.cfg").rename(tmp_path / ".env.local")
    reasons.append(find(tmp_path))
    assert all("far.invalid" in reason and "s3cret" not in reason for reason in reasons), reasons


@pytest.mark.parametrize(
    "setting",
    [
        "DATABASE=postgres://far.invalid:5432/nats",
        "FEED=wss://far.invalid:9000",
        "NATS_URL=$NATS_URL",
        "NATS_URL=nats://127.0.0.1:7000",
        "BROKER=nats://localhost:4222",
        "NATS_SERVER_VERSION=2.15",
        "# NATS_URL=nats://far.invalid",
        "natsURL := os.Getenv(name)",
    ],
)
def test_other_settings_and_the_labs_own_address_are_no_sign(tmp_path, setting):
    (tmp_path / ".env").write_text(setting)
    (tmp_path / ".env.example").write_text("NATS_URL=nats://far.invalid")
    assert not find(tmp_path, own_ports=[7000])


@pytest.mark.slow
def test_a_listener_is_a_sign_on_the_default_port_or_on_one_that_the_executable_names(tmp_path):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        port = listener.getsockname()[1]
        assert str(port) in find(tmp_path, default_port=port)
        assert not find(tmp_path, default_port=port, own_ports=[port])
        (tmp_path / "worker").write_bytes(b"\0nats://127.0.0.1:42221nats://127.0.0.1:%d7\0" % port)
        assert str(port) in find(tmp_path)
        listener.setblocking(False)
        with pytest.raises(BlockingIOError):
            listener.accept()
    assert not find(tmp_path, default_port=port)


@pytest.mark.parametrize(
    ("command", "is_harmless"),
    [
        (["awk", "{print $1}"], True),
        (["awk", 'BEGIN { system("./client") }'], False),
        (["awk", '{ print | "./client" }'], False),
        (["sed", "-n", "-e", "s/one/three/p", "file"], True),
        (["sed", "s/.*/client &/e"], False),
        (["find", ".", "-name", "x"], True),
        (["find", ".", "-exec", "./client", ";"], False),
        (["make"], False),
    ],
)
def test_a_system_tool_is_harmless_unless_it_starts_a_program(command, is_harmless):
    assert children._is_harmless(command[0], f"/usr/bin/{command[0]}", command) == is_harmless


def test_only_a_program_that_opens_its_own_connections_can_be_kept_from_a_port(tmp_path):
    (tmp_path / "worker").write_bytes(b"\0_INBOX.\0")
    (tmp_path / "docker").write_bytes(b"\0")
    assert connects_by_itself(str(tmp_path / "worker"), []) and connects_by_itself("java", ["-jar", "a.jar"])
    assert not connects_by_itself(str(tmp_path / "docker"), [])
    assert not connects_by_itself("java", ["-Dorg.gradle.appname=gradlew", "run"])
    assert not connects_by_itself("java", ["org.mvndaemon.mvnd.client.DefaultClient"])
    assert connects_by_itself("java", ["-jar", "mvndemo/target/app.jar"])


@pytest.mark.parametrize("is_compressed", [False, True])
@pytest.mark.parametrize("text", [b"INFO {" + b"x" * 200, b"INFORMATION"])
def test_a_greeting_inside_a_websocket_is_recognised_byte_by_byte(text, is_compressed):
    payload = zlib.compress(text, wbits=-15) if is_compressed else text
    length = bytes([len(payload)]) if len(payload) < 126 else b"\x7e" + len(payload).to_bytes(2)
    data = b"HTTP/1.1 101 Switching\r\n\r\n" + (b"\xc2" if is_compressed else b"\x82") + length + payload
    answers = (greetings.is_nats_server(data[:end]) for end in range(len(data) + 1))
    assert next(answer for answer in answers if answer is not None) == (b"{" in text)
