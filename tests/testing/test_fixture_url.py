"""The fixtures `nats_url` and `nats_lab_session` in someone else's project."""

import socket

import pytest

import natslab
from natslab.servers.process.ports import free_port
from tests.kit.systems import root_only
from tests.testing.test_fixture import run_pytest

pytestmark = pytest.mark.slow

HEADER = """
import asyncio, socket, nats, pytest, pytest_asyncio

def run(url, action):
    async def main():
        client = await nats.connect(url, allow_reconnect=False, max_reconnect_attempts=1, reconnect_time_wait=0)
        try:
            return await action(client)
        finally:
            await client.close()
    return asyncio.run(main())

def add_stream(url, name):
    run(url, lambda client: client.jetstream().add_stream(name=name))

def list_streams(url):
    return [info.config.name for info in run(url, lambda client: client.jetstream().streams_info())]
"""  # noqa: E501

# Written for a container: it knows only the port. The client outlives its tests.
SUITE = """
@pytest_asyncio.fixture(scope="SCOPE", loop_scope="session", autouse=True)
async def client():
    client = await nats.connect("localhost:PORT", allow_reconnect=False, max_reconnect_attempts=1)
    yield client
    await client.flush()
    await client.close()

@pytest.mark.asyncio(loop_scope="session")
async def test_passes(client):
    await client.jetstream().add_stream(name="EARLIER")
    await client.jetstream().publish("EARLIER", b"tea")
    await (await (await client.jetstream().pull_subscribe("EARLIER", "c")).fetch())[0].ack_sync()

@pytest.mark.asyncio(loop_scope="session")
async def test_fails(client):
    await client.publish("orders.new", b"milk")
    await client.flush()
    assert False
"""
MARKERS = 'pytestmark = [pytest.mark.natslab(port=PORT), pytest.mark.usefixtures("nats_url")]'
AUTOUSE = (
    "pytestmark = pytest.mark.natslab(port=PORT)\n@pytest.fixture(autouse=True)\ndef url(nats_url): pass"
)
PROGRAM = """@pytest.fixture(scope="session", autouse=True)
def address(nats_lab_session): nats_lab_session.program("tests", port=PORT)"""


def write_project(folder, port=0, **files):
    for name, text in files.items():
        (folder / f"{name}.py").write_text(HEADER + text.replace("PORT", str(port)))


@pytest.mark.parametrize(
    ("scope", "in_module", "in_conftest"),
    [
        ("function", MARKERS, ""),
        ("module", "", AUTOUSE),
        ("session", "", MARKERS),
        ("session", "", PROGRAM),
    ],
    ids=["markers in the module", "autouse fixture", "markers in conftest", "session lab"],
)
def test_suite_for_a_fixed_port_runs_and_a_failure_shows_its_own_traffic(
    tmp_path, scope, in_module, in_conftest
):
    suite = in_module + SUITE.replace("SCOPE", scope)
    write_project(tmp_path, free_port(), test_mine=suite, conftest=in_conftest)
    output = run_pytest(tmp_path, "--natslab-artifacts=kept")
    assert "1 failed, 1 passed in" in output, output
    (folder,) = (tmp_path / "kept").iterdir()
    assert str(folder / "lab.html") in output
    steps = natslab.open(folder / "lab.tape").view("sequence").state.steps
    assert [(step.subject, step.detail) for step in steps] == [("orders.new", "milk")]


def test_lab_lasts_as_long_as_the_fixtures_that_use_it(tmp_path):
    write_project(
        tmp_path,
        test_a="""
@pytest.fixture(scope="session", autouse=True)
def unrelated(): pass

@pytest.mark.parametrize("n", [1, 2])
def test_new_lab(nats_url, nats_lab, n):
    assert not list_streams(nats_url)
    add_stream(nats_url, "A")
    assert nats_lab.run("stream ls").json()

@pytest.mark.parametrize("n", [1, 2])
def test_asked_for_late(request, nats_lab, n):
    add_stream(request.getfixturevalue("nats_url"), "A")
    assert nats_lab.run("stream ls").json()

@pytest.fixture(scope="module")
def settings(nats_url):
    yield nats_url
    assert list_streams(nats_url) == ["B"]

def test_first(settings): add_stream(settings, "B")
def test_own_lab(nats_url, nats_lab): assert not list_streams(nats_url)
def test_alike(nats_url): assert list_streams(nats_url) == ["B"]
def test_second(settings, nats_url): assert settings == nats_url

@pytest.mark.natslab(servers=3)
def test_other_options(settings): pass

def test_without_nats(): pass
""",
        test_b="def test_next_module(nats_url): assert not list_streams(nats_url)",
    )
    output = run_pytest(tmp_path)
    assert "10 passed, 1 error in" in output and "servers=3" in output and "settings" in output, output


def test_fixture_that_only_connects_during_its_setup_keeps_the_lab(tmp_path):
    tests = """
@pytest.fixture(scope="module", autouse=True)
def streams(): add_stream("localhost:PORT", "A")

@pytest.mark.parametrize("n", [1, 2])
def test(n): assert list_streams("localhost:PORT") == ["A"]
"""
    write_project(tmp_path, free_port(), test_mine=MARKERS + tests)
    assert "2 passed in" in (output := run_pytest(tmp_path)), output


