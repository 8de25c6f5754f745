"""The choice of ports for servers."""

from natslab.servers.process.ports import free_port


def test_ports_that_are_not_bound_yet_are_not_returned_twice():
    assert len({free_port() for _ in range(500)}) == 500
