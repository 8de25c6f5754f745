"""While a lab's server is down, its ports refuse connections and lead its clients to no other server."""

import socket
import sys

import pytest

from natslab import Lab
from tests.kit.waiting import TIMEOUT, wait_until

pytestmark = pytest.mark.slow


@pytest.mark.skipif(sys.platform != "linux", reason="other systems do not always let natslab hold a port")
def test_a_killed_server_keeps_its_ports_until_the_lab_ends() -> None:
    with Lab.start(http=True, websocket=True, mqtt=True) as lab:
        server = lab.fleet.servers["n1"]
        ports = [server.port, server.http, server.config.endpoints.websocket, server.config.endpoints.mqtt]
        for _ in range(2):
            lab.server("n1").kill()
            for port in ports:
                with pytest.raises(OSError, match="in use"):
                    socket.create_server(("127.0.0.1", port))
                with pytest.raises(ConnectionRefusedError):
                    socket.create_connection(("127.0.0.1", port), TIMEOUT)
            lab.server("n1").restart()
        lab.server("n1").kill()
    for port in ports:
        socket.create_server(("127.0.0.1", port)).close()


def test_clients_send_nothing_to_a_program_that_takes_the_port(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("natslab.clients.vacant_ports.hold_port", lambda address: None)  # as on macOS
    with Lab.start() as lab:
        lab.run("pub orders tea --as shop")
        lab.server("n1").kill()
        with socket.create_server(("127.0.0.1", lab.fleet.servers["n1"].port)) as other:
            other.settimeout(TIMEOUT)
            for _ in range(6):
                with other.accept()[0] as connection:
                    connection.settimeout(TIMEOUT)
                    try:
                        connection.sendall(b'INFO {"max_payload": 1024}\r\n')
                        assert connection.recv(4096) == b""
                    except ConnectionError:  # the client has hung up already
                        pass
        lab.server("n1").restart()
        wait_until(lambda: lab.hub.clients["shop"].is_connected)
