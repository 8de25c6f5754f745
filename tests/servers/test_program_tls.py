"""Programs in a lab with TLS: they speak plain text, and the client proxy does the TLS."""

import socket
from unittest.mock import Mock
from urllib.parse import urlsplit

import certifi
import pytest

from natslab import Lab, events
from natslab.errors import LabError
from natslab.loop import run
from natslab.servers.programs.messages import TlsOptions
from natslab.servers.programs.tls import TlsLayer
from tests.kit.sample_programs import ECHO, RawClient
from tests.kit.waiting import wait_until
from tests.servers.test_program_proxy import recorded


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["tls", "mutual", "tls_first"])
def test_plain_client_exchanges_messages_with_backpressure(mode):
    with Lab.start(**{mode: True}) as lab:
        assert lab.run("natslab program add slow").notes[1:]
        with RawClient(lab.programs["slow"].url) as slow, RawClient(lab.program("fast").url) as fast:
            assert not [field for field in slow.info if field.startswith("tls")]
            assert slow.connect() == fast.connect() == slow.send(b"SUB a 1\r\n") == b""
            body = b"1000000\r\n%b\r\n" % (b"0123456789" * 100_000)
            fast.send((b"PUB a " + body) * 20)
            run(lab.program_manager.proxy.sync(60), timeout=30)
            connections = lab.run_coroutine(lab.fleet.query("n1", "connz"))["connections"]
            assert any(connection["pending_bytes"] for connection in connections)
            assert slow.send(b"") == (b"MSG a 1 " + body) * 20
            lab.programs["slow"].kill()
            assert slow.file.read().replace(b"PING\r\n", b"") == b"" and fast.send(b"") == b""


def send_without_waiting_for_info(url, source="127.0.0.1"):
    """Log in without credentials from the loopback address `source`; return the PONG, an -ERR, or b""."""
    address = ("127.0.0.1", urlsplit(url).port)
    with socket.create_connection(address, 30, (source, 0)) as client, client.makefile("rb") as lines:
        client.sendall(b'CONNECT {"verbose":false}\r\nPING\r\n')
        return next((line for line in lines if line.startswith((b"PONG", b"-ERR"))), b"")


@pytest.mark.slow
def test_certificate_is_that_of_the_programs_user_and_only_for_verified_connections():
    with Lab.start(mutual=True) as lab:
        lab.add_user("ann", pub_deny=["secret"])
        lab.configure("tls {verify_and_map: true}")
        url = lab.program("raw", user="ann").url
        with RawClient(url) as client:
            assert client.connect() == b""
            assert b"Permissions Violation" in client.send(b"PUB secret 0\r\n\r\n")
        assert send_without_waiting_for_info(url) == b"PONG\r\n"
        # The proxy cannot verify the OS user of a connection from another address.
        assert b"certificate" in send_without_waiting_for_info(url, "127.0.0.2")


@pytest.mark.slow
def test_program_fails_over_and_an_expired_certificate_is_reported():
    with Lab.start(servers=2, tls=True) as lab:
        lab.program("billing", ECHO)
        lab.server("n1").kill()
        wait_until(lambda: recorded(lab, events.Sub, client="billing", place="n2"))
        assert lab.run("request work hi --on n2").data == b"HI"

        lab.certificates.issue("old", valid=60, starts=-3600)
        lab.server("n2").rotate("old")
        with pytest.raises(LabError, match=r"n2.*expired"):
            lab.program("second", ECHO, timeout=600)
        url = lab.program("raw").url
        with socket.create_connection(("127.0.0.1", urlsplit(url).port), 30) as client:
            assert b"expired" in client.recv(1024)
        wait_until(lambda: "expired" in str(lab.run("natslab program ls").notes))
        lab.server("n2").rotate("n2")
        assert send_without_waiting_for_info(url) == b"PONG\r\n"
        wait_until(lambda: not lab.run("natslab program ls").notes)


@pytest.mark.slow
def test_imported_lab_with_tls_on_only_one_server(tmp_path):
    for name, other, tls in (("a", "b", "tls {cert_file: a.pem, key_file: a.key}"), ("b", "a", "")):
        cluster = f'cluster {{name: c, port: 6222, routes: ["nats://{other}:6222"]}}'
        (tmp_path / f"{name}.conf").write_text(f"server_name: {name}\n{cluster}\n{tls}\n")
    with Lab.start(files=sorted(tmp_path.glob("*.conf"))) as lab:
        job = lab.run("sub news --on b")
        wait_until(lambda: lab.run("pub news x --on a") and job.messages, pause=0.05)
        for name in ("a", "b"):
            with RawClient(lab.program(f"on-{name}").url) as client:
                assert client.info["server_name"] == name and client.connect() == b""
            lab.server(name).kill()


OFFER, REFUSAL = b'INFO {"tls_required":true}\r\n', b"-ERR 'maximum connections exceeded'\r\n"


@pytest.mark.parametrize("split", [0, 9, len(OFFER)])
def test_refusal_before_the_handshake_reaches_the_program_however_it_is_split(split):
    program, tcp = Mock(), Mock()
    layer = TlsLayer(program, TlsOptions(certifi.where(), first=False), pytest.fail)
    layer.connection_made(tcp)
    layer.data_received(OFFER[:split])
    layer.data_received(OFFER[split:] + REFUSAL)
    program.data_received.assert_called_once_with(OFFER + REFUSAL)
    tcp.close.assert_called_once()
