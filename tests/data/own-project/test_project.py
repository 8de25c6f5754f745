"""A project that has only natslab and pytest. tests/test_versions.py runs it on each nats-py."""

import asyncio
import contextlib
import pkgutil
import ssl
import subprocess
import sys
import time
from importlib.metadata import version

import nats
import pytest

import natslab
from natslab.clients import external
from natslab.clients.address import parse_addresses
from natslab.servers.process import binary
from natslab.servers.process.ports import free_port

MINOR = int(version("nats-py").split(".")[1])


def needing(minor):
    """Expect the error that names the version, if nats-py is older than that."""
    expected = pytest.raises(natslab.ClientError, match=rf"nats-py 2\.{minor} ")
    return expected if minor > MINOR else contextlib.nullcontext()


@pytest.fixture
def plain_server(tmp_path):
    """The address of a server without TLS, and a function that returns the log of all that it receives."""
    port, log = free_port(), tmp_path / "server.log"
    log.touch()
    argv = [
        binary.find(),
        "-a",
        "127.0.0.1",
        "-p",
        str(port),
        "--user",
        "ann",
        "--pass",
        "pw",
        "-V",
        "-l",
        log,
    ]
    with subprocess.Popen(argv) as server:
        while "Server is ready" not in log.read_text() and server.poll() is None:
            time.sleep(0.01)
        yield f"127.0.0.1:{port}", log.read_text
        server.kill()


async def store_twice(client):
    jetstream = client.jetstream()
    await jetstream.add_stream(name="ORDERS")
    await jetstream.publish("ORDERS", b"tea")
    assert (await jetstream.publish("ORDERS", b"milk", headers={"Shop": "1"})).seq == 2
    first, second = await (await jetstream.pull_subscribe("ORDERS", "billing")).fetch(2, timeout=30)
    assert second.headers["Shop"] == "1"
    await first.ack_sync(timeout=30)


@pytest.mark.parametrize("repeat", range(2))
def test_own_client_gets_a_new_lab(nats_url, repeat):
    async def main():
        client = await nats.connect(nats_url)
        await store_twice(client)
        await client.close()

    asyncio.run(main())
    assert not any("aiohttp" in finder.__module__ for finder in sys.meta_path)


def test_labs_client_and_commands(nats_lab):
    async def main():
        client = await nats_lab.connect("till")
        await store_twice(client)
        with needing(8):
            assert (await (await client.jetstream().publish_async("ORDERS", b"jam"))).seq == 3
        await client.close()

    asyncio.run(main())
    assert nats_lab.run("stream ls").json()
    with needing(9):
        nats_lab.run("service serve prices")


@pytest.mark.natslab(tls=True)
def test_tls_lab(nats_lab):
    nats_lab.run("pub orders tea")
    port, ca = nats_lab.url.rpartition(":")[2], nats_lab.fleet.certificates.ca
    login = "{user}:{password}".format(**nats_lab.login)
    with needing(17):
        nats_lab.run(f"pub orders tea --server tls://{login}@127.0.0.1:{port} --tlsca {ca}")
    # Only the server demands TLS here; where that is tried, its certificate is not trusted.
    with pytest.raises(ssl.SSLError) if MINOR >= 17 else needing(17):
        asyncio.run(
            external.connect(parse_addresses(f"127.0.0.1:{port}"), external.Credentials(), timeout=30)
        )


def test_external_server_without_tls(nats_lab, plain_server):
    address, read_log = plain_server
    nats_lab.run(f"pub orders tea --server nats://ann:pw@{address}")
    assert '"ann"' in read_log() and "PUB orders" in read_log()
    with pytest.raises(natslab.ClientError) if MINOR >= 17 else needing(17):
        nats_lab.run(f"pub orders tea --server nats://{address} --socks-proxy 127.0.0.1:{free_port()}")
    natslab.attach(f"nats://ann:pw@{address}").detach()


@pytest.mark.natslab(servers=2, watch=False)
def test_advertised_server_gets_the_credentials_of_the_url(nats_lab):
    async def main():
        url = "{user}:{password}@".format(**nats_lab.login) + nats_lab.login["servers"][0].removeprefix(
            "nats://"
        )
        client = await external.connect(
            parse_addresses(url),
            external.Credentials(),
            timeout=30,
            allow_reconnect=True,
            reconnect_time_wait=0.1,
        )
        nats_lab.server("n1").kill()
        async with asyncio.timeout(30):
            while not (client.stats["reconnects"] and client.is_connected):
                await asyncio.sleep(0.01)
        await client.close()

    asyncio.run(main())


def test_tls_is_never_weakened(nats_lab, plain_server):
    address, read_log = plain_server
    for command in ("pub orders tea", "bench pub orders --msgs 1 --nats-py"):
        with pytest.raises(natslab.NatslabError, match="TLS"):
            nats_lab.run(f"{command} --server tls://ann:pw@{address}")
    with pytest.raises(natslab.NatslabError, match="TLS"):
        natslab.attach(f"tls://ann:pw@{address}")
    for scheme, options in (("tls", {}), ("nats", {"tls": ssl.create_default_context()})):
        login = {"user": "ann", "password": "pw", "servers": [f"{scheme}://{address}"]}
        with pytest.raises(natslab.ClientError, match="TLS"):
            asyncio.run(nats_lab.connect("till", **login, **options))
    assert "CONNECT" not in read_log()


def test_every_command_can_be_imported():
    for package in map(pkgutil.resolve_name, ("natslab.commands", "natslab.course.commands")):
        for module in pkgutil.walk_packages(package.__path__, f"{package.__name__}."):
            __import__(module.name)


def test_magics():
    cells = "import nats\n%load_ext natslab\n%natslab up\n%nats pub orders tea\n%natslab down"
    code = f"import IPython; IPython.InteractiveShell.instance().run_cell({cells!r}).raise_error()"
    subprocess.run([sys.executable, "-c", code], check=True)
