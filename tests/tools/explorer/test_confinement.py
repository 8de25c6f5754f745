"""A program under test reaches its own endpoint and its other systems, but not the user's NATS."""

import base64
import hashlib
import re
import shutil
import socket
import sys
import threading
from pathlib import Path

import pytest

import natslab
from natslab import CommandError, Lab
from natslab._system.landlock import can_block_port
from natslab.course.challenges.grader import check_challenge
from natslab.servers.process.ports import free_port
from natslab.servers.programs.hooks import PORT_VARIABLE, Policy
from tests.kit.sample_programs import REPEATS_WORK, source
from tests.kit.standalone import Standalone
from tests.kit.systems import posix_only
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.plugins.missing_programs import require

pytestmark = pytest.mark.slow

ONLY = "kill before ack 1"


@pytest.fixture
def own(monkeypatch):
    """The address of the user's server, on what counts as the default port. Nothing may connect to it."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.setblocking(False)
        monkeypatch.setenv(PORT_VARIABLE, str(listener.getsockname()[1]))
        yield f"127.0.0.1:{listener.getsockname()[1]}"
        with pytest.raises(BlockingIOError):
            listener.accept()


@pytest.fixture
def compiled(tmp_path, monkeypatch):
    """A compiled program in the working directory, which creates the file that its argument names."""
    monkeypatch.chdir(tmp_path)
    shutil.copy(shutil.which("touch"), "touch")
    return ["./touch", str(tmp_path / "started")]


@pytest.fixture(scope="module")
def lab():
    with Lab.start() as lab:
        lab.program_manager.policy = Policy()
        yield lab


def run(lab, *command):
    """Run a confined program to its end, and return its exit code and output."""
    program = lab.program("service", command, wait=False)
    return program.wait(60), program.log()


def test_faults_strike_a_worker_and_its_setup_that_name_the_users_server(explore, own):
    explore(write_only=True)
    Path("worker.py").write_text(source(REPEATS_WORK).replace('os.environ["NATS_URL"]', repr(own)))
    setup = f"natslab nats --server {own} pub hello there"
    result = natslab.explore("scenario.py", "python worker.py", only=ONLY, setup=setup)
    assert mentions(result.failures[0].reason, "done"), result.report()
    assert mentions(result.notes, "worker", own)


@posix_only
def test_a_compiled_program_is_refused_before_anything_runs_unless_the_flag_is_given(explore, own, compiled):
    explore(write_only=True)
    with pytest.raises(CommandError, match=own.partition(":")[2]):
        natslab.explore("scenario.py", compiled, reset="touch reset")
    for name in "work-queue", "throughput":  # one has a scenario, and one a judge
        with pytest.raises(CommandError, match="touch"):
            check_challenge(name, compiled)
    with pytest.raises(CommandError, match="touch"):
        natslab.explore("scenario.py", "python worker.py", setup=f"{' '.join(compiled)}; true")
    assert not (Path("started").exists() or Path("reset").exists())
    options = {"setup": " ".join(compiled), "only": ONLY, "allow_unconfined": True}
    result = natslab.explore("scenario.py", "python worker.py", **options)
    assert Path("started").exists() and "--allow-unconfined" in result.replay_command(result.failures[0])


@posix_only
@pytest.mark.parametrize("line", ["{}", "$(echo {})", "awk 'BEGIN {{ system(\"{}\") }}'"])
def test_a_snippet_starts_a_compiled_program_only_with_the_flag(lab, own, compiled, line):
    Path("a.sh").write_text(line.format(" ".join(compiled)) + "\ntrue")
    lab.run("natslab snippet --wait 60s a.sh")
    assert not Path("started").exists()
    lab.run("natslab snippet --wait 60s --allow-unconfined a.sh")
    assert Path("started").exists()


@pytest.mark.skipif(not can_block_port(), reason="needs Landlock")
@pytest.mark.parametrize("wrapper", [(), ("sh", "-c", '"$@"', "-")])
def test_a_compiled_client_runs_beside_the_users_server_but_cannot_connect_to_it(lab, own, tmp_path, wrapper):
    client = shutil.copy(require("nats-cli"), tmp_path / "client")
    status, output = run(lab, *wrapper, str(client), "pub", "greetings", "hello")
    assert status == 0, output
    (tmp_path / "port").write_text(own)  # so that no setting names it
    status, output = run(lab, "sh", "-c", f"{client} pub greetings hello -s $(cat {tmp_path}/port)")
    assert status == 1 and "permission denied" in output


@posix_only
def test_a_program_of_the_pytest_fixture_is_confined(nats_lab, own, compiled):
    with pytest.raises(CommandError, match="touch"):
        nats_lab.program("service", compiled)


WEBSOCKET_CLIENTS = {
    "python": """import sys, websocket
