"""`natslab snippet FILE`, in a network of its own in which another NATS has port 4222."""

import subprocess
import sys

import pytest

from natslab.tools.peers.catalogue import PEERS
from tests.kit.ports import ISOLATED, has_namespaces

pytestmark = pytest.mark.slow

#: Runs a command beside a listener on port 4222, and fails with 99 if that is contacted.
BESIDE_A_SERVER = """import select, socket, subprocess, sys
listener = socket.create_server(("127.0.0.1", 4222))
status = subprocess.call(sys.argv[1:])
sys.exit(99 if select.select([listener], [], [], 0)[0] else status)"""
GO = """c, _ := net.Dial("tcp", net.JoinHostPort("localhost", "4222")) // not "demo.nats.io:4222"
fmt.Println(bufio.NewReader(c).ReadString(' '))
nats.Connect("nats.invalid:4222")"""


def run(path, code, *, is_taken=True):
    if not has_namespaces():
        pytest.skip("needs a network namespace")
    path.write_text(code)
    wrapper = [sys.executable, "-c", BESIDE_A_SERVER] * is_taken
    command = [*ISOLATED, *wrapper, sys.executable, "-m", "natslab", "snippet", str(path), "--", "7"]
    return subprocess.run(command, capture_output=True, text=True, timeout=120)


def test_the_default_port_and_a_public_server_lead_to_the_lab(tmp_path):
    code = """import socket, subprocess, sys
print(socket.create_connection(("localhost", 4222)).recv(4).decode())
child = "import asyncio, nats; asyncio.run(nats.connect('demo.nats.io', allow_reconnect=False))"
subprocess.run([sys.executable, "-c", child], check=True)
sys.exit(int(sys.argv[1]))"""
    done = run(tmp_path / "raw.py", code)
    assert done.returncode == 7 and "INFO\n" in done.stdout and "demo.nats.io" in done.stdout, done


@pytest.mark.skipif(not PEERS["nats.go"].locate(), reason="needs nats.go")
def test_a_go_socket_gets_the_default_port_only_if_it_is_free(tmp_path):
    refused, done = run(tmp_path / "main.go", GO), run(tmp_path / "main.go", GO, is_taken=False)
    assert refused.returncode == 1 and "NATS_URL" in refused.stderr
    assert done.returncode == 0 and "INFO" in done.stdout, done


def test_a_closed_pipe_ends_it(tmp_path):
    (tmp_path / "endless.py").write_text("while True: print('x')")
    command = [sys.executable, "-m", "natslab", "snippet", tmp_path / "endless.py"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as process:
        assert process.stdout.readline() == "x\n"
        process.stdout.close()
        assert "pipe" not in process.stderr.read().lower() and process.wait() == 141
