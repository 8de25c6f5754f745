"""A link's port is held only where a socket that does not listen refuses connections."""

import socket
import sys
from types import SimpleNamespace

import pytest

from natslab._system import sockets
from natslab.servers.process.ports import free_port
from tests.kit.waiting import TIMEOUT


@pytest.mark.skipif(sys.platform != "linux", reason="it makes the calls of both systems on Linux")
@pytest.mark.parametrize(("platform", "is_held"), [("linux", True), ("darwin", False)])
def test_port_refuses_and_accepts_in_turn(platform, is_held, monkeypatch):
    address = "127.0.0.1", free_port()
    monkeypatch.setattr(sockets, "sys", SimpleNamespace(platform=platform))
    with sockets.bind_reserved_port(address, listens=False) as reservation:
        assert (reservation.getsockname() == address) is is_held
        for _ in range(2):
            with pytest.raises(ConnectionRefusedError):
                socket.create_connection(address, TIMEOUT)
            with sockets.bind_reserved_port(address, listens=True) as listener:
                assert bool(listener.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT)) is is_held
                listener.listen()
                with socket.create_connection(address, TIMEOUT):
                    listener.accept()[0].close()