print(websocket.create_connection(sys.argv[1], sslopt={"cert_reqs": 0}, http_no_proxy=["*"]).recv())""",
    "node": """process.env.NODE_TLS_REJECT_UNAUTHORIZED = "0";
const [scheme, address] = process.argv[1].split("://");
const headers = { Connection: "Upgrade", Upgrade: "websocket", "Sec-WebSocket-Version": 13,
  "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==" };
const show = data => { if (data.length > 4) { console.log("got", String(data)); process.exit(); } };
require(scheme === "ws" ? "http" : "https").get(`${scheme.replace("ws", "http")}://${address}`, { headers })
  .on("upgrade", (_, socket, head) => { show(head); socket.on("data", show); });""",
}


def make_client(language):
    if language == "node":
        require("node")
    return [sys.executable, "-c"] if language == "python" else ["node", "-e"], WEBSOCKET_CLIENTS[language]


@pytest.mark.parametrize("language", WEBSOCKET_CLIENTS)
def test_a_websocket_to_another_system_works(lab, language):
    interpreter, code = make_client(language)

    def serve():
        with listener.accept()[0] as connection:
            key = re.search(rb"(?i)key: (\S+)", connection.recv(4096))[1]
            proof = base64.b64encode(hashlib.sha1(key + b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11").digest())
            headers = b"Upgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: " + proof
            connection.sendall(b"HTTP/1.1 101 OK\r\n" + headers + b"\r\n\r\n\x81\x0dlatest prices")

    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(2 * TIMEOUT)
        (thread := threading.Thread(target=serve)).start()
        status, output = run(lab, *interpreter, code, f"ws://127.0.0.1:{listener.getsockname()[1]}")
        thread.join()
    assert status == 0 and "prices" in output, output


@pytest.fixture(scope="module")
def encrypted(tmp_path_factory):
    """Another NATS whose greeting is inside TLS, with its WebSocket port."""
    with Lab.start(tls=True) as issuer:
        files, port = issuer.fleet.certificates.login("app")["tls"].files, free_port()
        tls = f"cert_file: {files['cert']!r}, key_file: {files['key']!r}"
        config = f"tls {{ {tls}, handshake_first: true }}\n"
        config += f'websocket {{ listen: "127.0.0.1:{port}", compression: true, tls {{ {tls} }} }}'
        with Standalone(tmp_path_factory.mktemp("encrypted"), config) as server:
            yield server, port


@pytest.mark.parametrize("language", WEBSOCKET_CLIENTS)
def test_a_secure_websocket_to_another_nats_is_refused(lab, encrypted, language):
    interpreter, code = make_client(language)
    status, output = run(lab, *interpreter, code, f"wss://127.0.0.1:{encrypted[1]}")
    assert status == 1 and "server_id" not in output, output
    with pytest.raises(CommandError, match="NATS"):
        lab.program_manager.find("service")[0].check_refusals()


def test_an_asyncio_socket_with_tls_to_another_nats_is_refused(lab, encrypted):
    code = """import asyncio, ssl, sys
async def main():
    tls = ssl._create_unverified_context()
    reader, _ = await asyncio.open_connection("127.0.0.1", int(sys.argv[1]), ssl=tls)
    print(await reader.readline())
asyncio.run(main())"""
    status, output = run(lab, sys.executable, "-c", code, str(encrypted[0].port))
    assert status == 1 and "natslab" in output.splitlines()[-1] and "server_id" not in output
