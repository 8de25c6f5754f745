"""A client that cannot be redirected is refused when it connects, and the user's server gets nothing."""

import socket
import threading
from pathlib import Path

import pytest

from natslab import Lab
from tests.kit.waiting import TIMEOUT
from tests.kit.wording import mentions
from tests.plugins.missing_programs import require

pytestmark = pytest.mark.slow

PYTHON_OPENER = "import socket\ndef connect(port): socket.create_connection(('127.0.0.1', port))"
NODE_OPENER = "exports.connect = port => require('net').connect(port);"
UPGRADE = "{ headers: { Connection: 'Upgrade', Upgrade: 'websocket' } }"


@pytest.fixture
def run(tmp_path, monkeypatch):
    """Run a file, and return its result and output. Its port is an argument, so that no URL names it."""
    monkeypatch.chdir(tmp_path)

    def run(name, code, address, files=()):
        if not name.endswith(".py"):
            require("node")
        for path, text in {name: code, **dict(files)}.items():
            Path(path).parent.mkdir(parents=True, exist_ok=True)
            Path(path).write_text(text)
        with Lab.start() as lab:
            result = lab.run(f"natslab snippet --wait 60s {name} {address.rpartition(':')[2]}")
            return result, result.json()["output"]

    return run


@pytest.mark.parametrize(("package", "cause"), [("tinynats", "tinynats"), ("websockets", "WebSocket")])
def test_python_refuses_another_client_even_if_its_error_is_caught(run, decoy, package, cause):
    code = f"""import sys, {package}
await nc.flush()
try: {package}.connect(int(sys.argv[1]))
except Exception: pass"""
    result, output = run("a.py", code, decoy, {f"{package}.py": PYTHON_OPENER})
    assert result.exit_code == 0 and cause in output
    assert not mentions(result.notes, "lab")


def test_a_socket_to_an_address_from_the_environment_goes_to_the_lab(run, decoy, monkeypatch):
    monkeypatch.setenv("SHOP_URL", f"nats://{decoy.replace('127.0.0.1', 'localhost')}")
    code = "import socket, sys\nprint(socket.create_connection(('127.0.0.1', int(sys.argv[1]))).recv(4))"
    assert "b'INFO'" in run("a.py", code, decoy)[1]


@pytest.mark.parametrize(
    ("code", "cause"),
    [
        ("require('tiny-nats').connect(port)", "tiny-nats"),
        (f"require('http').get(`http://127.0.0.1:${{port}}`, {UPGRADE})", "WebSocket"),
        ("new WebSocket(`ws://127.0.0.1:${port}`)", "WebSocket"),
        ("require('./client.cjs')({ servers: `127.0.0.1:${port}` })", "WebSocket"),
    ],
)
def test_node_refuses_another_client(run, decoy, code, cause):
    if "client.cjs" in code:
        require("nats.js")
    files = {
        "node_modules/tiny-nats/index.js": NODE_OPENER,
        "client.cjs": "module.exports = require('@nats-io/nats-core').wsconnect;",
    }
    result, output = run("a.cjs", f"const port = Number(process.argv[2]);\n{code};", decoy, files)
    assert result.exit_code == 1 and cause in output.partition("\n")[0] and not mentions(output, "goes")


@pytest.mark.parametrize("greeting", [b"INFO {}\r\n", b"220 mail\r\n"])
@pytest.mark.parametrize(
    ("name", "code"),
    [
        (
            "a.py",
            "import socket, sys\ns = socket.create_connection(('127.0.0.1', int(sys.argv[1])))\n"
            "s.makefile('rb').readline(); s.sendall(b'hello')",
        ),
        (
            "a.cjs",
            "const s = require('net').connect(Number(process.argv[2])); s.on('data', () => s.end('hello'));",
        ),
    ],
    ids=["Python", "Node.js"],
)
def test_a_plain_socket_ends_only_if_its_server_greets_as_nats(run, name, code, greeting):
    received = []

    def serve():
        with listener.accept()[0] as connection:
            connection.sendall(greeting)
            received.append(connection.recv(5))

    with socket.create_server(("127.0.0.1", 0)) as listener:
        listener.settimeout(2 * TIMEOUT)
        (thread := threading.Thread(target=serve)).start()
        result, _ = run(name, code, f":{listener.getsockname()[1]}")
        thread.join()
    assert (result.exit_code, received) == ((1, [b""]) if b"INFO" in greeting else (0, [b"hello"]))