def test_port_is_that_of_the_address_or_else_of_the_server(tmp_path):
    tests = """
pytestmark = pytest.mark.natslab(port=PORT)

def test_address(nats_lab, nats_url):
    assert nats_url.endswith(":PORT") and not nats_lab.url.endswith(":PORT")

def test_server(nats_lab): assert nats_lab.url.endswith(":PORT")

def test_localhost_is_ipv6_first(nats_url, monkeypatch):
    addresses = [(socket.AF_INET6, ("::1", PORT, 0, 0)), (socket.AF_INET, ("127.0.0.1", PORT))]
    resolved = [(family, socket.SOCK_STREAM, 6, "", address) for family, address in addresses]
    monkeypatch.setattr(socket, "getaddrinfo", lambda *_: resolved)
    assert not list_streams("localhost:PORT")
"""
    write_project(tmp_path, free_port(), test_mine=tests)
    assert "3 passed in" in (output := run_pytest(tmp_path)), output


def test_session_lab_has_the_options_of_all_its_tests(tmp_path):
    tests = """
def test_unmarked(nats_lab_session):
    nats_lab_session.run("stream add A --subjects a --defaults")
    assert nats_lab_session.server("n1").report("varz")["max_payload"] == 2048

@pytest.mark.natslab(max_payload=2048, port=PORT)
def test_marked(nats_lab_session, nats_url):
    assert list_streams("localhost:PORT") == ["A"]
    assert list_streams(nats_lab_session.program("tests").url) == ["A"]

@pytest.mark.natslab(max_payload=4096)
def test_both_labs_are_kept(nats_lab_session, nats_lab): assert nats_lab is nats_lab_session
"""
    write_project(tmp_path, free_port(), test_mine=tests)
    assert "1 failed, 2 passed in" in (output := run_pytest(tmp_path, "--natslab-artifacts=kept")), output
    assert len(list((tmp_path / "kept").iterdir())) == 2

    write_project(
        tmp_path, test_other="@pytest.mark.natslab(max_payload=1024)\ndef test(nats_lab_session): 0"
    )
    output = run_pytest(tmp_path, "-k", "not both")
    assert "3 errors in" in output and "max_payload=2048" in output and "max_payload=1024" in output, output


def test_projects_own_nats_url_starts_no_lab(tmp_path):
    (tmp_path / "test_mine.py").write_text(
        "import pytest, sys\n@pytest.fixture\ndef nats_url(): return 'mine'\n"
        "def test(nats_url): assert nats_url == 'mine' and 'natslab.runtime.lab' not in sys.modules"
    )
    assert "1 passed" in run_pytest(tmp_path)


@pytest.mark.parametrize(("family", "host"), [(socket.AF_INET, "127.0.0.1"), (socket.AF_INET6, "::1")])
def test_port_in_use_is_named_without_a_traceback(tmp_path, family, host):
    port = free_port()
    write_project(tmp_path, port, test_mine=MARKERS + "\ndef test(): pass")
    try:
        listener = socket.create_server((host, port), family=family)
    except OSError:  # without IPv6, no client can go astray there
        assert "1 passed" in run_pytest(tmp_path)
        return
    with listener:
        output = run_pytest(tmp_path)
    assert "1 error in" in output and str(port) in output and host in output, output
    assert "fixture.py" not in output


def test_xdist_needs_a_group_for_a_fixed_port(tmp_path):
    tests = """
def test_any_port(nats_url): assert not list_streams(nats_url)

@pytest.mark.natslab(port=PORT)
def test_fixed_port(nats_url): pass

@pytest.mark.xdist_group("nats")
@pytest.mark.natslab(port=PORT)
def test_grouped(nats_url): assert not list_streams("localhost:PORT")
"""
    write_project(tmp_path, free_port(), test_mine=tests)
    output = run_pytest(tmp_path, "-n", "2", "--dist", "loadgroup")
    assert "2 passed, 1 error in" in output and "xdist_group" in output, output


def test_xdist_is_named_when_a_programs_port_is_in_use(tmp_path):
    with socket.create_server(("127.0.0.1", port := free_port())):
        write_project(tmp_path, port, conftest=PROGRAM, test_mine="def test(): pass")
        assert "xdist_group" in run_pytest(tmp_path, "-n", "2")


@root_only
def test_other_os_user_cannot_connect(tmp_path):
    tests = """
import subprocess, sys

CLIENT = '''
import encodings.idna, os, socket, sys
os.setuid(int(sys.argv[1]))
with socket.create_connection(("127.0.0.1", PORT), 30) as connection, connection.makefile() as lines:
    lines.readline()
    connection.sendall(b"CONNECT {}\\\\r\\\\nPING\\\\r\\\\n")
    print(next(line for line in lines if line.startswith(("PONG", "-ERR"))))
'''

def test():
    replies = [subprocess.check_output([sys.executable, "-c", CLIENT, uid]) for uid in ("0", "65534")]
    assert b"PONG" in replies[0] and b"Authorization Violation" in replies[1]
"""
    write_project(tmp_path, free_port(), test_mine=MARKERS + tests)
    assert "1 passed in" in (output := run_pytest(tmp_path)), output
